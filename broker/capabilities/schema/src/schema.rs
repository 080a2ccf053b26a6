//! A parsed schema of any format.

use std::fmt;

use crate::avro::Avro;
use crate::compatibility::ISSUES_MAX;
use crate::error::refuse;
use crate::json_schema::{Formats, JsonSchema};
use crate::limits::{JSON_BYTES_MAX, REFERENCES_MAX, TEXT_BYTES_MAX, TOTAL_BYTES_MAX};
use crate::protobuf::Protobuf;
use crate::wire::write_id;
use crate::{Error, Framed, Issue, Policy, Result};

/// An estimate of the memory of a parsed schema for each byte of its text.
const MEMORY_PER_BYTE: usize = 40;

/// The same for each byte of its full names.
const MEMORY_PER_NAME_BYTE: usize = 4;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Format {
    #[default]
    Avro,
    Json,
    Protobuf,
}

/// A schema that another one references.
#[derive(Debug, Clone)]
pub struct Source {
    /// What it is called there: a type in Avro, an import in Protobuf, a `$ref` in JSON Schema.
    pub name: String,
    pub text: String,
}

#[derive(Debug)]
pub struct Schema {
    parsed: Parsed,
    texts: Texts,
    memory: usize,
}

#[derive(Debug)]
pub(crate) enum Parsed {
    Avro(Avro),
    Json(JsonSchema),
    Protobuf(Protobuf),
}

#[derive(Debug)]
pub(crate) struct Texts {
    pub(crate) canonical: String,
    pub(crate) normalized: String,
    /// `None` if it is the normalized text.
    pub(crate) identity: Option<String>,
}

impl Format {
    pub const ALL: [Self; 3] = [Self::Avro, Self::Json, Self::Protobuf];

    /// Its `schemaType` in the registry's API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Avro => "AVRO",
            Self::Json => "JSON",
            Self::Protobuf => "PROTOBUF",
        }
    }

    /// Ignores letter case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
    }

    /// The format of a file, by the extension of its name.
    pub fn of_extension(extension: &str) -> Option<Self> {
        match &*extension.to_ascii_lowercase() {
            "avsc" | "avro" => Some(Self::Avro),
            "json" => Some(Self::Json),
            "proto" => Some(Self::Protobuf),
            _ => None,
        }
    }
}

impl fmt::Display for Format {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Schema {
    /// `references` has all schemas that `text` needs, each after those that it needs itself. A
    /// Protobuf schema can also be a `FileDescriptorProto` in base64.
    ///
    /// # Errors
    /// If the schema is invalid or exceeds a limit. A syntax error names its line and column.
    pub fn parse(format: Format, text: &str, references: &[Source]) -> Result<Self> {
        let total = text.len() + references.iter().map(|of| of.text.len()).sum::<usize>();
        check_size(text.len())?;
        if references.len() > REFERENCES_MAX || total > TOTAL_BYTES_MAX {
            refuse!(
                "a schema can reference {REFERENCES_MAX} schemas with {} MiB of text in total",
                TOTAL_BYTES_MAX >> 20
            );
        }
        let text = text.trim_start_matches('\u{feff}');
        // With carriage returns alone, a comment would reach to the end of the file.
        let text = &if text.contains('\n') { text.to_owned() } else { text.replace('\r', "\n") };
        if text.trim().is_empty() {
            refuse!("the schema is empty");
        }
        let mut memory = total * MEMORY_PER_BYTE;
        let (parsed, texts, names) = match format {
            Format::Avro => {
                let (schema, texts, names) = Avro::parse(text, references)?;
                (Parsed::Avro(schema), texts, names)
            }
            Format::Json => {
                let (schema, texts, names) = JsonSchema::parse(text, references)?;
                memory += schema.pattern_memory();
                (Parsed::Json(schema), texts, names)
            }
            Format::Protobuf => {
                let (schema, texts, names) = Protobuf::parse(text, references)?;
                memory += schema.built_in_memory();
                (Parsed::Protobuf(schema), texts, names)
            }
        };
        check_size(texts.canonical.len())?;
        Ok(Self { parsed, texts, memory: memory + names.bytes * MEMORY_PER_NAME_BYTE })
    }

