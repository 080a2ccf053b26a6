//! Kafka API: OffsetFetch. Reads the committed offsets of a group.
//!
//! A partition without a committed offset has offset -1 and no error, also if the group or topic does not
//! exist. Versions 1 to 7 have one group, later ones several; version 1 has no field for an error of the
//! group and repeats it on every partition (KAFKA-19439).

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use strandline_metadata::{CommittedOffset, Topology};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::codec::Uuid;
use strandline_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopics,
};
use strandline_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic, OffsetFetchResponseTopics,
};
use strandline_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::{Operation, Resource};

use super::topic_ref::TopicRef;
use super::{Broker, RequestContext, authorization};

/// First version with several groups.
const BATCHED: i16 = 8;
/// First version with an error for the whole group.
const GROUP_ERROR: i16 = 2;
/// First version that names topics by id.
const TOPIC_IDS: i16 = 10;

const NO_OFFSET: i64 = -1;

/// Reads the metadata's tables. With `require_stable` an offset that an open transaction may change is no answer yet.
pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: OffsetFetchRequest,
) -> OffsetFetchResponse {
    if context.api_version >= BATCHED {
        // Each group is answered once, however often it is named.
        let mut whole = HashSet::new();
        let mut first =
            |g: &OffsetFetchRequestGroup| g.topics.is_some() || whole.insert(g.group_id.clone());
        let groups = request.groups.into_iter().filter(|group| first(group));
        let stable = request.require_stable;
        return OffsetFetchResponse {
            groups: groups.map(|group| fetch(broker, context, group, stable)).collect(),
            ..OffsetFetchResponse::default()
        };
    }
    let topics = request.topics.map(|topics| {
        let topics = topics.into_iter().map(|topic| OffsetFetchRequestTopics {
            name: topic.name,
            partition_indexes: topic.partition_indexes,
            ..OffsetFetchRequestTopics::default()
        });
        topics.collect()
    });
    let group = OffsetFetchRequestGroup {
        group_id: request.group_id,
        topics,
        ..OffsetFetchRequestGroup::default()
    };
    let requested = group.topics.clone().unwrap_or_default();
    let group = fetch(broker, context, group, request.require_stable);
    single(context.api_version, requested, group)
}

/// The response for one group in versions before 8.
fn single(
    version: i16,
    requested: Vec<OffsetFetchRequestTopics>,
    group: OffsetFetchResponseGroup,
) -> OffsetFetchResponse {
    let mut topics = group.topics;
    if group.error_code != ErrorCode::None.code() && version < GROUP_ERROR {
        let error = ErrorCode::from_code(group.error_code);
        let refuse = |topic| refused(topic, error);
        topics = requested.into_iter().map(refuse).collect();
    }
    let topics = topics.into_iter().map(|topic| OffsetFetchResponseTopic {
        name: topic.name,
        partitions: topic
            .partitions
            .into_iter()
            .map(|partition| OffsetFetchResponsePartition {
                partition_index: partition.partition_index,
                committed_offset: partition.committed_offset,
                committed_leader_epoch: partition.committed_leader_epoch,
                metadata: partition.metadata,
                error_code: partition.error_code,
            })
            .collect(),
    });
    OffsetFetchResponse {
        topics: topics.collect(),
        error_code: group.error_code,
        ..OffsetFetchResponse::default()
    }
}

fn fetch(
    broker: &Broker,
    context: &RequestContext,
    group: OffsetFetchRequestGroup,
    require_stable: bool,
) -> OffsetFetchResponseGroup {
    let resource = Resource::group(&group.group_id);
    let result =
        authorization::require(broker, context, Operation::Describe, resource).and_then(|()| {
            let key = broker.namespace.group_key(&context.tenant, &group.group_id);
            broker.groups.validate_reader(&key, group.member_id.as_deref(), group.member_epoch)?;
            let topology = broker.metadata.topology();
            // Before the offsets: a transaction that is decided in between has changed them.
            let mut undecided = broker.groups.undecided_offsets(&key)?;
            if !undecided.is_empty() {
                // The end of the transaction may be on its way to this broker.
                context.freshness.misses();
            }
            if !require_stable {
                undecided.clear();
            }
            let view = View { broker, context, topology: &topology, group: &key, undecided };
            match group.topics {
                None => view.all(),
                Some(topics) => topics.into_iter().map(|topic| view.topic(topic)).collect(),
            }
        });
    match result {
        Ok(topics) => OffsetFetchResponseGroup {
            group_id: group.group_id,
            topics,
            ..OffsetFetchResponseGroup::default()
        },
        Err(error) => OffsetFetchResponseGroup {
            group_id: group.group_id,
            error_code: error.code(),
            ..OffsetFetchResponseGroup::default()
        },
    }
}

/// The offsets of one group, as far as the client may see them.
struct View<'a> {
    broker: &'a Broker,
    context: &'a RequestContext,
    topology: &'a Topology,
    group: &'a str,
    /// Partitions whose offset is not stable, if that matters.
    undecided: HashSet<TopicPartition>,
}

