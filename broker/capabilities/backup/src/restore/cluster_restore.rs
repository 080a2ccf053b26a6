//! `strandline cluster restore`: rebuilds the data directory of a broker from the object store
//! alone.
//!
//! Everything is written to a temporary subdirectory and moved into place at the end. An
//! interrupted restore starts from the beginning, and a broker refuses to start while the
//! subdirectory exists.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::FutureExt as _;
use object_store::ObjectStore;
use strandline_admin_api::types::{CopyOutcome, GapKind};
use strandline_log::JournalOptions;
use strandline_metadata::{EPOCHS_PER_LIFE, RestoredBy, SimulatedLog};
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_resources::random_id;
use strandline_tiering::{BackupStore, Catalog, Erasures};

use crate::error::RestoreError;
use crate::points::point_reader::{EARLIER_POINT, Point, cluster_in, is_paused, partitions};
use crate::points::retention::{FormerSetting, Retention};
use crate::restore::access_changes::AccessChanges;
use crate::restore::copy_guard::CopyGuard;
use crate::restore::deleted_tails::carry_over;
use crate::restore::former_ends::FormerEnds;
use crate::restore::log_restore::{
    LogRestore, Moment, RestoredLog, WantedLog, close_journal, open_journal,
};
use crate::restore::transactions::RestoredTransactions;
use crate::restore::{left_out, paused_tails, restore_outcome, retention_guard, segments_alone};
use crate::tails::tail_prefetch::LogWork;

/// The subdirectory with the data that a broker had before the store's newer state replaced it.
pub const SUPERSEDED: &str = "superseded";

/// The subdirectory of a restore that has not finished.
pub const UNFINISHED: &str = "restoring";

/// The subdirectories that a restore creates in a data directory.
const DATA_SUBDIRS: [&str; 2] = ["journal", "metadata"];

/// Number of logs that are restored concurrently.
const CONCURRENT_LOGS: usize = 32;

/// What to restore, and where to.
#[derive(Debug)]
pub struct Restore {
    /// The store.
    pub store: Arc<dyn ObjectStore>,
    /// Restore the newest point at or before this time, in milliseconds since 1970; `None` restores
    /// everything in the store.
    pub at_ms: Option<i64>,
    /// Whether it creates a second cluster, whose readers have seen no offsets yet.
    pub is_copy: bool,
    /// Take the logins, ACLs and suspensions of that point, instead of the newest ones.
    pub takes_old_access: bool,
    /// Data directory of the restored broker.
    pub data_dir: PathBuf,
    /// Its id.
    pub broker_id: i32,
    /// Its journal options; the directories in them are ignored.
    pub journal: JournalOptions,
    /// Takes the place of the files of its Raft log.
    pub simulated_log: Option<SimulatedLog>,
    /// Its retention settings.
    pub retention: Retention,
    /// The time of this machine.
    pub clock: Arc<dyn Clock>,
}

/// Progress of a restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// Partitions that are restored.
    pub done: usize,
    /// All partitions.
    pub all: usize,
}

/// What was restored.
#[derive(Debug)]
pub struct Restored {
    /// The cluster.
    pub cluster_id: Uuid,
    /// When the restore point was created, in milliseconds since 1970. `None` if the store has no
    /// restore point and the topics were rebuilt from its segments.
    pub created_ms: Option<i64>,
    /// Objects that are missing or damaged, with the reason.
    pub damaged: Vec<String>,
    /// What it lacks of the point.
    pub outcome: CopyOutcome,
    /// Topics by tenant and name.
    pub topics: BTreeMap<(String, String), RestoredTopic>,
    /// The topics that have partitions which are newer than the point, with their number.
    pub left_out: BTreeMap<String, usize>,
    /// The tenants and topics that the point has, and that were erased since.
    pub erased: BTreeSet<String>,
    /// Transactions that were committed after the point, and are aborted in the restored logs.
    pub revoked_commits: usize,
    /// `None` if the point does not record the retention of its cluster.
    pub former_retention: Option<Vec<FormerSetting>>,
    /// Who has gained or lost access.
    pub access: AccessChanges,
}

