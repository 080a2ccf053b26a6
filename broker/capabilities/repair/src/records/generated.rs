//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CopyRequest {
    pub topic_id: Uuid,
    pub partition: i32,
    pub start_offset: i64,
    pub end_offset: i64,
    pub clean_end: i64,
}

impl CopyRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.start_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.clean_end = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.start_offset);
        w.i64(s.end_offset);
        w.i64(s.clean_end);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CopyRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.start_offset = g.i64();
        s.end_offset = g.i64();
        s.clean_end = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for CopyRequest {
    const NAME: &'static str = "CopyRequest";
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

impl CopyRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 184;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CopyAnswer {
    pub records: Records,
    pub next_offset: i64,
    pub clean_end: i64,
    pub is_compacting: bool,
    pub failure: StrBytes,
}

impl CopyAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.records = r.records(f, "records")?;
        s.next_offset = r.i64()?;
        s.clean_end = r.i64()?;
        s.is_compacting = r.bool()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.failure = r.string(f, "failure")?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.records(f, &s.records)?;
        w.i64(s.next_offset);
        w.i64(s.clean_end);
        w.bool(s.is_compacting);
        if f {
            w.unsigned_varint(u32::from(!s.failure.is_empty()));
            if !s.failure.is_empty() { w.tagged_field(0, |w| { w.string(f, &s.failure)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CopyAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.records = g.records();
        s.next_offset = g.i64();
        s.clean_end = g.i64();
        s.is_compacting = g.bool();
        s.failure = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for CopyAnswer {
    const NAME: &'static str = "CopyAnswer";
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

impl CopyAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 185;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DamageReport {
    pub topic_id: Uuid,
    pub partition: i32,
    pub object_ids: Vec<Uuid>,
}

impl DamageReport {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.object_ids = r.array(f, "object_ids", |r| Ok(r.uuid()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.array(f, &s.object_ids, |w, x| { w.uuid(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DamageReport {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.object_ids = (0..g.count()).map(|_| g.uuid()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for DamageReport {
    const NAME: &'static str = "DamageReport";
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

impl DamageReport {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 186;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CheckRequest {
    pub topic_id: Uuid,
    pub partition: i32,
    pub start_offset: i64,
    pub end_offset: i64,
}

impl CheckRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.start_offset = r.i64()?;
        s.end_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.start_offset);
        w.i64(s.end_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CheckRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.start_offset = g.i64();
        s.end_offset = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for CheckRequest {
    const NAME: &'static str = "CheckRequest";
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

impl CheckRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 189;
}
