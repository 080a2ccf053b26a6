//! Kafka API: Fetch. Records from an offset on; waits for them if there are none.

pub(super) mod entry;
mod session;
pub(super) mod session_partitions;

use std::sync::Arc;
use std::time::Duration;

use strandline_client::HTTP_CLIENT_ID;
use strandline_protocol::codec::{Records, StrBytes, Uuid};
use strandline_protocol::messages::fetch_response::{
    FetchableTopicResponse, LeaderIdAndEpoch, NodeEndpoint, PartitionData,
};
use strandline_protocol::messages::{FetchRequest, FetchResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use tokio::time::Instant;

use self::entry::{Entry, start_round};
pub use self::session::FetchSessions;
use strandline_replica::read::{Limits, count_records, has_only_gaps, packed_as_zstd};
use strandline_replica::{DelayedFetch, Isolation, Partition};
use strandline_resources::{Reservation, TimeSlice};
use strandline_security::{Operation, Resource};
use strandline_settings::CompressionType;
use strandline_settings::broker_settings::REPLICA_SELECTOR_CLASS;
use strandline_tenancy::Rate;

use self::session::Kind;
use self::session_partitions::Wanted;
use super::leader_hints::{LeaderHints, LeaderNode};
use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

/// Version from which a response may have zstd batches (KIP-110).
const ZSTD_FROM: i16 = 10;

/// Version from which clients read from followers (KIP-392).
const FOLLOWER_FETCH_FROM: i16 = 11;

/// Version from which errors name the current leader and its address (KIP-951).
const CURRENT_LEADER_FROM: i16 = 16;

/// The longest wait of a fetch, whatever the client sets.
const WAIT_MAX: Duration = Duration::from_secs(3600);

/// A response with only gaps is sent this long after the client's wait has ended. kafka-go returns to
/// offset 1 if it gets one earlier, and it rounds the wait in its request down.
const GAP_DELAY: Duration = Duration::from_millis(10);

/// A response, and the memory that its records take until it is written.
#[derive(Debug)]
pub struct Fetched {
    pub response: FetchResponse,
    pub memory: Option<Reservation>,
    /// The size of its batches as they were produced, which is what quotas count.
    pub original_bytes: usize,
}

impl Fetched {
    fn failed(error: ErrorCode) -> Self {
        Self {
            response: FetchResponse { error_code: error.code(), ..FetchResponse::default() },
            memory: None,
            original_bytes: 0,
        }
    }

    /// An empty response, which clients take as valid only with a pause (KIP-219).
    fn throttled(kind: Kind) -> Self {
        let session_id = kind.session_id();
        let response =
            FetchResponse { session_id, throttle_time_ms: 1, ..FetchResponse::default() };
        Self { response, memory: None, original_bytes: 0 }
    }
}

/// Answers a request with at most `bytes_max` bytes, if the client has a quota, but with a whole batch unless that is 0.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: FetchRequest,
    bytes_max: Option<usize>,
) -> Fetched {
    let now = broker.clock.monotonic();
    let begun = broker.fetch_sessions.begin(&context.tenant, &request, context.api_version, now);
    let (kind, wanted) = match begun {
        Ok(begun) => begun,
        Err(error) => return Fetched::failed(error),
    };
    let bytes_max = within_plan(context, bytes_max);
    if bytes_max == Some(0) {
        return Fetched::throttled(kind);
    }
    let entries = resolve(broker, context, &request, wanted).await;
    let mut fetch = Fetch { broker, context, request: &request, kind, entries };
    let max_wait = Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0));
    let deadline = Instant::now() + max_wait.min(WAIT_MAX);
    let limits = limits(broker, context, &request, bytes_max);
    let waits_at_gaps = !max_wait.is_zero() && limits.min_bytes > 0 && !limits.keeps_empty_batches;
    let (data, memory) = fetch.read(limits, deadline, waits_at_gaps).await;
    let records = data.iter().filter_map(|data| data.records.as_ref());
    let original_bytes = records.map(Records::original_len).sum();
    if let Some(account) = context.rated_account() {
        account.pass(Rate::BytesOut, original_bytes).await;
    }
    let is_nearby = is_nearby(broker, &request.rack_id);
    let mut response = respond(broker, context, fetch.kind, fetch.entries, data, is_nearby).await;
    if is_replica(&request) {
        // Brokers know each other.
        response.node_endpoints.clear();
    }
    count_zones(broker, &request.rack_id, &response);
    Fetched { response, memory, original_bytes }
}

