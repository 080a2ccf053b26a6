//! Collects the footer of a file while the file is written.
//!
//! The writer keeps one builder for the hot file, copy-forward one for the cold file, and
//! recovery makes one out of the entries of a file that has no footer. All three give the same
//! footer for the same entries.

use std::collections::BTreeMap;

use bytes::Bytes;
use strandline_protocol::TopicPartition;
use strandline_protocol::record_batch::{BatchHeader, TransactionMarker};

use crate::format::footer::{
    DIRECTORY_ROW_LEN, FileFooter, PartitionState, SealedBytes, cost, encode_record,
    place as place_footer,
};
use crate::format::generated;
use crate::format::run::{RUN_LEN, Run};
use crate::format::{JournalId, Stream, round_up};
use crate::partition::producer_snapshot::ProducerSnapshot;
use crate::partition::producers::{AbortedTransaction, ProducerTable};
use crate::partition::replay::fold;
use crate::partition::state_records;

/// A rewritten range of a log. Data for this range in other files is dead if it has a lower
/// sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompactedRange {
    pub(crate) sequence: u64,
    pub(crate) start_offset: i64,
    pub(crate) end_offset: i64,
    /// All keys up to there were taken into account.
    pub(crate) clean_end_offset: i64,
}

/// What a file says of one partition.
#[derive(Debug, Default)]
pub(crate) struct FilePartition {
    /// Runs, except those of the hot file: these are kept by the partition until the end.
    pub(crate) runs: Vec<Run>,
    pub(crate) producers: ProducerTable,
    /// Producers at the newest local log start that an entry of the file tells.
    pub(crate) start_producers: ProducerSnapshot,
    pub(crate) aborted: Vec<AbortedTransaction>,
    pub(crate) segments: Vec<state_records::SegmentStart>,
    /// (effective sequence, end offset)
    pub(crate) truncations: Vec<(u64, i64)>,
    pub(crate) compacted: Vec<CompactedRange>,
    /// Everything of the log with a lower sequence is dead.
    pub(crate) deleted_sequence: u64,
    /// Offsets, epochs: what the log is apart from its batches, when the file is sealed.
    pub(crate) bounds: Option<state_records::LogBounds>,
    /// A truncation made `producers` and `aborted` useless: replay the headers.
    pub(crate) replay: bool,
}

/// A file that is being written.
#[derive(Debug)]
pub(crate) struct FileBuilder {
    pub(crate) journal_id: JournalId,
    pub(crate) number: u64,
    pub(crate) stream: Stream,
    pub(crate) size: u64,
    pub(crate) block: u64,
    pub(crate) first_sequence: u64,
    pub(crate) last_sequence: u64,
    /// Where the next group goes.
    pub(crate) position: u64,
    pub(crate) previous_crc: u32,
    pub(crate) partitions: BTreeMap<TopicPartition, FilePartition>,
    /// Files that entries of this one recycled.
    pub(crate) recycled: Vec<u64>,
    pub(crate) run_count: usize,
    estimate: usize,
}

impl FileBuilder {
    pub(crate) fn new(
        journal_id: JournalId,
        number: u64,
        stream: Stream,
        size: u64,
        block: u64,
        first_sequence: u64,
    ) -> Self {
        Self {
            journal_id,
            number,
            stream,
            size,
            block,
            first_sequence,
            last_sequence: first_sequence,
            position: block,
            previous_crc: 0,
            partitions: BTreeMap::new(),
            recycled: Vec::new(),
            run_count: 0,
            estimate: cost::BASE,
        }
    }

    /// Bytes that groups may still take, after the footer of what is there and of `more`.
    pub(crate) fn remaining(&self, more: usize) -> u64 {
        let footer = (self.estimate + more) as u64;
        self.size.saturating_sub(self.position).saturating_sub(round_up(footer, self.block))
    }

    /// The partition's part, made if it is new.
    pub(crate) fn touch(&mut self, topic_partition: TopicPartition) -> &mut FilePartition {
        self.partitions.entry(topic_partition).or_insert_with(|| {
            self.estimate += cost::PARTITION;
            FilePartition::default()
        })
    }

    pub(crate) fn add_run(&mut self, topic_partition: TopicPartition, run: Option<Run>) {
        self.run_count += 1;
        self.estimate += cost::RUN;
        let partition = self.touch(topic_partition);
        partition.runs.extend(run);
    }

