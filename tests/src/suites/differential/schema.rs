//! The facts of every message: what a request may hold, and how an answer is read.

use std::collections::HashMap;

use anyhow::{Context, Result};
use strandline_codegen::facts;
use strandline_codegen::model::{Field, Kind, Message, Role};
use strandline_harness::workspace;

/// All messages of Kafka's protocol.
#[derive(Debug)]
pub(super) struct Schema {
    requests: HashMap<i16, Message>,
    responses: HashMap<i16, Message>,
}

impl Schema {
    /// Reads the facts that the codec is generated from.
    pub(super) fn load() -> Result<Self> {
        let mut schema = Self { requests: HashMap::new(), responses: HashMap::new() };
        let folder = workspace::root().join("broker/common/protocol/codegen/facts");
        for entry in std::fs::read_dir(&folder)? {
            let text = std::fs::read_to_string(entry?.path())?;
            for message in facts::parse(&text)? {
                match message.role {
                    Role::Request(key) => drop(schema.requests.insert(key, message)),
                    Role::Response(key) => drop(schema.responses.insert(key, message)),
                    _ => {}
                }
            }
        }
        Ok(schema)
    }

    /// The request of an API.
    pub(super) fn request(&self, key: i16) -> Result<&Message> {
        self.requests.get(&key).with_context(|| format!("no API {key}"))
    }

    /// The response of an API.
    pub(super) fn response(&self, key: i16) -> Result<&Message> {
        self.responses.get(&key).with_context(|| format!("no API {key}"))
    }

    /// The key of an API by its name, such as `CreateTopics`.
    pub(super) fn key(&self, name: &str) -> Result<i16> {
        let mut requests = self.requests.iter();
        let found = requests.find(|(_, message)| api(message) == name).map(|(key, _)| *key);
        found.with_context(|| format!("no API `{name}`"))
    }
}

/// The name of a request's API.
pub(super) fn api(request: &Message) -> &str {
    request.name.strip_suffix("Request").unwrap_or(&request.name)
}

/// The fields of a struct: declared with the field, common to the message, or declared with another field.
pub(super) fn fields_of<'a>(message: &'a Message, field: &'a Field) -> &'a [Field] {
    if !field.fields.is_empty() {
        return &field.fields;
    }
    let name = struct_name(&field.kind);
    let common = message.common.iter().find(|common| Some(common.name.as_str()) == name);
    common.map_or_else(|| declared(&message.fields, name), |common| &common.fields)
}

fn declared<'a>(fields: &'a [Field], name: Option<&str>) -> &'a [Field] {
    for field in fields {
        if struct_name(&field.kind) == name && !field.fields.is_empty() {
            return &field.fields;
        }
        let inner = declared(&field.fields, name);
        if !inner.is_empty() {
            return inner;
        }
    }
    &[]
}

/// The struct that a type consists of.
pub(super) fn struct_name(kind: &Kind) -> Option<&str> {
    match kind {
        Kind::Struct(name) => Some(name),
        Kind::Array(element) => struct_name(element),
        _ => None,
    }
}
