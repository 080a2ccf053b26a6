//! Files with a secret in a directory that other brokers write to at the same time.

use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use tempfile::NamedTempFile;

/// Writes a file that only its owner can read, from the moment it is created. It appears whole, and is
/// durable when this returns. Returns false if there is one already, unless `replaces` is set.
pub(crate) fn write(dir: &Path, name: &str, text: &str, replaces: bool) -> io::Result<bool> {
    fs::create_dir_all(dir)?;
    let mut file = NamedTempFile::new_in(dir)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    let path = dir.join(name);
    let placed = if replaces { file.persist(path) } else { file.persist_noclobber(path) };
    match placed {
        Ok(_) => File::open(dir)?.sync_all().map(|()| true),
        Err(failed) if failed.error.kind() == ErrorKind::AlreadyExists => Ok(false),
        Err(failed) => Err(failed.error),
    }
}

/// Takes all rights to a file from the group and from others, if it exists.
pub(crate) fn restrict(path: &Path) -> io::Result<()> {
    match fs::metadata(path) {
        Ok(file) if file.permissions().mode() & 0o077 != 0 => {
            fs::set_permissions(path, Permissions::from_mode(0o600))
        }
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
