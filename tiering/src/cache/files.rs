//! The files of the chunk cache on the local disk.
//!
//! foyer would create sparse files, which take space that nobody has accounted for when they are
//! written. They are therefore created here first, with all their blocks, from what the journal can
//! spare. foyer keeps each file open and evicts a whole file at a time, so a larger cache has
//! larger files.

use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::sync::Weak;
use std::{fs, io};

use strandline_log::{Disk as _, Journal, OsDisk};

const FILE_BYTES_MIN: u64 = 16 << 20;

/// foyer has 32 bits for a position in a file.
const FILE_BYTES_MAX: u64 = 2 << 30;

/// foyer needs files to write, to keep clean, and to evict.
const FILES_MIN: u64 = 4;

/// The place and the size of the cache on the disk.
#[derive(Debug, Clone)]
pub struct CacheFiles {
    /// Holds nothing else.
    pub dir: PathBuf,
    /// The space that the cache takes if the disk can spare it.
    pub bytes: u64,
    /// The most files that may be open.
    pub files_max: u64,
    /// Keeps the account of the disk's space. Without a journal, the cache may take all of it.
    pub journal: Weak<Journal>,
}

impl CacheFiles {
    pub(super) fn file_bytes(&self) -> u64 {
        let share = self.bytes.div_ceil(self.files_max.max(FILES_MIN));
        share.next_multiple_of(1 << 20).clamp(FILE_BYTES_MIN, FILE_BYTES_MAX)
    }

    fn wanted(&self) -> u64 {
        match self.bytes {
            0 => 0,
            bytes => (bytes / self.file_bytes()).min(self.files_max).max(FILES_MIN),
        }
    }

    /// The name that foyer gives to a file.
    fn path(&self, number: u64) -> PathBuf {
        self.dir.join(format!("foyer-storage-direct-fs-{number:08}"))
    }

    /// Removes the files that were made for another size, or that lack blocks. Returns the number
    /// of files that stay. Blocks.
    ///
    /// # Errors
    /// If the directory cannot be read, or a file cannot be removed.
    pub fn remove_unusable(&self) -> io::Result<u64> {
        let bytes = self.file_bytes();
        let is_allocated = |file: fs::Metadata| file.len() == bytes && file.blocks() * 512 >= bytes;
        let usable: Vec<_> = (0..self.wanted())
            .map(|number| self.path(number))
            .take_while(|path| fs::metadata(path).is_ok_and(is_allocated))
            .collect();
        let names = match OsDisk.list(&self.dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            names => names?,
        };
        let paths = names.iter().map(|name| self.dir.join(name));
        paths.filter(|path| usable.binary_search(path).is_err()).try_for_each(fs::remove_file)?;
        Ok(usable.len() as u64)
    }

    /// Frees the space of the cache. Blocks.
    pub(super) fn remove(&self) -> io::Result<()> {
        Self { bytes: 0, ..self.clone() }.remove_unusable().map(drop)
    }

    /// Creates the missing files, and returns the bytes of all. The cache leaves the journal at
    /// least half of the spare space, so it may be smaller than configured. Blocks.
    pub(super) fn allocate(&self) -> io::Result<u64> {
        fs::create_dir_all(&self.dir)?;
        let (present, bytes) = (self.remove_unusable()?, self.file_bytes());
        let journal = self.journal.upgrade();
        let spare = journal.as_ref().map_or(u64::MAX, |journal| journal.spare_bytes());
        let count = self.wanted().min(present.midpoint(spare / bytes).max(present));
        if count < FILES_MIN {
            return Err(io::Error::other("the disk has too little free space"));
        }
        for path in (present..count).map(|number| self.path(number)) {
            match &journal {
                Some(journal) => journal.allocate_spare(&path, bytes)?,
                None => OsDisk.create(&path, bytes)?,
            }
        }
        if count < self.wanted() {
            tracing::warn!(
                "the read cache gets only {} MiB, because the disk cannot spare tier.cache.size",
                (count * bytes) >> 20
            );
        }
        Ok(count * bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn files(dir: &tempfile::TempDir, bytes: u64) -> CacheFiles {
        CacheFiles { dir: dir.path().to_owned(), bytes, files_max: 48, journal: Weak::new() }
    }

    #[test]
    fn a_large_cache_has_larger_files_instead_of_more() {
        let dir = tempfile::tempdir().unwrap();
        for bytes in [64 << 20, 1 << 30, 10 << 30, 90 << 30] {
            let files = files(&dir, bytes);
            assert!(files.wanted() <= files.files_max);
            assert!((bytes / 20 * 19..=bytes).contains(&(files.wanted() * files.file_bytes())));
        }
    }

    #[test]
    fn sparse_files_and_those_of_a_larger_cache_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let count = || OsDisk.list(dir.path()).unwrap().len();
        assert_eq!(files(&dir, 96 << 20).allocate().unwrap(), 96 << 20);
        let smaller = files(&dir, 64 << 20);
        assert_eq!((smaller.remove_unusable().unwrap(), count()), (4, 4));
        fs::File::create(smaller.path(2)).unwrap().set_len(FILE_BYTES_MIN).unwrap();
        assert_eq!((smaller.remove_unusable().unwrap(), count()), (2, 2));
        smaller.remove().unwrap();
        assert_eq!(count(), 0);
    }
}
