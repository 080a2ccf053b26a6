//! Replication between brokers: streams from leaders, streams to followers, and changes of the in-sync replicas.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::{Mutex, MutexGuard};
use strandline_carrier::Carriers;
use strandline_metadata::records::DisputeLeader;
use strandline_metadata::{Metadata, ProposeError};
use strandline_metrics::ZoneTraffic;
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_resources::Pool;
use strandline_settings::Settings;
use strandline_settings::broker_settings::{AUTO_LEADER_REBALANCE_ENABLE, REPLICA_LAG_TIME_MAX_MS};
use strandline_settings::own_settings::{
    CLUSTER_REPLICATION_COMPRESSION, CLUSTER_REPLICATION_CONNECTIONS,
};
use strandline_supervisor::{JobSpec, Phase, Supervisor};
use strandline_transport::{Link, Service};

use super::broker_loads::BrokerLoads;
use super::event_log::PartitionEvent;
use super::from_leader::LeaderStream;
use super::leader::{Event, IsrProposal};
use super::partitions::Partitions;
use super::push_compression::Saving;
use super::reach::Failures;
use super::slow_broker::SlowBrokers;
use super::throttle::Throttles;
use super::to_follower::FollowerStream;
use super::visits::Visit;

/// The service that followers open a stream to.
pub(super) const REPLICATION: Service = Service::Replication;

const PREFERRED_LEADERS: JobSpec = JobSpec {
    phase: Phase::Replication,
    ..JobSpec::new("preferred_leaders", "Some brokers lead more partitions than others.")
};

/// Changes of in-sync replicas at once; they share entries of the metadata.
const PROPOSALS_MAX: usize = 1_000;

/// Number of checks for lagging followers per `replica.lag.time.max.ms`.
const TICKS: u32 = 6;

/// What replication uses, and where it counts that.
#[derive(Debug)]
pub struct ReplicationUsage {
    /// The disks of all brokers.
    pub loads: BrokerLoads,
    /// The bytes between zones.
    pub zones: ZoneTraffic,
    /// For compressed records that some follower has not received yet.
    pub memory: Arc<Pool>,
    /// `None` without `replication.store.url`.
    pub carriers: Option<Arc<Carriers>>,
}

/// What replication between zones has cost this broker in some time.
#[derive(Debug, Clone, Copy, Default)]
pub struct ZoneUsage {
    pub time: Duration,
    /// Directly from leaders in other zones.
    pub bytes: u64,
    /// Requests to `replication.store.url` that write or list.
    pub puts: u64,
    /// Requests to it that read.
    pub gets: u64,
}

/// Replication of this broker with all others.
#[derive(Debug)]
pub struct Replication {
    node_id: i32,
    settings: Arc<Settings>,
    link: Arc<dyn Link>,
    partitions: Arc<Partitions>,
    metadata: Metadata,
    clock: Arc<dyn Clock>,
    loads: BrokerLoads,
    throttles: Throttles,
    zones: ZoneTraffic,
    /// The totals when a topic last changed its path.
    former_usage: Mutex<ZoneUsage>,
    memory: Arc<Pool>,
    carriers: Option<Arc<Carriers>>,
    compresses_between_zones: bool,
    compresses_within_zone: bool,
    /// Number of connections to each leader.
    connections: u8,
    /// By leader and connection.
    leader_streams: Mutex<HashMap<(i32, u8), Arc<LeaderStream>>>,
    last_session: AtomicI32,
    is_stopping: AtomicBool,
    peer_failures: Mutex<Failures>,
    pub(super) slow: SlowBrokers,
    supervisor: Supervisor,
}

