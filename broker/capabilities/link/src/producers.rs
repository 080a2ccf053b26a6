//! Maps the producer ids of the source to ids that no producer of this cluster has. Otherwise two
//! producers could be mistaken for one, and their records for duplicates.

use bytes::{Bytes, BytesMut};
use strandline_log::{LINKED_PRODUCER_IDS, TransactionEnd};
use strandline_protocol::record_batch::{BatchError, RecordBatch, patch_producer_id};
use strandline_replica::{DelayedProduce, Partition};

/// The batch as it is stored here.
pub(crate) fn with_own_producer(batch: RecordBatch) -> Result<Bytes, BatchError> {
    let header = *batch.header();
    if !header.has_producer() {
        return Ok(batch.into_bytes());
    }
    let id = header
        .producer_id
        .checked_add(LINKED_PRODUCER_IDS)
        .ok_or(BatchError::InvalidHeader("the producer id has passed through too many links"))?;
    let mut bytes = BytesMut::from(batch.into_bytes());
    patch_producer_id(&mut bytes, id);
    Ok(bytes.freeze())
}

/// Aborts the transactions that producers of the source left open in a topic that was made
/// writable. No coordinator of this cluster knows them.
pub(crate) fn abort_transactions(partition: &Partition) {
    let is_opened = partition.topic().config().link.as_deref() == Some("");
    if !is_opened || partition.leader_epoch().is_none() {
        return;
    }
    if partition.last_stable_offset() >= partition.high_watermark() {
        return;
    }
    let tp = partition.topic_partition();
    for producer in partition.log().producers() {
        if producer.transaction_first_offset.is_none() || producer.producer_id < LINKED_PRODUCER_IDS
        {
            continue;
        }
        let end = TransactionEnd {
            producer_id: producer.producer_id,
            producer_epoch: producer.epoch,
            committed: false,
            coordinator_epoch: producer.coordinator_epoch.max(0),
            decision_index: None,
        };
        match partition.end_transaction(&end, (&DelayedProduce::new(1), 0)) {
            Ok(()) => tracing::info!(%tp, "aborted a transaction of the source"),
            Err(error) => {
                tracing::warn!(%tp, error = error.name(), "cannot abort a transaction of the source");
            }
        }
    }
}
