//! Computes the checksums, index and footer of an object while its batches are streamed.

use std::time::Duration;

use bytes::Bytes;
use object_store::path::Path;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{BatchHeader, ControlRecord, RecordBatch};
use strandline_protocol::{TopicPartition, Uuid};

use super::batch::parse_batch;
use super::blocks::{BlockCompressor, Blocks};
use super::{Footer, footer};
use crate::checksum::{BlockChecksums, Crc32c, crc32c};
use crate::error::TierError;
use crate::format::{
    AbortedTransaction, FooterEpoch, IndexEntry, MergedPart, SegmentEntry, SegmentFooter,
};
use crate::options::BLOCK_BYTES;
use crate::segment_source::{EpochStart, ProducersAtEnd};

/// The index has at most about this many entries, so that the footer stays small whatever the
/// segment's size.
const INDEX_ENTRIES_TARGET: u64 = 512;
/// Smallest distance of two index entries, in bytes.
const INDEX_INTERVAL_MIN: u64 = 64 * 1024;

/// A batch whose records take more memory leaves the smallest timestamp unknown.
const DECOMPRESSED_BYTES_MAX: usize = 16 << 20;

/// With a shorter retention, lz4 batches are not compressed again. Their objects would shrink by a
/// fifth, which is worth less than the CPU time.
const LZ4_RECOMPRESSION_FROM: Duration = Duration::from_hours(24);

/// With a shorter retention, lz4 batches are not decoded for their smallest timestamp. A replay of a
/// time range then has to read all later objects, which only a long history makes too slow.
const LZ4_DECODING_FROM: Duration = Duration::from_hours(30 * 24);

/// How much work goes into an object.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Encoding {
    pub(crate) compresses: bool,
    /// It needs a pass over all records, also the compressed ones.
    pub(crate) finds_min_timestamp: bool,
    /// How long the topic keeps its records; `None` for no limit.
    pub(crate) retention: Option<Duration>,
}

impl Encoding {
    fn expires_within(&self, time: Duration) -> bool {
        self.retention.is_some_and(|retention| retention < time)
    }
}

/// What a merged object takes over from its sources.
#[derive(Debug, Clone, Default)]
pub(crate) struct Merged {
    pub(crate) parts: Vec<MergedPart>,
    pub(crate) merges: i8,
    pub(crate) first_created_at_ms: i64,
    pub(crate) aborted: Vec<AbortedTransaction>,
}

/// Leader, range and key of an object.
#[derive(Debug, Clone)]
pub(crate) struct ObjectIdentity {
    pub(crate) tp: TopicPartition,
    pub(crate) leader_epoch: i32,
    pub(crate) id: Uuid,
    pub(crate) key: Path,
    pub(crate) base_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) created_at_ms: i64,
    /// -1 if it is not recorded.
    pub(crate) log_start_offset: i64,
    /// The last object that it was compacted from, if it was.
    pub(crate) last_source_id: Uuid,
    pub(crate) merged: Option<Merged>,
    pub(crate) encoding: Encoding,
}

/// What belongs to the range besides its batches.
#[derive(Debug, Clone, Default)]
pub(crate) struct SegmentFacts {
    pub(crate) size_bytes: u64,
    pub(crate) leader_epochs: Vec<EpochStart>,
    pub(crate) producers: ProducersAtEnd,
}

/// Sees every batch once, in order.
pub(crate) struct ObjectBuilder {
    identity: ObjectIdentity,
    facts: SegmentFacts,
    blocks: BlockChecksums,
    compressor: Option<BlockCompressor>,
    /// `None` if it is not known.
    min_timestamp: Option<i64>,
    index: Vec<IndexEntry>,
    index_interval: u64,
    indexed_at: u64,
    position: u64,
    next_offset: i64,
    max_timestamp: i64,
    max_timestamp_offset: i64,
    aborted: Vec<AbortedTransaction>,
}

/// The end of an object, ready to be written after its batches.
#[derive(Debug, Clone)]
pub(crate) struct BuiltObject {
    pub(crate) entry: SegmentEntry,
    pub(crate) blocks: Blocks,
    /// Checksums of the data blocks.
    pub(crate) block_checksums: Vec<u32>,
    /// Producer snapshot, footer and head: everything after the batches.
    pub(crate) end: Vec<Bytes>,
    /// CRC-32C of `end`.
    pub(crate) end_checksum: u32,
}

