//! The Raft group. openraft and raft-log are imported here and nowhere else, so that a move to
//! another version touches this folder only.
//!
//! ```text
//!  propose() --> queue --> Batcher --> leader's EntryWriter --> openraft --> LogStore --> fdatasync
//!  (any task)              one batch   (here or over the link)                  |
//!      ^                   in flight                                            v
//!      +---- PendingProposals <---- StateMachine::apply <------------------ committed
//! ```
//!
//! Everything between the queue and the answers runs on one thread with a runtime of its own. In a cluster the same thread
//! answers the other nodes (`service`), runs the `quorum_driver`, and the `active_controller` while this node leads.

mod active_controller;
mod bootstrap;
mod convert;
#[cfg(test)]
mod damage_test;
mod directory;
mod entry_timestamps;
mod heartbeats;
pub(crate) mod incarnations;
pub(crate) mod leadership;
pub(crate) mod log_erasure;
pub(crate) mod log_store;
mod messages;
mod network;
pub(crate) mod node;
mod other_history;
mod patient_runtime;
mod pending_proposals;
pub mod probe;
mod process_events;
mod progress;
pub(crate) mod proposal_queue;
pub(crate) mod proposals;
mod quorum_driver;
mod quorum_handle;
mod quorum_recovery;
mod replacements;
mod replay;
mod restored;
mod service;
mod snapshot_trigger;
mod state_machine;
#[cfg(test)]
mod suite_test;
pub(crate) mod suspects;
pub(crate) mod terms;
pub(crate) mod types;
mod vote_filter;
mod wal;

pub use directory::open as directory_id;
pub use log_store::has_log;
pub(crate) use messages::Request;
pub(crate) use network::ask;
pub(crate) use quorum_handle::Quorum;
pub use quorum_recovery::QuorumRecovery;
pub use replay::{Outdated, outdated};
pub use restored::{AccessExceptions, RestoredBy, RestoredMetadata, RestoredOffsets};
pub use wal::memory::{DurableLog, SimulatedLog};
