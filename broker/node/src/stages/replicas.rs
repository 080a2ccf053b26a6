//! The third stage: the node is a registered broker, with its partitions and its object store.

use std::sync::Arc;

use strandline_backup::{CopyGuard, FollowedManifests, ReadOnlyOptions, ReadOnlyReplica};
use strandline_broker::server::BoundListener;
use strandline_carrier::Carriers;
use strandline_health::{PeerHealth, ReplicaHealth, ReplicationStoreHealth};
use strandline_log::LogError;
use strandline_metering::Counters;
use strandline_replica::compaction::Compactor;
use strandline_replica::tier::{
    BrokerTier, DeletedTopics, DiskCache, RecoveryPointMeter, TierInventory, TierMetrics,
    TierSurroundings, UntieredRetention, lacks_store,
};
use strandline_replica::{
    Applier, AuditTopic, Balancer, BrokerLoads, Partitions, Replication, ReplicationUsage,
};
use strandline_resources::{PoolName, limit_tail_cache};
use strandline_security::AuditLines;
use strandline_settings::own_settings::{AUDIT_TOPIC, TIER_TAIL_INTERVAL};
use strandline_supervisor::Phase;
use strandline_supervisor::host::spawn_blocking;
use strandline_tiering::Tier;

use super::{Joined, Process};
use crate::metrics::{OfflinePartitionMetrics, TierMemoryReport};
use crate::{StartError, apply_metadata};

#[derive(Debug)]
pub(crate) struct Replicas {
    pub(crate) partitions: Arc<Partitions>,
    pub(crate) loads: BrokerLoads,
    /// `None` for a standalone broker.
    pub(crate) replication: Option<Arc<Replication>>,
    pub(crate) host: BrokerTier,
    /// These two are `None` without an object store.
    pub(crate) tier: Option<Arc<Tier>>,
    pub(crate) inventory: Option<TierInventory>,
    /// `None` on a read-only replica, which meters nothing.
    pub(crate) usage_counters: Option<Arc<Counters>>,
    /// Only on a read-only replica.
    pub(super) followed: Option<Arc<FollowedManifests>>,
}

impl Replicas {
    pub(crate) async fn start(
        process: &Process,
        joined: &Joined,
        bound: &[BoundListener],
    ) -> Result<Self, StartError> {
        let Process { settings, clock, metrics, supervisor, .. } = process;
        let (metadata, journal) = (|| joined.metadata.clone(), || Arc::clone(&joined.journal));
        joined.register(process, bound).await?;
        let partitions = Arc::new(Partitions::default());
        let all = || Arc::clone(&partitions);
        let loads = BrokerLoads::new(metadata(), journal(), all(), joined.link.clone());
        let replication = start_replication(process, joined, all(), loads.clone()).await?;
        // Before any partition needs them.
        let usage_counters = (!process.is_read_only)
            .then(|| Counters::open(settings.data_dir().join("usage"), metadata()));
        usage_counters.iter().for_each(|counters| metrics.set_meters(Arc::clone(counters) as _));
        let applier = open_partitions(process, joined, all(), replication.clone()).await?;
        let followed = process.is_read_only.then(Arc::<FollowedManifests>::default);
        let manifests = followed.clone().map(|manifests| manifests as _);
        let surroundings = tier_surroundings(process, joined);
        let tier =
            strandline_replica::tier::open(settings, &joined.metadata, surroundings, manifests);
        let tier = tier.await?;
        let host = BrokerTier::new(all(), metadata(), journal(), Arc::clone(clock));
        if let Some(tier) = &tier {
            metrics.add_source(Box::new(TierMemoryReport::new(Arc::clone(tier), &process.memory)));
            let meter =
                RecoveryPointMeter::new(all(), host.clone(), Arc::clone(tier), Arc::clone(clock));
            let meter = Arc::new(meter);
            joined.health.set_recovery_point_meter(Arc::clone(&meter));
            let interval = settings.get(&TIER_TAIL_INTERVAL);
            let source = TierMetrics::new(Arc::clone(tier), host.clone(), meter, interval);
            metrics.add_source(Box::new(source));
        }
        let health = ReplicaHealth {
            metadata: metadata(),
            journal: journal(),
            partitions: all(),
            tier: tier.clone(),
        };
        joined.health.add(Arc::new(health));
        if let Some(replication) = replication.clone() {
            let peers = PeerHealth { metadata: metadata(), replication, loads: loads.clone() };
            joined.health.add(Arc::new(peers));
        }
        apply_metadata::start(applier, all(), supervisor);
        if process.environment.has_own_process() {
            let (measured, limited) = (journal(), journal());
            let limiting = limit_tail_cache(
                process.memory.clone(),
                move || measured.tail_cache_bytes(),
                move |bytes| limited.limit_tail_cache(bytes),
            );
            supervisor.spawn("tail_cache", Phase::Background, limiting);
            supervisor.spawn("wake_producers", Phase::Replication, all().wake_producers());
        }
        supervisor.spawn("partition_events", Phase::Replication, all().summarize_events());
        let inventory = tier.clone().map(|tier| TierInventory::new(metadata(), tier));
        Ok(Self { partitions, loads, replication, host, tier, inventory, usage_counters, followed })
    }

