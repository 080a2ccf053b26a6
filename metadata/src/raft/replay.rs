//! Reads the metadata of a stopped node without its group, and adds nothing to its files.

use std::io;
use std::path::Path;

use openraft::EntryPayload;

use super::convert;
use super::types::EntryBytes;
use super::wal::Wal as _;
use super::wal::check::first_entries;
use super::wal::files::FileWal;
use super::wal::types::{WalLogId, WalPayload};
use crate::apply::Image;
use crate::directory_lock::DirectoryLock;
use crate::error::MetadataError;
use crate::level;
use crate::snapshot::SnapshotStore;
use crate::snapshot::reserve::AvailableSpace;

/// The largest size of a chunk. Nothing is appended here.
const CHUNK_BYTES: usize = 8 << 20;

/// A group's first entries are its members, an empty one, and the one that sets its level.
const FOUNDING_ENTRIES: usize = 8;

/// Metadata that this build cannot serve until it is migrated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outdated {
    /// Its former version can still use it.
    Level(i32),
    /// The log has the entry of a migration that may not be committed. There is no way back.
    Migrating,
}

/// Whether the metadata in `dir` must be migrated. Blocks. This is known before a node
/// votes or opens its journal, which could both leave what its former version cannot use.
///
/// # Errors
/// If another process uses an old directory, or its files are damaged.
pub fn outdated(dir: &Path) -> Result<Option<Outdated>, MetadataError> {
    // A start reports damage, so a failure here only costs the replay.
    if !super::has_log(dir) || lowest_level(dir).is_ok_and(|level| level >= level::RUNNABLE_MIN) {
        return Ok(None);
    }
    let _lock = DirectoryLock::take(dir)?;
    let (image, committed) = replay(dir).map_err(|error| MetadataError::opening(dir, error))?;
    Ok(match image.topology.level {
        // The next leader may drop the entry of an interrupted migration. That of a finalized
        // upgrade counts, because brokers of the previous release may be this node's peers.
        level::MAX => level::is_outdated(committed).then_some(Outdated::Migrating),
        last => level::is_outdated(last).then_some(Outdated::Level(last)),
    })
}

/// A level that the directory has at least, which is found without reading all of it.
fn lowest_level(dir: &Path) -> io::Result<i32> {
    if let Some(level) = SnapshotStore::level(&dir.join("snapshots"))? {
        return Ok(level);
    }
    let mut image = Image::default();
    for (id, payload) in first_entries(&dir.join("log"), FOUNDING_ENTRIES)? {
        apply(&mut image, id, payload)?;
        if image.topology.level > 0 {
            break;
        }
    }
    Ok(image.topology.level)
}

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
