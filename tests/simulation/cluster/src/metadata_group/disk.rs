//! The disk of a node: its Raft log in memory, and its other files in a directory. Those are
//! written and flushed within one step, so a power cut finds none of them half written.

use std::fs;
use std::path::{Path, PathBuf};

use strandline_metadata::SimulatedLog;

use crate::simulator::random;

#[derive(Debug, Clone)]
pub(super) struct Disk {
    pub(super) log: SimulatedLog,
    pub(super) dir: PathBuf,
}

impl Disk {
    pub(super) fn empty() -> Self {
        Self {
            log: SimulatedLog::default(),
            dir: format!("disk-{:x}", random::range(0..u64::MAX)).into(),
        }
    }

    /// What a snapshot of the volume would have.
    pub(super) fn copy(&self) -> Self {
        let copy = Self { log: self.log.copy(), ..Self::empty() };
        copy_files(&self.dir, &copy.dir);
        copy
    }

    pub(super) fn discard(self) {
        if self.dir.exists() {
            fs::remove_dir_all(self.dir).unwrap();
        }
    }
}

fn copy_files(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let name = entry.file_name();
        if entry.file_type().unwrap().is_dir() {
            copy_files(&entry.path(), &to.join(name));
        } else if name != "reserve" {
            // The reserve is megabytes of nothing.
            fs::copy(entry.path(), to.join(name)).unwrap();
        }
    }
}
