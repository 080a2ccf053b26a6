//! Empty batches, which cover offsets whose records were all removed or cannot be read.

use std::ops::Range;

use bytes::Bytes;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{BatchError, RecordBatchBuilder};

/// The most offsets that one batch covers.
const SPAN_MAX: i64 = i32::MAX as i64 - 1;

/// Covers a range. `epochs` are leader epochs with their start offsets, ascending; the first one may begin before. Offsets
/// below `max_timestamp` age as the records did that were there.
///
/// # Errors
/// If a batch cannot be made.
pub fn empty_batches(
    offsets: Range<i64>,
    epochs: &[(i32, i64)],
    max_timestamp: i64,
) -> Result<Vec<Bytes>, BatchError> {
    let mut batches = Vec::new();
    let mut next = offsets.start;
    while next < offsets.end {
        let behind = epochs.partition_point(|(_, start)| *start <= next);
        let epoch = epochs[..behind].last().map_or(0, |(epoch, _)| *epoch);
        let border = epochs.get(behind).map_or(i64::MAX, |(_, start)| *start);
        let end = offsets.end.min(border).min(next + SPAN_MAX);
        let last = i32::try_from(end - 1 - next).unwrap_or(i32::MAX - 1);
        let builder = RecordBatchBuilder::new(Codec::None)
            .base_offset(next)
            .leader_epoch(epoch)
            .max_timestamp(max_timestamp);
        batches.push(builder.covering(last).build()?);
        next = end;
    }
    Ok(batches)
}

#[cfg(test)]
mod tests {
    use strandline_protocol::record_batch::RecordBatch;

    use super::*;

    #[test]
    fn a_range_is_covered_without_records() {
        let batches = empty_batches(5..20, &[(1, 0), (3, 12)], 77).unwrap();
        let found = batches.iter().map(|batch| {
            let batch = RecordBatch::parse(batch).unwrap();
            batch.verify_crc().unwrap();
            let header = *batch.header();
            assert_eq!((header.records_count, header.max_timestamp), (0, 77));
            (header.partition_leader_epoch, header.base_offset, header.end_offset())
        });
        assert_eq!(found.collect::<Vec<_>>(), [(1, 5, 12), (3, 12, 20)]);
    }
}
