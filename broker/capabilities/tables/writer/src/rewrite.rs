//! Reads data files with the table's current schema, to write their rows again.

use std::sync::Arc;

use anyhow::{Result, ensure};
use arrow_array::cast::AsArray as _;
use arrow_array::types::{Int32Type, Int64Type};
use arrow_array::{
    Array as _, ArrayRef, BooleanArray, ListArray, MapArray, RecordBatch, StructArray,
    new_null_array,
};
use arrow_schema::{DataType, Field};
use arrow_select::filter::filter_record_batch;
use bytes::Bytes;
use iceberg::arrow::schema_to_arrow_schema;
use iceberg::spec::{NestedFieldRef, Schema};
use parquet::arrow::arrow_reader::ParquetRecordBatchReaderBuilder;
use parquet::arrow::{PARQUET_FIELD_ID_META_KEY, ProjectionMask};

use crate::buckets::bucket_label;
use crate::dead_rows::DeadRows;
use crate::layout::{OFFSET, PARTITION};
use crate::manifests::LiveFile;
use crate::risks::is_below;
use crate::sink::Sink;
use crate::table::{Change, Table};
use crate::task::{Blocked, Shared};

const BATCH_BYTES: i64 = 4 << 20;
const BATCH_ROWS_MAX: i64 = 4_096;

#[derive(Debug)]
pub(crate) struct FileContent {
    url: String,
    content: Bytes,
    /// The columns of the table.
    fields: Vec<NestedFieldRef>,
}

pub(crate) async fn read_file(
    shared: &Shared,
    table: &Table,
    file: &LiveFile,
) -> Result<FileContent> {
    let content = table.directory.get(&file.url).await?;
    shared.limits.pay(content.len()).await;
    let fields = table.metadata.current_schema().as_struct().fields().to_vec();
    Ok(FileContent { url: file.url.clone(), content, fields })
}

impl FileContent {
    pub(crate) fn batches(mut self) -> Result<impl Iterator<Item = Result<RecordBatch>>> {
        let fields = std::mem::take(&mut self.fields);
        self.batches_of(&fields)
    }

    /// Decodes only these top-level columns.
    pub(crate) fn batches_of(
        self,
        fields: &[NestedFieldRef],
    ) -> Result<impl Iterator<Item = Result<RecordBatch>> + use<>> {
        let (url, content) = (self.url, self.content);
        let damaged = move |error: &dyn std::fmt::Display| {
            Blocked::until_dropped(format_args!("{url} is damaged: {error}"))
        };
        let builder =
            ParquetRecordBatchReaderBuilder::try_new(content).map_err(|error| damaged(&error))?;
        let metadata = builder.metadata();
        let chunks = metadata.row_groups().iter().flat_map(|group| group.columns());
        let bytes: i64 = chunks
            .map(|of| {
                of.unencoded_byte_array_data_bytes().unwrap_or(0).max(of.uncompressed_size())
                    + 8 * of.num_values()
            })
            .sum();
        let rows = (BATCH_BYTES * metadata.file_metadata().num_rows() / bytes.max(1))
            .clamp(1, BATCH_ROWS_MAX);
        let roots = builder.parquet_schema().root_schema().get_fields().iter().enumerate();
        let wanted = roots.filter(|(_, root)| {
            let info = root.get_basic_info();
            !info.has_id() || fields.iter().any(|field| field.id == info.id())
        });
        let projection = ProjectionMask::roots(builder.parquet_schema(), wanted.map(|(at, _)| at));
        let reader = builder.with_projection(projection).with_batch_size(rows as usize).build()?;
        let schema = Schema::builder().with_fields(fields.to_vec()).build()?;
        let target = DataType::Struct(schema_to_arrow_schema(&schema)?.fields);
        Ok(reader.map(move |batch| {
            let row: ArrayRef =
                Arc::new(StructArray::from(batch.map_err(|error| damaged(&error))?));
            Ok(conform(&row, &target)?.as_struct().into())
        }))
    }
}

