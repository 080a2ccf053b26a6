//! Records as typed rows, for tables.
//!
//! A [`Shape`] is what the three formats have in common. What has no such form, such as a recursive
//! type, is [`Shape::Json`]. Every value can be null.

use std::borrow::Cow;
use std::collections::HashSet;

use prost_reflect::MessageDescriptor;
use strandline_text::dates::parse_rfc3339;

use crate::error::refuse;
use crate::limits::{Budget, MEMORY_BYTES_MAX, Names};
use crate::schema::Parsed;
use crate::{Result, Schema, decimal};

/// The types that one shape may consist of.
pub const SHAPE_TYPES_MAX: usize = 4_000;

/// Types that are nested more deeply are JSON.
pub(crate) const SHAPE_DEPTH_MAX: usize = 16;

/// The values of one record. An absent member counts too.
const VALUES_MAX: usize = MEMORY_BYTES_MAX / size_of::<Datum<'_>>();

/// The days of the years 1 to 9999, which SQL engines can represent, counted from 1970.
const DAYS: std::ops::RangeInclusive<i64> = -719_162..=2_932_896;

const MICROS_PER_DAY: i64 = 86_400_000_000;

const MICROS: std::ops::RangeInclusive<i64> =
    *DAYS.start() * MICROS_PER_DAY..=(*DAYS.end() + 1) * MICROS_PER_DAY - 1;

/// The digits of the largest decimal that a table can hold.
const PRECISION_MAX: u32 = 38;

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
    /// A decimal that [`Self::Decimal`] cannot hold, as a [`Datum::Text`].
    DecimalText,
    /// Nanoseconds since 1970, as a [`Datum::Text`]. Only [`Typing::is_exact`] gives it.
    NanosText,
    /// Days since 1970, as a [`Datum::Int`].
    Date,
    /// Microseconds since midnight, as a [`Datum::Long`].
    Time,
    /// The same as a [`Datum::Text`], such as `23:59:59.000000`.
    TimeText,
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
    /// The full name of the Avro record or Protobuf message that has it.
    pub owner: Option<String>,
    /// The number of a Protobuf field, which stays the same when it is renamed.
    pub number: Option<u32>,
    /// Whether it is a Protobuf field that has its zero value, and not null, when it is not set.
    pub is_implicit: bool,
    /// For the branch of an Avro union: the full name of its type, and then its aliases.
    pub branch: Vec<String>,
    /// What a plain number counts, if the schema says so.
    pub unit: Option<String>,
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

/// The choices of one table.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Typing {
    /// Whether the names that Kafka Connect and Debezium give to types count.
    pub of_connect: bool,
    /// Whether times of day are [`Shape::TimeText`].
    pub times_as_text: bool,
    /// Whether values are read to be compared, and not to be stored. Times then keep their
    /// nanoseconds, and Protobuf's enums are numbers, which survive a rename.
    pub is_exact: bool,
}

/// How the records of one schema become rows.
#[derive(Debug)]
pub struct RowFormat {
    shape: Shape,
    type_name: Option<String>,
    message: Option<MessageDescriptor>,
    memory: usize,
}

impl Member {
    pub fn new(name: &str, shape: Shape) -> Self {
        Self {
            name: name.to_owned(),
            aliases: Vec::new(),
            owner: None,
            number: None,
            is_implicit: false,
            branch: Vec::new(),
            unit: None,
            shape,
        }
    }
}

impl RowFormat {
    pub fn shape(&self) -> &Shape {
        &self.shape
    }

    /// An estimate of the memory of its shape, in bytes.
    pub fn memory(&self) -> usize {
        self.memory
    }

    /// Reads the nested records other than `used` as JSON, which can hold any of their values.
    #[must_use]
    pub fn checking_only(mut self, used: &[&str]) -> Self {
        if let Shape::Struct(members) = &mut self.shape {
            for member in members.iter_mut().filter(|member| !used.contains(&&*member.name)) {
                if matches!(member.shape, Shape::Struct(_)) {
                    member.shape = Shape::Json;
                }
            }
        }
        self
    }