impl ObjectBuilder {
    pub(crate) fn new(identity: ObjectIdentity, facts: SegmentFacts) -> Self {
        let index_interval = (facts.size_bytes / INDEX_ENTRIES_TARGET).max(INDEX_INTERVAL_MIN);
        let next_offset = identity.base_offset;
        let Encoding { compresses, finds_min_timestamp, .. } = identity.encoding;
        Self {
            compressor: compresses.then(BlockCompressor::new).flatten(),
            min_timestamp: finds_min_timestamp.then_some(i64::MAX),
            identity,
            facts,
            blocks: BlockChecksums::new(BLOCK_BYTES),
            index: Vec::new(),
            index_interval,
            indexed_at: 0,
            position: 0,
            next_offset,
            max_timestamp: -1,
            max_timestamp_offset: -1,
            aborted: Vec::new(),
        }
    }

    /// Takes whole batches, and adds what is ready to be stored to `stored`. Batches below the base
    /// offset were deleted, or uploaded by an earlier leader whose segments had different
    /// boundaries. Batches are never split, so the first one may begin below the base offset.
    ///
    /// # Errors
    /// `Source` if the batches are not whole, not in order, or reach beyond the end offset.
    pub(crate) fn push(
        &mut self,
        mut batches: Bytes,
        stored: &mut Vec<Bytes>,
    ) -> Result<(), TierError> {
        let mut at = 0;
        while at < batches.len() {
            let header = parse_batch(&batches[at..], &self.identity.key, self.position)
                .map_err(|error| self.bad_source(error.to_string()))?;
            if header.total_len() > batches.len() - at {
                return Err(
                    self.bad_source(format!("the batch at {} is truncated", header.base_offset))
                );
            }
            if header.last_offset() < self.identity.base_offset {
                if at > 0 {
                    return Err(self.bad_source("batches are not in order".to_owned()));
                }
                drop(batches.split_to(header.total_len()));
                continue;
            }
            // A batch that was damaged on the local disk must not be uploaded.
            let batch = RecordBatch::parse(&batches.slice(at..at + header.total_len()))
                .and_then(|batch| batch.verify_crc().map(|()| batch))
                .map_err(|error| self.bad_source(error.to_string()))?;
            if matches!(header.attributes.codec(), Ok(Codec::Lz4)) {
                self.save_work_on_lz4();
            }
            if !header.attributes.is_control() {
                let smaller =
                    |min: i64| Some(min.min(batch.min_timestamp(DECOMPRESSED_BYTES_MAX).ok()?));
                self.min_timestamp = self.min_timestamp.and_then(smaller);
            }
            self.see(&header, batch.max_timestamp())?;
            self.aborted.extend(aborted_by(&header, &batches[at..]));
            at += header.total_len();
        }
        self.blocks.update(&batches);
        match &mut self.compressor {
            Some(compressor) => compressor.push(batches, stored),
            None => stored.push(batches),
        }
        Ok(())
    }

    fn save_work_on_lz4(&mut self) {
        let encoding = self.identity.encoding;
        if encoding.expires_within(LZ4_DECODING_FROM) {
            self.min_timestamp = None;
        }
        // The first batch decides, because the footer needs the lengths of all blocks or of none.
        if self.position == 0 && encoding.expires_within(LZ4_RECOMPRESSION_FROM) {
            self.compressor = None;
        }
    }

    fn see(&mut self, header: &BatchHeader, max_timestamp: i64) -> Result<(), TierError> {
        let last_offset = header.last_offset();
        let in_order = self.index.is_empty() || header.base_offset >= self.next_offset;
        if !in_order || last_offset >= self.identity.end_offset {
            return Err(self.bad_source(format!(
                "batch [{}, {last_offset}] where [{}, {}) was expected",
                header.base_offset, self.next_offset, self.identity.end_offset
            )));
        }
        if self.index.is_empty() || self.position - self.indexed_at >= self.index_interval {
            self.index.push(IndexEntry {
                offset: header.base_offset,
                position: position_i64(self.position),
                max_timestamp_before: self.max_timestamp,
            });
            self.indexed_at = self.position;
        }
        if max_timestamp > self.max_timestamp {
            self.max_timestamp = max_timestamp;
            self.max_timestamp_offset = last_offset;
        }
        self.position += header.total_len() as u64;
        self.next_offset = header.end_offset();
        Ok(())
    }

