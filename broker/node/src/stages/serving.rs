//! The last stage: the request handlers, and the capabilities that work through them.

use std::sync::Arc;

use futures::future::BoxFuture;
use strandline_activity::LagWatch;
use strandline_backup::{PartitionRecovery, RecoveryOptions};
use strandline_broker::api::{Broker, BrokerParts, Forwarding, Identity};
use strandline_broker::server::Acceptor;
use strandline_client::{Client, ClientError, Forwarder};
use strandline_console::{Console, ConsoleOptions, Login, Usages, User};
use strandline_erasure::{
    Caches, Completion, DataDirectory, DiskPasses, ErasureStatus, LocalEraser, StoreEraser,
};
use strandline_forget::{Forgetter, ForgetterOptions, Store};
use strandline_gateway::{Gateway, GatewayOptions};
use strandline_health::AlertWatch;
use strandline_link::{Forwarders, Links, LinksOptions};
use strandline_metering::{History, Reporter};
use strandline_offsets_topic::OffsetsTopic;
use strandline_operations::Operations;
use strandline_previews::{PreviewOptions, Previews};
use strandline_queues::QueueWatch;
use strandline_repair::{RepairOptions, Repairer};
use strandline_replica::tier::StoreLocator;
use strandline_resources::PoolName;
use strandline_security::{AuditLines, Tenant};
use strandline_settings::own_settings::{
    ADVERTISED_BOOTSTRAP, JOURNAL_SCRUB_INTERVAL, METRICS_SERIES_MAX, TENANT_USAGE_INTERVAL,
    TENANT_USERS, TIER_URL,
};
use strandline_supervisor::Phase;
use strandline_tables::{Tables, TablesOptions};
use strandline_telemetry::Exporter;

use super::{Joined, Process, Replicas, StoreServices, reachable};
use crate::diagnostics::Warnings;
use crate::limited_producers::LimitedProducers;
use crate::metrics::MemoryMetrics;
use crate::tenant_endpoint::TenantEndpoint;
use crate::{http, password_request};
use strandline_security::TenantPool;
use strandline_tenancy::LimitWatch;

/// Requests that read the usage history at the same time.
const USAGE_READERS_MAX: usize = 4;

#[derive(Debug)]
pub(crate) struct Serving {
    pub(crate) replicas: Replicas,
    /// `None` without an object store that this broker writes to. So are `tables`.
    pub(crate) store: Option<StoreServices>,
    pub(crate) tables: Option<Tables>,
    /// `None` on a read-only replica.
    pub(crate) links: Option<Links>,
    /// `None` on a read-only replica.
    pub(crate) forgetter: Option<Arc<Forgetter>>,
    pub(crate) forwarding: Forwarding,
    pub(crate) lags: Arc<LagWatch>,
    pub(crate) queues: Arc<QueueWatch>,
    pub(crate) limited_producers: Arc<LimitedProducers>,
    pub(crate) usage_history: History,
    pub(crate) usage_readers: TenantPool,
    pub(crate) operations: Operations,
    pub(crate) console: Console,
    pub(crate) gateway: Arc<Gateway>,
}

/// What is opened first, so that a wrong setting is reported at once, and is written to only now.
#[derive(Debug)]
pub(crate) struct Outputs {
    pub(crate) audit_lines: Option<AuditLines>,
    pub(crate) exporter: Option<Exporter>,
}

/// What every capability can be built from.
struct Wiring<'a> {
    process: &'a Process,
    joined: &'a Joined,
    replicas: &'a Replicas,
    store: Option<&'a StoreServices>,
    forwarding: &'a Forwarding,
}

