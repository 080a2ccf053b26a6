//! The operating system's file system. On macOS, the standard library flushes with `F_FULLFSYNC`.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use rand::TryRng as _;
use rand::rngs::SysRng;

use super::platform::{self, Advice};
use super::{BLOCK, Disk, DiskFile, DiskLock, Space, WriteAccess};

/// The file in a locked directory; it holds the process id of the holder.
const LOCK_FILE: &str = "journal.lock";

/// The real disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct OsDisk;

impl Disk for OsDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        std::fs::create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(dir)? {
            let entry = entry?;
            if entry.file_type()?.is_file()
                && let Ok(name) = entry.file_name().into_string()
            {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    fn create(&self, path: &Path, len: u64) -> io::Result<()> {
        let file = OpenOptions::new().write(true).create_new(true).open(path)?;
        let allocated = platform::allocate(&file, len);
        if allocated.is_err() {
            // Do not leave a partially allocated file.
            drop(file);
            std::fs::remove_file(path)?;
        }
        allocated
    }

    fn open_write(&self, path: &Path, access: WriteAccess) -> io::Result<Arc<dyn DiskFile>> {
        let mut options = OpenOptions::new();
        options.read(true).write(true);
        if access == WriteAccess::DirectDurable {
            let _ = options.custom_flags(platform::direct_flags()?);
        }
        Ok(Arc::new(OsFile(options.open(path)?)))
    }

    fn open_read(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(OsFile(File::open(path)?)))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        File::open(dir)?.sync_all()
    }

    fn space(&self, dir: &Path) -> io::Result<Space> {
        #[expect(clippy::disallowed_methods, reason = "this is the real disk")]
        let stat = rustix::fs::statvfs(dir)?;
        Ok(Space {
            total: stat.f_blocks.saturating_mul(stat.f_frsize),
            available: stat.f_bavail.saturating_mul(stat.f_frsize),
            used: stat.f_blocks.saturating_sub(stat.f_bfree).saturating_mul(stat.f_frsize),
        })
    }

    fn used(&self, dir: &Path) -> io::Result<u64> {
        let entries = match std::fs::read_dir(dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            entries => entries?,
        };
        let mut bytes = 0;
        for entry in entries {
            let entry = entry?;
            bytes += match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => self.used(&entry.path())?,
                Ok(metadata) => metadata.len(),
                // Removed in between.
                Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
                Err(error) => return Err(error),
            };
        }
        Ok(bytes)
    }

    fn lock(&self, dir: &Path) -> io::Result<Box<dyn DiskLock>> {
        let path = dir.join(LOCK_FILE);
        let mut file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        match rustix::fs::flock(&file, rustix::fs::FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => {
                file.set_len(0)?;
                file.write_all(std::process::id().to_string().as_bytes())?;
                Ok(Box::new(OsLock { file }))
            }
            Err(rustix::io::Errno::WOULDBLOCK) => {
                let mut pid = String::new();
                let _ = file.read_to_string(&mut pid);
                let pid = if pid.trim().is_empty() { "unknown" } else { pid.trim() };
                Err(io::Error::new(io::ErrorKind::WouldBlock, format!("process {pid}")))
            }
            Err(error) => Err(error.into()),
        }
    }

    fn block_size(&self, dir: &Path) -> u32 {
        platform::direct_block(&dir.join(LOCK_FILE)).unwrap_or(0).max(4096)
    }

    fn random_id(&self) -> io::Result<[u8; 16]> {
        let mut id = [0; 16];
        SysRng.try_fill_bytes(&mut id).map_err(io::Error::other)?;
        Ok(id)
    }
}

#[derive(Debug)]
struct OsLock {
    file: File,
}

impl DiskLock for OsLock {}

impl Drop for OsLock {
    fn drop(&mut self) {
        // Closing is not enough: a child process has a copy of the descriptor until it calls exec.
        let _ = self.file.unlock();
    }
}

#[derive(Debug)]
struct OsFile(File);

impl DiskFile for OsFile {
    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn read_at(&self, buf: &mut [u8], position: u64) -> io::Result<usize> {
        retry_interrupted(|| FileExt::read_at(&self.0, buf, position))
    }

    fn write_at(&self, buf: &[u8], position: u64) -> io::Result<usize> {
        retry_interrupted(|| FileExt::write_at(&self.0, buf, position))
    }

    fn shorten(&self, len: u64) -> io::Result<()> {
        self.0.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn forget_cached(&self) {
        platform::advise(&self.0, Advice::DontNeed);
    }

    fn advise_sequential(&self) {
        platform::advise(&self.0, Advice::Sequential);
    }

    fn will_need(&self, position: u64, len: u64) {
        platform::advise(&self.0, Advice::WillNeed(position..position.saturating_add(len)));
    }
}

/// `EINTR` before a byte moved is the one result that is no result.
fn retry_interrupted(mut call: impl FnMut() -> io::Result<usize>) -> io::Result<usize> {
    loop {
        match call() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            result => return result,
        }
    }
}

const _: () = assert!(BLOCK == 4096);

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use rustix::fs::{AtFlags, CWD, StatxFlags, statx};

    use super::*;

    /// `f_type` of ext4.
    const EXT4: u64 = 0xEF53;

    #[test]
    fn a_locked_directory_knows_the_block_of_its_files() {
        let dir = tempfile::tempdir().unwrap();
        let _lock = OsDisk.lock(dir.path()).unwrap();
        let kind = rustix::fs::statfs(dir.path()).unwrap().f_type;
        let file = dir.path().join(LOCK_FILE);
        // Linux reports the alignment since 6.1, and a sandbox may refuse the call.
        let is_reported = statx(CWD, &file, AtFlags::empty(), StatxFlags::DIOALIGN)
            .is_ok_and(|answer| answer.stx_mask & StatxFlags::DIOALIGN.bits() != 0);
        // Other file systems may have no direct I/O.
        if is_reported && u64::try_from(kind) == Ok(EXT4) {
            assert!(platform::direct_block(&file).is_some());
        }
    }
}
