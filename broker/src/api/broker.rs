//! The state that request handlers share.

use std::sync::{Arc, OnceLock};

use strandline_activity::{Clients, LagWatch};
use strandline_backup::{PartitionRecovery, RestorePoints};
use strandline_coordinator::GroupCoordinator;
use strandline_coordinator::share::{SharePartitions, ShareSessions};
use strandline_coordinator::transaction::TransactionCoordinator;
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_metrics::Metrics;
use strandline_protocol::clock::Clock;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_registry::Registry;
use strandline_replica::{HighWatermarks, Partition, Partitions};
use strandline_resources::{Blocking, Gate, MemoryBudget, MemoryError};
use strandline_security::quota::Quotas;
use strandline_security::{Audit, Authorizer, Namespace, Users};
use strandline_settings::Settings;
use strandline_telemetry::{ClientMetrics, Exporter};
use strandline_tenancy::{Shares, Tenancy, Work};
use strandline_tiering::Tier;
use tokio_util::sync::CancellationToken;

use super::RequestContext;
use super::fetch::FetchSessions;
use super::fetch::linked::MarkersAhead;
use super::init_producer_id::ProducerIds;

/// A running broker. Shared as `Arc<Broker>` by all connections.
#[derive(Debug)]
pub struct Broker {
    pub node_id: i32,
    pub settings: Arc<Settings>,
    pub metadata: Metadata,
    pub journal: Arc<Journal>,
    pub partitions: Arc<Partitions>,
    pub high_watermarks: HighWatermarks,
    pub groups: GroupCoordinator,
    pub lags: Arc<LagWatch>,
    pub clients: Arc<Clients>,
    pub transactions: TransactionCoordinator,
    /// Unfinished records of share groups, in the partitions that this broker leads.
    pub shares: Arc<SharePartitions>,
    pub share_sessions: ShareSessions,
    /// `None` without an object store.
    pub tier: Option<Arc<Tier>>,
    /// Empty without an object store that this broker writes to.
    pub restore_points: Arc<OnceLock<Arc<RestorePoints>>>,
    pub recovery: Arc<PartitionRecovery>,
    /// `tier.read.only`.
    pub is_read_only: bool,
    pub fetch_sessions: FetchSessions,
    pub producer_ids: ProducerIds,
    pub markers_ahead: MarkersAhead,
    pub registry: Registry,
    pub namespace: Namespace,
    pub users: Users,
    pub authorizer: Arc<dyn Authorizer>,
    pub quotas: Arc<Quotas>,
    pub audit: Arc<Audit>,
    pub memory: MemoryBudget,
    pub blocking: Blocking,
    pub tenancy: Arc<Tenancy>,
    pub metrics: Arc<Metrics>,
    pub client_metrics: Arc<ClientMetrics>,
    /// `None` without a collector.
    pub exporter: Option<Exporter>,
    pub clock: Arc<dyn Clock>,
    /// Cancelled when the broker begins to stop: long polls end.
    pub stopping: CancellationToken,
    /// Closed when the grace period after that is over, and while others stand in for a broker whose disk hangs.
    pub gate: Arc<Gate>,
}

impl Broker {
    /// The memory and threads that a client may use: its tenant's share, or all of them.
    pub fn shares_of<'a>(&'a self, context: &'a RequestContext) -> &'a Shares {
        self.tenancy.shares(context.account.as_deref())
    }

    /// Runs [`strandline_resources::Decompression::run`] in the client's share, and counts the time
    /// towards its tenant's request rate.
    ///
    /// # Errors
    /// No memory was free in time.
    pub async fn decompress<T: Send + 'static>(
        &self,
        context: &RequestContext,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<Option<T>, MemoryError> {
        let clock = Arc::clone(&self.clock);
        let timed = move || {
            let began = clock.monotonic();
            (work(), clock.monotonic().saturating_sub(began))
        };
        let Some((done, took)) = self.shares_of(context).decompression.run(timed).await? else {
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
            self.shares.release(&group, &member_id, &partitions);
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
