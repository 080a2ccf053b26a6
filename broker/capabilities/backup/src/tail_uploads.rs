//! Uploads the newest records of the partitions that this broker leads. Segments follow hours
//! later.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_log::ReadError;
use strandline_metadata::{Metadata, level};
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_protocol::record_batch::batch_headers;
use strandline_replica::Partition;
use strandline_replica::tier::BrokerTier;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::StoreJob;
use strandline_tiering::{TailObject, TailRange, Tier, TierError};

use crate::records::StoredEnd;

const JOB: JobSpec = JobSpec {
    failure_timeout: Duration::from_secs(10),
    attempt_timeout: Duration::from_secs(120),
    ..JobSpec::new(
        "tail_uploads",
        "New records are only on the disks of the brokers: a restore would lack them.",
    )
};

/// Maximum size of a tail object. An upload starts before the interval ends once this many bytes
/// are waiting.
pub(crate) const OBJECT_BYTES: u64 = 16 << 20;

/// Number of size checks per upload interval.
const SIZE_CHECKS_PER_INTERVAL: u32 = 10;

/// Uploads tail objects.
#[derive(Debug)]
pub struct TailUploads {
    pub(crate) host: BrokerTier,
    metadata: Metadata,
    tier: Arc<Tier>,
    pub(crate) clock: Arc<dyn Clock>,
    /// One upload at a time.
    uploading: tokio::sync::Mutex<()>,
}

/// The next tail object.
struct Pending {
    object: TailObject,
    ranges: Vec<TailRange>,
    /// The store whose tails it continues.
    store_id: Uuid,
}

/// The committed records of a partition that the store lacks, as its leader saw them.
#[derive(Debug)]
pub(crate) struct Unstored {
    partition: Arc<Partition>,
    leader_epoch: i32,
    /// Empty if the partition is not tiered.
    offsets: Range<i64>,
}

/// Batches that were read from a log.
struct Piece {
    batches: Vec<Bytes>,
    end_offset: i64,
}

impl TailUploads {
    /// Uploads the partitions that `host` leads.
    #[must_use]
    pub fn new(
        host: BrokerTier,
        metadata: Metadata,
        tier: Arc<Tier>,
        clock: Arc<dyn Clock>,
    ) -> Self {
        Self { host, metadata, tier, clock, uploading: tokio::sync::Mutex::default() }
    }

    /// Total bytes written to the journal. While this is unchanged, no records have arrived.
    #[must_use]
    pub fn written_bytes(&self) -> u64 {
        self.host.journal_bytes()
    }

