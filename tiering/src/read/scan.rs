//! Finds batches in consecutive chunks of an object.

use bytes::{Bytes, BytesMut};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::{BatchHeader, PACKED_HEADER_LEN, original_len};

use crate::cache::Chunk;
use crate::error::TierError;
use crate::object::{BATCH_HEADER_BYTES, ObjectHandle, parse_batch};
use crate::options::CHUNK_BYTES;

/// Consecutive chunks of one object, beginning with chunk `first`.
#[derive(Debug, Default)]
pub(crate) struct Window {
    first: u32,
    chunks: Vec<Chunk>,
}

impl Window {
    pub(crate) fn new(first: u32) -> Self {
        Self { first, chunks: Vec::new() }
    }

    pub(crate) fn extend(&mut self, chunks: Vec<Chunk>) {
        self.chunks.extend(chunks);
    }

    /// The chunks from `chunk` on.
    pub(crate) fn chunks_from(&self, chunk: u32) -> Vec<Chunk> {
        let before = chunk.saturating_sub(self.first) as usize;
        self.chunks.iter().skip(before).cloned().collect()
    }

    /// Releases the chunks before `chunk`.
    pub(crate) fn forget_before(&mut self, chunk: u32) {
        let gone = (chunk.saturating_sub(self.first) as usize).min(self.chunks.len());
        self.chunks.drain(..gone);
        self.first += u32::try_from(gone).unwrap_or(0);
        if self.chunks.is_empty() {
            self.first = chunk;
        }
    }

    /// The chunk after the last one held.
    pub(crate) fn end_chunk(&self) -> u32 {
        self.first + u32::try_from(self.chunks.len()).unwrap_or(u32::MAX)
    }

    /// Position after the last byte held.
    fn end_position(&self) -> u64 {
        let before: usize = self.chunks.iter().map(|chunk| chunk.data().len()).sum();
        self.start_position() + before as u64
    }

    fn start_position(&self) -> u64 {
        u64::from(self.first) * CHUNK_BYTES as u64
    }

    /// True if all of `[start, end)` is held.
    pub(crate) fn holds(&self, start: u64, end: u64) -> bool {
        start >= self.start_position() && end <= self.end_position()
    }

    /// The bytes `[start, end)` as slices of chunks; they must be held.
    pub(crate) fn slices(&self, start: u64, end: u64) -> Vec<Bytes> {
        let mut slices = Vec::new();
        let mut at = start;
        while at < end {
            let relative = at - self.start_position();
            let chunk = &self.chunks[(relative / CHUNK_BYTES as u64) as usize];
            let from = (relative % CHUNK_BYTES as u64) as usize;
            let take =
                (chunk.data().len() - from).min(usize::try_from(end - at).unwrap_or(usize::MAX));
            slices.push(chunk.data().slice(from..from + take));
            at += take as u64;
        }
        slices
    }

    /// The bytes `[start, end)` in one piece.
    pub(crate) fn joined(&self, start: u64, end: u64) -> Bytes {
        let mut slices = self.slices(start, end);
        if slices.len() == 1 { slices.remove(0) } else { slices.concat().into() }
    }

    /// The batch at `position`, or `None` if its header is not held.
    pub(crate) fn batch(
        &self,
        object: &ObjectHandle,
        position: u64,
    ) -> Result<Option<BatchHeader>, TierError> {
        let header_end = position + BATCH_HEADER_BYTES as u64;
        let data_bytes = object.footer.data_bytes();
        if header_end > data_bytes {
            return Err(TierError::corrupt(
                format!("batch at {position}"),
                &object.key,
                "the header is truncated",
            ));
        }
        if !self.holds(position, header_end) {
            return Ok(None);
        }
        let head = parse_batch(&self.joined(position, header_end), &object.key, position)?;
        if position + head.total_len() as u64 > data_bytes {
            return Err(TierError::corrupt(
                format!("batch at {position}"),
                &object.key,
                "the batch is truncated",
            ));
        }
        Ok(Some(head))
    }

    /// The size of the batch at `position` once it is unpacked, or `None` if too little of it is held.
    fn original_len(&self, head: &BatchHeader, position: u64) -> Option<usize> {
        let end = position + PACKED_HEADER_LEN as u64;
        original_len(head, &[]).or_else(|| {
            self.holds(position, end).then(|| original_len(head, &self.joined(position, end)))?
        })
    }
}

/// Which batches are wanted.
#[derive(Debug, Clone, Copy)]
pub struct Wanted {
    /// From the batch that contains or follows this offset.
    pub offset: i64,
    /// At most this many bytes once the batches are unpacked, unless the first one is larger.
    pub max_bytes: usize,
    /// Nothing, if the first batch is larger than this.
    pub first_bytes_max: usize,
    /// No batch that reaches this offset.
    pub limit_offset: i64,
}

impl Wanted {
    /// At least one batch, whatever its size.
    #[must_use]
    pub fn new(offset: i64, max_bytes: usize, limit_offset: i64) -> Self {
        Self { offset, max_bytes, first_bytes_max: usize::MAX, limit_offset }
    }
}