    /// Folds a batch with its final offset.
    pub(crate) fn add_batch(
        &mut self,
        topic_partition: TopicPartition,
        batch: &BatchHeader,
        marker: Option<TransactionMarker>,
    ) {
        if !batch.has_producer() {
            return;
        }
        let partition = self.touch(topic_partition);
        let before = partition.producers.len();
        let known = partition.producers.cost_of(batch.producer_id);
        let ended = partition.producers.apply(batch, marker);
        if let Some(aborted) = AbortedTransaction::of(batch, marker, ended) {
            partition.aborted.push(aborted);
            self.estimate += cost::LIST_ITEM;
        }
        let partition = self.touch(topic_partition);
        let new = partition.producers.len() - before;
        let now = partition.producers.cost_of(batch.producer_id);
        self.estimate += new * cost::PRODUCER_BASE + now.saturating_sub(known);
    }

    /// The next batch of the log starts at `offset`: a copy has gaps.
    pub(crate) fn continue_at(&mut self, topic_partition: TopicPartition, offset: i64) {
        let partition = self.touch(topic_partition);
        if partition.runs.last().is_some_and(|last| last.end_offset() != offset) {
            partition.producers.skip_to(offset);
        }
    }

    pub(crate) fn add_segment(&mut self, tp: TopicPartition, start: state_records::SegmentStart) {
        self.estimate += cost::LIST_ITEM;
        self.touch(tp).segments.push(start);
    }

    /// Makes room for the epochs of a log.
    pub(crate) fn add_epochs(&mut self, count: usize) {
        self.estimate += cost::LIST_ITEM * count;
    }

    pub(crate) fn add_truncation(&mut self, tp: TopicPartition, sequence: u64, end_offset: i64) {
        self.estimate += cost::LIST_ITEM;
        let partition = self.touch(tp);
        partition.truncations.push((sequence, end_offset));
        partition.forget_from(end_offset);
        partition.replay = true;
    }

    /// A truncation of former times that older files still need.
    pub(crate) fn add_truncation_again(&mut self, tp: TopicPartition, at: u64, end_offset: i64) {
        self.estimate += cost::LIST_ITEM;
        self.touch(tp).truncations.push((at, end_offset));
    }

    /// A deletion of former times that older files still need.
    pub(crate) fn add_delete_again(&mut self, tp: TopicPartition, sequence: u64) {
        let partition = self.touch(tp);
        partition.deleted_sequence = partition.deleted_sequence.max(sequence);
    }

    pub(crate) fn add_delete(&mut self, tp: TopicPartition, sequence: u64) {
        let partition = self.touch(tp);
        *partition = FilePartition { deleted_sequence: sequence, ..FilePartition::default() };
    }

    /// Adds what a `state` entry says.
    pub(crate) fn add_state(&mut self, tp: TopicPartition, record: &PartitionState) {
        self.estimate += cost::PARTITION
            + cost::LIST_ITEM
                * (record.epochs.len() + record.segments.len() + record.aborted.len())
            + record
                .producers
                .iter()
                .chain(&record.start_producers)
                .map(|p| cost::PRODUCER_BASE + cost::PRODUCER_BATCH * p.batches.len())
                .sum::<usize>();
        let partition = self.touch(tp);
        partition
            .segments
            .extend(record.segments.iter().map(state_records::SegmentStart::from_record));
        partition.aborted.extend(record.aborted.iter().map(state_records::aborted_from_record));
        for producer in &record.producers {
            partition.producers.join(state_records::producer_from_record(producer));
        }
        partition.start_producers.add(record);
        if record.complete {
            partition.bounds = Some(state_records::LogBounds::from_record(record));
        }
    }

    pub(crate) fn add_recycled(&mut self, number: u64) {
        self.estimate += 16;
        self.recycled.push(number);
    }

