//! The range assignor.

use std::collections::BTreeMap;

use strandline_protocol::codec::Uuid;

use super::Subscriptions;
use crate::modern::partitions::Partitions;

/// Splits each topic into ranges, one for each subscriber in the order of their ids. The first ones get one
/// more if the number of partitions is no multiple.
pub(super) fn assign(group: &Subscriptions<'_>) -> Vec<Partitions> {
    let mut order: Vec<usize> = (0..group.members.len()).collect();
    order.sort_by_key(|member| group.members[*member].order);
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    for member in order {
        for topic_id in group.members[member].topics.iter() {
            subscribers.entry(*topic_id).or_default().push(member);
        }
    }
    let mut targets = vec![Partitions::default(); group.members.len()];
    for (topic_id, members) in subscribers {
        let count = group.topics.get(&topic_id).map_or(0, |topic| topic.partitions);
        let members_count = i32::try_from(members.len()).unwrap_or(i32::MAX);
        let (each, rest) = (count / members_count, count % members_count);
        let mut next = 0;
        for (position, member) in (0..).zip(members) {
            let end = next + each + i32::from(position < rest);
            for partition in next..end {
                targets[member].insert((topic_id, partition));
            }
            next = end;
        }
    }
    targets
}
