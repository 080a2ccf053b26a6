//! What the cluster remembers about its backup. It is stored like the settings of a resource, which
//! every level can hold.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_protocol::codec::{StrBytes, Uuid};

use super::topology::{ResourceKey, Topic, Topology};
use crate::records::{ConfigChange, SetConfigs};
use crate::resource_type;

/// The resource with the state of the store and of the last drill.
const STATE: &str = "";
const STORE_AHEAD: &str = "store.ahead";
const MAJORITY_LOST_AT: &str = "majority.lost.at";
const STORED_LEVEL: &str = "stored.level";
const DRILL_TIME: &str = "drill.time";
const DRILL_PASSED: &str = "drill.passed";
const VERIFY_TIME: &str = "verify.time";
const VERIFY_PASSED: &str = "verify.passed";

/// The resource with the replication factors that topics have yet to reach, by topic id.
const REPLICAS: &str = "replicas";

/// The resource with the topics that have yet to reach the default number of replicas, by topic id.
const GROWING: &str = "growing";

/// The resource with the broker settings that decide what is deleted.
const RETENTION: &str = "retention";

/// The resource with the ids that restored topics had before, by topic id.
const PREDECESSORS: &str = "predecessors";

/// The resource with the changes of configs that delete most of a topic, by topic id.
const SHORTENED: &str = "shortened";

/// By tenant, the number of its deletions.
const TABLE_FOLDERS: &str = "table.folders";

/// The result of a restore drill, or of a verification of the objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DrillRecord {
    /// When a drill ended or a verification began, in milliseconds since 1970.
    pub time_ms: i64,
    /// Whether it found the backup complete.
    pub has_passed: bool,
}

impl Topology {
    /// Whether the object store has a newer history than this metadata, and the operator has not
    /// yet chosen between the two.
    pub fn is_store_ahead(&self) -> bool {
        self.backup_value(STATE, STORE_AHEAD).is_some()
    }

    /// The entry with which the metadata continued after its last loss of a majority. The lost
    /// brokers may have had other entries from there on.
    pub fn majority_lost_at(&self) -> Option<i64> {
        self.backup_value(STATE, MAJORITY_LOST_AT)?.parse().ok()
    }

    pub(crate) fn set_majority_lost_at(&mut self, index: u64) {
        let state = self.configs_mut(resource_type::BACKUP, STATE);
        state.insert(MAJORITY_LOST_AT.to_owned(), index.to_string());
    }

    /// The level whose forms of records and objects may be written. With a bucket, it follows
    /// [`Self::level`] only once a restore point has that level. Older releases refuse such a point,
    /// but would take the records after an earlier one for forms that they know.
    pub fn stored_level(&self) -> i32 {
        let held = self.backup_value(STATE, STORED_LEVEL).and_then(|level| level.parse().ok());
        held.filter(|_| self.tier_store_id != Uuid::ZERO).unwrap_or(self.level)
    }

    /// Keeps [`Self::stored_level`] as it is while the level is raised, if the cluster has a bucket.
    pub(crate) fn hold_stored_level(&mut self) {
        if self.tier_store_id != Uuid::ZERO {
            let level = self.stored_level().to_string();
            self.configs_mut(resource_type::BACKUP, STATE).insert(STORED_LEVEL.to_owned(), level);
        }
    }

    /// The retention settings of the broker that made the last restore point.
    pub fn recorded_retention(&self) -> Option<&BTreeMap<String, String>> {
        Some(self.configs(resource_type::BACKUP, "", RETENTION)?)
    }

    /// The last restore drill.
    pub fn last_drill(&self) -> Option<DrillRecord> {
        Some(DrillRecord {
            time_ms: self.backup_value(STATE, DRILL_TIME)?.parse().ok()?,
            has_passed: self.backup_value(STATE, DRILL_PASSED)?.parse().ok()?,
        })
    }

    /// The last verification that has found damage, or has checked all objects.
    pub fn last_verification(&self) -> Option<DrillRecord> {
        Some(DrillRecord {
            time_ms: self.backup_value(STATE, VERIFY_TIME)?.parse().ok()?,
            has_passed: self.backup_value(STATE, VERIFY_PASSED)?.parse().ok()?,
        })
    }

    /// The replication factor that a topic should have. It is above the current one while a
    /// restored topic waits for brokers.
    pub fn wanted_replication_factor(&self, topic: &Topic) -> usize {
        topic.replication_factor().max(self.pending_replication_factor(&topic.id).unwrap_or(0))
    }

