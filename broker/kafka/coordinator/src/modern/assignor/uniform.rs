//! The uniform assignor: members get equal numbers of partitions, keep what they have, and get partitions
//! with a replica in their rack first.

use std::collections::{BTreeMap, BTreeSet};

use strandline_protocol::codec::Uuid;

use super::Subscriptions;
use crate::modern::partitions::Partitions;

/// Rounds of moves between members with different subscriptions. Each round only improves the balance.
const ROUNDS_MAX: usize = 64;

type Partition = (Uuid, i32);

pub(super) fn assign(group: &Subscriptions<'_>) -> Vec<Partitions> {
    if group.members.is_empty() {
        return Vec::new();
    }
    let targets = if group.is_homogeneous() { equal(group) } else { different(group) };
    targets.into_iter().map(|target| target.into_iter().collect()).collect()
}

/// All members subscribe to the same topics: each gets the quota or one more.
fn equal(group: &Subscriptions<'_>) -> Vec<Vec<Partition>> {
    let mut free: BTreeSet<Partition> = group.all_partitions().collect();
    let (quota, mut extras) = (free.len() / group.members.len(), free.len() % group.members.len());
    let mut targets = Vec::with_capacity(group.members.len());
    for member in &group.members {
        // A partition that two members claim stays with the first.
        let mut kept: Vec<_> = member.target.iter().filter(|p| free.contains(p)).collect();
        let has_extra = kept.len() > quota && extras > 0;
        extras -= usize::from(has_extra);
        kept.truncate(quota + usize::from(has_extra));
        for partition in &kept {
            free.remove(partition);
        }
        targets.push(kept);
    }
    let mut quotas = Vec::with_capacity(targets.len());
    for target in &targets {
        // Those with an extra partition are full already.
        let takes_extra = target.len() <= quota && extras > 0;
        extras -= usize::from(takes_extra);
        quotas.push(target.len().max(quota + usize::from(takes_extra)));
    }
    fill(group, &mut free, &quotas, &mut targets, true);
    fill(group, &mut free, &quotas, &mut targets, false);
    targets
}

/// Gives free partitions to members below their quota, only those in their rack if `near`.
fn fill(
    group: &Subscriptions<'_>,
    free: &mut BTreeSet<Partition>,
    quotas: &[usize],
    targets: &mut [Vec<Partition>],
    near: bool,
) {
    if near && group.members.iter().all(|member| member.rack_id.is_none()) {
        return;
    }
    for (member, target) in targets.iter_mut().enumerate() {
        let wanted = quotas[member].saturating_sub(target.len());
        if wanted == 0 {
            continue;
        }
        let fits = |partition: &&Partition| !near || group.is_near(member, **partition);
        let taken: Vec<_> = free.iter().filter(fits).take(wanted).copied().collect();
        for partition in taken {
            free.remove(&partition);
            target.push(partition);
        }
    }
}

/// Members subscribe to different topics: the member with the least gets each free partition, then
/// partitions move as long as that makes two members more equal.
fn different(group: &Subscriptions<'_>) -> Vec<Vec<Partition>> {
    let mut owners: BTreeMap<Partition, usize> = BTreeMap::new();
    let mut loads = vec![0_usize; group.members.len()];
    let mut subscribers: BTreeMap<Uuid, Vec<usize>> = BTreeMap::new();
    for (number, member) in group.members.iter().enumerate() {
        for topic_id in member.topics.iter() {
            subscribers.entry(*topic_id).or_default().push(number);
        }
        for partition in member.target.iter() {
            let is_valid = member.topics.contains(&partition.0) && group.has_partition(partition);
            if is_valid && !owners.contains_key(&partition) {
                owners.insert(partition, number);
                loads[number] += 1;
            }
        }
    }
    // Topics with few subscribers first: others can even out what they cause.
    let mut topics: Vec<_> = subscribers.iter().collect();
    topics.sort_by_key(|(_, members)| members.len());
    for (topic_id, members) in &topics {
        let count = group.topics.get(*topic_id).map_or(0, |topic| topic.partitions);
        for partition in (0..count).map(|number| (**topic_id, number)) {
            if owners.contains_key(&partition) {
                continue;
            }
            let least = |member: &&usize| (loads[**member], !group.is_near(**member, partition));
            if let Some(member) = members.iter().min_by_key(least).copied() {
                owners.insert(partition, member);
                loads[member] += 1;
            }
        }
    }
    for _ in 0..ROUNDS_MAX {
        let mut moved = false;
        // The last ones first, so that members keep the first, as in Kafka.
        for (partition, owner) in owners.iter_mut().rev() {
            let members = subscribers.get(&partition.0).into_iter().flatten().copied();
            let least = members.min_by_key(|member| loads[*member]);
            if let Some(least) = least.filter(|least| loads[*least] + 1 < loads[*owner]) {
                loads[*owner] -= 1;
                loads[least] += 1;
                *owner = least;
                moved = true;
            }
        }
        if !moved {
            break;
        }
    }
    let mut targets = vec![Vec::new(); group.members.len()];
    for (partition, owner) in owners {
        targets[owner].push(partition);
    }
    targets
}
