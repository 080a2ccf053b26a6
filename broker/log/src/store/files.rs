//! The file table: the slot of each file number, its live data, and its readers.
//!
//! A **slot** is a name on disk (`journal-00000007.log`) whose blocks are allocated once. A
//! **file** is one use of a slot, under a number that is never used again (I10).

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;

use crate::disk::{Disk, DiskFile};

/// Start of the name of every slot.
const SLOT_PREFIX: &str = "journal-";
/// End of the name of a slot that is ready.
const SLOT_SUFFIX: &str = ".log";
/// End of the name of a slot that is being made; removed at start.
pub(crate) const SLOT_UNFINISHED: &str = ".new";

/// The name of a slot.
pub(crate) fn slot_path(dir: &Path, slot: u32) -> PathBuf {
    dir.join(format!("{SLOT_PREFIX}{slot:08}{SLOT_SUFFIX}"))
}

/// The slot that a name stands for, if it does.
pub(crate) fn parse_slot(name: &str) -> Option<u32> {
    let digits = name.strip_prefix(SLOT_PREFIX)?.strip_suffix(SLOT_SUFFIX)?;
    (digits.len() == 8).then(|| digits.parse().ok())?
}

/// A file in use.
#[derive(Debug)]
pub(crate) struct JournalFile {
    pub(crate) number: u64,
    pub(crate) slot: u32,
    pub(crate) path: PathBuf,
    /// Shrinks when the unused end is cut off.
    pub(crate) size: AtomicU64,
    pub(crate) first_sequence: u64,
    /// Where its groups end.
    pub(crate) used: AtomicU64,
    pub(crate) sealed: AtomicBool,
    /// It has no unused end that is worth cutting off.
    pub(crate) tight: AtomicBool,
    /// Something in it does not verify: it cannot be emptied by copying.
    pub(crate) damaged: AtomicBool,
    pub(crate) live_extents: AtomicUsize,
    pub(crate) live_bytes: AtomicI64,
    pins: AtomicUsize,
    reader: OnceLock<KeptReader>,
    /// How many more files of the journal may keep a reader.
    readers_left: Arc<AtomicUsize>,
}

/// A handle that stays open, and counts as one until it is dropped.
#[derive(Debug)]
struct KeptReader {
    handle: Arc<dyn DiskFile>,
    readers_left: Arc<AtomicUsize>,
}

impl Drop for KeptReader {
    fn drop(&mut self) {
        let _ = self.readers_left.fetch_add(1, Ordering::Relaxed);
    }
}

impl JournalFile {
    /// A handle for reading through the page cache.
    pub(crate) fn reader(&self, disk: &dyn Disk) -> std::io::Result<Arc<dyn DiskFile>> {
        if let Some(kept) = self.reader.get() {
            return Ok(Arc::clone(&kept.handle));
        }
        let handle = disk.open_read(&self.path)?;
        let take_one = |left: usize| left.checked_sub(1);
        if self.readers_left.try_update(Ordering::Relaxed, Ordering::Relaxed, take_one).is_ok() {
            let readers_left = Arc::clone(&self.readers_left);
            let _ = self.reader.set(KeptReader { handle: Arc::clone(&handle), readers_left });
        }
        Ok(handle)
    }

    /// Whether nothing in it counts any more, so that its slot can be used again.
    pub(crate) fn is_empty(&self) -> bool {
        self.sealed.load(Ordering::Acquire) && self.live_extents.load(Ordering::Acquire) == 0
    }

    pub(crate) fn pins(&self) -> usize {
        self.pins.load(Ordering::Acquire)
    }

    /// Its slot, to be used again.
    pub(super) fn slot(&self) -> FreeSlot {
        FreeSlot { slot: self.slot, path: self.path.clone(), size: self.size() }
    }

    pub(crate) fn size(&self) -> u64 {
        self.size.load(Ordering::Acquire)
    }

    pub(crate) fn live_bytes(&self) -> u64 {
        let live = self.live_bytes.load(Ordering::Relaxed);
        live.max(0).unsigned_abs()
    }

    /// Live bytes as a share of the file, in thousandths.
    pub(crate) fn live_permille(&self) -> u64 {
        self.live_bytes().saturating_mul(1000) / self.size().max(1)
    }
}

/// Keeps a file from being used again while somebody reads it.
#[derive(Debug)]
pub(crate) struct FilePin(pub(crate) Arc<JournalFile>);

impl FilePin {
    fn new(file: &Arc<JournalFile>) -> Self {
        let _ = file.pins.fetch_add(1, Ordering::AcqRel);
        Self(Arc::clone(file))
    }
}

