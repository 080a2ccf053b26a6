//! DescribeQuorum (key 55): the members of the metadata group, as kafka-metadata-quorum.sh shows them.

use std::sync::Arc;

use strandline_metadata::MemberStatus;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_quorum_response::{
    DescribeQuorumResponse, Listener, Node, PartitionData, ReplicaState, TopicData,
};
use strandline_protocol::messages::{DescribeQuorumRequest, describe_quorum_request};
use strandline_security::{Operation, Resource};
use strandline_settings::split_host_port;

use super::{Broker, RequestContext, authorization};

/// Kafka's name of the metadata log, which has one partition.
const METADATA_LOG: &str = "__cluster_metadata";

/// The protocol of the addresses: no client speaks it.
const LISTENER: &str = "QUIC";

/// Version from which directories, addresses and messages of errors are included.
const NODES_FROM: i16 = 2;

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeQuorumRequest,
) -> DescribeQuorumResponse {
    let failed = |code: ErrorCode| DescribeQuorumResponse {
        error_code: code.code(),
        error_message: Some(StrBytes::from(code.message())),
        ..Default::default()
    };
    if let Err(code) =
        authorization::require(broker, context, Operation::Describe, Resource::CLUSTER)
    {
        return failed(code);
    }
    let members = broker.metadata.members().await;
    let leader = members.iter().find(|member| member.leads).and_then(|member| member.last_index);
    let Some(last_index) = leader else {
        return failed(ErrorCode::LeaderNotAvailable);
    };
    let has_nodes = context.api_version >= NODES_FROM;
    let states = |votes: bool| {
        let members = members.iter().filter(|member| member.votes == votes);
        members.map(|member| state(member, has_nodes)).collect::<Vec<_>>()
    };
    let log = PartitionData {
        leader_id: broker.metadata.controller_id(),
        leader_epoch: i32::try_from(broker.metadata.quorum_epoch()).unwrap_or(i32::MAX),
        high_watermark: end_offset(broker.metadata.applied_index().min(last_index)),
        current_voters: states(true),
        observers: states(false),
        ..Default::default()
    };
    // As in Kafka, a request that names anything else has errors only.
    let names_log = |topic: &describe_quorum_request::TopicData| {
        let is_first = matches!(&topic.partitions[..], [one] if one.partition_index == 0);
        is_first && *topic.topic_name == *METADATA_LOG
    };
    let is_valid = matches!(&request.topics[..], [topic] if names_log(topic));
    let unknown = ErrorCode::UnknownTopicOrPartition;
    let partition = |asked: &describe_quorum_request::PartitionData| match is_valid {
        true => log.clone(),
        false => PartitionData {
            partition_index: asked.partition_index,
            error_code: unknown.code(),
            error_message: Some(StrBytes::from(unknown.message())),
            ..Default::default()
        },
    };
    let topic = |asked: describe_quorum_request::TopicData| {
        let partitions = asked.partitions.iter().map(partition).collect();
        TopicData { topic_name: asked.topic_name, partitions }
    };
    DescribeQuorumResponse {
        topics: request.topics.into_iter().map(topic).collect(),
        nodes: if has_nodes && is_valid { members.iter().map(node).collect() } else { Vec::new() },
        ..Default::default()
    }
}

/// One past an index of the log.
fn end_offset(index: u64) -> i64 {
    i64::try_from(index).map_or(i64::MAX, |index| index.saturating_add(1))
}

fn id(member: &MemberStatus) -> i32 {
    i32::try_from(member.node_id).unwrap_or(i32::MAX)
}

fn state(member: &MemberStatus, has_directory: bool) -> ReplicaState {
    ReplicaState {
        replica_id: id(member),
        replica_directory_id: if has_directory { member.directory_id } else { Default::default() },
        log_end_offset: member.last_index.map_or(-1, end_offset),
        ..Default::default()
    }
}

/// A member at its address for the others; a broker alone has none.
fn node(member: &MemberStatus) -> Node {
    let listener = |(host, port): (String, u16)| Listener {
        name: StrBytes::from(LISTENER),
        host: StrBytes::from(host),
        port,
    };
    let address = split_host_port(&member.address).ok();
    Node { node_id: id(member), listeners: address.map(listener).into_iter().collect() }
}
