//! Kafka's StreamsGroupDescribeRequest.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]

use bytes::Bytes;

use crate::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct StreamsGroupDescribeRequest {
    pub group_ids: Vec<StrBytes>,
    pub include_authorized_operations: bool,
    pub include_topology_description: bool,
}

impl StreamsGroupDescribeRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = true;
        let mut s = Self::default();
        s.group_ids = r.array(f, "group_ids", |r| Ok(r.string(f, "group_ids")?))?;
        s.include_authorized_operations = r.bool()?;
        if v >= 1 { s.include_topology_description = r.bool()?; }
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = true;
        let s = self;
        w.array(f, &s.group_ids, |w, x| { w.string(f, x)?; Ok(()) })?;
        w.bool(s.include_authorized_operations);
        if v >= 1 { w.bool(s.include_topology_description); }
        if !(v >= 1) && s.include_topology_description { return Err(CodecError::NotInVersion { message: "StreamsGroupDescribeRequest", field: "include_topology_description", version: v }); }
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl StreamsGroupDescribeRequest {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.group_ids = (0..g.count()).map(|_| g.string()).collect();
        s.include_authorized_operations = g.bool();
        if v >= 1 { s.include_topology_description = g.bool(); }
        let _ = (g, v);
        s
    }
}

impl Message for StreamsGroupDescribeRequest {
    const NAME: &'static str = "StreamsGroupDescribeRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;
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

impl Request for StreamsGroupDescribeRequest {
    const API_KEY: crate::api_key::ApiKey = crate::api_key::ApiKey::StreamsGroupDescribe;
    type Response = super::streams_group_describe_response::StreamsGroupDescribeResponse;
}