    /// Uploads every `interval`, or earlier when a full object is waiting.
    pub fn start(self: Arc<Self>, interval: Duration, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| StoreJob::Tails.run(self.run(interval, job)));
    }

    async fn run(self: Arc<Self>, interval: Duration, job: Job) {
        // What the broker had at its start is uploaded too, and everything again for a new store.
        let (mut checks, mut written, mut stored) = (0, 0, None);
        loop {
            job.pause(interval / SIZE_CHECKS_PER_INTERVAL).await;
            checks += 1;
            let now = (self.host.journal_bytes(), self.metadata.topology().tier_store_id);
            if stored == Some(now) {
                job.succeeded();
                continue;
            }
            if checks < SIZE_CHECKS_PER_INTERVAL && now.0 - written < OBJECT_BYTES {
                continue;
            }
            // Records above a high watermark need another upload, even if nothing more is written.
            let is_committed = |led: Arc<Partition>| {
                let end_offset = led.log().log_end_offset();
                led.high_watermark() >= end_offset
            };
            let is_complete = self.host.led_partitions().into_iter().all(is_committed);
            match job.watch(self.upload()).await {
                Ok(_) => {
                    (checks, written, stored) = (0, now.0, is_complete.then_some(now));
                    job.succeeded();
                }
                Err(error) => {
                    self.tier.report(None, &error);
                    job.failed(error.explain());
                }
            }
        }
    }

    /// Uploads everything below the high watermarks that the store does not have, and returns the
    /// high watermarks of all partitions that this broker leads.
    ///
    /// # Errors
    /// If the store fails, or no longer belongs to this cluster.
    pub(crate) async fn upload(&self) -> Result<Vec<StoredEnd>, TierError> {
        let _one = self.uploading.lock().await;
        let began = self.clock.unix_millis();
        let (mut pending, mut ends) = (self.pending(), Vec::new());
        for partition in self.host.led_partitions() {
            if let Some((unstored, end)) = self.inspect(partition) {
                // The next upload continues after a failed read, and a restore point notices the gap.
                self.add(&unstored, &mut pending).await?;
                ends.push(end);
            }
        }
        self.put(&mut pending).await?;
        self.host.tails_stored(began);
        Ok(ends)
    }

    /// What the store lacks of the partitions that this broker leads.
    pub(crate) fn unstored(&self) -> Vec<Unstored> {
        let led = self.host.led_partitions().into_iter().filter_map(|led| self.inspect(led));
        led.map(|(unstored, _)| unstored).filter(|unstored| !unstored.offsets.is_empty()).collect()
    }

    /// Uploads these records, even if other brokers lead by now. Returns whether all could be read.
    pub(crate) async fn upload_unstored(&self, mut all: Vec<Unstored>) -> Result<bool, TierError> {
        // Time may run out. A long range is mostly a new leader's copy of earlier tails.
        all.sort_by_key(|unstored| unstored.offsets.end - unstored.offsets.start);
        let _one = self.uploading.lock().await;
        let (mut pending, mut is_complete) = (self.pending(), true);
        for mut unstored in all {
            let tp = unstored.partition.topic_partition();
            // Meanwhile the topic may have been deleted, or its records uploaded in a segment.
            if self.metadata.topology().topic(&tp.topic_id).is_some() {
                let state = self.metadata.tables().partition_state(&tp);
                let start = state.log_start_offset.max(state.tiered_end_offset);
                unstored.offsets.start = unstored.offsets.start.max(start);
                is_complete &= self.add(&unstored, &mut pending).await?;
            }
        }
        self.put(&mut pending).await?;
        Ok(is_complete)
    }

    fn pending(&self) -> Pending {
        let store_id = self.metadata.topology().tier_store_id;
        Pending { object: TailObject::default(), ranges: Vec::new(), store_id }
    }

    /// `None` if the broker no longer leads the partition.
    fn inspect(&self, partition: Arc<Partition>) -> Option<(Unstored, StoredEnd)> {
        let leader_epoch = partition.leader_epoch()?;
        // Until then, acknowledged records may be above the high watermark.
        let is_settled = partition.high_watermark_reached_epoch_start();
        let (tp, end_offset) = (partition.topic_partition(), partition.high_watermark());
        let next = self.host.next_unstored(&partition);
        if partition.leader_epoch() != Some(leader_epoch) {
            return None;
        }
        let is_tiered = next.is_some();
        let problem = match is_settled || !is_tiered {
            true => "",
            false => "its new leader does not know yet which records are committed",
        };
        let offsets = next.unwrap_or(end_offset)..end_offset;
        let unstored = Unstored { partition, leader_epoch, offsets };
        let (topic_id, partition, problem) = (tp.topic_id, tp.partition, problem.into());
        Some((unstored, StoredEnd { topic_id, partition, end_offset, is_tiered, problem }))
    }

    /// Adds records to the next object. Returns false if the log has changed, or is damaged here.
    async fn add(&self, unstored: &Unstored, pending: &mut Pending) -> Result<bool, TierError> {
        let (partition, leader_epoch) = (&unstored.partition, unstored.leader_epoch);
        let Range { start: mut start_offset, end: end_offset } = unstored.offsets;
        let tp = partition.topic_partition();
        while start_offset < end_offset {
            let room = OBJECT_BYTES.saturating_sub(pending.object.bytes());
            let piece = match read(Arc::clone(partition), start_offset, end_offset, room).await {
                Ok(piece) if piece.end_offset > start_offset => piece,
                _ => return Ok(false),
            };
            let range = TailRange {
                topic_id: tp.topic_id,
                partition: tp.partition,
                start_offset,
                end_offset: piece.end_offset,
                leader_epoch,
                log_start_offset: partition.log().log_start_offset(),
                ..TailRange::default()
            };
            pending.object.push(range.clone(), piece.batches);
            pending.ranges.push(range);
            start_offset = piece.end_offset;
            if pending.object.bytes() >= OBJECT_BYTES {
                self.put(pending).await?;
            }
        }
        Ok(true)
    }

    async fn put(&self, pending: &mut Pending) -> Result<(), TierError> {
        if pending.object.is_empty() {
            return Ok(());
        }
        self.tier.claim().await?;
        self.tier.confirm().await?;
        let (backup, now) = (self.tier.backup(), self.clock.unix_millis());
        let index = i64::try_from(self.metadata.applied_index()).unwrap_or(i64::MAX);
        let index = (self.metadata.topology().level >= level::FOURTH).then_some(index);
        backup.put_tail(std::mem::take(&mut pending.object), index, now).await?;
        // A store that was claimed just now has none of the earlier tails.
        let store_id = Some(pending.store_id).filter(|id| *id != Uuid::ZERO);
        let store_id = store_id.unwrap_or_else(|| backup.store_id());
        for range in pending.ranges.drain(..) {
            let tp = range.topic_partition();
            self.host.tail_stored(tp, store_id, range.leader_epoch, range.end_offset);
        }
        Ok(())
    }
}

/// Reads whole batches until their size reaches `bytes`.
async fn read(
    partition: Arc<Partition>,
    start: i64,
    end: i64,
    bytes: u64,
) -> Result<Piece, ReadError> {
    let reading = tokio::task::spawn_blocking(move || {
        let mut piece = Piece { batches: Vec::new(), end_offset: start };
        let mut gathered = 0;
        for batches in partition.log().batches(start, end) {
            let batches = batches?;
            if let Some((_, last)) = batch_headers(&batches).last() {
                piece.end_offset = last.end_offset();
            }
            gathered += batches.len() as u64;
            piece.batches.push(batches);
            if gathered >= bytes {
                break;
            }
        }
        Ok(piece)
    });
    reading.await.unwrap_or(Ok(Piece { batches: Vec::new(), end_offset: start }))
}
