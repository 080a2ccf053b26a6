//! Creates restore points, each a consistent cut through the whole cluster.
//!
//! The metadata snapshot is taken first. Every leader then applies the last entry of the snapshot
//! and uploads its newest records. The point is written only after the objects with these records
//! have been found in the store, and it names them.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use object_store::path::Path;
use parking_lot::Mutex;
use strandline_admin_api::types::CopyOutcome;
use strandline_health::HealthMonitor;
use strandline_metadata::records::SetConfigs;
use strandline_metadata::{ClockProblem, Registries, RestoredMetadata};
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_resources::Charge;
use strandline_settings::Settings;
use strandline_settings::own_settings::TIER_RESTORE_INTERVAL;
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Backoff, Job, JobSpec, Supervisor};
use strandline_tiering::{
    BackupObject, BackupStore, Catalog, RestorePoint, StoreJob, TierError, UndoOwner,
};

use tokio::time::Instant;

use crate::error::RestorePointError;
use crate::points::decisions::Decisions;
use crate::points::point_objects::{Namer, PointObjects};
use crate::points::point_reader::{Point, partition_name, paused_topics, topic_name};
use crate::points::retention::Retention;
use crate::points::store_service::StoreService;
use crate::records::{LostTail, StoreRequest, StoredEnd};
use crate::tails::tail_index::TailIndex;

const JOB: JobSpec = JobSpec {
    failure_timeout: Duration::ZERO,
    attempt_timeout: Duration::from_secs(120),
    ..JobSpec::new("restore_points", "A restore would lack the newest topics, offsets and records.")
};

/// How long the metadata may take to write a snapshot.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(30);

/// Maximum delay before the first restore point after the broker starts.
const FIRST_POINT_DELAY_MAX: Duration = Duration::from_secs(3);

/// The pause after the first incomplete attempt, for example during an election. It doubles with
/// each further one.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// How soon a cutover is followed by a point.
const CUTOVER_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How soon a change of schemas is followed by a point.
const SCHEMA_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// How thoroughly a point is made.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effort {
    /// The next point follows soon, and nobody is told that this one is complete.
    Routine,
    /// As `Routine`, for the undo of a deletion: the point is not thinned out. The caller limits
    /// the number of such points.
    Kept(UndoOwner),
    /// The broker is stopping. It makes one attempt, and writes only a complete point, because none
    /// may follow to replace it.
    Last,
    /// Waits some seconds for elections.
    Complete,
    /// Waits as well, and checks the objects of the manifests too.
    Verified,
}

/// A restore point that was written.
#[derive(Debug, Clone)]
pub struct Taken {
    /// Its time, in milliseconds since 1970.
    pub created_ms: i64,
    /// The topics whose records are not uploaded.
    pub not_tiered: Vec<String>,
    /// Those among them that keep the records which were uploaded before a pause.
    pub paused: Vec<String>,
    /// What it lacks of the paused topics.
    pub outcome: CopyOutcome,
    /// The partitions that a restore may not bring back completely, each with its name and the
    /// reason.
    pub incomplete: Vec<(TopicPartition, String)>,
}

impl Taken {
    /// Why a restore may not bring back all partitions.
    pub(crate) fn incompleteness(&self) -> Option<String> {
        let ((_, first), count) = (self.incomplete.first()?, self.incomplete.len());
        Some(format!(
            "the last restore point is incomplete for {count} partitions, such as {first}"
        ))
    }
}

/// Creates restore points.
#[derive(Debug)]
pub struct RestorePoints {
    pub(crate) service: Arc<StoreService>,
    pub(crate) settings: Arc<Settings>,
    clock: Arc<dyn Clock>,
    /// The directories of the tails that the last attempt has read. It allows one at a time.
    tails: tokio::sync::Mutex<TailIndex>,
    tails_memory: Charge,
    /// Tails whose records were found damaged, and when. No new point may name them.
    damaged: Mutex<HashMap<Path, Instant>>,
    pub(crate) health: HealthMonitor,
    job: Job,
}

