//! Reads JSON as a row of a given shape, without building the document.

use std::borrow::Cow;
use std::fmt::{self, Write as _};

use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, SeqAccess, Unexpected, Visitor};
use serde_json::value::RawValue;

use super::shape::OTHER_PROPERTIES;
use crate::ordered_json::write_text;
use crate::rows::{self, Datum, Member, Shape, Values};
use crate::wire::utf8;
use crate::{Error, Result};

/// Whole numbers below this are exact as floats.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

struct Seed<'a> {
    shape: &'a Shape,
    /// The property that has the value, for errors.
    name: &'a str,
    values: &'a mut Values,
}

#[derive(Deserialize)]
struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

pub(crate) fn read_row<'a>(
    shape: &Shape,
    body: &'a [u8],
    values: &mut Values,
) -> Result<Datum<'a>> {
    let mut json = serde_json::Deserializer::from_str(utf8(body)?.trim_start_matches('\u{feff}'));
    let row = Seed { shape, name: "the record", values }.deserialize(&mut json);
    row.and_then(|row| json.end().map(|()| row)).map_err(Error::new)
}

impl<'de> DeserializeSeed<'de> for Seed<'_> {
    type Value = Datum<'de>;

    fn deserialize<D: Deserializer<'de>>(self, json: D) -> Result<Datum<'de>, D::Error> {
        if !matches!(self.shape, Shape::Json) {
            return json.deserialize_any(self);
        }
        Ok(match <&RawValue>::deserialize(json)?.get() {
            "null" => Datum::Null,
            text => Datum::Text(text.into()),
        })
    }
}

impl Seed<'_> {
    fn mismatch<T, E: de::Error>(&self, found: Unexpected<'_>) -> Result<T, E> {
        Err(E::invalid_type(found, self))
    }

    fn text<'de, E: de::Error>(self, text: Cow<'de, str>) -> Result<Datum<'de>, E> {
        match self.shape {
            Shape::Text => Ok(Datum::Text(text)),
            Shape::Timestamp | Shape::NanosText => rows::parse_timestamp(&text, self.shape)
                .map_err(|error| E::custom(format_args!("{}: {error}", self.name))),
            _ => self.mismatch(Unexpected::Other("string")),
        }
    }
}

impl<'de> Visitor<'de> for Seed<'_> {
    type Value = Datum<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let expected = match self.shape {
            Shape::Boolean => "a boolean",
            Shape::Long => "an integer of 64 bits",
            Shape::Double => "a number",
            Shape::Timestamp => "a time such as 2026-01-31T12:00:00Z",
            Shape::List(_) => "an array",
            Shape::Struct(_) => "an object",
            _ => "a string",
        };
        write!(f, "{expected} for {}", self.name)
    }

    fn visit_unit<E>(self) -> Result<Datum<'de>, E> {
        Ok(Datum::Null)
    }

    fn visit_bool<E: de::Error>(self, value: bool) -> Result<Datum<'de>, E> {
        match self.shape {
            Shape::Boolean => Ok(Datum::Boolean(value)),
            _ => self.mismatch(Unexpected::Bool(value)),
        }
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Datum<'de>, E> {
        match self.shape {
            Shape::Long => Ok(Datum::Long(number)),
            Shape::Double => Ok(Datum::Double(number as f64)),
            _ => self.mismatch(Unexpected::Signed(number)),
        }
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Datum<'de>, E> {
        match i64::try_from(number) {
            Ok(number) => self.visit_i64(number),
            Err(_) => self.visit_f64(number as f64),
        }
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Datum<'de>, E> {
        match self.shape {
            Shape::Double => Ok(Datum::Double(number)),
            // JSON Schema counts 1.0 as an integer.
            Shape::Long if number.fract() == 0.0 && number.abs() < EXACT_MAX => {
                Ok(Datum::Long(number as i64))
            }
            _ => self.mismatch(Unexpected::Float(number)),
        }
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<Datum<'de>, E> {
        self.text(text.into())
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Datum<'de>, E> {
        self.text(text.to_owned().into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut json: A) -> Result<Datum<'de>, A::Error> {
        let Shape::List(shape) = self.shape else { return self.mismatch(Unexpected::Seq) };
        let (mut items, name) = (Vec::new(), self.name);
        while let Some(item) = json.next_element_seed(Seed { shape, name, values: self.values })? {
            self.values.count(1).map_err(de::Error::custom)?;
            items.push(item);
        }
        Ok(Datum::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut json: A) -> Result<Datum<'de>, A::Error> {
        let Shape::Struct(members) = self.shape else { return self.mismatch(Unexpected::Map) };
        self.values.count(members.len()).map_err(de::Error::custom)?;
        let is_open = members.last().is_some_and(|last| last.name == OTHER_PROPERTIES);
        // They are sorted by name.
        let declared = &members[..members.len() - usize::from(is_open)];
        let (mut row, mut other) = (vec![Datum::Null; members.len()], String::new());
        while let Some(Key(key)) = json.next_key()? {
            // Names are short, so a loop over their bytes is faster than a call of `memcmp`.
            match declared.binary_search_by(|member| member.name.bytes().cmp(key.bytes())) {
                Ok(at) => {
                    let Member { shape, name, .. } = &declared[at];
                    row[at] = json.next_value_seed(Seed { shape, name, values: self.values })?;
                }
                Err(_) if is_open => {
                    let value: &RawValue = json.next_value()?;
                    other.push(if other.is_empty() { '{' } else { ',' });
                    let written = write_text(&key, &mut other);
                    written.and_then(|()| write!(other, ":{value}")).map_err(de::Error::custom)?;
                }
                Err(_) => {
                    let text = format_args!("the schema does not allow the property `{key}`");
                    return Err(de::Error::custom(text));
                }
            }
        }
        if !other.is_empty() {
            row[declared.len()] = Datum::Text((other + "}").into());
        }
        Ok(Datum::Struct(row))
    }
}
