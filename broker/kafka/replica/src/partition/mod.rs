//! One partition of this broker.

mod disk_space;
mod fetches;
mod following;
mod leading;
mod packing;
mod recovering;
mod stopping;
mod writes;

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::task::Waker;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use strandline_log::{
    AppendError, AppendOrigin, Appended, LogObserver, PartitionLog, TransactionEnd,
};
use strandline_metrics::Measure;
use strandline_protocol::invariant::{self, Violation};
use strandline_protocol::record_batch::original_bytes;
use strandline_protocol::{ErrorCode, TopicPartition};
use tokio::sync::Notify;

use self::disk_space::DiskSpace;
pub use self::recovering::RecoveringLog;
use self::writes::WriteGate;
use super::epoch_history::EpochHistory;
use super::event_log::PartitionEvent;
use super::follower::Follower;
use super::follower_session::FollowerSession;
use super::from_leader::LeaderStream;
use super::leader::{Leader, Leadership};
use super::messages::Report;
use super::packer::Packer;
use super::partitions::Wakers;
use super::purgatory::{DelayedProduce, FetchPurgatory, ProducePurgatory};
use super::push_compression::PushCompressor;
use super::replica::{Acknowledgement, LogEnds, Replica};
use super::topic::TopicHandle;
use super::traffic::TrafficCounter;

/// The records that a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Isolation {
    /// Records below the high watermark.
    ReadUncommitted,
    /// Records below the last stable offset.
    ReadCommitted,
}

impl Isolation {
    /// From the number in a request.
    pub fn from_code(code: i8) -> Self {
        if code == 1 { Self::ReadCommitted } else { Self::ReadUncommitted }
    }
}

/// The acknowledgement that a producer requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    None,
    /// The batch is durable on the leader.
    Leader,
    /// The batch is durable on every in-sync replica.
    All,
}

const NOT_LEADING: i32 = -1;

#[derive(Debug, Default)]
struct State {
    replica: Replica,
    gate: WriteGate,
    /// The stream from the leader that this broker follows.
    leader_stream: Option<Arc<LeaderStream>>,
    /// acks=1: waits until the batch is durable here.
    durable: ProducePurgatory,
    /// acks=all: waits until the batch is below the high watermark.
    committed: ProducePurgatory,
    /// The end offsets and bytes of a tenant's linked batches. They are metered when they are
    /// committed, because the next leader would copy truncated ones again.
    unmetered: VecDeque<(i64, u64)>,
    followers: Vec<Weak<FollowerSession>>,
    /// It belongs to the sessions, so its memory is freed with the last one.
    compressor: Weak<Mutex<PushCompressor>>,
    /// A change of the in-sync replicas waits to be proposed.
    isr_changes: bool,
    /// The partition waits for the next check for lagging followers.
    lag_check_pending: bool,
    /// A leadership transfer runs, or waits in the queue.
    transfer_pending: bool,
    /// This broker is to lead it, and does not, because its log lacks records.
    leadership_refused: bool,
    /// Another broker has led since this one last did.
    has_followed: bool,
    /// The end of the durable records when the journal last reported it.
    durable_end: i64,
}

/// A partition with a replica on this broker. The log appends and reads; this type controls leadership and
/// visibility, and completes waiting requests.
///
/// Lock order: `state`, and then either the log's own lock, or `fetches` and the lock of a watcher.
#[derive(Debug)]
pub struct Partition {
    topic_partition: TopicPartition,
    topic: Arc<TopicHandle>,
    log: Arc<PartitionLog>,
    wakers: Wakers,
    /// [`NOT_LEADING`] if this broker does not serve it as its leader. A copy of the epoch in `state`.
    leader_epoch: AtomicI32,
    /// Notified when this broker begins to serve it as its leader, or stops leading.
    leadership_changed: Notify,
    /// When this broker last took over from another, in milliseconds of the monotonic clock; 0 if never.
    taken_over_ms: AtomicU64,
    /// A copy of the one in `state`.
    high_watermark: AtomicI64,
    state: Mutex<State>,
    fetches: Mutex<FetchPurgatory>,
    /// Some damaged records have no known copy.
    has_lost_records: AtomicBool,
    /// Another copy of the log needs this one to be compacted up to this offset.
    wanted_clean_end: AtomicI64,
    /// Whether the journal, and the store, are to lose their records below the log start.
    pub(crate) wants_clean_start: [AtomicBool; 2],
    violation: OnceLock<Box<Violation>>,
    has_discarded_records: AtomicBool,
    disk_space: DiskSpace,
    pub packer: Packer,
    pub traffic: TrafficCounter,
}

