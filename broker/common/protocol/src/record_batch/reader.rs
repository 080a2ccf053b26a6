//! Reading the records of a batch while they are decompressed.

use std::borrow::Cow;

use super::{BatchError, BatchHeader, HEADER_LEN, RecordBatch, TimestampType};
use crate::codec::{parse_signed_varint, parse_signed_varlong};
use crate::compression::{Codec, CompressionError, PIECE_BYTES, Pieces};
use crate::turn::Turn;

/// Processing a record takes about as long as copying this many bytes.
const RECORD_WORK: usize = 64;

/// The most bytes of a number.
const VARLONG_LEN_MAX: usize = 10;

/// What a record begins with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordHead {
    /// Absolute offset.
    pub offset: i64,
    /// Offset relative to the batch.
    pub offset_delta: i32,
    /// Milliseconds since 1970; the batch's max timestamp for log append time.
    pub timestamp: i64,
    /// Bytes of the record, without the length in front of it.
    pub size: usize,
}

/// Which fields of a record are not null.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordFields {
    /// It has a key.
    pub has_key: bool,
    /// It has a value: it is no tombstone.
    pub has_value: bool,
}

/// Reads one record after the other, field by field. Records are decompressed piece by piece, and none is held: whatever
/// their size, memory is taken for one piece, and for the window or block of the codec. A batch that is malformed or too
/// large ends where that shows. Uncompressed records are not copied, and those of a packed batch are one piece.
pub struct RecordReader<'a> {
    header: &'a BatchHeader,
    /// Where more comes from, if the records are compressed.
    pieces: Option<Pieces<'a>>,
    piece: Cow<'a, [u8]>,
    /// What was read of the piece.
    read: usize,
    /// Bytes of the current record that were not read.
    left: usize,
    /// Records that were begun.
    begun: usize,
    turn: Turn,
}

impl std::fmt::Debug for RecordReader<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RecordReader").field("begun", &self.begun).finish_non_exhaustive()
    }
}

impl RecordBatch {
    /// Reads the records, which may take `max_bytes` after decompression.
    ///
    /// # Errors
    /// [`BatchError::Compression`].
    pub fn reader(&self, max_bytes: usize) -> Result<RecordReader<'_>, BatchError> {
        let data = &self.bytes()[HEADER_LEN..];
        let (pieces, piece) = match self.header().attributes.original_codec()? {
            _ if self.is_packed() => (None, Cow::Owned(self.unpack_after(&[])?)),
            Codec::None => (None, Cow::Borrowed(data)),
            codec => (Some(Pieces::new(codec, data, max_bytes)?), Cow::Owned(Vec::new())),
        };
        Ok(RecordReader { pieces, ..self.reader_of(piece) })
    }

    /// Reads `records`, which are all of its records after decompression.
    pub(super) fn reader_of<'a>(&'a self, records: Cow<'a, [u8]>) -> RecordReader<'a> {
        let (header, turn) = (self.header(), Turn::default());
        RecordReader { header, pieces: None, piece: records, read: 0, left: 0, begun: 0, turn }
    }
}

