//! Share groups (KIP-932): consumers read the same partitions, and acknowledge records one by one.
//!
//! **Overview.** Members and their partitions are those of a [`ModernGroup`](super::modern::ModernGroup). The leader of
//! a partition gives its records to the members: [`SharePartition`] decides which, [`ShareChanges`] makes its state
//! durable in the metadata, and [`ShareSessions`] has the partitions of each consumer.
//!
//! **Contract.** A record is delivered at least once and never more often than the limit, even if
//! the leader crashes. An acknowledgement is durable before its response is sent.
//! [`DeadLetterWriter`] writes each abandoned record at least once.
//!
//! **Bounds.** There are limits on the number of records between the first unfinished and the last
//! delivered one, on the number of sessions, and on the partitions per session. Windows are smaller
//! while the pool `queues` is full.

mod acknowledged_batch;
mod acknowledgement;
mod changes;
mod dead_letter;
mod dead_letter_service;
mod dead_letter_writer;
mod leader_partition;
mod sessions;
mod share_partition;
#[cfg(test)]
mod share_partition_test;
mod share_partitions;
mod share_settings;

pub use acknowledged_batch::AcknowledgedBatch;
pub use acknowledgement::Acknowledgement;
pub use changes::ShareChanges;
pub use dead_letter::PREFIX as DEAD_LETTER_HEADERS;
pub use dead_letter_service::DeadLetterService;
pub use dead_letter_writer::{DeadLetterWriter, check_dead_letter_topic};
pub use leader_partition::LeaderSharePartition;
pub use sessions::{NO_SESSION, Opened, ShareSessions};
pub use share_partition::{
    AcquireLimit, Acquired, DeadRecords, Failure, Hold, Member, RecordKey, Repair, RepairError,
    Repaired, ShareBatch, ShareLimits, SharePartition,
};
pub use share_partitions::SharePartitions;
pub use share_settings::{AutoOffsetReset, ShareSettings};
