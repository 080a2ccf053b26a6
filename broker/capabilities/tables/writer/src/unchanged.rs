//! Completes the rows of events that leave out large, unchanged values, from their keys' former rows.

use std::collections::{BTreeMap, HashMap};

use anyhow::{Context as _, Result};
use arrow_array::{Array, RecordBatch};
use arrow_select::interleave::interleave;

use crate::rewrite::read_file;
use crate::session::Session;
use crate::sink::Sink;
use crate::upsert::Place;

const BATCH_ROWS: usize = 256;

/// Where the row of a key gets the values that its event lacks.
#[derive(Debug, Default)]
pub(crate) struct Fill<'a> {
    /// The file and the position of the key's committed row.
    committed: Option<(&'a str, u32)>,
    values: Vec<Kept>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Kept {
    column: usize,
    /// `None` for the committed row.
    row: Option<Place>,
    /// The partition and offset of the first event that has left the value out.
    event: (i32, i64),
}

impl<'a> Fill<'a> {
    /// That of the next `event`, whose key has a `row` in this round, or else a `committed` one.
    pub(crate) fn next(
        self,
        columns: &[usize],
        event: (i32, i64),
        row: Option<Place>,
        committed: Option<(&'a str, u32)>,
    ) -> Self {
        let kept = |&column| self.of_column(column).unwrap_or(Kept { column, row, event });
        let values: Vec<_> = columns.iter().map(kept).collect();
        let needs_file = values.iter().any(|kept| kept.row.is_none());
        Self { committed: committed.or(self.committed).filter(|_| needs_file), values }
    }

    fn of_column(&self, column: usize) -> Option<Kept> {
        self.values.iter().find(|kept| kept.column == column).copied()
    }

    fn position(&self) -> usize {
        self.committed.map_or(0, |(_, row)| row as usize)
    }
}

/// Writes the completed rows. Returns the events whose former value is null, as after a new column:
/// they have to be rejected, so the rows must not be committed if there are any.
pub(crate) async fn write(
    rows: Vec<(Place, Fill<'_>)>,
    batches: &[RecordBatch],
    session: &Session<'_>,
    sink: &mut Sink,
) -> Result<Vec<(i32, i64)>> {
    let (mut by_file, mut lacking) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for (place, fill) in rows {
        by_file.entry(fill.committed.map(|(name, _)| name)).or_default().push((place, fill));
    }
    let sources: Vec<_> = batches.iter().collect();
    for rows in by_file.remove(&None).unwrap_or_default().chunks(BATCH_ROWS) {
        sink.write(complete(rows, &sources, 0, &mut lacking)?).await?;
    }
    let files: HashMap<_, _> = session.rows.files().map(|file| (Some(file.name()), file)).collect();
    for (name, mut rows) in by_file {
        rows.sort_by_key(|(_, fill)| fill.position());
        let file = files.get(&name).context("the index has a file that the table lacks")?;
        let (mut rest, mut start) = (&rows[..], 0);
        for former in read_file(session.shared, &session.rows, file).await?.batches()? {
            let former = former?;
            let end = start + former.num_rows();
            let (own, later) =
                rest.split_at(rest.partition_point(|(_, fill)| fill.position() < end));
            if !own.is_empty() {
                let all: Vec<_> = sources.iter().copied().chain([&former]).collect();
                sink.write(complete(own, &all, start, &mut lacking)?).await?;
            }
            (rest, start) = (later, end);
        }
        anyhow::ensure!(rest.is_empty(), "the index has a row that its file lacks");
    }
    Ok(lacking)
}

/// The last of the `sources` has the committed rows from the position `start` on, if any are needed.
fn complete(
    rows: &[(Place, Fill<'_>)],
    sources: &[&RecordBatch],
    start: usize,
    lacking: &mut Vec<(i32, i64)>,
) -> Result<RecordBatch> {
    let (schema, mut columns) = (sources[0].schema(), Vec::new());
    for column in 0..schema.fields().len() {
        let arrays: Vec<&dyn Array> = sources.iter().map(|batch| &**batch.column(column)).collect();
        let places = rows.iter().map(|(own, fill)| {
            let Some(kept) = fill.of_column(column) else { return *own };
            let (batch, row) =
                kept.row.unwrap_or_else(|| (sources.len() - 1, fill.position() - start));
            lacking.extend(arrays[batch].is_null(row).then_some(kept.event));
            (batch, row)
        });
        columns.push(interleave(&arrays, &places.collect::<Vec<_>>())?);
    }
    Ok(RecordBatch::try_new(schema, columns)?)
}
