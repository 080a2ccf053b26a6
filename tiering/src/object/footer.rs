//! The footer of an object: how it is found, checked and searched.

use bytes::Bytes;
use object_store::path::Path;

use super::blocks::{Blocks, words};
use crate::checksum::Crc32c;
use crate::error::TierError;
use crate::format::envelope::{self, HEAD_BYTES, Kind};
use crate::format::{
    self, AbortedTransaction, FOOTER_BYTES_MAX, MergedPart, SegmentEntry, SegmentFooter,
};
use crate::options::CHUNK_BYTES;
use crate::segment_source::EpochStart;

/// A reader without a manifest reads this much of the end of an object; it nearly always holds the
/// whole footer.
pub(crate) const TAIL_BYTES: u64 = 64 * 1024;

/// A footer as it is stored: body first, head last.
pub(crate) struct SealedFooter {
    pub(crate) body: Bytes,
    pub(crate) head: Bytes,
    /// CRC-32C of both.
    pub(crate) checksum: u32,
}

/// Encodes a footer that starts at `position` of its object.
pub(crate) fn seal(record: &SegmentFooter, position: u64) -> Result<SealedFooter, TierError> {
    let place = |stored: usize| position + (stored + HEAD_BYTES) as u64;
    let version = match record.stored_block_bytes.is_empty() {
        true => envelope::FORMAT_VERSION,
        false => envelope::EXTENDED_VERSION,
    };
    let (head, body) = envelope::pack(Kind::Footer, version, &format::encode(record)?, place)?;
    let mut checksum = Crc32c::default();
    checksum.update(&body);
    checksum.update(&head);
    Ok(SealedFooter { checksum: checksum.finish(), body, head })
}

/// A checked footer.
#[derive(Debug)]
pub(crate) struct Footer {
    record: SegmentFooter,
    blocks: Blocks,
    block_checksums: Vec<u32>,
    weight: usize,
}

impl Footer {
    /// Reads the footer that a manifest entry refers to; `stored` is the object from the footer's
    /// position to its end.
    pub(crate) fn open(
        key: &Path,
        entry: &SegmentEntry,
        stored: &Bytes,
    ) -> Result<Self, TierError> {
        let mut checksum = Crc32c::default();
        checksum.update(stored);
        if checksum.finish() != entry.footer_checksum {
            return Err(TierError::corrupt(
                "footer",
                key,
                "it does not match the manifest's checksum",
            ));
        }
        let footer = Self::from_tail(key, u64::try_from(entry.object_bytes).unwrap_or(0), stored)?;
        let record = &footer.record;
        let same = record.object_id == entry.object_id
            && record.base_offset == entry.base_offset
            && record.end_offset == entry.end_offset
            && record.data_bytes == entry.data_bytes
            && record.leader_epoch == entry.leader_epoch;
        if same {
            Ok(footer)
        } else {
            Err(TierError::corrupt("footer", key, "it belongs to another object"))
        }
    }

    /// Reads a footer from the end of an object of `object_bytes`; `tail` holds at least the whole
    /// footer.
    pub(crate) fn from_tail(
        key: &Path,
        object_bytes: u64,
        tail: &Bytes,
    ) -> Result<Self, TierError> {
        let head = read_tail_head(key, object_bytes, tail)?;
        let Some(start) = tail.len().checked_sub(HEAD_BYTES + head.stored_bytes) else {
            return Err(TierError::corrupt("footer", key, "it is longer than what was read of it"));
        };
        let stored = tail.slice(start..tail.len() - HEAD_BYTES);
        let body = envelope::unpack(Kind::Footer, key, &head, stored, FOOTER_BYTES_MAX)?;
        let weight = body.len() + 256;
        let record: SegmentFooter = format::decode(key, body)?;
        Self::check(key, record, weight, object_bytes - (HEAD_BYTES + head.stored_bytes) as u64)
    }

