//! Limits the producers that logs remember.
//!
//! A forgotten producer's retry would be stored twice. So a log that nears a limit first forgets
//! the producers that are too old to retry, then makes new producers wait, and forgets recent ones
//! only if a leader or a link sends more than it can hold.
//!
//! | producers, as a share of the limit | |
//! |---|---|
//! | above 75% | Those that have been idle for 15 minutes are forgotten, oldest first. |
//! | above 90% | Clients' batches with a new producer id are refused with a retriable error. |
//! | after such a refusal | Those from before a restart whose timestamps are older than 15 minutes are forgotten, down to 85%. |
//! | above 100% of a log's limit, or 200% of the journal's | The oldest are forgotten. |

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use strandline_protocol::record_batch::BatchHeader;

use super::log::{Inner, PartitionLog};
use super::producers::Idle;
use crate::error::AppendError;

/// The memory of one producer in one log, with five batches and the free slots of its table.
pub(crate) const PRODUCER_BYTES: usize = 400;

/// The snapshot at the local log start is one entry, which has to fit into a file. A producer takes
/// up to 480 bytes there, in the group and the footer, and a quarter of a file may be reserved.
const FILE_BYTES_PER_PRODUCER: u64 = 660;

/// Clients give up a batch after two to five minutes by default.
const RETRY_WINDOW_MS: i64 = 15 * 60_000;

/// Every log may have this many producers, however many the others have.
const SHARE_MIN: usize = 32;

/// The number of refused batches that a log remembers.
const REFUSED_MAX: usize = 256;

/// How long a log reports that it has refused a producer.
const REFUSAL_SHOWN_MS: i64 = 60_000;

/// A log looks for expired producers this often within `producer.id.expiration.ms`.
const CHECKS_PER_EXPIRATION: i64 = 16;

/// The limits of a journal, and how much of them is used.
#[derive(Debug)]
pub(crate) struct ProducerLimit {
    /// For all logs together. A producer counts again in each snapshot of its log.
    total_max: usize,
    /// For one log, by the size of a file.
    snapshot_max: usize,
    /// Counted by each [`check`](Self::check), plus those that were admitted since.
    total: AtomicUsize,
    /// A log with fewer producers admits new ones even if the journal is at its limit.
    share: AtomicUsize,
    pub(crate) refused: AtomicU64,
    pub(crate) evicted: AtomicU64,
}

/// What a log keeps for the limit.
#[derive(Debug, Default)]
pub(super) struct Admissions {
    /// When expired producers were last removed.
    expired_ms: i64,
    /// When a batch was last refused, until that is [`REFUSAL_SHOWN_MS`] ago.
    refused_ms: Option<i64>,
    /// The producer ids and sequences of the latest refused batches. The batches that were sent
    /// behind one must not overtake it when room is made.
    refused: VecDeque<(i64, i32)>,
}

