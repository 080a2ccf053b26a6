//! Records as typed rows, for tables.
//!
//! A [`Shape`] is what the three formats have in common. What has no such form, such as a recursive
//! type, is [`Shape::Json`]. Every value can be null.

use std::borrow::Cow;
use std::collections::HashSet;

use prost_reflect::MessageDescriptor;

use crate::error::refuse;
use crate::limits::{Budget, MEMORY_BYTES_MAX};
use crate::schema::Parsed;
use crate::{Result, Schema};

/// The types that one shape may consist of.
pub const SHAPE_TYPES_MAX: usize = 4_000;

/// Types that are nested more deeply are JSON.
pub(crate) const SHAPE_DEPTH_MAX: usize = 16;

/// The values of one record. An absent member counts too.
const VALUES_MAX: usize = MEMORY_BYTES_MAX / size_of::<Datum<'_>>();

/// The days of the years 1 to 9999, which SQL engines can represent, counted from 1970.
const DAYS: std::ops::RangeInclusive<i64> = -719_162..=2_932_896;

pub(crate) const MICROS_PER_DAY: i64 = 86_400_000_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Shape {
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Decimal {
        precision: u32,
        scale: u32,
    },
    /// Days since 1970, as a [`Datum::Int`].
    Date,
    /// Microseconds since midnight, as a [`Datum::Long`].
    Time,
    /// Microseconds since 1970 in UTC, as a [`Datum::Long`].
    Timestamp,
    /// The same without a time zone.
    LocalTimestamp,
    Text,
    /// Any value, as a [`Datum::Text`] with its JSON.
    Json,
    Bytes,
    List(Box<Self>),
    /// A [`Datum::List`] of structs, each with a distinct text and a value of this shape.
    Map(Box<Self>),
    /// It has at least one member.
    Struct(Vec<Member>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub name: String,
    /// Its former names.
    pub aliases: Vec<String>,
    /// The message and the number of a Protobuf field, which stay the same when it is renamed.
    pub tag: Option<(String, u32)>,
    pub shape: Shape,
}

#[derive(Debug, Clone, Default, PartialEq)]
pub enum Datum<'a> {
    #[default]
    Null,
    Boolean(bool),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    /// The unscaled number.
    Decimal(i128),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
    List(Vec<Self>),
    /// In the order of the members.
    Struct(Vec<Self>),
}

/// Which message of a Protobuf schema a record has. The other formats ignore it.
#[derive(Debug, Clone, Copy)]
pub enum MessageChoice<'a> {
    /// As [`Schema::payload`] returns them.
    Indexes(&'a [usize]),
    /// By its name, or else the first.
    Named(Option<&'a str>),
}

/// How the records of one schema become rows.
#[derive(Debug)]
pub struct RowFormat {
    shape: Shape,
    message: Option<MessageDescriptor>,
}

impl Member {
    pub fn new(name: &str, shape: Shape) -> Self {
        Self { name: name.to_owned(), aliases: Vec::new(), tag: None, shape }
    }
}

impl RowFormat {
    pub fn shape(&self) -> &Shape {
        &self.shape
    }
}

impl Schema {
    /// # Errors
    /// If the message does not exist, or the shape has more than [`SHAPE_TYPES_MAX`] types.
    pub fn row_format(&self, message: MessageChoice<'_>) -> Result<RowFormat> {
        let types = &mut Types(Budget(SHAPE_TYPES_MAX));
        Ok(match self.parsed() {
            Parsed::Avro(avro) => RowFormat { shape: avro.shape(types)?, message: None },
            Parsed::Json(json) => RowFormat { shape: json.shape(types)?, message: None },
            Parsed::Protobuf(protobuf) => {
                let message = protobuf.message(message)?;
                let shape = crate::protobuf::shape(&message, types)?;
                RowFormat { shape, message: Some(message) }
            }
        })
    }

    /// Reads a payload without its schema id. `format` must be one of this schema.
    ///
    /// # Errors
    /// If the payload does not decode, or has a value that the shape cannot hold.
    pub fn read_row<'a>(&'a self, format: &RowFormat, payload: &'a [u8]) -> Result<Datum<'a>> {
        let values = &mut Values(Budget(VALUES_MAX));
        match (self.parsed(), &format.message) {
            (_, Some(message)) => {
                crate::protobuf::read_row(message, &format.shape, payload, values)
            }
            (Parsed::Avro(avro), None) => avro.read_row(&format.shape, payload, values),
            (_, None) => crate::json_schema::read_row(&format.shape, payload, values),
        }
    }
}

/// Counts the types of a shape: a few named types can stand for exponentially many columns.
pub(crate) struct Types(Budget);

impl Types {
    pub(crate) fn count(&mut self) -> Result<()> {
        if !self.0.spend(1) {
            refuse!("the schema has more than {SHAPE_TYPES_MAX} columns");
        }
        Ok(())
    }
}

/// Counts the values of a record.
pub(crate) struct Values(Budget);

impl Values {
    #[inline]
    pub(crate) fn count(&mut self, values: usize) -> Result<()> {
        if !self.0.spend(values) {
            refuse!("the record has more than {VALUES_MAX} values");
        }
        Ok(())
    }
}

pub(crate) fn date(days: i32) -> Result<Datum<'static>> {
    if !DAYS.contains(&days.into()) {
        refuse!("the date is not within the years 1 to 9999");
    }
    Ok(Datum::Int(days))
}