    /// The full name of the record or message, or the title of a JSON Schema.
    pub fn type_name(&self) -> Option<&str> {
        self.type_name.as_deref()
    }
}

impl Schema {
    /// # Errors
    /// If the message does not exist, or the shape has more than [`SHAPE_TYPES_MAX`] types.
    pub fn row_format(&self, message: MessageChoice<'_>, typing: Typing) -> Result<RowFormat> {
        let types = &mut Types { left: Budget(SHAPE_TYPES_MAX), names: Names::default(), typing };
        let (shape, type_name, message) = match self.parsed() {
            Parsed::Avro(avro) => (avro.shape(types)?, avro.record_name(&[]), None),
            Parsed::Json(json) => (json.shape(types)?, json.title(), None),
            Parsed::Protobuf(protobuf) => {
                let message = protobuf.message(message)?;
                (crate::protobuf::shape(&message, types)?, None, Some(message))
            }
        };
        let type_name = message.as_ref().map(MessageDescriptor::full_name).or(type_name);
        let type_name = type_name.map(str::to_owned);
        Ok(RowFormat { shape, type_name, message, memory: types.names.bytes })
    }

    /// Reads a payload without its schema id. `format` must be one of this schema.
    ///
    /// # Errors
    /// If the payload does not decode, or has a value that the shape cannot hold.
    pub fn read_row<'a>(&'a self, format: &RowFormat, payload: &'a [u8]) -> Result<Datum<'a>> {
        let values = &mut Values {
            left: Budget(VALUES_MAX),
            text_bytes: Budget(payload.len() + MEMORY_BYTES_MAX),
        };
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
pub(crate) struct Types {
    left: Budget,
    names: Names,
    pub(crate) typing: Typing,
}

impl Types {
    /// The shape for [`parse_timestamp`].
    pub(crate) fn parsed_timestamp(&self) -> Shape {
        if self.typing.is_exact { Shape::NanosText } else { Shape::Timestamp }
    }

    pub(crate) fn time(&self) -> Shape {
        if self.typing.times_as_text { Shape::TimeText } else { Shape::Time }
    }

    pub(crate) fn count(&mut self) -> Result<()> {
        if !self.left.spend(1) {
            refuse!("the schema has more than {SHAPE_TYPES_MAX} columns");
        }
        Ok(())
    }

    /// Counts the names of a member, which are copied wherever its type is used.
    pub(crate) fn member(&mut self, member: Member) -> Result<Member> {
        let Member { name, aliases, owner, branch, unit, .. } = &member;
        let texts = aliases.iter().chain(branch).chain(owner).chain(unit).chain([name]);
        let bytes: usize = texts.map(|text| size_of::<String>() + text.len()).sum();
        self.names.count(size_of::<Member>() + bytes).map(|()| member)
    }
}

/// Counts the values of a record, and the bytes of their texts.
pub(crate) struct Values {
    left: Budget,
    text_bytes: Budget,
}

impl Values {
    #[inline]
    pub(crate) fn count(&mut self, values: usize) -> Result<()> {
        if !self.left.spend(values) {
            refuse!("the record has more than {VALUES_MAX} values");
        }
        Ok(())
    }

    /// One byte of a record can stand for a long symbol, a decimal, or the field names in JSON.
    #[inline]
    pub(crate) fn count_text<'a>(&mut self, datum: Datum<'a>) -> Result<Datum<'a>> {
        let bytes = match &datum {
            Datum::Text(text) => text.len(),
            Datum::Bytes(bytes) => bytes.len(),
            _ => 0,
        };
        if !self.text_bytes.spend(bytes) {
            refuse!("the record grows by more than {} MiB as a row", MEMORY_BYTES_MAX >> 20);
        }
        Ok(datum)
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
    match micros.filter(|micros| MICROS.contains(micros)) {
        Some(micros) => Ok(Datum::Long(micros)),
        None => refuse!("the timestamp is not within the years 1 to 9999"),
    }
}

/// The same for a record's own time. The first and the last day of the range often stand for
/// "never", and a time zone can move them out of it.
pub(crate) fn zoned_timestamp(micros: Option<i64>) -> Result<Datum<'static>> {
    let nearest = |micros: i64| micros.clamp(*MICROS.start(), *MICROS.end());
    let is_close =
        |micros: &i64| micros.abs_diff(nearest(*micros)) <= MICROS_PER_DAY.unsigned_abs();
    timestamp(micros.filter(is_close).map(nearest))
}

