//! Kafka's DeleteRecordsResponse.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]

use bytes::Bytes;

use crate::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteRecordsResponse {
    pub throttle_time_ms: i32,
    pub topics: Vec<DeleteRecordsTopicResult>,
}

impl DeleteRecordsResponse {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        s.throttle_time_ms = r.i32()?;
        s.topics = r.array(f, "topics", |r| Ok(DeleteRecordsTopicResult::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 2;
        let s = self;
        w.i32(s.throttle_time_ms);
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteRecordsResponse {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.throttle_time_ms = g.i32();
        s.topics = (0..g.count()).map(|_| DeleteRecordsTopicResult::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteRecordsTopicResult {
    pub name: StrBytes,
    pub partitions: Vec<DeleteRecordsPartitionResult>,
}

impl DeleteRecordsTopicResult {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.partitions = r.array(f, "partitions", |r| Ok(DeleteRecordsPartitionResult::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 2;
        let s = self;
        w.string(f, &s.name)?;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteRecordsTopicResult {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.partitions = (0..g.count()).map(|_| DeleteRecordsPartitionResult::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct DeleteRecordsPartitionResult {
    pub partition_index: i32,
    pub low_watermark: i64,
    pub error_code: i16,
    pub checked_to: i64,
    pub repaired_offsets: i64,
    pub unreadable: Vec<UnreadableRange>,
    pub error_message: StrBytes,
    pub unproven: Vec<UnprovenRange>,
}

impl Default for DeleteRecordsPartitionResult {
    fn default() -> Self {
        Self {
            partition_index: Default::default(),
            low_watermark: Default::default(),
            error_code: Default::default(),
            checked_to: -1,
            repaired_offsets: Default::default(),
            unreadable: Default::default(),
            error_message: Default::default(),
            unproven: Default::default(),
        }
    }
}

impl DeleteRecordsPartitionResult {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        s.partition_index = r.i32()?;
        s.low_watermark = r.i64()?;
        s.error_code = r.i16()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    10001 if v >= 2 => s.checked_to = r.i64()?,
                    10002 if v >= 2 => s.repaired_offsets = r.i64()?,
                    10003 if v >= 2 => s.unreadable = r.array(f, "unreadable", |r| Ok(UnreadableRange::read(r, v)?))?,
                    10004 if v >= 2 => s.error_message = r.string(f, "error_message")?,
                    10005 if v >= 2 => s.unproven = r.array(f, "unproven", |r| Ok(UnprovenRange::read(r, v)?))?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 2;
        let s = self;
        w.i32(s.partition_index);
        w.i64(s.low_watermark);
        w.i16(s.error_code);
        if f {
            w.unsigned_varint(u32::from(v >= 2 && s.checked_to != -1) + u32::from(v >= 2 && s.repaired_offsets != 0) + u32::from(v >= 2 && !s.unreadable.is_empty()) + u32::from(v >= 2 && !s.error_message.is_empty()) + u32::from(v >= 2 && !s.unproven.is_empty()));
            if v >= 2 && s.checked_to != -1 { w.tagged_field(10001, |w| { w.i64(s.checked_to); Ok(()) })?; }
            if v >= 2 && s.repaired_offsets != 0 { w.tagged_field(10002, |w| { w.i64(s.repaired_offsets); Ok(()) })?; }
            if v >= 2 && !s.unreadable.is_empty() { w.tagged_field(10003, |w| { w.array(f, &s.unreadable, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if v >= 2 && !s.error_message.is_empty() { w.tagged_field(10004, |w| { w.string(f, &s.error_message)?; Ok(()) })?; }
            if v >= 2 && !s.unproven.is_empty() { w.tagged_field(10005, |w| { w.array(f, &s.unproven, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteRecordsPartitionResult {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partition_index = g.i32();
        s.low_watermark = g.i64();
        s.error_code = g.i16();
        if v >= 2 { s.checked_to = g.i64(); }
        if v >= 2 { s.repaired_offsets = g.i64(); }
        if v >= 2 { s.unreadable = (0..g.count()).map(|_| UnreadableRange::sample(g, v)).collect(); }
        if v >= 2 { s.error_message = g.string(); }
        if v >= 2 { s.unproven = (0..g.count()).map(|_| UnprovenRange::sample(g, v)).collect(); }
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct UnreadableRange {
    pub start_offset: i64,
    pub end_offset: i64,
    pub obstacle: StrBytes,
    pub has_copy: bool,
}

impl UnreadableRange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        if v >= 2 { s.start_offset = r.i64()?; }
        if v >= 2 { s.end_offset = r.i64()?; }
        if v >= 2 { s.obstacle = r.string(f, "obstacle")?; }
        if v >= 2 { s.has_copy = r.bool()?; }
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 2;
        let s = self;
        if v >= 2 { w.i64(s.start_offset); }
        if !(v >= 2) && s.start_offset != 0 { return Err(CodecError::NotInVersion { message: "UnreadableRange", field: "start_offset", version: v }); }
        if v >= 2 { w.i64(s.end_offset); }
        if !(v >= 2) && s.end_offset != 0 { return Err(CodecError::NotInVersion { message: "UnreadableRange", field: "end_offset", version: v }); }
        if v >= 2 { w.string(f, &s.obstacle)?; }
        if !(v >= 2) && !s.obstacle.is_empty() { return Err(CodecError::NotInVersion { message: "UnreadableRange", field: "obstacle", version: v }); }
        if v >= 2 { w.bool(s.has_copy); }
        if !(v >= 2) && s.has_copy { return Err(CodecError::NotInVersion { message: "UnreadableRange", field: "has_copy", version: v }); }
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl UnreadableRange {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        if v >= 2 { s.start_offset = g.i64(); }
        if v >= 2 { s.end_offset = g.i64(); }
        if v >= 2 { s.obstacle = g.string(); }
        if v >= 2 { s.has_copy = g.bool(); }
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct UnprovenRange {
    pub start_offset: i64,
    pub end_offset: i64,
}

impl UnprovenRange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        if v >= 2 { s.start_offset = r.i64()?; }
        if v >= 2 { s.end_offset = r.i64()?; }
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 2;
        let s = self;
        if v >= 2 { w.i64(s.start_offset); }
        if !(v >= 2) && s.start_offset != 0 { return Err(CodecError::NotInVersion { message: "UnprovenRange", field: "start_offset", version: v }); }
        if v >= 2 { w.i64(s.end_offset); }
        if !(v >= 2) && s.end_offset != 0 { return Err(CodecError::NotInVersion { message: "UnprovenRange", field: "end_offset", version: v }); }
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl UnprovenRange {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        if v >= 2 { s.start_offset = g.i64(); }
        if v >= 2 { s.end_offset = g.i64(); }
        let _ = (g, v);
        s
    }
}

impl Message for DeleteRecordsResponse {
    const NAME: &'static str = "DeleteRecordsResponse";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=2;
    const FLEXIBLE_FROM: Option<i16> = Some(2);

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

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
