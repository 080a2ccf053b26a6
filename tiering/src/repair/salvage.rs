//! Reads the intact batches of an object that may be damaged, truncated, or without a footer.
//!
//! The checksum of a batch does not cover its offset and leader epoch, and a record may hold bytes
//! that look like a batch. So where a block does not match its checksum, a batch counts only if it
//! continues the one before it, or if it leads exactly to an entry of the footer's index.
//!
//! Nor does a batch name its partition. Only the manifest proves that, through the checksum of the
//! footer and the footer's checksum of the block with the batch's header.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Buf as _, Bytes, BytesMut};
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore, ObjectStoreExt as _};
use strandline_log::BATCH_BYTES_MAX;
use strandline_protocol::record_batch::{BatchHeader, HEADER_LEN, RecordBatch};

use super::unless_damaged;
use crate::checksum::crc32c;
use crate::error::TierError;
use crate::format::SegmentEntry;
use crate::format::envelope::{self, HEAD_BYTES, Kind};
use crate::inspect::read_footer;
use crate::object::Footer;
use crate::options::BLOCK_BYTES;
use crate::segment_source::ProducersAtEnd;
use crate::store::classify::classify;
use crate::store::get_exact;

/// The bytes of one request, and of one step.
const READ_BYTES: u64 = 4 << 20;

/// The bytes of an object or of one of its old versions, as far as they exist.
pub(super) struct StoredObject {
    store: Arc<dyn ObjectStore>,
    key: Path,
    version: Option<String>,
    /// 0 if it is missing.
    size: u64,
    /// The last response, and its position.
    ahead: (u64, Bytes),
}

impl StoredObject {
    /// It should have `bytes`, and an old version is known to.
    pub(super) async fn open(
        store: &Arc<dyn ObjectStore>,
        key: Path,
        version: Option<String>,
        bytes: i64,
    ) -> Result<Self, TierError> {
        let mut size = bytes.unsigned_abs();
        if version.is_none() && size > 0 {
            let head = store.head(&key).await.map_err(|error| classify("head", &key, error));
            size = unless_damaged(head)?.map_or(0, |object| object.size);
        }
        Ok(Self { store: Arc::clone(store), key, version, size, ahead: (0, Bytes::new()) })
    }

    /// Whether it ends like another object than that of `entry`, as after a copy to the wrong key.
    async fn is_foreign(&mut self, entry: &SegmentEntry) -> Result<bool, TierError> {
        if self.version.is_some() || self.size < HEAD_BYTES as u64 {
            return Ok(false);
        }
        let head = self.read(self.size - HEAD_BYTES as u64..self.size).await?;
        let footer = unless_damaged(read_footer(self.store.as_ref(), &self.key).await)?;
        Ok(footer.is_some_and(|footer| footer.object_id != entry.object_id)
            || envelope::read_head(Kind::Tail, &self.key, &head).is_ok())
    }

    /// The result is shorter than `range` if the object is.
    pub(super) async fn read(&mut self, range: Range<u64>) -> Result<Bytes, TierError> {
        let (start, end) = (range.start, range.end.min(self.size));
        if start >= end {
            return Ok(Bytes::new());
        }
        if start < self.ahead.0 || end > self.ahead.0 + self.ahead.1.len() as u64 {
            let (key, range) = (&self.key, start..end.max(start + READ_BYTES).min(self.size));
            let bytes = if self.version.is_none() {
                get_exact(self.store.as_ref(), key, range, usize::MAX).await?.pop()
            } else {
                let options = GetOptions::new().with_version(self.version.clone());
                let read = async {
                    self.store.get_opts(key, options.with_range(Some(range))).await?.bytes().await
                };
                Some(read.await.map_err(|error| classify("get", key, error))?)
            };
            self.ahead = (start, bytes.unwrap_or_default());
        }
        let at = |position: u64| ((position - self.ahead.0) as usize).min(self.ahead.1.len());
        Ok(self.ahead.1.slice(at(start)..at(end)))
    }
}

/// The next part of an object.
pub(super) enum Salvaged {
    Batches(Vec<RecordBatch>),
    /// Intact batches that fit their place, but that no checksum ties to the manifest.
    Unproven(Vec<RecordBatch>),
    /// Nothing can be read below this offset.
    Unreadable(i64),
    End,
}

/// Goes through an object in order.
pub(super) struct Salvage {
    stored: StoredObject,
    entry: SegmentEntry,
    footer: Option<Footer>,
    /// The next block, and where it is stored if there is no footer to tell.
    block: (usize, u64),
    /// The original bytes from `position` on.
    buffer: BytesMut,
    position: u64,
    /// The end of the last block that no checksum has confirmed.
    doubtful_end: u64,
    next_offset: i64,
}

