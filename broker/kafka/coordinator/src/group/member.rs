//! One member of a classic group.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use strandline_protocol::codec::StrBytes;

use super::event::{JoinRequest, Protocol, Token};

/// Memory of a member without its strings and bytes. Measured with a heap profile and rounded up; the
/// magnitude is sufficient.
const MEMBER_OVERHEAD_BYTES: usize = 512;

/// A member with its protocols and waiting requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Issued by the coordinator.
    pub member_id: StrBytes,
    /// Chosen by the operator: makes the member static (KIP-345).
    pub group_instance_id: Option<StrBytes>,
    pub client_id: StrBytes,
    /// The client's address after a `/`, as Kafka's tools show it.
    pub client_host: StrBytes,
    pub session_timeout: Duration,
    pub rebalance_timeout: Duration,
    /// Supported protocols, the preferred one first.
    pub protocols: Vec<Protocol>,
    /// The assignment of the last generation. Opaque.
    pub assignment: Bytes,
    /// Its waiting JoinGroup request.
    pub(super) awaiting_join: Option<Token>,
    /// Its waiting SyncGroup request.
    pub(super) awaiting_sync: Option<Token>,
    /// It does not know its id yet, so it cannot send heartbeats.
    pub(super) is_new: bool,
    /// It has not sent SyncGroup in this generation.
    pub(super) pending_sync: bool,
    /// When its session expires, unless one of its requests waits.
    pub(super) deadline: Duration,
}

impl Member {
    /// The member in a JoinGroup request.
    pub(super) fn new(member_id: StrBytes, request: &JoinRequest) -> Self {
        Self {
            member_id,
            group_instance_id: request.group_instance_id.clone(),
            client_id: request.client_id.clone(),
            client_host: request.client_host.clone(),
            session_timeout: request.session_timeout,
            rebalance_timeout: request.rebalance_timeout,
            protocols: request.protocols.clone(),
            assignment: Bytes::new(),
            awaiting_join: None,
            awaiting_sync: None,
            is_new: false,
            pending_sync: false,
            deadline: Duration::MAX,
        }
    }

    /// Static members keep their place while they are offline (KIP-345).
    pub fn is_static(&self) -> bool {
        self.group_instance_id.is_some()
    }

    pub fn metadata(&self, protocol: &str) -> Bytes {
        let found = self.protocols.iter().find(|offered| offered.name == *protocol);
        found.map_or_else(Bytes::new, |offered| offered.metadata.clone())
    }

    /// Whether the session can expire now. Members with a waiting request cannot send heartbeats; only the
    /// wait of new members is limited.
    pub(super) fn expects_heartbeat(&self) -> bool {
        self.is_new || (self.awaiting_join.is_none() && self.awaiting_sync.is_none())
    }

    /// The first of its protocols in `candidates`.
    pub(super) fn vote<'a>(&'a self, candidates: &BTreeSet<&str>) -> Option<&'a StrBytes> {
        let mut names = self.protocols.iter().map(|protocol| &protocol.name);
        names.find(|name| candidates.contains(name.as_str()))
    }

    /// Approximate memory.
    pub(super) fn size_bytes(&self) -> usize {
        let id = self.member_id.len() + self.group_instance_id.as_ref().map_or(0, |id| id.len());
        let client = self.client_id.len() + self.client_host.len();
        let protocols = self.protocols.iter().map(Protocol::size_bytes).sum::<usize>();
        // Ids are also keys in the group's maps.
        MEMBER_OVERHEAD_BYTES + 3 * id + client + protocols + self.assignment.len()
    }
}
