//! Lasting records.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]
#![allow(missing_docs, unused_imports, unused_variables, unused_mut, dead_code, unreachable_pub)]
#![allow(clippy::all, clippy::pedantic)]

use bytes::Bytes;

use strandline_protocol::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct Hello {
    pub protocol_min: i16,
    pub protocol_max: i16,
    pub level_min: i32,
    pub level_max: i32,
    pub cluster_id: Uuid,
    pub incarnation: Uuid,
    pub directory_id: Uuid,
}

impl Hello {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.protocol_min = r.i16()?;
        s.protocol_max = r.i16()?;
        s.level_min = r.i32()?;
        s.level_max = r.i32()?;
        s.cluster_id = r.uuid()?;
        s.incarnation = r.uuid()?;
        s.directory_id = r.uuid()?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i16(s.protocol_min);
        w.i16(s.protocol_max);
        w.i32(s.level_min);
        w.i32(s.level_max);
        w.uuid(s.cluster_id);
        w.uuid(s.incarnation);
        w.uuid(s.directory_id);
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl Hello {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.protocol_min = g.i16();
        s.protocol_max = g.i16();
        s.level_min = g.i32();
        s.level_max = g.i32();
        s.cluster_id = g.uuid();
        s.incarnation = g.uuid();
        s.directory_id = g.uuid();
        let _ = (g, v);
        s
    }
}

impl Message for Hello {
    const NAME: &'static str = "Hello";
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

impl Hello {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 200;
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct HelloAnswer {
    pub refusal: Option<StrBytes>,
    pub protocol: i16,
    pub incarnation: Uuid,
    pub directory_id: Uuid,
    pub sources: Vec<NodeSource>,
}

impl HelloAnswer {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.refusal = r.nullable_string(f)?;
        s.protocol = r.i16()?;
        s.incarnation = r.uuid()?;
        s.directory_id = r.uuid()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    0 => s.sources = r.array(f, "sources", |r| Ok(NodeSource::read(r, v)?))?,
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
        w.nullable_string(f, s.refusal.as_deref())?;
        w.i16(s.protocol);
        w.uuid(s.incarnation);
        w.uuid(s.directory_id);
        if f {
            w.unsigned_varint(u32::from(!s.sources.is_empty()));
            if !s.sources.is_empty() { w.tagged_field(0, |w| { w.array(f, &s.sources, |w, x| { x.write(w, v)?; Ok(()) })?; Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl HelloAnswer {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.refusal = if g.null() { None } else { Some(g.string()) };
        s.protocol = g.i16();
        s.incarnation = g.uuid();
        s.directory_id = g.uuid();
        s.sources = (0..g.count()).map(|_| NodeSource::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct NodeSource {
    pub node_id: i64,
    pub ip: StrBytes,
}

impl NodeSource {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.node_id = r.i64()?;
        s.ip = r.string(f, "ip")?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.i64(s.node_id);
        w.string(f, &s.ip)?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl NodeSource {
    pub(crate) fn sample(g: &mut dyn strandline_protocol::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.node_id = g.i64();
        s.ip = g.string();
        let _ = (g, v);
        s
    }
}

impl Message for HelloAnswer {
    const NAME: &'static str = "HelloAnswer";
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

impl HelloAnswer {
    /// Number that tells this record from others in the same place.
    pub const KIND: u16 = 201;
}
