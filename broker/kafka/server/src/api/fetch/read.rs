//! Reading for a fetch: from memory at once, from files and the object store later.

use std::sync::Arc;
use std::time::Duration;

use strandline_log::{BATCH_BYTES_MAX, LocalRead, LogView, ReadError, ReadPlan};
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::{EpochEndOffset, PartitionData};
use strandline_protocol::record_batch::BatchHeader;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::{Isolation, Partition};
use strandline_resources::{MEMORY_TIMEOUT, Reservation, SMALL_RESPONSE_BYTES};
use strandline_supervisor::spawn_owned;
use strandline_tenancy::Shares;
use strandline_tiering::{ErrorKind, TierError};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use super::session::Wanted;
use crate::api::Broker;

/// The shortest timeout of a read from the object store: an impatient client would never get any data
/// otherwise.
const REMOTE_TIMEOUT_MIN: Duration = Duration::from_millis(500);

/// A read from the object store has at least the time for its topic's largest batch at this rate. A
/// large batch takes longer than a client usually waits, even from the cache.
const REMOTE_BYTES_PER_MS: u64 = 8 << 10;

/// One partition of a fetch.
#[derive(Debug)]
pub(in crate::api) struct Entry {
    pub wanted: Wanted,
    /// `None` if the topic was not found.
    pub tp: Option<TopicPartition>,
    /// The partition, or the error of the fetch.
    pub partition: Result<Arc<Partition>, ErrorCode>,
    /// A replica in the rack of the client, which is to read there.
    pub nearby: Option<i32>,
}

/// A response takes at most the free memory of the pool divided by this, so that many large fetches leave
/// room for small ones.
const FREE_SHARE: usize = 4;

/// Limits of the whole fetch.
#[derive(Debug, Clone, Copy)]
pub(in crate::api) struct Limits {
    pub isolation: Isolation,
    /// The most bytes of records in the response; the first batch may exceed it.
    pub max_bytes: usize,
    /// Bytes that the client waits for.
    pub min_bytes: usize,
}

/// The place of a partition's records.
#[derive(Debug)]
enum Source {
    /// In memory, or there are none.
    Here,
    /// In files of the journal. The second plan applies if they are damaged.
    Disk(ReadPlan, RemotePlan),
    /// In the object store.
    Remote(RemotePlan),
}

#[derive(Debug, Clone, Copy)]
struct RemotePlan {
    tp: TopicPartition,
    offset: i64,
    max_bytes: usize,
    limit_offset: i64,
}

impl RemotePlan {
    /// Whether the object store has a copy of damaged data.
    fn has_copy(&self, broker: &Broker) -> bool {
        let tier = broker.tier.as_ref();
        tier.is_some_and(|tier| self.offset < tier.tiered_end_offset(self.tp))
    }
}

/// One pass over all partitions of a fetch.
#[derive(Debug, Default)]
pub(in crate::api) struct Round {
    data: Vec<PartitionData>,
    sources: Vec<Source>,
    bytes: usize,
    elsewhere: usize,
    /// The most bytes of this pass.
    max_bytes: usize,
    /// A limit ended a read before the end of the log: waiting does not help.
    full: bool,
    /// A result that must not wait.
    urgent: bool,
    /// The largest batch that a read from the object store may meet.
    remote_batch_bytes: usize,
}

impl Round {
    /// Reads what is in memory of every partition, in order. Does not block.
    pub(in crate::api) fn start(
        broker: &Broker,
        shares: &Shares,
        entries: &[Entry],
        limits: Limits,
    ) -> Self {
        let share = shares.memory.responses().available() / FREE_SHARE;
        let mut round = Self {
            data: Vec::with_capacity(entries.len()),
            max_bytes: limits.max_bytes.min(share.max(SMALL_RESPONSE_BYTES)),
            ..Self::default()
        };
        for entry in entries {
            let (data, source) = round.read_entry(broker, entry, limits);
            round.data.push(data);
            round.sources.push(source);
        }
        round
    }

    /// Whether the response can be sent now.
    pub(in crate::api) fn satisfies(&self, limits: Limits) -> bool {
        // The size of a read from disk is not known in advance, but it is not empty.
        self.urgent || self.elsewhere > 0 || self.full || self.bytes >= limits.min_bytes
    }