impl RestorePoints {
    /// Creates a point every `tier.restore.interval` while this broker is the controller and
    /// something has changed. It asks the brokers through `service`.
    #[must_use]
    pub fn start(
        service: Arc<StoreService>,
        settings: Arc<Settings>,
        clock: Arc<dyn Clock>,
        health: HealthMonitor,
        tails_memory: Charge,
        supervisor: &Supervisor,
    ) -> Arc<Self> {
        let ((tails, damaged), job) = (Default::default(), supervisor.job(JOB));
        let points =
            Arc::new(Self { service, settings, clock, tails, tails_memory, damaged, health, job });
        supervisor.spawn(
            JOB.name,
            JOB.phase,
            StoreJob::RestorePoints.run(Arc::clone(&points).run()),
        );
        points
    }

    async fn run(self: Arc<Self>) {
        let StoreService { metadata, tier, uploads, .. } = &*self.service;
        let interval = self.settings.get(&TIER_RESTORE_INTERVAL);
        let (mut last, mut linked) = (None, HashSet::new());
        let mut registries = metadata.tables().registries();
        // Create the first point early. Until it exists, a newly restored cluster can only be
        // restored to the state of its predecessor.
        let mut pause = interval.min(FIRST_POINT_DELAY_MAX);
        loop {
            tokio::select! {
                () = self.job.pause(pause) => {}
                // A restore from an earlier point would link the topic again.
                () = self.wait_for_cutover(&mut linked) => {}
                // Tails that are uploaded after the last point can have records with new ids.
                () = self.wait_for_change(&registries) => {}
            }
            registries = metadata.tables().registries();
            let state = (metadata.applied_index(), uploads.written_bytes());
            if !metadata.is_controller() {
                if let Ok(mut tails) = self.tails.try_lock() {
                    *tails = TailIndex::default();
                    self.tails_memory.set(0);
                }
                // A new controller makes a point soon, too.
                pause = interval.min(FIRST_POINT_DELAY_MAX);
                self.job.succeeded();
                continue;
            }
            pause = interval;
            if last == Some(state) {
                self.job.succeeded();
                continue;
            }
            match self.job.watch(self.take(Effort::Routine).boxed()).await {
                Ok(taken) => match taken.incompleteness() {
                    Some(reason) => self.job.failed(reason),
                    None => last = Some(state),
                },
                Err(error) => {
                    match &error {
                        RestorePointError::Store(error) => tier.report(None, error),
                        _ if self.job.is_failing() => {}
                        _ => tracing::warn!("cannot create a restore point: {error}"),
                    }
                    self.job.failed(error);
                }
            }
        }
    }

    /// Returns when a link no longer writes one of the `linked` topics, which it keeps up to date.
    async fn wait_for_cutover(&self, linked: &mut HashSet<Uuid>) {
        loop {
            let topology = self.service.metadata.topology();
            let now = topology.topics().filter(|topic| topic.active_link().is_some());
            let before = std::mem::replace(linked, now.map(|topic| topic.id).collect());
            if !before.is_subset(linked) {
                return;
            }
            drop(topology);
            tokio::time::sleep(CUTOVER_POLL_INTERVAL).await;
        }
    }

    /// Returns when the schemas are no longer the `known` ones.
    async fn wait_for_change(&self, known: &Arc<Registries>) {
        loop {
            tokio::time::sleep(SCHEMA_POLL_INTERVAL).await;
            if !Arc::ptr_eq(known, &self.service.metadata.tables().registries()) {
                return;
            }
        }
    }

    /// Has all brokers upload their newest records before topics are deleted, for at most `timeout`.
    /// Those of `topic_ids` become segments, so that their undelete keeps no tails of other topics.
    pub async fn store_before_deletion(&self, topic_ids: Vec<Uuid>, timeout: Duration) {
        self.service.store_before_deletion(topic_ids, timeout).await;
    }

    /// Records where the topics that this broker has just deleted have ended, within `timeout`.
    pub async fn note_deleted_ends(&self, topic_ids: Vec<Uuid>, timeout: Duration) {
        self.service.note_deleted_ends(topic_ids, timeout).await;
    }

