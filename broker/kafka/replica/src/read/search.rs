//! Searches for the records after a gap, with a bounded amount of work for each response.

use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::{BatchError, RecordBatch};
use strandline_tiering::Wanted;

use super::gap::{Gap, may_end_in_gap};
use super::{Readable, Reader};

/// Bytes that are skipped or decoded for one response.
const BYTES_MAX: usize = 16 << 20;

/// Each step counts as this many more bytes, because it may be a request to the object store.
const STEP_BYTES: usize = 16 << 10;

/// The work that is left for one response.
pub(super) struct Search<'a> {
    reader: Reader<'a>,
    bytes_left: usize,
}

impl<'a> Search<'a> {
    pub(super) fn new(reader: Reader<'a>) -> Self {
        Self { reader, bytes_left: BYTES_MAX }
    }

    /// Whether `read` is one batch that has no records from `offset` on. KafkaJS and Sarama ask for the
    /// offset after their last record, and would pass the rest of such a batch at one offset per fetch.
    pub(super) async fn is_consumed(&mut self, read: &Records, offset: i64) -> bool {
        if self.bytes_left == 0 || !may_end_in_gap(read, offset) {
            return false;
        }
        let (Some(Ok(batch)), limit) = (read.batches().next(), self.bytes_left) else {
            return false;
        };
        let decoded = self.reader.blocking.run(move || decode_up_to(&batch, offset, limit)).await;
        // A batch that cannot be decoded is sent as it is.
        let (is_consumed, bytes) = decoded.and_then(Result::ok).unwrap_or((false, limit));
        self.pay(bytes);
        is_consumed
    }

    /// Reads from the end of `gap` until batches with records come, and extends it by the empty ones
    /// before them. Also returns whether the records are from the object store. `gap` is valid if this
    /// is cancelled.
    pub(super) async fn after(
        &mut self,
        gap: &mut Gap,
        partition: &dyn Readable,
        wanted: Wanted,
    ) -> Result<Option<(Records, bool)>, ErrorCode> {
        while gap.end() < wanted.limit_offset && self.bytes_left > 0 {
            self.pay(0);
            let step = Wanted { offset: gap.end(), ..wanted };
            let (read, is_stored) = self.reader.read_next(partition, step).await?;
            let bytes = read.len();
            if bytes == 0 {
                break;
            }
            let kept = gap.strip(&read).unwrap_or(read);
            if self.is_consumed(&kept, wanted.offset).await {
                gap.extend(&kept);
            } else if !kept.is_empty() {
                return Ok(Some((kept, is_stored)));
            }
            self.bytes_left = self.bytes_left.saturating_sub(bytes);
        }
        Ok(None)
    }

    /// Counts one step.
    fn pay(&mut self, bytes: usize) {
        self.bytes_left = self.bytes_left.saturating_sub(STEP_BYTES + bytes);
    }
}

/// Whether all records of a batch are below `offset`, and the bytes of those that are.
fn decode_up_to(
    batch: &RecordBatch,
    offset: i64,
    bytes_max: usize,
) -> Result<(bool, usize), BatchError> {
    let (mut reader, mut bytes) = (batch.reader(bytes_max)?, 0);
    while let Some(record) = reader.next_record()? {
        if record.offset >= offset {
            return Ok((false, bytes));
        }
        bytes += record.size;
    }
    Ok((true, bytes))
}
