//! Protobuf's messages as shapes and rows.

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};
use time::{Date, Month};

use super::{to_json, walker};
use crate::connect::{self, Temporal};
use crate::error::refuse;
use crate::limits::check_memory;
use crate::rows::{self, Datum, Member, SHAPE_DEPTH_MAX, Shape, Types, Values};
use crate::{Error, Result};

/// The Julian day of 1 January 1970.
const JULIAN_1970: i32 = 2_440_588;

pub(crate) fn shape(message: &MessageDescriptor, types: &mut Types) -> Result<Shape> {
    message_shape(message, &mut Vec::new(), types)
}

/// `outer` has the messages that this one is inside of.
fn message_shape(
    message: &MessageDescriptor,
    outer: &mut Vec<MessageDescriptor>,
    types: &mut Types,
) -> Result<Shape> {
    let name = message.full_name();
    match (name.strip_prefix("google.protobuf."), message.get_field(1)) {
        (Some("Timestamp"), _) if !types.typing.is_exact => return Ok(Shape::Timestamp),
        (Some("Struct" | "Value" | "ListValue"), _) => return Ok(Shape::Json),
        (Some(wrapper), Some(value)) if wrapper.ends_with("Value") && value.name() == "value" => {
            return kind_shape(&value.kind(), outer, types);
        }
        _ => {}
    }
    if outer.contains(message) || outer.len() >= SHAPE_DEPTH_MAX || message.fields().len() == 0 {
        return Ok(Shape::Json);
    }
    outer.push(message.clone());
    let mut members = Vec::new();
    for field in message.fields() {
        let shape = match types.typing.of_connect.then(|| connect_shape(&field, types)).flatten() {
            Some(shape) => types.count().map(|()| shape)?,
            None => kind_shape(&item_kind(&field), outer, types)?,
        };
        let shape = match (field.is_map(), field.is_list()) {
            (true, _) => Shape::Map(Box::new(shape)),
            (_, true) => Shape::List(Box::new(shape)),
            _ => shape,
        };
        let (owner, number) = (Some(name.to_owned()), Some(field.number()));
        let is_implicit = !field.supports_presence();
        let member = Member { owner, number, is_implicit, ..Member::new(field.name(), shape) };
        members.push(types.member(member)?);
    }
    outer.pop();
    Ok(Shape::Struct(members))
}

/// The shape of a field that Connect's converter has made from a date, a time or a decimal.
fn connect_shape(field: &FieldDescriptor, types: &Types) -> Option<Shape> {
    let kind = item_kind(field);
    Some(match kind.as_message()?.full_name() {
        "google.type.Date" => Temporal::Days.shape(types),
        "google.type.TimeOfDay" if !types.typing.is_exact => types.time(),
        "confluent.type.Decimal" => {
            let number = |name| parameter(field, name)?.parse().ok();
            let precision = number("precision").or_else(|| number(connect::PRECISION));
            number("scale")
                .map_or(Shape::DecimalText, |scale| rows::decimal_shape(precision, scale))
        }
        _ => return None,
    })
}

/// One of the `params` in a field's option `confluent.field_meta`.
fn parameter(field: &FieldDescriptor, name: &str) -> Option<String> {
    let options = field.options();
    let (_, meta) =
        options.extensions().find(|(of, _)| of.full_name() == "confluent.field_meta")?;
    let parameters = meta.as_message()?.get_field_by_name("params")?;
    Some(parameters.as_map()?.get(&MapKey::String(name.to_owned()))?.as_str()?.to_owned())
}

/// The kind of a field, of its items, or of the values of its map.
fn item_kind(field: &FieldDescriptor) -> Kind {
    match field.kind() {
        Kind::Message(entry) if field.is_map() => entry.map_entry_value_field().kind(),
        kind => kind,
    }
}

fn kind_shape(kind: &Kind, outer: &mut Vec<MessageDescriptor>, types: &mut Types) -> Result<Shape> {
    types.count()?;
    Ok(match kind {
        Kind::Bool => Shape::Boolean,
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Shape::Int,
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 | Kind::Uint32 | Kind::Fixed32 => Shape::Long,
        Kind::Uint64 | Kind::Fixed64 => Shape::Decimal { precision: 20, scale: 0 },
        Kind::Float => Shape::Float,
        Kind::Double => Shape::Double,
        Kind::Enum(_) if types.typing.is_exact => Shape::Int,
        Kind::String | Kind::Enum(_) => Shape::Text,
        Kind::Bytes => Shape::Bytes,
        Kind::Message(message) => message_shape(message, outer, types)?,
    })
}

pub(crate) fn read_row(
    message: &MessageDescriptor,
    shape: &Shape,
    payload: &[u8],
    values: &mut Values,
) -> Result<Datum<'static>> {
    check_memory(walker::walk(message, payload, true)?)?;
    let decoded = DynamicMessage::decode(message.clone(), payload).map_err(Error::new)?;
    of_message(&decoded, shape, values)
}

