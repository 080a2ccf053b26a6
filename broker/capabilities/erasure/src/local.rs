//! The part of every broker: passes over its data directory.
//!
//! A pass removes the records of all topics that were deleted before it began, so erasures and
//! ordinary deletions share it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use strandline_log::Purge;
use strandline_metadata::records::NoteErasure;
use strandline_metadata::{Erasure, Metadata, Topology};
use strandline_protocol::Uuid;
use strandline_settings::Settings;
use strandline_settings::own_settings::{
    ERASURE_DEADLINE, ERASURE_DELETED_DELAY, TIER_TRASH_RETENTION,
};
use strandline_supervisor::{Backoff, Phase, Supervisor};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::data_directory::DataDirectory;
use crate::purge_state::PurgeState;
use crate::requests::{DiskPasses, PassRequest, REQUESTS_MAX};
use crate::state_file;

/// A short `tier.trash.retention` must not make every deletion rewrite the journal.
const DEFAULT_DELAY_MIN: Duration = Duration::from_secs(10);

/// Each pass empties the caches of all tenants, so only this many run per `erasure.deadline`, after
/// a burst of [`PASSES_BURST`].
const PASSES_PER_DEADLINE: u32 = 100;

const PASSES_BURST: u32 = 20;

const RETRIES: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(60));

/// The clock is read again after this time, in case it has jumped.
const SLEEP_MAX: Duration = Duration::from_secs(600);

/// Removes erased and deleted records from this broker.
#[derive(Debug)]
pub struct LocalEraser {
    metadata: Metadata,
    directory: DataDirectory,
    /// The time after which an ordinary deletion gets a pass.
    delay: Duration,
    state: PurgeState,
    state_path: PathBuf,
    pass_interval: Duration,
    /// When the passes so far would end if each took `pass_interval`.
    passes_end: Instant,
    /// The erasures of tenants that were not completed at the last check.
    open_tenants: BTreeSet<Uuid>,
}

/// A pass that has begun. It is kept over retries, so that they do not repeat its work.
#[derive(Debug)]
struct Pass {
    topology: Arc<Topology>,
    noticed_ms: i64,
    /// The existing topics whose dead records are removed too.
    topics: Vec<Uuid>,
    has_cleared_cache: bool,
    has_erased_log: bool,
    purge: Option<Purge>,
    is_done: bool,
    obstacle: Option<String>,
    retries: Backoff,
    retry_at: Instant,
}

impl LocalEraser {
    /// Works on `directory`.
    #[must_use]
    pub fn new(metadata: Metadata, directory: DataDirectory, settings: &Settings) -> Self {
        let default = settings.get(&TIER_TRASH_RETENTION).max(DEFAULT_DELAY_MIN);
        Self {
            metadata,
            delay: settings.get(&ERASURE_DELETED_DELAY).unwrap_or(default),
            state: PurgeState::default(),
            state_path: directory.path.join("journal").join("purge.json"),
            pass_interval: settings.get(&ERASURE_DEADLINE) / PASSES_PER_DEADLINE,
            passes_end: Instant::now(),
            open_tenants: BTreeSet::new(),
            directory,
        }
    }

    /// Runs until the supervisor stops it.
    pub fn start(self, supervisor: &Supervisor) -> DiskPasses {
        let (requests, receiver) = mpsc::channel(REQUESTS_MAX);
        let delay = self.delay;
        supervisor.spawn("local_erasure", Phase::Background, self.run(receiver));
        DiskPasses { requests, delay }
    }

    async fn run(mut self, mut requests: mpsc::Receiver<PassRequest>) {
        self.state = state_file::read(&self.state_path).await;
        // A drill that began after the last pass may have been interrupted.
        if let Err(reason) = self.directory.clear_scratch().await {
            tracing::warn!("{reason}");
        }
        let (mut changes, mut pass) = (self.metadata.watch(), None);
        loop {
            changes.mark_unchanged();
            let next = self.step(&mut pass).boxed().await;
            let due = async {
                match next {
                    Some(next) => tokio::time::sleep_until(next).await,
                    None => std::future::pending().await,
                }
            };
            let mut waiting = Vec::new();
            tokio::select! {
                1.. = requests.recv_many(&mut waiting, REQUESTS_MAX) => {
                    self.serve(waiting).boxed().await;
                }
                changed = changes.changed() => if changed.is_err() { return },
                () = due => {}
            }
        }
    }

