//! Reads the batches of an object once, in order.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use object_store::ObjectStore;
use strandline_protocol::record_batch::RecordBatch;

use crate::error::TierError;
use crate::object::{ObjectHandle, parse_batch};
use crate::options::CHUNK_BYTES;

/// Chunks that are read with one GET.
const GET_CHUNKS: u32 = 2;

/// The batches of an object. They bypass the chunk cache, so that they do not evict what consumers
/// need.
pub(crate) struct ObjectBatches<'a> {
    store: &'a dyn ObjectStore,
    object: Arc<ObjectHandle>,
    next_chunk: u32,
    /// The beginning of a batch whose end is in the next chunk.
    rest: Bytes,
}

impl<'a> ObjectBatches<'a> {
    pub(crate) fn new(store: &'a dyn ObjectStore, object: Arc<ObjectHandle>) -> Self {
        Self { store, object, next_chunk: 0, rest: Bytes::new() }
    }

    /// The next whole batches; none at the end of the object.
    pub(crate) async fn next(&mut self) -> Result<Vec<RecordBatch>, TierError> {
        let chunks = self.object.footer.chunks();
        let mut batches = Vec::new();
        while batches.is_empty() && self.next_chunk < chunks {
            // Twice as much each time within a large batch, whose beginning is copied at every step.
            let held = u32::try_from(self.rest.len() / CHUNK_BYTES).unwrap_or(0);
            let end = (self.next_chunk + GET_CHUNKS.max(held)).min(chunks);
            let read = self.object.read_chunks(self.store, &(self.next_chunk..end)).await?;
            self.next_chunk = end;
            let mut joined = BytesMut::with_capacity(self.rest.len() + read.len() * CHUNK_BYTES);
            joined.extend_from_slice(&self.rest);
            read.iter().for_each(|chunk| joined.extend_from_slice(chunk.data()));
            self.rest = joined.freeze();
            self.split(&mut batches)?;
        }
        if self.next_chunk >= chunks && !self.rest.is_empty() {
            return Err(self.corrupt("the last batch is truncated"));
        }
        Ok(batches)
    }

    /// Takes whole batches from the front of what was read.
    fn split(&mut self, batches: &mut Vec<RecordBatch>) -> Result<(), TierError> {
        while self.rest.len() >= crate::object::BATCH_HEADER_BYTES {
            let header = parse_batch(&self.rest, &self.object.key, 0)?;
            if header.total_len() > self.rest.len() {
                break;
            }
            let batch = self.rest.split_to(header.total_len());
            batches.push(RecordBatch::parse(&batch).map_err(|e| self.corrupt(&e.to_string()))?);
        }
        Ok(())
    }

    fn corrupt(&self, detail: &str) -> TierError {
        TierError::corrupt("batches", &self.object.key, detail)
    }
}
