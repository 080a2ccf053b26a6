//! Reads the metadata of a stopped node without its group, and adds nothing to its files.

use std::io;
use std::path::Path;

use openraft::EntryPayload;

use super::convert;
use super::types::EntryBytes;
use super::wal::Wal as _;
use super::wal::files::FileWal;
use super::wal::types::{WalLogId, WalPayload};
use crate::apply::Image;
use crate::snapshot::SnapshotStore;
use crate::snapshot::reserve::AvailableSpace;

/// The largest size of a chunk. Nothing is appended here.
const CHUNK_BYTES: usize = 8 << 20;

/// Applies the log in `dir` to its snapshot. The last entries may not be committed, so it also
/// returns the level after those that are known to be.
pub(super) fn replay(dir: &Path) -> io::Result<(Image, i32)> {
    let (snapshots, image) =
        SnapshotStore::open(&dir.join("snapshots"), AvailableSpace::default())?;
    let (log, _) = FileWal::open(&dir.join("log"), CHUNK_BYTES)?;
    let (mut image, state) = (image.unwrap_or_default(), log.state());
    let held = snapshots.current().and_then(|stored| stored.header.last_log_id);
    let first = held.map_or(0, |position| position.index + 1);
    let mut committed_level = image.topology.level;
    // A start reports the missing snapshot.
    if state.purged.is_some_and(|purged| purged.index >= first) {
        return Ok((image, committed_level));
    }
    for entry in log.read(first, u64::MAX) {
        let (id, payload) = entry?;
        apply(&mut image, id, payload)?;
        if state.committed.is_some_and(|committed| id.index <= committed.index) {
            committed_level = image.topology.level;
        }
    }
    Ok((image, committed_level))
}

fn apply(image: &mut Image, id: WalLogId, payload: WalPayload) -> io::Result<()> {
    if let EntryPayload::Normal(EntryBytes(bytes)) = convert::entry(id, payload)?.payload {
        image.apply(id.index, &bytes).map_err(|error| {
            let message = format!("entry {} cannot be applied: {error}", id.index);
            io::Error::new(io::ErrorKind::InvalidData, message)
        })?;
    }
    Ok(())
}