    /// The replication factor that the balancer is to give a topic, if it has not yet done so.
    pub fn pending_replication_factor(&self, topic_id: &Uuid) -> Option<usize> {
        let factors = self.configs(resource_type::BACKUP, "", REPLICAS)?;
        factors.get(&topic_id.to_string())?.parse().ok()
    }

    /// All topics with a [pending replication factor](Self::pending_replication_factor), including
    /// deleted ones.
    pub fn pending_replication_factors(&self) -> impl Iterator<Item = (Uuid, usize)> {
        let factors = self.configs(resource_type::BACKUP, "", REPLICAS);
        let factors = factors.into_iter().flat_map(|factors| factors.iter());
        factors.filter_map(|(id, factor)| id.parse().ok().zip(factor.parse().ok()))
    }

    pub(crate) fn set_pending_replication_factor(&mut self, topic_id: Uuid, factor: usize) {
        let factors = self.configs_mut(resource_type::BACKUP, REPLICAS);
        factors.insert(topic_id.to_string(), factor.to_string());
    }

    /// The number of replicas that the balancer gives a topic as brokers join, if nobody has chosen
    /// one. Unlike a [pending factor](Self::pending_replication_factor), no write waits for it.
    pub fn growth_target(&self, topic_id: &Uuid) -> Option<usize> {
        self.backup_value(GROWING, &topic_id.to_string())?.parse().ok()
    }

    /// The topics that have reached their [growth target](Self::growth_target), and still have it.
    pub fn grown_topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        let targets = self.configs(resource_type::BACKUP, "", GROWING).into_iter();
        targets.flat_map(|targets| targets.iter()).filter_map(|(id, target)| {
            let (topic, target) = (self.topic(&id.parse().ok()?)?, target.parse().ok()?);
            topic.partitions.iter().all(|it| it.replication_factor() >= target).then_some(topic)
        })
    }

    #[cfg(test)]
    pub(crate) fn set_growth_target(&mut self, topic_id: Uuid, target: usize) {
        let targets = self.configs_mut(resource_type::BACKUP, GROWING);
        targets.insert(topic_id.to_string(), target.to_string());
    }

    /// Returns whether the topic had one.
    pub(crate) fn forget_growth_target(&mut self, topic_id: &Uuid) -> bool {
        let name = topic_id.to_string();
        self.backup_value(GROWING, &name).is_some()
            && self.configs_mut(resource_type::BACKUP, GROWING).remove(&name).is_some()
    }

    /// Whether a command sets the growth target of a topic that does not exist. It is proposed
    /// together with the creation, which may have been refused.
    pub(crate) fn lacks_growing_topic(&self, command: &SetConfigs) -> bool {
        let is_unknown = |change: &ConfigChange| {
            change.value.is_some() && change.name.parse().is_ok_and(|id| self.topic(&id).is_none())
        };
        command.resource_type == resource_type::BACKUP
            && *command.resource_name == *GROWING
            && command.changes.iter().any(is_unknown)
    }

    /// The ids that a topic had before restores of its tenant.
    pub fn predecessors(&self, topic_id: &Uuid) -> impl Iterator<Item = Uuid> {
        let ids = self.backup_value(PREDECESSORS, &topic_id.to_string());
        ids.into_iter().flat_map(|ids| ids.split(',')).filter_map(|id| id.parse().ok())
    }

    /// Returns whether the topic had any.
    pub(crate) fn forget_predecessors(&mut self, topic_id: &Uuid) -> bool {
        let name = topic_id.to_string();
        self.backup_value(PREDECESSORS, &name).is_some()
            && self.configs_mut(resource_type::BACKUP, PREDECESSORS).remove(&name).is_some()
    }

    /// The folders of all tenants that have had this name, the current one first.
    pub fn table_folders(&self, tenant: &str) -> impl Iterator<Item = String> {
        (0..=self.retired_table_folders(tenant))
            .rev()
            .map(move |number| format!("{tenant}.{number}"))
    }

    fn retired_table_folders(&self, tenant: &str) -> u32 {
        self.backup_value(TABLE_FOLDERS, tenant).and_then(|count| count.parse().ok()).unwrap_or(0)
    }

    /// Credentials for the tables of a deleted tenant must not open those of the next one.
    pub(crate) fn retire_table_folder(&mut self, tenant: &str) {
        if crate::level::allows(self.level, crate::level::TABLE_FOLDERS) {
            let count = self.retired_table_folders(tenant) + 1;
            self.configs_mut(resource_type::BACKUP, TABLE_FOLDERS)
                .insert(tenant.to_owned(), count.to_string());
        }
    }

    /// What brokers have noted about changes of configs that delete most of a topic.
    pub fn shortenings(&self) -> impl Iterator<Item = (Uuid, &str)> {
        let notes = self.configs(resource_type::BACKUP, "", SHORTENED).into_iter();
        notes
            .flat_map(|notes| notes.iter())
            .filter_map(|(id, note)| Some((id.parse().ok()?, &**note)))
    }

    /// The configs of a resource without a tenant, for a restore to change.
    pub(crate) fn configs_mut(
        &mut self,
        resource_type: i8,
        name: &str,
    ) -> &mut BTreeMap<String, String> {
        let key = ResourceKey { resource_type, tenant: StrBytes::default(), name: name.into() };
        Arc::make_mut(self.configs.entry(key).or_default())
    }

    fn backup_value(&self, resource: &str, name: &str) -> Option<&String> {
        self.configs(resource_type::BACKUP, "", resource)?.get(name)
    }
}

