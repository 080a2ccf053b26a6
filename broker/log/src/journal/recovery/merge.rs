//! Merges the contents of all files into the state of one log.
//!
//! Each file lists the runs that it holds. Truncations and deletions invalidate older runs, based
//! on the sequence of their group, and so does a file that holds a compacted part of the log. Hot
//! files are applied first, in the order of their numbers; cold files fill the ranges that no hot
//! file covers.

use strandline_protocol::TopicPartition;

use super::file_view::{FileView, Footers, LogRow, OffsetRange};
use crate::format::Stream;
use crate::journal::builder::CompactedRange;
use crate::partition::Restored;
use crate::partition::epochs::EpochCache;
use crate::partition::extents::{Extent, overlay};
use crate::partition::producer_snapshot::ProducerSnapshot;
use crate::partition::producers::{AbortedTransaction, ProducerTable};
use crate::partition::state_records::{self, LogBounds, SegmentStart, SegmentSummary};

/// A log as recovery sees it.
#[derive(Debug)]
pub(crate) struct RecoveredLog {
    pub(crate) restored: Restored,
    /// Offsets that no file holds.
    pub(crate) holes: Vec<(i64, i64)>,
    /// Producers have to be folded again: a truncation cut what the footers say.
    pub(crate) replay: bool,
}

/// A live range of one file.
#[derive(Clone, Copy, Debug)]
struct Piece {
    view: usize,
    interval: OffsetRange,
    file: u64,
    hot: bool,
}

/// One row per file, in the order of file numbers.
pub(crate) fn merge(
    views: &[FileView],
    rows: &[(usize, &LogRow)],
    footers: Footers<'_>,
) -> Option<RecoveredLog> {
    let deleted = rows.iter().map(|(_, row)| row.deleted_sequence()).max().unwrap_or(0);
    let rows: Vec<(usize, &LogRow)> = rows
        .iter()
        .filter(|(view, row)| {
            views[*view].last_sequence > deleted || row.deleted_sequence() == deleted
        })
        .copied()
        .collect();
    let truncations: Vec<(u64, i64)> = rows.iter().flat_map(|(_, r)| r.truncations()).collect();
    let (pieces, clipped) = live_pieces(views, &rows, deleted, &truncations, footers);
    if pieces.is_empty() && !rows.iter().any(|(_, row)| row.alive) {
        return None;
    }
    Some(assemble(views, &rows, &truncations, pieces, clipped))
}

/// Live ranges after deletions and truncations, and whether anything was cut.
fn live_pieces(
    views: &[FileView],
    rows: &[(usize, &LogRow)],
    deleted: u64,
    truncations: &[(u64, i64)],
    footers: Footers<'_>,
) -> (Vec<Piece>, bool) {
    let mut pieces = Vec::new();
    let mut clipped = false;
    let compacted: Vec<CompactedRange> = rows.iter().flat_map(|(_, row)| row.compacted()).collect();
    for (index, row) in rows {
        let view = &views[*index];
        let hot = view.stream == Stream::Hot;
        let mut push = |interval: OffsetRange| {
            pieces.push(Piece { view: *index, interval, file: view.number, hot });
        };
        let later = truncations.iter().filter(|(at, _)| *at > view.first_sequence);
        let lowest = later.map(|(_, end)| *end).min().unwrap_or(i64::MAX);
        let whole = row.intervals.iter().all(|i| i.end_offset <= lowest);
        // Begun while the file was written: some of its runs may be newer.
        let mut begun = compacted.iter().filter(|range| {
            (view.first_sequence + 1..=view.last_sequence).contains(&range.sequence)
        });
        let whole = whole && !begun.any(|range| row.intervals.iter().any(|i| i.overlaps(range)));
        if whole && deleted <= view.first_sequence {
            let intervals = row.intervals.iter();
            let left = intervals.flat_map(|i| i.left_by(view.last_sequence, &compacted));
            left.for_each(&mut push);
            continue;
        }
        for (sequence, interval) in view.run_intervals(row, footers) {
            let end = truncations.iter().filter(|(at, _)| *at > sequence).map(|(_, end)| *end);
            let end = end.min().unwrap_or(i64::MAX);
            let dead = sequence < deleted || end <= interval.base_offset;
            clipped |= dead || end < interval.end_offset;
            if !dead {
                interval.cut(end).left_by(sequence, &compacted).into_iter().for_each(&mut push);
            }
        }
    }
    (pieces, clipped)
}

