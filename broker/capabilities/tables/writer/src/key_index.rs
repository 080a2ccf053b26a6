//! Finds the row of a key. The index is made from the committed files of its table and from nothing
//! else, so it needs no recovery. It lives in a file without a name, which ends with the process.

use std::collections::{HashMap, HashSet};

use anyhow::{Context as _, Result};
use arrow_array::RecordBatch;
use arrow_array::cast::AsArray as _;
use arrow_array::types::{Int32Type, Int64Type};
use redb::backends::FileBackend;
use redb::{Database, ReadOnlyTable, ReadableDatabase as _, ReadableTable as _, TableDefinition};
use uuid::Uuid;

use crate::checkpoint::Checkpoint;
use crate::dead_rows::DeadRows;
use crate::layout::{KEY, OFFSET, PARTITION, ROW_STATE};
use crate::manifests::LiveFile;
use crate::rewrite::read_file;
use crate::row_key::RowKey;
use crate::table::Table;
use crate::task::{Blocked, Shared};
use crate::version::{VERSION_BYTES, Version};

const CACHE_BYTES: usize = 16 << 20;

/// The entries that are sorted and written together.
const CHUNK_ENTRIES: usize = 250_000;

/// The number of a file, the row in it, and a version.
type Entry = (u32, u32, [u8; VERSION_BYTES]);

const KEYS: TableDefinition<'_, u128, Entry> = TableDefinition::new("keys");

/// An entry counts only while the table has its file, and its row is not dead. So none is ever removed.
#[derive(Debug)]
pub(crate) struct KeyIndex {
    database: Database,
    /// The table, and the last commit that the index has seen.
    table: (Uuid, i64),
    files: HashMap<u32, IndexedFile>,
    next_number: u32,
    /// The names of the delete files that `dead` has.
    delete_files: HashSet<String>,
    dead: DeadRows,
}

#[derive(Debug)]
struct IndexedFile {
    name: String,
    /// False for a file of deleted keys.
    has_rows: bool,
}

/// The latest record of a key that the table has applied.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Found<'a> {
    pub(crate) version: Version,
    /// The name of the data file and the position in it; `None` if the key is deleted.
    pub(crate) row: Option<(&'a str, u32)>,
}

pub(crate) struct Lookup<'a> {
    index: &'a KeyIndex,
    keys: ReadOnlyTable<u128, Entry>,
}

