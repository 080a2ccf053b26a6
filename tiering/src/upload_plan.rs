//! Which segments to upload next: pure.
//!
//! The segments of a partition are uploaded in order and one at a time, because each must continue
//! the tiered range. Across partitions the oldest waiting data goes first, with limits on the
//! number and memory of running uploads. A partition backs off longer after each failure.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use strandline_protocol::TopicPartition;

use crate::options::UPLOADS_MIN;
use crate::retention::{RetainedSegment, RetentionSettings};
use crate::segment_source::SegmentSource;

/// A partition this broker leads and tiers, with its sealed segments.
#[derive(Clone)]
pub struct LedPartition {
    /// The partition.
    pub tp: TopicPartition,
    /// Epoch of this leadership.
    pub leader_epoch: i32,
    /// First retained offset.
    pub log_start_offset: i64,
    /// First offset that is local.
    pub local_start_offset: i64,
    /// Segments are uploaded once they are below it.
    pub last_stable_offset: i64,
    /// Nothing at or above it is uploaded or evicted.
    pub high_watermark: i64,
    /// Committed records to upload although their segment is not stable, because full disks keep it
    /// from becoming so.
    pub urgent: Option<Arc<dyn SegmentSource>>,
    /// The open segment, for retention; `None` while it is empty.
    pub active: Option<RetainedSegment>,
    /// When the active segment grows too old to stay open, in milliseconds; `None` while it is
    /// empty.
    pub seals_at_ms: Option<i64>,
    /// How the tier treats the partition.
    pub mode: TierMode,
    /// Limits.
    pub retention: RetentionSettings,
    /// Sealed segments that are local, oldest first.
    pub segments: Vec<Arc<dyn SegmentSource>>,
    /// The local disk must keep the whole history (`tier.local.copy`).
    pub keeps_local_copy: bool,
    /// Bytes that are copied back to the local log at once.
    pub backfill_bytes_max: u64,
    /// What is tiered below this offset leaves the local disk now, whatever the retention is.
    pub evicts_below: i64,
    /// The other replicas; `None` while one of them is unavailable, or this broker is not the
    /// leader.
    pub replicas: Option<OtherReplicas>,
}

/// What the other replicas of a partition have told their leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OtherReplicas {
    /// The smallest of their local log starts.
    pub lowest_start: i64,
    /// The lowest manifest version that a replica knew when it reported having every record from
    /// the log start on; -1 if one is incomplete.
    pub complete_since: i64,
}

impl OtherReplicas {
    /// There are none.
    pub const NONE: Self = Self { lowest_start: i64::MAX, complete_since: i64::MAX };
}

/// How the tier treats a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TierMode {
    /// Sealed segments are uploaded, and all is retained as its limits say.
    Copy,
    /// `remote.log.copy.disable`: what is tiered stays readable and is retained.
    Keep,
    /// Another broker leads it: what is tiered need not stay local.
    Follow,
    /// `remote.log.delete.on.disable`: every replica downloads what it lacks, and then the objects
    /// are deleted.
    Leave,
}

impl LedPartition {
    /// Whether this broker leads it.
    pub(crate) fn is_led(&self) -> bool {
        self.mode != TierMode::Follow && self.leader_epoch >= 0
    }

    /// All local segments as retention sees them, the open one last.
    pub(crate) fn retained(&self) -> impl Iterator<Item = RetainedSegment> + '_ {
        let sealed = self.segments.iter().map(|segment| RetainedSegment {
            base_offset: segment.base_offset(),
            end_offset: segment.end_offset(),
            size_bytes: segment.size_bytes(),
            max_timestamp: segment.max_timestamp(),
        });
        sealed.chain(self.active)
    }

    /// The same for local retention. A segment with a timestamp in the future ages from its
    /// creation, or one record would keep it and all later segments on the disk.
    pub(crate) fn retained_locally(&self, now_ms: i64) -> Vec<RetainedSegment> {
        let mut retained: Vec<_> = self.retained().collect();
        for (retained, segment) in retained.iter_mut().zip(&self.segments) {
            if retained.max_timestamp > now_ms
                && let Some(created_ms) = segment.created_ms()
            {
                retained.max_timestamp = created_ms;
            }
        }
        retained
    }
}

impl std::fmt::Debug for LedPartition {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LedPartition")
            .field("tp", &self.tp)
            .field("leader_epoch", &self.leader_epoch)
            .field("segments", &self.segments.len())
            .finish_non_exhaustive()
    }
}

