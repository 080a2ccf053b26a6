//! The calls that only Linux has, each with a portable twin.

use std::ops::Range;

#[cfg(target_os = "linux")]
pub(crate) use self::linux::*;
#[cfg(target_os = "linux")]
pub use self::linux::{lower_thread_priority, sync_file_system};
#[cfg(not(target_os = "linux"))]
pub(crate) use self::portable::*;
#[cfg(not(target_os = "linux"))]
pub use self::portable::{lower_thread_priority, sync_file_system};

/// A hint about the next reads of a file. Nothing depends on whether the kernel takes it.
#[cfg_attr(not(target_os = "linux"), expect(dead_code, reason = "only Linux takes hints"))]
pub(crate) enum Advice {
    DontNeed,
    Sequential,
    WillNeed(Range<u64>),
}

#[cfg(target_os = "linux")]
mod linux {
    use std::fs::File;
    use std::io;
    use std::num::NonZeroU64;
    use std::path::Path;

    use rustix::fs::{self, AtFlags, CWD, FallocateFlags, OFlags, StatxFlags};
    use rustix::io::Errno;

    use super::{Advice, portable};

    /// The lowest priority.
    const NICENESS: i32 = 19;

    /// The flags of a file whose writes bypass the page cache, and are durable when they return.
    pub(crate) fn direct_flags() -> io::Result<i32> {
        let flags = OFlags::DIRECT | OFlags::DSYNC;
        i32::try_from(flags.bits()).map_err(|_| io::ErrorKind::Unsupported.into())
    }

    /// The alignment that direct I/O needs in the file system of `file`.
    pub(crate) fn direct_block(file: &Path) -> Option<u32> {
        let answer = fs::statx(CWD, file, AtFlags::empty(), StatxFlags::DIOALIGN).ok()?;
        let align = answer.stx_dio_offset_align;
        (align.is_power_of_two() && align <= 16 * 1024).then_some(align)
    }

    pub(crate) fn allocate(file: &File, len: u64) -> io::Result<()> {
        match fs::fallocate(file, FallocateFlags::empty(), 0, len) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => portable::allocate(file, len),
            allocated => Ok(allocated?),
        }
    }

    pub(crate) fn advise(file: &File, advice: Advice) {
        let (advice, range) = match advice {
            Advice::DontNeed => (fs::Advice::DontNeed, 0..0),
            Advice::Sequential => (fs::Advice::Sequential, 0..0),
            Advice::WillNeed(range) => (fs::Advice::WillNeed, range),
        };
        let _ = fs::fadvise(file, range.start, NonZeroU64::new(range.end - range.start), advice);
    }

    /// Asks the kernel to back new memory, which begins at a page, with huge pages.
    pub(crate) fn prefer_huge_pages(memory: &mut [u8]) {
        let (start, advice) = (memory.as_mut_ptr().cast(), rustix::mm::Advice::LinuxHugepage);
        #[expect(unsafe_code, reason = "advice about memory has no safe interface")]
        // SAFETY: the range is ours, and this advice changes no content.
        let _ = unsafe { rustix::mm::madvise(start, memory.len(), advice) };
    }

    /// Makes all changes to the file system of `dir` durable.
    ///
    /// # Errors
    ///
    /// If the directory cannot be opened, or a write has failed.
    pub fn sync_file_system(dir: &Path) -> io::Result<()> {
        Ok(fs::syncfs(File::open(dir)?)?)
    }

    /// Leaves the calling thread only the processor time that nobody else needs.
    pub fn lower_thread_priority() {
        let _ = rustix::process::nice(NICENESS);
    }
}

#[cfg_attr(
    target_os = "linux",
    allow(dead_code, reason = "it is compiled and tested on Linux too")
)]
mod portable {
    use std::fs::File;
    use std::io;
    use std::os::unix::fs::FileExt as _;
    use std::path::Path;

    use super::Advice;

    /// Zeros written at a time, in bytes.
    const FILL_BYTES: usize = 1 << 20;

    /// The journal then writes through the page cache, and flushes each group.
    pub(crate) fn direct_flags() -> io::Result<i32> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) fn direct_block(_: &Path) -> Option<u32> {
        None
    }

    /// Allocates blocks by writing them.
    pub(crate) fn allocate(file: &File, len: u64) -> io::Result<()> {
        let zeros = vec![0; FILL_BYTES];
        let mut position = 0;
        while position < len {
            let n = usize::try_from(len - position).unwrap_or(FILL_BYTES).min(FILL_BYTES);
            file.write_all_at(&zeros[..n], position)?;
            position += n as u64;
        }
        Ok(())
    }

    pub(crate) fn advise(_: &File, _: Advice) {}

    pub(crate) fn prefer_huge_pages(_: &mut [u8]) {}

    /// Makes all changes to all file systems durable.
    ///
    /// # Errors
    ///
    /// If the directory cannot be opened, or a write has failed.
    #[allow(unreachable_pub, reason = "on Linux, its twin is exported")]
    pub fn sync_file_system(dir: &Path) -> io::Result<()> {
        rustix::fs::sync();
        // On macOS, only this empties the cache of the drive.
        File::open(dir)?.sync_all()
    }

    /// Outside Linux, `nice` would slow down the whole process.
    #[allow(unreachable_pub, reason = "on Linux, its twin is exported")]
    pub fn lower_thread_priority() {}
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::portable;

    #[test]
    fn the_portable_allocation_takes_real_blocks() {
        let (file, len) = (tempfile::tempfile().unwrap(), (3 << 20) + 4096);
        portable::allocate(&file, len).unwrap();
        let metadata = file.metadata().unwrap();
        assert_eq!(metadata.len(), len);
        assert!(metadata.blocks() * 512 >= len);
    }
}
