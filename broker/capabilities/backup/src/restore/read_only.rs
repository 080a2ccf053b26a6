//! A read-only replica: a broker that serves consumers from the store of another cluster.
//!
//! ```text
//! newest restore point ──> topics, users, ACLs and quotas in its own metadata; manifests in memory
//! tail objects         ──> local logs that continue where the manifests end
//! ```
//!
//! The local logs are a cache. Each is rebuilt after a restart, and when the original cluster
//! switches to a different history. A partition is served only after its log has caught up, so that
//! a consumer never sees the log end before an offset that it has already read.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::FutureExt as _;
use parking_lot::RwLock;
use strandline_log::Journal;
use strandline_metadata::controller::{follow, follow_schemas};
use strandline_metadata::records::ForgetTopic;
use strandline_metadata::{Command, Metadata, Tables, Topic, Topology};
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::tier::manifest;
use strandline_replica::{Partition, Partitions};
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::transfer::check_complete;
use strandline_tiering::{
    BackupObject, Catalog, CommitOutcome, Erasures, ManifestChange, ManifestLog, ManifestState,
    Tier, TierError,
};

use crate::error::RestoreError;
use crate::points::point_reader::Point;
use crate::restore::copy_guard::CopyGuard;
use crate::restore::log_restore::{LogRestore, blocking};
use crate::restore::transactions::RestoredTransactions;
use crate::tails::tail_prefetch::LogWork;

const JOB: JobSpec =
    JobSpec::new("follow_original", "This read-only replica serves no newer records.");

/// The subdirectory that marks a data directory as that of a read-only replica.
const REPLICA_DIR: &str = "read-only";

/// The folder in [`REPLICA_DIR`] that marks a replica which must enforce what its cluster does. One
/// that an older version has created lacks it, so that an upgrade locks out none of its clients.
const GUARDED_DIR: &str = "guarded";

/// Number of logs that catch up concurrently, each with up to 16 MiB of memory.
const CONCURRENT_LOGS: usize = 8;

/// Number of times the store is polled per `tier.tail.interval`.
const POLLS_PER_INTERVAL: u32 = 10;

/// Range of manifest versions reserved for each history. Without it, two histories could reach the
/// same version, and the tier would treat them as the same manifest.
const VERSIONS_PER_HISTORY: i64 = 1 << 40;

/// Prevents a replica from using the data directory of a broker, whose topics it would delete, and
/// vice versa.
///
/// # Errors
/// A message that says what is wrong and what to do.
pub fn check_directory(dir: &Path, is_read_only: bool) -> Result<(), String> {
    let (folder, shown) = (dir.join(REPLICA_DIR), dir.display());
    match (is_read_only, folder.exists()) {
        (false, true) => Err(format!(
            "`{shown}` is the data directory of a read-only replica: start it with --read-only, \
             or choose another directory"
        )),
        (true, false) if dir.join("metadata").exists() || dir.join("journal").exists() => {
            Err(format!(
                "`{shown}` contains the data of a broker: give the read-only replica a directory \
                 of its own"
            ))
        }
        (true, _) if !dir.join("metadata").exists() => {
            std::fs::create_dir_all(folder.join(GUARDED_DIR))
                .and_then(|()| std::fs::File::open(&folder)?.sync_all())
                .and_then(|()| std::fs::File::open(dir)?.sync_all())
                .map_err(|error| format!("cannot write to `{shown}`: {error}"))
        }
        _ => Ok(()),
    }
}

/// The manifests of the newest restore point.
#[derive(Debug, Default)]
pub struct FollowedManifests {
    /// The tables, and the number of histories that preceded theirs.
    tables: RwLock<(Tables, i64)>,
    topology: RwLock<Option<Topology>>,
}

impl FollowedManifests {
    /// A topic as the original cluster has it. It changes before records of another history are served.
    pub fn topic(&self, id: &Uuid) -> Option<Arc<Topic>> {
        self.topology.read().as_ref()?.topic(id).cloned()
    }
}

#[async_trait]
impl ManifestLog for FollowedManifests {
    async fn commit(
        &self,
        _: TopicPartition,
        _: ManifestChange,
    ) -> Result<CommitOutcome, TierError> {
        Ok(CommitOutcome::Fenced)
    }

