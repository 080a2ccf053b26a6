//! Kafka API: ListOffsets. Offsets by time, and the ends of logs.
//!
//! | timestamp | asks for | answered with |
//! |---|---|---|
//! | -1 | latest | high watermark, or last stable offset with read_committed |
//! | -2 | earliest | log start |
//! | -3 | the record with the largest timestamp | its offset and timestamp |
//! | -4 | earliest that is kept here | local log start |
//! | -5 | latest that is in the object store | the last tiered offset |
//! | -6 | earliest that waits for upload | the end of what is tiered, or the log start |
//! | -1001 | earliest that all replicas have on their disks, for `strandline tier home` | nothing while a replica is unavailable |
//! | -2⁶² minus an offset | first record at that offset or later, for the lag in time | its offset and timestamp |
//! | 0 and up | first record at that time or later | its offset and timestamp |
//!
//! A search by time begins at our own tagged field `FromOffset`, and may skip objects whose records
//! are all at `BeforeTimestamp` or later.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use strandline_admin::ends::{AT_OFFSET, EARLIEST_ON_ALL_DISKS};
use strandline_protocol::Uuid;
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use strandline_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use strandline_protocol::record_batch::{HEADER_LEN, RecordBatch};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::tier::lacks_store;
use strandline_replica::{Isolation, Partition};
use strandline_security::Operation;
use strandline_settings::broker_settings::REQUEST_TIMEOUT_MS;
use strandline_tiering::Tier;
use strandline_tiering::TierError;
use tokio::time::Instant;

use super::duplicates::count_occurrences;
use super::topic_ref::TopicRef;
use super::{Broker, RequestContext};

/// The value for "none" in offsets, timestamps and epochs.
const NONE: i64 = -1;

/// Partitions of a request that are searched at once. Each may wait for the object store.
const CONCURRENT_PARTITIONS: usize = 64;

/// Batches that a lookup by time reads.
const BATCHES_READ_MAX: usize = 8;

/// The kinds of requests, by Kafka's special timestamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Wanted {
    Latest,
    Earliest,
    MaxTimestamp,
    EarliestLocal,
    LatestTiered,
    EarliestPendingUpload,
    EarliestOnAllDisks,
    At(i64),
    FromOffset(i64),
}

impl Wanted {
    /// # Errors
    /// UNSUPPORTED_VERSION for a special timestamp that `version` does not have.
    fn new(timestamp: i64, version: i16) -> Result<Self, ErrorCode> {
        match timestamp {
            -1 => Ok(Self::Latest),
            -2 => Ok(Self::Earliest),
            -3 if version >= 7 => Ok(Self::MaxTimestamp),
            -4 if version >= 8 => Ok(Self::EarliestLocal),
            -5 if version >= 9 => Ok(Self::LatestTiered),
            -6 if version >= 11 => Ok(Self::EarliestPendingUpload),
            EARLIEST_ON_ALL_DISKS => Ok(Self::EarliestOnAllDisks),
            at if at >= 0 => Ok(Self::At(at)),
            at if (i64::MIN + 1..=AT_OFFSET).contains(&at) => Ok(Self::FromOffset(AT_OFFSET - at)),
            _ => Err(ErrorCode::UnsupportedVersion),
        }
    }
}

/// An offset with timestamp and leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Found {
    offset: i64,
    timestamp: i64,
    leader_epoch: i32,
}

impl Found {
    const NOTHING: Self = Self { offset: NONE, timestamp: NONE, leader_epoch: -1 };
}

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    let timeout = if context.api_version >= 10 {
        request.timeout_ms
    } else {
        broker.settings.get(&REQUEST_TIMEOUT_MS)
    };
    let timeout = Duration::from_millis(u64::try_from(timeout).unwrap_or(0));
    let asked = Asked {
        broker,
        context,
        isolation: match request.replica_id {
            // A debugging consumer, as in Kafka.
            -2 => Isolation::ReadUncommitted,
            _ => Isolation::from_code(request.isolation_level),
        },
        deadline: Instant::now() + timeout,
    };
    let (mut topics, mut lookups) = (Vec::with_capacity(request.topics.len()), Vec::new());
    for topic in request.topics {
        let name = topic.name.clone();
        let partitions = asked.partitions_of(topic).await.into_iter();
        lookups.extend(partitions.map(|(partition, topic_id)| (topics.len(), partition, topic_id)));
        topics.push(ListOffsetsTopicResponse { name, partitions: Vec::new() });
    }
    let asked = &asked;
    let answers = stream::iter(lookups).map(|(topic, partition, topic_id)| async move {
        let found = match topic_id {
            Ok(topic_id) => asked.partition(topic_id, &partition).await,
            Err(error) => Err(error),
        };
        (topic, asked.answer(partition.partition_index, found))
    });
    let mut answers = answers.buffered(CONCURRENT_PARTITIONS).boxed();
    while let Some((topic, answer)) = answers.next().await {
        topics[topic].partitions.push(answer);
    }
    ListOffsetsResponse { topics, ..ListOffsetsResponse::default() }
}

