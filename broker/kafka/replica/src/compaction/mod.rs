//! Compaction of topics with `cleanup.policy=compact`: schedules partitions and limits the rate.
//!
//! Every replica compacts its own log, and the leader also compacts the data in the object store.
//! The rules are in `strandline_log::compaction`.

mod compactor;
mod journal_pass;
mod metrics;
mod queue;
mod settled_end;
mod store_pass;

pub use compactor::Compactor;
