//! Space for the next snapshot, set aside before the log grows (I24).
//!
//! The log can shrink only after a snapshot, and a snapshot is written alongside the log and the
//! previous snapshot. The file `reserve`, which has no content, therefore holds the blocks that the
//! next snapshot may need, and the snapshot is written into them. While the reserve cannot grow,
//! commands that make the metadata larger are rejected.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::Once;

use parking_lot::Mutex;

/// The file grows and shrinks by this many bytes.
const STEP: u64 = 4 << 20;

/// Bytes that the log can always take: a start needs some, and so do deletions.
const LOG_SPARE: u64 = 2 << 20;

/// What a snapshot takes beside the commands in it.
const SNAPSHOT_SPARE: u64 = 1 << 20;

type Available = dyn Fn(&Path) -> io::Result<u64> + Send + Sync;

/// Tells how many bytes can still be allocated beside a directory.
#[derive(Clone)]
pub struct AvailableSpace(Arc<Available>);

impl AvailableSpace {
    /// A function that answers for the file system: tests have small ones.
    pub fn new(available: impl Fn(&Path) -> io::Result<u64> + Send + Sync + 'static) -> Self {
        Self(Arc::new(available))
    }
}

impl Default for AvailableSpace {
    /// Asks the file system.
    #[expect(clippy::disallowed_methods, reason = "a simulation replaces this function")]
    fn default() -> Self {
        Self::new(|dir| {
            let space = rustix::fs::statvfs(dir)?;
            Ok(space.f_bavail.saturating_mul(space.f_frsize))
        })
    }
}

impl std::fmt::Debug for AvailableSpace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("AvailableSpace")
    }
}

/// The file, and what is left beside it.
#[derive(Debug)]
pub(crate) struct Reserve {
    path: PathBuf,
    available: AvailableSpace,
    state: Mutex<State>,
}

#[derive(Debug, Default, Clone, Copy)]
struct State {
    bytes: u64,
    /// A snapshot is being written into the blocks.
    is_taken: bool,
}

impl Reserve {
    /// Finds what a former process set aside in `dir`, and gives some of it to the log if a start could
    /// not write otherwise.
    pub(super) fn open(dir: &Path, available: AvailableSpace) -> io::Result<Self> {
        if is_btrfs(dir)? {
            warn_of_unsupported("is btrfs, which needs free space to overwrite a file", dir);
        }
        let path = dir.join("reserve");
        let bytes = match fs::metadata(&path) {
            Ok(metadata) => metadata.len(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        let reserve = Self { path, available, state: Mutex::new(State { bytes, is_taken: false }) };
        if bytes > 0 && reserve.available()? < LOG_SPARE {
            reserve.resize(bytes, bytes.saturating_sub(LOG_SPARE))?;
        }
        Ok(reserve)
    }

    /// Bytes that are set aside now.
    pub(crate) fn bytes(&self) -> u64 {
        self.state.lock().bytes
    }

    fn available(&self) -> io::Result<u64> {
        (self.available.0)(&self.path.with_file_name(""))
    }

    /// Whether the log may grow to `log` bytes beside a snapshot of `snapshot`: the space for the snapshot
    /// that follows is set aside then.
    pub(crate) fn covers(&self, log: u64, snapshot: u64) -> io::Result<bool> {
        // Commands are not compressed in the log, and are in a snapshot.
        let needed = (snapshot + log + SNAPSHOT_SPARE).next_multiple_of(STEP);
        let State { bytes, is_taken } = *self.state.lock();
        let available = self.available()?;
        if is_taken {
            // The next reserve comes from what the snapshot makes superfluous.
            return Ok(available >= 2 * LOG_SPARE);
        }
        if needed > bytes {
            if available < needed - bytes + LOG_SPARE {
                return Ok(false);
            }
            return match self.resize(bytes, needed) {
                Ok(()) => Ok(true),
                Err(error) if is_full(&error) => Ok(false),
                Err(error) => Err(error),
            };
        }
        if bytes > needed + 2 * STEP {
            self.resize(bytes, needed)?;
        }
        Ok(available >= LOG_SPARE)
    }

    fn resize(&self, from: u64, to: u64) -> io::Result<()> {
        let mut options = OpenOptions::new();
        let file = options.write(true).create(true).truncate(false);
        let file = file.open(&self.path)?;
        if to > from {
            let allocated = allocate(&file, from, to - from);
            if allocated.is_err() {
                file.set_len(from)?;
            }
            allocated?;
            if is_sparse(&file.metadata()?) {
                warn_of_unsupported("does not reserve space", &self.path);
            }
        } else {
            file.set_len(to)?;
        }
        self.state.lock().bytes = to;
        Ok(())
    }

    /// The blocks that were set aside, as the file `to`, which is to be truncated after the written
    /// data.
    pub(super) fn take(&self, to: &Path) -> io::Result<File> {
        let mut state = self.state.lock();
        if state.bytes > 0 {
            fs::rename(&self.path, to)?;
        }
        *state = State { bytes: 0, is_taken: true };
        drop(state);
        let mut options = OpenOptions::new();
        options.write(true).create(true).truncate(false).open(to)
    }

    /// The snapshot is complete, or abandoned.
    pub(super) fn is_written(&self) {
        self.state.lock().is_taken = false;
    }
}

fn warn_of_unsupported(reason: &str, path: &Path) {
    static WARNING: Once = Once::new();
    WARNING.call_once(|| {
        tracing::warn!(
            "the file system of {} is not supported: it {reason}, so the broker may not recover \
             from a full disk by itself; use ext4 or XFS",
            path.display()
        );
    });
}

fn is_btrfs(dir: &Path) -> io::Result<bool> {
    /// `BTRFS_SUPER_MAGIC` of statfs(2).
    const BTRFS: i128 = 0x9123_683e;
    Ok(i128::from(rustix::fs::statfs(dir)?.f_type) == BTRFS)
}

/// Whether most of a file has no blocks. ZFS accepts `fallocate`, but only extends the file.
fn is_sparse(file: &fs::Metadata) -> bool {
    use std::os::unix::fs::MetadataExt as _;
    file.blocks() * 512 < file.len() / 2
}

/// Whether an error says that the file system is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded)
}

#[cfg(target_os = "linux")]
fn allocate(file: &File, from: u64, len: u64) -> io::Result<()> {
    use rustix::fs::{FallocateFlags, fallocate};
    match fallocate(file, FallocateFlags::empty(), from, len) {
        Err(rustix::io::Errno::OPNOTSUPP | rustix::io::Errno::NOSYS) => fill(file, from, len),
        allocated => Ok(allocated?),
    }
}

#[cfg(not(target_os = "linux"))]
fn allocate(file: &File, from: u64, len: u64) -> io::Result<()> {
    fill(file, from, len)
}

/// Allocates blocks by writing them.
fn fill(file: &File, from: u64, len: u64) -> io::Result<()> {
    use std::os::unix::fs::FileExt;
    let zeros = vec![0; 1 << 20];
    let mut done = 0;
    while done < len {
        let n = (len - done).min(zeros.len() as u64);
        file.write_all_at(&zeros[..usize::try_from(n).unwrap_or(0)], from + done)?;
        done += n;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_was_only_extended_is_sparse() {
        let file = tempfile::tempfile().unwrap();
        file.set_len(1 << 20).unwrap();
        assert!(is_sparse(&file.metadata().unwrap()));
        allocate(&file, 0, 1 << 20).unwrap();
        assert!(!is_sparse(&file.metadata().unwrap()));
    }
}
