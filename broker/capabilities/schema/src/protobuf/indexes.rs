//! Which message the indexes of a record mean.
//!
//! A map field has a hidden nested message for its entries. Serializers that count in a descriptor
//! include it. Java's counts the `message` blocks in the text of the schema, and so includes it only
//! if the text spells it out.

use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor};

use super::{Protobuf, walker};
use crate::Result;
use crate::error::refuse;
use crate::limits::check_memory;

/// Ends the stored text of a schema with [`Counting::Either`]. The same text without it was
/// registered at level 4, and keeps the indexes that it had there.
pub(super) const NOTICE: &str =
    "\n// Serializers disagree on the indexes of nested messages that follow a map.\n";

/// How the records of a schema count nested messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Counting {
    WithEntries,
    /// With or without the entries of maps, depending on the serializer.
    Either,
}

/// Whether the two ways of counting differ for any message.
pub(super) fn is_disputed(file: &FileDescriptor) -> bool {
    fn within(message: &MessageDescriptor) -> bool {
        let mut after_entry = message.child_messages().skip_while(|of| !of.is_map_entry());
        after_entry.any(|of| !of.is_map_entry()) || message.child_messages().any(|of| within(&of))
    }
    file.messages().any(|message| within(&message))
}

/// The indexes of a message in the descriptor.
pub(super) fn with_entries(message: &MessageDescriptor) -> Vec<usize> {
    // The path alternates between the number of a descriptor's field and an index in it.
    message.path().iter().skip(1).step_by(2).map(|index| *index as usize).collect()
}

impl Protobuf {
    /// The indexes that a new record gets: those that Java's deserializer expects.
    pub(super) fn indexes_of(&self, message: &MessageDescriptor) -> Vec<usize> {
        match message.parent_message().filter(|_| self.counting == Counting::Either) {
            None => with_entries(message),
            Some(outer) => {
                let before = outer.child_messages().take_while(|of| of != message);
                [self.indexes_of(&outer), vec![before.filter(|of| !of.is_map_entry()).count()]]
                    .concat()
            }
        }
    }

    /// The message that is counted with the entries of maps, or else without them.
    pub(super) fn message_at(&self, indexes: &[usize]) -> Result<MessageDescriptor> {
        let found = self.descend(indexes, |outer, index| {
            counted_with_entries(outer, index).or_else(|| counted_without_entries(outer, index))
        });
        found.map_or_else(|| refuse!("the schema has no message with the indexes {indexes:?}"), Ok)
    }

    /// The messages that a record can have: one, or two if its payload does not tell them apart.
    pub(super) fn candidates(
        &self,
        indexes: &[usize],
        payload: &[u8],
    ) -> Result<(MessageDescriptor, Option<MessageDescriptor>)> {
        let of_descriptor = self.message_at(indexes)?;
        let of_text = (self.counting == Counting::Either && indexes.len() > 1)
            .then(|| self.descend(indexes, counted_without_entries))
            .flatten();
        let Some(of_text) = of_text.filter(|of_text| *of_text != of_descriptor) else {
            return Ok((of_descriptor, None));
        };
        Ok(match (fits(&of_text, payload), fits(&of_descriptor, payload)) {
            (true, false) => (of_text, None),
            (false, true) => (of_descriptor, None),
            _ => (of_text, Some(of_descriptor)),
        })
    }

    /// The message of a record, unless that is in doubt.
    pub(super) fn message_of(
        &self,
        indexes: &[usize],
        payload: &[u8],
    ) -> Result<MessageDescriptor> {
        match self.candidates(indexes, payload)? {
            (only, None) => Ok(only),
            (one, Some(other)) => refuse!(
                "the record is a `{}` or a `{}`, depending on its serializer; register a version \
                 that declares its nested messages before its maps",
                one.full_name(),
                other.full_name()
            ),
        }
    }

