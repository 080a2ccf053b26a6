//! Reads the original bytes of an object in chunks, and compares them with the footer.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use object_store::ObjectStore;
use object_store::path::Path;
use strandline_supervisor::host::spawn_blocking;

use super::Footer;
use crate::cache::Chunk;
use crate::checksum::crc32c;
use crate::error::{TierError, reread_if_corrupt};
use crate::format::SegmentEntry;
use crate::options::CHUNK_BYTES;
use crate::segment_source::ProducersAtEnd;
use crate::store::get_exact;

/// An object that can be read.
#[derive(Debug)]
pub(crate) struct ObjectHandle {
    pub(crate) key: Path,
    /// Its merge state may be outdated.
    pub(crate) entry: SegmentEntry,
    pub(crate) footer: Footer,
}

impl ObjectHandle {
    /// Reads chunks with one GET.
    ///
    /// # Errors
    /// `Corrupt` if one does not match the footer, `Store` if the store fails.
    pub(crate) async fn read_chunks(
        self: &Arc<Self>,
        store: &dyn ObjectStore,
        chunks: &Range<u32>,
    ) -> Result<Vec<Chunk>, TierError> {
        reread_if_corrupt(|| self.read_once(store, chunks.clone())).await
    }

    /// The bytes of the object that hold these chunks.
    pub(crate) fn stored_range(&self, chunks: &Range<u32>) -> Range<u64> {
        self.footer.blocks().stored(&self.blocks_of(chunks))
    }

    /// Decodes a chunk from `stored`, which holds the object from the position `from` on.
    ///
    /// # Errors
    /// `Corrupt` if it does not match the footer.
    pub(crate) fn chunk_in(
        &self,
        chunk: u32,
        stored: &[u8],
        from: u64,
    ) -> Result<Chunk, TierError> {
        let (chunks, mut data) = (chunk..chunk + 1, Vec::new());
        let start = (self.stored_range(&chunks).start - from) as usize;
        let stored = stored.get(start..).unwrap_or_default();
        self.footer.blocks().decode(&self.key, self.blocks_of(&chunks), stored, &mut data)?;
        self.verified(chunk, &data.into())
    }

    /// Reads the producers at the end of the object.
    ///
    /// # Errors
    /// `Corrupt` if they do not match the footer, `Store` if the store fails.
    pub(crate) async fn read_producers(
        &self,
        store: &dyn ObjectStore,
    ) -> Result<ProducersAtEnd, TierError> {
        let (range, checksum) = self.footer.producer_snapshot();
        let snapshot = get_exact(store, &self.key, range, usize::MAX).await?.pop();
        let snapshot = snapshot.unwrap_or_default();
        if crc32c(&snapshot) != checksum {
            let detail = "it does not match its checksum";
            return Err(TierError::corrupt("producer snapshot", &self.key, detail));
        }
        let open_transaction_offset = self.footer.open_transaction_offset();
        Ok(ProducersAtEnd { snapshot, open_transaction_offset })
    }

    /// As [`Self::read_chunks`], without a second attempt.
    pub(crate) async fn read_once(
        self: &Arc<Self>,
        store: &dyn ObjectStore,
        chunks: Range<u32>,
    ) -> Result<Vec<Chunk>, TierError> {
        let range = self.stored_range(&chunks);
        if !self.footer.blocks().is_compressed() {
            let buffers = get_exact(store, &self.key, range, CHUNK_BYTES).await?;
            return chunks.zip(&buffers).map(|(chunk, data)| self.verified(chunk, data)).collect();
        }
        let (object, from) = (Arc::clone(self), range.start);
        let stored = get_exact(store, &self.key, range, usize::MAX).await?.pop();
        let stored = stored.unwrap_or_default();
        // It takes milliseconds, for which a request on the same thread must not wait.
        let decode = move || chunks.map(|chunk| object.chunk_in(chunk, &stored, from)).collect();
        spawn_blocking(decode).await.map_err(|_| TierError::Closed)?
    }

    fn blocks_of(&self, chunks: &Range<u32>) -> Range<usize> {
        let position = |chunk| u64::from(chunk) * CHUNK_BYTES as u64;
        self.footer.blocks().covering(&(position(chunks.start)..position(chunks.end)))
    }

    /// Compares the original bytes of a chunk with the footer.
    ///
    /// # Errors
    /// `Corrupt` if they do not match.
    pub(crate) fn verified(&self, chunk: u32, data: &Bytes) -> Result<Chunk, TierError> {
        let range = self.footer.chunk_range(chunk);
        let what = match self.footer.damaged_block(chunk, data) {
            Some(block) => format!("block {block}"),
            None if data.len() as u64 != range.end - range.start => format!("chunk {chunk}"),
            None => return Ok(Chunk::new(data.clone())),
        };
        Err(TierError::corrupt(what, &self.key, "it does not match the footer's checksum"))
    }
}
