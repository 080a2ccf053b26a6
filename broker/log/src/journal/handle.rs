//! The journal of a node: opening, closing, its logs.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use std::time::Duration;
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};

use super::logs::Logs;
use super::purge::Purge;
use super::recovery::{self, RecoveryReport};
use super::restore::{new_core, restore};
use super::scrub::{Scrubbed, scrub};
use super::stats::JournalStats;
#[cfg(test)]
use super::workers::ManualWorkers;
use super::workers::Workers;
use crate::disk::{Disk, DiskLock, Space};
use crate::error::{LogError, io};
use crate::format::JournalId;
use crate::options::{JournalOptions, PartitionLogOptions};
use crate::partition::PartitionLog;
use crate::partition::journal_core::{DamageHook, JournalCore};
use crate::store::space::DiskLevel;

/// The journal: one per node. Cloned as `Arc<Journal>`; dropping it closes it.
#[derive(Debug)]
pub struct Journal {
    core: Arc<JournalCore>,
    logs: Arc<Logs>,
    workers: Workers,
    lock: Mutex<Option<Box<dyn DiskLock>>>,
    closed: AtomicBool,
}

impl Journal {
    /// Recovers what the directory holds and starts the writer. Blocks until every log can be
    /// read and appended to.
    ///
    /// # Errors
    ///
    /// If the directory is in use, belongs to something else, or cannot be read or written.
    pub fn open(
        disk: Arc<dyn Disk>,
        clock: Arc<dyn Clock>,
        options: JournalOptions,
    ) -> Result<(Arc<Self>, RecoveryReport), LogError> {
        let began = clock.monotonic();
        let dir = options.dir.clone();
        disk.create_dir_all(&dir).map_err(io("create", &dir))?;
        let lock = lock_dir(&*disk, &options)?;
        let candidates = recovery::candidates(&*disk, &dir, &mut |path| disk.open_read(path))?;
        let mut recovered = recovery::recover(candidates, &options)?;
        let core = Arc::new(new_core(disk, clock, options, &recovered)?);
        let mut report = std::mem::take(&mut recovered.report);
        report.last_sequence = recovered.next_sequence.saturating_sub(1).cast_signed();
        core.store.options.durable_sequence.store(report.last_sequence, Ordering::Relaxed);
        let logs = Arc::new(restore(&core, recovered, &mut report)?);
        let workers = Workers::start(&core, &logs)?;
        let journal = Arc::new(Self {
            core,
            logs,
            workers,
            lock: Mutex::new(Some(lock)),
            closed: AtomicBool::new(false),
        });
        report.duration = journal.core.store.clock.monotonic().saturating_sub(began);
        for corruption in &report.corruption {
            tracing::error!(?corruption, "the journal is damaged");
        }
        for torn in &report.torn_ends {
            tracing::info!(?torn, "the journal ends in a write that was not acknowledged");
        }
        for repaired in &report.repaired {
            tracing::warn!(?repaired, "found a defect in the journal; no data was lost");
        }
        for damaged in &report.damaged {
            let tp = damaged.topic_partition;
            tracing::error!(%tp, start = damaged.start, end = damaged.end,
                "a range of offsets is lost because the journal is damaged");
        }
        Ok((journal, report))
    }

    /// The log of a partition, created if there is none. The options act from now on. The
    /// entry that creates it goes with the next group.
    ///
    /// # Errors
    ///
    /// If the journal is stopped.
    pub fn create_log(
        &self,
        tp: TopicPartition,
        options: PartitionLogOptions,
    ) -> Result<Arc<PartitionLog>, LogError> {
        self.create_log_shared(tp, Arc::new(options))
    }

    /// Like [`Journal::create_log`]; many logs can share their options.
    ///
    /// # Errors
    ///
    /// If the journal is stopped.
    pub fn create_log_shared(
        &self,
        tp: TopicPartition,
        options: Arc<PartitionLogOptions>,
    ) -> Result<Arc<PartitionLog>, LogError> {
        let _one = self.logs.lifecycle.lock();
        if self.core.is_stopped() || self.closed.load(Ordering::Acquire) {
            return Err(LogError::Stopped);
        }
        if let Some(log) = self.log(&tp) {
            log.set_options(options);
            return Ok(log);
        }
        let restored = Default::default();
        let log = PartitionLog::new(tp, Arc::clone(&self.core), options, restored);
        log.create();
        let _ = self.logs.logs.write().insert(tp, Arc::clone(&log));
        Ok(log)
    }

