//! Packed batches: how brokers store and replicate the batches that producers did not compress.
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | 61 | the header of the original, with its own length and CRC, and the codec 7 |
//! | 61 | 4 | the length of the whole original |
//! | 65 | 8 | the smallest timestamp of the records, so that uploads need not unpack them |
//! | 73 | | the records, as one zstd frame |
//!
//! The mark is a codec and not a flag, because every release has refused that codec from producers,
//! while unused flags were stored as they came. All other fields of the header can be read and
//! patched as in any batch, and the original that is unpacked afterwards has the patched values.

use bytes::Bytes;

use super::header::{ATTRIBUTES_AT, BATCH_LENGTH_AT};
use super::patch::patch_crc;
use super::{
    Attributes, BatchError, BatchHeader, HEADER_LEN, LENGTH_PREFIX_LEN, RecordBatch, TimestampType,
    batch_headers,
};
use crate::codec::Records;
use crate::compression::{Codec, CompressionError, zstandard};

const ORIGINAL_LEN_AT: usize = HEADER_LEN;
const MIN_TIMESTAMP_AT: usize = ORIGINAL_LEN_AT + size_of::<u32>();

/// Bytes in front of the frame of a packed batch.
pub const PACKED_HEADER_LEN: usize = MIN_TIMESTAMP_AT + size_of::<i64>();

/// The largest batch that is packed. This bounds the memory and the time of every reader.
pub const PACKED_ORIGINAL_MAX: usize = 4 << 20;

/// Bytes of the batch with this header as consumers get it. `start` holds the start of the batch;
/// the result is `None` if it is packed and that is less than [`PACKED_HEADER_LEN`].
#[must_use]
pub fn original_len(header: &BatchHeader, start: &[u8]) -> Option<usize> {
    if !header.attributes.is_packed() || header.total_len() < PACKED_HEADER_LEN {
        return Some(header.total_len());
    }
    let field = start.get(ORIGINAL_LEN_AT..)?.first_chunk()?;
    // Callers reserve memory before the CRC is checked.
    Some((u32::from_be_bytes(*field) as usize).clamp(HEADER_LEN, PACKED_ORIGINAL_MAX))
}

/// Bytes of the whole batches in `batches` as consumers get them.
#[must_use]
pub fn original_bytes(batches: &[u8]) -> usize {
    let lengths = batch_headers(batches).map(|(at, header)| original_len(&header, &batches[at..]));
    lengths.flatten().sum()
}

impl Records {
    /// Bytes of the batches as consumers get them.
    #[must_use]
    pub fn original_len(&self) -> usize {
        self.slices().iter().map(|slice| original_bytes(slice)).sum()
    }
}

impl RecordBatch {
    /// Whether a broker has [packed](Self::pack) the batch.
    #[must_use]
    pub fn is_packed(&self) -> bool {
        self.header().attributes.is_packed()
    }

    /// Bytes of the batch as consumers get it.
    #[must_use]
    pub fn original_len(&self) -> usize {
        original_len(self.header(), self.bytes()).unwrap_or_else(|| self.bytes().len())
    }

    /// The packed form of an uncompressed batch of records, if that has at most `len_max` bytes. It
    /// was unpacked and compared with the original, because every copy will be made from it.
    #[must_use]
    pub fn pack(&self, len_max: usize) -> Option<Self> {
        let (original, attributes) = (self.bytes(), self.header().attributes);
        let is_plain = matches!(attributes.codec(), Ok(Codec::None)) && !attributes.is_control();
        if !is_plain || original.len() > PACKED_ORIGINAL_MAX {
            return None;
        }
        let records = &original[HEADER_LEN..];
        let mut room = vec![0; len_max.min(original.len()).checked_sub(PACKED_HEADER_LEN)?];
        let frame_len = zstandard::compress_into(records, &mut room).ok()?;
        let min_timestamp = self.min_timestamp(PACKED_ORIGINAL_MAX).ok()?;
        // The result stays in caches, so it gets no spare capacity.
        let mut packed = Vec::with_capacity(PACKED_HEADER_LEN + frame_len);
        packed.extend_from_slice(&original[..HEADER_LEN]);
        packed.extend_from_slice(&u32::try_from(original.len()).ok()?.to_be_bytes());
        packed.extend_from_slice(&min_timestamp.to_be_bytes());
        packed.extend_from_slice(&room[..frame_len]);
        let packed = seal(packed, attributes.with_packed()).ok()?;
        (packed.unpack_after(&[]).ok()? == records).then_some(packed)
    }