impl Salvage {
    pub(super) async fn open(
        mut stored: StoredObject,
        entry: SegmentEntry,
    ) -> Result<Self, TierError> {
        let end = entry.footer_position.unsigned_abs()..entry.object_bytes.unsigned_abs();
        let end = stored.read(end).await?;
        let footer = unless_damaged(Footer::open(&stored.key, &entry, &end))?;
        if footer.is_none() && stored.is_foreign(&entry).await? {
            stored.size = 0;
        }
        // The first batch may begin below the object.
        let first = footer.as_ref().and_then(|footer| footer.record().index.first());
        let next_offset = first.map_or(entry.base_offset, |first| first.offset);
        let (block, buffer, position, doubtful_end) = Default::default();
        Ok(Self { stored, entry, footer, block, buffer, position, doubtful_end, next_offset })
    }

    pub(super) fn footer(&self) -> Option<&Footer> {
        self.footer.as_ref()
    }

    /// Skips to the last indexed batch at or before `offset`. Nothing must have been read yet.
    pub(super) async fn seek(&mut self, offset: i64) -> Result<(), TierError> {
        let Some(footer) = &self.footer else { return Ok(()) };
        let Some(indexed) = footer.record().index.iter().rfind(|it| it.offset <= offset) else {
            return Ok(());
        };
        let position = indexed.position.unsigned_abs();
        self.block.0 = footer.blocks().covering(&(position..position + 1)).start;
        (self.position, self.next_offset) =
            (footer.blocks().position(self.block.0), indexed.offset);
        self.load(position).await?;
        self.skip((position - self.position) as usize);
        Ok(())
    }

    /// The producers at the end of the object; `None` if they are damaged.
    pub(super) async fn producers(&mut self) -> Result<Option<ProducersAtEnd>, TierError> {
        let Some(footer) = &self.footer else { return Ok(None) };
        let (range, checksum) = footer.producer_snapshot();
        let open_transaction_offset = footer.open_transaction_offset();
        let snapshot = self.stored.read(range).await?;
        let producers = ProducersAtEnd { snapshot, open_transaction_offset };
        Ok(Some(producers).filter(|it| crc32c(&it.snapshot) == checksum))
    }

    /// Reads everything, and returns whether all batches are intact.
    pub(super) async fn is_whole(&mut self) -> Result<bool, TierError> {
        loop {
            match self.next().await? {
                Salvaged::Batches(_) => {}
                Salvaged::Unproven(_) | Salvaged::Unreadable(_) => return Ok(false),
                Salvaged::End => return Ok(true),
            }
        }
    }

    /// Reads everything, and returns whether only the footer is damaged: the object and its batches
    /// have exactly the lengths, offsets, leader epochs and largest timestamp of the manifest's entry.
    pub(super) async fn matches_entry(&mut self) -> Result<bool, TierError> {
        if self.stored.size != self.entry.object_bytes.unsigned_abs() {
            return Ok(false);
        }
        let mut max_timestamp = -1;
        loop {
            match self.next().await? {
                Salvaged::Batches(batches) | Salvaged::Unproven(batches) => {
                    let timestamps = batches.iter().map(RecordBatch::max_timestamp);
                    max_timestamp = timestamps.fold(max_timestamp, i64::max);
                }
                Salvaged::Unreadable(_) => return Ok(false),
                Salvaged::End => break,
            }
        }
        Ok(self.next_offset == self.entry.end_offset && max_timestamp == self.entry.max_timestamp)
    }

    /// The first offset from `offset` on at which a batch of the original is known to end.
    pub(super) fn border_from(&self, offset: i64) -> i64 {
        let index = self.footer.iter().flat_map(|footer| &footer.record().index);
        index.map(|it| it.offset).find(|border| *border >= offset).unwrap_or(self.entry.end_offset)
    }

    /// Whether the header at the current position is in a block that no checksum has confirmed.
    async fn is_doubtful(&mut self) -> Result<bool, TierError> {
        self.load(self.position + HEADER_LEN as u64).await?;
        Ok(self.position < self.doubtful_end)
    }

    pub(super) async fn next(&mut self) -> Result<Salvaged, TierError> {
        let (mut batches, start) = (Vec::new(), self.position);
        let data_bytes = self.entry.data_bytes.unsigned_abs();
        let is_doubtful = self.is_doubtful().await?;
        while self.position < data_bytes.min(start + READ_BYTES)
            && self.is_doubtful().await? == is_doubtful
            && let Some(batch) = self.batch(is_doubtful).await?
        {
            batches.push(batch);
        }
        if !batches.is_empty() {
            return Ok(if is_doubtful {
                Salvaged::Unproven(batches)
            } else {
                Salvaged::Batches(batches)
            });
        } else if self.position >= data_bytes && self.entry.object_bytes > 0 {
            return Ok(Salvaged::End);
        }
        let (position, offset) = self.next_indexed();
        if self.footer.is_some() {
            self.load(position).await?;
            let before = &self.buffer[..(position - self.position) as usize];
            let found = resume_at(before, self.next_offset..offset);
            let (at, offset) = found.unwrap_or((before.len(), offset));
            self.skip(at);
            self.next_offset = offset;
        } else {
            (self.position, self.next_offset) = (position, offset);
        }
        Ok(Salvaged::Unreadable(self.next_offset))
    }

