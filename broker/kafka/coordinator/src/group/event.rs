//! Inputs and outputs of the state machine.

use std::time::Duration;

use bytes::Bytes;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;

use crate::modern::HeartbeatAnswer;

/// Identifies a waiting request. The driver never reuses one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token(pub u64);

/// An input of the state machine.
#[derive(Debug, Clone)]
pub enum Event {
    /// A client joins the next generation.
    Join(JoinRequest),
    /// A member requests its assignment; the leader sends all assignments.
    Sync(SyncRequest),
    /// Members leave.
    Leave(LeaveRequest),
    /// The requested time has come.
    Wake,
    /// The group is deleted or moves to another broker: all waiting requests get this error.
    Close(ErrorCode),
}

/// An action of the driver, in this order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Make the group's record durable. No later answer may leave before.
    Persist,
    /// Send an answer.
    Reply(Token, Answer),
}

/// The answer to a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// To JoinGroup.
    Join(JoinAnswer),
    /// To SyncGroup.
    Sync(SyncAnswer),
    /// To LeaveGroup: one code per member, in the order of the request.
    Leave(Result<Vec<ErrorCode>, ErrorCode>),
    /// To ConsumerGroupHeartbeat.
    Heartbeat(HeartbeatAnswer),
    /// To the requests of streams groups.
    Streams(Box<crate::streams::StreamsAnswer>),
}

/// An assignment protocol that a member supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Protocol {
    /// Its name, e.g. `range`.
    pub name: StrBytes,
    /// Data for the leader. Opaque.
    pub metadata: Bytes,
}

impl Protocol {
    /// Approximate memory.
    pub(crate) fn size_bytes(&self) -> usize {
        size_of::<Self>() + self.name.len() + self.metadata.len()
    }
}

/// A JoinGroup request.
#[derive(Debug, Clone)]
pub struct JoinRequest {
    /// Identifies the request.
    pub token: Token,
    /// Empty for a new member.
    pub member_id: StrBytes,
    /// Makes the member static (KIP-345).
    pub group_instance_id: Option<StrBytes>,
    pub client_id: StrBytes,
    pub client_host: StrBytes,
    pub session_timeout: Duration,
    pub rebalance_timeout: Duration,
    /// Kind of the group, e.g. `consumer` or `connect`.
    pub protocol_type: StrBytes,
    /// Supported protocols, the preferred one first.
    pub protocols: Vec<Protocol>,
    /// The id for a new member; the state machine makes no random numbers.
    pub new_member_id: StrBytes,
    /// Version 4 and later: a new dynamic member gets its id first and joins again with it, so that a lost
    /// response leaves no unknown member behind (KIP-394).
    pub requires_known_member_id: bool,
    /// Version 9 and later: a returning static leader can be told to skip the assignment (KIP-814).
    pub supports_skip_assignment: bool,
}

impl JoinRequest {
    /// Approximate memory of the member.
    pub fn size_bytes(&self) -> usize {
        super::member::Member::new(self.new_member_id.clone(), self).size_bytes()
    }
}

/// The response to JoinGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinAnswer {
    pub error: ErrorCode,
    /// The generation, -1 with an error.
    pub generation: i32,
    pub protocol_type: Option<StrBytes>,
    /// The selected protocol.
    pub protocol_name: Option<StrBytes>,
    /// The member id of the leader.
    pub leader: StrBytes,
    /// The leader must keep the existing assignments.
    pub skip_assignment: bool,
    pub member_id: StrBytes,
    /// All members, for the leader only.
    pub members: Vec<JoinedMember>,
}

impl JoinAnswer {
    /// A response with an error.
    pub fn refused(error: ErrorCode, member_id: StrBytes) -> Self {
        Self {
            error,
            generation: -1,
            protocol_type: None,
            protocol_name: None,
            leader: StrBytes::default(),
            skip_assignment: false,
            member_id,
            members: Vec::new(),
        }
    }
}

/// A member, as the leader sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JoinedMember {
    pub member_id: StrBytes,
    pub group_instance_id: Option<StrBytes>,
    /// Its metadata for the selected protocol.
    pub metadata: Bytes,
}

/// A SyncGroup request.
#[derive(Debug, Clone)]
pub struct SyncRequest {
    /// Identifies the request.
    pub token: Token,
    pub member_id: StrBytes,
    pub group_instance_id: Option<StrBytes>,
    /// The generation that it joined.
    pub generation: i32,
    /// The member's protocol type (version 5).
    pub protocol_type: Option<StrBytes>,
    /// The member's protocol (version 5).
    pub protocol_name: Option<StrBytes>,
    /// Assignments by member id, from the leader.
    pub assignments: Vec<(StrBytes, Bytes)>,
}

/// The response to SyncGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncAnswer {
    pub error: ErrorCode,
    pub protocol_type: Option<StrBytes>,
    /// The selected protocol.
    pub protocol_name: Option<StrBytes>,
    /// The member's assignment; empty if the leader sent none.
    pub assignment: Bytes,
}

impl SyncAnswer {
    /// A response with an error.
    pub fn refused(error: ErrorCode) -> Self {
        Self { error, protocol_type: None, protocol_name: None, assignment: Bytes::new() }
    }
}

/// A LeaveGroup request.
#[derive(Debug, Clone)]
pub struct LeaveRequest {
    /// Identifies the request.
    pub token: Token,
    pub members: Vec<LeavingMember>,
}

/// A member that leaves, or that an administrator removes by static id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeavingMember {
    /// Empty if only the static id is known.
    pub member_id: StrBytes,
    pub group_instance_id: Option<StrBytes>,
}
