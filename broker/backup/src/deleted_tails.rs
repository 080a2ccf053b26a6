//! The newest records of deleted topics across a restore.
//!
//! They are in tail objects only, and a restored cluster reads no tails of the former one: those may have records that the restore
//! has given up. So it gets tail objects of its own with them.

use strandline_protocol::TopicPartition;
use strandline_protocol::record_batch::batch_headers;
use strandline_tiering::{BackupStore, TailObject};

use crate::log_restore::LogRestore;
use crate::restore::RestoreError;
use crate::tail_uploads::OBJECT_BYTES;

/// Writes to `restored` what the deleted topics of `logs` need beside their manifests to come back.
pub(crate) async fn carry_over(
    logs: &LogRestore,
    restored: &BackupStore,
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
            for (key, range) in logs.tails.of(&tp) {
                if range.end_offset <= covered {
                    continue;
                }
                let Some(batches) = logs.readable(logs.backup.read_tail(key, range).await)? else {
                    continue;
                };
                // Later epochs have written after the topic had come back, which the restored cluster does not know of.
                if batch_headers(&batches)
                    .all(|(_, batch)| batch.partition_leader_epoch <= *last_epoch)
                {
                    object.push(tp, &(range.start_offset..range.end_offset), vec![batches]);
                }
                if object.bytes() >= OBJECT_BYTES {
                    restored
                        .put_tail(std::mem::take(&mut object), logs.clock.unix_millis())
                        .await?;
                }
            }
        }
    }
    if !object.is_empty() {
        restored.put_tail(object, logs.clock.unix_millis()).await?;
    }
    Ok(())
}
