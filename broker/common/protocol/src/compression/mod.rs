//! The compression codecs of record batches. Decompression never produces more than the given
//! limit, whatever size the input declares. In addition to its output, it needs at most the same
//! amount of memory for a window or a block; linked lz4 blocks need up to 17 MB.
//!
//! | attribute bits 0-2 | codec | framing |
//! |---|---|---|
//! | 0 | none | |
//! | 1 | gzip | RFC 1952, members may be concatenated |
//! | 2 | snappy | xerial blocks as Java writes them, or one raw block as librdkafka does |
//! | 3 | lz4 | LZ4 frame |
//! | 4 | zstd | zstd frame |

mod compressor;
pub(crate) mod lz4;
mod pieces;
mod snappy;
pub(crate) mod zstandard;

use std::borrow::Cow;

pub(crate) use compressor::Compressor;
pub(crate) use pieces::{PIECE_BYTES, Pieces};

/// First guess of how much larger the output is than the input.
const EXPANSION_GUESS: usize = 3;

/// The most bytes that are compressed with zstd in one call, which needs room for all of the result.
const ONE_CALL_BYTES_MAX: usize = 4 << 20;

/// The memory of a decoder apart from its window or its blocks, and of the pieces that it fills.
const READER_BYTES: usize = 1 << 20;

/// How the records of a batch are compressed; the number is that of the batch attributes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Codec {
    /// As they are.
    #[default]
    None = 0,
    /// Gzip.
    Gzip = 1,
    /// Snappy.
    Snappy = 2,
    /// LZ4 frame.
    Lz4 = 3,
    /// Zstandard; Kafka refuses it in Produce before version 7 and Fetch before version 10.
    Zstd = 4,
}

/// Why bytes could not be compressed or decompressed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CompressionError {
    /// The output would be longer than allowed.
    #[error("decompressed size exceeds {limit} bytes")]
    TooLarge {
        /// The most bytes that were allowed.
        limit: usize,
    },
    /// The input is not what the codec writes.
    #[error("corrupt {codec} data: {reason}")]
    Corrupt {
        /// Name of the codec.
        codec: Codec,
        /// What the codec says.
        reason: String,
    },
    /// A number that is no codec.
    #[error("unknown compression codec {0}")]
    UnknownCodec(u8),
}

impl Codec {
    /// Every codec, `None` included.
    pub const ALL: [Self; 5] = [Self::None, Self::Gzip, Self::Snappy, Self::Lz4, Self::Zstd];

    /// The codec with this number.
    ///
    /// # Errors
    /// [`CompressionError::UnknownCodec`].
    pub fn from_id(id: u8) -> Result<Self, CompressionError> {
        Self::ALL.get(usize::from(id)).copied().ok_or(CompressionError::UnknownCodec(id))
    }

    /// The number in the batch attributes.
    #[must_use]
    pub const fn id(self) -> u8 {
        self as u8
    }

    /// Kafka's name, as in `compression.type`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }

    /// The codec with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| codec.name() == name)
    }

    /// The most memory that reading `data` piece by piece takes, according to its headers.
    #[must_use]
    pub fn reader_bytes(self, data: &[u8]) -> usize {
        let window = match self {
            Self::None | Self::Gzip => 0,
            Self::Snappy => data.len().saturating_mul(snappy::EXPANSION_MAX),
            // The decoder has two blocks of output and one of input.
            Self::Lz4 => 3 * lz4::Frame::parse(data).map_or(8 << 20, |frame| frame.block_bytes),
            Self::Zstd => zstandard::window_bytes(data),
        };
        window.saturating_add(READER_BYTES)
    }

    fn corrupt(self, reason: impl ToString) -> CompressionError {
        CompressionError::Corrupt { codec: self, reason: reason.to_string() }
    }
}

impl std::fmt::Display for Codec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.name())
    }
}

/// Compresses `data` as Kafka's own clients frame it.
///
/// # Errors
/// [`CompressionError::Corrupt`] when the codec fails, which none does on memory.
pub fn compress(codec: Codec, data: &[u8]) -> Result<Vec<u8>, CompressionError> {
    if codec == Codec::Zstd {
        // In one call it writes the size of the content in front of it.
        return zstd::bulk::compress(data, 0).map_err(|error| codec.corrupt(error));
    }
    let mut compressor = Compressor::new(codec)?;
    compressor.write(data)?;
    compressor.finish()
}

/// Compresses in another codec what `data` decompresses to, piece by piece.
///
/// # Errors
/// [`CompressionError::TooLarge`] when it decompresses to more than `max` bytes, or the result has more than `result_max`;
/// [`CompressionError::Corrupt`] when the input is not what its codec writes.
pub fn recompress(
    (from, data): (Codec, &[u8]),
    to: Codec,
    max: usize,
    result_max: usize,
) -> Result<Vec<u8>, CompressionError> {
    if (from, to) == (Codec::None, Codec::Zstd) && data.len() <= ONE_CALL_BYTES_MAX.min(max) {
        let mut result = vec![0; zstd::zstd_safe::compress_bound(data.len())];
        let len = zstandard::compress_into(data, &mut result)?;
        result.truncate(len);
        let fits = len <= result_max;
        return fits.then_some(result).ok_or(CompressionError::TooLarge { limit: result_max });
    }
    let mut pieces = Pieces::new(from, data, max)?;
    let mut compressor = Compressor::new(to)?;
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        let read = pieces.read(&mut piece)?;
        if read == 0 {
            break;
        }
        compressor.write(&piece[..read])?;
        if compressor.len() > result_max {
            return Err(CompressionError::TooLarge { limit: result_max });
        }
    }
    let result = compressor.finish()?;
    let fits = result.len() <= result_max;
    fits.then_some(result).ok_or(CompressionError::TooLarge { limit: result_max })
}

/// Decompresses `data` into at most `max` bytes. Uncompressed data is borrowed.
///
/// # Errors
/// [`CompressionError::TooLarge`] when more than `max` bytes would be produced;
/// [`CompressionError::Corrupt`] when the input is not what the codec writes.
pub fn decompress(
    codec: Codec,
    data: &[u8],
    max: usize,
) -> Result<Cow<'_, [u8]>, CompressionError> {
    match codec {
        Codec::None if data.len() > max => Err(CompressionError::TooLarge { limit: max }),
        Codec::None => Ok(Cow::Borrowed(data)),
        Codec::Zstd => zstandard::decompress(data, max).map(Cow::Owned),
        Codec::Gzip | Codec::Snappy | Codec::Lz4 => read_all(codec, data, max).map(Cow::Owned),
    }
}

fn read_all(codec: Codec, data: &[u8], max: usize) -> Result<Vec<u8>, CompressionError> {
    let guess = data.len().saturating_mul(EXPANSION_GUESS);
    let mut out = Vec::with_capacity(guess.min(max));
    let mut pieces = Pieces::new(codec, data, max)?;
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        let read = pieces.read(&mut piece)?;
        if read == 0 {
            return Ok(out);
        }
        out.extend_from_slice(&piece[..read]);
    }
}