    /// Makes one pass for all `requests`.
    async fn serve(&self, requests: Vec<PassRequest>) {
        let mut pass = Pass::new(self.metadata.topology(), self.state.noticed_ms);
        pass.topics.extend(requests.iter().flat_map(|request| &request.topics));
        let outcome = self.clear(&mut pass).await.and_then(|()| self.directory.check_superseded());
        for request in requests {
            // Its sender may have stopped waiting.
            let _ = request.outcome.send(outcome.clone());
        }
    }

    /// Does what is due. Returns when to check again if the metadata does not change.
    async fn step(&mut self, unfinished: &mut Option<Pass>) -> Option<Instant> {
        let topology = self.metadata.topology();
        self.notice_deletions(&topology).await;
        self.erase_late_entries(&topology).await;
        let is_current = |pass: &Pass| {
            pass.noticed_ms == self.state.noticed_ms && newest(&pass.topology) == newest(&topology)
        };
        let mut pass = match unfinished.take().filter(is_current) {
            Some(pass) => pass,
            None => {
                let now = Instant::now();
                let ahead = self.passes_end.saturating_duration_since(now);
                let pause = ahead.saturating_sub(self.pass_interval * PASSES_BURST);
                let due = self.due_in(&topology)?.max(pause);
                if !due.is_zero() {
                    return Some(now + due.min(SLEEP_MAX));
                }
                self.passes_end = now + ahead + self.pass_interval;
                Pass::new(topology, self.state.noticed_ms)
            }
        };
        if pass.retry_at <= Instant::now() {
            if self.attempt(&mut pass).await {
                return Some(Instant::now());
            }
            pass.retry_at = Instant::now() + pass.retries.next_pause();
        }
        Some(unfinished.insert(pass).retry_at)
    }

    async fn notice_deletions(&mut self, topology: &Topology) {
        let notes = self.metadata.tables().deleted_topics();
        // The tables may be ahead of the topology.
        let deleted = notes.values().filter(|note| topology.topic(&note.topic_id).is_none());
        let deleted = deleted.filter(|note| !note.is_reservation());
        let times: Vec<i64> = deleted.map(|note| note.deleted_timestamp).collect();
        if self.state.notice(&times) {
            state_file::write(&self.state_path, self.state.clone()).await;
        }
    }

    /// A broker that lagged behind may have proposed a tenant's command after this one had erased
    /// its log. None does so once the erasure is completed.
    async fn erase_late_entries(&mut self, topology: &Topology) {
        let open = topology.erasures().filter(|of| of.topic.is_none() && of.completed_ms.is_none());
        let former = std::mem::replace(&mut self.open_tenants, open.map(|of| of.id).collect());
        if !former.is_subset(&self.open_tenants)
            && let Err(reason) = self.erase_metadata_log().await
        {
            tracing::warn!("{reason}");
        }
    }

    async fn erase_metadata_log(&self) -> Result<(), String> {
        let erased = self.metadata.erase_log().await;
        erased.map_err(|error| format!("cannot erase the metadata log: {error}"))
    }

    /// The time until a pass is needed.
    fn due_in(&self, topology: &Topology) -> Option<Duration> {
        let is_new = newest(topology).is_some_and(|id| self.state.erasure != Some(id));
        if is_new || self.waiting(topology).next().is_some() {
            return Some(Duration::ZERO);
        }
        let age = self.metadata.cluster_now_ms().abs_diff(self.state.pending_ms?);
        Some(self.delay.saturating_sub(Duration::from_millis(age)))
    }