/// `None` stands for a number of microseconds that has overflowed.
pub fn timestamp(micros: Option<i64>) -> Result<Datum<'static>> {
    match micros.filter(|micros| DAYS.contains(&micros.div_euclid(MICROS_PER_DAY))) {
        Some(micros) => Ok(Datum::Long(micros)),
        None => refuse!("the timestamp is not within the years 1 to 9999"),
    }
}

/// Of entries with the same key, the last one counts, as in a consumer's map.
pub(crate) fn map<'a>(entries: Vec<(Cow<'a, str>, Datum<'a>)>) -> Datum<'a> {
    let mut seen = HashSet::new();
    let mut is_last: Vec<bool> = entries.iter().rev().map(|(key, _)| seen.insert(key)).collect();
    let entries = entries.into_iter().filter(|_| is_last.pop() == Some(true));
    Datum::List(entries.map(|(key, value)| Datum::Struct(vec![Datum::Text(key), value])).collect())
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{Rng as _, SeedableRng as _};

    use super::*;
    use crate::{Format, Framed, Part};

    const AVRO: &str = r#"{"type": "record", "name": "R", "fields": [
        {"name": "a", "type": ["null", "int", {"type": "map", "values": "R"}]},
        {"name": "b", "type": {"type": "array", "items": {"type": "long", "logicalType": "timestamp-millis"}}},
        {"name": "c", "type": ["null", "R"]}]}"#;
    const PROTOBUF: &str = r#"syntax = "proto3"; import "google/protobuf/wrappers.proto";
        message M { map<int32, M> a = 1; repeated uint64 b = 2; google.protobuf.Int32Value c = 3; }"#;
    const JSON: &str = r##"{"properties": {"a": {"$ref": "#"}, "b": {"type": "array", "items": {"type": "integer"}},
        "c": {"oneOf": [{"type": "null"}, {"type": "string", "format": "date-time"}]}}}"##;

    fn has_shape(datum: &Datum<'_>, shape: &Shape) -> bool {
        match (datum, shape) {
            (Datum::Struct(values), Shape::Struct(members)) => {
                values.len() == members.len() && values.iter().zip(members).all(|(of, member)| has_shape(of, &member.shape))
            }
            (Datum::List(items), Shape::List(item)) => items.iter().all(|of| has_shape(of, item)),
            (Datum::List(entries), Shape::Map(value)) => entries.iter().all(|entry| {
                matches!(entry, Datum::Struct(pair) if matches!(&pair[..], [Datum::Text(_), of] if has_shape(of, value)))
            }),
            (Datum::Text(text), Shape::Json) => serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok(),
            (Datum::Null, _)
            | (Datum::Int(_), Shape::Int)
            | (Datum::Long(_), Shape::Long | Shape::Timestamp)
            | (Datum::Decimal(_), Shape::Decimal { .. }) => true,
            _ => false,
        }
    }

    /// The table writer relies on it, and would panic otherwise.
    #[test]
    fn damaged_records_are_refused_or_have_the_shape() {
        let samples = [
            (
                Format::Avro,
                AVRO,
                r#"{"a": {"map": {"k": {"a": null, "b": [], "c": null}}}, "b": [1, 2], "c": {"a": {"int": 1}, "b": [], "c": null}}"#,
            ),
            (Format::Protobuf, PROTOBUF, r#"{"a": {"1": {"b": [1]}}, "b": [1, 2], "c": 3}"#),
            (
                Format::Json,
                JSON,
                r#"{"a": {"b": []}, "b": [1, 2.0], "c": "2026-01-31T12:00:00Z", "d": 1}"#,
            ),
        ];
        let mut rng = SmallRng::seed_from_u64(1);
        for (format, text, json) in samples {
            let schema = Schema::parse(format, text, &[]).unwrap();
            let rows = schema.row_format(MessageChoice::Named(None)).unwrap();
            let record = schema.encode(1, None, json.as_bytes()).unwrap();
            let payload = schema
                .payload(&Framed::read(Part::Value, &record, [].into_iter()).unwrap())
                .unwrap()
                .1;
            let row = schema.read_row(&rows, payload).unwrap();
            assert!(
                matches!(&row, Datum::Struct(values) if !values.contains(&Datum::Null)),
                "{row:?}"
            );
            for _ in 0..5_000 {
                let mut damaged = payload.to_vec();
                damaged[rng.random_range(0..payload.len())] =
                    if rng.random() { rng.random() } else { rng.random_range(0..8) };
                if let Ok(row) = schema.read_row(&rows, &damaged) {
                    assert!(has_shape(&row, rows.shape()), "{format}: {damaged:?} is {row:?}");
                }
            }
        }
    }

    #[test]
    fn a_few_types_cannot_stand_for_too_many_columns() {
        let mut text = r#""int""#.to_owned();
        for level in 0..14 {
            let again = if level == 0 { text.clone() } else { format!(r#""T{}""#, level - 1) };
            text = format!(
                r#"{{"type": "record", "name": "T{level}", "fields": [{{"name": "a", "type": {text}}}, {{"name": "b", "type": {again}}}]}}"#
            );
        }
        let refused =
            Schema::parse(Format::Avro, &text, &[]).unwrap().row_format(MessageChoice::Named(None));
        assert!(refused.unwrap_err().to_string().contains("more than 4000 columns"));
    }
}
