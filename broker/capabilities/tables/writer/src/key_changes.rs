//! The changes of one round to a table whose rows are found through an index.

use std::collections::HashMap;

use anyhow::{Result, ensure};
use arrow_array::RecordBatch;

use crate::dead_rows::DeadRows;
use crate::deleted_keys::DeletedKeysFile;
use crate::key_index::{KeyIndex, Lookup};
use crate::partitioning::select;
use crate::rewrite::copy_rows;
use crate::row_key::RowKey;
use crate::session::Session;
use crate::sink::Sink;
use crate::table::Change;
use crate::task::Blocked;
use crate::upsert::Place;
use crate::version::{Kind, LogPoint, Version};

const CONTRADICTION: &str = "a key has events in two partitions, and the newer one has the lower \
    position in the database's log. If the database has failed over or was replaced, set \
    table.upsert.order=time. Otherwise, set table.upsert.order=position";

pub(crate) struct KeyChanges<'a> {
    /// `None` while the table is built again, and its files do not count.
    index: Option<(&'a KeyIndex, Lookup<'a>)>,
    /// Each key's row, unless it is deleted.
    latest: HashMap<RowKey, (Version, Option<Place>)>,
    /// The committed rows that these replace.
    replaced: DeadRows,
    orders_by_time: Option<bool>,
    /// Whether the times and the positions of two events have disagreed.
    has_contradiction: bool,
    /// By partition, the last record, if that was the event of a deletion.
    deletions: HashMap<i32, (RowKey, LogPoint)>,
}

impl<'a> KeyChanges<'a> {
    pub(crate) fn new(index: Option<&'a KeyIndex>, orders_by_time: Option<bool>) -> Result<Self> {
        let index = index.map(|index| index.lookup().map(|lookup| (index, lookup))).transpose()?;
        Ok(Self {
            index,
            latest: HashMap::new(),
            replaced: DeadRows::default(),
            orders_by_time,
            has_contradiction: false,
            deletions: HashMap::new(),
        })
    }

    pub(crate) fn len(&self) -> usize {
        self.latest.len()
    }

    /// Gives a key the row at `place`, or none. Returns the version to store with that row; `None`
    /// if the key has a later record, and nothing changes.
    pub(crate) fn set(
        &mut self,
        key: RowKey,
        mut version: Version,
        place: Option<Place>,
    ) -> Result<Option<Version>> {
        // Debezium follows a deletion with a tombstone, which has no position of its own.
        if version.kind == Kind::Deletion {
            self.deletions.insert(version.partition, (key, version.source));
        } else if let Some((deleted, source)) = self.deletions.remove(&version.partition)
            && (deleted, place) == (key, None)
        {
            (version.kind, version.source) = (Kind::Deletion, source);
        }
        let (current, row) = match (self.latest.get(&key), &self.index) {
            (Some((current, _)), _) => (Some(*current), None),
            (None, Some((_, lookup))) => {
                lookup.find(key)?.map_or((None, None), |of| (Some(of.version), of.row))
            }
            (None, None) => (None, None),
        };
        if current.is_some_and(|current| version.contradicts(current)) {
            ensure!(self.orders_by_time.is_some(), Blocked(CONTRADICTION.to_owned()));
            self.has_contradiction = true;
        }
        // Without the setting both orders agree here, and only times survive a failover.
        let after = |current| version.after(current, self.orders_by_time.unwrap_or(true));
        let Some(version) = current.map_or(Some(version), after) else {
            return Ok(None);
        };
        if let Some((file, row)) = row {
            self.replaced.add(file, row);
        }
        self.latest.insert(key, (version, place));
        Ok(Some(version))
    }

    /// Writes the new rows to `sink`, and removes those that they replace.
    pub(crate) async fn apply(
        mut self,
        batches: &[RecordBatch],
        (session, writes_deletes): (&mut Session<'_>, bool),
        sink: &mut Sink,
    ) -> Result<Change> {
        if self.has_contradiction {
            session.checkpoint.orders_by_time = self.orders_by_time;
        }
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