/// What stands for an infinite date.
pub(crate) fn last_date(is_future: bool) -> Datum<'static> {
    Datum::Int(if is_future { *DAYS.end() } else { *DAYS.start() } as i32)
}

/// What stands for an infinite time.
pub(crate) fn end_of_time(is_future: bool) -> Datum<'static> {
    Datum::Long(if is_future { *MICROS.end() } else { *MICROS.start() })
}

/// Reads a time as in RFC 3339. One without a zone counts as UTC.
pub(crate) fn parse_timestamp(text: &str, shape: &Shape) -> Result<Datum<'static>> {
    if let "infinity" | "-infinity" = text {
        return Ok(match shape {
            Shape::NanosText => Datum::Text(text.to_owned().into()),
            _ => end_of_time(text == "infinity"),
        });
    }
    let parsed = parse_rfc3339(text).or_else(|| parse_rfc3339(&format!("{text}Z")));
    match parsed.map(|time| time.nanos) {
        Some(nanos) if *shape == Shape::NanosText => Ok(Datum::Text(nanos.to_string().into())),
        Some(nanos) => zoned_timestamp(nanos.div_euclid(1_000).try_into().ok()),
        None => refuse!("the text is not a time such as 2026-01-31T12:00:00Z"),
    }
}

/// As text, it can also be the `24:00:00` of PostgreSQL, or one of MySQL's longer and negative times.
pub(crate) fn time(micros: i64, shape: &Shape) -> Result<Datum<'static>> {
    if *shape == Shape::TimeText {
        let (sign, micros) = (if micros < 0 { "-" } else { "" }, micros.unsigned_abs());
        let (seconds, fraction) = (micros / 1_000_000, micros % 1_000_000);
        let (hours, minutes, seconds) = (seconds / 3_600, seconds / 60 % 60, seconds % 60);
        return Ok(Datum::Text(
            format!("{sign}{hours:02}:{minutes:02}:{seconds:02}.{fraction:06}").into(),
        ));
    }
    if !(0..MICROS_PER_DAY).contains(&micros) {
        refuse!("{micros} microseconds are not a time of day");
    }
    Ok(Datum::Long(micros))
}

/// The shape of decimals. Without a precision, any number of digits can follow.
pub(crate) fn decimal_shape(precision: Option<u32>, scale: u32) -> Shape {
    match precision.filter(|precision| (scale.max(1)..=PRECISION_MAX).contains(precision)) {
        Some(precision) => Shape::Decimal { precision, scale },
        None => Shape::DecimalText,
    }
}

/// A decimal from the bytes of its unscaled number.
pub(crate) fn decimal(bytes: &[u8], scale: i64, shape: &Shape) -> Result<Datum<'static>> {
    let Shape::Decimal { precision, scale: own } = *shape else {
        let text = decimal::to_text(bytes, scale).map(|text| Datum::Text(text.into()));
        return text.map_or_else(|| refuse!("the bytes are not a decimal within the limits"), Ok);
    };
    let fits =
        |number: &i128| number.unsigned_abs() < 10_u128.pow(precision) && scale == i64::from(own);
    match decimal::unscaled(bytes).filter(fits) {
        Some(number) => Ok(Datum::Decimal(number)),
        None => refuse!("the bytes are not a decimal({precision}, {own})"),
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
    use rand::{RngExt as _, SeedableRng as _};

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
            let rows = schema.row_format(MessageChoice::Named(None), Typing::default()).unwrap();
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
        let refused = Schema::parse(Format::Avro, &text, &[])
            .unwrap()
            .row_format(MessageChoice::Named(None), Typing::default());
        assert!(refused.unwrap_err().to_string().contains("more than 4000 columns"));
    }
}
