//! Zstandard. The streaming decoder needs the window that the frame header requests, up to 128 MiB.
//! Decompressing everything in one call needs no window, because the output serves as one.

use std::cell::RefCell;
use std::io::{self, Read};
use std::sync::MutexGuard;

use zstd::stream::read::Decoder;
use zstd::zstd_safe::zstd_sys::ZSTD_ErrorCode;
use zstd::zstd_safe::{
    CCtx, DCtx, find_frame_compressed_size, get_error_name, get_frame_content_size,
};

use super::pieces::{WINDOW_BYTES, hold_large_window};
use super::{Codec, CompressionError, EXPANSION_GUESS};

/// The largest window that Kafka's clients write and read, as a power of two.
const WINDOW_LOG_MAX: u32 = 27;

/// A frame that says that it is larger than this is not believed at once.
const EXPANSION_TRUSTED: usize = 64;

/// The output's buffer grows by this factor, from at least so many bytes.
const GROWTH: usize = 4;
const CAPACITY_MIN: usize = 1024;

/// What zstd returns when the output does not fit: errors are negated codes.
const TOO_SMALL: usize = 0_usize.wrapping_sub(ZSTD_ErrorCode::ZSTD_error_dstSize_tooSmall as usize);
const WINDOW_TOO_LARGE: usize =
    0_usize.wrapping_sub(ZSTD_ErrorCode::ZSTD_error_frameParameter_windowTooLarge as usize);

/// The level at which the broker compresses. Level 3 takes twice as long, and makes JSON no smaller.
pub(super) const LEVEL: i32 = 1;

thread_local! {
    // Creating a context takes longer than using it on a batch of ordinary size.
    static COMPRESSOR: RefCell<CCtx<'static>> = RefCell::new(CCtx::create());
    static DECOMPRESSOR: RefCell<DCtx<'static>> = RefCell::new(DCtx::create());
}

/// Writes one frame with `data` to `out`, and returns its length.
///
/// # Errors
/// [`CompressionError::TooLarge`] when the frame does not fit.
pub(crate) fn compress_into(data: &[u8], out: &mut [u8]) -> Result<usize, CompressionError> {
    let limit = out.len();
    let written = COMPRESSOR.with_borrow_mut(|context| context.compress(out, data, LEVEL));
    written.map_err(|code| error(code, limit))
}

/// Appends the content of `frames` to `out`, within the capacity that it has.
///
/// # Errors
/// [`CompressionError::TooLarge`] when the content does not fit, and [`CompressionError::Corrupt`].
pub(crate) fn decompress_into(frames: &[u8], out: &mut Vec<u8>) -> Result<(), CompressionError> {
    let (start, limit) = (out.len(), out.capacity() - out.len());
    let mut out = io::Cursor::new(out);
    out.set_position(start as u64);
    let written = DECOMPRESSOR.with_borrow_mut(|context| context.decompress(&mut out, frames));
    written.map(drop).map_err(|code| error(code, limit))
}

fn error(code: usize, limit: usize) -> CompressionError {
    match code {
        TOO_SMALL => CompressionError::TooLarge { limit },
        _ => Codec::Zstd.corrupt(get_error_name(code)),
    }
}

/// The window that the decoder needs for `data`. It is the largest one unless that is a single frame.
pub(super) fn window_bytes(data: &[u8]) -> usize {
    // RFC 8878, section 3.1.1.1.
    const SINGLE_SEGMENT: u8 = 1 << 5;
    let is_one_frame = find_frame_compressed_size(data) == Ok(data.len());
    let window = match *data {
        [0x28, 0xB5, 0x2F, 0xFD, flags, descriptor, ..] if is_one_frame => {
            let base = 1_u64 << (10 + (descriptor >> 3));
            match flags & SINGLE_SEGMENT {
                0 => Some(base + base / 8 * u64::from(descriptor & 7)),
                _ => get_frame_content_size(data).ok().flatten(),
            }
        }
        _ => None,
    };
    let window = window.and_then(|bytes| usize::try_from(bytes).ok());
    window.unwrap_or(usize::MAX).min(1 << WINDOW_LOG_MAX)
}

/// Reads what frames hold.
pub(super) struct Frames<'a> {
    data: &'a [u8],
    decoder: Option<Decoder<'static, &'a [u8]>>,
    read: u64,
    large: Option<MutexGuard<'static, ()>>,
}

impl<'a> Frames<'a> {
    /// No data are no frame.
    pub(super) fn new(data: &'a [u8]) -> io::Result<Self> {
        let decoder =
            if data.is_empty() { None } else { Some(decoder(data, WINDOW_BYTES.ilog2())?) };
        Ok(Self { data, decoder, read: 0, large: None })
    }
}