/// Why records of a leader were not taken.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReplicateError {
    /// The session is over.
    #[error("the session has ended")]
    Ended,
    /// The journal cannot take more at the moment.
    #[error("the journal is busy")]
    Busy,
    #[error(transparent)]
    Refused(AppendError),
}

impl Partition {
    /// A new partition does not lead yet.
    pub(super) fn new(
        topic: Arc<TopicHandle>,
        log: Arc<PartitionLog>,
        replica: Replica,
        wakers: Wakers,
    ) -> Arc<Self> {
        let partition = Arc::new(Self {
            topic_partition: log.topic_partition(),
            topic,
            wakers,
            leader_epoch: AtomicI32::new(NOT_LEADING),
            leadership_changed: Notify::new(),
            taken_over_ms: AtomicU64::new(0),
            high_watermark: AtomicI64::new(replica.high_watermark()),
            log,
            state: Mutex::new(State { replica, ..State::default() }),
            fetches: Mutex::default(),
            has_lost_records: AtomicBool::new(false),
            wanted_clean_end: AtomicI64::new(0),
            wants_clean_start: Default::default(),
            violation: OnceLock::new(),
            has_discarded_records: AtomicBool::new(false),
            disk_space: DiskSpace::default(),
            packer: Packer::default(),
            traffic: TrafficCounter::default(),
        });
        let observer: Weak<Self> = Arc::downgrade(&partition);
        partition.log.set_observer(observer);
        partition
    }

    pub fn topic_partition(&self) -> TopicPartition {
        self.topic_partition
    }

    /// The state that all partitions of its topic share.
    pub fn topic(&self) -> &Arc<TopicHandle> {
        &self.topic
    }

    pub fn log(&self) -> &Arc<PartitionLog> {
        &self.log
    }

    /// Writes an event to the broker's diagnostic log.
    pub fn report(&self, event: PartitionEvent, leader_epoch: i32, offsets: Range<i64>) {
        let name = format!("{}-{}", self.topic.label(), self.topic_partition.partition);
        self.wakers.events.add(event, &name, leader_epoch, &offsets);
    }

    /// The leader epoch; `None` if this broker does not lead it, or [not yet](Self::compared).
    pub fn leader_epoch(&self) -> Option<i32> {
        let epoch = self.leader_epoch.load(Ordering::Acquire);
        (epoch != NOT_LEADING).then_some(epoch)
    }

    /// When this broker last took the leadership over from another one, by the monotonic clock.
    pub fn taken_over_at(&self) -> Option<Duration> {
        let ms = self.taken_over_ms.load(Ordering::Relaxed);
        (ms > 0).then(|| Duration::from_millis(ms))
    }

    /// The broker that this one follows.
    pub fn followed_leader(&self) -> Option<i32> {
        self.state.lock().replica.follower().map(Follower::leader)
    }

