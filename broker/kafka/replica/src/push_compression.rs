//! Compresses a partition's records for its followers, once for all of them (ADR 0032).
//!
//! Followers are served at different moments, and so get different ranges. Records are therefore
//! compressed in small pieces, and a later range reuses each piece that lies within it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::codec::Records;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{BatchHeader, batch_headers};
use strandline_resources::{Pool, Reservation};

const ZSTD_LEVEL: i32 = 1;

/// A piece ends with the batch that reaches this size. Larger ones hardly compress better.
const PIECE_BYTES: usize = 48 << 10;

/// More would keep the connection's thread from the other partitions for too long.
const ORIGINAL_BYTES_MAX: usize = 8 << 20;

/// After records that did not shrink enough, this many times their size is sent without a try.
const SKIPPED_FACTOR: usize = 64;

/// What a batch begins with: its offset, length, leader epoch, format and checksum.
const IDENTITY_BYTES: usize = 21;

/// What a piece takes besides its bytes.
const PIECE_OVERHEAD_BYTES: usize = 256;

/// Why records are compressed for a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Saving {
    /// It is in another zone, where each byte costs money.
    Traffic,
    /// It is in the same zone. Fewer packets must make up for the work.
    Cpu,
}

impl Saving {
    fn bytes_min(self) -> usize {
        match self {
            Self::Traffic => 512,
            Self::Cpu => 16 << 10,
        }
    }

    fn is_reached(self, original: usize, compressed: usize) -> bool {
        match self {
            Self::Traffic => compressed < original - original / 8,
            Self::Cpu => compressed < original / 3,
        }
    }
}

/// The state that the sessions of one partition share.
#[derive(Debug, Default)]
pub(super) struct PushCompressor {
    /// By their first offsets.
    pieces: BTreeMap<i64, Piece>,
    /// For each [`Saving`].
    skipped_bytes: [usize; 2],
}

/// Consecutive batches as one zstd frame.
#[derive(Debug)]
struct Piece {
    /// The beginnings of the batches. Offsets would not do, because a log can be rewritten.
    identity: Vec<u8>,
    frame: Bytes,
    _memory: Reservation,
}

struct Batch<'a> {
    header: BatchHeader,
    bytes: &'a [u8],
}

impl PushCompressor {
    /// The zstd frames of `records`, or `None` if they are better sent as they are. New pieces from
    /// `high_watermark` on are kept for the other followers, as far as `memory` allows.
    pub(super) fn compress(
        &mut self,
        records: &Records,
        saving: Saving,
        high_watermark: i64,
        memory: &Arc<Pool>,
    ) -> Option<Records> {
        let skipped = &mut self.skipped_bytes[saving as usize];
        if *skipped > 0 || !(saving.bytes_min()..=ORIGINAL_BYTES_MAX).contains(&records.len()) {
            *skipped = skipped.saturating_sub(records.len());
            return None;
        }
        let batches = plain_batches(records)?;
        let mut frames = Records::default();
        let mut rest = &batches[..];
        while let Some(first) = rest.first() {
            if let Some(piece) = self.piece_at(rest) {
                frames.push(piece.frame.clone());
                rest = &rest[piece.identity.len() / IDENTITY_BYTES..];
                continue;
            }
            let (piece, after) = rest.split_at(self.piece_len(rest));
            let frame = compress(piece)?;
            frames.push(frame.clone());
            let bytes = frame.len() + piece.len() * IDENTITY_BYTES + PIECE_OVERHEAD_BYTES;
            if first.header.base_offset >= high_watermark
                && let Some(memory) = memory.try_reserve(bytes)
            {
                let piece = Piece { identity: identity(piece), frame, _memory: memory };
                self.pieces.insert(first.header.base_offset, piece);
            }
            rest = after;
        }
        if !saving.is_reached(records.len(), frames.len()) {
            self.skipped_bytes[saving as usize] = records.len() * SKIPPED_FACTOR;
        }
        (frames.len() < records.len()).then_some(frames)
    }

    /// Drops the pieces that every follower in sync has received.
    pub(super) fn release_below(&mut self, high_watermark: i64) {
        while let Some(first) = self.pieces.first_entry().filter(|it| *it.key() < high_watermark) {
            first.remove();
        }
    }

