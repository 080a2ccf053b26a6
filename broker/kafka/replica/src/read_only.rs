//! Partitions of a read-only replica. Consumers see a leader, but its log accepts batches as a
//! follower's does: with the offsets and epochs that they have in the original cluster.

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::PartitionRegistration;

use crate::replica::Replica;
use crate::{Leadership, Partition, Partitions};

impl Partition {
    /// Serves consumers, and takes no records of producers.
    pub fn lead_read_only(&self, registration: &PartitionRegistration) {
        self.close_appends();
        let leadership = Leadership {
            node_id: registration.leader,
            leader_epoch: registration.leader_epoch,
            partition_epoch: registration.partition_epoch,
            replicas: &registration.replicas,
            isr: &registration.isr,
            eligible: &[],
            replication_factor: 1,
            reassignment: None,
            successor: None,
            min_insync: 1,
            registered_min: 1,
            is_unclean: false,
            lag_max: Duration::ZERO,
            slow: None,
            cut_off: &[],
        };
        self.lead(leadership, Duration::ZERO);
    }
}

impl Partitions {
    /// Replaces a partition whose log was reset: a high watermark never goes back.
    pub fn renew(&self, former: &Partition) -> Arc<Partition> {
        let (topic, log) = (Arc::clone(former.topic()), Arc::clone(former.log()));
        let replica = Replica::new(log.log_start_offset());
        let partition = Partition::new(topic, log, replica, self.wakers().clone());
        self.insert(Arc::clone(&partition));
        partition
    }
}
