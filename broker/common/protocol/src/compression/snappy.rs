//! Snappy with the framing of snappy-java ("xerial"), which Kafka's Java clients write.
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | 8 | magic `82 'S' 'N' 'A' 'P' 'P' 'Y' 00` |
//! | 8 | 4 | version, big-endian, 1 |
//! | 12 | 4 | lowest compatible version, big-endian, 1 |
//! | 16 | | blocks: int32 compressed length, one raw snappy block |
//!
//! Input without the magic is taken as one raw block.

use std::io::{self, Read, Write};
use std::sync::MutexGuard;

use super::pieces::{WINDOW_BYTES, hold_large_window};
use super::{Codec, CompressionError};

const MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
const HEADER_LEN: usize = 16;
const VERSION: [u8; 4] = 1i32.to_be_bytes();

/// Block size of snappy-java's output stream.
const BLOCK_LEN: usize = 32 * 1024;

/// A snappy copy of 64 bytes takes at least three; no input expands by more.
pub(super) const EXPANSION_MAX: usize = 32;

/// Writes blocks.
pub(super) struct Encoder {
    pub(super) out: Vec<u8>,
    encoder: snap::raw::Encoder,
    block: Vec<u8>,
}

impl Default for Encoder {
    fn default() -> Self {
        let mut out = Vec::new();
        out.extend_from_slice(&MAGIC);
        out.extend_from_slice(&VERSION);
        out.extend_from_slice(&VERSION);
        let block = vec![0u8; snap::raw::max_compress_len(BLOCK_LEN)];
        Self { out, encoder: snap::raw::Encoder::new(), block }
    }
}

impl Write for Encoder {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        for chunk in data.chunks(BLOCK_LEN) {
            let len = self.encoder.compress(chunk, &mut self.block).map_err(io::Error::other)?;
            let prefix = i32::try_from(len).map_err(io::Error::other)?;
            self.out.extend_from_slice(&prefix.to_be_bytes());
            self.out.extend_from_slice(&self.block[..len]);
        }
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads blocks, or the one that there is.
pub(super) struct Blocks<'a> {
    rest: &'a [u8],
    is_raw: bool,
    /// Bytes that may still come.
    left: usize,
    max: usize,
    block: Vec<u8>,
    /// What was read of the block.
    read: usize,
    large: Option<MutexGuard<'static, ()>>,
}

impl<'a> Blocks<'a> {
    /// Announced lengths are held against `max` before memory is taken for them.
    pub(super) fn new(data: &'a [u8], max: usize) -> Result<Self, CompressionError> {
        let is_raw = !data.starts_with(&MAGIC);
        let rest = if is_raw { Some(data) } else { data.get(HEADER_LEN..) };
        let rest = rest.ok_or_else(|| Codec::Snappy.corrupt("short header"))?;
        Ok(Self { rest, is_raw, left: max, max, block: Vec::new(), read: 0, large: None })
    }

    /// Decompresses the next block. False at the end.
    fn next(&mut self) -> Result<bool, CompressionError> {
        let corrupt = |reason: &str| Codec::Snappy.corrupt(reason);
        let block = if self.is_raw {
            self.is_raw = false;
            std::mem::take(&mut self.rest)
        } else {
            let Some((prefix, tail)) = self.rest.split_first_chunk::<4>() else {
                let is_end = self.rest.is_empty();
                return is_end.then_some(false).ok_or_else(|| corrupt("truncated block length"));
            };
            let len = usize::try_from(i32::from_be_bytes(*prefix))
                .map_err(|_| corrupt("negative block length"))?;
            let parts = tail.split_at_checked(len).ok_or_else(|| corrupt("truncated block"))?;
            self.rest = parts.1;
            parts.0
        };
        let len = snap::raw::decompress_len(block).map_err(|e| Codec::Snappy.corrupt(e))?;
        if len > block.len().saturating_mul(EXPANSION_MAX) {
            return Err(corrupt("the declared length is invalid"));
        }
        let too_large = CompressionError::TooLarge { limit: self.max };
        self.left = self.left.checked_sub(len).ok_or(too_large)?;
        if len > WINDOW_BYTES && self.large.is_none() {
            self.large = Some(hold_large_window());
        }
        self.block.resize(len, 0);
        let written = snap::raw::Decoder::new().decompress(block, &mut self.block);
        self.block.truncate(written.map_err(|e| Codec::Snappy.corrupt(e))?);
        self.read = 0;
        Ok(true)
    }
}

impl Read for Blocks<'_> {
    fn read(&mut self, piece: &mut [u8]) -> io::Result<usize> {
        while self.read == self.block.len() {
            if !self.next().map_err(io::Error::other)? {
                return Ok(0);
            }
        }
        let read = (&self.block[self.read..]).read(piece)?;
        self.read += read;
        Ok(read)
    }
}
