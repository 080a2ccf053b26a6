//! A part of the usage file, mapped into memory. An addition to it costs no system call, and the
//! kernel has it even if the process is killed at the next instruction.

use std::fs::File;
use std::io;
use std::ptr::{self, NonNull};
use std::sync::atomic::{AtomicPtr, AtomicU64, Ordering};

use rustix::mm::{MapFlags, ProtFlags, mmap, munmap};

/// A multiple of the page size of every supported platform.
pub(crate) const CHUNK_BYTES: usize = 64 << 10;

const CHUNK_WORDS: usize = CHUNK_BYTES / size_of::<AtomicU64>();

#[derive(Debug)]
pub(crate) enum Chunk {
    /// The address never changes. It is atomic only because a raw pointer cannot be shared.
    Mapped(AtomicPtr<AtomicU64>),
    /// For a broker that cannot write the file.
    Memory(Box<[AtomicU64]>),
}

#[expect(unsafe_code, reason = "a mapping has no safe interface")]
impl Chunk {
    /// Maps chunk `number`, which the file must contain.
    pub(crate) fn map(file: &File, number: usize) -> io::Result<Self> {
        let (access, offset) = (ProtFlags::READ | ProtFlags::WRITE, (number * CHUNK_BYTES) as u64);
        // SAFETY: the kernel chooses the address, so no existing memory is affected.
        let address =
            unsafe { mmap(ptr::null_mut(), CHUNK_BYTES, access, MapFlags::SHARED, file, offset) }?;
        let address = NonNull::new(address).ok_or(io::ErrorKind::OutOfMemory)?;
        Ok(Self::Mapped(AtomicPtr::new(address.as_ptr().cast())))
    }

    pub(crate) fn in_memory() -> Self {
        Self::Memory((0..CHUNK_WORDS).map(|_| AtomicU64::new(0)).collect())
    }

    pub(crate) fn words(&self) -> &[AtomicU64] {
        match self {
            // SAFETY: the mapping is aligned, has this length and lives as long as `self`. It is
            // accessed through atomics only, for which every bit pattern is valid.
            Self::Mapped(address) => unsafe {
                std::slice::from_raw_parts(address.load(Ordering::Relaxed), CHUNK_WORDS)
            },
            Self::Memory(words) => words,
        }
    }
}

#[expect(unsafe_code, reason = "a mapping has no safe interface")]
impl Drop for Chunk {
    fn drop(&mut self) {
        if let Self::Mapped(address) = self {
            // SAFETY: `map` created this mapping, and no reference to it outlives `self`.
            let _ = unsafe { munmap(address.get_mut().cast(), CHUNK_BYTES) };
        }
    }
}
