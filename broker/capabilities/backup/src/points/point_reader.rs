//! Finds a restore point in the store, and reads its metadata, log ends and manifests.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use async_trait::async_trait;
use object_store::ObjectStore;
use strandline_metadata::{Erasure, RestoredMetadata, StoreErasure, Tables, Topology, level};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::tier::manifest;
use strandline_settings::topic_settings::{REMOTE_LOG_COPY_DISABLE, REMOTE_STORAGE_ENABLE};
use strandline_supervisor::host::spawn_blocking;
pub use strandline_text::dates::date;
use strandline_tiering::transfer::check_complete;
use strandline_tiering::{
    BackupObject, BackupStore, Catalog, CommitOutcome, ErasureEntry, Erasures, ManifestChange,
    ManifestLog, ManifestState, RestoreEnd, RestorePoint, StoreFaultClass, TierError, cluster_of,
};

use crate::error::{RestoreError, is_damage};
use crate::restore::log_restore::{Moment, WantedLog};
use crate::tails::tail_index::TailIndex;

/// Why a partition is [uncertain](Point::uncertain).
pub(crate) const UNCERTAIN: &str = "it had no working leader at the restore point";

/// The gap in a copy of an earlier point than the one that was asked for.
pub(crate) const EARLIER_POINT: &str = "The restore point for that time is damaged, so an earlier one \
    was used, and what was written in between may be missing.";

/// A restore point that was read from the store.
#[derive(Debug)]
pub(crate) struct Point {
    pub(crate) object: BackupObject,
    pub(crate) metadata: RestoredMetadata,
    /// The partitions that had a leader when it was made.
    pub(crate) ends: HashMap<TopicPartition, RestoreEnd>,
    /// The tail objects that it needs; `None` before level 4, when points did not name them.
    pub(crate) tails: Option<Vec<BackupObject>>,
    /// The tenants and topics that were taken out of `metadata`, because they are erased.
    pub(crate) erased: BTreeSet<String>,
    /// Whether it was made for the undo of a deletion.
    pub(crate) is_kept: bool,
}

/// The tail objects of a point.
#[derive(Debug, Default)]
pub(crate) struct PointTails {
    pub(crate) listed: Vec<BackupObject>,
    /// Those that the point names and the store does not have.
    pub(crate) missing: Vec<BackupObject>,
}

/// Returns the id of the cluster in a store, after checking that the store has its complete and
/// newest state.
pub(crate) async fn cluster_in(store: &dyn ObjectStore) -> Result<Uuid, RestoreError> {
    check_complete(store).await?;
    match cluster_of(store).await {
        Err(error) if error.store_class() == Some(StoreFaultClass::NotFound) => {
            let text = "no cluster has written to this store. If it is a replica, its object `owner` has not arrived yet";
            Err(RestoreError::NoPoint(text.to_owned()))
        }
        found => Ok(found?),
    }
}

/// The metadata of a restore point, with whatever has been erased since; `None` if the point is
/// damaged or missing.
///
/// # Errors
/// If the store fails, or a newer version has written the point.
pub async fn point_metadata(
    backup: &BackupStore,
    object: &BackupObject,
) -> Result<Option<RestoredMetadata>, TierError> {
    match Point::read(backup, object).await {
        Err(error) if is_damage(&error) => Ok(None),
        point => Ok(Some(point?.metadata)),
    }
}

impl Point {
    /// Reads a point as it was written, with whatever has been erased since.
    pub(crate) async fn read(
        backup: &BackupStore,
        object: &BackupObject,
    ) -> Result<Self, TierError> {
        let RestorePoint { snapshot, ends, names_objects, tails, is_kept } =
            backup.read_point(object).await?;
        let name = object.key.to_string();
        let decoding = move || RestoredMetadata::decode(&snapshot, &name);
        let metadata = spawn_blocking(decoding).await.map_err(|_| TierError::Closed)?;
        // The checksum of the point was right, so a newer version has written it.
        let metadata = metadata.map_err(|error| TierError::Invalid(error.to_string()))?;
        let keyed = |end: RestoreEnd| {
            (TopicPartition { topic_id: end.topic_id, partition: end.partition }, end)
        };
        let tails = tails.iter().filter_map(|name| backup.object(object.store_id, name));
        Ok(Self {
            object: object.clone(),
            metadata,
            ends: ends.into_iter().map(keyed).collect(),
            tails: names_objects.then(|| tails.collect()),
            erased: BTreeSet::new(),
            is_kept,
        })
    }

