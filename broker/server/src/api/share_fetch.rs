//! Kafka API: ShareFetch. Gives records of shared partitions to one consumer each, and takes its acknowledgements of
//! earlier ones (KIP-932).

mod batches;
mod keys;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures::future::join_all;
use strandline_coordinator::share::{
    AcquireLimit, Acquired, AutoOffsetReset, LeaderSharePartition, Opened, ShareChanges,
    SharePartition,
};
use strandline_protocol::codec::Records;
use strandline_protocol::messages::fetch_response::PartitionData as ReadData;
use strandline_protocol::messages::share_fetch_response::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
};
use strandline_protocol::messages::{ShareFetchRequest, ShareFetchResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::read::{Limits, count_records};
use strandline_replica::{DelayedFetch, Partition};
use strandline_security::Operation;
use strandline_security::quota::CONSUMER_BYTE_RATE;
use strandline_settings::broker_settings::FETCH_MAX_BYTES;
use strandline_tenancy::Rate;
use tokio::time::Instant;

use self::batches::{batches, cut};
use self::keys::Decoder;
use super::fetch::entry::{Entry, start_round};
use super::fetch::session_partitions::Wanted;
use super::fetch::within_plan;
use super::leader_hints::{LeaderHints, LeaderNode};
use super::share_consumer::ShareConsumer;
use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, list_offsets};

/// The longest wait for records, whatever the client sets.
const WAIT_MAX: Duration = Duration::from_secs(3600);

/// `ShareAcquireMode` of a consumer that gets no more records than `MaxRecords`.
const RECORD_LIMIT: i8 = 1;

/// Bytes that are read for each record of `MaxRecords`, at most; larger records come one by one.
const BYTES_PER_RECORD: usize = 4096;

/// A fetch that delays its member's acknowledgement waits for this part of the time that the member has had its records.
const AWAITED_FRACTION: u32 = 4;

/// How often a fetch checks whether its group is still paused.
const PAUSE_POLL: Duration = Duration::from_millis(250);

/// Results by partition.
type Results = BTreeMap<TopicPartition, PartitionData>;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    mut request: ShareFetchRequest,
) -> ShareFetchResponse {
    let wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0)).min(WAIT_MAX);
    let deadline = Instant::now() + wait;
    let (group_id, member_id) = (request.group_id.take(), request.member_id.take());
    let consumer =
        ShareConsumer::new(broker, context, group_id, member_id, request.share_session_epoch);
    let opened = match &consumer {
        Ok(consumer) => check(&request).and_then(|()| open(broker, context, consumer, &request)),
        Err(error) => Err(*error),
    };
    let (consumer, opened) = match (consumer, opened) {
        (Ok(consumer), Ok(opened)) => (consumer, opened),
        (Err(error), _) | (_, Err(error)) => {
            // Clients try again at once.
            if error == ErrorCode::ShareSessionLimitReached {
                broker.stopping.run_until_cancelled(tokio::time::sleep_until(deadline)).await;
            }
            return ShareFetchResponse {
                error_code: error.code(),
                error_message: Some(error.message().into()),
                ..ShareFetchResponse::default()
            };
        }
    };
    let limited = broker.quotas.charge(CONSUMER_BYTE_RATE, context.quota_client());
    let bytes_max = limited.map(|charge| broker.quotas.response_bytes_max(charge));
    let bytes_max = within_plan(context, bytes_max);
    let mut changes = broker.shares.changes();
    let mut results = acknowledge((broker, context), &consumer, &mut changes, &mut request).await;
    let acknowledged: BTreeSet<_> = results.keys().copied().collect();
    if opened.is_final {
        consumer.release(broker, &opened.partitions);
    } else if !request.is_renew_ack && bytes_max != Some(0) {
        let max_bytes = request.max_bytes.min(broker.settings.get(&FETCH_MAX_BYTES));
        let max_bytes = usize::try_from(max_bytes).unwrap_or(0);
        let max_bytes = max_bytes.min(bytes_max.unwrap_or(usize::MAX));
        let (consumer, request) = (&consumer, &request);
        let fetch = Fetch { broker, context, consumer, request, max_bytes, deadline };
        fetch.run(opened.partitions, &mut changes, &mut results).await;
    }
    for (tp, error) in changes.store().await {
        let mut data = PartitionData::default();
        fail(&mut data, &tp, error);
        if acknowledged.contains(&tp) {
            data.acknowledge_error_code = data.error_code;
            data.acknowledge_error_message.clone_from(&data.error_message);
        }
        results.insert(tp, data);
    }
    let is_served = |tp: &_| results.get(tp).is_some_and(|it| !it.acquired_records.is_empty());
    broker.share_sessions.served((&consumer.group, &consumer.member_id), is_served);
    let bytes: usize = results.values().map(|result| result.records.len()).sum();
    broker.metrics.zones.share_consumers.inc_by(bytes as u64);
    if let Some(account) = context.rated_account() {
        account.pass(Rate::BytesOut, bytes).await;
    }
    let mut response = respond(broker, context, &consumer, results);
    if let Some(charge) = limited {
        let pause = broker.quotas.add(charge, bytes as f64).as_millis();
        response.throttle_time_ms = i32::try_from(pause).unwrap_or(i32::MAX);
    }
    response
}

