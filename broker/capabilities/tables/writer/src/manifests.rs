//! Reads and writes the manifests of a table. Only a short description of each data file stays in
//! memory, so a manifest that changes is read again.

use std::collections::HashMap;

use anyhow::Result;
use iceberg::io::FileIO;
use iceberg::spec::{
    DataFile, DataFileBuilder, Datum, FormatVersion, Literal, Manifest, ManifestContentType,
    ManifestEntry, ManifestFile, ManifestList, ManifestListWriter, ManifestStatus,
    ManifestWriterBuilder, PrimitiveLiteral, PrimitiveType, Schema, Struct, StructType,
    TableMetadata, UNASSIGNED_SEQUENCE_NUMBER,
};

use crate::directory::{Directory, file_name_of};
use crate::layout::{OFFSET, TIMESTAMP};

#[derive(Debug, Clone)]
pub(crate) struct LiveFile {
    pub(crate) url: String,
    pub(crate) spec_id: i32,
    pub(crate) partition: Struct,
    pub(crate) rows: u64,
    pub(crate) bytes: u64,
    /// The sequence number of the snapshot that has added it.
    pub(crate) sequence: i64,
    pub(crate) offset_max: Option<i64>,
    /// The timestamps of its records. There is no highest one if a record has none.
    pub(crate) micros_min: Option<i64>,
    pub(crate) micros_max: Option<i64>,
}

/// A manifest of the current snapshot.
#[derive(Debug)]
pub(crate) struct Listed {
    pub(crate) manifest: ManifestFile,
    pub(crate) files: Vec<LiveFile>,
}

/// The snapshot that manifests are written for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) directory: &'a Directory,
    pub(crate) metadata: &'a TableMetadata,
    pub(crate) snapshot_id: i64,
    pub(crate) commit: i64,
}

impl LiveFile {
    pub(crate) fn name(&self) -> &str {
        file_name_of(&self.url)
    }
}

impl Listed {
    pub(crate) fn has_deletes(&self) -> bool {
        self.manifest.content == ManifestContentType::Deletes
    }

    pub(crate) fn new(manifest: ManifestFile, entries: &[ManifestEntry], schema: &Schema) -> Self {
        let id = |at: usize| schema.as_struct().fields().get(at).map_or(0, |field| field.id);
        let bound = |bounds: &HashMap<i32, Datum>, at| match bounds.get(&id(at))?.literal() {
            PrimitiveLiteral::Long(number) => Some(*number),
            _ => None,
        };
        let live = |entry: &ManifestEntry| {
            let file = entry.data_file();
            let has_all_times = file.null_value_counts().get(&id(TIMESTAMP)) == Some(&0);
            LiveFile {
                url: file.file_path().to_owned(),
                spec_id: manifest.partition_spec_id,
                partition: file.partition().clone(),
                rows: file.record_count(),
                bytes: file.file_size_in_bytes(),
                sequence: entry.sequence_number.unwrap_or(manifest.sequence_number),
                offset_max: bound(file.upper_bounds(), OFFSET),
                micros_min: bound(file.lower_bounds(), TIMESTAMP),
                micros_max: bound(file.upper_bounds(), TIMESTAMP).filter(|_| has_all_times),
            }
        };
        let files = entries.iter().filter(|entry| entry.is_alive()).map(live).collect();
        Self { manifest, files }
    }
}

pub(crate) fn parse_list(content: &[u8]) -> Result<Vec<ManifestFile>> {
    Ok(ManifestList::parse_with_version(content, FormatVersion::V2)?
        .consume_entries()
        .into_iter()
        .collect())
}

/// The live entries of a manifest, with what they inherit from it.
pub(crate) fn parse_entries(content: &[u8], manifest: &ManifestFile) -> Result<Vec<ManifestEntry>> {
    let inherited = |entry: &ManifestEntry| ManifestEntry {
        status: ManifestStatus::Existing,
        snapshot_id: entry.snapshot_id.or(Some(manifest.added_snapshot_id)),
        sequence_number: entry.sequence_number.or(Some(manifest.sequence_number)),
        file_sequence_number: entry.file_sequence_number.or(Some(manifest.sequence_number)),
        data_file: entry.data_file.clone(),
    };
    let parsed = Manifest::parse_avro(content)?;
    Ok(parsed
        .entries()
        .iter()
        .filter(|entry| entry.is_alive())
        .map(|entry| inherited(entry))
        .collect())
}

