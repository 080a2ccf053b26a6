//! One share partition at its leader: the state machine with its clock, its memory and the fetches that wait for it.

use std::ops::Range;
use std::sync::atomic::AtomicUsize;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::ErrorCode;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_replica::{DelayedFetch, FetchWatcher as _, Partition};
use tokio::sync::watch;

use super::{Member, SharePartition, SharePartitions};
use crate::group_memory::{Claimant, GroupReservation};

/// The memory of one run in the state machine.
const RUN_BYTES: usize = 128;

/// The offsets that a window has even without free memory, so that every group makes progress.
const WINDOW_MIN: usize = 16;

/// Not used any more when the leader epoch ends.
#[derive(Debug)]
pub struct LeaderSharePartition {
    pub(super) group: StrBytes,
    pub partition: Arc<Partition>,
    pub(super) leader_epoch: i32,
    /// The wall clock minus the monotonic one. It is fixed, so that a clock that is set ends no lock.
    clock_offset: Duration,
    pub(super) held: Mutex<LockedState>,
    /// The mean size of the records that were read last, or 0.
    pub record_bytes: AtomicUsize,
    /// The number of the last durable state, or why there will be none.
    pub(super) durable: watch::Sender<Result<u64, ErrorCode>>,
}

#[derive(Debug)]
pub(super) struct LockedState {
    pub(super) machine: SharePartition,
    /// The number of the current state.
    pub(super) version: u64,
    pub(super) is_storing: bool,
    /// Records were abandoned since the last state was taken to be stored.
    pub(super) has_abandoned: bool,
    /// It was last stored at a level without locks and delays.
    pub(super) lacks_deadlines: bool,
    /// When a request has last opened it.
    pub(super) opened: Duration,
    memory: GroupReservation,
    waits: Vec<Weak<DelayedFetch>>,
    /// The state has changed since `waits` were last woken.
    has_news: bool,
}

impl LockedState {
    /// Called when a request has made all its changes. If its acknowledgement woke the others, they
    /// would all read the records that the same request is about to acquire.
    pub(super) fn wake_fetches(&mut self) {
        if std::mem::take(&mut self.has_news) {
            self.waits.drain(..).filter_map(|wait| wait.upgrade()).for_each(|wait| wait.wake());
        }
    }
}

/// The state that a result depends on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Version {
    pub(super) number: u64,
    /// The call has made it.
    pub(super) is_new: bool,
}

impl LeaderSharePartition {
    /// `load` gets the time.
    pub(super) fn new(
        group: StrBytes,
        (partition, leader_epoch): (Arc<Partition>, i32),
        memory: GroupReservation,
        clock: &dyn Clock,
        load: impl FnOnce(Duration) -> SharePartition,
    ) -> Self {
        let (now, opened) =
            (Duration::from_millis(clock.unix_millis().unsigned_abs()), clock.monotonic());
        let (machine, (version, is_storing, has_abandoned, lacks_deadlines, waits, has_news)) =
            (load(now), Default::default());
        let held = LockedState {
            machine,
            version,
            is_storing,
            has_abandoned,
            lacks_deadlines,
            opened,
            memory,
            waits,
            has_news,
        };
        let (clock_offset, durable) = (now.saturating_sub(opened), watch::Sender::new(Ok(0)));
        let (held, record_bytes) = (held.into(), AtomicUsize::new(0));
        Self { group, partition, leader_epoch, clock_offset, held, record_bytes, durable }
    }

    /// Brings the state machine up to date, and passes it to `change`. The caller has a new state stored.
    pub(super) fn apply<T>(
        &self,
        shares: &SharePartitions,
        change: impl FnOnce(&mut SharePartition) -> T,
    ) -> (T, Version) {
        let log_start = self.partition.log().view().log_start_offset();
        // The stored runs count as offsets, on every broker.
        let may_store = shares.memory.has_room(&shares.metadata, &self.group, 0);
        let held = &mut *self.held.lock();
        let affordable = if may_store { held.memory.bytes_max() / RUN_BYTES } else { 0 };
        held.machine.set_affordable(affordable.max(WINDOW_MIN).try_into().unwrap_or(i64::MAX));
        held.machine.expire(shares.clock.monotonic() + self.clock_offset, log_start);
        let result = change(&mut held.machine);
        let bytes = held.machine.runs_max() * RUN_BYTES;
        held.memory.shrink_to(bytes);
        // Only the smallest window and stored runs can exceed what was free.
        let _ = held.memory.try_grow(bytes - held.memory.bytes(), Claimant::KnownMember);
        if held.machine.lacks_memory() {
            *shares.lacked_memory.lock() = Some(shares.clock.monotonic());
        }
        let archived = held.machine.take_archived();
        if archived > 0 {
            shares.archived.inc_by(archived);
            held.has_abandoned = true;
        }
        let is_new = held.machine.take_changed();
        if is_new {
            held.version += 1;
            held.has_news = true;
        }
        (result, Version { number: held.version, is_new })
    }

    /// Whether the current state is stored, or never will be.
    pub(super) fn is_settled(&self) -> bool {
        self.has_settled(self.held.lock().version)
    }

    pub(super) fn has_settled(&self, version: u64) -> bool {
        self.durable.borrow().map_or(true, |durable| durable >= version)
    }

    /// See [`SharePartition::wanted_keys`].
    pub fn wanted_keys(&self) -> Vec<Range<i64>> {
        self.held.lock().machine.wanted_keys()
    }

    /// See [`SharePartition::awaited_for`].
    pub fn awaited_for(&self, member: Member) -> Option<Duration> {
        self.held.lock().machine.awaited_for(member)
    }

    /// Registers `wait`, which is woken when the state changes or records are written. Returns the
    /// monotonic time at which the next lock or delay ends.
    pub fn wake_on_change(&self, wait: &Arc<DelayedFetch>) -> Option<Duration> {
        self.partition.wake_on_change(wait);
        let mut held = self.held.lock();
        if held.waits.len() == held.waits.capacity() {
            held.waits.retain(|wait| wait.strong_count() > 0);
        }
        held.waits.push(Arc::downgrade(wait));
        Some(held.machine.next_deadline()?.saturating_sub(self.clock_offset))
    }
}
