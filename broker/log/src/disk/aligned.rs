//! Buffers that direct I/O accepts, and the pool that keeps their pages warm.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;

use super::platform::prefer_huge_pages;

/// The block that direct I/O and torn writes are counted in, in bytes. A device with a larger
/// block makes the journal use that one; buffers stay aligned to it up to [`ALIGNMENT`].
pub const BLOCK: usize = 4096;

/// Alignment of every buffer's first byte, in bytes.
const ALIGNMENT: usize = 16 * 1024;

/// What is no longer than this is copied when it is shared, in bytes: the buffer around it would
/// take several times as much for as long as a slice lives.
const COPIED_MAX: usize = 32 * 1024;

/// New buffers are cut from pieces of this size, in bytes: several huge pages, which the kernel clears in a fifth of
/// the time that as many small ones take.
pub(crate) const SLAB_BYTES: usize = 16 << 20;

/// A buffer whose first byte is aligned for direct I/O.
#[derive(Debug)]
pub struct AlignedBuffer {
    /// All of it is initialized.
    memory: BytesMut,
    len: usize,
    pool: Weak<BufferPool>,
}

impl AlignedBuffer {
    /// A zeroed buffer of `capacity` bytes that belongs to no pool; its length is 0.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self { memory: aligned(capacity), len: 0, pool: Weak::new() }
    }

    /// How many bytes fit.
    #[must_use]
    pub fn capacity(&self) -> usize {
        self.memory.len()
    }

    /// Bytes in use.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether nothing is in use.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Appends a slice.
    ///
    /// # Panics
    ///
    /// If it does not fit: callers size the buffer first.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.memory[self.len..self.len + bytes.len()].copy_from_slice(bytes);
        self.len += bytes.len();
    }

    /// Appends zeros up to a length of `len`.
    pub fn pad_to(&mut self, len: usize) {
        if len > self.len {
            self.memory[self.len..len].fill(0);
            self.len = len;
        }
    }

    /// Sets the length without touching the bytes, which may be old ones.
    pub(crate) fn set_len(&mut self, len: usize) {
        assert!(len <= self.capacity(), "an aligned buffer cannot grow");
        self.len = len;
    }

    /// The bytes in use, to change them.
    #[must_use]
    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        &mut self.memory[..self.len]
    }

    /// Shares the bytes in use, and says how much memory that keeps. The pool gets the buffer back
    /// when the last slice is dropped, or at once if there is so little in it that it is copied.
    #[must_use]
    pub fn freeze(self) -> (Bytes, usize) {
        let len = self.len;
        self.freeze_for_write(len).1
    }

    /// All bytes for a direct write, and the first `len` of them as [`freeze`](Self::freeze) shares
    /// them.
    pub(crate) fn freeze_for_write(self, len: usize) -> (Bytes, (Bytes, usize)) {
        let kept = self.memory.len();
        let all = Bytes::from_owner(self);
        let shared = match len {
            ..=COPIED_MAX => (Bytes::copy_from_slice(&all[..len]), len),
            _ => (all.slice(..len), kept),
        };
        (all, shared)
    }
}

impl AsRef<[u8]> for AlignedBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.memory[..self.len]
    }
}

impl Drop for AlignedBuffer {
    fn drop(&mut self) {
        if let Some(pool) = self.pool.upgrade() {
            pool.give_back(std::mem::take(&mut self.memory));
        }
    }
}

/// Idle buffers by capacity, so that a group does not fault in new pages.
#[derive(Debug)]
pub(crate) struct BufferPool {
    idle_bytes_max: usize,
    idle: Mutex<Idle>,
}

#[derive(Debug, Default)]
struct Idle {
    buffers: BTreeMap<usize, Vec<BytesMut>>,
    bytes: usize,
    /// What new buffers are cut from.
    slab: BytesMut,
    /// The next slab, whose pages were cleared ahead of need.
    ready: Option<BytesMut>,
}

impl Idle {
    /// The smallest buffer with a capacity in this range.
    fn take(&mut self, capacities: RangeInclusive<usize>) -> Option<BytesMut> {
        let (capacity, buffers) = self.buffers.range_mut(capacities).next()?;
        let (capacity, buffer) = (*capacity, buffers.pop()?);
        if buffers.is_empty() {
            self.buffers.remove(&capacity);
        }
        self.bytes -= capacity;
        Some(buffer)
    }