impl Drop for FilePin {
    fn drop(&mut self) {
        let _ = self.0.pins.fetch_sub(1, Ordering::AcqRel);
    }
}

/// A slot that nothing lives in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct FreeSlot {
    pub(crate) slot: u32,
    pub(crate) path: PathBuf,
    pub(crate) size: u64,
}

/// What a file is made of when it comes into use.
#[derive(Debug)]
pub(crate) struct NewFile {
    pub(crate) number: u64,
    pub(crate) slot: FreeSlot,
    pub(crate) first_sequence: u64,
}

#[derive(Debug, Default)]
struct Table {
    files: BTreeMap<u64, Arc<JournalFile>>,
    free: VecDeque<FreeSlot>,
    /// Recycled by a durable entry, but still read by somebody, or not yet marked unused.
    retired: Vec<Arc<JournalFile>>,
    /// For each slot that may hold bytes of earlier files, the lowest of their numbers.
    residue: BTreeMap<u32, u64>,
    next_number: u64,
    next_slot: u32,
}

impl Table {
    /// Takes a file out of use. Its bytes stay in its slot.
    fn remove(&mut self, number: u64) -> Option<Arc<JournalFile>> {
        let file = self.files.remove(&number)?;
        let _ = self.residue.entry(file.slot).or_insert(number);
        Some(file)
    }

    fn has_residue(&self, slot: u32, boundary: u64) -> bool {
        self.residue.get(&slot).is_some_and(|oldest| *oldest < boundary)
    }
}

/// All files of a journal.
#[derive(Debug, Default)]
pub(crate) struct Files {
    table: Mutex<Table>,
    readers_left: Arc<AtomicUsize>,
    /// A file has lost its last live run.
    pub(crate) emptied: AtomicBool,
}

/// Sums over all files.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FileSums {
    pub(crate) files: usize,
    pub(crate) free_files: usize,
    pub(crate) file_bytes: u64,
    /// Size of the largest file.
    pub(crate) largest: u64,
    /// In files that are sealed.
    pub(crate) live_bytes: u64,
    /// Size of the files that are written to, and how far they are.
    pub(crate) open_file_bytes: u64,
    pub(crate) open_used_bytes: u64,
}

impl Files {
    /// At most `open_files_max` of the files stay open for reading.
    pub(super) fn new(open_files_max: usize) -> Self {
        Self { readers_left: Arc::new(open_files_max.into()), ..Self::default() }
    }

    /// Continues the numbers that recovery found. Its `slots` may hold bytes of any earlier file.
    pub(crate) fn restore(
        &self,
        (next_number, next_slot): (u64, u32),
        slots: impl Iterator<Item = u32>,
    ) {
        let mut table = self.table.lock();
        table.residue = slots.map(|slot| (slot, 0)).collect();
        table.next_number = next_number;
        table.next_slot = next_slot;
    }

    pub(crate) fn next_number(&self) -> u64 {
        let mut table = self.table.lock();
        table.next_number += 1;
        table.next_number - 1
    }

    /// All files so far have a lower number than this.
    pub(crate) fn number_end(&self) -> u64 {
        self.table.lock().next_number
    }

    /// Whether a slot may hold bytes of an earlier file with a number below `boundary`.
    pub(crate) fn has_residue(&self, slot: u32, boundary: u64) -> bool {
        self.table.lock().has_residue(slot, boundary)
    }

    /// The same for all slots, also those that are just being taken or released.
    pub(crate) fn has_any_residue(&self, boundary: u64) -> bool {
        self.table.lock().residue.values().any(|oldest| *oldest < boundary)
    }

    /// Notes that a slot was removed, or holds no bytes of earlier files.
    pub(super) fn forget_residue(&self, slot: u32) {
        let _ = self.table.lock().residue.remove(&slot);
    }

    /// Takes a free slot for which [`Self::has_residue`] is true.
    pub(super) fn take_free_with_residue(&self, boundary: u64) -> Option<FreeSlot> {
        let mut table = self.table.lock();
        let at = table.free.iter().position(|free| table.has_residue(free.slot, boundary))?;
        table.free.remove(at)
    }

    pub(crate) fn next_slot(&self) -> u32 {
        let mut table = self.table.lock();
        table.next_slot += 1;
        table.next_slot - 1
    }

    /// Takes the slot that is free for the longest time.
    pub(super) fn take_free(&self) -> Option<FreeSlot> {
        self.table.lock().free.pop_front()
    }

