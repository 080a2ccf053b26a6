//! What the operating system knows about a data directory.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::UNIX_EPOCH;

use strandline_protocol::Uuid;

/// What tells a data directory from its copies, and when it was last in use.
#[derive(Debug, Clone, Copy)]
pub struct DataDirectory {
    /// It stays with the directory, and a copy gets another. The clone of a whole disk has the same.
    pub id: Uuid,
    /// The machine since it was started, and the device: the clone of a disk is on another one of
    /// these. Zero where no system tells, as on macOS.
    pub machine_id: Uuid,
    /// In milliseconds since 1970; `None` for a new directory.
    pub last_write_ms: Option<i64>,
}

impl DataDirectory {
    pub fn read(dir: &Path) -> Self {
        Self { id: id(dir), machine_id: machine_id(dir), last_write_ms: last_write_ms(dir) }
    }
}

/// The inode and the time of birth.
fn id(dir: &Path) -> Uuid {
    let meta = std::fs::metadata(dir).ok();
    let born = meta.as_ref().and_then(|meta| meta.created().ok());
    let born = born.and_then(|born| born.duration_since(UNIX_EPOCH).ok());
    let born = born.map_or(0, |born| born.as_nanos());
    let inode = meta.map_or(0, |meta| meta.ino());
    Uuid((u128::from(inode) << 64 | born & u128::from(u64::MAX)).to_be_bytes())
}

fn machine_id(dir: &Path) -> Uuid {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok();
    let boot = boot.and_then(|id| u128::from_str_radix(&id.trim().replace('-', ""), 16).ok());
    let device = std::fs::metadata(dir).ok().map(|meta| meta.dev());
    let id = boot.zip(device).map_or(0, |(boot, device)| boot ^ u128::from(device));
    Uuid(id.to_be_bytes())
}

fn last_write_ms(dir: &Path) -> Option<i64> {
    let folders = [dir.join("journal"), dir.join("metadata").join("log")];
    let files = folders.iter().filter_map(|folder| std::fs::read_dir(folder).ok()).flatten();
    let written = files.filter_map(|file| file.ok()?.metadata().ok()?.modified().ok());
    let last = written.max()?.duration_since(UNIX_EPOCH).ok()?;
    i64::try_from(last.as_millis()).ok()
}