    /// Starts the jobs that change logs or move them, once the store is known to have no newer history.
    pub(super) fn maintain(&self, process: &Process, joined: &Joined, audit: Option<AuditLines>) {
        let Process { settings, supervisor, .. } = process;
        let metadata = || joined.metadata.clone();
        if self.partitions.all().iter().any(|partition| lacks_store(&joined.metadata, partition)) {
            tracing::error!(
                "topics are tiered, but tier.url is not set: set it to the cluster's store"
            );
        }
        if let Some((name, lines)) = settings.get(&AUDIT_TOPIC).zip(audit) {
            let (partitions, clock) = (Arc::clone(&self.partitions), Arc::clone(&process.clock));
            AuditTopic { name, metadata: metadata(), partitions, clock }.start(lines, supervisor);
        }
        let measuring = self.loads.clone().measure(Arc::clone(settings));
        supervisor.spawn("traffic_samples", Phase::Background, measuring);
        if joined.link.is_some() {
            Balancer::new(Arc::clone(settings), metadata(), self.loads.clone()).start(supervisor);
            supervisor.spawn("load_requests", Phase::Background, self.loads.clone().serve());
        }
        let cache = DiskCache {
            settings: Arc::clone(settings),
            journal: Arc::clone(&joined.journal),
            partitions: Arc::clone(&self.partitions),
            tier: self.tier.clone().filter(|_| !process.is_read_only),
            clock: Arc::clone(&process.clock),
        };
        process.metrics.add_source(Box::new(cache.start(supervisor)));
        if process.is_read_only {
            return;
        }
        UntieredRetention::new(self.host.clone(), settings).start(supervisor);
        DeletedTopics::new(self.host.clone(), metadata(), self.tier.clone()).start(supervisor);
        let compactor = Compactor::new(
            Arc::clone(&self.partitions),
            metadata(),
            Arc::clone(settings),
            Arc::clone(&process.clock),
            self.tier.clone(),
            &process.memory,
            &process.metrics,
        );
        compactor.start(supervisor);
    }

    /// On a read-only replica, returns when it has caught up with the store.
    pub(crate) async fn follow_original(
        &self,
        process: &Process,
        joined: &Joined,
    ) -> Result<(), StartError> {
        let Some((manifests, tier)) = self.followed.clone().zip(self.tier.clone()) else {
            return Ok(());
        };
        let options = ReadOnlyOptions {
            data_dir: process.settings.data_dir(),
            guard: CopyGuard::new(&process.settings),
            tail_interval: process.settings.get(&TIER_TAIL_INTERVAL),
            metadata: joined.metadata.clone(),
            journal: Arc::clone(&joined.journal),
            partitions: Arc::clone(&self.partitions),
            tier,
            manifests,
            clock: Arc::clone(&process.clock),
        };
        ReadOnlyReplica::start(options, &process.supervisor).await.map_err(StartError::Security)
    }
}

fn tier_surroundings(process: &Process, joined: &Joined) -> TierSurroundings {
    TierSurroundings {
        clock: Arc::clone(&process.clock),
        store: process.environment.store(),
        directory_id: process.directory.id,
        machine_id: process.directory.machine_id,
        journal: Arc::clone(&joined.journal),
        chunk_memory: process.pool_bytes(PoolName::ChunkCache),
        read_ahead: process.pool_bytes(PoolName::ReadAhead),
    }
}

/// Returns `None` for a standalone broker.
async fn start_replication(
    process: &Process,
    joined: &Joined,
    partitions: Arc<Partitions>,
    loads: BrokerLoads,
) -> Result<Option<Arc<Replication>>, StartError> {
    let Process { settings, clock, metrics, supervisor, node_id, .. } = process;
    let Some(link) = joined.link.clone() else { return Ok(None) };
    let metadata = joined.metadata.clone();
    let cluster = metadata.topology().cluster_id;
    let memory = Arc::clone(process.memory.pool(PoolName::Replication));
    let carriers = Carriers::start(
        settings,
        process.environment.replication_store(),
        cluster,
        *node_id,
        Arc::clone(&memory),
        Arc::clone(clock),
        supervisor,
    )
    .await?;
    if let Some(carriers) = &carriers {
        metrics.add_source(Box::new(Arc::clone(carriers)));
    }
    joined.health.add(ReplicationStoreHealth::start(
        settings,
        metadata.clone(),
        Arc::clone(&partitions),
        carriers.clone(),
        supervisor,
    ));
    let usage = ReplicationUsage { loads, zones: metrics.zones.clone(), memory, carriers };
    let settings = Arc::clone(settings);
    let clock = Arc::clone(clock);
    Ok(Some(Replication::start(
        settings,
        link,
        partitions,
        metadata,
        clock,
        usage,
        supervisor.clone(),
    )))
}

/// Creates and leads the partitions that the metadata gives this broker.
async fn open_partitions(
    process: &Process,
    joined: &Joined,
    partitions: Arc<Partitions>,
    replication: Option<Arc<Replication>>,
) -> Result<Applier, StartError> {
    let metadata = joined.metadata.clone();
    let mut applier = Applier::new(
        Arc::clone(&process.settings),
        process.node_id,
        metadata.clone(),
        Arc::clone(&joined.journal),
        Arc::clone(&partitions),
        Arc::clone(&process.metrics),
    )
    .with_replication(replication);
    process.metrics.add_source(Box::new(Arc::clone(&partitions)));
    process.metrics.add_source(Box::new(OfflinePartitionMetrics { metadata, partitions }));
    let starting = spawn_blocking(move || (applier.start(), applier));
    match starting.await.map_err(|error| StartError::Panicked(error.to_string()))? {
        // Something else took the disk's last space. It is tried again while clients are served.
        (Err(LogError::NoSpace), applier) => {
            tracing::error!("not enough disk space to apply all metadata changes");
            Ok(applier)
        }
        (started, applier) => Ok(started.map(|()| applier)?),
    }
}