fn count_zones(broker: &Broker, rack: &str, response: &FetchResponse) {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    let bytes = partitions.flat_map(|data| &data.records).map(|it| it.len() as u64).sum();
    if rack.is_empty() {
        broker.metrics.zones.unknown_consumers.inc_by(bytes);
    } else if broker.metadata.topology().rack(broker.node_id).is_some_and(|own| own != rack) {
        broker.metrics.zones.consumers.inc_by(bytes);
    }
}

/// The lower one of `bytes_max` and what the rate of the client's tenant allows for one response.
pub(super) fn within_plan(context: &RequestContext, bytes_max: Option<usize>) -> Option<usize> {
    let of_tenant = context.rated_account().and_then(|account| account.fetch_bytes_max());
    bytes_max.into_iter().chain(of_tenant).min()
}

fn is_replica(request: &FetchRequest) -> bool {
    request.replica_id >= 0 || request.replica_state.replica_id >= 0
}

fn limits(
    broker: &Broker,
    context: &RequestContext,
    request: &FetchRequest,
    bytes_max: Option<usize>,
) -> Limits {
    let cap = broker.fetch_max_bytes.min(request.max_bytes);
    let max_bytes = usize::try_from(cap).unwrap_or(0).min(bytes_max.unwrap_or(usize::MAX));
    let min_bytes = usize::try_from(request.min_bytes).unwrap_or(0);
    Limits {
        isolation: Isolation::from_code(request.isolation_level),
        max_bytes,
        min_bytes: min_bytes.min(max_bytes),
        keeps_empty_batches: context.is_broker,
    }
}

/// A request while it waits for records.
struct Fetch<'a> {
    broker: &'a Arc<Broker>,
    context: &'a RequestContext,
    request: &'a FetchRequest,
    kind: Kind,
    /// All partitions of the request, or those of its session that are due.
    entries: Vec<Entry>,
}

impl Fetch<'_> {
    /// Reads once the partitions have enough bytes, one of them has an error, or the deadline is reached.
    /// With `waits_at_gaps`, the empty batches of gaps are not enough.
    async fn read(
        &mut self,
        limits: Limits,
        deadline: Instant,
        waits_at_gaps: bool,
    ) -> (Vec<PartitionData>, Option<Reservation>) {
        let Self { broker, context, .. } = *self;
        let (mut waiting, mut until) = (None, deadline);
        let mut has_partitions = !self.entries.is_empty();
        if let Kind::Incremental(session) = &self.kind {
            has_partitions = session.with_partitions(|all| all.len() > 0).unwrap_or(false);
            waiting = Some(self.watch().await);
        }
        loop {
            broker.metrics.fetch_partitions.inc_by(self.entries.len() as u64);
            {
                let round = start_round(broker, context, &self.entries, limits);
                let over = !has_partitions || Instant::now() >= until;
                if over || round.is_satisfied() || broker.stopping.is_cancelled() {
                    let (mut data, memory) = round.complete(deadline).await;
                    until = deadline + GAP_DELAY;
                    if !waits_at_gaps || !has_only_gaps(&data) || Instant::now() >= until {
                        return (data, memory);
                    }
                    if broker.stopping.is_cancelled() {
                        data.iter_mut().for_each(|data| data.records = Some(Records::default()));
                        return (data, None);
                    }
                }
            }
            // The first time, it checks again after registering, so that no change in between is missed.
            if let Some(wait) = &waiting {
                tokio::select! {
                    () = wait.woken() => {}
                    () = tokio::time::sleep_until(until) => continue,
                    () = broker.stopping.cancelled() => continue,
                }
            }
            waiting = Some(self.watch().await);
        }
    }

    /// Returns what the next change of a partition wakes. With a session, it also updates the entries.
    async fn watch(&mut self) -> Arc<DelayedFetch> {
        // A new one: partitions that did not fire still hold the old one.
        let (broker, wait) = (self.broker, Arc::new(DelayedFetch::default()));
        let Kind::Incremental(session) = &self.kind else {
            let partitions = self.entries.iter().filter_map(|entry| entry.partition.as_ref().ok());
            partitions.for_each(|partition| partition.wake_on_change(&wait));
            return wait;
        };
        let (now, index) = (broker.clock.monotonic(), broker.metadata.topology().index);
        let due = session.with_partitions(|partitions| partitions.due(&wait, now, index));
        let (wanted, watchers) = due.unwrap_or_default();
        self.entries = resolve(broker, self.context, self.request, wanted).await;
        for (entry, watcher) in self.entries.iter().zip(&watchers) {
            entry.partition.iter().for_each(|partition| partition.wake_on_change(watcher));
        }
        wait
    }
}