/// A request that extends locks takes no records, because they would come late; one that opens a session has none to
/// acknowledge.
fn check(request: &ShareFetchRequest) -> Result<(), ErrorCode> {
    let amounts = [request.max_wait_ms, request.min_bytes, request.max_bytes, request.max_records];
    let wants_records = amounts.iter().any(|amount| *amount != 0);
    let mut partitions = request.topics.iter().flat_map(|topic| &topic.partitions);
    let is_first = request.share_session_epoch == 0;
    if (request.is_renew_ack && wants_records)
        || (is_first && partitions.any(|partition| !partition.acknowledgement_batches.is_empty()))
    {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(())
}

fn open(
    broker: &Broker,
    context: &RequestContext,
    consumer: &ShareConsumer,
    request: &ShareFetchRequest,
) -> Result<Opened, ErrorCode> {
    let key = |topic_id, partition| TopicPartition { topic_id, partition };
    let topics = request.topics.iter();
    let added = topics
        .flat_map(|topic| topic.partitions.iter().map(|p| key(topic.topic_id, p.partition_index)));
    if !consumer.has_session {
        return Ok(Opened { partitions: added.collect(), is_final: false });
    }
    let topics = request.forgotten_topics_data.iter();
    let forgotten =
        topics.flat_map(|topic| topic.partitions.iter().map(|p| key(topic.topic_id, *p)));
    let forgotten: Vec<_> = forgotten.collect();
    let (group, member_id) = (&consumer.group, &consumer.member_id);
    let epoch = request.share_session_epoch;
    let (sessions, connection) = (&broker.share_sessions, context.connection_id);
    sessions.fetch(connection, (group, member_id), epoch, added.collect(), &forgotten)
}

async fn acknowledge(
    at: (&Arc<Broker>, &RequestContext),
    consumer: &ShareConsumer,
    changes: &mut ShareChanges,
    request: &mut ShareFetchRequest,
) -> Results {
    let mut partitions = Vec::new();
    for topic in &mut request.topics {
        for partition in &mut topic.partitions {
            let batches = std::mem::take(&mut partition.acknowledgement_batches);
            if !batches.is_empty() {
                let (topic_id, partition) = (topic.topic_id, partition.partition_index);
                let batches = batches.into_iter();
                let batches = batches.map(|b| (b.first_offset, b.last_offset, b.acknowledge_types));
                partitions.push((TopicPartition { topic_id, partition }, batches.collect()));
            }
        }
    }
    let errors = consumer.acknowledge(at, changes, partitions, request.is_renew_ack).await;
    let result = |(tp, error): (TopicPartition, ErrorCode)| {
        let data = PartitionData {
            partition_index: tp.partition,
            acknowledge_error_code: error.code(),
            acknowledge_error_message: (!error.is_none()).then(|| error.message().into()),
            ..PartitionData::default()
        };
        (tp, data)
    };
    errors.into_iter().map(result).collect()
}

/// One wait for records.
struct Fetch<'a> {
    broker: &'a Arc<Broker>,
    context: &'a RequestContext,
    consumer: &'a ShareConsumer,
    request: &'a ShareFetchRequest,
    max_bytes: usize,
    deadline: Instant,
}