impl SetConfigs {
    /// The change of [`Topology::is_store_ahead`].
    #[must_use]
    pub fn store_ahead(is_ahead: bool) -> Self {
        Self::of_backup(STATE, [(STORE_AHEAD.to_owned(), is_ahead.then(|| "true".to_owned()))])
    }

    /// The change of [`Topology::stored_level`].
    #[must_use]
    pub fn stored_level(level: i32) -> Self {
        Self::of_backup(STATE, [(STORED_LEVEL.to_owned(), Some(level.to_string()))])
    }

    /// The change of [`Topology::recorded_retention`].
    pub fn recorded_retention(values: impl Iterator<Item = (&'static str, String)>) -> Self {
        Self::of_backup(RETENTION, values.map(|(name, value)| (name.to_owned(), Some(value))))
    }

    /// The change of [`Topology::last_drill`].
    #[must_use]
    pub fn last_drill(drill: DrillRecord) -> Self {
        let values =
            [(DRILL_TIME, drill.time_ms.to_string()), (DRILL_PASSED, drill.has_passed.to_string())];
        Self::of_backup(STATE, values.map(|(name, value)| (name.to_owned(), Some(value))))
    }

    /// The change of [`Topology::last_verification`].
    #[must_use]
    pub fn last_verification(result: DrillRecord) -> Self {
        let values = [
            (VERIFY_TIME, result.time_ms.to_string()),
            (VERIFY_PASSED, result.has_passed.to_string()),
        ];
        Self::of_backup(STATE, values.map(|(name, value)| (name.to_owned(), Some(value))))
    }

    /// Sets or removes [pending replication factors](Topology::pending_replication_factor).
    pub fn pending_replication_factors(
        factors: impl IntoIterator<Item = (Uuid, Option<usize>)>,
    ) -> Self {
        let text = |(id, factor): (Uuid, Option<usize>)| {
            (id.to_string(), factor.map(|factor| factor.to_string()))
        };
        Self::of_backup(REPLICAS, factors.into_iter().map(text))
    }

    /// Sets or removes [growth targets](Topology::growth_target).
    pub fn growth_targets(targets: impl IntoIterator<Item = (Uuid, Option<usize>)>) -> Self {
        Self { resource_name: GROWING.into(), ..Self::pending_replication_factors(targets) }
    }

    /// Sets one config of a topic.
    pub fn of_topic(topic: &Topic, name: &str, value: &str) -> Self {
        Self {
            resource_type: resource_type::TOPIC,
            tenant: topic.tenant.clone(),
            resource_name: topic.name.clone(),
            changes: vec![ConfigChange { name: name.into(), value: Some(value.into()) }],
        }
    }

    /// Sets the [predecessors](Topology::predecessors) of a topic.
    pub fn predecessors(topic_id: Uuid, former_ids: &[Uuid]) -> Self {
        let ids: Vec<String> = former_ids.iter().map(Uuid::to_string).collect();
        Self::of_backup(PREDECESSORS, [(topic_id.to_string(), Some(ids.join(",")))])
    }

    /// Sets or removes [shortenings](Topology::shortenings).
    pub fn shortenings(notes: impl IntoIterator<Item = (Uuid, Option<String>)>) -> Self {
        Self::of_backup(SHORTENED, notes.into_iter().map(|(id, note)| (id.to_string(), note)))
    }

    fn of_backup(
        resource: &str,
        values: impl IntoIterator<Item = (String, Option<String>)>,
    ) -> Self {
        let change = |(name, value): (String, Option<String>)| ConfigChange {
            name: name.into(),
            value: value.map(StrBytes::from),
        };
        Self {
            resource_type: resource_type::BACKUP,
            tenant: StrBytes::default(),
            resource_name: resource.into(),
            changes: values.into_iter().map(change).collect(),
        }
    }
}
