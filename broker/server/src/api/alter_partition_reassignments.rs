//! AlterPartitionReassignments (key 45). Starts to move partitions to other replicas, or cancels that. A moved partition
//! keeps its old replicas until the new ones are in sync, which ListPartitionReassignments shows.

use std::sync::Arc;

use super::manual_moves::ManualMoves;
use futures::stream::{self, StreamExt as _};
use strandline_metadata::records::ReassignPartition;
use strandline_metadata::{ProposeError, Refusal, Topology};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::alter_partition_reassignments_request::{
    AlterPartitionReassignmentsRequest, ReassignablePartition, ReassignableTopic,
};
use strandline_protocol::messages::alter_partition_reassignments_response::{
    AlterPartitionReassignmentsResponse, ReassignablePartitionResponse, ReassignableTopicResponse,
};
use strandline_security::{Namespace, Operation, Resource, Tenant};

use super::api_error::{ApiError, proposed, with_timeout};
use super::create_topics::check_assignment;
use super::{Broker, RequestContext, authorization};

/// They share entries of the metadata log.
const CONCURRENT_CHANGES: usize = 256;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: AlterPartitionReassignmentsRequest,
) -> AlterPartitionReassignmentsResponse {
    let allowed = authorization::require(broker, context, Operation::Alter, Resource::CLUSTER);
    let allowed = allowed.map_err(ApiError::plain);
    let (timeout, may_resize) = (request.timeout_ms, request.allow_replication_factor_change);
    let mut responses = Vec::with_capacity(request.topics.len());
    for ReassignableTopic { name, partitions } in request.topics {
        let (allowed, topic) = (&allowed, &name);
        let jobs = partitions.into_iter().map(|asked| async move {
            let changed = match allowed {
                Ok(()) => {
                    let changing = change(broker, &context.tenant, topic, &asked, may_resize);
                    let changed = with_timeout(timeout, changing).await;
                    changed.inspect(|()| {
                        authorization::changed(
                            broker,
                            context,
                            Resource::topic(topic),
                            &detail(&asked),
                        );
                    })
                }
                Err(refused) => Err(refused.clone()),
            };
            let refused = changed.err();
            ReassignablePartitionResponse {
                partition_index: asked.partition_index,
                error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
                error_message: refused.map(|refused| refused.message),
            }
        });
        let partitions = stream::iter(jobs).buffered(CONCURRENT_CHANGES).collect().await;
        responses.push(ReassignableTopicResponse { name, partitions });
    }
    if responses.iter().flat_map(|topic| &topic.partitions).any(|it| it.error_code == 0) {
        ManualMoves::check(broker).await;
    }
    let refused = allowed.err();
    AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: may_resize,
        error_code: refused.as_ref().map_or(0, |refused| refused.code.code()),
        error_message: refused.map(|refused| refused.message),
        responses,
        ..Default::default()
    }
}

/// A change for the audit log, such as `partition 0 to brokers 1, 2`.
fn detail(asked: &ReassignablePartition) -> String {
    let partition = asked.partition_index;
    match &asked.replicas {
        Some(replicas) => {
            let replicas: Vec<_> = replicas.iter().map(ToString::to_string).collect();
            format!("partition {partition} to brokers {}", replicas.join(", "))
        }
        None => format!("partition {partition} stays"),
    }
}

/// Changes one partition, again if it has changed in the meantime.
async fn change(
    broker: &Broker,
    tenant: &Tenant,
    topic: &StrBytes,
    asked: &ReassignablePartition,
    may_resize: bool,
) -> Result<(), ApiError> {
    loop {
        let command = plan(&broker.metadata.topology(), tenant, topic, asked, may_resize)?;
        match broker.metadata.propose(command).await {
            Err(ProposeError::Refused(Refusal::PartitionConflict)) => {}
            outcome => return proposed(outcome).map(drop),
        }
    }
}

fn plan(
    topology: &Topology,
    tenant: &Tenant,
    topic: &StrBytes,
    asked: &ReassignablePartition,
    may_resize: bool,
) -> Result<ReassignPartition, ApiError> {
    let topic = Namespace.administered_topic(topology, tenant, topic);
    let partition = topic.and_then(|topic| topic.partition(asked.partition_index));
    let (Some(topic), Some(partition)) = (topic, partition) else {
        return Err(ApiError::plain(ErrorCode::UnknownTopicOrPartition));
    };
    let change = partition.reassignment.as_deref();
    if asked.replicas.is_none() && change.is_none() {
        return Err(ApiError::plain(ErrorCode::NoReassignmentInProgress));
    }
    if let Some(replicas) = &asked.replicas {
        check_assignment(topology, std::iter::once(&replicas[..]), None)?;
        let current = change.map_or(partition.replicas.len(), |change| change.target.len());
        if !may_resize && replicas.len() != current {
            let text =
                format!("The replication factor is changed from {current} to {}", replicas.len());
            return Err(ApiError::new(ErrorCode::InvalidReplicationFactor, text));
        }
    }
    Ok(ReassignPartition {
        topic_id: topic.id,
        partition: asked.partition_index,
        partition_epoch: partition.partition_epoch,
        replicas: asked.replicas.clone(),
        ..Default::default()
    })
}

#[cfg(test)]
mod tests {
    use strandline_metadata_fixture::Cluster;

    use super::*;

    #[tokio::test]
    async fn only_changes_that_fit_are_planned() {
        let cluster = Cluster::with_brokers(3).await;
        cluster.create_topic("t", 1, 2).await;
        let planned = |name: &str, index, replicas: Option<&[i32]>, may_resize| {
            let replicas = replicas.map(<[i32]>::to_vec);
            let asked = ReassignablePartition { partition_index: index, replicas };
            let topology = cluster.metadata.topology();
            plan(&topology, &Tenant::default(), &name.into(), &asked, may_resize)
        };
        let refused = |name, index, replicas, may_resize| {
            planned(name, index, replicas, may_resize).unwrap_err().code
        };
        assert_eq!(refused("no", 0, Some(&[1]), true), ErrorCode::UnknownTopicOrPartition);
        assert_eq!(refused("t", 1, Some(&[1]), true), ErrorCode::UnknownTopicOrPartition);
        assert_eq!(refused("t", 0, None, true), ErrorCode::NoReassignmentInProgress);
        assert_eq!(refused("t", 0, Some(&[1]), false), ErrorCode::InvalidReplicationFactor);
        for replicas in [&[][..], &[1, 1], &[1, 9]] {
            let code = refused("t", 0, Some(replicas), true);
            assert_eq!(code, ErrorCode::InvalidReplicaAssignment, "{replicas:?}");
        }
        let command = planned("t", 0, Some(&[3, 1]), false).unwrap();
        cluster.metadata.propose(command).await.unwrap();
        // Two replicas are what it is to have, three what it has now.
        assert_eq!(refused("t", 0, Some(&[3, 1, 2]), false), ErrorCode::InvalidReplicationFactor);
        cluster.metadata.propose(planned("t", 0, None, false).unwrap()).await.unwrap();
        assert_eq!(refused("t", 0, None, true), ErrorCode::NoReassignmentInProgress);
    }
}
