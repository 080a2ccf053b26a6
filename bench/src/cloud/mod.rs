//! The delays of a cloud on one machine: slow durable writes, distance between brokers, and a slow object store.
//!
//! All three are made outside the brokers, so that every system and every build gets the same.

mod disk;
mod network;
mod store;

pub(crate) use disk::SlowDisk;
pub(crate) use network::Network;
pub(crate) use store::{Received, Store, Traffic};