    fn read_entry(
        &mut self,
        broker: &Broker,
        entry: &Entry,
        limits: Limits,
    ) -> (PartitionData, Source) {
        let mut data =
            PartitionData { partition_index: entry.wanted.partition, ..failed(ErrorCode::None) };
        if let Some(replica) = entry.nearby {
            self.urgent = true;
            data.preferred_read_replica = replica;
            return (data, Source::Here);
        }
        let read = match &entry.partition {
            Ok(partition) => self.read_log(broker, partition, &entry.wanted, limits, &mut data),
            Err(error) => Err(*error),
        };
        match read {
            Ok(source) => (data, source),
            Err(error) => {
                self.urgent = true;
                let index = data.partition_index;
                data = failed(error);
                data.partition_index = index;
                (data, Source::Here)
            }
        }
    }

    fn read_log(
        &mut self,
        broker: &Broker,
        partition: &Partition,
        wanted: &Wanted,
        limits: Limits,
        data: &mut PartitionData,
    ) -> Result<Source, ErrorCode> {
        let leads = partition.check_read_epoch(wanted.current_leader_epoch)?;
        data.high_watermark = partition.high_watermark();
        let log = partition.log().view();
        let (offset, log_start) = (wanted.fetch_offset, log.log_start_offset());
        data.last_stable_offset = log.last_stable_offset_at(data.high_watermark);
        data.log_start_offset = log_start;
        if limits.isolation == Isolation::ReadCommitted {
            // Those of the records come last, when it is known which there are.
            data.aborted_transactions = Some(Vec::new());
        }
        if partition.leader_epoch().is_some_and(|epoch| epoch < wanted.last_fetched_epoch) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        if let Some(diverging) = diverging(&log, partition.leader_epoch(), wanted) {
            self.urgent = true;
            data.diverging_epoch = diverging;
            return Ok(Source::Here);
        }
        if offset > log.log_end_offset() && !leads {
            // The leader may have more.
            return Err(ErrorCode::OffsetNotAvailable);
        }
        // A group whose offset is ahead of a link's copy waits for it, instead of being reset.
        let is_linked = || partition.topic().config().active_link().is_some();
        if offset < log_start || (offset > log.log_end_offset() && !is_linked()) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let end = match limits.isolation {
            Isolation::ReadUncommitted => data.high_watermark,
            Isolation::ReadCommitted => data.last_stable_offset,
        };
        let first = self.bytes == 0 && self.elsewhere == 0;
        let left = self.max_bytes.saturating_sub(self.bytes + self.elsewhere);
        let max_bytes = usize::try_from(wanted.max_bytes).unwrap_or(0).min(left);
        if offset >= end || (max_bytes == 0 && !first) {
            self.full |= offset < end;
            return Ok(Source::Here);
        }
        let remote = RemotePlan {
            tp: partition.topic_partition(),
            offset,
            max_bytes: max_bytes.max(1),
            limit_offset: end,
        };
        match log.read(offset, max_bytes, end, first) {
            Ok(LocalRead::Ready(records)) => {
                self.bytes += records.len();
                if self.bytes < limits.min_bytes {
                    self.full |= end_offset(&records).is_some_and(|read| read < end);
                }
                data.records = Some(records);
                Ok(Source::Here)
            }
            Ok(LocalRead::Disk(plan)) => {
                self.elsewhere += expected_bytes(broker, partition, max_bytes, first);
                Ok(Source::Disk(plan, remote))
            }
            Err(ReadError::BelowLocalStart { .. }) if broker.tier.is_some() => {
                self.elsewhere += expected_bytes(broker, partition, max_bytes, first);
                Ok(Source::Remote(remote))
            }
            Err(ReadError::Damaged { .. }) if remote.has_copy(broker) => {
                self.elsewhere += expected_bytes(broker, partition, max_bytes, first);
                Ok(Source::Remote(remote))
            }
            Err(error) => Err(read_error(partition, offset, &error)),
        }
    }

