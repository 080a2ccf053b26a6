//! The types that a schema gives to the columns of a CSV file.

use serde_json::Value;
use strandline_input::CellType;
use strandline_schema::rows::{Member, Shape};

/// Shapes lack Avro's units, UUIDs and null branches, so these are taken from the `schema`'s text.
pub(super) fn cell_types(fields: Vec<Member>, schema: &str) -> Vec<(String, CellType)> {
    let schema: Value = serde_json::from_str(schema).unwrap_or_default();
    let typed = |(at, Member { name, shape, .. }): (usize, Member)| {
        (name, cell_type(&shape, &schema["fields"][at]["type"]))
    };
    fields.into_iter().enumerate().map(typed).collect()
}

/// `avro` is the type of the field, or null in the other formats.
fn cell_type(shape: &Shape, avro: &Value) -> CellType {
    let branches = avro.as_array().map_or_else(|| std::slice::from_ref(avro), Vec::as_slice);
    let logical = branches.iter().find_map(|it| it["logicalType"].as_str()).unwrap_or_default();
    let is_enum = branches.iter().any(|it| it["type"] == "enum");
    match shape {
        Shape::Boolean => CellType::Boolean,
        Shape::Text | Shape::Bytes if logical == "uuid" || is_enum => CellType::Symbol,
        Shape::Text | Shape::Bytes if branches.len() > 1 => CellType::OptionalText,
        Shape::Text | Shape::Bytes | Shape::TimeText => CellType::Text,
        Shape::Json | Shape::List(_) | Shape::Map(_) | Shape::Struct(_) => CellType::Json,
        Shape::Date => CellType::Date,
        _ if logical.ends_with("timestamp-nanos") => {
            CellType::Timestamp { per_second: 1_000_000_000 }
        }
        Shape::Timestamp | Shape::LocalTimestamp => {
            let per_second = if logical.ends_with("micros") { 1_000_000 } else { 1_000 };
            CellType::Timestamp { per_second }
        }
        Shape::Int | Shape::Long if !avro.is_null() => CellType::Integer,
        _ => CellType::Number,
    }
}