    fn state(&self, tp: TopicPartition) -> ManifestState {
        let (tables, histories) = &*self.tables.read();
        let state = manifest(&tables.partition_state(&tp));
        ManifestState { version: state.version + histories * VERSIONS_PER_HISTORY, ..state }
    }

    fn refers_to_objects(&self) -> bool {
        true
    }

    fn store_id(&self) -> Uuid {
        Uuid::ZERO
    }

    async fn set_store_id(&self, _: Uuid, _: Uuid) -> Result<(), TierError> {
        Err(TierError::Closed)
    }
}

/// The parts of the broker that a read-only replica uses.
#[derive(Debug)]
pub struct ReadOnlyOptions {
    /// Its data directory.
    pub data_dir: PathBuf,
    /// What its settings enforce.
    pub guard: CopyGuard,
    /// `tier.tail.interval`.
    pub tail_interval: Duration,
    /// Its own metadata.
    pub metadata: Metadata,
    /// Its journal.
    pub journal: Arc<Journal>,
    /// Its partitions.
    pub partitions: Arc<Partitions>,
    /// Reads the store through `manifests`.
    pub tier: Arc<Tier>,
    /// See [`FollowedManifests`].
    pub manifests: Arc<FollowedManifests>,
    /// The time of this machine.
    pub clock: Arc<dyn Clock>,
}

/// Follows a cluster by reading its object store.
pub struct ReadOnlyReplica {
    options: ReadOnlyOptions,
    logs: LogRestore,
    point: Option<Followed>,
    /// The newest point that was listed; it may be damaged.
    listed: Option<BackupObject>,
    erasures: Erasures,
    /// The history that each local log belongs to.
    histories: HashMap<TopicPartition, History>,
    /// The last failure that was logged.
    failure: String,
}

/// The restore point that is followed.
struct Followed {
    point: Point,
    /// Topics whose records are in the store.
    topics: BTreeSet<Uuid>,
}

/// Identifies a history: while it is unchanged, each offset of a partition keeps its record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct History {
    /// Changes with a restore.
    store_id: Uuid,
    /// Changes with an undelete.
    created_index: u64,
    unclean_epoch: i32,
}

impl Followed {
    fn history(&self, tp: &TopicPartition) -> Option<History> {
        let topic = self.point.metadata.topology().topic(&tp.topic_id);
        let topic = topic.filter(|topic| self.topics.contains(&topic.id))?;
        let unclean_epoch = topic.partition(tp.partition)?.unclean_epoch;
        Some(History {
            store_id: self.point.object.store_id,
            created_index: topic.created_index,
            unclean_epoch,
        })
    }
}

impl std::fmt::Debug for ReadOnlyReplica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReadOnlyReplica").field("listed", &self.listed).finish_non_exhaustive()
    }
}

impl ReadOnlyReplica {
    /// Catches up with the store, and follows the original cluster from then on. Waits, and logs the
    /// reason, while the store is unavailable or has no restore point.
    ///
    /// # Errors
    /// If it lacks the logins or ACLs of the original cluster. The message names the settings.
    pub async fn start(options: ReadOnlyOptions, supervisor: &Supervisor) -> Result<(), String> {
        let (backup, journal) = (options.tier.backup(), Arc::clone(&options.journal));
        let (tables, transactions) = (Tables::default(), RestoredTransactions::unchanged());
        let logs = LogRestore::new(backup, tables, transactions, journal, &options.clock);
        let logs = LogRestore { tier: Arc::clone(&options.tier), ..logs };
        let (point, listed, erasures, histories, failure) = Default::default();
        let mut replica = Self { options, logs, point, listed, erasures, histories, failure };
        let (job, interval) =
            (supervisor.job(JOB), replica.options.tail_interval / POLLS_PER_INTERVAL);
        // One partition that cannot be read does not keep the others from being served.
        while !replica.poll(&job).await? && replica.histories.is_empty() {
            tokio::time::sleep(interval).await;
        }
        let stop = supervisor.stopping(JOB.phase);
        supervisor.spawn_graceful(JOB.name, JOB.phase, async move {
            let following = async {
                loop {
                    job.pause(interval).await;
                    // The failed job shows the reason in the health report.
                    drop(replica.poll(&job).await);
                }
            };
            stop.run_until_cancelled(following).await;
            replica.options.tier.close().await;
        });
        Ok(())
    }

