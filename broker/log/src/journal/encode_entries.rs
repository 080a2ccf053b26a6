//! Writes the entries of logs into a group.

use bytes::Bytes;
use strandline_protocol::TopicPartition;
use strandline_protocol::record_batch::{
    patch_base_offset, patch_leader_epoch, patch_log_append_time,
};

use super::group::{GroupEncoder, empty_header};
use crate::disk::AlignedBuffer;
use crate::format::entry::{EntryHeader, EntryKind, padded_entry_len};
use crate::format::footer::encode_record;
use crate::format::run::{RUN_OFFSETS_MAX, Run};
use crate::partition::journal_core::JournalCore;
use crate::partition::pending::{PendingBatch, PendingChange};
use crate::partition::queued_log::PendingEntries;

/// Bytes that the entries of a log take in a group.
pub(super) fn len_in_group(entries: &PendingEntries, run_bytes_max: usize) -> usize {
    let mut bytes = entries.changes.iter().map(PendingChange::len_in_group).sum();
    for range in runs_in(&entries.batches, run_bytes_max) {
        let batches = &entries.batches[range];
        bytes += padded_entry_len(batches.iter().map(|b| b.bytes.len()).sum());
        bytes += batches[0].segment.as_ref().map_or(0, |segment| {
            padded_entry_len(encode_record(&segment.entry(&entries.topic_partition)).len())
        });
    }
    bytes
}

/// Splits batches into runs: one epoch, one segment, a bounded number of bytes and offsets.
fn runs_in(
    batches: &[PendingBatch],
    run_bytes_max: usize,
) -> impl Iterator<Item = std::ops::Range<usize>> + '_ {
    let mut start = 0;
    std::iter::from_fn(move || {
        let first = batches.get(start)?;
        let (mut end, mut bytes) = (start + 1, first.bytes.len());
        while let Some(next) = batches.get(end) {
            bytes += next.bytes.len();
            let other = next.header.partition_leader_epoch != first.header.partition_leader_epoch;
            let is_far = next.header.end_offset() - first.header.base_offset > RUN_OFFSETS_MAX;
            if other || is_far || next.segment.is_some() || bytes > run_bytes_max {
                break;
            }
            end += 1;
        }
        let range = start..end;
        start = end;
        Some(range)
    })
}

impl GroupEncoder<'_> {
    /// Adds what the writer took of a log.
    pub(super) fn log_entries(&mut self, core: &JournalCore, entries: &mut PendingEntries) {
        let tp = entries.topic_partition;
        if !self.builder.partitions.contains_key(&tp) {
            self.builder.add_epochs(entries.epoch_count);
        }
        let _ = self.builder.touch(tp);
        for change in &entries.changes {
            self.change(core, tp, change);
        }
        for range in runs_in(&entries.batches, core.store.options.run_bytes_max) {
            if let Some(segment) = &entries.batches[range.start].segment {
                self.builder.add_segment(tp, **segment);
                self.state(tp, &encode_record(&segment.entry(&tp)));
            }
            let run = self.batches(tp, &entries.batches[range]);
            entries.runs.push(run);
        }
    }

    fn change(&mut self, core: &JournalCore, tp: TopicPartition, change: &PendingChange) {
        let own = self.sequence;
        let index = |index: &u64| {
            core.note_metadata_index(*index);
            index.cast_signed()
        };
        match change {
            PendingChange::Create => self.entry(&empty_header(EntryKind::Create, tp), &[]),
            PendingChange::Delete { metadata_index } => {
                self.builder.add_delete(tp, own);
                let header = EntryHeader {
                    argument: index(metadata_index),
                    ..empty_header(EntryKind::Delete, tp)
                };
                self.entry(&header, &[]);
            }
            PendingChange::DeleteAgain { effective_sequence } => {
                self.builder.add_delete_again(tp, *effective_sequence);
                let header = EntryHeader {
                    base_offset: effective_sequence.cast_signed(),
                    ..empty_header(EntryKind::Delete, tp)
                };
                self.entry(&header, &[]);
            }
            PendingChange::Start { log_start, local_start, metadata_index, records, .. } => {
                records.iter().for_each(|record| self.state_and_footer(tp, record));
                let header = EntryHeader {
                    base_offset: *log_start,
                    end_offset: *local_start,
                    argument: index(metadata_index),
                    second: u32::try_from(records.len()).unwrap_or(u32::MAX),
                    ..empty_header(EntryKind::Start, tp)
                };
                self.entry(&header, &[]);
            }
            PendingChange::Truncate { end_offset, leader_epoch, effective_sequence } => {
                match *effective_sequence {
                    0 => self.builder.add_truncation(tp, own, *end_offset),
                    at => self.builder.add_truncation_again(tp, at, *end_offset),
                }
                let header = EntryHeader {
                    base_offset: effective_sequence.cast_signed(),
                    end_offset: *end_offset,
                    leader_epoch: *leader_epoch,
                    ..empty_header(EntryKind::Truncate, tp)
                };
                self.entry(&header, &[]);
            }
            PendingChange::State { record, .. } => self.state_and_footer(tp, record),
        }
    }

    /// A state entry, of which the footer is to tell too.
    fn state_and_footer(&mut self, tp: TopicPartition, record: &Bytes) {
        if let Some(decoded) = crate::format::footer::decode_state(record.clone()) {
            self.builder.add_state(tp, &decoded);
        }
        self.state(tp, record);
    }

    /// The one copy of a batch on its way to the disk.
    fn batches(&mut self, tp: TopicPartition, batches: &[PendingBatch]) -> Run {
        let run = Run::of(batches.iter().map(|b| &b.header));
        let run = self.run(EntryKind::Append, tp, &run, |buffer| {
            batches.iter().for_each(|b| copy(buffer, b));
        });
        for b in batches.iter().filter(|b| b.header.has_producer()) {
            self.builder.add_batch(tp, &b.header, b.marker);
        }
        self.builder.add_run(tp, None);
        self.builder.add_epochs(1);
        run
    }
}

fn copy(buffer: &mut AlignedBuffer, pending: &PendingBatch) {
    let at = buffer.len();
    buffer.extend(&pending.bytes);
    let copied = &mut buffer.as_mut_slice()[at..];
    if pending.patch {
        patch_base_offset(copied, pending.header.base_offset);
        patch_leader_epoch(copied, pending.header.partition_leader_epoch);
    }
    if let Some(time) = pending.log_append_time {
        patch_log_append_time(copied, time);
    }
}
