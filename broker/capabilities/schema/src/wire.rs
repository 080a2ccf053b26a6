//! How a record names its schema.
//!
//! | where | bytes |
//! |---|---|
//! | before the payload, or in a header | 0, then the id as a big-endian i32 |
//! | in a header, or before the payload | 1, then the 16 bytes of the GUID |
//!
//! For Protobuf, the indexes of the message in its file follow: their number and each of them as
//! zigzag varints. A single 0 stands for the first message.

use crate::Result;
use crate::error::refuse;

/// The part of a record that has a schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    Key,
    Value,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SchemaId {
    Number(i32),
    Guid([u8; 16]),
}

/// A key or value that names its schema.
#[derive(Debug, Clone, Copy)]
pub struct Framed<'a> {
    pub id: SchemaId,
    /// The rest of the header, if the id is in one.
    header: Option<&'a [u8]>,
    /// The key or value, without an id.
    pub(crate) body: &'a [u8],
}

impl Part {
    pub const BOTH: [Self; 2] = [Self::Key, Self::Value];

    pub fn name(self) -> &'static str {
        match self {
            Self::Key => "key",
            Self::Value => "value",
        }
    }

    /// The name of the record header that has the id.
    pub fn header(self) -> &'static [u8] {
        match self {
            Self::Key => b"__key_schema_id",
            Self::Value => b"__value_schema_id",
        }
    }

    /// The subject of this part of a topic, by the topic name strategy.
    pub fn subject(self, topic: &str) -> String {
        format!("{topic}-{}", self.name())
    }
}

impl<'a> Framed<'a> {
    /// Finds the id of `bytes`, which are one part of a record with these headers. As in the
    /// deserializers, the last such header takes precedence over the payload.
    #[inline]
    pub fn read(
        part: Part,
        bytes: &'a [u8],
        headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Option<Self> {
        let header = headers.filter(|(name, _)| *name == part.header()).last();
        match header.and_then(|(_, value)| value) {
            Some(header) => {
                split_id(header).map(|(id, rest)| Self { id, header: Some(rest), body: bytes })
            }
            None => split_id(bytes).map(|(id, body)| Self { id, header: None, body }),
        }
    }

    /// The indexes of a Protobuf message, and its payload.
    pub(crate) fn indexes(&self) -> Result<(Vec<usize>, &'a [u8])> {
        let mut rest = self.header.unwrap_or(self.body);
        let mut next = || match read_zigzag(&mut rest).map(usize::try_from) {
            Ok(Ok(number)) => Ok(number),
            _ => refuse!("the Protobuf message indexes after the schema id are invalid"),
        };
        let indexes = match next()? {
            0 => vec![0],
            count @ ..=32 => (0..count).map(|_| next()).collect::<Result<_>>()?,
            count => refuse!("{count} Protobuf message indexes follow the schema id"),
        };
        Ok((indexes, if self.header.is_some() { self.body } else { rest }))
    }
}

#[inline]
fn split_id(bytes: &[u8]) -> Option<(SchemaId, &[u8])> {
    match bytes.split_first()? {
        (0, rest) => {
            let (id, rest) = rest.split_first_chunk()?;
            Some((SchemaId::Number(i32::from_be_bytes(*id)), rest))
        }
        (1, rest) => rest.split_first_chunk().map(|(guid, rest)| (SchemaId::Guid(*guid), rest)),
        _ => None,
    }
}

pub(crate) fn write_id(id: i32, out: &mut Vec<u8>) {
    out.push(0);
    out.extend(id.to_be_bytes());
}

pub(crate) fn write_indexes(indexes: &[usize], out: &mut Vec<u8>) {
    if indexes == [0] {
        return out.push(0);
    }
    for number in std::iter::once(&indexes.len()).chain(indexes) {
        write_zigzag(*number as i64, out);
    }
}

#[inline]
pub(crate) fn read_varint(bytes: &mut &[u8]) -> Result<u64> {
    match prost::encoding::decode_varint(bytes) {
        Ok(number) => Ok(number),
        Err(_) => refuse!("a number is truncated or too long"),
    }
}

#[inline]
pub(crate) fn read_zigzag(bytes: &mut &[u8]) -> Result<i64> {
    read_varint(bytes).map(|number| (number >> 1).cast_signed() ^ -(number & 1).cast_signed())
}

pub(crate) fn write_zigzag(number: i64, out: &mut Vec<u8>) {
    prost::encoding::encode_varint(((number << 1) ^ (number >> 63)).cast_unsigned(), out);
}

/// Takes `length` bytes from the front.
#[inline]
pub(crate) fn take<'a>(bytes: &mut &'a [u8], length: impl TryInto<usize>) -> Result<&'a [u8]> {
    match length.try_into().ok().and_then(|length| bytes.split_off(..length)) {
        Some(taken) => Ok(taken),
        None => refuse!("the record ends too early"),
    }
}

pub(crate) fn utf8(bytes: &[u8]) -> Result<&str> {
    str::from_utf8(bytes).or_else(|_| refuse!("a string is not valid UTF-8"))
}
