//! The records of one partition that a share group has not finished, as a state machine without I/O.
//!
//! ```text
//!            start                      end
//!   finished | done | acquired | available | never delivered
//!   ---------+------+----------+-----------+----------------> offsets
//! ```
//!
//! **Durability.** Every delivery is stored before it happens, so each leader has the exact counts.
//! [`stored`] says what else the next leader gets. All times count from 1970.
//!
//! **Redeliveries.** One record may make its consumers fail, so that they release other records
//! along with it. From half of the delivery limit onwards, fewer records are delivered together
//! each time, and on the last attempt each is delivered alone. A consumer may also fail by itself:
//! see [`members`].
//!
//! **Dead letters.** With a dead-letter queue, an abandoned record is not finished until it is in
//! the queue.
//!
//! **Order.** A group can keep the order of each key: see [`key_order`].

mod invariants;
mod key_order;
mod members;
mod repairs;
mod stored;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use strandline_protocol::{ErrorCode, situation};

pub use self::key_order::{Hold, RecordKey};
pub use self::members::Member;
use self::members::RecentMembers;
pub use self::repairs::{Repair, RepairError, Repaired};
use super::acknowledged_batch::AcknowledgedBatch;
use super::acknowledgement::Acknowledgement;

/// Limits of a share partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareLimits {
    /// Deliveries of a record before it is abandoned (`share.delivery.count.limit`).
    pub deliveries: i16,
    /// Records between start and end (`share.partition.max.record.locks`).
    pub records: i64,
    /// How long a consumer has a record before another one gets it (`share.record.lock.duration.ms`).
    pub lock: Duration,
    /// How long a released record waits (`share.release.delay.ms`).
    pub release_delay: Duration,
    /// That delay doubles with each delivery until it is this long (`share.release.delay.max.ms`).
    pub release_delay_max: Duration,
    pub has_dead_letter_queue: bool,
    /// Whether a record waits for the earlier ones of its key (`share.ordering`).
    pub is_ordered: bool,
}

impl ShareLimits {
    /// How long a record waits that is released after so many deliveries.
    fn delay_after(&self, deliveries: i16) -> Duration {
        let factor = 2_u32.saturating_pow(u32::try_from(deliveries - 1).unwrap_or(0));
        let grown = self.release_delay.saturating_mul(factor);
        grown.min(self.release_delay_max).max(self.release_delay)
    }
}

/// Why a record was abandoned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Failure {
    Rejected = 1,
    DeliveryLimit = 2,
}

/// Neighbouring records that wait for the dead-letter queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadRecords {
    pub offsets: Range<i64>,
    pub deliveries: i16,
    pub failure: Failure,
}

/// Neighbouring records in the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Run {
    /// One past the last offset.
    end: i64,
    state: State,
    deliveries: i16,
    /// Who has them, or has had them last.
    member: Option<Member>,
    /// When the lock or the delay ends. Available records are kept from their `member` until then.
    until: Duration,
    key: RecordKey,
    /// In an ordered group, whether it waits for no earlier record.
    has_turn: bool,
}

impl Run {
    fn new(end: i64, state: State, deliveries: i16) -> Self {
        let (member, until) = (None, Duration::ZERO);
        Self { end, state, deliveries, member, until, key: RecordKey::Unread, has_turn: false }
    }

    fn is_held_by(&self, member: Member) -> bool {
        self.state == State::Acquired && self.member == Some(member)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Available,
    Acquired,
    /// Released, and not available yet.
    Delayed,
    /// Abandoned, and not in the dead-letter queue yet.
    Dead(Failure),
    /// Acknowledged, rejected, abandoned, or never there.
    Done,
}

/// The offsets of a batch that was read, or of a gap between batches. For an ordered group, each
/// record whose key was read counts as a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareBatch {
    pub first_offset: i64,
    pub last_offset: i64,
    /// There is nothing to deliver: a gap, a marker, or an aborted transaction.
    pub is_hidden: bool,
    pub key: RecordKey,
}

impl ShareBatch {
    /// Records whose keys are not read.
    pub fn new(offsets: Range<i64>) -> Self {
        let (first_offset, last_offset) = (offsets.start, offsets.end - 1);
        Self { first_offset, last_offset, is_hidden: false, key: RecordKey::Unread }
    }