    /// Takes out what is erased.
    pub(crate) fn apply(&mut self, erasures: &Erasures) {
        // One that is made up of segments knows no erasure, and has no names.
        let is_made_up = self.object.store_id == Uuid::ZERO;
        for entry in erasures.entries() {
            let is_earlier = is_made_up || entry.follows(&self.object);
            self.erased.extend(self.metadata.erase(unfinished(entry), is_earlier));
        }
    }

    /// Reads the first of `objects` that is not damaged. The reasons for skipping the others are
    /// added to `damaged`.
    pub(crate) async fn first_readable(
        backup: &BackupStore,
        objects: Vec<&BackupObject>,
        damaged: &mut Vec<String>,
    ) -> Result<Option<Self>, TierError> {
        for object in objects {
            match Self::read(backup, object).await {
                Err(error) if is_damage(&error) => damaged.push(error.explain()),
                point => return point.map(Some),
            }
        }
        Ok(None)
    }

    /// Reads the newest undamaged point, unless that is `known`.
    pub(crate) async fn newest_unless(
        backup: &BackupStore,
        catalog: &Catalog,
        known: &BackupObject,
        now_ms: i64,
    ) -> Result<Option<Self>, TierError> {
        let mut newer = catalog.candidates(None, now_ms);
        newer.truncate(
            newer.iter().position(|object| object.key == known.key).unwrap_or(usize::MAX),
        );
        Self::first_readable(backup, newer, &mut Vec::new()).await
    }

    /// Reads the newest undamaged point of one life.
    pub(crate) async fn last_of(
        backup: &BackupStore,
        catalog: &Catalog,
        store_id: Uuid,
    ) -> Result<Option<Self>, TierError> {
        let points = catalog.points_of(store_id).rev().collect();
        Self::first_readable(backup, points, &mut Vec::new()).await
    }

    /// Reads the newest undamaged point at or before `at_ms`, and returns it with the reasons why
    /// newer ones were skipped. It has nothing that is erased.
    pub(crate) async fn find(
        backup: &BackupStore,
        catalog: &Catalog,
        at_ms: Option<i64>,
        now_ms: i64,
    ) -> Result<(Self, Vec<String>), RestoreError> {
        let erasures = Erasures::read(backup, catalog).await?;
        Self::find_without(backup, catalog, &erasures, at_ms, now_ms).await
    }

    /// As [`Self::find`], for a caller that has read the `erasures` of `catalog`.
    pub(crate) async fn find_without(
        backup: &BackupStore,
        catalog: &Catalog,
        erasures: &Erasures,
        at_ms: Option<i64>,
        now_ms: i64,
    ) -> Result<(Self, Vec<String>), RestoreError> {
        let (candidates, mut damaged) = (catalog.candidates(at_ms, now_ms), Vec::new());
        if let Some(mut point) = Self::first_readable(backup, candidates, &mut damaged).await? {
            point.apply(erasures);
            return Ok((point, damaged));
        }
        let times: Vec<i64> = catalog.timeline(now_ms).map(|(time, _)| time).collect();
        Err(RestoreError::NoPoint(match times.first().zip(times.last()) {
            _ if !damaged.is_empty() => {
                format!("no restore point can be read: {}", damaged.join("; "))
            }
            None if catalog.points().is_empty() => {
                "the store has no restore points: it was written by an older version, or only for \
                 a few seconds"
                    .to_owned()
            }
            None => "all restore points are dated in the future: check this machine's clock, or \
                     omit --at"
                .to_owned(),
            Some((first, last)) => format!(
                "there is no restore point that old: choose a time from {} to {}",
                point_date(*first),
                point_date(*last)
            ),
        }))
    }

