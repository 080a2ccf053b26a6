//! A pass over the part of a log that is in the object store.

use std::sync::Arc;

use async_trait::async_trait;
use parking_lot::Mutex;
use strandline_log::PartitionLog;
use strandline_tiering::{CompactionHost, ErrorKind, StoreJob, TierCompactionOptions};
use tokio_util::sync::CancellationToken;

use super::compactor::{Compactor, Failure, Pass, Place, ms};
use crate::Partition;

/// The keys of a pass may take this many times their memory on the disk, but no more than one part
/// in [`SPILL_DISK_SHARE`] of the free space.
const SPILL_FACTOR: u64 = 128;
const SPILL_DISK_SHARE: u64 = 8;

/// This broker, as a pass sees it.
struct Host<'a> {
    compactor: &'a Compactor,
    partition: &'a Partition,
    leader_epoch: i32,
    stop: &'a CancellationToken,
}

#[async_trait]
impl CompactionHost for Host<'_> {
    async fn run(&self, work: Box<dyn FnOnce() + Send>) {
        let work = Arc::new(Mutex::new(Some(work)));
        loop {
            let work = Arc::clone(&work);
            let run = move || {
                let work = work.lock().take();
                work.into_iter().for_each(|work| work());
            };
            // Else no memory was free in time.
            if self.compactor.decompression.run(run).await.is_ok() {
                return;
            }
        }
    }

    fn local_log(&self) -> Option<Arc<PartitionLog>> {
        Some(Arc::clone(self.partition.log()))
    }

    async fn worked(&self, bytes: u64) -> bool {
        self.compactor.throttle(bytes, self.partition, self.stop).await
            && self.partition.leader_epoch() == Some(self.leader_epoch)
    }
}

impl Compactor {
    /// The disk space for the keys of one pass.
    fn spill_bytes(&self, partition: &Partition) -> u64 {
        let free = partition.log().free_disk_bytes() / SPILL_DISK_SHARE;
        free.min((self.key_bytes() as u64).saturating_mul(SPILL_FACTOR))
    }

    /// One pass over what is in the object store. Only the leader makes one. If it `cleans_start`,
    /// the first object may be enough.
    pub(super) async fn compact_store(
        &self,
        partition: &Arc<Partition>,
        cleans_start: bool,
        stop: &CancellationToken,
    ) -> Pass {
        let (Some(tier), Some(leader_epoch)) = (&self.tier, partition.leader_epoch()) else {
            return Ok(None);
        };
        let (tp, config) = (partition.topic_partition(), partition.topic().config());
        // A reader that has a record from the journal, which was not compacted yet, finds its tombstone also if that has
        // left the journal meanwhile.
        let clean_end = self.dirtiness(partition).clean_end_offset;
        let clean_end = self.settled_end(partition, Place::Journal, clean_end);
        let clean_end =
            clean_end.min(crate::table_hold::tombstone_limit(&self.metadata, partition));
        let options = TierCompactionOptions {
            end_offset: crate::table_hold::compaction_limit(&self.metadata, partition),
            now_ms: self.clock.unix_millis(),
            delete_retention_ms: ms(config.delete_retention),
            lag_ms: ms(config.compaction_lag_min),
            deletes_below: if self.can_delete() { clean_end } else { 0 },
            key_bytes_max: self.key_bytes(),
            message_bytes_max: config.max_message_bytes,
            spill: Some((self.settings.data_dir(), self.spill_bytes(partition))),
            segment_bytes: config.segment_bytes.into(),
            retention_ms: config.retention.map(ms),
        };
        let host = Host { compactor: self, partition, leader_epoch, stop };
        let pass = async {
            if cleans_start {
                let first = tier.compact_first_object(tp, leader_epoch, options.clone(), &host);
                if let Some(done) = Box::pin(first).await? {
                    return Ok(Some(done));
                }
            }
            tier.compact(tp, leader_epoch, options, &host).await
        };
        let done = tokio::select! {
            // What it has not committed is deleted by the next leader.
            () = stop.cancelled() => return Ok(None),
            done = StoreJob::Compaction.run(pass) => done,
        };
        done.map_err(|error| match error.kind() {
            ErrorKind::Fenced | ErrorKind::Conflict | ErrorKind::Retriable => {
                Failure::TryAgain(error.to_string())
            }
            _ => {
                tier.report(Some(tp), &error);
                Failure::Lasting
            }
        })
    }
}
