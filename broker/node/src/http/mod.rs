//! The admin port: health, metrics, the admin API, the schema registry and the console, over HTTP or HTTPS.
//!
//! ```text
//! /v1 (v1) ─┬─> Session: rights, handler, audit line ──> handlers ──> other brokers (peers)
//! console ──┘
//! ```
//!
//! The entry point is [`HttpPorts`]. The guard finds out who sends a request. What that user
//! needs and what is recorded is declared in `strandline_admin_api`, and enforced in `session`,
//! which is the only way to a handler. The port for `records` shares the guard and the listener.

mod closable;
mod connections;
mod console;
mod guard;
mod handlers;
mod iceberg;
mod kafka;
mod listener;
mod peers;
mod ports;
mod probes;
mod records;
mod registry;
mod session;
mod v1;

use std::sync::Arc;

pub(crate) use self::ports::HttpPorts;
use crate::stages::{Joined, Process, Serving};

/// Answers the admin ports of other brokers, and continues their operations when they stop. A broker
/// without an admin port does that too.
pub(crate) fn start_jobs(process: &Arc<Process>, joined: &Joined, serving: &Serving) {
    if let Some(link) = joined.link.clone() {
        peers::start(Arc::clone(process), link);
    }
    if !process.is_read_only {
        let stages = Arc::clone(&process.stages);
        serving.operations.keep(move |entry| handlers::continuation(stages.serving()?, entry));
    }
}

pub(crate) fn owner(process: &Arc<Process>) -> strandline_admin_api::Client {
    session::Session {
        process: Arc::clone(process),
        visitor: guard::Visitor::owner(&process.stages),
    }
    .client()
}
