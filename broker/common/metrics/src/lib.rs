//! The declarations and values of a broker's metrics.
//!
//! Each metric is declared once, in [`DECLARED`], from which `docs/metrics.md` is generated. Code
//! either updates counters in [`Metrics`], or implements [`MetricsSource`], which is polled at
//! every scrape.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod declared;
mod histogram;
mod meter;
mod metrics;
mod samples;
mod snapshot;
mod tenants;
mod zones;

pub use declared::{DECLARED, Declared, Kind, markdown};
pub use histogram::Distribution;
pub use meter::{Measure, Meter, Meters};
pub use metrics::{ApiMetrics, Metrics, Packing, TopicMetrics, topic_label};
pub use prometheus_client::metrics::counter::Counter;
pub use samples::{MetricsSource, Sample};
pub use snapshot::{Reading, Snapshot};
pub use tenants::TenantMetrics;
pub use zones::ZoneTraffic;
