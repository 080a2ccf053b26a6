//! Sizes and counters of a journal.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use crate::partition::journal_core::JournalCore;
use crate::store::space::DiskLevel;

/// Sizes and counters of a journal at one moment; bytes unless the name says otherwise.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct JournalStats {
    /// Files in use, recycled ones that somebody still reads included.
    pub files: usize,
    /// Files that wait for use.
    pub free_files: usize,
    /// Size of the files in use.
    pub file_bytes: u64,
    /// Live payload of sealed files, and everything in the files that are written to.
    pub live_bytes: u64,
    /// The rest of the sealed files: dead runs, headers, padding, footers.
    pub dead_bytes: u64,
    /// Groups written.
    pub groups: u64,
    /// Bytes written to files, padding and copies included.
    pub bytes_written: u64,
    /// Bytes of batches that became durable.
    pub bytes_acknowledged: u64,
    /// Bytes of batches that were copied forward.
    pub bytes_copied: u64,
    /// Files recycled.
    pub files_recycled: u64,
    /// Reads answered from memory.
    pub tail_hits: u64,
    /// Reads that went to files.
    pub disk_reads: u64,
    /// Memory of the tail cache.
    pub tail_bytes: usize,
    /// All slabs that were ever allocated for it.
    pub slab_bytes_allocated: u64,
    /// Memory of the footer cache.
    pub footer_bytes: usize,
    /// The memory of the producers that the logs remember, estimated from their number.
    pub producer_bytes: usize,
    /// Batches that were refused because their producer was new and there were too many.
    pub producers_refused: u64,
    /// Producers that were forgotten before they had expired.
    pub producers_evicted: u64,
    /// Bytes that entries may still take, the reserve included.
    pub free_bytes: u64,
    /// Bytes that producers may still write before they are refused.
    pub room_bytes: u64,
    /// How large [`Self::file_bytes`] may become before copy-forward runs at any cost.
    pub capacity_bytes: u64,
    /// In files that wait for use.
    pub unused_bytes: u64,
    /// Kept for copies and for entries that free space.
    pub reserve_bytes: u64,
    /// How full the disk is, and so which writes are still allowed.
    pub level: DiskLevel,
    /// How long the writer has been at the group that it writes now.
    pub write_age: Duration,
    /// Direct I/O is in use.
    pub direct: bool,
}

impl JournalStats {
    pub(crate) fn of(core: &JournalCore) -> Self {
        let store = &core.store;
        let (sums, counters, account) =
            (store.files.sums(), &store.counters, store.space.account());
        let get = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        Self {
            files: sums.files,
            free_files: sums.free_files,
            file_bytes: sums.file_bytes,
            live_bytes: sums.live_bytes + sums.open_used_bytes,
            dead_bytes: sums.file_bytes.saturating_sub(sums.open_file_bytes + sums.live_bytes),
            groups: get(&counters.groups),
            bytes_written: get(&counters.bytes_written),
            bytes_acknowledged: get(&counters.bytes_acknowledged),
            bytes_copied: get(&counters.bytes_copied),
            files_recycled: get(&counters.files_recycled),
            tail_hits: get(&counters.tail_hits),
            disk_reads: get(&counters.disk_reads),
            tail_bytes: store.tail.bytes(),
            slab_bytes_allocated: store.tail.slabs.allocated_bytes(),
            footer_bytes: store.footers.bytes(),
            producer_bytes: core.producers.bytes(),
            producers_refused: get(&core.producers.refused),
            producers_evicted: get(&core.producers.evicted),
            free_bytes: account.left(),
            room_bytes: account.room(),
            capacity_bytes: account.capacity(sums.file_bytes),
            unused_bytes: account.unused,
            reserve_bytes: account.reserve(),
            level: store.space.level(),
            write_age: store.options.writing.elapsed(store.clock.monotonic()),
            direct: store.is_direct(),
        }
    }
}
