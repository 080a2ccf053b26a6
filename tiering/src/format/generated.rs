//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq)]
pub struct SegmentFooter {
    pub topic_id: Uuid,
    pub partition: i32,
    pub leader_epoch: i32,
    pub object_id: Uuid,
    pub base_offset: i64,
    pub end_offset: i64,
    pub created_at_ms: i64,
    pub data_bytes: i64,
    pub block_bytes: i32,
    pub block_checksums: Bytes,
    pub producer_snapshot_bytes: i64,
    pub producer_snapshot_checksum: u32,
    pub max_timestamp: i64,
    pub max_timestamp_offset: i64,
    pub leader_epochs: Vec<FooterEpoch>,
    pub index: Vec<IndexEntry>,
    pub aborted_transactions: Vec<AbortedTransaction>,
    pub open_transaction_offset: i64,
    pub last_source_id: Uuid,
    pub stored_block_bytes: Bytes,
    pub min_timestamp: i64,
    pub parts: Vec<MergedPart>,
    pub merges: i8,
    pub first_created_at_ms: i64,
    pub log_start_offset: i64,
}

impl Default for SegmentFooter {
    fn default() -> Self {
        Self {
            topic_id: Default::default(),
            partition: Default::default(),
            leader_epoch: Default::default(),
            object_id: Default::default(),
            base_offset: Default::default(),
            end_offset: Default::default(),
            created_at_ms: Default::default(),
            data_bytes: Default::default(),
            block_bytes: Default::default(),
            block_checksums: Default::default(),
            producer_snapshot_bytes: Default::default(),
            producer_snapshot_checksum: Default::default(),
            max_timestamp: Default::default(),
            max_timestamp_offset: Default::default(),
            leader_epochs: Default::default(),
            index: Default::default(),
            aborted_transactions: Default::default(),
            open_transaction_offset: -1,
            last_source_id: Default::default(),
            stored_block_bytes: Default::default(),
            min_timestamp: -1,
            parts: Default::default(),
            merges: Default::default(),
            first_created_at_ms: Default::default(),
            log_start_offset: -1,
        }
    }
}

