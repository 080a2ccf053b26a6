//! Assembles a node from the other crates, and serves its admin port.
//!
//! A node starts in stages. Each one is a type that only the stage before it can make, so a wrong
//! order does not compile:
//!
//! ```text
//! Process ──> Joined ──────────> Replicas ───────> StoreServices ──> Serving
//! sockets     metadata, journal  partitions, tier  backup            requests, capabilities
//! ```
//!
//! Sockets are bound first, so that a port in use is reported before anything is touched. Joining
//! takes a majority of a cluster. Registering raises the leader epochs (I2, I10), and comes before any
//! partition is led. The supervisor stops the jobs in the reverse order.

// Proving that a future is `Send` descends into the deeply nested ones of the AWS libraries.
#![recursion_limit = "256"]
#![allow(missing_docs, reason = "the library of one binary, not of others")]

mod apply_metadata;
pub mod cluster;
mod data_directory;
pub mod diagnostics;
mod discovery;
mod discovery_reconciler;
mod environment;
mod http;
mod ignored_denials;
mod limited_producers;
mod listener_tls;
mod metrics;
mod node;
mod own_health;
pub mod password_request;
mod predecessor;
mod private_file;
mod stages;
mod start_error;
mod tenant_endpoint;

pub use data_directory::DataDirectory;
pub use environment::{Environment, System};
pub use node::{Internals, Node};
pub use start_error::StartError;
pub use tenant_endpoint::ADMIN_PROPERTY;
