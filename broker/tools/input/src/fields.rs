//! Takes the key and the timestamp of a record from fields of its JSON value.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde_json::value::RawValue;
use strandline_admin::timestamp::instant;

use crate::dates::{DateOrder, MINUTE_DIGITS, from_digits, to_iso};
use crate::doubts::{Doubt, Doubts};
use crate::{Bytes, Record, Sink};

/// Names of fields. A dot leads into a nested object, unless a field has that very name.
#[derive(Debug, Clone, Default)]
pub struct Fields {
    pub key: Option<String>,
    pub timestamp: Option<String>,
    /// For the timestamp, and for the dates in a CSV file.
    pub date_order: Option<DateOrder>,
}

impl Fields {
    /// `json` must be valid.
    pub(crate) fn record<'a>(
        &self,
        json: &'a str,
        line: u64,
        doubts: &mut Doubts,
        sink: &mut dyn Sink,
    ) -> Result<Record<'a>> {
        let field = |name: &str| {
            find(json, name).with_context(|| format!("line {line} has no field `{name}`"))
        };
        let key = self.key.as_deref().map(field).transpose()?;
        let timestamp = self.timestamp.as_deref().map(field).transpose()?;
        self.assemble(json.as_bytes().into(), key, timestamp, line, doubts, sink)
    }

    /// `key` and `timestamp` are the JSON of these fields.
    pub(crate) fn assemble<'a>(
        &self,
        value: Bytes<'a>,
        key: Option<&str>,
        timestamp: Option<&str>,
        line: u64,
        doubts: &mut Doubts,
        sink: &mut dyn Sink,
    ) -> Result<Record<'a>> {
        let key = key.and_then(plain).map(|key| key.into_bytes().into());
        let mut record = Record { line, key, value: Some(value), ..Record::default() };
        if let Some((name, json)) = self.timestamp.as_ref().zip(timestamp) {
            let mut text = plain(json).unwrap_or_default();
            if let Some(iso) = from_digits(text.trim()) {
                if text.trim().len() != MINUTE_DIGITS
                    || self.date_order == Some(DateOrder::YearFirst)
                {
                    text = iso;
                } else {
                    doubts.warn(
                        Doubt::TimestampDigits,
                        sink,
                        format_args!(
                            "line {line}: `{text}` in `{name}` is read as milliseconds since 1970; \
                             if it means {iso}, pass --date-order ymd"
                        ),
                    );
                }
            }
            let time = match instant(&text) {
                None => instant(
                    &to_iso(&text, self.date_order).with_context(|| format!("line {line}"))?,
                ),
                time => time,
            };
            record.timestamp = Some(time.with_context(|| {
                format!(
                    "line {line}: `{text:.40}` in `{name}` is not a date from 1970 on such as \
                     2026-12-24T08:30:00Z, nor seconds or milliseconds since 1970"
                )
            })?);
        }
        Ok(record)
    }
}

fn find<'a>(mut json: &'a str, mut path: &str) -> Option<&'a str> {
    loop {
        let object: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
        if let Some(found) = object.get(path) {
            return Some(found.get());
        }
        let (name, rest) = path.split_once('.')?;
        (json, path) = (object.get(name)?.get(), rest);
    }
}

/// A string without its quotes, any other value as its JSON, and `None` for null.
fn plain(json: &str) -> Option<String> {
    serde_json::from_str(json).unwrap_or_else(|_| Some(json.to_owned()))
}