    /// Reads the rest, and reserves memory for all records until the response is written.
    pub(in crate::api) async fn complete(
        mut self,
        broker: &Arc<Broker>,
        shares: &Shares,
        deadline: Instant,
    ) -> (Vec<PartitionData>, Option<Reservation>) {
        let needed = self.bytes + self.elsewhere;
        if needed == 0 {
            return (self.data, None);
        }
        let pool = shares.memory.response_pool(needed);
        // One batch may be larger than the limits, or than the whole pool.
        let needed = needed.min(usize::try_from(pool.limit()).unwrap_or(usize::MAX));
        let Ok(mut memory) = pool.reserve(needed, MEMORY_TIMEOUT).await else {
            for data in &mut self.data {
                data.records = Some(Records::default());
            }
            return (self.data, None);
        };
        if self.elsewhere > 0 {
            let mut remote = self.begin_remote(broker, shares);
            self.read_files(broker, shares).await;
            // Ranges that turned out to be damaged on disk.
            remote.extend(self.begin_remote(broker, shares));
            self.finish_remote(remote, deadline).await;
        }
        let bytes: usize =
            self.data.iter().filter_map(|d| d.records.as_ref()).map(Records::len).sum();
        memory.shrink_to(bytes);
        (self.data, Some(memory))
    }

    /// Runs the plans on a thread that may block.
    async fn read_files(&mut self, broker: &Arc<Broker>, shares: &Shares) {
        let (mut places, mut plans) = (Vec::new(), Vec::new());
        for (index, source) in self.sources.iter_mut().enumerate() {
            if matches!(source, Source::Disk(..))
                && let Source::Disk(plan, copy) = std::mem::replace(source, Source::Here)
            {
                places.push((index, copy));
                plans.push(plan);
            }
        }
        if plans.is_empty() {
            return;
        }
        let Some(results) = shares.blocking.run(move || ReadPlan::run_all(plans)).await else {
            return;
        };
        for ((index, copy), result) in places.into_iter().zip(results) {
            match result {
                Ok(records) => self.data[index].records = Some(records),
                Err(ReadError::Damaged { .. }) if copy.has_copy(broker) => {
                    self.sources[index] = Source::Remote(copy);
                }
                Err(error) => {
                    let number = self.data[index].partition_index;
                    tracing::error!(partition = number, %error, "cannot read the journal");
                    self.data[index] = failed(unreadable(&error));
                    self.data[index].partition_index = number;
                }
            }
        }
    }

    /// Starts a task for each read from the object store. The task continues after a timeout: its data is
    /// in the cache when the client retries.
    fn begin_remote(&mut self, broker: &Broker, shares: &Shares) -> Vec<(usize, RemoteRead)> {
        let Some(tier) = &broker.tier else {
            return Vec::new();
        };
        let mut reads = Vec::new();
        for (index, source) in self.sources.iter_mut().enumerate() {
            let Source::Remote(plan) = *source else {
                continue;
            };
            *source = Source::Here;
            let (tier, partition) = (Arc::clone(tier), broker.partitions.get(&plan.tp));
            let batch_bytes =
                partition.as_ref().map_or(0, |p| p.topic().config().max_message_bytes);
            self.remote_batch_bytes = self.remote_batch_bytes.max(batch_bytes.min(BATCH_BYTES_MAX));
            let ahead = shares.read_ahead.clone();
            let read = async move {
                let read = tier.read_within(
                    ahead,
                    plan.tp,
                    plan.offset,
                    plan.max_bytes,
                    plan.limit_offset,
                );
                let error = match read.await {
                    Ok(records) => return Ok(records),
                    Err(error) => error,
                };
                let starts = partition.map(|partition| {
                    let log = partition.log();
                    log.log_start_offset().max(log.local_log_start_offset())
                });
                let code = remote_error(&error);
                if code != ErrorCode::OffsetOutOfRange {
                    tier.report(Some(plan.tp), &error);
                } else if starts.is_some_and(|start| start <= plan.offset) {
                    // It came back to the local log meanwhile: the client finds it there.
                    return Ok(Records::default());
                }
                Err(code)
            };
            reads.push((index, spawn_owned(read)));
        }
        reads
    }

    async fn finish_remote(&mut self, reads: Vec<(usize, RemoteRead)>, deadline: Instant) {
        let for_batch = Duration::from_millis(self.remote_batch_bytes as u64 / REMOTE_BYTES_PER_MS);
        let deadline = deadline.max(Instant::now() + REMOTE_TIMEOUT_MIN.max(for_batch));
        for (index, read) in reads {
            let Ok(Ok(result)) = tokio::time::timeout_at(deadline, read).await else {
                // Not ready: the client retries.
                continue;
            };
            match result {
                Ok(records) => self.data[index].records = Some(records),
                Err(code) => {
                    let number = self.data[index].partition_index;
                    self.data[index] = failed(code);
                    self.data[index].partition_index = number;
                }
            }
        }
    }
}

