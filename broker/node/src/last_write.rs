//! The time at which this broker was last running.

use std::path::Path;
use std::time::UNIX_EPOCH;

/// When a data directory was written to last, in milliseconds since 1970; `None` for a new one.
pub(crate) fn last_write_ms(dir: &Path) -> Option<i64> {
    let folders = [dir.join("journal"), dir.join("metadata").join("log")];
    let files = folders.iter().filter_map(|folder| std::fs::read_dir(folder).ok()).flatten();
    let written = files.filter_map(|file| file.ok()?.metadata().ok()?.modified().ok());
    let last = written.max()?.duration_since(UNIX_EPOCH).ok()?;
    i64::try_from(last.as_millis()).ok()
}
