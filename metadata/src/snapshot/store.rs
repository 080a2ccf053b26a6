//! The snapshot files of a directory: at most one is current.

use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};

use parking_lot::Mutex;

use super::read::{self, Header};
use super::reserve::{AvailableSpace, Reserve};
use super::{Capture, write};
use crate::apply::Image;
use crate::image::Topology;

const PREFIX: &str = "snapshot-";
const SUFFIX: &str = ".slms";

/// A snapshot as it travels: a file that holds one.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
}

/// The current snapshot.
#[derive(Debug, Clone)]
pub(crate) struct StoredSnapshot {
    pub(crate) path: PathBuf,
    pub(crate) bytes: u64,
    pub(crate) header: Header,
}

/// Keeps the newest snapshot of a directory.
#[derive(Debug)]
pub(crate) struct SnapshotStore {
    dir: PathBuf,
    current: Mutex<Option<StoredSnapshot>>,
    pub(crate) reserve: Reserve,
    /// Held while a snapshot is built, and from when one is received until Raft has installed it.
    /// Each replaces the current one.
    pub(crate) replacing: tokio::sync::Mutex<()>,
}

impl SnapshotStore {
    /// Its directory, which is inside that of the metadata.
    pub(crate) fn directory(&self) -> &Path {
        &self.dir
    }

    /// Opens the directory and reads the newest snapshot completely.
    ///
    /// # Errors
    /// When it is damaged or of a level that this build does not support.
    pub(crate) fn open(dir: &Path, space: AvailableSpace) -> io::Result<(Self, Option<Image>)> {
        fs::create_dir_all(dir)?;
        let mut names = Vec::new();
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.ends_with(".tmp") {
                // Left by a crash before it was complete.
                fs::remove_file(entry.path())?;
            } else if name.starts_with(PREFIX) && name.ends_with(SUFFIX) {
                names.push(name);
            }
        }
        names.sort();
        let store = Self {
            dir: dir.to_path_buf(),
            current: Mutex::new(None),
            reserve: Reserve::open(dir, space)?,
            replacing: tokio::sync::Mutex::default(),
        };
        let Some(newest) = names.pop() else {
            return Ok((store, None));
        };
        let path = dir.join(&newest);
        let (header, image) = read::read(&path)?;
        let bytes = fs::metadata(&path)?.len();
        *store.current.lock() = Some(StoredSnapshot { path, bytes, header });
        for older in names {
            fs::remove_file(dir.join(older))?;
        }
        Ok((store, Some(image)))
    }

    /// The level of the newest snapshot in `dir`, from its header alone.
    pub(crate) fn level(dir: &Path) -> io::Result<Option<i32>> {
        let paths = fs::read_dir(dir)?.filter_map(|entry| Some(entry.ok()?.path()));
        let newest = paths.filter(|path| path.to_string_lossy().ends_with(SUFFIX)).max();
        newest.map(|path| Ok(read::read_header(&path)?.record.level)).transpose()
    }

    /// The current snapshot.
    pub(crate) fn current(&self) -> Option<StoredSnapshot> {
        self.current.lock().clone()
    }

    /// Writes a snapshot and makes it current. Blocks until it is durable. On an error the former one
    /// stays.
    pub(crate) fn save(&self, capture: &Capture) -> io::Result<StoredSnapshot> {
        let temporary = self.dir.join("building.tmp");
        let written = self.write(capture, &temporary);
        self.reserve.is_written();
        if written.is_err() {
            fs::remove_file(&temporary)?;
        }
        written?;
        self.adopt(&temporary)
    }

    fn write(&self, capture: &Capture, to: &Path) -> io::Result<()> {
        let mut out = BufWriter::with_capacity(256 << 10, self.reserve.take(to)?);
        let bytes = write::write(capture, &mut out)?;
        let file = out.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.set_len(bytes)?;
        file.sync_all()
    }

    /// Takes over a snapshot that came from elsewhere and gives the image that it holds. It is durable and current before
    /// Raft removes the entries that it replaces.
    pub(crate) fn install(&self, file: &SnapshotFile) -> io::Result<Image> {
        if self.current().is_some_and(|current| current.path == file.path) {
            return Ok(read::read(&file.path)?.1);
        }
        let temporary = self.receiving();
        if file.path != temporary {
            fs::copy(&file.path, &temporary)?;
        }
        File::open(&temporary)?.sync_all()?;
        let (_, image) = read::read(&temporary)?;
        self.adopt(&temporary)?;
        Ok(image)
    }

    /// A file for a snapshot that is being received, with the space that was set aside.
    pub(crate) fn receive(&self) -> io::Result<File> {
        self.reserve.take(&self.receiving())
    }

    /// Verifies what was received and makes it current, unless the current one is as new.
    /// Returns `None` if `admits` refuses it.
    pub(crate) fn received(
        &self,
        file: &File,
        bytes: u64,
        admits: impl FnOnce((&Header, &Topology)) -> bool,
    ) -> io::Result<Option<StoredSnapshot>> {
        let temporary = self.receiving();
        let verified = file.set_len(bytes).and_then(|()| file.sync_all());
        let verified = verified.and_then(|()| read::read(&temporary));
        self.reserve.is_written();
        let (header, image) = verified?;
        if !admits((&header, &image.topology)) {
            fs::remove_file(&temporary)?;
            return Ok(None);
        }
        let index = |header: &Header| header.last_log_id.map(|position| position.index);
        match self.current().filter(|current| index(&current.header) >= index(&header)) {
            Some(current) => {
                fs::remove_file(&temporary)?;
                Ok(Some(current))
            }
            None => self.adopt(&temporary).map(Some),
        }
    }

    /// Removes what an interrupted transfer has left. One that is still running fails, and is repeated.
    pub(crate) fn remove_partial(&self) -> io::Result<()> {
        match fs::remove_file(self.receiving()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    /// Where a snapshot that is being received goes.
    pub(crate) fn receiving(&self) -> PathBuf {
        self.dir.join("receiving.tmp")
    }

    fn adopt(&self, temporary: &Path) -> io::Result<StoredSnapshot> {
        let header = read::read_header(temporary)?;
        let index = header.last_log_id.map_or(0, |position| position.index);
        let path = self.dir.join(format!("{PREFIX}{index:020}{SUFFIX}"));
        fs::rename(temporary, &path)?;
        File::open(&self.dir)?.sync_all()?;
        let bytes = fs::metadata(&path)?.len();
        let stored = StoredSnapshot { path: path.clone(), bytes, header };
        let former = self.current.lock().replace(stored.clone());
        if let Some(former) = former.filter(|former| former.path != path) {
            fs::remove_file(former.path)?;
        }
        Ok(stored)
    }
}