    /// Checks the rules that only new schemas must follow. Other registries have accepted schemas
    /// that break them, and their records must stay readable.
    ///
    /// # Errors
    /// The first violation.
    pub fn check_new(&self) -> Result<()> {
        if let Parsed::Avro(avro) = &self.parsed {
            avro.check_names().and_then(|()| avro.check_defaults())
        } else {
            Ok(())
        }
    }

    /// Whether a top-level record, message or object has a field with this name.
    pub fn has_field(&self, name: &str) -> bool {
        match &self.parsed {
            Parsed::Avro(avro) => avro.has_field(name),
            Parsed::Json(json) => json.has_field(name),
            Parsed::Protobuf(protobuf) => protobuf.has_field(name),
        }
    }

    pub(crate) fn parsed(&self) -> &Parsed {
        &self.parsed
    }

    /// The indexes of a record's Protobuf message, which are empty for the other formats, and what
    /// follows them.
    ///
    /// # Errors
    /// If the indexes are malformed, or can mean two messages.
    pub fn payload<'a>(&self, record: &Framed<'a>) -> Result<(Vec<usize>, &'a [u8])> {
        match &self.parsed {
            Parsed::Protobuf(protobuf) => protobuf.payload(record),
            _ => Ok((Vec::new(), record.body)),
        }
    }

    pub fn format(&self) -> Format {
        match self.parsed {
            Parsed::Avro(_) => Format::Avro,
            Parsed::Json(_) => Format::Json,
            Parsed::Protobuf(_) => Format::Protobuf,
        }
    }

    /// The text without comments and in one layout.
    pub fn canonical(&self) -> &str {
        &self.texts.canonical
    }

    /// A text that is the same for schemas that differ only in an order that has no meaning.
    pub fn normalized(&self) -> &str {
        &self.texts.normalized
    }

    /// The text by which equal schemas are recognized. Lasting: its hash is stored.
    pub fn identity(&self) -> &str {
        self.texts.identity.as_ref().unwrap_or(&self.texts.normalized)
    }

    /// Whether the normalized text gives its nested Protobuf messages other indexes.
    pub fn depends_on_spelling(&self) -> bool {
        !self.normalized().starts_with(self.identity())
    }

    /// Whether `other` is this Avro schema with its references inlined.
    pub fn is_inlined_as(&self, other: &Self) -> bool {
        matches!(&self.parsed, Parsed::Avro(avro) if avro.resolved(true).as_deref() == Some(other.normalized()))
    }

    /// A Protobuf schema as a `FileDescriptorProto` in base64.
    pub fn serialized(&self) -> Option<String> {
        if let Parsed::Protobuf(protobuf) = &self.parsed {
            Some(protobuf.serialized())
        } else {
            None
        }
    }

    /// An Avro schema that includes the types which it references.
    pub fn resolved(&self) -> Option<String> {
        if let Parsed::Avro(avro) = &self.parsed { avro.resolved(false) } else { None }
    }

    /// An estimate of its memory, in bytes.
    pub fn memory(&self) -> usize {
        self.memory
    }

    /// Why this schema cannot read the data of `writer`; empty if it can.
    pub fn issues_reading(&self, writer: &Self, policy: Policy) -> Vec<Issue> {
        let mut issues = match (&self.parsed, &writer.parsed) {
            (Parsed::Avro(reader), Parsed::Avro(writer)) => reader.issues_reading(writer),
            (Parsed::Json(reader), Parsed::Json(writer)) => reader.issues_reading(writer, policy),
            (Parsed::Protobuf(reader), Parsed::Protobuf(writer)) => reader.issues_reading(writer),
            _ => {
                let detail = format!("{} cannot read {}", self.format(), writer.format());
                vec![Issue::new("SCHEMA_TYPE_CHANGED", "", detail)]
            }
        };
        issues.truncate(ISSUES_MAX);
        issues
    }

