//! Collects the findings of all brokers, and keeps the last report.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::{Metadata, NO_BROKER};
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::Uuid;
use strandline_replica::tier::RecoveryPointMeter;
use strandline_settings::Settings;
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Phase, Supervisor};
use strandline_transport::{Json, Lane, Link, LinkError, Rpc, Service};

use crate::agreement::{self, SettingsWatch};
use crate::report::Report;
use crate::{cluster, jobs, partitions};

const HEALTH: Rpc<Json<Question>, Json<Report>> = Rpc::new(Service::Health, Lane::Bulk);

/// The time between two reports that nobody has asked for.
const INTERVAL: Duration = Duration::from_secs(5);

/// How long a broker may take to send its findings, and the controller to send the report.
const BROKER_TIMEOUT: Duration = Duration::from_secs(3);
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(4);

/// How new a report has to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// All brokers are asked now.
    Now,
    /// The last report, which takes no time and cannot be used to load the cluster.
    Recent,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Question {
    /// For the findings of one broker.
    Local,
    /// For the controller's report.
    NewReport,
    LastReport,
}

/// What a [`HealthMonitor`] works with.
#[derive(Debug)]
pub struct HealthOptions {
    /// The metadata of this broker.
    pub metadata: Metadata,
    /// Its settings.
    pub settings: Arc<Settings>,
    /// Its jobs.
    pub supervisor: Supervisor,
    /// `None` for a standalone broker.
    pub link: Option<Arc<dyn Link>>,
}

/// Makes and fetches health reports. Clones share it.
#[derive(Debug, Clone)]
pub struct HealthMonitor(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    options: HealthOptions,
    sources: Mutex<Vec<Arc<dyn HealthSource>>>,
    /// The newest complete restore point that this broker has made or read.
    restore_point_ms: Mutex<Option<i64>>,
    meter: Mutex<Option<Arc<RecoveryPointMeter>>>,
    last: Mutex<Arc<Report>>,
    watch: Mutex<SettingsWatch>,
}

impl HealthMonitor {
    /// Answers other brokers, and renews the report until the broker stops.
    #[must_use]
    pub fn start(options: HealthOptions) -> Self {
        let (sources, restore_point_ms, meter, last, watch) = Default::default();
        let monitor =
            Self(Arc::new(Inner { options, sources, restore_point_ms, meter, last, watch }));
        let HealthOptions { supervisor, link, .. } = &monitor.0.options;
        let serving = HEALTH.serve(link.clone(), monitor.clone(), Self::answer);
        supervisor.spawn("health_requests", Phase::Background, serving);
        let this = monitor.clone();
        supervisor.spawn("health", Phase::Clients, async move {
            loop {
                tokio::time::sleep(INTERVAL).await;
                this.renew(Question::LastReport).await;
            }
        });
        monitor
    }

    /// Includes the findings of `source` from now on.
    pub fn add(&self, source: Arc<dyn HealthSource>) {
        self.0.sources.lock().push(source);
    }

    /// Records that the store has a complete restore point of this time.
    pub fn note_restore_point(&self, created_ms: i64) {
        let mut newest = self.0.restore_point_ms.lock();
        *newest = Some(created_ms).max(*newest);
    }

    /// Includes the recovery point of this broker from now on.
    pub fn set_recovery_point_meter(&self, meter: Arc<RecoveryPointMeter>) {
        *self.0.meter.lock() = Some(meter);
    }

