//! Kafka API: DescribeShareGroupOffsets. The progress of share groups (KIP-932, KIP-1226).

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_metadata::Topology;
use strandline_metadata::records::SharePartitionRecord;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use strandline_protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
    DescribeShareGroupOffsetsResponseTopic,
};
use strandline_protocol::messages::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse,
};
use strandline_protocol::{ErrorCode, TopicPartition, Uuid};
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeShareGroupOffsetsRequest,
) -> DescribeShareGroupOffsetsResponse {
    let mut groups = Vec::with_capacity(request.groups.len());
    for group in request.groups {
        let group_id = group.group_id.clone();
        let described = describe(broker, context, group).await;
        let error = described.as_ref().err().copied().unwrap_or(ErrorCode::None);
        groups.push(DescribeShareGroupOffsetsResponseGroup {
            group_id,
            topics: described.unwrap_or_default(),
            error_code: error.code(),
            error_message: (!error.is_none()).then(|| error.message().into()),
        });
    }
    DescribeShareGroupOffsetsResponse { groups, ..DescribeShareGroupOffsetsResponse::default() }
}

/// All topics of the group if the request names none.
async fn describe(
    broker: &Broker,
    context: &RequestContext,
    group: DescribeShareGroupOffsetsRequestGroup,
) -> Result<Vec<DescribeShareGroupOffsetsResponseTopic>, ErrorCode> {
    authorization::require(broker, context, Operation::Describe, Resource::group(&group.group_id))?;
    let key = broker.namespace.group_key(&context.tenant, &group.group_id);
    let progress = Progress::of(broker, &key).await?;
    let Some(topics) = group.topics else {
        return Ok(all(broker, context, &progress));
    };
    let topics = topics.into_iter().map(|topic| {
        let named = TopicRef::Name(topic.topic_name.clone());
        let found = named.resolve(broker, context, Operation::Describe).map(|topic| topic.id);
        let partition = |partition| match found {
            Ok(topic_id) => progress.partition(&TopicPartition { topic_id, partition }),
            // As in Kafka, a group has no offset in a topic that does not exist.
            Err(ErrorCode::UnknownTopicOrPartition) => unknown(partition, ErrorCode::None),
            Err(error) => unknown(partition, error),
        };
        DescribeShareGroupOffsetsResponseTopic {
            partitions: topic.partitions.into_iter().map(partition).collect(),
            topic_name: topic.topic_name,
            topic_id: found.unwrap_or_default(),
        }
    });
    Ok(topics.collect())
}

fn all(
    broker: &Broker,
    context: &RequestContext,
    progress: &Progress,
) -> Vec<DescribeShareGroupOffsetsResponseTopic> {
    let mut by_topic: BTreeMap<Uuid, Vec<_>> = BTreeMap::new();
    for tp in progress.states.keys() {
        by_topic.entry(tp.topic_id).or_default().push(progress.partition(tp));
    }
    let topic = |(topic_id, partitions)| {
        let topic = TopicRef::Id(topic_id).resolve(broker, context, Operation::Describe).ok()?;
        let topic_name = StrBytes::from(&*topic.name);
        Some(DescribeShareGroupOffsetsResponseTopic { topic_name, topic_id, partitions })
    };
    by_topic.into_iter().filter_map(topic).collect()
}

/// The state of a group in its partitions, and the ends of these.
struct Progress {
    topology: Arc<Topology>,
    states: BTreeMap<TopicPartition, Arc<SharePartitionRecord>>,
    ends: BTreeMap<TopicPartition, i64>,
}

impl Progress {
    async fn of(broker: &Broker, group: &str) -> Result<Self, ErrorCode> {
        let states: BTreeMap<_, _> = broker.groups.share_offsets(group)?.into_iter().collect();
        let topology = broker.metadata.topology();
        let ends = broker.high_watermarks.find(&topology, states.keys().copied()).await;
        Ok(Self { topology, states, ends })
    }

    fn partition(&self, tp: &TopicPartition) -> DescribeShareGroupOffsetsResponsePartition {
        let Some(state) = self.states.get(tp) else {
            return unknown(tp.partition, ErrorCode::None);
        };
        let done = state.runs.iter().filter(|run| run.deliveries < 0);
        let done: i64 = done.map(|run| i64::from(run.count)).sum();
        let lag = self.ends.get(tp).map(|end| (end - state.start_offset - done).max(0));
        let registered = self.topology.partition(&tp.topic_id, tp.partition);
        DescribeShareGroupOffsetsResponsePartition {
            partition_index: tp.partition,
            start_offset: state.start_offset,
            leader_epoch: registered.map_or(0, |partition| partition.leader_epoch),
            lag: lag.unwrap_or(-1),
            ..DescribeShareGroupOffsetsResponsePartition::default()
        }
    }
}

fn unknown(partition_index: i32, error: ErrorCode) -> DescribeShareGroupOffsetsResponsePartition {
    DescribeShareGroupOffsetsResponsePartition {
        partition_index,
        start_offset: -1,
        error_code: error.code(),
        error_message: (!error.is_none()).then(|| error.message().into()),
        ..DescribeShareGroupOffsetsResponsePartition::default()
    }
}
