//! The disk of a node: its Raft log and its journal in memory, and its other files in a directory.
//! Those are written and flushed within one step, so a power cut finds none of them half written.

use std::fs;
use std::path::{Path, PathBuf};

use strandline_log::disk::sim::SimDisk;
use strandline_metadata::SimulatedLog;
use strandline_protocol::Uuid;

use crate::simulator::random;

pub(crate) const CAPACITY_BYTES: u64 = 256 << 20;

#[derive(Debug, Clone)]
pub(crate) struct Disk {
    pub(crate) log: SimulatedLog,
    pub(crate) journal: SimDisk,
    pub(crate) dir: PathBuf,
    /// Stands for the inode of the directory.
    pub(crate) id: Uuid,
    /// When its last process ended, by the clock of that process.
    pub(crate) last_write_ms: Option<i64>,
}

impl Disk {
    pub(crate) fn empty() -> Self {
        let number = random::range(0..u64::MAX);
        Self {
            log: SimulatedLog::default(),
            journal: SimDisk::new(number, CAPACITY_BYTES),
            dir: format!("disk-{number:x}").into(),
            id: random::uuid(),
            last_write_ms: None,
        }
    }

    /// What a snapshot of the volume would have, or else a copy of its files.
    pub(crate) fn copy(&self) -> Self {
        let (log, journal, empty) = (self.log.copy(), self.journal.fork(), Self::empty());
        let id = if random::one_in(2) { self.id } else { empty.id };
        copy_files(&self.dir, &empty.dir);
        Self { log, journal, id, last_write_ms: self.last_write_ms, ..empty }
    }

    pub(crate) fn discard(self) {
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