    /// A new buffer.
    fn cut(&mut self, capacity: usize) -> BytesMut {
        if capacity > SLAB_BYTES / 2 {
            return aligned(capacity);
        }
        if self.slab.len() < capacity {
            self.slab = self.ready.take().unwrap_or_else(new_slab);
        }
        self.slab.split_to(capacity)
    }
}

impl BufferPool {
    /// A pool that keeps at most `idle_bytes_max` unused bytes.
    pub(crate) fn new(idle_bytes_max: usize) -> Arc<Self> {
        Arc::new(Self { idle_bytes_max, idle: Mutex::new(Idle::default()) })
    }

    /// An empty buffer for at least `capacity` bytes. Its bytes may be old ones.
    pub(crate) fn take(self: &Arc<Self>, capacity: usize) -> AlignedBuffer {
        let capacity = size_class(capacity);
        let mut idle = self.idle.lock();
        let found = idle.take(capacity..=capacity + capacity / 4);
        let memory = found.unwrap_or_else(|| idle.cut(capacity));
        AlignedBuffer { memory, len: 0, pool: Arc::downgrade(self) }
    }

    /// Clears the pages of the next slab, unless one is ready: small groups are copied to the heap,
    /// and never take it.
    pub(crate) fn prepare_slab(&self) {
        if self.idle.lock().ready.is_some() {
            return;
        }
        let mut slab = new_slab();
        slab.iter_mut().step_by(BLOCK).for_each(|byte| *byte = 1);
        self.idle.lock().ready = Some(slab);
    }

    fn give_back(&self, memory: BytesMut) {
        let capacity = memory.len();
        let mut idle = self.idle.lock();
        // Buffers of sizes that are no longer used make room.
        while idle.bytes + capacity > self.idle_bytes_max {
            let Some(other) = idle.buffers.keys().copied().find(|other| *other != capacity) else {
                return;
            };
            idle.take(other..=other);
        }
        idle.bytes += capacity;
        idle.buffers.entry(capacity).or_default().push(memory);
    }
}

/// The next of eight sizes between two powers of two: few sizes, and little unused memory in a buffer that is kept.
fn size_class(capacity: usize) -> usize {
    let step = (capacity.next_power_of_two() / 16).max(ALIGNMENT);
    capacity.max(1).next_multiple_of(step)
}

fn new_slab() -> BytesMut {
    let mut slab = aligned(SLAB_BYTES);
    prefer_huge_pages(&mut slab);
    slab
}

/// Zeros from an aligned address on.
fn aligned(capacity: usize) -> BytesMut {
    let mut memory = BytesMut::zeroed(capacity + ALIGNMENT);
    let start = memory.as_ptr().align_offset(ALIGNMENT);
    let mut memory = memory.split_off(start);
    memory.truncate(capacity);
    memory
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_slice_returns_the_buffer_to_its_pool() {
        let pool = BufferPool::new(1 << 20);
        let mut buffer = pool.take(50_000);
        assert_eq!(buffer.capacity(), 65_536);
        buffer.extend(&[7; 50_000]);
        let (shared, kept) = buffer.freeze();
        assert_eq!(kept, 65_536);
        assert_eq!(shared.as_ptr().align_offset(ALIGNMENT), 0);
        let slice = shared.slice(2..4);
        drop(shared);
        assert_eq!(pool.idle.lock().bytes, 0);
        drop(slice);
        assert_eq!(pool.idle.lock().bytes, kept);
    }

    #[test]
    fn a_little_is_copied_and_its_buffer_returns_after_the_write() {
        let pool = BufferPool::new(1 << 20);
        let mut buffer = pool.take(5000);
        buffer.extend(b"strandline");
        buffer.pad_to(4096);
        let (written, (shared, kept)) = buffer.freeze_for_write(10);
        assert_eq!((written.len(), written.as_ptr().align_offset(ALIGNMENT)), (4096, 0));
        drop(written);
        assert_eq!((&shared[..], kept), (&b"strandline"[..], 10));
        assert_eq!(pool.idle.lock().bytes, ALIGNMENT);
    }

    #[test]
    fn a_slab_is_prepared_only_when_the_one_before_was_taken() {
        let pool = BufferPool::new(1 << 20);
        let ready = || pool.idle.lock().ready.as_ref().map(|slab| slab.as_ptr());
        pool.prepare_slab();
        let first = ready();
        pool.prepare_slab();
        assert!(first.is_some() && ready() == first);
        let _buffer = pool.take(50_000);
        assert!(pool.idle.lock().ready.is_none());
        pool.prepare_slab();
        assert!(pool.idle.lock().ready.is_some());
    }
}
