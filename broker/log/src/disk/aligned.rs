//! Buffers that direct I/O accepts, and the pool that keeps their pages warm.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;

/// The block that direct I/O and torn writes are counted in, in bytes. A device with a larger
/// block makes the journal use that one; buffers stay aligned to it up to [`ALIGNMENT`].
pub const BLOCK: usize = 4096;

/// Alignment of the first byte of an allocation, in bytes.
pub(super) const ALIGNMENT: usize = 16 * 1024;

/// What is no longer than this is copied when it is shared, in bytes: the buffer around it would
/// take several times as much for as long as a slice lives.
pub(super) const COPIED_MAX: usize = 32 * 1024;

/// A buffer whose first byte is aligned for direct I/O. It never grows, because it would move.
#[derive(Debug)]
pub struct AlignedBuffer {
    memory: BytesMut,
    /// The memory that it keeps from other use, in bytes.
    kept: usize,
    pool: Weak<BufferPool>,
}

impl AlignedBuffer {
    /// An empty buffer for `capacity` bytes that belongs to no pool.
    #[must_use]
    pub fn new(capacity: usize) -> Self {
        Self::with_memory(allocate(capacity), capacity)
    }

    pub(super) fn with_memory(memory: BytesMut, kept: usize) -> Self {
        Self { memory, kept, pool: Weak::new() }
    }

    /// Bytes in use.
    #[must_use]
    pub fn len(&self) -> usize {
        self.memory.len()
    }

    /// Whether nothing is in use.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.memory.is_empty()
    }

    /// Appends a slice.
    ///
    /// # Panics
    ///
    /// If it does not fit: callers size the buffer first.
    pub fn extend(&mut self, bytes: &[u8]) {
        self.assert_fits(self.len() + bytes.len());
        self.memory.extend_from_slice(bytes);
    }

    /// Appends zeros up to a length of `len`.
    ///
    /// # Panics
    ///
    /// If they do not fit.
    pub fn pad_to(&mut self, len: usize) {
        self.assert_fits(len);
        self.memory.resize(len.max(self.len()), 0);
    }

    fn assert_fits(&self, len: usize) {
        assert!(len <= self.memory.capacity(), "an aligned buffer cannot grow");
    }

    /// The bytes in use, to change them.
    #[must_use]
    pub fn as_mut_slice(&mut self) -> &mut [u8] {
        &mut self.memory
    }

    /// Shares the bytes in use, and says how much memory that keeps. The buffer is released when the
    /// last slice is dropped, or at once if there is so little in it that it is copied.
    #[must_use]
    pub fn freeze(self) -> (Bytes, usize) {
        let len = self.len();
        self.freeze_for_write(len).1
    }

    /// All bytes for a direct write, and the first `len` of them as [`freeze`](Self::freeze) shares
    /// them.
    pub(crate) fn freeze_for_write(self, len: usize) -> (Bytes, (Bytes, usize)) {
        let kept = self.kept;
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
        &self.memory
    }
}

impl Drop for AlignedBuffer {
    fn drop(&mut self) {
        if let Some(pool) = self.pool.upgrade() {
            pool.give_back(std::mem::take(&mut self.memory));
        }
    }
}

/// Idle buffers by capacity, for reads and for the groups that are not cut from
/// [slabs](super::Slabs). Each is an allocation of its own, so it keeps nothing else alive.
#[derive(Debug)]
pub(crate) struct BufferPool {
    idle_bytes_max: usize,
    idle: Mutex<Idle>,
}

#[derive(Debug, Default)]
struct Idle {
    buffers: BTreeMap<usize, Vec<BytesMut>>,
    bytes: usize,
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
}

impl BufferPool {
    /// A pool that keeps at most `idle_bytes_max` unused bytes.
    pub(crate) fn new(idle_bytes_max: usize) -> Arc<Self> {
        Arc::new(Self { idle_bytes_max, idle: Mutex::new(Idle::default()) })
    }

    /// An empty buffer for at least `capacity` bytes.
    pub(crate) fn take(self: &Arc<Self>, capacity: usize) -> AlignedBuffer {
        let mut buffer = self.reuse(capacity);
        buffer.memory.clear();
        buffer
    }

    /// A buffer of `len` bytes that the caller overwrites. They may be old ones.
    pub(crate) fn take_filled(self: &Arc<Self>, len: usize) -> AlignedBuffer {
        let mut buffer = self.reuse(len);
        buffer.memory.resize(len, 0);
        buffer
    }

    fn reuse(self: &Arc<Self>, capacity: usize) -> AlignedBuffer {
        let capacity = size_class(capacity);
        let found = self.idle.lock().take(capacity..=capacity + capacity / 4);
        let memory = found.unwrap_or_else(|| allocate(capacity));
        AlignedBuffer { kept: memory.capacity(), memory, pool: Arc::downgrade(self) }
    }

    fn give_back(&self, memory: BytesMut) {
        let capacity = memory.capacity();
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

fn allocate(capacity: usize) -> BytesMut {
    align(BytesMut::with_capacity(capacity + ALIGNMENT), capacity)
}

/// The `capacity` bytes of `memory` that begin at an aligned address.
pub(super) fn align(mut memory: BytesMut, capacity: usize) -> BytesMut {
    let mut aligned = memory.split_off(memory.as_ptr().align_offset(ALIGNMENT));
    drop(aligned.split_off(capacity));
    aligned
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_slice_returns_the_buffer_to_its_pool() {
        let pool = BufferPool::new(1 << 20);
        let mut buffer = pool.take(50_000);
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
}