    /// Adds a slot that is ready for use.
    pub(super) fn add_free(&self, slot: FreeSlot) {
        self.table.lock().free.push_back(slot);
    }

    /// Whether there is no file, used or not.
    pub(super) fn is_new(&self) -> bool {
        let table = self.table.lock();
        table.files.is_empty() && table.free.is_empty() && table.retired.is_empty()
    }

    /// Adds a file in use.
    pub(crate) fn insert(&self, new: NewFile) -> Arc<JournalFile> {
        let file = Arc::new(JournalFile {
            number: new.number,
            slot: new.slot.slot,
            path: new.slot.path,
            size: AtomicU64::new(new.slot.size),
            first_sequence: new.first_sequence,
            used: AtomicU64::new(0),
            sealed: AtomicBool::new(false),
            tight: AtomicBool::new(false),
            damaged: AtomicBool::new(false),
            live_extents: AtomicUsize::new(0),
            live_bytes: AtomicI64::new(0),
            pins: AtomicUsize::new(0),
            reader: OnceLock::new(),
            readers_left: Arc::clone(&self.readers_left),
        });
        let _ = self.table.lock().files.insert(file.number, Arc::clone(&file));
        file
    }

    pub(crate) fn get(&self, number: u64) -> Option<Arc<JournalFile>> {
        self.table.lock().files.get(&number).cloned()
    }

    /// Pins a file that an extent refers to. The caller holds the lock of that extent.
    pub(crate) fn pin(&self, number: u64) -> Option<FilePin> {
        self.table.lock().files.get(&number).map(FilePin::new)
    }

    /// Files in use, by number.
    pub(crate) fn all(&self) -> Vec<Arc<JournalFile>> {
        self.table.lock().files.values().cloned().collect()
    }

    /// Takes a file out of use after its durable `recycle` entry.
    pub(crate) fn retire(&self, number: u64) {
        let mut table = self.table.lock();
        if let Some(file) = table.remove(number) {
            table.retired.push(file);
        }
    }

    /// Drops a file that never counted.
    pub(crate) fn forget(&self, number: u64) {
        let _ = self.table.lock().remove(number);
    }

    /// A retired file that nobody reads any more.
    pub(crate) fn take_unpinned(&self) -> Option<Arc<JournalFile>> {
        let mut table = self.table.lock();
        let index = table.retired.iter().position(|f| f.pins() == 0)?;
        Some(table.retired.remove(index))
    }

    /// Whether a retired file still waits: entries that recycled it must stay.
    pub(crate) fn has_retired(&self) -> bool {
        !self.table.lock().retired.is_empty()
    }

    /// Counts an extent in or out of its file.
    pub(crate) fn count(&self, number: u64, extents: isize, bytes: i64) {
        let Some(file) = self.get(number) else { return };
        let _ = file.live_bytes.fetch_add(bytes, Ordering::Relaxed);
        let before = if extents >= 0 {
            file.live_extents.fetch_add(extents.unsigned_abs(), Ordering::AcqRel)
        } else {
            file.live_extents.fetch_sub(extents.unsigned_abs(), Ordering::AcqRel)
        };
        if extents < 0 && before == extents.unsigned_abs() {
            self.emptied.store(true, Ordering::Release);
        }
    }

    pub(crate) fn sums(&self) -> FileSums {
        let table = self.table.lock();
        let mut sums = FileSums {
            files: table.files.len() + table.retired.len(),
            free_files: table.free.len(),
            ..FileSums::default()
        };
        for file in table.files.values().chain(&table.retired) {
            sums.file_bytes += file.size();
            sums.largest = sums.largest.max(file.size());
            if !file.sealed.load(Ordering::Relaxed) {
                sums.open_file_bytes += file.size();
                sums.open_used_bytes += file.used.load(Ordering::Relaxed);
            }
            sums.live_bytes += file.live_bytes();
        }
        sums
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::OsDisk;

    #[test]
    fn only_a_limited_number_of_files_stay_open() {
        let (files, content) = (Files::new(1), tempfile::NamedTempFile::new().unwrap());
        let stays_open = |number| {
            let file = files.get(number).unwrap();
            Arc::ptr_eq(&file.reader(&OsDisk).unwrap(), &file.reader(&OsDisk).unwrap())
        };
        for number in 0..2 {
            let slot = FreeSlot { slot: 0, path: content.path().to_owned(), size: 0 };
            let _ = files.insert(NewFile { number, slot, first_sequence: 0 });
        }
        assert!(stays_open(0) && !stays_open(1));
        files.forget(0);
        assert!(stays_open(1));
    }
}
