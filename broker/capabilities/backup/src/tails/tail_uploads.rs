//! Uploads the newest records of the partitions that this broker leads. Segments follow hours
//! later.
//!
//! On a narrow link, the upload of a busy topic can take minutes. The other topics therefore get an
//! object of their own, and continue to be uploaded meanwhile.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream, FuturesOrdered, StreamExt as _};
use strandline_metadata::{Metadata, level};
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_replica::Partition;
use strandline_replica::tier::BrokerTier;
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use strandline_tiering::{StoreJob, TailObject, TailRange, Tier, TierError};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::records::StoredEnd;
use crate::tails::tail_pace::Pace;
use crate::tails::tail_packer::{OBJECT_BYTES, TailPacker, Unstored, busy_topics};
use crate::tails::tail_resumption::TailResumption;

const JOB: JobSpec = JobSpec {
    failure_timeout: Duration::from_secs(10),
    attempt_timeout: Duration::from_secs(120),
    ..JobSpec::new(
        "tail_uploads",
        "New records are only on the disks of the brokers: a restore would lack them.",
    )
};

/// The most objects in flight. With 80 MB/s for each, they carry 1 GB/s.
const CONCURRENCY_MAX: usize = 16;

/// An upload before the end of the interval leaves out the partitions with fewer bytes. Each range
/// takes memory in the controller's index, however small it is.
const EARLY_BYTES_MIN: u64 = 256 << 10;

/// The part of the interval for which an upload may wait for compression.
const COMPRESSION_DIVISOR: u32 = 30;

/// Number of size checks per upload interval.
const SIZE_CHECKS_PER_INTERVAL: u32 = 10;

/// The most threads that read objects at once. That matters when the records have left the cache.
const PACKERS_MAX: usize = 4;

/// The time between two uploads of the other topics while that of the busy ones lasts.
const QUIET_INTERVAL: Duration = Duration::from_secs(10);

/// Uploads tail objects.
#[derive(Debug)]
pub struct TailUploads {
    pub(crate) host: BrokerTier,
    metadata: Metadata,
    tier: Arc<Tier>,
    pub(crate) clock: Arc<dyn Clock>,
    concurrency: usize,
    /// Allows one upload at a time, and holds whether one has succeeded since the broker started.
    uploading: tokio::sync::Mutex<bool>,
}

/// What an upload takes on.
#[derive(Debug, Clone, Copy, Default)]
struct Scope {
    /// Partitions with fewer bytes wait.
    bytes_min: u64,
    /// How long it may spend on compression.
    compression: Duration,
}

