//! A group whose members have epochs: of the consumer protocol (KIP-848), the share protocol (KIP-932) or the streams
//! protocol (KIP-1071).

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::codec::{StrBytes, Uuid};

use crate::records::{GroupMemberProtocol, ModernGroupMember, ModernGroupRecord};

/// The state of a group that its coordinator continues after a change of owner.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ModernGroup {
    /// Everything but the members, of which it has none.
    pub record: ModernGroupRecord,
    /// Members by id.
    pub members: BTreeMap<StrBytes, Arc<ModernGroupMember>>,
}

impl ModernGroupRecord {
    /// `kind` of a streams group.
    pub const STREAMS: i8 = 2;

    /// Whether it is a streams group.
    pub fn is_streams(&self) -> bool {
        self.kind == Self::STREAMS
    }
}

impl ModernGroup {
    /// Whether a member subscribes to the topic, or is to read it because of a regular expression.
    pub fn is_subscribed_to(&self, topic_id: &Uuid, name: &str) -> bool {
        self.record.source_topics.iter().any(|source| *source == *name)
            || self.members.values().any(|member| {
                member.topic_names.iter().any(|subscribed| *subscribed == *name)
                    || member.target.iter().any(|topic| topic.topic_id == *topic_id)
            })
    }

    /// Applies a change: `record` holds the members that changed.
    pub fn update(&mut self, mut record: ModernGroupRecord, removed: &[StrBytes]) {
        for member_id in removed {
            self.members.remove(member_id);
        }
        for member in std::mem::take(&mut record.members) {
            let member = detached(member);
            self.members.insert(member.member_id.clone(), Arc::new(member));
        }
        record.group_id = record.group_id.detached();
        if record.topology.is_empty() {
            record.topology = std::mem::take(&mut self.record.topology);
            record.source_topics = std::mem::take(&mut self.record.source_topics);
            record.description = std::mem::take(&mut self.record.description);
        } else {
            record.topology = Bytes::copy_from_slice(&record.topology);
            record.source_topics.iter_mut().for_each(|name| *name = name.detached());
            record.description = Bytes::copy_from_slice(&record.description);
        }
        self.record = record;
    }

    /// The whole group as one record.
    pub(crate) fn to_record(&self) -> ModernGroupRecord {
        let members = self.members.values().map(|member| (**member).clone());
        ModernGroupRecord { members: members.collect(), ..self.record.clone() }
    }
}

/// Members change one by one: a slice would keep the bytes of all that changed with it.
fn detached(mut member: ModernGroupMember) -> ModernGroupMember {
    let detach = |text: &mut StrBytes| *text = text.detached();
    let texts = [
        &mut member.member_id,
        &mut member.client_id,
        &mut member.client_host,
        &mut member.principal,
    ];
    texts.into_iter().for_each(detach);
    let optional = [
        &mut member.instance_id,
        &mut member.rack_id,
        &mut member.topic_regex,
        &mut member.server_assignor,
    ];
    optional.into_iter().flatten().for_each(detach);
    member.topic_names.iter_mut().for_each(detach);
    member.streams = Bytes::copy_from_slice(&member.streams);
    for protocol in &mut member.classic_protocols {
        *protocol = GroupMemberProtocol {
            name: protocol.name.detached(),
            metadata: Bytes::copy_from_slice(&protocol.metadata),
        };
    }
    member
}
