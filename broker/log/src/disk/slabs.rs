//! The memory of the writer's groups: large slabs that are filled in order, and reused as a whole.
//!
//! The tail cache drops groups in the order in which they were written, so the oldest slab becomes
//! free first. A slab that a slow reader still refers to is skipped. Nothing can read the former
//! contents of a slab, because a buffer shows only what was written to it.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::BytesMut;
use parking_lot::Mutex;

use super::aligned::{ALIGNMENT, AlignedBuffer, BLOCK, COPIED_MAX, align};
use super::platform::prefer_huge_pages;

/// Several huge pages, which the kernel clears in a fifth of the time that as many small ones take.
pub(crate) const SLAB_BYTES: usize = 16 << 20;

/// A slab may become free just before the next one is needed, or just after. With one spare, a steady
/// load would free and allocate slabs by turns.
const SPARES_MAX: usize = 2;

#[derive(Debug, Default)]
pub(crate) struct Slabs {
    state: Mutex<State>,
    allocated_bytes: AtomicU64,
}

#[derive(Debug, Default)]
struct State {
    /// What is left of the slab that is being filled.
    current: Option<BytesMut>,
    /// The ends of the slabs before it, oldest first.
    filled: VecDeque<BytesMut>,
    /// Empty slabs whose pages are mapped.
    spare: Vec<BytesMut>,
}

impl State {
    /// Makes spares of the slabs that nothing refers to.
    fn collect(&mut self) {
        self.filled.retain_mut(|end| {
            let is_unused = end.try_reclaim(SLAB_BYTES + ALIGNMENT);
            self.spare.extend(is_unused.then(|| align(std::mem::take(end), SLAB_BYTES)));
            !is_unused
        });
    }
}

impl Slabs {
    /// An empty buffer for `capacity` bytes, which are whole blocks. `None` if it is so small that it
    /// will be copied, or so large that much of a slab would stay unused.
    pub(crate) fn take(&self, capacity: usize) -> Option<AlignedBuffer> {
        if !(COPIED_MAX + 1..=SLAB_BYTES / 2).contains(&capacity) {
            return None;
        }
        let mut state = self.state.lock();
        let skipped = state.current.take_if(|rest| rest.capacity() < capacity).map_or(0, |end| {
            let skipped = end.capacity();
            state.filled.push_back(end);
            skipped
        });
        let mut memory = state.current.take().unwrap_or_else(|| {
            state.collect();
            state.spare.pop().unwrap_or_else(|| self.allocate(false))
        });
        state.current = Some(memory.split_off(capacity));
        Some(AlignedBuffer::with_memory(memory, capacity + skipped))
    }

    /// Maps the pages of a spare slab, unless there is one.
    pub(crate) fn prepare(&self) {
        self.release_unused();
        if self.state.lock().spare.is_empty() {
            let slab = self.allocate(true);
            self.state.lock().spare.push(slab);
        }
    }

    /// Frees the slabs that nothing refers to, except for [`SPARES_MAX`].
    pub(crate) fn release_unused(&self) {
        let mut state = self.state.lock();
        state.collect();
        let kept = state.spare.len().min(SPARES_MAX);
        let unused = state.spare.split_off(kept);
        // The writer does not wait while the memory is freed.
        drop(state);
        drop(unused);
    }

    /// The size of all slabs that were ever allocated.
    pub(crate) fn allocated_bytes(&self) -> u64 {
        self.allocated_bytes.load(Ordering::Relaxed)
    }

    fn allocate(&self, maps_pages: bool) -> BytesMut {
        self.allocated_bytes.fetch_add(SLAB_BYTES as u64, Ordering::Relaxed);
        let mut slab = align(BytesMut::zeroed(SLAB_BYTES + ALIGNMENT), SLAB_BYTES);
        prefer_huge_pages(&mut slab);
        if maps_pages {
            slab.iter_mut().step_by(BLOCK).for_each(|byte| *byte = 1);
        }
        slab.clear();
        slab
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    const SLAB: u64 = SLAB_BYTES as u64;

    /// Takes `total` bytes in buffers of many sizes, of which the newest `cached` bytes stay alive.
    fn cycle(slabs: &Slabs, total: usize, cached: usize) -> VecDeque<(AlignedBuffer, usize)> {
        let (mut random, mut alive) = (SmallRng::seed_from_u64(1), VecDeque::new());
        let (mut taken, mut held) = (0, 0);
        while taken < total {
            let capacity = random.random_range(9..400) * BLOCK;
            let buffer = slabs.take(capacity).unwrap();
            assert_eq!((buffer.len(), buffer.as_ref().as_ptr().align_offset(BLOCK)), (0, 0));
            alive.push_back((buffer, capacity));
            slabs.release_unused();
            (taken, held) = (taken + capacity, held + capacity);
            while held > cached {
                held -= alive.pop_front().unwrap().1;
            }
        }
        alive
    }

    #[test]
    fn new_memory_follows_the_size_of_the_cache_and_not_the_bytes_written() {
        let slabs = Slabs::default();
        drop(cycle(&slabs, 200 * SLAB_BYTES, 4 * SLAB_BYTES));
        assert!(slabs.allocated_bytes() <= 7 * SLAB, "{}", slabs.allocated_bytes() / SLAB);
    }

    #[test]
    fn a_slow_reader_keeps_its_bytes_and_only_its_slab() {
        let slabs = Slabs::default();
        let mut first = slabs.take(64 << 10).unwrap();
        first.extend(&[7; 64 << 10]);
        let slice = first.freeze().0.slice(..100);
        for _ in 0..100 {
            slabs.take(1 << 20).unwrap().pad_to(1 << 20);
        }
        assert_eq!(slice[..], [7; 100]);
        assert_eq!(slabs.allocated_bytes(), 2 * SLAB);
    }

    #[test]
    fn a_cache_that_shrinks_frees_all_slabs_but_the_spares() {
        let slabs = Slabs::default();
        drop(cycle(&slabs, 8 * SLAB_BYTES, usize::MAX));
        slabs.release_unused();
        let before = slabs.allocated_bytes();
        slabs.prepare();
        let state = slabs.state.lock();
        assert!(state.spare.len() == SPARES_MAX && state.filled.is_empty());
        assert_eq!(slabs.allocated_bytes(), before);
    }
}
