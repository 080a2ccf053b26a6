//! The state that request handlers share.

use std::sync::{Arc, OnceLock};

use super::manual_moves::ManualMoves;
use strandline_activity::Clients;
use strandline_backup::{PartitionRecovery, RestorePoints};
use strandline_coordinator::GroupCoordinator;
use strandline_coordinator::share::{DeadLetterService, Member, SharePartitions, ShareSessions};
use strandline_coordinator::transaction::TransactionCoordinator;
use strandline_coordinator::transaction::TransactionOptions;
use strandline_coordinator::{GroupCoordinatorOptions, OffsetMemory};
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_metrics::Metrics;
use strandline_previews::Previews;
use strandline_protocol::clock::Clock;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_registry::Registry;
use strandline_repair::Repairer;
use strandline_replica::TransactionMarkers;
use strandline_replica::read::{MarkersAhead, Originals};
use strandline_replica::{HighWatermarks, Partition, Partitions};
use strandline_resources::{Blocking, Gate, MemoryBudget, MemoryError};
use strandline_resources::{Decompression, PoolName};
use strandline_security::quota::Quotas;
use strandline_security::{Audit, Authorizer, Namespace, Users};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{
    FETCH_MAX_BYTES, GROUP_SHARE_MAX_SHARE_SESSIONS, MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS,
};
use strandline_settings::own_settings::{THREADS, TIER_READ_ONLY};
use strandline_supervisor::{Phase, Supervisor};
use strandline_telemetry::{ClientMetrics, Exporter};
use strandline_tenancy::TenancyOptions;
use strandline_tenancy::{Shares, Tenancy, Work};
use strandline_tiering::Tier;
use strandline_transport::Link;
use tokio_util::sync::CancellationToken;

use super::RequestContext;
use super::fetch::FetchSessions;
use super::init_producer_id::ProducerIds;
use super::produce::Refusals;
use super::reconnect::Reconnects;

/// What a [`Broker`] is made of.
#[derive(Debug)]
pub struct BrokerParts {
    pub settings: Arc<Settings>,
    pub clock: Arc<dyn Clock>,
    pub metrics: Arc<Metrics>,
    pub memory: MemoryBudget,
    pub metadata: Metadata,
    pub journal: Arc<Journal>,
    pub partitions: Arc<Partitions>,
    /// `None` for a standalone broker.
    pub link: Option<Arc<dyn Link>>,
    /// `None` without an object store.
    pub tier: Option<Arc<Tier>>,
    /// `None` without an object store that this broker writes to.
    pub restore_points: Option<Arc<RestorePoints>>,
    pub recovery: Arc<PartitionRecovery>,
    pub repairer: Arc<Repairer>,
    pub previews: Arc<Previews>,
    pub users: Users,
    pub authorizer: Arc<dyn Authorizer>,
    pub audit: Arc<Audit>,
    /// `None` without a collector.
    pub exporter: Option<Exporter>,
}

/// A running broker. Shared as `Arc<Broker>` by all connections. What it has made itself and other
/// capabilities work with is public.
#[derive(Debug)]
pub struct Broker {
    pub(crate) node_id: i32,
    pub(crate) fetch_max_bytes: i32,
    /// The number of the admin port and whether it has TLS, for commands that know only this broker.
    pub admin_port: OnceLock<(u16, bool)>,
    pub(crate) settings: Arc<Settings>,
    pub(crate) metadata: Metadata,
    pub(crate) journal: Arc<Journal>,
    pub(crate) partitions: Arc<Partitions>,
    pub high_watermarks: HighWatermarks,
    pub groups: GroupCoordinator,
    pub clients: Arc<Clients>,
    pub transactions: TransactionCoordinator,
    /// Unfinished records of share groups, in the partitions that this broker leads.
    pub shares: Arc<SharePartitions>,
    pub dead_letters: Arc<DeadLetterService>,
    pub(crate) share_sessions: ShareSessions,
    pub(crate) tier: Option<Arc<Tier>>,
    pub(crate) restore_points: Option<Arc<RestorePoints>>,
    pub(crate) recovery: Arc<PartitionRecovery>,
    pub(crate) repairer: Arc<Repairer>,
    /// Measures what topics hold, and what changes would delete.
    pub previews: Arc<Previews>,
    /// `tier.read.only`.
    pub(crate) is_read_only: bool,
    pub(crate) fetch_sessions: FetchSessions,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) refusals: Refusals,
    pub(crate) markers_ahead: MarkersAhead,
    /// APPEND and SUBTRACT read the old value of a config, so changes take turns.
    pub(crate) altering_configs: tokio::sync::Mutex<()>,
    pub manual_moves: Arc<ManualMoves>,
    pub originals: Originals,
    pub registry: Registry,
    pub(crate) namespace: Namespace,
    pub(crate) users: Users,
    pub(crate) authorizer: Arc<dyn Authorizer>,
    pub(crate) quotas: Arc<Quotas>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) memory: MemoryBudget,
    pub(crate) blocking: Blocking,
    pub tenancy: Arc<Tenancy>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) client_metrics: Arc<ClientMetrics>,
    pub(crate) exporter: Option<Exporter>,
    pub(crate) clock: Arc<dyn Clock>,
    /// Cancelled when the broker begins to stop: long polls end.
    pub(crate) stopping: CancellationToken,
    /// Closed when the grace period after that is over, and while others stand in for a broker whose disk hangs.
    pub(crate) gate: Arc<Gate>,
    pub(crate) reconnects: Reconnects,
}

