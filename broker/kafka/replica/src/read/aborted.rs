//! The aborted transactions among fetched records, which consumers with `read_committed` skip.
//!
//! A client skips a producer's batches from the first offset of an entry until it meets that producer's
//! abort marker in the same response. So the entries have to match the batches of the response,
//! whichever copy of the log those and the indexes come from.

use std::ops::Range;
use std::sync::Arc;

use strandline_log::{AbortedTransaction, LINKED_PRODUCER_IDS, is_in_transaction};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::{self, PartitionData};
use strandline_protocol::record_batch::{BatchHeader, RecordBatch};

use super::batches::{end_offset, headers};
use super::{Readable, Reader};

/// What the indexes say about a range.
struct Listed {
    aborted: Vec<AbortedTransaction>,
    /// They may lack the transactions of the batches from this offset on.
    unsettled_from: i64,
}

impl Reader<'_> {
    /// Names the aborted transactions of the records in `data`, which were read from `offset` on.
    pub(super) async fn add_aborted(
        &self,
        partition: &dyn Readable,
        offset: i64,
        is_stored: bool,
        data: &mut PartitionData,
    ) -> Result<(), ErrorCode> {
        let Some(records) = &mut data.records else {
            return Ok(());
        };
        let Some(end) = end_offset(records) else {
            return Ok(());
        };
        let mut aborted = if headers(records).any(|batch| batch.attributes.is_transactional()) {
            Box::pin(self.find_aborted(partition, records, offset..end, is_stored)).await?
        } else {
            // Kafka names these too, but they hide nothing, so they are not worth a read.
            partition.log().view().aborted_transactions(offset, end).unwrap_or_default()
        };
        // One entry for each marker: librdkafka would apply a second one to the next transaction.
        aborted.sort_unstable_by_key(|aborted| (aborted.last_offset, aborted.first_offset));
        aborted.dedup_by_key(|aborted| aborted.last_offset);
        match_markers(&mut aborted, records, end);
        aborted.sort_unstable_by_key(|aborted| aborted.first_offset);
        let entries = aborted.iter().map(|aborted| fetch_response::AbortedTransaction {
            producer_id: aborted.producer_id,
            first_offset: aborted.first_offset,
        });
        data.aborted_transactions = Some(entries.collect());
        Ok(())
    }

    async fn find_aborted(
        &self,
        partition: &dyn Readable,
        records: &Records,
        offsets: Range<i64>,
        is_stored: bool,
    ) -> Result<Vec<AbortedTransaction>, ErrorCode> {
        let Listed { mut aborted, unsettled_from } =
            self.listed(partition, offsets, is_stored).await?;
        let is_doubtful = |batch: &BatchHeader| {
            // No index has the transactions that a link has copied from Apache Kafka.
            let is_linked = batch.producer_id >= LINKED_PRODUCER_IDS;
            let is_listed = || aborted.iter().any(|aborted| includes(aborted, batch));
            is_in_transaction(batch)
                && (is_linked || (batch.last_offset() >= unsettled_from && !is_listed()))
        };
        let doubtful: Vec<BatchHeader> = headers(records).filter(is_doubtful).collect();
        if !doubtful.is_empty() {
            aborted.extend(self.aborted_by_markers(partition, records, &doubtful).await?);
        }
        Ok(aborted)
    }

    /// Asks the local log, and then the object store if it has some of the range.
    async fn listed(
        &self,
        partition: &dyn Readable,
        Range { start, end }: Range<i64>,
        is_stored: bool,
    ) -> Result<Listed, ErrorCode> {
        let log = partition.log();
        let in_memory = log.view().aborted_transactions(start, end);
        let (mut aborted, needs_store) = if let Some(aborted) = in_memory {
            (aborted, is_stored)
        } else {
            let local = Arc::clone(log);
            let in_files = self.blocking.run(move || local.aborted_transactions(start, end)).await;
            let (aborted, searched_from) =
                in_files.and_then(Result::ok).ok_or(ErrorCode::KafkaStorageError)?;
            // The local start moves both ways: records are evicted, and copied back from the store.
            (aborted, is_stored || start < searched_from.max(log.local_log_start_offset()))
        };
        if !needs_store {
            return Ok(Listed { aborted, unsettled_from: i64::MAX });
        }
        let (tier, tp) = (self.tier.ok_or(ErrorCode::KafkaStorageError)?, log.topic_partition());
        let failed = |error| {
            tier.report(Some(tp), &error);
            ErrorCode::KafkaStorageError
        };
        aborted.extend(tier.aborted_transactions(tp, start, end).await.map_err(failed)?);
        let unsettled_from = tier.unsettled_from(tp, start..end).await.map_err(failed)?;
        Ok(Listed { aborted, unsettled_from })
    }
}

fn includes(aborted: &AbortedTransaction, batch: &BatchHeader) -> bool {
    aborted.producer_id == batch.producer_id
        && (aborted.first_offset..aborted.last_offset).contains(&batch.last_offset())
}

/// An entry whose marker should be among the records, but was compacted away or lost, would hide its
/// producer's later transactions. It is removed, or the records end at the marker's place if they still
/// have batches of that transaction. `aborted` is ordered by marker, and `records` end at `end`.
fn match_markers(aborted: &mut Vec<AbortedTransaction>, records: &mut Records, end: i64) {
    if aborted.is_empty() {
        return;
    }
    let markers = headers(records).filter(|batch| batch.attributes.is_control());
    let markers: Vec<i64> = markers.map(|marker| marker.base_offset).collect();
    let mut cut = end;
    aborted.retain(|aborted| {
        if aborted.last_offset >= cut || markers.binary_search(&aborted.last_offset).is_ok() {
            return true;
        }
        let is_needed =
            headers(records).any(|batch| is_in_transaction(&batch) && includes(aborted, &batch));
        if is_needed {
            cut = aborted.last_offset;
        }
        is_needed
    });
    if cut < end {
        let before =
            records.batches().flatten().take_while(|batch| batch.header().base_offset < cut);
        *records = before.map(RecordBatch::into_bytes).collect::<Vec<_>>().into();
    }
}
