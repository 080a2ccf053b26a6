//! A leader that its followers cannot reach hands over to one of them.
//!
//! Heartbeats and replication use different ports. If only the second is blocked, or only the links
//! to its followers are cut, the leader stays alive, loses its followers, and refuses all writes.
//! The follower that was last in sync has every committed record, because nothing is committed
//! without it. It becomes the leader if it cannot reach this broker, and can reach enough others.
//! So the leadership never moves back and forth.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_metadata::records::{AlterPartition, HandOver, InSyncReplica};
use strandline_metadata::{PartitionRegistration, Topology};
use strandline_protocol::TopicPartition;

use super::leadership_transfer::CONCURRENT_TRANSFERS;
use super::replication::Replication;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Replication {
    pub(super) async fn hand_over_while_unreachable(self: Arc<Self>) {
        let mut changes = self.metadata().watch();
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            changes.mark_unchanged();
            if !self.hand_over_stuck().await && changes.changed().await.is_err() {
                return;
            }
        }
    }

    /// Returns whether a partition refuses writes although a complete replica is alive.
    async fn hand_over_stuck(&self) -> bool {
        let (topology, own) = (self.metadata().topology(), self.node_id());
        let is_live = |id: &&i32| topology.is_live(**id, None);
        let stuck: Vec<_> = self
            .transferable(&topology)
            .filter(|(_, it)| {
                it.isr.len() < it.min_isr && it.eligible.iter().any(|id| is_live(&id))
            })
            .collect();
        let mut reached = BTreeMap::new();
        for (_, partition) in &stuck {
            for candidate in partition.eligible.iter().filter(is_live) {
                if !reached.contains_key(candidate) {
                    reached.insert(*candidate, self.replication_peers(*candidate).await);
                }
            }
        }
        let transfers = stuck.iter().filter_map(|(tp, partition)| {
            let can_lead = |id: &&i32| {
                let Some(Some(reached)) = reached.get(*id) else { return false };
                let followers = partition.replicas.iter().filter(|id| reached.contains(id));
                !reached.contains(&own) && followers.count() + 1 >= partition.min_isr
            };
            Some((*tp, *partition, *partition.eligible.iter().find(can_lead)?))
        });
        let (transfers, mut count) = (transfers.collect::<Vec<_>>(), 0);
        for some in transfers.chunks(CONCURRENT_TRANSFERS) {
            let running: Vec<_> =
                some.iter().map(|(tp, it, to)| self.hand_over(&topology, *tp, it, *to)).collect();
            count += join_all(running).await.into_iter().filter(|is_done| *is_done).count();
        }
        if count > 0 {
            tracing::warn!(
                count,
                "followers cannot reach this broker, so it has transferred leaderships. Check that \
                 both UDP ports of cluster.listener are open"
            );
        }
        !stuck.is_empty()
    }

    /// Only an in-sync replica can be appointed. Both changes are proposed at once, because the
    /// leader would remove the successor again in between.
    async fn hand_over(
        &self,
        topology: &Topology,
        TopicPartition { topic_id, partition }: TopicPartition,
        registration: &PartitionRegistration,
        successor: i32,
    ) -> bool {
        let PartitionRegistration { leader_epoch, partition_epoch, .. } = *registration;
        let member = |broker_id: i32| {
            Some(InSyncReplica {
                broker_id,
                incarnation: topology.brokers.get(&broker_id)?.incarnation,
            })
        };
        let isr = registration.isr.iter().copied().chain([successor]).filter_map(member).collect();
        let admit = AlterPartition {
            topic_id,
            partition,
            leader_epoch,
            partition_epoch,
            isr,
            ..Default::default()
        };
        let appoint = HandOver { topic_id, partition, leader_epoch, successor };
        let metadata = self.metadata();
        futures::future::join(metadata.propose(admit), metadata.propose(appoint)).await.1.is_ok()
    }
}
