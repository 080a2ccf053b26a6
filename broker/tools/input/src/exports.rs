//! Lines of JSON that each hold a whole record: those of `consume --output json` and of `kcat -J`.

use std::fmt;

use anyhow::Result;
use serde::de::{DeserializeOwned, Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use strandline_admin::json_record::{Data, JsonRecord};

use crate::lines::{Lines, LoneCr};
use crate::source::Source;
use crate::{Record, Sink, invalid_json};

pub(crate) fn read_own(input: Source<'_>, sink: &mut dyn Sink) -> Result<()> {
    let hint = ". --input json reads what `consume --output json` prints; for other JSON, use \
                --input json-values, or --input kcat";
    read(input, hint, sink, |record: JsonRecord| {
        let bytes = |data: Data| data.into_bytes().into();
        let headers = record.headers.into_iter();
        Record {
            line: 0,
            partition: record.partition,
            timestamp: record.timestamp,
            key: record.key.map(bytes),
            value: record.value.map(bytes),
            headers: headers.map(|(key, value)| (bytes(key), value.map(bytes))).collect(),
            is_uncommitted: record.transaction.is_some(),
        }
    })
}

pub(crate) fn read_kcat(input: Source<'_>, sink: &mut dyn Sink) -> Result<()> {
    let hint = ". --input kcat reads what `kcat -C -J` prints without -s";
    read(input, hint, sink, |record: KcatRecord| {
        let bytes = |Text(bytes)| bytes.into();
        let headers = record.headers.0.into_iter();
        Record {
            partition: record.partition,
            timestamp: record.ts,
            key: record.key.map(bytes),
            value: record.payload.map(bytes),
            headers: headers.map(|(key, value)| (bytes(key), value.map(bytes))).collect(),
            ..Record::default()
        }
    })
}

fn read<T: DeserializeOwned>(
    input: Source<'_>,
    hint: &str,
    sink: &mut dyn Sink,
    convert: fn(T) -> Record<'static>,
) -> Result<()> {
    let mut lines = Lines::new(input, LoneCr::Undecided);
    while let Some((line, number)) = lines.next()? {
        if !line.trim_ascii().is_empty() {
            let parsed = serde_json::from_slice(line);
            let parsed = parsed.map_err(|error| invalid_json(line, number, &error, hint))?;
            sink.record(Record { line: number, ..convert(parsed) })?;
        }
    }
    Ok(())
}

#[derive(Deserialize)]
struct KcatRecord {
    partition: Option<i32>,
    ts: Option<i64>,
    key: Option<Text>,
    /// Required, so that other JSON does not become tombstones.
    #[serde(deserialize_with = "Option::deserialize")]
    payload: Option<Text>,
    #[serde(default)]
    headers: Headers,
}

/// kcat writes bytes into its strings even if they are not UTF-8.
struct Text(Vec<u8>);

/// Names and values in turn in one list, or in an object as older versions print them.
#[derive(Default)]
struct Headers(Vec<(Text, Option<Text>)>);

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_bytes(Self(Vec::new()))
    }
}

impl Visitor<'_> for Text {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Self, E> {
        Ok(Self(bytes.to_vec()))
    }
}

impl<'de> Deserialize<'de> for Headers {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self::default())
    }
}

impl<'de> Visitor<'de> for Headers {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of header names and values")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some(name) = list.next_element()? {
            let value = list.next_element()?;
            self.0.push((name, value.ok_or_else(|| Error::custom("a header has no value"))?));
        }
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(header) = map.next_entry()? {
            self.0.push(header);
        }
        Ok(self)
    }
}
