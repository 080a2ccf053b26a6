//! The rows of data files that were replaced or deleted, and Iceberg's position delete files, which
//! list them.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::Result;
use arrow_array::cast::AsArray as _;
use arrow_array::types::Int64Type;
use arrow_array::{Int64Array, RecordBatch, StringArray};
use iceberg::arrow::schema_to_arrow_schema;
use iceberg::spec::{DataFile, NestedField, PrimitiveType, Schema};
use roaring::RoaringBitmap;

use crate::directory::file_name_of;
use crate::manifests::LiveFile;
use crate::rewrite::read_file;
use crate::sink::Sink;
use crate::table::Table;
use crate::task::Shared;

const BATCH_ROWS: usize = 8_192;

/// By the name of the data file, which stays the same when the store moves.
#[derive(Debug, Clone, Default)]
pub(crate) struct DeadRows(BTreeMap<String, RoaringBitmap>);

/// The ids are those that Iceberg reserves.
fn schema() -> Schema {
    let path = NestedField::required(2_147_483_546, "file_path", PrimitiveType::String.into());
    let position = NestedField::required(2_147_483_545, "pos", PrimitiveType::Long.into());
    Schema::builder().with_fields([path.into(), position.into()]).build().expect("it is valid")
}

impl DeadRows {
    pub(crate) fn add(&mut self, name: &str, row: u32) {
        match self.0.get_mut(name) {
            Some(rows) => _ = rows.insert(row),
            None => _ = self.0.insert(name.to_owned(), [row].into()),
        }
    }

    pub(crate) fn extend(&mut self, other: &Self) {
        for (name, rows) in &other.0 {
            *self.0.entry(name.clone()).or_default() |= rows;
        }
    }

    pub(crate) fn contains(&self, name: &str, row: u32) -> bool {
        self.0.get(name).is_some_and(|rows| rows.contains(row))
    }

    pub(crate) fn of(&self, file: &LiveFile) -> Option<&RoaringBitmap> {
        self.0.get(file.name())
    }

    pub(crate) fn count(&self) -> u64 {
        self.0.values().map(RoaringBitmap::len).sum()
    }

    /// Those that are in `files`.
    pub(crate) fn within<'a>(&self, files: impl Iterator<Item = &'a LiveFile>) -> Self {
        let own = files.filter_map(|file| self.0.get_key_value(file.name()));
        Self(own.map(|(name, rows)| (name.clone(), rows.clone())).collect())
    }

    /// What the delete files list, also for data files that the table no longer has.
    pub(crate) async fn read(shared: &Shared, table: &Table, files: &[&LiveFile]) -> Result<Self> {
        let mut dead = Self::default();
        for file in files {
            for batch in
                read_file(shared, table, file).await?.batches_of(schema().as_struct().fields())?
            {
                let batch = batch?;
                let paths = batch.column(0).as_string::<i32>().iter().flatten();
                for (path, row) in paths.zip(batch.column(1).as_primitive::<Int64Type>().values()) {
                    dead.add(file_name_of(path), u32::try_from(*row)?);
                }
            }
        }
        Ok(dead)
    }

    /// Writes delete files for the data files of `table`, sorted as Iceberg requires.
    pub(crate) async fn write(&self, table: &Table, commit: i64) -> Result<Vec<DataFile>> {
        let mut files = BTreeMap::new();
        for (file, rows) in table.files().filter_map(|file| Some((file, self.of(file)?))) {
            files.insert(table.directory.url_of(&table.directory.key(&file.url)?), rows);
        }
        let fields = Arc::new(schema_to_arrow_schema(&schema())?);
        let mut sink = Sink::of_deletes(table, Arc::new(schema()), commit)?;
        for (url, rows) in files {
            let rows: Vec<_> = rows.iter().collect();
            for rows in rows.chunks(BATCH_ROWS) {
                let paths = StringArray::from_iter_values(rows.iter().map(|_| &url));
                let rows = Int64Array::from_iter_values(rows.iter().copied().map(i64::from));
                let batch = RecordBatch::try_new(
                    Arc::clone(&fields),
                    vec![Arc::new(paths), Arc::new(rows)],
                );
                sink.write(batch?).await?;
            }
        }
        sink.finish().await
    }
}
