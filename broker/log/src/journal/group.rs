//! Lays out groups, for the writer and for copies alike.

use bytes::Bytes;
use strandline_protocol::TopicPartition;

use super::builder::FileBuilder;
use crate::disk::AlignedBuffer;
use crate::format::entry::{EntryHeader, EntryKind};
use crate::format::group::{GROUP_HEADER_LEN, GroupHeader};
use crate::format::run::Run;
use crate::format::{Stream, crc32c, round_up};
use crate::store::Store;

/// A group that is being filled. The builder of its file learns of runs and entries that are recycled;
/// the caller tells it everything else.
#[derive(Debug)]
pub(super) struct GroupEncoder<'a> {
    pub(super) builder: &'a mut FileBuilder,
    pub(super) sequence: u64,
    buffer: AlignedBuffer,
    entries: u32,
}

/// A group before it is written.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) sequence: u64,
    /// Padded to whole blocks.
    pub(super) buffer: AlignedBuffer,
    /// Bytes in front of the padding.
    pub(super) used: usize,
    pub(super) body_crc: u32,
}

impl<'a> GroupEncoder<'a> {
    /// A group of at most `capacity` bytes, its header included.
    pub(super) fn new(
        store: &Store,
        builder: &'a mut FileBuilder,
        sequence: u64,
        capacity: usize,
    ) -> Self {
        let capacity =
            usize::try_from(round_up(capacity as u64, store.block)).unwrap_or(usize::MAX);
        // Only the groups of the hot stream go into the tail cache.
        let cached = (builder.stream == Stream::Hot).then(|| store.tail.slabs.take(capacity));
        let mut buffer = cached.flatten().unwrap_or_else(|| store.pool.take(capacity));
        buffer.extend(&[0; GROUP_HEADER_LEN]);
        Self { builder, sequence, buffer, entries: 0 }
    }

    /// Bytes so far.
    pub(super) fn len(&self) -> usize {
        self.buffer.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries == 0
    }

    pub(super) fn entry(&mut self, header: &EntryHeader, payload: &[u8]) {
        self.payload(header, |buffer| buffer.extend(payload));
    }

    fn payload(&mut self, header: &EntryHeader, write: impl FnOnce(&mut AlignedBuffer)) {
        self.buffer.extend(&header.encode(self.builder.number, self.sequence));
        write(&mut self.buffer);
        let aligned = self.buffer.len().next_multiple_of(8);
        self.buffer.pad_to(aligned);
        self.entries += 1;
    }

    /// Adds a run, whose batches `write` copies into the buffer. Answers it with its place.
    pub(super) fn run(
        &mut self,
        kind: EntryKind,
        tp: TopicPartition,
        run: &Run,
        write: impl FnOnce(&mut AlignedBuffer),
    ) -> Run {
        let position = self.builder.position + self.buffer.len() as u64;
        let sequence = self.sequence - self.builder.first_sequence;
        let header = EntryHeader {
            payload_len: run.length,
            leader_epoch: run.leader_epoch,
            base_offset: run.base_offset,
            end_offset: run.end_offset(),
            argument: run.max_timestamp,
            second: run.max_timestamp_delta,
            ..empty_header(kind, tp)
        };
        self.payload(&header, write);
        Run {
            position_units: u32::try_from(position / 8).unwrap_or(u32::MAX),
            sequence_delta: u32::try_from(sequence).unwrap_or(u32::MAX),
            ..*run
        }
    }

    /// An entry whose payload is a record.
    pub(super) fn state(&mut self, tp: TopicPartition, record: &Bytes) {
        let header = EntryHeader {
            payload_len: u32::try_from(record.len()).unwrap_or(u32::MAX),
            ..empty_header(EntryKind::State, tp)
        };
        self.entry(&header, record);
    }

    pub(super) fn recycle(&mut self, number: u64) {
        self.builder.add_recycled(number);
        let header = EntryHeader {
            base_offset: number.cast_signed(),
            ..empty_header(EntryKind::Recycle, TopicPartition::default())
        };
        self.entry(&header, &[]);
    }

    /// The group with its header in front.
    pub(super) fn finish(mut self) -> Group {
        let body_crc = crc32c(&self.buffer.as_ref()[GROUP_HEADER_LEN..]);
        let used = self.buffer.len();
        let header = GroupHeader {
            journal_id: self.builder.journal_id,
            file_number: self.builder.number,
            sequence: self.sequence,
            body_len: u32::try_from(used - GROUP_HEADER_LEN).unwrap_or(u32::MAX),
            entry_count: self.entries,
            previous_crc: self.builder.previous_crc,
            body_crc,
        };
        self.buffer.as_mut_slice()[..GROUP_HEADER_LEN].copy_from_slice(&header.encode());
        let padded = round_up(used as u64, self.builder.block);
        self.buffer.pad_to(usize::try_from(padded).unwrap_or(usize::MAX));
        Group { sequence: self.sequence, buffer: self.buffer, used, body_crc }
    }
}

/// An entry header of a kind with nothing in it.
pub(crate) fn empty_header(kind: EntryKind, topic_partition: TopicPartition) -> EntryHeader {
    EntryHeader {
        kind,
        payload_len: 0,
        topic_partition,
        leader_epoch: -1,
        base_offset: 0,
        end_offset: 0,
        argument: 0,
        second: 0,
    }
}