fn assemble(
    views: &[FileView],
    rows: &[(usize, &LogRow)],
    truncations: &[(u64, i64)],
    mut pieces: Vec<Piece>,
    clipped: bool,
) -> RecoveredLog {
    let mut bounds = bounds(views, rows, truncations, &pieces);
    pieces.sort_by_key(|p| (!p.hot, p.file, p.interval.base_offset));
    let mut extents: Vec<Extent> = Vec::new();
    for piece in &pieces {
        let extent = piece.interval.extent(piece.file);
        if piece.hot {
            // A later file that starts lower: the truncation between them is lost.
            extents.retain_mut(|e| match e.cut(i64::MIN, extent.base_offset) {
                Some(cut) => {
                    *e = cut;
                    true
                }
                None => false,
            });
            extents.push(extent);
        } else {
            let _ = overlay(&mut extents, extent);
        }
    }
    join_neighbours(&mut extents);
    let start = bounds.local_log_start_offset;
    extents = extents.iter().filter_map(|e| e.cut(start, i64::MAX)).collect();
    let last = extents.last().map_or(start, |e| e.end_offset);
    let known_end = bounds.log_end_offset;
    bounds.log_end_offset = known_end.max(last).max(start);
    let mut epochs = EpochCache::from_entries(std::mem::take(&mut bounds.epochs));
    // A footer is written with the state of a truncation whose entry comes later, and may be lost. An older state has the
    // epochs of what is still there.
    let is_sealed = |file: u64| views.iter().any(|v| v.number == file && v.scanned.is_none());
    if last > known_end && extents.last().is_some_and(|extent| is_sealed(extent.file)) {
        let mut states = rows.iter().rev().filter_map(|(_, row)| row.complete());
        let older = states.find(|state| state.log_end_offset >= last);
        let cut = older.map(|state| EpochCache::from_entries(state.epochs).range(known_end, last));
        cut.into_iter().flatten().for_each(|(epoch, offset)| epochs.assign(epoch, offset));
    }
    for (_, row) in rows {
        row.epochs.iter().for_each(|(epoch, offset)| epochs.assign(*epoch, *offset));
    }
    epochs.truncate_end(bounds.log_end_offset);
    epochs.truncate_start(bounds.log_start_offset);
    bounds.epochs = epochs.entries().to_vec();
    let holes = holes(&extents, start, bounds.log_end_offset);
    let clean_end = clean_end(views, rows, &extents, start);
    let segments = segments(views, rows, truncations, &extents, (&bounds, clean_end));
    let start_producers = start_producers(rows, start);
    let producers = producers(rows, &pieces, &start_producers);
    let aborted = aborted(rows, &pieces);
    let complete = rows.iter().rev().find(|(_, row)| row.complete().is_some());
    let state_file = complete.map_or(0, |(view, _)| views[*view].number);
    let restored = Restored {
        bounds,
        extents,
        segments,
        producers,
        aborted,
        start_producers: (!start_producers.table.is_empty()).then(|| Box::new(start_producers)),
        state_file,
        clean_end,
    };
    RecoveredLog { restored, holes, replay: clipped }
}

