//! What the metadata has of a share partition, and so what the next leader continues with.
//!
//! That is the start offset, the finished and abandoned records after it, the delivery counts, the
//! delays and the locks. The next leader keeps the locks of an ordered group, because their keys must
//! stay held. In other groups it ends those of Kafka's clients: most never send an acknowledgement to a
//! new leader, and the window would stand still until their locks end.

use std::num::NonZero;
use std::time::Duration;

use strandline_metadata::records::{SharePartitionRecord, ShareRun};

use super::{Failure, Member, Run, ShareLimits, SharePartition, State};

/// `ShareRun::deliveries` of finished records.
const DONE: i16 = -1;

/// How long a new leader waits for a Kafka client to acknowledge or renew its lock.
const INHERITED_LOCK_MAX: Duration = Duration::from_secs(60);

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
            gaps: 0,
            recent: Default::default(),
            is_changed: false,
            archived: 0,
        };
        for (offsets, run) in record.spans() {
            let member = NonZero::new(run.holder).map(Member);
            let until = Duration::from_millis(run.until_ms.try_into().unwrap_or_default());
            let mut loaded = Run::new(offsets.end, State::Available, run.deliveries.max(0));
            match (run.deliveries, run.failure, member) {
                (DONE, ..) => loaded.state = State::Done,
                (_, 0, Some(holder)) if limits.is_ordered || !holder.has_session() => {
                    // The former leader's clock may be ahead.
                    let longest =
                        if holder.has_session() { INHERITED_LOCK_MAX } else { limits.lock };
                    let until = until.min(now + limits.lock.min(longest));
                    loaded = Run { state: State::Acquired, member, until, ..loaded };
                }
                (_, 0, None) if until > now => {
                    loaded = Run { state: State::Delayed, until, ..loaded }
                }
                (_, 0, _) => {}
                (_, 1, _) => loaded.state = State::Dead(Failure::Rejected),
                _ => loaded.state = State::Dead(Failure::DeliveryLimit),
            }
            partition.push(loaded);
        }
        partition.abandon_exhausted();
        partition
    }

    pub fn to_record(&self) -> SharePartitionRecord {
        let stored = |run: &Run| {
            let counted = ShareRun { deliveries: run.deliveries, ..ShareRun::default() };
            let until_ms = i64::try_from(run.until.as_millis()).unwrap_or(i64::MAX);
            match (run.state, run.member) {
                (State::Acquired, Some(Member(holder))) => {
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