    /// Deletes a log, durably, because of the metadata entry with this index. Blocks. Deleting
    /// what does not exist is done already.
    ///
    /// # Errors
    ///
    /// If the journal stops, or has no space left.
    pub fn delete_log(&self, tp: TopicPartition, metadata_index: u64) -> Result<(), LogError> {
        self.delete_logs(&[tp], metadata_index)
    }

    /// Deletes many logs with as few writes as possible.
    ///
    /// # Errors
    ///
    /// If the journal stops, or has no space left.
    pub fn delete_logs(&self, tps: &[TopicPartition], metadata_index: u64) -> Result<(), LogError> {
        let _one = self.logs.lifecycle.lock();
        self.core.note_metadata_index(metadata_index);
        let mut waiting = Vec::new();
        for tp in tps {
            let Some(log) = self.logs.logs.write().remove(tp) else {
                continue;
            };
            let ticket = log.delete(metadata_index);
            waiting.push((log, ticket));
        }
        waiting.iter().try_for_each(|(log, ticket)| log.wait_published(*ticket))
    }

    /// Begins to remove every byte of the logs that were deleted so far, and of the records that the
    /// logs of `topics` no longer have, from the files and the tail cache. It replaces a purge that
    /// is still running, which then never ends. Blocks while logs are being deleted.
    #[must_use]
    pub fn purge(&self, topics: &[Uuid]) -> Purge {
        let _one = self.logs.lifecycle.lock();
        let boundary = self.core.store.files.number_end();
        self.request_purge(Purge::new(boundary, topics.iter().copied().collect()))
    }

    /// Continues a purge that has failed.
    #[must_use]
    pub fn retry_purge(&self, failed: &Purge) -> Purge {
        self.request_purge(Purge::new(failed.boundary, failed.topics.clone()))
    }

    fn request_purge(&self, purge: Purge) -> Purge {
        *self.logs.purge.lock() = Some(purge.clone());
        self.core.store.work.notify();
        purge
    }

    /// Calls `hook` with a partition and an offset whenever a read finds damage there, and at once
    /// for what recovery has found. It must not wait, or use the journal. Only the first hook counts.
    pub fn on_damage(&self, hook: impl Fn(TopicPartition, i64) + Send + Sync + 'static) {
        let _ = self.core.damage_hook.set(DamageHook(Box::new(hook)));
        self.logs().iter().for_each(|log| log.report_gaps());
    }

    /// The numbers of the sealed files that hold records, in ascending order.
    #[must_use]
    pub fn sealed_files(&self) -> Vec<u64> {
        let files = self.core.store.files.all().into_iter();
        let sealed = files.filter(|file| file.sealed.load(Ordering::Acquire) && !file.is_empty());
        sealed.map(|file| file.number).collect()
    }

    /// Verifies the footer and the live batches of a sealed file. Damaged batches are reported to
    /// the hook of [`Self::on_damage`]. Blocks.
    ///
    /// # Errors
    ///
    /// If a footer cannot be written, which stops the journal.
    pub fn scrub(&self, file: u64) -> Result<Scrubbed, LogError> {
        scrub(&self.core, &self.logs, file)
    }

    /// The log of a partition, if there is one.
    #[must_use]
    pub fn log(&self, tp: &TopicPartition) -> Option<Arc<PartitionLog>> {
        self.logs.get(tp)
    }

    /// All logs, in no order.
    #[must_use]
    pub fn logs(&self) -> Vec<Arc<PartitionLog>> {
        self.logs.all()
    }

    /// The highest metadata index on which a destructive step was based: nothing is served
    /// before the image has reached it.
    #[must_use]
    pub fn applied_metadata_index(&self) -> u64 {
        self.core.metadata_index.load(Ordering::Acquire)
    }

    /// Identity of the journal.
    #[must_use]
    pub fn id(&self) -> JournalId {
        self.core.store.journal_id
    }

    /// Keeps at most `bytes` of the last groups in memory from now on, but always the file that is being written.
    pub fn limit_tail_cache(&self, bytes: usize) {
        self.core.store.tail.set_limit(bytes);
    }

    /// Bytes of the last groups in memory.
    #[must_use]
    pub fn tail_cache_bytes(&self) -> usize {
        self.core.store.tail.bytes()
    }

    /// Sizes and counters at this moment.
    #[must_use]
    pub fn stats(&self) -> JournalStats {
        JournalStats::of(&self.core)
    }