    fn descend(
        &self,
        indexes: &[usize],
        nested: impl Fn(&MessageDescriptor, usize) -> Option<MessageDescriptor>,
    ) -> Option<MessageDescriptor> {
        let (first, rest) = indexes.split_first()?;
        rest.iter().try_fold(self.file.messages().nth(*first)?, |outer, at| nested(&outer, *at))
    }
}

fn counted_with_entries(outer: &MessageDescriptor, index: usize) -> Option<MessageDescriptor> {
    outer.child_messages().nth(index).filter(|of| !of.is_map_entry())
}

fn counted_without_entries(outer: &MessageDescriptor, index: usize) -> Option<MessageDescriptor> {
    outer.child_messages().filter(|of| !of.is_map_entry()).nth(index)
}

/// Whether the payload decodes, and has only fields that the message declares.
fn fits(message: &MessageDescriptor, payload: &[u8]) -> bool {
    walker::walk(message, payload, true).and_then(check_memory).is_ok()
        && DynamicMessage::decode(message.clone(), payload)
            .is_ok_and(|decoded| decoded.unknown_fields().next().is_none())
}

#[cfg(test)]
mod tests {
    use super::NOTICE;
    use crate::{Format, Framed, Part, Result, Schema};

    const NESTED: &str =
        "message Paid { string paid = 1; } message Refunded { string refunded = 1; }
        message Lost { int32 lost = 1; }";

    /// As the registry returns it.
    fn stored(event: &str) -> Schema {
        let text = format!("syntax = \"proto3\"; message Event {{ {event} }}");
        parse(parse(&text).canonical())
    }

    fn parse(text: &str) -> Schema {
        Schema::parse(Format::Protobuf, text, &[]).unwrap()
    }

    /// The text "x" in field 1 of the nested message `index`.
    fn decode(schema: &Schema, index: u8) -> Result<String> {
        let record = [0, 0, 0, 0, 1, 4, 0, 2 * index, 10, 1, b'x'];
        schema.decode(&Framed::read(Part::Value, &record, [].into_iter()).unwrap())
    }

    #[test]
    fn entries_that_are_spelled_out_stay_in_the_text() {
        let entry =
            "message TagsEntry { option map_entry = true; string key = 1; string value = 2; }";
        let schema = stored(&format!("repeated TagsEntry tags = 1; {entry} {NESTED}"));
        for schema in [&schema, &parse(&schema.serialized().unwrap())] {
            let blocks: Vec<_> = schema.canonical().split("message ").skip(2).collect();
            assert!(blocks[0].starts_with("TagsEntry") && blocks[1].starts_with("Paid"));
            assert_eq!(decode(schema, 1).unwrap(), r#"{"paid":"x"}"#);
        }
        let short = stored(&format!("map<string, string> tags = 1; {NESTED}"));
        assert_ne!(schema.identity(), short.identity());
        assert_eq!(parse(schema.normalized()).identity(), short.identity());
    }

    #[test]
    fn a_record_is_never_read_as_its_neighbour() {
        let schema = stored(&format!("map<string, string> tags = 1; {NESTED}"));
        assert_eq!(decode(&schema, 0).unwrap(), r#"{"paid":"x"}"#);
        assert!(decode(&schema, 1).unwrap_err().to_string().contains("before its maps"));
        assert_eq!(decode(&schema, 2).unwrap(), r#"{"refunded":"x"}"#);
        assert!(schema.encode(1, Some("Event.Refunded"), br#"{"refunded":"x"}"#).is_err());

        let clear = stored(&format!("{NESTED} map<string, string> tags = 1;"));
        assert_eq!(decode(&clear, 1).unwrap(), r#"{"refunded":"x"}"#);
    }

    #[test]
    fn a_text_of_level_4_keeps_its_indexes_and_its_identity() {
        let schema = stored(&format!("map<string, string> tags = 1; {NESTED}"));
        for text in [schema.canonical(), schema.normalized()] {
            let former = parse(text.strip_suffix(NOTICE).unwrap());
            assert_eq!(decode(&former, 1).unwrap(), r#"{"paid":"x"}"#);
            assert_eq!(former.identity(), schema.identity());
        }
    }
}
