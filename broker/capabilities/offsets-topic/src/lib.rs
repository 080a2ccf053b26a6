//! `__consumer_offsets` as a derived topic, for lag monitors that read it (`offsets.topic.enable`).
//!
//! Every broker has all groups in its image of the metadata. The leader of each partition of the
//! topic compares the groups of that partition with its log, and appends the difference:
//!
//! ```text
//! commit ──> metadata ──> GroupWatch: which groups ──> Ledger: which records ──> log
//!                                                         ^                       │
//!                                                         └── once per leader epoch
//! ```
//!
//! A commit therefore never waits for the topic, and no broker takes an offset from it. One
//! comparison repairs whatever the log has missed, whether by a failover, a restore or the setting.
//!
//! | module | what it holds |
//! |---|---|
//! | `format` | Kafka's keys and values |
//! | `group` | the records that a group has now |
//! | `ledger` | what a log has, and what it needs next; a state machine without I/O |
//! | `writer` | connects a ledger to a partition |
//! | `replicas` | how the topic's replicas follow the size of the cluster; no I/O |
//! | `publisher` | the job: creates the topic, follows leadership, and reports health |

mod format;
mod group;
mod ledger;
#[cfg(test)]
mod model_test;
mod publisher;
mod replicas;
mod writer;

pub use publisher::OffsetsTopic;
