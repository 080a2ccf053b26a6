//! Writing batches.

use bytes::{BufMut, Bytes, BytesMut};

use super::header::MAGIC;
use super::patch::patch_crc;
use super::{
    Attributes, BatchError, HEADER_LEN, LENGTH_PREFIX_LEN, NO_PRODUCER_EPOCH, NO_PRODUCER_ID,
    NO_SEQUENCE, NO_TIMESTAMP, PACKED_ORIGINAL_MAX, RecordBatch, RecordReader, TimestampType,
};
use crate::codec::{
    signed_varint_len, signed_varlong_len, write_signed_varint, write_signed_varlong,
};
use crate::compression::{self, Codec, Compressor};

/// A header of a record to be written: key and value, `None` is null.
pub type RecordHeaderRef<'a> = (&'a [u8], Option<&'a [u8]>);

/// Records are compressed in pieces of this size, if there are more bytes of them.
const COMPRESSED_BYTES: usize = 1 << 20;

/// Collects records and makes one batch of them. Offsets are consecutive from the base offset, except
/// in batches that compaction writes.
pub struct RecordBatchBuilder {
    base_offset: i64,
    leader_epoch: i32,
    attributes: Attributes,
    codec: Codec,
    producer_id: i64,
    producer_epoch: i16,
    base_sequence: i32,
    base_timestamp: i64,
    max_timestamp: i64,
    count: i32,
    last_offset_delta: i32,
    records: BytesMut,
    /// What came before `records`, so that a large batch is held compressed.
    compressor: Option<Compressor>,
    /// Bytes of records that were compressed.
    compressed: usize,
    packs: bool,
}

impl std::fmt::Debug for RecordBatchBuilder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (count, len) = (self.count, self.len());
        f.debug_struct("RecordBatchBuilder")
            .field("base_offset", &self.base_offset)
            .field("count", &count)
            .field("len", &len)
            .finish_non_exhaustive()
    }
}

impl Default for RecordBatchBuilder {
    fn default() -> Self {
        Self::new(Codec::None)
    }
}

impl RecordBatchBuilder {
    /// An empty batch as a producer without idempotence starts it.
    #[must_use]
    pub fn new(codec: Codec) -> Self {
        Self {
            base_offset: 0,
            leader_epoch: -1,
            attributes: Attributes::default().with_codec(codec),
            codec,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: NO_PRODUCER_EPOCH,
            base_sequence: NO_SEQUENCE,
            base_timestamp: NO_TIMESTAMP,
            max_timestamp: NO_TIMESTAMP,
            count: 0,
            last_offset_delta: -1,
            records: BytesMut::new(),
            compressor: None,
            compressed: 0,
            packs: false,
        }
    }

    /// Sets the offset of the first record; producers leave it 0.
    #[must_use]
    pub fn base_offset(mut self, base_offset: i64) -> Self {
        self.base_offset = base_offset;
        self
    }

    /// Sets the leader epoch; producers leave it -1.
    #[must_use]
    pub fn leader_epoch(mut self, leader_epoch: i32) -> Self {
        self.leader_epoch = leader_epoch;
        self
    }

    /// Names the producer and the sequence number of the first record.
    #[must_use]
    pub fn producer(mut self, producer_id: i64, epoch: i16, base_sequence: i32) -> Self {
        self.producer_id = producer_id;
        self.producer_epoch = epoch;
        self.base_sequence = base_sequence;
        self
    }

    /// Makes the batch part of a transaction.
    #[must_use]
    pub fn transactional(mut self) -> Self {
        self.attributes = self.attributes.with_transactional();
        self
    }

    /// Makes it a batch of control records.
    #[must_use]
    pub fn control(mut self) -> Self {
        self.attributes = self.attributes.with_control();
        self
    }

    /// Says what the timestamps mean.
    #[must_use]
    pub fn timestamp_type(mut self, timestamp_type: TimestampType) -> Self {
        self.attributes = self.attributes.with_timestamp_type(timestamp_type);
        self
    }

