//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StoreRequest {
    pub metadata_index: i64,
    pub lost: Vec<LostTail>,
    pub checks_manifests: bool,
    pub awaits_operations: bool,
    pub deleted_topics: Vec<Uuid>,
    pub ended_topics: Vec<Uuid>,
}

impl StoreRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.metadata_index = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.lost = r.array(f, "lost", |r| Ok(LostTail::read(r, v)?))?,
                    1 => s.checks_manifests = r.bool()?,
                    2 => s.awaits_operations = r.bool()?,
                    3 => s.deleted_topics = r.array(f, "deleted_topics", |r| Ok(r.uuid()?))?,
                    4 => s.ended_topics = r.array(f, "ended_topics", |r| Ok(r.uuid()?))?,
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
        w.i64(s.metadata_index);
        if f {
            w.unsigned_varint(u32::from(!s.lost.is_empty()) + u32::from(s.checks_manifests) + u32::from(s.awaits_operations) + u32::from(!s.deleted_topics.is_empty()) + u32::from(!s.ended_topics.is_empty()));
            if !s.lost.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.lost, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.checks_manifests { w.tagged_field(1, |w| { w.bool(s.checks_manifests); Ok(()) })?; }
            if s.awaits_operations { w.tagged_field(2, |w| { w.bool(s.awaits_operations); Ok(()) })?; }
            if !s.deleted_topics.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.deleted_topics, |w, x| { w.uuid(*x); Ok(()) })?; Ok(()) })?; }
            if !s.ended_topics.is_empty() { w.tagged_field(4, |w| { w.array(f, &s.ended_topics, |w, x| { w.uuid(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StoreRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.metadata_index = g.i64();
        s.lost = (0..g.count()).map(|_| LostTail::sample(g, v)).collect();
        s.checks_manifests = g.bool();
        s.awaits_operations = g.bool();
        s.deleted_topics = (0..g.count()).map(|_| g.uuid()).collect();
        s.ended_topics = (0..g.count()).map(|_| g.uuid()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LostTail {
    pub topic_id: Uuid,
    pub partition: i32,
}

impl LostTail {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LostTail {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for StoreRequest {
    const NAME: &'static str = "StoreRequest";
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

impl StoreRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 160;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StoreAnswer {
    pub failure: StrBytes,
    pub ends: Vec<StoredEnd>,
}

impl StoreAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.failure = r.string(f, "failure")?;
        s.ends = r.array(f, "ends", |r| Ok(StoredEnd::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.failure)?;
        w.array(f, &s.ends, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StoreAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.failure = g.string();
        s.ends = (0..g.count()).map(|_| StoredEnd::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StoredEnd {
    pub topic_id: Uuid,
    pub partition: i32,
    pub end_offset: i64,
    pub is_tiered: bool,
    pub problem: StrBytes,
    pub leader_epoch: i32,
}

impl StoredEnd {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.end_offset = r.i64()?;
        s.is_tiered = r.bool()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.problem = r.string(f, "problem")?,
                    1 => s.leader_epoch = r.i32()?,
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
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.end_offset);
        w.bool(s.is_tiered);
        if f {
            w.unsigned_varint(u32::from(!s.problem.is_empty()) + u32::from(s.leader_epoch != 0));
            if !s.problem.is_empty() { w.tagged_field(0, |w| { w.string(f, &s.problem)?; Ok(()) })?; }
            if s.leader_epoch != 0 { w.tagged_field(1, |w| { w.i32(s.leader_epoch); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StoredEnd {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.end_offset = g.i64();
        s.is_tiered = g.bool();
        s.problem = g.string();
        s.leader_epoch = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for StoreAnswer {
    const NAME: &'static str = "StoreAnswer";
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

impl StoreAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 161;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CompareRequest {
    pub samples: Vec<Sample>,
}

impl CompareRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.samples = r.array(f, "samples", |r| Ok(Sample::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.samples, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CompareRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.samples = (0..g.count()).map(|_| Sample::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Sample {
    pub topic_id: Uuid,
    pub partition: i32,
    pub base_offset: i64,
    pub end_offset: i64,
    pub records: i32,
    pub checksum: u32,
}

impl Sample {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.base_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.records = r.i32()?;
        s.checksum = r.u32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.base_offset);
        w.i64(s.end_offset);
        w.i32(s.records);
        w.u32(s.checksum);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl Sample {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.base_offset = g.i64();
        s.end_offset = g.i64();
        s.records = g.i32();
        s.checksum = g.u32();
        let _ = (g, v);
        s
    }
}

impl Message for CompareRequest {
    const NAME: &'static str = "CompareRequest";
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

impl CompareRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 180;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CompareAnswer {
    pub results: Vec<i8>,
}

impl CompareAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.results = r.array(f, "results", |r| Ok(r.i8()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.results, |w, x| { w.i8(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CompareAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.results = (0..g.count()).map(|_| g.i8()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for CompareAnswer {
    const NAME: &'static str = "CompareAnswer";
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

impl CompareAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 181;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RecoveryRequest {
    pub metadata_index: i64,
    pub leads: bool,
    pub is_availability_first: bool,
    pub partitions: Vec<LeaderlessPartition>,
}

impl RecoveryRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.metadata_index = r.i64()?;
        s.leads = r.bool()?;
        s.is_availability_first = r.bool()?;
        s.partitions = r.array(f, "partitions", |r| Ok(LeaderlessPartition::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.metadata_index);
        w.bool(s.leads);
        w.bool(s.is_availability_first);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RecoveryRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.metadata_index = g.i64();
        s.leads = g.bool();
        s.is_availability_first = g.bool();
        s.partitions = (0..g.count()).map(|_| LeaderlessPartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LeaderlessPartition {
    pub topic_id: Uuid,
    pub partition: i32,
    pub highest_epoch: i32,
    pub committed_end: i64,
}

impl LeaderlessPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.highest_epoch = r.i32()?;
        s.committed_end = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.highest_epoch);
        w.i64(s.committed_end);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LeaderlessPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.highest_epoch = g.i32();
        s.committed_end = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for RecoveryRequest {
    const NAME: &'static str = "RecoveryRequest";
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

impl RecoveryRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 182;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RecoveryAnswer {
    pub logs: Vec<ReplicaLog>,
}

impl RecoveryAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.logs = r.array(f, "logs", |r| Ok(ReplicaLog::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.logs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RecoveryAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.logs = (0..g.count()).map(|_| ReplicaLog::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReplicaLog {
    pub failure: StrBytes,
    pub epoch: i32,
    pub end_offset: i64,
    pub highest_epoch: i32,
    pub committed_end: i64,
    pub report: StrBytes,
}

impl ReplicaLog {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.failure = r.string(f, "failure")?;
        s.epoch = r.i32()?;
        s.end_offset = r.i64()?;
        s.highest_epoch = r.i32()?;
        s.committed_end = r.i64()?;
        s.report = r.string(f, "report")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.failure)?;
        w.i32(s.epoch);
        w.i64(s.end_offset);
        w.i32(s.highest_epoch);
        w.i64(s.committed_end);
        w.string(f, &s.report)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReplicaLog {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.failure = g.string();
        s.epoch = g.i32();
        s.end_offset = g.i64();
        s.highest_epoch = g.i32();
        s.committed_end = g.i64();
        s.report = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for RecoveryAnswer {
    const NAME: &'static str = "RecoveryAnswer";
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

impl RecoveryAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 183;
}
