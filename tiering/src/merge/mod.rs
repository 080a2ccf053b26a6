//! Merges the small objects of a partition (ADR 0027).
//!
//! ```text
//! manifest ──plan──> adjacent small objects ──rewrite──> one object ──swap──> manifest
//! ```
//!
//! A merged object has exactly the batches of its sources, and remembers them as its parts, which
//! retention deletes one by one. It is swapped in like a compacted object, so an interruption
//! leaves the same: at most an orphan, whose bytes the sweep finds in the manifest.

mod merger;
mod plan;
mod rewrite;

pub use merger::{MergeOptions, Merger};
pub use rewrite::MergeOutcome;
pub(crate) use rewrite::rewrite;
