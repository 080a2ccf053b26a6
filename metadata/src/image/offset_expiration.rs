//! Expiration of committed offsets (KIP-211).
//!
//! | group | offsets that expire | age counts from |
//! |---|---|---|
//! | without members | all | the commit, or when the last member left if that is later |
//! | stable consumer group | those of topics that no member subscribes to | the commit |
//! | consumer group with member epochs | those of topics that no member reads | the commit |
//! | any other | none | |
//!
//! A commit of an old request version brings its own time to live, which replaces the retention. The
//! offsets that record which dead letters were put back never expire.

use std::collections::BTreeSet;

use strandline_protocol::codec::Uuid;
use strandline_protocol::subscription;

use super::group_offsets::StoredOffset;
use super::modern_group::ModernGroup;
use super::tables::GroupEntry;
use super::topology::Topology;
use crate::level;
use crate::records::GroupRecord;

/// `GroupRecord::state` of a group whose members have their assignments.
const STABLE: i8 = 2;

/// Begins the metadata of the offsets that record which dead letters were put back (lasting).
pub const RETURNED_MARK: &str = "strandline.returned=";

/// Decides which offsets expire at a given time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OffsetExpiration<'a> {
    pub(crate) topology: &'a Topology,
    /// Milliseconds since 1970.
    pub(crate) now: i64,
    pub(crate) retention_ms: i64,
}

/// The topics whose offsets a group still needs.
enum Needed<'a> {
    None,
    Topics(BTreeSet<&'a str>),
    /// Of a group whose members have epochs.
    Subscribed(&'a ModernGroup),
    All,
}

impl OffsetExpiration<'_> {
    /// Whether something of the group expires, or nothing is left of it.
    pub(crate) fn is_due(&self, group: &GroupEntry) -> bool {
        let is_old = |(_, offset): (_, &StoredOffset)| self.is_old(group, offset);
        if group.offsets.is_empty() {
            // As in Kafka, share groups stay until they are deleted.
            return is_idle(group) && group.pending.is_empty() && !group.is_share();
        }
        // Subscriptions are read only where the age says that something may expire.
        group.offsets.iter().any(is_old) && {
            let needed = needed(group);
            let mut offsets = group.offsets.iter();
            offsets.any(|(topic, offset)| self.expires(group, &needed, topic, offset))
        }
    }

    /// Forgets what expires. Answers whether nothing is left that the group is kept for.
    pub(crate) fn expire(&self, group: &mut GroupEntry) -> bool {
        let before = group.clone();
        let needed = needed(&before);
        let offsets = &mut group.offsets;
        offsets.retain(|topic, offset| !self.expires(&before, &needed, topic, offset));
        let is_kept = !before.pending.is_empty() || before.is_share();
        offsets.is_empty() && is_idle(&before) && !is_kept
    }

    fn expires(
        &self,
        group: &GroupEntry,
        needed: &Needed<'_>,
        topic_id: &Uuid,
        offset: &StoredOffset,
    ) -> bool {
        let is_needed = match needed {
            Needed::None => false,
            Needed::All => true,
            Needed::Subscribed(group) => {
                let topic = self.topology.topic(topic_id);
                group.is_subscribed_to(topic_id, topic.map_or("", |topic| &topic.name))
            }
            Needed::Topics(names) => {
                let topic = self.topology.topic(topic_id);
                topic.is_some_and(|topic| names.contains(topic.name.as_str()))
            }
        };
        if self.topology.level >= level::QUEUES && offset.metadata().starts_with(RETURNED_MARK) {
            return false;
        }
        // What is decided next may go back to it.
        let is_pending = level::allows(self.topology.level, level::ORDERED_OFFSETS)
            && group.has_pending(topic_id, offset.partition);
        !is_needed && !is_pending && self.is_old(group, offset)
    }

    fn is_old(&self, group: &GroupEntry, offset: &StoredOffset) -> bool {
        if offset.expire_timestamp() >= 0 {
            return self.now >= offset.expire_timestamp();
        }
        let emptied = match (&group.record, &group.modern) {
            (Some(record), _) if record.members.is_empty() => record.state_timestamp,
            (_, Some(modern)) if modern.members.is_empty() => modern.record.state_timestamp,
            _ => i64::MIN,
        };
        self.now.saturating_sub(offset.commit_timestamp.max(emptied)) >= self.retention_ms
    }
}

pub(crate) fn is_idle(group: &GroupEntry) -> bool {
    let (record, modern) = (group.record.as_ref(), group.modern.as_ref());
    record.is_none_or(|record| record.members.is_empty())
        && modern.is_none_or(|modern| modern.members.is_empty())
}

fn needed(group: &GroupEntry) -> Needed<'_> {
    if let Some(modern) = &group.modern {
        return if modern.members.is_empty() { Needed::None } else { Needed::Subscribed(modern) };
    }
    match &group.record {
        Some(record) if !record.members.is_empty() => {
            subscribed(record).map_or(Needed::All, Needed::Topics)
        }
        _ => Needed::None,
    }
}

/// The topics that the members of a stable consumer group read; `None` where that is not known.
fn subscribed(record: &GroupRecord) -> Option<BTreeSet<&str>> {
    let protocol = record.protocol_name.as_ref()?;
    if record.state != STABLE || record.protocol_type != subscription::CONSUMER {
        return None;
    }
    let mut topics = BTreeSet::new();
    for member in &record.members {
        let offered = member.protocols.iter().find(|p| p.name == *protocol)?;
        topics.extend(subscription::topics(&offered.metadata)?);
    }
    Some(topics)
}
