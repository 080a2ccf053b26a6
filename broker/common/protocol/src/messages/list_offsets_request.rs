//! Kafka's ListOffsetsRequest.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]

use bytes::Bytes;

use crate::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ListOffsetsRequest {
    pub replica_id: i32,
    pub isolation_level: i8,
    pub topics: Vec<ListOffsetsTopic>,
    pub timeout_ms: i32,
}

impl ListOffsetsRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 6;
        let mut s = Self::default();
        s.replica_id = r.i32()?;
        if v >= 2 { s.isolation_level = r.i8()?; }
        s.topics = r.array(f, "topics", |r| Ok(ListOffsetsTopic::read(r, v)?))?;
        if v >= 10 { s.timeout_ms = r.i32()?; }
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 6;
        let s = self;
        w.i32(s.replica_id);
        if v >= 2 { w.i8(s.isolation_level); }
        if !(v >= 2) && s.isolation_level != 0 { return Err(CodecError::NotInVersion { message: "ListOffsetsRequest", field: "isolation_level", version: v }); }
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        if v >= 10 { w.i32(s.timeout_ms); }
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ListOffsetsRequest {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.replica_id = g.i32();
        if v >= 2 { s.isolation_level = g.i8(); }
        s.topics = (0..g.count()).map(|_| ListOffsetsTopic::sample(g, v)).collect();
        if v >= 10 { s.timeout_ms = g.i32(); }
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ListOffsetsTopic {
    pub name: StrBytes,
    pub partitions: Vec<ListOffsetsPartition>,
}

impl ListOffsetsTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 6;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.partitions = r.array(f, "partitions", |r| Ok(ListOffsetsPartition::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 6;
        let s = self;
        w.string(f, &s.name)?;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ListOffsetsTopic {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.partitions = (0..g.count()).map(|_| ListOffsetsPartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct ListOffsetsPartition {
    pub partition_index: i32,
    pub current_leader_epoch: i32,
    pub timestamp: i64,
    pub from_offset: i64,
    pub before_timestamp: i64,
}

impl Default for ListOffsetsPartition {
    fn default() -> Self {
        Self {
            partition_index: Default::default(),
            current_leader_epoch: -1,
            timestamp: Default::default(),
            from_offset: -1,
            before_timestamp: -1,
        }
    }
}

impl ListOffsetsPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 6;
        let mut s = Self::default();
        s.partition_index = r.i32()?;
        if v >= 4 { s.current_leader_epoch = r.i32()?; }
        s.timestamp = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    10001 if v >= 6 => s.from_offset = r.i64()?,
                    10002 if v >= 6 => s.before_timestamp = r.i64()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 6;
        let s = self;
        w.i32(s.partition_index);
        if v >= 4 { w.i32(s.current_leader_epoch); }
        w.i64(s.timestamp);
        if f {
            w.unsigned_varint(u32::from(v >= 6 && s.from_offset != -1) + u32::from(v >= 6 && s.before_timestamp != -1));
            if v >= 6 && s.from_offset != -1 { w.tagged_field(10001, |w| { w.i64(s.from_offset); Ok(()) })?; }
            if v >= 6 && s.before_timestamp != -1 { w.tagged_field(10002, |w| { w.i64(s.before_timestamp); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ListOffsetsPartition {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partition_index = g.i32();
        if v >= 4 { s.current_leader_epoch = g.i32(); }
        s.timestamp = g.i64();
        if v >= 6 { s.from_offset = g.i64(); }
        if v >= 6 { s.before_timestamp = g.i64(); }
        let _ = (g, v);
        s
    }
}

impl Message for ListOffsetsRequest {
    const NAME: &'static str = "ListOffsetsRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 1..=11;
    const FLEXIBLE_FROM: Option<i16> = Some(6);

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

impl Request for ListOffsetsRequest {
    const API_KEY: crate::api_key::ApiKey = crate::api_key::ApiKey::ListOffsets;
    type Response = super::list_offsets_response::ListOffsetsResponse;
}
