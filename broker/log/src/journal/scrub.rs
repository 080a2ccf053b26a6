//! Reads a sealed file from the disk and verifies it, so that damage is found while other copies
//! of its batches exist.

use super::copy_plan::live_in;
use super::logs::Logs;
use crate::disk::{DiskFile, read_exact_at};
use crate::error::LogError;
use crate::partition::journal_core::JournalCore;

const READ_BYTES: usize = 1 << 20;

/// What the scrub of one file has done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Scrubbed {
    /// The bytes that were read.
    pub bytes: u64,
    /// The footer was damaged, and was written again from memory.
    pub has_rewritten_footer: bool,
}

/// See [`super::Journal::scrub`].
pub(super) fn scrub(core: &JournalCore, logs: &Logs, number: u64) -> Result<Scrubbed, LogError> {
    let store = &core.store;
    let Some(pin) = store.files.pin(number).filter(|pin| !pin.0.is_empty()) else {
        return Ok(Scrubbed::default());
    };
    let handle = pin.0.reader(&*store.disk).ok();
    let bytes = handle.as_ref().map_or(0, |handle| read_through(&**handle, pin.0.size()));
    let has_rewritten_footer =
        store.restore_footer(&pin.0).inspect_err(|error| core.fail(error))?;
    let concerned = match store.footer(&pin) {
        Ok(index) => index.rows().filter_map(|row| logs.get(&row.topic_partition)).collect(),
        Err(_) => logs.all(),
    };
    for log in concerned {
        let tp = log.topic_partition();
        for extent in live_in(logs, &tp, number).unwrap_or_default() {
            if let Some(offsets) = log.first_damage(&extent, &pin, extent.base_offset) {
                core.found_damage(tp, offsets.start);
            }
        }
    }
    // Old data must not displace what consumers read from the page cache.
    handle.inspect(|handle| handle.forget_cached());
    Ok(Scrubbed { bytes, has_rewritten_footer })
}

/// Loads a file from the disk into the page cache in large reads, because the runs of one log are
/// scattered over it. Returns its size.
fn read_through(handle: &dyn DiskFile, size: u64) -> u64 {
    handle.forget_cached();
    let mut buffer = vec![0; READ_BYTES];
    for position in (0..size).step_by(READ_BYTES) {
        let length = usize::try_from(size - position).unwrap_or(usize::MAX).min(READ_BYTES);
        // The check of the run that is there reports the error.
        let _ = read_exact_at(handle, &mut buffer[..length], position);
    }
    size
}