impl Serving {
    pub(crate) fn start(
        process: &Arc<Process>,
        joined: &Joined,
        replicas: Replicas,
        store: Option<StoreServices>,
        acceptors: &[Acceptor],
        outputs: Outputs,
    ) -> Arc<Self> {
        let Process { supervisor, clock, is_read_only, .. } = &**process;
        replicas.maintain(process, joined, outputs.audit_lines);
        let broker = start_broker(process, joined, &replicas, store.as_ref(), outputs.exporter);
        let listener = Arc::clone(acceptors[0].listener());
        let forwarding = Forwarding { broker, listener, link: joined.link.clone() };
        forwarding.start(supervisor);
        let wiring = Wiring {
            process,
            joined,
            replicas: &replicas,
            store: store.as_ref(),
            forwarding: &forwarding,
        };
        let tables = wiring.tables();
        let forgetter = wiring.forgetter(wiring.erasure(tables.clone()));
        let (links, lags, usage_history) = (wiring.links(), wiring.lags(), wiring.usage());
        let console = wiring.console(acceptors);
        let (gateway, queues) = (wiring.gateway(), wiring.queues());
        let limited_producers = wiring.limited_producers();
        wiring.offsets_topic();
        let operations = Operations::new(
            joined.metadata.clone(),
            supervisor.clone(),
            Arc::clone(clock),
            *is_read_only,
        );
        joined.health.add(Arc::new(operations.clone()));
        // After the sources that report to its pools.
        process.metrics.add_source(Box::new(MemoryMetrics(process.memory.clone())));
        let start = (process.node_id, &*process.settings.data_dir(), clock.unix_millis());
        AlertWatch::start(&joined.health, Arc::clone(&process.metrics), start, supervisor);
        let serving = Self {
            replicas,
            store,
            tables,
            links,
            forgetter,
            forwarding,
            lags,
            queues,
            limited_producers,
            usage_history,
            usage_readers: TenantPool::new(USAGE_READERS_MAX),
            operations,
            console,
            gateway,
        };
        let serving = Arc::clone(process.stages.serving.get_or_init(|| Arc::new(serving)));
        http::start_jobs(process, joined, &serving);
        password_request::start(process);
        serving
    }

    pub(crate) fn broker(&self) -> &Arc<Broker> {
        &self.forwarding.broker
    }
}

fn start_broker(
    process: &Process,
    joined: &Joined,
    replicas: &Replicas,
    store: Option<&StoreServices>,
    exporter: Option<Exporter>,
) -> Arc<Broker> {
    let recovery = Arc::new(PartitionRecovery::new(RecoveryOptions {
        metadata: joined.metadata.clone(),
        partitions: Arc::clone(&replicas.partitions),
        journal: Arc::clone(&joined.journal),
        tier: replicas.tier.clone(),
        store: store.map(|store| Arc::clone(&store.service)),
        link: joined.link.clone(),
        clock: Arc::clone(&process.clock),
    }));
    if !process.is_read_only {
        Arc::clone(&recovery).start(&process.supervisor);
    }
    let options = PreviewOptions {
        settings: Arc::clone(&process.settings),
        metadata: joined.metadata.clone(),
        partitions: Arc::clone(&replicas.partitions),
        tier: replicas.tier.clone(),
        restore_points: store.map(|store| Arc::clone(&store.restore_points)),
        link: joined.link.clone(),
        clock: Arc::clone(&process.clock),
    };
    let previews = Previews::start(options, &process.supervisor);
    joined.health.add(Arc::clone(&previews) as _);
    let parts = BrokerParts {
        settings: Arc::clone(&process.settings),
        clock: Arc::clone(&process.clock),
        metrics: Arc::clone(&process.metrics),
        memory: process.memory.clone(),
        metadata: joined.metadata.clone(),
        journal: Arc::clone(&joined.journal),
        partitions: Arc::clone(&replicas.partitions),
        link: joined.link.clone(),
        tier: replicas.tier.clone(),
        restore_points: store.map(|store| Arc::clone(&store.restore_points)),
        users: joined.access.users.clone(),
        authorizer: Arc::clone(&joined.access.authorizer),
        audit: Arc::clone(&joined.access.audit),
        recovery,
        previews,
        repairer: start_repairer(process, joined, replicas, store),
        exporter,
    };
    let broker = Broker::start(parts, &process.supervisor);
    joined.health.add(Arc::new(broker.groups.clone()));
    joined.health.add(Arc::clone(&broker.dead_letters) as _);
    joined.health.add(Arc::clone(&broker.shares) as _);
    joined.health.add(Arc::clone(&broker.tenancy) as _);
    joined.health.add(Arc::clone(&broker.manual_moves) as _);
    if process.settings.get(&TENANT_USERS) {
        let interval = process.settings.get(&TENANT_USAGE_INTERVAL);
        let watch = LimitWatch::start(Arc::clone(&broker.tenancy), interval, &process.supervisor);
        process.metrics.add_source(Box::new(watch.clone()));
        joined.health.add(Arc::new(watch));
    }
    broker
}