    /// One past the last offset that readers see.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark.load(Ordering::Acquire)
    }

    /// One past the last offset that readers with read_committed see.
    pub fn last_stable_offset(&self) -> i64 {
        self.log.last_stable_offset_at(self.high_watermark())
    }

    /// The end of the records that `isolation` shows.
    pub fn visible_end(&self, isolation: Isolation) -> i64 {
        match isolation {
            Isolation::ReadUncommitted => self.high_watermark(),
            Isolation::ReadCommitted => self.last_stable_offset(),
        }
    }

    /// Until then records of former epochs may not be visible, and a new leader must not report the end of the log (KIP-207).
    pub fn high_watermark_reached_epoch_start(&self) -> bool {
        self.with_leader(|leader| leader.high_watermark() >= leader.epoch_start_offset())
    }

    /// The end of the log when this replica became the leader. `None` on followers.
    pub fn epoch_start_offset(&self) -> Option<i64> {
        self.state.lock().replica.leader().map(Leader::epoch_start_offset)
    }

    /// Whether this broker leads, and cannot show the records of former epochs before more replicas are
    /// in sync. No broker stores the high watermark, so a restart has that effect.
    pub fn hides_records(&self) -> bool {
        self.with_leader(|it| !it.has_min_isr() && it.high_watermark() < it.epoch_start_offset())
    }

    /// False on followers.
    pub fn is_under_replicated(&self) -> bool {
        self.with_leader(Leader::is_under_replicated)
    }

    /// Whether readers that meet damage get an error that they do not retry.
    pub fn has_lost_records(&self) -> bool {
        self.has_lost_records.load(Ordering::Relaxed)
    }

    pub fn set_has_lost_records(&self, has_lost_records: bool) {
        self.has_lost_records.store(has_lost_records, Ordering::Relaxed);
    }

    /// Has the log, and the store if this broker leads, compacted up to `offset`, however clean
    /// they are.
    pub fn request_compaction(&self, offset: i64) {
        self.wanted_clean_end.fetch_max(offset, Ordering::Relaxed);
        if self.log.segments().last().is_some_and(|active| active.base_offset < offset) {
            self.log.roll();
        }
    }

    /// Has compaction drop the records below the log start from the batch and the object that it
    /// cuts, even if they were compacted before.
    pub fn request_clean_start(&self) {
        self.request_compaction(self.log.log_start_offset() + 1);
        self.wants_clean_start.iter().for_each(|wants| wants.store(true, Ordering::Relaxed));
    }

    pub(super) fn wanted_clean_end(&self) -> i64 {
        self.wanted_clean_end.load(Ordering::Relaxed)
    }

    fn with_leader(&self, holds: impl FnOnce(&Leader) -> bool) -> bool {
        self.state.lock().replica.leader().is_some_and(holds)
    }

    /// Checks the client's leader epoch; -1 for none (KIP-320).
    ///
    /// # Errors
    /// NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH if the client's is older, UNKNOWN_LEADER_EPOCH
    /// if it is newer.
    pub fn check_leader_epoch(&self, claimed: i32) -> Result<i32, ErrorCode> {
        compare_epochs(self.leader_epoch(), claimed)
    }

    /// The same where followers answer as well. Returns whether this broker leads.
    ///
    /// # Errors
    /// As [`check_leader_epoch`](Self::check_leader_epoch).
    pub fn check_read_epoch(&self, claimed: i32) -> Result<bool, ErrorCode> {
        if let Some(epoch) = self.leader_epoch() {
            return compare_epochs(Some(epoch), claimed).map(|_| true);
        }
        let followed = self.state.lock().replica.follower().map(Follower::leader_epoch);
        compare_epochs(followed, claimed).map(|_| false)
    }

    /// Whether a follower is in sync and has the records below `offset`.
    pub fn in_sync_follower_has(&self, replica: i32, offset: i64) -> bool {
        self.with_leader(|leader| leader.follower_end(replica).is_some_and(|end| end >= offset))
    }

    /// Appends a validated batch. `wait` is a slot in a request, which is completed when the batch is
    /// acknowledged as `acks` requires. The caller must not wait for it after an error.
    ///
    /// # Errors
    /// Kafka's code; nothing was appended.
    pub fn append(
        &self,
        (batch, origin): (Bytes, AppendOrigin),
        acks: Acks,
        log_append_time: Option<i64>,
        wait: (&Arc<DelayedProduce>, usize),
    ) -> Result<Appended, ErrorCode> {
        // Followers are half a second behind then, and a crash would lose that much.
        let is_delayed = acks == Acks::Leader && self.topic.config().replicates_through_store;
        let acks = if is_delayed { Acks::All } else { acks };
        let epoch = self.admit(acks)?;
        let appended = self.log.append(batch, epoch, origin, log_append_time);
        let appended = appended.map_err(|error| self.append_error(&error))?;
        self.wait(acks, (epoch, appended.end_offset), wait);
        Ok(appended)
    }

    /// Appends a batch that `link` has from the same partition in another cluster, at the offset that it has there.
    ///
    /// # Errors
    /// Nothing was appended: see [`AppendError`].
    pub fn append_linked(&self, link: &str, batch: Bytes) -> Result<Appended, AppendError> {
        let epoch = self.admit(Acks::Leader).map_err(|_| AppendError::NotLeader)?;
        if self.topic.config().active_link() != Some(link) {
            return Err(AppendError::Closed);
        }
        let bytes = original_bytes(&batch) as u64;
        let appended = self.log.append(batch, epoch, AppendOrigin::Linked, None)?;
        self.traffic.appended(bytes);
        if self.topic.metrics.meter().is_some() {
            let mut state = self.state.lock();
            if state.replica.leader().is_some_and(|leader| leader.leader_epoch() == epoch) {
                state.unmetered.push_back((appended.end_offset, bytes));
                self.meter_committed(&mut state);
            }
        }
        Ok(appended)
    }

    fn meter_committed(&self, state: &mut State) {
        let committed = state.replica.high_watermark();
        while let Some((_, bytes)) = state.unmetered.pop_front_if(|(end, _)| *end <= committed) {
            self.topic.metrics.meter().inspect(|meter| meter.add(Measure::InBytes, bytes));
        }
    }

    /// Whether this broker leads, and the log reached `end_offset` before its leader epoch began.
    pub fn is_from_former_epoch(&self, end_offset: i64) -> bool {
        self.with_leader(|leader| end_offset <= leader.epoch_start_offset())
    }

    /// Writes the marker of a transaction. `wait` is completed when it is committed.
    ///
    /// # Errors
    /// Kafka's code; nothing was written.
    pub fn end_transaction(
        &self,
        end: &TransactionEnd,
        wait: (&Arc<DelayedProduce>, usize),
    ) -> Result<(), ErrorCode> {
        let epoch = self.leader_epoch().ok_or(ErrorCode::NotLeaderOrFollower)?;
        let ended = self.log.end_transaction(end, epoch);
        let ended = ended.map_err(|error| self.append_error(&error))?;
        self.wait(Acks::All, (epoch, ended.end_offset), wait);
        Ok(())
    }

    fn wait(
        &self,
        acks: Acks,
        (epoch, end_offset): (i32, i64),
        (wait, slot): (&Arc<DelayedProduce>, usize),
    ) {
        if acks == Acks::None {
            return;
        }
        let mut state = self.state.lock();
        let state = &mut *state;
        let Some(leader) = state.replica.leader() else {
            return refuse(wait, slot);
        };
        if leader.leader_epoch() != epoch {
            return refuse(wait, slot);
        }
        let (reached, waits) = match acks {
            Acks::All => (leader.high_watermark(), &mut state.committed),
            _ => (leader.local_durable(), &mut state.durable),
        };
        if end_offset > reached {
            waits.add(end_offset, wait, slot);
        }
    }

    fn append_error(&self, error: &AppendError) -> ErrorCode {
        let code = match error {
            AppendError::InvalidBatch => ErrorCode::InvalidRecord,
            AppendError::TooLarge(_) => ErrorCode::MessageTooLarge,
            AppendError::OutOfOrderSequence { .. } => ErrorCode::OutOfOrderSequenceNumber,
            AppendError::InvalidProducerEpoch { .. } => ErrorCode::InvalidProducerEpoch,
            AppendError::InvalidTransactionState(_) | AppendError::NoTransaction(_) => {
                ErrorCode::InvalidTxnState
            }
            AppendError::TransactionCoordinatorFenced { .. } => {
                ErrorCode::TransactionCoordinatorFenced
            }
            // Retriable: there may be space, memory or another leader later.
            AppendError::Fenced { .. } | AppendError::NotLeader | AppendError::Closed => {
                ErrorCode::NotLeaderOrFollower
            }
            // Not REQUEST_TIMED_OUT: clients would assume that the batch may have been written.
            _ => ErrorCode::KafkaStorageError,
        };
        tracing::debug!(partition = %self.topic_partition, %error, "append refused");
        code
    }

    /// Starts to lead, or applies a change while leading. While the log is being truncated for a former leader, the role is
    /// only noted, and the [`Applier`](super::Applier) is asked for it again afterwards: it serves all partitions, and disks
    /// may be slow.
    pub fn lead(&self, leadership: Leadership<'_>, now: Duration) {
        let mut state = self.state.lock();
        if !state.replica.can_lead() {
            return self.stop_leading(&mut state);
        }
        // First: nothing of a former epoch enters the log after the end at which this one begins.
        if state.gate.is_open_in(leadership.leader_epoch) {
            self.log.lead(leadership.leader_epoch);
        }
        if state.replica.lead(leadership, self.ends(), now) {
            end_role(&mut state);
        }
        if std::mem::take(&mut state.has_followed) {
            let ms = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
            self.taken_over_ms.store(ms.max(1), Ordering::Relaxed);
        }
        update_followers(&mut state);
        self.publish(state);
        self.wake_tier();
    }

    /// Starts to follow another broker, whose records come through `leader_stream`.
    pub(super) fn follow(&self, follower: Follower, leader_stream: Arc<LeaderStream>) {
        {
            let mut state = self.state.lock();
            if !state.replica.follow(follower) {
                return;
            }
            self.stop_leading(&mut state);
            state.leader_stream = Some(Arc::clone(&leader_stream));
            state.has_followed = true;
        }
        self.wake_fetches();
        leader_stream.begin_session(self.topic_partition);
    }

    /// Whether a replica has all records, and producers all acknowledgements that they can get.
    pub(super) fn is_ready_for(&self, successor: i32) -> bool {
        let end = self.log.log_end_offset();
        self.state.lock().replica.is_ready_for(successor, end)
    }

    pub(super) fn has_followers(&self) -> bool {
        self.with_leader(|leader| leader.followers().next().is_some())
    }

    /// Whether an in-sync follower lacks records of this leader.
    pub(super) fn is_ahead_of_isr(&self) -> bool {
        let end = self.log.log_end_offset();
        self.with_leader(|leader| {
            leader.followers().filter_map(|id| leader.follower_end(id)).any(|it| it < end)
        })
    }

    pub(super) fn has_in_sync_follower(&self, replica: i32) -> bool {
        self.with_leader(|leader| leader.follower_end(replica).is_some())
    }

    pub(super) fn is_transferring_to(&self, successor: i32) -> bool {
        self.state.lock().replica.successor() == Some(successor)
    }

    /// The replica that this broker is to transfer the leadership to. The next one is announced only after `None`.
    pub(super) fn successor(&self) -> Option<i32> {
        let mut state = self.state.lock();
        let successor = state.replica.successor();
        state.transfer_pending = successor.is_some();
        successor
    }

    /// Stops leading or following. Waiting clients look for another leader.
    pub fn resign(&self) {
        {
            let mut state = self.state.lock();
            state.replica.resign();
            self.stop_leading(&mut state);
        }
        self.wake_fetches();
    }

    /// Does not lead, though nobody else may: the log lacks records.
    pub(super) fn refuse_leadership(&self) {
        self.resign();
        self.state.lock().leadership_refused = true;
    }

    pub fn has_refused_leadership(&self) -> bool {
        self.state.lock().leadership_refused
    }

    fn stop_leading(&self, state: &mut State) {
        self.leader_epoch.store(NOT_LEADING, Ordering::Release);
        self.leadership_changed.notify_waiters();
        self.log.follow();
        end_role(state);
    }

    fn wake_tier(&self) {
        if self.topic.config().tiered {
            self.wakers.tier.wake(self.topic_partition);
        }
    }

    /// Publishes the state of the leader: completes producers, wakes consumers and followers.
    fn publish(&self, mut state: MutexGuard<'_, State>) {
        let high_watermark = state.replica.high_watermark();
        let Some(leader) = state.replica.leader() else {
            return;
        };
        let served = (!state.replica.awaits_comparison()).then(|| leader.leader_epoch());
        if self.leader_epoch() != served {
            self.leader_epoch.store(served.unwrap_or(NOT_LEADING), Ordering::Release);
            self.leadership_changed.notify_waiters();
            self.wake_tier();
        }
        let durable = leader.local_durable();
        // A read-only replica, which takes no appends, resets its log while it leads.
        let is_safe =
            high_watermark <= durable.max(self.high_watermark()) || !self.takes_appends_in(&state);
        let describe = || format!("I6: the high watermark passes the durable records: {leader:?}");
        if let Err(violation) = invariant::check(is_safe, describe) {
            drop(state);
            return self.stop(violation);
        }
        debug_assert!(
            high_watermark <= self.log.log_end_offset() || !self.takes_appends_in(&state),
            "I6: the high watermark {high_watermark} is beyond the log"
        );
        debug_assert!(
            leader.followers().all(|id| leader.follower_end(id) <= Some(self.log.log_end_offset())),
            "I2: a follower has records that its leader has not written: {leader:?}"
        );
        let enough = leader.has_min_isr();
        let is_to_go = state.replica.successor().is_some();
        if leader.wants_proposal() && !state.isr_changes {
            state.isr_changes = true;
            self.wakers.isr.push(self.topic_partition);
        }
        if is_to_go && !state.transfer_pending {
            state.transfer_pending = true;
            self.wakers.leadership_transfers.push(self.topic_partition);
        }
        self.request_lag_check(&mut state);
        let marked = self.publish_high_watermark(&state);
        self.meter_committed(&mut state);
        let wake = |waker| self.wakers.producers.wake(waker);
        state.durable.complete_up_to(durable, ErrorCode::None, wake);
        state.committed.complete_up_to(high_watermark, ErrorCode::None, wake);
        if !enough {
            let error = ErrorCode::NotEnoughReplicasAfterAppend;
            state.committed.complete_up_to(durable, error, wake);
        }
        for follower in state.followers.iter().filter_map(Weak::upgrade) {
            follower.offer(durable);
            follower.offer_high_watermark(high_watermark);
        }
        drop(state);
        if let Some(fetches) = marked {
            self.high_watermark_advanced(high_watermark, fetches);
        }
    }

    fn ends(&self) -> LogEnds {
        // Read first: what is durable is there.
        let durable_end = self.log.durable_end_offset();
        LogEnds { end: self.log.log_end_offset(), durable_end }
    }

    fn epoch_history(&self) -> EpochHistory {
        let log = &self.log;
        // The end is read last: a batch that comes in between belongs to the last epoch.
        let (epochs, start) = (log.leader_epochs(), log.local_log_start_offset());
        EpochHistory { epochs, start, end: log.log_end_offset() }
    }
}

