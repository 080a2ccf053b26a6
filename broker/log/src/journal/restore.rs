//! Builds a running journal from the result of recovery.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;

use super::builder::FileBuilder;
use super::logs::Logs;
use super::open_file::{OpenFile, footer_context};
use super::recovery::{self, Recovered, RecoveredFile, RecoveredLog, RecoveryReport};
use crate::disk::Disk;
use crate::error::{LogError, io, unreadable};
use crate::format::JournalId;
use crate::format::footer::FileIndex;
use crate::options::{JournalOptions, PartitionLogOptions};
use crate::partition::PartitionLog;
use crate::partition::journal_core::JournalCore;
use crate::store::Store;
use crate::store::files::{FreeSlot, JournalFile, NewFile};
use crate::store::slots::beyond_reserve;
use crate::store::space::file_size;

/// A file is at least this large unless the options say otherwise, in bytes.
const FILE_SIZE_MIN: u64 = 64 << 20;
/// A new journal needs room for this many of the smallest files.
const NEW_FILES_MIN: u64 = 6;

/// A journal that continues after what was recovered.
pub(super) fn new_core(
    disk: Arc<dyn Disk>,
    clock: Arc<dyn Clock>,
    mut options: JournalOptions,
    recovered: &Recovered,
) -> Result<JournalCore, LogError> {
    let dir = &options.dir;
    let block = u64::from(disk.block_size(dir));
    let file_size = choose_file_size(&*disk, &options, recovered)? / block * block;
    options.first_file_size_bytes = options.first_file_size_bytes.min(file_size);
    let largest = usize::try_from(file_size / 2).unwrap_or(usize::MAX);
    options.group_bytes = options.group_bytes.min(largest);
    let journal_id = match recovered.journal_id {
        Some(id) => id,
        None => JournalId(disk.random_id().map_err(io("write the journal id in", dir))?),
    };
    let store = Store::new((disk, clock), options, journal_id, (file_size, block));
    let numbers = (recovered.metadata_index, recovered.last_cold_file, recovered.next_sequence);
    Ok(JournalCore::new(store, numbers))
}

/// The size of files from this start on.
fn choose_file_size(
    disk: &dyn Disk,
    options: &JournalOptions,
    recovered: &Recovered,
) -> Result<u64, LogError> {
    let dir = &options.dir;
    let failed = || io("check the free space of", dir);
    let cache = u64::try_from(options.tail_cache_bytes).unwrap_or(u64::MAX);
    let wanted = match options.file_size_bytes {
        0 => FILE_SIZE_MIN
            .max(disk.space(dir).map_err(failed())?.total / 1024)
            .min(FILE_SIZE_MIN.max(cache)),
        size => size,
    };
    let smallest = options.file_size_min_bytes.min(wanted);
    let beyond = beyond_reserve(disk, options).map_err(failed())?;
    let wiped = recovered.wipe.iter().map(|(slot, _)| slot);
    let unused = recovered.free.iter().chain(wiped).map(|slot| slot.size);
    let free = beyond + unused.sum::<u64>();
    let used: u64 = recovered.files.iter().map(|file| file.slot.size).sum();
    let needed = NEW_FILES_MIN * smallest;
    if recovered.journal_id.is_none() && free < needed {
        return Err(LogError::VolumeTooSmall {
            dir: dir.clone(),
            available: free,
            needed,
            reserve: options.metadata_reserve_bytes,
        });
    }
    let size = file_size(wanted, smallest, used + free, free);
    if size < wanted {
        tracing::info!(size, wanted, "using smaller journal files because disk space is low");
    }
    Ok(size)
}

