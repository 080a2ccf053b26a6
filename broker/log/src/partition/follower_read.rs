//! Reads for followers, which get batches while the leader writes them, so that a producer waits
//! for the two disks at the same time.
//!
//! A follower may therefore have records that its leader loses in a crash. These are above the high
//! watermark, which includes the durable end of the leader (I6), and a restarted broker leads only
//! in a new epoch, where its followers truncate them (I2, I7).

use bytes::Bytes;

use super::log::{Leadership, PartitionLog};
use super::read::LocalRead;
use super::read_plan::Collector;
use crate::error::ReadError;
use crate::format::run::Run;

impl PartitionLog {
    /// From now on, followers can read batches as soon as they are encoded, whenever this broker
    /// leads. A log without followers saves that work.
    pub fn serve_followers(&self) {
        self.inner.lock().has_followers = true;
    }

    /// One past the last offset that followers can read.
    #[must_use]
    pub fn encoded_end_offset(&self) -> i64 {
        let inner = self.inner.lock();
        inner.pending.encoded.last().map_or(inner.durable_end, |(run, _)| run.end_offset())
    }

    /// As [`read`](Self::read), but up to the [encoded end](Self::encoded_end_offset), and at least
    /// one batch.
    ///
    /// # Errors
    ///
    /// If the offset is not here or damaged.
    pub fn read_for_follower(&self, offset: i64, max_bytes: usize) -> Result<LocalRead, ReadError> {
        let inner = self.inner.lock();
        let encoded = &inner.pending.encoded;
        let mut collector = Collector::new(offset, i64::MAX, max_bytes, true);
        if encoded.first().is_none_or(|(first, _)| offset < first.base_offset) {
            return self.read_locked(inner, collector);
        }
        for (run, payload) in encoded.iter().filter(|(run, _)| run.end_offset() > offset) {
            collector.add(payload, run.base_offset, run.end_offset());
            if collector.full {
                break;
            }
        }
        Ok(LocalRead::Ready(collector.into_records()))
    }

    /// Keeps runs that are about to be written for the followers, and tells the observer.
    pub(super) fn offer_to_followers(&self, runs: &[Run], payload: &dyn Fn(&Run) -> Bytes) {
        let (Some(first), Some(last)) = (runs.first(), runs.last()) else { return };
        let mut inner = self.inner.lock();
        let leads = matches!(inner.leadership, Leadership::Leader(_));
        // After a change of the role, the group before this one may not have been offered.
        let end = inner.pending.encoded.last().map(|(run, _)| run.end_offset());
        let continues = first.base_offset == end.unwrap_or(inner.durable_end);
        if !inner.has_followers || !leads || inner.closed || !continues {
            return;
        }
        inner.pending.encoded.reserve_exact(runs.len());
        inner.pending.encoded.extend(runs.iter().map(|run| (*run, payload(run))));
        drop(inner);
        if let Some(observer) = self.observer() {
            observer.encoded(last.end_offset());
        }
    }
}
