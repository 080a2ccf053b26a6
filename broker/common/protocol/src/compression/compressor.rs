//! Compressing piece by piece, as Kafka's own clients frame the result.

use std::io::{self, Write};

use super::pieces::write_pieces;
use super::{Codec, CompressionError, snappy, zstandard};

/// Compresses what is written to it.
pub(crate) struct Compressor {
    codec: Codec,
    encoder: Encoder,
}

enum Encoder {
    None(Vec<u8>),
    Gzip(flate2::write::GzEncoder<Vec<u8>>),
    Snappy(Box<snappy::Encoder>),
    Lz4(Box<lz4_flex::frame::FrameEncoder<Vec<u8>>>),
    Zstd(zstd::stream::write::Encoder<'static, Vec<u8>>),
}

impl Compressor {
    /// Nothing is written yet.
    ///
    /// # Errors
    /// [`CompressionError::Corrupt`] when the codec fails, which none does on memory.
    pub(crate) fn new(codec: Codec) -> Result<Self, CompressionError> {
        let encoder = match codec {
            Codec::None => Encoder::None(Vec::new()),
            Codec::Gzip => {
                let level = flate2::Compression::default();
                Encoder::Gzip(flate2::write::GzEncoder::new(Vec::new(), level))
            }
            Codec::Snappy => Encoder::Snappy(Box::default()),
            Codec::Lz4 => {
                // Kafka's Java client writes and reads only independent blocks; 64 KiB is its size.
                let frame = lz4_flex::frame::FrameInfo::new()
                    .block_size(lz4_flex::frame::BlockSize::Max64KB)
                    .block_mode(lz4_flex::frame::BlockMode::Independent);
                let encoder = lz4_flex::frame::FrameEncoder::with_frame_info(frame, Vec::new());
                Encoder::Lz4(Box::new(encoder))
            }
            Codec::Zstd => {
                let encoder = zstd::stream::write::Encoder::new(Vec::new(), zstandard::LEVEL);
                Encoder::Zstd(encoder.map_err(|error| codec.corrupt(error))?)
            }
        };
        Ok(Self { codec, encoder })
    }

    /// Compresses `data`.
    ///
    /// # Errors
    /// As [`Compressor::new`].
    pub(crate) fn write(&mut self, data: &[u8]) -> Result<(), CompressionError> {
        let encoder: &mut dyn Write = match &mut self.encoder {
            Encoder::None(out) => out,
            Encoder::Gzip(encoder) => encoder,
            Encoder::Snappy(encoder) => encoder,
            Encoder::Lz4(encoder) => encoder,
            Encoder::Zstd(encoder) => encoder,
        };
        write_pieces(data, encoder).map_err(|error| self.codec.corrupt(error))
    }

    /// Bytes that came out so far.
    pub(crate) fn len(&self) -> usize {
        match &self.encoder {
            Encoder::None(out) => out.len(),
            Encoder::Gzip(encoder) => encoder.get_ref().len(),
            Encoder::Snappy(encoder) => encoder.out.len(),
            Encoder::Lz4(encoder) => encoder.get_ref().len(),
            Encoder::Zstd(encoder) => encoder.get_ref().len(),
        }
    }

    /// Everything, compressed.
    ///
    /// # Errors
    /// As [`Compressor::new`].
    pub(crate) fn finish(self) -> Result<Vec<u8>, CompressionError> {
        let finished = match self.encoder {
            Encoder::None(out) => Ok(out),
            Encoder::Gzip(encoder) => encoder.finish(),
            Encoder::Snappy(encoder) => Ok(encoder.out),
            Encoder::Lz4(encoder) => encoder.finish().map_err(io::Error::other),
            Encoder::Zstd(encoder) => encoder.finish(),
        };
        finished.map_err(|error| self.codec.corrupt(error))
    }
}
