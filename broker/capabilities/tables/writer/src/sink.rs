//! Writes batches to Parquet files, in bounded memory whatever the number of partitions is.
//!
//! Batches wait by group. When too many wait, the largest group is encoded. Only one file is open at
//! a time, and it is uploaded while the next one is encoded.

use std::collections::HashMap;

use anyhow::{Context as _, Result};
use arrow_array::RecordBatch;
use iceberg::io::FileIO;
use iceberg::spec::{DataContentType, DataFile, SchemaRef, Struct};
use iceberg::writer::CurrentFileStatus as _;
use iceberg::writer::file_writer::{
    FileWriter as _, FileWriterBuilder as _, ParquetWriter, ParquetWriterBuilder,
};
use parquet::basic::{Compression, ZstdLevel};
use parquet::file::properties::{EnabledStatistics, WriterProperties};
use tokio::task::JoinSet;

use crate::directory::Directory;
use crate::manifests::{copy_of, retain_statistics};
use crate::partitioning::Splitter;
use crate::table::Table;

const WAITING_BYTES_MAX: usize = 32 << 20;

/// A file is full at this size, or at this size of its rows in memory.
pub(crate) const FILE_BYTES: usize = 64 << 20;
const FILE_ROW_BYTES: usize = 1 << 30;

/// Ends the name of a file that was full, so that it is not merged however well it compresses.
pub(crate) const FULL: &str = "-full.parquet";

/// A column with more distinct values is not worth a dictionary.
const DICTIONARY_BYTES_MAX: usize = 256 << 10;

/// A column whose lowest or highest text is longer has no bounds in the manifest.
const BOUND_BYTES_MAX: usize = 256;

/// Manifests have the statistics of the fields with so many ids.
const STATISTICS_FIELDS: i32 = 100;

/// Rows that may share a file.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Group {
    pub(crate) partition: Struct,
    /// Part of the names of its files.
    pub(crate) label: String,
}

struct OpenFile {
    group: Group,
    writer: ParquetWriter,
    memory: FileIO,
    row_bytes: usize,
}

pub(crate) struct Sink {
    directory: Directory,
    schema: SchemaRef,
    content: DataContentType,
    /// That of the groups of [`Self::write`].
    pub(crate) label: String,
    spec_id: i32,
    splitter: Splitter,
    commit: i64,
    /// With their sizes.
    waiting: HashMap<Group, (Vec<RecordBatch>, usize)>,
    waiting_bytes: usize,
    open: Option<OpenFile>,
    upload: JoinSet<Result<()>>,
    files: Vec<DataFile>,
}

impl Sink {
    /// For the commit number `commit` of a table.
    pub(crate) fn new(table: &Table, commit: i64) -> Result<Self> {
        Ok(Self {
            directory: table.directory.clone(),
            schema: table.metadata.current_schema().clone(),
            content: DataContentType::Data,
            label: String::new(),
            spec_id: table.metadata.default_partition_spec_id(),
            splitter: Splitter::new(&table.metadata)?,
            commit,
            waiting: HashMap::new(),
            waiting_bytes: 0,
            open: None,
            upload: JoinSet::new(),
            files: Vec::new(),
        })
    }

    /// The same for position deletes, in a table without partitions.
    pub(crate) fn of_deletes(table: &Table, schema: SchemaRef, commit: i64) -> Result<Self> {
        Ok(Self {
            schema,
            content: DataContentType::PositionDeletes,
            label: "-deletes".to_owned(),
            ..Self::new(table, commit)?
        })
    }

    /// The number of files if it were finished now, or one more.
    pub(crate) fn file_count(&self) -> usize {
        self.files.len() + self.waiting.len() + 1
    }

    pub(crate) async fn write(&mut self, batch: RecordBatch) -> Result<()> {
        for (partition, batch) in self.splitter.split(batch)? {
            self.write_to(Group { partition, label: self.label.clone() }, batch).await?;
        }
        Ok(())
    }

