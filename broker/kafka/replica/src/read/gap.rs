//! Offsets without records, and the empty batches that cover them in the log. No I/O.
//!
//! Compaction, links, repairs and restores store empty batches. Some clients cannot read them: kafka-go
//! panics at two in a row, and KafkaJS does not advance past a response without records. Consumers
//! therefore get one only if no records follow (ADR 0030).

use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::record_batch::{
    BatchHeader, HEADER_LEN, NO_TIMESTAMP, RecordBatchBuilder, batch_headers,
};

use super::batches::headers;

/// The most offsets that one batch covers.
const SPAN_MAX: i32 = i32::MAX - 1;

/// The offsets from that of a fetch on that are known to have no records.
#[derive(Debug, Clone, Copy)]
pub(super) struct Gap {
    start: i64,
    end: i64,
    /// The epoch of the last offset. The client reports it in its next fetch, to detect truncation.
    leader_epoch: i32,
    max_timestamp: i64,
}

impl Gap {
    pub(super) fn at(offset: i64) -> Self {
        Self { start: offset, end: offset, leader_epoch: -1, max_timestamp: NO_TIMESTAMP }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.start == self.end
    }

    /// The offset at which the search for records continues.
    pub(super) fn end(&self) -> i64 {
        self.end
    }

    /// The batches of `read` that have records, or `None` if all have. If none has, the gap grows by
    /// them.
    pub(super) fn strip(&mut self, read: &Records) -> Option<Records> {
        if headers(read).all(|batch| batch.records_count > 0) {
            return None;
        }
        let mut kept = Records::default();
        for slice in read.slices() {
            let mut start = 0;
            for (at, empty) in batch_headers(slice).filter(|(_, batch)| batch.records_count == 0) {
                if start < at {
                    kept.push(slice.slice(start..at));
                }
                start = at + empty.total_len();
            }
            if start < slice.len() {
                kept.push(slice.slice(start..));
            }
        }
        if kept.is_empty() {
            self.extend(read);
        }
        Some(kept.detached(read.len()))
    }

    /// Adds batches that continue the gap.
    pub(super) fn extend(&mut self, batches: &Records) {
        for batch in headers(batches) {
            (self.end, self.leader_epoch) = (batch.end_offset(), batch.partition_leader_epoch);
            self.max_timestamp = self.max_timestamp.max(batch.max_timestamp);
        }
    }

    /// One empty batch that ends where the gap ends, or nothing if the gap is empty.
    pub(super) fn to_batch(self) -> Records {
        let span = i32::try_from(self.end - self.start).unwrap_or(SPAN_MAX).min(SPAN_MAX);
        let batch = RecordBatchBuilder::default()
            .base_offset(self.end - i64::from(span))
            .leader_epoch(self.leader_epoch)
            .max_timestamp(self.max_timestamp)
            .covering(span - 1);
        batch.build().map(Records::from).unwrap_or_default()
    }
}

/// Whether `read` is one compacted batch whose records may all be below `offset`.
pub(super) fn may_end_in_gap(read: &Records, offset: i64) -> bool {
    let is_sparse = |first: BatchHeader| {
        first.total_len() == read.len()
            && i64::from(first.records_count) <= offset - first.base_offset
    };
    headers(read).next().is_some_and(is_sparse)
}

/// Whether there is more than the one empty batch of a gap.
pub(super) fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|records| records.len() > HEADER_LEN)
}

