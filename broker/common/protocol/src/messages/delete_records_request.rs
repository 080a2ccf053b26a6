//! Kafka's DeleteRecordsRequest.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]

use bytes::Bytes;

use crate::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteRecordsRequest {
    pub topics: Vec<DeleteRecordsTopic>,
    pub timeout_ms: i32,
}

impl DeleteRecordsRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        s.topics = r.array(f, "topics", |r| Ok(DeleteRecordsTopic::read(r, v)?))?;
        s.timeout_ms = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 2;
        let s = self;
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i32(s.timeout_ms);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteRecordsRequest {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topics = (0..g.count()).map(|_| DeleteRecordsTopic::sample(g, v)).collect();
        s.timeout_ms = g.i32();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteRecordsTopic {
    pub name: StrBytes,
    pub partitions: Vec<DeleteRecordsPartition>,
}

impl DeleteRecordsTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.partitions = r.array(f, "partitions", |r| Ok(DeleteRecordsPartition::read(r, v)?))?;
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
impl DeleteRecordsTopic {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.partitions = (0..g.count()).map(|_| DeleteRecordsPartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct DeleteRecordsPartition {
    pub partition_index: i32,
    pub offset: i64,
    pub lost_from: i64,
    pub lost_to: i64,
    pub check_from: i64,
    pub is_forced: bool,
    pub keeps_unproven: bool,
    pub discards_unproven: bool,
}

impl Default for DeleteRecordsPartition {
    fn default() -> Self {
        Self {
            partition_index: Default::default(),
            offset: Default::default(),
            lost_from: -1,
            lost_to: -1,
            check_from: -1,
            is_forced: Default::default(),
            keeps_unproven: Default::default(),
            discards_unproven: Default::default(),
        }
    }
}

impl DeleteRecordsPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 2;
        let mut s = Self::default();
        s.partition_index = r.i32()?;
        s.offset = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    10001 if v >= 2 => s.lost_from = r.i64()?,
                    10002 if v >= 2 => s.lost_to = r.i64()?,
                    10003 if v >= 2 => s.check_from = r.i64()?,
                    10004 if v >= 2 => s.is_forced = r.bool()?,
                    10005 if v >= 2 => s.keeps_unproven = r.bool()?,
                    10006 if v >= 2 => s.discards_unproven = r.bool()?,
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
        w.i64(s.offset);
        if f {
            w.unsigned_varint(u32::from(v >= 2 && s.lost_from != -1) + u32::from(v >= 2 && s.lost_to != -1) + u32::from(v >= 2 && s.check_from != -1) + u32::from(v >= 2 && s.is_forced) + u32::from(v >= 2 && s.keeps_unproven) + u32::from(v >= 2 && s.discards_unproven));
            if v >= 2 && s.lost_from != -1 { w.tagged_field(10001, |w| { w.i64(s.lost_from); Ok(()) })?; }
            if v >= 2 && s.lost_to != -1 { w.tagged_field(10002, |w| { w.i64(s.lost_to); Ok(()) })?; }
            if v >= 2 && s.check_from != -1 { w.tagged_field(10003, |w| { w.i64(s.check_from); Ok(()) })?; }
            if v >= 2 && s.is_forced { w.tagged_field(10004, |w| { w.bool(s.is_forced); Ok(()) })?; }
            if v >= 2 && s.keeps_unproven { w.tagged_field(10005, |w| { w.bool(s.keeps_unproven); Ok(()) })?; }
            if v >= 2 && s.discards_unproven { w.tagged_field(10006, |w| { w.bool(s.discards_unproven); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteRecordsPartition {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partition_index = g.i32();
        s.offset = g.i64();
        if v >= 2 { s.lost_from = g.i64(); }
        if v >= 2 { s.lost_to = g.i64(); }
        if v >= 2 { s.check_from = g.i64(); }
        if v >= 2 { s.is_forced = g.bool(); }
        if v >= 2 { s.keeps_unproven = g.bool(); }
        if v >= 2 { s.discards_unproven = g.bool(); }
        let _ = (g, v);
        s
    }
}

impl Message for DeleteRecordsRequest {
    const NAME: &'static str = "DeleteRecordsRequest";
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
}

impl Request for DeleteRecordsRequest {
    const API_KEY: crate::api_key::ApiKey = crate::api_key::ApiKey::DeleteRecords;
    type Response = super::delete_records_response::DeleteRecordsResponse;
}
