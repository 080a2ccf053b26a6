//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SectionPointer {
    pub number: i64,
    pub carrier: Uuid,
    pub position: i32,
    pub length: i32,
    pub key: Bytes,
}

impl SectionPointer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.number = r.i64()?;
        s.carrier = r.uuid()?;
        s.position = r.i32()?;
        s.length = r.i32()?;
        s.key = r.bytes(f, "key")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.number);
        w.uuid(s.carrier);
        w.i32(s.position);
        w.i32(s.length);
        w.bytes(f, &s.key)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SectionPointer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.number = g.i64();
        s.carrier = g.uuid();
        s.position = g.i32();
        s.length = g.i32();
        s.key = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for SectionPointer {
    const NAME: &'static str = "SectionPointer";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;
    const FLEXIBLE_FROM: Option<i16> = Some(0);

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, CodecError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(CodecError::UnsupportedVersion { message: Self::NAME, version });
        }
        Self::read(reader, version)
    }

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), CodecError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(CodecError::UnsupportedVersion { message: Self::NAME, version });
        }
        self.write(writer, version)
    }
}

impl SectionPointer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 190;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct InlineSection {
    pub number: i64,
    pub frames: Records,
}

impl InlineSection {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.number = r.i64()?;
        s.frames = r.records(f, "frames")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.number);
        w.records(f, &s.frames)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl InlineSection {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.number = g.i64();
        s.frames = g.records();
        let _ = (g, v);
        s
    }
}

impl Message for InlineSection {
    const NAME: &'static str = "InlineSection";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;
    const FLEXIBLE_FROM: Option<i16> = Some(0);

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, CodecError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(CodecError::UnsupportedVersion { message: Self::NAME, version });
        }
        Self::read(reader, version)
    }

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), CodecError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(CodecError::UnsupportedVersion { message: Self::NAME, version });
        }
        self.write(writer, version)
    }
}

impl InlineSection {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 191;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SectionReceipt {
    pub number: i64,
    pub failure: StrBytes,
}

impl SectionReceipt {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.number = r.i64()?;
        s.failure = r.string(f, "failure")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.number);
        w.string(f, &s.failure)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SectionReceipt {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.number = g.i64();
        s.failure = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for SectionReceipt {
    const NAME: &'static str = "SectionReceipt";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=0;
    const FLEXIBLE_FROM: Option<i16> = Some(0);

    fn decode(reader: &mut Reader, version: i16) -> Result<Self, CodecError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(CodecError::UnsupportedVersion { message: Self::NAME, version });
        }
        Self::read(reader, version)
    }

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), CodecError> {
        if !Self::VERSIONS.contains(&version) {
            return Err(CodecError::UnsupportedVersion { message: Self::NAME, version });
        }
        self.write(writer, version)
    }
}

impl SectionReceipt {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 192;
}
