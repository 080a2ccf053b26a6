//! The produce requests of Confluent's REST Proxy.

mod data;
mod scanner;
pub(crate) mod v2;
pub(crate) mod v3;
