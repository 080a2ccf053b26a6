//! Preserves the newest records of deleted topics across a restore.
//!
//! These records exist only in tail objects. A restored cluster does not read the tails of its
//! predecessor, because they may contain records that the restore discarded. The restore therefore
//! copies these records into tail objects of the new cluster.

use strandline_protocol::TopicPartition;
use strandline_protocol::record_batch::batch_headers;
use strandline_tiering::{BackupStore, TailObject};

use crate::error::RestoreError;
use crate::restore::log_restore::LogRestore;
use crate::tails::tail_packer::OBJECT_BYTES;

/// Writes to `restored` the records that the deleted topics of `logs` need for an undelete, in
/// addition to their manifests.
pub(crate) async fn carry_over(
    logs: &LogRestore,
    restored: &BackupStore,
    metadata_index: i64,
) -> Result<(), RestoreError> {
    let mut object = TailObject::default();
    let notes = logs.tables.deleted_topics();
    for note in notes.values() {
        let epochs = note.former.as_ref().map_or(&[][..], |former| &former.leader_epochs);
        for (partition, last_epoch) in (0..).zip(epochs) {
            let tp = TopicPartition { topic_id: note.topic_id, partition };
            let state = note.partitions.iter().find(|(number, _)| *number == partition);
            let covered =
                state.map_or(0, |(_, state)| state.tiered_end_offset.max(state.log_start_offset));
            for (tail, range) in logs.tails.of(&tp) {
                if range.end_offset <= covered {
                    continue;
                }
                let Some(batches) =
                    logs.readable(logs.backup.read_tail(&tail.key, &range).await)?
                else {
                    continue;
                };
                // Batches of later epochs were written after an undelete that the restored cluster
                // does not know about.
                if batch_headers(&batches)
                    .all(|(_, batch)| batch.partition_leader_epoch <= *last_epoch)
                {
                    object.push(range, vec![batches]);
                }
                if object.bytes() >= OBJECT_BYTES {
                    restored
                        .put_tail(
                            std::mem::take(&mut object),
                            metadata_index,
                            logs.clock.unix_millis(),
                        )
                        .await?;
                }
            }
        }
    }
    if !object.is_empty() {
        restored.put_tail(object, metadata_index, logs.clock.unix_millis()).await?;
    }
    Ok(())
}