    /// Creates a point now. It is written even if some partitions are incomplete, because it still
    /// has the newest state of all others; the exception is [`Effort::Last`].
    ///
    /// # Errors
    /// See [`RestorePointError`]. Earlier points are kept.
    pub async fn take(&self, effort: Effort) -> Result<Taken, RestorePointError> {
        let StoreService { metadata, tier, operations, .. } = &*self.service;
        let _running = operations.begin();
        let mut tails = self.tails.lock().await;
        tier.claim().await?;
        let backup = tier.backup();
        let catalog = backup.catalog().await?;
        self.record_life(&backup, &catalog).await?;
        let previous = Point::last_of(&backup, &catalog, backup.store_id()).await?;
        if let Some(complete) = previous.as_ref().filter(|it| it.uncertain().next().is_none()) {
            self.health.note_restore_point(complete.object.created_ms);
        }
        Retention::of(&self.settings).record(metadata).await.map_err(io::Error::other)?;
        // A broker that is stopping has no time to upload whole topics.
        if effort != Effort::Last {
            self.tier_older_topics(previous.is_none()).boxed().await?;
        }
        crate::CopyGuard::new(&self.settings).record(metadata).await.map_err(io::Error::other)?;
        if effort != Effort::Routine {
            // A new entry orders this point after those that other brokers have already begun,
            // which may lack the newest records.
            let entry = metadata.propose(SetConfigs::pending_replication_factors([])).await;
            entry.map_err(io::Error::other)?;
        }
        let checks_manifests = effort == Effort::Verified;
        let mut request = StoreRequest { checks_manifests, ..StoreRequest::default() };
        let mut retries = if matches!(effort, Effort::Routine | Effort::Kept(_)) { 3 } else { 7 };
        let mut backoff = Backoff::new(RETRY_PAUSE, Duration::MAX);
        // Leaders check their current manifests. If they replace lost objects meanwhile, only a
        // snapshot from after a successful check is free of them.
        let mut is_checked = !checks_manifests;
        let (bytes, snapshot, objects) = loop {
            let (bytes, snapshot) = self.snapshot().await?;
            request.metadata_index = i64::try_from(snapshot.index()).unwrap_or(i64::MAX);
            let mut decisions = Decisions::new(&snapshot);
            let ends = self.ask_leaders(&request, &mut decisions).await?;
            let mut listed = newest_tails(&backup, previous.as_ref()).await?;
            listed.retain(|tail| !self.avoids(&tail.key));
            // The tails that deleted topics keep for a day are mostly covered by segments.
            let covered = |tp: &TopicPartition| {
                let state = snapshot.tables().partition_state(tp);
                state.log_start_offset.max(state.tiered_end_offset)
            };
            tails.update_above(&backup, &listed, covered).await?;
            self.tails_memory.set(tails.bytes());
            let namer = Namer { snapshot: &snapshot, tails: &tails, metadata, tier };
            let mut objects = namer.name(ends).await?;
            decisions.record_in(&mut objects.ends);
            let is_complete = objects.incomplete.is_empty();
            if is_complete && !is_checked {
                is_checked = true;
                request.lost.clear();
                continue;
            }
            if !is_complete && effort == Effort::Last {
                return Err(RestorePointError::Incomplete);
            }
            if is_complete || retries == 0 {
                break (bytes, snapshot, objects);
            }
            is_checked = !checks_manifests;
            let lost = |&TopicPartition { topic_id, partition }: &TopicPartition| LostTail {
                topic_id,
                partition,
            };
            request.lost = objects.gaps.iter().map(lost).collect();
            backoff.wait().await;
            retries -= 1;
        };
        let undo_owner = if let Effort::Kept(owner) = effort { Some(owner) } else { None };
        self.put(&backup, bytes, &snapshot, objects, undo_owner).await
    }

    /// Asks again if one of the `decisions` completes meanwhile, because its markers may then be on
    /// either side of the ends. Each of them completes only once.
    async fn ask_leaders(
        &self,
        request: &StoreRequest,
        decisions: &mut Decisions,
    ) -> Result<Vec<StoredEnd>, RestorePointError> {
        let metadata = &self.service.metadata;
        decisions.update(metadata.tables());
        loop {
            let ends = self.service.ask_leaders(request).await?;
            metadata.catch_up().await?;
            if !decisions.update(metadata.tables()) {
                return Ok(ends);
            }
        }
    }

    async fn snapshot(&self) -> io::Result<(Vec<u8>, RestoredMetadata)> {
        let snapshot = self.service.metadata.snapshot();
        let (_, bytes) = tokio::time::timeout(SNAPSHOT_TIMEOUT, snapshot).await??;
        let decode = move || RestoredMetadata::decode(&bytes, "new").map(|image| (bytes, image));
        spawn_blocking(decode).await?
    }

