//! The partitions of this broker: leadership, visibility, waiting requests.
//!
//! **Overview.** The [`Applier`] applies the metadata to [`Partitions`]. Each [`Partition`] feeds a
//! [`Replica`](replica::Replica), a state machine without I/O that leads or follows. When the high
//! watermark moves, it completes [producers](purgatory::DelayedProduce) and wakes [consumers](purgatory::DelayedFetch).
//!
//! ```text
//!  leader:    journal ──durable──> Partition ──> FollowerSession ──> FollowerStream ══stream══>
//!  follower:  ══stream══> LeaderStream ──> Partition ──> journal ──durable──> LeaderStream ══> acknowledgement
//! ```
//!
//! [`Replication`] holds the streams, one in each direction between two brokers, and proposes in-sync replicas.
//! `leadership_transfer` changes leaders without an error for clients, `throttle` limits replicas that catch up, and the
//! [`Balancer`] moves replicas.
//!
//! **Invariants.** I2, I5, I6, I7, I8, I9, I21; see `leader`, `follower`, `restart_check` and `applier`.

#![allow(missing_docs, reason = "the library of one binary, not of others")]
#![cfg_attr(
    test,
    allow(
        clippy::unwrap_used,
        clippy::too_many_lines,
        clippy::type_complexity,
        reason = "a test panics, and tells one story"
    )
)]

mod applier;
#[cfg(test)]
mod applier_test;
mod audit_topic;
mod balancer;
pub mod batch_validation;
#[cfg(test)]
mod batch_validation_test;
mod broker_loads;
pub mod compaction;
mod deleted_ends;
pub mod epoch_history;
mod event_log;
pub mod follower;
mod follower_session;
mod from_leader;
mod high_watermarks;
pub mod leader;
mod leadership_transfer;
mod messages;
mod outgrown_moves;
pub mod packer;
#[cfg(test)]
mod packer_test;
mod partition;
mod partitions;
pub mod purgatory;
mod push_compression;
mod queue;
mod reach;
pub mod read;
mod read_only;
mod records;
pub mod replica;
mod replication;
mod restart_check;
mod session_starts;
mod slow_broker;
mod table_hold;
mod throttle;
pub mod tier;
mod to_follower;
mod topic;
mod traffic;
mod transaction_markers;
mod unfit_leader;
mod visits;

pub use applier::Applier;
pub use audit_topic::AuditTopic;
pub use balancer::{Balancer, balances_traffic, will_rebalance};
pub use broker_loads::{BrokerLoad, BrokerLoads};
pub use event_log::PartitionEvent;
pub use high_watermarks::HighWatermarks;
pub use leader::Leadership;
pub use outgrown_moves::OutgrownMoves;
pub use partition::{Acks, Isolation, Partition, RecoveringLog};
pub use partitions::Partitions;
pub use purgatory::{DelayedFetch, DelayedProduce, FetchWatcher};
pub use reach::Survey;
pub use replication::{Replication, ReplicationUsage, ZoneUsage};
pub use slow_broker::Verdict;
pub use topic::TopicHandle;
pub use traffic::{Traffic, TrafficCounter};
pub use transaction_markers::TransactionMarkers;
