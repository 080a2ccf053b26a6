//! Graceful leadership transfer: stop appends, wait for the in-sync replicas, propose the successor. Clients try again at the
//! new leader, so that applications see no error.
//!
//! | cause | successor |
//! |---|---|
//! | controlled shutdown of this broker | the next in-sync replica |
//! | reassignment away from the leader, or a requested preferred election | the one that the metadata names |
//! | the preferred replica has been in sync for a while, with `auto.leader.rebalance.enable` | the same: this broker requests the election |
//! | this broker's disk is full | the next in-sync replica with space: see `full_disk` |
//! | this broker's disk is slow | the next in-sync replica: see `slow_disk` |
//! | this broker has restarted, and an in-sync follower has more records, or none reaches it | that follower, or the next one: see `restart_check` |
//! | no follower reaches this broker | the one that was last in sync: see `unreachable_leader` |

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::{self, FuturesUnordered};
use strandline_metadata::records::{ElectLeader, HandOver};
use strandline_metadata::{NO_BROKER, PartitionRegistration, ProposeError, Refusal, Topology};
use strandline_protocol::TopicPartition;
use strandline_settings::broker_settings::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS;
use strandline_supervisor::{Backoff, Job};

use super::partition::Partition;
use super::replication::Replication;

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Producers wait during a transfer. If it takes longer, the leader stays and tries again with twice the timeout: disks may be
/// slow.
const TRANSFER_TIMEOUT_MIN: Duration = Duration::from_secs(1);
const TRANSFER_TIMEOUT_MAX: Duration = Duration::from_secs(8);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// How often a preferred replica must be seen in sync before it leads again.
const STABILITY_CHECKS: u32 = 60;

/// Concurrent transfers share entries of the metadata log.
pub(super) const CONCURRENT_TRANSFERS: usize = 100;

