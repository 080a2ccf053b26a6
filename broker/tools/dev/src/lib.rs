//! What `strandline dev` runs around its brokers: MinIO, the user's command, and demo traffic. It
//! also deletes the objects of a development cluster that is thrown away.

#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod command;
pub mod demo;
mod minio;
mod own_objects;
mod stop;

pub use command::run_command;
pub use minio::Minio;
pub use own_objects::OwnObjects;
pub use stop::{Stop, interrupted};
