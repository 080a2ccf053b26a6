//! The blocks of an object as they are stored: each is either original bytes, or one zstd frame.

use std::cell::RefCell;
use std::io::Cursor;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use object_store::path::Path;

use crate::checksum::{Crc32c, crc32c};
use crate::error::TierError;
use crate::format::SegmentFooter;
use crate::options::{BLOCK_BYTES, CHUNK_BYTES};

/// Level 3 takes half as much CPU time again, and its JSON events are no smaller.
pub(crate) const ZSTD_LEVEL: i32 = 1;

/// A block is stored compressed if that saves at least this fraction of it.
const SAVING_MIN: usize = 16;

/// The most blocks that are not tried after one that did not shrink.
const SKIPPED_MAX: u32 = 15;

pub(crate) fn is_worth_compressing(original: usize, compressed: usize) -> bool {
    compressed < original - original / SAVING_MIN
}

/// Cuts a stream into blocks, and compresses those that shrink.
pub(super) struct BlockCompressor {
    zstd: zstd::bulk::Compressor<'static>,
    /// The bytes of the current block, unless it is skipped.
    block: Vec<u8>,
    filled: usize,
    /// Blocks that are passed on untried. Batches that producers have compressed cost little so.
    skipped: u32,
    next_skipped: u32,
    lengths: Vec<u8>,
    has_compressed: bool,
}

impl BlockCompressor {
    /// `None` if zstd has no memory.
    pub(super) fn new() -> Option<Self> {
        Some(Self {
            zstd: zstd::bulk::Compressor::new(ZSTD_LEVEL).ok()?,
            block: Vec::new(),
            filled: 0,
            skipped: 0,
            next_skipped: 0,
            lengths: Vec::new(),
            has_compressed: false,
        })
    }

    /// Adds to `stored` what is ready to be stored.
    pub(super) fn push(&mut self, mut bytes: Bytes, stored: &mut Vec<Bytes>) {
        while !bytes.is_empty() {
            let piece = bytes.split_to(bytes.len().min(BLOCK_BYTES - self.filled));
            self.filled += piece.len();
            match self.skipped {
                0 => self.block.extend_from_slice(&piece),
                _ => stored.push(piece),
            }
            if self.filled == BLOCK_BYTES {
                self.close_block(stored);
            }
        }
    }

    /// Adds the last block to `stored`, and returns `StoredBlockBytes` of the footer.
    pub(super) fn finish(mut self, stored: &mut Vec<Bytes>) -> Bytes {
        if self.filled > 0 {
            self.close_block(stored);
        }
        if self.has_compressed { self.lengths.into() } else { Bytes::new() }
    }

    fn close_block(&mut self, stored: &mut Vec<Bytes>) {
        let mut length = std::mem::take(&mut self.filled);
        if self.skipped > 0 {
            self.skipped -= 1;
        } else {
            let frame = self.zstd.compress(&self.block).ok();
            let frame = frame.filter(|frame| is_worth_compressing(length, frame.len()));
            let block = Bytes::copy_from_slice(frame.as_ref().unwrap_or(&self.block));
            self.block.clear();
            if frame.is_some() {
                (self.has_compressed, self.next_skipped) = (true, 0);
            } else {
                self.skipped = self.next_skipped;
                self.next_skipped = (self.next_skipped * 2 + 1).min(SKIPPED_MAX);
            }
            length = block.len();
            stored.push(block);
        }
        self.lengths.extend(u32::try_from(length).expect("a block is small").to_be_bytes());
    }
}

/// Where the blocks of an object are. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Blocks {
    block_bytes: u64,
    data_bytes: u64,
    /// The stored position of each block and of their end; empty if none is compressed.
    starts: Arc<[u64]>,
}