impl Replication {
    /// Serves followers, and keeps leaders and in-sync replicas as they should be.
    pub fn start(
        settings: Arc<Settings>,
        link: Arc<dyn Link>,
        partitions: Arc<Partitions>,
        metadata: Metadata,
        clock: Arc<dyn Clock>,
        ReplicationUsage { loads, zones, memory, carriers }: ReplicationUsage,
        supervisor: Supervisor,
    ) -> Arc<Self> {
        let connections = u8::try_from(settings.get(&CLUSTER_REPLICATION_CONNECTIONS)).unwrap_or(1);
        let compression = settings.get(&CLUSTER_REPLICATION_COMPRESSION);
        let replication = Arc::new(Self {
            node_id: metadata.broker_id(),
            former_usage: Mutex::new(ZoneUsage { time: clock.monotonic(), ..ZoneUsage::default() }),
            settings,
            link,
            partitions,
            metadata,
            clock,
            loads,
            throttles: Throttles::default(),
            zones,
            memory,
            carriers,
            compresses_between_zones: compression != "none",
            compresses_within_zone: compression == "all",
            connections,
            leader_streams: Mutex::default(),
            last_session: AtomicI32::new(0),
            is_stopping: AtomicBool::new(false),
            peer_failures: Mutex::default(),
            slow: SlowBrokers::default(),
            supervisor,
        });
        let this = || Arc::clone(&replication);
        replication.spawn("replication_requests", this().serve());
        replication.spawn("isr_changes", this().change_isrs());
        replication.spawn("lag_checks", this().check_lags());
        replication.spawn("leadership_transfers", this().transfer_requested_leaderships());
        if replication.settings.get(&AUTO_LEADER_REBALANCE_ENABLE) {
            replication
                .supervisor
                .spawn_job(PREFERRED_LEADERS, |job| this().elect_preferred_leaders(job));
        }
        replication.spawn("unfit_leader", this().transfer_while_unfit());
        replication.spawn("reach_requests", this().serve_reach_requests());
        replication.spawn("peer_probes", this().watch_peers());
        replication.spawn("slow_brokers", this().watch_waits());
        replication
    }

    pub(super) fn spawn(
        &self,
        name: &'static str,
        task: impl Future<Output = ()> + Send + 'static,
    ) {
        self.supervisor.spawn(name, Phase::Replication, task);
    }

    pub(super) fn node_id(&self) -> i32 {
        self.node_id
    }

    pub(super) fn settings(&self) -> &Settings {
        &self.settings
    }

    pub(super) fn metadata(&self) -> &Metadata {
        &self.metadata
    }

    pub(super) fn loads(&self) -> &BrokerLoads {
        &self.loads
    }