/// Finds the partitions and checks that the client may read them.
async fn resolve(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: &FetchRequest,
    wanted: Vec<Wanted>,
) -> Vec<Entry> {
    let replica = is_replica(request);
    let cluster = Resource::CLUSTER;
    let may_replicate = || match replica {
        true => authorization::require(broker, context, Operation::ClusterAction, cluster),
        false => Ok(()),
    };
    let refused = broker.check(context, may_replicate).await.err();
    let mut last: Option<(TopicRef, Result<Uuid, ErrorCode>)> = None;
    let mut entries = Vec::with_capacity(wanted.len());
    let mut slice = TimeSlice::begin();
    for wanted in wanted {
        let known = last.as_ref().filter(|(topic, _)| *topic == wanted.topic);
        let topic_id = match known {
            Some((_, resolved)) => *resolved,
            None => {
                let find = || {
                    refused.map_or(Ok(()), Err)?;
                    wanted.topic.resolve(broker, context, Operation::Read).map(|topic| topic.id)
                };
                let resolved = broker.check(context, find).await;
                last = Some((wanted.topic.clone(), resolved));
                resolved
            }
        };
        let tp = topic_id.map(|topic_id| TopicPartition { topic_id, partition: wanted.partition });
        let partition = tp.and_then(|tp| match context.api_version {
            // No broker replicates with Fetch.
            _ if replica => broker.leading(&tp).and(Err(ErrorCode::NotLeaderOrFollower)),
            FOLLOWER_FETCH_FROM.. => broker.replicating(&tp),
            _ => broker.leading(&tp),
        });
        let nearby = match &partition {
            Ok(partition) if !request.rack_id.is_empty() => {
                nearby(broker, partition, &request.rack_id, wanted.fetch_offset)
            }
            _ => None,
        };
        let has_zstd = partition.as_ref().is_ok_and(|it| has_zstd(context, request, it));
        entries.push(Entry { wanted, tp: tp.ok(), partition, nearby, has_zstd });
        slice.step().await;
    }
    entries
}

/// A version of the request does not prove that the client was built with that codec. But the
/// consumers of a topic that stores zstd batches need it anyway.
fn has_zstd(context: &RequestContext, request: &FetchRequest, partition: &Partition) -> bool {
    request.accepts_zstd
        || (context.api_version >= ZSTD_FROM
            && partition.topic().config().compression_type == CompressionType::Zstd)
}

/// An in-sync replica in the rack of the client that has the offset. `None` if the leader is there itself, or this broker
/// is no leader.
fn nearby(broker: &Broker, partition: &Partition, rack: &str, offset: i64) -> Option<i32> {
    broker.settings.get(&REPLICA_SELECTOR_CLASS)?;
    let tp = partition.topic_partition();
    let topology = broker.metadata.topology();
    let is_there = |id: i32| {
        let registered = topology.live_broker(id);
        registered.and_then(|broker| broker.rack.as_deref()) == Some(rack)
    };
    if partition.leader_epoch().is_none() || is_there(broker.node_id) {
        return None;
    }
    let mut isr = topology.partition(&tp.topic_id, tp.partition)?.isr.iter().copied();
    isr.find(|id| is_there(*id) && partition.in_sync_follower_has(*id, offset))
}

/// Whether a client in `rack` reads from this broker whichever replica leads.
fn is_nearby(broker: &Broker, rack: &str) -> bool {
    !rack.is_empty()
        && broker.settings.get(&REPLICA_SELECTOR_CLASS).is_some()
        && broker.metadata.topology().rack(broker.node_id) == Some(rack)
}