    /// The name of a record's type, as the record name strategies use it.
    ///
    /// # Errors
    /// If the type has no name.
    pub fn record_name(&self, record: &Framed<'_>) -> Result<String> {
        let name = match &self.parsed {
            Parsed::Avro(avro) => avro.record_name(record.body),
            Parsed::Json(json) => json.title(),
            Parsed::Protobuf(protobuf) => return protobuf.record_name(record),
        };
        name.map(str::to_owned).ok_or_else(|| Error::new("the schema has no name or title"))
    }

    /// Checks that a record was written with this schema.
    ///
    /// # Errors
    /// What does not match.
    pub fn validate(&self, record: &Framed<'_>) -> Result<()> {
        match &self.parsed {
            Parsed::Avro(avro) => avro.validate(record.body),
            Parsed::Json(json) => json.validate(record.body, Formats::Ignored),
            Parsed::Protobuf(protobuf) => protobuf.validate(record),
        }
    }

    /// As [`Self::validate`], and a JSON document must have the `format` that its schema names.
    ///
    /// # Errors
    /// What does not match.
    pub fn validate_strictly(&self, record: &Framed<'_>) -> Result<()> {
        match &self.parsed {
            Parsed::Json(json) => json.validate(record.body, Formats::Checked),
            _ => self.validate(record),
        }
    }

    /// A record as one line of JSON.
    ///
    /// # Errors
    /// If it does not decode, or exceeds a limit.
    pub fn decode(&self, record: &Framed<'_>) -> Result<String> {
        let json = match &self.parsed {
            Parsed::Avro(avro) => avro.decode(record.body)?,
            Parsed::Json(_) => JsonSchema::decode(record.body)?,
            Parsed::Protobuf(protobuf) => protobuf.decode(record)?,
        };
        if json.len() > JSON_BYTES_MAX { Err(json_too_large()) } else { Ok(json) }
    }

    /// JSON as a record that begins with the schema's `id`. `message` selects a Protobuf message
    /// other than the first.
    ///
    /// # Errors
    /// If the JSON does not match the schema, or the record would be [too large](Error::is_too_large).
    pub fn encode(&self, id: i32, message: Option<&str>, json: &[u8]) -> Result<Vec<u8>> {
        let mut out = Vec::new();
        write_id(id, &mut out);
        match (&self.parsed, message) {
            (Parsed::Protobuf(protobuf), _) => protobuf.encode(message, json, &mut out)?,
            (_, Some(_)) => refuse!("only a Protobuf schema has messages to choose from"),
            (Parsed::Avro(avro), None) => avro.encode(json, false, &mut out)?,
            (Parsed::Json(schema), None) => {
                schema.validate(json, Formats::Ignored)?;
                out.extend_from_slice(json.trim_ascii());
            }
        }
        Ok(out)
    }

    /// The same for the JSON encoding of Avro's specification, in which a string holds the bytes of a
    /// decimal, and not its digits.
    ///
    /// # Errors
    /// If the JSON does not match the schema.
    pub fn encode_standard(&self, id: i32, message: Option<&str>, json: &[u8]) -> Result<Vec<u8>> {
        let (Parsed::Avro(avro), None) = (&self.parsed, message) else {
            return self.encode(id, message, json);
        };
        let mut out = Vec::new();
        write_id(id, &mut out);
        avro.encode(json, true, &mut out)?;
        Ok(out)
    }
}

fn check_size(bytes: usize) -> Result<()> {
    if bytes > TEXT_BYTES_MAX {
        refuse!("the schema has {bytes} bytes, but the limit is {} MiB", TEXT_BYTES_MAX >> 20);
    }
    Ok(())
}

pub(crate) fn json_too_large() -> Error {
    Error::new(format!("the record has more than {} MiB as JSON", JSON_BYTES_MAX >> 20))
}

/// Names the referenced schema that an error is in.
pub(crate) fn in_reference(source: &Source) -> impl Fn(Error) -> Error {
    move |error| Error::new(format!("in the reference `{}`: {error}", source.name))
}
