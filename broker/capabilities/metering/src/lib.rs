//! Metering: what each tenant and topic uses in each hour.
//!
//! ```text
//! requests, samples ──> Counters ──Reporter──> metadata ──Reporter──> object store
//!                       (a mapped file)        (recent hours)         (closed hours)
//!                                                  └──────History─────────┘
//! ```
//!
//! A figure is the total of one broker in one hour, never a difference. Every step keeps the larger
//! of two versions, so each can be repeated after a crash, and an outdated file or a restored
//! cluster counts nothing twice. The formats are described in `docs/formats/usage.md`.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(test, allow(clippy::unwrap_used, reason = "a test panics"))]

mod chunk;
mod counters;
mod history;
mod reporter;
mod slot;

pub use counters::Counters;
pub use history::History;
pub use reporter::Reporter;

pub const HOUR_MS: i64 = 3_600_000;

/// The current hour by the cluster's clock, in hours since 1970.
fn current_hour(metadata: &strandline_metadata::Metadata) -> i64 {
    (metadata.cluster_now_ms() / HOUR_MS).max(1)
}