    /// The position and offset of the next batch that the index has, or of the end.
    fn next_indexed(&self) -> (u64, i64) {
        let index = self.footer.as_ref().map_or(&[][..], |footer| &footer.record().index);
        let after = index.partition_point(|it| it.position.unsigned_abs() <= self.position);
        let end = (self.entry.data_bytes.unsigned_abs(), self.entry.end_offset);
        index.get(after).map_or(end, |it| (it.position.unsigned_abs(), it.offset))
    }

    /// Takes the batch at the current position, if it is intact.
    async fn batch(&mut self, is_doubtful: bool) -> Result<Option<RecordBatch>, TierError> {
        let (room, end_offset) = self.next_indexed();
        let room = (room - self.position).min(BATCH_BYTES_MAX as u64);
        let header = BatchHeader::parse(&self.buffer).ok();
        let Some(header) = header.filter(|header| header.total_len() as u64 <= room) else {
            return Ok(None);
        };
        self.load(self.position + header.total_len() as u64).await?;
        let epochs = self.entry.leader_epochs.iter();
        let epoch = epochs.take_while(|it| it.start_offset <= header.last_offset()).last();
        let is_in_place = header.base_offset == self.next_offset
            && header.end_offset() <= end_offset
            && header.max_timestamp <= self.entry.max_timestamp
            && epoch.is_none_or(|it| it.leader_epoch == header.partition_leader_epoch);
        if is_doubtful && !is_in_place || !header.matches_crc(&self.buffer[..header.total_len()]) {
            return Ok(None);
        }
        self.position += header.total_len() as u64;
        self.next_offset = header.end_offset();
        Ok(RecordBatch::parse(&self.buffer.split_to(header.total_len()).freeze()).ok())
    }

    fn skip(&mut self, bytes: usize) {
        self.buffer.advance(bytes);
        self.position += bytes as u64;
    }

    /// Makes the buffer reach `end`. What cannot be decoded is filled with zeros.
    async fn load(&mut self, end: u64) -> Result<(), TierError> {
        let data_bytes = self.entry.data_bytes.unsigned_abs();
        while self.position + (self.buffer.len() as u64) < end.min(data_bytes) {
            let (start, block) = (self.position + self.buffer.len() as u64, self.block.0);
            let (mut original, length) = match &self.footer {
                Some(footer) => {
                    let (blocks, mut original) = (footer.blocks(), Vec::new());
                    let range = blocks.stored(&(block..block + 1));
                    let mut stored = self.stored.read(range.clone()).await?.to_vec();
                    stored.resize((range.end - range.start) as usize, 0);
                    // The checksums of the batches tell which part of a damaged block is right.
                    let _ =
                        blocks.decode(&self.stored.key, block..block + 1, &stored, &mut original);
                    (original, blocks.position(block + 1) - start)
                }
                None => {
                    let (at, length) = (self.block.1, (data_bytes - start).min(BLOCK_BYTES as u64));
                    let stored = self.stored.read(at..at + length).await?;
                    let (original, stored_bytes) = guess_block(&stored, length as usize);
                    self.block.1 += stored_bytes as u64;
                    (original, length)
                }
            };
            original.resize(length as usize, 0);
            let checksum = self.footer.as_ref().and_then(|it| it.block_checksums().get(block));
            if checksum != Some(&crc32c(&original)) {
                self.doubtful_end = start + length;
            }
            self.buffer.extend_from_slice(&original);
            self.block.0 += 1;
        }
        Ok(())
    }
}

/// The original bytes and the stored length of a block whose footer is lost: it is compressed if it
/// begins with a frame of the right size.
fn guess_block(stored: &[u8], length: usize) -> (Vec<u8>, usize) {
    let frame = zstd::zstd_safe::find_frame_compressed_size(stored).ok();
    let decoded =
        frame.and_then(|end| Some((zstd::bulk::decompress(stored.get(..end)?, length).ok()?, end)));
    decoded
        .filter(|(original, _)| original.len() == length)
        .unwrap_or_else(|| (stored.to_vec(), length))
}

/// The position and offset of the first intact batch after the damaged one at the front of `bytes`.
/// They hold `offsets`, and the batches from there on have to end with both.
fn resume_at(bytes: &[u8], offsets: Range<i64>) -> Option<(usize, i64)> {
    let mut at = 1;
    while at < bytes.len() {
        let first = BatchHeader::parse_whole(&bytes[at..]).filter(|first| {
            (offsets.start + 1..offsets.end).contains(&first.base_offset)
                && first.matches_crc(&bytes[at..at + first.total_len()])
        });
        let Some(first) = first else {
            at += 1;
            continue;
        };
        let (mut last, mut end, mut next) = (at, at, first.base_offset);
        while let Some(batch) =
            BatchHeader::parse_whole(&bytes[end..]).filter(|it| it.base_offset == next)
        {
            (last, end, next) = (end, end + batch.total_len(), batch.end_offset());
        }
        if (end, next) == (bytes.len(), offsets.end) {
            return Some((at, first.base_offset));
        }
        at = last + 1;
    }
    None
}