    /// Lists the tail objects that this point needs and, `with_later`, those that its life wrote
    /// afterwards.
    pub(crate) async fn list_tails(
        &self,
        backup: &BackupStore,
        catalog: &Catalog,
        with_later: bool,
    ) -> Result<PointTails, TierError> {
        let BackupObject { store_id, metadata_index, .. } = self.object;
        let named = self.tails.as_deref().unwrap_or_default();
        let indexes = named.iter().map(|tail| tail.metadata_index).filter(|index| *index >= 0);
        let since = indexes.fold(metadata_index, i64::min);
        let mut listed = backup.tails(store_id, since).await?;
        listed.extend(catalog.unindexed_tails(store_id).cloned());
        let mut missing: HashSet<_> = named.iter().map(|tail| &tail.key).collect();
        listed.retain(|tail| {
            let is_later = with_later && tail.metadata_index >= metadata_index;
            let is_guessed = self.tails.is_none() && tail.metadata_index < 0;
            missing.remove(&tail.key) || is_later || is_guessed
        });
        let missing = named.iter().filter(|tail| missing.contains(&tail.key)).cloned().collect();
        Ok(PointTails { listed, missing })
    }

    /// Whether a partition was tiered; `None` if it had no leader to report that.
    pub(crate) fn is_tiered(&self, tp: &TopicPartition) -> Option<bool> {
        self.ends.get(tp).map(|end| end.is_tiered)
    }

    /// The partitions that may have had acknowledged records beyond what the point has, so that it
    /// may have only a part of a committed transaction.
    pub(crate) fn uncertain(&self) -> impl Iterator<Item = TopicPartition> {
        let topology = self.metadata.topology();
        // One that is made up of segments has no ends, and promises nothing.
        let all = partitions(topology).filter(|_| self.object.store_id != Uuid::ZERO);
        all.filter(|tp| match self.ends.get(tp) {
            Some(end) => end.is_uncertain,
            // Only a leader reports whether the brokers' default makes a topic tiered.
            None => topology.topic(&tp.topic_id).is_some_and(|topic| {
                let numbers = (0..).take(topic.partitions.len());
                let mut reported = numbers
                    .filter_map(|partition| self.is_tiered(&TopicPartition { partition, ..*tp }));
                let configured = topic.configs.get(REMOTE_STORAGE_ENABLE.name);
                reported.next().unwrap_or_else(|| configured.is_none_or(|is| is == "true"))
            }),
        })
    }

    /// Describes a log up to the restore point. If the partition had no leader then, the log ends
    /// with what earlier leaders had uploaded.
    pub(crate) fn wanted(&self, tp: TopicPartition, tails: &TailIndex) -> WantedLog {
        let (end, tables) = (self.ends.get(&tp), self.metadata.tables());
        let state = tables.partition_state(&tp);
        let tails_end = || tails.end(&tp, state.log_start_offset.max(state.tiered_end_offset));
        let is_stored = || tails_end() > 0 || state.tiered_end_offset > 0;
        let partition = self.metadata.topology().partition(&tp.topic_id, tp.partition);
        let uploaded = || match self.tails {
            Some(_) => Some(tails_end()),
            None => tails.end_at(&tp, self.object.created_ms),
        };
        WantedLog {
            tp,
            start_offset: end.map_or(0, |end| end.start_offset),
            known_end: end.map(|end| end.end_offset).or_else(uploaded),
            moment: Moment::Point,
            marked_producers: (self.metadata.topology().level >= level::MARKED_PRODUCERS)
                .then(|| end.map(|end| end.marked_producers.clone()).unwrap_or_default()),
            is_tiered: self.is_tiered(&tp).unwrap_or_else(is_stored),
            is_paused: is_paused(self.metadata.topology(), &tp.topic_id),
            leader_epochs: crate::life_epochs(partition.map_or(0, |p| p.leader_epoch)),
            segments: end.map(|end| end.segments.clone()).unwrap_or_default(),
        }
    }
}