impl RecordReader<'_> {
    /// Begins the next record; `None` at the end. What was not read of the one before is left out.
    ///
    /// # Errors
    /// [`BatchError::Compression`] when the records take more than `max_bytes` or do not
    /// decompress, [`BatchError::InvalidRecord`], and [`BatchError::InvalidHeader`] for bytes after
    /// the last record.
    #[inline]
    pub fn next_record(&mut self) -> Result<Option<RecordHead>, BatchError> {
        self.take(self.left, &mut |_| ())?;
        if self.begun >= usize::try_from(self.header.records_count).unwrap_or(0) {
            self.fill()?;
            let is_end = self.read == self.piece.len();
            let behind = BatchError::InvalidHeader("trailing bytes after the last record");
            return is_end.then_some(None).ok_or(behind);
        }
        self.begun += 1;
        self.turn.worked(RECORD_WORK);
        self.left = VARLONG_LEN_MAX;
        let size = self.varint()?;
        let size = usize::try_from(size).map_err(|_| self.invalid("negative length"))?;
        let behind = self.piece.len() - self.read;
        match &self.pieces {
            Some(pieces) if size > behind.saturating_add(pieces.left()) => {
                return Err(pieces.too_large().into());
            }
            None if size > behind => return Err(self.invalid("longer than its batch")),
            _ => {}
        }
        self.left = size;
        self.take(1, &mut |_| ())?;
        self.fill()?;
        let timestamp = parse_signed_varlong(&self.piece[self.read..]);
        let (timestamp, len) = timestamp.ok_or_else(|| self.invalid("invalid varint"))?;
        self.advance(len)?;
        let offset_delta = self.varint()?;
        if offset_delta < 0 {
            return Err(self.invalid("negative offset delta"));
        }
        let timestamp = match self.header.attributes.timestamp_type() {
            TimestampType::CreateTime => self.header.base_timestamp.wrapping_add(timestamp),
            TimestampType::LogAppendTime => self.header.max_timestamp,
        };
        let offset = self.header.base_offset.wrapping_add(i64::from(offset_delta));
        Ok(Some(RecordHead { offset, offset_delta, timestamp, size }))
    }

    /// Reads and checks the rest of the record: `key` gets the pieces of its key.
    ///
    /// # Errors
    /// As [`next_record`](Self::next_record).
    #[inline]
    pub fn fields(&mut self, mut key: impl FnMut(&[u8])) -> Result<RecordFields, BatchError> {
        let has_key = self.nullable(&mut key)?;
        let has_value = self.nullable(&mut |_| ())?;
        let headers = self.varint()?;
        if headers < 0 {
            return Err(self.invalid("negative header count"));
        }
        for _ in 0..headers {
            if !self.nullable(&mut |_| ())? {
                return Err(self.invalid("header key is null"));
            }
            self.nullable(&mut |_| ())?;
        }
        if self.left > 0 {
            return Err(self.invalid("longer than its fields"));
        }
        Ok(RecordFields { has_key, has_value })
    }

    /// Bytes of the record that were not read: after [`next_record`](Self::next_record) key, value and headers as they
    /// are written.
    #[must_use]
    pub fn left(&self) -> usize {
        self.left
    }

    /// Hands these bytes to `take`, unchecked.
    ///
    /// # Errors
    /// As [`next_record`](Self::next_record).
    pub fn body(&mut self, mut take: impl FnMut(&[u8])) -> Result<(), BatchError> {
        self.take(self.left, &mut take)
    }

    fn invalid(&self, reason: &'static str) -> BatchError {
        BatchError::InvalidRecord { index: self.begun.saturating_sub(1), reason }
    }

    /// Makes sure that a number is whole in the piece, if there is so much.
    #[inline]
    fn fill(&mut self) -> Result<(), CompressionError> {
        if self.piece.len() - self.read >= VARLONG_LEN_MAX { Ok(()) } else { self.decompress() }
    }

    #[cold]
    fn decompress(&mut self) -> Result<(), CompressionError> {
        let Some(pieces) = &mut self.pieces else {
            return Ok(());
        };
        while self.piece.len() - self.read < VARLONG_LEN_MAX {
            let piece = self.piece.to_mut();
            piece.drain(..self.read);
            self.read = 0;
            let held = piece.len();
            // Without optimization, `resize` would write these bytes one at a time.
            piece.extend_from_slice(&[0; PIECE_BYTES]);
            let read = pieces.read(&mut piece[held..])?;
            piece.truncate(held + read);
            if read == 0 {
                break;
            }
        }
        Ok(())
    }

    #[inline]
    fn advance(&mut self, len: usize) -> Result<(), BatchError> {
        self.left = self.left.checked_sub(len).ok_or_else(|| self.invalid("truncated"))?;
        self.read += len;
        Ok(())
    }

    #[inline]
    fn varint(&mut self) -> Result<i32, BatchError> {
        self.fill()?;
        let number = parse_signed_varint(&self.piece[self.read..]);
        let (number, len) = number.ok_or_else(|| self.invalid("invalid varint"))?;
        self.advance(len)?;
        Ok(number)
    }

    /// Reads length-prefixed bytes. Returns false if they are null.
    #[inline]
    fn nullable(&mut self, take: &mut impl FnMut(&[u8])) -> Result<bool, BatchError> {
        let len = self.varint()?;
        if len == -1 {
            return Ok(false);
        }
        let len = usize::try_from(len).map_err(|_| self.invalid("negative length"))?;
        self.take(len, take)?;
        Ok(true)
    }

    /// Hands the next `len` bytes of the record to `take`.
    #[inline]
    fn take(&mut self, mut len: usize, take: &mut impl FnMut(&[u8])) -> Result<(), BatchError> {
        if len > self.left {
            return Err(self.invalid("truncated"));
        }
        while len > 0 {
            if self.read == self.piece.len() {
                self.fill()?;
            }
            let rest = &self.piece[self.read..];
            let part = &rest[..len.min(rest.len())];
            if part.is_empty() {
                return Err(self.invalid("longer than its batch"));
            }
            take(part);
            let taken = part.len();
            self.advance(taken)?;
            len -= taken;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    //! Goal: pieces give what the whole gives. Method: random and damaged records in every codec, against the iterator
    //! over all their bytes.

    use bytes::Bytes;
    use proptest::prelude::*;

    use super::*;
    use crate::compression::compress;
    use crate::record_batch::{RecordBatchBuilder, RecordIter};

    const MAX: usize = 1 << 20;

    type Seen = (i64, i64, Option<Vec<u8>>, bool);

    fn batch(codec: Codec, values: &[usize]) -> RecordBatch {
        let mut builder = RecordBatchBuilder::new(codec);
        for (at, len) in values.iter().enumerate() {
            let key = at.to_string().repeat(1 + len / 3);
            let value = vec![b'v'; *len];
            let key = (at % 3 > 0).then_some(key.as_bytes());
            builder
                .append(at as i64, key, (at % 4 > 0).then_some(&value), &[(b"h", None)])
                .unwrap();
        }
        RecordBatch::parse(&builder.build().unwrap()).unwrap()
    }

    fn read(batch: &RecordBatch) -> (Vec<Seen>, Result<(), BatchError>) {
        let mut seen = Vec::new();
        let mut read = || {
            let mut reader = batch.reader(MAX)?;
            while let Some(record) = reader.next_record()? {
                let mut key = Vec::new();
                let fields = reader.fields(|piece| key.extend_from_slice(piece))?;
                let key = fields.has_key.then_some(key);
                seen.push((record.offset, record.timestamp, key, fields.has_value));
            }
            Ok(())
        };
        let ended = read();
        (seen, ended)
    }

    /// A batch with the header of another one and these records.
    fn with_records(header: &RecordBatch, codec: Codec, records: &[u8]) -> RecordBatch {
        let records = compress(codec, records).unwrap();
        let mut bytes = header.bytes()[..HEADER_LEN].to_vec();
        let length = i32::try_from(HEADER_LEN - 12 + records.len()).unwrap();
        bytes[8..12].copy_from_slice(&length.to_be_bytes());
        bytes[22] = codec.id();
        bytes.extend(records);
        RecordBatch::parse(&Bytes::from(bytes)).unwrap()
    }

    proptest! {
        #[test]
        fn pieces_give_what_the_whole_gives(
            values in prop::collection::vec(prop_oneof![0..300_usize, 60_000..70_000_usize], 1..12),
            damage in prop::option::of((any::<prop::sample::Index>(), any::<u8>())),
            kept in any::<prop::sample::Index>(),
            whole in any::<bool>(),
            codec in prop::sample::select(&Codec::ALL[..]),
        ) {
            let plain = batch(Codec::None, &values);
            let mut bytes = plain.bytes()[HEADER_LEN..].to_vec();
            if !whole {
                bytes.truncate(kept.index(bytes.len()));
            }
            if let Some((at, byte)) = damage && !bytes.is_empty() {
                let at = at.index(bytes.len());
                bytes[at] = byte;
            }
            let mut iter = RecordIter::new(&bytes, plain.header());
            let (mut expected, mut is_valid) = (Vec::new(), true);
            for record in &mut iter {
                match record {
                    Ok(r) => {
                        expected.push((r.offset, r.timestamp, r.key.map(<[u8]>::to_vec), r.value.is_some()));
                    }
                    Err(_) => is_valid = false,
                }
            }
            is_valid &= iter.unread() == 0;
            let (seen, ended) = read(&with_records(&plain, codec, &bytes));
            prop_assert_eq!(seen, expected);
            prop_assert_eq!(ended.is_ok(), is_valid, "{:?}", ended);
        }
    }

    #[test]
    fn what_was_not_read_of_a_record_is_left_out() {
        for codec in Codec::ALL {
            let batch = batch(codec, &[0, 200_000, 1, 65_536, 70_000, 3]);
            let mut reader = batch.reader(MAX).unwrap();
            let mut offsets = Vec::new();
            while let Some(record) = reader.next_record().unwrap() {
                offsets.push(record.offset);
                if record.offset == 3 {
                    let (left, mut body) = (reader.left(), 0);
                    reader.body(|piece| body += piece.len()).unwrap();
                    assert_eq!((body, reader.left()), (left, 0));
                }
            }
            assert_eq!(offsets, [0, 1, 2, 3, 4, 5], "{codec}");
        }
    }

    #[test]
    fn a_record_beyond_the_limit_is_refused_by_its_length() {
        for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
            let (seen, ended) = read(&batch(codec, &[10, 3 << 20]));
            let too_large = CompressionError::TooLarge { limit: MAX };
            assert_eq!(ended.unwrap_err().to_string(), too_large.to_string());
            assert!(seen.len() <= 1, "{codec}");
        }
    }
}
