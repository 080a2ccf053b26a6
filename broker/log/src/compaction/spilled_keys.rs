//! A hash table of keys in a temporary file, so that one pass can compact more keys than fit into
//! memory. Each further pass would read and write the whole history again.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::OnceLock;

use super::key_map::{LOAD_TENTHS, Slot};

const SLOT_BYTES: usize = size_of::<Slot>();

/// The slots of one read. A search rarely needs more.
const SLOTS_PER_READ: u64 = 16;

#[derive(Debug)]
pub(super) struct SpilledKeys {
    dir: PathBuf,
    slots: u64,
    len: usize,
    /// Sparse, so a slot that was never written reads as free.
    file: Option<File>,
    /// The first read that has failed.
    failure: OnceLock<String>,
}

impl SpilledKeys {
    pub(super) fn new(dir: PathBuf, slots: u64) -> Self {
        Self { dir, slots, len: 0, file: None, failure: OnceLock::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Sets the value of a key unless it has a higher one. False if there is no room in the table or
    /// on the disk: the pass then ends before this key.
    pub(super) fn insert(&mut self, hash: [u64; 2], value: u64) -> bool {
        self.try_insert(hash, value).unwrap_or_else(|error| {
            tracing::info!(%error, "compaction cannot keep keys on the disk, and needs more passes");
            false
        })
    }

    fn try_insert(&mut self, hash: [u64; 2], value: u64) -> io::Result<bool> {
        let file = match &mut self.file {
            Some(file) => file,
            none => {
                let file = tempfile::tempfile_in(&self.dir)?;
                file.set_len(self.slots * SLOT_BYTES as u64)?;
                none.insert(file)
            }
        };
        let (at, known) = find(file, self.slots, hash)?;
        if known == 0 && (self.len as u64 + 1) * 10 > self.slots * LOAD_TENTHS as u64 {
            return Ok(false);
        }
        let slot = [hash[0], hash[1], known.max(value)].map(u64::to_be_bytes);
        // Slots are aligned to their words, so a full disk cannot tear a value.
        file.write_all_at(slot.as_flattened(), at * SLOT_BYTES as u64)?;
        self.len += usize::from(known == 0);
        Ok(true)
    }

    /// The value of a key; 0 if it has none.
    pub(super) fn get(&self, hash: [u64; 2]) -> u64 {
        match self.file.as_ref().map(|file| find(file, self.slots, hash)) {
            Some(Ok((_, value))) => value,
            Some(Err(error)) => {
                let _ = self.failure.set(error.to_string());
                0
            }
            None => 0,
        }
    }

    pub(super) fn check(&self) -> io::Result<()> {
        if let Some(failure) = self.failure.get() {
            return Err(io::Error::other(failure.clone()));
        }
        // Only a flush reports that the kernel has failed to write a page back.
        self.file.as_ref().map_or(Ok(()), File::sync_data)
    }
}

/// The slot of a key with its value, or the free one where it belongs.
fn find(file: &File, slots: u64, hash: [u64; 2]) -> io::Result<(u64, u64)> {
    let (mut at, mut words) = (hash[0] % slots, [[[0; 8]; 3]; SLOTS_PER_READ as usize]);
    loop {
        let read = &mut words[..usize::try_from(SLOTS_PER_READ.min(slots - at)).unwrap_or(1)];
        file.read_exact_at(read.as_flattened_mut().as_flattened_mut(), at * SLOT_BYTES as u64)?;
        for slot in read {
            let [first, second, value] = slot.map(u64::from_be_bytes);
            if value == 0 || [first, second] == hash {
                return Ok((at, value));
            }
            at += 1;
        }
        at %= slots;
    }
}
