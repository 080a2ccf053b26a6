//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct InitCluster {
    pub cluster_id: Uuid,
    pub level: i32,
}

impl InitCluster {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.cluster_id = r.uuid()?;
        s.level = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.cluster_id);
        w.i32(s.level);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl InitCluster {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.cluster_id = g.uuid();
        s.level = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for InitCluster {
    const NAME: &'static str = "InitCluster";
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

impl InitCluster {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 1;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RegisterBroker {
    pub broker_id: i32,
    pub incarnation: Uuid,
    pub former_incarnation: Uuid,
    pub rack: Option<StrBytes>,
    pub listeners: Vec<BrokerListener>,
    pub level_min: i32,
    pub level_max: i32,
    pub journal_id: Uuid,
    pub journal_damaged: bool,
    pub data_directory: Uuid,
    pub journal_sequence: i64,
    pub continues: bool,
    pub slot: StrBytes,
}

impl RegisterBroker {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        s.former_incarnation = r.uuid()?;
        s.rack = r.nullable_string(f)?;
        s.listeners = r.array(f, "listeners", |r| Ok(BrokerListener::read(r, v)?))?;
        s.level_min = r.i32()?;
        s.level_max = r.i32()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.journal_id = r.uuid()?,
                    1 => s.journal_damaged = r.bool()?,
                    2 => s.data_directory = r.uuid()?,
                    3 => s.journal_sequence = r.i64()?,
                    4 => s.continues = r.bool()?,
                    5 => s.slot = r.string(f, "slot")?,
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
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        w.uuid(s.former_incarnation);
        w.nullable_string(f, s.rack.as_deref())?;
        w.array(f, &s.listeners, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i32(s.level_min);
        w.i32(s.level_max);
        if f {
            w.unsigned_varint(u32::from(!s.journal_id.is_zero()) + u32::from(s.journal_damaged) + u32::from(!s.data_directory.is_zero()) + u32::from(s.journal_sequence != 0) + u32::from(s.continues) + u32::from(!s.slot.is_empty()));
            if !s.journal_id.is_zero() { w.tagged_field(0, |w| { w.uuid(s.journal_id); Ok(()) })?; }
            if s.journal_damaged { w.tagged_field(1, |w| { w.bool(s.journal_damaged); Ok(()) })?; }
            if !s.data_directory.is_zero() { w.tagged_field(2, |w| { w.uuid(s.data_directory); Ok(()) })?; }
            if s.journal_sequence != 0 { w.tagged_field(3, |w| { w.i64(s.journal_sequence); Ok(()) })?; }
            if s.continues { w.tagged_field(4, |w| { w.bool(s.continues); Ok(()) })?; }
            if !s.slot.is_empty() { w.tagged_field(5, |w| { w.string(f, &s.slot)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RegisterBroker {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        s.former_incarnation = g.uuid();
        s.rack = if g.null() { None } else { Some(g.string()) };
        s.listeners = (0..g.count()).map(|_| BrokerListener::sample(g, v)).collect();
        s.level_min = g.i32();
        s.level_max = g.i32();
        s.journal_id = g.uuid();
        s.journal_damaged = g.bool();
        s.data_directory = g.uuid();
        s.journal_sequence = g.i64();
        s.continues = g.bool();
        s.slot = g.string();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct BrokerListener {
    pub name: StrBytes,
    pub host: StrBytes,
    pub port: i32,
    pub security_protocol: i16,
}

impl BrokerListener {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.host = r.string(f, "host")?;
        s.port = r.i32()?;
        s.security_protocol = r.i16()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.string(f, &s.host)?;
        w.i32(s.port);
        w.i16(s.security_protocol);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl BrokerListener {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.host = g.string();
        s.port = g.i32();
        s.security_protocol = g.i16();
        let _ = (g, v);
        s
    }
}

impl Message for RegisterBroker {
    const NAME: &'static str = "RegisterBroker";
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

impl RegisterBroker {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 2;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CreateTopic {
    pub tenant: StrBytes,
    pub name: StrBytes,
    pub topic_id: Uuid,
    pub partitions: Vec<PartitionAssignment>,
    pub configs: Vec<ConfigValue>,
}

impl CreateTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.name = r.string(f, "name")?;
        s.topic_id = r.uuid()?;
        s.partitions = r.array(f, "partitions", |r| Ok(PartitionAssignment::read(r, v)?))?;
        s.configs = r.array(f, "configs", |r| Ok(ConfigValue::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.string(f, &s.name)?;
        w.uuid(s.topic_id);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.configs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CreateTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.name = g.string();
        s.topic_id = g.uuid();
        s.partitions = (0..g.count()).map(|_| PartitionAssignment::sample(g, v)).collect();
        s.configs = (0..g.count()).map(|_| ConfigValue::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PartitionAssignment {
    pub replicas: Vec<i32>,
}

impl PartitionAssignment {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.replicas = r.array(f, "replicas", |r| Ok(r.i32()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.replicas, |w, x| { w.i32(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PartitionAssignment {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.replicas = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ConfigValue {
    pub name: StrBytes,
    pub value: StrBytes,
}

impl ConfigValue {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.value = r.string(f, "value")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.string(f, &s.value)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ConfigValue {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.value = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for CreateTopic {
    const NAME: &'static str = "CreateTopic";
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

impl CreateTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 3;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteTopic {
    pub topic_id: Uuid,
    pub is_forced: bool,
}

impl DeleteTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.is_forced = r.bool()?,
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
        if f {
            w.unsigned_varint(u32::from(s.is_forced));
            if s.is_forced { w.tagged_field(0, |w| { w.bool(s.is_forced); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.is_forced = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for DeleteTopic {
    const NAME: &'static str = "DeleteTopic";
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

impl DeleteTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 4;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CreatePartitions {
    pub topic_id: Uuid,
    pub current_total: i32,
    pub partitions: Vec<PartitionAssignment>,
}

impl CreatePartitions {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.current_total = r.i32()?;
        s.partitions = r.array(f, "partitions", |r| Ok(PartitionAssignment::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.current_total);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CreatePartitions {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.current_total = g.i32();
        s.partitions = (0..g.count()).map(|_| PartitionAssignment::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for CreatePartitions {
    const NAME: &'static str = "CreatePartitions";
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

impl CreatePartitions {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 5;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetConfigs {
    pub resource_type: i8,
    pub tenant: StrBytes,
    pub resource_name: StrBytes,
    pub changes: Vec<ConfigChange>,
}

impl SetConfigs {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.resource_type = r.i8()?;
        s.tenant = r.string(f, "tenant")?;
        s.resource_name = r.string(f, "resource_name")?;
        s.changes = r.array(f, "changes", |r| Ok(ConfigChange::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.resource_type);
        w.string(f, &s.tenant)?;
        w.string(f, &s.resource_name)?;
        w.array(f, &s.changes, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetConfigs {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.resource_type = g.i8();
        s.tenant = g.string();
        s.resource_name = g.string();
        s.changes = (0..g.count()).map(|_| ConfigChange::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ConfigChange {
    pub name: StrBytes,
    pub value: Option<StrBytes>,
}

impl ConfigChange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.value = r.nullable_string(f)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.nullable_string(f, s.value.as_deref())?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ConfigChange {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.value = if g.null() { None } else { Some(g.string()) };
        let _ = (g, v);
        s
    }
}

impl Message for SetConfigs {
    const NAME: &'static str = "SetConfigs";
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

impl SetConfigs {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 6;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AllocateProducerIds {
    pub broker_id: i32,
    pub incarnation: Uuid,
    pub count: i32,
}

impl AllocateProducerIds {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        s.count = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        w.i32(s.count);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AllocateProducerIds {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        s.count = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for AllocateProducerIds {
    const NAME: &'static str = "AllocateProducerIds";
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

impl AllocateProducerIds {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 7;
}

#[derive(Debug, Clone, PartialEq)]
pub struct CommitOffsets {
    pub shard: i32,
    pub shard_epoch: i32,
    pub group_id: StrBytes,
    pub generation_id: i32,
    pub member_id: StrBytes,
    pub topics: Vec<OffsetCommitTopic>,
}

impl Default for CommitOffsets {
    fn default() -> Self {
        Self {
            shard: Default::default(),
            shard_epoch: Default::default(),
            group_id: Default::default(),
            generation_id: -1,
            member_id: Default::default(),
            topics: Default::default(),
        }
    }
}

impl CommitOffsets {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.group_id = r.string(f, "group_id")?;
        s.generation_id = r.i32()?;
        s.member_id = r.string(f, "member_id")?;
        s.topics = r.array(f, "topics", |r| Ok(OffsetCommitTopic::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.group_id)?;
        w.i32(s.generation_id);
        w.string(f, &s.member_id)?;
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CommitOffsets {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.group_id = g.string();
        s.generation_id = g.i32();
        s.member_id = g.string();
        s.topics = (0..g.count()).map(|_| OffsetCommitTopic::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct OffsetCommitTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<OffsetCommit>,
}

impl OffsetCommitTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partitions = r.array(f, "partitions", |r| Ok(OffsetCommit::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl OffsetCommitTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partitions = (0..g.count()).map(|_| OffsetCommit::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct OffsetCommit {
    pub partition: i32,
    pub offset: i64,
    pub leader_epoch: i32,
    pub expire_timestamp: i64,
    pub metadata: StrBytes,
}

impl Default for OffsetCommit {
    fn default() -> Self {
        Self {
            partition: Default::default(),
            offset: Default::default(),
            leader_epoch: -1,
            expire_timestamp: -1,
            metadata: Default::default(),
        }
    }
}

impl OffsetCommit {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partition = r.i32()?;
        s.offset = r.i64()?;
        s.leader_epoch = r.i32()?;
        s.expire_timestamp = r.i64()?;
        s.metadata = r.string(f, "metadata")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.partition);
        w.i64(s.offset);
        w.i32(s.leader_epoch);
        w.i64(s.expire_timestamp);
        w.string(f, &s.metadata)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl OffsetCommit {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partition = g.i32();
        s.offset = g.i64();
        s.leader_epoch = g.i32();
        s.expire_timestamp = g.i64();
        s.metadata = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for CommitOffsets {
    const NAME: &'static str = "CommitOffsets";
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

impl CommitOffsets {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 8;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteOffsets {
    pub shard: i32,
    pub shard_epoch: i32,
    pub group_id: StrBytes,
    pub topics: Vec<DeleteOffsetsTopic>,
}

impl DeleteOffsets {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.group_id = r.string(f, "group_id")?;
        s.topics = r.array(f, "topics", |r| Ok(DeleteOffsetsTopic::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.group_id)?;
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteOffsets {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.group_id = g.string();
        s.topics = (0..g.count()).map(|_| DeleteOffsetsTopic::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteOffsetsTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

impl DeleteOffsetsTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partitions = r.array(f, "partitions", |r| Ok(r.i32()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.array(f, &s.partitions, |w, x| { w.i32(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteOffsetsTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partitions = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for DeleteOffsets {
    const NAME: &'static str = "DeleteOffsets";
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

impl DeleteOffsets {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 9;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutGroup {
    pub shard: i32,
    pub shard_epoch: i32,
    pub group: GroupRecord,
}

impl PutGroup {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.group = GroupRecord::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        s.group.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PutGroup {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.group = GroupRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for PutGroup {
    const NAME: &'static str = "PutGroup";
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

impl PutGroup {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 10;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeleteGroup {
    pub shard: i32,
    pub shard_epoch: i32,
    pub group_id: StrBytes,
}

impl DeleteGroup {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.group_id = r.string(f, "group_id")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.group_id)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeleteGroup {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.group_id = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for DeleteGroup {
    const NAME: &'static str = "DeleteGroup";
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

impl DeleteGroup {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 11;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExpireOffsets {
    pub shard: i32,
    pub shard_epoch: i32,
    pub retention_ms: i64,
    pub group_ids: Vec<StrBytes>,
}

impl ExpireOffsets {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.retention_ms = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.group_ids = r.array(f, "group_ids", |r| Ok(r.string(f, "group_ids")?))?,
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
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.i64(s.retention_ms);
        if f {
            w.unsigned_varint(u32::from(!s.group_ids.is_empty()));
            if !s.group_ids.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.group_ids, |w, x| { w.string(f, x)?; Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ExpireOffsets {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.retention_ms = g.i64();
        s.group_ids = (0..g.count()).map(|_| g.string()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for ExpireOffsets {
    const NAME: &'static str = "ExpireOffsets";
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

impl ExpireOffsets {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 12;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetLogStart {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub log_start_offset: i64,
    pub is_requested: bool,
}

impl SetLogStart {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.log_start_offset = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.is_requested = r.bool()?,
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
        w.i32(s.leader_epoch);
        w.i64(s.log_start_offset);
        if f {
            w.unsigned_varint(u32::from(s.is_requested));
            if s.is_requested { w.tagged_field(0, |w| { w.bool(s.is_requested); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetLogStart {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.log_start_offset = g.i64();
        s.is_requested = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for SetLogStart {
    const NAME: &'static str = "SetLogStart";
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

impl SetLogStart {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 13;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CommitTier {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub expected_tiered_end_offset: i64,
    pub expected_version: i64,
    pub drop_tail_entries: i32,
    pub set_root: bool,
    pub root_start_offset: i64,
    pub root_end_offset: i64,
    pub root: Option<Bytes>,
    pub entries: Vec<TierEntry>,
    pub log_start_offset: i64,
    pub leaving: i8,
}

impl CommitTier {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.expected_tiered_end_offset = r.i64()?;
        s.expected_version = r.i64()?;
        s.drop_tail_entries = r.i32()?;
        s.set_root = r.bool()?;
        s.root_start_offset = r.i64()?;
        s.root_end_offset = r.i64()?;
        s.root = r.nullable_bytes(f)?;
        s.entries = r.array(f, "entries", |r| Ok(TierEntry::read(r, v)?))?;
        s.log_start_offset = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.leaving = r.i8()?,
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
        w.i32(s.leader_epoch);
        w.i64(s.expected_tiered_end_offset);
        w.i64(s.expected_version);
        w.i32(s.drop_tail_entries);
        w.bool(s.set_root);
        w.i64(s.root_start_offset);
        w.i64(s.root_end_offset);
        w.nullable_bytes(f, s.root.as_ref())?;
        w.array(f, &s.entries, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i64(s.log_start_offset);
        if f {
            w.unsigned_varint(u32::from(s.leaving != 0));
            if s.leaving != 0 { w.tagged_field(0, |w| { w.i8(s.leaving); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CommitTier {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.expected_tiered_end_offset = g.i64();
        s.expected_version = g.i64();
        s.drop_tail_entries = g.i32();
        s.set_root = g.bool();
        s.root_start_offset = g.i64();
        s.root_end_offset = g.i64();
        s.root = if g.null() { None } else { Some(g.bytes()) };
        s.entries = (0..g.count()).map(|_| TierEntry::sample(g, v)).collect();
        s.log_start_offset = g.i64();
        s.leaving = g.i8();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TierEntry {
    pub base_offset: i64,
    pub end_offset: i64,
    pub entry: Bytes,
}

impl TierEntry {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.base_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.entry = r.bytes(f, "entry")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.base_offset);
        w.i64(s.end_offset);
        w.bytes(f, &s.entry)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TierEntry {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.base_offset = g.i64();
        s.end_offset = g.i64();
        s.entry = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for CommitTier {
    const NAME: &'static str = "CommitTier";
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

impl CommitTier {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 14;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetFeature {
    pub name: StrBytes,
    pub level: i16,
}

impl SetFeature {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.level = r.i16()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.i16(s.level);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetFeature {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.level = g.i16();
        let _ = (g, v);
        s
    }
}

impl Message for SetFeature {
    const NAME: &'static str = "SetFeature";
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

impl SetFeature {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 15;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetLevel {
    pub level: i32,
}

impl SetLevel {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.level = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.level);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetLevel {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.level = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for SetLevel {
    const NAME: &'static str = "SetLevel";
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

impl SetLevel {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 16;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MigrateLevel {
    pub below: i32,
    pub level: i32,
}

impl MigrateLevel {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.below = r.i32()?;
        s.level = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.below);
        w.i32(s.level);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl MigrateLevel {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.below = g.i32();
        s.level = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for MigrateLevel {
    const NAME: &'static str = "MigrateLevel";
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

impl MigrateLevel {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 53;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ForgetTopic {
    pub topic_id: Uuid,
}

impl ForgetTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ForgetTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for ForgetTopic {
    const NAME: &'static str = "ForgetTopic";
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

impl ForgetTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 17;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetTierStore {
    pub expected_store_id: Uuid,
    pub store_id: Uuid,
}

impl SetTierStore {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.expected_store_id = r.uuid()?;
        s.store_id = r.uuid()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.expected_store_id);
        w.uuid(s.store_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetTierStore {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.expected_store_id = g.uuid();
        s.store_id = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for SetTierStore {
    const NAME: &'static str = "SetTierStore";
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

impl SetTierStore {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 18;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FenceBroker {
    pub broker_id: i32,
    pub incarnation: Uuid,
    pub lost: Vec<i32>,
}

impl FenceBroker {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.lost = r.array(f, "lost", |r| Ok(r.i32()?))?,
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
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        if f {
            w.unsigned_varint(u32::from(!s.lost.is_empty()));
            if !s.lost.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.lost, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FenceBroker {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        s.lost = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for FenceBroker {
    const NAME: &'static str = "FenceBroker";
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

impl FenceBroker {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 19;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveBroker {
    pub broker_id: i32,
    pub is_automatic: bool,
}

impl RemoveBroker {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.is_automatic = r.bool()?,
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
        w.i32(s.broker_id);
        if f {
            w.unsigned_varint(u32::from(s.is_automatic));
            if s.is_automatic { w.tagged_field(0, |w| { w.bool(s.is_automatic); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RemoveBroker {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.is_automatic = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for RemoveBroker {
    const NAME: &'static str = "RemoveBroker";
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

impl RemoveBroker {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 20;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterPartition {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub isr: Vec<InSyncReplica>,
    pub min_isr: i32,
    pub incomplete: Vec<i32>,
}

impl AlterPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.partition_epoch = r.i32()?;
        s.isr = r.array(f, "isr", |r| Ok(InSyncReplica::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.min_isr = r.i32()?,
                    1 => s.incomplete = r.array(f, "incomplete", |r| Ok(r.i32()?))?,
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
        w.i32(s.leader_epoch);
        w.i32(s.partition_epoch);
        w.array(f, &s.isr, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.min_isr != 0) + u32::from(!s.incomplete.is_empty()));
            if s.min_isr != 0 { w.tagged_field(0, |w| { w.i32(s.min_isr); Ok(()) })?; }
            if !s.incomplete.is_empty() { w.tagged_field(1, |w| { w.array(f, &s.incomplete, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AlterPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.partition_epoch = g.i32();
        s.isr = (0..g.count()).map(|_| InSyncReplica::sample(g, v)).collect();
        s.min_isr = g.i32();
        s.incomplete = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct InSyncReplica {
    pub broker_id: i32,
    pub incarnation: Uuid,
}

impl InSyncReplica {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl InSyncReplica {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for AlterPartition {
    const NAME: &'static str = "AlterPartition";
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

impl AlterPartition {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 21;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReassignPartition {
    pub topic_id: Uuid,
    pub partition: i32,
    pub partition_epoch: i32,
    pub replicas: Option<Vec<i32>>,
    pub reason: i8,
}

impl ReassignPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.partition_epoch = r.i32()?;
        s.replicas = r.nullable_array(f, |r| Ok(r.i32()?))?;
        s.reason = r.i8()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.partition_epoch);
        w.nullable_array(f, s.replicas.as_deref(), |w, x| { w.i32(*x); Ok(()) })?;
        w.i8(s.reason);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReassignPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.partition_epoch = g.i32();
        s.replicas = if g.null() { None } else { Some((0..g.count()).map(|_| g.i32()).collect()) };
        s.reason = g.i8();
        let _ = (g, v);
        s
    }
}

impl Message for ReassignPartition {
    const NAME: &'static str = "ReassignPartition";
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

impl ReassignPartition {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 22;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct HandOver {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub successor: i32,
}

impl HandOver {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.successor = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        w.i32(s.successor);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl HandOver {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.successor = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for HandOver {
    const NAME: &'static str = "HandOver";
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

impl HandOver {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 23;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ElectLeader {
    pub topic_id: Uuid,
    pub partition: i32,
    pub unclean: bool,
}

impl ElectLeader {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.unclean = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.bool(s.unclean);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ElectLeader {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.unclean = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for ElectLeader {
    const NAME: &'static str = "ElectLeader";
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

impl ElectLeader {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 24;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReserveTopic {
    pub topic_id: Uuid,
    pub tenant: StrBytes,
    pub name: StrBytes,
}

impl ReserveTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.tenant = r.string(f, "tenant")?;
        s.name = r.string(f, "name")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.string(f, &s.tenant)?;
        w.string(f, &s.name)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReserveTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.tenant = g.string();
        s.name = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for ReserveTopic {
    const NAME: &'static str = "ReserveTopic";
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

impl ReserveTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 25;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct NoteDeletedEnds {
    pub topic_id: Uuid,
    pub ends: Vec<DeletedEnd>,
}

impl NoteDeletedEnds {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.ends = r.array(f, "ends", |r| Ok(DeletedEnd::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.array(f, &s.ends, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl NoteDeletedEnds {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.ends = (0..g.count()).map(|_| DeletedEnd::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DeletedEnd {
    pub partition: i32,
    pub leader_epoch: i32,
    pub end_offset: i64,
}

impl DeletedEnd {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.end_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        w.i64(s.end_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DeletedEnd {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.end_offset = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for NoteDeletedEnds {
    const NAME: &'static str = "NoteDeletedEnds";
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

impl NoteDeletedEnds {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 52;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CreateStoredTopic {
    pub topic: CreateTopic,
    pub origins: Vec<Uuid>,
    pub histories: Vec<StoredHistory>,
    pub table_may_differ: bool,
    pub table_state: TableStateRecord,
}

impl CreateStoredTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic = CreateTopic::read(r, v)?;
        s.origins = r.array(f, "origins", |r| Ok(r.uuid()?))?;
        s.histories = r.array(f, "histories", |r| Ok(StoredHistory::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.table_may_differ = r.bool()?,
                    1 => s.table_state = TableStateRecord::read(r, v)?,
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
        s.topic.write(w, v)?;
        w.array(f, &s.origins, |w, x| { w.uuid(*x); Ok(()) })?;
        w.array(f, &s.histories, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.table_may_differ) + u32::from(s.table_state != TableStateRecord::default()));
            if s.table_may_differ { w.tagged_field(0, |w| { w.bool(s.table_may_differ); Ok(()) })?; }
            if s.table_state != TableStateRecord::default() { w.tagged_field(1, |w| { s.table_state.write(w, v)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CreateStoredTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic = CreateTopic::sample(g, v);
        s.origins = (0..g.count()).map(|_| g.uuid()).collect();
        s.histories = (0..g.count()).map(|_| StoredHistory::sample(g, v)).collect();
        s.table_may_differ = g.bool();
        s.table_state = TableStateRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct StoredHistory {
    pub leader_epoch: i32,
    pub log_start_offset: i64,
    pub manifest_version: i64,
    pub root_start_offset: i64,
    pub root_end_offset: i64,
    pub root: Option<Bytes>,
}

impl Default for StoredHistory {
    fn default() -> Self {
        Self {
            leader_epoch: -1,
            log_start_offset: Default::default(),
            manifest_version: Default::default(),
            root_start_offset: Default::default(),
            root_end_offset: Default::default(),
            root: None,
        }
    }
}

impl StoredHistory {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.leader_epoch = r.i32()?;
        s.log_start_offset = r.i64()?;
        s.manifest_version = r.i64()?;
        s.root_start_offset = r.i64()?;
        s.root_end_offset = r.i64()?;
        s.root = r.nullable_bytes(f)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.leader_epoch);
        w.i64(s.log_start_offset);
        w.i64(s.manifest_version);
        w.i64(s.root_start_offset);
        w.i64(s.root_end_offset);
        w.nullable_bytes(f, s.root.as_ref())?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StoredHistory {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.leader_epoch = g.i32();
        s.log_start_offset = g.i64();
        s.manifest_version = g.i64();
        s.root_start_offset = g.i64();
        s.root_end_offset = g.i64();
        s.root = if g.null() { None } else { Some(g.bytes()) };
        let _ = (g, v);
        s
    }
}

impl Message for CreateStoredTopic {
    const NAME: &'static str = "CreateStoredTopic";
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

impl CreateStoredTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 26;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct NoteProgress {
    pub brokers: Vec<BrokerProgress>,
}

impl NoteProgress {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.brokers = r.array(f, "brokers", |r| Ok(BrokerProgress::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.brokers, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl NoteProgress {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.brokers = (0..g.count()).map(|_| BrokerProgress::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct BrokerProgress {
    pub broker_id: i32,
    pub incarnation: Uuid,
    pub journal_sequence: i64,
    pub metadata_index: i64,
}

impl BrokerProgress {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        s.journal_sequence = r.i64()?;
        s.metadata_index = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        w.i64(s.journal_sequence);
        w.i64(s.metadata_index);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl BrokerProgress {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        s.journal_sequence = g.i64();
        s.metadata_index = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for NoteProgress {
    const NAME: &'static str = "NoteProgress";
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

impl NoteProgress {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 28;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct DisputeLeader {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
}

impl DisputeLeader {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl DisputeLeader {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for DisputeLeader {
    const NAME: &'static str = "DisputeLeader";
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

impl DisputeLeader {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 29;
}

#[derive(Debug, Clone, PartialEq)]
pub struct InitTransactionalId {
    pub shard: i32,
    pub shard_epoch: i32,
    pub transactional_id: StrBytes,
    pub timeout_ms: i32,
    pub producer_id: i64,
    pub producer_epoch: i16,
}

impl Default for InitTransactionalId {
    fn default() -> Self {
        Self {
            shard: Default::default(),
            shard_epoch: Default::default(),
            transactional_id: Default::default(),
            timeout_ms: Default::default(),
            producer_id: -1,
            producer_epoch: -1,
        }
    }
}

impl InitTransactionalId {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.transactional_id = r.string(f, "transactional_id")?;
        s.timeout_ms = r.i32()?;
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.transactional_id)?;
        w.i32(s.timeout_ms);
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl InitTransactionalId {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.transactional_id = g.string();
        s.timeout_ms = g.i32();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        let _ = (g, v);
        s
    }
}

impl Message for InitTransactionalId {
    const NAME: &'static str = "InitTransactionalId";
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

impl InitTransactionalId {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 30;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddToTransaction {
    pub transactional_id: StrBytes,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub topics: Vec<TransactionTopic>,
    pub group_id: Option<StrBytes>,
    pub verify_only: bool,
}

impl AddToTransaction {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.transactional_id = r.string(f, "transactional_id")?;
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        s.topics = r.array(f, "topics", |r| Ok(TransactionTopic::read(r, v)?))?;
        s.group_id = r.nullable_string(f)?;
        s.verify_only = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.transactional_id)?;
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.nullable_string(f, s.group_id.as_deref())?;
        w.bool(s.verify_only);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AddToTransaction {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.transactional_id = g.string();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        s.topics = (0..g.count()).map(|_| TransactionTopic::sample(g, v)).collect();
        s.group_id = if g.null() { None } else { Some(g.string()) };
        s.verify_only = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for AddToTransaction {
    const NAME: &'static str = "AddToTransaction";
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

impl AddToTransaction {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 31;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CommitTransactionalOffsets {
    pub transactional_id: StrBytes,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub add_group: bool,
    pub commit: CommitOffsets,
}

impl CommitTransactionalOffsets {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.transactional_id = r.string(f, "transactional_id")?;
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        s.add_group = r.bool()?;
        s.commit = CommitOffsets::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.transactional_id)?;
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        w.bool(s.add_group);
        s.commit.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CommitTransactionalOffsets {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.transactional_id = g.string();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        s.add_group = g.bool();
        s.commit = CommitOffsets::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for CommitTransactionalOffsets {
    const NAME: &'static str = "CommitTransactionalOffsets";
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

impl CommitTransactionalOffsets {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 32;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EndTransaction {
    pub shard: i32,
    pub shard_epoch: i32,
    pub transactional_id: StrBytes,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub committed: bool,
    pub epoch_change: i8,
}

impl EndTransaction {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.transactional_id = r.string(f, "transactional_id")?;
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        s.committed = r.bool()?;
        s.epoch_change = r.i8()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.transactional_id)?;
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        w.bool(s.committed);
        w.i8(s.epoch_change);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl EndTransaction {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.transactional_id = g.string();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        s.committed = g.bool();
        s.epoch_change = g.i8();
        let _ = (g, v);
        s
    }
}

impl Message for EndTransaction {
    const NAME: &'static str = "EndTransaction";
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

impl EndTransaction {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 33;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CompleteTransaction {
    pub shard: i32,
    pub shard_epoch: i32,
    pub transactional_id: StrBytes,
    pub decision_index: i64,
}

impl CompleteTransaction {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.transactional_id = r.string(f, "transactional_id")?;
        s.decision_index = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.transactional_id)?;
        w.i64(s.decision_index);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CompleteTransaction {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.transactional_id = g.string();
        s.decision_index = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for CompleteTransaction {
    const NAME: &'static str = "CompleteTransaction";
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

impl CompleteTransaction {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 34;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExpireTransactionalIds {
    pub shard: i32,
    pub shard_epoch: i32,
    pub retention_ms: i64,
    pub transactional_ids: Vec<StrBytes>,
}

impl ExpireTransactionalIds {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.retention_ms = r.i64()?;
        s.transactional_ids = r.array(f, "transactional_ids", |r| Ok(r.string(f, "transactional_ids")?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.i64(s.retention_ms);
        w.array(f, &s.transactional_ids, |w, x| { w.string(f, x)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ExpireTransactionalIds {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.retention_ms = g.i64();
        s.transactional_ids = (0..g.count()).map(|_| g.string()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for ExpireTransactionalIds {
    const NAME: &'static str = "ExpireTransactionalIds";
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

impl ExpireTransactionalIds {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 35;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterScramCredentials {
    pub decoy_key: Bytes,
    pub credentials: Vec<ScramCredentialRecord>,
}

impl AlterScramCredentials {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.decoy_key = r.bytes(f, "decoy_key")?;
        s.credentials = r.array(f, "credentials", |r| Ok(ScramCredentialRecord::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.bytes(f, &s.decoy_key)?;
        w.array(f, &s.credentials, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AlterScramCredentials {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.decoy_key = g.bytes();
        s.credentials = (0..g.count()).map(|_| ScramCredentialRecord::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ScramCredentialRecord {
    pub user: StrBytes,
    pub mechanism: i8,
    pub iterations: i32,
    pub salt: Bytes,
    pub stored_key: Bytes,
    pub server_key: Bytes,
    pub former_stored_key: Bytes,
    pub former_server_key: Bytes,
    pub former_until_ms: i64,
    pub is_implied: bool,
    pub is_independent: bool,
    pub is_superseded: bool,
}

impl ScramCredentialRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.user = r.string(f, "user")?;
        s.mechanism = r.i8()?;
        s.iterations = r.i32()?;
        s.salt = r.bytes(f, "salt")?;
        s.stored_key = r.bytes(f, "stored_key")?;
        s.server_key = r.bytes(f, "server_key")?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.former_stored_key = r.bytes(f, "former_stored_key")?,
                    1 => s.former_server_key = r.bytes(f, "former_server_key")?,
                    2 => s.former_until_ms = r.i64()?,
                    3 => s.is_implied = r.bool()?,
                    4 => s.is_independent = r.bool()?,
                    5 => s.is_superseded = r.bool()?,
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
        w.string(f, &s.user)?;
        w.i8(s.mechanism);
        w.i32(s.iterations);
        w.bytes(f, &s.salt)?;
        w.bytes(f, &s.stored_key)?;
        w.bytes(f, &s.server_key)?;
        if f {
            w.unsigned_varint(u32::from(!s.former_stored_key.is_empty()) + u32::from(!s.former_server_key.is_empty()) + u32::from(s.former_until_ms != 0) + u32::from(s.is_implied) + u32::from(s.is_independent) + u32::from(s.is_superseded));
            if !s.former_stored_key.is_empty() { w.tagged_field(0, |w| { w.bytes(f, &s.former_stored_key)?; Ok(()) })?; }
            if !s.former_server_key.is_empty() { w.tagged_field(1, |w| { w.bytes(f, &s.former_server_key)?; Ok(()) })?; }
            if s.former_until_ms != 0 { w.tagged_field(2, |w| { w.i64(s.former_until_ms); Ok(()) })?; }
            if s.is_implied { w.tagged_field(3, |w| { w.bool(s.is_implied); Ok(()) })?; }
            if s.is_independent { w.tagged_field(4, |w| { w.bool(s.is_independent); Ok(()) })?; }
            if s.is_superseded { w.tagged_field(5, |w| { w.bool(s.is_superseded); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ScramCredentialRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.user = g.string();
        s.mechanism = g.i8();
        s.iterations = g.i32();
        s.salt = g.bytes();
        s.stored_key = g.bytes();
        s.server_key = g.bytes();
        s.former_stored_key = g.bytes();
        s.former_server_key = g.bytes();
        s.former_until_ms = g.i64();
        s.is_implied = g.bool();
        s.is_independent = g.bool();
        s.is_superseded = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for AlterScramCredentials {
    const NAME: &'static str = "AlterScramCredentials";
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

impl AlterScramCredentials {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 36;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetEnforcement {
    pub logins: i8,
    pub acls: i8,
}

impl SetEnforcement {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.logins = r.i8()?;
        s.acls = r.i8()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.logins);
        w.i8(s.acls);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetEnforcement {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.logins = g.i8();
        s.acls = g.i8();
        let _ = (g, v);
        s
    }
}

impl Message for SetEnforcement {
    const NAME: &'static str = "SetEnforcement";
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

impl SetEnforcement {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 37;
}

#[derive(Debug, Clone, PartialEq)]
pub struct SetSlowBroker {
    pub broker_id: i32,
    pub cause: i8,
    pub needed_until_ms: i64,
    pub former_id: i32,
}

impl Default for SetSlowBroker {
    fn default() -> Self {
        Self {
            broker_id: -1,
            cause: Default::default(),
            needed_until_ms: -1,
            former_id: -1,
        }
    }
}

impl SetSlowBroker {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.cause = r.i8()?;
        s.needed_until_ms = r.i64()?;
        s.former_id = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.i8(s.cause);
        w.i64(s.needed_until_ms);
        w.i32(s.former_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetSlowBroker {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.cause = g.i8();
        s.needed_until_ms = g.i64();
        s.former_id = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for SetSlowBroker {
    const NAME: &'static str = "SetSlowBroker";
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

impl SetSlowBroker {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 38;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct UpdateModernGroup {
    pub shard: i32,
    pub shard_epoch: i32,
    pub replaces: bool,
    pub group: ModernGroupRecord,
    pub removed_members: Vec<StrBytes>,
}

impl UpdateModernGroup {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.replaces = r.bool()?;
        s.group = ModernGroupRecord::read(r, v)?;
        s.removed_members = r.array(f, "removed_members", |r| Ok(r.string(f, "removed_members")?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.bool(s.replaces);
        s.group.write(w, v)?;
        w.array(f, &s.removed_members, |w, x| { w.string(f, x)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl UpdateModernGroup {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.replaces = g.bool();
        s.group = ModernGroupRecord::sample(g, v);
        s.removed_members = (0..g.count()).map(|_| g.string()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for UpdateModernGroup {
    const NAME: &'static str = "UpdateModernGroup";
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

impl UpdateModernGroup {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 40;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutSharePartition {
    pub group_id: StrBytes,
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub state: SharePartitionRecord,
}

impl PutSharePartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.state = SharePartitionRecord::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.group_id)?;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        s.state.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PutSharePartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.state = SharePartitionRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for PutSharePartition {
    const NAME: &'static str = "PutSharePartition";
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

impl PutSharePartition {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 41;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetShareOffsets {
    pub shard: i32,
    pub shard_epoch: i32,
    pub group_id: StrBytes,
    pub partitions: Vec<ShareOffset>,
}

impl SetShareOffsets {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.shard = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.group_id = r.string(f, "group_id")?;
        s.partitions = r.array(f, "partitions", |r| Ok(ShareOffset::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.shard);
        w.i32(s.shard_epoch);
        w.string(f, &s.group_id)?;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetShareOffsets {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.shard = g.i32();
        s.shard_epoch = g.i32();
        s.group_id = g.string();
        s.partitions = (0..g.count()).map(|_| ShareOffset::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShareOffset {
    pub topic_id: Uuid,
    pub partition: i32,
    pub start_offset: i64,
    pub runs: Vec<ShareRun>,
}

impl ShareOffset {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.start_offset = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.runs = r.array(f, "runs", |r| Ok(ShareRun::read(r, v)?))?,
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
        w.i64(s.start_offset);
        if f {
            w.unsigned_varint(u32::from(!s.runs.is_empty()));
            if !s.runs.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.runs, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ShareOffset {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.start_offset = g.i64();
        s.runs = (0..g.count()).map(|_| ShareRun::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for SetShareOffsets {
    const NAME: &'static str = "SetShareOffsets";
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

impl SetShareOffsets {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 42;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ChangeSharePartitions {
    pub group_id: StrBytes,
    pub partitions: Vec<SharePartitionChange>,
}

impl ChangeSharePartitions {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.partitions = r.array(f, "partitions", |r| Ok(SharePartitionChange::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.group_id)?;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ChangeSharePartitions {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.partitions = (0..g.count()).map(|_| SharePartitionChange::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SharePartitionChange {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub epoch: i64,
    pub start_offset: i64,
    pub runs: Vec<ChangedShareRun>,
}

impl SharePartitionChange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.epoch = r.i64()?;
        s.start_offset = r.i64()?;
        s.runs = r.array(f, "runs", |r| Ok(ChangedShareRun::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        w.i64(s.epoch);
        w.i64(s.start_offset);
        w.array(f, &s.runs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SharePartitionChange {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.epoch = g.i64();
        s.start_offset = g.i64();
        s.runs = (0..g.count()).map(|_| ChangedShareRun::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ChangedShareRun {
    pub first_offset: i64,
    pub run: ShareRun,
}

impl ChangedShareRun {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.first_offset = r.i64()?;
        s.run = ShareRun::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.first_offset);
        s.run.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ChangedShareRun {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.first_offset = g.i64();
        s.run = ShareRun::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for ChangeSharePartitions {
    const NAME: &'static str = "ChangeSharePartitions";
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

impl ChangeSharePartitions {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 43;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaiseLeaderEpoch {
    pub topic_id: Uuid,
    pub leader_epoch: i32,
}

impl RaiseLeaderEpoch {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.leader_epoch = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.leader_epoch);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaiseLeaderEpoch {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.leader_epoch = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for RaiseLeaderEpoch {
    const NAME: &'static str = "RaiseLeaderEpoch";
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

impl RaiseLeaderEpoch {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 50;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetTierLocation {
    pub version: i64,
    pub url: StrBytes,
    pub target: StrBytes,
    pub leaving: StrBytes,
    pub former: Vec<StrBytes>,
}

impl SetTierLocation {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.version = r.i64()?;
        s.url = r.string(f, "url")?;
        s.target = r.string(f, "target")?;
        s.leaving = r.string(f, "leaving")?;
        s.former = r.array(f, "former", |r| Ok(r.string(f, "former")?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.version);
        w.string(f, &s.url)?;
        w.string(f, &s.target)?;
        w.string(f, &s.leaving)?;
        w.array(f, &s.former, |w, x| { w.string(f, x)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetTierLocation {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.version = g.i64();
        s.url = g.string();
        s.target = g.string();
        s.leaving = g.string();
        s.former = (0..g.count()).map(|_| g.string()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for SetTierLocation {
    const NAME: &'static str = "SetTierLocation";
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

impl SetTierLocation {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 51;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AddAcls {
    pub tenant: StrBytes,
    pub acls: Vec<AclRecord>,
}

impl AddAcls {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.acls = r.array(f, "acls", |r| Ok(AclRecord::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.array(f, &s.acls, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AddAcls {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.acls = (0..g.count()).map(|_| AclRecord::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AclRecord {
    pub resource_type: i8,
    pub pattern_type: i8,
    pub resource_name: StrBytes,
    pub principal: StrBytes,
    pub host: StrBytes,
    pub operation: i8,
    pub permission: i8,
}

impl AclRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.resource_type = r.i8()?;
        s.pattern_type = r.i8()?;
        s.resource_name = r.string(f, "resource_name")?;
        s.principal = r.string(f, "principal")?;
        s.host = r.string(f, "host")?;
        s.operation = r.i8()?;
        s.permission = r.i8()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.resource_type);
        w.i8(s.pattern_type);
        w.string(f, &s.resource_name)?;
        w.string(f, &s.principal)?;
        w.string(f, &s.host)?;
        w.i8(s.operation);
        w.i8(s.permission);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AclRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.resource_type = g.i8();
        s.pattern_type = g.i8();
        s.resource_name = g.string();
        s.principal = g.string();
        s.host = g.string();
        s.operation = g.i8();
        s.permission = g.i8();
        let _ = (g, v);
        s
    }
}

impl Message for AddAcls {
    const NAME: &'static str = "AddAcls";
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

impl AddAcls {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 70;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveAcls {
    pub tenant: StrBytes,
    pub acls: Vec<AclRecord>,
}

impl RemoveAcls {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.acls = r.array(f, "acls", |r| Ok(AclRecord::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.array(f, &s.acls, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RemoveAcls {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.acls = (0..g.count()).map(|_| AclRecord::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for RemoveAcls {
    const NAME: &'static str = "RemoveAcls";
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

impl RemoveAcls {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 71;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetQuotas {
    pub tenant: StrBytes,
    pub user: Option<StrBytes>,
    pub client_id: Option<StrBytes>,
    pub ip: Option<StrBytes>,
    pub changes: Vec<QuotaChange>,
}

impl SetQuotas {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.user = r.nullable_string(f)?;
        s.client_id = r.nullable_string(f)?;
        s.ip = r.nullable_string(f)?;
        s.changes = r.array(f, "changes", |r| Ok(QuotaChange::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.nullable_string(f, s.user.as_deref())?;
        w.nullable_string(f, s.client_id.as_deref())?;
        w.nullable_string(f, s.ip.as_deref())?;
        w.array(f, &s.changes, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetQuotas {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.user = if g.null() { None } else { Some(g.string()) };
        s.client_id = if g.null() { None } else { Some(g.string()) };
        s.ip = if g.null() { None } else { Some(g.string()) };
        s.changes = (0..g.count()).map(|_| QuotaChange::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct QuotaChange {
    pub name: StrBytes,
    pub value: f64,
    pub remove: bool,
}

impl QuotaChange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.value = r.f64()?;
        s.remove = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.f64(s.value);
        w.bool(s.remove);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl QuotaChange {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.value = g.f64();
        s.remove = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for SetQuotas {
    const NAME: &'static str = "SetQuotas";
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

impl SetQuotas {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 72;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetLinkStates {
    pub topics: Vec<LinkStateChange>,
}

impl SetLinkStates {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topics = r.array(f, "topics", |r| Ok(LinkStateChange::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetLinkStates {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topics = (0..g.count()).map(|_| LinkStateChange::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkStateChange {
    pub topic_id: Uuid,
    pub state: LinkStateRecord,
}

impl LinkStateChange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.state = LinkStateRecord::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        s.state.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LinkStateChange {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.state = LinkStateRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkStateRecord {
    pub version: i64,
    pub link: StrBytes,
    pub phase: i8,
    pub request: i8,
    pub full: bool,
    pub accepted: Vec<StrBytes>,
    pub notes: Vec<LinkNoteRecord>,
    pub source_configs: Vec<ConfigValue>,
    pub ends: Vec<i64>,
}

impl LinkStateRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.version = r.i64()?;
        s.link = r.string(f, "link")?;
        s.phase = r.i8()?;
        s.request = r.i8()?;
        s.full = r.bool()?;
        s.accepted = r.array(f, "accepted", |r| Ok(r.string(f, "accepted")?))?;
        s.notes = r.array(f, "notes", |r| Ok(LinkNoteRecord::read(r, v)?))?;
        s.source_configs = r.array(f, "source_configs", |r| Ok(ConfigValue::read(r, v)?))?;
        s.ends = r.array(f, "ends", |r| Ok(r.i64()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.version);
        w.string(f, &s.link)?;
        w.i8(s.phase);
        w.i8(s.request);
        w.bool(s.full);
        w.array(f, &s.accepted, |w, x| { w.string(f, x)?; Ok(()) })?;
        w.array(f, &s.notes, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.source_configs, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.ends, |w, x| { w.i64(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LinkStateRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.version = g.i64();
        s.link = g.string();
        s.phase = g.i8();
        s.request = g.i8();
        s.full = g.bool();
        s.accepted = (0..g.count()).map(|_| g.string()).collect();
        s.notes = (0..g.count()).map(|_| LinkNoteRecord::sample(g, v)).collect();
        s.source_configs = (0..g.count()).map(|_| ConfigValue::sample(g, v)).collect();
        s.ends = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LinkNoteRecord {
    pub kind: i8,
    pub partition: i32,
    pub text: StrBytes,
}

impl LinkNoteRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.kind = r.i8()?;
        s.partition = r.i32()?;
        s.text = r.string(f, "text")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.kind);
        w.i32(s.partition);
        w.string(f, &s.text)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LinkNoteRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.kind = g.i8();
        s.partition = g.i32();
        s.text = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for SetLinkStates {
    const NAME: &'static str = "SetLinkStates";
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

impl SetLinkStates {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 80;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SetTableState {
    pub topic_id: Uuid,
    pub state: TableStateRecord,
}

impl SetTableState {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.state = TableStateRecord::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        s.state.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SetTableState {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.state = TableStateRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for SetTableState {
    const NAME: &'static str = "SetTableState";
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

impl SetTableState {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 81;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TableStateRecord {
    pub version: i64,
    pub name: StrBytes,
    pub generation: i32,
    pub following_since_ms: i64,
    pub complete_ms: i64,
    pub problem: StrBytes,
    pub is_blocked: bool,
    pub progress: TableProgress,
    pub schemas: Vec<TableSchema>,
    pub acknowledged_commit: i64,
    pub is_tenants_problem: bool,
    pub forgotten_ends: Vec<i64>,
}

impl TableStateRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.version = r.i64()?;
        s.name = r.string(f, "name")?;
        s.generation = r.i32()?;
        s.following_since_ms = r.i64()?;
        s.complete_ms = r.i64()?;
        s.problem = r.string(f, "problem")?;
        s.is_blocked = r.bool()?;
        s.progress = TableProgress::read(r, v)?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.schemas = r.array(f, "schemas", |r| Ok(TableSchema::read(r, v)?))?,
                    1 => s.acknowledged_commit = r.i64()?,
                    2 => s.is_tenants_problem = r.bool()?,
                    3 => s.forgotten_ends = r.array(f, "forgotten_ends", |r| Ok(r.i64()?))?,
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
        w.i64(s.version);
        w.string(f, &s.name)?;
        w.i32(s.generation);
        w.i64(s.following_since_ms);
        w.i64(s.complete_ms);
        w.string(f, &s.problem)?;
        w.bool(s.is_blocked);
        s.progress.write(w, v)?;
        if f {
            w.unsigned_varint(u32::from(!s.schemas.is_empty()) + u32::from(s.acknowledged_commit != 0) + u32::from(s.is_tenants_problem) + u32::from(!s.forgotten_ends.is_empty()));
            if !s.schemas.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.schemas, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.acknowledged_commit != 0 { w.tagged_field(1, |w| { w.i64(s.acknowledged_commit); Ok(()) })?; }
            if s.is_tenants_problem { w.tagged_field(2, |w| { w.bool(s.is_tenants_problem); Ok(()) })?; }
            if !s.forgotten_ends.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.forgotten_ends, |w, x| { w.i64(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TableStateRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.version = g.i64();
        s.name = g.string();
        s.generation = g.i32();
        s.following_since_ms = g.i64();
        s.complete_ms = g.i64();
        s.problem = g.string();
        s.is_blocked = g.bool();
        s.progress = TableProgress::sample(g, v);
        s.schemas = (0..g.count()).map(|_| TableSchema::sample(g, v)).collect();
        s.acknowledged_commit = g.i64();
        s.is_tenants_problem = g.bool();
        s.forgotten_ends = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct TableProgress {
    pub commit: i64,
    pub committed_ms: i64,
    pub store_id: Uuid,
    pub location: StrBytes,
    pub catalog: StrBytes,
    pub catalog_name: StrBytes,
    pub is_upsert: bool,
    pub ends: Vec<i64>,
    pub skipped: i64,
    pub notes: Vec<StrBytes>,
    pub rows: TableContents,
    pub rejected: TableContents,
    pub rebuild_may_differ: bool,
    pub accepted_configs: i32,
    pub unclean_epochs: i64,
    pub differences: Vec<StrBytes>,
    pub differed_commit: i64,
    pub restored_ends: Vec<i64>,
}

impl Default for TableProgress {
    fn default() -> Self {
        Self {
            commit: Default::default(),
            committed_ms: Default::default(),
            store_id: Default::default(),
            location: Default::default(),
            catalog: Default::default(),
            catalog_name: Default::default(),
            is_upsert: Default::default(),
            ends: Default::default(),
            skipped: Default::default(),
            notes: Default::default(),
            rows: Default::default(),
            rejected: Default::default(),
            rebuild_may_differ: Default::default(),
            accepted_configs: Default::default(),
            unclean_epochs: -1,
            differences: Default::default(),
            differed_commit: Default::default(),
            restored_ends: Default::default(),
        }
    }
}

impl TableProgress {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.commit = r.i64()?;
        s.committed_ms = r.i64()?;
        s.store_id = r.uuid()?;
        s.location = r.string(f, "location")?;
        s.catalog = r.string(f, "catalog")?;
        s.catalog_name = r.string(f, "catalog_name")?;
        s.is_upsert = r.bool()?;
        s.ends = r.array(f, "ends", |r| Ok(r.i64()?))?;
        s.skipped = r.i64()?;
        s.notes = r.array(f, "notes", |r| Ok(r.string(f, "notes")?))?;
        s.rows = TableContents::read(r, v)?;
        s.rejected = TableContents::read(r, v)?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.rebuild_may_differ = r.bool()?,
                    1 => s.accepted_configs = r.i32()?,
                    2 => s.unclean_epochs = r.i64()?,
                    3 => s.differences = r.array(f, "differences", |r| Ok(r.string(f, "differences")?))?,
                    4 => s.differed_commit = r.i64()?,
                    5 => s.restored_ends = r.array(f, "restored_ends", |r| Ok(r.i64()?))?,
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
        w.i64(s.commit);
        w.i64(s.committed_ms);
        w.uuid(s.store_id);
        w.string(f, &s.location)?;
        w.string(f, &s.catalog)?;
        w.string(f, &s.catalog_name)?;
        w.bool(s.is_upsert);
        w.array(f, &s.ends, |w, x| { w.i64(*x); Ok(()) })?;
        w.i64(s.skipped);
        w.array(f, &s.notes, |w, x| { w.string(f, x)?; Ok(()) })?;
        s.rows.write(w, v)?;
        s.rejected.write(w, v)?;
        if f {
            w.unsigned_varint(u32::from(s.rebuild_may_differ) + u32::from(s.accepted_configs != 0) + u32::from(s.unclean_epochs != -1) + u32::from(!s.differences.is_empty()) + u32::from(s.differed_commit != 0) + u32::from(!s.restored_ends.is_empty()));
            if s.rebuild_may_differ { w.tagged_field(0, |w| { w.bool(s.rebuild_may_differ); Ok(()) })?; }
            if s.accepted_configs != 0 { w.tagged_field(1, |w| { w.i32(s.accepted_configs); Ok(()) })?; }
            if s.unclean_epochs != -1 { w.tagged_field(2, |w| { w.i64(s.unclean_epochs); Ok(()) })?; }
            if !s.differences.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.differences, |w, x| { w.string(f, x)?; Ok(()) })?; Ok(()) })?; }
            if s.differed_commit != 0 { w.tagged_field(4, |w| { w.i64(s.differed_commit); Ok(()) })?; }
            if !s.restored_ends.is_empty() { w.tagged_field(5, |w| { w.array(f, &s.restored_ends, |w, x| { w.i64(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TableProgress {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.commit = g.i64();
        s.committed_ms = g.i64();
        s.store_id = g.uuid();
        s.location = g.string();
        s.catalog = g.string();
        s.catalog_name = g.string();
        s.is_upsert = g.bool();
        s.ends = (0..g.count()).map(|_| g.i64()).collect();
        s.skipped = g.i64();
        s.notes = (0..g.count()).map(|_| g.string()).collect();
        s.rows = TableContents::sample(g, v);
        s.rejected = TableContents::sample(g, v);
        s.rebuild_may_differ = g.bool();
        s.accepted_configs = g.i32();
        s.unclean_epochs = g.i64();
        s.differences = (0..g.count()).map(|_| g.string()).collect();
        s.differed_commit = g.i64();
        s.restored_ends = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TableContents {
    pub metadata: StrBytes,
    pub rows: i64,
    pub bytes: i64,
    pub files: i64,
}

impl TableContents {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.metadata = r.string(f, "metadata")?;
        s.rows = r.i64()?;
        s.bytes = r.i64()?;
        s.files = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.metadata)?;
        w.i64(s.rows);
        w.i64(s.bytes);
        w.i64(s.files);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TableContents {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.metadata = g.string();
        s.rows = g.i64();
        s.bytes = g.i64();
        s.files = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TableSchema {
    pub context: StrBytes,
    pub id: i32,
}

impl TableSchema {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.context = r.string(f, "context")?;
        s.id = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.context)?;
        w.i32(s.id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TableSchema {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.context = g.string();
        s.id = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for TableStateRecord {
    const NAME: &'static str = "TableStateRecord";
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

impl TableStateRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 82;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RotatePassword {
    pub user: StrBytes,
    pub until_ms: i64,
    pub keys: Vec<RotatedKeys>,
}

impl RotatePassword {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.user = r.string(f, "user")?;
        s.until_ms = r.i64()?;
        s.keys = r.array(f, "keys", |r| Ok(RotatedKeys::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.user)?;
        w.i64(s.until_ms);
        w.array(f, &s.keys, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RotatePassword {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.user = g.string();
        s.until_ms = g.i64();
        s.keys = (0..g.count()).map(|_| RotatedKeys::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RotatedKeys {
    pub mechanism: i8,
    pub replaced_key: Bytes,
    pub stored_key: Bytes,
    pub server_key: Bytes,
}

impl RotatedKeys {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.mechanism = r.i8()?;
        s.replaced_key = r.bytes(f, "replaced_key")?;
        s.stored_key = r.bytes(f, "stored_key")?;
        s.server_key = r.bytes(f, "server_key")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.mechanism);
        w.bytes(f, &s.replaced_key)?;
        w.bytes(f, &s.stored_key)?;
        w.bytes(f, &s.server_key)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RotatedKeys {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.mechanism = g.i8();
        s.replaced_key = g.bytes();
        s.stored_key = g.bytes();
        s.server_key = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for RotatePassword {
    const NAME: &'static str = "RotatePassword";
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

impl RotatePassword {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 105;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RestoreGroup {
    pub group_id: StrBytes,
    pub topics: Vec<OffsetCommitTopic>,
    pub shares: Vec<ShareOffset>,
}

impl RestoreGroup {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.topics = r.array(f, "topics", |r| Ok(OffsetCommitTopic::read(r, v)?))?;
        s.shares = r.array(f, "shares", |r| Ok(ShareOffset::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.group_id)?;
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.shares, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RestoreGroup {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.topics = (0..g.count()).map(|_| OffsetCommitTopic::sample(g, v)).collect();
        s.shares = (0..g.count()).map(|_| ShareOffset::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for RestoreGroup {
    const NAME: &'static str = "RestoreGroup";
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

impl RestoreGroup {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 106;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AbortTransaction {
    pub transactional_id: StrBytes,
}

impl AbortTransaction {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.transactional_id = r.string(f, "transactional_id")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.transactional_id)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AbortTransaction {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.transactional_id = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for AbortTransaction {
    const NAME: &'static str = "AbortTransaction";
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

impl AbortTransaction {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 107;
}

#[derive(Debug, Clone, PartialEq)]
pub struct RecoverPartition {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub reserved_epoch: i32,
}

impl Default for RecoverPartition {
    fn default() -> Self {
        Self {
            topic_id: Default::default(),
            partition: Default::default(),
            leader_epoch: Default::default(),
            reserved_epoch: -1,
        }
    }
}

impl RecoverPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.reserved_epoch = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i32(s.leader_epoch);
        w.i32(s.reserved_epoch);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RecoverPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.reserved_epoch = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for RecoverPartition {
    const NAME: &'static str = "RecoverPartition";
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

impl RecoverPartition {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 108;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutOperation {
    pub tenant: StrBytes,
    pub id: StrBytes,
    pub version: i32,
    pub owner: Uuid,
    pub lock: StrBytes,
    pub state: StrBytes,
}

impl PutOperation {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.id = r.string(f, "id")?;
        s.version = r.i32()?;
        s.owner = r.uuid()?;
        s.lock = r.string(f, "lock")?;
        s.state = r.string(f, "state")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.string(f, &s.id)?;
        w.i32(s.version);
        w.uuid(s.owner);
        w.string(f, &s.lock)?;
        w.string(f, &s.state)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PutOperation {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.id = g.string();
        s.version = g.i32();
        s.owner = g.uuid();
        s.lock = g.string();
        s.state = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for PutOperation {
    const NAME: &'static str = "PutOperation";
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

impl PutOperation {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 109;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FencedCommand {
    pub tenant: StrBytes,
    pub id: StrBytes,
    pub version: i32,
    pub command_kind: i16,
    pub body: Bytes,
}

impl FencedCommand {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.id = r.string(f, "id")?;
        s.version = r.i32()?;
        s.command_kind = r.i16()?;
        s.body = r.bytes(f, "body")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.string(f, &s.id)?;
        w.i32(s.version);
        w.i16(s.command_kind);
        w.bytes(f, &s.body)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FencedCommand {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.id = g.string();
        s.version = g.i32();
        s.command_kind = g.i16();
        s.body = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for FencedCommand {
    const NAME: &'static str = "FencedCommand";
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

impl FencedCommand {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 146;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaftLogId {
    pub term: i64,
    pub node_id: i64,
    pub index: i64,
}

impl RaftLogId {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.term = r.i64()?;
        s.node_id = r.i64()?;
        s.index = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.term);
        w.i64(s.node_id);
        w.i64(s.index);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaftLogId {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.term = g.i64();
        s.node_id = g.i64();
        s.index = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for RaftLogId {
    const NAME: &'static str = "RaftLogId";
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

impl RaftLogId {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 130;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaftVote {
    pub term: i64,
    pub node_id: i64,
    pub committed: bool,
}

impl RaftVote {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.term = r.i64()?;
        s.node_id = r.i64()?;
        s.committed = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.term);
        w.i64(s.node_id);
        w.bool(s.committed);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaftVote {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.term = g.i64();
        s.node_id = g.i64();
        s.committed = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for RaftVote {
    const NAME: &'static str = "RaftVote";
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

impl RaftVote {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 131;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AppendRequest {
    pub vote: RaftVote,
    pub previous: Vec<RaftLogId>,
    pub committed: Vec<RaftLogId>,
    pub entries: Vec<RaftLogEntry>,
}

impl AppendRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.vote = RaftVote::read(r, v)?;
        s.previous = r.array(f, "previous", |r| Ok(RaftLogId::read(r, v)?))?;
        s.committed = r.array(f, "committed", |r| Ok(RaftLogId::read(r, v)?))?;
        s.entries = r.array(f, "entries", |r| Ok(RaftLogEntry::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        s.vote.write(w, v)?;
        w.array(f, &s.previous, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.committed, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.entries, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AppendRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.vote = RaftVote::sample(g, v);
        s.previous = (0..g.count()).map(|_| RaftLogId::sample(g, v)).collect();
        s.committed = (0..g.count()).map(|_| RaftLogId::sample(g, v)).collect();
        s.entries = (0..g.count()).map(|_| RaftLogEntry::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaftLogEntry {
    pub log_id: RaftLogId,
    pub kind: i8,
    pub body: Bytes,
}

impl RaftLogEntry {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.log_id = RaftLogId::read(r, v)?;
        s.kind = r.i8()?;
        s.body = r.bytes(f, "body")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        s.log_id.write(w, v)?;
        w.i8(s.kind);
        w.bytes(f, &s.body)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaftLogEntry {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.log_id = RaftLogId::sample(g, v);
        s.kind = g.i8();
        s.body = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for AppendRequest {
    const NAME: &'static str = "AppendRequest";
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

impl AppendRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 132;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AppendAnswer {
    pub result: i8,
    pub vote: RaftVote,
}

impl AppendAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.result = r.i8()?;
        s.vote = RaftVote::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.result);
        s.vote.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AppendAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.result = g.i8();
        s.vote = RaftVote::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for AppendAnswer {
    const NAME: &'static str = "AppendAnswer";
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

impl AppendAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 133;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct VoteRequest {
    pub vote: RaftVote,
    pub last: Vec<RaftLogId>,
}

impl VoteRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.vote = RaftVote::read(r, v)?;
        s.last = r.array(f, "last", |r| Ok(RaftLogId::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        s.vote.write(w, v)?;
        w.array(f, &s.last, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl VoteRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.vote = RaftVote::sample(g, v);
        s.last = (0..g.count()).map(|_| RaftLogId::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for VoteRequest {
    const NAME: &'static str = "VoteRequest";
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

impl VoteRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 134;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct VoteAnswer {
    pub vote: RaftVote,
    pub granted: bool,
    pub last: Vec<RaftLogId>,
    pub has_leader: bool,
}

impl VoteAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.vote = RaftVote::read(r, v)?;
        s.granted = r.bool()?;
        s.last = r.array(f, "last", |r| Ok(RaftLogId::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.has_leader = r.bool()?,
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
        s.vote.write(w, v)?;
        w.bool(s.granted);
        w.array(f, &s.last, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.has_leader));
            if s.has_leader { w.tagged_field(0, |w| { w.bool(s.has_leader); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl VoteAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.vote = RaftVote::sample(g, v);
        s.granted = g.bool();
        s.last = (0..g.count()).map(|_| RaftLogId::sample(g, v)).collect();
        s.has_leader = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for VoteAnswer {
    const NAME: &'static str = "VoteAnswer";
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

impl VoteAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 135;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotOffer {
    pub vote: RaftVote,
    pub bytes: i64,
    pub has_majority: bool,
}

impl SnapshotOffer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.vote = RaftVote::read(r, v)?;
        s.bytes = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.has_majority = r.bool()?,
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
        s.vote.write(w, v)?;
        w.i64(s.bytes);
        if f {
            w.unsigned_varint(u32::from(s.has_majority));
            if s.has_majority { w.tagged_field(0, |w| { w.bool(s.has_majority); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotOffer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.vote = RaftVote::sample(g, v);
        s.bytes = g.i64();
        s.has_majority = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotOffer {
    const NAME: &'static str = "SnapshotOffer";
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

impl SnapshotOffer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 136;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ProposeRequest {
    pub batch: Bytes,
}

impl ProposeRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.batch = r.bytes(f, "batch")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.bytes(f, &s.batch)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ProposeRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.batch = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for ProposeRequest {
    const NAME: &'static str = "ProposeRequest";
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

impl ProposeRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 137;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ProposeAnswer {
    pub accepted: bool,
}

impl ProposeAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.accepted = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.bool(s.accepted);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ProposeAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.accepted = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for ProposeAnswer {
    const NAME: &'static str = "ProposeAnswer";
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

impl ProposeAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 138;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct JoinRequest {
    pub node_id: i64,
    pub address: StrBytes,
    pub directory_id: Uuid,
}

impl JoinRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.node_id = r.i64()?;
        s.address = r.string(f, "address")?;
        s.directory_id = r.uuid()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.node_id);
        w.string(f, &s.address)?;
        w.uuid(s.directory_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl JoinRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.node_id = g.i64();
        s.address = g.string();
        s.directory_id = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for JoinRequest {
    const NAME: &'static str = "JoinRequest";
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

impl JoinRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 139;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct JoinAnswer {
    pub result: i8,
    pub detail: StrBytes,
}

impl JoinAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.result = r.i8()?;
        s.detail = r.string(f, "detail")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.result);
        w.string(f, &s.detail)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl JoinAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.result = g.i8();
        s.detail = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for JoinAnswer {
    const NAME: &'static str = "JoinAnswer";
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

impl JoinAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 140;
}

#[derive(Debug, Clone, PartialEq)]
pub struct BeatRequest {
    pub broker_id: i32,
    pub incarnation: Uuid,
    pub full: bool,
    pub journal_sequence: i64,
    pub clock_ms: i64,
    pub hangs: bool,
    pub clock_jumped: bool,
}

impl Default for BeatRequest {
    fn default() -> Self {
        Self {
            broker_id: Default::default(),
            incarnation: Default::default(),
            full: Default::default(),
            journal_sequence: -1,
            clock_ms: Default::default(),
            hangs: Default::default(),
            clock_jumped: Default::default(),
        }
    }
}

impl BeatRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        s.full = r.bool()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.journal_sequence = r.i64()?,
                    1 => s.clock_ms = r.i64()?,
                    2 => s.hangs = r.bool()?,
                    3 => s.clock_jumped = r.bool()?,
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
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        w.bool(s.full);
        if f {
            w.unsigned_varint(u32::from(s.journal_sequence != -1) + u32::from(s.clock_ms != 0) + u32::from(s.hangs) + u32::from(s.clock_jumped));
            if s.journal_sequence != -1 { w.tagged_field(0, |w| { w.i64(s.journal_sequence); Ok(()) })?; }
            if s.clock_ms != 0 { w.tagged_field(1, |w| { w.i64(s.clock_ms); Ok(()) })?; }
            if s.hangs { w.tagged_field(2, |w| { w.bool(s.hangs); Ok(()) })?; }
            if s.clock_jumped { w.tagged_field(3, |w| { w.bool(s.clock_jumped); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl BeatRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        s.full = g.bool();
        s.journal_sequence = g.i64();
        s.clock_ms = g.i64();
        s.hangs = g.bool();
        s.clock_jumped = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for BeatRequest {
    const NAME: &'static str = "BeatRequest";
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

impl BeatRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 141;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct BeatAnswer {
    pub accepted: bool,
    pub full: bool,
    pub index: i64,
    pub clocks: i8,
    pub wrong_clocks: Vec<WrongClock>,
    pub fenced: bool,
    pub withdraws: bool,
    pub lacks_clocks: bool,
}

impl BeatAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.accepted = r.bool()?;
        s.full = r.bool()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.index = r.i64()?,
                    1 => s.clocks = r.i8()?,
                    2 => s.wrong_clocks = r.array(f, "wrong_clocks", |r| Ok(WrongClock::read(r, v)?))?,
                    3 => s.fenced = r.bool()?,
                    4 => s.withdraws = r.bool()?,
                    5 => s.lacks_clocks = r.bool()?,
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
        w.bool(s.accepted);
        w.bool(s.full);
        if f {
            w.unsigned_varint(u32::from(s.index != 0) + u32::from(s.clocks != 0) + u32::from(!s.wrong_clocks.is_empty()) + u32::from(s.fenced) + u32::from(s.withdraws) + u32::from(s.lacks_clocks));
            if s.index != 0 { w.tagged_field(0, |w| { w.i64(s.index); Ok(()) })?; }
            if s.clocks != 0 { w.tagged_field(1, |w| { w.i8(s.clocks); Ok(()) })?; }
            if !s.wrong_clocks.is_empty() { w.tagged_field(2, |w| { w.array(f, &s.wrong_clocks, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.fenced { w.tagged_field(3, |w| { w.bool(s.fenced); Ok(()) })?; }
            if s.withdraws { w.tagged_field(4, |w| { w.bool(s.withdraws); Ok(()) })?; }
            if s.lacks_clocks { w.tagged_field(5, |w| { w.bool(s.lacks_clocks); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl BeatAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.accepted = g.bool();
        s.full = g.bool();
        s.index = g.i64();
        s.clocks = g.i8();
        s.wrong_clocks = (0..g.count()).map(|_| WrongClock::sample(g, v)).collect();
        s.fenced = g.bool();
        s.withdraws = g.bool();
        s.lacks_clocks = g.bool();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct WrongClock {
    pub broker_id: i32,
    pub ahead_ms: i64,
}

impl WrongClock {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.ahead_ms = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.i64(s.ahead_ms);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl WrongClock {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.ahead_ms = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for BeatAnswer {
    const NAME: &'static str = "BeatAnswer";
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

impl BeatAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 142;
}

#[derive(Debug, Clone, PartialEq)]
pub struct ReadRequest {
    pub node_id: i64,
    pub leader_term: i64,
}

impl Default for ReadRequest {
    fn default() -> Self {
        Self {
            node_id: -1,
            leader_term: Default::default(),
        }
    }
}

impl ReadRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.node_id = r.i64()?,
                    1 => s.leader_term = r.i64()?,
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
            w.unsigned_varint(u32::from(s.node_id != -1) + u32::from(s.leader_term != 0));
            if s.node_id != -1 { w.tagged_field(0, |w| { w.i64(s.node_id); Ok(()) })?; }
            if s.leader_term != 0 { w.tagged_field(1, |w| { w.i64(s.leader_term); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReadRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.node_id = g.i64();
        s.leader_term = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for ReadRequest {
    const NAME: &'static str = "ReadRequest";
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

impl ReadRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 143;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReadAnswer {
    pub index: i64,
    pub members: Vec<MemberProgress>,
    pub fenced: bool,
    pub drained: bool,
    pub follows: bool,
}

impl ReadAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.index = r.i64()?;
        s.members = r.array(f, "members", |r| Ok(MemberProgress::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.fenced = r.bool()?,
                    1 => s.drained = r.bool()?,
                    2 => s.follows = r.bool()?,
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
        w.i64(s.index);
        w.array(f, &s.members, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.fenced) + u32::from(s.drained) + u32::from(s.follows));
            if s.fenced { w.tagged_field(0, |w| { w.bool(s.fenced); Ok(()) })?; }
            if s.drained { w.tagged_field(1, |w| { w.bool(s.drained); Ok(()) })?; }
            if s.follows { w.tagged_field(2, |w| { w.bool(s.follows); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReadAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.index = g.i64();
        s.members = (0..g.count()).map(|_| MemberProgress::sample(g, v)).collect();
        s.fenced = g.bool();
        s.drained = g.bool();
        s.follows = g.bool();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MemberProgress {
    pub node_id: i64,
    pub index: i64,
}

impl MemberProgress {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.node_id = r.i64()?;
        s.index = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.node_id);
        w.i64(s.index);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl MemberProgress {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.node_id = g.i64();
        s.index = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for ReadAnswer {
    const NAME: &'static str = "ReadAnswer";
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

impl ReadAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 144;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RemoveRequest {
    pub node_id: i64,
}

impl RemoveRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.node_id = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.node_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RemoveRequest {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.node_id = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for RemoveRequest {
    const NAME: &'static str = "RemoveRequest";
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

impl RemoveRequest {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 145;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CommandBatch {
    pub timestamp: i64,
    pub streams: Vec<CommandStream>,
    pub reset_time: bool,
}

impl CommandBatch {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.timestamp = r.i64()?;
        s.streams = r.array(f, "streams", |r| Ok(CommandStream::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.reset_time = r.bool()?,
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
        w.i64(s.timestamp);
        w.array(f, &s.streams, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.reset_time));
            if s.reset_time { w.tagged_field(0, |w| { w.bool(s.reset_time); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CommandBatch {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.timestamp = g.i64();
        s.streams = (0..g.count()).map(|_| CommandStream::sample(g, v)).collect();
        s.reset_time = g.bool();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct CommandStream {
    pub proposer_kind: i8,
    pub proposer_id: i32,
    pub shard_epoch: i32,
    pub incarnation: Uuid,
    pub first_number: i64,
    pub commands: Vec<EncodedCommand>,
}

impl CommandStream {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.proposer_kind = r.i8()?;
        s.proposer_id = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.incarnation = r.uuid()?;
        s.first_number = r.i64()?;
        s.commands = r.array(f, "commands", |r| Ok(EncodedCommand::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.proposer_kind);
        w.i32(s.proposer_id);
        w.i32(s.shard_epoch);
        w.uuid(s.incarnation);
        w.i64(s.first_number);
        w.array(f, &s.commands, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl CommandStream {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.proposer_kind = g.i8();
        s.proposer_id = g.i32();
        s.shard_epoch = g.i32();
        s.incarnation = g.uuid();
        s.first_number = g.i64();
        s.commands = (0..g.count()).map(|_| EncodedCommand::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EncodedCommand {
    pub kind: u16,
    pub body: Bytes,
}

impl EncodedCommand {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.kind = r.u16()?;
        s.body = r.bytes(f, "body")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.u16(s.kind);
        w.bytes(f, &s.body)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl EncodedCommand {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.kind = g.u16();
        s.body = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for CommandBatch {
    const NAME: &'static str = "CommandBatch";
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

impl CommandBatch {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 100;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaftMembership {
    pub voter_sets: Vec<RaftVoterSet>,
    pub nodes: Vec<RaftNode>,
}

impl RaftMembership {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.voter_sets = r.array(f, "voter_sets", |r| Ok(RaftVoterSet::read(r, v)?))?;
        s.nodes = r.array(f, "nodes", |r| Ok(RaftNode::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.voter_sets, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.nodes, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaftMembership {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.voter_sets = (0..g.count()).map(|_| RaftVoterSet::sample(g, v)).collect();
        s.nodes = (0..g.count()).map(|_| RaftNode::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaftVoterSet {
    pub voters: Vec<i64>,
}

impl RaftVoterSet {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.voters = r.array(f, "voters", |r| Ok(r.i64()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.voters, |w, x| { w.i64(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaftVoterSet {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.voters = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RaftNode {
    pub node_id: i64,
    pub address: StrBytes,
    pub directory_id: Uuid,
}

impl RaftNode {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.node_id = r.i64()?;
        s.address = r.string(f, "address")?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.directory_id = r.uuid()?,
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
        w.i64(s.node_id);
        w.string(f, &s.address)?;
        if f {
            w.unsigned_varint(u32::from(!s.directory_id.is_zero()));
            if !s.directory_id.is_zero() { w.tagged_field(0, |w| { w.uuid(s.directory_id); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RaftNode {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.node_id = g.i64();
        s.address = g.string();
        s.directory_id = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for RaftMembership {
    const NAME: &'static str = "RaftMembership";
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

impl RaftMembership {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 101;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ChangeSchemas {
    pub tenant: StrBytes,
    pub revision: i64,
    pub schemas: Vec<SchemaRecord>,
    pub versions: Vec<SubjectVersion>,
    pub settings: Vec<SchemaSetting>,
    pub used_ids: Vec<UsedSchemaId>,
}

impl ChangeSchemas {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.tenant = r.string(f, "tenant")?;
        s.revision = r.i64()?;
        s.schemas = r.array(f, "schemas", |r| Ok(SchemaRecord::read(r, v)?))?;
        s.versions = r.array(f, "versions", |r| Ok(SubjectVersion::read(r, v)?))?;
        s.settings = r.array(f, "settings", |r| Ok(SchemaSetting::read(r, v)?))?;
        s.used_ids = r.array(f, "used_ids", |r| Ok(UsedSchemaId::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.tenant)?;
        w.i64(s.revision);
        w.array(f, &s.schemas, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.versions, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.settings, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.used_ids, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ChangeSchemas {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.tenant = g.string();
        s.revision = g.i64();
        s.schemas = (0..g.count()).map(|_| SchemaRecord::sample(g, v)).collect();
        s.versions = (0..g.count()).map(|_| SubjectVersion::sample(g, v)).collect();
        s.settings = (0..g.count()).map(|_| SchemaSetting::sample(g, v)).collect();
        s.used_ids = (0..g.count()).map(|_| UsedSchemaId::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SchemaRecord {
    pub context: StrBytes,
    pub id: i32,
    pub guid: Uuid,
    pub digest: Uuid,
    pub format: StrBytes,
    pub length: i32,
    pub compressed: Bytes,
    pub references: Vec<SchemaReference>,
    pub metadata: Bytes,
    pub rule_set: Bytes,
}

impl SchemaRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.context = r.string(f, "context")?;
        s.id = r.i32()?;
        s.guid = r.uuid()?;
        s.digest = r.uuid()?;
        s.format = r.string(f, "format")?;
        s.length = r.i32()?;
        s.compressed = r.bytes(f, "compressed")?;
        s.references = r.array(f, "references", |r| Ok(SchemaReference::read(r, v)?))?;
        s.metadata = r.bytes(f, "metadata")?;
        s.rule_set = r.bytes(f, "rule_set")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.context)?;
        w.i32(s.id);
        w.uuid(s.guid);
        w.uuid(s.digest);
        w.string(f, &s.format)?;
        w.i32(s.length);
        w.bytes(f, &s.compressed)?;
        w.array(f, &s.references, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.bytes(f, &s.metadata)?;
        w.bytes(f, &s.rule_set)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SchemaRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.context = g.string();
        s.id = g.i32();
        s.guid = g.uuid();
        s.digest = g.uuid();
        s.format = g.string();
        s.length = g.i32();
        s.compressed = g.bytes();
        s.references = (0..g.count()).map(|_| SchemaReference::sample(g, v)).collect();
        s.metadata = g.bytes();
        s.rule_set = g.bytes();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SchemaReference {
    pub name: StrBytes,
    pub subject: StrBytes,
    pub version: i32,
}

impl SchemaReference {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.subject = r.string(f, "subject")?;
        s.version = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.string(f, &s.subject)?;
        w.i32(s.version);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SchemaReference {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.subject = g.string();
        s.version = g.i32();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SubjectVersion {
    pub subject: StrBytes,
    pub version: i32,
    pub id: i32,
    pub deleted: bool,
    pub timestamp: i64,
}

impl SubjectVersion {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.subject = r.string(f, "subject")?;
        s.version = r.i32()?;
        s.id = r.i32()?;
        s.deleted = r.bool()?;
        s.timestamp = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.subject)?;
        w.i32(s.version);
        w.i32(s.id);
        w.bool(s.deleted);
        w.i64(s.timestamp);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SubjectVersion {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.subject = g.string();
        s.version = g.i32();
        s.id = g.i32();
        s.deleted = g.bool();
        s.timestamp = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SchemaSetting {
    pub kind: i8,
    pub name: StrBytes,
    pub value: Bytes,
}

impl SchemaSetting {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.kind = r.i8()?;
        s.name = r.string(f, "name")?;
        s.value = r.bytes(f, "value")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.kind);
        w.string(f, &s.name)?;
        w.bytes(f, &s.value)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SchemaSetting {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.kind = g.i8();
        s.name = g.string();
        s.value = g.bytes();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct UsedSchemaId {
    pub context: StrBytes,
    pub id: i32,
}

impl UsedSchemaId {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.context = r.string(f, "context")?;
        s.id = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.context)?;
        w.i32(s.id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl UsedSchemaId {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.context = g.string();
        s.id = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for ChangeSchemas {
    const NAME: &'static str = "ChangeSchemas";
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

impl ChangeSchemas {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 95;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotHeader {
    pub level: i32,
    pub cluster_id: Uuid,
    pub timestamp: i64,
    pub next_producer_id: i64,
    pub has_last_log_id: bool,
    pub term: i64,
    pub node_id: i64,
    pub index: i64,
    pub has_membership_log_id: bool,
    pub membership_term: i64,
    pub membership_node_id: i64,
    pub membership_index: i64,
    pub membership: RaftMembership,
    pub term_starts: Vec<RaftLogId>,
}

impl SnapshotHeader {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.level = r.i32()?;
        s.cluster_id = r.uuid()?;
        s.timestamp = r.i64()?;
        s.next_producer_id = r.i64()?;
        s.has_last_log_id = r.bool()?;
        s.term = r.i64()?;
        s.node_id = r.i64()?;
        s.index = r.i64()?;
        s.has_membership_log_id = r.bool()?;
        s.membership_term = r.i64()?;
        s.membership_node_id = r.i64()?;
        s.membership_index = r.i64()?;
        s.membership = RaftMembership::read(r, v)?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.term_starts = r.array(f, "term_starts", |r| Ok(RaftLogId::read(r, v)?))?,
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
        w.i32(s.level);
        w.uuid(s.cluster_id);
        w.i64(s.timestamp);
        w.i64(s.next_producer_id);
        w.bool(s.has_last_log_id);
        w.i64(s.term);
        w.i64(s.node_id);
        w.i64(s.index);
        w.bool(s.has_membership_log_id);
        w.i64(s.membership_term);
        w.i64(s.membership_node_id);
        w.i64(s.membership_index);
        s.membership.write(w, v)?;
        if f {
            w.unsigned_varint(u32::from(!s.term_starts.is_empty()));
            if !s.term_starts.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.term_starts, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotHeader {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.level = g.i32();
        s.cluster_id = g.uuid();
        s.timestamp = g.i64();
        s.next_producer_id = g.i64();
        s.has_last_log_id = g.bool();
        s.term = g.i64();
        s.node_id = g.i64();
        s.index = g.i64();
        s.has_membership_log_id = g.bool();
        s.membership_term = g.i64();
        s.membership_node_id = g.i64();
        s.membership_index = g.i64();
        s.membership = RaftMembership::sample(g, v);
        s.term_starts = (0..g.count()).map(|_| RaftLogId::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotHeader {
    const NAME: &'static str = "SnapshotHeader";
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

impl SnapshotHeader {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 110;
}

#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotCluster {
    pub topology_index: i64,
    pub controller_id: i32,
    pub features: Vec<SnapshotFeature>,
    pub shards: Vec<SnapshotShard>,
    pub tier_store_id: Uuid,
    pub enforcement: SetEnforcement,
    pub slow_broker: SetSlowBroker,
}

impl Default for SnapshotCluster {
    fn default() -> Self {
        Self {
            topology_index: Default::default(),
            controller_id: -1,
            features: Default::default(),
            shards: Default::default(),
            tier_store_id: Default::default(),
            enforcement: Default::default(),
            slow_broker: Default::default(),
        }
    }
}

impl SnapshotCluster {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topology_index = r.i64()?;
        s.controller_id = r.i32()?;
        s.features = r.array(f, "features", |r| Ok(SnapshotFeature::read(r, v)?))?;
        s.shards = r.array(f, "shards", |r| Ok(SnapshotShard::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.tier_store_id = r.uuid()?,
                    1 => s.enforcement = SetEnforcement::read(r, v)?,
                    2 => s.slow_broker = SetSlowBroker::read(r, v)?,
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
        w.i64(s.topology_index);
        w.i32(s.controller_id);
        w.array(f, &s.features, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.shards, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(!s.tier_store_id.is_zero()) + u32::from(s.enforcement != SetEnforcement::default()) + u32::from(s.slow_broker != SetSlowBroker::default()));
            if !s.tier_store_id.is_zero() { w.tagged_field(0, |w| { w.uuid(s.tier_store_id); Ok(()) })?; }
            if s.enforcement != SetEnforcement::default() { w.tagged_field(1, |w| { s.enforcement.write(w, v)?; Ok(()) })?; }
            if s.slow_broker != SetSlowBroker::default() { w.tagged_field(2, |w| { s.slow_broker.write(w, v)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotCluster {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topology_index = g.i64();
        s.controller_id = g.i32();
        s.features = (0..g.count()).map(|_| SnapshotFeature::sample(g, v)).collect();
        s.shards = (0..g.count()).map(|_| SnapshotShard::sample(g, v)).collect();
        s.tier_store_id = g.uuid();
        s.enforcement = SetEnforcement::sample(g, v);
        s.slow_broker = SetSlowBroker::sample(g, v);
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotFeature {
    pub name: StrBytes,
    pub level: i16,
}

impl SnapshotFeature {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.level = r.i16()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.i16(s.level);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotFeature {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.level = g.i16();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotShard {
    pub owner: i32,
    pub epoch: i32,
}

impl SnapshotShard {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.owner = r.i32()?;
        s.epoch = r.i32()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.owner);
        w.i32(s.epoch);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotShard {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.owner = g.i32();
        s.epoch = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotCluster {
    const NAME: &'static str = "SnapshotCluster";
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

impl SnapshotCluster {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 111;
}

#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotBroker {
    pub broker_id: i32,
    pub incarnation: Uuid,
    pub broker_epoch: i64,
    pub rack: Option<StrBytes>,
    pub listeners: Vec<BrokerListener>,
    pub level_min: i32,
    pub level_max: i32,
    pub fenced: bool,
    pub journal_id: Uuid,
    pub data_directory: Uuid,
    pub journal_sequence: i64,
    pub metadata_index: i64,
    pub slot: StrBytes,
}

impl Default for SnapshotBroker {
    fn default() -> Self {
        Self {
            broker_id: Default::default(),
            incarnation: Default::default(),
            broker_epoch: Default::default(),
            rack: None,
            listeners: Default::default(),
            level_min: Default::default(),
            level_max: Default::default(),
            fenced: Default::default(),
            journal_id: Default::default(),
            data_directory: Default::default(),
            journal_sequence: -1,
            metadata_index: Default::default(),
            slot: Default::default(),
        }
    }
}

impl SnapshotBroker {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.incarnation = r.uuid()?;
        s.broker_epoch = r.i64()?;
        s.rack = r.nullable_string(f)?;
        s.listeners = r.array(f, "listeners", |r| Ok(BrokerListener::read(r, v)?))?;
        s.level_min = r.i32()?;
        s.level_max = r.i32()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.fenced = r.bool()?,
                    1 => s.journal_id = r.uuid()?,
                    2 => s.data_directory = r.uuid()?,
                    3 => s.journal_sequence = r.i64()?,
                    4 => s.metadata_index = r.i64()?,
                    5 => s.slot = r.string(f, "slot")?,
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
        w.i32(s.broker_id);
        w.uuid(s.incarnation);
        w.i64(s.broker_epoch);
        w.nullable_string(f, s.rack.as_deref())?;
        w.array(f, &s.listeners, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i32(s.level_min);
        w.i32(s.level_max);
        if f {
            w.unsigned_varint(u32::from(s.fenced) + u32::from(!s.journal_id.is_zero()) + u32::from(!s.data_directory.is_zero()) + u32::from(s.journal_sequence != -1) + u32::from(s.metadata_index != 0) + u32::from(!s.slot.is_empty()));
            if s.fenced { w.tagged_field(0, |w| { w.bool(s.fenced); Ok(()) })?; }
            if !s.journal_id.is_zero() { w.tagged_field(1, |w| { w.uuid(s.journal_id); Ok(()) })?; }
            if !s.data_directory.is_zero() { w.tagged_field(2, |w| { w.uuid(s.data_directory); Ok(()) })?; }
            if s.journal_sequence != -1 { w.tagged_field(3, |w| { w.i64(s.journal_sequence); Ok(()) })?; }
            if s.metadata_index != 0 { w.tagged_field(4, |w| { w.i64(s.metadata_index); Ok(()) })?; }
            if !s.slot.is_empty() { w.tagged_field(5, |w| { w.string(f, &s.slot)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotBroker {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.incarnation = g.uuid();
        s.broker_epoch = g.i64();
        s.rack = if g.null() { None } else { Some(g.string()) };
        s.listeners = (0..g.count()).map(|_| BrokerListener::sample(g, v)).collect();
        s.level_min = g.i32();
        s.level_max = g.i32();
        s.fenced = g.bool();
        s.journal_id = g.uuid();
        s.data_directory = g.uuid();
        s.journal_sequence = g.i64();
        s.metadata_index = g.i64();
        s.slot = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotBroker {
    const NAME: &'static str = "SnapshotBroker";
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

impl SnapshotBroker {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 112;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotConfigs {
    pub resource_type: i8,
    pub tenant: StrBytes,
    pub resource_name: StrBytes,
    pub configs: Vec<ConfigValue>,
}

impl SnapshotConfigs {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.resource_type = r.i8()?;
        s.tenant = r.string(f, "tenant")?;
        s.resource_name = r.string(f, "resource_name")?;
        s.configs = r.array(f, "configs", |r| Ok(ConfigValue::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.resource_type);
        w.string(f, &s.tenant)?;
        w.string(f, &s.resource_name)?;
        w.array(f, &s.configs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotConfigs {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.resource_type = g.i8();
        s.tenant = g.string();
        s.resource_name = g.string();
        s.configs = (0..g.count()).map(|_| ConfigValue::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotConfigs {
    const NAME: &'static str = "SnapshotConfigs";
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

impl SnapshotConfigs {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 113;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotTopic {
    pub topic_id: Uuid,
    pub tenant: StrBytes,
    pub name: StrBytes,
    pub created_index: i64,
    pub configs: Vec<ConfigValue>,
    pub replica_lists: Vec<PartitionAssignment>,
    pub incarnations: Vec<Uuid>,
    pub partitions: Vec<SnapshotPartition>,
    pub origins: Vec<Uuid>,
    pub link_state: LinkStateRecord,
    pub table_state: TableStateRecord,
}

impl SnapshotTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.tenant = r.string(f, "tenant")?;
        s.name = r.string(f, "name")?;
        s.created_index = r.i64()?;
        s.configs = r.array(f, "configs", |r| Ok(ConfigValue::read(r, v)?))?;
        s.replica_lists = r.array(f, "replica_lists", |r| Ok(PartitionAssignment::read(r, v)?))?;
        s.incarnations = r.array(f, "incarnations", |r| Ok(r.uuid()?))?;
        s.partitions = r.array(f, "partitions", |r| Ok(SnapshotPartition::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.origins = r.array(f, "origins", |r| Ok(r.uuid()?))?,
                    15 => s.link_state = LinkStateRecord::read(r, v)?,
                    16 => s.table_state = TableStateRecord::read(r, v)?,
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
        w.string(f, &s.tenant)?;
        w.string(f, &s.name)?;
        w.i64(s.created_index);
        w.array(f, &s.configs, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.replica_lists, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.incarnations, |w, x| { w.uuid(*x); Ok(()) })?;
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(!s.origins.is_empty()) + u32::from(s.link_state != LinkStateRecord::default()) + u32::from(s.table_state != TableStateRecord::default()));
            if !s.origins.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.origins, |w, x| { w.uuid(*x); Ok(()) })?; Ok(()) })?; }
            if s.link_state != LinkStateRecord::default() { w.tagged_field(15, |w| { s.link_state.write(w, v)?; Ok(()) })?; }
            if s.table_state != TableStateRecord::default() { w.tagged_field(16, |w| { s.table_state.write(w, v)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.tenant = g.string();
        s.name = g.string();
        s.created_index = g.i64();
        s.configs = (0..g.count()).map(|_| ConfigValue::sample(g, v)).collect();
        s.replica_lists = (0..g.count()).map(|_| PartitionAssignment::sample(g, v)).collect();
        s.incarnations = (0..g.count()).map(|_| g.uuid()).collect();
        s.partitions = (0..g.count()).map(|_| SnapshotPartition::sample(g, v)).collect();
        s.origins = (0..g.count()).map(|_| g.uuid()).collect();
        s.link_state = LinkStateRecord::sample(g, v);
        s.table_state = TableStateRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotPartition {
    pub leader: i32,
    pub leader_epoch: i32,
    pub partition_epoch: i32,
    pub incarnation: i32,
    pub replicas: i32,
    pub isr: i32,
    pub unclean_epoch: i32,
    pub former: i32,
    pub target: i32,
    pub reason: i8,
    pub change_index: i64,
    pub successor: i32,
    pub min_isr: i32,
    pub eligible: Vec<i32>,
    pub last_known: Vec<i32>,
}

impl Default for SnapshotPartition {
    fn default() -> Self {
        Self {
            leader: Default::default(),
            leader_epoch: Default::default(),
            partition_epoch: Default::default(),
            incarnation: Default::default(),
            replicas: Default::default(),
            isr: Default::default(),
            unclean_epoch: -1,
            former: -1,
            target: -1,
            reason: Default::default(),
            change_index: Default::default(),
            successor: -1,
            min_isr: 1,
            eligible: Default::default(),
            last_known: Default::default(),
        }
    }
}

impl SnapshotPartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.leader = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.partition_epoch = r.i32()?;
        s.incarnation = r.i32()?;
        s.replicas = r.i32()?;
        s.isr = r.i32()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.unclean_epoch = r.i32()?,
                    1 => s.former = r.i32()?,
                    2 => s.target = r.i32()?,
                    3 => s.reason = r.i8()?,
                    4 => s.change_index = r.i64()?,
                    5 => s.successor = r.i32()?,
                    6 => s.min_isr = r.i32()?,
                    7 => s.eligible = r.array(f, "eligible", |r| Ok(r.i32()?))?,
                    8 => s.last_known = r.array(f, "last_known", |r| Ok(r.i32()?))?,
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
        w.i32(s.leader);
        w.i32(s.leader_epoch);
        w.i32(s.partition_epoch);
        w.i32(s.incarnation);
        w.i32(s.replicas);
        w.i32(s.isr);
        if f {
            w.unsigned_varint(u32::from(s.unclean_epoch != -1) + u32::from(s.former != -1) + u32::from(s.target != -1) + u32::from(s.reason != 0) + u32::from(s.change_index != 0) + u32::from(s.successor != -1) + u32::from(s.min_isr != 1) + u32::from(!s.eligible.is_empty()) + u32::from(!s.last_known.is_empty()));
            if s.unclean_epoch != -1 { w.tagged_field(0, |w| { w.i32(s.unclean_epoch); Ok(()) })?; }
            if s.former != -1 { w.tagged_field(1, |w| { w.i32(s.former); Ok(()) })?; }
            if s.target != -1 { w.tagged_field(2, |w| { w.i32(s.target); Ok(()) })?; }
            if s.reason != 0 { w.tagged_field(3, |w| { w.i8(s.reason); Ok(()) })?; }
            if s.change_index != 0 { w.tagged_field(4, |w| { w.i64(s.change_index); Ok(()) })?; }
            if s.successor != -1 { w.tagged_field(5, |w| { w.i32(s.successor); Ok(()) })?; }
            if s.min_isr != 1 { w.tagged_field(6, |w| { w.i32(s.min_isr); Ok(()) })?; }
            if !s.eligible.is_empty() { w.tagged_field(7, |w| { w.array(f, &s.eligible, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
            if !s.last_known.is_empty() { w.tagged_field(8, |w| { w.array(f, &s.last_known, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.leader = g.i32();
        s.leader_epoch = g.i32();
        s.partition_epoch = g.i32();
        s.incarnation = g.i32();
        s.replicas = g.i32();
        s.isr = g.i32();
        s.unclean_epoch = g.i32();
        s.former = g.i32();
        s.target = g.i32();
        s.reason = g.i8();
        s.change_index = g.i64();
        s.successor = g.i32();
        s.min_isr = g.i32();
        s.eligible = (0..g.count()).map(|_| g.i32()).collect();
        s.last_known = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotTopic {
    const NAME: &'static str = "SnapshotTopic";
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

impl SnapshotTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 114;
}

#[derive(Debug, Clone, PartialEq)]
pub struct GroupRecord {
    pub group_id: StrBytes,
    pub protocol_type: StrBytes,
    pub protocol_name: Option<StrBytes>,
    pub generation: i32,
    pub state: i8,
    pub leader: Option<StrBytes>,
    pub members: Vec<GroupMember>,
    pub state_timestamp: i64,
}

impl Default for GroupRecord {
    fn default() -> Self {
        Self {
            group_id: Default::default(),
            protocol_type: Default::default(),
            protocol_name: None,
            generation: Default::default(),
            state: Default::default(),
            leader: None,
            members: Default::default(),
            state_timestamp: -1,
        }
    }
}

impl GroupRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.protocol_type = r.string(f, "protocol_type")?;
        s.protocol_name = r.nullable_string(f)?;
        s.generation = r.i32()?;
        s.state = r.i8()?;
        s.leader = r.nullable_string(f)?;
        s.members = r.array(f, "members", |r| Ok(GroupMember::read(r, v)?))?;
        s.state_timestamp = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.group_id)?;
        w.string(f, &s.protocol_type)?;
        w.nullable_string(f, s.protocol_name.as_deref())?;
        w.i32(s.generation);
        w.i8(s.state);
        w.nullable_string(f, s.leader.as_deref())?;
        w.array(f, &s.members, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i64(s.state_timestamp);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl GroupRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.protocol_type = g.string();
        s.protocol_name = if g.null() { None } else { Some(g.string()) };
        s.generation = g.i32();
        s.state = g.i8();
        s.leader = if g.null() { None } else { Some(g.string()) };
        s.members = (0..g.count()).map(|_| GroupMember::sample(g, v)).collect();
        s.state_timestamp = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct GroupMember {
    pub member_id: StrBytes,
    pub group_instance_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    pub session_timeout_ms: i32,
    pub rebalance_timeout_ms: i32,
    pub protocols: Vec<GroupMemberProtocol>,
    pub assignment: Bytes,
}

impl GroupMember {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.member_id = r.string(f, "member_id")?;
        s.group_instance_id = r.nullable_string(f)?;
        s.client_id = r.string(f, "client_id")?;
        s.client_host = r.string(f, "client_host")?;
        s.session_timeout_ms = r.i32()?;
        s.rebalance_timeout_ms = r.i32()?;
        s.protocols = r.array(f, "protocols", |r| Ok(GroupMemberProtocol::read(r, v)?))?;
        s.assignment = r.bytes(f, "assignment")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.member_id)?;
        w.nullable_string(f, s.group_instance_id.as_deref())?;
        w.string(f, &s.client_id)?;
        w.string(f, &s.client_host)?;
        w.i32(s.session_timeout_ms);
        w.i32(s.rebalance_timeout_ms);
        w.array(f, &s.protocols, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.bytes(f, &s.assignment)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl GroupMember {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.member_id = g.string();
        s.group_instance_id = if g.null() { None } else { Some(g.string()) };
        s.client_id = g.string();
        s.client_host = g.string();
        s.session_timeout_ms = g.i32();
        s.rebalance_timeout_ms = g.i32();
        s.protocols = (0..g.count()).map(|_| GroupMemberProtocol::sample(g, v)).collect();
        s.assignment = g.bytes();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct GroupMemberProtocol {
    pub name: StrBytes,
    pub metadata: Bytes,
}

impl GroupMemberProtocol {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.metadata = r.bytes(f, "metadata")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.bytes(f, &s.metadata)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl GroupMemberProtocol {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.metadata = g.bytes();
        let _ = (g, v);
        s
    }
}

impl Message for GroupRecord {
    const NAME: &'static str = "GroupRecord";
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

impl GroupRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 115;
}

#[derive(Debug, Clone, PartialEq)]
pub struct SnapshotOffsets {
    pub group_id: StrBytes,
    pub producer_id: i64,
    pub offsets: Vec<SnapshotOffset>,
}

impl Default for SnapshotOffsets {
    fn default() -> Self {
        Self {
            group_id: Default::default(),
            producer_id: -1,
            offsets: Default::default(),
        }
    }
}

impl SnapshotOffsets {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.offsets = r.array(f, "offsets", |r| Ok(SnapshotOffset::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.producer_id = r.i64()?,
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
        w.string(f, &s.group_id)?;
        w.array(f, &s.offsets, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.producer_id != -1));
            if s.producer_id != -1 { w.tagged_field(0, |w| { w.i64(s.producer_id); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotOffsets {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.producer_id = g.i64();
        s.offsets = (0..g.count()).map(|_| SnapshotOffset::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotOffset {
    pub topic_id: Uuid,
    pub partition: i32,
    pub offset: i64,
    pub leader_epoch: i32,
    pub commit_timestamp: i64,
    pub expire_timestamp: i64,
    pub metadata: StrBytes,
    pub place: i64,
}

impl SnapshotOffset {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.offset = r.i64()?;
        s.leader_epoch = r.i32()?;
        s.commit_timestamp = r.i64()?;
        s.expire_timestamp = r.i64()?;
        s.metadata = r.string(f, "metadata")?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.place = r.i64()?,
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
        w.i64(s.offset);
        w.i32(s.leader_epoch);
        w.i64(s.commit_timestamp);
        w.i64(s.expire_timestamp);
        w.string(f, &s.metadata)?;
        if f {
            w.unsigned_varint(u32::from(s.place != 0));
            if s.place != 0 { w.tagged_field(0, |w| { w.i64(s.place); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotOffset {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.offset = g.i64();
        s.leader_epoch = g.i32();
        s.commit_timestamp = g.i64();
        s.expire_timestamp = g.i64();
        s.metadata = g.string();
        s.place = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotOffsets {
    const NAME: &'static str = "SnapshotOffsets";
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

impl SnapshotOffsets {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 116;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotPartitionState {
    pub topic_id: Uuid,
    pub partition: i32,
    pub log_start_offset: i64,
    pub tiered_end_offset: i64,
    pub manifest_version: i64,
    pub root_start_offset: i64,
    pub root_end_offset: i64,
    pub root: Option<Bytes>,
    pub entries: Vec<TierEntry>,
    pub leaving_version: i64,
}

impl SnapshotPartitionState {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.log_start_offset = r.i64()?;
        s.tiered_end_offset = r.i64()?;
        s.manifest_version = r.i64()?;
        s.root_start_offset = r.i64()?;
        s.root_end_offset = r.i64()?;
        s.root = r.nullable_bytes(f)?;
        s.entries = r.array(f, "entries", |r| Ok(TierEntry::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.leaving_version = r.i64()?,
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
        w.i64(s.log_start_offset);
        w.i64(s.tiered_end_offset);
        w.i64(s.manifest_version);
        w.i64(s.root_start_offset);
        w.i64(s.root_end_offset);
        w.nullable_bytes(f, s.root.as_ref())?;
        w.array(f, &s.entries, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.leaving_version != 0));
            if s.leaving_version != 0 { w.tagged_field(0, |w| { w.i64(s.leaving_version); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotPartitionState {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.log_start_offset = g.i64();
        s.tiered_end_offset = g.i64();
        s.manifest_version = g.i64();
        s.root_start_offset = g.i64();
        s.root_end_offset = g.i64();
        s.root = if g.null() { None } else { Some(g.bytes()) };
        s.entries = (0..g.count()).map(|_| TierEntry::sample(g, v)).collect();
        s.leaving_version = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotPartitionState {
    const NAME: &'static str = "SnapshotPartitionState";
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

impl SnapshotPartitionState {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 117;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotDeletedTopic {
    pub topic_id: Uuid,
    pub tenant: StrBytes,
    pub name: StrBytes,
    pub deleted_timestamp: i64,
    pub partitions: Vec<SnapshotPartitionState>,
    pub origins: Vec<Uuid>,
    pub configs: Vec<ConfigValue>,
    pub leader_epochs: Vec<i32>,
    pub replication_factor: i32,
    pub table_state: TableStateRecord,
    pub unclean_epochs: Vec<i32>,
    pub positions: LastPositions,
}

impl SnapshotDeletedTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.tenant = r.string(f, "tenant")?;
        s.name = r.string(f, "name")?;
        s.deleted_timestamp = r.i64()?;
        s.partitions = r.array(f, "partitions", |r| Ok(SnapshotPartitionState::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.origins = r.array(f, "origins", |r| Ok(r.uuid()?))?,
                    1 => s.configs = r.array(f, "configs", |r| Ok(ConfigValue::read(r, v)?))?,
                    2 => s.leader_epochs = r.array(f, "leader_epochs", |r| Ok(r.i32()?))?,
                    3 => s.replication_factor = r.i32()?,
                    4 => s.table_state = TableStateRecord::read(r, v)?,
                    5 => s.unclean_epochs = r.array(f, "unclean_epochs", |r| Ok(r.i32()?))?,
                    6 => s.positions = LastPositions::read(r, v)?,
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
        w.string(f, &s.tenant)?;
        w.string(f, &s.name)?;
        w.i64(s.deleted_timestamp);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(!s.origins.is_empty()) + u32::from(!s.configs.is_empty()) + u32::from(!s.leader_epochs.is_empty()) + u32::from(s.replication_factor != 0) + u32::from(s.table_state != TableStateRecord::default()) + u32::from(!s.unclean_epochs.is_empty()) + u32::from(s.positions != LastPositions::default()));
            if !s.origins.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.origins, |w, x| { w.uuid(*x); Ok(()) })?; Ok(()) })?; }
            if !s.configs.is_empty() { w.tagged_field(1, |w| { w.array(f, &s.configs, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if !s.leader_epochs.is_empty() { w.tagged_field(2, |w| { w.array(f, &s.leader_epochs, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
            if s.replication_factor != 0 { w.tagged_field(3, |w| { w.i32(s.replication_factor); Ok(()) })?; }
            if s.table_state != TableStateRecord::default() { w.tagged_field(4, |w| { s.table_state.write(w, v)?; Ok(()) })?; }
            if !s.unclean_epochs.is_empty() { w.tagged_field(5, |w| { w.array(f, &s.unclean_epochs, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
            if s.positions != LastPositions::default() { w.tagged_field(6, |w| { s.positions.write(w, v)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotDeletedTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.tenant = g.string();
        s.name = g.string();
        s.deleted_timestamp = g.i64();
        s.partitions = (0..g.count()).map(|_| SnapshotPartitionState::sample(g, v)).collect();
        s.origins = (0..g.count()).map(|_| g.uuid()).collect();
        s.configs = (0..g.count()).map(|_| ConfigValue::sample(g, v)).collect();
        s.leader_epochs = (0..g.count()).map(|_| g.i32()).collect();
        s.replication_factor = g.i32();
        s.table_state = TableStateRecord::sample(g, v);
        s.unclean_epochs = (0..g.count()).map(|_| g.i32()).collect();
        s.positions = LastPositions::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotDeletedTopic {
    const NAME: &'static str = "SnapshotDeletedTopic";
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

impl SnapshotDeletedTopic {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 118;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LastPositions {
    pub ends: Vec<i64>,
    pub groups: Vec<FormerGroup>,
    pub group_bytes: i64,
    pub lacks_groups: bool,
}

impl LastPositions {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.ends = r.array(f, "ends", |r| Ok(r.i64()?))?;
        s.groups = r.array(f, "groups", |r| Ok(FormerGroup::read(r, v)?))?;
        s.group_bytes = r.i64()?;
        s.lacks_groups = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.ends, |w, x| { w.i64(*x); Ok(()) })?;
        w.array(f, &s.groups, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i64(s.group_bytes);
        w.bool(s.lacks_groups);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LastPositions {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.ends = (0..g.count()).map(|_| g.i64()).collect();
        s.groups = (0..g.count()).map(|_| FormerGroup::sample(g, v)).collect();
        s.group_bytes = g.i64();
        s.lacks_groups = g.bool();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FormerGroup {
    pub group_id: StrBytes,
    pub offsets: Vec<OffsetCommit>,
    pub shares: Vec<FormerShare>,
}

impl FormerGroup {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.offsets = r.array(f, "offsets", |r| Ok(OffsetCommit::read(r, v)?))?;
        s.shares = r.array(f, "shares", |r| Ok(FormerShare::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.group_id)?;
        w.array(f, &s.offsets, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.shares, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FormerGroup {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.offsets = (0..g.count()).map(|_| OffsetCommit::sample(g, v)).collect();
        s.shares = (0..g.count()).map(|_| FormerShare::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FormerShare {
    pub partition: i32,
    pub state: SharePartitionRecord,
}

impl FormerShare {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.partition = r.i32()?;
        s.state = SharePartitionRecord::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.partition);
        s.state.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FormerShare {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.partition = g.i32();
        s.state = SharePartitionRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for LastPositions {
    const NAME: &'static str = "LastPositions";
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

impl LastPositions {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 129;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotProposer {
    pub proposer_kind: i8,
    pub proposer_id: i32,
    pub shard_epoch: i32,
    pub incarnation: Uuid,
    pub last_number: i64,
    pub results: Vec<SnapshotResult>,
}

impl SnapshotProposer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.proposer_kind = r.i8()?;
        s.proposer_id = r.i32()?;
        s.shard_epoch = r.i32()?;
        s.incarnation = r.uuid()?;
        s.last_number = r.i64()?;
        s.results = r.array(f, "results", |r| Ok(SnapshotResult::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.proposer_kind);
        w.i32(s.proposer_id);
        w.i32(s.shard_epoch);
        w.uuid(s.incarnation);
        w.i64(s.last_number);
        w.array(f, &s.results, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotProposer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.proposer_kind = g.i8();
        s.proposer_id = g.i32();
        s.shard_epoch = g.i32();
        s.incarnation = g.uuid();
        s.last_number = g.i64();
        s.results = (0..g.count()).map(|_| SnapshotResult::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotResult {
    pub kind: i8,
    pub refusal: i8,
    pub value: i64,
    pub count: i32,
    pub partitions: Vec<SnapshotTopicPartition>,
}

impl SnapshotResult {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.kind = r.i8()?;
        s.refusal = r.i8()?;
        s.value = r.i64()?;
        s.count = r.i32()?;
        s.partitions = r.array(f, "partitions", |r| Ok(SnapshotTopicPartition::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.kind);
        w.i8(s.refusal);
        w.i64(s.value);
        w.i32(s.count);
        w.array(f, &s.partitions, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotResult {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.kind = g.i8();
        s.refusal = g.i8();
        s.value = g.i64();
        s.count = g.i32();
        s.partitions = (0..g.count()).map(|_| SnapshotTopicPartition::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotTopicPartition {
    pub topic_id: Uuid,
    pub partition: i32,
}

impl SnapshotTopicPartition {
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
impl SnapshotTopicPartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotProposer {
    const NAME: &'static str = "SnapshotProposer";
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

impl SnapshotProposer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 119;
}

#[derive(Debug, Clone, PartialEq)]
pub struct TransactionRecord {
    pub transactional_id: StrBytes,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub previous_producer_id: i64,
    pub previous_producer_epoch: i16,
    pub next_producer_id: i64,
    pub timeout_ms: i32,
    pub state: i8,
    pub start_timestamp: i64,
    pub update_timestamp: i64,
    pub decision_index: i64,
    pub topics: Vec<TransactionTopic>,
    pub groups: Vec<StrBytes>,
}

impl Default for TransactionRecord {
    fn default() -> Self {
        Self {
            transactional_id: Default::default(),
            producer_id: Default::default(),
            producer_epoch: Default::default(),
            previous_producer_id: -1,
            previous_producer_epoch: -1,
            next_producer_id: -1,
            timeout_ms: Default::default(),
            state: Default::default(),
            start_timestamp: -1,
            update_timestamp: Default::default(),
            decision_index: -1,
            topics: Default::default(),
            groups: Default::default(),
        }
    }
}

impl TransactionRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.transactional_id = r.string(f, "transactional_id")?;
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        s.previous_producer_id = r.i64()?;
        s.previous_producer_epoch = r.i16()?;
        s.next_producer_id = r.i64()?;
        s.timeout_ms = r.i32()?;
        s.state = r.i8()?;
        s.start_timestamp = r.i64()?;
        s.update_timestamp = r.i64()?;
        s.decision_index = r.i64()?;
        s.topics = r.array(f, "topics", |r| Ok(TransactionTopic::read(r, v)?))?;
        s.groups = r.array(f, "groups", |r| Ok(r.string(f, "groups")?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.transactional_id)?;
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        w.i64(s.previous_producer_id);
        w.i16(s.previous_producer_epoch);
        w.i64(s.next_producer_id);
        w.i32(s.timeout_ms);
        w.i8(s.state);
        w.i64(s.start_timestamp);
        w.i64(s.update_timestamp);
        w.i64(s.decision_index);
        w.array(f, &s.topics, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.groups, |w, x| { w.string(f, x)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TransactionRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.transactional_id = g.string();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        s.previous_producer_id = g.i64();
        s.previous_producer_epoch = g.i16();
        s.next_producer_id = g.i64();
        s.timeout_ms = g.i32();
        s.state = g.i8();
        s.start_timestamp = g.i64();
        s.update_timestamp = g.i64();
        s.decision_index = g.i64();
        s.topics = (0..g.count()).map(|_| TransactionTopic::sample(g, v)).collect();
        s.groups = (0..g.count()).map(|_| g.string()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TransactionTopic {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

impl TransactionTopic {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partitions = r.array(f, "partitions", |r| Ok(r.i32()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.array(f, &s.partitions, |w, x| { w.i32(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TransactionTopic {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partitions = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for TransactionRecord {
    const NAME: &'static str = "TransactionRecord";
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

impl TransactionRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 125;
}

#[derive(Debug, Clone, PartialEq)]
pub struct ModernGroupRecord {
    pub group_id: StrBytes,
    pub kind: i8,
    pub epoch: i32,
    pub metadata_hash: i64,
    pub state_timestamp: i64,
    pub members: Vec<ModernGroupMember>,
    pub assignment_epoch: i32,
    pub endpoint_epoch: i32,
    pub topology: Bytes,
    pub source_topics: Vec<StrBytes>,
    pub description: Bytes,
}

impl Default for ModernGroupRecord {
    fn default() -> Self {
        Self {
            group_id: Default::default(),
            kind: Default::default(),
            epoch: Default::default(),
            metadata_hash: Default::default(),
            state_timestamp: -1,
            members: Default::default(),
            assignment_epoch: Default::default(),
            endpoint_epoch: Default::default(),
            topology: Default::default(),
            source_topics: Default::default(),
            description: Default::default(),
        }
    }
}

impl ModernGroupRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.kind = r.i8()?;
        s.epoch = r.i32()?;
        s.metadata_hash = r.i64()?;
        s.state_timestamp = r.i64()?;
        s.members = r.array(f, "members", |r| Ok(ModernGroupMember::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.assignment_epoch = r.i32()?,
                    1 => s.endpoint_epoch = r.i32()?,
                    2 => s.topology = r.bytes(f, "topology")?,
                    3 => s.source_topics = r.array(f, "source_topics", |r| Ok(r.string(f, "source_topics")?))?,
                    4 => s.description = r.bytes(f, "description")?,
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
        w.string(f, &s.group_id)?;
        w.i8(s.kind);
        w.i32(s.epoch);
        w.i64(s.metadata_hash);
        w.i64(s.state_timestamp);
        w.array(f, &s.members, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.assignment_epoch != 0) + u32::from(s.endpoint_epoch != 0) + u32::from(!s.topology.is_empty()) + u32::from(!s.source_topics.is_empty()) + u32::from(!s.description.is_empty()));
            if s.assignment_epoch != 0 { w.tagged_field(0, |w| { w.i32(s.assignment_epoch); Ok(()) })?; }
            if s.endpoint_epoch != 0 { w.tagged_field(1, |w| { w.i32(s.endpoint_epoch); Ok(()) })?; }
            if !s.topology.is_empty() { w.tagged_field(2, |w| { w.bytes(f, &s.topology)?; Ok(()) })?; }
            if !s.source_topics.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.source_topics, |w, x| { w.string(f, x)?; Ok(()) })?; Ok(()) })?; }
            if !s.description.is_empty() { w.tagged_field(4, |w| { w.bytes(f, &s.description)?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ModernGroupRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.kind = g.i8();
        s.epoch = g.i32();
        s.metadata_hash = g.i64();
        s.state_timestamp = g.i64();
        s.members = (0..g.count()).map(|_| ModernGroupMember::sample(g, v)).collect();
        s.assignment_epoch = g.i32();
        s.endpoint_epoch = g.i32();
        s.topology = g.bytes();
        s.source_topics = (0..g.count()).map(|_| g.string()).collect();
        s.description = g.bytes();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct ModernGroupMember {
    pub member_id: StrBytes,
    pub instance_id: Option<StrBytes>,
    pub rack_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    pub rebalance_timeout_ms: i32,
    pub topic_names: Vec<StrBytes>,
    pub topic_regex: Option<StrBytes>,
    pub server_assignor: Option<StrBytes>,
    pub epoch: i32,
    pub previous_epoch: i32,
    pub state: i8,
    pub assigned: Vec<TopicPartitionList>,
    pub revoking: Vec<TopicPartitionList>,
    pub target: Vec<TopicPartitionList>,
    pub classic_session_timeout_ms: i32,
    pub classic_protocols: Vec<GroupMemberProtocol>,
    pub principal: StrBytes,
    pub oldest_commit_epoch: i32,
    pub streams: Bytes,
    pub assignment_epochs: Vec<i32>,
}

impl Default for ModernGroupMember {
    fn default() -> Self {
        Self {
            member_id: Default::default(),
            instance_id: None,
            rack_id: None,
            client_id: Default::default(),
            client_host: Default::default(),
            rebalance_timeout_ms: Default::default(),
            topic_names: Default::default(),
            topic_regex: None,
            server_assignor: None,
            epoch: Default::default(),
            previous_epoch: Default::default(),
            state: Default::default(),
            assigned: Default::default(),
            revoking: Default::default(),
            target: Default::default(),
            classic_session_timeout_ms: -1,
            classic_protocols: Default::default(),
            principal: Default::default(),
            oldest_commit_epoch: Default::default(),
            streams: Default::default(),
            assignment_epochs: Default::default(),
        }
    }
}

impl ModernGroupMember {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.member_id = r.string(f, "member_id")?;
        s.instance_id = r.nullable_string(f)?;
        s.rack_id = r.nullable_string(f)?;
        s.client_id = r.string(f, "client_id")?;
        s.client_host = r.string(f, "client_host")?;
        s.rebalance_timeout_ms = r.i32()?;
        s.topic_names = r.array(f, "topic_names", |r| Ok(r.string(f, "topic_names")?))?;
        s.topic_regex = r.nullable_string(f)?;
        s.server_assignor = r.nullable_string(f)?;
        s.epoch = r.i32()?;
        s.previous_epoch = r.i32()?;
        s.state = r.i8()?;
        s.assigned = r.array(f, "assigned", |r| Ok(TopicPartitionList::read(r, v)?))?;
        s.revoking = r.array(f, "revoking", |r| Ok(TopicPartitionList::read(r, v)?))?;
        s.target = r.array(f, "target", |r| Ok(TopicPartitionList::read(r, v)?))?;
        s.classic_session_timeout_ms = r.i32()?;
        s.classic_protocols = r.array(f, "classic_protocols", |r| Ok(GroupMemberProtocol::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.principal = r.string(f, "principal")?,
                    1 => s.oldest_commit_epoch = r.i32()?,
                    2 => s.streams = r.bytes(f, "streams")?,
                    3 => s.assignment_epochs = r.array(f, "assignment_epochs", |r| Ok(r.i32()?))?,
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
        w.string(f, &s.member_id)?;
        w.nullable_string(f, s.instance_id.as_deref())?;
        w.nullable_string(f, s.rack_id.as_deref())?;
        w.string(f, &s.client_id)?;
        w.string(f, &s.client_host)?;
        w.i32(s.rebalance_timeout_ms);
        w.array(f, &s.topic_names, |w, x| { w.string(f, x)?; Ok(()) })?;
        w.nullable_string(f, s.topic_regex.as_deref())?;
        w.nullable_string(f, s.server_assignor.as_deref())?;
        w.i32(s.epoch);
        w.i32(s.previous_epoch);
        w.i8(s.state);
        w.array(f, &s.assigned, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.revoking, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.target, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i32(s.classic_session_timeout_ms);
        w.array(f, &s.classic_protocols, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(!s.principal.is_empty()) + u32::from(s.oldest_commit_epoch != 0) + u32::from(!s.streams.is_empty()) + u32::from(!s.assignment_epochs.is_empty()));
            if !s.principal.is_empty() { w.tagged_field(0, |w| { w.string(f, &s.principal)?; Ok(()) })?; }
            if s.oldest_commit_epoch != 0 { w.tagged_field(1, |w| { w.i32(s.oldest_commit_epoch); Ok(()) })?; }
            if !s.streams.is_empty() { w.tagged_field(2, |w| { w.bytes(f, &s.streams)?; Ok(()) })?; }
            if !s.assignment_epochs.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.assignment_epochs, |w, x| { w.i32(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ModernGroupMember {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.member_id = g.string();
        s.instance_id = if g.null() { None } else { Some(g.string()) };
        s.rack_id = if g.null() { None } else { Some(g.string()) };
        s.client_id = g.string();
        s.client_host = g.string();
        s.rebalance_timeout_ms = g.i32();
        s.topic_names = (0..g.count()).map(|_| g.string()).collect();
        s.topic_regex = if g.null() { None } else { Some(g.string()) };
        s.server_assignor = if g.null() { None } else { Some(g.string()) };
        s.epoch = g.i32();
        s.previous_epoch = g.i32();
        s.state = g.i8();
        s.assigned = (0..g.count()).map(|_| TopicPartitionList::sample(g, v)).collect();
        s.revoking = (0..g.count()).map(|_| TopicPartitionList::sample(g, v)).collect();
        s.target = (0..g.count()).map(|_| TopicPartitionList::sample(g, v)).collect();
        s.classic_session_timeout_ms = g.i32();
        s.classic_protocols = (0..g.count()).map(|_| GroupMemberProtocol::sample(g, v)).collect();
        s.principal = g.string();
        s.oldest_commit_epoch = g.i32();
        s.streams = g.bytes();
        s.assignment_epochs = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicPartitionList {
    pub topic_id: Uuid,
    pub partitions: Vec<i32>,
}

impl TopicPartitionList {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partitions = r.array(f, "partitions", |r| Ok(r.i32()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.array(f, &s.partitions, |w, x| { w.i32(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TopicPartitionList {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partitions = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for ModernGroupRecord {
    const NAME: &'static str = "ModernGroupRecord";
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

impl ModernGroupRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 128;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsMemberRecord {
    pub topology_epoch: i32,
    pub process_id: StrBytes,
    pub endpoint_host: Option<StrBytes>,
    pub endpoint_port: u16,
    pub tags: Vec<StreamsClientTag>,
    pub assigned: Vec<StreamsTaskList>,
    pub revoking: Vec<StreamsTaskList>,
    pub target: Vec<StreamsTaskList>,
}

impl StreamsMemberRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topology_epoch = r.i32()?;
        s.process_id = r.string(f, "process_id")?;
        s.endpoint_host = r.nullable_string(f)?;
        s.endpoint_port = r.u16()?;
        s.tags = r.array(f, "tags", |r| Ok(StreamsClientTag::read(r, v)?))?;
        s.assigned = r.array(f, "assigned", |r| Ok(StreamsTaskList::read(r, v)?))?;
        s.revoking = r.array(f, "revoking", |r| Ok(StreamsTaskList::read(r, v)?))?;
        s.target = r.array(f, "target", |r| Ok(StreamsTaskList::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.topology_epoch);
        w.string(f, &s.process_id)?;
        w.nullable_string(f, s.endpoint_host.as_deref())?;
        w.u16(s.endpoint_port);
        w.array(f, &s.tags, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.assigned, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.revoking, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.target, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StreamsMemberRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topology_epoch = g.i32();
        s.process_id = g.string();
        s.endpoint_host = if g.null() { None } else { Some(g.string()) };
        s.endpoint_port = g.u16();
        s.tags = (0..g.count()).map(|_| StreamsClientTag::sample(g, v)).collect();
        s.assigned = (0..g.count()).map(|_| StreamsTaskList::sample(g, v)).collect();
        s.revoking = (0..g.count()).map(|_| StreamsTaskList::sample(g, v)).collect();
        s.target = (0..g.count()).map(|_| StreamsTaskList::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsClientTag {
    pub key: StrBytes,
    pub value: StrBytes,
}

impl StreamsClientTag {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.key = r.string(f, "key")?;
        s.value = r.string(f, "value")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.key)?;
        w.string(f, &s.value)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StreamsClientTag {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.key = g.string();
        s.value = g.string();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsTaskList {
    pub role: i8,
    pub subtopology_id: StrBytes,
    pub partitions: Vec<i32>,
}

impl StreamsTaskList {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.role = r.i8()?;
        s.subtopology_id = r.string(f, "subtopology_id")?;
        s.partitions = r.array(f, "partitions", |r| Ok(r.i32()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.role);
        w.string(f, &s.subtopology_id)?;
        w.array(f, &s.partitions, |w, x| { w.i32(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StreamsTaskList {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.role = g.i8();
        s.subtopology_id = g.string();
        s.partitions = (0..g.count()).map(|_| g.i32()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for StreamsMemberRecord {
    const NAME: &'static str = "StreamsMemberRecord";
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

impl StreamsMemberRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 170;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SharePartitionRecord {
    pub epoch: i64,
    pub start_offset: i64,
    pub counted_offset: i64,
    pub topic_partitions: i32,
    pub runs: Vec<ShareRun>,
}

impl SharePartitionRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.epoch = r.i64()?;
        s.start_offset = r.i64()?;
        s.counted_offset = r.i64()?;
        s.topic_partitions = r.i32()?;
        s.runs = r.array(f, "runs", |r| Ok(ShareRun::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.epoch);
        w.i64(s.start_offset);
        w.i64(s.counted_offset);
        w.i32(s.topic_partitions);
        w.array(f, &s.runs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SharePartitionRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.epoch = g.i64();
        s.start_offset = g.i64();
        s.counted_offset = g.i64();
        s.topic_partitions = g.i32();
        s.runs = (0..g.count()).map(|_| ShareRun::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ShareRun {
    pub count: i32,
    pub deliveries: i16,
    pub failure: i8,
    pub until_ms: i64,
    pub holder: i64,
}

impl ShareRun {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.count = r.i32()?;
        s.deliveries = r.i16()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.failure = r.i8()?,
                    1 => s.until_ms = r.i64()?,
                    2 => s.holder = r.i64()?,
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
        w.i32(s.count);
        w.i16(s.deliveries);
        if f {
            w.unsigned_varint(u32::from(s.failure != 0) + u32::from(s.until_ms != 0) + u32::from(s.holder != 0));
            if s.failure != 0 { w.tagged_field(0, |w| { w.i8(s.failure); Ok(()) })?; }
            if s.until_ms != 0 { w.tagged_field(1, |w| { w.i64(s.until_ms); Ok(()) })?; }
            if s.holder != 0 { w.tagged_field(2, |w| { w.i64(s.holder); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ShareRun {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.count = g.i32();
        s.deliveries = g.i16();
        s.failure = g.i8();
        s.until_ms = g.i64();
        s.holder = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for SharePartitionRecord {
    const NAME: &'static str = "SharePartitionRecord";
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

impl SharePartitionRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 126;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotSharePartition {
    pub group_id: StrBytes,
    pub topic_id: Uuid,
    pub partition: i32,
    pub state: SharePartitionRecord,
}

impl SnapshotSharePartition {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_id = r.string(f, "group_id")?;
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.state = SharePartitionRecord::read(r, v)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.group_id)?;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        s.state.write(w, v)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotSharePartition {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_id = g.string();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.state = SharePartitionRecord::sample(g, v);
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotSharePartition {
    const NAME: &'static str = "SnapshotSharePartition";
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

impl SnapshotSharePartition {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 127;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutTenant {
    pub name: StrBytes,
    pub version: i64,
    pub plan: StrBytes,
    pub state: i8,
    pub administrators: Vec<StrBytes>,
    pub limits: Vec<LimitRecord>,
    pub created_timestamp: i64,
    pub restore_timestamp: i64,
    pub undo_timestamp: i64,
}

impl PutTenant {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.version = r.i64()?;
        s.plan = r.string(f, "plan")?;
        s.state = r.i8()?;
        s.administrators = r.array(f, "administrators", |r| Ok(r.string(f, "administrators")?))?;
        s.limits = r.array(f, "limits", |r| Ok(LimitRecord::read(r, v)?))?;
        s.created_timestamp = r.i64()?;
        s.restore_timestamp = r.i64()?;
        s.undo_timestamp = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.i64(s.version);
        w.string(f, &s.plan)?;
        w.i8(s.state);
        w.array(f, &s.administrators, |w, x| { w.string(f, x)?; Ok(()) })?;
        w.array(f, &s.limits, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i64(s.created_timestamp);
        w.i64(s.restore_timestamp);
        w.i64(s.undo_timestamp);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PutTenant {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.version = g.i64();
        s.plan = g.string();
        s.state = g.i8();
        s.administrators = (0..g.count()).map(|_| g.string()).collect();
        s.limits = (0..g.count()).map(|_| LimitRecord::sample(g, v)).collect();
        s.created_timestamp = g.i64();
        s.restore_timestamp = g.i64();
        s.undo_timestamp = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct LimitRecord {
    pub kind: i8,
    pub value: i64,
}

impl LimitRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.kind = r.i8()?;
        s.value = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.kind);
        w.i64(s.value);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl LimitRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.kind = g.i8();
        s.value = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for PutTenant {
    const NAME: &'static str = "PutTenant";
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

impl PutTenant {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 90;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutPlan {
    pub name: StrBytes,
    pub version: i64,
    pub remove: bool,
    pub limits: Vec<LimitRecord>,
    pub policy: Vec<TopicRuleRecord>,
}

impl PutPlan {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.version = r.i64()?;
        s.remove = r.bool()?;
        s.limits = r.array(f, "limits", |r| Ok(LimitRecord::read(r, v)?))?;
        s.policy = r.array(f, "policy", |r| Ok(TopicRuleRecord::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.name)?;
        w.i64(s.version);
        w.bool(s.remove);
        w.array(f, &s.limits, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.policy, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PutPlan {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.version = g.i64();
        s.remove = g.bool();
        s.limits = (0..g.count()).map(|_| LimitRecord::sample(g, v)).collect();
        s.policy = (0..g.count()).map(|_| TopicRuleRecord::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TopicRuleRecord {
    pub config: StrBytes,
    pub default_value: Option<StrBytes>,
    pub min: i64,
    pub max: i64,
    pub allowed: Vec<StrBytes>,
    pub forbidden: bool,
}

impl TopicRuleRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.config = r.string(f, "config")?;
        s.default_value = r.nullable_string(f)?;
        s.min = r.i64()?;
        s.max = r.i64()?;
        s.allowed = r.array(f, "allowed", |r| Ok(r.string(f, "allowed")?))?;
        s.forbidden = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.config)?;
        w.nullable_string(f, s.default_value.as_deref())?;
        w.i64(s.min);
        w.i64(s.max);
        w.array(f, &s.allowed, |w, x| { w.string(f, x)?; Ok(()) })?;
        w.bool(s.forbidden);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TopicRuleRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.config = g.string();
        s.default_value = if g.null() { None } else { Some(g.string()) };
        s.min = g.i64();
        s.max = g.i64();
        s.allowed = (0..g.count()).map(|_| g.string()).collect();
        s.forbidden = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for PutPlan {
    const NAME: &'static str = "PutPlan";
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

impl PutPlan {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 91;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct PutCertificate {
    pub id: StrBytes,
    pub user: StrBytes,
    pub certificate: Bytes,
    pub reinstates: bool,
}

impl PutCertificate {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.id = r.string(f, "id")?;
        s.user = r.string(f, "user")?;
        s.certificate = r.bytes(f, "certificate")?;
        s.reinstates = r.bool()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.string(f, &s.id)?;
        w.string(f, &s.user)?;
        w.bytes(f, &s.certificate)?;
        w.bool(s.reinstates);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PutCertificate {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.id = g.string();
        s.user = g.string();
        s.certificate = g.bytes();
        s.reinstates = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for PutCertificate {
    const NAME: &'static str = "PutCertificate";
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

impl PutCertificate {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 96;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Erase {
    pub id: Uuid,
    pub tenant: StrBytes,
    pub topic: Option<StrBytes>,
    pub deadline_ms: i64,
    pub requested_by: StrBytes,
    pub is_forced: bool,
}

impl Erase {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.id = r.uuid()?;
        s.tenant = r.string(f, "tenant")?;
        s.topic = r.nullable_string(f)?;
        s.deadline_ms = r.i64()?;
        s.requested_by = r.string(f, "requested_by")?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.is_forced = r.bool()?,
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
        w.uuid(s.id);
        w.string(f, &s.tenant)?;
        w.nullable_string(f, s.topic.as_deref())?;
        w.i64(s.deadline_ms);
        w.string(f, &s.requested_by)?;
        if f {
            w.unsigned_varint(u32::from(s.is_forced));
            if s.is_forced { w.tagged_field(0, |w| { w.bool(s.is_forced); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl Erase {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.id = g.uuid();
        s.tenant = g.string();
        s.topic = if g.null() { None } else { Some(g.string()) };
        s.deadline_ms = g.i64();
        s.requested_by = g.string();
        s.is_forced = g.bool();
        let _ = (g, v);
        s
    }
}

impl Message for Erase {
    const NAME: &'static str = "Erase";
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

impl Erase {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 92;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct NoteErasure {
    pub id: Uuid,
    pub broker_id: i32,
    pub blocked: Option<StrBytes>,
}

impl NoteErasure {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.id = r.uuid()?;
        s.broker_id = r.i32()?;
        s.blocked = r.nullable_string(f)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.id);
        w.i32(s.broker_id);
        w.nullable_string(f, s.blocked.as_deref())?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl NoteErasure {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.id = g.uuid();
        s.broker_id = g.i32();
        s.blocked = if g.null() { None } else { Some(g.string()) };
        let _ = (g, v);
        s
    }
}

impl Message for NoteErasure {
    const NAME: &'static str = "NoteErasure";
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

impl NoteErasure {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 93;
}

#[derive(Debug, Clone, PartialEq)]
pub struct ErasureRecord {
    pub id: Uuid,
    pub tenant: StrBytes,
    pub topic: Option<StrBytes>,
    pub topic_ids: Vec<Uuid>,
    pub index: i64,
    pub requested_timestamp: i64,
    pub deadline_timestamp: i64,
    pub requested_by: StrBytes,
    pub brokers_left: Vec<i32>,
    pub blocked_brokers: Vec<BlockedBroker>,
    pub store_done: bool,
    pub store_blocked: Option<StrBytes>,
    pub completed_timestamp: i64,
}

impl Default for ErasureRecord {
    fn default() -> Self {
        Self {
            id: Default::default(),
            tenant: Default::default(),
            topic: None,
            topic_ids: Default::default(),
            index: Default::default(),
            requested_timestamp: Default::default(),
            deadline_timestamp: Default::default(),
            requested_by: Default::default(),
            brokers_left: Default::default(),
            blocked_brokers: Default::default(),
            store_done: Default::default(),
            store_blocked: None,
            completed_timestamp: -1,
        }
    }
}

impl ErasureRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.id = r.uuid()?;
        s.tenant = r.string(f, "tenant")?;
        s.topic = r.nullable_string(f)?;
        s.topic_ids = r.array(f, "topic_ids", |r| Ok(r.uuid()?))?;
        s.index = r.i64()?;
        s.requested_timestamp = r.i64()?;
        s.deadline_timestamp = r.i64()?;
        s.requested_by = r.string(f, "requested_by")?;
        s.brokers_left = r.array(f, "brokers_left", |r| Ok(r.i32()?))?;
        s.blocked_brokers = r.array(f, "blocked_brokers", |r| Ok(BlockedBroker::read(r, v)?))?;
        s.store_done = r.bool()?;
        s.store_blocked = r.nullable_string(f)?;
        s.completed_timestamp = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.id);
        w.string(f, &s.tenant)?;
        w.nullable_string(f, s.topic.as_deref())?;
        w.array(f, &s.topic_ids, |w, x| { w.uuid(*x); Ok(()) })?;
        w.i64(s.index);
        w.i64(s.requested_timestamp);
        w.i64(s.deadline_timestamp);
        w.string(f, &s.requested_by)?;
        w.array(f, &s.brokers_left, |w, x| { w.i32(*x); Ok(()) })?;
        w.array(f, &s.blocked_brokers, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.bool(s.store_done);
        w.nullable_string(f, s.store_blocked.as_deref())?;
        w.i64(s.completed_timestamp);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ErasureRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.id = g.uuid();
        s.tenant = g.string();
        s.topic = if g.null() { None } else { Some(g.string()) };
        s.topic_ids = (0..g.count()).map(|_| g.uuid()).collect();
        s.index = g.i64();
        s.requested_timestamp = g.i64();
        s.deadline_timestamp = g.i64();
        s.requested_by = g.string();
        s.brokers_left = (0..g.count()).map(|_| g.i32()).collect();
        s.blocked_brokers = (0..g.count()).map(|_| BlockedBroker::sample(g, v)).collect();
        s.store_done = g.bool();
        s.store_blocked = if g.null() { None } else { Some(g.string()) };
        s.completed_timestamp = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct BlockedBroker {
    pub broker_id: i32,
    pub reason: StrBytes,
}

impl BlockedBroker {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.broker_id = r.i32()?;
        s.reason = r.string(f, "reason")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.broker_id);
        w.string(f, &s.reason)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl BlockedBroker {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.broker_id = g.i32();
        s.reason = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for ErasureRecord {
    const NAME: &'static str = "ErasureRecord";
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

impl ErasureRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 94;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ReportUsage {
    pub rows: Vec<UsageRow>,
}

impl ReportUsage {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.rows = r.array(f, "rows", |r| Ok(UsageRow::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.rows, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ReportUsage {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.rows = (0..g.count()).map(|_| UsageRow::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct UsageRow {
    pub hour: i64,
    pub broker_id: i32,
    pub tenant: StrBytes,
    pub topic: StrBytes,
    pub figures: Vec<i64>,
}

impl UsageRow {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.hour = r.i64()?;
        s.broker_id = r.i32()?;
        s.tenant = r.string(f, "tenant")?;
        s.topic = r.string(f, "topic")?;
        s.figures = r.array(f, "figures", |r| Ok(r.i64()?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.hour);
        w.i32(s.broker_id);
        w.string(f, &s.tenant)?;
        w.string(f, &s.topic)?;
        w.array(f, &s.figures, |w, x| { w.i64(*x); Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl UsageRow {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.hour = g.i64();
        s.broker_id = g.i32();
        s.tenant = g.string();
        s.topic = g.string();
        s.figures = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for ReportUsage {
    const NAME: &'static str = "ReportUsage";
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

impl ReportUsage {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 100;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ForgetUsage {
    pub hour: i64,
    pub sum: i64,
}

impl ForgetUsage {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.hour = r.i64()?;
        s.sum = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.hour);
        w.i64(s.sum);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ForgetUsage {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.hour = g.i64();
        s.sum = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for ForgetUsage {
    const NAME: &'static str = "ForgetUsage";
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

impl ForgetUsage {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 101;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotDiscardedUsage {
    pub start_hour: i64,
    pub end_hour: i64,
}

impl SnapshotDiscardedUsage {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.start_hour = r.i64()?;
        s.end_hour = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.start_hour);
        w.i64(s.end_hour);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotDiscardedUsage {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.start_hour = g.i64();
        s.end_hour = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for SnapshotDiscardedUsage {
    const NAME: &'static str = "SnapshotDiscardedUsage";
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

impl SnapshotDiscardedUsage {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 102;
}
