//! The contents of one sealed or scanned file, in the form that the merge needs.

use std::sync::Arc;

use strandline_protocol::TopicPartition;

use super::scanned_file::ScannedFile;
use crate::format::Stream;
use crate::format::footer::{FileIndex, PartitionState};
use crate::format::generated::Producer;
use crate::format::run::Run;
use crate::journal::builder::CompactedRange;
use crate::partition::extents::Extent;
use crate::partition::state_records::{LogBounds, SegmentStart};

/// Consecutive offsets in one file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OffsetRange {
    pub(crate) base_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) bytes: u64,
    pub(crate) max_timestamp: i64,
}

impl OffsetRange {
    fn of(run: &Run) -> Self {
        Self {
            base_offset: run.base_offset,
            end_offset: run.end_offset(),
            bytes: u64::from(run.length),
            max_timestamp: run.max_timestamp,
        }
    }

    /// The part below `end`.
    pub(crate) fn cut(self, end: i64) -> Self {
        self.extent(0).cut(i64::MIN, end).map_or(self, |e| Self {
            base_offset: e.base_offset,
            end_offset: e.end_offset,
            bytes: e.bytes,
            max_timestamp: e.max_timestamp,
        })
    }

    /// The parts outside of `[start, end)`.
    fn without(self, start: i64, end: i64) -> impl Iterator<Item = Self> {
        let below = self.extent(0).cut(i64::MIN, start);
        let above = self.extent(0).cut(end, i64::MAX);
        below.into_iter().chain(above).map(|e| Self {
            base_offset: e.base_offset,
            end_offset: e.end_offset,
            bytes: e.bytes,
            max_timestamp: e.max_timestamp,
        })
    }

    /// What compaction has left of it in a file whose groups are older than `sequence`.
    pub(crate) fn left_by(self, sequence: u64, compacted: &[CompactedRange]) -> Vec<Self> {
        let mut left = vec![self];
        for range in compacted.iter().filter(|range| range.sequence > sequence) {
            let parts = left.into_iter().map(|i| i.without(range.start_offset, range.end_offset));
            left = parts.flatten().collect();
        }
        left
    }

    pub(crate) fn overlaps(&self, range: &CompactedRange) -> bool {
        self.base_offset < range.end_offset && range.start_offset < self.end_offset
    }

    pub(crate) fn extent(&self, file: u64) -> Extent {
        Extent {
            base_offset: self.base_offset,
            end_offset: self.end_offset,
            file,
            bytes: self.bytes,
            max_timestamp: self.max_timestamp,
        }
    }

    /// Runs in offset order as few intervals.
    pub(crate) fn join(runs: impl Iterator<Item = Run>) -> Vec<Self> {
        let mut joined: Vec<Self> = Vec::new();
        for run in runs {
            match joined.last_mut() {
                Some(last) if last.end_offset == run.base_offset => {
                    last.end_offset = run.end_offset();
                    last.bytes += u64::from(run.length);
                    last.max_timestamp = last.max_timestamp.max(run.max_timestamp);
                }
                _ => joined.push(Self::of(&run)),
            }
        }
        joined
    }
}

/// What a file says of one log.
#[derive(Debug)]
pub(crate) struct LogRow {
    pub(crate) topic_partition: TopicPartition,
    pub(crate) intervals: Vec<OffsetRange>,
    /// `None` if there is nothing but runs.
    pub(crate) details: Option<Box<PartitionState>>,
    pub(crate) alive: bool,
    /// From entries of a scanned file.
    pub(crate) start: Option<(i64, i64)>,
    pub(crate) epochs: Vec<(i32, i64)>,
}

impl LogRow {
    pub(crate) fn deleted_sequence(&self) -> u64 {
        self.details.as_ref().map_or(0, |d| d.deleted_sequence.max(0).cast_unsigned())
    }

    pub(crate) fn truncations(&self) -> impl Iterator<Item = (u64, i64)> + '_ {
        let records = self.details.iter().flat_map(|d| &d.truncations);
        records.map(|t| (t.sequence.cast_unsigned(), t.end_offset))
    }

    pub(crate) fn compacted(&self) -> impl Iterator<Item = CompactedRange> + '_ {
        self.details.iter().flat_map(|d| &d.compacted).map(CompactedRange::from_record)
    }

    pub(crate) fn complete(&self) -> Option<LogBounds> {
        self.details.as_ref().filter(|d| d.complete).map(|d| LogBounds::from_record(d))
    }

    pub(crate) fn segments(&self) -> impl Iterator<Item = SegmentStart> + '_ {
        self.details.iter().flat_map(|d| &d.segments).map(SegmentStart::from_record)
    }

    pub(crate) fn producers(&self) -> impl Iterator<Item = &Producer> + '_ {
        self.details.iter().flat_map(|d| &d.producers)
    }
}

