//! Transactions: the driver around the state machine in the metadata.
//!
//! **Overview.** A transactional id hashes to a coordinator shard, as a group does. Its producer
//! and its last transaction are a row in the metadata, which only `apply` changes
//! (`metadata/src/apply/transactions.rs` describes the states). A single entry decides a
//! transaction and makes its offsets take effect (I15). The owner of the shard then sends markers
//! to the leaders of all partitions and proposes that the transaction is complete.
//!
//! **Data.** Only timers are kept in memory. A broker that takes over a shard resends the markers
//! of every decided transaction, and a partition that already has the marker responds with it.
//!
//! **Partitions.** With the old protocol, the coordinator adds partitions to a transaction. With
//! KIP-890, the partition's leader does so when it receives the first batch. In both cases, a
//! leader lets a transaction begin in its log only after its own image shows that the transaction
//! is ongoing and includes the partition (I16); see [`Participation`].
//!
//! | file | what it does |
//! |---|---|
//! | `transaction_coordinator` | requests of producers |
//! | `participation` | transactions as partitions and groups see them |
//! | `send_markers` | sends markers until every partition has one |
//! | `pending_markers` | which partitions still lack the marker |
//! | `background_tasks` | resume transactions of new shards, abort after the timeout, expire unused ids |
//! | `timeouts` | which transactions have been open too long |

mod background_tasks;
mod options;
mod participation;
mod pending_markers;
mod send_markers;
mod timeouts;
mod transaction_coordinator;

pub use options::TransactionOptions;
pub(super) use participation::transaction_error;
pub use participation::{Participation, TransactionalProducer};
pub use transaction_coordinator::TransactionCoordinator;