    /// The controller's report, or this broker's own if there is no controller that answers.
    pub fn report(&self, freshness: Freshness) -> BoxFuture<'_, Arc<Report>> {
        let last = self.last();
        match freshness {
            Freshness::Recent if last.time_ms > 0 => std::future::ready(last).boxed(),
            _ => self.renew(Question::NewReport).boxed(),
        }
    }

    fn last(&self) -> Arc<Report> {
        Arc::clone(&self.0.last.lock())
    }

    async fn renew(&self, question: Question) -> Arc<Report> {
        let HealthOptions { metadata, link, .. } = &self.0.options;
        let controller = metadata.controller_id();
        if controller != metadata.broker_id()
            && metadata.topology().brokers.contains_key(&controller)
            && let Ok(report) =
                HEALTH.call(link.as_ref(), controller, &question, CONTROLLER_TIMEOUT).await
        {
            let report = Arc::new(report);
            *self.0.last.lock() = Arc::clone(&report);
            return report;
        }
        self.make_report().boxed().await
    }

    async fn make_report(&self) -> Arc<Report> {
        let HealthOptions { metadata, settings, link, .. } = &self.0.options;
        let (own, has_leader) = (metadata.broker_id(), metadata.controller_id() != NO_BROKER);
        let others = metadata.topology().live_brokers().map(|it| it.broker_id).collect::<Vec<_>>();
        let others = others.into_iter().filter(|id| *id != own);
        let answers = join_all(others.map(|id| async move {
            let answer = HEALTH.call(link.as_ref(), id, &Question::Local, BROKER_TIMEOUT).await;
            answer.map_err(|error| (id, Some(error.to_string())))
        }));
        let reachable =
            async { if has_leader { BTreeSet::new() } else { metadata.reachable_members().await } };
        let asked = tokio::time::Instant::now();
        let (answers, members, reachable) = tokio::join!(answers, metadata.members(), reachable);
        let partition_findings = self.scan(Self::partition_findings).await;
        let mut report = self.scan(Self::local).await;
        let topology = metadata.topology();
        // Without a controller, this broker may not know the current leaders.
        let leaders =
            topology.partitions().map(|(_, it)| if has_leader { it.leader } else { NO_BROKER });
        if topology.tier_store_id != Uuid::ZERO || self.0.meter.lock().is_some() {
            report.join_recovery_points(answers.iter().flatten(), leaders, asked.elapsed());
        }
        let own_settings = report.settings.take();
        let shared = answers.iter().flatten().map(|part| (part.broker, &part.settings));
        let shared = shared.chain([(own, &own_settings)]);
        let shared: Vec<_> = shared.filter_map(|(id, it)| Some((id, it.as_ref()?))).collect();
        report.findings.extend(agreement::findings(&shared, &topology, settings));
        let fenced =
            topology.brokers.values().filter(|it| it.is_fenced).map(|it| Err((it.broker_id, None)));
        for answer in answers.into_iter().chain(fenced) {
            match answer {
                Ok(part) => {
                    report.findings.extend(part.findings);
                    report.restore_point_ms = report.restore_point_ms.max(part.restore_point_ms);
                }
                Err((id, cause)) => {
                    let is_live =
                        has_leader && topology.is_live(id, None) && !metadata.is_suspected(id);
                    let mut down = cluster::broker_down(id, is_live);
                    down.cause = cause.filter(|_| is_live);
                    report.findings.push(down);
                }
            }
        }
        report.findings.extend((!has_leader).then(|| cluster::no_majority(&members, &reachable)));
        report.findings.extend(cluster::replacement(&topology, &members));
        report.findings.extend(cluster::shared_addresses(&topology));
        report.findings.extend(partition_findings);
        report.findings.extend(self.sources().iter().flat_map(|source| source.cluster_findings()));
        let mut last = self.0.last.lock();
        let report = Arc::new(report.consolidated(&last));
        for finding in report.beyond(&last) {
            tracing::info!(kind = finding.kind.word(), "health: {}", finding.description());
        }
        for finding in last.beyond(&report) {
            tracing::info!(kind = finding.kind.word(), "health: resolved: {}", finding.problem);
        }
        *last = Arc::clone(&report);
        report
    }

    /// Runs a function that visits all partitions on a thread of its own, so that no request of a
    /// client waits behind it.
    async fn scan<T: Send + 'static>(&self, visit: fn(&Self) -> T) -> T {
        let this = self.clone();
        match spawn_blocking(move || visit(&this)).await {
            Ok(found) => found,
            // After a panic, the process stops.
            Err(_) => std::future::pending().await,
        }
    }

    fn partition_findings(&self) -> Vec<HealthFinding> {
        let HealthOptions { metadata, settings, .. } = &self.0.options;
        partitions::findings(&metadata.topology(), settings)
    }

    fn sources(&self) -> Vec<Arc<dyn HealthSource>> {
        self.0.sources.lock().clone()
    }

    /// What only this broker knows.
    fn local(&self) -> Report {
        let HealthOptions { metadata, settings, supervisor, .. } = &self.0.options;
        let (broker, time_ms) = (metadata.broker_id(), metadata.cluster_now_ms());
        let jobs = supervisor.jobs().into_iter().filter_map(|job| jobs::finding(job, time_ms));
        let sources = self.sources();
        let findings = sources.iter().flat_map(|source| source.local_findings());
        let findings = findings.chain(jobs).chain(cluster::own_clock(metadata));
        let findings = findings.map(|finding| HealthFinding { brokers: vec![broker], ..finding });
        let restore_point_ms = *self.0.restore_point_ms.lock();
        let point = self.0.meter.lock().as_ref().map(|meter| meter.measure());
        Report {
            broker,
            time_ms,
            findings: findings.collect(),
            restore_point_ms,
            recovery_point_ms: point.filter(|it| !it.is_unknown).map(|it| it.age_ms),
            is_recovery_point_unknown: point.is_some_and(|it| it.is_unknown),
            settings: self.0.watch.lock().read(metadata, settings),
        }
    }

    async fn answer(self, question: Question) -> Result<Report, LinkError> {
        let (last, metadata) = (self.last(), &self.0.options.metadata);
        let report = match question {
            Question::Local => {
                Arc::new(self.scan(Self::local).await.consolidated(&Report::default()))
            }
            Question::LastReport if last.broker == metadata.broker_id() && last.time_ms > 0 => last,
            Question::LastReport | Question::NewReport => self.make_report().boxed().await,
        };
        Ok(Arc::unwrap_or_clone(report))
    }
}

impl MetricsSource for HealthMonitor {
    fn read(&self, samples: &mut Vec<Sample>) {
        let report = self.last();
        for kind in HealthKind::VALUES {
            // Other notices have alerts of their own, or need none.
            let counts = |it: &&HealthFinding| {
                !(it.is_notice || it.is_up_to_tenant) || it.kind == HealthKind::TenantLimit
            };
            let count = report.findings.iter().filter(counts).filter(|it| it.kind == *kind).count();
            samples.push(Sample::labelled("health_findings", kind.word(), count as f64));
        }
        for job in self.0.options.supervisor.jobs() {
            let age = job.success_age.as_secs_f64();
            samples.push(Sample::labelled("job_success_age_seconds", job.spec.name, age));
        }
    }
}