/// A search through an object that resumes when more chunks have arrived.
#[derive(Debug)]
pub(crate) struct Scan {
    wanted: Wanted,
    position: u64,
    start: Option<u64>,
    next_offset: i64,
    last_seen: i64,
    taken_bytes: usize,
}

/// What a scan needs or has.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ScanStep {
    /// The window must reach this position.
    Need(u64),
    /// The batches are the bytes `[start, end)`; nothing matches if they are equal.
    Done {
        /// First byte.
        start: u64,
        /// Byte after the last.
        end: u64,
        /// Offset after the last batch.
        next_offset: i64,
    },
}

impl Scan {
    /// Starts at `known`, the position of the batch at `wanted.offset`, or else at an indexed batch
    /// before it.
    pub(crate) fn new(object: &ObjectHandle, wanted: Wanted, known: Option<u64>) -> Self {
        let position = known.unwrap_or_else(|| object.footer.position_before(wanted.offset));
        let next_offset = wanted.offset;
        Self { wanted, position, start: None, next_offset, last_seen: -1, taken_bytes: 0 }
    }

    /// Bytes of the batches that it has found, once they are unpacked.
    pub(crate) fn taken_bytes(&self) -> usize {
        self.taken_bytes
    }

    /// Position where it begins.
    pub(crate) fn position(&self) -> u64 {
        self.position
    }

    /// Position that a read of the wanted size reaches, before the first step.
    pub(crate) fn expected_end(&self) -> u64 {
        self.position + self.wanted.max_bytes as u64
    }

    /// Advances as far as the window allows.
    pub(crate) fn step(
        &mut self,
        object: &ObjectHandle,
        window: &Window,
    ) -> Result<ScanStep, TierError> {
        while self.position < object.footer.data_bytes() {
            let Some(head) = window.batch(object, self.position)? else {
                return Ok(ScanStep::Need(self.position + BATCH_HEADER_BYTES as u64));
            };
            let Some(len) = window.original_len(&head, self.position) else {
                return Ok(ScanStep::Need(self.position + PACKED_HEADER_LEN as u64));
            };
            if head.base_offset <= self.last_seen || head.last_offset() >= object.entry.end_offset {
                let what = format!("batch at {}", self.position);
                return Err(TierError::corrupt(what, &object.key, "its offsets are out of order"));
            }
            self.last_seen = head.last_offset();
            if head.last_offset() >= self.wanted.limit_offset {
                break;
            }
            if head.last_offset() >= self.wanted.offset {
                let Wanted { max_bytes, first_bytes_max, .. } = self.wanted;
                let max = if self.start.is_some() { max_bytes } else { first_bytes_max };
                if self.taken_bytes + len > max {
                    break;
                }
                self.start.get_or_insert(self.position);
                self.taken_bytes += len;
            }
            self.position += head.total_len() as u64;
            self.next_offset = head.end_offset();
        }
        let start = self.start.unwrap_or(self.position);
        if !window.holds(start, self.position) {
            return Ok(ScanStep::Need(self.position));
        }
        Ok(ScanStep::Done {
            start,
            end: self.position,
            next_offset: self.next_offset.max(self.wanted.offset),
        })
    }
}

/// Slices as records for a response.
pub(crate) fn records(slices: Vec<Bytes>) -> Records {
    // A batch must not span two slices of `Records`, so one that crosses a chunk border is copied.
    let (mut whole, mut crossing) = (Vec::new(), BytesMut::new());
    for mut slice in slices {
        while !crossing.is_empty() && !slice.is_empty() {
            let missing = batch_len(&crossing).unwrap_or(LENGTH_END) - crossing.len();
            crossing.reserve(missing);
            crossing.extend_from_slice(&slice.split_to(missing.min(slice.len())));
            if batch_len(&crossing) == Some(crossing.len()) {
                whole.push(std::mem::take(&mut crossing).freeze());
            }
        }
        let mut end = 0;
        while let Some(len) = batch_len(&slice[end..]).filter(|len| end + len <= slice.len()) {
            end += len;
        }
        crossing.extend_from_slice(&slice[end..]);
        whole.extend((end > 0).then(|| slice.slice(..end)));
    }
    Records::from(whole)
}

/// Bytes of a batch up to the end of its length.
const LENGTH_END: usize = 12;

/// The size of the batch that begins with `bytes`, if they include its length.
fn batch_len(bytes: &[u8]) -> Option<usize> {
    let [.., a, b, c, d] = *bytes.first_chunk::<LENGTH_END>()?;
    Some(LENGTH_END + u32::from_be_bytes([a, b, c, d]) as usize)
}

#[cfg(test)]
mod tests {
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    #[test]
    fn batches_are_whole_wherever_chunks_end() {
        let batches = [5, 300, 0, 20].map(|len| {
            let mut batch = RecordBatchBuilder::default();
            batch.append(1, None, Some(&vec![7; len]), &[]).unwrap();
            batch.build().unwrap()
        });
        let all = batches.concat();
        for chunk in 1..=all.len() {
            let read = records(all.chunks(chunk).map(Bytes::copy_from_slice).collect());
            let read: Vec<_> = read.batches().map(|batch| batch.unwrap().into_bytes()).collect();
            assert_eq!(read, batches, "chunks of {chunk} bytes");
        }
    }
}
