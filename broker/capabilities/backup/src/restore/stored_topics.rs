//! Creates topics from objects in the store: clones and undeleted topics.
//!
//! ```text
//! ReserveTopic ──> write manifests for the existing objects, ──> CreateStoredTopic
//!                  and new objects for the newest records
//! ```
//!
//! Stored segments are never copied: a clone refers to the objects of its source. Records that are
//! not in a segment yet come from tail objects, as in a restore. After a crash between the steps,
//! everything that was written is cleaned up like the objects of a deleted topic.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_admin_api::types::{CopyOutcome, GapKind};
use strandline_log::{JournalOptions, LogError};
use strandline_metadata::controller::{clone_schemas, place_on_live};
use strandline_metadata::records::{
    CreateStoredTopic, CreateTopic, ReserveTopic, SetConfigs, StoredHistory, TableStateRecord,
    config_values,
};
use strandline_metadata::{
    DeletedTopic, FormerTopic, Metadata, ProposeError, Refusal, Tables, Topic, Topology, level,
    protection,
};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_resources::random_id;
use strandline_settings::topic_settings::LINK_NAME;
use strandline_settings::{SchemaValidation, TableRebuild};
use strandline_tiering::{Catalog, SegmentSource, Tier};
use thiserror::Error;

use crate::error::{RestoreError, RestorePointError};
use crate::points::point_reader::{EARLIER_POINT, Point, UNCERTAIN, point_date};
use crate::points::restore_points::{Effort, RestorePoints};
use crate::points::retention::changed_defaults;
use crate::restore::admission::Admission;
use crate::restore::former_ends::FormerEnd;
use crate::restore::log_restore::{COMMIT_IN_DOUBT, LogRestore, RestoredLog, Scratch, WantedLog};
use crate::restore::transactions::RestoredTransactions;
use crate::tails::tail_prefetch::LogWork;

/// Number of partitions that are processed concurrently.
const CONCURRENT_PARTITIONS: usize = 8;

/// Maximum safety margin: objects that may be deleted this soon are not used for a new topic.
const MARGIN_MAX: Duration = Duration::from_secs(600);

/// How long after a deletion it can be undone, if the store keeps deleted objects for `retention`.
#[must_use]
pub fn undo_period(retention: Duration) -> Duration {
    retention.saturating_sub(MARGIN_MAX.min(retention / 4))
}