fn compare_epochs(current: Option<i32>, claimed: i32) -> Result<i32, ErrorCode> {
    let current = current.ok_or(ErrorCode::NotLeaderOrFollower)?;
    match claimed {
        -1 => Ok(current),
        older if older < current => Err(ErrorCode::FencedLeaderEpoch),
        newer if newer > current => Err(ErrorCode::UnknownLeaderEpoch),
        _ => Ok(current),
    }
}

/// The epoch ended after the append: the batch may be truncated.
fn refuse(wait: &Arc<DelayedProduce>, slot: usize) {
    wait.mark_pending(slot);
    wait.complete(slot, ErrorCode::NotLeaderOrFollower, Waker::wake);
}

/// Ends the sessions that do not count any more, because the replicas have changed, and tells the others whether their
/// followers are in sync.
fn update_followers(state: &mut State) {
    let State { replica, followers, .. } = state;
    let Some(leader) = replica.leader() else {
        return;
    };
    followers.retain(|follower| {
        let Some(follower) = follower.upgrade() else {
            return false;
        };
        let stays = leader.has_session(follower.replica, follower.id);
        if !stays {
            follower.end();
        }
        follower.set_catching_up(!leader.is_in_isr(follower.replica));
        stays
    });
}

/// Ends what belongs to a former role.
fn end_role(state: &mut State) {
    state.leader_stream = None;
    state.leadership_refused = false;
    state.unmetered.clear();
    let error = ErrorCode::NotLeaderOrFollower;
    state.durable.complete_up_to(i64::MAX, error, Waker::wake);
    state.committed.complete_up_to(i64::MAX, error, Waker::wake);
    for follower in state.followers.drain(..).filter_map(|follower| follower.upgrade()) {
        follower.end();
    }
}

