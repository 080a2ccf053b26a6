//! The assignor of share groups.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::codec::Uuid;

use super::Subscriptions;
use crate::modern::partitions::Partitions;

/// With one member, a partition would depend on the health of that member.
const READERS_MIN: usize = 2;

/// Gives all partitions of a topic the same number of readers, so that every subscriber reads some.
/// The subscribers' numbers of its partitions differ by one at most, and they keep what they can.
pub(super) fn assign(group: &Subscriptions<'_>) -> Vec<Partitions> {
    let mut subscribers: BTreeMap<Uuid, Vec<Subscriber>> = BTreeMap::new();
    for (number, member) in group.members.iter().enumerate() {
        let former: BTreeMap<_, _> = member.target.topics().collect();
        for topic_id in member.topics.iter() {
            let partitions = former.get(topic_id).map_or_default(|&it| it.clone());
            subscribers.entry(*topic_id).or_default().push(Subscriber {
                number,
                quota: 0,
                partitions,
            });
        }
    }
    let (mut targets, mut loads) =
        (vec![Partitions::default(); group.members.len()], vec![0; group.members.len()]);
    for (topic_id, mut members) in subscribers {
        let count = group.topics.get(&topic_id).map_or(0, |topic| topic.partitions);
        let Ok(count @ 1..) = usize::try_from(count) else { continue };
        let readers = members.len().div_ceil(count).max(READERS_MIN).min(members.len());
        let (quota, larger) = (count * readers / members.len(), count * readers % members.len());
        // The larger quotas go to those with the least of other topics, and then to those who have them.
        members.sort_by_key(|it| (loads[it.number], Reverse(it.partitions.len())));
        for (rank, member) in members.iter_mut().enumerate() {
            member.quota = quota + usize::from(rank < larger);
        }
        deal(&mut members, &mut vec![readers; count]);
        for Subscriber { number, partitions, .. } in members {
            loads[number] += partitions.len();
            for partition in partitions {
                targets[number].insert((topic_id, partition));
            }
        }
    }
    targets
}

/// A member and its part of one topic.
struct Subscriber {
    number: usize,
    quota: usize,
    partitions: BTreeSet<i32>,
}

/// Fills the quotas. `missing` has the readers that each partition needs, which add up to the quotas.
fn deal(members: &mut [Subscriber], missing: &mut [usize]) {
    let mut has_lost = vec![false; missing.len()];
    for Subscriber { quota, partitions, .. } in members.iter_mut() {
        let mut former: Vec<_> = partitions.iter().map(|it| it.unsigned_abs() as usize).collect();
        former.retain(|partition| missing.get(*partition).is_some_and(|missing| *missing > 0));
        // A new member can take only one place of each partition, so the losses are spread.
        former.sort_by_key(|partition| !has_lost[*partition]);
        former.iter().skip(*quota).for_each(|partition| has_lost[*partition] = true);
        former.truncate(*quota);
        former.iter().for_each(|partition| missing[*partition] -= 1);
        *partitions = former.into_iter().filter_map(|it| it.try_into().ok()).collect();
    }
    let room = |(at, it): (usize, &Subscriber)| (Reverse(it.quota - it.partitions.len()), at);
    let mut open: BTreeSet<_> =
        members.iter().enumerate().map(room).filter(|it| it.0.0 > 0).collect();
    let places = (0..)
        .zip(missing)
        .flat_map(|(partition, missing)| std::iter::repeat_n(partition, *missing));
    for partition in places {
        let lacks = |member: &Subscriber| !member.partitions.contains(&partition);
        let taker = open.iter().find(|(_, at)| lacks(&members[*at])).or_else(|| open.first());
        let (Reverse(left), at) = *taker.expect("the quotas add up to the places");
        open.remove(&(Reverse(left), at));
        open.extend((left > 1).then_some((Reverse(left - 1), at)));
        if !members[at].partitions.insert(partition) {
            // All with room have it already. A full member takes it, and passes another one on.
            let full = members
                .iter()
                .position(lacks)
                .expect("a partition has no more readers than members");
            let mut others = members[full].partitions.difference(&members[at].partitions);
            let other = *others.next().expect("quotas differ by one at most");
            members[full].partitions.remove(&other);
            members[full].partitions.insert(partition);
            members[at].partitions.insert(other);
        }
    }
}
