//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LoadRequest {
    pub is_brief: bool,
    pub slow_brokers: Vec<i32>,
}

impl LoadRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.is_brief = r.bool()?,
                    1 => s.slow_brokers = r.array(f, "slow_brokers", |r| Ok(r.i32()?))?,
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
        if f {
            w.unsigned_varint(u32::from(s.is_brief) + u32::from(!s.slow_brokers.is_empty()));
            if s.is_brief { w.tagged_field(0, |w| { w.bool(s.is_brief); Ok(()) })?; }
            if !s.slow_brokers.is_empty() { w.tagged_field(1, |w| { w.array(f, &s.slow_brokers, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LoadRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.is_brief = g.bool();
        s.slow_brokers = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for LoadRequest {
    const NAME: &'static str = "LoadRequest";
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

impl LoadRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 158;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LoadAnswer {
    pub disk_bytes: i64,
    pub free_bytes: i64,
    pub partitions: Vec<PartitionLoad>,
    pub refused: Vec<RefusedPartition>,
    pub is_full: bool,
    pub traffic: Vec<PartitionTraffic>,
    pub is_measured: bool,
    pub write_micros: i64,
    pub outgrown: Vec<OutgrownPartition>,
    pub needed_rate: i64,
}

impl LoadAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.disk_bytes = r.i64()?;
        s.free_bytes = r.i64()?;
        s.partitions = r.array(f, "partitions", |r| Ok(PartitionLoad::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.refused = r.array(f, "refused", |r| Ok(RefusedPartition::read(r, v)?))?,
                    1 => s.is_full = r.bool()?,
                    2 => s.traffic = r.array(f, "traffic", |r| Ok(PartitionTraffic::read(r, v)?))?,
                    3 => s.is_measured = r.bool()?,
                    4 => s.write_micros = r.i64()?,
                    5 => s.outgrown = r.array(f, "outgrown", |r| Ok(OutgrownPartition::read(r, v)?))?,
                    6 => s.needed_rate = r.i64()?,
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
        w.i64(s.disk_bytes);
        w.i64(s.free_bytes);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(!s.refused.is_empty()) + u32::from(s.is_full) + u32::from(!s.traffic.is_empty()) + u32::from(s.is_measured) + u32::from(s.write_micros != 0) + u32::from(!s.outgrown.is_empty()) + u32::from(s.needed_rate != 0));
            if !s.refused.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.refused, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.is_full { w.tagged_field(1, |w| { w.bool(s.is_full); Ok(()) })?; }
            if !s.traffic.is_empty() { w.tagged_field(2, |w| { w.array(f, &s.traffic, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.is_measured { w.tagged_field(3, |w| { w.bool(s.is_measured); Ok(()) })?; }
            if s.write_micros != 0 { w.tagged_field(4, |w| { w.i64(s.write_micros); Ok(()) })?; }
            if !s.outgrown.is_empty() { w.tagged_field(5, |w| { w.array(f, &s.outgrown, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.needed_rate != 0 { w.tagged_field(6, |w| { w.i64(s.needed_rate); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LoadAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.disk_bytes = g.i64();
        s.free_bytes = g.i64();
        s.partitions = (0..g.count()).map(|_| PartitionLoad::sample(g, v)).collect();
        s.refused = (0..g.count()).map(|_| RefusedPartition::sample(g, v)).collect();
        s.is_full = g.bool();
        s.traffic = (0..g.count()).map(|_| PartitionTraffic::sample(g, v)).collect();
        s.is_measured = g.bool();
        s.write_micros = g.i64();
        s.outgrown = (0..g.count()).map(|_| OutgrownPartition::sample(g, v)).collect();
        s.needed_rate = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionLoad {
    pub topic_id: Uuid,
    pub partition: i32,
    pub bytes: i64,
    pub stored_bytes: i64,
}

impl PartitionLoad {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.bytes = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.stored_bytes = r.i64()?,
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
        w.i64(s.bytes);
        if f {
            w.unsigned_varint(u32::from(s.stored_bytes != 0));
            if s.stored_bytes != 0 { w.tagged_field(0, |w| { w.i64(s.stored_bytes); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PartitionLoad {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.bytes = g.i64();
        s.stored_bytes = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RefusedPartition {
    pub topic_id: Uuid,
    pub partition: i32,
}

impl RefusedPartition {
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
impl RefusedPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionTraffic {
    pub topic_id: Uuid,
    pub partition: i32,
    pub in_rate: i64,
    pub out_rate: i64,
    pub samples: Vec<i32>,
}

impl PartitionTraffic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.in_rate = r.i64()?;
        s.out_rate = r.i64()?;
        s.samples = r.array(f, "samples", |r| Ok(r.i32()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.in_rate);
        w.i64(s.out_rate);
        w.array(f, &s.samples, |w, x| { w.i32(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PartitionTraffic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.in_rate = g.i64();
        s.out_rate = g.i64();
        s.samples = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct OutgrownPartition {
    pub topic_id: Uuid,
    pub partition: i32,
}

impl OutgrownPartition {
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
impl OutgrownPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for LoadAnswer {
    const NAME: &'static str = "LoadAnswer";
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

impl LoadAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 159;
}

#[derive(Debug, Clone, PartialEq)]
pub struct ReachRequest {
    pub brokers: Vec<i32>,
    pub both_ports: bool,
    pub forward_to: i32,
}

impl Default for ReachRequest {
    fn default() -> Self {
        Self {
            brokers: Default::default(),
            both_ports: Default::default(),
            forward_to: -1,
        }
    }
}

impl ReachRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.brokers = r.array(f, "brokers", |r| Ok(r.i32()?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.both_ports = r.bool()?,
                    1 => s.forward_to = r.i32()?,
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
        w.array(f, &s.brokers, |w, x| { w.i32(*x); Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.both_ports) + u32::from(s.forward_to != -1));
            if s.both_ports { w.tagged_field(0, |w| { w.bool(s.both_ports); Ok(()) })?; }
            if s.forward_to != -1 { w.tagged_field(1, |w| { w.i32(s.forward_to); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReachRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.brokers = (0..g.count()).map(|_| g.i32()).collect();
        s.both_ports = g.bool();
        s.forward_to = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for ReachRequest {
    const NAME: &'static str = "ReachRequest";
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

impl ReachRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 187;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReachAnswer {
    pub reached: Vec<i32>,
    pub is_stopping: bool,
}

impl ReachAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.reached = r.array(f, "reached", |r| Ok(r.i32()?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.is_stopping = r.bool()?,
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
        w.array(f, &s.reached, |w, x| { w.i32(*x); Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.is_stopping));
            if s.is_stopping { w.tagged_field(0, |w| { w.bool(s.is_stopping); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReachAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.reached = (0..g.count()).map(|_| g.i32()).collect();
        s.is_stopping = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for ReachAnswer {
    const NAME: &'static str = "ReachAnswer";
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

impl ReachAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 188;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct WaitRequest {
    pub step_aside: bool,
}

impl WaitRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.step_aside = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.bool(s.step_aside);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl WaitRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.step_aside = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for WaitRequest {
    const NAME: &'static str = "WaitRequest";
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

impl WaitRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 193;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct WaitAnswer {
    pub is_drained: bool,
    pub replicas: Vec<ReplicaWait>,
}

impl WaitAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.is_drained = r.bool()?;
        s.replicas = r.array(f, "replicas", |r| Ok(ReplicaWait::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.bool(s.is_drained);
        w.array(f, &s.replicas, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl WaitAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.is_drained = g.bool();
        s.replicas = (0..g.count()).map(|_| ReplicaWait::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReplicaWait {
    pub broker_id: i32,
    pub ended_micros: i64,
    pub recent_micros: i64,
}

impl ReplicaWait {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.ended_micros = r.i64()?;
        s.recent_micros = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.i64(s.ended_micros);
        w.i64(s.recent_micros);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReplicaWait {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.ended_micros = g.i64();
        s.recent_micros = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for WaitAnswer {
    const NAME: &'static str = "WaitAnswer";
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

impl WaitAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 194;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndsRequest {
    pub partitions: Vec<EndOf>,
}

impl EndsRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partitions = r.array(f, "partitions", |r| Ok(EndOf::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl EndsRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partitions = (0..g.count()).map(|_| EndOf::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndOf {
    pub topic_id: Uuid,
    pub partition: i32,
}

impl EndOf {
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
impl EndOf {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for EndsRequest {
    const NAME: &'static str = "EndsRequest";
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

impl EndsRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 156;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndsAnswer {
    pub ends: Vec<i64>,
}

impl EndsAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.ends = r.array(f, "ends", |r| Ok(r.i64()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.ends, |w, x| { w.i64(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl EndsAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.ends = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for EndsAnswer {
    const NAME: &'static str = "EndsAnswer";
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

impl EndsAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 157;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FollowRequest {
    pub partitions: Vec<FollowedPartition>,
    pub metadata_index: i64,
}

impl FollowRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partitions = r.array(f, "partitions", |r| Ok(FollowedPartition::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.metadata_index = r.i64()?,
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
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.metadata_index != 0));
            if s.metadata_index != 0 { w.tagged_field(0, |w| { w.i64(s.metadata_index); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FollowRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partitions = (0..g.count()).map(|_| FollowedPartition::sample(g, v)).collect();
        s.metadata_index = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FollowedPartition {
    pub session: i32,
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub epochs: Vec<EpochStart>,
    pub start_offset: i64,
    pub end_offset: i64,
}

impl FollowedPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.session = r.i32()?;
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.epochs = r.array(f, "epochs", |r| Ok(EpochStart::read(r, v)?))?;
        s.start_offset = r.i64()?;
        s.end_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.session);
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        w.array(f, &s.epochs, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i64(s.start_offset);
        w.i64(s.end_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FollowedPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.session = g.i32();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.epochs = (0..g.count()).map(|_| EpochStart::sample(g, v)).collect();
        s.start_offset = g.i64();
        s.end_offset = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EpochStart {
    pub epoch: i32,
    pub start_offset: i64,
}

impl EpochStart {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.epoch = r.i32()?;
        s.start_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.epoch);
        w.i64(s.start_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl EpochStart {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.epoch = g.i32();
        s.start_offset = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for FollowRequest {
    const NAME: &'static str = "FollowRequest";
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

impl FollowRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 150;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FollowAnswer {
    pub partitions: Vec<FollowablePartition>,
}

impl FollowAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partitions = r.array(f, "partitions", |r| Ok(FollowablePartition::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FollowAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partitions = (0..g.count()).map(|_| FollowablePartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FollowablePartition {
    pub session: i32,
    pub result: i8,
    pub end_offset: i64,
    pub log_start_offset: i64,
    pub checkpoint: Bytes,
}

impl FollowablePartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.session = r.i32()?;
        s.result = r.i8()?;
        s.end_offset = r.i64()?;
        s.log_start_offset = r.i64()?;
        s.checkpoint = r.bytes(f, "checkpoint")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.session);
        w.i8(s.result);
        w.i64(s.end_offset);
        w.i64(s.log_start_offset);
        w.bytes(f, &s.checkpoint)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FollowablePartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.session = g.i32();
        s.result = g.i8();
        s.end_offset = g.i64();
        s.log_start_offset = g.i64();
        s.checkpoint = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for FollowAnswer {
    const NAME: &'static str = "FollowAnswer";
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

impl FollowAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 151;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Push {
    pub partitions: Vec<PushedPartition>,
}

impl Push {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partitions = r.array(f, "partitions", |r| Ok(PushedPartition::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl Push {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partitions = (0..g.count()).map(|_| PushedPartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PushedPartition {
    pub session: i32,
    pub high_watermark: i64,
    pub records: Records,
    pub original_bytes: i32,
}

impl PushedPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.session = r.i32()?;
        s.high_watermark = r.i64()?;
        s.records = r.records(f, "records")?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.original_bytes = r.i32()?,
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
        w.i32(s.session);
        w.i64(s.high_watermark);
        w.records(f, &s.records)?;
        if f {
            w.unsigned_varint(u32::from(s.original_bytes != 0));
            if s.original_bytes != 0 { w.tagged_field(0, |w| { w.i32(s.original_bytes); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PushedPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.session = g.i32();
        s.high_watermark = g.i64();
        s.records = g.records();
        s.original_bytes = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for Push {
    const NAME: &'static str = "Push";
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

impl Push {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 152;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Acknowledgement {
    pub partitions: Vec<AcknowledgedPartition>,
    pub decompressed_bytes: i64,
}

impl Acknowledgement {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partitions = r.array(f, "partitions", |r| Ok(AcknowledgedPartition::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.decompressed_bytes = r.i64()?,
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
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.decompressed_bytes != 0));
            if s.decompressed_bytes != 0 { w.tagged_field(0, |w| { w.i64(s.decompressed_bytes); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl Acknowledgement {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partitions = (0..g.count()).map(|_| AcknowledgedPartition::sample(g, v)).collect();
        s.decompressed_bytes = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct AcknowledgedPartition {
    pub session: i32,
    pub end_offset: i64,
    pub pause_ms: i32,
    pub local_start_offset: i64,
    pub manifest_version: i64,
    pub seal_bytes: i64,
    pub produce_rate: i64,
}

impl Default for AcknowledgedPartition {
    fn default() -> Self {
        Self {
            session: Default::default(),
            end_offset: Default::default(),
            pause_ms: Default::default(),
            local_start_offset: -1,
            manifest_version: -1,
            seal_bytes: Default::default(),
            produce_rate: Default::default(),
        }
    }
}

impl AcknowledgedPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.session = r.i32()?;
        s.end_offset = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.pause_ms = r.i32()?,
                    1 => s.local_start_offset = r.i64()?,
                    2 => s.manifest_version = r.i64()?,
                    3 => s.seal_bytes = r.i64()?,
                    4 => s.produce_rate = r.i64()?,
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
        w.i32(s.session);
        w.i64(s.end_offset);
        if f {
            w.unsigned_varint(u32::from(s.pause_ms != 0) + u32::from(s.local_start_offset != -1) + u32::from(s.manifest_version != -1) + u32::from(s.seal_bytes != 0) + u32::from(s.produce_rate != 0));
            if s.pause_ms != 0 { w.tagged_field(0, |w| { w.i32(s.pause_ms); Ok(()) })?; }
            if s.local_start_offset != -1 { w.tagged_field(1, |w| { w.i64(s.local_start_offset); Ok(()) })?; }
            if s.manifest_version != -1 { w.tagged_field(2, |w| { w.i64(s.manifest_version); Ok(()) })?; }
            if s.seal_bytes != 0 { w.tagged_field(3, |w| { w.i64(s.seal_bytes); Ok(()) })?; }
            if s.produce_rate != 0 { w.tagged_field(4, |w| { w.i64(s.produce_rate); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AcknowledgedPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.session = g.i32();
        s.end_offset = g.i64();
        s.pause_ms = g.i32();
        s.local_start_offset = g.i64();
        s.manifest_version = g.i64();
        s.seal_bytes = g.i64();
        s.produce_rate = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for Acknowledgement {
    const NAME: &'static str = "Acknowledgement";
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

impl Acknowledgement {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 153;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MarkerRequest {
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub committed: bool,
    pub coordinator_epoch: i32,
    pub decision_index: i64,
    pub partitions: Vec<MarkedPartition>,
}

impl MarkerRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        s.committed = r.bool()?;
        s.coordinator_epoch = r.i32()?;
        s.decision_index = r.i64()?;
        s.partitions = r.array(f, "partitions", |r| Ok(MarkedPartition::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        w.bool(s.committed);
        w.i32(s.coordinator_epoch);
        w.i64(s.decision_index);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl MarkerRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        s.committed = g.bool();
        s.coordinator_epoch = g.i32();
        s.decision_index = g.i64();
        s.partitions = (0..g.count()).map(|_| MarkedPartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MarkedPartition {
    pub topic_id: Uuid,
    pub partition: i32,
}

impl MarkedPartition {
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
impl MarkedPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for MarkerRequest {
    const NAME: &'static str = "MarkerRequest";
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

impl MarkerRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 154;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MarkerAnswer {
    pub errors: Vec<i16>,
}

impl MarkerAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.errors = r.array(f, "errors", |r| Ok(r.i16()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.errors, |w, x| { w.i16(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl MarkerAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.errors = (0..g.count()).map(|_| g.i16()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for MarkerAnswer {
    const NAME: &'static str = "MarkerAnswer";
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

impl MarkerAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 155;
}
