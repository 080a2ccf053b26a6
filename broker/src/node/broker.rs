//! Builds the state that request handlers share, and starts the tasks that need all of it.

use std::sync::Arc;

use futures::FutureExt as _;
use strandline_activity::LagWatch;
use strandline_backup::{PartitionRecovery, RecoveryOptions};
use strandline_coordinator::share::{DeadLetterWriter, SharePartitions, ShareSessions};
use strandline_coordinator::transaction::{TransactionCoordinator, TransactionOptions};
use strandline_coordinator::{GroupCoordinator, GroupCoordinatorOptions};
use strandline_log::Journal;
use strandline_metadata::Metadata;
use strandline_registry::Registry;
use strandline_replica::{HighWatermarks, Partitions, TransactionMarkers};
use strandline_resources::{Blocking, Decompression, PoolName};
use strandline_security::quota::Quotas;
use strandline_security::{AclAuthorizer, AllowAll, Audit, Authorizer, Namespace, Users};
use strandline_settings::broker_settings::{
    GROUP_SHARE_MAX_SHARE_SESSIONS, MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS,
};
use strandline_settings::own_settings::{METRICS_SERIES_MAX, THREADS, TIER_READ_ONLY};
use strandline_telemetry::ClientMetrics;
use strandline_tenancy::{Shares, Tenancy, TenancyOptions};
use strandline_tiering::Tier;
use strandline_transport::Link;
use tokio_util::sync::CancellationToken;

use super::metrics::MemoryMetrics;
use super::{Node, Parts};
use crate::admin::Access;
use crate::api::fetch::FetchSessions;
use crate::api::fetch::linked::MarkersAhead;
use crate::api::init_producer_id::ProducerIds;
use crate::api::{Broker, Identity};

impl Node {
    pub(super) fn write_dead_letters(&self) {
        let (broker, forwarding) = (&self.broker, self.forwarding.clone());
        let writer = DeadLetterWriter {
            metadata: broker.metadata.clone(),
            settings: Arc::clone(&broker.settings),
            partitions: Arc::clone(&broker.partitions),
            shares: Arc::clone(&broker.shares),
            clock: Arc::clone(&broker.clock),
            connect: Box::new(move |tenant| {
                let forwarding = forwarding.clone();
                async move { forwarding.client(Identity::Broker { tenant }).await }.boxed()
            }),
        };
        self.background.spawn(broker.stopping.clone().run_until_cancelled_owned(writer.run()));
    }

    pub(super) fn export_telemetry(&self) {
        let broker = Arc::clone(&self.broker);
        let export = async move {
            let cluster_id = broker.metadata.topology().cluster_id.to_string();
            if let Some(exporter) = &broker.exporter {
                exporter.run(cluster_id, &broker.metrics, &broker.client_metrics).await;
            }
        };
        self.background.spawn(self.stop_background.clone().run_until_cancelled_owned(export));
    }
}

impl Parts {
    fn coordinate_groups(
        &self,
        metadata: &Metadata,
        authorizer: &Arc<dyn Authorizer>,
        stopping: &CancellationToken,
    ) -> GroupCoordinator {
        let groups = GroupCoordinator::start(
            self.node_id,
            GroupCoordinatorOptions::from_settings(&self.settings),
            (metadata.clone(), Arc::clone(authorizer)),
            Arc::clone(&self.clock),
            Arc::clone(self.memory.pool(PoolName::Coordinators)),
            self.metrics.group_rebalances.clone(),
            stopping.clone(),
        );
        self.metrics.add_source(Box::new(groups.clone()));
        groups
    }

    /// Samples the lag of groups until the broker stops.
    fn watch_lags(
        &self,
        (groups, metadata): (&GroupCoordinator, &Metadata),
        high_watermarks: &HighWatermarks,
        stopping: &CancellationToken,
    ) -> Arc<LagWatch> {
        let lags = Arc::new(LagWatch::new(
            groups.clone(),
            metadata.clone(),
            high_watermarks.clone(),
            Arc::clone(&self.clock),
            usize::try_from(self.settings.get(&METRICS_SERIES_MAX)).unwrap_or(0),
        ));
        self.metrics.add_source(Box::new(Arc::clone(&lags)));
        drop(tokio::spawn(stopping.clone().run_until_cancelled_owned(Arc::clone(&lags).run())));
        lags
    }

    /// Limits tenants until the broker stops.
    fn limit_tenants(
        &self,
        (metadata, partitions): (&Metadata, &Arc<Partitions>),
        (tier, link): (Option<Arc<Tier>>, Option<Arc<dyn Link>>),
        stopping: &CancellationToken,
    ) -> Arc<Tenancy> {
        let threads = usize::try_from(self.settings.get(&THREADS)).unwrap_or(1);
        let tenancy = Arc::new(Tenancy::new(TenancyOptions {
            metadata: metadata.clone(),
            partitions: Arc::clone(partitions),
            tier,
            link,
            clock: Arc::clone(&self.clock),
            whole: Shares {
                memory: self.memory.clone(),
                blocking: Blocking::new((threads * 2).clamp(4, 16)),
                decompression: Decompression::new(threads, &self.memory),
                read_ahead: None,
            },
        }));
        drop(tokio::spawn(stopping.clone().run_until_cancelled_owned(Arc::clone(&tenancy).run())));
        tenancy
    }