/// Puts what recovery found in place: seals scanned files, frees recycled ones. All reading
/// comes before the first write: a start that cannot read leaves everything as it was.
pub(super) fn restore(
    core: &Arc<JournalCore>,
    recovered: Recovered,
    report: &mut RecoveryReport,
) -> Result<Logs, LogError> {
    let store = &core.store;
    let in_use = recovered.files.iter().map(|file| &file.slot);
    let slots = in_use.chain(&recovered.free).chain(recovered.wipe.iter().map(|(slot, _)| slot));
    store.files.restore((recovered.next_number, recovered.next_slot), slots.map(|of| of.slot));
    let mut unsealed = Vec::new();
    let unflushed = |f: &&RecoveredFile| f.newest || f.unsealed.is_some();
    let unflushed = recovered.files.iter().filter(unflushed);
    let unflushed: Vec<PathBuf> = unflushed.map(|f| f.slot.path.clone()).collect();
    for file in recovered.files {
        unsealed.extend(restore_file(core, file));
    }
    let logs = restore_logs(core, recovered.logs)?;
    remove_unfinished(store)?;
    // What was read may be in the page cache alone.
    for path in unflushed {
        let handle = store.open_buffered(&path)?;
        handle.sync_data().map_err(io("flush", &path))?;
    }
    for (file, builder) in unsealed {
        seal_scanned(core, file, *builder)?;
    }
    for (slot, number) in recovered.wipe {
        let size = slot.size / store.block * store.block;
        store.release(FreeSlot { size, ..slot }, number)?;
    }
    for slot in recovered.free {
        store.add_found(slot)?;
    }
    store.note_largest();
    let _ = store.refresh_space();
    store.files.emptied.store(true, Ordering::Release);
    report.logs = logs.len();
    Ok(Logs::new(logs))
}

/// Removes files that were being made, and makes the names of all others durable.
fn remove_unfinished(store: &Store) -> Result<(), LogError> {
    let (disk, dir) = (&*store.disk, &store.options.dir);
    let unfinished = recovery::unfinished(disk, dir)?;
    for path in &unfinished {
        disk.remove(path).map_err(io("remove", path))?;
    }
    // Even names that are visible may not be durable: the previous process may have exited right
    // after a rename, and the next new file has the name of a removed one.
    disk.sync_dir(dir).map_err(io("flush", dir))
}

/// Adds a file in use. Answers what is to be written into it, which can be read before.
fn restore_file(
    core: &JournalCore,
    recovered: RecoveredFile,
) -> Option<(Arc<JournalFile>, Box<FileBuilder>)> {
    let new = NewFile {
        number: recovered.number,
        slot: recovered.slot,
        first_sequence: recovered.first_sequence,
    };
    let file = core.store.files.insert(new);
    file.used.store(recovered.used, Ordering::Relaxed);
    file.sealed.store(true, Ordering::Release);
    file.damaged.store(recovered.damaged, Ordering::Relaxed);
    let mut builder = recovered.unsealed?;
    let footer = builder.footer(&footer_context(core));
    if let Some(index) = footer.and_then(|sealed| FileIndex::decode(sealed.body)) {
        core.store.footers.hold(Arc::new(index));
    }
    Some((file, builder))
}

fn restore_logs(
    core: &Arc<JournalCore>,
    recovered: BTreeMap<TopicPartition, RecoveredLog>,
) -> Result<HashMap<TopicPartition, Arc<PartitionLog>>, LogError> {
    let defaults = Arc::new(PartitionLogOptions::default());
    let mut logs = HashMap::with_capacity(recovered.len());
    for (tp, merged) in recovered {
        for extent in &merged.restored.extents {
            let bytes = i64::try_from(extent.bytes).unwrap_or(i64::MAX);
            core.store.files.count(extent.file, 1, bytes);
        }
        let shared = (Arc::clone(core), Arc::clone(&defaults));
        let log = PartitionLog::new(tp, shared.0, shared.1, merged.restored);
        if merged.replay {
            restore_producers(&core.store, &log)?;
        }
        let _ = logs.insert(tp, log);
    }
    Ok(logs)
}

fn restore_producers(store: &Store, log: &PartitionLog) -> Result<(), LogError> {
    let error = match log.replay_producers(i64::MAX) {
        Ok(table) => {
            log.set_producers(table);
            return Ok(());
        }
        Err(error) => error,
    };
    if let Some((file, failure)) = error.refusal()
        && let Some(file) = store.files.get(file)
    {
        return Err(unreadable(&file.path)(failure));
    }
    tracing::error!(tp = %log.topic_partition(), %error, "producer state is incomplete");
    Ok(())
}

fn seal_scanned(
    core: &JournalCore,
    file: Arc<JournalFile>,
    builder: FileBuilder,
) -> Result<(), LogError> {
    let (handle, direct) = core.store.open_for_writing(&file.path)?;
    let mut open = OpenFile { file, handle, builder, direct };
    if let Some(index) = open.write_footer(core)? {
        core.store.footers.insert(Arc::new(index));
    }
    // The footer makes a shortened file longer.
    open.handle.sync_data().map_err(io("flush", &open.file.path))
}
