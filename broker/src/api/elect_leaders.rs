//! ElectLeaders (key 43). A preferred replica takes over when the current leader has handed over, so that clients notice
//! no error. An unclean election gives a partition without a leader any live replica.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::stream::{self, StreamExt as _};
use strandline_metadata::records::ElectLeader;
use strandline_metadata::{NO_BROKER, Topology};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::elect_leaders_request::{ElectLeadersRequest, TopicPartitions};
use strandline_protocol::messages::elect_leaders_response::{
    ElectLeadersResponse, PartitionResult, ReplicaElectionResult,
};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Namespace, Operation, Resource, Tenant};

use super::api_error::{ApiError, proposed, timeout};
use super::{Broker, RequestContext, authorization};

/// Election types.
const PREFERRED: i8 = 0;
const UNCLEAN: i8 = 1;

/// They share entries of the metadata log.
const CONCURRENT_ELECTIONS: usize = 256;

/// A partition by topic name and number.
type Name = (StrBytes, i32);

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ElectLeadersRequest,
) -> ElectLeadersResponse {
    let ElectLeadersRequest { election_type, topic_partitions, timeout_ms } = request;
    let is_for_all = topic_partitions.is_none();
    let allowed = authorization::require(broker, context, Operation::Alter, Resource::CLUSTER);
    let whole = match (allowed, election_type) {
        (Err(code), _) => Err(ApiError::plain(code)),
        (Ok(()), PREFERRED | UNCLEAN) => Ok(()),
        (Ok(()), _) if topic_partitions.as_ref().is_some_and(Vec::is_empty) => Ok(()),
        (Ok(()), other) => {
            let text = format!("Unknown election type {other}");
            Err(ApiError::new(ErrorCode::InvalidRequest, text))
        }
    };
    if let Err(refused) = whole {
        let results = names(topic_partitions.unwrap_or_default()).into_iter();
        let results = results.map(|name| (name, Err(refused.clone()))).collect();
        // Version 0 has errors of partitions only.
        let code = if context.api_version == 0 { ErrorCode::None } else { refused.code };
        return response(code, results);
    }
    let topology = broker.metadata.topology();
    let names = match topic_partitions {
        Some(topics) => names(topics),
        None => every_partition(&topology, &context.tenant),
    };
    let unclean = election_type == UNCLEAN;
    let deadline = tokio::time::Instant::now() + timeout(timeout_ms);
    let elections = names.into_iter().map(|name| async move {
        let elected = elect(broker, &context.tenant, &name, unclean);
        let elected = tokio::time::timeout_at(deadline, elected).await;
        (name, elected.unwrap_or_else(|_| Err(ApiError::plain(ErrorCode::RequestTimedOut))))
    });
    let asked: Vec<_> = stream::iter(elections).buffered(CONCURRENT_ELECTIONS).collect().await;
    for ((topic, partition), _) in asked.iter().filter(|(_, elected)| elected.is_ok()) {
        let kind = if unclean { "any" } else { "the preferred" };
        let detail = format!("partition {partition} to {kind} replica");
        authorization::changed(broker, context, Resource::topic(topic), &detail);
    }
    let mut results = wait_for_leaders(broker, asked, unclean, deadline).await;
    if is_for_all {
        // As in Kafka: partitions with the wanted leader are left out.
        results.retain(|(_, elected)| !is_needless(elected));
    }
    response(ErrorCode::None, results)
}

fn names(topics: Vec<TopicPartitions>) -> Vec<Name> {
    let partitions = |topic: TopicPartitions| {
        topic.partitions.into_iter().map(move |partition| (topic.topic.clone(), partition))
    };
    topics.into_iter().flat_map(partitions).collect()
}

fn is_needless(elected: &Result<(), ApiError>) -> bool {
    elected.as_ref().is_err_and(|refused| refused.code == ErrorCode::ElectionNotNeeded)
}

fn every_partition(topology: &Topology, tenant: &Tenant) -> Vec<Name> {
    let mut names = Vec::new();
    for (name, topic) in Namespace.administered_topics(topology, tenant) {
        names.extend((0..).zip(&topic.partitions).map(|(number, _)| (name.clone(), number)));
    }
    names
}

/// Asks for an election. Returns the partition, whose leader may have to hand over first.
async fn elect(
    broker: &Broker,
    tenant: &Tenant,
    (name, partition): &Name,
    unclean: bool,
) -> Result<TopicPartition, ApiError> {
    let unknown = |text: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, text);
    let topology = broker.metadata.topology();
    let topic = Namespace.administered_topic(&topology, tenant, name);
    let topic = topic.ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    if topic.partition(*partition).is_none() {
        return Err(unknown(format!("No such partition as {name}-{partition}")));
    }
    let (topic_id, partition) = (topic.id, *partition);
    proposed(broker.metadata.propose(ElectLeader { topic_id, partition, unclean }).await)?;
    Ok(TopicPartition { topic_id, partition })
}

/// Waits until no leader has to hand over any more.
async fn wait_for_leaders(
    broker: &Broker,
    asked: Vec<(Name, Result<TopicPartition, ApiError>)>,
    unclean: bool,
    deadline: tokio::time::Instant,
) -> Vec<(Name, Result<(), ApiError>)> {
    let mut results = Vec::with_capacity(asked.len());
    let (mut waiting, mut changes) = (Vec::new(), broker.metadata.watch());
    for (name, elected) in asked {
        match elected {
            Ok(tp) => waiting.push((name, tp)),
            Err(refused) => results.push((name, Err(refused))),
        }
    }
    loop {
        let topology = broker.metadata.topology();
        waiting.retain(|(name, tp)| {
            let outcome = outcome(&topology, tp, unclean);
            let is_over = outcome.is_some();
            results.extend(outcome.map(|outcome| (name.clone(), outcome.map_err(ApiError::plain))));
            !is_over
        });
        let changed = tokio::time::timeout_at(deadline, changes.changed());
        if waiting.is_empty() || !matches!(changed.await, Ok(Ok(()))) {
            break;
        }
    }
    let late = ApiError::plain(ErrorCode::RequestTimedOut);
    results.extend(waiting.into_iter().map(|(name, _)| (name, Err(late.clone()))));
    results
}

/// What became of an election, `None` while the leader still has to hand over.
fn outcome(
    topology: &Topology,
    tp: &TopicPartition,
    unclean: bool,
) -> Option<Result<(), ErrorCode>> {
    let Some(partition) = topology.partition(&tp.topic_id, tp.partition) else {
        return Some(Err(ErrorCode::UnknownTopicOrPartition));
    };
    if partition.successor != NO_BROKER {
        return None;
    }
    if unclean || partition.leader == partition.replicas[0] {
        return Some(Ok(()));
    }
    Some(Err(ErrorCode::PreferredLeaderNotAvailable))
}

fn response(code: ErrorCode, results: Vec<(Name, Result<(), ApiError>)>) -> ElectLeadersResponse {
    let mut topics: BTreeMap<StrBytes, Vec<PartitionResult>> = BTreeMap::new();
    for ((topic, partition_id), elected) in results {
        let refused = elected.err();
        topics.entry(topic).or_default().push(PartitionResult {
            partition_id,
            error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
            error_message: refused.map(|refused| refused.message),
        });
    }
    let topic = |(topic, mut partition_result): (StrBytes, Vec<PartitionResult>)| {
        partition_result.sort_unstable_by_key(|result| result.partition_id);
        ReplicaElectionResult { topic, partition_result }
    };
    ElectLeadersResponse {
        error_code: code.code(),
        replica_election_results: topics.into_iter().map(topic).collect(),
        ..Default::default()
    }
}
