//! A schema as the API sends and receives it, and as the metadata stores it.

use bytes::Bytes;
use md5::{Digest as _, Md5};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use strandline_metadata::Version;
use strandline_metadata::records::{SchemaRecord, SchemaReference};
use strandline_protocol::Uuid;
use strandline_schema::Format;
use strandline_schema::limits::{REFERENCES_MAX, TEXT_BYTES_MAX};

use crate::error::refuse;
use crate::{Code, Result};

/// The size of the metadata of a schema, of its rule set and of a config, as JSON.
const JSON_BYTES_MAX: usize = 128 << 10;

/// The size of the references of a schema, and of the name or subject in one of them.
const REFERENCES_BYTES_MAX: usize = 128 << 10;
const REFERENCE_NAME_BYTES_MAX: usize = 1_000;

/// Requests may have further fields, and responses leave out those without a value.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Document {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subject: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub guid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "null_as_default")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
    #[serde(skip_serializing_if = "String::is_empty", deserialize_with = "null_as_default")]
    pub schema: String,
    /// When the version was registered, in milliseconds since 1970.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ts: Option<i64>,
    #[serde(skip_serializing_if = "std::ops::Not::not", deserialize_with = "null_as_default")]
    pub deleted: bool,
    /// The highest id of the context, if it was requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_id: Option<i32>,
    /// The subjects that have the schema, if they were requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subjects: Option<Vec<String>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reference {
    /// What the schema calls it.
    pub name: String,
    pub subject: String,
    /// -1 in a request stands for the latest.
    pub version: i32,
}

impl Document {
    /// A schema without a subject.
    pub(crate) fn of_schema(record: &SchemaRecord) -> Self {
        Self {
            guid: Some(guid_text(record.guid)),
            schema_type: Some(record.format.to_string()),
            references: references_of(record),
            metadata: read_json(&record.metadata),
            rule_set: read_json(&record.rule_set),
            schema: record.text(),
            ..Self::default()
        }
    }

    pub(crate) fn at(self, subject: &str, number: i32, version: Version) -> Self {
        let (subject, id) = (Some(subject.to_owned()), Some(version.id));
        let (ts, deleted) = (Some(version.timestamp), version.is_deleted);
        Self { subject, version: Some(number), id, ts, deleted, ..self }
    }

    /// # Errors
    /// If `schemaType` is unknown.
    pub fn format(&self) -> Result<Format> {
        let name = self.schema_type.as_deref().filter(|name| !name.is_empty());
        name.map_or(Some(Format::Avro), Format::from_name).ok_or_else(|| {
            Code::InvalidSchema.because("the schema type must be AVRO, JSON or PROTOBUF")
        })
    }

    /// Checks its size, before anything else is done with it.
    pub(crate) fn check_size(&self) -> Result<()> {
        if self.schema.len() > TEXT_BYTES_MAX {
            refuse!(TooLarge, "the schema has {} bytes, but the limit is 1 MiB", self.schema.len());
        }
        let lengths = || self.references.iter().flat_map(|of| [of.name.len(), of.subject.len()]);
        if self.references.len() > REFERENCES_MAX
            || lengths().any(|length| length > REFERENCE_NAME_BYTES_MAX)
            || lengths().sum::<usize>() > REFERENCES_BYTES_MAX
        {
            refuse!(
                TooLarge,
                "a schema can have {REFERENCES_MAX} references with names of \
                 {REFERENCE_NAME_BYTES_MAX} bytes, and 128 KiB in total"
            );
        }
        Ok(())
    }

    /// Its record without an id. `identity` is the text by which equal schemas are recognized.
    pub(crate) fn record(&self, context: &str, identity: &str) -> Result<SchemaRecord> {
        let reference = |of: &Reference| SchemaReference {
            name: of.name.as_str().into(),
            subject: of.subject.as_str().into(),
            version: of.version,
        };
        let format = self.format()?;
        let mut record = SchemaRecord {
            context: context.into(),
            digest: digest(format, identity, &self.references),
            format: format.name().into(),
            references: self.references.iter().map(reference).collect(),
            metadata: write_json(self.metadata.as_ref())?,
            rule_set: write_json(self.rule_set.as_ref())?,
            ..SchemaRecord::default()
        };
        record.guid = guid(&self.schema, &record);
        Ok(record.with_text(&self.schema))
    }
}

pub(crate) fn references_of(record: &SchemaRecord) -> Vec<Reference> {
    let reference = |of: &SchemaReference| Reference {
        name: of.name.to_string(),
        subject: of.subject.to_string(),
        version: of.version,
    };
    record.references.iter().map(reference).collect()
}

/// A GUID as a UUID is written.
pub(crate) fn guid_text(guid: Uuid) -> String {
    uuid::Uuid::from_bytes(guid.0).to_string()
}

pub(crate) fn parse_guid(text: &str) -> Option<Uuid> {
    uuid::Uuid::try_parse(text).ok().map(|guid| Uuid(guid.into_bytes()))
}

pub(crate) fn read_json(bytes: &[u8]) -> Option<Value> {
    serde_json::from_slice(bytes).ok()
}

/// The stored form of a JSON object, in which members without a value are left out. It is empty if
/// nothing is left.
pub(crate) fn write_json(value: Option<&Value>) -> Result<Bytes> {
    let Some(value) = value.and_then(without_empty) else { return Ok(Bytes::new()) };
    let text = value.to_string();
    if !value.is_object() {
        refuse!(InvalidSchema, "metadata and rule sets must be JSON objects");
    }
    if text.len() > JSON_BYTES_MAX {
        refuse!(TooLarge, "metadata, a rule set or a config can have 128 KiB");
    }
    Ok(text.into())
}

fn without_empty(value: &Value) -> Option<Value> {
    match value {
        Value::Null => None,
        Value::Array(items) if items.is_empty() => None,
        Value::Array(items) => Some(items.iter().filter_map(without_empty).collect()),
        Value::Object(members) => {
            let kept =
                members.iter().filter_map(|(key, of)| Some((key.clone(), without_empty(of)?)));
            Some(Value::Object(kept.collect())).filter(|kept| kept != &serde_json::json!({}))
        }
        other => Some(other.clone()),
    }
}

/// As in Confluent's registry. MD5 has collisions, so it never decides whether schemas are equal.
fn guid(text: &str, record: &SchemaRecord) -> Uuid {
    let mut hash = Md5::new_with_prefix(text);
    for SchemaReference { name, subject, version } in &record.references {
        hash.update(name.as_bytes());
        hash.update(subject.as_bytes());
        hash.update(version.to_be_bytes());
    }
    for json in [&record.metadata, &record.rule_set].into_iter().filter(|json| !json.is_empty()) {
        hash.update([1]);
        hash.update(json);
    }
    Uuid(hash.finalize().into())
}

/// Lasting: stored digests are compared with new ones.
fn digest(format: Format, normalized: &str, references: &[Reference]) -> Uuid {
    let mut references: Vec<_> =
        references.iter().map(|of| (&of.name, &of.subject, of.version)).collect();
    references.sort_unstable();
    short_hash(serde_json::json!([format.name(), normalized, references]).to_string().as_bytes())
}

/// The first half of SHA-256.
pub(crate) fn short_hash(bytes: &[u8]) -> Uuid {
    let hash = aws_lc_rs::digest::digest(&aws_lc_rs::digest::SHA256, bytes);
    Uuid(*hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
}

pub(crate) fn null_as_default<'de, D, T>(deserializer: D) -> Result<T, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de> + Default,
{
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}
