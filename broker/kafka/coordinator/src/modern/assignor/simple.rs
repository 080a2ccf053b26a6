//! The assignor of share groups.

use std::collections::BTreeMap;

use strandline_protocol::codec::Uuid;

use super::Subscriptions;
use crate::modern::partitions::Partitions;

/// Deals the partitions of each topic to its subscribers in turn, several times if there are more subscribers. Each
/// topic begins after the last subscriber of the one before.
pub(super) fn assign(group: &Subscriptions<'_>) -> Vec<Partitions> {
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    for (number, member) in group.members.iter().enumerate() {
        for topic_id in member.topics.iter() {
            subscribers.entry(*topic_id).or_default().push(number);
        }
    }
    let mut targets = vec![Partitions::default(); group.members.len()];
    let mut turn = 0;
    for (topic_id, members) in subscribers {
        let count = group.topics.get(&topic_id).map_or(0, |topic| topic.partitions);
        let deals = usize::try_from(count).unwrap_or_default().max(members.len());
        for partition in (0..count).cycle().take(deals) {
            targets[members[turn % members.len()]].insert((topic_id, partition));
            turn += 1;
        }
    }
    targets
}
