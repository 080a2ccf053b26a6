//! Physically removes the values that compaction drops, and verifies that they are gone (ADR 0020).
//!
//! A value is *replaced* once a tombstone or a newer record with its key follows it in its partition.
//! Every copy of records has a *clean end*: no record below that offset replaces a value in the
//! copy. A *mark* says where a log ended at some time. So all values that were replaced before a
//! mark's time are gone once no copy has a clean end below the mark. The records that the log start
//! had passed by then have to go too: the clean end of a copy with such a record is that record.
//!
//! ```text
//! every broker:  marks the logs that it leads; purges its disk after compactions     [`Forgetter`]
//! on request:    mark ──> compact ──> clear and search the store ──> purge all disks [`Removal`]
//! ```
//!
//! No result is stored: each request examines all copies again.

mod forgetter;
mod holds;
mod marks;
mod peers;
mod removal;
mod schedule;
mod state;
mod store;

pub use forgetter::{Forgetter, ForgetterOptions};
pub use removal::Removal;
pub use store::Store;