    /// The footer: where it starts, and its bytes up to the end of the file.
    ///
    /// Returns `None` if it does not fit: the file stays without one and is scanned by the next
    /// recovery.
    pub(crate) fn footer(&mut self, context: &FooterContext) -> Option<SealedBytes> {
        let mut directory = Vec::with_capacity(self.partitions.len() * DIRECTORY_ROW_LEN);
        let run_count: usize = self.partitions.values().map(|part| part.runs.len()).sum();
        let (mut runs, mut details) = (Vec::with_capacity(run_count * RUN_LEN), Vec::new());
        for (tp, partition) in &mut self.partitions {
            let record = encode_record(&partition.record(tp));
            partition.runs.sort_by_key(|run| run.base_offset);
            let fields =
                [runs.len() / RUN_LEN, partition.runs.len(), details.len(), record.len(), 0];
            directory.extend_from_slice(&tp.topic_id.0);
            directory.extend_from_slice(&tp.partition.to_be_bytes());
            for field in fields {
                directory.extend_from_slice(&u32::try_from(field).ok()?.to_be_bytes());
            }
            partition.runs.iter().for_each(|run| run.encode(&mut runs));
            details.extend_from_slice(&record);
        }
        let body = encode_record(&FileFooter {
            file_number: self.number.cast_signed(),
            stream: if self.stream == Stream::Hot { 1 } else { 2 },
            first_sequence: self.first_sequence.cast_signed(),
            last_sequence: self.last_sequence.cast_signed(),
            valid_end: self.position.cast_signed(),
            sealed_ms: context.now_ms,
            metadata_index: context.metadata_index.cast_signed(),
            last_cold_file: context.last_cold_file.cast_signed(),
            recycled: self.recycled.iter().map(|n| n.cast_signed()).collect(),
            directory: directory.into(),
            runs: runs.into(),
            details: details.into(),
        });
        let place = (self.position, self.size, self.block);
        place_footer(body, (self.journal_id, self.number), place)
    }
}

impl CompactedRange {
    pub(crate) fn from_record(record: &generated::CompactedRange) -> Self {
        Self {
            sequence: record.sequence.cast_unsigned(),
            start_offset: record.start_offset,
            end_offset: record.end_offset,
            clean_end_offset: record.clean_end_offset,
        }
    }

    fn to_record(self) -> generated::CompactedRange {
        generated::CompactedRange {
            sequence: self.sequence.cast_signed(),
            start_offset: self.start_offset,
            end_offset: self.end_offset,
            clean_end_offset: self.clean_end_offset,
        }
    }
}

/// What a footer says of the journal as a whole.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FooterContext {
    pub(crate) now_ms: i64,
    pub(crate) metadata_index: u64,
    pub(crate) last_cold_file: u64,
}

impl FilePartition {
    /// Forgets what is about offsets at or above the end of a truncated log.
    pub(crate) fn forget_from(&mut self, end_offset: i64) {
        self.producers.forget_from(end_offset);
        self.aborted.retain(|a| a.last_offset < end_offset);
        self.segments.retain(|s| s.base_offset <= end_offset);
    }

    /// Restores what truncated batches had pushed out, from the headers of the runs that are
    /// left.
    pub(crate) fn fold_again(&mut self, mut payload: impl FnMut(&Run) -> Option<Bytes>) {
        self.replay = false;
        self.aborted.clear();
        let mut table = ProducerTable::default();
        let mut next = None;
        for run in &self.runs {
            if next.is_some_and(|next| next != run.base_offset) {
                table.skip_to(run.base_offset);
            }
            next = Some(run.end_offset());
            let aborted = &mut self.aborted;
            if let Some(payload) = payload(run) {
                fold(&mut table, &payload, (i64::MIN, i64::MAX), |a| aborted.push(a));
            }
        }
        for state in table.states() {
            self.producers.join(state);
        }
    }

    /// Everything but the runs, as a record.
    pub(crate) fn record(&self, tp: &TopicPartition) -> PartitionState {
        let mut record =
            self.bounds.as_ref().map(state_records::LogBounds::to_record).unwrap_or_default();
        record.topic_id = tp.topic_id;
        record.partition = tp.partition;
        record.deleted_sequence = self.deleted_sequence.cast_signed();
        record.truncations =
            self.truncations.iter().map(state_records::truncation_record).collect();
        record.segments = self.segments.iter().map(|s| s.to_record()).collect();
        record.producers =
            self.producers.states().iter().map(state_records::producer_record).collect();
        record.aborted = self.aborted.iter().map(state_records::aborted_record).collect();
        record.compacted = self.compacted.iter().map(|range| range.to_record()).collect();
        self.start_producers.write_to(&mut record);
        record
    }
}
