//! Finds the tenants that are close to a limit, for the health report and a metric.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::{Limit, TenantState, Topology};
use strandline_metrics::{MetricsSource, Sample};
use strandline_supervisor::{JobSpec, Supervisor};
use tokio::time::Instant;

use crate::tenancy::{Tenancy, Totals};

const JOB: JobSpec =
    JobSpec::new("tenant_limit_watch", "Tenants that are close to a limit are not announced.");

/// The part of a limit from which it is reported.
const CLOSE: f64 = 0.8;

/// Tenants in one message to the other brokers.
const BATCH: usize = 1_000;

/// The metric has only the tenants that are closest to a limit.
const SERIES_MAX: usize = 1_000;

/// What a tenant uses of one limit.
#[derive(Debug, Clone)]
struct Use {
    tenant: String,
    limit: Limit,
    used: u64,
    allowed: u64,
}

/// Measures all tenants while this broker is the controller.
#[derive(Debug, Clone)]
pub struct LimitWatch {
    tenancy: Arc<Tenancy>,
    /// Every limit that is close, and the closest of each tenant. The closest come first.
    uses: Arc<Mutex<Vec<Use>>>,
}

impl Use {
    fn ratio(&self) -> f64 {
        self.used as f64 / self.allowed as f64
    }

    fn finding(&self) -> HealthFinding {
        let Self { tenant, limit, used, allowed } = self;
        let percent = (self.ratio() * 100.0).floor();
        let finding = HealthKind::TenantLimit
            .finding(
                format!(
                    "tenant {tenant} uses {percent}% of its limit `{limit}` ({used} of {allowed})"
                ),
                "Whatever exceeds the limit is refused.",
                "The operator can raise the limit with `strandline tenant alter`.",
            )
            .or_at_a_loss("The tenant can delete what is unused.");
        HealthFinding {
            is_notice: true,
            ..finding.about(format!("{limit} close")).of_tenant(tenant)
        }
    }
}

impl Tenancy {
    /// What a tenant with these `totals` uses of a limit; `None` for rates and the retention.
    pub fn used(&self, tenant: &str, limit: Limit, totals: Totals) -> Option<u64> {
        match limit {
            Limit::StoredBytes => Some(totals.stored_bytes),
            Limit::LocalBytes => Some(totals.local_bytes),
            Limit::Connections => Some(totals.connections),
            _ => {
                let (topology, tables) = (self.metadata.topology(), self.metadata.tables());
                topology.count(tenant, limit).or_else(|| tables.count(&topology, tenant, limit))
            }
        }
    }

    /// The notices about the limits that a tenant with these `totals` is close to.
    pub fn notices(&self, tenant: &str, totals: Totals) -> Vec<HealthFinding> {
        findings(&self.uses(&self.metadata.topology(), tenant, totals))
    }

    /// The closest limit first.
    fn uses(&self, topology: &Topology, tenant: &str, totals: Totals) -> Vec<Use> {
        let of = |limit| {
            // A limit of 0 turns a capability off.
            let allowed = topology.limit(tenant, limit).filter(|allowed| *allowed > 0)?;
            Some(Use {
                tenant: tenant.to_owned(),
                limit,
                used: self.used(tenant, limit, totals)?,
                allowed,
            })
        };
        let mut uses: Vec<_> = Limit::ALL.into_iter().filter_map(of).collect();
        uses.sort_by(|one, other| other.ratio().total_cmp(&one.ratio()));
        uses.truncate(uses.partition_point(|of| of.ratio() >= CLOSE).max(1));
        uses
    }
}

fn findings(uses: &[Use]) -> Vec<HealthFinding> {
    uses.iter().filter(|of| of.ratio() >= CLOSE).map(Use::finding).collect()
}

impl LimitWatch {
    /// Measures once per `interval`, or less often if that takes long.
    pub fn start(tenancy: Arc<Tenancy>, interval: Duration, supervisor: &Supervisor) -> Self {
        let watch = Self { tenancy, uses: Arc::default() };
        let running = watch.clone();
        supervisor.spawn_job(JOB, |job| async move {
            loop {
                let began = Instant::now();
                let uses = job.watch(running.measure()).await;
                job.succeeded();
                *running.uses.lock() = uses;
                tokio::time::sleep(interval.max(began.elapsed() * 10)).await;
            }
        });
        watch
    }

    async fn measure(&self) -> Vec<Use> {
        let (tenancy, metadata) = (&self.tenancy, &self.tenancy.metadata);
        if !metadata.is_controller() {
            return Vec::new();
        }
        let topology = metadata.topology();
        let counted = topology.counted_tenants().into_iter().map(|name| &**name);
        let names: BTreeSet<&str> = topology.tenants().map(|of| &*of.name).chain(counted).collect();
        let is_limited = |name: &&str| {
            topology.tenant_state(name) == TenantState::Active
                && Limit::ALL.iter().any(|limit| topology.limit(name, *limit).is_some())
        };
        let (names, mut uses) = (Vec::from_iter(names.into_iter().filter(is_limited)), Vec::new());
        for batch in names.chunks(BATCH) {
            for (name, totals) in batch.iter().zip(tenancy.totals_of(batch).await) {
                uses.extend(tenancy.uses(&topology, name, totals));
            }
            tokio::task::yield_now().await;
        }
        uses.sort_by(|one, other| other.ratio().total_cmp(&one.ratio()));
        uses
    }
}

impl HealthSource for LimitWatch {
    fn cluster_findings(&self) -> Vec<HealthFinding> {
        findings(&self.uses.lock())
    }
}

impl MetricsSource for LimitWatch {
    fn read(&self, samples: &mut Vec<Sample>) {
        let (uses, mut seen) = (self.uses.lock(), BTreeSet::new());
        let closest = uses.iter().filter(|of| seen.insert(&of.tenant)).take(SERIES_MAX);
        samples.extend(
            closest.map(|of| Sample::labelled("tenant_limit_used_ratio", &of.tenant, of.ratio())),
        );
    }
}