impl ProducerLimit {
    pub(crate) fn new(bytes_max: usize, file_size: u64) -> Self {
        Self {
            total_max: bytes_max / PRODUCER_BYTES,
            snapshot_max: usize::try_from(file_size / FILE_BYTES_PER_PRODUCER)
                .unwrap_or(usize::MAX),
            total: AtomicUsize::new(0),
            share: AtomicUsize::new(SHARE_MIN),
            refused: AtomicU64::new(0),
            evicted: AtomicU64::new(0),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.total.load(Ordering::Relaxed) * PRODUCER_BYTES
    }

    /// The most producers of one log.
    pub(super) fn of_log(&self, inner: &Inner) -> usize {
        inner.options.producers_max.min(self.snapshot_max)
    }

    /// Decides on the first batch of a producer that the log does not have.
    pub(super) fn admit(
        &self,
        inner: &mut Inner,
        batch: &BatchHeader,
        now_ms: i64,
    ) -> Result<(), AppendError> {
        let (id, sequence) = (batch.producer_id, batch.base_sequence);
        let own = inner.producers.as_ref().map_or(0, |table| table.len());
        let is_crowded = self.total.load(Ordering::Relaxed) >= percent(self.total_max, 90)
            && inner.producer_count() >= self.share.load(Ordering::Relaxed);
        let is_full = is_crowded || own >= percent(self.of_log(inner), 90);
        let refused = &mut inner.admissions.refused;
        let earlier = refused.iter().position(|(refused_id, _)| *refused_id == id);
        match earlier {
            Some(at) if is_full || refused[at].1 < sequence => {}
            None if is_full => {
                refused.truncate(REFUSED_MAX - 1);
                refused.push_front((id, sequence));
            }
            _ => {
                let _ = earlier.and_then(|at| refused.remove(at));
                let _ = self.total.fetch_add(1, Ordering::Relaxed);
                return Ok(());
            }
        }
        inner.admissions.refused_ms = Some(now_ms);
        let _ = self.refused.fetch_add(1, Ordering::Relaxed);
        Err(AppendError::TooManyProducers)
    }

    /// Forgets expired producers, and others as the limits require.
    pub(crate) fn check(&self, logs: &[Arc<PartitionLog>], now_ms: i64) {
        let expire = |log: &Arc<PartitionLog>| log.inner.lock().expire_producers(now_ms);
        let mut counts: Vec<usize> = logs.iter().map(expire).collect();
        counts.sort_unstable();
        let idle_level = fair_level(&counts, percent(self.total_max, 75));
        let hard_level = fair_level(&counts, self.total_max.saturating_mul(2));
        let room_level = fair_level(&counts, percent(self.total_max, 85));
        let has_refused = logs.iter().any(|log| log.refuses_new_producers());
        let (idle_ms, mut total, mut evicted) = (now_ms - RETRY_WINDOW_MS, 0, 0);
        for log in logs {
            let mut inner = log.inner.lock();
            let own_max = self.of_log(&inner);
            evicted += inner.evict(percent(own_max, 75), idle_level, Idle::Since(idle_ms));
            let mut recent = inner.evict(own_max, hard_level, Idle::OrNot);
            if has_refused {
                // Otherwise, a restart could keep all new producers out for 15 minutes.
                recent +=
                    inner.evict(percent(own_max, 85), room_level, Idle::ProbablySince(idle_ms));
            }
            if recent > 0 {
                tracing::warn!(tp = %log.topic_partition, producers = recent,
                    "the partition has too many producers, and has forgotten some that may still \
                     retry a batch");
            }
            (total, evicted) = (total + inner.producer_count(), evicted + recent);
        }
        self.total.store(total, Ordering::Relaxed);
        self.share.store((self.total_max / logs.len().max(1)).max(SHARE_MIN), Ordering::Relaxed);
        let _ = self.evicted.fetch_add(evicted as u64, Ordering::Relaxed);
    }
}

fn percent(count: usize, percent: usize) -> usize {
    count.saturating_mul(percent) / 100
}

/// The count to which the largest of the ascending `counts` have to be cut so that all add up to
/// `total`.
fn fair_level(counts: &[usize], mut total: usize) -> usize {
    for (at, count) in counts.iter().enumerate() {
        let level = total / (counts.len() - at);
        if *count > level {
            return level.max(SHARE_MIN);
        }
        total -= count;
    }
    usize::MAX
}

impl PartitionLog {
    /// Whether the log has refused a new producer in the last minute, because it has too many.
    #[must_use]
    pub fn refuses_new_producers(&self) -> bool {
        self.inner.lock().admissions.refused_ms.is_some()
    }
}

impl Inner {
    /// Those in the snapshots count too.
    fn producer_count(&self) -> usize {
        let snapshots = self.start_producers.iter().chain(&self.border_producers);
        let in_snapshots: usize = snapshots.map(|snapshot| snapshot.table.len()).sum();
        self.producers.as_ref().map_or(0, |table| table.len()) + in_snapshots
    }

    /// Returns the [count](Self::producer_count) that is left.
    fn expire_producers(&mut self, now_ms: i64) -> usize {
        let _ = self.admissions.refused_ms.take_if(|at| now_ms - *at > REFUSAL_SHOWN_MS);
        let expiration_ms = self.options.producer_expiration_ms;
        let since = now_ms.saturating_sub(self.admissions.expired_ms).saturating_abs();
        if let Some(table) = &mut self.producers
            && since >= expiration_ms / CHECKS_PER_EXPIRATION
        {
            table.expire(now_ms.saturating_sub(expiration_ms));
            self.admissions.expired_ms = now_ms;
            self.trim_snapshots();
        }
        self.producer_count()
    }

    /// Evicts down to `own_max` producers and a [count](Self::producer_count) of about `count_max`.
    fn evict(&mut self, own_max: usize, count_max: usize, idle: Idle) -> usize {
        let count = self.producer_count().max(1);
        let Some(table) = &mut self.producers else {
            return 0;
        };
        let in_proportion = table.len().saturating_mul(count_max) / count;
        let evicted = table.evict(own_max.min(in_proportion), idle);
        if evicted > 0 {
            self.trim_snapshots();
        }
        evicted
    }

    pub(super) fn trim_snapshots(&mut self) {
        let Some(current) = &self.producers else { return };
        for snapshot in self.start_producers.iter_mut().chain(&mut self.border_producers) {
            snapshot.table.retain_known_to(current);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_largest_logs_are_cut() {
        assert_eq!(fair_level(&[10, 100, 1_000], 1_110), usize::MAX);
        assert_eq!(fair_level(&[10, 100, 1_000], 510), 400);
        assert_eq!(fair_level(&[10, 100, 1_000], 130), 60);
        assert_eq!(fair_level(&[10, 100, 1_000], 0), SHARE_MIN);
    }
}
