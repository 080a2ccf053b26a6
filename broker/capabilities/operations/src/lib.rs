//! Operations: long work of the admin API, which continues without the client that has started it.
//!
//! An operation runs on one broker, which alone has its progress and notes. Its start and its end are
//! in the metadata, so every broker lists it:
//!
//! ```text
//! start ──> running on its broker ──> ended
//!                 │ that broker is fenced or restarts
//!                 ├──> the controller takes it, and continues     a move, a tenant restore
//!                 └──> the controller marks it as interrupted     all others
//! ```
//!
//! Each change raises the version of the record. What an operation proposes through
//! [`Entry::metadata`] is refused once the version is another one, so a former owner that wakes up
//! changes nothing. An operation belongs to one life of the cluster: after a restore, in a copy, or
//! after the loss of a majority it is marked as interrupted.
//!
//! On a read-only replica, nothing is recorded.

mod entry;
mod keeper;
mod operations;
mod record;
#[cfg(test)]
mod tests;
mod unfinished;

pub use entry::{Entry, User, Work};
pub use operations::{Operations, Start, broker_of};