impl Blocks {
    /// The blocks that a footer describes.
    ///
    /// # Errors
    /// What is wrong with the footer.
    pub(crate) fn of(footer: &SegmentFooter) -> Result<Self, &'static str> {
        let block_bytes = match u64::try_from(footer.block_bytes) {
            Ok(bytes) if bytes > 0 && (CHUNK_BYTES as u64).is_multiple_of(bytes) => bytes,
            _ => return Err("the block size does not divide a chunk"),
        };
        let data_bytes =
            u64::try_from(footer.data_bytes).map_err(|_| "the data length is negative")?;
        let blocks = Self { block_bytes, data_bytes, starts: Arc::default() };
        if footer.block_checksums.len() as u64 != 4 * data_bytes.div_ceil(block_bytes) {
            return Err("the number of block checksums is wrong");
        }
        if footer.stored_block_bytes.is_empty() {
            return Ok(blocks);
        }
        if footer.stored_block_bytes.len() != footer.block_checksums.len() {
            return Err("the number of block lengths is wrong");
        }
        let mut starts = vec![0];
        for (block, length) in words(&footer.stored_block_bytes).enumerate() {
            if !(1..=blocks.original_len(block)).contains(&(length as usize)) {
                return Err("a block is stored with more bytes than it has, or with none");
            }
            starts.push(starts[block] + u64::from(length));
        }
        Ok(Self { starts: starts.into(), ..blocks })
    }

    pub(crate) fn is_compressed(&self) -> bool {
        !self.starts.is_empty()
    }

    pub(crate) fn count(&self) -> usize {
        self.data_bytes.div_ceil(self.block_bytes) as usize
    }

    /// The blocks that hold these original bytes.
    pub(crate) fn covering(&self, positions: &Range<u64>) -> Range<usize> {
        let end = positions.end.min(self.data_bytes).div_ceil(self.block_bytes) as usize;
        ((positions.start / self.block_bytes) as usize).min(end)..end
    }

    /// The original position of a block.
    pub(crate) fn position(&self, block: usize) -> u64 {
        (block as u64 * self.block_bytes).min(self.data_bytes)
    }

    /// The bytes of the object that hold these blocks.
    pub(crate) fn stored(&self, blocks: &Range<usize>) -> Range<u64> {
        let start = |block| self.starts.get(block).copied().unwrap_or_else(|| self.position(block));
        start(blocks.start)..start(blocks.end)
    }

    /// Where the last block ends in the object.
    pub(crate) fn stored_end(&self) -> u64 {
        self.stored(&(0..self.count())).end
    }

    /// Appends the original bytes of `blocks` to `out`. `stored` is their [`Self::stored`] range.
    ///
    /// # Errors
    /// `Corrupt` if a block does not decompress to its length. Checksums are not compared.
    pub(crate) fn decode(
        &self,
        key: &Path,
        blocks: Range<usize>,
        mut stored: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<(), TierError> {
        out.reserve((self.position(blocks.end) - self.position(blocks.start)) as usize);
        for block in blocks {
            let damaged =
                || TierError::corrupt(format!("block {block}"), key, "it cannot be decompressed");
            let bytes = stored.split_off(..self.stored_len(block)).ok_or_else(damaged)?;
            self.decode_one(block, bytes, out).ok_or_else(damaged)?;
        }
        Ok(())
    }

    /// Computes the checksums of the blocks from `first` on, while their stored bytes pass.
    pub(crate) fn checksums_from(&self, first: usize) -> StoredChecksums {
        let (current, frame, done) = Default::default();
        StoredChecksums { blocks: self.clone(), block: first, filled: 0, current, frame, done }
    }

    fn decode_one(&self, block: usize, stored: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let length = self.original_len(block);
        if stored.len() == length {
            out.extend_from_slice(stored);
            return Some(());
        }
        decompress_onto(stored, length, out)
    }

    fn original_len(&self, block: usize) -> usize {
        (self.position(block + 1) - self.position(block)) as usize
    }

    fn stored_len(&self, block: usize) -> usize {
        let range = self.stored(&(block..block + 1));
        (range.end - range.start) as usize
    }
}

/// The checksums of the original bytes of consecutive stored blocks.
pub(crate) struct StoredChecksums {
    blocks: Blocks,
    block: usize,
    filled: usize,
    current: Crc32c,
    /// The beginning of a compressed block.
    frame: Vec<u8>,
    done: Vec<Option<u32>>,
}

impl StoredChecksums {
    pub(crate) fn update(&mut self, mut stored: &[u8]) {
        while !stored.is_empty() && self.block < self.blocks.count() {
            let length = self.blocks.stored_len(self.block);
            let is_compressed = length < self.blocks.original_len(self.block);
            let (piece, rest) = stored.split_at(stored.len().min(length - self.filled));
            (stored, self.filled) = (rest, self.filled + piece.len());
            match is_compressed {
                true => self.frame.extend_from_slice(piece),
                false => self.current.update(piece),
            }
            if self.filled == length {
                let checksum = match is_compressed {
                    true => self.close_frame(),
                    false => Some(std::mem::take(&mut self.current).finish()),
                };
                self.done.push(checksum);
                (self.block, self.filled) = (self.block + 1, 0);
            }
        }
    }

    /// One checksum for each whole block; `None` if it does not decompress.
    pub(crate) fn finish(self) -> Vec<Option<u32>> {
        self.done
    }

    fn close_frame(&mut self) -> Option<u32> {
        thread_local! {
            /// A new buffer for each block would need new pages.
            static ORIGINAL: RefCell<Vec<u8>> = RefCell::default();
        }
        let checksum = ORIGINAL.with_borrow_mut(|original| {
            original.clear();
            decompress_onto(&self.frame, self.blocks.original_len(self.block), original)?;
            Some(crc32c(original))
        });
        self.frame.clear();
        checksum
    }
}

/// Appends the `length` bytes of a frame to `out`; `None` if it has others. Each thread keeps its
/// context, because a new one would have to be cleared for every block.
fn decompress_onto(frame: &[u8], length: usize, out: &mut Vec<u8>) -> Option<()> {
    thread_local! {
        static ZSTD: RefCell<zstd::bulk::Decompressor<'static>> = RefCell::default();
    }
    let start = out.len();
    out.reserve_exact(length);
    let mut end = Cursor::new(&mut *out);
    end.set_position(start as u64);
    let written = ZSTD.with_borrow_mut(|zstd| zstd.decompress_to_buffer(frame, &mut end));
    if written.ok() != Some(length) {
        out.truncate(start);
        return None;
    }
    Some(())
}

/// The numbers in an array of `uint32`.
pub(super) fn words(bytes: &[u8]) -> impl Iterator<Item = u32> {
    bytes.as_chunks().0.iter().map(|word| u32::from_be_bytes(*word))
}
