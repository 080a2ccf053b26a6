//! Server-side assignors: pure functions from subscriptions to partitions.

mod range;
mod simple;
#[cfg(test)]
mod tests;
mod uniform;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use strandline_protocol::codec::{StrBytes, Uuid};

use super::partitions::Partitions;
use super::topics::SubscribedTopic;

/// An assignor that a member can ask for by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Assignor {
    /// Balanced; partitions stay where they are if possible.
    Uniform,
    /// Of share groups: every member reads something, and every partition has several readers.
    Simple,
    /// Neighbouring partitions together, and equal numbers of different topics at the same member.
    Range,
}

impl Assignor {
    /// Those that a consumer can choose, the default first.
    pub const ALL: [Self; 2] = [Self::Uniform, Self::Range];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Uniform => "uniform",
            Self::Range => "range",
            Self::Simple => "simple",
        }
    }

    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|assignor| assignor.name() == name)
    }

    /// The new target of each member, in their order. Each partition of a subscribed topic has one
    /// owner, in share groups at least one.
    pub fn assign(self, group: &Subscriptions<'_>) -> Vec<Partitions> {
        let targets = match self {
            Self::Uniform => uniform::assign(group),
            Self::Range => range::assign(group),
            Self::Simple => simple::assign(group),
        };
        if cfg!(debug_assertions) {
            self.check(group, &targets);
        }
        targets
    }

    fn check(self, group: &Subscriptions<'_>, targets: &[Partitions]) {
        let mut dealt = Partitions::default();
        for (member, target) in group.members.iter().zip(targets) {
            for partition in target.iter() {
                let is_first = dealt.insert(partition);
                debug_assert!(is_first || self == Self::Simple, "{partition:?} has two owners");
                debug_assert!(
                    member.topics.contains(&partition.0),
                    "{partition:?} has an owner that does not subscribe to it"
                );
            }
        }
        let subscribed = group
            .topics
            .values()
            .filter(|topic| group.members.iter().any(|member| member.topics.contains(&topic.id)));
        let mut partitions =
            subscribed.flat_map(|topic| (0..topic.partitions).map(|number| (topic.id, number)));
        debug_assert_eq!(partitions.find(|it| !dealt.contains(*it)), None, "it has no owner");
    }
}

/// The input of an assignor.
#[derive(Debug, Default)]
pub struct Subscriptions<'a> {
    pub members: Vec<Subscriber<'a>>,
    /// Every topic that a member subscribes to.
    pub topics: BTreeMap<Uuid, SubscribedTopic>,
}

/// A member, as assignors see it.
#[derive(Debug)]
pub struct Subscriber<'a> {
    /// Static members are sorted by this id, so that ranges survive a restart.
    pub order: &'a StrBytes,
    pub rack_id: Option<&'a StrBytes>,
    /// Shared between members with the same subscription.
    pub topics: Rc<BTreeSet<Uuid>>,
    /// Its former target.
    pub target: &'a Partitions,
}

impl Subscriptions<'_> {
    /// Whether all members subscribe to the same topics.
    fn is_homogeneous(&self) -> bool {
        let first = self.members.first().map(|member| &member.topics);
        first.is_none_or(|first| {
            self.members.iter().all(|m| Rc::ptr_eq(&m.topics, first) || m.topics == *first)
        })
    }

    fn has_partition(&self, (topic_id, partition): (Uuid, i32)) -> bool {
        self.topics.get(&topic_id).is_some_and(|topic| partition < topic.partitions)
    }

    fn all_partitions(&self) -> impl Iterator<Item = (Uuid, i32)> {
        self.topics.values().flat_map(|topic| (0..topic.partitions).map(|p| (topic.id, p)))
    }

    /// Whether a replica of the partition is in the member's rack.
    fn is_near(&self, member: usize, (topic_id, partition): (Uuid, i32)) -> bool {
        let Some(rack) = self.members[member].rack_id else {
            return false;
        };
        let racks = self.topics.get(&topic_id).map(|topic| &topic.racks);
        let racks = racks.zip(usize::try_from(partition).ok());
        racks.and_then(|(racks, at)| racks.get(at)).is_some_and(|racks| racks.contains(rack))
    }
}
