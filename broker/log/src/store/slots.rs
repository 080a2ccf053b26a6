//! Creates, allocates, frees, shrinks and removes files.
//!
//! All unused files have the current file size. A file of another size (the first one, a copy, one
//! for a large batch, a shrunk one, or one from an earlier setting) is returned to the file system when it becomes free,
//! and a new one is created from that space.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::Store;
use super::files::{FreeSlot, JournalFile, NewFile, SLOT_UNFINISHED, slot_path};
use super::footer_cache::read_footer;
use super::space::FilePurpose;
use crate::disk::{AlignedBuffer, Disk, DiskFile, write_all_at};
use crate::error::{LogError, io};
use crate::format::file_header::{FileHeader, FileUse, UNUSED_ZEROS_END};
use crate::format::footer::{self, encode_record};
use crate::format::{Stream, round_up};
use crate::options::JournalOptions;
use crate::store::counters::Counters;

/// Zeros written at a time into a new file, in bytes.
const FILL_BYTES: usize = 1 << 20;

/// Files are filled with zeros only when nothing was written for so long.
const IDLE_BEFORE_ZEROING: Duration = Duration::from_secs(2);

/// Files beyond the reserve that are kept ready while the writer is busy.
const BUSY_FILES: u64 = 2;

/// How long no file is made after the file system refused one.
const REFUSAL_PAUSE: Duration = Duration::from_secs(5);

/// An unused end is cut off if it is at least this part of its file.
const TAIL_PART: u64 = 16;

/// Where less than two files are left, a smaller one of at least so many blocks takes the entries that
/// free space.
const SMALL_FILE_BLOCKS: u64 = 4;

/// Refused attempts to make a file: a quota may lie below what the file system says that it has.
#[derive(Debug, Default)]
pub(super) struct Refusals {
    retry_at: Mutex<Option<Duration>>,
}

impl Refusals {
    fn is_full(&self) -> bool {
        self.retry_at.lock().is_some()
    }

    fn may_retry(&self, now: Duration) -> bool {
        self.retry_at.lock().is_some_and(|at| at <= now)
    }
}

/// A file that was taken into use.
#[derive(Debug)]
pub(crate) struct ActivatedFile {
    pub(crate) file: Arc<JournalFile>,
    pub(crate) handle: Arc<dyn DiskFile>,
    /// Writes are durable when they return.
    pub(crate) direct: bool,
}

impl Store {
    /// Asks the file system how much is left. Answers what it says is there beyond the reserve; that
    /// counts only until it refuses a file.
    pub(crate) fn refresh_space(&self) -> u64 {
        let beyond = beyond_reserve(&*self.disk, &self.options);
        let beyond = beyond.unwrap_or_else(|_| self.space.beyond.load(Ordering::Relaxed));
        let counts = if self.refusals.is_full() { 0 } else { beyond };
        self.space.beyond.store(counts, Ordering::Relaxed);
        let _ = self.update_level();
        beyond
    }

    /// The next file of the writer, if the account allows it.
    pub(crate) fn next_file(&self, purpose: FilePurpose) -> Result<Option<FreeSlot>, LogError> {
        let _taking = self.taking.lock();
        if self.files.is_new() {
            let size = self.options.first_file_size_bytes.min(self.space.file_size);
            return self.make_slot(size, true);
        }
        let account = self.space.account();
        if purpose == FilePurpose::Housekeeping && account.files() < 2 * account.file_size {
            // Half of what is left: the other half is for a copy that makes more room.
            let small = (account.free() / 2).max(SMALL_FILE_BLOCKS * self.block);
            return self.make_from_free(small / self.block * self.block);
        }
        if !account.allows(purpose) {
            return Ok(None);
        }
        match self.take_unused() {
            Some(slot) => Ok(Some(slot)),
            None => self.make_slot(self.space.file_size, false),
        }
    }

    /// The size of a file for an entry of `bytes`; `None` if any new file has room for it. What is
    /// left of it takes other entries.
    pub(crate) fn large_file_size(&self, bytes: usize) -> Option<u64> {
        let (bytes, half) = (bytes as u64, self.space.file_size / 2);
        (bytes > half + self.block).then(|| round_up(bytes + half, self.block) + 4 * self.block)
    }

