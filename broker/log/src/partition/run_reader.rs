//! Reads batches of one log from a sealed file.

use bytes::Bytes;
use strandline_protocol::TopicPartition;

use crate::disk::{ReadFailure, read_exact_at};
use crate::error::ReadError;
use crate::format::entry::{ENTRY_HEADER_LEN, EntryHeader, EntryKind, padded_entry_len};
use crate::format::footer::FileIndex;
use crate::format::run::Run;
use crate::store::Store;
use crate::store::files::FilePin;

/// The most bytes between two runs that are read with one call.
pub(super) const READ_GAP_MAX: u64 = 16 << 10;
/// One call reads at most this much unless a single run is larger, in bytes.
const READ_BYTES_MAX: u64 = 2 << 20;

/// Reads runs of one sealed file and checks whose they are.
#[derive(Debug)]
pub(crate) struct RunReader<'a> {
    pub(crate) store: &'a Store,
    pub(crate) pin: &'a FilePin,
    pub(crate) index: &'a FileIndex,
    pub(crate) tp: TopicPartition,
}

impl RunReader<'_> {
    /// Reads runs that lie close together with one call. Every run header is checked; the
    /// payload is checked by the caller.
    pub(crate) fn read(
        &self,
        runs: &[Run],
        mut each: impl FnMut(&Run, Bytes) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let (Some(first), Some(last)) = (runs.first(), runs.last()) else {
            return Ok(());
        };
        let start = first.position();
        let end = last.payload_position() + u64::from(last.length);
        let buffer = self.read_range(start, end)?;
        for run in runs {
            let at = usize::try_from(run.position() - start).unwrap_or(usize::MAX);
            let header = &buffer[at..at + ENTRY_HEADER_LEN];
            self.check_header(run, header)?;
            let payload = at + ENTRY_HEADER_LEN;
            each(run, buffer.slice(payload..payload + run.length as usize))?;
        }
        Ok(())
    }

    fn read_range(&self, start: u64, end: u64) -> Result<Bytes, ReadError> {
        let file = &self.pin.0;
        let failed = |failure: ReadFailure| ReadError::io(file.number, &failure);
        let at_start = |error| ReadFailure { position: start, error };
        let len = usize::try_from(end.saturating_sub(start)).unwrap_or(usize::MAX);
        if end < start || end > file.size() {
            let reason = "a run reaches beyond its file";
            let error = std::io::Error::new(std::io::ErrorKind::InvalidData, reason);
            return Err(failed(at_start(error)));
        }
        let handle = file.reader(&*self.store.disk);
        let handle = handle.map_err(|error| failed(at_start(error)))?;
        let mut buffer = self.store.pool.take_filled(len);
        read_exact_at(&*handle, buffer.as_mut_slice(), start).map_err(failed)?;
        Ok(buffer.freeze().0)
    }

    /// File number, group, log and base offset in one: the entry's checksum covers them.
    fn check_header(&self, run: &Run, header: &[u8]) -> Result<(), ReadError> {
        let footer = self.index.footer();
        let sequence =
            footer.first_sequence.cast_unsigned().wrapping_add(u64::from(run.sequence_delta));
        let header = EntryHeader::decode(header, self.pin.0.number, sequence);
        let ours = header.is_some_and(|h| {
            matches!(h.kind, EntryKind::Append | EntryKind::Relocate)
                && h.topic_partition == self.tp
                && h.base_offset == run.base_offset
                && h.leader_epoch == run.leader_epoch
                && h.payload_len >= run.length
        });
        if ours {
            return Ok(());
        }
        self.pin.0.damaged.store(true, std::sync::atomic::Ordering::Relaxed);
        Err(ReadError::Damaged {
            start: run.base_offset,
            end: run.end_offset(),
            file: self.pin.0.number,
            reason: "the entry failed verification".to_owned(),
        })
    }
}

/// How many of the first runs are read with one call. The gaps belong to other partitions, whose
/// readers read them too, so they may add at most half.
pub(super) fn together(runs: &[Run]) -> usize {
    let start = runs[0].position();
    let mut end = start + padded_entry_len(runs[0].length as usize) as u64;
    let mut count = 1;
    for run in &runs[1..] {
        let run_end = run.position() + padded_entry_len(run.length as usize) as u64;
        let gap_max = READ_GAP_MAX.min(u64::from(run.length) / 2);
        let near = run.position() >= end && run.position() - end <= gap_max;
        if !near || run_end - start > READ_BYTES_MAX {
            break;
        }
        end = run_end;
        count += 1;
    }
    count
}
