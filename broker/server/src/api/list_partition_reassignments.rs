//! ListPartitionReassignments (key 46): partitions whose replicas are being changed.

use std::sync::Arc;

use strandline_metadata::{PartitionRegistration, Topic};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::list_partition_reassignments_request::ListPartitionReassignmentsRequest;
use strandline_protocol::messages::list_partition_reassignments_response::{
    ListPartitionReassignmentsResponse, OngoingPartitionReassignment, OngoingTopicReassignment,
};
use strandline_security::{Namespace, Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    if let Err(code) =
        authorization::require(broker, context, Operation::Describe, Resource::CLUSTER)
    {
        return ListPartitionReassignmentsResponse {
            error_code: code.code(),
            error_message: Some(StrBytes::from(code.message())),
            ..Default::default()
        };
    }
    let topology = broker.metadata.topology();
    let mut topics = Vec::new();
    match request.topics {
        Some(asked) => {
            for asked in asked {
                if let Some(topic) =
                    Namespace.administered_topic(&topology, &context.tenant, &asked.name)
                {
                    topics.extend(ongoing(asked.name, topic, Some(&asked.partition_indexes)));
                }
            }
        }
        None => {
            let visible = Namespace.administered_topics(&topology, &context.tenant);
            topics.extend(visible.filter_map(|(name, topic)| ongoing(name, topic, None)));
        }
    }
    ListPartitionReassignmentsResponse { error_message: None, topics, ..Default::default() }
}

/// The moving partitions among those asked for, `None` if there are none.
fn ongoing(
    name: StrBytes,
    topic: &Topic,
    asked: Option<&[i32]>,
) -> Option<OngoingTopicReassignment> {
    let all = (0..).zip(&topic.partitions);
    let wanted = all.filter(|(index, _)| asked.is_none_or(|asked| asked.contains(index)));
    let partitions: Vec<_> = wanted.filter_map(|(index, p)| moving(index, p)).collect();
    (!partitions.is_empty()).then_some(OngoingTopicReassignment { name, partitions })
}

fn moving(
    partition_index: i32,
    partition: &PartitionRegistration,
) -> Option<OngoingPartitionReassignment> {
    let change = partition.reassignment.as_deref()?;
    let removing = partition.replicas.iter().filter(|id| !change.target.contains(id));
    Some(OngoingPartitionReassignment {
        partition_index,
        replicas: partition.replicas.to_vec(),
        adding_replicas: change.adding().collect(),
        removing_replicas: removing.copied().collect(),
    })
}
