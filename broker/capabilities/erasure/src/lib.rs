//! Erasure: removes the records of deleted topics from every disk, cache and object.
//!
//! ```text
//! Erase ──> every broker: caches, scratch directories, both logs ──> NoteErasure   [`LocalEraser`]
//!       └─> metadata leader: object store, audit line ──> NoteErasure, completed   [`Completion`]
//! ```
//!
//! All progress that matters is in the metadata, and every step can be repeated, so a broker that
//! restarts or becomes the leader simply continues. A step that fails is recorded with its reason
//! and retried. The same pass over the data directory also runs some time after an ordinary
//! deletion.
//!
//! # Invariants
//!
//! 1. A broker reports an erasure only after a pass that began when it had applied the deletion.
//! 2. The store is reported only after a pass that began when all brokers had reported, because a
//!    broker that lags behind may still upload records.
//! 3. The audit line is durable before the erasure is completed. A new leader may repeat it.

mod caches;
mod completion;
mod data_directory;
mod erased_topics;
mod local;
mod purge_state;
mod requests;
pub mod state_file;
mod status;
mod store_eraser;

pub use caches::Caches;
pub use completion::Completion;
pub use data_directory::DataDirectory;
pub use local::LocalEraser;
pub use requests::DiskPasses;
pub use status::{ErasureStatus, describe};
pub use store_eraser::StoreEraser;