    /// Offsets with nothing to deliver.
    pub fn hidden(offsets: Range<i64>) -> Self {
        Self { is_hidden: true, key: RecordKey::Null, ..Self::new(offsets) }
    }
}

/// The number of records that a fetch may lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AcquireLimit {
    pub records: i64,
    /// Not even the rest of a batch.
    pub is_exact: bool,
}

/// Records that a member has now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acquired {
    pub first_offset: i64,
    pub last_offset: i64,
    pub deliveries: i16,
}

impl Acquired {
    pub fn count(&self) -> i64 {
        self.last_offset - self.first_offset + 1
    }
}

/// A share group's progress in a partition.
#[derive(Debug)]
pub struct SharePartition {
    limits: ShareLimits,
    epoch: i64,
    start: i64,
    /// Since when this leader has seen the record at `start` unfinished.
    start_since: Option<Duration>,
    /// All offsets between start and end, without a gap.
    runs: BTreeMap<i64, Run>,
    end: i64,
    /// The time of the last [`Self::expire`].
    now: Duration,
    /// The log has no records below.
    log_start: i64,
    /// The offsets from `start` on for which there is memory.
    affordable: i64,
    /// The offsets of gaps, such as that of a restore, which do not count towards the window.
    gaps: i64,
    recent: RecentMembers,
    /// Whether the record in the metadata is older.
    is_changed: bool,
    /// Records that were abandoned since the last call of [`Self::take_archived`].
    archived: u64,
}

