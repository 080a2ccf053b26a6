//! Limits the memory that the allocator keeps.

/// Allocations from this size on are mapped, and unmapped when they are freed. Requests of common
/// sizes (Kafka's clients send up to 1 MiB) and their decompressed data stay below it and are
/// reused, because new pages have to be cleared.
#[cfg(target_env = "gnu")]
const MAPPED_BYTES: libc::c_int = 8 << 20;

/// Free bytes that the end of a heap may keep. When there are more, all of it is returned in one
/// system call, which takes 1 to 2 ms for 10 to 20 MB and blocks the heap's other threads. This
/// should not happen for every decompressed batch.
#[cfg(target_env = "gnu")]
const KEPT_BYTES: libc::c_int = 32 << 20;

/// Limits what glibc's allocator keeps of freed memory, for a process with `threads` workers. By
/// default it makes eight heaps per processor and raises the thresholds to 32 and 64 MiB after
/// large blocks were freed: after a few large requests it keeps as much as `memory` allows in
/// total.
pub fn limit_free_memory(threads: usize) {
    #[cfg(not(target_env = "gnu"))]
    let _ = threads;
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "the allocator has no other interface")]
    // SAFETY: these parameters only apply when heaps are made and blocks are mapped or trimmed.
    // Called before other threads start.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, MAPPED_BYTES);
        libc::mallopt(libc::M_TRIM_THRESHOLD, KEPT_BYTES);
        // One per worker, shared with the other threads: free memory of one heap cannot be used by
        // others.
        let heaps = libc::c_int::try_from(threads).unwrap_or(libc::c_int::MAX);
        libc::mallopt(libc::M_ARENA_MAX, heaps);
    }
}

/// Returns the free pages between blocks too. glibc keeps those however many they are.
pub(crate) fn return_free_memory() {
    #[cfg(target_env = "gnu")]
    #[expect(unsafe_code, reason = "the allocator has no other interface")]
    // SAFETY: it locks each heap, and touches only free blocks.
    unsafe {
        libc::malloc_trim(0);
    }
}
