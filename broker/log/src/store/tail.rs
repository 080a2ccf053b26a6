//! The tail cache: the buffers of the last groups, as they were written.
//!
//! The cache always covers the hot file that is being written, so a file is never read while it is
//! written. Beyond that, it keeps as many groups as fit in its budget, newest last. Its size counts
//! the whole buffers that its slices keep alive; an evicted buffer that is still being sent is
//! outside the budget.
//!
//! The budget starts at one file, and grows whenever the cache is full, up to a limit that can change
//! while the journal is open. New pages must be zeroed, so a separate thread allocates the memory
//! beforehand ([`crate::journal`]), and the writer does not wait for it.

use std::collections::VecDeque;

use bytes::Bytes;
use parking_lot::RwLock;

use crate::disk::{SLAB_BYTES, Slabs};
use crate::signal::Signal;

#[derive(Debug)]
struct TailGroup {
    file: u64,
    position: u64,
    bytes: Bytes,
    /// Memory that the slice keeps alive, in bytes.
    kept: usize,
}

#[derive(Debug, Default)]
struct Ring {
    budget: usize,
    limit: usize,
    groups: VecDeque<TailGroup>,
    bytes: usize,
    open_file: u64,
}

impl Ring {
    /// Whether it takes `more` bytes of memory before the next group replaces another one.
    fn grows_by(&self, more: usize) -> bool {
        self.budget + more <= self.limit && self.bytes + more > self.budget
    }

    fn trim(&mut self) {
        while self.bytes > self.budget
            && self.groups.front().is_some_and(|oldest| oldest.file != self.open_file)
        {
            if let Some(oldest) = self.groups.pop_front() {
                self.bytes -= oldest.kept;
            }
        }
    }
}

/// The last groups of the hot stream.
#[derive(Debug)]
pub(crate) struct TailCache {
    ring: RwLock<Ring>,
    pub(crate) slabs: Slabs,
    /// It is full, and may be larger.
    pub(crate) full: Signal,
}

impl TailCache {
    pub(crate) fn new(limit: usize, file_size: u64) -> Self {
        let file_size = usize::try_from(file_size).unwrap_or(usize::MAX);
        let ring = Ring { budget: limit.min(file_size), limit, ..Ring::default() };
        Self { ring: RwLock::new(ring), slabs: Slabs::default(), full: Signal::default() }
    }

    /// Changes the limit of the budget, and frees what exceeds it.
    pub(crate) fn set_limit(&self, limit: usize) {
        let mut ring = self.ring.write();
        ring.limit = limit;
        ring.budget = ring.budget.min(limit);
        ring.trim();
        drop(ring);
        self.slabs.release_unused();
    }

    /// Whether it is full, and `bytes` of memory may be added.
    pub(crate) fn grows_by(&self, bytes: usize) -> bool {
        self.ring.read().grows_by(bytes)
    }

    /// Uses `bytes` more memory, within the limit.
    pub(crate) fn grow(&self, bytes: usize) {
        let mut ring = self.ring.write();
        ring.budget = (ring.budget + bytes).min(ring.limit);
    }

    /// Adds a group, which readers find only once its log has published it. Groups
    /// come in the order of (file, position).
    pub(crate) fn push(&self, file: u64, position: u64, bytes: Bytes, kept: usize) {
        let mut ring = self.ring.write();
        let kept = kept + size_of::<TailGroup>();
        ring.open_file = file;
        ring.bytes += kept;
        ring.groups.push_back(TailGroup { file, position, bytes, kept });
        ring.trim();
        let is_full = ring.grows_by(SLAB_BYTES);
        drop(ring);
        if is_full {
            self.full.notify();
        }
    }

    /// Drops the groups of the files below `boundary`, which are sealed.
    pub(crate) fn forget_before(&self, boundary: u64) {
        let mut ring = self.ring.write();
        let count = ring.groups.partition_point(|group| group.file < boundary);
        let dropped: Vec<TailGroup> = ring.groups.drain(..count).collect();
        ring.bytes -= dropped.iter().map(|group| group.kept).sum::<usize>();
        // The writer does not wait while the memory is freed.
        drop(ring);
        drop(dropped);
        self.slabs.release_unused();
    }

    /// `len` bytes at a position of a file, if they are here.
    pub(crate) fn get(&self, file: u64, position: u64, len: usize) -> Option<Bytes> {
        let ring = self.ring.read();
        let after = ring.groups.partition_point(|g| (g.file, g.position) <= (file, position));
        let group = ring.groups.get(after.checked_sub(1)?)?;
        if group.file != file {
            return None;
        }
        let start = usize::try_from(position - group.position).ok()?;
        let end = start.checked_add(len)?;
        (end <= group.bytes.len()).then(|| group.bytes.slice(start..end))
    }

    /// Memory in use.
    pub(crate) fn bytes(&self) -> usize {
        self.ring.read().bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_open_file_stays_and_older_ones_fit_the_budget() {
        let group = 4096 + size_of::<TailGroup>();
        let tail = TailCache::new(2 * group, 1 << 20);
        for i in 0..4u64 {
            tail.push(1, 4096 * (i + 1), Bytes::from(vec![1; 4096]), 4096);
        }
        assert!(tail.get(1, 4096, 10).is_some(), "the open file is larger than the budget");
        tail.push(2, 4096, Bytes::from(vec![2; 4096]), 4096);
        assert!(tail.get(1, 8192, 10).is_none());
        assert!(tail.get(1, 4 * 4096 + 90, 10).is_some());
        assert!(tail.get(1, 4 * 4096 + 4090, 10).is_none());
        assert!(tail.get(3, 4096, 10).is_none());
        assert_eq!(tail.bytes(), 2 * group);
        tail.set_limit(0);
        assert!(tail.get(1, 4 * 4096 + 90, 10).is_none());
        assert!(tail.get(2, 4096, 10).is_some());
    }

    #[test]
    fn the_budget_grows_up_to_the_limit() {
        let tail = TailCache::new(4 * SLAB_BYTES, SLAB_BYTES as u64);
        let grown_slabs = || {
            let mut slabs = 0;
            for _ in 0..10 {
                tail.push(9, 4096, Bytes::new(), SLAB_BYTES);
                if tail.grows_by(SLAB_BYTES) {
                    tail.grow(SLAB_BYTES);
                    slabs += 1;
                }
            }
            slabs
        };
        assert_eq!(grown_slabs(), 3);
        assert_eq!(grown_slabs(), 0);
    }
}