/// Whether a response has the batch of a gap, and nothing else that the client should get at once.
pub fn has_only_gaps(response: &[PartitionData]) -> bool {
    let is_idle = |data: &PartitionData| {
        !has_records(data)
            && data.error_code == 0
            && data.diverging_epoch.epoch < 0
            && data.preferred_read_replica < 0
    };
    let mut records = response.iter().filter_map(|data| data.records.as_ref());
    response.iter().all(is_idle) && records.any(|records| !records.is_empty())
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use bytes::Bytes;
    use strandline_protocol::ErrorCode;

    use super::super::range::without_records;
    use super::*;

    /// A batch that has records at its first `count` offsets.
    fn batch(offsets: Range<i64>, count: usize, leader_epoch: i32) -> Bytes {
        let mut batch = RecordBatchBuilder::default().base_offset(offsets.start);
        for _ in 0..count {
            batch.append(5, None, Some(&[0; 100]), &[]).unwrap();
        }
        let last = i32::try_from(offsets.end - 1 - offsets.start).unwrap();
        batch.leader_epoch(leader_epoch).covering(last).build().unwrap()
    }

    fn shape(records: &Records) -> Vec<(Range<i64>, i32, i32)> {
        let of = |batch: BatchHeader| {
            let offsets = batch.base_offset..batch.end_offset();
            (offsets, batch.records_count, batch.partition_leader_epoch)
        };
        assert!(records.batches().all(|batch| batch.unwrap().verify_crc().is_ok()));
        headers(records).map(of).collect()
    }

    #[test]
    fn empty_batches_are_left_out_without_a_copy() {
        let first = [batch(0..2, 0, 1), batch(2..4, 2, 1), batch(4..5, 1, 1), batch(5..6, 0, 1)];
        let second = [batch(6..7, 0, 2), batch(7..9, 1, 2), batch(9..10, 0, 2)];
        let read = Records::from(vec![Bytes::from(first.concat()), second.concat().into()]);
        let mut gap = Gap::at(1);
        let kept = gap.strip(&read).unwrap();
        assert_eq!(shape(&kept), [(2..4, 2, 1), (4..5, 1, 1), (7..9, 1, 2)]);
        for (kept, read) in kept.slices().iter().zip(read.slices()) {
            assert_eq!(kept.as_ptr(), read[HEADER_LEN..].as_ptr());
        }
        assert!(gap.strip(&kept).is_none() && gap.is_empty() && gap.to_batch().is_empty());
    }

    #[test]
    fn one_batch_covers_a_gap_with_its_last_epoch() {
        let marker = RecordBatchBuilder::default().base_offset(9).leader_epoch(4).covering(0);
        let marker = marker.producer(7, 0, -1).transactional().control().build().unwrap();
        let mut gap = Gap::at(3);
        for read in [vec![batch(0..5, 0, 1), batch(5..9, 0, 2)], vec![marker]] {
            assert!(gap.strip(&read.into()).unwrap().is_empty());
        }
        let sent = gap.to_batch();
        assert_eq!(shape(&sent), [(3..10, 0, 4)]);
        let header = headers(&sent).next().unwrap();
        assert!(!header.has_producer() && !header.attributes.is_control());
    }

    #[test]
    fn a_gap_that_exceeds_one_batch_keeps_its_end() {
        let (mut gap, end) = (Gap::at(0), 1 << 40);
        gap.extend(&batch(end - 1..end, 0, 1).into());
        assert_eq!(shape(&gap.to_batch()), [(end - i64::from(SPAN_MAX)..end, 0, 1)]);
    }

    #[test]
    fn only_a_single_sparse_batch_may_end_in_a_gap() {
        let (dense, sparse) = (batch(10..13, 3, 1), batch(10..20, 2, 1));
        assert!(!may_end_in_gap(&dense.into(), 12));
        let alone = Records::from(sparse.clone());
        assert_eq!([10, 11, 12].map(|offset| may_end_in_gap(&alone, offset)), [false, false, true]);
        assert!(!may_end_in_gap(&vec![sparse, batch(20..21, 1, 1)].into(), 12));
    }

    #[test]
    fn records_errors_and_redirects_do_not_wait_for_a_gap() {
        let idle = || without_records(0, ErrorCode::None);
        let with = |count| PartitionData { records: Some(batch(0..5, count, 1).into()), ..idle() };
        assert!(has_only_gaps(&[idle(), with(0)]) && !has_only_gaps(&[idle()]));
        let mut diverged = idle();
        diverged.diverging_epoch.epoch = 0;
        let redirected = PartitionData { preferred_read_replica: 2, ..idle() };
        let failed = without_records(0, ErrorCode::OffsetOutOfRange);
        for other in [with(1), diverged, redirected, failed] {
            assert!(!has_only_gaps(&[with(0), other]));
        }
    }
}
