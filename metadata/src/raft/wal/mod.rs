//! The durable Raft log: raft-log's chunk files, checked before they are trusted. A simulation has
//! a log in `memory` instead, because raft-log always writes on a thread of its own.

pub(crate) mod acknowledged_end;
pub(crate) mod check;
pub(crate) mod files;
pub(crate) mod flush_callback;
pub(crate) mod memory;
pub(crate) mod types;

use std::fmt::Debug;
use std::io;

use self::flush_callback::Waiter;
use self::types::{WalLogId, WalPayload, WalVote};

/// One write to the log.
#[derive(Debug, Clone)]
pub(crate) enum Change {
    Vote(WalVote),
    Append(WalLogId, WalPayload),
    Commit(WalLogId),
    /// Removes the entries from this index on.
    Truncate(u64),
    /// Removes the entries up to this one.
    Purge(WalLogId),
    /// At least this many bytes that change nothing.
    Padding(u64),
}

/// What a log holds besides its entries.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct WalState {
    pub(crate) vote: Option<WalVote>,
    pub(crate) last: Option<WalLogId>,
    pub(crate) committed: Option<WalLogId>,
    pub(crate) purged: Option<WalLogId>,
}

/// Entries in the order of their indexes.
pub(crate) type Entries<'a> = Box<dyn Iterator<Item = io::Result<(WalLogId, WalPayload)>> + 'a>;

/// A log in chunks. Reads see a change at once, and a crash keeps a prefix of the changes that
/// includes every completed flush.
pub(crate) trait Wal: Debug + Send + Sync {
    fn state(&self) -> WalState;

    /// The entries from index `start` to before `end`.
    fn read(&self, start: u64, end: u64) -> Entries<'_>;

    /// Fails if the change would take back a vote or a committed entry, or leave a gap.
    fn write(&mut self, change: Change) -> io::Result<()>;

    /// Tells `waiter` when all changes so far are durable.
    fn flush(&mut self, waiter: Waiter) -> io::Result<()>;

    /// Bytes of all chunks.
    fn size_bytes(&self) -> u64;

    /// Flushes that were completed since the start.
    fn flushes(&self) -> u64;

    /// The position at which the chunk starts that is being written.
    fn open_chunk(&self) -> u64;

    /// Whether the disk still has the chunk that starts at `start`, or an earlier one.
    fn has_chunk(&self, start: u64) -> io::Result<bool>;
}
