//! Finding a record of a batch by its time.

use super::{BatchError, BatchHeader, HEADER_LEN, RecordBatch, RecordReader};
use crate::compression::{Codec, lz4};
use crate::panics::contain;

/// How far a record's timestamp can be ahead of its append with the default of
/// `message.timestamp.after.max.ms`.
pub const CLOCK_LEAD_MAX_MS: i64 = 3_600_000;

/// The most bytes that are decompressed to find the largest timestamp of a stored batch.
const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;

impl BatchHeader {
    /// Whether the producer did not set the largest timestamp, as Sarama did not before 2025.
    #[must_use]
    pub fn lacks_max_timestamp(&self) -> bool {
        self.max_timestamp < 0 && self.records_count > 0
    }

    /// Timestamp and offset that stand for all records at or above `from`, when they are not read
    /// individually: the offset is never too late.
    #[must_use]
    pub fn as_a_whole(&self, from: i64) -> (i64, i64) {
        (self.max_timestamp, self.base_offset.max(from))
    }
}

impl RecordBatch {
    /// Timestamp and offset of the first record at or above `from` whose timestamp is at least
    /// `timestamp`. A batch whose records cannot be decompressed, or not into `max_bytes`, counts as a
    /// whole. Of a malformed one those records count that come before.
    #[must_use]
    pub fn first_since(&self, timestamp: i64, from: i64, max_bytes: usize) -> Option<(i64, i64)> {
        match self.find_since(timestamp, from, max_bytes) {
            Ok(found) => found,
            Err(BatchError::Compression(_)) => Some(self.header().as_a_whole(from)),
            Err(_) => None,
        }
    }

    /// The largest timestamp of its records. They are read only if the header
    /// [lacks it](BatchHeader::lacks_max_timestamp), and only as far as they can be.
    #[must_use]
    pub fn max_timestamp(&self) -> i64 {
        let header = self.header();
        if !header.lacks_max_timestamp() {
            return header.max_timestamp;
        }
        let Ok(mut reader) = self.reader(DECOMPRESSED_BYTES_MAX) else {
            return header.base_timestamp;
        };
        let mut max = None;
        while let Ok(Some(record)) = reader.next_record() {
            max = max.max(Some(record.timestamp));
            if reader.fields(|_| ()).is_err() {
                break;
            }
        }
        max.unwrap_or(header.base_timestamp)
    }

    /// The smallest timestamp of its records; `i64::MAX` if it has none.
    ///
    /// # Errors
    /// If the records are malformed, or do not decompress into `max_bytes`.
    pub fn min_timestamp(&self, max_bytes: usize) -> Result<i64, BatchError> {
        if let Some(min) = self.packed_min_timestamp() {
            return Ok(min);
        }
        if matches!(self.header().attributes.codec(), Ok(Codec::Lz4))
            && let Some(frame) = lz4::Frame::parse(&self.bytes()[HEADER_LEN..])
            && let Some(Some(min)) =
                contain(|| frame.with_content(|records| smallest(self.reader_of(records.into()))))
        {
            return min;
        }
        smallest(self.reader(max_bytes)?)
    }

    fn find_since(
        &self,
        timestamp: i64,
        from: i64,
        max_bytes: usize,
    ) -> Result<Option<(i64, i64)>, BatchError> {
        let mut reader = self.reader(max_bytes)?;
        while let Some(record) = reader.next_record()? {
            reader.fields(|_| ())?;
            if record.timestamp >= timestamp && record.offset >= from {
                return Ok(Some((record.timestamp, record.offset)));
            }
        }
        Ok(None)
    }
}

/// Reads only the start of each record.
fn smallest(mut reader: RecordReader<'_>) -> Result<i64, BatchError> {
    let mut min = i64::MAX;
    while let Some(record) = reader.next_record()? {
        min = min.min(record.timestamp);
    }
    Ok(min)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::compression::Codec;
    use crate::record_batch::{HEADER_LEN, RecordBatchBuilder, patch_base_offset};

    fn batch(codec: Codec) -> Vec<u8> {
        let mut builder = RecordBatchBuilder::new(codec);
        for timestamp in [10, 30, 20, 40] {
            let value = [7; 100];
            builder.append(timestamp, None, Some(&value), &[]).unwrap();
        }
        let mut bytes = builder.build().unwrap().to_vec();
        patch_base_offset(&mut bytes, 1000);
        bytes
    }

    #[test]
    fn the_first_late_enough_record_counts_and_what_cannot_be_read_as_a_whole() {
        for codec in Codec::ALL {
            let bytes = batch(codec);
            let whole = RecordBatch::parse(&Bytes::from(bytes.clone())).unwrap();
            assert_eq!(whole.first_since(15, 0, 4096), Some((30, 1001)));
            assert_eq!(whole.first_since(15, 1002, 4096), Some((20, 1002)));
            assert_eq!(whole.first_since(41, 0, 4096), None);
            if codec == Codec::None {
                continue;
            }
            assert_eq!(whole.first_since(15, 0, 50), Some((40, 1000)));
            assert_eq!(whole.first_since(15, 1002, 50), Some((40, 1002)));
            let mut damaged = bytes;
            damaged[HEADER_LEN..].fill(0xee);
            let damaged = RecordBatch::parse(&Bytes::from(damaged)).unwrap();
            assert_eq!(damaged.first_since(15, 0, 4096), Some((40, 1000)));
        }
    }
}