    /// A file of a [`Self::large_file_size`]; `None` unless a reserve for its copy would be left.
    pub(crate) fn large_file(&self, size: u64) -> Result<Option<FreeSlot>, LogError> {
        let _taking = self.taking.lock();
        let account = self.space.account();
        let reserve = account.reserve().max(account.file_size + size);
        if account.files() + account.lent < reserve + size {
            return Ok(None);
        }
        self.make_from_free(size)
    }

    /// A file for a compacted part of a log: of `bytes`, but not larger than others. `None` if only the reserve would
    /// be left.
    pub(crate) fn file_for_compaction(&self, bytes: u64) -> Result<Option<FreeSlot>, LogError> {
        let _taking = self.taking.lock();
        let (account, size) = (self.space.account(), self.space.file_size);
        if account.files() < account.reserve() + size {
            return Ok(None);
        }
        let bytes = round_up(bytes, self.block);
        let small = if bytes <= size / 2 { self.make_slot(bytes, false)? } else { None };
        match small.or_else(|| self.take_unused()) {
            Some(slot) => Ok(Some(slot)),
            None => self.make_slot(size, false),
        }
    }

    /// The most bytes that a copy may take for one file, and for several files together. While the open
    /// file has no room for the entries that say what a copy freed, a file is left for them.
    pub(crate) fn room_for_copy(&self) -> (u64, u64) {
        let account = self.space.account();
        let (size, kept) = (account.file_size, self.kept_for_writer());
        let all = account.free().saturating_sub(kept);
        (all, all.min(size))
    }

    fn kept_for_writer(&self) -> u64 {
        let account = self.space.account();
        if account.open >= account.file_size / 4 {
            0
        } else {
            account.file_size.min(account.free() / 2)
        }
    }

    /// A file for a copy of `bytes`: an unused one if `whole` allows it, or one that is no larger. It
    /// is borrowed until [`Store::end_loan`].
    pub(crate) fn file_for_copy(
        &self,
        bytes: u64,
        whole: bool,
    ) -> Result<Option<FreeSlot>, LogError> {
        let (size, kept) = (self.space.file_size, self.kept_for_writer());
        let is_left = self.space.account().files() >= size + kept;
        let unused = if whole && bytes <= size && is_left { self.take_unused() } else { None };
        let slot = match unused {
            Some(slot) => Some(slot),
            None => self.make_from_free(bytes)?,
        };
        let lent = slot.as_ref().map_or(0, |slot| slot.size);
        self.space.lent.store(lent, Ordering::Relaxed);
        Ok(slot)
    }

    /// Makes a slot of any size, out of unused ones if need be. Where the file system refuses new files,
    /// an unused one has to do.
    fn make_from_free(&self, bytes: u64) -> Result<Option<FreeSlot>, LogError> {
        if self.refusals.is_full() {
            let fits = bytes <= self.space.file_size;
            return Ok(fits.then(|| self.take_unused()).flatten());
        }
        if self.return_unused(bytes)? { self.make_slot(bytes, false) } else { Ok(None) }
    }

    /// Removes unused files until the file system has `bytes` beyond the reserve, if it can.
    fn return_unused(&self, bytes: u64) -> Result<bool, LogError> {
        while self.space.account().beyond < bytes {
            let Some(slot) = self.take_unused() else {
                return Ok(false);
            };
            self.remove(&slot)?;
        }
        Ok(true)
    }

    /// See [`Journal::spare_bytes`](crate::Journal::spare_bytes).
    pub(crate) fn spare_bytes(&self) -> u64 {
        let _ = self.refresh_space();
        if self.refusals.is_full() { 0 } else { self.space.account().spare() }
    }

    /// See [`Journal::allocate_spare`](crate::Journal::allocate_spare).
    pub(crate) fn allocate_spare(&self, path: &Path, bytes: u64) -> std::io::Result<()> {
        if self.spare_bytes() < bytes
            || !self.return_unused(bytes).map_err(std::io::Error::other)?
        {
            return Err(std::io::ErrorKind::StorageFull.into());
        }
        let created = self.disk.create(path, bytes);
        let _ = self.refresh_space();
        created
    }

    /// Drops a copy that does not count.
    pub(crate) fn discard(&self, copy: &JournalFile) -> Result<(), LogError> {
        self.forget(copy)?;
        self.end_loan();
        Ok(())
    }

    /// Frees a file that never counted.
    pub(crate) fn forget(&self, file: &JournalFile) -> Result<(), LogError> {
        self.files.forget(file.number);
        self.release(file.slot(), file.number)?;
        self.note_largest();
        Ok(())
    }