impl Target<'_> {
    /// Writes entries of one spec and one kind, with the URLs and the types that the table has now.
    pub(crate) async fn write_manifest(
        &self,
        (spec_id, has_deletes): (i32, bool),
        entries: Vec<ManifestEntry>,
    ) -> Result<Listed> {
        let (schema, sequence) =
            (self.metadata.current_schema(), self.metadata.next_sequence_number());
        let spec = self
            .metadata
            .partition_spec_by_id(spec_id)
            .ok_or_else(|| anyhow::anyhow!("no partition spec {spec_id}"))?;
        let (memory, url) = (
            FileIO::new_with_memory(),
            self.directory.new_file("metadata", self.commit, "-m.avro"),
        );
        let output = memory.new_output("memory:/manifest")?;
        let builder = ManifestWriterBuilder::new(
            output,
            Some(self.snapshot_id),
            schema.clone(),
            (**spec).clone(),
        );
        let mut writer =
            if has_deletes { builder.build_v2_deletes() } else { builder.build_v2_data() };
        let (partition_type, mut written) = (spec.partition_type(schema)?, Vec::new());
        for entry in entries {
            let old = entry.data_file();
            let url = self.directory.url_of(&self.directory.key(old.file_path())?);
            let mut file = copy_of(old, &url, widened(old.partition(), &partition_type), spec_id);
            // Bounds are values of rows, and this manifest stays until the table changes again.
            retain_statistics(&mut file, old, schema, |_| entry.is_alive());
            let (file, own) =
                (file.build()?, entry.sequence_number.unwrap_or(UNASSIGNED_SEQUENCE_NUMBER));
            match (entry.status, entry.snapshot_id) {
                (ManifestStatus::Existing, Some(id)) => {
                    writer.add_existing_file(file.clone(), id, own, entry.file_sequence_number)?
                }
                (ManifestStatus::Deleted, _) => {
                    writer.add_delete_file(file.clone(), own, entry.file_sequence_number)?
                }
                _ => writer.add_file(file.clone(), own)?,
            }
            written.push(ManifestEntry { data_file: file, ..entry });
        }
        let mut manifest = writer.write_manifest_file().await?;
        self.directory.put(&url, memory.new_input(&manifest.manifest_path)?.read().await?).await?;
        (manifest.manifest_path, manifest.sequence_number) = (url, sequence);
        if manifest.min_sequence_number == UNASSIGNED_SEQUENCE_NUMBER {
            manifest.min_sequence_number = sequence;
        }
        Ok(Listed::new(manifest, &written, schema))
    }

    /// Returns the URL of the manifest list.
    pub(crate) async fn write_list(
        &self,
        parent: Option<i64>,
        manifests: &[Listed],
    ) -> Result<String> {
        let (memory, path) = (FileIO::new_with_memory(), "memory:/list");
        let (output, sequence) =
            (memory.new_output(path)?.writer().await?, self.metadata.next_sequence_number());
        let mut writer = ManifestListWriter::v2(output, self.snapshot_id, parent, sequence);
        writer.add_manifests(manifests.iter().map(|listed| listed.manifest.clone()))?;
        writer.close().await?;
        let url = self.directory.new_file("metadata", self.commit, "-snap.avro");
        self.directory.put(&url, memory.new_input(path)?.read().await?).await?;
        Ok(url)
    }
}

/// A partition value from before its column was widened, in the type that it has now.
fn widened(partition: &Struct, of_type: &StructType) -> Struct {
    let values = partition.iter().zip(of_type.fields()).map(|(value, field)| {
        match (value, field.field_type.as_primitive_type()) {
            (
                Some(Literal::Primitive(PrimitiveLiteral::Int(number))),
                Some(PrimitiveType::Long),
            ) => Some(Literal::long(*number)),
            _ => value.cloned(),
        }
    });
    values.collect()
}

/// A file at another place, without its statistics.
pub(crate) fn copy_of(
    file: &DataFile,
    url: &str,
    partition: Struct,
    spec_id: i32,
) -> DataFileBuilder {
    let mut copy = DataFileBuilder::default();
    copy.content(file.content_type())
        .file_path(url.to_owned())
        .file_format(file.file_format())
        .partition(partition)
        .partition_spec_id(spec_id)
        .record_count(file.record_count())
        .file_size_in_bytes(file.file_size_in_bytes());
    copy
}

/// Copies the statistics of the wanted fields. Bounds from before a column was widened are left out.
pub(crate) fn retain_statistics(
    copy: &mut DataFileBuilder,
    file: &DataFile,
    schema: &Schema,
    is_wanted: impl Fn(i32) -> bool,
) {
    let counts = |counts: &HashMap<i32, u64>| {
        counts.iter().filter(|(id, _)| is_wanted(**id)).map(|(id, count)| (*id, *count)).collect()
    };
    let is_current = |id: i32, bound: &Datum| {
        let of_type = schema.field_by_id(id).and_then(|field| field.field_type.as_primitive_type());
        is_wanted(id) && of_type == Some(bound.data_type()) && !bound.is_nan()
    };
    let bounds = |bounds: &HashMap<i32, Datum>| {
        bounds
            .iter()
            .filter(|(id, bound)| is_current(**id, bound))
            .map(|(id, bound)| (*id, bound.clone()))
            .collect()
    };
    copy.column_sizes(counts(file.column_sizes()))
        .value_counts(counts(file.value_counts()))
        .null_value_counts(counts(file.null_value_counts()))
        .nan_value_counts(counts(file.nan_value_counts()))
        .lower_bounds(bounds(file.lower_bounds()))
        .upper_bounds(bounds(file.upper_bounds()));
}