impl KeyIndex {
    /// The index in `slot`, after it has read the files that are new to it.
    pub(crate) async fn of<'a>(
        slot: &'a mut Option<Self>,
        shared: &Shared,
        (table, checkpoint): (&Table, &Checkpoint),
    ) -> Result<&'a Self> {
        let now = (table.metadata.uuid(), table.commit);
        // After an error, the next index starts from nothing only if its own file has failed.
        let index = match slot.take().filter(|of| of.table.0 == now.0 && of.table.1 <= now.1) {
            Some(index) => slot.insert(index),
            None => slot.insert(Self::new(shared, now)?),
        };
        index.table = now;
        if let Err(error) = index.catch_up(shared, table, checkpoint).await {
            slot.take_if(|_| error.is::<redb::Error>());
            return Err(error);
        }
        Ok(slot.as_ref().expect("it was just inserted"))
    }

    fn new(shared: &Shared, table: (Uuid, i64)) -> Result<Self> {
        let file = tempfile::tempfile_in(&shared.scratch).context(FAILED)?;
        let database = Database::builder()
            .set_cache_size(CACHE_BYTES)
            .create_with_backend(FileBackend::new(file));
        let (files, next_number, delete_files, dead) = Default::default();
        let index = Self {
            database: database.context(FAILED)?,
            table,
            files,
            next_number,
            delete_files,
            dead,
        };
        index.insert(&mut Vec::new(), false).map(|()| index)
    }

    pub(crate) fn dead(&self) -> &DeadRows {
        &self.dead
    }

    pub(crate) fn lookup(&self) -> Result<Lookup<'_>> {
        Ok(Lookup { index: self, keys: self.database.begin_read()?.open_table(KEYS)? })
    }

    async fn catch_up(
        &mut self,
        shared: &Shared,
        table: &Table,
        checkpoint: &Checkpoint,
    ) -> Result<()> {
        let deleted = checkpoint.deleted_keys.iter().map(|file| &*file.name);
        let mut missing: HashSet<_> = table.files().map(LiveFile::name).chain(deleted).collect();
        self.files.retain(|_, file| missing.remove(&*file.name));
        let new_deletes =
            table.delete_files().filter(|file| !self.delete_files.contains(file.name()));
        self.dead.extend(&DeadRows::read(shared, table, &new_deletes.collect::<Vec<_>>()).await?);
        self.dead = self.dead.within(table.files());
        self.delete_files = table.delete_files().map(|file| file.name().to_owned()).collect();
        for file in table.files().filter(|file| missing.contains(file.name())) {
            self.add_rows(shared, (table, checkpoint.has_topic_keys), file).await?;
        }
        for file in checkpoint.deleted_keys.iter().filter(|file| missing.contains(&*file.name)) {
            let (keys, number) = (file.read(shared, &table.directory).await?, self.new_number());
            for keys in keys.chunks(CHUNK_ENTRIES) {
                let entries =
                    keys.iter().map(|(key, version)| (*key, (number, 0, version.to_bytes())));
                self.insert(&mut entries.collect(), true)?;
            }
            self.files.insert(number, IndexedFile { name: file.name.clone(), has_rows: false });
        }
        Ok(())
    }

    async fn add_rows(
        &mut self,
        shared: &Shared,
        (table, has_topic_keys): (&Table, bool),
        file: &LiveFile,
    ) -> Result<()> {
        let fields = table.metadata.current_schema().as_struct().fields();
        let columns = if has_topic_keys { &[ROW_STATE][..] } else { &[PARTITION, OFFSET, KEY] };
        let fields: Vec<_> = columns.iter().map(|at| fields[*at].clone()).collect();
        let (number, mut rows, mut entries) = (self.new_number(), 0.., Vec::new());
        for batch in read_file(shared, table, file).await?.batches_of(&fields)? {
            let batch = batch?;
            for (at, row) in (0..batch.num_rows()).zip(&mut rows) {
                if !self.dead.contains(file.name(), row) {
                    let altered =
                        || Blocked::until_dropped(format_args!("a row of {} has no key", file.url));
                    let (key, version) = key_of(&batch, at).ok_or_else(altered)?;
                    entries.push((key, (number, row, version.to_bytes())));
                }
            }
            if entries.len() >= CHUNK_ENTRIES {
                self.insert(&mut entries, false)?;
                tokio::task::yield_now().await;
            }
        }
        self.insert(&mut entries, false)?;
        self.files.insert(number, IndexedFile { name: file.name().to_owned(), has_rows: true });
        Ok(())
    }

    fn new_number(&mut self) -> u32 {
        self.next_number += 1;
        self.next_number
    }

    /// A deletion does not replace a row: the key was written again since.
    fn insert(&self, entries: &mut Vec<(RowKey, Entry)>, are_deletions: bool) -> Result<()> {
        entries.sort_unstable_by_key(|(key, _)| *key);
        let mut write = || -> Result<(), redb::Error> {
            let transaction = self.database.begin_write()?;
            let mut keys = transaction.open_table(KEYS)?;
            for (RowKey(key), entry) in entries.drain(..) {
                let has_row = |own: Entry| self.resolve(own).is_some_and(|of| of.row.is_some());
                if !are_deletions || !keys.get(key)?.is_some_and(|own| has_row(own.value())) {
                    keys.insert(key, entry)?;
                }
            }
            drop(keys);
            Ok(transaction.commit()?)
        };
        write().context(FAILED)
    }

    fn resolve(&self, (file, row, version): Entry) -> Option<Found<'_>> {
        let IndexedFile { name, has_rows } = self.files.get(&file)?;
        let version = Version::of_bytes(&version)?;
        (!self.dead.contains(name, row))
            .then_some(Found { version, row: has_rows.then_some((name, row)) })
    }
}

const FAILED: &str = "cannot write the index of the table's keys in data.dir";

impl<'a> Lookup<'a> {
    pub(crate) fn find(&self, key: RowKey) -> Result<Option<Found<'a>>> {
        Ok(self.keys.get(key.0)?.and_then(|entry| self.index.resolve(entry.value())))
    }
}

/// From a batch with the state of rows, or with their partitions, offsets and keys.
fn key_of(batch: &RecordBatch, row: usize) -> Option<(RowKey, Version)> {
    let bytes = |column: usize| batch.column(column).as_binary::<i64>().value(row);
    if batch.num_columns() == 1 {
        return RowKey::of_state(bytes(0));
    }
    let partition = batch.column(0).as_primitive::<Int32Type>().value(row);
    let offset = batch.column(1).as_primitive::<Int64Type>().value(row);
    let version = Version { partition, offset, ..Version::default() };
    Some((RowKey::of_bytes(Some(partition), bytes(2)), version))
}
