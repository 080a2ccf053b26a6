//! Space accounting: how much may still be written, in bytes of actual files.
//!
//! ```text
//!  left      produce mark       replication mark        reserve              0
//!  ───────────────┼──────────────────────┼──────────────────┼────────────────┤
//!      Normal     │    ProduceRefused    │ReplicationRefused│    Critical    │ reserve of
//!                 │  clients wait        │ followers wait   │ only copies,   │ the metadata,
//!                 │                      │                  │ truncations,   │ never taken
//!                 │                      │                  │ state          │
//! ```
//!
//! The space levels, the writer, copies and housekeeping all rely on this accounting alone.
//!
//! - **Free** space is the unused files, plus the file system's space beyond the metadata reserve.
//!   The writer allocates whole files, so only whole files count.
//! - **The reserve** is the space needed to empty any file: room for a copy of the largest one, and
//!   a file for the entries that record what was freed. No batch is written while less is free.
//! - The space **left** for clients also includes the rest of the open file, minus the bytes that
//!   were accepted but not yet written. Those count twice, because a batch may waste as much space
//!   at the end of a file as it occupies.
//! - The read cache gets its files from what is **spare**, with all their blocks allocated.
//! - A copy borrows a file until the files that it empties are free again.

use std::sync::atomic::{AtomicU8, AtomicU64, Ordering};

/// Whole files between the reserve and the mark below which replication stops.
const REPLICATION_FILES: u64 = 1;
/// The same for the mark below which producers are refused.
const PRODUCE_FILES: u64 = 2;
/// The same for the mark below which housekeeping makes room.
const SHORT_FILES: u64 = 4;
/// A volume holds at least this many files.
const FILES_MIN: u64 = 32;

/// How full the disk is, and so which writes are still allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskLevel {
    /// Everybody.
    Normal,
    /// Not clients: they get a retriable error.
    ProduceRefused,
    /// Nor replication: this follower leaves the ISR. A leader still ends open transactions.
    ReplicationRefused,
    /// Only copy-forward, truncation and state.
    Critical,
}

impl DiskLevel {
    fn from_u8(level: u8) -> Self {
        match level {
            0 => Self::Normal,
            1 => Self::ProduceRefused,
            2 => Self::ReplicationRefused,
            _ => Self::Critical,
        }
    }
}

/// Why the writer needs another file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FilePurpose {
    /// For batches.
    Batches,
    /// For entries that free space, or lead to it.
    Housekeeping,
}

/// The account at one moment, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Account {
    /// Size of the next file.
    pub(crate) file_size: u64,
    /// In unused files.
    pub(crate) unused: u64,
    /// What the file system has beyond the reserve of the metadata.
    pub(crate) beyond: u64,
    /// What is left of the open file.
    pub(crate) open: u64,
    /// Accepted and not written yet.
    pub(crate) accepted: u64,
    /// Taken by a copy whose sources are not free yet.
    pub(crate) lent: u64,
    /// Size of the largest file in use.
    pub(crate) largest: u64,
}

impl Account {
    /// Bytes of files that can be taken now.
    pub(crate) fn files(&self) -> u64 {
        self.unused + self.beyond / self.file_size * self.file_size
    }

    /// Bytes of which a file can be made, though perhaps not a whole one.
    pub(crate) fn free(&self) -> u64 {
        self.unused + self.beyond
    }

    /// What batches leave alone.
    pub(crate) fn reserve(&self) -> u64 {
        self.file_size + self.largest.max(self.file_size)
    }

    /// Whether batches may be written to the open file.
    pub(crate) fn takes_batches(&self) -> bool {
        self.files() + self.lent >= self.reserve()
    }

    /// Whether the writer may take another file.
    pub(crate) fn allows(&self, purpose: FilePurpose) -> bool {
        let files = self.files();
        match purpose {
            FilePurpose::Housekeeping => self.free() >= self.file_size / 4,
            FilePurpose::Batches => {
                files >= 2 * self.file_size && files + self.lent >= self.reserve() + self.file_size
            }
        }
    }

    /// Bytes for clients and for the reserve.
    pub(crate) fn left(&self) -> u64 {
        let open = if self.takes_batches() { self.open } else { 0 };
        (self.files() + self.lent + open).saturating_sub(2 * self.accepted)
    }

    fn level(&self) -> DiskLevel {
        let left = self.left();
        let mark = |files| self.reserve() + files * self.file_size;
        if !self.takes_batches() {
            DiskLevel::Critical
        } else if left < mark(REPLICATION_FILES) {
            DiskLevel::ReplicationRefused
        } else if left < mark(PRODUCE_FILES) {
            DiskLevel::ProduceRefused
        } else {
            DiskLevel::Normal
        }
    }

    /// The bytes that producers may still write before they are refused.
    pub(crate) fn room(&self) -> u64 {
        self.left().saturating_sub(self.reserve() + PRODUCE_FILES * self.file_size)
    }

    /// How large the files in use may become before space is short. They have `file_bytes` now.
    pub(crate) fn capacity(&self, file_bytes: u64) -> u64 {
        (file_bytes + self.free()).saturating_sub(self.reserve() + SHORT_FILES * self.file_size)
    }

    /// Whether housekeeping is to make room, whatever it costs.
    pub(crate) fn is_short(&self) -> bool {
        self.left() < self.reserve() + SHORT_FILES * self.file_size
    }