    /// Bytes from the end of the object that hold its whole footer.
    pub(crate) fn tail_bytes(
        key: &Path,
        object_bytes: u64,
        tail: &Bytes,
    ) -> Result<u64, TierError> {
        Ok((HEAD_BYTES + read_tail_head(key, object_bytes, tail)?.stored_bytes) as u64)
    }

    fn check(
        key: &Path,
        record: SegmentFooter,
        weight: usize,
        footer_position: u64,
    ) -> Result<Self, TierError> {
        let corrupt = |detail: &str| Err(TierError::corrupt("footer", key, detail));
        let blocks = Blocks::of(&record).map_err(|why| TierError::corrupt("footer", key, why))?;
        let snapshot_bytes = u64::try_from(record.producer_snapshot_bytes).unwrap_or(u64::MAX);
        if blocks.stored_end().checked_add(snapshot_bytes) != Some(footer_position) {
            return corrupt("data and snapshot do not end where the footer begins");
        }
        if record.base_offset < 0 || record.end_offset <= record.base_offset {
            return corrupt("the offset range is empty");
        }
        let ordered = record
            .index
            .windows(2)
            .all(|w| w[0].offset < w[1].offset && w[0].position < w[1].position);
        let bounded = record.index.first().is_some_and(|first| first.position == 0)
            && record.index.last().is_some_and(|last| last.position < record.data_bytes);
        if !ordered || !bounded {
            return corrupt("the index is not in order");
        }
        if !has_valid_parts(&record) {
            return corrupt("the parts do not add up to the object");
        }
        let block_checksums = words(&record.block_checksums).collect();
        Ok(Self { record, blocks, block_checksums, weight })
    }

    /// The record as it was stored.
    pub(crate) fn record(&self) -> &SegmentFooter {
        &self.record
    }

    /// Where the blocks are stored.
    pub(crate) fn blocks(&self) -> &Blocks {
        &self.blocks
    }

    /// As [`Self::record`].
    pub(crate) fn into_record(self) -> SegmentFooter {
        self.record
    }

    /// True if `other` is the footer of an object with the same batches.
    pub(crate) fn has_data_of(&self, other: &SegmentFooter) -> bool {
        self.record.data_bytes == other.data_bytes
            && self.record.block_bytes == other.block_bytes
            && self.record.block_checksums == other.block_checksums
    }

    /// Bytes of batches.
    pub(crate) fn data_bytes(&self) -> u64 {
        self.record.data_bytes as u64
    }

    /// A checksum for each block.
    pub(crate) fn block_checksums(&self) -> &[u32] {
        &self.block_checksums
    }

    /// Chunks of batches.
    pub(crate) fn chunks(&self) -> u32 {
        u32::try_from(self.data_bytes().div_ceil(CHUNK_BYTES as u64)).unwrap_or(u32::MAX)
    }

    /// Bytes this footer occupies in memory, about.
    pub(crate) fn weight(&self) -> usize {
        self.weight
            + self.block_checksums.len() * 12
            + (self.record.index.len() + self.record.parts.len()) * 24
    }

    /// Positions `[start, end)` of a chunk.
    pub(crate) fn chunk_range(&self, chunk: u32) -> std::ops::Range<u64> {
        let start = u64::from(chunk) * CHUNK_BYTES as u64;
        start.min(self.data_bytes())..(start + CHUNK_BYTES as u64).min(self.data_bytes())
    }

    /// The first block of a chunk whose bytes do not match.
    pub(crate) fn damaged_block(&self, chunk: u32, data: &[u8]) -> Option<usize> {
        let block_bytes = self.record.block_bytes as usize;
        let first = chunk as usize * (CHUNK_BYTES / block_bytes);
        data.chunks(block_bytes)
            .enumerate()
            .find(|(i, block)| {
                self.block_checksums.get(first + i) != Some(&crate::checksum::crc32c(block))
            })
            .map(|(i, _)| first + i)
    }

    /// Position of an indexed batch at or before the one that holds `offset`.
    pub(crate) fn position_before(&self, offset: i64) -> u64 {
        let after = self.record.index.partition_point(|entry| entry.offset <= offset);
        self.record.index[after.saturating_sub(1)].position as u64
    }

