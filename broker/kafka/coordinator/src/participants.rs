//! The members of a group of any protocol, and which of them a rebalance waits for.

use strandline_protocol::codec::StrBytes;

use super::any_group::AnyGroup;

/// Clients choose these texts, and the history keeps them after the member has left.
const TEXT_BYTES_MAX: usize = 128;

/// A member, as people recognize it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Participant {
    pub member_id: StrBytes,
    pub client_id: StrBytes,
    /// The client's address after a `/`.
    pub client_host: StrBytes,
}

impl Participant {
    pub(super) fn new(member_id: &StrBytes, client_id: &StrBytes, client_host: &StrBytes) -> Self {
        let [member_id, client_id, client_host] =
            [member_id, client_id, client_host].map(StrBytes::clone);
        Self { member_id, client_id, client_host }
    }

    /// A copy of bounded size that keeps no request alive.
    pub(super) fn detached(&self) -> Self {
        let clip = |text: &StrBytes| text[..text.floor_char_boundary(TEXT_BYTES_MAX)].into();
        let [member_id, client_id, client_host] =
            [&self.member_id, &self.client_id, &self.client_host].map(clip);
        Self { member_id, client_id, client_host }
    }
}

impl AnyGroup {
    pub(super) fn participant(&self, member_id: &str) -> Option<Participant> {
        match self {
            Self::Classic(group) => group.participant(member_id),
            Self::Modern(group) => group.participant(member_id),
            Self::Streams(group) => group.participant(member_id),
        }
    }

    pub(super) fn participants(&self) -> Vec<Participant> {
        let ids: Vec<&StrBytes> = match self {
            Self::Classic(group) => group.members().map(|member| &member.member_id).collect(),
            Self::Modern(group) => group.members().map(|member| &member.member_id).collect(),
            Self::Streams(group) => group.member_ids().collect(),
        };
        ids.into_iter().filter_map(|id| self.participant(id)).collect()
    }

    /// One of the members that have to act before the rebalance can end.
    pub(super) fn awaited(&self) -> Option<Participant> {
        let member_id = match self {
            Self::Classic(group) => group.awaited(),
            Self::Modern(group) => group.awaited(),
            Self::Streams(group) => group.awaited(),
        };
        self.participant(member_id?)
    }

    pub(super) fn is_rebalancing(&self) -> bool {
        !matches!(self.state_name(), "Stable" | "Empty" | "Dead")
    }
}