    /// Sets the time from which compaction may drop the tombstones and markers in it (KIP-534), before
    /// the first record.
    #[must_use]
    pub fn delete_horizon(mut self, horizon_ms: i64) -> Self {
        self.attributes = self.attributes.with_delete_horizon();
        self.base_timestamp = horizon_ms;
        self
    }

    /// Makes the largest timestamp at least this one.
    #[must_use]
    pub fn max_timestamp(mut self, timestamp: i64) -> Self {
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self
    }

    /// Makes the batch end after this offset relative to its first: records at the end, or all,
    /// were dropped by compaction.
    #[must_use]
    pub fn covering(mut self, last_offset_delta: i32) -> Self {
        self.last_offset_delta = self.last_offset_delta.max(last_offset_delta);
        self
    }

    /// Makes the finished batch [packed](RecordBatch::pack), if it can be and then is smaller.
    /// One that is too large for that gets gzip, which every client reads, so that it stays small too.
    pub fn pack(&mut self) {
        self.packs = true;
    }

    /// Appends a record and returns its offset. The first record's timestamp is the one that the
    /// others are relative to.
    ///
    /// # Errors
    /// [`BatchError::TooLong`] when the record or the batch exceeds 2^31 - 1 bytes or records.
    pub fn append(
        &mut self,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[RecordHeaderRef<'_>],
    ) -> Result<i64, BatchError> {
        let next = self.last_offset_delta.saturating_add(1);
        self.append_at(next, timestamp, key, value, headers)
    }

    /// Appends a record at an offset relative to the first, above that of the record before it.
    ///
    /// # Errors
    /// As [`append`](Self::append).
    pub fn append_at(
        &mut self,
        offset_delta: i32,
        timestamp: i64,
        key: Option<&[u8]>,
        value: Option<&[u8]>,
        headers: &[RecordHeaderRef<'_>],
    ) -> Result<i64, BatchError> {
        let body_len = body_len(key, value, headers);
        self.begin(offset_delta, timestamp, body_len)?;
        let out = &mut self.records;
        put_nullable(out, key);
        put_nullable(out, value);
        write_signed_varint(out, length(headers.len()));
        for (key, value) in headers {
            put_nullable(out, Some(key));
            put_nullable(out, *value);
        }
        self.compress()?;
        Ok(self.base_offset + i64::from(offset_delta))
    }

    /// Appends a record of another batch, which was begun by its reader, as [`append_at`](Self::append_at) does. It is not
    /// held, whatever its size.
    ///
    /// # Errors
    /// As [`append`](Self::append), and those of the reader.
    pub fn append_from(
        &mut self,
        offset_delta: i32,
        timestamp: i64,
        record: &mut RecordReader<'_>,
    ) -> Result<(), BatchError> {
        self.begin(offset_delta, timestamp, record.left())?;
        let mut compressed = Ok(());
        record.body(|piece| {
            self.records.extend_from_slice(piece);
            if compressed.is_ok() {
                compressed = self.compress();
            }
        })?;
        compressed
    }

    /// Writes what comes before the key.
    fn begin(
        &mut self,
        offset_delta: i32,
        timestamp: i64,
        body_len: usize,
    ) -> Result<(), BatchError> {
        if self.count == 0 && !self.attributes.has_delete_horizon() {
            self.base_timestamp = timestamp;
        }
        let timestamp_delta = timestamp.wrapping_sub(self.base_timestamp);
        let len =
            1 + signed_varlong_len(timestamp_delta) + signed_varint_len(offset_delta) + body_len;
        // What was compressed already takes less.
        let held =
            HEADER_LEN + self.records.len() + self.compressor.as_ref().map_or(0, Compressor::len);
        let fits = held + 5 + len <= i32::MAX as usize && offset_delta < i32::MAX;
        if !fits {
            return Err(BatchError::TooLong(held + len));
        }
        let out = &mut self.records;
        out.reserve(5 + len.min(COMPRESSED_BYTES));
        write_signed_varint(out, length(len));
        out.put_i8(0);
        write_signed_varlong(out, timestamp_delta);
        write_signed_varint(out, offset_delta);
        self.max_timestamp = self.max_timestamp.max(timestamp);
        self.count += 1;
        self.last_offset_delta = offset_delta;
        Ok(())
    }

    /// Compresses the records so far if they are many.
    fn compress(&mut self) -> Result<(), BatchError> {
        if self.codec == Codec::None || self.records.len() < COMPRESSED_BYTES {
            return Ok(());
        }
        let compressor = match &mut self.compressor {
            Some(compressor) => compressor,
            none => none.insert(Compressor::new(self.codec)?),
        };
        compressor.write(&self.records)?;
        self.compressed += self.records.len();
        self.records.clear();
        Ok(())
    }

    /// Bytes of the batch so far, before compression.
    #[must_use]
    pub fn len(&self) -> usize {
        HEADER_LEN + self.compressed + self.records.len()
    }

    /// Whether there is no record yet.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Records so far.
    #[must_use]
    pub fn records_count(&self) -> i32 {
        self.count
    }

    /// The finished batch.
    ///
    /// # Errors
    /// [`BatchError::InvalidHeader`] for a batch that covers no offset, [`BatchError::Compression`],
    /// [`BatchError::TooLong`].
    pub fn build(mut self) -> Result<Bytes, BatchError> {
        if self.last_offset_delta < 0 {
            return Err(BatchError::InvalidHeader("a batch has at least one record"));
        }
        if self.count == 0 {
            self.codec = Codec::None;
            self.attributes = self.attributes.with_codec(Codec::None);
        }
        if self.packs && self.codec == Codec::None && self.len() > PACKED_ORIGINAL_MAX {
            self.codec = Codec::Gzip;
            self.attributes = self.attributes.with_codec(Codec::Gzip);
        }
        let compressed;
        let records = match (self.codec, self.compressor) {
            (Codec::None, _) => &self.records[..],
            (codec, None) => {
                compressed = compression::compress(codec, &self.records)?;
                &compressed
            }
            (_, Some(mut compressor)) => {
                compressor.write(&self.records)?;
                compressed = compressor.finish()?;
                &compressed
            }
        };
        let total = HEADER_LEN + records.len();
        let batch_length =
            i32::try_from(total - LENGTH_PREFIX_LEN).map_err(|_| BatchError::TooLong(total))?;
        let mut out = BytesMut::with_capacity(total);
        out.put_i64(self.base_offset);
        out.put_i32(batch_length);
        out.put_i32(self.leader_epoch);
        out.put_i8(MAGIC);
        out.put_u32(0);
        out.put_i16(self.attributes.0);
        out.put_i32(self.last_offset_delta);
        out.put_i64(self.base_timestamp);
        out.put_i64(self.max_timestamp);
        out.put_i64(self.producer_id);
        out.put_i16(self.producer_epoch);
        out.put_i32(self.base_sequence);
        out.put_i32(self.count);
        out.put_slice(records);
        patch_crc(&mut out);
        let out = out.freeze();
        let packed = if self.packs { RecordBatch::parse(&out)?.pack(total - 1) } else { None };
        Ok(packed.map_or(out, RecordBatch::into_bytes))
    }
}

fn length(len: usize) -> i32 {
    i32::try_from(len).expect("append refuses what does not fit a batch")
}

fn nullable_len(bytes: Option<&[u8]>) -> usize {
    // A length beyond i32 makes the sum exceed it too, and append refuses that.
    bytes.map_or(1, |b| signed_varint_len(i32::try_from(b.len()).unwrap_or(i32::MAX)) + b.len())
}

/// Bytes of key, value and headers.
fn body_len(key: Option<&[u8]>, value: Option<&[u8]>, headers: &[RecordHeaderRef<'_>]) -> usize {
    let headers_len: usize =
        headers.iter().map(|(key, value)| nullable_len(Some(key)) + nullable_len(*value)).sum();
    let count = i32::try_from(headers.len()).unwrap_or(i32::MAX);
    nullable_len(key) + nullable_len(value) + signed_varint_len(count) + headers_len
}

fn put_nullable(out: &mut BytesMut, bytes: Option<&[u8]>) {
    match bytes {
        None => write_signed_varint(out, -1),
        Some(bytes) => {
            write_signed_varint(out, length(bytes.len()));
            out.put_slice(bytes);
        }
    }
}
