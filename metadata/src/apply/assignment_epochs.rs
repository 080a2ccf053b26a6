//! Since when a member of a consumer group has each of its partitions (KIP-1251).
//!
//! A member's epoch rises whenever another one joins or leaves, and a commit that is in flight then
//! has the former epoch. It is safe if the member has had the partition all the time since. The epochs
//! follow from the changes of the group, so a coordinator need not know them.

use std::collections::HashMap;

use strandline_protocol::TopicPartition;

use crate::records::ModernGroupMember;

/// The partitions that no other member can have, in the order of `assignment_epochs`.
fn partitions(member: &ModernGroupMember) -> impl Iterator<Item = TopicPartition> {
    member.assigned.iter().chain(&member.revoking).flat_map(|list| {
        let topic_id = list.topic_id;
        list.partitions.iter().map(move |&partition| TopicPartition { topic_id, partition })
    })
}

/// A member that was stored before level 7 is known to have its partitions only since its current epoch.
fn by_partition(member: &ModernGroupMember) -> HashMap<TopicPartition, i32> {
    let epochs = member.assignment_epochs.iter().copied().chain(std::iter::repeat(member.epoch));
    partitions(member).zip(epochs).collect()
}

/// Sets the epochs of a member that replaces `former`.
pub(super) fn carry_over(former: Option<&ModernGroupMember>, member: &mut ModernGroupMember) {
    let kept = former.map(by_partition).unwrap_or_default();
    // A static member has a negative epoch while it is offline.
    let since = |partition| kept.get(&partition).copied().filter(|epoch| *epoch >= 0);
    let epochs = partitions(member).map(|partition| since(partition).unwrap_or(member.epoch));
    member.assignment_epochs = epochs.collect();
}

/// Whether the member has had all of these partitions from `epoch` until now.
pub(super) fn has_kept(
    member: &ModernGroupMember,
    epoch: i32,
    mut committed: impl Iterator<Item = TopicPartition>,
) -> bool {
    let epochs = by_partition(member);
    (0..=member.epoch).contains(&epoch)
        && committed.all(|partition| epochs.get(&partition).is_some_and(|since| *since <= epoch))
}