/// The next segment of a partition that continues its tiered range, if it is stable or urgent.
pub fn next_segment(
    partition: &LedPartition,
    tiered_end_offset: i64,
) -> Option<&Arc<dyn SegmentSource>> {
    if partition.mode != TierMode::Copy {
        return None;
    }
    let urgent = partition.urgent.as_ref().filter(|part| part.end_offset() > tiered_end_offset);
    waiting(partition, tiered_end_offset).next().or(urgent)
}

/// Bytes of sealed, stable segments that are not tiered.
pub fn backlog_bytes(partition: &LedPartition, tiered_end_offset: i64) -> u64 {
    if matches!(partition.mode, TierMode::Follow | TierMode::Leave) {
        return 0;
    }
    waiting(partition, tiered_end_offset).map(|segment| segment.size_bytes()).sum()
}

fn waiting(
    partition: &LedPartition,
    tiered_end_offset: i64,
) -> impl Iterator<Item = &Arc<dyn SegmentSource>> {
    let from = tiered_end_offset.max(partition.log_start_offset);
    partition.segments.iter().filter(move |segment| {
        segment.end_offset() > from && segment.end_offset() <= partition.last_stable_offset
    })
}

/// Chooses the next uploads, and tracks those that are running or failed.
#[derive(Debug)]
pub struct UploadPlan {
    /// Uploads that may run now. Timeouts lower it, and successes raise it again.
    concurrency: usize,
    concurrency_max: usize,
    bytes_max: u64,
    pause: Duration,
    pause_max: Duration,
    running: HashMap<TopicPartition, u64>,
    failed: HashMap<TopicPartition, Failure>,
}

#[derive(Debug, Clone, Copy)]
struct Failure {
    times: u32,
    until: Duration,
}

/// A segment that could be uploaded now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Candidate {
    /// Its partition.
    pub tp: TopicPartition,
    /// The memory that its upload reserves.
    pub memory_bytes: u64,
    /// Its newest timestamp; the oldest goes first.
    pub max_timestamp: i64,
}

impl UploadPlan {
    /// Allows at most `concurrency` uploads and `bytes_max` of memory. After failures the
    /// backoff doubles from `pause` up to `pause_max`.
    pub fn new(concurrency: usize, bytes_max: u64, pause: Duration, pause_max: Duration) -> Self {
        Self {
            concurrency: concurrency.max(1),
            concurrency_max: concurrency.max(1),
            bytes_max,
            pause,
            pause_max,
            running: HashMap::new(),
            failed: HashMap::new(),
        }
    }

    /// Chooses what to start now, and counts it as running.
    pub fn choose(&mut self, mut candidates: Vec<Candidate>, now: Duration) -> Vec<TopicPartition> {
        let mut chosen = Vec::new();
        if self.running.len() >= self.concurrency {
            return chosen;
        }
        candidates.sort_unstable_by_key(|candidate| (candidate.max_timestamp, candidate.tp));
        for candidate in candidates {
            if self.running.len() >= self.concurrency {
                break;
            }
            let waits = self.failed.get(&candidate.tp).is_some_and(|failure| now < failure.until);
            if waits || self.running.contains_key(&candidate.tp) {
                continue;
            }
            let busy: u64 = self.running.values().sum();
            // An oversized segment is uploaded alone. Younger segments wait for it, because it
            // would starve if one of them were always running.
            if !self.running.is_empty() && busy + candidate.memory_bytes > self.bytes_max {
                break;
            }
            self.running.insert(candidate.tp, candidate.memory_bytes);
            chosen.push(candidate.tp);
        }
        chosen
    }

    /// True if nothing is running for the partition.
    pub fn is_idle(&self, tp: &TopicPartition) -> bool {
        !self.running.contains_key(tp)
    }

    /// True if the last upload of the partition failed.
    pub fn has_failed(&self, tp: &TopicPartition) -> bool {
        self.failed.contains_key(tp)
    }

    /// Number of uploads running.
    pub fn running(&self) -> usize {
        self.running.len()
    }

    /// An upload succeeded, or there was nothing to upload after all.
    pub fn succeeded(&mut self, tp: &TopicPartition) {
        self.running.remove(tp);
        self.failed.remove(tp);
        self.concurrency = (self.concurrency + 1).min(self.concurrency_max);
    }