/// The first visible record at `timestamp` or later, or the end if there is none.
pub(super) async fn offset_since(
    broker: &Arc<Broker>,
    context: &RequestContext,
    partition: &Arc<Partition>,
    timestamp: i64,
    isolation: Isolation,
) -> Result<i64, ErrorCode> {
    let timeout = u64::try_from(broker.settings.get(&REQUEST_TIMEOUT_MS)).unwrap_or(0);
    let deadline = Instant::now() + Duration::from_millis(timeout);
    let asked = Asked { broker, context, isolation, deadline };
    let found = asked.at_time(partition, timestamp, 0).await?;
    let none = found == Found::NOTHING;
    Ok(if none { partition.visible_end(isolation) } else { found.offset })
}

/// Where to search by time.
#[derive(Clone, Copy)]
enum Place<'a> {
    Store(&'a Tier),
    /// In the local log, below an offset.
    Log {
        limit: i64,
    },
}

struct Asked<'a> {
    broker: &'a Arc<Broker>,
    context: &'a RequestContext,
    isolation: Isolation,
    deadline: Instant,
}

impl Asked<'_> {
    /// Each partition once, with the id of its topic or the error that it gets.
    async fn partitions_of(
        &self,
        topic: ListOffsetsTopic,
    ) -> Vec<(ListOffsetsPartition, Result<Uuid, ErrorCode>)> {
        let found =
            TopicRef::Name(topic.name).resolve(self.broker, self.context, Operation::Describe);
        let topic_id = found.map(|topic| topic.id);
        let indexes = topic.partitions.iter().map(|partition| partition.partition_index);
        let mut times = count_occurrences(indexes.collect()).await;
        let resolved = |asked: ListOffsetsPartition| {
            let topic_id = match topic_id {
                _ if times.remove(&asked.partition_index)? > 1 => Err(ErrorCode::InvalidRequest),
                // The version is checked before the topic is looked up, as in Kafka.
                Err(error @ ErrorCode::UnknownTopicOrPartition) => {
                    Wanted::new(asked.timestamp, self.context.api_version).and(Err(error))
                }
                other => other,
            };
            Some((asked, topic_id))
        };
        topic.partitions.into_iter().filter_map(resolved).collect()
    }

    fn answer(
        &self,
        partition_index: i32,
        found: Result<Found, ErrorCode>,
    ) -> ListOffsetsPartitionResponse {
        let (error, found) = match found {
            Ok(found) => (ErrorCode::None, found),
            Err(error) => (error, Found::NOTHING),
        };
        ListOffsetsPartitionResponse {
            partition_index,
            error_code: error.code(),
            timestamp: found.timestamp,
            offset: found.offset,
            leader_epoch: if self.context.api_version >= 4 { found.leader_epoch } else { -1 },
        }
    }

    async fn partition(
        &self,
        topic_id: Uuid,
        asked: &ListOffsetsPartition,
    ) -> Result<Found, ErrorCode> {
        let tp = TopicPartition { topic_id, partition: asked.partition_index };
        let wanted = Wanted::new(asked.timestamp, self.context.api_version)?;
        let partition = self.broker.leading(&tp)?;
        let epoch = partition.check_leader_epoch(asked.current_leader_epoch)?;
        if !partition.high_watermark_reached_epoch_start() && wanted != Wanted::Earliest {
            return Err(match self.context.api_version {
                ..5 => ErrorCode::LeaderNotAvailable,
                _ => ErrorCode::OffsetNotAvailable,
            });
        }
        let log = partition.log();
        let at = |offset: i64| Found {
            offset,
            timestamp: NONE,
            leader_epoch: match log.leader_epoch_at(offset) {
                -1 => epoch,
                known => known,
            },
        };
        let found = match wanted {
            Wanted::Latest => {
                Found { leader_epoch: epoch, ..at(partition.visible_end(self.isolation)) }
            }
            Wanted::Earliest => at(log.log_start_offset()),
            Wanted::EarliestLocal => at(log.local_log_start_offset()),
            Wanted::EarliestOnAllDisks => match partition.local_starts() {
                // Those that keep everything have said so.
                Some(others) if others.iter().all(|(_, version)| *version >= 0) => {
                    let others = others.iter().map(|(start, _)| *start);
                    at(others.fold(log.local_log_start_offset(), i64::max))
                }
                _ => Found::NOTHING,
            },
            Wanted::LatestTiered => match self.tiered_end(&partition) {
                0 => Found::NOTHING,
                end => at(end - 1),
            },
            Wanted::EarliestPendingUpload if !partition.topic().config().tiered => Found::NOTHING,
            Wanted::EarliestPendingUpload => {
                at(self.tiered_end(&partition).max(log.log_start_offset()))
            }
            Wanted::MaxTimestamp => self.max_timestamp(&partition).await?,
            Wanted::At(timestamp) => {
                let mut from = asked.from_offset.max(log.log_start_offset());
                if let Some(tier) =
                    self.broker.tier.as_ref().filter(|_| asked.before_timestamp >= 0)
                {
                    let times = timestamp..asked.before_timestamp;
                    from = self.stored(tier, tp, tier.skip_outside(tp, &times, from)).await?;
                }
                self.at_time(&partition, timestamp, from).await?
            }
            Wanted::FromOffset(offset) => self.at_offset(&partition, offset).await?,
        };
        // A reassignment may have deleted the log during the search, which then finds nothing.
        match partition.leader_epoch() == Some(epoch) {
            true => Ok(found),
            false => Err(ErrorCode::NotLeaderOrFollower),
        }
    }

    /// The first record at `offset` or later.
    async fn at_offset(&self, partition: &Arc<Partition>, offset: i64) -> Result<Found, ErrorCode> {
        let from = offset.max(partition.log().log_start_offset());
        let place = match self.store_of(partition, from)? {
            Some(tier) => Place::Store(tier),
            None => Place::Log { limit: partition.visible_end(self.isolation) },
        };
        Ok(self.first_since(place, partition, 0, from).await?.unwrap_or(Found::NOTHING))
    }

    /// The object store, if the local log begins after `from`. Without it, a search would skip records.
    fn store_of(&self, partition: &Partition, from: i64) -> Result<Option<&Tier>, ErrorCode> {
        let log = partition.log();
        if log.local_log_start_offset() <= from.max(log.log_start_offset()) {
            return Ok(None);
        }
        match lacks_store(&self.broker.metadata, partition) {
            true => Err(ErrorCode::KafkaStorageError),
            false => Ok(self.broker.tier.as_deref()),
        }
    }

    fn tiered_end(&self, partition: &Partition) -> i64 {
        let tp = partition.topic_partition();
        match &self.broker.tier {
            Some(tier) => tier.tiered_end_offset(tp),
            None => self.broker.metadata.tables().partition_state(&tp).tiered_end_offset,
        }
    }

    /// The first record with the largest timestamp.
    async fn max_timestamp(&self, partition: &Arc<Partition>) -> Result<Found, ErrorCode> {
        let mut best = self.largest_in_log(partition).await?;
        let Some(tier) = self.store_of(partition, 0)? else {
            return Ok(best);
        };
        let bound = tier.max_timestamp(partition.topic_partition());
        // The record with that timestamp may be deleted. The largest one is then found by halving.
        let mut high = bound.map_err(|_| ErrorCode::KafkaStorageError)?;
        let (mut low, mut tried) = (best.timestamp.max(0), high);
        while low <= high {
            match self.in_store(partition, tried, 0).await? {
                Some(found) => {
                    best = found;
                    match found.timestamp.max(tried).checked_add(1) {
                        Some(above) => low = above,
                        None => break,
                    }
                }
                None => high = tried - 1,
            }
            tried = low.midpoint(high);
        }
        Ok(best)
    }

    async fn largest_in_log(&self, partition: &Arc<Partition>) -> Result<Found, ErrorCode> {
        let limit = partition.high_watermark();
        let mut up_to = Some(i64::MAX);
        // The largest timestamp of a file may have been cut off: try the next smaller one.
        while let Some(largest) = up_to.and_then(|at| partition.log().largest_timestamp_up_to(at)) {
            if let Some(found) = self.in_log(partition, largest, 0..limit).await? {
                return Ok(found);
            }
            if Instant::now() >= self.deadline {
                return Err(ErrorCode::RequestTimedOut);
            }
            up_to = largest.checked_sub(1);
        }
        Ok(Found::NOTHING)
    }

    /// The first record at `timestamp` or later and at or above `from`: in the object store first,
    /// which has the older data, then here.
    async fn at_time(
        &self,
        partition: &Arc<Partition>,
        timestamp: i64,
        from: i64,
    ) -> Result<Found, ErrorCode> {
        let limit = partition.visible_end(self.isolation);
        let local_start = || partition.log().local_log_start_offset();
        loop {
            let began_at = local_start();
            if let Some(found) = self.in_store(partition, timestamp, from).await?
                && found.offset < limit
            {
                return Ok(found);
            }
            let found = self.in_log(partition, timestamp, from..limit).await?;
            if local_start() == began_at {
                return Ok(found.unwrap_or(Found::NOTHING));
            }
            // Data that left the log during the search was in neither place.
            if Instant::now() >= self.deadline {
                return Err(ErrorCode::RequestTimedOut);
            }
        }
    }

    async fn in_log(
        &self,
        partition: &Arc<Partition>,
        timestamp: i64,
        offsets: Range<i64>,
    ) -> Result<Option<Found>, ErrorCode> {
        let start = partition.log().local_log_start_offset().max(offsets.start);
        self.first_since(Place::Log { limit: offsets.end }, partition, timestamp, start).await
    }

    async fn in_store(
        &self,
        partition: &Arc<Partition>,
        timestamp: i64,
        from: i64,
    ) -> Result<Option<Found>, ErrorCode> {
        let start = partition.log().log_start_offset().max(from);
        let Some(tier) = self.store_of(partition, start)? else {
            return Ok(None);
        };
        self.first_since(Place::Store(tier), partition, timestamp, start).await
    }

    /// Waits for a search in the object store until the deadline.
    async fn stored<T>(
        &self,
        tier: &Tier,
        tp: TopicPartition,
        search: impl Future<Output = Result<T, TierError>>,
    ) -> Result<T, ErrorCode> {
        let found = tokio::time::timeout_at(self.deadline, Box::pin(search)).await;
        found.map_err(|_| ErrorCode::RequestTimedOut)?.map_err(|error| {
            tier.report(Some(tp), &error);
            ErrorCode::KafkaStorageError
        })
    }

    /// The first batch at or above `from` whose header claims a late enough timestamp.
    async fn batch_from(
        &self,
        place: Place<'_>,
        partition: &Arc<Partition>,
        timestamp: i64,
        from: i64,
    ) -> Result<Option<RecordBatch>, ErrorCode> {
        match place {
            Place::Log { limit } => {
                let partition = Arc::clone(partition);
                let search = move || partition.log().batch_for_timestamp(timestamp, from, limit);
                self.blocking(search).await?.map_err(|error| {
                    tracing::error!(%error, "cannot search the journal by time");
                    ErrorCode::KafkaStorageError
                })
            }
            Place::Store(tier) => {
                let tp = partition.topic_partition();
                self.stored(tier, tp, tier.batch_for_timestamp(tp, timestamp, from)).await
            }
        }
    }

    /// The first record at `timestamp` or later and at or above `from`. It is in one of the first two
    /// batches, unless a producer claimed a timestamp that none of its records has: the last of
    /// [`BATCHES_READ_MAX`] such batches counts as a whole.
    async fn first_since(
        &self,
        place: Place<'_>,
        partition: &Arc<Partition>,
        timestamp: i64,
        mut from: i64,
    ) -> Result<Option<Found>, ErrorCode> {
        let mut left = BATCHES_READ_MAX;
        while let Some(batch) = self.batch_from(place, partition, timestamp, from).await? {
            left -= 1;
            let header = *batch.header();
            let codec = header.attributes.codec().ok();
            let max = self.broker.shares_of(self.context).decompression.batch_max();
            let records = &batch.bytes()[HEADER_LEN..];
            let bytes = codec.map_or(usize::MAX, |codec| codec.reader_bytes(records));
            let search = move || batch.first_since(timestamp, from, max);
            let found = if codec != Some(Codec::None) {
                let found = self.broker.decompress(self.context, bytes, search).await;
                let found = found.map_err(|_| ErrorCode::RequestTimedOut)?;
                found.ok_or(ErrorCode::KafkaStorageError)?
            } else {
                self.blocking(search).await?
            };
            let found = found.or_else(|| (left == 0).then(|| header.as_a_whole(from)));
            if let Some((timestamp, offset)) = found {
                return Ok(Some(Found {
                    offset,
                    timestamp,
                    leader_epoch: header.partition_leader_epoch,
                }));
            }
            from = header.end_offset();
        }
        Ok(None)
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ErrorCode> {
        let done = self.broker.shares_of(self.context).blocking.run(work).await;
        done.ok_or(ErrorCode::KafkaStorageError)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_timestamps_belong_to_versions() {
        assert_eq!(Wanted::new(-1, 1), Ok(Wanted::Latest));
        for (timestamp, from) in [(-3, 7), (-4, 8), (-5, 9), (-6, 11)] {
            assert!(Wanted::new(timestamp, from).is_ok());
            let before = Wanted::new(timestamp, from - 1);
            assert_eq!(before, Err(ErrorCode::UnsupportedVersion), "{timestamp}");
        }
        assert_eq!(Wanted::new(-7, 11), Err(ErrorCode::UnsupportedVersion));
        assert_eq!(Wanted::new(0, 1), Ok(Wanted::At(0)));
    }
}
