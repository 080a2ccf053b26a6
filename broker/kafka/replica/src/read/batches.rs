//! The headers of the batches that were read.

use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::{BatchHeader, batch_headers};

/// Counts the records of whole batches by their headers.
pub fn count_records(records: &Records) -> u64 {
    headers(records).map(|header| u64::from(header.records_count.unsigned_abs())).sum()
}

pub(super) fn headers(records: &Records) -> impl Iterator<Item = BatchHeader> + '_ {
    records.slices().iter().flat_map(|slice| batch_headers(slice).map(|(_, header)| header))
}

pub(super) fn has_packed(records: &Records) -> bool {
    headers(records).any(|header| header.attributes.is_packed())
}

/// End offset of whole batches, `None` if there are none.
pub(super) fn end_offset(records: &Records) -> Option<i64> {
    headers(records).last().map(|last| last.end_offset())
}