    /// Polls the store once. Returns false on a failure that may pass, and the reason if this
    /// replica must not serve the topics.
    async fn poll(&mut self, job: &Job) -> Result<bool, String> {
        let Err(error) = job.attempt(self.catch_up().boxed()).await else {
            self.options.tier.report_success();
            self.failure.clear();
            return Ok(true);
        };
        match &error {
            RestoreError::Store(error @ TierError::Store(_)) => {
                self.options.tier.report(None, error)
            }
            error => {
                let failure = error.to_string();
                if failure != self.failure {
                    tracing::warn!(
                        "the read-only replica cannot follow the original cluster: {failure}"
                    );
                }
                self.failure = failure;
            }
        }
        if let RestoreError::Unsecured(reason) = error { Err(reason) } else { Ok(false) }
    }

    async fn catch_up(&mut self) -> Result<(), RestoreError> {
        check_complete(self.logs.backup.store().as_ref()).await?;
        let catalog = self.logs.backup.catalog().await?;
        if self.erasures.update(&self.logs.backup, &catalog).await? {
            self.listed = None;
        }
        let newest = catalog.points().last();
        if newest.is_none() || newest != self.listed.as_ref() {
            self.advance_point(&catalog).await?;
            self.listed = newest.cloned();
        }
        let Some(followed) = &self.point else {
            return Ok(());
        };
        self.logs.index(&followed.point, &catalog, true).await?;
        let partitions = self.options.partitions.all().into_iter();
        let work = partitions.map(|partition| {
            let tp = partition.topic_partition();
            let is_current = self.histories.contains_key(&tp);
            let from = if is_current { partition.log().log_end_offset() } else { 0 };
            // The failure of one partition does not stop the others.
            let work = self.follow(followed, partition).map(Ok::<_, RestoreError>).boxed();
            LogWork { tp, from, work }
        });
        let done = self.logs.for_each_log(work.collect(), CONCURRENT_LOGS).await?;
        for damaged in std::mem::take(self.logs.damaged.get_mut()) {
            // Usually a tail that was deleted after the listing. A segment will contain its records
            // in any case.
            tracing::debug!("skipped an unreadable object: {damaged}");
        }
        let mut result = Ok(());
        for done in done {
            match done {
                Ok(rebuilt) => self.histories.extend(rebuilt),
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// Advances to the newest readable restore point.
    async fn advance_point(&mut self, catalog: &Catalog) -> Result<(), RestoreError> {
        let now = self.options.clock.unix_millis();
        let (point, damaged) =
            Point::find_without(&self.logs.backup, catalog, &self.erasures, None, now).await?;
        for damaged in damaged {
            tracing::warn!("skipped an unreadable restore point: {damaged}");
        }
        let (metadata, store_id) = (&point.metadata, point.object.store_id);
        let former = self.point.as_ref().filter(|former| former.point.object.store_id == store_id);
        // Two points can be created concurrently. Never return to the older one: its manifests lack
        // data that has already been deleted locally.
        if former.is_some_and(|former| former.point.metadata.index() > metadata.index()) {
            return Ok(());
        }
        let is_new_history = former.is_none();
        self.check_enforcement(metadata.topology())?;
        let own = self.options.metadata.topology();
        let is_stored = |topic: &&Arc<Topic>| {
            (0..).zip(&topic.partitions).any(|(partition, _)| {
                let tp = TopicPartition { topic_id: topic.id, partition };
                let has_segments = metadata.tables().partition_state(&tp).tiered_end_offset > 0;
                has_segments
                    || point.is_tiered(&tp).unwrap_or_else(|| own.topic(&topic.id).is_some())
            })
        };
        let topics = metadata.topology().topics().filter(is_stored).map(|topic| topic.id).collect();
        let followed = Followed { point, topics };
        // Resign before the manifests change, so that no consumer reads records of two histories
        // from one log.
        self.histories.retain(|tp, history| {
            let stays = followed.history(tp) == Some(*history);
            if let Some(partition) = self.options.partitions.get(tp).filter(|_| !stays) {
                partition.resign();
            }
            stays
        });
        let (original, broker_id) =
            (followed.point.metadata.topology(), self.options.metadata.broker_id());
        *self.options.manifests.topology.write() = Some(original.clone());
        // The schemas first, so that every record that can be read can be decoded.
        let registries = [self.options.metadata.tables(), followed.point.metadata.tables()]
            .map(Tables::registries);
        self.change(follow_schemas(&registries[0], &registries[1])).await?;
        self.change(follow(&own, original, &followed.topics, broker_id)).await?;
        self.logs.tables = followed.point.metadata.tables().clone();
        let mut manifests = self.options.manifests.tables.write();
        *manifests = (self.logs.tables.clone(), manifests.1 + i64::from(is_new_history));
        drop(manifests);
        self.point = Some(followed);
        Ok(())
    }

    /// Stops serving if the `original` cluster enforces more than this replica, as when it has
    /// been secured since the replica's start.
    fn check_enforcement(&mut self, original: &Topology) -> Result<(), RestoreError> {
        let Some(refusal) = self.options.guard.refusal(original.known_enforcement()) else {
            return Ok(());
        };
        if !self.options.data_dir.join(REPLICA_DIR).join(GUARDED_DIR).exists() {
            if self.point.is_none() {
                tracing::warn!("a new read-only replica would not start: {refusal}");
            }
            return Ok(());
        }
        self.histories.clear();
        self.options.partitions.all().iter().for_each(|partition| partition.resign());
        Err(RestoreError::Unsecured(refusal))
    }

    /// Changes the replica's own metadata, and waits until its partitions have applied the changes.
    async fn change(&self, commands: Vec<Command>) -> Result<(), RestoreError> {
        let metadata = &self.options.metadata;
        for command in commands {
            let is_deletion = matches!(command, Command::DeleteTopic(_));
            metadata.propose(command).await?;
            if is_deletion {
                // The next command may create a topic with the same id.
                self.applied().await;
            }
        }
        self.applied().await;
        // Their local logs are deleted, and their objects belong to the original cluster.
        let deleted: Vec<Uuid> = metadata.tables().deleted_topics().keys().copied().collect();
        for topic_id in deleted {
            metadata.propose(ForgetTopic { topic_id }).await?;
        }
        Ok(())
    }

    async fn applied(&self) {
        let (partitions, index) =
            (&self.options.partitions, self.options.metadata.topology().index);
        while partitions.applied_index() < index {
            partitions.applied(index).await;
        }
    }

    /// Brings one log up to date and serves it. Returns its history if the log was rebuilt.
    async fn follow(
        &self,
        followed: &Followed,
        mut partition: Arc<Partition>,
    ) -> Result<Option<(TopicPartition, History)>, RestoreError> {
        let (tp, log) = (partition.topic_partition(), Arc::clone(partition.log()));
        let own = self.options.metadata.topology();
        let Some((history, registration)) =
            followed.history(&tp).zip(own.partition(&tp.topic_id, tp.partition))
        else {
            return Ok(None);
        };
        let tails = &self.logs.tails;
        let mut wanted = followed.point.wanted(tp, tails);

        let state = self.logs.tables.partition_state(&tp);
        let start = state.log_start_offset.max(wanted.start_offset);
        let known = start.max(state.tiered_end_offset);
        wanted.known_end = wanted.known_end.max(Some(tails.end(&tp, known)));
        let is_served =
            self.histories.get(&tp) == Some(&history) && partition.leader_epoch().is_some();
        // Records that a manifest covers are not fetched from segments: consumers read them from
        // the store.
        if is_served
            && (log.log_end_offset() >= known || !tails.find(&tp, log.log_end_offset()).is_empty())
        {
            self.logs.catch_up(&log, &wanted).await?;
        }
        // The second case occurs when tiering was disabled for a topic and enabled again.
        let has_gap = log.log_end_offset() < known
            || log.local_log_start_offset() > known.max(log.log_start_offset());
        let is_rebuilt = !is_served || has_gap;
        if is_rebuilt {
            partition.resign();
            self.logs.rebuild(&wanted).await?;
            partition = self.options.partitions.renew(&partition);
        }
        let is_outdated =
            log.log_start_offset() < start || log.queued_local_log_start_offset() < known;
        if is_outdated && known <= log.log_end_offset() {
            let index = self.options.metadata.applied_index();
            blocking(move || {
                log.flush()?;
                log.set_log_start_offset(start, index)?;
                Ok(log.drop_local_below(known, index)?)
            })
            .await?;
        }
        if partition.leader_epoch() != Some(registration.leader_epoch) {
            partition.lead_read_only(registration);
        }
        Ok(is_rebuilt.then_some((tp, history)))
    }
}
