//! Protobuf, in the syntaxes proto2 and proto3.

mod built_in;
mod compatibility;
mod compiler;
mod indexes;
mod json;
mod printer;
mod rows;
mod walker;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost::Message as _;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor};

use self::indexes::Counting;
use self::json::to_json;
pub(crate) use self::rows::{read_row, shape};
use crate::error::refuse;
use crate::json_schema::read_document;
use crate::limits::check_memory;
use crate::rows::MessageChoice;
use crate::wire::write_indexes;
use crate::{Error, Framed, Result};

/// An estimate of the memory of `google/protobuf/descriptor.proto`, the only large built-in file.
const DESCRIPTOR_MEMORY: usize = 512 << 10;

#[derive(Debug)]
pub(crate) struct Protobuf {
    file: FileDescriptor,
    counting: Counting,
}

impl Protobuf {
    pub(crate) fn built_in_memory(&self) -> usize {
        let found = self.file.parent_pool().get_file_by_name("google/protobuf/descriptor.proto");
        found.map_or(0, |_| DESCRIPTOR_MEMORY)
    }

    pub(crate) fn serialized(&self) -> String {
        BASE64_STANDARD.encode(self.file.encode_to_vec())
    }

    pub(crate) fn has_field(&self, name: &str) -> bool {
        self.file.messages().any(|message| message.get_field_by_name(name).is_some())
    }

    /// The indexes that a record's message has in the descriptor, and its payload.
    pub(crate) fn payload<'a>(&self, record: &Framed<'a>) -> Result<(Vec<usize>, &'a [u8])> {
        let (indexes, payload) = record.indexes()?;
        Ok(match self.counting {
            Counting::WithEntries => (indexes, payload),
            Counting::Either => {
                (indexes::with_entries(&self.message_of(&indexes, payload)?), payload)
            }
        })
    }

    pub(crate) fn record_name(&self, record: &Framed<'_>) -> Result<String> {
        let (indexes, payload) = record.indexes()?;
        Ok(self.candidates(&indexes, payload)?.0.full_name().to_owned())
    }

    pub(crate) fn validate(&self, record: &Framed<'_>) -> Result<()> {
        let (indexes, payload) = record.indexes()?;
        let (message, other) = self.candidates(&indexes, payload)?;
        let walk = |message: &MessageDescriptor| walker::walk(message, payload, false).map(drop);
        walk(&message).or_else(|error| other.as_ref().map_or(Err(error), walk))
    }

    pub(crate) fn decode(&self, record: &Framed<'_>) -> Result<String> {
        let (indexes, payload) = record.indexes()?;
        let message = self.message_of(&indexes, payload)?;
        check_memory(walker::walk(&message, payload, true)?)?;
        to_json(&DynamicMessage::decode(message, payload).map_err(Error::new)?)
    }

    pub(crate) fn encode(&self, name: Option<&str>, json: &[u8], out: &mut Vec<u8>) -> Result<()> {
        let message = self.message_named(name)?;
        let document = read_document(json)?.0;
        // A number that has become a double may be rounded. As a string, only a float accepts it.
        let mut quoted = document.clone();
        if json::quote_large_doubles(&mut quoted) {
            DynamicMessage::deserialize(message.clone(), quoted).map_err(|error| {
                Error::new(format!(
                    "an integer is out of range, or has a point or an exponent: {error}"
                ))
            })?;
        }
        let value = DynamicMessage::deserialize(message.clone(), document);
        let payload = value.map_err(Error::new)?.encode_to_vec();
        walker::walk(&message, &payload, false)?;
        let indexes = self.indexes_of(&message);
        self.message_of(&indexes, &payload)?;
        write_indexes(&indexes, out);
        out.extend(payload);
        Ok(())
    }

    pub(crate) fn message(&self, choice: MessageChoice<'_>) -> Result<MessageDescriptor> {
        match choice {
            MessageChoice::Indexes(indexes) => self.message_at(indexes),
            MessageChoice::Named(name) => self.message_named(name),
        }
    }

    /// The first message without a name.
    fn message_named(&self, name: Option<&str>) -> Result<MessageDescriptor> {
        let Some(name) = name else {
            return self
                .file
                .messages()
                .next()
                .ok_or_else(|| Error::new("the schema has no message"));
        };
        let pool = self.file.parent_pool();
        let found = [name.to_owned(), format!("{}.{name}", self.file.package_name())]
            .iter()
            .filter_map(|name| pool.get_message_by_name(name))
            .find(|message| message.parent_file() == self.file && !message.is_map_entry());
        found.map_or_else(
            || {
                let names: Vec<_> = self.file.messages().map(|of| of.name().to_owned()).collect();
                refuse!("the schema has no message `{name}`; it has {}", names.join(", "))
            },
            Ok,
        )
    }
}
