//! Avro, Protobuf and JSON Schema: parsing, canonical text, compatibility, and the conversion of
//! records to and from JSON. This crate does no I/O, so a schema can never read a file or a URL.
//!
//! The entry point is [`Schema`]. [`Framed`] finds the id of the schema in a record, and
//! [`rows`] reads records as typed rows.
//!
//! Schemas and records are untrusted. [`limits`] bounds the time, memory and stack that any of them
//! can take.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod avro;
mod compatibility;
mod connect;
pub mod decimal;
mod error;
#[cfg(test)]
mod expansion_test;
mod json_schema;
mod json_value;
pub mod limits;
mod ordered_json;
mod protobuf;
pub mod rows;
mod schema;
mod text;
mod wire;

pub use compatibility::{Issue, Level, Policy};
pub use error::{Error, Result};
pub use json_value::JsonValue;
pub use schema::{Format, Schema, Source};
pub use text::{Line, diff, readable};
pub use wire::{Framed, Part, SchemaId};