fn of_message(
    message: &DynamicMessage,
    shape: &Shape,
    values: &mut Values,
) -> Result<Datum<'static>> {
    let descriptor = prost_reflect::ReflectMessage::descriptor(message);
    let field = |number| message.get_field_by_number(number);
    let number = |of| field(of).and_then(|value| value.as_i32()).unwrap_or(0);
    match shape {
        Shape::Date => {
            let month = u8::try_from(number(2)).ok().and_then(|month| Month::try_from(month).ok());
            let day = month.zip(u8::try_from(number(3)).ok());
            match day.and_then(|(month, day)| Date::from_calendar_date(number(1), month, day).ok())
            {
                Some(date) => rows::date(date.to_julian_day() - JULIAN_1970),
                None => refuse!("the message is not a whole date"),
            }
        }
        Shape::Time | Shape::TimeText => {
            let [hours, minutes, seconds, nanos] = [1, 2, 3, 4].map(|of| i64::from(number(of)));
            rows::time(((hours * 60 + minutes) * 60 + seconds) * 1_000_000 + nanos / 1_000, shape)
        }
        Shape::Decimal { .. } | Shape::DecimalText
            if descriptor.package_name() == "confluent.type" =>
        {
            let bytes = field(1).and_then(|value| value.as_bytes().cloned()).unwrap_or_default();
            let bytes = if bytes.is_empty() { &[0] } else { &bytes[..] };
            values.count_text(rows::decimal(bytes, number(3).into(), shape)?)
        }
        Shape::Json => values.count_text(Datum::Text(to_json(message)?.into())),
        Shape::Timestamp => {
            let seconds = field(1).and_then(|value| value.as_i64()).unwrap_or(0);
            let nanos = number(2);
            let micros = seconds.checked_mul(1_000_000);
            rows::timestamp(micros.and_then(|whole| whole.checked_add(i64::from(nanos / 1_000))))
        }
        Shape::Struct(members) => {
            values.count(members.len())?;
            let member = |(field, member): (FieldDescriptor, &Member)| {
                if field.supports_presence() && !message.has_field(&field) {
                    return Ok(Datum::Null);
                }
                of_value(&message.get_field(&field), &item_kind(&field), &member.shape, values)
                    .map_err(|error| error.in_field(descriptor.full_name(), field.name()))
            };
            descriptor.fields().zip(members).map(member).collect::<Result<_>>().map(Datum::Struct)
        }
        _ => field(1)
            .map_or(Ok(Datum::Null), |wrapped| of_value(&wrapped, &Kind::Bool, shape, values)),
    }
}

/// `kind` matters only for the names of an enum.
fn of_value(
    value: &Value,
    kind: &Kind,
    shape: &Shape,
    values: &mut Values,
) -> Result<Datum<'static>> {
    values.count(1)?;
    let datum = match (value, shape) {
        (Value::Bool(value), _) => Datum::Boolean(*value),
        (Value::I32(number), _) | (Value::EnumNumber(number), Shape::Int) => Datum::Int(*number),
        (Value::I64(number), _) => Datum::Long(*number),
        (Value::U32(number), _) => Datum::Long((*number).into()),
        (Value::U64(number), _) => Datum::Decimal((*number).into()),
        (Value::F32(number), _) => Datum::Float(*number),
        (Value::F64(number), _) => Datum::Double(*number),
        (Value::String(text), _) => Datum::Text(text.clone().into()),
        (Value::Bytes(bytes), _) => Datum::Bytes(bytes.to_vec().into()),
        (Value::EnumNumber(number), _) => {
            let known = kind.as_enum().and_then(|symbols| symbols.get_value(*number));
            Datum::Text(known.map_or_else(|| number.to_string(), |of| of.name().to_owned()).into())
        }
        (Value::Message(message), _) => return of_message(message, shape, values),
        (Value::List(items), Shape::List(item)) => {
            let items = items.iter().map(|value| of_value(value, kind, item, values));
            Datum::List(items.collect::<Result<_>>()?)
        }
        (Value::Map(entries), Shape::Map(item)) => {
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| *key);
            let entry =
                |(key, value)| Ok((key_text(key).into(), of_value(value, kind, item, values)?));
            rows::map(entries.into_iter().map(entry).collect::<Result<_>>()?)
        }
        _ => refuse!("the shape is not that of this schema"),
    };
    values.count_text(datum)
}

pub(super) fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(key) => key.to_string(),
        MapKey::I32(key) => key.to_string(),
        MapKey::I64(key) => key.to_string(),
        MapKey::U32(key) => key.to_string(),
        MapKey::U64(key) => key.to_string(),
        MapKey::String(key) => key.clone(),
    }
}
