//! The changes of one round to a table whose rows are found through an index.

use std::collections::HashMap;

use anyhow::Result;
use arrow_array::RecordBatch;

use crate::dead_rows::DeadRows;
use crate::deleted_keys::DeletedKeysFile;
use crate::key_history::KeyState;
use crate::key_index::{Found, KeyIndex, Lookup};
use crate::partitioning::select;
use crate::rewrite::copy_rows;
use crate::row_key::RowKey;
use crate::session::Session;
use crate::sink::Sink;
use crate::table::Change;
use crate::unchanged::Fill;
use crate::upsert::Place;
use crate::version::Version;

pub(crate) struct KeyChanges<'a> {
    /// `None` while the table is built again, and its files do not count.
    index: Option<(&'a KeyIndex, Lookup<'a>)>,
    /// Each key's row, unless it is deleted.
    latest: HashMap<RowKey, (Version, Option<Place>)>,
    /// The committed rows that these replace.
    replaced: DeadRows,
    /// For the rows that lack values.
    fills: HashMap<RowKey, Fill<'a>>,
}

impl<'a> KeyChanges<'a> {
    pub(crate) fn new(index: Option<&'a KeyIndex>) -> Result<Self> {
        let index = index.map(|index| index.lookup().map(|lookup| (index, lookup))).transpose()?;
        Ok(Self {
            index,
            latest: HashMap::new(),
            replaced: DeadRows::default(),
            fills: HashMap::new(),
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.latest.len()
    }

    /// A key's state, and its entry in the index unless this round has changed it.
    pub(crate) fn find(&self, key: RowKey) -> Result<(Option<KeyState>, Option<Found<'a>>)> {
        Ok(match (self.latest.get(&key), &self.index) {
            (Some(&(version, place)), _) => {
                (Some(KeyState { version, has_row: place.is_some() }), None)
            }
            (None, Some((_, lookup))) if let Some(found) = lookup.find(key)? => (
                Some(KeyState { version: found.version, has_row: found.row.is_some() }),
                Some(found),
            ),
            (None, _) => (None, None),
        })
    }

    /// Gives a key the state that `decide` returns for its current one, with the row at `place`.
    /// Its `unchanged` columns keep their values.
    pub(crate) fn update(
        &mut self,
        (key, place): (RowKey, Option<Place>),
        unchanged: &[usize],
        decide: impl FnOnce(Option<KeyState>) -> Result<Option<KeyState>>,
    ) -> Result<Option<KeyState>> {
        let (current, found) = self.find(key)?;
        let Some(next) = decide(current)? else { return Ok(None) };
        let committed = found.and_then(|found| found.row);
        if let Some((file, row)) = committed {
            self.replaced.add(file, row);
        }
        let former = self.latest.insert(key, (next.version, place.filter(|_| next.has_row)));
        let fill = if self.fills.is_empty() { None } else { self.fills.remove(&key) };
        if next.has_row && !unchanged.is_empty() {
            let (event, row) = (next.version.place(), former.and_then(|(_, row)| row));
            self.fills.insert(key, fill.unwrap_or_default().next(unchanged, event, row, committed));
        }
        Ok(Some(next))
    }

    /// Takes out the rows that lack values.
    pub(crate) fn take_incomplete(&mut self) -> Vec<(Place, Fill<'a>)> {
        let with_place = |(key, fill)| Some((self.latest.remove(&key)?.1?, fill));
        self.fills.drain().filter_map(with_place).collect()
    }

    /// Writes the new rows to `sink`, and removes those that they replace.
    pub(crate) async fn apply(
        mut self,
        batches: &[RecordBatch],
        (session, writes_deletes): (&mut Session<'_>, bool),
        sink: &mut Sink,
    ) -> Result<Change> {
        let (mut rows, mut deleted) = (vec![Vec::new(); batches.len()], Vec::new());
        for (key, (version, place)) in self.latest.drain() {
            match place {
                Some((batch, row)) => rows[batch].push(row as u32),
                None => deleted.push((key, version)),
            }
        }
        for (batch, mut rows) in batches.iter().zip(rows) {
            rows.sort_unstable();
            sink.write(select(batch, rows)?).await?;
        }
        let (table, commit) = (&session.rows, session.next_commit);
        if session.checkpoint.has_topic_keys {
            let file = DeletedKeysFile::write(&table.directory, commit, &deleted).await?;
            session.checkpoint.deleted_keys.extend(file);
        }
        let mut dead = self.index.map(|(index, _)| index.dead().clone()).unwrap_or_default();
        dead.extend(&self.replaced);
        let mut change = Change::default();
        if writes_deletes {
            change.added = self.replaced.write(table, commit).await?;
        } else {
            for file in table.files().filter(|file| self.replaced.of(file).is_some()) {
                copy_rows((session.shared, table), (file, &dead), sink, |_| None).await?;
                change.removed.insert(file.url.clone());
            }
        }
        let kept = table.files().filter(|file| !change.removed.contains(&file.url));
        Ok(Change { dead_rows: Some(dead.within(kept).count()), ..change })
    }
}
