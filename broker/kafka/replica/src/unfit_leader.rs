//! Finds the leaderships that another replica would serve better, and transfers them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::{StreamExt as _, stream};
use strandline_metadata::{PartitionRegistration, Topology};

use super::leader::FAST_MEMBERS_MIN;
use super::leadership_transfer::{CONCURRENT_TRANSFERS, TRANSFER_TIMEOUT_MAX, Transfer};
use super::partition::Partition;
use super::replication::Replication;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const UNREACHABLE: &str =
    "followers cannot reach it; check that both UDP ports of cluster.listener are open";

impl Replication {
    pub(super) async fn transfer_while_unfit(self: Arc<Self>) {
        let (mut was_full, mut settled_index) = (false, 0);
        loop {
            tokio::time::sleep(CHECK_INTERVAL).await;
            let (is_full, topology) = (self.loads().is_full(), self.metadata().topology());
            // A disk that is full only until the next file is recycled is no reason to move clients.
            if std::mem::replace(&mut was_full, is_full) && is_full {
                self.transfer_all(self.to_brokers_with_space(&topology).await, "its disk is full")
                    .await;
            } else if topology.is_set_aside(self.node_id()) {
                // It may lead again while it is the only in-sync replica, or on request.
                self.transfer_all(self.to_followers(&topology, |_| true), "it is set aside").await;
            }
            let cut_off = self.peer_failures().cut_off.clone();
            if topology.index != settled_index || !cut_off.is_empty() {
                match self.to_reachable_followers(&topology, &cut_off).await {
                    Some(transfers) => self.transfer_all(transfers, UNREACHABLE).await,
                    None => settled_index = topology.index,
                }
            }
        }
    }

    async fn transfer_all(&self, transfers: Vec<Transfer>, cause: &str) {
        let begin = |transfer| self.transfer(transfer, Partition::has_in_sync_follower);
        let transfers: Vec<_> = transfers.into_iter().map(begin).collect();
        let outcomes: Vec<_> =
            stream::iter(transfers).buffer_unordered(CONCURRENT_TRANSFERS).collect().await;
        let count = outcomes.into_iter().flatten().count();
        if count > 0 {
            tracing::warn!(count, "this broker has transferred leaderships, because {cause}");
        }
    }

    async fn to_brokers_with_space(&self, topology: &Topology) -> Vec<Transfer> {
        if self.to_followers(topology, |_| true).is_empty() {
            return Vec::new();
        }
        let loads = self.loads().read().await;
        self.to_followers(topology, |id| loads.get(&id).is_some_and(|load| !load.is_full))
    }

    /// Producers get little from this broker anyway, so a long wait costs them nothing.
    fn to_followers(&self, topology: &Topology, is_fit: impl Fn(i32) -> bool) -> Vec<Transfer> {
        let transfers = self.transferable(topology).filter_map(|(tp, it)| {
            let can_lead = |id: &i32| *id != it.leader && it.isr.contains(id) && is_fit(*id);
            let successor = it.replicas.iter().copied().find(can_lead)?;
            let timeout = Some(TRANSFER_TIMEOUT_MAX);
            Some(Transfer { tp, leader_epoch: it.leader_epoch, successor, timeout })
        });
        transfers.collect()
    }

    /// Heartbeats and replication use different ports. If only the second is blocked, or only the links
    /// to its followers are cut, a leader stays alive and commits nothing. A follower with every
    /// committed record takes over if it cannot reach this broker, and can reach enough others. The
    /// leadership therefore never moves back and forth.
    ///
    /// `None` if no partition is stuck in that way.
    async fn to_reachable_followers(
        &self,
        topology: &Topology,
        cut_off: &[i32],
    ) -> Option<Vec<Transfer>> {
        let led = self.transferable(topology);
        let asked: BTreeSet<i32> = led.flat_map(|(_, it)| successors(it, cut_off).0).collect();
        let asked = asked.into_iter().filter(|id| topology.is_live(*id, None));
        let answers = join_all(asked.map(async |id| (id, self.replication_peers(id).await))).await;
        answers.first()?;
        let reached: BTreeMap<_, _> = answers.into_iter().collect();
        let transfers = self.transferable(topology).filter_map(|(tp, it)| {
            let (candidates, needed) = successors(it, cut_off);
            let can_lead = |id: &i32| {
                let Some(Some(peers)) = reached.get(id) else { return false };
                let followers = it.replicas.iter().filter(|id| peers.contains(id));
                !peers.contains(&it.leader) && followers.count() + 1 >= needed
            };
            let successor = candidates.into_iter().find(can_lead)?;
            Some(Transfer { tp, leader_epoch: it.leader_epoch, successor, timeout: None })
        });
        Some(transfers.collect())
    }
}

/// The replicas that may take over from a leader which has lost too many followers, and how many
/// replicas they need for their own ISR.
fn successors(partition: &PartitionRegistration, cut_off: &[i32]) -> (Vec<i32>, usize) {
    if partition.isr.len() < partition.min_isr {
        return (partition.eligible.to_vec(), partition.min_isr);
    }
    let lost: Vec<i32> = partition.isr.iter().copied().filter(|id| cut_off.contains(id)).collect();
    let needed = partition.min_isr.max(FAST_MEMBERS_MIN);
    (if partition.isr.len() - lost.len() < needed { lost } else { Vec::new() }, needed)
}
