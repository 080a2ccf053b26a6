//! Decides when to compute a new target assignment, and from which subscriptions.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use regex::Regex;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::assignor::{Subscriber, Subscriptions};
use super::member::{Member, MemberState, Subscription};
use super::modern_group::ModernGroup;
use super::topics::{SubscribedTopic, Topics, compile};

/// Patterns are compared with all topics at most this often.
const MATCHING_INTERVAL: Duration = Duration::from_secs(1);

/// Subscribed topics, and those of each distinct subscription.
#[derive(Default)]
struct Resolved<'a> {
    topics: BTreeMap<Uuid, SubscribedTopic>,
    subscriptions: BTreeMap<Subscription<'a>, Rc<BTreeSet<Uuid>>>,
    /// Topics of subscriptions that do not get everything that their pattern matches.
    restricted: Vec<Rc<BTreeSet<Uuid>>>,
}

/// The topics of one subscription.
struct Found {
    topics: Vec<SubscribedTopic>,
    /// Whether the pattern matches others that the member may not know of.
    is_restricted: bool,
}

impl ModernGroup {
    /// Whether subscribed topics have other partitions than the targets, or patterns match other topics.
    pub(super) fn topics_changed(&mut self, now: Duration, topics: &dyn Topics) -> bool {
        let version = topics.version();
        if let Some((seen, at)) = self.topics_seen {
            let is_early = !self.patterns.is_empty() && now < at + MATCHING_INTERVAL;
            if seen == version || is_early {
                return false;
            }
        }
        self.topics_seen = Some((version, now));
        self.compile_patterns();
        self.resolve(topics).hash() != self.metadata_hash
    }

    /// Begins a group epoch with the topics of now.
    pub(super) fn rebalance(&mut self, now: Duration, topics: &dyn Topics) {
        self.topics_seen = Some((topics.version(), now));
        self.rebalance_members(topics);
    }

    /// Begins a group epoch: every member gets a new target.
    pub(super) fn rebalance_members(&mut self, topics: &dyn Topics) {
        self.epoch = self.epoch.saturating_add(1);
        self.unsaved.epoch = true;
        let wanted: BTreeSet<&StrBytes> =
            self.members.values().filter_map(|member| member.topic_regex.as_ref()).collect();
        self.patterns.retain(|pattern, _| wanted.contains(pattern));
        self.compile_patterns();
        let resolved = self.resolve(topics);
        let metadata_hash = resolved.hash();
        let subscriber =
            |member: &Member| Rc::clone(&resolved.subscriptions[&member.subscription()]);
        let members = self.members.values().map(|member| Subscriber {
            order: member.instance_id.as_ref().unwrap_or(&member.member_id),
            rack_id: member.rack_id.as_ref(),
            topics: subscriber(member),
            target: &member.target,
        });
        let group = Subscriptions { members: members.collect(), topics: resolved.topics };
        let targets = self.assignor().assign(&group);
        self.metadata_hash = metadata_hash;
        let ids: Vec<StrBytes> = self.members.keys().cloned().collect();
        for (id, target) in ids.into_iter().zip(targets) {
            let member = &self.members[&id];
            if member.target != target {
                self.put(Member { target, ..member.clone() });
            }
        }
    }

    /// A member that still gives partitions back also gives back the topics that it no longer subscribes to.
    pub(super) fn unsubscribe(&mut self, mut member: Member, topics: &dyn Topics) -> Member {
        if member.state == MemberState::UnrevokedPartitions {
            self.compile_patterns();
            let subscribed = find(&self.patterns, &member, topics).topics;
            let subscribed: BTreeSet<Uuid> = subscribed.iter().map(|topic| topic.id).collect();
            member.unsubscribe(|id| subscribed.contains(&id));
            self.put(member.clone());
        }
        member
    }

    /// After a change of the coordinator patterns are not compiled yet. They were valid when their members joined.
    fn compile_patterns(&mut self) {
        for pattern in self.members.values().filter_map(|member| member.topic_regex.as_ref()) {
            if !self.patterns.contains_key(pattern)
                && let Ok(compiled) = compile(pattern)
            {
                self.patterns.insert(pattern.clone(), compiled);
            }
        }
    }

    fn resolve(&self, topics: &dyn Topics) -> Resolved<'_> {
        let mut resolved = Resolved::default();
        for member in self.members.values() {
            let key = member.subscription();
            if resolved.subscriptions.contains_key(&key) {
                continue;
            }
            let found = find(&self.patterns, member, topics);
            let ids: Rc<BTreeSet<Uuid>> =
                Rc::new(found.topics.iter().map(|topic| topic.id).collect());
            if found.is_restricted {
                resolved.restricted.push(Rc::clone(&ids));
            }
            resolved.subscriptions.insert(key, ids);
            resolved.topics.extend(found.topics.into_iter().map(|topic| (topic.id, topic)));
        }
        resolved
    }
}

/// The topics that a member subscribes to.
fn find(patterns: &BTreeMap<StrBytes, Regex>, member: &Member, topics: &dyn Topics) -> Found {
    let (mut names, mut is_restricted) = (member.topic_names.clone(), false);
    if let Some(pattern) = member.topic_regex.as_ref().and_then(|pattern| patterns.get(pattern)) {
        let matching = topics.matching(pattern);
        let count = matching.len();
        let visible = topics.visible(matching, member);
        is_restricted = visible.len() < count;
        names.extend(visible);
    }
    Found { topics: names.iter().filter_map(|name| topics.find(name)).collect(), is_restricted }
}

impl Resolved<'_> {
    /// The same on every broker: FNV-1a over ids, partitions and racks. 0 without topics, as for a new group.
    fn hash(&self) -> i64 {
        if self.topics.is_empty() {
            return 0;
        }
        let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
        let mut add = |bytes: &[u8]| {
            for byte in bytes {
                hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
            }
        };
        for topic in self.topics.values() {
            add(&topic.id.0);
            add(&topic.partitions.to_be_bytes());
            for rack in topic.racks.iter().flatten() {
                add(rack.as_bytes());
                add(&[0xff]);
            }
        }
        // A topic that one member gains or loses may be there for others before and after.
        for topics in &self.restricted {
            topics.iter().for_each(|id| add(&id.0));
            add(&[0xff]);
        }
        i64::from_ne_bytes(hash.to_ne_bytes())
    }
}