async fn respond(
    broker: &Arc<Broker>,
    context: &RequestContext,
    kind: Kind,
    entries: Vec<Entry>,
    data: Vec<PartitionData>,
    is_nearby: bool,
) -> FetchResponse {
    let version = context.api_version;
    let is_for_http = context.client_id.as_deref() == Some(HTTP_CLIENT_ID);
    let mut leaders = LeaderHints::default();
    let mut results = Vec::with_capacity(entries.len());
    let mut slice = TimeSlice::begin();
    for (entry, mut data) in entries.into_iter().zip(data) {
        count(broker, entry.partition.as_ref().ok(), &data, is_nearby);
        if let Some(tp) = entry.tp.filter(|_| entry.has_zstd)
            && let Some(records) = &mut data.records
        {
            match packed_as_zstd(tp, std::mem::take(records)) {
                Ok(converted) => *records = converted,
                Err(error) => data.error_code = error.code(),
            }
        }
        if is_for_http && let Ok(partition) = &entry.partition {
            raise_end_to_epoch_start(partition, &mut data);
        }
        if version >= CURRENT_LEADER_FROM
            && is_about_leaders(data.error_code)
            && let Some(tp) = &entry.tp
            && let Some((leader_id, leader_epoch)) = leaders.leader(broker, context, tp)
        {
            data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        }
        if version <= 5 && data.error_code == ErrorCode::KafkaStorageError.code() {
            data.error_code = ErrorCode::NotLeaderOrFollower.code();
        }
        results.push((entry.wanted, data));
        slice.step().await;
    }
    let now = broker.clock.monotonic();
    let session_id =
        broker.fetch_sessions.finish(&context.tenant, kind, version >= 13, &mut results, now);
    let endpoint = |node: LeaderNode| NodeEndpoint {
        node_id: node.node_id,
        host: node.address.host.into(),
        port: node.address.port.into(),
        rack: node.rack,
    };
    let node_endpoints =
        if version >= CURRENT_LEADER_FROM { leaders.into_nodes(endpoint) } else { Vec::new() };
    FetchResponse {
        session_id,
        responses: grouped(results),
        node_endpoints,
        ..FetchResponse::default()
    }
}

/// An HTTP client is told when it has read everything. A new leader's high watermark may still be below
/// acknowledged records (KIP-207), so the end that it reports is at least where its epoch began.
fn raise_end_to_epoch_start(partition: &Partition, data: &mut PartitionData) {
    let start = partition.epoch_start_offset().unwrap_or(0);
    if (0..start).contains(&data.high_watermark) {
        (data.high_watermark, data.last_stable_offset) = (start, start);
    }
}

fn count(
    broker: &Broker,
    partition: Option<&Arc<Partition>>,
    data: &PartitionData,
    is_nearby: bool,
) {
    if let (Some(partition), Some(records)) = (partition, &data.records)
        && !records.is_empty()
    {
        let bytes = records.original_len() as u64;
        partition.topic().metrics.sent(bytes, count_records(records));
        if partition.leader_epoch().is_none() {
            broker.metrics.follower_out_bytes.inc_by(bytes);
        } else if !is_nearby {
            partition.traffic.sent(bytes);
        }
    }
}

fn is_about_leaders(code: i16) -> bool {
    code == ErrorCode::NotLeaderOrFollower.code() || code == ErrorCode::FencedLeaderEpoch.code()
}

/// Groups adjacent partitions by topic.
fn grouped(results: Vec<(Wanted, PartitionData)>) -> Vec<FetchableTopicResponse> {
    let mut topics: Vec<FetchableTopicResponse> = Vec::new();
    for (wanted, data) in results {
        let (name, id) = match wanted.topic {
            TopicRef::Name(name) => (name, Uuid::ZERO),
            TopicRef::Id(id) => (StrBytes::default(), id),
        };
        match topics.last_mut() {
            Some(last) if last.topic == name && last.topic_id == id => last.partitions.push(data),
            _ => topics.push(FetchableTopicResponse {
                topic: name,
                topic_id: id,
                partitions: vec![data],
            }),
        }
    }
    topics
}