    /// The erasures that wait for this broker.
    fn waiting<'a>(
        &self,
        topology: &'a Topology,
    ) -> impl Iterator<Item = &'a Arc<Erasure>> + use<'a> {
        let broker_id = self.metadata.broker_id();
        topology.erasures().filter(move |erasure| erasure.brokers_left.contains(&broker_id))
    }

    /// Continues a pass and reports its result; true if nothing is left to do.
    async fn attempt(&mut self, pass: &mut Pass) -> bool {
        let mut cleared = Ok(());
        if !pass.is_done {
            cleared = self.clear(pass).await;
        }
        if !pass.is_done && cleared.is_ok() {
            pass.is_done = true;
            tracing::info!("removed the records of deleted topics from the data directory");
            (self.state.erasure, self.state.pending_ms) = (newest(&pass.topology), None);
            state_file::write(&self.state_path, self.state.clone()).await;
        }
        if self.waiting(&pass.topology).next().is_some() {
            cleared = cleared.and_then(|()| self.directory.check_superseded());
        }
        let obstacle = cleared.err();
        if let Some(reason) = obstacle.as_ref().filter(|_| obstacle != pass.obstacle) {
            tracing::warn!("cannot remove all records of deleted topics: {reason}");
        }
        pass.obstacle = obstacle;
        self.report(pass).await && pass.obstacle.is_none()
    }

    /// An obstacle in one place does not keep the others from being cleared.
    async fn clear(&self, pass: &mut Pass) -> Result<(), String> {
        self.directory.delete_logs(&pass.topology).await?;
        let purged = self.directory.purge_journal(pass.topics.clone(), &mut pass.purge).await;
        let mut cleared = Ok(());
        if !pass.has_cleared_cache {
            cleared = self.directory.caches.clear(&self.directory.path).await;
            pass.has_cleared_cache = cleared.is_ok();
        }
        // An older copy of a data directory has missed erasures that are completed by now.
        let known =
            pass.topology.erasures().find(|of| self.state.erasure == Some(of.id.to_string()));
        let missed = pass
            .topology
            .erasures()
            .filter(|of| known.is_none_or(|known| order(of) > order(known)));
        let has_tenant = missed.chain(self.waiting(&pass.topology)).any(|of| of.topic.is_none());
        if has_tenant && !pass.has_erased_log {
            let erased = self.erase_metadata_log().await;
            pass.has_erased_log = erased.is_ok();
            cleared = cleared.and(erased);
        }
        purged.and(cleared).and(self.directory.clear_scratch().await)
    }

    /// Records the result for the erasures that the pass covers; false if that has to be repeated.
    async fn report(&self, pass: &Pass) -> bool {
        let (topology, broker_id) = (self.metadata.topology(), self.metadata.broker_id());
        let covered = self.waiting(&topology).filter(|of| pass.topology.erasure(&of.id).is_some());
        let is_news = |erasure: &&Arc<Erasure>| {
            pass.obstacle.is_none()
                || erasure.blocked_brokers.get(&broker_id) != pass.obstacle.as_ref()
        };
        let notes = covered.filter(is_news).map(|erasure| {
            let blocked = pass.obstacle.as_deref().map(Into::into);
            self.metadata.propose(NoteErasure { id: erasure.id, broker_id, blocked })
        });
        let notes: Vec<_> = notes.collect();
        futures::future::join_all(notes).await.iter().all(Result::is_ok)
    }
}

impl Pass {
    fn new(topology: Arc<Topology>, noticed_ms: i64) -> Self {
        Self {
            topology,
            noticed_ms,
            topics: Vec::new(),
            has_cleared_cache: false,
            has_erased_log: false,
            purge: None,
            is_done: false,
            obstacle: None,
            retries: RETRIES,
            retry_at: Instant::now(),
        }
    }
}

/// The id of the newest erasure.
fn newest(topology: &Topology) -> Option<String> {
    topology.erasures().max_by_key(|erasure| order(erasure)).map(|erasure| erasure.id.to_string())
}

/// A restore sets the index back, so the time comes first.
fn order(erasure: &Erasure) -> (i64, u64) {
    (erasure.requested_ms, erasure.index)
}
