//! `other-history`: the note of a node that has exited because its leader has another history.
//!
//! A restore point has only the id of its last entry, so without this note a recovery could not tell
//! the other history from a continuation of the node's own.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

fn path(snapshots_dir: &Path) -> PathBuf {
    snapshots_dir.with_file_name("other-history")
}

/// Notes that the other history has an entry of `term` where this log, which ends at `last_index`,
/// has another one.
pub(super) fn note(snapshots_dir: &Path, last_index: u64, term: u64) -> io::Result<()> {
    let mut file = File::create(path(snapshots_dir))?;
    file.write_all(format!("{last_index} {term}").as_bytes())?;
    file.sync_all()
}

/// The noted term. A log that no longer ends at the noted index has continued since, which settles
/// the conflict.
pub(super) fn term(snapshots_dir: &Path, last_index: u64) -> io::Result<Option<u64>> {
    let text = match fs::read_to_string(path(snapshots_dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text?,
    };
    Ok(text.strip_prefix(&format!("{last_index} ")).and_then(|term| term.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_note_counts_until_the_log_continues() {
        let dir = tempfile::tempdir().unwrap();
        let snapshots = dir.path().join("snapshots");
        assert_eq!(term(&snapshots, 12).unwrap(), None);
        note(&snapshots, 12, 3).unwrap();
        assert_eq!([1, 12, 13].map(|last| term(&snapshots, last).unwrap()), [None, Some(3), None]);
    }
}