    /// An upload timed out. Uploads that share a narrow link may all be too slow for their
    /// deadlines, so half as many run from now on.
    pub fn slow_down(&mut self) {
        self.concurrency = (self.concurrency / 2).max(UPLOADS_MIN).min(self.concurrency_max);
    }

    /// When the next pause after a failure ends.
    pub fn next_retry(&self, now: Duration) -> Option<Duration> {
        let waits = self.failed.iter().filter(|(tp, _)| self.is_idle(tp));
        let times = waits.map(|(_, failure)| failure.until);
        times.filter(|until| *until > now).min()
    }

    /// An upload failed. Returns how often in a row, and the pause.
    pub fn failed(&mut self, tp: TopicPartition, now: Duration) -> (u32, Duration) {
        self.running.remove(&tp);
        let failure = self.failed.entry(tp).or_insert(Failure { times: 0, until: now });
        failure.times = failure.times.saturating_add(1);
        let doubled =
            self.pause.saturating_mul(1_u32.checked_shl(failure.times - 1).unwrap_or(u32::MAX));
        let pause = doubled.min(self.pause_max);
        failure.until = now + pause;
        (failure.times, pause)
    }

    /// Forgets failures of partitions that are not led any more.
    pub fn keep_only(&mut self, led: impl Fn(&TopicPartition) -> bool) {
        self.failed.retain(|tp, _| led(tp));
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;

    fn tp(partition: i32) -> TopicPartition {
        TopicPartition { topic_id: Uuid([1; 16]), partition }
    }

    fn candidate(partition: i32, memory_bytes: u64, max_timestamp: i64) -> Candidate {
        Candidate { tp: tp(partition), memory_bytes, max_timestamp }
    }

    fn plan() -> UploadPlan {
        UploadPlan::new(2, 100, Duration::from_secs(1), Duration::from_secs(5))
    }

    #[test]
    fn the_oldest_go_first_within_both_bounds() {
        let mut plan = plan();
        let all = vec![
            candidate(0, 60, 30),
            candidate(1, 60, 10),
            candidate(2, 30, 20),
            candidate(3, 1, 40),
        ];
        assert_eq!(plan.choose(all.clone(), Duration::ZERO), [tp(1), tp(2)]);
        assert!(plan.choose(all.clone(), Duration::ZERO).is_empty(), "two run already");
        plan.succeeded(&tp(1));
        let rest = all.into_iter().filter(|candidate| candidate.tp != tp(1)).collect();
        assert_eq!(plan.choose(rest, Duration::ZERO), [tp(0)], "90 of 100 bytes");
    }

    #[test]
    fn an_oversized_segment_goes_alone() {
        let mut plan = plan();
        assert_eq!(
            plan.choose(vec![candidate(0, 1000, 0), candidate(1, 1, 1)], Duration::ZERO),
            [tp(0)]
        );
    }

    #[test]
    fn an_oversized_segment_is_not_overtaken_forever() {
        let mut plan = plan();
        let small = |at| candidate(at, 30, i64::from(at));
        let large = candidate(9, 1000, 5);
        assert_eq!(plan.choose(vec![small(1)], Duration::ZERO), [tp(1)]);
        let rest = vec![large, small(6)];
        assert!(plan.choose(rest.clone(), Duration::ZERO).is_empty());
        plan.succeeded(&tp(1));
        assert_eq!(plan.choose(rest, Duration::ZERO), [tp(9)]);
    }

    #[test]
    fn failures_wait_longer_each_time_and_a_success_forgets_them() {
        let mut plan = plan();
        let mut now = Duration::ZERO;
        for (times, pause) in [(1, 1), (2, 2), (3, 4), (4, 5), (5, 5)] {
            assert_eq!(plan.choose(vec![candidate(0, 1, 0)], now), [tp(0)]);
            assert_eq!(plan.failed(tp(0), now), (times, Duration::from_secs(pause)));
            assert!(
                plan.choose(vec![candidate(0, 1, 0)], now + Duration::from_millis(999)).is_empty()
            );
            now += Duration::from_secs(pause);
        }
        assert_eq!(plan.choose(vec![candidate(0, 1, 0)], now), [tp(0)]);
        plan.succeeded(&tp(0));
        assert_eq!(plan.next_retry(now), None);
        assert_eq!(plan.choose(vec![candidate(0, 1, 0)], now), [tp(0)]);
        assert_eq!(plan.failed(tp(0), now).0, 1);
        assert_eq!(plan.next_retry(now), Some(now + Duration::from_secs(1)));
    }
}
