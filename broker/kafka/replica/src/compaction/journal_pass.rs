//! A pass over a log in the journal.

use std::sync::Arc;

use parking_lot::Mutex;
use strandline_log::compaction::{Compaction, CompactionError, CompactionOptions, Progress};
use strandline_supervisor::host::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::compactor::{Compactor, Failure, Pass, Place, ms};
use crate::Partition;

impl Compactor {
    /// One pass over this broker's copy. If it `cleans_start`, the first batch may be enough.
    pub(super) async fn compact_journal(
        &self,
        partition: &Arc<Partition>,
        cleans_start: bool,
        stop: &CancellationToken,
    ) -> Pass {
        let options = self.journal_options(partition);
        let running = Arc::new(Mutex::new(None));
        let done = loop {
            let (running, log) = (Arc::clone(&running), Arc::clone(partition.log()));
            let stepped = self.decompression.run(move || {
                let mut running = running.lock();
                let compaction = match &mut *running {
                    Some(compaction) => compaction,
                    None if cleans_start => match Compaction::of_first_batch(&log, &options)? {
                        Some(compaction) => running.insert(compaction),
                        None => running.insert(Compaction::begin(&log, &options)?),
                    },
                    None => running.insert(Compaction::begin(&log, &options)?),
                };
                compaction.step()
            });
            let bytes = match stepped.await {
                Ok(Some(Ok(Progress::Done(compacted)))) => {
                    break Ok(Some(compacted).filter(|compacted| compacted.end_offset > 0));
                }
                Ok(Some(Ok(Progress::Worked(bytes)))) => bytes,
                Ok(Some(Err(error))) => break Err(error),
                Ok(None) => break Err(CompactionError::Interrupted),
                // No memory was free in time.
                Err(_) => 0,
            };
            if !self.throttle(bytes, partition, stop).await {
                break Ok(None);
            }
        };
        // An abandoned pass removes its file from the disk.
        let dropped = spawn_blocking(move || drop(running.lock().take()));
        let done = dropped.await.map_err(|_| CompactionError::Interrupted).and(done);
        done.map_err(|error| match error {
            CompactionError::Interrupted | CompactionError::NoSpace => {
                Failure::TryAgain(error.to_string())
            }
            error => {
                let topic = &*partition.topic().label();
                tracing::warn!(topic, partition = %partition.topic_partition(), %error,
                    "cannot compact a partition");
                Failure::Lasting
            }
        })
    }

    fn journal_options(&self, partition: &Partition) -> CompactionOptions {
        // In this order: replicas that are in sync now have everything below the end.
        let high_watermark = partition.high_watermark();
        let end_offset = self.dirtiness(partition).end_offset.min(high_watermark);
        CompactionOptions {
            end_offset,
            high_watermark,
            uploaded_end: self.uploaded_end(partition),
            now_ms: self.clock.unix_millis(),
            delete_retention_ms: ms(partition.topic().config().delete_retention),
            deletes_below: self
                .journal_deletes_below(partition)
                .min(crate::table_hold::tombstone_limit(&self.metadata, partition)),
            key_bytes_max: self.key_bytes(),
            message_bytes_max: partition.topic().config().max_message_bytes,
        }
    }

    /// Tombstones below it delete nothing in another copy of the log any more.
    ///
    /// A replica that is not in sync may have a record and lack its tombstone: with that gone here,
    /// it would keep the record forever. In the object store a record below the local log start
    /// would come back to readers.
    fn journal_deletes_below(&self, partition: &Partition) -> i64 {
        let (tp, topology) = (partition.topic_partition(), self.metadata.topology());
        let replicas = topology.partition(&tp.topic_id, tp.partition);
        let is_everywhere = replicas.is_some_and(|partition| {
            partition.replicas.iter().all(|replica| partition.isr.contains(replica))
        });
        if !is_everywhere || !self.can_delete() {
            return 0;
        }
        if self.metadata.tables().partition_state(&tp).tiered_start_offset().is_none() {
            return i64::MAX;
        }
        let stored = self.tier.as_ref().and_then(|tier| tier.dirtiness(tp).ok());
        stored.map_or(0, |dirt| self.settled_end(partition, Place::Store, dirt.clean_end_offset))
    }
}
