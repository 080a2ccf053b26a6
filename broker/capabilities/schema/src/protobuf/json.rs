//! Messages as JSON.

use std::io;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::{DynamicMessage, ReflectMessage as _, SerializeOptions, Value};
use serde::de::DeserializeOwned;
use serde_json::{Map, json};

use super::rows::key_text;
use crate::json_schema::measure;
use crate::limits::{JSON_BYTES_MAX, check_memory};
use crate::schema::json_too_large;
use crate::{Error, Result};

pub(super) fn to_json(message: &DynamicMessage) -> Result<String> {
    match serialized(message) {
        Err(error) if error.is_io() => Err(json_too_large()),
        Err(_) => Ok(field_by_field(message, &mut 0)?.to_string()),
        Ok(json) => String::from_utf8(json).map_err(Error::new),
    }
}

/// Replaces the doubles from 2^53 on by strings that are no integers. Returns whether there are any.
pub(super) fn quote_large_doubles(document: &mut serde_json::Value) -> bool {
    let any = |found, inner: &mut _| quote_large_doubles(inner) | found;
    match document {
        serde_json::Value::Array(items) => items.iter_mut().fold(false, any),
        serde_json::Value::Object(members) => members.values_mut().fold(false, any),
        _ => {
            let large =
                document.as_f64().filter(|of| document.is_f64() && of.abs() >= 2_f64.powi(53));
            large.map(|number| *document = format!("{number:e}").into()).is_some()
        }
    }
}

fn serialized(message: &DynamicMessage) -> serde_json::Result<Vec<u8>> {
    let options = SerializeOptions::new().use_proto_field_name(true).skip_default_fields(false);
    let mut serializer = serde_json::Serializer::new(Bounded(Vec::new()));
    message.serialize_with_options(&mut serializer, &options)?;
    Ok(serializer.into_inner().0)
}

/// For a message with an `Any` whose type the schema lacks, which the library refuses as a whole.
/// `memory` is that of all parts so far, each of which repeats the names of its fields.
fn field_by_field(message: &DynamicMessage, memory: &mut usize) -> Result<serde_json::Value> {
    let descriptor = message.descriptor();
    if descriptor.full_name() == "google.protobuf.Any" {
        let [url, value] = [1, 2].map(|number| message.get_field_by_number(number));
        let value =
            value.as_ref().and_then(|of| of.as_bytes()).map(|of| BASE64_STANDARD.encode(of));
        let url = url.as_ref().and_then(|of| of.as_str());
        return match serialized(message) {
            Err(error) if !error.is_io() => Ok(json!({ "@type": url, "value": value })),
            json => parsed(json, memory),
        };
    }
    if descriptor.package_name() == "google.protobuf" {
        return parsed(serialized(message), memory);
    }
    let (mut scalars, mut nested) = (DynamicMessage::new(descriptor), Map::new());
    for (field, value) in message.fields() {
        match of_messages(value, memory) {
            Some(json) => {
                *memory += field.name().len();
                nested.insert(field.name().to_owned(), json?);
            }
            None => scalars.set_field(&field, value.clone()),
        }
    }
    let mut members: Map<_, _> = parsed(serialized(&scalars), memory)?;
    members.extend(nested);
    Ok(members.into())
}

fn parsed<T: DeserializeOwned>(json: serde_json::Result<Vec<u8>>, memory: &mut usize) -> Result<T> {
    let json =
        json.map_err(|error| if error.is_io() { json_too_large() } else { Error::new(error) })?;
    *memory += measure(&json)?.1;
    check_memory(*memory)?;
    serde_json::from_slice(&json).map_err(Error::new)
}

/// `None` unless the value is a message, or a list or a map of them.
fn of_messages(value: &Value, memory: &mut usize) -> Option<Result<serde_json::Value>> {
    match value {
        Value::Message(message) => Some(field_by_field(message, memory)),
        Value::List(items) => items.iter().map(|item| of_messages(item, memory)).collect(),
        Value::Map(entries) => {
            let entry =
                |(key, of)| Some(of_messages(of, memory)?.map(|json| (key_text(key), json)));
            entries.iter().map(entry).collect()
        }
        _ => None,
    }
}

/// Output that fails above [`JSON_BYTES_MAX`].
struct Bounded(Vec<u8>);

impl io::Write for Bounded {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > JSON_BYTES_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::{Format, Schema};

    #[test]
    fn an_integer_is_exact_or_refused() {
        let text = "syntax = \"proto3\"; message M { uint64 n = 1; double d = 2; }";
        let schema = Schema::parse(Format::Protobuf, text, &[]).unwrap();
        for (json, fits) in [
            (r#"{"n":18446744073709551615,"d":1e300}"#, true),
            (r#"{"n":18446744073709551616}"#, false),
            (r#"{"n":9007199254740993.0}"#, false),
        ] {
            assert_eq!(schema.encode(1, None, json.as_bytes()).is_ok(), fits, "{json}");
        }
    }
}
