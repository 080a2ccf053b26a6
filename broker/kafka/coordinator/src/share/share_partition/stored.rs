//! What the metadata has of a share partition, and so what the next leader continues with.
//!
//! That is the start offset, the finished and abandoned records after it, the delivery counts and
//! the delays. An ordered group also stores its locks, because their keys must stay held. Other
//! groups do not: most clients never send an acknowledgement to a new leader, and the window would
//! stand still until their locks end.

use std::num::NonZero;
use std::time::Duration;

use strandline_metadata::records::{SharePartitionRecord, ShareRun};

use super::{Failure, Member, Run, ShareLimits, SharePartition, State};

/// `ShareRun::deliveries` of finished records.
const DONE: i16 = -1;

impl SharePartition {
    /// Continues from the record in the metadata.
    pub fn from_record(record: &SharePartitionRecord, limits: ShareLimits, now: Duration) -> Self {
        let mut partition = Self {
            limits,
            epoch: record.epoch,
            start: record.start_offset,
            start_since: None,
            runs: Default::default(),
            end: record.start_offset,
            now,
            log_start: 0,
            affordable: i64::MAX,
            recent: Default::default(),
            is_changed: false,
            archived: 0,
        };
        for (offsets, run) in record.spans() {
            let member = NonZero::new(run.holder).map(Member);
            let until = Duration::from_millis(run.until_ms.try_into().unwrap_or_default());
            let (state, until) = match (run.deliveries, run.failure) {
                (DONE, _) => (State::Done, until),
                // The former leader's clock may be ahead.
                (_, 0) if member.is_some() => (State::Acquired, until.min(now + limits.lock)),
                (_, 0) if until > now => (State::Delayed, until),
                (_, 0) => (State::Available, until),
                (_, 1) => (State::Dead(Failure::Rejected), until),
                _ => (State::Dead(Failure::DeliveryLimit), until),
            };
            partition.push(Run {
                member,
                until,
                ..Run::new(offsets.end, state, run.deliveries.max(0))
            });
        }
        partition.abandon_exhausted();
        partition
    }

    pub fn to_record(&self) -> SharePartitionRecord {
        let stored = |run: &Run| {
            let counted = ShareRun { deliveries: run.deliveries, ..ShareRun::default() };
            let until_ms = i64::try_from(run.until.as_millis()).unwrap_or(i64::MAX);
            match (run.state, run.member) {
                (State::Acquired, Some(Member(holder))) if self.limits.is_ordered => {
                    ShareRun { until_ms, holder: holder.get(), ..counted }
                }
                (State::Available | State::Acquired, _) => counted,
                (State::Delayed, _) => ShareRun { until_ms, ..counted },
                (State::Dead(failure), _) => ShareRun { failure: failure as i8, ..counted },
                (State::Done, _) => ShareRun { deliveries: DONE, ..counted },
            }
        };
        let runs = self.runs.iter().map(|(first, run)| (run.end - first, stored(run)));
        SharePartitionRecord {
            epoch: self.epoch,
            ..SharePartitionRecord::of_runs(self.start, runs)
        }
    }

    /// Whether dropping it would end a lock, or a delay if the metadata cannot `store_delays`.
    pub fn has_more_than_record(&self, store_delays: bool) -> bool {
        let is_timed = |run: &Run| {
            run.state == State::Acquired || (run.state == State::Delayed && !store_delays)
        };
        self.runs.values().any(is_timed)
    }
}