impl BrokerParts {
    fn limit_tenants(&self, supervisor: &Supervisor) -> Arc<Tenancy> {
        let threads = usize::try_from(self.settings.get(&THREADS)).unwrap_or(1);
        let tenancy = Arc::new(Tenancy::new(TenancyOptions {
            metadata: self.metadata.clone(),
            partitions: Arc::clone(&self.partitions),
            tier: self.tier.clone(),
            link: self.link.clone(),
            clock: Arc::clone(&self.clock),
            whole: Shares {
                memory: self.memory.clone(),
                blocking: Blocking::new((threads * 2).max(4)),
                decompression: Decompression::new(threads, &self.memory),
                read_ahead: None,
            },
        }));
        Arc::clone(&tenancy).start(supervisor);
        tenancy
    }

    fn coordinate(&self, supervisor: &Supervisor) -> (GroupCoordinator, TransactionCoordinator) {
        let Self { settings, metadata, clock, .. } = self;
        let groups = GroupCoordinator::start(
            GroupCoordinatorOptions::from_settings(settings),
            metadata.clone(),
            Arc::clone(&self.authorizer),
            Arc::clone(clock),
            Arc::clone(self.memory.pool(PoolName::Coordinators)),
            self.metrics.group_rebalances.clone(),
            supervisor,
        );
        let partitions = Arc::clone(&self.partitions);
        let markers = TransactionMarkers::new(metadata.broker_id(), partitions, self.link.clone());
        let (options, clock) = (TransactionOptions::from_settings(settings), Arc::clone(clock));
        (
            groups,
            TransactionCoordinator::start(options, metadata.clone(), markers, clock, supervisor),
        )
    }
}

impl Broker {
    /// Starts the coordinators, and the other jobs that request handlers depend on.
    pub fn start(parts: BrokerParts, supervisor: &Supervisor) -> Arc<Self> {
        let (tenancy, (groups, transactions)) =
            (parts.limit_tenants(supervisor), parts.coordinate(supervisor));
        let BrokerParts { settings, clock, metrics, metadata, partitions, .. } = parts;
        let (node_id, is_read_only) = (metadata.broker_id(), settings.get(&TIER_READ_ONLY));
        let (archived, offsets) =
            (metrics.share_archived_records.clone(), OffsetMemory::from_settings(&settings));
        let memory = (offsets, Arc::clone(parts.memory.pool(PoolName::Queues)));
        let shares = SharePartitions::start(
            (metadata.clone(), Arc::clone(&clock)),
            archived,
            memory,
            supervisor,
        );
        let sessions = usize::try_from(settings.get(&GROUP_SHARE_MAX_SHARE_SESSIONS));
        let slots = usize::try_from(settings.get(&MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS));
        let broker = Arc::new(Self {
            high_watermarks: HighWatermarks::new(node_id, Arc::clone(&partitions), parts.link),
            registry: Registry::new(metadata.clone(), Arc::clone(&clock), is_read_only),
            quotas: Arc::new(Quotas::new(&settings, metadata.clone(), Arc::clone(&clock))),
            client_metrics: Arc::new(ClientMetrics::new(&settings, Arc::clone(&clock))),
            admin_port: OnceLock::new(),
            clients: Arc::default(),
            shares,
            dead_letters: Arc::default(),
            share_sessions: ShareSessions::new(sessions.unwrap_or(1)),
            fetch_sessions: FetchSessions::new(slots.unwrap_or(0)),
            producer_ids: ProducerIds::default(),
            refusals: Refusals::default(),
            markers_ahead: MarkersAhead::default(),
            altering_configs: Default::default(),
            manual_moves: Arc::default(),
            originals: Originals::new(&parts.memory, metrics.packing.unpacked_batches.clone()),
            namespace: Namespace,
            blocking: tenancy.shares(None).blocking.clone(),
            stopping: supervisor.stopping(Phase::Clients),
            gate: Arc::default(),
            reconnects: Reconnects::default(),
            journal: parts.journal,
            tier: parts.tier,
            restore_points: parts.restore_points,
            recovery: parts.recovery,
            repairer: parts.repairer,
            previews: parts.previews,
            users: parts.users,
            authorizer: parts.authorizer,
            audit: parts.audit,
            memory: parts.memory,
            exporter: parts.exporter,
            node_id,
            fetch_max_bytes: settings.get(&FETCH_MAX_BYTES),
            is_read_only,
            settings,
            metadata,
            partitions,
            groups,
            transactions,
            tenancy,
            metrics,
            clock,
        });
        broker.start_jobs(supervisor);
        broker
    }