    /// The bytes that others may take from the disk without making space short.
    pub(crate) fn spare(&self) -> u64 {
        self.files().saturating_sub(self.reserve() + (SHORT_FILES + 1) * self.file_size)
    }

    /// Whether another file can be taken without making space short.
    pub(crate) fn can_spare_file(&self) -> bool {
        self.left() >= self.reserve() + (SHORT_FILES + 1) * self.file_size
    }
}

/// The size of files from now on: the one that is wanted, or the largest half, quarter, ... of it, not
/// below `smallest`, of which `usable` bytes hold [`FILES_MIN`] and the `free` ones two.
pub(crate) fn file_size(wanted: u64, smallest: u64, usable: u64, free: u64) -> u64 {
    let fits = (usable / FILES_MIN).min(free / 2);
    let mut size = wanted;
    while size > fits && size / 2 >= smallest {
        size /= 2;
    }
    size
}

/// Keeps the account. Each figure is written by one thread at a time.
#[derive(Debug)]
pub(crate) struct Space {
    pub(crate) file_size: u64,
    pub(crate) unused: AtomicU64,
    pub(crate) beyond: AtomicU64,
    pub(crate) open: AtomicU64,
    pub(crate) accepted: AtomicU64,
    pub(crate) lent: AtomicU64,
    pub(crate) largest: AtomicU64,
    level: AtomicU8,
}

impl Space {
    pub(crate) fn new(file_size: u64) -> Self {
        Self {
            file_size,
            unused: AtomicU64::new(0),
            beyond: AtomicU64::new(0),
            open: AtomicU64::new(0),
            accepted: AtomicU64::new(0),
            lent: AtomicU64::new(0),
            largest: AtomicU64::new(0),
            level: AtomicU8::new(0),
        }
    }

    pub(crate) fn account(&self) -> Account {
        let get = |bytes: &AtomicU64| bytes.load(Ordering::Relaxed);
        Account {
            file_size: self.file_size,
            unused: get(&self.unused),
            beyond: get(&self.beyond),
            open: get(&self.open),
            accepted: get(&self.accepted),
            lent: get(&self.lent),
            largest: get(&self.largest),
        }
    }

    /// The level at the last check.
    pub(crate) fn level(&self) -> DiskLevel {
        DiskLevel::from_u8(self.level.load(Ordering::Relaxed))
    }

    /// The level with `more` bytes accepted, and whether it changed. A lower one than before needs half a
    /// file of room more, so that a full disk stays full between two batches of different size.
    pub(crate) fn check_level(&self, more: u64) -> (DiskLevel, bool) {
        let before = self.level();
        let with = |more| {
            let mut account = self.account();
            account.accepted += more;
            account.level()
        };
        let mut level = with(more);
        if level < before {
            level = with(more + self.file_size / 4).min(before);
        }
        if level != before {
            self.level.store(level as u8, Ordering::Relaxed);
        }
        (level, level != before)
    }

    /// Counts accepted batches, and returns the bytes of all that wait for the writer.
    pub(crate) fn accept(&self, bytes: usize) -> u64 {
        self.accepted.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64
    }

    /// Accepted batches were written or dropped.
    pub(crate) fn settle(&self, bytes: usize) {
        let _ = self.accepted.fetch_sub(bytes as u64, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn files_are_smaller_on_small_volumes_and_on_full_ones() {
        let size = |wanted: u64, usable: u64, free: u64| {
            file_size(wanted * MIB, 4 * MIB, usable * MIB, free * MIB) / MIB
        };
        assert_eq!(size(64, 10_000, 10_000), 64);
        assert_eq!(size(64, 180, 180), 4);
        assert_eq!(size(64, 1_300, 1_300), 32);
        // Raised on a full disk: the files that are free hold two of them.
        assert_eq!(size(64, 10_000, 16), 8);
        // The same size as before on a full disk.
        assert_eq!(size(64, 10_000, 128), 64);
        assert_eq!(size(4, 50, 0), 4);
    }

    proptest! {
        /// Whatever is accepted below the first mark finds its place, although the end of each file
        /// is wasted, and the reserve stays.
        #[test]
        fn accepted_batches_fit_above_the_reserve(
            file_size in 8_u64..64,
            unused in 0_u64..40,
            beyond in 0_u64..1_000,
            largest in 0_u64..256,
            open in 0_u64..64,
            batches in proptest::collection::vec(1_u64..32, 1..200),
        ) {
            let mut account = Account {
                file_size,
                unused: unused * file_size,
                beyond,
                open: open.min(file_size),
                largest,
                ..Account::default()
            };
            let mut accepted = Vec::new();
            for batch in batches {
                let batch = batch.min(file_size / 2);
                account.accepted += batch;
                if account.level() != DiskLevel::Normal {
                    account.accepted -= batch;
                    break;
                }
                accepted.push(batch);
            }
            for batch in accepted {
                prop_assert!(account.takes_batches());
                if account.open < batch {
                    prop_assert!(account.allows(FilePurpose::Batches), "{account:?}");
                    if account.unused >= file_size {
                        account.unused -= file_size;
                    } else {
                        account.beyond -= file_size;
                    }
                    account.open = file_size;
                }
                account.open -= batch;
                account.accepted -= batch;
            }

        }
    }
}