    /// Builds the authorizer unless there is one, and gives the admin port its access control.
    fn control_access(
        &self,
        metadata: &Metadata,
        authorizer: Option<Arc<dyn Authorizer>>,
        audit: &Arc<Audit>,
    ) -> (Users, Arc<dyn Authorizer>) {
        let authorizer = authorizer.unwrap_or_else(|| {
            let rules = AclAuthorizer::from_settings(&self.settings, metadata);
            rules.map_or_else(|| Arc::new(AllowAll) as _, |rules| Arc::new(rules) as _)
        });
        let users = Users::new(metadata.clone(), Arc::clone(&self.clock));
        // The broker is made once, so the cell is empty.
        let _ = self.admin_access.set(Access {
            users: users.clone(),
            authorizer: Arc::clone(&authorizer),
            audit: Arc::clone(audit),
            metadata: metadata.clone(),
        });
        (users, authorizer)
    }

    fn recover_partitions(
        &self,
        (metadata, journal, partitions): (&Metadata, &Arc<Journal>, &Arc<Partitions>),
        (tier, link): (&Option<Arc<Tier>>, &Option<Arc<dyn Link>>),
    ) -> Arc<PartitionRecovery> {
        Arc::new(PartitionRecovery::new(RecoveryOptions {
            metadata: metadata.clone(),
            partitions: Arc::clone(partitions),
            journal: Arc::clone(journal),
            tier: tier.clone(),
            store: Arc::clone(&self.services.store),
            link: link.clone(),
            clock: Arc::clone(&self.clock),
        }))
    }

    pub(super) fn broker(
        self,
        metadata: Metadata,
        journal: Arc<Journal>,
        (partitions, markers, high_watermarks): (
            Arc<Partitions>,
            TransactionMarkers,
            HighWatermarks,
        ),
        (tier, link): (Option<Arc<Tier>>, Option<Arc<dyn Link>>),
        (authorizer, audit): (Option<Arc<dyn Authorizer>>, Arc<Audit>),
    ) -> Arc<Broker> {
        let slots = self.settings.get(&MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS);
        let stopping = CancellationToken::new();
        let recovery = self.recover_partitions((&metadata, &journal, &partitions), (&tier, &link));
        let tenancy = self.limit_tenants((&metadata, &partitions), (tier.clone(), link), &stopping);
        let sessions = self.settings.get(&GROUP_SHARE_MAX_SHARE_SESSIONS);
        let archived = self.metrics.share_archived_records.clone();
        let offsets = strandline_coordinator::OffsetMemory::from_settings(&self.settings);
        let shares =
            SharePartitions::new(metadata.clone(), Arc::clone(&self.clock), archived, offsets);
        drop(tokio::spawn(
            stopping.clone().run_until_cancelled_owned(high_watermarks.clone().serve()),
        ));
        let (users, authorizer) = self.control_access(&metadata, authorizer, &audit);
        let groups = self.coordinate_groups(&metadata, &authorizer, &stopping);
        let transactions = TransactionCoordinator::start(
            self.node_id,
            TransactionOptions::from_settings(&self.settings),
            metadata.clone(),
            markers,
            Arc::clone(&self.clock),
            stopping.clone(),
        );
        let quotas = Quotas::new(&self.settings, metadata.clone(), Arc::clone(&self.clock));
        let quotas = Arc::new(quotas);
        self.metrics.add_source(Box::new(Arc::clone(&quotas)));
        audit.metrics().into_iter().for_each(|metrics| self.metrics.add_source(metrics));
        // After the sources that report to its pools.
        self.metrics.add_source(Box::new(MemoryMetrics(self.memory.clone())));
        let client_metrics = Arc::new(ClientMetrics::new(&self.settings, Arc::clone(&self.clock)));
        self.metrics.add_source(Box::new(Arc::clone(&client_metrics)));
        let is_read_only = self.settings.get(&TIER_READ_ONLY);
        Arc::new(Broker {
            registry: Registry::new(metadata.clone(), Arc::clone(&self.clock), is_read_only),
            lags: self.watch_lags((&groups, &metadata), &high_watermarks, &stopping),
            clients: Arc::default(),
            node_id: self.node_id,
            users,
            restore_points: self.services.restore_points,
            recovery,
            is_read_only,
            settings: self.settings,
            metadata,
            journal,
            partitions,
            high_watermarks,
            groups,
            transactions,
            shares: Arc::new(shares),
            share_sessions: ShareSessions::new(usize::try_from(sessions).unwrap_or(1)),
            tier,
            fetch_sessions: FetchSessions::new(usize::try_from(slots).unwrap_or(0)),
            producer_ids: ProducerIds::default(),
            markers_ahead: MarkersAhead::default(),
            namespace: Namespace,
            authorizer,
            quotas,
            audit,
            blocking: tenancy.shares(None).blocking.clone(),
            tenancy,
            memory: self.memory,
            metrics: self.metrics,
            client_metrics,
            exporter: self.exporter,
            clock: self.clock,
            stopping,
            gate: Arc::default(),
        })
    }
}
