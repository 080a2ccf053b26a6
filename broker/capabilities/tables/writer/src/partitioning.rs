//! The partition spec that `table.partition.by` asks for, and the division of rows by it.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail};
use arrow_array::cast::AsArray as _;
use arrow_array::types::{Date32Type, TimestampMicrosecondType};
use arrow_array::{Array as _, ArrayRef, RecordBatch, StructArray, UInt32Array};
use arrow_schema::DataType;
use arrow_select::take::take_record_batch;
use iceberg::arrow::{arrow_struct_to_literal, type_to_arrow_type};
use iceberg::spec::{
    Literal, NestedFieldRef, PrimitiveType, Schema, Struct, StructType, TableMetadata, Transform,
    Type, UnboundPartitionField, UnboundPartitionSpec,
};
use iceberg::transform::create_transform_function;

use crate::columns::Source;
use crate::layout::common_column;

const MICROS_PER_DAY: i64 = 86_400_000_000;

/// What the names of partition fields begin with, and those of columns never do.
pub(crate) const FIELD_PREFIX: &str = "_by_";

/// The spec for `rules`, unless the table has it, and why any rules are left out. A column may be
/// missing only until a record with a newer schema arrives.
pub(crate) fn wanted_spec(
    metadata: &TableMetadata,
    sources: &BTreeMap<i32, Source>,
    rules: &[(String, String)],
) -> Result<(Option<UnboundPartitionSpec>, Vec<String>)> {
    let (mut fields, mut left_out) = (Vec::<UnboundPartitionField>::new(), Vec::new());
    let mut last_id = metadata.last_partition_id();
    for (word, path) in rules {
        let transform: Transform = word.parse()?;
        let is_same = |of: &UnboundPartitionField, id| {
            of.source_id == id && of.transform.dedup_name() == transform.dedup_name()
        };
        let reason = match source(metadata.current_schema(), sources, path) {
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

/// A column that was renamed is also found by its former names.
fn source(schema: &Schema, sources: &BTreeMap<i32, Source>, path: &str) -> Option<NestedFieldRef> {
    let top = schema.as_struct().fields();
    let find = |path: &str| {
        let (mut fields, mut found) = (top, None);
        for name in path.split('.') {
            let named =
                fields.iter().find(|field| field.name.to_lowercase() == name.to_lowercase());
            let had_name = |field: &&NestedFieldRef| {
                sources.get(&field.id).is_some_and(|of| of.is_called(name))
            };
            let field = named.or_else(|| fields.iter().find(had_name))?;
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
pub(crate) struct Splitter {
    /// For each field of the spec, the positions that lead to its column.
    fields: Vec<(Vec<usize>, Transform)>,
    partition_type: StructType,
}

impl Splitter {
    pub(crate) fn new(metadata: &TableMetadata) -> Result<Self> {
        let (spec, schema) = (metadata.default_partition_spec(), metadata.current_schema());
        let fields = spec.fields().iter().map(|field| {
            let path = path_to(schema.as_struct(), field.source_id);
            Ok((
                path.context("the table is partitioned by a column that it lacks")?,
                field.transform,
            ))
        });
        Ok(Self {
            fields: fields.collect::<Result<_>>()?,
            partition_type: spec.partition_type(schema)?,
        })
    }

    fn values(&self, batch: &RecordBatch) -> Result<ArrayRef> {
        let values = self.fields.iter().map(|(path, transform)| {
            let column =
                path[1..].iter().fold(batch.column(path[0]), |of, at| of.as_struct().column(*at));
            Ok(match (transform, column.as_primitive_opt::<TimestampMicrosecondType>()) {
                // Before 1970, the library puts the last second of a day into the next one.
                (Transform::Day, Some(times)) => {
                    let day = |micros: i64| micros.div_euclid(MICROS_PER_DAY) as i32;
                    Arc::new(times.unary::<_, Date32Type>(day))
                }
                _ => create_transform_function(transform)?.transform(Arc::clone(column))?,
            })
        });
        let DataType::Struct(fields) = type_to_arrow_type(&self.partition_type.clone().into())?
        else {
            bail!("a partition is no struct");
        };
        Ok(Arc::new(StructArray::try_new(fields, values.collect::<Result<_>>()?, None)?))
    }

    pub(crate) fn split(&self, batch: RecordBatch) -> Result<Vec<(Struct, RecordBatch)>> {
        if self.fields.is_empty() || batch.num_rows() == 0 {
            return Ok(vec![(Struct::empty(), batch)]);
        }
        let values = self.values(&batch)?;
        // Most batches are one run of equal values, and converting a value is slow.
        let runs = arrow_ord::partition::partition(values.as_struct().columns())?.ranges();
        let firsts = UInt32Array::from_iter_values(runs.iter().map(|run| run.start as u32));
        let firsts = arrow_select::take::take(&values, &firsts, None)?;
        let mut groups = HashMap::<Struct, Vec<u32>>::new();
        for (run, value) in
            runs.into_iter().zip(arrow_struct_to_literal(&firsts, &self.partition_type)?)
        {
            let Some(Literal::Struct(value)) = value else { bail!("a row has no partition") };
            groups.entry(value).or_default().extend(run.start as u32..run.end as u32);
        }
        debug_assert_eq!(groups.values().map(Vec::len).sum::<usize>(), values.len());
        groups.into_iter().map(|(value, rows)| Ok((value, select(&batch, rows)?))).collect()
    }
}

fn path_to(within: &StructType, id: i32) -> Option<Vec<usize>> {
    within.fields().iter().enumerate().find_map(|(at, field)| match &*field.field_type {
        _ if field.id == id => Some(vec![at]),
        Type::Struct(inner) => Some([vec![at], path_to(inner, id)?].concat()),
        _ => None,
    })
}

/// The rows of a batch at these ascending positions.
pub(crate) fn select(batch: &RecordBatch, rows: Vec<u32>) -> Result<RecordBatch> {
    match rows.len() == batch.num_rows() {
        true => Ok(batch.clone()),
        false => Ok(take_record_batch(batch, &UInt32Array::from(rows))?),
    }
}
