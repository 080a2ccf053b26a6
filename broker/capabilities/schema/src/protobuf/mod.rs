//! Protobuf, in the syntaxes proto2 and proto3.

mod built_in;
mod compatibility;
mod compiler;
mod printer;
mod rows;
mod walker;

use std::io;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost::Message as _;
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor, SerializeOptions};

pub(crate) use self::rows::{read_row, shape};
use crate::error::refuse;
use crate::json_schema::read_document;
use crate::limits::{JSON_BYTES_MAX, check_memory};
use crate::rows::MessageChoice;
use crate::schema::json_too_large;
use crate::wire::write_indexes;
use crate::{Error, Framed, Result};

/// An estimate of the memory of `google/protobuf/descriptor.proto`, the only large built-in file.
const DESCRIPTOR_MEMORY: usize = 512 << 10;

#[derive(Debug)]
pub(crate) struct Protobuf {
    file: FileDescriptor,
}

impl Protobuf {
    pub(crate) fn built_in_memory(&self) -> usize {
        let found = self.file.parent_pool().get_file_by_name("google/protobuf/descriptor.proto");
        found.map_or(0, |_| DESCRIPTOR_MEMORY)
    }

    pub(crate) fn serialized(&self) -> String {
        BASE64_STANDARD.encode(self.file.encode_to_vec())
    }

    pub(crate) fn record_name(&self, record: &Framed<'_>) -> Result<String> {
        self.message_of(record).map(|(message, _)| message.full_name().to_owned())
    }

    pub(crate) fn validate(&self, record: &Framed<'_>) -> Result<()> {
        let (message, payload) = self.message_of(record)?;
        walker::walk(&message, payload, false).map(drop)
    }

    pub(crate) fn decode(&self, record: &Framed<'_>) -> Result<String> {
        let (message, payload) = self.message_of(record)?;
        check_memory(walker::walk(&message, payload, true)?)?;
        to_json(&DynamicMessage::decode(message, payload).map_err(Error::new)?)
    }

    pub(crate) fn encode(&self, name: Option<&str>, json: &[u8], out: &mut Vec<u8>) -> Result<()> {
        let message = self.message_named(name)?;
        let value = DynamicMessage::deserialize(message.clone(), read_document(json)?.0);
        let payload = value.map_err(Error::new)?.encode_to_vec();
        walker::walk(&message, &payload, false)?;
        // The path alternates between the number of a descriptor's field and an index in it.
        let indexes = message.path().iter().skip(1).step_by(2);
        write_indexes(&indexes.map(|index| *index as usize).collect::<Vec<_>>(), out);
        out.extend(payload);
        Ok(())
    }

    fn message_of<'a>(&self, record: &Framed<'a>) -> Result<(MessageDescriptor, &'a [u8])> {
        let (indexes, payload) = record.indexes()?;
        Ok((self.message_at(&indexes)?, payload))
    }

    pub(crate) fn message(&self, choice: MessageChoice<'_>) -> Result<MessageDescriptor> {
        match choice {
            MessageChoice::Indexes(indexes) => self.message_at(indexes),
            MessageChoice::Named(name) => self.message_named(name),
        }
    }

    fn message_at(&self, indexes: &[usize]) -> Result<MessageDescriptor> {
        let nested = |outer: MessageDescriptor, index: &usize| {
            // Serializers that work from the text of a schema do not count the entries of maps.
            let found = outer.child_messages().nth(*index).filter(|of| !of.is_map_entry());
            found.or_else(|| outer.child_messages().filter(|of| !of.is_map_entry()).nth(*index))
        };
        let outermost = indexes.first().and_then(|first| self.file.messages().nth(*first));
        match outermost.and_then(|outermost| indexes[1..].iter().try_fold(outermost, nested)) {
            Some(message) => Ok(message),
            None => refuse!("the schema has no message with the indexes {indexes:?}"),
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

fn to_json(message: &DynamicMessage) -> Result<String> {
    let options = SerializeOptions::new().use_proto_field_name(true).skip_default_fields(false);
    let mut serializer = serde_json::Serializer::new(Bounded(Vec::new()));
    message
        .serialize_with_options(&mut serializer, &options)
        .map_err(|error| if error.is_io() { json_too_large() } else { Error::new(error) })?;
    String::from_utf8(serializer.into_inner().0).map_err(Error::new)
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