impl TailUploads {
    /// Uploads the partitions that `host` leads, with about `memory_bytes` in flight.
    #[must_use]
    pub fn new(
        host: BrokerTier,
        metadata: Metadata,
        tier: Arc<Tier>,
        clock: Arc<dyn Clock>,
        memory_bytes: usize,
    ) -> Self {
        let objects = usize::try_from(memory_bytes as u64 / OBJECT_BYTES).unwrap_or(usize::MAX);
        let concurrency = objects.clamp(1, CONCURRENCY_MAX);
        Self { host, metadata, tier, clock, concurrency, uploading: tokio::sync::Mutex::default() }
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
        // What the broker had at its start is uploaded too.
        let (mut written, mut stored) = (0, None);
        let check_interval = interval / SIZE_CHECKS_PER_INTERVAL;
        let mut due = Instant::now() + interval;
        let mut pace = Pace::new(check_interval, 2 * OBJECT_BYTES * self.concurrency as u64);
        loop {
            job.pause(pace.pause(Instant::now(), self.host.journal_bytes())).await;
            let began = Instant::now();
            pace.checked(began, self.host.journal_bytes());

            // The metadata may have named a new store, or made this broker a leader.
            let now = (self.host.journal_bytes(), self.metadata.topology().index);
            if stored == Some(now) {
                job.succeeded();
                continue;
            }
            let is_early = began + check_interval / 2 < due;
            if is_early && now.0 - written < OBJECT_BYTES {
                continue;
            }
            let bytes_min = if is_early { EARLY_BYTES_MIN } else { 0 };
            let scope = Scope { bytes_min, compression: interval / COMPRESSION_DIVISOR };
            self.host.roles_applied().await;
            // Records above a high watermark need another upload, even if nothing more is written.
            let is_committed = |led: Arc<Partition>| {
                let end_offset = led.log().log_end_offset();
                led.high_watermark() >= end_offset
            };
            let is_complete = self.host.led_partitions().into_iter().all(is_committed);
            match job.watch(self.upload_within(scope).boxed()).await {
                Ok(_) => {
                    written = now.0;
                    if !is_early {
                        (due, stored) = (began + interval, is_complete.then_some(now));
                    }
                    job.succeeded();
                }
                Err(error) => {
                    self.tier.report(None, &error);
                    job.failed(error.explain());
                    pace.reset();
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
        self.upload_within(Scope::default()).boxed().await
    }

    async fn upload_within(&self, scope: Scope) -> Result<Vec<StoredEnd>, TierError> {
        let mut has_uploaded = self.uploading.lock().await;
        let led = self.host.led_partitions();
        self.resume(&led, *has_uploaded).await?;
        let (mut all, ends): (Vec<_>, _) = led.iter().filter_map(|led| self.inspect(led)).unzip();
        all.retain(|unstored| scope.bytes_min == 0 || unstored.bytes() >= scope.bytes_min);
        self.put_side_by_side(all, scope.compression, *has_uploaded).await?;
        self.host.forget_former_tails();
        *has_uploaded = true;
        Ok(ends)
    }

    /// Uploads the busy topics, and beside them the others as often as there is time for. No
    /// partition is in two uploads at once, and all have ended when this returns.
    async fn put_side_by_side(
        &self,
        all: Vec<Unstored>,
        compression: Duration,
        has_uploaded: bool,
    ) -> Result<(), TierError> {
        let busy_ids = busy_topics(&all);
        let (busy, quiet): (Vec<_>, Vec<_>) =
            all.into_iter().partition(|unstored| busy_ids.contains(&unstored.topic_id()));
        let busy_ended = CancellationToken::new();
        let put_busy = async {
            let outcome = self.put_all(busy, compression).boxed().await;
            busy_ended.cancel();
            outcome
        };
        let put_quiet = async {
            let outcome = self.put_all(quiet, compression).boxed().await;
            while tokio::time::timeout(QUIET_INTERVAL, busy_ended.cancelled()).await.is_err() {
                // The caller does not rely on these later records.
                if let Err(error) = self.put_others(&busy_ids, has_uploaded).boxed().await {
                    self.tier.report(None, &error);
                }
            }
            outcome
        };
        let (busy_outcome, quiet_outcome) = tokio::join!(put_busy, put_quiet);
        busy_outcome.and(quiet_outcome).map(drop)
    }

    /// Uploads the topics that are not in `running`, except those that have become busy too.
    async fn put_others(
        &self,
        running: &HashSet<Uuid>,
        has_uploaded: bool,
    ) -> Result<(), TierError> {
        let mut led = self.host.led_partitions();
        led.retain(|partition| !running.contains(&partition.topic_partition().topic_id));
        self.resume(&led, has_uploaded).await?;
        let inspected = led.iter().filter_map(|partition| self.inspect(partition));
        let mut all: Vec<_> = inspected.map(|(unstored, _)| unstored).collect();
        let busy_ids = busy_topics(&all);
        all.retain(|unstored| !busy_ids.contains(&unstored.topic_id()));
        self.put_all(all, Duration::ZERO).await.map(drop)
    }

    /// Asks the store how far it has the partitions whose records an earlier leader or process may
    /// have uploaded.
    async fn resume(&self, led: &[Arc<Partition>], has_uploaded: bool) -> Result<(), TierError> {
        let topology = self.metadata.topology();
        let location = topology.tier_location();
        let is_moving = !location.target.is_empty() || !location.leaving.is_empty();
        if is_moving || topology.tier_store_id == Uuid::ZERO {
            return Ok(());
        }
        let inherited = |partition: &Arc<Partition>| {
            let (Unstored { log, leader_epoch, offsets }, _) = self.inspect(partition)?;
            let is_new =
                !offsets.is_empty() && !self.host.knows_tails(&log.topic_partition(), leader_epoch);
            (is_new && (!has_uploaded || log.leader_epoch_at(offsets.start) < leader_epoch))
                .then_some((Arc::clone(partition), leader_epoch, offsets.start))
        };
        let inherited: Vec<_> = led.iter().filter_map(inherited).collect();
        if inherited.is_empty() {
            return Ok(());
        }
        self.tier.claim().await?;
        self.tier.confirm().await?;
        let backup = self.tier.backup();
        let (stored, topology) = (TailResumption::read(&backup).await?, self.metadata.topology());
        for (partition, leader_epoch, covered) in inherited {
            let end_offset = stored.end(&topology, &partition, covered);
            self.host.tail_stored(
                partition.topic_partition(),
                backup.store_id(),
                leader_epoch,
                end_offset,
            );
        }
        Ok(())
    }

    /// What the store lacks of the partitions that this broker leads.
    pub(crate) fn unstored(&self) -> Vec<Unstored> {
        let led = self.host.led_partitions().into_iter().filter_map(|led| self.inspect(&led));
        led.map(|(unstored, _)| unstored).filter(|unstored| !unstored.offsets.is_empty()).collect()
    }

    /// Uploads these records, even if other brokers lead by now. Returns whether all could be read.
    pub(crate) async fn upload_unstored(&self, mut all: Vec<Unstored>) -> Result<bool, TierError> {
        // Time may run out. A long range is mostly that of a new leader, which earlier tails have.
        all.sort_by_key(|unstored| unstored.offsets.end - unstored.offsets.start);
        let _one = self.uploading.lock().await;
        // Meanwhile a topic may have been deleted, or its records uploaded in a segment.
        all.retain_mut(|Unstored { log, offsets, .. }| {
            let tp = log.topic_partition();
            let state = self.metadata.tables().partition_state(&tp);
            offsets.start = offsets.start.max(state.log_start_offset).max(state.tiered_end_offset);
            self.metadata.topology().topic(&tp.topic_id).is_some()
        });
        self.put_all(all, Duration::ZERO).boxed().await
    }

    /// Records that this broker has stopped, and has uploaded all that it led.
    pub(crate) async fn record_stop(&self) -> Result<(), TierError> {
        if self.metadata.topology().level < level::CLEAN_STOPS {
            return Ok(());
        }
        self.tier.claim().await?;
        self.tier.confirm().await?;
        let (broker_id, incarnation) = (self.metadata.broker_id(), self.metadata.incarnation());
        self.tier.backup().put_stop(broker_id, incarnation, self.clock.unix_millis()).await
    }

    /// `None` if the broker no longer leads the partition.
    fn inspect(&self, partition: &Partition) -> Option<(Unstored, StoredEnd)> {
        let leader_epoch = partition.leader_epoch()?;
        // Until then, acknowledged records may be above the high watermark.
        let is_settled = partition.high_watermark_reached_epoch_start();
        let (tp, end_offset) = (partition.topic_partition(), partition.high_watermark());
        let next = self.host.next_unstored(partition);
        if partition.leader_epoch() != Some(leader_epoch) {
            return None;
        }
        let is_tiered = next.is_some();
        let problem = match is_settled || !is_tiered {
            true => "",
            false => "its new leader does not know yet which records are committed",
        };
        let offsets = next.unwrap_or(end_offset)..end_offset;
        let unstored = Unstored { log: Arc::clone(partition.log()), leader_epoch, offsets };
        let (topic_id, partition, problem) = (tp.topic_id, tp.partition, problem.into());
        let end = StoredEnd {
            topic_id,
            partition,
            end_offset,
            is_tiered,
            problem,
            ..StoredEnd::default()
        };
        Some((unstored, end))
    }

    /// Uploads several objects at once, and counts each as stored only after all earlier ones.
    /// Returns whether all records could be read.
    async fn put_all(&self, all: Vec<Unstored>, compression: Duration) -> Result<bool, TierError> {
        let topology = self.metadata.topology();
        let (store_id, is_sixth) =
            (topology.tier_store_id, topology.stored_level() >= level::PACKED_TAILS);
        let concurrency = if is_sixth { self.concurrency } else { 1 };
        let compresses = is_sixth && self.tier.options().compresses;
        let deadline = Instant::now() + if compresses { compression } else { Duration::ZERO };
        let (has_failed, is_complete) = (&AtomicBool::new(false), &AtomicBool::new(true));
        let packers = TailPacker::split(all, concurrency, PACKERS_MAX).into_iter();
        let mut objects =
            stream::select_all(packers.map(|it| objects(it, deadline, has_failed, is_complete)));
        let mut uploads = FuturesOrdered::<BoxFuture<'_, _>>::new();
        let mut outcome = Ok(());
        // After a failure the others still finish, because an erasure relies on their end.
        loop {
            let fills_window = uploads.len() as u64 * OBJECT_BYTES >= self.tier.upload_window();
            let has_room = uploads.is_empty() || (uploads.len() < concurrency && !fills_window);
            let uploaded = tokio::select! {
                biased;
                Some(object) = objects.next(), if has_room => {
                    uploads.push_back(self.put(object).boxed());
                    continue;
                }
                Some(uploaded) = uploads.next() => uploaded,
                else => break,
            };
            outcome = outcome.and(uploaded).map(|(own_id, ranges)| {
                // A store that was claimed just now has none of the earlier tails.
                let store_id = if store_id == Uuid::ZERO { own_id } else { store_id };
                for range in ranges {
                    self.host.tail_stored(
                        range.topic_partition(),
                        store_id,
                        range.leader_epoch,
                        range.end_offset,
                    );
                }
            });
            has_failed.store(outcome.is_err(), Ordering::Relaxed);
        }
        outcome.map(|()| is_complete.load(Ordering::Relaxed))
    }

    /// Returns the id of the store, and the ranges that it has got.
    async fn put(&self, object: TailObject) -> Result<(Uuid, Vec<TailRange>), TierError> {
        self.tier.claim().await?;
        self.tier.confirm().await?;
        let (backup, now) = (self.tier.backup(), self.clock.unix_millis());
        let index = i64::try_from(self.metadata.applied_index()).unwrap_or(i64::MAX);
        let ranges = object.ranges().cloned().collect();
        backup.put_tail(object, index, now).await?;
        Ok((backup.store_id(), ranges))
    }
}

/// Reads and compresses the objects on a thread that may block, until an upload `has_failed`.
fn objects<'a>(
    packer: TailPacker,
    deadline: Instant,
    has_failed: &'a AtomicBool,
    is_complete: &'a AtomicBool,
) -> BoxStream<'a, TailObject> {
    let next = move |mut packer: TailPacker| async move {
        if packer.is_done() || has_failed.load(Ordering::Relaxed) {
            return None;
        }
        let packing = spawn_blocking(move || {
            let mut object = packer.next();
            object.iter_mut().for_each(|object| object.compress_until(deadline));
            (object, packer)
        });
        let packed = packing.await.ok();
        let has_all = packed.as_ref().is_some_and(|(_, packer)| packer.is_complete);
        is_complete.fetch_and(has_all, Ordering::Relaxed);
        packed.and_then(|(object, packer)| Some((object?, packer)))
    };
    stream::unfold(packer, next).boxed()
}
