//! The admin port: health, metrics, the admin API, the schema registry and the console, over HTTP or HTTPS.
//!
//! ```text
//! /v1 (v1) ────────────┐
//! older routes (pages) ─┼─> Session: rights, handler, audit line ──> handlers ──> other brokers
//! console ─────────────┘                                                          (peers)
//! ```
//!
//! The entry point is [`serve_admin_port`]. The [`Guard`] finds out who sends a request. What that user
//! needs and what is recorded is declared in `strandline_admin_api`, and enforced in `session`,
//! which is the only way to a handler.

mod console;
mod guard;
mod handlers;
mod http;
mod iceberg;
mod listener;
mod operations;
mod pages;
mod peers;
mod probes;
mod registry;
mod session;
mod state;
mod v1;

pub use guard::{Access, Guard};
pub use http::{serve_admin_port, serve_registry_port};
pub use operations::Operations;
pub use peers::serve_peers;
pub use state::{AdminState, DiskWatch, Readiness};