    /// From now on, the other brokers do not count on this one when they are asked whether they can stop.
    pub fn announce_stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    pub(super) fn peer_failures(&self) -> MutexGuard<'_, Failures> {
        self.peer_failures.lock()
    }

    pub(super) fn throttles(&self) -> &Throttles {
        &self.throttles
    }

    /// The number of a new session with a leader. No other leader has it: what a former one still sends, or the end of its
    /// stream, must not count in the session with the next one (I8).
    pub(super) fn next_session(&self) -> i32 {
        self.last_session.fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(super) fn link(&self) -> &Arc<dyn Link> {
        &self.link
    }

    pub(super) fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    /// Counts the bytes from a leader, if it is in another rack.
    pub(super) fn count_zones(&self, leader: i32, bytes: usize) {
        if self.is_in_other_zone(leader) {
            self.zones.replication.inc_by(bytes as u64);
        }
    }

    /// Since the start, or since a topic of this broker last changed its `replication.path`.
    pub fn zone_usage(&self) -> ZoneUsage {
        // In this order, so that the totals are not the older ones.
        let former = *self.former_usage.lock();
        let total = self.total_usage();
        ZoneUsage {
            time: total.time.saturating_sub(former.time),
            bytes: total.bytes - former.bytes,
            puts: total.puts - former.puts,
            gets: total.gets - former.gets,
        }
    }

    /// A mean over both paths of a topic would be the cost of neither.
    pub(super) fn restart_zone_usage(&self) {
        *self.former_usage.lock() = self.total_usage();
    }

    fn total_usage(&self) -> ZoneUsage {
        ZoneUsage {
            time: self.now(),
            bytes: self.zones.replication.get(),
            puts: self.carriers.as_deref().map_or(0, Carriers::puts),
            gets: self.carriers.as_deref().map_or(0, Carriers::gets),
        }
    }

    pub(super) fn connections(&self) -> u8 {
        self.connections
    }

    /// The connection over which this broker would follow a partition.
    pub fn connection(&self, tp: TopicPartition) -> u8 {
        connection_of(tp, self.connections)
    }

    pub(super) fn is_in_other_zone(&self, broker: i32) -> bool {
        let topology = self.metadata.topology();
        topology.rack(broker).zip(topology.rack(self.node_id)).is_some_and(|(its, own)| its != own)
    }

    /// Why records for a follower are compressed, if they are.
    pub(super) fn compression_for(&self, follower: i32) -> Option<Saving> {
        if self.is_in_other_zone(follower) {
            self.compresses_between_zones.then_some(Saving::Traffic)
        } else {
            self.compresses_within_zone.then_some(Saving::Cpu)
        }
    }

    /// `None` without `replication.store.url`.
    pub fn carriers(&self) -> Option<&Arc<Carriers>> {
        self.carriers.as_ref()
    }

    pub(super) fn memory(&self) -> &Arc<Pool> {
        &self.memory
    }

    /// The registered process of a broker.
    pub(super) fn incarnation(&self, broker_id: i32) -> Option<Uuid> {
        let topology = self.metadata.topology();
        topology.brokers.get(&broker_id).map(|broker| broker.incarnation)
    }

    pub(super) fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    /// Everything of a partition below it is in the object store.
    pub(super) fn tiered_end(&self, tp: &TopicPartition) -> i64 {
        self.metadata.tables().partition_state(tp).tiered_end_offset
    }

    /// Partitions that this broker follows `leader` in over one connection.
    pub(super) fn followed(&self, leader: i32, connection: u8) -> Vec<TopicPartition> {
        let all = self.partitions.all().into_iter();
        let followed = all.filter(|partition| {
            connection_of(partition.topic_partition(), self.connections) == connection
                && partition.followed_leader() == Some(leader)
        });
        followed.map(|partition| partition.topic_partition()).collect()
    }

    /// The stream from a leader that carries a partition. It is opened when something is followed.
    pub(super) fn leader_stream(
        self: &Arc<Self>,
        leader: i32,
        tp: TopicPartition,
    ) -> Arc<LeaderStream> {
        let connection = connection_of(tp, self.connections);
        let mut all = self.leader_streams.lock();
        let leader_stream = all.entry((leader, connection)).or_insert_with(|| {
            let leader_stream = Arc::new(LeaderStream::new(leader, connection));
            let runtime = self.link.bulk_runtime(connection);
            let _there = runtime.enter();
            self.spawn("leader_stream", Arc::clone(&leader_stream).run(Arc::clone(self)));
            leader_stream
        });
        Arc::clone(leader_stream)
    }

    async fn serve(self: Arc<Self>) {
        let mut followers = self.link.serve(REPLICATION);
        while let Some(incoming) = followers.recv().await {
            let runtime = incoming.runtime.clone();
            let _there = runtime.enter();
            self.spawn("follower_stream", FollowerStream::serve(Arc::clone(&self), incoming));
        }
    }

    /// Proposes in-sync replicas as the partitions want them.
    async fn change_isrs(self: Arc<Self>) {
        let wanted = &self.partitions.wakers().isr;
        let mut proposals = FuturesUnordered::new();
        loop {
            while proposals.len() < PROPOSALS_MAX
                && let Some(tp) = wanted.pop()
            {
                let topology = self.metadata.topology();
                let is_alive = |id, incarnation| topology.is_live(id, incarnation);
                let partition = self.partitions.get(&tp);
                if let Some(proposal) = partition.and_then(|p| p.propose_isr(is_alive)) {
                    proposals.push(self.propose(tp, proposal));
                }
            }
            tokio::select! {
                () = wanted.changed() => {}
                Some(()) = proposals.next() => {}
            }
        }
    }

    /// Checks the partitions that have asked for it for lagging followers. Idle ones do not ask.
    async fn check_lags(self: Arc<Self>) {
        let lag_max = self.settings.get(&REPLICA_LAG_TIME_MAX_MS);
        let mut ticks = tokio::time::interval((lag_max / TICKS).max(Duration::from_millis(10)));
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let requested = self.partitions.wakers().lag_checks.take();
            self.partitions.visits().add(Visit::LagCheck, requested.len());
            for tp in requested {
                if let Some(partition) = self.partitions.get(&tp) {
                    partition.check_lag(self.now());
                }
                // While a broker is down, all its partitions may ask.
                tokio::task::coop::consume_budget().await;
            }
        }
    }

    /// Asks for another leader of a partition, whose records this broker has and the leader lacks.
    pub(super) fn dispute(&self, tp: TopicPartition, leader_epoch: i32) {
        let metadata = self.metadata.clone();
        let TopicPartition { topic_id, partition } = tp;
        self.spawn("leader_dispute", async move {
            let disputed = metadata.propose(DisputeLeader { topic_id, partition, leader_epoch });
            if let Err(error) = disputed.await {
                // The next session with the leader, if there is one, ends in the same way.
                tracing::warn!(partition = %tp, %error, "cannot replace the leader yet");
            }
        });
    }

    async fn propose(&self, tp: TopicPartition, proposal: IsrProposal) {
        let command = proposal.command(tp, &self.metadata.topology());
        let isr: Vec<i32> = proposal.isr.iter().map(|(id, _)| *id).collect();
        let partition_epoch = proposal.partition_epoch;
        let event = match self.metadata.propose(command).await {
            Ok(_) => {
                // Every new partition registers its minimum.
                if proposal.min_isr.is_none()
                    && let Some(partition) = self.partitions.get(&tp)
                {
                    let log = partition.log();
                    let offsets = log.log_start_offset()..log.log_end_offset();
                    let event = PartitionEvent::InSync { isr };
                    partition.report(event, proposal.leader_epoch, offsets);
                }
                // The change itself comes with the metadata.
                return;
            }
            Err(ProposeError::Refused(reason)) => {
                tracing::debug!(partition = %tp, ?isr, %reason, "the ISR change was rejected");
                Event::Refused(partition_epoch)
            }
            Err(error) => {
                tracing::debug!(partition = %tp, ?isr, %error,
                    "the outcome of the ISR change is unknown");
                Event::Undecided(partition_epoch)
            }
        };
        if let Some(partition) = self.partitions.get(&tp) {
            partition.handle(event);
        }
    }
}

/// The connection that carries a partition. Only the follower needs to know: a leader serves a session on the stream that
/// began it. The index alone would not do, because one of three brokers leads every third partition. Multiples of the
/// golden ratio spread those more evenly than a hash (Fibonacci hashing).
fn connection_of(tp: TopicPartition, connections: u8) -> u8 {
    const GOLDEN_RATIO: u64 = 0x9E37_79B9_7F4A_7C15;
    let mut hasher = DefaultHasher::new();
    tp.topic_id.hash(&mut hasher);
    let step = u64::from(tp.partition.unsigned_abs()).wrapping_mul(GOLDEN_RATIO);
    let fraction = u128::from(hasher.finish().wrapping_add(step));
    u8::try_from((fraction * u128::from(connections)) >> 64).expect("it is below `connections`")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_partitions_of_one_leader_use_all_connections() {
        for connections in 1..=16 {
            let mut counts = vec![0; usize::from(connections)];
            for partition in (0..).step_by(counts.len()).take(100 * counts.len()) {
                let tp = TopicPartition { topic_id: Uuid([1; 16]), partition };
                counts[usize::from(connection_of(tp, connections))] += 1;
            }
            assert!(counts.iter().all(|count| (80..120).contains(count)), "{counts:?}");
        }
    }
}