/// Memory for a read of unknown size: the first batch is read whatever its size.
fn expected_bytes(broker: &Broker, partition: &Partition, max_bytes: usize, first: bool) -> usize {
    let pool = usize::try_from(broker.memory.responses().limit()).unwrap_or(usize::MAX);
    let batch = partition.topic().config().max_message_bytes;
    let at_least = if first { batch.min(pool / FREE_SHARE) } else { 1 };
    max_bytes.max(at_least)
}

type RemoteRead = JoinHandle<Result<Records, ErrorCode>>;

fn remote_error(error: &TierError) -> ErrorCode {
    match error {
        // Retries do not help, `topic repair` does.
        TierError::Corrupt { .. } | TierError::ObjectMissing { .. } => ErrorCode::CorruptMessage,
        error if error.kind() == ErrorKind::Invalid => ErrorCode::OffsetOutOfRange,
        _ => ErrorCode::KafkaStorageError,
    }
}

/// A response without records: an empty set as in Kafka, never null.
pub(super) fn failed(error: ErrorCode) -> PartitionData {
    PartitionData {
        error_code: error.code(),
        high_watermark: -1,
        last_stable_offset: -1,
        log_start_offset: -1,
        records: Some(Records::default()),
        ..PartitionData::default()
    }
}

pub(super) fn read_error(partition: &Partition, offset: i64, error: &ReadError) -> ErrorCode {
    let (topic, partition) = (&*partition.topic().label(), partition.topic_partition());
    match error {
        ReadError::AboveEnd { .. } => ErrorCode::OffsetOutOfRange,
        other => {
            tracing::error!(topic, %partition, offset, error = %other, "cannot read the journal");
            unreadable(other)
        }
    }
}

/// Damage is permanent until `topic repair` removes it. A disk error may be transient.
pub(super) fn unreadable(error: &ReadError) -> ErrorCode {
    match error {
        ReadError::Damaged { .. } => ErrorCode::CorruptMessage,
        _ => ErrorCode::KafkaStorageError,
    }
}

/// The offset at which the client's log diverges from ours (KIP-595).
fn diverging(
    log: &LogView<'_>,
    leader_epoch: Option<i32>,
    wanted: &Wanted,
) -> Option<EpochEndOffset> {
    if wanted.last_fetched_epoch < 0 {
        return None;
    }
    let (epoch, end_offset) = match log.epoch_end_offset(wanted.last_fetched_epoch) {
        // The current epoch has no records yet.
        (-1, _) if leader_epoch == Some(wanted.last_fetched_epoch) => {
            (wanted.last_fetched_epoch, log.log_end_offset())
        }
        found => found,
    };
    if epoch < 0 {
        // The epoch is older than the log start: no divergence is possible.
        return None;
    }
    let parted = epoch < wanted.last_fetched_epoch || end_offset < wanted.fetch_offset;
    parted.then_some(EpochEndOffset { epoch, end_offset })
}

/// Counts the records of whole batches by their headers.
pub(in crate::api) fn count_records(records: &Records) -> u64 {
    headers(records).map(|header| u64::from(header.records_count.unsigned_abs())).sum()
}

/// The offsets of whole batches, `None` if there are none.
pub(super) fn offsets(records: &Records) -> Option<std::ops::Range<i64>> {
    let first = headers(records).next()?.base_offset;
    Some(first..end_offset(records)?)
}

pub(super) fn headers(records: &Records) -> impl Iterator<Item = BatchHeader> + '_ {
    records.slices().iter().flat_map(|slice| {
        let mut rest = &slice[..];
        std::iter::from_fn(move || {
            let header = BatchHeader::parse(rest).ok()?;
            rest = rest.get(header.total_len()..).unwrap_or_default();
            Some(header)
        })
    })
}

/// End offset of whole batches, `None` if there are none.
fn end_offset(records: &Records) -> Option<i64> {
    let last = headers(records).last()?;
    Some(last.base_offset + i64::from(last.last_offset_delta) + 1)
}
