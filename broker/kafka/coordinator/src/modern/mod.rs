//! Groups whose members have epochs, as a state machine without I/O: the consumer protocol (KIP-848), and the
//! members of share groups (KIP-932).
//!
//! **Overview.** [`ModernGroup::heartbeat`] takes a heartbeat, the time and the topics, and returns
//! [`Effect`](super::group::Effect)s. The coordinator assigns partitions itself: a change of
//! members, subscriptions or topics raises the group epoch and computes a new target assignment for
//! every member. Each member then converges to its target independently ([`reconcile`]): it revokes
//! partitions, and acquires those that no other member owns.
//!
//! ```text
//!           target is complete                        gives partitions back
//!   Stable <------------------- UnreleasedPartitions <---------------------- UnrevokedPartitions
//!     |                                  ^                                            ^
//!     +--- new group epoch --------------+--------------------------------------------+
//! ```
//!
//! **Contract.** As in [`group`](super::group): a response that follows a `Persist` must not be
//! sent before the change is durable. [`ModernGroup::take_change`] returns the members that changed
//! since it was last called; heartbeats without a change write nothing.
//!
//! **Invariants.** A partition is read by at most one member: no partition is assigned to, or being
//! revoked from, two members (I13). Epochs only grow. A lost response can be repeated: the previous
//! epoch is accepted if the client owns only partitions that it is allowed to read.
//!
//! Members of a share group read the same partitions, so each receives its target assignment
//! immediately.
//!
//! **Migration.** A classic consumer group turns into this one when a member of the new protocol joins, and back
//! when the last one has left. Members of the classic protocol continue with JoinGroup, SyncGroup and Heartbeat
//! ([`classic`]).
//!
//! **Differences from Kafka.** The target is computed at once with each new group epoch, so that there is no
//! state `Assigning`. The uniform assignor prefers partitions with a replica in the member's rack.
//!
//! | file | content |
//! |---|---|
//! | `modern_group` | members, epochs, and the owner of each partition |
//! | `heartbeat`, `leave`, `expiry` | the events |
//! | `reconcile` | the steps of one member |
//! | `rebalance`, `assignor/` | new targets |
//! | `classic`, `migration` | members and groups of the classic protocol |
//! | `record` | the state in the metadata |

mod assignor;
mod classic;
mod classic_protocol;
mod event;
mod expiry;
mod heartbeat;
mod leave;
mod member;
mod migration;
mod modern_group;
mod partitions;
mod rebalance;
mod reconcile;
mod record;
#[cfg(test)]
mod tests;
mod topics;

pub use assignor::Assignor;
pub use event::{HeartbeatAnswer, HeartbeatError, HeartbeatRequest};
pub use member::{Member, MemberState};
pub use modern_group::{GroupKind, ModernGroup, ModernOptions, ModernState};
pub use partitions::Partitions;
pub use record::ModernChange;
pub use topics::{SubscribedTopic, TenantTopics, Topics};

/// The member epoch in a heartbeat of a member that leaves for good.
pub const LEAVE: i32 = -1;
/// The member epoch in a heartbeat of a static member that will return, and its epoch until then.
pub const LEFT_STATIC: i32 = -2;
