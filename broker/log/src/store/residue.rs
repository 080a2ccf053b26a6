//! Removes what earlier uses of a slot have left in it.
//!
//! Recycling clears only the front of a slot. Old records therefore stay in unused files, and
//! between the last group and the footer of the files that use the slot later. None of these
//! blocks holds an acknowledged byte of the current file (I3).

use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::Store;
use super::files::JournalFile;
use crate::disk::{AlignedBuffer, read_exact_at, write_all_at};
use crate::error::{LogError, io};
use crate::format::entry::padded_entry_len;
use crate::format::footer::{FileIndex, TRAILER_LEN, Trailer};
use crate::format::group::{GROUP_HEADER_LEN, GroupHeader};
use crate::format::{crc32c, round_up};

/// Zeros that are written and flushed at a time, in bytes.
const ZEROS_BYTES: usize = 1 << 20;

impl Store {
    /// Clears one unused slot that may hold bytes of a file below `boundary`; false if there is none.
    pub(crate) fn clear_unused(&self, boundary: u64) -> Result<bool, LogError> {
        let Some(slot) = self.files.take_free_with_residue(boundary) else {
            return Ok(false);
        };
        // The account keeps counting the slot, because its space comes back either way.
        let _ = self.space.lent.fetch_add(slot.size, Ordering::Relaxed);
        let _ = self.space.unused.fetch_sub(slot.size, Ordering::Relaxed);
        // (I24) On a full file system, the space of a removed file may go to somebody else.
        if self.space.account().beyond >= slot.size {
            self.remove(&slot)?;
        } else {
            if self.write_zeros(&slot.path, self.block, slot.size)? {
                self.files.forget_residue(slot.slot);
            }
            self.add_unused(slot.clone());
        }
        let _ = self.space.lent.fetch_sub(slot.size, Ordering::Relaxed);
        Ok(true)
    }

    /// Clears everything between the groups and the footer of a sealed file; false if its trailer
    /// cannot be read.
    pub(crate) fn clear_gap(
        &self,
        file: &JournalFile,
        index: &FileIndex,
    ) -> Result<bool, LogError> {
        // Cutting a large gap off is cheaper than writing it.
        if self.shorten(file)? {
            self.note_largest();
            let _ = self.refresh_space();
        }
        let trailer = self.read(file, file.size().saturating_sub(TRAILER_LEN as u64), TRAILER_LEN);
        let trailer = trailer.and_then(|bytes| Trailer::decode(&bytes));
        let Some(trailer) = trailer.filter(|trailer| trailer.file_number == file.number) else {
            return Ok(false);
        };
        let runs = index.rows().flat_map(|row| index.runs(&row).iter());
        let ends = runs.map(|run| {
            u64::from(run.position_units) * 8 + padded_entry_len(run.length as usize) as u64
        });
        let used = ends.fold(index.footer().valid_end.cast_unsigned(), u64::max);
        if self.write_zeros(&file.path, round_up(used, self.block), trailer.footer_position)? {
            self.files.forget_residue(file.slot);
        }
        Ok(true)
    }

    /// Whether the last group of a sealed file verifies. Recovery keeps only some entries of a torn
    /// group, so the footer does not list all records in it.
    pub(crate) fn ends_with_whole_group(&self, file: &JournalFile, index: &FileIndex) -> bool {
        let end = round_up(index.footer().valid_end.cast_unsigned(), self.block);
        for position in (1..end / self.block).rev().map(|block| block * self.block) {
            let Some(bytes) = self.read(file, position, GROUP_HEADER_LEN) else {
                return false;
            };
            let is_own = |group: &GroupHeader| {
                group.journal_id == self.journal_id && group.file_number == file.number
            };
            let Some(group) = GroupHeader::decode(&bytes).filter(is_own) else {
                continue;
            };
            let body = position + GROUP_HEADER_LEN as u64;
            return round_up(body + u64::from(group.body_len), self.block) == end
                && self
                    .read(file, body, group.body_len as usize)
                    .is_some_and(|body| crc32c(&body) == group.body_crc);
        }
        end <= self.block
    }

    /// Pauses after background work on `bytes`, unless space is short, or as many bytes have been
    /// appended meanwhile: the work that appends cause must keep up with them.
    pub(crate) fn pace(&self, bytes: u64) {
        let rate = self.options.copy_bytes_per_second;
        if !self.options.threads || rate == 0 || self.space.account().is_short() {
            return;
        }
        let appended = self.counters.bytes_acknowledged.load(Ordering::Relaxed);
        // Appends of long ago do not count.
        let paid = self.paced.load(Ordering::Relaxed).max(appended.saturating_sub(rate)) + bytes;
        if paid <= appended {
            return self.paced.store(paid, Ordering::Relaxed);
        }
        let pause = Duration::from_millis(bytes.saturating_mul(1000) / rate);
        self.work.wait_for(self.work.count(), pause);
    }

    fn read(&self, file: &JournalFile, position: u64, len: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; len];
        read_exact_at(&*file.reader(&*self.disk).ok()?, &mut bytes, position).ok()?;
        Some(bytes)
    }

    /// Overwrites a range durably; false if the journal began to close before the end.
    fn write_zeros(&self, path: &Path, mut position: u64, end: u64) -> Result<bool, LogError> {
        let mut zeros = AlignedBuffer::new(ZEROS_BYTES);
        zeros.pad_to(ZEROS_BYTES);
        let handle = self.open_buffered(path)?;
        while position < end && !self.is_closing() {
            let len = usize::try_from(end - position).unwrap_or(ZEROS_BYTES).min(ZEROS_BYTES);
            write_all_at(&*handle, &zeros.as_ref()[..len], position).map_err(io("clear", path))?;
            handle.sync_data().map_err(io("flush", path))?;
            position += len as u64;
            self.pace(len as u64);
        }
        Ok(position >= end)
    }
}
