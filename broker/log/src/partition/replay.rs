//! Rebuilds the producer state at an offset from footers and batch headers.

use bytes::Bytes;

use super::extents::Extent;
use super::log::{Inner, Leadership, PartitionLog};
use super::producer_snapshot::ProducerSnapshot;
use super::producers::{AbortedTransaction, ProducerTable};
use super::run_reader::RunReader;
use super::state_records;
use crate::batch;
use crate::error::ReadError;
use crate::store::files::FilePin;
use strandline_protocol::record_batch::batch_headers;

/// What a replay goes through.
#[derive(Debug)]
struct Pieces {
    sealed: Vec<(Extent, FilePin)>,
    /// Runs of the open file; later the tail cache need not have them any more.
    open: Vec<Bytes>,
    /// Where these count from.
    open_start: i64,
    /// Producers before all of them.
    start: ProducerTable,
}

/// Folds the batches of a payload that end above `start`, and at or below `end`.
pub(crate) fn fold(
    table: &mut ProducerTable,
    payload: &[u8],
    (start, end): (i64, i64),
    mut aborted: impl FnMut(AbortedTransaction),
) {
    for (at, b) in batch_headers(payload) {
        if b.end_offset() > end {
            break;
        }
        if b.end_offset() <= start || !b.has_producer() {
            continue;
        }
        let bytes = &payload[at..at + b.total_len()];
        let marker = batch::marker_in(&b, bytes);
        let ended = table.apply(&b, marker);
        if let Some(found) = AbortedTransaction::of(&b, marker, ended) {
            aborted(found);
        }
    }
}

impl Inner {
    /// Keeps the producers at the segment border at the end of the log. A leader's uploads move
    /// the snapshot instead, because they may be several segments behind.
    pub(super) fn remember_border(&mut self) {
        if self.border_producers.is_none() || self.leadership == Leadership::Follower {
            let table = self.producers.as_deref().cloned().unwrap_or_default();
            self.border_producers =
                Some(Box::new(ProducerSnapshot { offset: self.log_end, table }));
        }
    }
}

impl PartitionLog {
    /// The table as it is after everything below `end` (I17). Blocks: footers for the files
    /// below it, headers in the file that it cuts.
    pub(crate) fn replay_producers(&self, end: i64) -> Result<ProducerTable, ReadError> {
        let pieces = self.pieces(&self.inner.lock(), None, end);
        self.replay(pieces, end)
    }

    /// The same for the end of a segment, perhaps without producers that have expired. It continues
    /// from an earlier border, so it reads only the files of the segments since then.
    pub(super) fn replay_producers_to_border(&self, end: i64) -> Result<ProducerTable, ReadError> {
        let (pieces, generation) = {
            let inner = self.inner.lock();
            let border = inner.border_producers.as_deref();
            let border = border.filter(|border| (inner.local_start..=end).contains(&border.offset));
            (self.pieces(&inner, border, end), inner.generation)
        };
        let table = self.replay(pieces, end)?;
        let border = ProducerSnapshot { offset: end, table: table.clone() };
        let mut inner = self.inner.lock();
        if inner.generation == generation {
            inner.border_producers = Some(Box::new(border));
            inner.trim_snapshots();
        }
        Ok(table)
    }

    fn replay(&self, pieces: Pieces, end: i64) -> Result<ProducerTable, ReadError> {
        let mut table = pieces.start;
        for (extent, pin) in &pieces.sealed {
            self.replay_file(extent, pin, end, &mut table).inspect_err(|_| {
                self.core.found_damage(self.topic_partition, extent.base_offset)
            })?;
        }
        for payload in &pieces.open {
            fold(&mut table, payload, (pieces.open_start, end), |_| {});
        }
        table.settle();
        Ok(table)
    }

    /// What lies between `from`, or else the local log start, and `end`.
    fn pieces(&self, inner: &Inner, from: Option<&ProducerSnapshot>, end: i64) -> Pieces {
        let start = from.map_or(inner.local_start, |from| from.offset);
        let extents = inner.extents.iter().filter_map(|e| e.cut(start, i64::MAX));
        let below = extents.filter(|e| e.base_offset < end);
        let pinned = below.filter_map(|e| Some((e, self.core.store.files.pin(e.file)?)));
        let open = inner.open_runs.iter().filter(|r| r.base_offset < end && r.end_offset() > start);
        let snapshot = from.or(inner.start_producers.as_deref());
        Pieces {
            sealed: pinned.collect(),
            open_start: inner.open_start().max(start),
            open: open.filter_map(|run| self.open_payload(inner.open_file, run)).collect(),
            start: snapshot.map(|snapshot| snapshot.table.clone()).unwrap_or_default(),
        }
    }

    fn replay_file(
        &self,
        extent: &Extent,
        pin: &FilePin,
        end: i64,
        table: &mut ProducerTable,
    ) -> Result<(), ReadError> {
        let index = self.core.store.footer(pin)?;
        let Some(row) = index.find(&self.topic_partition) else {
            return Ok(());
        };
        let runs = index.runs(&row);
        let last = runs.len().checked_sub(1).map_or(i64::MIN, |i| runs.at(i).end_offset());
        let end = end.min(extent.end_offset);
        if last <= end
            && let Some(details) = index.details(&row)
        {
            // The footer's facts are those of all its runs: no header is needed.
            for producer in &details.producers {
                let mut said = state_records::producer_from_record(producer);
                // What precedes the extent is in the table that the replay began with.
                said.batches.retain(|b| b.end_offset > extent.base_offset);
                if said.says_something() {
                    table.join(said);
                }
            }
            return Ok(());
        }
        let reader =
            RunReader { store: &self.core.store, pin, index: &index, tp: self.topic_partition };
        let mut part = ProducerTable::default();
        // Earlier runs are dead, and may be so because they are damaged.
        let live = runs.iter().skip_while(|run| run.end_offset() <= extent.base_offset);
        for run in live.take_while(|run| run.base_offset < end) {
            reader.read(&[run], |_, payload| {
                fold(&mut part, &payload, (extent.base_offset, end), |_| {});
                Ok(())
            })?;
        }
        for state in part.states() {
            table.join(state);
        }
        Ok(())
    }
}
