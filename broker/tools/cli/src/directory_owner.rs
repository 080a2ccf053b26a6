//! Makes the broker's user the owner of the files that a command creates for it.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::path::Path;

use anyhow::{Context as _, Result};

/// Changes the owner of everything in a data directory to the owner of the directory. This is only
/// possible, and only needed, when running as root.
pub(super) fn give_to_owner(data_dir: &Path) -> Result<()> {
    let given = || -> io::Result<()> {
        let owner = fs::metadata(data_dir)?;
        if rustix::process::geteuid().is_root() && owner.uid() != 0 {
            give(data_dir, owner.uid(), owner.gid())?;
        }
        Ok(())
    };
    given().with_context(|| {
        format!(
            "cannot change the owner of the files in {} to the owner of the directory",
            data_dir.display()
        )
    })
}

fn give(dir: &Path, user: u32, group: u32) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        lchown(entry.path(), Some(user), Some(group))?;
        if entry.file_type()?.is_dir() {
            give(&entry.path(), user, group)?;
        }
    }
    Ok(())
}
