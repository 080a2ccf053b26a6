//! A file of lines that rotates by size.

use std::fs::{File, Metadata, OpenOptions};
use std::io::{self, BufWriter, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// Only the owner reads who did what.
const MODE: u32 = 0o600;

/// A file that is renamed to `NAME.1` when it is full; older ones have higher numbers.
#[derive(Debug)]
pub(super) struct AuditFile {
    path: PathBuf,
    file: BufWriter<File>,
    bytes: u64,
    /// Maximum size of a file.
    size: u64,
    /// Older files that are kept.
    count: u32,
}

impl AuditFile {
    /// Opens `path` to append to it.
    pub(super) fn open(path: PathBuf, size: u64, count: u32) -> io::Result<Self> {
        let (file, bytes) = append_to(&path)?;
        Ok(Self { path, file, bytes, size, count })
    }

    /// Begins a new file if somebody else has renamed or removed this one, as `logrotate` does.
    pub(super) fn follow(&mut self) -> io::Result<()> {
        let own = self.file.get_ref().metadata()?;
        let is_same = |named: &Metadata| (named.dev(), named.ino()) == (own.dev(), own.ino());
        match std::fs::metadata(&self.path) {
            // It may have been emptied.
            Ok(named) if is_same(&named) => self.bytes = named.len(),
            _ => (self.file, self.bytes) = append_to(&self.path)?,
        }
        Ok(())
    }

    /// Appends a line, which may stay in memory until [`flush`](Self::flush).
    pub(super) fn write(&mut self, line: &str) -> io::Result<()> {
        let bytes = line.len() as u64 + 1;
        if self.bytes > 0 && self.bytes + bytes > self.size {
            self.rotate()?;
        }
        self.file.write_all(line.as_bytes())?;
        self.file.write_all(b"\n")?;
        self.bytes += bytes;
        Ok(())
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }

    /// Makes the lines so far durable. A pipe or a terminal cannot be synchronized.
    pub(super) fn sync(&mut self) -> io::Result<()> {
        self.file.flush()?;
        match self.file.get_ref().metadata()?.is_file() {
            true => self.file.get_ref().sync_data(),
            false => Ok(()),
        }
    }

    fn rotate(&mut self) -> io::Result<()> {
        self.file.flush()?;
        for number in (1..self.count).rev() {
            rename(&self.numbered(number), &self.numbered(number + 1))?;
        }
        if self.count == 0 {
            std::fs::remove_file(&self.path)?;
        } else {
            rename(&self.path, &self.numbered(1))?;
        }
        (self.file, self.bytes) = append_to(&self.path)?;
        Ok(())
    }

    fn numbered(&self, number: u32) -> PathBuf {
        let mut path = self.path.clone().into_os_string();
        path.push(format!(".{number}"));
        path.into()
    }
}

fn append_to(path: &Path) -> io::Result<(BufWriter<File>, u64)> {
    let file = OpenOptions::new().append(true).create(true).mode(MODE).open(path)?;
    let bytes = file.metadata()?.len();
    Ok((BufWriter::new(file), bytes))
}

/// Renames a file, if there is one.
fn rename(from: &Path, to: &Path) -> io::Result<()> {
    match std::fs::rename(from, to) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        renamed => renamed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_was_moved_away_is_begun_again() {
        let dir = tempfile::tempdir().unwrap();
        let [path, moved] = ["audit.log", "moved"].map(|name| dir.path().join(name));
        let mut file = AuditFile::open(path.clone(), 1_000, 2).unwrap();
        let mut write = |line: &str| {
            file.follow().unwrap();
            file.write(line).unwrap();
            file.flush().unwrap();
        };
        write("a");
        std::fs::rename(&path, &moved).unwrap();
        write("b");
        // `copytruncate` of logrotate.
        std::fs::write(&path, "").unwrap();
        write("c");
        let read = |path| std::fs::read_to_string(path).unwrap();
        assert_eq!((read(&moved), read(&path)), ("a\n".to_owned(), "c\n".to_owned()));
    }

    #[test]
    fn full_files_get_numbers_and_the_oldest_goes() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        for run in 0..2 {
            // A line of 6 bytes; two fit.
            let mut file = AuditFile::open(path.clone(), 12, 2).unwrap();
            for line in 0..5 {
                file.write(&format!("{run}-{line:03}")).unwrap();
            }
            file.flush().unwrap();
        }
        let read = |name: &str| std::fs::read_to_string(dir.path().join(name)).unwrap();
        assert_eq!(read("audit.log"), "1-003\n1-004\n");
        assert_eq!(read("audit.log.1"), "1-001\n1-002\n");
        assert_eq!(read("audit.log.2"), "0-004\n1-000\n");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 3);
    }
}