fn decoder(data: &[u8], window_log_max: u32) -> io::Result<Decoder<'static, &[u8]>> {
    let mut decoder = Decoder::with_buffer(data)?;
    decoder.window_log_max(window_log_max)?;
    Ok(decoder)
}

impl Read for Frames<'_> {
    fn read(&mut self, piece: &mut [u8]) -> io::Result<usize> {
        let Some(frames) = &mut self.decoder else {
            return Ok(0);
        };
        let mut read = frames.read(piece);
        let needs_more = |error: &io::Error| error.to_string() == get_error_name(WINDOW_TOO_LARGE);
        if self.large.is_none() && read.as_ref().is_err_and(needs_more) {
            // Restarts with the largest window. Frames before this one are read twice; no client
            // writes several.
            self.large = Some(hold_large_window());
            *frames = decoder(self.data, WINDOW_LOG_MAX)?;
            io::copy(&mut frames.by_ref().take(self.read), &mut io::sink())?;
            read = frames.read(piece);
        }
        self.read += read.as_ref().map_or(0, |read| *read as u64);
        read
    }
}

pub(super) fn decompress(data: &[u8], max: usize) -> Result<Vec<u8>, CompressionError> {
    let claimed = get_frame_content_size(data).ok().flatten();
    let claimed = claimed.and_then(|size| usize::try_from(size).ok());
    let capacity = match claimed {
        Some(size) => size.min(data.len().saturating_mul(EXPANSION_TRUSTED)),
        None => data.len().saturating_mul(EXPANSION_GUESS),
    };
    let mut capacity = capacity.max(CAPACITY_MIN).min(max);
    loop {
        let mut out = Vec::with_capacity(capacity);
        match decompress_into(data, &mut out) {
            Ok(()) if out.len() <= max => return Ok(out),
            Err(CompressionError::TooLarge { .. }) if capacity < max => {
                capacity = capacity.saturating_mul(GROWTH).min(max);
            }
            Ok(()) | Err(CompressionError::TooLarge { .. }) => {
                return Err(CompressionError::TooLarge { limit: max });
            }
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    /// A frame without a content size, as streaming encoders write it.
    fn streamed(data: &[u8], level: i32, window_log: u32) -> Vec<u8> {
        let mut encoder = zstd::stream::Encoder::new(Vec::new(), level).unwrap();
        encoder.window_log(window_log).unwrap();
        encoder.write_all(data).unwrap();
        encoder.finish().unwrap()
    }

    fn pieced(data: &[u8], max: usize) -> Result<Vec<u8>, CompressionError> {
        super::super::read_all(Codec::Zstd, data, max)
    }

    #[test]
    fn a_large_window_behind_a_small_one_loses_and_repeats_nothing() {
        let small: Vec<u8> = (0..200_000_u32).map(|i| (i % 253) as u8).collect();
        let mut frames = streamed(&small, 3, 12);
        frames.extend(streamed(b"large window", 19, 27));
        let expected = [&small[..], b"large window"].concat();
        assert_eq!(pieced(&frames, 1 << 20).unwrap(), expected);
    }

    #[test]
    fn any_window_and_ratio_is_decompressed() {
        let data: Vec<u8> = (0..300_000_u32).map(|i| (i / 7 % 251) as u8).collect();
        for (level, window_log) in [(1, 10), (3, 21), (19, 27)] {
            let frame = streamed(&data, level, window_log);
            for decompress in [decompress, pieced] {
                assert_eq!(decompress(&frame, data.len()).unwrap(), data);
                let short = decompress(&frame, data.len() - 1);
                assert!(matches!(short, Err(CompressionError::TooLarge { .. })));
            }
        }
        let zeros = vec![0; 5_000_000];
        let frame = streamed(&zeros, 3, 21);
        assert_eq!(decompress(&frame, 6_000_000).unwrap(), zeros);
        let sized = zstd::bulk::compress(&zeros, 3).unwrap();
        assert_eq!(decompress(&sized, 5_000_000).unwrap(), zeros);
    }

    #[test]
    fn frames_may_follow_each_other_and_garbage_may_not() {
        let mut frames = streamed(b"one ", 3, 21);
        frames.extend(zstd::bulk::compress(b"two", 3).unwrap());
        let cut = streamed(b"whole", 3, 10);
        for decompress in [decompress, pieced] {
            assert_eq!(decompress(&frames, 100).unwrap(), b"one two");
            assert_eq!(decompress(&[], 100).unwrap(), b"");
            let garbage = [&frames[..], b"garbage"].concat();
            assert!(matches!(decompress(&garbage, 100), Err(CompressionError::Corrupt { .. })));
            for end in 1..cut.len() {
                assert!(decompress(&cut[..end], 100).is_err(), "cut at {end}");
            }
        }
    }
}