impl State {
    /// Makes the streams check their routes, so that a new leader does not wait for a bucket.
    fn reroute_followers(&self) {
        self.followers.iter().filter_map(Weak::upgrade).for_each(|follower| follower.queue());
    }

    fn acknowledge(&self, acknowledged: Option<Acknowledgement>) {
        if let Some(Acknowledgement { session, end }) = acknowledged
            && let Some(leader_stream) = &self.leader_stream
        {
            leader_stream.report(session, Report::Durable { end_offset: end });
        }
    }
}

impl LogObserver for Partition {
    fn encoded(&self, end_offset: i64) {
        for follower in self.state.lock().followers.iter().filter_map(Weak::upgrade) {
            follower.offer(end_offset);
        }
    }

    fn durable(&self, durable_end_offset: i64) {
        let mut state = self.state.lock();
        let acknowledged = state.replica.durable(durable_end_offset);
        state.acknowledge(acknowledged);
        // Outside the ISR, the high watermark can be ahead of the disk, and fetches wait for both.
        let former_end = std::mem::replace(&mut state.durable_end, durable_end_offset);
        let were_hidden = former_end.min(durable_end_offset - 1) < state.replica.high_watermark();
        let wakes_fetches = were_hidden && acknowledged.is_some();
        self.publish(state);
        if wakes_fetches {
            self.wake_fetches();
        }
    }
}
