//! The partition spec that `table.partition.by` asks for, and the division of rows by it.

use std::collections::HashMap;

use anyhow::{Result, bail};
use arrow_array::cast::AsArray as _;
use arrow_array::{Array as _, RecordBatch, UInt32Array};
use arrow_select::take::take_record_batch;
use iceberg::arrow::{PartitionValueCalculator, arrow_struct_to_literal};
use iceberg::spec::{
    Literal, NestedFieldRef, PrimitiveType, Schema, Struct, TableMetadata, Transform, Type,
    UnboundPartitionField, UnboundPartitionSpec,
};

use crate::layout::common_column;

/// What the names of partition fields begin with, and those of columns never do.
pub(crate) const FIELD_PREFIX: &str = "_by_";

/// The spec for `rules`, unless the table has it, and why any rules are left out. A column may be
/// missing only until a record with a newer schema arrives.
pub(crate) fn wanted_spec(
    metadata: &TableMetadata,
    rules: &[(String, String)],
) -> Result<(Option<UnboundPartitionSpec>, Vec<String>)> {
    let (mut fields, mut left_out) = (Vec::<UnboundPartitionField>::new(), Vec::new());
    let mut last_id = metadata.last_partition_id();
    for (word, path) in rules {
        let transform: Transform = word.parse()?;
        let is_same = |of: &UnboundPartitionField, id| {
            of.source_id == id && of.transform.dedup_name() == transform.dedup_name()
        };
        let reason = match source(metadata.current_schema(), path) {
            None => "the table has no such column".to_owned(),
            Some(column) if !supports(transform, &column.field_type) => {
                format!("{word} is not supported for the type {}", column.field_type)
            }
            Some(column) if fields.iter().any(|of| is_same(of, column.id)) => {
                "it is named twice".to_owned()
            }
            Some(column) => {
                // Manifests are Avro files, whose names are ASCII.
                let word: String = word.chars().filter(char::is_ascii_alphanumeric).collect();
                let name = format!("{FIELD_PREFIX}{word}_{}", column.id);
                // Some catalogs require the id. A field of an earlier spec keeps its own.
                let mut earlier = metadata.partition_specs_iter().flat_map(|spec| spec.fields());
                let earlier =
                    earlier.find(|of| of.source_id == column.id && of.transform == transform);
                last_id += i32::from(earlier.is_none());
                fields.push(UnboundPartitionField {
                    source_id: column.id,
                    field_id: Some(earlier.map_or(last_id, |of| of.field_id)),
                    name,
                    transform,
                });
                continue;
            }
        };
        left_out.push(format!(
            "the table is not partitioned by {path}: {reason}; check table.partition.by"
        ));
    }
    let current =
        metadata.default_partition_spec().fields().iter().map(|of| (of.source_id, of.transform));
    if current.eq(fields.iter().map(|of| (of.source_id, of.transform))) {
        return Ok((None, left_out));
    }
    Ok((Some(UnboundPartitionSpec::builder().add_partition_fields(fields)?.build()), left_out))
}

fn source(schema: &Schema, path: &str) -> Option<NestedFieldRef> {
    let top = schema.as_struct().fields();
    let find = |path: &str| {
        let (mut fields, mut found) = (top, None);
        for name in path.split('.') {
            let field =
                fields.iter().find(|field| field.name.to_lowercase() == name.to_lowercase())?;
            fields =
                if let Type::Struct(inner) = &*field.field_type { inner.fields() } else { &[] };
            found = Some(field);
        }
        found.cloned()
    };
    match common_column(path) {
        Some(at) => top.get(at).cloned(),
        None => path.strip_prefix("value.").and_then(find).or_else(|| find(path)),
    }
}

fn supports(transform: Transform, of_type: &Type) -> bool {
    use PrimitiveType::{Boolean, Date, Int, Long, String};
    match (transform, of_type.as_primitive_type()) {
        // Other types would give nearly every row its own file.
        (Transform::Identity, primitive) => {
            matches!(primitive, Some(Boolean | Int | Long | Date | String))
        }
        _ => transform.result_type(of_type).is_ok(),
    }
}

/// Divides batches by the table's current spec.
#[derive(Debug)]
pub(crate) struct Splitter(Option<PartitionValueCalculator>);

impl Splitter {
    pub(crate) fn new(metadata: &TableMetadata) -> Result<Self> {
        let spec = Some(metadata.default_partition_spec()).filter(|spec| !spec.is_unpartitioned());
        Ok(Self(
            spec.map(|spec| PartitionValueCalculator::try_new(spec, metadata.current_schema()))
                .transpose()?,
        ))
    }

    pub(crate) fn split(&self, batch: RecordBatch) -> Result<Vec<(Struct, RecordBatch)>> {
        let Some(calculator) = &self.0 else { return Ok(vec![(Struct::empty(), batch)]) };
        let values = calculator.calculate(&batch)?;
        // Most batches are one run of equal values, and converting a value is slow.
        let runs = arrow_ord::partition::partition(values.as_struct().columns())?.ranges();
        let firsts = UInt32Array::from_iter_values(runs.iter().map(|run| run.start as u32));
        let firsts = arrow_select::take::take(&values, &firsts, None)?;
        let mut groups = HashMap::<Struct, Vec<u32>>::new();
        for (run, value) in
            runs.into_iter().zip(arrow_struct_to_literal(&firsts, calculator.partition_type())?)
        {
            let Some(Literal::Struct(value)) = value else { bail!("a row has no partition") };
            groups.entry(value).or_default().extend(run.start as u32..run.end as u32);
        }
        debug_assert_eq!(groups.values().map(Vec::len).sum::<usize>(), values.len());
        groups.into_iter().map(|(value, rows)| Ok((value, select(&batch, rows)?))).collect()
    }
}

/// The rows of a batch at these ascending positions.
pub(crate) fn select(batch: &RecordBatch, rows: Vec<u32>) -> Result<RecordBatch> {
    match rows.len() == batch.num_rows() {
        true => Ok(batch.clone()),
        false => Ok(take_record_batch(batch, &UInt32Array::from(rows))?),
    }
}