/// Starts and end as the newest complete state says, and what came after it.
fn bounds(
    views: &[FileView],
    rows: &[(usize, &LogRow)],
    truncations: &[(u64, i64)],
    pieces: &[Piece],
) -> LogBounds {
    let newest = rows.iter().rev().find_map(|(view, row)| Some((*view, row.complete()?)));
    let mut bounds = match &newest {
        Some((_, bounds)) => bounds.clone(),
        None => {
            let first = pieces.iter().map(|p| p.interval.base_offset).min().unwrap_or(0);
            LogBounds {
                // The state may have been in a damaged footer. Earlier records may be in the object
                // store, which a leader trims to its log start, so a guess must not be too high.
                // The metadata has the committed log start, and raises this one.
                log_start_offset: 0,
                local_log_start_offset: first,
                log_end_offset: first,
                epochs: Vec::new(),
            }
        }
    };
    let from = newest.as_ref().map_or(0, |(view, _)| *view);
    let sealed_at = newest.map_or(0, |(view, _)| views[view].last_sequence);
    for (sequence, end) in truncations {
        if *sequence > sealed_at {
            bounds.log_end_offset = bounds.log_end_offset.min(*end);
        }
    }
    for (_, row) in rows.iter().filter(|(view, _)| *view >= from) {
        if let Some((log_start, local_start)) = row.start {
            bounds.log_start_offset = bounds.log_start_offset.max(log_start);
            // The last one counts: history may have come back.
            bounds.local_log_start_offset = local_start;
        }
    }
    bounds.local_log_start_offset = bounds.local_log_start_offset.max(bounds.log_start_offset);
    bounds
}

fn join_neighbours(extents: &mut Vec<Extent>) {
    extents.dedup_by(|next, previous| {
        let same = next.file == previous.file && next.base_offset == previous.end_offset;
        if same {
            previous.end_offset = next.end_offset;
            previous.bytes += next.bytes;
            previous.max_timestamp = previous.max_timestamp.max(next.max_timestamp);
        }
        same
    });
}

fn holes(extents: &[Extent], start: i64, end: i64) -> Vec<(i64, i64)> {
    let mut holes = Vec::new();
    let mut next = start;
    for extent in extents {
        if extent.base_offset > next {
            holes.push((next, extent.base_offset));
        }
        next = extent.end_offset;
    }
    if next < end {
        holes.push((next, end));
    }
    holes
}

/// The end of what was compacted, from the local log start on.
fn clean_end(views: &[FileView], rows: &[(usize, &LogRow)], extents: &[Extent], start: i64) -> i64 {
    let mut clean_end = start;
    for extent in extents {
        let row = rows.iter().find(|(view, _)| views[*view].number == extent.file);
        let compacted = row.into_iter().flat_map(|(_, row)| row.compacted());
        let reached = compacted
            .filter(|range| (range.start_offset..range.clean_end_offset).contains(&clean_end))
            .map(|range| range.clean_end_offset.min(extent.end_offset));
        let Some(reached) = reached.max() else {
            break;
        };
        clean_end = reached;
        if reached < extent.end_offset {
            break;
        }
    }
    clean_end
}

/// Where the first truncation cuts that a file has not seen. A hot footer has seen those of
/// its own file; a copy need not have.
fn unseen_cut(view: &FileView, truncations: &[(u64, i64)]) -> i64 {
    let seen = match view.stream {
        Stream::Hot => view.last_sequence,
        Stream::Cold => view.first_sequence,
    };
    let unseen = truncations.iter().filter(|(at, _)| *at > seen).map(|(_, end)| *end);
    unseen.min().unwrap_or(i64::MAX)
}