/// Reads the footer of a file again, by its number.
pub(crate) type Footers<'a> = &'a dyn Fn(u64) -> Option<Arc<FileIndex>>;

/// What one file says.
#[derive(Debug)]
pub(crate) struct FileView {
    pub(crate) number: u64,
    pub(crate) stream: Stream,
    pub(crate) first_sequence: u64,
    pub(crate) last_sequence: u64,
    pub(crate) metadata_index: u64,
    pub(crate) last_cold_file: u64,
    pub(crate) valid_end: u64,
    pub(crate) rows: Vec<LogRow>,
    pub(crate) recycled: Vec<u64>,
    /// A file without a footer.
    pub(crate) scanned: Option<Box<ScannedFile>>,
}

impl FileView {
    /// What a sealed file says. Its runs are not kept: there may be one per batch (I25).
    pub(crate) fn sealed(index: &FileIndex) -> Self {
        let footer = index.footer();
        let rows = index.rows().map(|row| LogRow {
            topic_partition: row.topic_partition,
            intervals: OffsetRange::join(index.runs(&row).iter()),
            alive: false,
            start: None,
            epochs: Vec::new(),
            details: index.details(&row).map(Box::new),
        });
        let mut rows: Vec<LogRow> = rows.collect();
        for row in &mut rows {
            row.alive = row.details.as_ref().is_some_and(|d| d.complete);
        }
        Self {
            number: index.file_number(),
            stream: if footer.stream == 1 { Stream::Hot } else { Stream::Cold },
            first_sequence: footer.first_sequence.cast_unsigned(),
            last_sequence: footer.last_sequence.cast_unsigned(),
            metadata_index: footer.metadata_index.cast_unsigned(),
            last_cold_file: footer.last_cold_file.cast_unsigned(),
            valid_end: footer.valid_end.cast_unsigned(),
            rows,
            recycled: footer.recycled.iter().map(|n| n.cast_unsigned()).collect(),
            scanned: None,
        }
    }

    /// What a scanned file says.
    pub(crate) fn scanned(scanned: ScannedFile) -> Self {
        let mut view = Self {
            number: scanned.builder.number,
            stream: scanned.builder.stream,
            first_sequence: scanned.builder.first_sequence,
            last_sequence: scanned.last_sequence.max(scanned.builder.first_sequence),
            metadata_index: scanned.metadata_index,
            last_cold_file: 0,
            valid_end: scanned.end.valid_end,
            rows: Vec::new(),
            recycled: scanned.builder.recycled.clone(),
            scanned: Some(Box::new(scanned)),
        };
        let logs: Vec<TopicPartition> = match &view.scanned {
            Some(scanned) => scanned.builder.partitions.keys().copied().collect(),
            None => Vec::new(),
        };
        view.rows = logs.iter().filter_map(|tp| view.scanned_row(tp)).collect();
        view
    }

    /// What a scanned file says of one log, as far as it has been read.
    pub(crate) fn scanned_row(&mut self, tp: &TopicPartition) -> Option<LogRow> {
        let scanned = self.scanned.as_mut()?;
        let part = scanned.builder.partitions.get_mut(tp)?;
        part.runs.sort_by_key(|run| run.base_offset);
        let intervals = OffsetRange::join(part.runs.iter().copied());
        let details = Some(Box::new(part.record(tp)));
        let log = scanned.logs.get(tp);
        Some(LogRow {
            topic_partition: *tp,
            intervals,
            details,
            alive: log.is_some_and(|l| l.alive),
            start: log.and_then(|l| l.start),
            epochs: log.map(|l| l.epochs.entries().to_vec()).unwrap_or_default(),
        })
    }

    /// The runs of a log one by one, with their sequences. `footers` reads the file's footer
    /// again.
    pub(crate) fn run_intervals(
        &self,
        row: &LogRow,
        footers: Footers<'_>,
    ) -> Vec<(u64, OffsetRange)> {
        let sequence = |run: &Run| self.first_sequence + u64::from(run.sequence_delta);
        let pair = |run: Run| (sequence(&run), OffsetRange::of(&run));
        let tp = &row.topic_partition;
        if let Some(scanned) = &self.scanned {
            let part = scanned.builder.partitions.get(tp);
            return part.map(|p| p.runs.iter().copied().map(pair).collect()).unwrap_or_default();
        }
        let Some(index) = footers(self.number) else {
            return Vec::new();
        };
        index.find(tp).map(|row| index.runs(&row).iter().map(pair).collect()).unwrap_or_default()
    }
}
