//! Kafka's IncrementalAlterConfigsRequest.
//!
//! Generated from facts by strandline-codegen. Do not edit.

#![cfg_attr(rustfmt, rustfmt_skip)]

use bytes::Bytes;

use crate::codec::{CodecError, Message, Reader, Records, Request, StrBytes, Uuid, Writer};

#[derive(Debug, Clone, PartialEq, Default)]
pub struct IncrementalAlterConfigsRequest {
    pub resources: Vec<AlterConfigsResource>,
    pub validate_only: bool,
    pub preview: i8,
    pub preview_is_dry_run: bool,
}

impl IncrementalAlterConfigsRequest {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 1;
        let mut s = Self::default();
        s.resources = r.array(f, "resources", |r| Ok(AlterConfigsResource::read(r, v)?))?;
        s.validate_only = r.bool()?;
        if f {
            r.tagged_fields(|tag, r| {
                match tag {
                    10001 if v >= 1 => s.preview = r.i8()?,
                    10002 if v >= 1 => s.preview_is_dry_run = r.bool()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 1;
        let s = self;
        w.array(f, &s.resources, |w, x| { x.write(w, v)?; Ok(()) })?;
        w.bool(s.validate_only);
        if f {
            w.unsigned_varint(u32::from(v >= 1 && s.preview != 0) + u32::from(v >= 1 && s.preview_is_dry_run));
            if v >= 1 && s.preview != 0 { w.tagged_field(10001, |w| { w.i8(s.preview); Ok(()) })?; }
            if v >= 1 && s.preview_is_dry_run { w.tagged_field(10002, |w| { w.bool(s.preview_is_dry_run); Ok(()) })?; }
        }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl IncrementalAlterConfigsRequest {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.resources = (0..g.count()).map(|_| AlterConfigsResource::sample(g, v)).collect();
        s.validate_only = g.bool();
        if v >= 1 { s.preview = g.i8(); }
        if v >= 1 { s.preview_is_dry_run = g.bool(); }
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq, Default)]
pub struct AlterConfigsResource {
    pub resource_type: i8,
    pub resource_name: StrBytes,
    pub configs: Vec<AlterableConfig>,
}

impl AlterConfigsResource {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 1;
        let mut s = Self::default();
        s.resource_type = r.i8()?;
        s.resource_name = r.string(f, "resource_name")?;
        s.configs = r.array(f, "configs", |r| Ok(AlterableConfig::read(r, v)?))?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 1;
        let s = self;
        w.i8(s.resource_type);
        w.string(f, &s.resource_name)?;
        w.array(f, &s.configs, |w, x| { x.write(w, v)?; Ok(()) })?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AlterConfigsResource {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.resource_type = g.i8();
        s.resource_name = g.string();
        s.configs = (0..g.count()).map(|_| AlterableConfig::sample(g, v)).collect();
        let _ = (g, v);
        s
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct AlterableConfig {
    pub name: StrBytes,
    pub config_operation: i8,
    pub value: Option<StrBytes>,
}

impl Default for AlterableConfig {
    fn default() -> Self {
        Self {
            name: Default::default(),
            config_operation: Default::default(),
            value: Some(Default::default()),
        }
    }
}

impl AlterableConfig {
    pub(crate) fn read(r: &mut Reader, v: i16) -> Result<Self, CodecError> {
        let f = v >= 1;
        let mut s = Self::default();
        s.name = r.string(f, "name")?;
        s.config_operation = r.i8()?;
        s.value = r.nullable_string(f)?;
        if f { r.skip_tagged_fields()?; }
        Ok(s)
    }

    pub(crate) fn write(&self, w: &mut Writer, v: i16) -> Result<(), CodecError> {
        let f = v >= 1;
        let s = self;
        w.string(f, &s.name)?;
        w.i8(s.config_operation);
        w.nullable_string(f, s.value.as_deref())?;
        if f { w.unsigned_varint(0); }
        Ok(())
    }
}

#[cfg(feature = "arbitrary")]
impl AlterableConfig {
    pub(crate) fn sample(g: &mut dyn crate::sample::Source, v: i16) -> Self {
        let mut s = Self::default();
        s.name = g.string();
        s.config_operation = g.i8();
        s.value = if g.null() { None } else { Some(g.string()) };
        let _ = (g, v);
        s
    }
}

impl Message for IncrementalAlterConfigsRequest {
    const NAME: &'static str = "IncrementalAlterConfigsRequest";
    const VERSIONS: std::ops::RangeInclusive<i16> = 0..=1;
    const FLEXIBLE_FROM: Option<i16> = Some(1);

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

impl Request for IncrementalAlterConfigsRequest {
    const API_KEY: crate::api_key::ApiKey = crate::api_key::ApiKey::IncrementalAlterConfigs;
    type Response = super::incremental_alter_configs_response::IncrementalAlterConfigsResponse;
}