/// An array of an older schema in the type that its field has now. Fields are matched by their ids.
fn conform(array: &ArrayRef, target: &DataType) -> Result<ArrayRef> {
    let id = |field: &Field| field.metadata().get(PARQUET_FIELD_ID_META_KEY).cloned();
    Ok(match target {
        _ if array.data_type() == target => Arc::clone(array),
        DataType::Struct(fields) => {
            let old = array.as_struct();
            let places: std::collections::HashMap<_, _> =
                old.fields().iter().map(|field| id(field)).zip(old.columns()).collect();
            ensure!(!places.contains_key(&None), "a data file has a column without a field id");
            let children = fields.iter().map(|field| match places.get(&id(field)) {
                Some(child) => conform(child, field.data_type()),
                None => Ok(new_null_array(field.data_type(), old.len())),
            });
            Arc::new(StructArray::try_new(
                fields.clone(),
                children.collect::<Result<_>>()?,
                old.nulls().cloned(),
            )?)
        }
        DataType::List(item) => {
            let old = array.as_list::<i32>();
            let items = conform(old.values(), item.data_type())?;
            Arc::new(ListArray::try_new(
                Arc::clone(item),
                old.offsets().clone(),
                items,
                old.nulls().cloned(),
            )?)
        }
        DataType::Map(entry, _) => {
            let old = array.as_map();
            let entries =
                conform(&(Arc::new(old.entries().clone()) as ArrayRef), entry.data_type())?
                    .as_struct()
                    .clone();
            Arc::new(MapArray::try_new(
                Arc::clone(entry),
                old.offsets().clone(),
                entries,
                old.nulls().cloned(),
                false,
            )?)
        }
        _ => arrow_cast::cast(array, target)?,
    })
}

/// Writes the rows of a file that are not dead, and that `keep` selects.
pub(crate) async fn copy_rows(
    (shared, table): (&Shared, &Table),
    (file, dead): (&LiveFile, &DeadRows),
    sink: &mut Sink,
    keep: impl Fn(&RecordBatch) -> Option<BooleanArray>,
) -> Result<()> {
    let (dead, mut rows) = (dead.of(file), 0..);
    if dead.is_some_and(|dead| dead.len() == file.rows) {
        return Ok(());
    }
    for batch in read_file(shared, table, file).await?.batches()? {
        let mut batch = batch?;
        if let Some(dead) = dead {
            let is_live = rows.by_ref().take(batch.num_rows()).map(|row| !dead.contains(row));
            batch = filter_record_batch(&batch, &is_live.collect::<Vec<_>>().into())?;
        }
        if let Some(mask) = keep(&batch) {
            batch = filter_record_batch(&batch, &mask)?;
        }
        sink.write(batch).await?;
    }
    Ok(())
}

/// Replaces files by ones with those rows, for the commit number `commit`.
pub(crate) async fn rewrite(
    shared: &Shared,
    table: &Table,
    (files, commit): (Vec<&LiveFile>, i64),
    dead: &DeadRows,
    keep: impl Fn(&RecordBatch) -> Option<BooleanArray>,
) -> Result<Change> {
    let mut sink = Sink::new(table, commit)?;
    for file in &files {
        copy_rows((shared, table), (file, dead), &mut sink, &keep).await?;
    }
    let removed = files.iter().map(|file| file.url.clone()).collect();
    Ok(Change { added: sink.finish().await?, removed, ..Change::default() })
}

/// Removes the rows at or above the end of their partition in `ends`.
pub(crate) async fn without_offsets(
    shared: &Shared,
    table: &Table,
    ends: &[i64],
    commit: i64,
) -> Result<Change> {
    let keep = |batch: &RecordBatch| {
        let partitions = batch.column(PARTITION).as_primitive::<Int32Type>().values().iter();
        let rows = partitions.zip(batch.column(OFFSET).as_primitive::<Int64Type>().values());
        let is_kept = rows.map(|(partition, offset)| is_below((*partition, *offset), ends));
        BooleanArray::from(is_kept.collect::<Vec<_>>())
    };
    let (lowest, mut affected) = (ends.iter().copied().min().unwrap_or(0), Vec::new());
    for file in table.files() {
        if file.offset_max.is_some_and(|highest| highest < lowest) {
            continue;
        }
        for batch in read_file(shared, table, file).await?.batches()? {
            if keep(&batch?).false_count() > 0 {
                affected.push(file);
                break;
            }
        }
    }
    let dead = DeadRows::read(shared, table, &table.delete_files().collect::<Vec<_>>()).await?;
    let (mut sink, mut change) = (Sink::new(table, commit)?, Change::default());
    for file in affected {
        sink.label = bucket_label(file);
        copy_rows((shared, table), (file, &dead), &mut sink, |batch| Some(keep(batch))).await?;
        change.removed.insert(file.url.clone());
    }
    let dead = dead.within(table.files().filter(|file| !change.removed.contains(&file.url)));
    Ok(Change { added: sink.finish().await?, dead_rows: Some(dead.count()), ..change })
}