impl SegmentFooter {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.leader_epoch = r.i32()?;
        s.object_id = r.uuid()?;
        s.base_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.created_at_ms = r.i64()?;
        s.data_bytes = r.i64()?;
        s.block_bytes = r.i32()?;
        s.block_checksums = r.bytes(f, "block_checksums")?;
        s.producer_snapshot_bytes = r.i64()?;
        s.producer_snapshot_checksum = r.u32()?;
        s.max_timestamp = r.i64()?;
        s.max_timestamp_offset = r.i64()?;
        s.leader_epochs = r.array(f, "leader_epochs", |r| Ok(FooterEpoch::read(r, v)?))?;
        s.index = r.array(f, "index", |r| Ok(IndexEntry::read(r, v)?))?;
        s.aborted_transactions = r.array(f, "aborted_transactions", |r| Ok(AbortedTransaction::read(r, v)?))?;
        s.open_transaction_offset = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.last_source_id = r.uuid()?,
                    1 => s.stored_block_bytes = r.bytes(f, "stored_block_bytes")?,
                    2 => s.min_timestamp = r.i64()?,
                    3 => s.parts = r.array(f, "parts", |r| Ok(MergedPart::read(r, v)?))?,
                    4 => s.merges = r.i8()?,
                    5 => s.first_created_at_ms = r.i64()?,
                    6 => s.log_start_offset = r.i64()?,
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
        w.uuid(s.object_id);
        w.i64(s.base_offset);
        w.i64(s.end_offset);
        w.i64(s.created_at_ms);
        w.i64(s.data_bytes);
        w.i32(s.block_bytes);
        w.bytes(f, &s.block_checksums)?;
        w.i64(s.producer_snapshot_bytes);
        w.u32(s.producer_snapshot_checksum);
        w.i64(s.max_timestamp);
        w.i64(s.max_timestamp_offset);
        w.array(f, &s.leader_epochs, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.index, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.array(f, &s.aborted_transactions, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.i64(s.open_transaction_offset);
        if f {
            w.unsigned_varint(u32::from(!s.last_source_id.is_zero()) + u32::from(!s.stored_block_bytes.is_empty()) + u32::from(s.min_timestamp != -1) + u32::from(!s.parts.is_empty()) + u32::from(s.merges != 0) + u32::from(s.first_created_at_ms != 0) + u32::from(s.log_start_offset != -1));
            if !s.last_source_id.is_zero() { w.tagged_field(0, |w| { w.uuid(s.last_source_id); Ok(()) })?; }
            if !s.stored_block_bytes.is_empty() { w.tagged_field(1, |w| { w.bytes(f, &s.stored_block_bytes)?; Ok(()) })?; }
            if s.min_timestamp != -1 { w.tagged_field(2, |w| { w.i64(s.min_timestamp); Ok(()) })?; }
            if !s.parts.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.parts, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.merges != 0 { w.tagged_field(4, |w| { w.i8(s.merges); Ok(()) })?; }
            if s.first_created_at_ms != 0 { w.tagged_field(5, |w| { w.i64(s.first_created_at_ms); Ok(()) })?; }
            if s.log_start_offset != -1 { w.tagged_field(6, |w| { w.i64(s.log_start_offset); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SegmentFooter {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.leader_epoch = g.i32();
        s.object_id = g.uuid();
        s.base_offset = g.i64();
        s.end_offset = g.i64();
        s.created_at_ms = g.i64();
        s.data_bytes = g.i64();
        s.block_bytes = g.i32();
        s.block_checksums = g.bytes();
        s.producer_snapshot_bytes = g.i64();
        s.producer_snapshot_checksum = g.u32();
        s.max_timestamp = g.i64();
        s.max_timestamp_offset = g.i64();
        s.leader_epochs = (0..g.count()).map(|_| FooterEpoch::sample(g, v)).collect();
        s.index = (0..g.count()).map(|_| IndexEntry::sample(g, v)).collect();
        s.aborted_transactions = (0..g.count()).map(|_| AbortedTransaction::sample(g, v)).collect();
        s.open_transaction_offset = g.i64();
        s.last_source_id = g.uuid();
        s.stored_block_bytes = g.bytes();
        s.min_timestamp = g.i64();
        s.parts = (0..g.count()).map(|_| MergedPart::sample(g, v)).collect();
        s.merges = g.i8();
        s.first_created_at_ms = g.i64();
        s.log_start_offset = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct FooterEpoch {
    pub leader_epoch: i32,
    pub start_offset: i64,
}

impl FooterEpoch {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.leader_epoch = r.i32()?;
        s.start_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.leader_epoch);
        w.i64(s.start_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl FooterEpoch {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.leader_epoch = g.i32();
        s.start_offset = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct IndexEntry {
    pub offset: i64,
    pub position: i64,
    pub max_timestamp_before: i64,
}

impl IndexEntry {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.offset = r.i64()?;
        s.position = r.i64()?;
        s.max_timestamp_before = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.offset);
        w.i64(s.position);
        w.i64(s.max_timestamp_before);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl IndexEntry {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.offset = g.i64();
        s.position = g.i64();
        s.max_timestamp_before = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AbortedTransaction {
    pub producer_id: i64,
    pub first_offset: i64,
    pub last_offset: i64,
}

impl AbortedTransaction {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.producer_id = r.i64()?;
        s.first_offset = r.i64()?;
        s.last_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.producer_id);
        w.i64(s.first_offset);
        w.i64(s.last_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AbortedTransaction {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.producer_id = g.i64();
        s.first_offset = g.i64();
        s.last_offset = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MergedPart {
    pub end_offset: i64,
    pub data_bytes: i64,
    pub timestamp: i64,
}

impl MergedPart {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.end_offset = r.i64()?;
        s.data_bytes = r.i64()?;
        s.timestamp = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.end_offset);
        w.i64(s.data_bytes);
        w.i64(s.timestamp);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl MergedPart {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.end_offset = g.i64();
        s.data_bytes = g.i64();
        s.timestamp = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for SegmentFooter {
    const NAME: &'static str = "SegmentFooter";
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

impl SegmentFooter {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 1;
}

#[derive(Debug, Clone, PartialEq)]
pub struct SegmentEntry {
    pub object_id: Uuid,
    pub leader_epoch: i32,
    pub base_offset: i64,
    pub end_offset: i64,
    pub data_bytes: i64,
    pub object_bytes: i64,
    pub footer_position: i64,
    pub footer_checksum: u32,
    pub max_timestamp: i64,
    pub created_at_ms: i64,
    pub leader_epochs: Vec<EntryEpoch>,
    pub topic_id: Uuid,
    pub min_timestamp: i64,
    pub merged: Vec<MergeState>,
}

impl Default for SegmentEntry {
    fn default() -> Self {
        Self {
            object_id: Default::default(),
            leader_epoch: Default::default(),
            base_offset: Default::default(),
            end_offset: Default::default(),
            data_bytes: Default::default(),
            object_bytes: Default::default(),
            footer_position: Default::default(),
            footer_checksum: Default::default(),
            max_timestamp: Default::default(),
            created_at_ms: Default::default(),
            leader_epochs: Default::default(),
            topic_id: Default::default(),
            min_timestamp: -1,
            merged: Default::default(),
        }
    }
}

impl SegmentEntry {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.object_id = r.uuid()?;
        s.leader_epoch = r.i32()?;
        s.base_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.data_bytes = r.i64()?;
        s.object_bytes = r.i64()?;
        s.footer_position = r.i64()?;
        s.footer_checksum = r.u32()?;
        s.max_timestamp = r.i64()?;
        s.created_at_ms = r.i64()?;
        s.leader_epochs = r.array(f, "leader_epochs", |r| Ok(EntryEpoch::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.topic_id = r.uuid()?,
                    1 => s.min_timestamp = r.i64()?,
                    2 => s.merged = r.array(f, "merged", |r| Ok(MergeState::read(r, v)?))?,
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
        w.uuid(s.object_id);
        w.i32(s.leader_epoch);
        w.i64(s.base_offset);
        w.i64(s.end_offset);
        w.i64(s.data_bytes);
        w.i64(s.object_bytes);
        w.i64(s.footer_position);
        w.u32(s.footer_checksum);
        w.i64(s.max_timestamp);
        w.i64(s.created_at_ms);
        w.array(f, &s.leader_epochs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(!s.topic_id.is_zero()) + u32::from(s.min_timestamp != -1) + u32::from(!s.merged.is_empty()));
            if !s.topic_id.is_zero() { w.tagged_field(0, |w| { w.uuid(s.topic_id); Ok(()) })?; }
            if s.min_timestamp != -1 { w.tagged_field(1, |w| { w.i64(s.min_timestamp); Ok(()) })?; }
            if !s.merged.is_empty() { w.tagged_field(2, |w| { w.array(f, &s.merged, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SegmentEntry {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.object_id = g.uuid();
        s.leader_epoch = g.i32();
        s.base_offset = g.i64();
        s.end_offset = g.i64();
        s.data_bytes = g.i64();
        s.object_bytes = g.i64();
        s.footer_position = g.i64();
        s.footer_checksum = g.u32();
        s.max_timestamp = g.i64();
        s.created_at_ms = g.i64();
        s.leader_epochs = (0..g.count()).map(|_| EntryEpoch::sample(g, v)).collect();
        s.topic_id = g.uuid();
        s.min_timestamp = g.i64();
        s.merged = (0..g.count()).map(|_| MergeState::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct EntryEpoch {
    pub leader_epoch: i32,
    pub start_offset: i64,
}

impl EntryEpoch {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.leader_epoch = r.i32()?;
        s.start_offset = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.leader_epoch);
        w.i64(s.start_offset);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl EntryEpoch {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.leader_epoch = g.i32();
        s.start_offset = g.i64();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct MergeState {
    pub merges: i8,
    pub parts: i32,
    pub first_created_at_ms: i64,
    pub next_end_offset: i64,
    pub next_data_bytes: i64,
    pub next_timestamp: i64,
    pub deleted_bytes: i64,
    pub deleted_at_ms: i64,
}

impl MergeState {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.merges = r.i8()?;
        s.parts = r.i32()?;
        s.first_created_at_ms = r.i64()?;
        s.next_end_offset = r.i64()?;
        s.next_data_bytes = r.i64()?;
        s.next_timestamp = r.i64()?;
        s.deleted_bytes = r.i64()?;
        s.deleted_at_ms = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.merges);
        w.i32(s.parts);
        w.i64(s.first_created_at_ms);
        w.i64(s.next_end_offset);
        w.i64(s.next_data_bytes);
        w.i64(s.next_timestamp);
        w.i64(s.deleted_bytes);
        w.i64(s.deleted_at_ms);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl MergeState {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.merges = g.i8();
        s.parts = g.i32();
        s.first_created_at_ms = g.i64();
        s.next_end_offset = g.i64();
        s.next_data_bytes = g.i64();
        s.next_timestamp = g.i64();
        s.deleted_bytes = g.i64();
        s.deleted_at_ms = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for SegmentEntry {
    const NAME: &'static str = "SegmentEntry";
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

impl SegmentEntry {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 2;
}

#[derive(Debug, Clone, PartialEq)]
pub struct PageRef {
    pub page_id: Uuid,
    pub leader_epoch: i32,
    pub version: i64,
    pub level: i8,
    pub start_offset: i64,
    pub end_offset: i64,
    pub page_bytes: i32,
    pub page_checksum: u32,
    pub entries: i64,
    pub data_bytes: i64,
    pub object_bytes: i64,
    pub max_timestamp: i64,
    pub last_leader_epoch: i32,
    pub clean_end_offset: i64,
    pub dirty_bytes: i64,
    pub dirty_since_ms: i64,
}

impl Default for PageRef {
    fn default() -> Self {
        Self {
            page_id: Default::default(),
            leader_epoch: Default::default(),
            version: Default::default(),
            level: Default::default(),
            start_offset: Default::default(),
            end_offset: Default::default(),
            page_bytes: Default::default(),
            page_checksum: Default::default(),
            entries: Default::default(),
            data_bytes: Default::default(),
            object_bytes: Default::default(),
            max_timestamp: Default::default(),
            last_leader_epoch: Default::default(),
            clean_end_offset: -1,
            dirty_bytes: Default::default(),
            dirty_since_ms: Default::default(),
        }
    }
}

impl PageRef {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.page_id = r.uuid()?;
        s.leader_epoch = r.i32()?;
        s.version = r.i64()?;
        s.level = r.i8()?;
        s.start_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.page_bytes = r.i32()?;
        s.page_checksum = r.u32()?;
        s.entries = r.i64()?;
        s.data_bytes = r.i64()?;
        s.object_bytes = r.i64()?;
        s.max_timestamp = r.i64()?;
        s.last_leader_epoch = r.i32()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.clean_end_offset = r.i64()?,
                    1 => s.dirty_bytes = r.i64()?,
                    2 => s.dirty_since_ms = r.i64()?,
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
        w.uuid(s.page_id);
        w.i32(s.leader_epoch);
        w.i64(s.version);
        w.i8(s.level);
        w.i64(s.start_offset);
        w.i64(s.end_offset);
        w.i32(s.page_bytes);
        w.u32(s.page_checksum);
        w.i64(s.entries);
        w.i64(s.data_bytes);
        w.i64(s.object_bytes);
        w.i64(s.max_timestamp);
        w.i32(s.last_leader_epoch);
        if f {
            w.unsigned_varint(u32::from(s.clean_end_offset != -1) + u32::from(s.dirty_bytes != 0) + u32::from(s.dirty_since_ms != 0));
            if s.clean_end_offset != -1 { w.tagged_field(0, |w| { w.i64(s.clean_end_offset); Ok(()) })?; }
            if s.dirty_bytes != 0 { w.tagged_field(1, |w| { w.i64(s.dirty_bytes); Ok(()) })?; }
            if s.dirty_since_ms != 0 { w.tagged_field(2, |w| { w.i64(s.dirty_since_ms); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl PageRef {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.page_id = g.uuid();
        s.leader_epoch = g.i32();
        s.version = g.i64();
        s.level = g.i8();
        s.start_offset = g.i64();
        s.end_offset = g.i64();
        s.page_bytes = g.i32();
        s.page_checksum = g.u32();
        s.entries = g.i64();
        s.data_bytes = g.i64();
        s.object_bytes = g.i64();
        s.max_timestamp = g.i64();
        s.last_leader_epoch = g.i32();
        s.clean_end_offset = g.i64();
        s.dirty_bytes = g.i64();
        s.dirty_since_ms = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for PageRef {
    const NAME: &'static str = "PageRef";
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

impl PageRef {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 3;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ManifestPage {
    pub topic_id: Uuid,
    pub partition: i32,
    pub version: i64,
    pub level: i8,
    pub items: Vec<Bytes>,
}

impl ManifestPage {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.version = r.i64()?;
        s.level = r.i8()?;
        s.items = r.array(f, "items", |r| Ok(r.bytes(f, "items")?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.version);
        w.i8(s.level);
        w.array(f, &s.items, |w, x| { w.bytes(f, x)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ManifestPage {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.version = g.i64();
        s.level = g.i8();
        s.items = (0..g.count()).map(|_| g.bytes()).collect();
        let _ = (g, v);
        s
    }
}

impl Message for ManifestPage {
    const NAME: &'static str = "ManifestPage";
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

impl ManifestPage {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 4;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TrashList {
    pub topic_id: Uuid,
    pub partition: i32,
    pub removed_at_ms: i64,
    pub due_ms: i64,
    pub version: i64,
    pub items: Vec<TrashItem>,
}

impl TrashList {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.removed_at_ms = r.i64()?;
        s.due_ms = r.i64()?;
        s.version = r.i64()?;
        s.items = r.array(f, "items", |r| Ok(TrashItem::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.uuid(s.topic_id);
        w.i32(s.partition);
        w.i64(s.removed_at_ms);
        w.i64(s.due_ms);
        w.i64(s.version);
        w.array(f, &s.items, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TrashList {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.removed_at_ms = g.i64();
        s.due_ms = g.i64();
        s.version = g.i64();
        s.items = (0..g.count()).map(|_| TrashItem::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TrashItem {
    pub kind: i8,
    pub id: Uuid,
    pub leader_epoch: i32,
    pub number: i64,
    pub level: i8,
    pub end_offset: i64,
    pub bytes: i64,
}

impl TrashItem {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.kind = r.i8()?;
        s.id = r.uuid()?;
        s.leader_epoch = r.i32()?;
        s.number = r.i64()?;
        s.level = r.i8()?;
        s.end_offset = r.i64()?;
        s.bytes = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i8(s.kind);
        w.uuid(s.id);
        w.i32(s.leader_epoch);
        w.i64(s.number);
        w.i8(s.level);
        w.i64(s.end_offset);
        w.i64(s.bytes);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TrashItem {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.kind = g.i8();
        s.id = g.uuid();
        s.leader_epoch = g.i32();
        s.number = g.i64();
        s.level = g.i8();
        s.end_offset = g.i64();
        s.bytes = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for TrashList {
    const NAME: &'static str = "TrashList";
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

impl TrashList {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 5;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct OwnerRecord {
    pub cluster_id: Uuid,
    pub claimed_at_ms: i64,
    pub store_id: Uuid,
    pub writer: Uuid,
    pub refreshes: i64,
    pub challenger: Uuid,
    pub start: Uuid,
    pub machine: Uuid,
}

impl OwnerRecord {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.cluster_id = r.uuid()?;
        s.claimed_at_ms = r.i64()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.store_id = r.uuid()?,
                    1 => s.writer = r.uuid()?,
                    2 => s.refreshes = r.i64()?,
                    3 => s.challenger = r.uuid()?,
                    4 => s.start = r.uuid()?,
                    5 => s.machine = r.uuid()?,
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
        w.uuid(s.cluster_id);
        w.i64(s.claimed_at_ms);
        if f {
            w.unsigned_varint(u32::from(!s.store_id.is_zero()) + u32::from(!s.writer.is_zero()) + u32::from(s.refreshes != 0) + u32::from(!s.challenger.is_zero()) + u32::from(!s.start.is_zero()) + u32::from(!s.machine.is_zero()));
            if !s.store_id.is_zero() { w.tagged_field(0, |w| { w.uuid(s.store_id); Ok(()) })?; }
            if !s.writer.is_zero() { w.tagged_field(1, |w| { w.uuid(s.writer); Ok(()) })?; }
            if s.refreshes != 0 { w.tagged_field(2, |w| { w.i64(s.refreshes); Ok(()) })?; }
            if !s.challenger.is_zero() { w.tagged_field(3, |w| { w.uuid(s.challenger); Ok(()) })?; }
            if !s.start.is_zero() { w.tagged_field(4, |w| { w.uuid(s.start); Ok(()) })?; }
            if !s.machine.is_zero() { w.tagged_field(5, |w| { w.uuid(s.machine); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl OwnerRecord {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.cluster_id = g.uuid();
        s.claimed_at_ms = g.i64();
        s.store_id = g.uuid();
        s.writer = g.uuid();
        s.refreshes = g.i64();
        s.challenger = g.uuid();
        s.start = g.uuid();
        s.machine = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for OwnerRecord {
    const NAME: &'static str = "OwnerRecord";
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

impl OwnerRecord {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 6;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ProducerSnapshot {
    pub producers: Vec<ProducerEntry>,
}

impl ProducerSnapshot {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.producers = r.array(f, "producers", |r| Ok(ProducerEntry::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.producers, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ProducerSnapshot {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.producers = (0..g.count()).map(|_| ProducerEntry::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct ProducerEntry {
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub coordinator_epoch: i32,
    pub last_timestamp: i64,
    pub transaction_first_offset: i64,
    pub last_marker_offset: i64,
    pub decision_index: i64,
    pub batches: Vec<SnapshotBatch>,
}

impl Default for ProducerEntry {
    fn default() -> Self {
        Self {
            producer_id: Default::default(),
            producer_epoch: Default::default(),
            coordinator_epoch: Default::default(),
            last_timestamp: Default::default(),
            transaction_first_offset: -1,
            last_marker_offset: -1,
            decision_index: -1,
            batches: Default::default(),
        }
    }
}

impl ProducerEntry {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.producer_id = r.i64()?;
        s.producer_epoch = r.i16()?;
        s.coordinator_epoch = r.i32()?;
        s.last_timestamp = r.i64()?;
        s.transaction_first_offset = r.i64()?;
        s.last_marker_offset = r.i64()?;
        s.batches = r.array(f, "batches", |r| Ok(SnapshotBatch::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.decision_index = r.i64()?,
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
        w.i64(s.producer_id);
        w.i16(s.producer_epoch);
        w.i32(s.coordinator_epoch);
        w.i64(s.last_timestamp);
        w.i64(s.transaction_first_offset);
        w.i64(s.last_marker_offset);
        w.array(f, &s.batches, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.decision_index != -1));
            if s.decision_index != -1 { w.tagged_field(0, |w| { w.i64(s.decision_index); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ProducerEntry {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.producer_id = g.i64();
        s.producer_epoch = g.i16();
        s.coordinator_epoch = g.i32();
        s.last_timestamp = g.i64();
        s.transaction_first_offset = g.i64();
        s.last_marker_offset = g.i64();
        s.decision_index = g.i64();
        s.batches = (0..g.count()).map(|_| SnapshotBatch::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct SnapshotBatch {
    pub first_sequence: i32,
    pub last_sequence: i32,
    pub base_offset: i64,
    pub end_offset: i64,
    pub timestamp: i64,
}

impl SnapshotBatch {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.first_sequence = r.i32()?;
        s.last_sequence = r.i32()?;
        s.base_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.timestamp = r.i64()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i32(s.first_sequence);
        w.i32(s.last_sequence);
        w.i64(s.base_offset);
        w.i64(s.end_offset);
        w.i64(s.timestamp);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl SnapshotBatch {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.first_sequence = g.i32();
        s.last_sequence = g.i32();
        s.base_offset = g.i64();
        s.end_offset = g.i64();
        s.timestamp = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for ProducerSnapshot {
    const NAME: &'static str = "ProducerSnapshot";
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

impl ProducerSnapshot {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 7;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct TailDirectory {
    pub ranges: Vec<TailRange>,
}

impl TailDirectory {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.ranges = r.array(f, "ranges", |r| Ok(TailRange::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.ranges, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TailDirectory {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.ranges = (0..g.count()).map(|_| TailRange::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct TailRange {
    pub topic_id: Uuid,
    pub partition: i32,
    pub start_offset: i64,
    pub end_offset: i64,
    pub position: i64,
    pub data_bytes: i64,
    pub data_checksum: u32,
    pub leader_epoch: i32,
    pub log_start_offset: i64,
    pub original_bytes: i64,
    pub unconfirmed_offsets: i64,
}

impl Default for TailRange {
    fn default() -> Self {
        Self {
            topic_id: Default::default(),
            partition: Default::default(),
            start_offset: Default::default(),
            end_offset: Default::default(),
            position: Default::default(),
            data_bytes: Default::default(),
            data_checksum: Default::default(),
            leader_epoch: -1,
            log_start_offset: -1,
            original_bytes: Default::default(),
            unconfirmed_offsets: Default::default(),
        }
    }
}

impl TailRange {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.topic_id = r.uuid()?;
        s.partition = r.i32()?;
        s.start_offset = r.i64()?;
        s.end_offset = r.i64()?;
        s.position = r.i64()?;
        s.data_bytes = r.i64()?;
        s.data_checksum = r.u32()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.leader_epoch = r.i32()?,
                    1 => s.log_start_offset = r.i64()?,
                    2 => s.original_bytes = r.i64()?,
                    3 => s.unconfirmed_offsets = r.i64()?,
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
        w.i64(s.end_offset);
        w.i64(s.position);
        w.i64(s.data_bytes);
        w.u32(s.data_checksum);
        if f {
            w.unsigned_varint(u32::from(s.leader_epoch != -1) + u32::from(s.log_start_offset != -1) + u32::from(s.original_bytes != 0) + u32::from(s.unconfirmed_offsets != 0));
            if s.leader_epoch != -1 { w.tagged_field(0, |w| { w.i32(s.leader_epoch); Ok(()) })?; }
            if s.log_start_offset != -1 { w.tagged_field(1, |w| { w.i64(s.log_start_offset); Ok(()) })?; }
            if s.original_bytes != 0 { w.tagged_field(2, |w| { w.i64(s.original_bytes); Ok(()) })?; }
            if s.unconfirmed_offsets != 0 { w.tagged_field(3, |w| { w.i64(s.unconfirmed_offsets); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl TailRange {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.start_offset = g.i64();
        s.end_offset = g.i64();
        s.position = g.i64();
        s.data_bytes = g.i64();
        s.data_checksum = g.u32();
        s.leader_epoch = g.i32();
        s.log_start_offset = g.i64();
        s.original_bytes = g.i64();
        s.unconfirmed_offsets = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for TailDirectory {
    const NAME: &'static str = "TailDirectory";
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

impl TailDirectory {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 8;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RestorePoint {
    pub snapshot: Bytes,
    pub ends: Vec<RestoreEnd>,
    pub names_objects: bool,
    pub tails: Vec<StrBytes>,
    pub is_kept: bool,
}

impl RestorePoint {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.snapshot = r.bytes(f, "snapshot")?;
        s.ends = r.array(f, "ends", |r| Ok(RestoreEnd::read(r, v)?))?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.names_objects = r.bool()?,
                    1 => s.tails = r.array(f, "tails", |r| Ok(r.string(f, "tails")?))?,
                    2 => s.is_kept = r.bool()?,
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
        w.bytes(f, &s.snapshot)?;
        w.array(f, &s.ends, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f {
            w.unsigned_varint(u32::from(s.names_objects) + u32::from(!s.tails.is_empty()) + u32::from(s.is_kept));
            if s.names_objects { w.tagged_field(0, |w| { w.bool(s.names_objects); Ok(()) })?; }
            if !s.tails.is_empty() { w.tagged_field(1, |w| { w.array(f, &s.tails, |w, x| { w.string(f, x)?; Ok(()) })?; Ok(()) })?; }
            if s.is_kept { w.tagged_field(2, |w| { w.bool(s.is_kept); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RestorePoint {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.snapshot = g.bytes();
        s.ends = (0..g.count()).map(|_| RestoreEnd::sample(g, v)).collect();
        s.names_objects = g.bool();
        s.tails = (0..g.count()).map(|_| g.string()).collect();
        s.is_kept = g.bool();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct RestoreEnd {
    pub topic_id: Uuid,
    pub partition: i32,
    pub end_offset: i64,
    pub is_tiered: bool,
    pub start_offset: i64,
    pub segments: Vec<NamedSegment>,
    pub is_uncertain: bool,
    pub marked_producers: Vec<i64>,
}

impl RestoreEnd {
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
                    0 => s.start_offset = r.i64()?,
                    1 => s.segments = r.array(f, "segments", |r| Ok(NamedSegment::read(r, v)?))?,
                    2 => s.is_uncertain = r.bool()?,
                    3 => s.marked_producers = r.array(f, "marked_producers", |r| Ok(r.i64()?))?,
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
            w.unsigned_varint(u32::from(s.start_offset != 0) + u32::from(!s.segments.is_empty()) + u32::from(s.is_uncertain) + u32::from(!s.marked_producers.is_empty()));
            if s.start_offset != 0 { w.tagged_field(0, |w| { w.i64(s.start_offset); Ok(()) })?; }
            if !s.segments.is_empty() { w.tagged_field(1, |w| { w.array(f, &s.segments, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
            if s.is_uncertain { w.tagged_field(2, |w| { w.bool(s.is_uncertain); Ok(()) })?; }
            if !s.marked_producers.is_empty() { w.tagged_field(3, |w| { w.array(f, &s.marked_producers, |w, x| { w.i64(*x); Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl RestoreEnd {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.topic_id = g.uuid();
        s.partition = g.i32();
        s.end_offset = g.i64();
        s.is_tiered = g.bool();
        s.start_offset = g.i64();
        s.segments = (0..g.count()).map(|_| NamedSegment::sample(g, v)).collect();
        s.is_uncertain = g.bool();
        s.marked_producers = (0..g.count()).map(|_| g.i64()).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct NamedSegment {
    pub base_offset: i64,
    pub leader_epoch: i32,
    pub object_id: Uuid,
}

impl NamedSegment {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.base_offset = r.i64()?;
        s.leader_epoch = r.i32()?;
        s.object_id = r.uuid()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.base_offset);
        w.i32(s.leader_epoch);
        w.uuid(s.object_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl NamedSegment {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.base_offset = g.i64();
        s.leader_epoch = g.i32();
        s.object_id = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for RestorePoint {
    const NAME: &'static str = "RestorePoint";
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

impl RestorePoint {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 9;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct ErasureEntry {
    pub id: Uuid,
    pub tenant: StrBytes,
    pub topic: Option<StrBytes>,
    pub topic_ids: Vec<Uuid>,
    pub store_id: Uuid,
    pub index: i64,
    pub former_store_ids: Vec<Uuid>,
    pub requested_at_ms: i64,
    pub deadline_at_ms: i64,
    pub requested_by: StrBytes,
    pub kept_until_ms: i64,
}

impl ErasureEntry {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.id = r.uuid()?;
        s.tenant = r.string(f, "tenant")?;
        s.topic = r.nullable_string(f)?;
        s.topic_ids = r.array(f, "topic_ids", |r| Ok(r.uuid()?))?;
        s.store_id = r.uuid()?;
        s.index = r.i64()?;
        s.former_store_ids = r.array(f, "former_store_ids", |r| Ok(r.uuid()?))?;
        s.requested_at_ms = r.i64()?;
        s.deadline_at_ms = r.i64()?;
        s.requested_by = r.string(f, "requested_by")?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.kept_until_ms = r.i64()?,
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
        w.array(f, &s.topic_ids, |w, x| { w.uuid(*x); Ok(()) })?;
        w.uuid(s.store_id);
        w.i64(s.index);
        w.array(f, &s.former_store_ids, |w, x| { w.uuid(*x); Ok(()) })?;
        w.i64(s.requested_at_ms);
        w.i64(s.deadline_at_ms);
        w.string(f, &s.requested_by)?;
        if f {
            w.unsigned_varint(u32::from(s.kept_until_ms != 0));
            if s.kept_until_ms != 0 { w.tagged_field(0, |w| { w.i64(s.kept_until_ms); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl ErasureEntry {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.id = g.uuid();
        s.tenant = g.string();
        s.topic = if g.null() { None } else { Some(g.string()) };
        s.topic_ids = (0..g.count()).map(|_| g.uuid()).collect();
        s.store_id = g.uuid();
        s.index = g.i64();
        s.former_store_ids = (0..g.count()).map(|_| g.uuid()).collect();
        s.requested_at_ms = g.i64();
        s.deadline_at_ms = g.i64();
        s.requested_by = g.string();
        s.kept_until_ms = g.i64();
        let _ = (g, v);
        s
    }
}

impl Message for ErasureEntry {
    const NAME: &'static str = "ErasureEntry";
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

impl ErasureEntry {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 11;
}
