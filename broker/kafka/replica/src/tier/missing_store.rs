//! Partitions whose history this broker's settings do not account for.
//!
//! The metadata says what is in the object store. A broker that lacks a setting must not take its
//! local log for the whole partition.

use strandline_metadata::Metadata;

use crate::Partition;

/// Why a broker cannot do what needs the object store.
pub const NO_STORE: &str = "the topic is tiered, but tier.url is not set on this broker";

/// Whether a partition needs an object store, and this broker has none.
pub fn lacks_store(metadata: &Metadata, partition: &Partition) -> bool {
    let config = partition.topic().config();
    !config.has_store && (config.wants_store || begins_in_store(metadata, partition))
}

/// Whether the oldest records of a partition are in the object store, and not on this broker.
pub(super) fn begins_in_store(metadata: &Metadata, partition: &Partition) -> bool {
    let state = metadata.tables().partition_state(&partition.topic_partition());
    state.log_start_offset < state.tiered_end_offset.min(partition.log().local_log_start_offset())
}
