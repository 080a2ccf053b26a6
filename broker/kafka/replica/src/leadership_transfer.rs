//! Gives up leaderships: stops the appends, waits for the successor, and proposes it. Clients try again
//! at the new leader, so that applications see no error.
//!
//! | cause | successor |
//! |---|---|
//! | a reassignment away from the leader, or a preferred election | the one that the metadata names |
//! | this broker has restarted, and an in-sync follower has more records, or none reaches it | that follower, or the next one: see `restart_check` |
//! | this broker's disk is full, it is set aside, or its followers do not reach it | see `unfit_leader` |
//! | this broker cannot serve the log | the next in-sync replica |
//!
//! A broker that shuts down or steps aside loses all its leaderships in one entry of the metadata.

use std::collections::HashSet;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::future::OptionFuture;
use futures::stream::{self, FuturesUnordered};
use strandline_metadata::records::{AlterPartition, ElectLeader, HandOver, InSyncReplica};
use strandline_metadata::{NO_BROKER, PartitionRegistration, ProposeError, Topology};
use strandline_protocol::TopicPartition;
use strandline_settings::broker_settings::LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS;
use strandline_supervisor::{Backoff, Job};

use super::partition::Partition;
use super::replication::Replication;
use super::restart_check::next_in_turn;

const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Producers wait during a transfer. If it takes longer, the leader stays and tries again with twice the timeout: disks may be
/// slow.
const TRANSFER_TIMEOUT_MIN: Duration = Duration::from_secs(1);
pub(super) const TRANSFER_TIMEOUT_MAX: Duration = Duration::from_secs(8);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// How often a preferred replica must be seen in sync before it leads again.
const STABILITY_CHECKS: u32 = 60;

/// Concurrent transfers share entries of the metadata log.
pub(super) const CONCURRENT_TRANSFERS: usize = 100;

/// A leadership that this broker gives up.
#[derive(Debug, Clone, Copy)]
pub(super) struct Transfer {
    pub(super) tp: TopicPartition,
    pub(super) leader_epoch: i32,
    pub(super) successor: i32,
    /// How long producers wait until the successor has all records and leads. `None` if it cannot get
    /// them from this broker, so that only the committed ones are kept.
    pub(super) timeout: Option<Duration>,
}

impl Replication {
    /// Stops appends and waits until the in-sync replicas have all records, so that they can lead after the shutdown.
    pub async fn prepare_controlled_shutdown(&self) {
        let replicated = async {
            let all = || self.partitions().all().into_iter();
            while all().filter(|partition| partition.close_appends()).count() > 0 {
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
            let leader_epoch = partition.elected_epoch().unwrap_or(-1);
            let transfer =
                Transfer { tp, leader_epoch, successor, timeout: Some(timeouts.next_pause()) };
            if self.transfer(transfer, Partition::is_transferring_to).await.is_err() {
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

    /// Gives a leadership that this broker cannot serve to the next in-sync replica, if there is one.
    pub(super) fn abdicate(self: &Arc<Self>, tp: TopicPartition, of: &PartitionRegistration) {
        let Some(successor) = next_in_turn(self.node_id(), of.isr.iter().copied()) else { return };
        let transfer = Transfer { tp, leader_epoch: of.leader_epoch, successor, timeout: None };
        let this = Arc::clone(self);
        self.spawn("abdication", async move {
            // After a refusal the partition has changed, and the applier decides again.
            while let Err(error) = this.transfer(transfer, |_, _| true).await
                && !matches!(error, ProposeError::Refused(_))
            {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
        });
    }

    /// Makes another replica the leader. The wait for it ends early if `is_wanted` becomes false.
    pub(super) async fn transfer(
        &self,
        transfer: Transfer,
        is_wanted: fn(&Partition, i32) -> bool,
    ) -> Result<(), ProposeError> {
        let Transfer { tp, successor, timeout, .. } = transfer;
        let pause = self.partitions().get(&tp).and_then(|partition| partition.pause_appends());
        let transferred = async {
            while let Some(pause) = pause.as_ref().filter(|_| timeout.is_some())
                && !pause.partition.is_ready_for(successor)
            {
                if !is_wanted(&pause.partition, successor) {
                    return Err(ProposeError::TimedOut);
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            self.appoint(transfer).await
        };
        // If the change is committed after that, nothing is lost: the successor is in sync.
        let transferred = tokio::time::timeout(timeout.unwrap_or(Duration::MAX), transferred).await;
        transferred.unwrap_or(Err(ProposeError::TimedOut)).inspect_err(|error| {
            tracing::debug!(partition = %tp, successor, %error, "cannot transfer the leadership now");
        })?;
        self.partitions().applied(self.metadata().topology().index).await;
        Ok(())
    }

    /// Only an in-sync replica can be appointed, so an eligible one is admitted first. Both changes
    /// are proposed at once, because the leader would remove it again in between.
    async fn appoint(&self, transfer: Transfer) -> Result<(), ProposeError> {
        let Transfer {
            tp: TopicPartition { topic_id, partition }, leader_epoch, successor, ..
        } = transfer;
        let (metadata, topology) = (self.metadata(), self.metadata().topology());
        let member = |broker_id: i32| {
            let incarnation = topology.brokers.get(&broker_id)?.incarnation;
            Some(InSyncReplica { broker_id, incarnation })
        };
        let registered = topology.partition(&topic_id, partition);
        let admitted = registered.filter(|it| it.eligible.contains(&successor)).map(|it| {
            metadata.propose(AlterPartition {
                topic_id,
                partition,
                leader_epoch,
                partition_epoch: it.partition_epoch,
                isr: it.isr.iter().copied().chain([successor]).filter_map(member).collect(),
                ..Default::default()
            })
        });
        let appointed = metadata.propose(HandOver { topic_id, partition, leader_epoch, successor });
        futures::future::join(OptionFuture::from(admitted), appointed).await.1.map(drop)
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