    async fn put(
        &self,
        backup: &BackupStore,
        bytes: Vec<u8>,
        snapshot: &RestoredMetadata,
        objects: PointObjects,
        undo_owner: Option<UndoOwner>,
    ) -> Result<Taken, RestorePointError> {
        let (topology, PointObjects { ends, tails, incomplete, paused_offsets, .. }) =
            (snapshot.topology(), objects);
        let not_tiered = ends.iter().filter(|end| !end.is_tiered);
        let not_tiered: BTreeSet<_> =
            not_tiered.map(|end| topic_name(topology, &end.topic_id)).collect();
        let tails = tails.into_iter().map(Into::into).collect();
        let is_kept = undo_owner.is_some();
        let point =
            RestorePoint { snapshot: bytes.into(), ends, names_objects: true, tails, is_kept };
        self.service.tier.confirm().await?;
        let (index, created_ms) =
            (i64::try_from(snapshot.index()).unwrap_or(i64::MAX), self.now_ms());
        backup.put_point(&point, index, created_ms, undo_owner).await?;
        let metadata = &self.service.metadata;
        if metadata.topology().stored_level() < topology.level {
            let raised = metadata.propose(SetConfigs::stored_level(topology.level)).await;
            raised.map_err(io::Error::other)?;
        }
        if incomplete.is_empty() {
            self.health.note_restore_point(created_ms);
            self.job.succeeded();
        }
        let named = |(tp, reason)| (tp, format!("{}: {reason}", partition_name(topology, &tp)));
        let incomplete = incomplete.into_iter().map(named).collect();
        let paused = paused_topics(topology).into_iter().collect();
        let mut outcome = CopyOutcome::default();
        for (topic_id, offsets) in paused_offsets {
            outcome.add_not_uploaded(&topic_name(topology, &topic_id), offsets);
        }
        let not_tiered = not_tiered.into_iter().collect();
        Ok(Taken { created_ms, not_tiered, paused, outcome, incomplete })
    }

    /// The time for labels: this broker's clock, without the error that it is known to have.
    pub fn now_ms(&self) -> i64 {
        let error = match self.service.metadata.clock_problem() {
            Some(ClockProblem::Differs(ahead) | ClockProblem::Jumped(ahead)) => ahead,
            _ => 0,
        };
        self.clock.unix_millis().saturating_sub(error)
    }

    /// Gives a number to a life that an older version or an adoption has begun, so that its points
    /// follow all others.
    async fn record_life(&self, backup: &BackupStore, catalog: &Catalog) -> Result<(), TierError> {
        let own = backup.store_id();
        let Some(parent) = catalog.points().iter().rfind(|point| point.store_id != own) else {
            return Ok(());
        };
        if catalog.life(own).is_none() {
            self.service.tier.confirm().await?;
            let parent = (parent.store_id, parent.metadata_index);
            backup.put_life(catalog.next_life(0), parent, self.now_ms()).await?;
        }
        Ok(())
    }

    /// Keeps new points from naming a tail, so that they have its records uploaded again.
    pub(crate) fn avoid(&self, tail: Path) {
        self.damaged.lock().entry(tail).or_insert_with(Instant::now);
    }

    pub(crate) fn avoids(&self, tail: &Path) -> bool {
        self.damaged.lock().contains_key(tail)
    }

    /// The time since a damaged tail was last found.
    pub(crate) fn damage_age(&self) -> Option<Duration> {
        self.damaged.lock().values().map(Instant::elapsed).min()
    }

    /// Lists the restore points, oldest first.
    ///
    /// # Errors
    /// If the store does not answer.
    pub async fn list(&self) -> Result<Vec<BackupObject>, TierError> {
        Ok(self.service.tier.backup().catalog().await?.points().to_vec())
    }
}

/// The tails of the running life that may have records which no manifest covers: those that its
/// `last` point names, and all later ones.
pub(crate) async fn newest_tails(
    backup: &BackupStore,
    last: Option<&Point>,
) -> Result<Vec<BackupObject>, TierError> {
    let catalog = backup.catalog().await?;
    if let Some(last) = last {
        return Ok(last.list_tails(backup, &catalog, true).await?.listed);
    }
    let mut tails = backup.tails(backup.store_id(), 0).await?;
    tails.extend(catalog.unindexed_tails(backup.store_id()).cloned());
    Ok(tails)
}
