//! Footers of sealed files and their outlines, as many as fit in a budget.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_cache::BoundedCache;

use super::files::JournalFile;
use super::footer_outline::{Outline, WantedRuns};
use crate::disk::{Disk, DiskFile, ReadFailure, read_exact_at};
use crate::format::footer::{FileIndex, TRAILER_LEN, Trailer};
use crate::format::{JournalId, crc32c};

/// The cache.
#[derive(Debug)]
pub(crate) struct FooterCache(Mutex<Entries>);

/// All are by file number. The newest outline and footer stay even if they exceed the budget, so that
/// they are not read again for every fetch.
#[derive(Debug)]
struct Entries {
    budget: usize,
    /// Footers that are nowhere else, with their sizes.
    held: HashMap<u64, (Arc<FileIndex>, usize)>,
    /// Of the footers that were read from the disk. They take at most half of the budget.
    outlines: BoundedCache<u64, Arc<Outline>>,
    /// They get the rest of the budget.
    footers: BoundedCache<u64, Arc<FileIndex>>,
}

impl Entries {
    fn bytes_beside_footers(&self) -> usize {
        self.outlines.weight() + self.held.values().map(|(_, bytes)| bytes).sum::<usize>()
    }

    fn room_for_footers(&self) -> usize {
        self.budget.saturating_sub(self.bytes_beside_footers())
    }

    fn put_footer(&mut self, index: Arc<FileIndex>) {
        let (room, bytes) = (self.room_for_footers(), index.memory());
        self.footers.resize(if self.held.is_empty() { room.max(bytes) } else { room });
        self.footers.insert(index.file_number(), index, bytes);
    }

    fn put_outline(&mut self, file: u64, outline: Outline) {
        let bytes = outline.memory();
        self.outlines.resize(bytes.max(self.budget / 2));
        self.outlines.insert(file, Arc::new(outline), bytes);
    }

    fn remove(&mut self, file: u64) {
        self.held.remove(&file);
        self.outlines.remove(&file);
        self.footers.remove(&file);
    }
}

impl FooterCache {
    pub(crate) fn new(budget: usize) -> Self {
        let (outlines, footers) = (BoundedCache::new(0), BoundedCache::new(0));
        Self(Mutex::new(Entries { budget, held: HashMap::new(), outlines, footers }))
    }

    /// The footer of a file, if it is in memory.
    pub(crate) fn cached(&self, file: u64) -> Option<Arc<FileIndex>> {
        let mut entries = self.0.lock();
        let held = entries.held.get(&file).map(|(index, _)| Arc::clone(index));
        held.or_else(|| entries.footers.get(&file))
    }

    /// Adds a footer, which replaces any earlier one of its file.
    pub(crate) fn insert(&self, index: Arc<FileIndex>) {
        let mut entries = self.0.lock();
        entries.remove(index.file_number());
        entries.put_footer(index);
    }

    /// Adds a footer that is not written yet: it stays until it is inserted.
    pub(crate) fn hold(&self, index: Arc<FileIndex>) {
        let (file, bytes) = (index.file_number(), index.memory());
        let mut entries = self.0.lock();
        entries.remove(file);
        entries.held.insert(file, (index, bytes));
        let room = entries.room_for_footers();
        entries.footers.resize(room);
    }

    pub(crate) fn remove(&self, file: u64) {
        self.0.lock().remove(file);
    }

    /// A footer with at least the wanted runs, unless the whole footer has to be read for that.
    pub(crate) fn excerpt(
        &self,
        disk: &dyn Disk,
        file: &JournalFile,
        wanted: &WantedRuns,
    ) -> Option<Arc<FileIndex>> {
        self.cached(file.number).or_else(|| {
            let outline = self.0.lock().outlines.get(&file.number)?;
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
            let outline = Outline::new(&index, &body, position);
            let index = Arc::new(index);
            let mut entries = self.0.lock();
            entries.put_outline(file.number, outline);
            entries.put_footer(Arc::clone(&index));
            return Ok(index);
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let entries = self.0.lock();
        entries.bytes_beside_footers() + entries.footers.weight()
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

/// The trailer of a file of `size` bytes, if it has a valid one for this number.
pub(crate) fn read_trailer(
    handle: &dyn DiskFile,
    journal_id: JournalId,
    number: u64,
    size: u64,
) -> Result<Option<Trailer>, ReadFailure> {
    let Some(trailer_at) = size.checked_sub(TRAILER_LEN as u64) else {
        return Ok(None);
    };
    let mut trailer = [0; TRAILER_LEN];
    match read_exact_at(handle, &mut trailer, trailer_at) {
        Err(failure) if failure.is_end() => return Ok(None),
        other => other?,
    }
    Ok(Trailer::decode(&trailer).filter(|trailer| {
        let end = trailer.footer_position.checked_add(u64::from(trailer.footer_len));
        (trailer.journal_id, trailer.file_number) == (journal_id, number)
            && end.is_some_and(|end| end <= trailer_at)
    }))
}

fn read_stored(
    handle: &dyn DiskFile,
    journal_id: JournalId,
    number: u64,
    size: u64,
) -> Result<Option<Stored>, ReadFailure> {
    let Some(trailer) = read_trailer(handle, journal_id, number, size)? else {
        return Ok(None);
    };
    let mut body = vec![0; trailer.footer_len as usize];
    read_exact_at(handle, &mut body, trailer.footer_position)?;
    if crc32c(&body) != trailer.footer_crc {
        return Ok(None);
    }
    let body = Bytes::from(body);
    let index = FileIndex::decode(body.clone()).filter(|index| index.file_number() == number);
    Ok(index.map(|index| Stored { index, body, position: trailer.footer_position }))
}