    fn start_jobs(self: &Arc<Self>, supervisor: &Supervisor) {
        self.metrics.add_source(Box::new(self.groups.clone()));
        self.metrics.add_source(Box::new(Arc::clone(&self.quotas)));
        self.metrics.add_source(Box::new(Arc::clone(&self.client_metrics)));
        supervisor.spawn(
            "end_offset_requests",
            Phase::Clients,
            self.high_watermarks.clone().serve(),
        );
        supervisor.spawn("login_revocation", Phase::Background, self.users.clone().revoke_logins());
        let keeping = Arc::clone(&self.gate).close_while_relieved(self.metadata.refuses_clients());
        supervisor.spawn("client_gate", Phase::Background, keeping);
        let this = Arc::clone(self);
        supervisor.spawn("client_reconnects", Phase::Clients, async move {
            this.reconnects.run(&this.metadata, &this.settings).await;
        });
        let this = Arc::clone(self);
        supervisor.spawn("telemetry", Phase::Background, async move {
            if let Some(exporter) = &this.exporter {
                let cluster_id = this.metadata.topology().cluster_id.to_string();
                exporter.run(cluster_id, &this.metrics, &this.client_metrics).await;
            }
        });
    }

    /// The memory and threads that a client may use: its tenant's share, or all of them.
    pub fn shares_of<'a>(&'a self, context: &'a RequestContext) -> &'a Shares {
        self.tenancy.shares(context.account.as_deref())
    }

    /// Runs [`strandline_resources::Decompression::run_with`] in the client's share, and counts the time
    /// towards its tenant's request rate.
    ///
    /// # Errors
    /// No memory was free in time.
    pub async fn decompress<T: Send + 'static>(
        &self,
        context: &RequestContext,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<Option<T>, MemoryError> {
        let clock = Arc::clone(&self.clock);
        let timed = move || {
            let began = clock.monotonic();
            (work(), clock.monotonic().saturating_sub(began))
        };
        let Some((done, took)) =
            self.shares_of(context).decompression.run_with(bytes, timed).await?
        else {
            return Ok(None);
        };
        context.charge(Work::Decompression(took));
        Ok(Some(done))
    }

    /// The partition `tp`, if this broker leads it.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_OR_PARTITION if there is no such partition; NOT_LEADER_OR_FOLLOWER if another broker
    /// or none leads it.
    pub fn leading(&self, tp: &TopicPartition) -> Result<Arc<Partition>, ErrorCode> {
        self.holding(tp, |partition| partition.leader_epoch().is_some())
    }

    /// The partition `tp`, if this broker leads or follows it.
    ///
    /// # Errors
    /// As [`leading`](Self::leading).
    pub fn replicating(&self, tp: &TopicPartition) -> Result<Arc<Partition>, ErrorCode> {
        self.holding(tp, |partition| {
            partition.leader_epoch().is_some() || partition.followed_leader().is_some()
        })
    }

    /// Records that a share consumer had on a connection that has ended go to others.
    pub fn disconnected(&self, connection_id: u64) {
        for ((group, member_id), partitions) in self.share_sessions.disconnect(connection_id) {
            // If this broker has ended the connection, the consumer still works on its records.
            if !self.stopping.is_cancelled() {
                self.shares.release(&group, Member::new(&member_id), &partitions);
            }
        }
    }

    fn holding(
        &self,
        tp: &TopicPartition,
        has_role: impl FnOnce(&Partition) -> bool,
    ) -> Result<Arc<Partition>, ErrorCode> {
        if let Some(partition) = self.partitions.get(tp) {
            return has_role(&partition).then_some(partition).ok_or(ErrorCode::NotLeaderOrFollower);
        }
        let topology = self.metadata.topology();
        match topology.partition(&tp.topic_id, tp.partition) {
            Some(_) => Err(ErrorCode::NotLeaderOrFollower),
            None => Err(ErrorCode::UnknownTopicOrPartition),
        }
    }
}