    /// What a copy emptied is free.
    pub(crate) fn end_loan(&self) {
        if self.space.lent.swap(0, Ordering::Relaxed) > 0 {
            let _ = self.update_level();
        }
    }

    fn take_unused(&self) -> Option<FreeSlot> {
        let slot = self.files.take_free()?;
        let _ = self.space.unused.fetch_sub(slot.size, Ordering::Relaxed);
        Some(slot)
    }

    /// Makes a slot free in which nothing lives, durably. `number` is the last that it had.
    pub(crate) fn release(&self, slot: FreeSlot, number: u64) -> Result<(), LogError> {
        if slot.size != self.space.file_size {
            self.remove(&slot)?;
            return Ok(());
        }
        self.mark_unused(&slot, number)?;
        self.add_unused(slot);
        Ok(())
    }

    /// Adds a slot that is marked unused; one of another size is removed.
    pub(crate) fn add_found(&self, slot: FreeSlot) -> Result<(), LogError> {
        if slot.size != self.space.file_size {
            return self.remove(&slot);
        }
        self.add_unused(slot);
        Ok(())
    }

    pub(super) fn add_unused(&self, slot: FreeSlot) {
        let _ = self.space.unused.fetch_add(slot.size, Ordering::Relaxed);
        self.files.add_free(slot);
    }

    /// Gives the bytes of a file back to the file system.
    pub(super) fn remove(&self, slot: &FreeSlot) -> Result<(), LogError> {
        self.disk.remove(&slot.path).map_err(io("remove", &slot.path))?;
        let dir = &self.options.dir;
        self.disk.sync_dir(dir).map_err(io("flush", dir))?;
        self.files.forget_residue(slot.slot);
        let _ = self.refresh_space();
        Ok(())
    }

    /// Makes a new slot: allocated, filled with zeros if asked to, durable by name. `None` if
    /// the file system has no space for it.
    fn make_slot(&self, size: u64, fill: bool) -> Result<Option<FreeSlot>, LogError> {
        let beyond_reserve = self.refresh_space();
        let now = self.clock.monotonic();
        let waits = self.refusals.is_full() && !self.refusals.may_retry(now);
        if beyond_reserve < size || waits {
            return Ok(None);
        }
        let slot = self.files.next_slot();
        let path = slot_path(&self.options.dir, slot);
        let unfinished = path.with_extension(&SLOT_UNFINISHED[1..]);
        if let Err(error) = self.disk.create(&unfinished, size) {
            if is_full(&error) {
                // Counted from now: filling a file up to the limit may have taken long.
                let now = self.clock.monotonic();
                *self.refusals.retry_at.lock() = Some(now + REFUSAL_PAUSE);
                let _ = self.refresh_space();
                return Ok(None);
            }
            return Err(io("create", &unfinished)(error));
        }
        *self.refusals.retry_at.lock() = None;
        let ready = FreeSlot { slot, path, size };
        let header = self.unused_header(size, 0);
        self.write_header(&unfinished, &header)?;
        // Filled past the page cache: zeros are not worth a place in it.
        let (handle, _) = self.open_for_writing(&unfinished)?;
        if fill {
            self.fill(&*handle, size, &unfinished)?;
        }
        handle.sync_data().map_err(io("flush", &unfinished))?;
        self.disk.rename(&unfinished, &ready.path).map_err(io("rename", &unfinished))?;
        self.disk.sync_dir(&self.options.dir).map_err(io("flush", &self.options.dir))?;
        let _ = self.refresh_space();
        Ok(Some(ready))
    }

    /// Writes zeros after the header, so that later writes change no metadata of the file system.
    /// Stops when the writer has work: all that it writes would be written twice, at half the
    /// speed.
    fn fill(&self, handle: &dyn DiskFile, size: u64, path: &Path) -> Result<(), LogError> {
        let mut zeros = AlignedBuffer::new(FILL_BYTES);
        zeros.pad_to(FILL_BYTES);
        let mut position = self.block;
        while position < size && !self.is_closing() && !self.is_busy() {
            let n = usize::try_from(size - position).unwrap_or(FILL_BYTES).min(FILL_BYTES);
            write_all_at(handle, &zeros.as_ref()[..n], position).map_err(io("fill", path))?;
            position += n as u64;
        }
        Ok(())
    }