/// How much of a topic was restored.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct RestoredTopic {
    /// Its partitions.
    pub partitions: usize,
    /// Offsets that can be read again.
    pub offsets: i64,
    /// Offsets that should be in the store, and are not.
    pub missing: i64,
    /// Restored offsets that are known to have been deleted after the point.
    pub undeleted: i64,
    /// Offsets after the point that stay empty, because they were deleted before their upload.
    pub purged: i64,
    /// Offsets after the point that stay empty, and were either deleted or lost.
    pub unexplained: i64,
    /// Offsets at which the recovered broker had records that the store's history does not have.
    pub superseded: i64,
    /// Offsets after the restored ones that stay empty, because the former cluster may have used them.
    pub skipped: i64,
    /// Whether that is an estimate, because the store does not know where the partitions ended.
    pub is_skip_estimated: bool,
    /// Partitions whose ends the point does not know, or that have a commit in doubt.
    pub uncertain: usize,
    /// Whether its records are uploaded to the store.
    pub is_tiered: bool,
    /// Whether its uploads are paused.
    pub is_paused: bool,
    /// The number of replicas that it gets back as brokers join.
    pub replication_factor: usize,
}

/// What a restore would use.
#[derive(Debug)]
pub struct PlannedRestore {
    /// As in [`Restored`].
    pub created_ms: Option<i64>,
    /// Why newer points would be skipped.
    pub damaged: Vec<String>,
    /// As in [`Restored`].
    pub access: AccessChanges,
}

impl Restore {
    /// Makes the checks with which [`Self::run`] begins, and changes nothing.
    ///
    /// # Errors
    /// See [`RestoreError`].
    pub async fn plan(&self) -> Result<PlannedRestore, RestoreError> {
        let cluster_id = cluster_in(self.store.as_ref()).await?;
        let backup = BackupStore::new(Arc::clone(&self.store), cluster_id, Uuid::ZERO);
        let catalog = backup.catalog().await?;
        self.check_empty()?;
        let erasures = Erasures::read(&backup, &catalog).await?;
        let (mut point, damaged) = self.find(&backup, &catalog, &erasures).await?;
        let newest = self.newest(&backup, &catalog, &erasures, &point).await?;
        let access = AccessChanges::settle(&mut point, newest.as_ref(), self.takes_old_access);
        let created_ms = (!catalog.points().is_empty()).then_some(point.object.created_ms);
        Ok(PlannedRestore { created_ms, damaged, access })
    }

    /// Restores the cluster.
    ///
    /// # Errors
    /// See [`RestoreError`]. The former cluster is locked out only when everything else is done.
    pub async fn run(self, progress: impl Fn(Progress) + Sync) -> Result<Restored, RestoreError> {
        let cluster_id = cluster_in(self.store.as_ref()).await?;
        let backup = BackupStore::new(Arc::clone(&self.store), cluster_id, Uuid::ZERO);
        let catalog = backup.catalog().await?;
        self.check_empty()?;
        let erasures = Erasures::read(&backup, &catalog).await?;
        let (mut point, mut damaged) = self.find(&backup, &catalog, &erasures).await?;
        let has_point = !catalog.points().is_empty();
        let is_recovery = self.data_dir.join(UNFINISHED).exists();
        // The subdirectory is created only once there is something to restore, because it prevents
        // a broker from starting.
        let (unfinished, _lock) = self.prepare()?;
        let journal = open_journal(&unfinished, &self.journal, &self.clock).await?;
        let (tables, transactions) =
            (point.metadata.tables().clone(), RestoredTransactions::of_point(&point.metadata));
        let mut logs = LogRestore::new(backup, tables, transactions, journal, &self.clock);
        let superseded = self.data_dir.join(SUPERSEDED);
        if is_recovery && superseded.join("journal").exists() {
            logs.superseded = Some(open_journal(&superseded, &self.journal, &self.clock).await?);
        }
        let mut left_out = BTreeMap::new();
        if has_point {
            logs.index(&point, &catalog, self.at_ms.is_none()).await?;
            left_out = left_out::find(&logs, &catalog, &point, &erasures).await?;
        }
        let mut restored = self.restore_logs(&logs, &point, &progress).await?;
        let newest = self.newest(&logs.backup, &catalog, &erasures, &point).await?;
        // Without a point, the topics get names that no reader knows.
        if has_point && !self.is_copy {
            let newest = newest.as_ref().unwrap_or(&point);
            self.skip_former_offsets(&logs, &catalog, &point, newest, &mut restored)
                .boxed()
                .await?;
        }
        let topics = topics(&point, &restored);
        let mut outcome = restore_outcome::of(&point, &logs, &restored, &topics, self.at_ms);
        // Without --at, the later tails make up for a damaged point, except for its new partitions.
        if has_point && !damaged.is_empty() && (self.at_ms.is_some() || !left_out.is_empty()) {
            outcome.add(GapKind::Uncertain, None, EARLIER_POINT);
        }
        let created_ms = has_point.then_some(point.object.created_ms);
        let erased = point.erased.clone();
        let former_retention = self.retention.restore(&mut point.metadata);
        let access = AccessChanges::settle(&mut point, newest.as_ref(), self.takes_old_access);
        self.begin_life(&logs, &catalog, point, newest, &restored).await?;
        let metadata_dir = unfinished.join("metadata");
        let demanded = CopyGuard::demand(&metadata_dir, access.enforcement).and_then(|()| {
            retention_guard::demand(&metadata_dir, former_retention.as_deref().unwrap_or_default())
        });
        demanded.map_err(|source| RestoreError::Directory { path: unfinished.clone(), source })?;
        let revoked_commits = logs.transactions.revoked_commits();
        damaged.extend(logs.damaged.into_inner());
        damaged.sort();
        damaged.dedup();
        self.finish(&unfinished)?;
        Ok(Restored {
            cluster_id,
            created_ms,
            damaged,
            outcome,
            topics,
            left_out,
            erased,
            revoked_commits,
            former_retention,
            access,
        })
    }

