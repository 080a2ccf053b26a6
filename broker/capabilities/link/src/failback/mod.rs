//! Failback: a topic of this cluster becomes a copy of its former copy.
//!
//! ```text
//! close it ──> compare the two logs ──> save the records that only this one has ──> link it:
//!   unchanged if its log is a prefix of the other one, otherwise deleted and copied again
//! ```
//!
//! A failback never truncates a log: an offset keeps its content forever (I2), objects in the store
//! are immutable, and compaction may have removed records in favour of ones that the truncation
//! would remove.
//!
//! The CLI compares the logs and saves the differences ([`Failback`]) as a client of both clusters;
//! a broker executes each [`Step`]. After a crash at any point, the topic is either closed and
//! intact, or linked, or deleted with a link that recreates it.

mod comparison;
mod step;
mod topic;

pub use step::{Action, Step};
pub use topic::{Difference, Failback, Loss};

/// Suffix of `link.name` for a closed topic. It is invalid in a link name, so nothing writes to the
/// topic.
const CLOSED_SUFFIX: &str = ":failback";

/// Whether this value of `link.name` marks a topic as closed for a failback.
pub(crate) fn is_closed(link: &str) -> bool {
    link.ends_with(CLOSED_SUFFIX)
}
