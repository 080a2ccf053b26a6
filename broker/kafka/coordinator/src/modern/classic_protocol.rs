//! The subscriptions and assignments that members of the classic protocol embed in JoinGroup and
//! SyncGroup. They identify topics by name, and each starts with its version.

use bytes::Bytes;
use strandline_protocol::codec::{Message, Reader, StrBytes, Writer};
use strandline_protocol::messages::consumer_protocol_assignment::TopicPartition;
use strandline_protocol::messages::{ConsumerProtocolAssignment, ConsumerProtocolSubscription};

use super::partitions::Partitions;
use super::topics::Topics;

/// The subscription in a member's metadata, `None` if it cannot be read.
pub(super) fn subscription(metadata: &Bytes) -> Option<ConsumerProtocolSubscription> {
    decode(metadata)
}

/// The partitions in an assignment; topics that are gone are left out. `None` if it cannot be read, or has data of a
/// client's own assignor, which would be lost.
pub(super) fn assignment(bytes: &Bytes, topics: &dyn Topics) -> Option<Partitions> {
    if bytes.is_empty() {
        return Some(Partitions::default());
    }
    let assignment: ConsumerProtocolAssignment = decode(bytes)?;
    if assignment.user_data.as_ref().is_some_and(|data| !data.is_empty()) {
        return None;
    }
    let lists = assignment.assigned_partitions.iter();
    Some(by_id(lists.map(|list| (&list.topic, &list.partitions)), topics))
}

/// The partitions that a member reports as its own.
pub(super) fn owned(
    subscription: &ConsumerProtocolSubscription,
    topics: &dyn Topics,
) -> Partitions {
    let lists = subscription.owned_partitions.iter();
    by_id(lists.map(|list| (&list.topic, &list.partitions)), topics)
}

fn by_id<'a>(
    lists: impl Iterator<Item = (&'a StrBytes, &'a Vec<i32>)>,
    topics: &dyn Topics,
) -> Partitions {
    let mut partitions = Partitions::default();
    for (name, numbers) in lists {
        if let Some(topic) = topics.find(name) {
            for partition in numbers {
                partitions.insert((topic.id, *partition));
            }
        }
    }
    partitions
}

/// An assignment in the version of the member's `metadata`.
pub(super) fn encode(partitions: &Partitions, metadata: &Bytes, topics: &dyn Topics) -> Bytes {
    let list = |(id, numbers): (&_, &std::collections::BTreeSet<i32>)| {
        let partitions = numbers.iter().copied().collect();
        Some(TopicPartition { topic: topics.name(id)?, partitions })
    };
    let assignment = ConsumerProtocolAssignment {
        assigned_partitions: partitions.topics().filter_map(list).collect(),
        ..ConsumerProtocolAssignment::default()
    };
    let version = version::<ConsumerProtocolAssignment>(metadata).unwrap_or_default();
    let mut writer = Writer::new();
    writer.i16(version);
    let encoded = assignment.encode(&mut writer, version);
    // Names of topics are short enough in every version.
    encoded.map(|()| writer.into_bytes()).unwrap_or_default()
}

/// The version at the start, or the newest known one: later ones only add fields at the end.
fn version<M: Message>(bytes: &Bytes) -> Option<i16> {
    let version = i16::from_be_bytes(*bytes.first_chunk::<2>()?);
    (version >= 0).then(|| version.min(*M::VERSIONS.end()))
}

fn decode<M: Message>(bytes: &Bytes) -> Option<M> {
    let version = version::<M>(bytes)?;
    M::decode(&mut Reader::new(bytes.slice(2..)), version).ok()
}