    /// The last metadata entry in the store: its index, and the term in which the restore point ends
    /// that a restore would use. `None` if the present life has no point.
    ///
    /// # Errors
    /// If the store fails, or has no complete state of a cluster.
    pub async fn last_entry(&self) -> Result<Option<(u64, u64)>, RestoreError> {
        let cluster_id = cluster_in(self.store.as_ref()).await?;
        let backup = BackupStore::new(Arc::clone(&self.store), cluster_id, Uuid::ZERO);
        let (catalog, store_id) = (backup.catalog().await?, backup.owner().await?);
        let Some(last) = catalog.points_of(store_id).next_back() else {
            return Ok(None);
        };
        let (point, _) = Point::find(&backup, &catalog, None, self.clock.unix_millis()).await?;
        Ok(Some((last.metadata_index.unsigned_abs(), point.metadata.term())))
    }

    /// Moves the data of a stopped broker aside, so that the restore can replace it. The restore
    /// takes the records that the store lacks from there.
    ///
    /// # Errors
    /// If the data directory cannot be written, or already has such data.
    pub fn supersede(&self) -> Result<(), RestoreError> {
        let superseded = self.data_dir.join(SUPERSEDED);
        if superseded.exists() {
            return Err(RestoreError::NotEmpty(superseded));
        }
        let failed = |source| RestoreError::Directory { path: superseded.clone(), source };
        std::fs::create_dir(&superseded).map_err(failed)?;
        for part in DATA_SUBDIRS {
            std::fs::rename(self.data_dir.join(part), superseded.join(part)).map_err(failed)?;
        }
        std::fs::create_dir(self.data_dir.join(UNFINISHED)).map_err(failed)
    }

    /// Finds the point to restore, and the objects that had to be skipped. A store without points
    /// gives one that is made up of its segments.
    async fn find(
        &self,
        backup: &BackupStore,
        catalog: &Catalog,
        erasures: &Erasures,
    ) -> Result<(Point, Vec<String>), RestoreError> {
        let (store, cluster_id, clock) = (&self.store, backup.cluster_id(), &self.clock);
        if catalog.points().is_empty() && self.at_ms.is_none() {
            let mut segments = segments_alone::list(store.as_ref(), cluster_id).await?;
            segments.retain(|topic_id, _| !erasures.has_topic(topic_id));
            if !segments.is_empty() {
                let (object, ends, erased, mut damaged) = Default::default();
                let metadata =
                    segments_alone::metadata(store, cluster_id, segments, clock, &mut damaged);
                let metadata = metadata.await?;
                let mut point =
                    Point { object, metadata, ends, tails: None, erased, is_kept: false };
                point.apply(erasures);
                return Ok((point, damaged));
            }
        }
        Point::find_without(backup, catalog, erasures, self.at_ms, clock.unix_millis()).await
    }