/// A listed erasure as one that has just begun: the list does not say how far it has come.
fn unfinished(entry: &ErasureEntry) -> Erasure {
    Erasure {
        id: entry.id,
        tenant: entry.tenant.to_string(),
        topic: entry.topic.as_ref().map(ToString::to_string),
        topic_ids: entry.topic_ids.clone(),
        index: 0,
        requested_ms: entry.requested_at_ms,
        deadline_ms: entry.deadline_at_ms,
        requested_by: entry.requested_by.to_string(),
        brokers_left: BTreeSet::new(),
        blocked_brokers: BTreeMap::new(),
        store: StoreErasure::Pending,
        completed_ms: None,
    }
}

/// Whether the uploads of a topic are paused. Its leaders report it as not tiered, because the store
/// lacks its newest records, but what they have uploaded before stays part of the backup.
pub(crate) fn is_paused(topology: &Topology, topic_id: &Uuid) -> bool {
    topology.topic(topic_id).is_some_and(|topic| has_paused_uploads(&topic.configs))
}

/// The same by the configs of a topic.
pub(crate) fn has_paused_uploads(configs: &BTreeMap<String, String>) -> bool {
    let has = |name: &str, value: &str| configs.get(name).is_some_and(|it| it == value);
    has(REMOTE_LOG_COPY_DISABLE.name, "true") && !has(REMOTE_STORAGE_ENABLE.name, "false")
}

/// The names of the topics whose uploads are paused.
pub(crate) fn paused_topics(topology: &Topology) -> BTreeSet<String> {
    let paused = topology.topics().filter(|topic| is_paused(topology, &topic.id));
    paused.map(|topic| qualified_name(topic)).collect()
}

/// All partitions of a topology.
pub(crate) fn partitions(topology: &Topology) -> impl Iterator<Item = TopicPartition> {
    topology.topics().flat_map(|topic| {
        let numbers = (0..).take(topic.partitions.len());
        numbers.map(|partition| TopicPartition { topic_id: topic.id, partition })
    })
}

/// The name of a topic for operators: `TENANT/NAME`, or its id if `topology` does not have it.
pub(crate) fn topic_name(topology: &Topology, topic_id: &Uuid) -> String {
    topology.topic(topic_id).map_or_else(|| topic_id.to_string(), |topic| qualified_name(topic))
}

pub(crate) fn qualified_name(topic: &strandline_metadata::Topic) -> String {
    strandline_metrics::topic_label(&topic.tenant, &topic.name).into_owned()
}

/// The name of a partition for operators.
pub(crate) fn partition_name(topology: &Topology, tp: &TopicPartition) -> String {
    format!("{}-{}", topic_name(topology, &tp.topic_id), tp.partition)
}

/// Formats the time of a restore point. It is rounded up, so that `--at` with it selects the point.
pub fn point_date(ms: i64) -> impl std::fmt::Display {
    date(ms.saturating_add(999))
}

/// The manifests of the restore point, for reading only.
#[derive(Debug)]
pub(crate) struct Manifests(pub(crate) Tables);

#[async_trait]
impl ManifestLog for Manifests {
    async fn commit(
        &self,
        _: TopicPartition,
        _: ManifestChange,
    ) -> Result<CommitOutcome, TierError> {
        Ok(CommitOutcome::Fenced)
    }

    fn state(&self, tp: TopicPartition) -> ManifestState {
        manifest(&self.0.partition_state(&tp))
    }

    fn refers_to_objects(&self) -> bool {
        self.0.has_tiered_partitions()
    }

    fn store_id(&self) -> Uuid {
        Uuid::ZERO
    }

    async fn set_store_id(&self, _: Uuid, _: Uuid) -> Result<(), TierError> {
        Err(TierError::Closed)
    }
}
