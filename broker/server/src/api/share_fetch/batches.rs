//! The batches that were read for a share group.

use std::collections::HashSet;

use strandline_coordinator::share::{Acquired, ShareBatch};
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::AbortedTransaction;
use strandline_protocol::record_batch::{BatchHeader, ControlRecord, batch_headers};

/// All offsets from `offset` to the end of the records. Gaps, empty batches, markers and the batches of `aborted`
/// transactions are hidden; these are ordered by first offset.
pub(super) fn batches(
    offset: i64,
    records: &Records,
    aborted: &[AbortedTransaction],
) -> Vec<ShareBatch> {
    let mut next_offset = offset;
    let mut aborted = aborted.iter().peekable();
    let mut producers = HashSet::new();
    let mut batches = Vec::new();
    for slice in records.slices() {
        for (at, header) in batch_headers(slice) {
            while let Some(begun) = aborted.next_if(|a| a.first_offset <= header.last_offset()) {
                producers.insert(begun.producer_id);
            }
            let is_marker = header.attributes.is_control();
            // Compaction keeps the offsets.
            let is_empty = header.records_count == 0;
            let is_aborted =
                header.attributes.is_transactional() && producers.contains(&header.producer_id);
            if is_marker && is_abort(&slice[at..]) {
                producers.remove(&header.producer_id);
            }
            if next_offset < header.base_offset {
                batches.push(ShareBatch::hidden(next_offset..header.base_offset));
            }
            next_offset = header.last_offset() + 1;
            let is_hidden = is_marker || is_aborted || is_empty;
            let batch = if is_hidden { ShareBatch::hidden } else { ShareBatch::new };
            batches.push(batch(header.base_offset..next_offset));
        }
    }
    batches
}

fn is_abort(batch: &[u8]) -> bool {
    matches!(ControlRecord::of_batch(batch), Some(ControlRecord::EndTransaction(end)) if !end.committed)
}

/// The batches from the first to the last acquired record.
pub(super) fn cut(records: &Records, acquired: &[Acquired]) -> Records {
    let mut kept = Records::default();
    let (Some(first), Some(last)) = (acquired.first(), acquired.last()) else {
        return kept;
    };
    let is_kept = |header: &BatchHeader| {
        header.last_offset() >= first.first_offset && header.base_offset <= last.last_offset
    };
    for slice in records.slices() {
        let mut inside = batch_headers(slice).filter(|(_, header)| is_kept(header));
        if let Some((start, header)) = inside.next() {
            let (at, last) = inside.last().unwrap_or((start, header));
            kept.push(slice.slice(start..at + last.total_len()));
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use strandline_protocol::compression::Codec;
    use strandline_protocol::record_batch::{
        RecordBatchBuilder, TransactionMarker, patch_base_offset,
    };

    use super::*;

    fn batch(producer_id: i64, base_offset: i64) -> Bytes {
        let batch = RecordBatchBuilder::new(Codec::None).producer(producer_id, 0, 0);
        let mut batch = batch.transactional().base_offset(base_offset);
        for _ in 0..2 {
            batch.append(1, None, Some(b"v"), &[]).unwrap();
        }
        batch.build().unwrap()
    }

    fn marker(producer_id: i64, offset: i64, committed: bool) -> Bytes {
        let marker = TransactionMarker {
            committed,
            coordinator_epoch: 0,
            decision_index: 1,
            first_offset: -1,
        };
        let mut bytes = marker.to_batch(producer_id, 0, 1).unwrap().to_vec();
        patch_base_offset(&mut bytes, offset);
        bytes.into()
    }

    #[test]
    fn gaps_markers_and_aborted_records_are_hidden() {
        let mut records = Records::default();
        let written = [
            batch(7, 0),
            batch(8, 2),
            marker(7, 4, false),
            batch(7, 5),
            marker(8, 7, true),
            marker(7, 8, true),
            batch(7, 12),
        ];
        written.into_iter().for_each(|bytes| records.push(bytes));
        let aborted = [AbortedTransaction { producer_id: 7, first_offset: 0 }];
        let shown = |aborted: &[AbortedTransaction]| {
            let batches = batches(0, &records, aborted);
            let ends = batches.iter().map(|batch| batch.last_offset + 1);
            assert!(batches.iter().skip(1).map(|batch| batch.first_offset).eq(ends.take(7)));
            let shown = batches.iter().filter(|batch| !batch.is_hidden);
            shown.map(|batch| batch.first_offset).collect::<Vec<_>>()
        };
        assert_eq!(shown(&aborted), [2, 5, 12]);
        assert_eq!(shown(&[]), [0, 2, 5, 12]);
    }

    #[test]
    fn only_batches_of_acquired_records_are_sent() {
        let mut records = Records::default();
        let slice = [batch(7, 0), batch(7, 2), batch(7, 4)].concat();
        records.push(slice.into());
        records.push(batch(7, 6));
        let acquired =
            |first_offset, last_offset| Acquired { first_offset, last_offset, deliveries: 1 };
        let sent = |acquired: &[Acquired]| {
            let kept = cut(&records, acquired);
            let headers = kept.slices().iter().flat_map(|slice| batch_headers(slice));
            headers.map(|(_, header)| header.base_offset).collect::<Vec<_>>()
        };
        assert_eq!(sent(&[acquired(3, 4)]), [2, 4]);
        assert_eq!(sent(&[acquired(1, 1), acquired(6, 6)]), [0, 2, 4, 6]);
        assert!(sent(&[]).is_empty());
    }
}
