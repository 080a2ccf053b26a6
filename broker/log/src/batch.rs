//! Runs of record batches: what the log checks beyond a single batch.

use strandline_protocol::record_batch::{
    BatchHeader, ControlRecord, TransactionMarker, batch_headers,
};

use crate::format::run::Run;

/// The marker in a batch; `None` if it has none. Other control records do not concern producers.
pub(crate) fn marker_in(header: &BatchHeader, batch: &[u8]) -> Option<TransactionMarker> {
    let record = header.attributes.is_control().then(|| ControlRecord::of_batch(batch));
    match record.flatten()? {
        ControlRecord::EndTransaction(marker) => Some(marker),
        _ => None,
    }
}

/// Why the payload of a run cannot be served.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PayloadError {
    /// A batch does not parse, or its checksum does not match.
    #[error("the batch at offset `{0}` is damaged")]
    Batch(i64),
    /// A batch does not continue the offsets or epoch of its run.
    #[error("the batch after offset `{0}` is not contiguous with the log")]
    Order(i64),
}

/// Checks that a payload is exactly the batches `[base_offset, end_offset)` of one epoch, with
/// matching checksums.
pub(crate) fn verify_payload(
    bytes: &[u8],
    base_offset: i64,
    end_offset: i64,
    leader_epoch: i32,
) -> Result<(), PayloadError> {
    let (good, next) = intact_prefix(bytes, base_offset, leader_epoch);
    if good == bytes.len() && next == end_offset {
        return Ok(());
    }
    let rest = &bytes[good..];
    match BatchHeader::parse_whole(rest) {
        Some(b) if b.matches_crc(&rest[..b.total_len()]) => Err(PayloadError::Order(next)),
        _ => Err(PayloadError::Batch(next)),
    }
}

/// How many leading bytes are intact, consecutive batches, and the offset after them.
pub(crate) fn intact_prefix(bytes: &[u8], base_offset: i64, leader_epoch: i32) -> (usize, i64) {
    let (mut good, mut next) = (0, base_offset);
    for (at, batch) in batch_headers(bytes) {
        let end = at + batch.total_len();
        if batch.base_offset != next
            || batch.partition_leader_epoch != leader_epoch
            || !batch.matches_crc(&bytes[at..end])
        {
            break;
        }
        next = batch.end_offset();
        good = end;
    }
    (good, next)
}

/// The part of a run below a batch boundary.
pub(crate) fn cut_run(run: &Run, payload: &[u8], end_offset: i64) -> Run {
    let mut cut = Run { offset_count: 0, length: 0, max_timestamp: i64::MIN, ..*run };
    for (at, b) in batch_headers(payload) {
        if b.end_offset() > end_offset {
            break;
        }
        let delta = |offset: i64| u32::try_from(offset - run.base_offset).unwrap_or(u32::MAX);
        cut.offset_count = delta(b.end_offset());
        cut.length = u32::try_from(at + b.total_len()).unwrap_or(u32::MAX);
        if b.max_timestamp > cut.max_timestamp {
            cut.max_timestamp = b.max_timestamp;
            cut.max_timestamp_delta = delta(b.base_offset);
        }
    }
    cut
}

#[cfg(test)]
mod tests {
    use strandline_protocol::record_batch::{RecordBatch, RecordBatchBuilder};

    use super::*;

    #[test]
    fn a_payload_is_whole_batches_of_one_epoch_in_order() {
        let mut builder = RecordBatchBuilder::default();
        let _ = builder.append(1000, None, Some(b"value"), &[]).unwrap();
        let batch = RecordBatch::parse(&builder.build().unwrap()).unwrap();
        let mut bytes = batch.placed_at(77, 5).into_bytes().to_vec();
        assert!(verify_payload(&bytes, 77, 78, 5).is_ok());
        assert_eq!(verify_payload(&bytes, 76, 77, 5), Err(PayloadError::Order(76)));
        assert_eq!(verify_payload(&bytes, 77, 78, 6), Err(PayloadError::Order(77)));
        *bytes.last_mut().unwrap() ^= 1;
        assert_eq!(verify_payload(&bytes, 77, 78, 5), Err(PayloadError::Batch(77)));
    }
}
