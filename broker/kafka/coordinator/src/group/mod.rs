//! Classic consumer groups as a state machine without I/O.
//!
//! **Overview.** [`ClassicGroup::handle`] takes an [`Event`] and the time, and returns [`Effect`]s. It has
//! no clock, sockets or storage; the driver is [`GroupCoordinator`](super::GroupCoordinator). Rules, their
//! order and error codes are those of Kafka's `GroupMetadataManager` and `ClassicGroup`. Metadata and
//! assignments of members are opaque, so consumers, Connect and schema registries work alike, with eager or
//! cooperative rebalancing.
//!
//! **Contract.** A response that follows an [`Effect::Persist`] must not be sent before the group's
//! record as of that moment is durable. A group is persisted when a generation begins (before
//! members join it), when its assignments are known (before members receive them), when a static
//! member gets a new member id, and when the last member leaves.
//!
//! **Invariants.** Every waiting request is answered exactly once. Generations only grow, and commits of
//! former ones are refused (I13). The leader is a member. In `Stable` every member has the assignment of
//! its generation. A group with members has a next deadline.
//!
//! **Differences from Kafka.** The beginning of a generation is durable too, so that a coordinator can
//! continue a rebalance after a crash, and no generation number is used twice. The leader's preference
//! breaks ties in the vote for a protocol. A repeated request ends the first waiting one with
//! REBALANCE_IN_PROGRESS.
//!
//! | event | Empty | PreparingRebalance | CompletingRebalance | Stable |
//! |---|---|---|---|---|
//! | join, new member | Preparing | waits | Preparing | Preparing |
//! | join, same metadata | 25 | waits | current generation | current generation; leader: Preparing |
//! | join, other metadata | 25 | waits | Preparing | Preparing |
//! | join, static, new id | Preparing | waits, former fenced | Preparing | keeps its place |
//! | sync | 25 | 27 | waits; leader: Stable | assignment |
//! | heartbeat | 25 | 27 | ok | ok |
//! | commit with generation | 25 | ok | 27 | ok |
//! | leave, session over | - | fewer to wait for | Preparing | Preparing |
//!
//! (25 is UNKNOWN_MEMBER_ID, 27 REBALANCE_IN_PROGRESS.)
//!
//! **References.** KIP-62, KIP-134, KIP-345, KIP-389, KIP-394, KIP-429, KIP-559, KIP-814.

mod classic_group;
mod event;
mod expiry;
mod join;
mod leave;
mod member;
mod options;
mod rebalance;
mod record;
mod state;
mod sync;

#[cfg(test)]
pub(super) mod tests;

pub use classic_group::ClassicGroup;
pub use event::{
    Answer, Effect, Event, JoinAnswer, JoinRequest, JoinedMember, LeaveRequest, LeavingMember,
    Protocol, SyncAnswer, SyncRequest, Token,
};
pub use member::Member;
pub use options::GroupOptions;
pub use state::GroupState;
