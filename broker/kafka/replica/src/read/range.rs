//! Which offsets of a partition a client may read. No I/O.

use strandline_log::LogView;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::{EpochEndOffset, PartitionData};

use super::{Position, Readable};
use crate::Isolation;

/// Fills in the offsets of `data`, and returns the log with the end of what may be read. Returns `None`
/// if `data` tells the client to continue at another offset or replica.
pub(super) fn check<'a>(
    partition: &'a dyn Readable,
    position: &Position,
    isolation: Isolation,
    data: &mut PartitionData,
) -> Result<Option<(LogView<'a>, i64)>, ErrorCode> {
    let leads = partition.check_read_epoch(position.current_leader_epoch)?;
    data.high_watermark = partition.high_watermark();
    let log = partition.log().view();
    data.last_stable_offset = log.last_stable_offset_at(data.high_watermark);
    data.log_start_offset = log.log_start_offset().max(position.committed_log_start);
    if isolation == Isolation::ReadCommitted {
        // Those of the records come last, when it is known which there are.
        data.aborted_transactions = Some(Vec::new());
    }
    if partition.leader_epoch().is_some_and(|epoch| epoch < position.last_fetched_epoch) {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    if let Some(diverging) = diverging(&log, partition.leader_epoch(), position) {
        data.diverging_epoch = diverging;
        return Ok(None);
    }
    let is_ahead = position.offset > log.log_end_offset();
    if is_ahead && !leads {
        // The leader may have more.
        return Err(ErrorCode::OffsetNotAvailable);
    }
    // A group whose offset is ahead of a link's copy waits for it, instead of being reset.
    if position.offset < data.log_start_offset || (is_ahead && !partition.is_linked()) {
        return Err(ErrorCode::OffsetOutOfRange);
    }
    // Only now: a client resets its offset only if the leader refuses it.
    if let Some(replica) = position.nearby {
        data.preferred_read_replica = replica;
        return Ok(None);
    }
    let end = match isolation {
        Isolation::ReadUncommitted => data.high_watermark,
        Isolation::ReadCommitted => data.last_stable_offset,
    };
    Ok(Some((log, end)))
}

/// The offset at which the client's log diverges from ours (KIP-595).
fn diverging(
    log: &LogView<'_>,
    leader_epoch: Option<i32>,
    position: &Position,
) -> Option<EpochEndOffset> {
    if position.last_fetched_epoch < 0 {
        return None;
    }
    let (epoch, end_offset) = match log.epoch_end_offset(position.last_fetched_epoch) {
        // The current epoch has no records yet.
        (-1, _) if leader_epoch == Some(position.last_fetched_epoch) => {
            (position.last_fetched_epoch, log.log_end_offset())
        }
        found => found,
    };
    if epoch < 0 {
        // The epoch is older than the log start: no divergence is possible.
        return None;
    }
    let parted = epoch < position.last_fetched_epoch || end_offset < position.offset;
    parted.then_some(EpochEndOffset { epoch, end_offset })
}

/// A response without records: an empty set as in Kafka, never null.
pub(super) fn without_records(partition_index: i32, error: ErrorCode) -> PartitionData {
    PartitionData {
        partition_index,
        error_code: error.code(),
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        records: Some(Records::default()),
        ..PartitionData::default()
    }
}
