//! The partitions of a fetch, as the read path needs them.

use std::sync::Arc;

use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partition;
use strandline_replica::read::{Limits, Position, Readable, Reader, Round};

use super::session_partitions::Wanted;
use crate::api::{Broker, RequestContext};

/// One partition of a fetch.
#[derive(Debug)]
pub(in crate::api) struct Entry {
    pub wanted: Wanted,
    /// `None` if the topic was not found.
    pub tp: Option<TopicPartition>,
    /// The partition, or the error of the fetch.
    pub partition: Result<Arc<Partition>, ErrorCode>,
    /// A replica in the rack of the client, which is to read there.
    pub nearby: Option<i32>,
    /// Whether the client is known to decompress zstd.
    pub has_zstd: bool,
}

/// Reads what is in memory of every partition, in order. Does not block.
pub(in crate::api) fn start_round<'a>(
    broker: &'a Broker,
    context: &'a RequestContext,
    entries: &'a [Entry],
    limits: Limits,
) -> Round<'a> {
    let shares = broker.shares_of(context);
    let reader = Reader {
        tier: broker.tier.as_ref(),
        markers: &broker.markers_ahead,
        originals: &broker.originals,
        tenant: context.tenant.name(),
        memory: &shares.memory,
        blocking: &shares.blocking,
        read_ahead: shares.read_ahead.as_ref(),
    };
    let partitions = entries.iter().map(|entry| {
        let partition = entry.partition.as_ref().map_err(|error| *error);
        (partition.map(|partition| &**partition as &dyn Readable), entry.position(broker))
    });
    Round::start(reader, limits, partitions)
}

impl Entry {
    fn position(&self, broker: &Broker) -> Position {
        // A leader applies a log start as soon as it has committed it.
        let committed_log_start = match &self.partition {
            Ok(partition) if partition.leader_epoch().is_none() => {
                let tp = partition.topic_partition();
                broker.metadata.tables().partition_state(&tp).log_start_offset
            }
            _ => 0,
        };
        Position {
            partition: self.wanted.partition,
            offset: self.wanted.fetch_offset,
            max_bytes: self.wanted.max_bytes,
            current_leader_epoch: self.wanted.current_leader_epoch,
            last_fetched_epoch: self.wanted.last_fetched_epoch,
            committed_log_start,
            nearby: self.nearby,
            keeps_packed: self.has_zstd,
        }
    }
}