    /// The offset of the first indexed batch that is at most `bytes` before `end`, or else of the
    /// last one that begins before `end`; and the approximate number of bytes from there to `end`.
    pub(crate) fn last_part(&self, end: i64, bytes: u64) -> (i64, u64) {
        let index = &self.record.index;
        let after = index.partition_point(|entry| entry.offset < end).max(1);
        let stop =
            index.get(after).map_or_else(|| self.data_bytes(), |entry| entry.position as u64);
        let left = |position: i64| stop.saturating_sub(position as u64);
        let first = index[..after].partition_point(|entry| left(entry.position) > bytes);
        let entry = &index[first.min(after - 1)];
        (entry.offset, left(entry.position))
    }

    /// The first position at which a record with at least this timestamp can be.
    pub(crate) fn position_before_timestamp(&self, timestamp: i64) -> u64 {
        let index = &self.record.index;
        // Earlier versions did not index the batches whose headers have no largest timestamp.
        if index.get(1).is_some_and(|second| second.max_timestamp_before < 0) {
            return 0;
        }
        let after = index.partition_point(|entry| entry.max_timestamp_before < timestamp);
        self.record.index[after.saturating_sub(1)].position as u64
    }

    /// Leader epochs of the range.
    pub(crate) fn leader_epochs(&self) -> Vec<EpochStart> {
        let start = |epoch: &format::FooterEpoch| EpochStart {
            leader_epoch: epoch.leader_epoch,
            start_offset: epoch.start_offset,
        };
        self.record.leader_epochs.iter().map(start).collect()
    }

    /// True if every transaction that began below `offset` has its marker below the end of this
    /// segment.
    pub(crate) fn is_settled_below(&self, offset: i64) -> bool {
        self.open_transaction_offset().is_none_or(|open| open >= offset)
    }

    /// First offset of the oldest transaction without a marker below the end of this segment.
    pub(crate) fn open_transaction_offset(&self) -> Option<i64> {
        Some(self.record.open_transaction_offset).filter(|offset| *offset >= 0)
    }

    /// Positions `[start, end)` of the producer snapshot, and its checksum.
    pub(crate) fn producer_snapshot(&self) -> (std::ops::Range<u64>, u32) {
        let start = self.blocks.stored_end();
        let bytes = self.record.producer_snapshot_bytes as u64;
        (start..start + bytes, self.record.producer_snapshot_checksum)
    }

    /// Aborted transactions of the range.
    pub(crate) fn aborted(&self) -> &[AbortedTransaction] {
        &self.record.aborted_transactions
    }
}

/// Whether the parts of a merged object are in order, and have exactly its offsets and bytes.
fn has_valid_parts(record: &SegmentFooter) -> bool {
    let add = |(end_offset, bytes): (i64, i64), part: &MergedPart| {
        let is_valid = part.end_offset > end_offset && part.data_bytes > 0;
        Some((part.end_offset, bytes.checked_add(part.data_bytes).filter(|_| is_valid)?))
    };
    let total = record.parts.iter().try_fold((record.base_offset, 0), add);
    record.parts.is_empty() || total == Some((record.end_offset, record.data_bytes))
}

fn read_tail_head(
    key: &Path,
    object_bytes: u64,
    tail: &Bytes,
) -> Result<envelope::Head, TierError> {
    let Some(head_at) = tail.len().checked_sub(HEAD_BYTES) else {
        return Err(TierError::corrupt("footer", key, "the object is too short"));
    };
    let head = envelope::read_head(Kind::Footer, key, &tail[head_at..])?;
    if head.place != object_bytes {
        let detail =
            format!("the object has {object_bytes} bytes, but its header says {}", head.place);
        return Err(TierError::corrupt("footer", key, detail));
    }
    if (HEAD_BYTES + head.stored_bytes) as u64 > object_bytes {
        return Err(TierError::corrupt("footer", key, "it is longer than the object"));
    }
    Ok(head)
}
