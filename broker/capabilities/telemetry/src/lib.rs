//! OpenTelemetry: the metrics that clients push (KIP-714), and the export of all metrics and of
//! traces over OTLP.
//!
//! [`ClientMetrics`] answers clients and keeps the last values of each. [`SlowRequests`] collects
//! traces, and [`Exporter`] sends everything to a collector. Clients, series and waiting traces are
//! bounded; anything beyond the limits is counted.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod broker_metrics;
mod client_metrics;
mod collector;
mod exporter;
mod open_metrics;
mod otlp;
mod series;
mod slow_requests;
mod subscription;

pub use client_metrics::{ClientIdentity, ClientMetrics};
pub use exporter::Exporter;
pub use slow_requests::{RequestTrace, SlowRequests};
pub use subscription::Subscriptions;