    /// The batch as consumers get it: the original of a packed one, and otherwise itself.
    ///
    /// # Errors
    /// [`BatchError::WrongCrc`] and [`BatchError::Compression`] for a damaged packed batch.
    pub fn unpack(&self) -> Result<Self, BatchError> {
        if !self.is_packed() {
            return Ok(self.clone());
        }
        let original = self.unpack_after(&self.bytes()[..HEADER_LEN])?;
        seal(original, self.header().attributes.with_codec(Codec::None))
    }

    /// A packed batch as an ordinary zstd batch with the same frame, and any other batch as it is.
    ///
    /// # Errors
    /// [`BatchError::WrongCrc`] for a damaged packed batch.
    pub fn packed_as_zstd(&self) -> Result<Self, BatchError> {
        if !self.is_packed() {
            return Ok(self.clone());
        }
        // As in `unpack_after`, the new CRC must not hide damage.
        self.verify_crc()?;
        let frame = self.bytes().get(PACKED_HEADER_LEN..).unwrap_or_default();
        let batch = [&self.bytes()[..HEADER_LEN], frame].concat();
        seal(batch, self.header().attributes.with_codec(Codec::Zstd))
    }

    /// `front`, followed by the records of this packed batch.
    pub(super) fn unpack_after(&self, front: &[u8]) -> Result<Vec<u8>, BatchError> {
        // The original gets a new CRC, which would otherwise hide the damage from its consumer.
        self.verify_crc()?;
        let len = front.len() + self.original_len() - HEADER_LEN;
        let mut out = Vec::with_capacity(len);
        out.extend_from_slice(front);
        let frame = self.bytes().get(PACKED_HEADER_LEN..).unwrap_or_default();
        zstandard::decompress_into(frame, &mut out)?;
        if frame.is_empty() || out.len() != len {
            let reason = "the records of a packed batch have another length than it states".into();
            return Err(CompressionError::Corrupt { codec: Codec::Zstd, reason }.into());
        }
        Ok(out)
    }

    pub(super) fn packed_min_timestamp(&self) -> Option<i64> {
        let field = self.bytes().get(MIN_TIMESTAMP_AT..).filter(|_| self.is_packed())?;
        Some(match self.header().attributes.timestamp_type() {
            TimestampType::CreateTime => i64::from_be_bytes(*field.first_chunk()?),
            TimestampType::LogAppendTime => self.header().max_timestamp,
        })
    }
}