    /// How full the disk is, and so which writes are still allowed.
    #[must_use]
    pub fn space(&self) -> DiskLevel {
        self.core.store.update_level()
    }

    /// Whether the journal takes no more entries.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.core.is_stopped()
    }

    /// Waits until everything that was queued so far is durable. Blocks.
    ///
    /// # Errors
    ///
    /// If the journal stops, or has no space left.
    pub fn flush(&self) -> Result<(), LogError> {
        self.logs().iter().try_for_each(|log| log.flush())
    }

    /// The number of durable writes since it was opened, and how long the last one took.
    #[must_use]
    pub fn last_write(&self) -> (u64, Duration) {
        let counters = &self.core.store.counters;
        let count = counters.groups.load(Ordering::Relaxed);
        (count, Duration::from_micros(counters.last_write_micros.load(Ordering::Relaxed)))
    }

    /// How long the longest write took that has ended since the last call; zero without one.
    #[must_use]
    pub fn take_longest_write(&self) -> Duration {
        let longest = &self.core.store.counters.longest_write_micros;
        Duration::from_micros(longest.swap(0, Ordering::Relaxed))
    }

    /// Makes the journal write soon, an empty group if nothing else waits, to measure an idle disk.
    pub fn probe(&self) {
        self.core.queue.request_probe();
    }

    /// The space of its file system.
    ///
    /// # Errors
    ///
    /// If the file system does not tell.
    pub fn disk_space(&self) -> std::io::Result<Space> {
        let store = &self.core.store;
        store.disk.space(&store.options.dir)
    }

    /// The bytes that others may take from the disk before the journal is short of space. Blocks.
    #[must_use]
    pub fn spare_bytes(&self) -> u64 {
        self.core.store.spare_bytes()
    }

    /// Creates a file outside the journal from the [spare bytes](Self::spare_bytes), and allocates
    /// its blocks. The journal removes unused files of its own for that if necessary. Blocks.
    ///
    /// # Errors
    ///
    /// `StorageFull` if fewer bytes are spare, or the error of the file system.
    pub fn allocate_spare(&self, path: &std::path::Path, bytes: u64) -> std::io::Result<()> {
        self.core.store.allocate_spare(path, bytes)
    }

    /// Without threads: waits until something is queued for the writer.
    pub async fn queued(&self) {
        std::future::poll_fn(|context| self.core.queue.poll_wait(context)).await;
    }

    /// Without threads: encodes one group and offers it to followers. The next [`Self::step`] writes
    /// it. False if there was nothing to write, or no space.
    #[must_use]
    pub fn begin_step(&self) -> bool {
        self.workers.begin_step()
    }

    /// Without threads: notices that others have taken or freed space on the disk.
    pub fn refresh_space(&self) {
        let _ = self.core.store.refresh_space();
    }

    /// Without threads: writes one group. False if there was nothing to write, or no space.
    #[must_use]
    pub fn step(&self) -> bool {
        self.workers.step()
    }

    /// Without threads: does one piece of housekeeping. False if there was none to do.
    #[must_use]
    pub fn maintain(&self) -> bool {
        self.workers.maintain()
    }

    /// Writes what is queued, seals the file and ends the threads. The next start scans
    /// nothing.
    ///
    /// # Errors
    ///
    /// If something could not be written.
    pub fn close(&self) -> Result<(), LogError> {
        if self.closed.swap(true, Ordering::AcqRel) {
            return Ok(());
        }
        let result = self.workers.end(&self.core);
        self.core.stopped.store(true, Ordering::SeqCst);
        self.core.durable.notify();
        self.core.queue.clear();
        let _ = self.lock.lock().take();
        result
    }

    /// The writer and the housekeeping of a journal without threads.
    #[cfg(test)]
    pub(crate) fn manual(&self) -> &ManualWorkers {
        match &self.workers {
            Workers::Manual(manual) => manual,
            Workers::Threads(_) => panic!("the journal has threads"),
        }
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        if let Err(error) = self.close() {
            tracing::warn!(%error, "the journal was not closed cleanly");
        }
    }
}

fn lock_dir(disk: &dyn Disk, options: &JournalOptions) -> Result<Box<dyn DiskLock>, LogError> {
    disk.lock(&options.dir).map_err(|error| match error.kind() {
        std::io::ErrorKind::WouldBlock => {
            LogError::InUse { dir: options.dir.clone(), holder: error.to_string() }
        }
        _ => io("lock", &options.dir)(error),
    })
}
