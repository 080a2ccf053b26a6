//! Processes large, untrusted data in pieces, without monopolizing a CPU.

use std::io::{self, Read, Write};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::{Codec, CompressionError, snappy, zstandard};
use crate::panics::contain;
use crate::turn::Turn;

/// Bytes that a decoder gives and an encoder is given at once.
pub(crate) const PIECE_BYTES: usize = 64 << 10;

/// A decoder that needs a larger window or block waits for the others that do, so that together they hold no more than
/// one of them: a peer decides how large it is.
pub(super) const WINDOW_BYTES: usize = 8 << 20;

static LARGE_WINDOW: Mutex<()> = Mutex::new(());

/// Waits until no other decoder has more than [`WINDOW_BYTES`].
pub(super) fn hold_large_window() -> MutexGuard<'static, ()> {
    // It guards no data that a panic could leave half done.
    LARGE_WINDOW.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Decompresses piece by piece, so that the whole need not be held.
pub(crate) struct Pieces<'a> {
    codec: Codec,
    source: Box<dyn Read + 'a>,
    max: usize,
    left: usize,
    turn: Turn,
}

impl<'a> Pieces<'a> {
    /// Decompresses `data` into at most `max` bytes.
    ///
    /// # Errors
    /// If a decoder cannot be made.
    pub(crate) fn new(codec: Codec, data: &'a [u8], max: usize) -> Result<Self, CompressionError> {
        let source: Box<dyn Read + 'a> = match codec {
            Codec::None => Box::new(data),
            Codec::Gzip => Box::new(flate2::read::MultiGzDecoder::new(data)),
            Codec::Snappy => Box::new(snappy::Blocks::new(data, max)?),
            Codec::Lz4 => Box::new(lz4_flex::frame::FrameDecoder::new(data)),
            Codec::Zstd => Box::new(zstandard::Frames::new(data).map_err(|e| codec.corrupt(e))?),
        };
        Ok(Self { codec, source, max, left: max, turn: Turn::default() })
    }

    /// Bytes that may still come.
    pub(crate) fn left(&self) -> usize {
        self.left
    }

    /// What is said when there are more.
    pub(crate) fn too_large(&self) -> CompressionError {
        CompressionError::TooLarge { limit: self.max }
    }

    /// Fills `piece` from its front, and returns how far; 0 is the end.
    ///
    /// # Errors
    /// As [`decompress`](super::decompress).
    pub(crate) fn read(&mut self, piece: &mut [u8]) -> Result<usize, CompressionError> {
        let read = contain(|| self.source.read(piece));
        let read = read.unwrap_or_else(|| Err(io::Error::other("its decoder panicked")));
        let read = read.map_err(|error| match error.downcast() {
            Ok(known) => known,
            Err(error) => self.codec.corrupt(error),
        })?;
        self.left = self.left.checked_sub(read).ok_or_else(|| self.too_large())?;
        self.turn.worked(read);
        Ok(read)
    }
}

/// Writes all of `data` to `encoder`.
pub(super) fn write_pieces(data: &[u8], encoder: &mut dyn Write) -> io::Result<()> {
    let mut turn = Turn::default();
    for piece in data.chunks(PIECE_BYTES) {
        encoder.write_all(piece)?;
        turn.worked(piece.len());
    }
    Ok(())
}
