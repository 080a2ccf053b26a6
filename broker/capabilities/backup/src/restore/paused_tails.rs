//! Keeps the uploaded records of paused topics in the backup across a restore.
//!
//! A restored cluster does not read the tails of its predecessor, and its leaders upload their logs
//! again. Those of paused topics do not, so the restore writes their tails.

use strandline_metadata::Topology;
use strandline_tiering::{BackupStore, TierError};

use crate::EPOCHS_PER_LIFE;
use crate::error::RestoreError;
use crate::points::point_reader::{is_paused, partitions};
use crate::restore::log_restore::{LogRestore, blocking};
use crate::tails::tail_packer::{TailPacker, Unstored};

/// Writes to `restored`, the store of the new `life`, what the restored logs of paused topics have
/// beyond their manifests.
pub(crate) async fn carry_over(
    logs: &LogRestore,
    topology: &Topology,
    restored: &BackupStore,
    life: i32,
    metadata_index: i64,
) -> Result<(), RestoreError> {
    let leader_epoch = life.saturating_mul(EPOCHS_PER_LIFE);
    let paused = partitions(topology).filter(|tp| is_paused(topology, &tp.topic_id));
    let unstored = paused.filter_map(|tp| {
        let log = logs.journal.log(&tp)?;
        let start = logs.tables.partition_state(&tp).tiered_end_offset.max(log.log_start_offset());
        // The journal of a surviving broker adds the records that the pause keeps out of the store.
        let limit = if logs.superseded.is_some() { logs.tails.end(&tp, start) } else { i64::MAX };
        let offsets = start..log.log_end_offset().min(limit);
        Some(Unstored { log, leader_epoch, offsets })
    });
    let unstored: Vec<_> = unstored.collect();
    let mut packer = blocking(move || {
        // The markers that end open transactions were appended after the last flush.
        for Unstored { log, .. } in &unstored {
            log.flush()?;
        }
        Ok(TailPacker::new(unstored, 1))
    })
    .await?;
    while !packer.is_done() {
        let object;
        (object, packer) = blocking(move || Ok((packer.next(), packer))).await?;
        if !packer.is_complete {
            let text = "the restored records of a paused topic cannot be read from the disk";
            return Err(TierError::Invalid(text.to_owned()).into());
        }
        if let Some(object) = object {
            restored.put_tail(object, metadata_index, logs.clock.unix_millis()).await?;
        }
    }
    Ok(())
}