    pub(crate) async fn write_to(&mut self, group: Group, batch: RecordBatch) -> Result<()> {
        if batch.num_rows() == 0 {
            return Ok(());
        }
        if self.open.as_ref().is_some_and(|open| open.group == group) {
            return self.encode(&group, &batch).await;
        }
        let (bytes, (batches, size)) =
            (batch.get_array_memory_size(), self.waiting.entry(group).or_default());
        batches.push(batch);
        *size += bytes;
        self.waiting_bytes += bytes;
        while self.waiting_bytes > WAITING_BYTES_MAX {
            self.encode_largest().await?;
        }
        Ok(())
    }

    /// Closes the files of all rows so far.
    pub(crate) async fn flush(&mut self) -> Result<()> {
        while !self.waiting.is_empty() {
            self.encode_largest().await?;
        }
        self.close(false).await
    }

    /// Returns the files when they are all in the store.
    pub(crate) async fn finish(mut self) -> Result<Vec<DataFile>> {
        self.flush().await?;
        self.upload.join_next().await.transpose()?.transpose()?;
        Ok(self.files)
    }

    async fn encode_largest(&mut self) -> Result<()> {
        let largest = self
            .waiting
            .iter()
            .max_by_key(|(_, (_, bytes))| *bytes)
            .map(|(group, _)| group.clone());
        let Some((group, (batches, bytes))) =
            largest.and_then(|group| self.waiting.remove_entry(&group))
        else {
            return Ok(());
        };
        self.waiting_bytes -= bytes;
        self.close(false).await?;
        for batch in batches {
            self.encode(&group, &batch).await?;
        }
        Ok(())
    }

    async fn encode(&mut self, group: &Group, batch: &RecordBatch) -> Result<()> {
        let open = match &mut self.open {
            Some(open) => open,
            none => none.insert(OpenFile::new(group.clone(), &self.schema).await?),
        };
        open.writer.write(batch).await?;
        open.row_bytes += batch.get_array_memory_size();
        if open.writer.current_written_size() >= FILE_BYTES || open.row_bytes >= FILE_ROW_BYTES {
            self.close(true).await?;
        }
        // Encoding never waits, so fetches and uploads on this thread get their turn here.
        tokio::task::yield_now().await;
        Ok(())
    }

    async fn close(&mut self, is_full: bool) -> Result<()> {
        let Some(OpenFile { group, writer, memory, .. }) = self.open.take() else { return Ok(()) };
        self.upload.join_next().await.transpose()?.transpose()?;
        let file = writer.close().await?.pop().context("a file has no rows")?.build()?;
        let content = memory.new_input(file.file_path())?.read().await?;
        let suffix = format!("{}{}", group.label, if is_full { FULL } else { ".parquet" });
        let url = self.directory.new_file("data", self.commit, &suffix);
        let mut described = copy_of(&file, &url, group.partition, self.spec_id);
        retain_statistics(&mut described, &file, &self.schema, |id| id <= STATISTICS_FIELDS);
        self.files.push(described.content(self.content).build()?);
        let directory = self.directory.clone();
        self.upload.spawn(async move { directory.put(&url, content).await });
        Ok(())
    }
}

impl OpenFile {
    async fn new(group: Group, schema: &SchemaRef) -> Result<Self> {
        // With several row groups, the library would take the bounds of long texts from only some of
        // them, and engines would skip the file wrongly.
        let properties = WriterProperties::builder()
            .set_max_row_group_row_count(None)
            .set_compression(Compression::ZSTD(ZstdLevel::try_new(1)?))
            .set_dictionary_page_size_limit(DICTIONARY_BYTES_MAX)
            .set_statistics_truncate_length(Some(BOUND_BYTES_MAX))
            .set_statistics_enabled(EnabledStatistics::Chunk);
        let memory = FileIO::new_with_memory();
        let builder = ParquetWriterBuilder::new(properties.build(), schema.clone());
        let writer = builder.build(memory.new_output("memory:/file")?).await?;
        Ok(Self { group, writer, memory, row_bytes: 0 })
    }
}