/// Why a topic was not created.
#[derive(Debug, Error)]
pub enum StoredTopicError {
    /// The store has no such topic, or no longer has it.
    #[error("{0}")]
    Unknown(String),
    /// The newest records of a partition could not be stored, for this reason.
    #[error("cannot clone {0}")]
    Incomplete(String),
    /// The [`Admission`] refuses the topic, for this reason.
    #[error("{0}")]
    NotAdmitted(String),
    /// The store or the disk fails.
    #[error(transparent)]
    Restore(#[from] RestoreError),
    /// The newest records could not be stored.
    #[error(transparent)]
    Point(#[from] RestorePointError),
    /// The metadata refuses the topic.
    #[error("{0}")]
    Refused(#[from] ProposeError),
}

/// The name of a topic, and its tenant.
#[derive(Debug, Clone, Copy)]
pub struct TopicName<'a> {
    /// Empty without tenants.
    pub tenant: &'a str,
    /// Its name.
    pub name: &'a str,
    /// What the user calls it, for messages. That is `TENANT/NAME` for the operator.
    pub label: &'a str,
}

/// A topic that was created.
#[derive(Debug, Clone, PartialEq)]
pub struct StoredTopic {
    /// Its partitions.
    pub partitions: usize,
    /// Offsets that can be read.
    pub offsets: i64,
    /// Number of offsets that existed but are not in the store.
    pub missing: i64,
    /// The time that a clone shows, in milliseconds since 1970.
    pub as_of_ms: i64,
    /// What it lacks, in words that name no objects, because tenants read them.
    pub outcome: CopyOutcome,
}

/// Options of [`StoredTopics`].
#[derive(Debug)]
pub struct StoredTopicsOptions {
    /// Scratch directory for records that must be read before they are uploaded again.
    pub dir: PathBuf,
    /// Journal options; the directories in them are ignored.
    pub journal: JournalOptions,
    /// How long the store keeps deleted objects.
    pub retention: Duration,
}

/// Clones topics and undeletes deleted ones.
#[derive(Debug)]
pub struct StoredTopics {
    pub(super) options: StoredTopicsOptions,
    pub(crate) metadata: Metadata,
    pub(crate) tier: Arc<Tier>,
    pub(crate) points: Arc<RestorePoints>,
    clock: Arc<dyn Clock>,
    /// Allows one clone or undelete at a time.
    pub(super) working: tokio::sync::Mutex<()>,
    /// Allows one restore of a tenant at a time, which does not hold up the others' clones.
    pub(crate) restoring: tokio::sync::Mutex<()>,
}

/// A partition and what is known of it.
pub(super) struct Source {
    pub(super) wanted: WantedLog,
    pub(super) leader_epoch: i32,
    pub(super) version: i64,
}

/// The topic to create.
#[derive(Debug)]
pub(crate) struct Target {
    tenant: String,
    pub(crate) name: String,
    pub(crate) id: Uuid,
    configs: BTreeMap<String, String>,
    replication_factor: usize,
    /// The replicas that it gains as brokers join, if its source was still to gain them.
    growth_target: Option<usize>,
    origins: Vec<Uuid>,
    /// The ids that it had before, if it replaces a topic.
    predecessors: Vec<Uuid>,
    table_may_differ: bool,
    /// By partition, where the topic has ended whose name it takes. Empty for a clone.
    pub(crate) former_ends: Vec<FormerEnd>,
}

impl Target {
    /// A clone of a topic of `point`. With `counts_deleted`, its upsert table must also have the rows
    /// of records that the topic has deleted.
    pub(crate) fn of_clone(point: &Point, topic: &Topic, name: &str, counts_deleted: bool) -> Self {
        let risk = topic.table_rebuild_risk(point.metadata.tables(), counts_deleted);
        // The clone of a table that is off has no table for its compaction to wait for.
        let table_may_differ =
            risk.is_some() || (topic.table_has_decoded() && !topic.wants_table());
        Self {
            tenant: topic.tenant.to_string(),
            name: name.to_owned(),
            id: random_id(),
            configs: clone_configs(&topic.configs),
            replication_factor: point.metadata.topology().wanted_replication_factor(topic),
            growth_target: point.metadata.topology().growth_target(&topic.id),
            origins: std::iter::once(topic.id).chain(topic.origins.iter().copied()).collect(),
            predecessors: Vec::new(),
            table_may_differ,
            former_ends: Vec::new(),
        }
    }

    /// The topic that takes the place of a topic of `point`, when its tenant is restored.
    pub(crate) fn of_restored(point: &Point, topic: &Topic, present: &Topology) -> Self {
        let mut target = Self::of_clone(point, topic, &topic.name, true);
        target.predecessors =
            point.metadata.topology().predecessors(&topic.id).chain([topic.id]).collect();
        if let Some(present) = present.topic_by_name(&topic.tenant, &topic.name) {
            protection::inherit(&mut target.configs, &present.configs);
        }
        target
    }

    pub(super) fn of_deleted(
        note: &DeletedTopic,
        former: &FormerTopic,
        present: &Topology,
    ) -> Self {
        let pending = present.pending_replication_factor(&note.topic_id);
        Self {
            tenant: note.tenant.to_string(),
            name: note.name.to_string(),
            id: note.topic_id,
            configs: BTreeMap::clone(&former.configs),
            table_may_differ: false,
            former_ends: Vec::new(),
            replication_factor: former.replication_factor.max(pending.unwrap_or(0)),
            // It has kept its own.
            growth_target: None,
            origins: note.origins.to_vec(),
            predecessors: Vec::new(),
        }
    }

    pub(super) fn admitted(
        mut self,
        partitions: usize,
        admission: &dyn Admission,
    ) -> Result<Self, StoredTopicError> {
        let own = self.configs.clone();
        let admitted = admission.admit(&mut self.configs, partitions, self.replication_factor);
        admitted.map_err(StoredTopicError::NotAdmitted)?;
        match protection::violation(&own, &self.configs) {
            None => Ok(self),
            Some(name) => Err(StoredTopicError::NotAdmitted(format!(
                "the topic is protected, and the plan no longer allows its {name}; ask the operator to run this command"
            ))),
        }
    }
}

/// A topic whose history is in the store, and that the metadata does not have yet.
#[derive(Debug)]
pub(crate) struct WrittenTopic {
    pub(crate) target: Target,
    histories: Vec<StoredHistory>,
    /// By partition.
    pub(crate) logs: Vec<RestoredLog>,
    /// The size of its records.
    pub(super) bytes: u64,
    table: Option<TableStateRecord>,
}

impl WrittenTopic {
    /// Lets it continue the table that `former` has in `point`.
    pub(crate) fn inherit_table(&mut self, point: &Point, former: &Topic) {
        // The markers that the restore has added may contradict those that the table has read.
        let shared = |(partition, log): (i32, &RestoredLog)| {
            let known = point.ends.get(&TopicPartition { topic_id: former.id, partition });
            known
                .map_or_else(|| former.table_end(partition), |known| known.end_offset)
                .min(log.offsets.records_end)
        };
        let ends = (0..).zip(&self.logs).map(shared).collect();
        self.table = former.table_for_successor(point.metadata.tables(), ends);
    }

    /// Adds the topic to the metadata.
    pub(crate) async fn create(&self, metadata: &Metadata) -> Result<(), StoredTopicError> {
        let (target, histories) = (&self.target, self.histories.clone());
        let topology = metadata.topology();
        let factor = target.replication_factor;
        let placed = place_on_live(&topology, 0, histories.len(), factor, &target.id.0);
        let placed = placed.map_err(|error| StoredTopicError::Unknown(error.to_string()))?;
        if placed.iter().any(|partition| partition.replicas.len() < factor) {
            // The balancer adds the other replicas when there are brokers for them.
            let pending = SetConfigs::pending_replication_factors([(target.id, Some(factor))]);
            metadata.propose(pending).await?;
        }
        if !target.predecessors.is_empty() {
            metadata.propose(SetConfigs::predecessors(target.id, &target.predecessors)).await?;
        }
        let topic = CreateTopic {
            tenant: StrBytes::from(target.tenant.as_str()),
            name: StrBytes::from(target.name.as_str()),
            topic_id: target.id,
            partitions: placed,
            configs: config_values(&target.configs),
        };
        let create = CreateStoredTopic {
            topic,
            origins: target.origins.clone(),
            histories,
            table_may_differ: target.table_may_differ && self.table.is_none(),
            table_state: self.table.clone().unwrap_or_default(),
        };
        metadata.propose(create).await?;
        if target.growth_target.is_some() && topology.level >= level::DEFAULT_REPLICAS {
            metadata
                .propose(SetConfigs::growth_targets([(target.id, target.growth_target)]))
                .await?;
        }
        Ok(())
    }

    pub(crate) fn readable(&self) -> i64 {
        self.logs.iter().map(|log| log.readable).sum()
    }

    pub(crate) fn missing(&self) -> i64 {
        self.logs.iter().map(|log| log.missing).sum()
    }

    /// `label` is what the user calls it.
    pub(super) fn summary(&self, label: &str, as_of_ms: i64) -> StoredTopic {
        let (offsets, missing) = (self.readable(), self.missing());
        let mut outcome = CopyOutcome::default();
        outcome.add_lost(label, missing);
        StoredTopic { partitions: self.logs.len(), offsets, missing, as_of_ms, outcome }
    }
}

impl StoredTopics {
    /// Works with the objects of `tier`.
    #[must_use]
    pub fn new(
        options: StoredTopicsOptions,
        metadata: Metadata,
        tier: Arc<Tier>,
        points: Arc<RestorePoints>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        let (working, restoring) = Default::default();
        Self { options, metadata, tier, points, clock, working, restoring }
    }

    /// The scratch directory for the restore of a tenant.
    pub(crate) fn restore_dir(&self) -> PathBuf {
        self.options.dir.with_file_name("tenant-restore")
    }

    /// Waits for a running operation, and removes what an interrupted one has left on the disk.
    ///
    /// # Errors
    /// If the scratch directory cannot be emptied.
    pub async fn clear_scratch(&self) -> std::io::Result<()> {
        let restoring = self.restoring.lock().await;
        strandline_tiering::cache::remove_directory(self.restore_dir()).await?;
        drop(restoring);
        let _one = self.working.lock().await;
        strandline_tiering::cache::remove_directory(self.options.dir.clone()).await
    }

    /// Creates the topic `name` as a clone of `source`, as it was at `at_ms` or as it is now.
    ///
    /// # Errors
    /// See [`StoredTopicError`].
    pub async fn clone_topic(
        &self,
        source: TopicName<'_>,
        name: &str,
        at_ms: Option<i64>,
        admission: &dyn Admission,
    ) -> Result<StoredTopic, StoredTopicError> {
        let _one = self.working.lock().await;
        let _running = self.points.service.operations.begin();
        let (point, catalog, damaged) = self.point(source, at_ms).await?;
        let (topology, tables) = (point.metadata.topology(), point.metadata.tables());
        let topic = topology.topic_by_name(source.tenant, source.name);
        let topic =
            topic.filter(|of| !is_erased(&self.metadata.topology(), of)).ok_or_else(|| {
                let time = point_date(point.object.created_ms);
                StoredTopicError::Unknown(format!("there was no topic {} at {time}", source.label))
            })?;
        let rebuild = self.points.settings.topic(&topic.configs).table.rebuild;
        let mut target = Target::of_clone(&point, topic, name, rebuild != TableRebuild::Retained);
        self.pin_former_defaults(&point, &mut target);
        let target = target.admitted(topic.partitions.len(), admission)?;
        let (dir, index) = (&self.options.dir, point.metadata.index());
        let (scratch, mut logs) =
            self.logs(dir, tables.clone(), index, RestoredTransactions::of_clone).await?;
        let cloned = async {
            logs.index(&point, &catalog, false).await.map_err(RestoreError::from)?;
            let written = self.write_clone(&point, &logs, topic, source.label, target).await?;
            admission.admit_bytes(written.bytes).map_err(StoredTopicError::NotAdmitted)?;
            self.clone_schemas(tables, source, &written.target).await?;
            written.create(&self.metadata).await?;
            let mut cloned = written.summary(source.label, point.object.created_ms);
            if !damaged.is_empty() {
                cloned.outcome.add(GapKind::Uncertain, Some(source.label), EARLIER_POINT);
            }
            Ok(cloned)
        };
        let cloned = cloned.boxed().await;
        scratch.close().await?;
        cloned
    }

    /// A default that was shortened since `point` would delete the records of `target` again.
    pub(crate) fn pin_former_defaults(&self, point: &Point, target: &mut Target) {
        let present = self.metadata.topology();
        for (name, value) in
            changed_defaults(&self.points.settings, point.metadata.topology(), &present)
        {
            target.configs.entry(name.to_owned()).or_insert(value);
        }
    }

    /// Gives a clone the subjects that its source had in `former`, so that validation accepts the
    /// same records.
    async fn clone_schemas(
        &self,
        former: &Tables,
        source: TopicName<'_>,
        clone: &Target,
    ) -> Result<(), StoredTopicError> {
        let (tenant, former) = (source.tenant, former.registries());
        let prefix = SchemaValidation::prefix_of_topic(&clone.configs);
        let [from, to] = [source.name, &clone.name].map(|topic| format!("{prefix}{topic}"));
        'again: loop {
            self.metadata.catch_up().await.map_err(RestorePointError::from)?;
            let own = self.metadata.tables().registries();
            for command in clone_schemas((tenant, own.of(tenant)), former.of(tenant), (&from, &to))
            {
                match self.metadata.propose(command).await {
                    Err(ProposeError::Refused(Refusal::SchemaConflict)) => continue 'again,
                    proposed => proposed.map(drop)?,
                }
            }
            return Ok(());
        }
    }

    /// Writes the history that `topic` has in `point` under the id of `target`. Errors call it
    /// `label`.
    pub(crate) async fn write_clone(
        &self,
        point: &Point,
        logs: &LogRestore,
        topic: &Topic,
        label: &str,
        target: Target,
    ) -> Result<WrittenTopic, StoredTopicError> {
        let sources = topic.partitions.iter().zip(0..).map(|(registration, partition)| {
            let tp = TopicPartition { topic_id: topic.id, partition };
            let (wanted, leader_epoch) = (point.wanted(tp, &logs.tails), registration.leader_epoch);
            Source { wanted, leader_epoch, version: 0 }
        });
        let sources: Vec<Source> = sources.collect();
        if !sources.iter().any(|source| source.wanted.is_tiered) {
            return Err(not_stored(label));
        }
        let refusal = |partition: i32, reason: &str| {
            let time = point_date(point.object.created_ms);
            StoredTopicError::Incomplete(format!(
                "{label}-{partition} as of {time}: {reason}; choose another time"
            ))
        };
        if let Some(tp) = point.uncertain().find(|tp| tp.topic_id == topic.id) {
            return Err(refusal(tp.partition, UNCERTAIN));
        }
        let (tenant, name) = (target.tenant.as_str().into(), target.name.as_str().into());
        self.metadata.propose(ReserveTopic { topic_id: target.id, tenant, name }).await?;
        // A later erasure covers the reserved id, and so the objects that are written now.
        if is_erased(&self.metadata.topology(), topic) {
            return Err(StoredTopicError::Unknown(format!("{label} was erased")));
        }
        let written = self.write(logs, &sources, target).await?;
        match (0..).zip(&written.logs).find(|(_, log)| log.is_commit_in_doubt) {
            Some((partition, _)) => Err(refusal(partition, COMMIT_IN_DOUBT)),
            None => Ok(written),
        }
    }

    /// The point at `at_ms`, or a new one that has all of `source`, and why later ones were skipped.
    async fn point(
        &self,
        source: TopicName<'_>,
        at_ms: Option<i64>,
    ) -> Result<(Point, Catalog, Vec<String>), StoredTopicError> {
        let taken = match at_ms {
            Some(_) => None,
            None => Some(self.points.take(Effort::Complete).boxed().await?),
        };
        let backup = self.tier.backup();
        let catalog = backup.catalog().await.map_err(RestoreError::from)?;
        let Some(taken) = taken else {
            let (point, damaged) =
                Point::find(&backup, &catalog, at_ms, self.points.now_ms()).await?;
            return Ok((point, catalog, damaged));
        };
        let topology = self.metadata.topology();
        let id = topology.topic_by_name(source.tenant, source.name).map(|topic| topic.id);
        if let Some((_, reason)) = taken.incomplete.iter().find(|(tp, _)| Some(tp.topic_id) == id) {
            return Err(StoredTopicError::Incomplete(reason.clone()));
        }
        // The new point, or one that another broker has made since.
        let (point, damaged) = Point::find(&backup, &catalog, None, taken.created_ms).await?;
        Ok((point, catalog, damaged))
    }

    /// Prepares to read the logs whose manifests are in `tables`.
    pub(crate) async fn logs(
        &self,
        dir: &Path,
        tables: Tables,
        metadata_index: u64,
        transactions: fn(&Tables, i64) -> RestoredTransactions,
    ) -> Result<(Scratch, LogRestore), RestoreError> {
        let scratch = Scratch::open(dir, &self.options.journal, &self.clock).await?;
        let index = i64::try_from(metadata_index).unwrap_or(i64::MAX);
        let transactions = transactions(&tables, index);
        let (backup, journal) = (self.tier.backup(), scratch.journal());
        Ok((scratch, LogRestore::new(backup, tables, transactions, journal, &self.clock)))
    }

    pub(super) async fn write(
        &self,
        logs: &LogRestore,
        sources: &[Source],
        target: Target,
    ) -> Result<WrittenTopic, RestoreError> {
        let partitions = sources.iter().enumerate().map(|(partition, source)| {
            let former_end = target.former_ends.get(partition).copied().unwrap_or_default();
            let work = self.write_partition(logs, source, target.id, former_end).boxed();
            LogWork { tp: source.wanted.tp, from: 0, work }
        });
        let written = logs.for_each_log(partitions.collect(), CONCURRENT_PARTITIONS).await?;
        let (histories, logs, sizes): (_, _, Vec<u64>) = written.into_iter().collect();
        Ok(WrittenTopic { target, histories, logs, bytes: sizes.iter().sum(), table: None })
    }

    async fn write_partition(
        &self,
        logs: &LogRestore,
        source: &Source,
        id: Uuid,
        former_end: FormerEnd,
    ) -> Result<(StoredHistory, RestoredLog, u64), RestoreError> {
        let from = source.wanted.tp;
        let to = TopicPartition { topic_id: id, ..from };
        let mut restored = logs.restore(source.wanted.clone()).await?;
        let missing = logs.missing_in_manifest(from).await?;
        restored.missing += missing;
        restored.readable -= missing;
        let log = logs.journal.log(&from).ok_or(LogError::Stopped)?;
        let leader_epoch = source.leader_epoch.max(log.latest_leader_epoch());
        logs.skip_former_offsets(from, &mut restored, former_end, leader_epoch + 1).await?;
        log.roll();
        let segments = log.sealed_segments().into_iter();
        let segments: Vec<_> =
            segments.map(|segment| Arc::new(segment) as Arc<dyn SegmentSource>).collect();
        let start = restored.offsets.start;
        let mut entries = logs.tier.segments(from, start, usize::MAX).await?;
        let stored = entries.iter().map(|entry| entry.live_bytes().unsigned_abs());
        let bytes = stored.chain(segments.iter().map(|segment| segment.size_bytes())).sum();
        if from != to {
            for entry in entries.iter_mut().filter(|entry| entry.topic_id == Uuid::ZERO) {
                entry.topic_id = from.topic_id;
            }
        } else {
            self.tier.supersede(&logs.tier, to, source.leader_epoch, start).await?;
        }
        let root = self
            .tier
            .write_history(to, source.leader_epoch, source.version, entries, &segments)
            .await?;
        let history = StoredHistory {
            // A leader may have been elected between the metadata of a point and its records.
            leader_epoch: source.leader_epoch.max(log.latest_leader_epoch()),
            log_start_offset: start,
            manifest_version: source.version + 1,
            root_start_offset: root.as_ref().map_or(0, |root| root.start_offset),
            root_end_offset: root.as_ref().map_or(0, |root| root.end_offset),
            root: root.map(|root| root.root),
        };
        Ok((history, restored, bytes))
    }
}

/// Whether an erasure covers a topic of a point, even if the store does not list that erasure yet.
pub(crate) fn is_erased(present: &Topology, topic: &Topic) -> bool {
    let is_its = |id: &Uuid| *id == topic.id || topic.origins.contains(id);
    present.erasures().any(|erasure| erasure.topic_ids.iter().any(is_its))
}

pub(super) fn not_stored(name: &str) -> StoredTopicError {
    StoredTopicError::Unknown(format!(
        "{name} is not in the object store (remote.storage.enable, remote.log.copy.disable)"
    ))
}

/// The settings of a clone: no link writes to it.
fn clone_configs(configs: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut configs = configs.clone();
    if let Some(link) = configs.get_mut(LINK_NAME.name) {
        link.clear();
    }
    configs
}