    /// Adds the last block to `stored`, and makes the end of the object.
    ///
    /// # Errors
    /// `Source` if there was no batch; `Invalid` if the footer does not fit its format.
    pub(crate) fn finish(self, stored: &mut Vec<Bytes>) -> Result<BuiltObject, TierError> {
        if self.position == 0 {
            return Err(self.bad_source("it holds no batch".to_owned()));
        }
        let block_checksums = self.blocks.finish();
        let snapshot = self.facts.producers.snapshot;
        let aborted = self.aborted;
        let merged =
            self.identity.merged.unwrap_or_else(|| Merged { aborted, ..Merged::default() });
        let leader_epochs = epochs_within(
            &self.facts.leader_epochs,
            self.identity.base_offset,
            self.identity.end_offset,
        );
        let record = SegmentFooter {
            topic_id: self.identity.tp.topic_id,
            partition: self.identity.tp.partition,
            leader_epoch: self.identity.leader_epoch,
            object_id: self.identity.id,
            base_offset: self.identity.base_offset,
            end_offset: self.identity.end_offset,
            created_at_ms: self.identity.created_at_ms,
            data_bytes: position_i64(self.position),
            block_bytes: i32::try_from(BLOCK_BYTES).expect("256 KiB fit"),
            block_checksums: block_checksums
                .iter()
                .flat_map(|checksum| checksum.to_be_bytes())
                .collect::<Vec<u8>>()
                .into(),
            producer_snapshot_bytes: position_i64(snapshot.len() as u64),
            producer_snapshot_checksum: crc32c(&snapshot),
            max_timestamp: self.max_timestamp,
            max_timestamp_offset: self.max_timestamp_offset,
            leader_epochs: leader_epochs.iter().map(footer_epoch).collect(),
            index: self.index,
            aborted_transactions: merged.aborted,
            open_transaction_offset: self.facts.producers.open_transaction_offset.unwrap_or(-1),
            last_source_id: self.identity.last_source_id,
            stored_block_bytes: self.compressor.map(|it| it.finish(stored)).unwrap_or_default(),
            min_timestamp: self.min_timestamp.map_or(-1, |min| min.max(-1)),
            parts: merged.parts,
            merges: merged.merges,
            first_created_at_ms: merged.first_created_at_ms,
            log_start_offset: self.identity.log_start_offset,
        };
        let blocks = Blocks::of(&record).map_err(|why| TierError::Invalid(why.to_owned()))?;
        let footer_position = blocks.stored_end() + snapshot.len() as u64;
        let sealed = footer::seal(&record, footer_position)?;
        let entry = SegmentEntry {
            object_bytes: position_i64(
                footer_position + (sealed.body.len() + sealed.head.len()) as u64,
            ),
            footer_position: position_i64(footer_position),
            footer_checksum: sealed.checksum,
            ..SegmentEntry::describing(&record)
        };
        // The upload only compares bytes, so it would not notice a footer that readers refuse.
        let tail = [&sealed.body[..], &sealed.head].concat().into();
        Footer::open(&self.identity.key, &entry, &tail)?;
        let end = vec![snapshot, sealed.body, sealed.head];
        let mut end_checksum = Crc32c::default();
        end.iter().for_each(|part| end_checksum.update(part));
        Ok(BuiltObject { entry, blocks, block_checksums, end_checksum: end_checksum.finish(), end })
    }

    fn bad_source(&self, reason: String) -> TierError {
        TierError::Source { base_offset: self.identity.base_offset, reason }
    }
}

/// The transaction that the batch at the front of `bytes` aborts. Its marker tells where it began,
/// also if that is in another object. Apache Kafka's markers do not tell, so readers derive their
/// transactions ([`strandline_log::TransactionOutcomes`]).
fn aborted_by(header: &BatchHeader, bytes: &[u8]) -> Option<AbortedTransaction> {
    let record =
        header.attributes.is_control().then(|| ControlRecord::of_batch(bytes)).flatten()?;
    let ControlRecord::EndTransaction(marker) = record else {
        return None;
    };
    (!marker.committed && marker.first_offset >= 0).then_some(AbortedTransaction {
        producer_id: header.producer_id,
        first_offset: marker.first_offset,
        last_offset: header.base_offset,
    })
}

/// The epochs that reach into `[base_offset, end_offset)`; the first one starts at the base.
fn epochs_within(epochs: &[EpochStart], base_offset: i64, end_offset: i64) -> Vec<EpochStart> {
    let before = epochs.iter().rev().find(|epoch| epoch.start_offset <= base_offset);
    let first = before.map(|epoch| EpochStart { start_offset: base_offset, ..*epoch });
    let within = epochs
        .iter()
        .filter(|epoch| (base_offset + 1..end_offset).contains(&epoch.start_offset))
        .copied();
    first.into_iter().chain(within).collect()
}

fn footer_epoch(epoch: &EpochStart) -> FooterEpoch {
    FooterEpoch { leader_epoch: epoch.leader_epoch, start_offset: epoch.start_offset }
}

/// Positions are written as `int64`, which no object reaches.
fn position_i64(position: u64) -> i64 {
    i64::try_from(position).expect("an object is smaller than 8 EiB")
}