/// The result of checking the partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Read {
    Nothing,
    Paused,
    /// There were records, but other members have them by now, or they are not delivered.
    Taken,
    /// Records or errors.
    Records,
}

impl Fetch<'_> {
    /// Adds records or errors to `results`; waits until there is anything.
    async fn run(
        &self,
        partitions: Vec<TopicPartition>,
        changes: &mut ShareChanges,
        results: &mut Results,
    ) {
        let mut shares = Vec::with_capacity(partitions.len());
        let opened = join_all(partitions.iter().map(|tp| self.open(tp))).await;
        for (tp, opened) in partitions.into_iter().zip(opened) {
            match opened {
                Ok(shared) => shares.push((tp, shared)),
                Err(error) => fail(results.entry(tp).or_default(), &tp, error),
            }
        }
        // Errors and results of acknowledgements do not wait for records.
        let (is_done, mut deadline) = (!results.is_empty(), self.deadline);
        loop {
            // Registered before the check, so that no change in between is missed.
            let wait = Arc::new(DelayedFetch::default());
            let lock_ends =
                shares.iter().filter_map(|(_, shared)| shared.wake_on_change(&wait)).min();
            let is_last =
                is_done || Instant::now() >= deadline || self.broker.stopping.is_cancelled();
            let read = self.read(&shares, is_last, changes, results).await;
            if read == Read::Records || is_last {
                return;
            }
            if read == Read::Taken {
                // Records that were skipped are stored now, because the fetch may wait long.
                *changes = self.broker.shares.changes();
                // There may be more.
                tokio::task::yield_now().await;
                continue;
            }
            // A session has one request at a time, so a client that fetches ahead cannot acknowledge meanwhile.
            let awaited = |(_, shared): &(_, Arc<LeaderSharePartition>)| {
                shared.awaited_for(self.consumer.member)
            };
            if let Some(held) = shares.iter().filter_map(awaited).min() {
                deadline = deadline.min(Instant::now() + held / AWAITED_FRACTION);
            }
            let now = self.broker.clock.monotonic();
            let until = lock_ends.map(|at| Instant::now() + at.saturating_sub(now));
            let until = until.map_or(deadline, |until| until.min(deadline));
            let until = if read == Read::Paused {
                deadline.min(Instant::now() + PAUSE_POLL)
            } else {
                until
            };
            tokio::select! {
                () = wait.woken() => {}
                () = tokio::time::sleep_until(until) => {}
                () = self.broker.stopping.cancelled() => {}
            }
        }
    }

    async fn open(&self, tp: &TopicPartition) -> Result<Arc<LeaderSharePartition>, ErrorCode> {
        let named = TopicRef::Id(tp.topic_id);
        let find = || named.resolve(self.broker, self.context, Operation::Read);
        self.broker.check(self.context, find).await?;
        let partition = self.broker.leading(tp)?;
        let (shares, group) = (&self.broker.shares, &self.consumer.group);
        let limits = self.consumer.settings.limits;
        if let Some(shared) = shares.open(group, &partition, limits)? {
            return Ok(shared);
        }
        let start = self.first_offset(&partition).await?;
        shares.begin(group, &partition, start).await?;
        shares.open(group, &partition, limits)?.ok_or(ErrorCode::NotLeaderOrFollower)
    }

    async fn first_offset(&self, partition: &Arc<Partition>) -> Result<i64, ErrorCode> {
        let isolation = self.consumer.settings.isolation;
        // Nobody has seen the records that were written before the first fetch.
        let is_added =
            self.broker.shares.is_added(&self.consumer.group, &partition.topic_partition());
        let reset = if is_added { AutoOffsetReset::Earliest } else { self.consumer.settings.reset };
        if reset != AutoOffsetReset::Earliest && !partition.high_watermark_reached_epoch_start() {
            return Err(ErrorCode::OffsetNotAvailable);
        }
        match reset {
            AutoOffsetReset::Earliest => Ok(partition.log().log_start_offset()),
            AutoOffsetReset::Latest => Ok(partition.visible_end(isolation)),
            AutoOffsetReset::ByDuration(millis) => {
                let since = self.broker.clock.unix_millis().saturating_sub(millis).max(0);
                let (broker, context) = (self.broker, self.context);
                list_offsets::offset_since(broker, context, partition, since, isolation).await
            }
        }
    }

    /// Reads once from every partition, and locks the records. The last time, fewer bytes than `MinBytes` are enough.
    async fn read(
        &self,
        shares: &[(TopicPartition, Arc<LeaderSharePartition>)],
        is_last: bool,
        changes: &mut ShareChanges,
        results: &mut Results,
    ) -> Read {
        let limits = self.limits();
        let (mut read_from, mut entries) = (Vec::new(), Vec::new());
        let settings = self.consumer.current_settings(self.broker, self.context);
        if settings.is_paused {
            return Read::Paused;
        }
        for (tp, shared) in shares {
            let next = |machine: &mut SharePartition| {
                machine.set_limits(settings.limits);
                machine.note_reader(self.consumer.member);
                machine.fetch_offset(Some(self.consumer.member))
            };
            if let Some(offset) = self.broker.shares.look(shared, next) {
                read_from.push((*tp, shared, offset));
                entries.push(entry(*tp, shared, offset, self.partition_bytes(shared)));
            }
        }
        let round = start_round(self.broker, self.context, &entries, limits);
        if !is_last && !round.is_satisfied() {
            return Read::Nothing;
        }
        let (data, _memory) = round.complete(self.deadline).await;
        let mut left = i64::from(self.request.max_records);
        let mut outcome = Read::Nothing;
        for ((tp, shared, offset), data) in read_from.into_iter().zip(data) {
            match ErrorCode::from_code(data.error_code) {
                ErrorCode::None if data.records.as_ref().is_none_or(|r| r.is_empty()) => continue,
                // Deleted meanwhile: the next read begins at the log start.
                ErrorCode::OffsetOutOfRange => continue,
                ErrorCode::None if left <= 0 => continue,
                ErrorCode::None => {}
                error => {
                    fail(results.entry(tp).or_default(), &tp, error);
                    outcome = Read::Records;
                    continue;
                }
            }
            match self.acquire(changes, shared, (offset, data), left).await {
                Ok((acquired, _)) if acquired.is_empty() => {
                    if outcome == Read::Nothing {
                        outcome = Read::Taken;
                    }
                }
                Ok((acquired, records)) => {
                    left -= acquired.iter().map(Acquired::count).sum::<i64>();
                    let metrics = &shared.partition.topic().metrics;
                    metrics.sent(records.len() as u64, count_records(&records));
                    shared.partition.traffic.sent(records.len() as u64);
                    let result = results.entry(tp).or_default();
                    result.partition_index = tp.partition;
                    result.records = records;
                    result.acquired_records = acquired.into_iter().map(on_wire).collect();
                    outcome = Read::Records;
                }
                Err(error) => {
                    fail(results.entry(tp).or_default(), &tp, error);
                    outcome = Read::Records;
                }
            }
        }
        outcome
    }

    fn limits(&self) -> Limits {
        let records = usize::try_from(self.request.max_records).unwrap_or(0);
        let max_bytes = self.max_bytes.min(records.saturating_mul(BYTES_PER_RECORD));
        let min_bytes = usize::try_from(self.request.min_bytes).unwrap_or(0);
        Limits {
            isolation: self.consumer.settings.isolation,
            max_bytes,
            min_bytes: min_bytes.clamp(1, max_bytes.max(1)),
            keeps_empty_batches: false,
        }
    }

    /// Small records would otherwise be read and unpacked many times, before a fetch acquires them.
    /// An ordered group reads further, for the keys.
    fn partition_bytes(&self, shared: &LeaderSharePartition) -> i32 {
        let record_bytes = i32::try_from(shared.record_bytes.load(Relaxed)).unwrap_or(i32::MAX);
        if record_bytes == 0 || self.consumer.settings.limits.is_ordered {
            return self.request.max_bytes;
        }
        // Twice the expected size, because the first batch may begin before the offset.
        let expected = record_bytes.saturating_mul(self.request.max_records);
        self.request.max_bytes.min(expected.saturating_mul(2))
    }

    /// Locks up to `count` of the records that were read from `offset` on, and returns their batches.
    async fn acquire(
        &self,
        changes: &mut ShareChanges,
        shared: &Arc<LeaderSharePartition>,
        (offset, data): (i64, ReadData),
        count: i64,
    ) -> Result<(Vec<Acquired>, Records), ErrorCode> {
        let (records, aborted) = (data.records.unwrap_or_default(), data.aborted_transactions);
        let read = usize::try_from(count_records(&records)).unwrap_or(usize::MAX);
        shared.record_bytes.store(records.len().checked_div(read).unwrap_or(0), Relaxed);
        let batches = batches(offset, &records, &aborted.unwrap_or_default());
        let decoder = Decoder { broker: self.broker, context: self.context, records: &records };
        let batches = decoder.with_keys(batches, shared.wanted_keys()).await?;
        let is_exact = self.request.share_acquire_mode == RECORD_LIMIT;
        let amount = AcquireLimit { records: count, is_exact };
        let acquire = |machine: &mut SharePartition| {
            (machine.acquire(self.consumer.member, &batches, amount), machine.is_ordered())
        };
        let (acquired, is_ordered) = changes.apply(shared, acquire);
        let records = if is_ordered {
            decoder.only(&acquired, &batches).await
        } else {
            cut(&records, &acquired)
        };
        Ok((acquired, records))
    }
}