    /// Whether the writer has written something a moment ago.
    fn is_busy(&self) -> bool {
        let groups = self.counters.groups.load(Ordering::Relaxed);
        let now = self.clock.monotonic();
        let mut seen = self.groups_seen.lock();
        if seen.0 != groups {
            *seen = (groups, now);
        }
        self.options.threads && groups > 0 && now.saturating_sub(seen.1) < IDLE_BEFORE_ZEROING
    }

    /// Keeps files ready, filled with zeros if there is time, so that the writer never waits for one, and the reserve in
    /// files, so that nobody else can take it.
    pub(crate) fn prepare_file(&self) -> Result<bool, LogError> {
        if self.files.is_new() || self.is_closing() {
            return Ok(false);
        }
        let account = self.space.account();
        let size = account.file_size;
        // While a quota is full nobody else tries.
        let retry = self.refusals.may_retry(self.clock.monotonic());
        let mut wanted = self.options.prealloc_bytes;
        if self.is_busy() {
            wanted = wanted.min(account.reserve() + BUSY_FILES * size);
        }
        if !retry && (account.unused + size > wanted || account.beyond < size) {
            return Ok(false);
        }
        let Some(slot) = self.make_slot(size, true)? else {
            return Ok(false);
        };
        self.add_unused(slot);
        let _ = self.update_level();
        Ok(true)
    }

    fn unused_header(&self, size: u64, number: u64) -> FileHeader {
        FileHeader {
            file_use: FileUse::Unused,
            block_size: u32::try_from(self.block).unwrap_or(4096),
            journal_id: self.journal_id,
            number,
            size,
            first_sequence: 0,
            opened_ms: 0,
            metadata_index: 0,
        }
    }

    /// Says durably that nothing lives in a slot, and clears its front.
    fn mark_unused(&self, slot: &FreeSlot, number: u64) -> Result<(), LogError> {
        self.write_header(&slot.path, &self.unused_header(slot.size, number))?;
        // Only now: under a torn header the groups are what says that nothing is damaged.
        let end = UNUSED_ZEROS_END.min(slot.size / self.block * self.block);
        let len = usize::try_from(end.saturating_sub(self.block)).unwrap_or(0);
        let mut zeros = AlignedBuffer::new(len);
        zeros.pad_to(len);
        let (handle, direct) = self.open_for_writing(&slot.path)?;
        write_all_at(&*handle, zeros.as_ref(), self.block).map_err(io("clear", &slot.path))?;
        if direct {
            return Ok(());
        }
        handle.sync_data().map_err(io("flush", &slot.path))
    }

    /// Writes the header of a file, durably. Answers the handle, and whether its writes are durable.
    fn write_header(
        &self,
        path: &Path,
        header: &FileHeader,
    ) -> Result<(Arc<dyn DiskFile>, bool), LogError> {
        let block = header.block_size as usize;
        let mut bytes = AlignedBuffer::new(block);
        bytes.extend(&header.encode());
        bytes.pad_to(block);
        let (mut handle, mut direct) = self.open_for_writing(path)?;
        match write_all_at(&*handle, bytes.as_ref(), 0) {
            // Opening for direct I/O worked and writing does not: some file systems do that.
            Err(error) if direct && super::is_refusal(&error) => {
                self.fall_back();
                (handle, direct) = self.open_for_writing(path)?;
                write_all_at(&*handle, bytes.as_ref(), 0)
            }
            written => written,
        }
        .map_err(io("write", path))?;
        if !direct {
            handle.sync_data().map_err(io("flush", path))?;
        }
        Ok((handle, direct))
    }

    /// Takes a slot into use under a new number; its header is durable when this returns.
    pub(crate) fn activate(
        &self,
        slot: FreeSlot,
        stream: Stream,
        first_sequence: u64,
        metadata_index: u64,
    ) -> Result<ActivatedFile, LogError> {
        let number = self.files.next_number();
        let header = FileHeader {
            file_use: FileUse::InUse(stream),
            first_sequence,
            opened_ms: self.now_ms(),
            metadata_index,
            ..self.unused_header(slot.size, number)
        };
        let (mut handle, mut direct) = self.write_header(&slot.path, &header)?;
        if stream == Stream::Cold {
            (handle, direct) = (self.open_buffered(&slot.path)?, false);
        }
        let file = self.files.insert(NewFile { number, slot, first_sequence });
        self.note_largest();
        Ok(ActivatedFile { file, handle, direct })
    }