impl Replication {
    /// Stops appends and waits until the in-sync replicas have all records, so that they can lead after the shutdown.
    pub async fn prepare_controlled_shutdown(&self) {
        let replicated = async {
            let all = || self.partitions().all().into_iter();
            while all().filter(|partition| partition.stop_appends_for_shutdown()).count() > 0 {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        if tokio::time::timeout(SHUTDOWN_TIMEOUT, replicated).await.is_err() {
            tracing::warn!("some replicas did not get all records before this broker stopped");
        }
    }

    /// Transfers leaderships to the successors that the metadata names.
    pub(super) async fn transfer_requested_leaderships(self: Arc<Self>) {
        let requested = &self.partitions().wakers().leadership_transfers;
        let mut running = FuturesUnordered::new();
        loop {
            while running.len() < CONCURRENT_TRANSFERS
                && let Some(tp) = requested.pop()
            {
                running.push(self.transfer_to_successor(tp));
            }
            tokio::select! {
                () = requested.changed() => {}
                Some(()) = running.next() => {}
            }
        }
    }

    async fn transfer_to_successor(&self, tp: TopicPartition) {
        let mut timeouts = Backoff::new(TRANSFER_TIMEOUT_MIN, TRANSFER_TIMEOUT_MAX);
        while let Some(partition) = self.partitions().get(&tp)
            && let Some(successor) = partition.successor()
        {
            let is_wanted = || partition.is_transferring_to(successor);
            if !self
                .transfer_leadership(&partition, successor, timeouts.next_pause(), is_wanted)
                .await
            {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        }
    }

    /// Kafka's automatic leader rebalance.
    pub(super) async fn elect_preferred_leaders(self: Arc<Self>, job: Job) {
        let interval = self.settings().get(&LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS);
        let interval = Duration::from_secs(interval);
        loop {
            tokio::time::sleep(interval).await;
            // A broker that keeps failing would interrupt the producers each time that it leads.
            let mut pending = lasting(interval / 5, || self.pending_preferred_elections()).await;
            if !pending.is_empty() {
                let loads = self.loads().read().await;
                pending.retain(|(_, id)| loads.get(id).is_some_and(|load| !load.is_full));
            }
            let elections =
                pending.into_iter().map(|(TopicPartition { topic_id, partition }, _)| {
                    self.metadata().propose(ElectLeader { topic_id, partition, unclean: false })
                });
            let elections = stream::iter(elections).buffer_unordered(CONCURRENT_TRANSFERS);
            let outcomes: Vec<_> = job.watch(elections.collect()).await;
            // An election is refused if the partition has changed, and the next check sees that.
            job.succeeded();
            let count = outcomes.iter().filter(|outcome| outcome.is_ok()).count();
            if count > 0 {
                tracing::info!(count, "moved leadership back to preferred replicas");
            }
        }
    }

    /// The partitions that this broker leads while their preferred replica is in sync, each with that replica.
    fn pending_preferred_elections(&self) -> HashSet<(TopicPartition, i32)> {
        let topology = self.metadata().topology();
        let pending = self.transferable(&topology).filter_map(|(tp, partition)| {
            let preferred = partition.replicas[0];
            let is_pending = preferred != self.node_id()
                && partition.isr.contains(&preferred)
                && topology.live_broker(preferred).is_some()
                && !topology.is_set_aside(preferred);
            is_pending.then_some((tp, preferred))
        });
        pending.collect()
    }

    /// The partitions that this broker leads and is not transferring yet.
    pub(super) fn transferable<'a>(
        &self,
        topology: &'a Topology,
    ) -> impl Iterator<Item = (TopicPartition, &'a PartitionRegistration)> + use<'a> {
        let own = self.node_id();
        topology.partitions().filter(move |(_, partition)| {
            partition.leader == own && partition.successor == NO_BROKER
        })
    }

    /// The partitions that this broker leads, with their in-sync followers in order of preference.
    pub(super) fn led_with_followers(&self) -> Vec<(TopicPartition, Vec<i32>)> {
        let (topology, own) = (self.metadata().topology(), self.node_id());
        let replicated =
            self.transferable(&topology).filter(|(_, partition)| partition.isr.len() > 1);
        let led = replicated.map(|(tp, partition)| {
            let replicas = partition.replicas.iter().copied();
            (tp, replicas.filter(|id| *id != own && partition.isr.contains(id)).collect())
        });
        led.collect()
    }

    /// Transfers a leadership that this broker's disk cannot serve. Producers get little from it
    /// anyway, so a long wait costs them nothing.
    pub(super) async fn shed(&self, tp: TopicPartition, successor: i32) -> bool {
        let Some(partition) = self.partitions().get(&tp) else { return false };
        let is_wanted = || partition.has_in_sync_follower(successor);
        self.transfer_leadership(&partition, successor, TRANSFER_TIMEOUT_MAX, is_wanted).await
    }

    /// Makes an in-sync replica the leader of a partition. Returns whether it leads now. The wait for that
    /// replica ends early if `is_wanted` becomes false.
    async fn transfer_leadership(
        &self,
        partition: &Partition,
        successor: i32,
        timeout: Duration,
        is_wanted: impl Fn() -> bool + Send + Sync,
    ) -> bool {
        let Some(leader_epoch) = partition.stop_appends() else {
            return false;
        };
        let tp = partition.topic_partition();
        let command =
            HandOver { topic_id: tp.topic_id, partition: tp.partition, leader_epoch, successor };
        let transferred = async {
            while !partition.is_ready_for(successor) {
                if !is_wanted() {
                    return Err(ProposeError::Refused(Refusal::IneligibleReplica));
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            self.metadata().propose(command).await
        };
        // If the change is committed after that, nothing is lost: the successor is in sync.
        let transferred = tokio::time::timeout(timeout, transferred).await;
        if !matches!(transferred, Ok(Ok(_))) {
            tracing::debug!(partition = %tp, successor, ?transferred, "cannot transfer the leadership now");
            partition.resume_appends(leader_epoch);
            return false;
        }
        self.partitions().applied(self.metadata().topology().index).await;
        true
    }
}

/// The items that `read` keeps returning for the whole `time`.
async fn lasting<T: Eq + Hash>(time: Duration, read: impl Fn() -> HashSet<T>) -> HashSet<T> {
    let mut items = read();
    for _ in 0..STABILITY_CHECKS {
        if items.is_empty() {
            break;
        }
        tokio::time::sleep(time / STABILITY_CHECKS).await;
        let current = read();
        items.retain(|item| current.contains(item));
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_replica_that_drops_out_briefly_has_to_wait_for_the_next_check() {
        let start = tokio::time::Instant::now();
        let in_sync = || match start.elapsed().as_secs() {
            40..43 => HashSet::from(["steady", "late"]),
            _ => HashSet::from(["steady", "flapping"]),
        };
        assert_eq!(lasting(Duration::from_secs(60), in_sync).await, HashSet::from(["steady"]));
    }
}