    /// The newest readable point without what is erased, unless that is `point`.
    async fn newest(
        &self,
        backup: &BackupStore,
        catalog: &Catalog,
        erasures: &Erasures,
        point: &Point,
    ) -> Result<Option<Point>, RestoreError> {
        let now = self.clock.unix_millis();
        let mut newest = Point::newest_unless(backup, catalog, &point.object, now).await?;
        newest.iter_mut().for_each(|newest| newest.apply(erasures));
        Ok(newest)
    }

    /// Writes the metadata of the new life, and hands the store to it.
    async fn begin_life(
        &self,
        logs: &LogRestore,
        catalog: &Catalog,
        point: Point,
        newest: Option<Point>,
        restored: &HashMap<TopicPartition, RestoredLog>,
    ) -> Result<(), RestoreError> {
        let (Point { object, mut metadata, .. }, store_id) = (point, random_id());
        let backup = BackupStore::new(Arc::clone(&self.store), logs.backup.cluster_id(), store_id);
        let (life, now) = (catalog.next_life(metadata.life()), self.clock.unix_millis());
        metadata.skip_schema_ids(newest.as_ref().map(|point| &point.metadata), life);
        if let Some(newest) = &newest {
            metadata.inherit_protection(&newest.metadata);
        }
        backup.put_life(life, (object.store_id, object.metadata_index), now).await?;
        let index = object.metadata_index;
        carry_over(logs, &backup, index).await?;
        paused_tails::carry_over(logs, metadata.topology(), &backup, life, index).await?;
        for journal in logs.superseded.iter().chain([&logs.journal]) {
            close_journal(Arc::clone(journal)).await?;
        }
        let mut offsets: HashMap<_, _> =
            restored.iter().map(|(tp, log)| (*tp, log.offsets)).collect();
        // A paused topic may be tiered by a default that the restored brokers lack.
        for (tp, log) in &mut offsets {
            log.is_tiered |= is_paused(metadata.topology(), &tp.topic_id);
        }
        let (broker_id, directory_id) = (self.broker_id, random_id());
        let broker =
            RestoredBy { broker_id, directory_id, tier_store_id: store_id, life, now_ms: now };
        let dir = self.data_dir.join(UNFINISHED).join("metadata");
        metadata.write(&dir, broker, &offsets, self.simulated_log.as_ref()).await?;
        // From here on the former cluster can neither write nor delete.
        backup.take_over(store_id, now).await?;
        // Its collector deletes a point before the objects that only this point needs.
        if !catalog.points().is_empty() && !logs.tier.is_stored(object.key.as_ref()).await? {
            let text = "the restore point expired during the restore: run the command again";
            return Err(RestoreError::NoPoint(text.to_owned()));
        }
        // And an erasure is listed before anything is removed for it.
        if backup.catalog().await?.erasures() != catalog.erasures() {
            let text = "an erasure began during the restore: run the command again";
            return Err(RestoreError::NoPoint(text.to_owned()));
        }
        Ok(())
    }

    pub(crate) fn check_empty(&self) -> Result<(), RestoreError> {
        let has = |part: &str| self.data_dir.join(part).exists();
        match !has(UNFINISHED) && DATA_SUBDIRS.into_iter().any(has) {
            true => Err(RestoreError::NotEmpty(self.data_dir.clone())),
            false => Ok(()),
        }
    }