    /// Counts the files in use again after one came or went.
    pub(crate) fn note_largest(&self) {
        let largest = self.files.sums().largest;
        self.space.largest.store(largest, Ordering::Relaxed);
    }

    /// Frees a recycled file that nobody reads any more.
    pub(crate) fn free_retired(&self) -> Result<bool, LogError> {
        let Some(file) = self.files.take_unpinned() else {
            return Ok(false);
        };
        self.release(file.slot(), file.number)?;
        drop(file);
        self.note_largest();
        Counters::add(&self.counters.files_recycled, 1);
        Ok(true)
    }

    /// Cuts off the unused ends of sealed files. Answers whether there was one.
    pub(crate) fn shorten_files(&self) -> Result<bool, LogError> {
        let mut shortened = false;
        for file in self.files.all() {
            let sealed = file.sealed.load(Ordering::Acquire);
            if !sealed || file.damaged.load(Ordering::Relaxed) || self.is_closing() {
                continue;
            }
            let size = file.size();
            if !file.tight.load(Ordering::Relaxed) && self.shorten(&file)? {
                tracing::debug!(file = file.number, from = size, to = file.size(), "shortened");
                shortened = true;
            }
            file.tight.store(true, Ordering::Relaxed);
        }
        if shortened {
            self.note_largest();
            let _ = self.refresh_space();
        }
        Ok(shortened)
    }

    /// Rewrites the footer directly after the groups of a sealed file, and truncates the file
    /// there. The previous footer is valid until then.
    pub(crate) fn shorten(&self, file: &JournalFile) -> Result<bool, LogError> {
        let _one = self.moving_footer.lock();
        let (used, size) = (file.used.load(Ordering::Relaxed), file.size());
        if size.saturating_sub(used) < size / TAIL_PART {
            return Ok(false);
        }
        let Ok(index) = self.load_footer(file) else {
            return Ok(false);
        };
        let body = encode_record(index.footer());
        let footer_len = (body.len() + footer::TRAILER_LEN) as u64;
        let end = round_up(used, self.block) + round_up(footer_len, self.block);
        if end + round_up(footer_len, self.block) > size {
            return Ok(false);
        }
        let Some(handle) = self.write_footer_at(file, body, end)? else {
            return Ok(false);
        };
        file.size.store(end, Ordering::Release);
        handle.shorten(end).map_err(io("shorten", &file.path))?;
        handle.sync_data().map_err(io("flush", &file.path))?;
        Ok(true)
    }

    /// Writes the footer of a sealed file again if it is damaged on the disk, but still in memory.
    pub(crate) fn restore_footer(&self, file: &JournalFile) -> Result<bool, LogError> {
        let _one = self.moving_footer.lock();
        let (Some(index), Ok(handle)) =
            (self.footers.cached(file.number), file.reader(&*self.disk))
        else {
            return Ok(false);
        };
        if matches!(read_footer(&*handle, self.journal_id, file.number, file.size()), Ok(Some(_))) {
            return Ok(false);
        }
        Ok(self.write_footer_at(file, encode_record(index.footer()), file.size())?.is_some())
    }

    /// Durably writes a footer that ends at `end`; `None` if it does not fit there.
    fn write_footer_at(
        &self,
        file: &JournalFile,
        body: Bytes,
        end: u64,
    ) -> Result<Option<Arc<dyn DiskFile>>, LogError> {
        let place = (file.used.load(Ordering::Relaxed), end, self.block);
        let Some(sealed) = footer::place(body, (self.journal_id, file.number), place) else {
            return Ok(None);
        };
        let handle = self.open_buffered(&file.path)?;
        write_all_at(&*handle, sealed.bytes.as_ref(), sealed.position)
            .map_err(io("write the footer of", &file.path))?;
        handle.sync_data().map_err(io("flush", &file.path))?;
        Ok(Some(handle))
    }
}

/// What the file system has beyond the part of the reserve that the metadata do not use yet.
pub(crate) fn beyond_reserve(disk: &dyn Disk, options: &JournalOptions) -> std::io::Result<u64> {
    let used = disk.used(&options.metadata_dir)?;
    let reserved = options.metadata_reserve_bytes.saturating_sub(used);
    let space = disk.space(&options.dir)?;
    Ok(space.available.saturating_sub(reserved))
}

fn is_full(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded)
}
