//! Records that carry their version: one byte, then the record in that version.

use bytes::Bytes;

use super::{CodecError, Message, Reader, Writer};

/// Appends a record in its newest version.
///
/// # Panics
/// If the record does not match its schema.
pub fn write_versioned<M: Message>(writer: &mut Writer, record: &M) {
    let version = *M::VERSIONS.end();
    writer.i8(i8::try_from(version).expect("versions are small"));
    record.encode(writer, version).expect("own records fit their schema");
}

/// A record in its newest version.
///
/// # Panics
/// As [`write_versioned`].
#[must_use]
pub fn encode_versioned<M: Message>(record: &M) -> Bytes {
    let mut writer = Writer::new();
    write_versioned(&mut writer, record);
    writer.into_bytes()
}

/// Reads a record of any version that this build knows.
///
/// # Errors
/// For another version, or bytes that do not match it.
pub fn decode_versioned<M: Message>(bytes: Bytes) -> Result<M, CodecError> {
    let mut reader = Reader::new(bytes);
    let version = i16::from(reader.i8()?);
    if !M::VERSIONS.contains(&version) {
        return Err(CodecError::UnsupportedVersion { message: M::NAME, version });
    }
    let record = M::decode(&mut reader, version)?;
    reader.finish()?;
    Ok(record)
}
