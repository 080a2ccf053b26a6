//! Failback: a topic of this cluster becomes a copy of its former copy.
//!
//! ```text
//! close it ──> compare the two logs ──> save what only this one has ──> link it: as it is if the other log begins with it,
//!                                                                       otherwise deleted and copied anew
//! ```
//!
//! A log is never truncated for it. An offset has one content for ever (I2), objects in the store do not change, and compaction
//! may have dropped records for the sake of those that would be cut off.
//!
//! The operator's program compares and saves ([`Failback`]), as a client of both clusters; a broker takes each [`Step`]. After a
//! crash anywhere the topic is closed and whole, or linked, or deleted with a link that creates it.

mod comparison;
mod reader;
mod step;
mod topic;

pub use step::{Action, Step};
pub use topic::{Difference, Failback, Loss};

/// What `link.name` of a closed topic ends with. No link can have such a name, so that nothing writes to the topic.
const CLOSED: &str = ":failback";

/// Whether this `link.name` is that of a topic which is closed for a failback.
pub(crate) fn is_closed(link: &str) -> bool {
    link.ends_with(CLOSED)
}
