//! The journal: the writer, housekeeping, recovery.

mod backfill;
pub(crate) mod builder;
mod copy_forward;
mod copy_plan;

mod disk_queue;
mod encode_entries;
pub(crate) mod group;
mod group_size;
mod group_write;
mod handle;
mod housekeeping;
mod logs;
mod open_file;
mod patch;
mod purge;
pub(crate) mod recovery;
mod restore;
pub(crate) mod rewrite;
mod scrub;
pub(crate) mod stats;
mod tail_growth;
mod workers;
mod writer;

pub use self::backfill::Backfill;
pub use self::handle::Journal;
pub use self::purge::{Purge, PurgeError};
pub use self::scrub::Scrubbed;