fn segments(
    views: &[FileView],
    rows: &[(usize, &LogRow)],
    truncations: &[(u64, i64)],
    extents: &[Extent],
    (bounds, clean_end): (&LogBounds, i64),
) -> Vec<SegmentSummary> {
    let (start, end) = (bounds.local_log_start_offset, bounds.log_end_offset);
    let mut starts: Vec<SegmentStart> = Vec::new();
    // The newest file first: what it says of one start counts.
    for (view, row) in rows.iter().rev() {
        let cut = unseen_cut(&views[*view], truncations);
        // Compaction joins segments. Only the file that has the batches knows which are left.
        let holds = |offset: i64| {
            let mut own = extents.iter().filter(|e| e.file == views[*view].number);
            own.any(|e| (e.base_offset..=e.end_offset).contains(&offset))
        };
        let is_left = |s: &SegmentStart| s.base_offset > clean_end || holds(s.base_offset);
        starts.extend(row.segments().filter(|s| s.base_offset <= cut && is_left(s)));
    }
    starts.retain(|s| s.base_offset > start && s.base_offset <= end);
    starts.sort_by_key(|s| s.base_offset);
    starts.dedup_by_key(|s| s.base_offset);
    let bytes_in = |from: i64, to: i64| -> (u64, i64) {
        let cuts = extents.iter().filter_map(|e| e.cut(from, to));
        cuts.fold((0, i64::MIN), |(bytes, max), e| (bytes + e.bytes, max.max(e.max_timestamp)))
    };
    let mut segments = Vec::with_capacity(starts.len() + 1);
    let mut base = (start, 0);
    if let Some(first) = starts.first() {
        base.1 = first.previous.created_ms;
    }
    for (i, next) in starts.iter().enumerate() {
        let (estimate, max) = bytes_in(base.0, next.base_offset);
        let exact = next.previous.base_offset == base.0;
        segments.push(SegmentSummary {
            base_offset: base.0,
            created_ms: if exact { next.previous.created_ms } else { base.1 },
            bytes: if exact { next.previous.bytes } else { estimate },
            max_timestamp: if exact { next.previous.max_timestamp } else { max },
        });
        base = (next.base_offset, starts[i].created_ms);
    }
    let (bytes, max_timestamp) = bytes_in(base.0, end);
    // Without a record of when it began, the age of the active segment is that of its data.
    let created_ms = if base.1 > 0 { base.1 } else { max_timestamp.max(0) };
    if end > start || !segments.is_empty() {
        segments.push(SegmentSummary { base_offset: base.0, created_ms, bytes, max_timestamp });
    }
    segments
}

/// Producers at the local log start: told by the file that holds the entry of this start, or
/// by those into which it was written again.
fn start_producers(rows: &[(usize, &LogRow)], local_start: i64) -> ProducerSnapshot {
    let mut start = ProducerSnapshot::default();
    let details = rows.iter().filter_map(|(_, row)| row.details.as_deref());
    for record in details.filter(|d| d.start_producers_offset == local_start) {
        start.add(record);
    }
    start
}

/// Producers at the local start, and what the footers say of batches that are live in their
/// file.
fn producers(
    rows: &[(usize, &LogRow)],
    pieces: &[Piece],
    start_producers: &ProducerSnapshot,
) -> ProducerTable {
    let mut table = start_producers.table.clone();
    for (view, row) in rows {
        let live: Vec<OffsetRange> =
            pieces.iter().filter(|p| p.view == *view).map(|p| p.interval).collect();
        let is_live =
            |offset: i64| live.iter().any(|i| (i.base_offset..i.end_offset).contains(&offset));
        for record in row.producers() {
            let mut producer = state_records::producer_from_record(record);
            producer.batches.retain(|b| is_live(b.end_offset - 1));
            if producer.last_marker_offset >= 0 && !is_live(producer.last_marker_offset) {
                producer.forget_marker();
            }
            producer.retain_first_offsets(is_live);
            if producer.says_something() {
                table.join(producer);
            }
        }
    }
    table
}

/// Aborted transactions whose marker is live in the file that tells of them.
fn aborted(rows: &[(usize, &LogRow)], pieces: &[Piece]) -> Vec<AbortedTransaction> {
    let is_live = |view: usize, offset: i64| {
        let mut of_view = pieces.iter().filter(|piece| piece.view == view).map(|p| p.interval);
        of_view.any(|live| (live.base_offset..live.end_offset).contains(&offset))
    };
    let told = rows.iter().flat_map(|(view, row)| {
        let records = row.details.iter().flat_map(|details| &details.aborted);
        records.map(|record| (*view, state_records::aborted_from_record(record)))
    });
    told.filter(|(view, aborted)| is_live(*view, aborted.last_offset)).map(|(_, a)| a).collect()
}

/// Groups the rows of all views by log.
pub(crate) fn by_log(
    views: &[FileView],
) -> std::collections::BTreeMap<TopicPartition, Vec<(usize, usize)>> {
    let mut logs: std::collections::BTreeMap<TopicPartition, Vec<(usize, usize)>> =
        std::collections::BTreeMap::new();
    for (v, view) in views.iter().enumerate() {
        for (r, row) in view.rows.iter().enumerate() {
            logs.entry(row.topic_partition).or_default().push((v, r));
        }
    }
    logs
}
