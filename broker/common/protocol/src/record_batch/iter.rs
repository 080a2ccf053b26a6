//! Iterates over consecutive batches.

use bytes::Bytes;

use super::{BatchError, BatchHeader, RecordBatch};
use crate::codec::Records;

/// Walks a buffer of concatenated batches. A batch that the buffer cuts off, as old brokers send
/// it at the end of a fetch, is [`BatchError::Truncated`] and ends the walk, as does any error.
#[derive(Debug, Clone)]
pub struct BatchIter {
    rest: Bytes,
}

impl BatchIter {
    /// Walks `bytes`.
    #[must_use]
    pub fn new(bytes: Bytes) -> Self {
        Self { rest: bytes }
    }

    /// What was not walked yet.
    #[must_use]
    pub fn rest(&self) -> &Bytes {
        &self.rest
    }
}

impl Iterator for BatchIter {
    type Item = Result<RecordBatch, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.rest.is_empty() {
            return None;
        }
        let batch = RecordBatch::parse(&self.rest);
        match &batch {
            Ok(batch) => self.rest = self.rest.slice(batch.bytes().len()..),
            Err(_) => self.rest = Bytes::new(),
        }
        Some(batch)
    }
}

/// The headers of the whole batches in `bytes`, with their positions; ends at the first byte that is none.
/// Nothing is copied, and no checksum is verified.
pub fn batch_headers(bytes: &[u8]) -> impl Iterator<Item = (usize, BatchHeader)> + '_ {
    let mut at = 0;
    std::iter::from_fn(move || {
        let header = BatchHeader::parse_whole(bytes.get(at..)?)?;
        let position = at;
        at += header.total_len();
        Some((position, header))
    })
}

impl Records {
    /// Walks the batches; every slice holds whole batches.
    pub fn batches(&self) -> impl Iterator<Item = Result<RecordBatch, BatchError>> + '_ {
        self.slices().iter().flat_map(|slice| BatchIter::new(slice.clone()))
    }
}
