//! Checks Protobuf's binary encoding without building the message, and estimates the memory that
//! building it would take.

use prost::encoding::WireType;
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use crate::Result;
use crate::error::refuse;
use crate::limits::deeper;
use crate::wire::{read_varint, take, utf8};

/// Upper bounds for the memory of a decoded message and of a value in it, in bytes.
const MESSAGE_MEMORY: usize = 1_200;
const VALUE_MEMORY: usize = 200;

const ANY: &str = "google.protobuf.Any";

struct Walker {
    memory: usize,
    /// Whether the message will be printed, which decodes the content of each `Any`.
    follows_any: bool,
}

/// Returns the estimate in bytes.
pub(super) fn walk(
    message: &MessageDescriptor,
    mut bytes: &[u8],
    is_printed: bool,
) -> Result<usize> {
    let follows_any = is_printed && message.parent_pool().get_message_by_name(ANY).is_some();
    let mut walker = Walker { memory: bytes.len(), follows_any };
    walker.message(Some(message), &mut bytes, None, 0)?;
    Ok(walker.memory)
}

impl Walker {
    /// Reads to the end of `bytes`, or to the end of the `group` with this field number. A group of
    /// an unknown field has no descriptor.
    fn message(
        &mut self,
        message: Option<&MessageDescriptor>,
        bytes: &mut &[u8],
        group: Option<u32>,
        depth: usize,
    ) -> Result<()> {
        let depth = deeper(depth)?;
        self.memory += MESSAGE_MEMORY;
        // The required fields, and with `follows_any` those that have a single message.
        let mut seen = Vec::new();
        let (mut type_url, mut content) = (&[][..], &[][..]);
        while !bytes.is_empty() || group.is_some() {
            let Ok((number, wire_type)) = prost::encoding::decode_key(bytes) else {
                refuse!("the tag of a field is invalid or missing");
            };
            if wire_type == WireType::EndGroup && group == Some(number) {
                break;
            }
            self.memory += VALUE_MEMORY;
            let Some(field) = message.and_then(|message| message.get_field(number)) else {
                self.skip(number, wire_type, bytes, depth)?;
                continue;
            };
            let in_field =
                |e: crate::Error| e.in_field(field.parent_message().full_name(), field.name());
            let value = self.field(&field, wire_type, bytes, depth).map_err(in_field)?;
            match number {
                1 => type_url = value,
                2 => content = value,
                _ => {}
            }
            self.note(&field, &mut seen).map_err(in_field)?;
        }
        let Some(message) = message else { return Ok(()) };
        if let Some(missing) =
            message.fields().find(|of| of.is_required() && !seen.contains(&of.number()))
        {
            refuse!("the required field `{}` is missing", missing.full_name());
        }
        if self.follows_any && message.full_name() == ANY {
            let name = utf8(type_url)?.rsplit('/').next().unwrap_or_default();
            let inner = message.parent_pool().get_message_by_name(name);
            self.memory += content.len();
            self.message(inner.as_ref(), &mut content, None, depth)?;
        }
        Ok(())
    }

    fn note(&self, field: &FieldDescriptor, seen: &mut Vec<u32>) -> Result<()> {
        // The parts of such a field are merged, so an `Any` could get a type that was not checked.
        let is_merged = self.follows_any
            && !field.is_list()
            && !field.is_map()
            && matches!(field.kind(), Kind::Message(_));
        if is_merged || field.is_required() {
            match seen.contains(&field.number()) {
                true if is_merged => refuse!("a message in several parts cannot be shown"),
                true => {}
                false => seen.push(field.number()),
            }
        }
        Ok(())
    }

    /// Returns the value of a string or of bytes.
    fn field<'a>(
        &mut self,
        field: &FieldDescriptor,
        wire_type: WireType,
        bytes: &mut &'a [u8],
        depth: usize,
    ) -> Result<&'a [u8]> {
        let kind = field.kind();
        let expected = if field.is_group() { WireType::StartGroup } else { kind.wire_type() };
        match (&kind, wire_type) {
            (Kind::Message(_), _) if wire_type != expected => {}
            (Kind::Message(group), WireType::StartGroup) => {
                return self
                    .message(Some(group), bytes, Some(field.number()), depth)
                    .map(|()| &[][..]);
            }
            (Kind::Message(inner), _) => {
                return self
                    .message(Some(inner), &mut sized(bytes)?, None, depth)
                    .map(|()| &[][..]);
            }
            (Kind::String, WireType::LengthDelimited) => {
                return utf8(sized(bytes)?).map(str::as_bytes);
            }
            (Kind::Bytes, WireType::LengthDelimited) => return sized(bytes),
            (_, WireType::LengthDelimited) if field.is_list() => {
                let mut packed = sized(bytes)?;
                while !packed.is_empty() {
                    self.memory += VALUE_MEMORY;
                    self.skip(field.number(), expected, &mut packed, depth)?;
                }
                return Ok(&[]);
            }
            _ if wire_type == expected => {
                return self.skip(field.number(), wire_type, bytes, depth).map(|()| &[][..]);
            }
            _ => {}
        }
        refuse!("the wire type is {wire_type:?} instead of {expected:?}")
    }

    fn skip(
        &mut self,
        number: u32,
        wire_type: WireType,
        bytes: &mut &[u8],
        depth: usize,
    ) -> Result<()> {
        match wire_type {
            WireType::Varint => read_varint(bytes).map(drop),
            WireType::SixtyFourBit => take(bytes, 8).map(drop),
            WireType::ThirtyTwoBit => take(bytes, 4).map(drop),
            WireType::LengthDelimited => sized(bytes).map(drop),
            WireType::StartGroup => self.message(None, bytes, Some(number), depth),
            WireType::EndGroup => refuse!("a group ends that has not begun"),
        }
    }
}

fn sized<'a>(bytes: &mut &'a [u8]) -> Result<&'a [u8]> {
    let length = read_varint(bytes)?;
    take(bytes, length)
}