impl View<'_> {
    /// All committed offsets of topics that the client may see.
    fn all(&self) -> Result<Vec<OffsetFetchResponseTopics>, ErrorCode> {
        let (namespace, tenant) = (&self.broker.namespace, &self.context.tenant);
        let mut by_topic: BTreeMap<Uuid, Vec<OffsetFetchResponsePartitions>> = BTreeMap::new();
        for (key, offset) in self.broker.groups.committed_offsets(self.group)? {
            let partitions = by_topic.entry(key.topic_id).or_default();
            partitions.push(self.partition(key, Some(offset)));
        }
        let known = by_topic.into_iter().filter_map(|(topic_id, partitions)| {
            let topic = namespace.topic_by_id(self.topology, tenant, &topic_id)?;
            let (operation, resource) = (Operation::Describe, Resource::topic(&topic.name));
            let is_visible =
                authorization::is_allowed(self.broker, self.context, operation, resource);
            is_visible.then(|| self.response(topic.name.clone(), topic_id, partitions))
        });
        Ok(known.collect())
    }

    fn topic(
        &self,
        topic: OffsetFetchRequestTopics,
    ) -> Result<OffsetFetchResponseTopics, ErrorCode> {
        let named = TopicRef::new(self.context, TOPIC_IDS, &topic.name, topic.topic_id);
        let found = match named.resolve(self.broker, self.context, Operation::Describe) {
            Ok(found) => Some(found),
            // There are no offsets for it, which is no error.
            Err(ErrorCode::UnknownTopicOrPartition) => None,
            // Clients retry this error only if it is the group's.
            Err(error @ ErrorCode::CoordinatorNotAvailable) => return Err(error),
            Err(error) => return Ok(refused(topic, error)),
        };
        let mut partitions = Vec::with_capacity(topic.partition_indexes.len());
        for index in topic.partition_indexes {
            let Some(found) = &found else {
                partitions.push(partition(index, None, ErrorCode::None));
                continue;
            };
            let offset = self.broker.groups.committed_offset(self.group, &found.id, index)?;
            let key = TopicPartition { topic_id: found.id, partition: index };
            partitions.push(self.partition(key, offset));
        }
        Ok(self.response(topic.name, topic.topic_id, partitions))
    }

    fn partition(
        &self,
        key: TopicPartition,
        offset: Option<CommittedOffset>,
    ) -> OffsetFetchResponsePartitions {
        if self.undecided.contains(&key) {
            return partition(key.partition, None, ErrorCode::UnstableOffsetCommit);
        }
        partition(key.partition, offset, ErrorCode::None)
    }

    fn response(
        &self,
        name: StrBytes,
        topic_id: Uuid,
        partitions: Vec<OffsetFetchResponsePartitions>,
    ) -> OffsetFetchResponseTopics {
        OffsetFetchResponseTopics { name, topic_id, partitions }
    }
}

fn partition(
    index: i32,
    offset: Option<CommittedOffset>,
    error: ErrorCode,
) -> OffsetFetchResponsePartitions {
    let (committed_offset, committed_leader_epoch, metadata) = offset.map_or_else(
        || (NO_OFFSET, -1, StrBytes::default()),
        |offset| (offset.offset, offset.leader_epoch, offset.metadata),
    );
    OffsetFetchResponsePartitions {
        partition_index: index,
        committed_offset,
        committed_leader_epoch,
        metadata: Some(metadata),
        error_code: error.code(),
    }
}

fn refused(topic: OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = topic.partition_indexes.into_iter();
    OffsetFetchResponseTopics {
        name: topic.name,
        topic_id: topic.topic_id,
        partitions: partitions.map(|index| partition(index, None, error)).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn requested() -> Vec<OffsetFetchRequestTopics> {
        vec![OffsetFetchRequestTopics {
            name: "t".into(),
            partition_indexes: vec![0, 1],
            ..OffsetFetchRequestTopics::default()
        }]
    }

    fn refused_group() -> OffsetFetchResponseGroup {
        OffsetFetchResponseGroup {
            group_id: "g".into(),
            error_code: ErrorCode::NotCoordinator.code(),
            ..OffsetFetchResponseGroup::default()
        }
    }

    #[test]
    fn version_1_has_the_error_of_the_group_on_every_partition() {
        let response = single(1, requested(), refused_group());
        assert_eq!(response.topics.len(), 1);
        for partition in &response.topics[0].partitions {
            let code = ErrorCode::NotCoordinator.code();
            assert_eq!((partition.error_code, partition.committed_offset), (code, -1));
        }
    }

    #[test]
    fn version_2_has_the_error_of_the_group_at_the_top() {
        let response = single(2, requested(), refused_group());
        assert_eq!(response.error_code, ErrorCode::NotCoordinator.code());
        assert!(response.topics.is_empty());
    }

    #[test]
    fn partition_without_an_offset_is_minus_one_with_an_empty_note() {
        let none = partition(3, None, ErrorCode::None);
        assert_eq!((none.committed_offset, none.committed_leader_epoch), (-1, -1));
        assert_eq!((none.metadata.as_deref(), none.error_code), (Some(""), 0));
    }
}