/// Sets the attributes, the length and the CRC of a batch whose records were replaced.
fn seal(mut batch: Vec<u8>, attributes: Attributes) -> Result<RecordBatch, BatchError> {
    let length = i32::try_from(batch.len() - LENGTH_PREFIX_LEN)
        .map_err(|_| BatchError::TooLong(batch.len()))?;
    batch[BATCH_LENGTH_AT..LENGTH_PREFIX_LEN].copy_from_slice(&length.to_be_bytes());
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2].copy_from_slice(&attributes.0.to_be_bytes());
    patch_crc(&mut batch);
    RecordBatch::parse(&Bytes::from(batch))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::record_batch::{RecordBatchBuilder, patch_committed, patch_log_append_time};

    fn batch(codec: Codec, records: &[(i64, Vec<u8>)]) -> RecordBatch {
        let mut builder = RecordBatchBuilder::new(codec).producer(7, 1, 3).transactional();
        for (timestamp, value) in records {
            builder.append(*timestamp, Some(b"key"), Some(&value.repeat(40)), &[]).unwrap();
        }
        RecordBatch::parse(&builder.build().unwrap()).unwrap()
    }

    fn events() -> RecordBatch {
        batch(Codec::None, &[(30, b"one event".to_vec()), (10, b"another event".to_vec())])
    }

    fn patched(batch: &RecordBatch, patch: impl Fn(&mut [u8])) -> RecordBatch {
        let mut bytes = batch.bytes().to_vec();
        patch(&mut bytes);
        RecordBatch::parse(&bytes.into()).unwrap()
    }

    proptest! {
        #[test]
        fn a_packed_batch_reads_like_its_original_after_every_patch(
            records in prop::collection::vec(
                (0..1000_i64, prop::collection::vec(any::<u8>(), 8..40)), 1..20),
            flags in any::<u8>(),
        ) {
            let original = patched(&batch(Codec::None, &records), |bytes| {
                bytes[ATTRIBUTES_AT] = flags;
                patch_crc(bytes);
            });
            let packed = original.pack(usize::MAX).unwrap();
            prop_assert!(packed.is_packed() && packed.bytes().len() < original.bytes().len());
            let patches: [fn(&mut [u8]); 3] =
                [|_| (), |it| patch_log_append_time(it, 5000), |it| patch_committed(it, false)];
            for patch in patches {
                let original = patched(&original, patch).placed_at(100, 2);
                let packed = patched(&packed, patch).placed_at(100, 2);
                prop_assert_eq!(&packed.unpack().unwrap(), &original);
                prop_assert_eq!(packed.original_len(), original.bytes().len());
                prop_assert_eq!(packed.min_timestamp(0).unwrap(), original.min_timestamp(0).unwrap());
                prop_assert_eq!(packed.first_since(500, 101, 0), original.first_since(500, 101, 0));
                let decoded = packed.records(usize::MAX).unwrap();
                prop_assert_eq!(decoded.bytes(), &original.bytes()[HEADER_LEN..]);
                let zstd = packed.packed_as_zstd().unwrap();
                zstd.verify_crc().unwrap();
                let attributes = original.header().attributes.with_codec(Codec::Zstd);
                prop_assert_eq!(zstd.header().attributes, attributes);
                let records = zstd.records(usize::MAX).unwrap();
                prop_assert_eq!(records.bytes(), decoded.bytes());
            }
        }
    }

    #[test]
    fn only_uncompressed_batches_that_shrink_enough_are_packed() {
        let packed = events().pack(usize::MAX).unwrap();
        assert_eq!(events().pack(packed.bytes().len() - 1), None);
        assert_eq!(events().pack(0), None);
        assert_eq!(packed.pack(usize::MAX), None);
        assert_eq!(batch(Codec::Lz4, &[(1, vec![0; 100])]).pack(usize::MAX), None);
        let large = batch(Codec::None, &[(1, vec![0; PACKED_ORIGINAL_MAX / 40])]);
        assert_eq!(large.pack(usize::MAX), None);
    }

    #[test]
    fn a_producer_cannot_send_the_mark() {
        assert!(events().header().validate_for_produce().is_ok());
        assert!(events().pack(usize::MAX).unwrap().header().validate_for_produce().is_err());
    }

    #[test]
    fn damage_never_gets_a_valid_checksum() {
        let packed = events().pack(usize::MAX).unwrap();
        for at in ATTRIBUTES_AT..packed.bytes().len() {
            let mut bytes = packed.bytes().to_vec();
            bytes[at] ^= 0x04;
            let bytes = bytes.into();
            for serve in [RecordBatch::unpack, RecordBatch::packed_as_zstd] {
                let served = RecordBatch::parse(&bytes).and_then(|it| serve(&it));
                assert!(served.and_then(|it| it.verify_crc()).is_err(), "byte {at}");
            }
        }
    }

    #[test]
    fn a_wrong_length_is_refused_whatever_the_checksum() {
        let packed = events().pack(usize::MAX).unwrap();
        let right = u32::try_from(packed.original_len()).unwrap();
        for len in [0, right - 1, right + 1, u32::MAX] {
            let wrong = patched(&packed, |bytes| {
                bytes[ORIGINAL_LEN_AT..MIN_TIMESTAMP_AT].copy_from_slice(&len.to_be_bytes());
                patch_crc(bytes);
            });
            assert!(wrong.unpack().is_err() && wrong.reader(usize::MAX).is_err(), "{len}");
        }
    }
}
