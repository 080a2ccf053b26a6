//! Takes the key and the timestamp of a record from fields of its JSON value.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde_json::value::RawValue;
use strandline_admin::timestamp::instant;

use crate::Record;

/// Names of fields. A dot leads into a nested object, unless a field has that very name.
#[derive(Debug, Clone, Default)]
pub struct Fields {
    pub key: Option<String>,
    pub timestamp: Option<String>,
}

impl Fields {
    /// `json` must be valid.
    pub(crate) fn record<'a>(&self, json: &'a str, line: u64) -> Result<Record<'a>> {
        let mut record = Record { line, value: Some(json.as_bytes().into()), ..Record::default() };
        let field = |name: &str| {
            find(json, name).with_context(|| format!("line {line} has no field `{name}`"))
        };
        if let Some(name) = &self.key {
            record.key = plain(field(name)?).map(|key| key.into_bytes().into());
        }
        if let Some(name) = &self.timestamp {
            let text = plain(field(name)?).unwrap_or_default();
            record.timestamp = Some(instant(&text).with_context(|| {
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