fn fail(result: &mut PartitionData, tp: &TopicPartition, error: ErrorCode) {
    result.partition_index = tp.partition;
    result.error_code = error.code();
    result.error_message = Some(error.message().into());
}

fn entry(tp: TopicPartition, shared: &LeaderSharePartition, offset: i64, max_bytes: i32) -> Entry {
    Entry {
        wanted: Wanted {
            topic: TopicRef::Id(tp.topic_id),
            partition: tp.partition,
            current_leader_epoch: -1,
            fetch_offset: offset,
            last_fetched_epoch: -1,
            max_bytes,
        },
        tp: Some(tp),
        partition: Ok(Arc::clone(&shared.partition)),
        nearby: None,
        has_zstd: false,
    }
}

fn on_wire(acquired: Acquired) -> AcquiredRecords {
    AcquiredRecords {
        first_offset: acquired.first_offset,
        last_offset: acquired.last_offset,
        delivery_count: acquired.deliveries,
    }
}

fn respond(
    broker: &Broker,
    context: &RequestContext,
    consumer: &ShareConsumer,
    results: Results,
) -> ShareFetchResponse {
    let mut leaders = LeaderHints::default();
    let mut responses: Vec<ShareFetchableTopicResponse> = Vec::new();
    let moved = ErrorCode::NotLeaderOrFollower.code();
    for (tp, mut data) in results {
        if data.error_code == moved || data.acknowledge_error_code == moved {
            let (leader_id, leader_epoch) =
                leaders.leader(broker, context, &tp).unwrap_or((-1, -1));
            data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        }
        match responses.last_mut() {
            Some(last) if last.topic_id == tp.topic_id => last.partitions.push(data),
            _ => responses.push(ShareFetchableTopicResponse {
                topic_id: tp.topic_id,
                partitions: vec![data],
            }),
        }
    }
    let endpoint = |node: LeaderNode| NodeEndpoint {
        node_id: node.node_id,
        host: node.address.host.into(),
        port: node.address.port.into(),
        rack: node.rack,
    };
    ShareFetchResponse {
        acquisition_lock_timeout_ms: consumer.lock_ms(),
        responses,
        node_endpoints: leaders.into_nodes(endpoint),
        ..ShareFetchResponse::default()
    }
}
