//! Footers of sealed files and their outlines, as many as fit in a budget.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;

use super::files::JournalFile;
use super::footer_outline::{Outline, WantedRuns};
use crate::disk::{Disk, DiskFile, ReadFailure, read_exact_at};
use crate::format::footer::{FileIndex, TRAILER_LEN, Trailer};
use crate::format::{JournalId, crc32c};

/// When a footer was used last that is nowhere else.
const HELD: u64 = u64::MAX;

#[derive(Debug)]
struct Entry<T> {
    value: Arc<T>,
    bytes: usize,
    used: u64,
}

/// Values by file number.
#[derive(Debug)]
struct Cached<T> {
    entries: HashMap<u64, Entry<T>>,
    bytes: usize,
    clock: u64,
}

impl<T> Cached<T> {
    fn new() -> Mutex<Self> {
        Mutex::new(Self { entries: HashMap::new(), bytes: 0, clock: 0 })
    }

    fn get(&mut self, file: u64) -> Option<Arc<T>> {
        self.clock += 1;
        let entry = self.entries.get_mut(&file)?;
        entry.used = self.clock.max(entry.used);
        Some(Arc::clone(&entry.value))
    }

    /// Adds an entry; the ones used longest ago make room.
    fn put(&mut self, file: u64, entry: Entry<T>, budget: usize) {
        self.remove(file);
        self.clock += 1;
        self.bytes += entry.bytes;
        self.entries.insert(file, Entry { used: self.clock.max(entry.used), ..entry });
        while self.bytes > budget && self.entries.len() > 1 {
            let others = self.entries.iter().filter(|(_, entry)| entry.used < HELD);
            let Some((&oldest, _)) = others.min_by_key(|(_, entry)| entry.used) else {
                break;
            };
            self.remove(oldest);
        }
    }

    fn remove(&mut self, file: u64) {
        self.bytes -= self.entries.remove(&file).map_or(0, |entry| entry.bytes);
    }
}

/// The cache.
#[derive(Debug)]
pub(crate) struct FooterCache {
    budget: usize,
    footers: Mutex<Cached<FileIndex>>,
    /// Of the footers that were read from the disk. They take at most half of the budget.
    outlines: Mutex<Cached<Outline>>,
}

impl FooterCache {
    pub(crate) fn new(budget: usize) -> Self {
        Self { budget, footers: Cached::new(), outlines: Cached::new() }
    }

    /// The footer of a file, if it is in memory.
    pub(crate) fn cached(&self, file: u64) -> Option<Arc<FileIndex>> {
        self.footers.lock().get(file)
    }

    /// Adds a footer, which replaces any earlier one of its file.
    pub(crate) fn insert(&self, index: Arc<FileIndex>) {
        self.outlines.lock().remove(index.file_number());
        self.put(index, 0);
    }

    /// Adds a footer that is not written yet: it stays until it is inserted.
    pub(crate) fn hold(&self, index: Arc<FileIndex>) {
        self.put(index, HELD);
    }

    fn put(&self, value: Arc<FileIndex>, used: u64) {
        let budget = self.budget.saturating_sub(self.outlines.lock().bytes);
        let file = value.file_number();
        self.footers.lock().put(file, Entry { bytes: value.memory(), value, used }, budget);
    }

    pub(crate) fn remove(&self, file: u64) {
        self.outlines.lock().remove(file);
        self.footers.lock().remove(file);
    }

    /// A footer with at least the wanted runs, unless the whole footer has to be read for that.
    pub(crate) fn excerpt(
        &self,
        disk: &dyn Disk,
        file: &JournalFile,
        wanted: &WantedRuns,
    ) -> Option<Arc<FileIndex>> {
        self.cached(file.number).or_else(|| {
            let outline = self.outlines.lock().get(file.number)?;
            outline.read(&*file.reader(disk).ok()?, wanted).map(Arc::new)
        })
    }

    /// The footer of a file, read if need be.
    pub(crate) fn load(
        &self,
        disk: &dyn Disk,
        journal_id: JournalId,
        file: &JournalFile,
    ) -> Result<Arc<FileIndex>, ReadFailure> {
        if let Some(index) = self.cached(file.number) {
            return Ok(index);
        }
        loop {
            let size = file.size();
            let failed =
                |error| ReadFailure { position: size.saturating_sub(TRAILER_LEN as u64), error };
            let handle = file.reader(disk).map_err(failed)?;
            let read = read_stored(&*handle, journal_id, file.number, size);
            // It moves when the unused end of the file is cut off.
            if size != file.size() && !matches!(read, Ok(Some(_))) {
                continue;
            }
            let damaged = || io::Error::new(io::ErrorKind::InvalidData, "the footer is damaged");
            let Stored { index, body, position } = read?.ok_or_else(|| failed(damaged()))?;
            let value = Arc::new(Outline::new(&index, &body, position));
            let outline = Entry { bytes: value.memory(), value, used: 0 };
            self.outlines.lock().put(file.number, outline, self.budget / 2);
            let index = Arc::new(index);
            self.put(Arc::clone(&index), 0);
            return Ok(index);
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let outlines = self.outlines.lock().bytes;
        outlines + self.footers.lock().bytes
    }
}

/// Reads the footer of a file of `size` bytes; `None` if there is no valid one for this number.
pub(crate) fn read_footer(
    handle: &dyn DiskFile,
    journal_id: JournalId,
    number: u64,
    size: u64,
) -> Result<Option<FileIndex>, ReadFailure> {
    Ok(read_stored(handle, journal_id, number, size)?.map(|stored| stored.index))
}

/// A footer, its bytes, and their position in the file.
struct Stored {
    index: FileIndex,
    body: Bytes,
    position: u64,
}

fn read_stored(
    handle: &dyn DiskFile,
    journal_id: JournalId,
    number: u64,
    size: u64,
) -> Result<Option<Stored>, ReadFailure> {
    let Some(trailer_at) = size.checked_sub(TRAILER_LEN as u64) else {
        return Ok(None);
    };
    let mut trailer = [0; TRAILER_LEN];
    match read_exact_at(handle, &mut trailer, trailer_at) {
        Err(failure) if failure.is_end() => return Ok(None),
        other => other?,
    }
    let Some(trailer) = Trailer::decode(&trailer) else {
        return Ok(None);
    };
    let end = trailer.footer_position.checked_add(u64::from(trailer.footer_len));
    if trailer.journal_id != journal_id
        || trailer.file_number != number
        || end.is_none_or(|end| end > trailer_at)
    {
        return Ok(None);
    }
    let mut body = vec![0; trailer.footer_len as usize];
    read_exact_at(handle, &mut body, trailer.footer_position)?;
    if crc32c(&body) != trailer.footer_crc {
        return Ok(None);
    }
    let body = Bytes::from(body);
    let index = FileIndex::decode(body.clone()).filter(|index| index.file_number() == number);
    Ok(index.map(|index| Stored { index, body, position: trailer.footer_position }))
}
