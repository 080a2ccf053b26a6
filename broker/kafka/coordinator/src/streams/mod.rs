//! Streams groups (KIP-1071), as a state machine without I/O: the coordinator knows the topology of a Kafka Streams
//! application, and gives its members tasks.
//!
//! **Overview.** A task is one partition number of a subtopology. A change of members, topics or settings raises the group
//! epoch and computes a new target for every member. Each member moves to its target on its own: it gives tasks back, and
//! gets those that are free. A task with state moves to another process only after a warm-up has copied that state.
//!
//! **Contract.** As in [`modern`](super::modern): a response that follows a `Persist` must not be
//! sent before the change is durable.
//!
//! **Invariants.** A task is active on at most one member. A process holds a task in at most one
//! role, because two roles would share a state directory (I13). Epochs only grow.
//!
//! | file | content |
//! |---|---|
//! | `streams_group` | members, epochs, and the owner of each task |
//! | `heartbeat` | members join, stay and leave |
//! | `topology` | tasks and internal topics of a topology |
//! | `assignor` | new targets |
//! | `response`, `describe` | what members and operators are told |
//! | `record` | the state in the metadata |

mod assignor;
mod describe;
mod heartbeat;
mod member;
mod options;
mod record;
mod response;
mod streams_group;
mod tasks;
#[cfg(test)]
mod tests;
mod topology;
mod validation;
mod warmup;

pub use heartbeat::StreamsHeartbeat;
pub use options::StreamsOptions;
pub use record::partitions_read;
pub use response::{MISSING_INTERNAL_TOPICS, StreamsAnswer};
pub use streams_group::StreamsGroup;
pub use topology::topic_names;
pub use validation::validate_heartbeat;