    /// Creates an empty subdirectory for the restore, and takes the lock that excludes other
    /// restores. Deletes the leftovers of an interrupted restore.
    fn prepare(&self) -> Result<(PathBuf, File), RestoreError> {
        let dir = &self.data_dir;
        let unfinished = dir.join(UNFINISHED);
        let failed = |source| RestoreError::Directory { path: dir.clone(), source };
        let lock = std::fs::create_dir_all(dir).and_then(|()| File::open(dir)).map_err(failed)?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => RestoreError::Running(dir.clone()),
            TryLockError::Error(source) => failed(source),
        })?;
        self.check_empty()?;
        let parts = DATA_SUBDIRS.map(|part| dir.join(part));
        for path in parts.iter().chain([&unfinished]).filter(|path| path.exists()) {
            std::fs::remove_dir_all(path).map_err(failed)?;
        }
        std::fs::create_dir_all(&unfinished).map_err(failed)?;
        Ok((unfinished, lock))
    }

    pub(crate) async fn restore_logs(
        &self,
        logs: &LogRestore,
        point: &Point,
        progress: &(impl Fn(Progress) + Sync),
    ) -> Result<HashMap<TopicPartition, RestoredLog>, RestoreError> {
        let topology = point.metadata.topology();
        let wanted = |tp: TopicPartition| WantedLog {
            moment: Moment::of_restore(self.at_ms),
            ..point.wanted(tp, &logs.tails)
        };
        let (done, all) = (AtomicUsize::new(0), topology.partition_count());
        progress(Progress { done: 0, all });
        let done = &done;
        let restore = |tp, wanted| async move {
            let mut log = logs.restore(wanted).await?;
            let missing = logs.missing_in_manifest(tp).await?;
            (log.missing, log.readable) = (log.missing + missing, log.readable - missing);
            let done = done.fetch_add(1, Ordering::Relaxed) + 1;
            progress(Progress { done, all });
            Ok::<_, RestoreError>((tp, log))
        };
        let work = |tp| LogWork { tp, from: 0, work: restore(tp, wanted(tp)).boxed() };
        let restored = logs.for_each_log(partitions(topology).map(work).collect(), CONCURRENT_LOGS);
        Ok(restored.await?.into_iter().collect())
    }

    /// A link copies the lost records again, so its topics continue where they are.
    async fn skip_former_offsets(
        &self,
        logs: &LogRestore,
        catalog: &Catalog,
        point: &Point,
        newest: &Point,
        restored: &mut HashMap<TopicPartition, RestoredLog>,
    ) -> Result<(), RestoreError> {
        let backup = &logs.backup;
        let mut ends = FormerEnds::read(backup, catalog, newest).await?;
        match self.at_ms {
            Some(_) => ends.read_later(backup, catalog).await?,
            None => ends.note_damage(&logs.tails),
        }
        let leader_epoch = catalog.next_life(point.metadata.life()).saturating_mul(EPOCHS_PER_LIFE);
        for topic in point.metadata.topology().topics().filter(|it| it.active_link().is_none()) {
            for (partition, former) in (0..).zip(ends.of(topic)) {
                let tp = TopicPartition { topic_id: topic.id, partition };
                if let Some(log) = restored.get_mut(&tp) {
                    logs.skip_former_offsets(tp, log, former, leader_epoch).await?;
                }
            }
        }
        Ok(())
    }

    /// Moves everything into place. The metadata goes last, because it is what makes a directory
    /// the data directory of a broker.
    fn finish(&self, unfinished: &Path) -> Result<(), RestoreError> {
        let failed = |source| RestoreError::Directory { path: self.data_dir.clone(), source };
        for part in DATA_SUBDIRS {
            std::fs::rename(unfinished.join(part), self.data_dir.join(part)).map_err(failed)?;
        }
        let sync = || File::open(&self.data_dir)?.sync_all();
        sync().map_err(failed)?;
        std::fs::remove_dir(unfinished).and_then(|()| sync()).map_err(failed)
    }
}

fn topics(
    point: &Point,
    logs: &HashMap<TopicPartition, RestoredLog>,
) -> BTreeMap<(String, String), RestoredTopic> {
    let (topology, uncertain) =
        (point.metadata.topology(), point.uncertain().collect::<HashSet<_>>());
    let mut topics: BTreeMap<_, RestoredTopic> = BTreeMap::new();
    for (tp, log) in logs {
        let Some(topic) = topology.topic(&tp.topic_id) else {
            continue;
        };
        let restored =
            topics.entry((topic.tenant.to_string(), topic.name.to_string())).or_default();
        restored.partitions += 1;
        restored.offsets += log.readable;
        restored.missing += log.missing;
        restored.undeleted += log.undeleted;
        restored.purged += log.purged;
        restored.unexplained += log.unexplained;
        restored.superseded += log.superseded;
        restored.skipped += log.offsets.end - log.offsets.records_end;
        restored.is_skip_estimated |= log.is_end_estimated;
        restored.uncertain += usize::from(uncertain.contains(tp) || log.is_commit_in_doubt);
        restored.is_tiered |= log.offsets.is_tiered;
        restored.is_paused = is_paused(topology, &tp.topic_id);
        restored.replication_factor = topology.wanted_replication_factor(topic);
    }
    topics
}