impl SharePartition {
    /// Whether the record in the metadata is older. Resets the answer.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.is_changed)
    }

    /// The number of records that were abandoned since the last call.
    pub fn take_archived(&mut self) -> u64 {
        std::mem::take(&mut self.archived)
    }

    pub fn set_limits(&mut self, limits: ShareLimits) {
        if self.limits != limits {
            self.limits = limits;
            self.abandon_exhausted();
        }
    }

    /// Archives records that have reached the limit: under a former leader, or before the limit fell.
    fn abandon_exhausted(&mut self) {
        let is_over = |run: &Run| {
            matches!(run.state, State::Available | State::Delayed)
                && run.deliveries >= self.limits.deliveries
        };
        let over = self.runs.iter().filter(|(_, run)| is_over(run));
        let over: Vec<i64> = over.map(|(first, _)| *first).collect();
        over.into_iter().for_each(|first| self.archive(first, Failure::DeliveryLimit));
        if !self.limits.has_dead_letter_queue {
            self.finish_dead(&self.dead_records());
        }
        self.advance();
    }

    /// The records that wait for the dead-letter queue.
    pub fn dead_records(&self) -> Vec<DeadRecords> {
        let dead = |(first, run): (&i64, &Run)| match run.state {
            State::Dead(failure) => {
                Some(DeadRecords { offsets: *first..run.end, deliveries: run.deliveries, failure })
            }
            _ => None,
        };
        self.runs.iter().filter_map(dead).collect()
    }

    /// Finishes records of [`Self::dead_records`], which the queue has now.
    pub fn finish_dead(&mut self, written: &[DeadRecords]) {
        for records in written {
            self.split(records.offsets.end);
            for (_, run) in self.runs.range_mut(records.offsets.clone()) {
                (run.state, self.is_changed) = (State::Done, true);
            }
        }
        self.advance();
    }

    /// The index of the metadata at which the group began here or was moved.
    pub fn epoch(&self) -> i64 {
        self.epoch
    }

    /// The first record that is not finished.
    pub fn start_offset(&self) -> i64 {
        self.start
    }

    /// When the next record becomes available to a member, without a request.
    pub fn next_deadline(&self) -> Option<Duration> {
        let is_timed = |run: &&Run| match run.state {
            State::Acquired | State::Delayed => true,
            State::Available => run.member.is_some(),
            State::Dead(_) | State::Done => false,
        };
        self.runs.values().filter(is_timed).map(|run| run.until).min()
    }

    /// Where to read next for a member; `None` while the group holds as many records as it may.
    pub fn fetch_offset(&self, member: Option<Member>) -> Option<i64> {
        let next = self.window().find(|(_, run)| self.is_to_read(run, member));
        next.map(|(first, _)| *first).or_else(|| (self.end < self.window_end()).then_some(self.end))
    }

    fn is_to_read(&self, run: &Run, member: Option<Member>) -> bool {
        self.is_deliverable(run, member) || (self.limits.is_ordered && run.lacks_key())
    }

    fn is_deliverable(&self, run: &Run, member: Option<Member>) -> bool {
        run.state == State::Available
            && (run.has_turn || !self.limits.is_ordered)
            && (member.is_none() || run.member != member)
    }

    /// Makes the window smaller than its limit, for lack of memory.
    pub fn set_affordable(&mut self, records: i64) {
        if std::mem::replace(&mut self.affordable, records).min(records) < self.limits.records {
            self.measure_gaps();
        }
    }

    /// The number of runs that there can be until more records are read.
    pub fn runs_max(&self) -> usize {
        let span = self.end.min(self.window_end()) - self.start - self.gaps;
        usize::try_from(span).unwrap_or_default().max(self.runs.len())
    }

    /// Nothing is read or delivered from there on.
    fn window_end(&self) -> i64 {
        self.start.saturating_add(self.gaps + self.window_len())
    }

    fn window_len(&self) -> i64 {
        self.limits.records.min(self.affordable)
    }

    /// Whether more records could be read if there was memory for them.
    pub fn lacks_memory(&self) -> bool {
        self.affordable < self.limits.records && self.end >= self.window_end()
    }

    /// Finished records that are as many as the whole window can only have begun as a gap.
    fn measure_gaps(&mut self) {
        self.gaps = 0;
        for (first, run) in &self.runs {
            let is_gap = run.state == State::Done && run.end - first >= self.limits.records;
            if is_gap && *first < self.window_end() {
                self.gaps += run.end - first;
            }
        }
    }

    fn window(&self) -> impl Iterator<Item = (&i64, &Run)> {
        self.runs.range(..self.window_end())
    }

    /// Ends the locks and delays whose time has come, and skips the records that the log no longer has.
    pub fn expire(&mut self, now: Duration, log_start: i64) {
        (self.now, self.log_start) = (now, log_start);
        if self.release_where(|run| run.state == State::Acquired && run.until <= now) {
            situation::reached("a lock of a shared record expires");
        }
        if !self.runs.is_empty() {
            self.start_since.get_or_insert(now);
        }
        for run in self.runs.values_mut() {
            if run.state == State::Delayed {
                // The delay may have become shorter, or come from a clock that is ahead.
                run.until = run.until.min(now + self.limits.delay_after(run.deliveries));
                if run.until <= now {
                    self.recent.offer(run, now, self.limits.lock);
                }
            } else if run.state == State::Available && run.until <= now {
                run.member = None;
            }
        }
        if log_start > self.start {
            situation::reached("the log start passes a share group");
            self.split(log_start);
            self.is_changed |= self.end < log_start;
            self.push(Run::new(log_start, State::Done, 0));
            // The queue still learns of a record that is gone.
            for (_, run) in self.runs.range_mut(..log_start) {
                if !matches!(run.state, State::Dead(_) | State::Done) {
                    (run.state, self.is_changed) = (State::Done, true);
                } else if run.lacks_key() {
                    run.key = RecordKey::Null;
                }
            }
            self.advance();
        }
    }

    /// Locks available records for a member. `batches` are what was read from [`Self::fetch_offset`] on, without an offset
    /// left out; whole batches are taken until there are enough records.
    pub fn acquire(
        &mut self,
        member: Member,
        batches: &[ShareBatch],
        amount: AcquireLimit,
    ) -> Vec<Acquired> {
        let mut acquired: Vec<Acquired> = Vec::new();
        let mut left = amount.records;
        if self.limits.is_ordered {
            self.learn_keys(batches);
        }
        'batches: for batch in batches {
            if left <= 0 {
                break;
            }
            let offsets = self.add(batch);
            // Compaction may have removed a record since its key was read.
            if batch.is_hidden || (self.limits.is_ordered && batch.key == RecordKey::Unread) {
                continue;
            }
            let is_alone = batch.key == RecordKey::Unreadable;
            while let Some((first, available)) = self.next_available(offsets.clone(), member) {
                let allowed = self.allowed(available, acquired.is_empty());
                let allowed = if is_alone { allowed.min(1) } else { allowed };
                let count = if amount.is_exact { allowed.min(left) } else { allowed };
                if count <= 0 {
                    break 'batches;
                }
                self.split(first + count);
                let Some(run) = self.runs.get_mut(&first) else {
                    break;
                };
                run.deliveries += 1;
                (run.state, run.member) = (State::Acquired, Some(member));
                run.until = self.now + self.limits.lock;
                // The write also keeps a deposed leader from delivering what its successor has gone past.
                self.is_changed = true;
                let (last_offset, deliveries) = (run.end - 1, run.deliveries);
                left -= run.end - first;
                match acquired.last_mut() {
                    Some(last)
                        if last.last_offset + 1 == first && last.deliveries == deliveries =>
                    {
                        last.last_offset = last_offset;
                    }
                    _ => acquired.push(Acquired { first_offset: first, last_offset, deliveries }),
                }
                if is_alone || self.is_troublesome(deliveries - 1) {
                    break 'batches;
                }
            }
        }
        self.advance();
        self.check_delivery(&acquired);
        acquired
    }

    /// The first of these records that a member may get: first offset, number, deliveries.
    fn next_available(&self, offsets: Range<i64>, member: Member) -> Option<(i64, (i64, i16))> {
        let mut runs = self.runs.range(offsets);
        let (first, run) = runs.find(|(_, run)| self.is_deliverable(run, Some(member)))?;
        Some((*first, (run.end - first, run.deliveries)))
    }

    /// How many of so many records may be delivered together, after that many deliveries.
    fn allowed(&self, (count, deliveries): (i64, i16), is_first: bool) -> i64 {
        if !self.is_troublesome(deliveries) {
            return count;
        }
        if !is_first {
            return 0;
        }
        let is_last_time = deliveries + 1 >= self.limits.deliveries;
        if is_last_time { 1 } else { (count / 2).max(1) }
    }

    fn is_troublesome(&self, deliveries: i16) -> bool {
        self.limits.deliveries > 2 && deliveries >= (self.limits.deliveries + 1) / 2
    }

    /// Applies all acknowledgements of a member, or none.
    ///
    /// # Errors
    /// INVALID_REQUEST if the batches are not in order; INVALID_RECORD_STATE if the member does not have a record.
    pub fn acknowledge(
        &mut self,
        member: Member,
        batches: &[AcknowledgedBatch],
    ) -> Result<(), ErrorCode> {
        if !batches.is_sorted_by(|batch, next| batch.last_offset() < next.first_offset()) {
            return Err(ErrorCode::InvalidRequest);
        }
        if !batches.iter().all(|batch| self.has(member, batch)) {
            return Err(ErrorCode::InvalidRecordState);
        }
        for (first, last, acknowledgement) in batches.iter().flat_map(AcknowledgedBatch::ranges) {
            self.split(first);
            self.split(last + 1);
            let firsts: Vec<i64> = self.runs.range(first..=last).map(|(at, _)| *at).collect();
            firsts.into_iter().for_each(|at| self.settle(at, acknowledgement));
        }
        self.advance();
        Ok(())
    }

    /// Whether a member has all records of a batch that the log still has.
    fn has(&self, member: Member, batch: &AcknowledgedBatch) -> bool {
        let (first, last) = (batch.first_offset().max(self.log_start), batch.last_offset());
        if first > last {
            return true;
        }
        let before = self.runs.range(..=first).next_back().map(|(at, _)| *at);
        before.is_some_and(|before| {
            last < self.end && self.runs.range(before..=last).all(|(_, run)| run.is_held_by(member))
        })
    }

    /// Returns whether any record was released.
    fn release_where(&mut self, is_over: impl Fn(&Run) -> bool) -> bool {
        let over = self.runs.iter().filter(|(_, run)| is_over(run));
        let over: Vec<i64> = over.map(|(first, _)| *first).collect();
        if over.is_empty() {
            return false;
        }
        over.into_iter().for_each(|first| self.release(first));
        self.advance();
        true
    }

    fn settle(&mut self, first: i64, acknowledgement: Acknowledgement) {
        let Some(run) = self.runs.get_mut(&first).filter(|run| run.state == State::Acquired) else {
            // The log no longer has it, and it was acknowledged before.
            return;
        };
        let is_delayed =
            !self.limits.release_delay.is_zero() && run.deliveries < self.limits.deliveries;
        match acknowledgement {
            Acknowledgement::Release if is_delayed => {
                (run.state, self.is_changed) = (State::Delayed, true);
                run.until = self.now + self.limits.delay_after(run.deliveries);
            }
            Acknowledgement::Release => self.release(first),
            Acknowledgement::Renew => {
                run.until = self.now + self.limits.lock;
                self.is_changed = true;
            }
            Acknowledgement::Gap | Acknowledgement::Accept => self.finish(first),
            Acknowledgement::Reject => self.archive(first, Failure::Rejected),
        }
    }

    fn release(&mut self, first: i64) {
        match self.runs.get_mut(&first) {
            Some(run) if run.deliveries < self.limits.deliveries => {
                self.recent.offer(run, self.now, self.limits.lock);
                self.is_changed = true;
            }
            _ => self.archive(first, Failure::DeliveryLimit),
        }
    }

    fn archive(&mut self, first: i64, failure: Failure) {
        if let Some(run) = self.runs.get_mut(&first) {
            self.archived += u64::try_from(run.end - first).unwrap_or_default();
            run.state =
                if self.limits.has_dead_letter_queue { State::Dead(failure) } else { State::Done };
            self.is_changed = true;
        }
    }

    fn finish(&mut self, first: i64) {
        if let Some(run) = self.runs.get_mut(&first) {
            run.state = State::Done;
            self.is_changed = true;
        }
    }

    /// Adds the part of a batch that is new here, and makes runs begin and end with it. Returns its
    /// offsets in the window. A hidden batch may reach beyond, and finishes its available records.
    fn add(&mut self, batch: &ShareBatch) -> Range<i64> {
        let (first, end) = (batch.first_offset, batch.last_offset + 1);
        if first > self.end || first >= self.window_end() {
            return first..first;
        }
        let (end, state) = match batch.is_hidden {
            true => (end, State::Done),
            false => (end.min(self.window_end()), State::Available),
        };
        self.push(Run::new(end, state, 0));
        self.split(first);
        self.split(end);
        if batch.is_hidden {
            let runs = self.runs.range_mut(first..end).map(|(_, run)| run);
            for run in runs.filter(|run| run.state == State::Available) {
                (run.state, self.is_changed) = (State::Done, true);
            }
            self.move_start();
        }
        first..end
    }

    /// Adds a run at the end, if it reaches beyond.
    fn push(&mut self, run: Run) {
        let end = run.end;
        if end > self.end {
            self.runs.insert(self.end, run);
            self.end = end;
        }
    }

    /// Makes `offset` the beginning of a run.
    fn split(&mut self, offset: i64) {
        let Some((_, run)) = self.runs.range_mut(..offset).next_back() else {
            return;
        };
        if offset < run.end {
            let rest = run.clone();
            run.end = offset;
            self.runs.insert(offset, rest);
        }
    }

    /// Forgets finished records at the start.
    fn move_start(&mut self) {
        while let Some(entry) = self.runs.first_entry()
            && entry.get().state == State::Done
        {
            self.start = entry.remove().end;
            (self.start_since, self.is_changed, self.gaps) = (None, true, 0);
        }
    }

    /// Moves the start, joins finished neighbours, and passes keys on.
    fn advance(&mut self) {
        self.move_start();
        if self.limits.is_ordered {
            self.assign_turns();
        }
        let mut joined: Option<(i64, i64)> = None;
        let mut superfluous = Vec::new();
        for (first, run) in self.runs.iter().rev() {
            let is_done = run.state == State::Done;
            joined = match joined {
                Some((next, end)) if is_done => {
                    superfluous.push((next, *first, end));
                    Some((*first, end))
                }
                _ => is_done.then_some((*first, run.end)),
            };
        }
        for (next, first, end) in superfluous {
            self.runs.remove(&next);
            if let Some(run) = self.runs.get_mut(&first) {
                run.end = end;
            }
        }
        self.measure_gaps();
        if cfg!(debug_assertions) {
            self.check();
        }
    }
}