    /// The piece that has the first of these batches.
    fn piece_at(&self, batches: &[Batch<'_>]) -> Option<&Piece> {
        let piece = self.pieces.get(&batches.first()?.header.base_offset)?;
        let batches = batches.get(..piece.identity.len() / IDENTITY_BYTES)?;
        (identity(batches) == piece.identity).then_some(piece)
    }

    /// The number of batches for a new piece, which ends where an existing one begins.
    fn piece_len(&self, batches: &[Batch<'_>]) -> usize {
        let mut bytes = 0;
        let ends_before = |next: &usize| {
            bytes += batches[next - 1].bytes.len();
            bytes >= PIECE_BYTES || self.pieces.contains_key(&batches[*next].header.base_offset)
        };
        (1..batches.len()).find(ends_before).unwrap_or(batches.len())
    }
}

/// All batches, unless producers have compressed most of the bytes.
fn plain_batches(records: &Records) -> Option<Vec<Batch<'_>>> {
    let mut batches = Vec::new();
    let mut all_bytes = 0;
    let mut plain_bytes = 0;
    for slice in records.slices() {
        for (at, header) in batch_headers(slice) {
            let bytes = &slice[at..at + header.total_len()];
            all_bytes += bytes.len();
            if matches!(header.attributes.codec(), Ok(Codec::None)) {
                plain_bytes += bytes.len();
            }
            batches.push(Batch { header, bytes });
        }
    }
    (all_bytes == records.len() && plain_bytes >= all_bytes / 2).then_some(batches)
}

fn identity(batches: &[Batch<'_>]) -> Vec<u8> {
    batches.iter().flat_map(|batch| &batch.bytes[..IDENTITY_BYTES]).copied().collect()
}

fn compress(batches: &[Batch<'_>]) -> Option<Bytes> {
    thread_local! {
        static ZSTD: RefCell<Option<zstd::bulk::Compressor<'static>>> =
            RefCell::new(zstd::bulk::Compressor::new(ZSTD_LEVEL).ok());
    }
    let joined;
    let original = match batches {
        [only] => only.bytes,
        _ => {
            joined = batches.iter().map(|batch| batch.bytes).collect::<Vec<_>>().concat();
            &joined[..]
        }
    };
    let frame = ZSTD.with_borrow_mut(|zstd| zstd.as_mut()?.compress(original).ok())?;
    // The buffer is larger than the original.
    Some(Bytes::copy_from_slice(&frame))
}

/// The batches of a push; `None` if its frames do not hold `original_bytes`.
pub(super) fn decompress(records: Records, original_bytes: i32) -> Option<Records> {
    thread_local! {
        static ZSTD: RefCell<zstd::bulk::Decompressor<'static>> = RefCell::default();
    }
    let length = match usize::try_from(original_bytes) {
        Ok(0) => return Some(records),
        Ok(length @ ..=ORIGINAL_BYTES_MAX) => length,
        _ => return None,
    };
    let batches = ZSTD.with_borrow_mut(|zstd| zstd.decompress(&records.to_bytes(), length)).ok()?;
    (batches.len() == length).then(|| Records::from(Bytes::from(batches)))
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};
    use strandline_protocol::record_batch::RecordBatchBuilder;
    use strandline_resources::{MemoryBudget, PoolName};

    use super::*;

    fn pool(total: u64) -> Arc<Pool> {
        Arc::clone(MemoryBudget::new(total).pool(PoolName::Replication))
    }

    fn batch(offset: i64, codec: Codec, value: &[u8]) -> Bytes {
        let mut builder = RecordBatchBuilder::new(codec).base_offset(offset);
        builder.append(0, None, Some(value), &[]).unwrap();
        builder.build().unwrap()
    }

    fn log(letter: u8) -> Vec<Bytes> {
        let value = |offset: i64| vec![letter; [600, 9_000, 70_000][offset as usize % 7 % 3]];
        (0..40).map(|offset| batch(offset, Codec::None, &value(offset))).collect()
    }

    #[test]
    fn any_range_arrives_unchanged_also_if_the_log_was_rewritten() {
        let mut random = SmallRng::seed_from_u64(1);
        let logs = [log(b'a'), log(b'b')];
        for memory in [pool(1 << 30), pool(20_000)] {
            let mut compressor = PushCompressor::default();
            for _ in 0..300 {
                let start = random.random_range(0..40);
                let range = start..random.random_range(start + 1..=40);
                let records = Records::from(logs[random.random_range(0..2)][range].to_vec());
                let frames = compressor.compress(&records, Saving::Traffic, 0, &memory).unwrap();
                let length = i32::try_from(records.len()).unwrap();
                for wrong in [-1, length - 1, length + 1, i32::MAX] {
                    assert!(decompress(frames.clone(), wrong).is_none());
                }
                assert_eq!(decompress(frames, length).unwrap().to_bytes(), records.to_bytes());
            }
            assert!(memory.used() > 0);
            compressor.release_below(40);
            assert_eq!(memory.used(), 0);
        }
    }

    #[test]
    fn a_later_follower_gets_the_frames_of_the_first() {
        let log = log(b'a');
        let memory = pool(1 << 30);
        let mut compressor = PushCompressor::default();
        let mut addresses = |batches: &[Bytes]| {
            let records = Records::from(batches.to_vec());
            let frames = compressor.compress(&records, Saving::Traffic, 0, &memory).unwrap();
            frames.slices().iter().map(|frame| frame.as_ptr()).collect::<Vec<_>>()
        };
        let first: Vec<_> = log.chunks(5).flat_map(&mut addresses).collect();
        assert_eq!(addresses(&log), first);
    }

    #[test]
    fn what_does_not_shrink_is_rarely_tried() {
        let mut random = SmallRng::seed_from_u64(2);
        let noise: Vec<u8> = (0..2_000).map(|_| random.random()).collect();
        let memory = pool(1 << 30);
        for (codec, tries) in [(Codec::Lz4, 0), (Codec::None, 10)] {
            let mut compressor = PushCompressor::default();
            for offset in 0..650 {
                let records = Records::from(batch(offset, codec, &noise));
                compressor.compress(&records, Saving::Traffic, 0, &memory);
            }
            assert_eq!(compressor.pieces.len(), tries);
            let text = Records::from(batch(650, Codec::None, &[b'a'; 2_000]));
            assert!(compressor.compress(&text, Saving::Traffic, 0, &memory).is_some());
        }
    }
}