fn start_repairer(
    process: &Process,
    joined: &Joined,
    replicas: &Replicas,
    store: Option<&StoreServices>,
) -> Arc<Repairer> {
    let repairer = Arc::new(Repairer::new(RepairOptions {
        metadata: joined.metadata.clone(),
        journal: Arc::clone(&joined.journal),
        partitions: Arc::clone(&replicas.partitions),
        tier: replicas.tier.clone(),
        bucket: store.map(|store| Arc::clone(&store.versions)),
        link: joined.link.clone(),
        is_read_only: process.is_read_only,
    }));
    repairer.start(process.scrub_schedule(&JOURNAL_SCRUB_INTERVAL), &process.supervisor);
    process.metrics.add_source(Box::new(Arc::clone(&repairer)));
    joined.health.add(Arc::clone(&repairer) as _);
    repairer
}

impl Wiring<'_> {
    fn limited_producers(&self) -> Arc<LimitedProducers> {
        let clients = Arc::clone(&self.forwarding.broker.clients);
        let producers = Arc::new(LimitedProducers::new(self.process, self.replicas, clients));
        self.joined.health.add(Arc::clone(&producers) as _);
        producers
    }

    fn gateway(&self) -> Arc<Gateway> {
        let broker = &self.forwarding.broker;
        let options = GatewayOptions {
            settings: Arc::clone(&self.process.settings),
            clock: Arc::clone(&self.process.clock),
            metadata: self.joined.metadata.clone(),
            authorizer: Arc::clone(&self.joined.access.authorizer),
            audit: Arc::clone(&self.joined.access.audit),
            tenancy: Arc::clone(&broker.tenancy),
            registry: broker.registry.clone(),
            high_watermarks: broker.high_watermarks.clone(),
            partitions: Arc::clone(&self.replicas.partitions),
            original: self.replicas.followed.clone(),
        };
        Gateway::start(options, &self.process.supervisor)
    }

    fn queues(&self) -> Arc<QueueWatch> {
        let (process, forwarding) = (self.process, self.forwarding.clone());
        let queues = Arc::new(QueueWatch::new(
            (self.joined.metadata.clone(), forwarding.broker.high_watermarks.clone()),
            Arc::clone(&process.clock),
            usize::try_from(process.settings.get(&METRICS_SERIES_MAX)).unwrap_or(0),
            move |tenant| forwarding.forwarder(Identity::Broker { tenant: Tenant::new(tenant) }),
        ));
        process.metrics.add_source(Box::new(Arc::clone(&queues)));
        Arc::clone(&queues).start(&process.supervisor);
        queues
    }

    fn lags(&self) -> Arc<LagWatch> {
        let (process, broker) = (self.process, &self.forwarding.broker);
        let lags = Arc::new(LagWatch::new(
            broker.groups.clone(),
            self.joined.metadata.clone(),
            broker.high_watermarks.clone(),
            Arc::clone(&process.clock),
            usize::try_from(process.settings.get(&METRICS_SERIES_MAX)).unwrap_or(0),
            process.memory.pool(PoolName::Indexes).charge(),
        ));
        process.metrics.add_source(Box::new(Arc::clone(&lags)));
        Arc::clone(&lags).start(&process.supervisor);
        lags
    }

    fn offsets_topic(&self) {
        let process = self.process;
        if process.is_read_only {
            return;
        }
        let topic = Arc::new(OffsetsTopic {
            settings: Arc::clone(&process.settings),
            metadata: self.joined.metadata.clone(),
            partitions: Arc::clone(&self.replicas.partitions),
            forwarder: self.clients().of(&Tenant::default()),
            clock: Arc::clone(&process.clock),
            memory: process.memory.pool(PoolName::Indexes).charge(),
        });
        self.joined.health.add(Arc::clone(&topic) as _);
        topic.start(&process.supervisor);
    }

    fn links(&self) -> Option<Links> {
        let (process, broker) = (self.process, &self.forwarding.broker);
        if process.is_read_only {
            return None;
        }
        let links = Links::new(LinksOptions {
            metadata: self.joined.metadata.clone(),
            partitions: Arc::clone(&self.replicas.partitions),
            host: self.replicas.host.clone(),
            registry: broker.registry.clone(),
            forwarders: Box::new(self.clients()),
            tenancy: Arc::clone(&broker.tenancy),
            high_watermarks: broker.high_watermarks.clone(),
            packing: process.metrics.packing.clone(),
            settings: Arc::clone(&process.settings),
            clock: Arc::clone(&process.clock),
        });
        links.start(&process.supervisor);
        self.joined.health.add(Arc::new(links.clone()));
        Some(links)
    }

    fn tables(&self) -> Option<Tables> {
        let (process, metadata, clients) = (self.process, &self.joined.metadata, self.clients());
        let tables = Tables::new(TablesOptions {
            authorizer: Arc::clone(&self.joined.access.authorizer),
            settings: Arc::clone(&process.settings),
            metadata: metadata.clone(),
            tier: self.replicas.tier.clone()?,
            states: strandline_backup::TableStates::new(Arc::clone(&self.store?.service)),
            locator: Box::new(StoreLocator::new(
                metadata.clone(),
                process.settings.get(&TIER_URL)?,
            )),
            registry: self.forwarding.broker.registry.clone(),
            forwarders: Box::new(move |tenant| clients.of(&Tenant::new(tenant))),
        });
        tables.start(&process.supervisor);
        process.metrics.add_source(Box::new(tables.clone()));
        self.joined.health.add(Arc::new(tables.clone()));
        Some(tables)
    }

    fn erasure(&self, tables: Option<Tables>) -> DiskPasses {
        let Process { settings, supervisor, .. } = self.process;
        let metadata = || self.joined.metadata.clone();
        let directory = DataDirectory {
            path: settings.data_dir(),
            journal: Arc::clone(&self.joined.journal),
            partitions: Arc::clone(&self.replicas.partitions),
            caches: Caches {
                tier: self.replicas.tier.clone(),
                originals: self.forwarding.broker.originals.clone(),
            },
            drills: self.store.map(|store| Arc::clone(&store.drills)),
            tables,
            stored_topics: self.store.map(|store| Arc::clone(&store.topics)),
        };
        let passes = LocalEraser::new(metadata(), directory, settings).start(supervisor);
        self.process.metrics.add_source(Box::new(ErasureStatus(metadata())));
        self.joined.health.add(Arc::new(ErasureStatus(metadata())));
        if !self.process.is_read_only {
            let store =
                self.store.map(|store| StoreEraser::new(Arc::clone(&store.service), settings));
            Completion::new(metadata(), store, Arc::clone(&self.joined.access.audit))
                .start(supervisor);
        }
        passes
    }

    fn forgetter(&self, passes: DiskPasses) -> Option<Arc<Forgetter>> {
        let options = ForgetterOptions {
            metadata: self.joined.metadata.clone(),
            settings: Arc::clone(&self.process.settings),
            journal: Arc::clone(&self.joined.journal),
            partitions: Arc::clone(&self.replicas.partitions),
            link: self.joined.link.clone(),
            passes,
            store: self.store.zip(self.replicas.tier.clone()).map(|(store, tier)| Store {
                tier,
                bucket: Arc::clone(&store.versions),
                service: Arc::clone(&store.service),
                points: Arc::clone(&store.restore_points),
            }),
        };
        (!self.process.is_read_only).then(|| Forgetter::start(options, &self.process.supervisor))
    }

    fn usage(&self) -> History {
        let (metadata, tier) = (&self.joined.metadata, &self.replicas.tier);
        if let Some(counters) = self.replicas.usage_counters.clone() {
            let tenancy = Arc::clone(&self.forwarding.broker.tenancy);
            let connections = move || {
                let open = tenancy.connections_here().into_iter();
                open.map(|(tenant, count)| (tenant.name().to_owned(), count)).collect()
            };
            let reporter = Reporter {
                counters,
                metadata: metadata.clone(),
                partitions: Arc::clone(&self.replicas.partitions),
                tier: tier.clone(),
                connections: Box::new(connections),
                clock: Arc::clone(&self.process.clock),
                interval: self.process.settings.get(&TENANT_USAGE_INTERVAL),
            };
            reporter.start(&self.process.supervisor);
        }
        History::new(metadata.clone(), tier.clone())
    }

    /// Answers the consoles of other brokers, even if this one shows none.
    fn console(&self, acceptors: &[Acceptor]) -> Console {
        let (process, access) = (self.process, &self.joined.access);
        let usages = Usages {
            node: Arc::new(self.clients()),
            metadata: self.joined.metadata.clone(),
            partitions: Arc::clone(&self.replicas.partitions),
            tier: self.replicas.tier.clone(),
            metrics: Arc::clone(&process.metrics),
            audit: Arc::clone(&access.audit),
            link: self.joined.link.clone(),
        };
        process.supervisor.spawn("console_requests", Phase::Background, usages.clone().serve());
        let listeners = || acceptors.iter().map(Acceptor::listener);
        let client_login = listeners().find_map(|listener| {
            let authenticator = listener.authenticator.clone()?;
            Some(Login { listener: listener.name.clone(), authenticator })
        });
        let mut encrypted = listeners().filter_map(|listener| listener.tls.as_ref());
        Console::start(
            ConsoleOptions {
                usages,
                registry: self.forwarding.broker.registry.clone(),
                settings: Arc::clone(&process.settings),
                clock: Arc::clone(&process.clock),
                users: access.users.clone(),
                authorizer: Arc::clone(&access.authorizer),
                bootstrap: self.bootstrap(),
                client_login,
                clients_need_certificate: encrypted.any(|tls| tls.needs_certificate()),
            },
            &process.supervisor,
        )
    }

    /// The address that the console shows to its users, who may be outside the brokers' network.
    fn bootstrap(&self) -> String {
        let Process { settings, node_id, .. } = self.process;
        let topology = self.joined.metadata.topology();
        let first = &self.forwarding.listener;
        match TenantEndpoint::find(settings, &topology, *node_id) {
            Some(endpoint) if settings.get(&TENANT_USERS) => endpoint.address(),
            _ => {
                let advertised = settings.of_listener(&first.name).get(&ADVERTISED_BOOTSTRAP);
                advertised.unwrap_or_else(|| reachable(first.bound).to_string())
            }
        }
    }

    fn clients(&self) -> Clients {
        Clients { forwarding: self.forwarding.clone(), warnings: self.process.warnings.clone() }
    }
}

/// Gives capabilities Kafka clients that need no socket.
#[derive(Debug)]
struct Clients {
    forwarding: Forwarding,
    warnings: Warnings,
}

impl Forwarders for Clients {
    fn of(&self, tenant: &Tenant) -> Arc<dyn Forwarder> {
        self.forwarding.forwarder(Identity::Broker { tenant: tenant.clone() })
    }
}

impl strandline_console::Node for Clients {
    fn client(&self, user: User) -> BoxFuture<'_, Result<Client, ClientError>> {
        let User { tenant, principal, host } = user;
        Box::pin(self.forwarding.client(Identity::User { tenant, principal, host }))
    }

    fn warnings(&self) -> Vec<String> {
        self.warnings.lines()
    }
}
