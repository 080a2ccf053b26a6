//! Packs a produced batch before it is appended (ADR 0055).

use std::sync::Arc;

use bytes::Bytes;
use strandline_metadata::level;
use strandline_replica::Partition;

use crate::api::Broker;

/// A larger batch would hold up the other connections of its thread for over a millisecond.
const INLINE_BYTES_MAX: usize = 256 << 10;

/// Whether a valid batch is to be passed to [`pack`].
pub(super) fn is_due(broker: &Broker, partition: &Partition, batch: &[u8]) -> bool {
    let topic = partition.topic();
    // The bills and quotas of tenants are computed from the sizes of logs.
    partition.packer.tries(batch)
        && topic.tenant.is_empty()
        && topic.config().packs
        && broker.metadata.topology().level >= level::EIGHTH
}

/// The batch to append: the packed one, or the original if that does not shrink enough.
pub(super) async fn pack(broker: &Broker, partition: &Arc<Partition>, original: Bytes) -> Bytes {
    let packed = if original.len() <= INLINE_BYTES_MAX {
        partition.packer.pack(&original)
    } else {
        let (partition, batch) = (Arc::clone(partition), original.clone());
        broker.blocking.run(move || partition.packer.pack(&batch)).await.flatten()
    };
    let Some(packed) = packed else { return original };
    broker.metrics.packing.packed_batches.inc();
    broker.metrics.packing.saved_bytes.inc_by((original.len() - packed.len()) as u64);
    packed
}
