//! ElectLeaders (key 43). A preferred replica takes over when the current leader has handed over, so that clients notice
//! no error. An unclean election recovers a partition without a leader from its best copies, and
//! reports in the error message what it has done.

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

/// The outcome of an election, with the report of a recovery.
type Elected = Result<Option<StrBytes>, ApiError>;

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
    let deadline = tokio::time::Instant::now() + timeout(timeout_ms);
    let mut results = match election_type == UNCLEAN {
        true => recover(broker, context, names, deadline).await,
        false => elect_all(broker, context, names, deadline).await,
    };
    if is_for_all {
        // As in Kafka: partitions with the wanted leader are left out.
        results.retain(|(_, elected)| !is_needless(elected));
    }
    response(ErrorCode::None, results)
}

async fn elect_all(
    broker: &Broker,
    context: &RequestContext,
    names: Vec<Name>,
    deadline: tokio::time::Instant,
) -> Vec<(Name, Elected)> {
    let elections = names.into_iter().map(|name| async move {
        let elected = elect(broker, &context.tenant, &name);
        let elected = tokio::time::timeout_at(deadline, elected).await;
        (name, elected.unwrap_or_else(|_| Err(ApiError::plain(ErrorCode::RequestTimedOut))))
    });
    let asked: Vec<_> = stream::iter(elections).buffered(CONCURRENT_ELECTIONS).collect().await;
    for (name, _) in asked.iter().filter(|(_, elected)| elected.is_ok()) {
        audit(broker, context, name, false);
    }
    wait_for_leaders(broker, asked, deadline).await
}

async fn recover(
    broker: &Broker,
    context: &RequestContext,
    names: Vec<Name>,
    deadline: tokio::time::Instant,
) -> Vec<(Name, Elected)> {
    let topology = broker.metadata.topology();
    let (mut results, mut leaderless) = (Vec::new(), BTreeMap::new());
    for name in names {
        match find(&topology, &context.tenant, &name) {
            Ok((tp, NO_BROKER)) => {
                audit(broker, context, &name, true);
                leaderless.insert(tp, name);
            }
            Ok(_) => results.push((name, Err(ApiError::plain(ErrorCode::ElectionNotNeeded)))),
            Err(unknown) => results.push((name, Err(unknown))),
        }
    }
    let partitions: Vec<TopicPartition> = leaderless.keys().copied().collect();
    let recovered = tokio::time::timeout_at(deadline, broker.recovery.recover(&partitions)).await;
    // The new leaders may have proposed their elections through another broker. The outcomes
    // are certain without that, and their reports of lost records must not be dropped.
    broker.metadata.try_catch_up().await;
    let unavailable = |reason| ApiError::new(ErrorCode::EligibleLeadersNotAvailable, reason);
    let outcomes = recovered.unwrap_or_default().into_iter();
    let outcomes = outcomes.map(|outcome| outcome.map(|it| Some(it.into())).map_err(unavailable));
    let late = std::iter::repeat(Err(ApiError::plain(ErrorCode::RequestTimedOut)));
    results.extend(leaderless.into_values().zip(outcomes.chain(late)));
    results
}

fn audit(broker: &Broker, context: &RequestContext, (topic, partition): &Name, unclean: bool) {
    let kind = if unclean { "any" } else { "the preferred" };
    let detail = format!("partition {partition} to {kind} replica");
    authorization::changed(broker, context, Resource::topic(topic), &detail);
}

fn names(topics: Vec<TopicPartitions>) -> Vec<Name> {
    let partitions = |topic: TopicPartitions| {
        topic.partitions.into_iter().map(move |partition| (topic.topic.clone(), partition))
    };
    topics.into_iter().flat_map(partitions).collect()
}

fn is_needless(elected: &Elected) -> bool {
    elected.as_ref().is_err_and(|refused| refused.code == ErrorCode::ElectionNotNeeded)
}

fn every_partition(topology: &Topology, tenant: &Tenant) -> Vec<Name> {
    let mut names = Vec::new();
    for (name, topic) in Namespace.administered_topics(topology, tenant) {
        names.extend((0..).zip(&topic.partitions).map(|(number, _)| (name.clone(), number)));
    }
    names
}

/// Asks for the preferred leader. Returns the partition, whose leader may have to hand over first.
async fn elect(broker: &Broker, tenant: &Tenant, name: &Name) -> Result<TopicPartition, ApiError> {
    let (tp @ TopicPartition { topic_id, partition }, _) =
        find(&broker.metadata.topology(), tenant, name)?;
    proposed(broker.metadata.propose(ElectLeader { topic_id, partition, unclean: false }).await)?;
    Ok(tp)
}

/// A partition and its leader.
fn find(
    topology: &Topology,
    tenant: &Tenant,
    (name, partition): &Name,
) -> Result<(TopicPartition, i32), ApiError> {
    let unknown = |text: String| ApiError::new(ErrorCode::UnknownTopicOrPartition, text);
    let topic = Namespace.administered_topic(topology, tenant, name);
    let topic = topic.ok_or_else(|| unknown(format!("No such topic as {name}")))?;
    let found = topic.partition(*partition);
    let found = found.ok_or_else(|| unknown(format!("No such partition as {name}-{partition}")))?;
    Ok((TopicPartition { topic_id: topic.id, partition: *partition }, found.leader))
}

/// Waits until no leader has to hand over any more.
async fn wait_for_leaders(
    broker: &Broker,
    asked: Vec<(Name, Result<TopicPartition, ApiError>)>,
    deadline: tokio::time::Instant,
) -> Vec<(Name, Elected)> {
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
            let outcome = outcome(&topology, tp);
            let is_over = outcome.is_some();
            let elected = outcome.map(|outcome| outcome.map(|()| None).map_err(ApiError::plain));
            results.extend(elected.map(|elected| (name.clone(), elected)));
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
fn outcome(topology: &Topology, tp: &TopicPartition) -> Option<Result<(), ErrorCode>> {
    let Some(partition) = topology.partition(&tp.topic_id, tp.partition) else {
        return Some(Err(ErrorCode::UnknownTopicOrPartition));
    };
    if partition.successor != NO_BROKER {
        return None;
    }
    if partition.leader == partition.replicas[0] {
        return Some(Ok(()));
    }
    Some(Err(ErrorCode::PreferredLeaderNotAvailable))
}

fn response(code: ErrorCode, results: Vec<(Name, Elected)>) -> ElectLeadersResponse {
    let mut topics: BTreeMap<StrBytes, Vec<PartitionResult>> = BTreeMap::new();
    for ((topic, partition_id), elected) in results {
        let (error_code, error_message) = match elected {
            Ok(report) => (0, report),
            Err(refused) => (refused.code.code(), Some(refused.message)),
        };
        let result = PartitionResult { partition_id, error_code, error_message };
        topics.entry(topic).or_default().push(result);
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
