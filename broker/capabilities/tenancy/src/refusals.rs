//! Remembers which tenants are refused by a limit, for the health report.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::Limit;
use strandline_security::Tenant;
use tokio::time::Instant;

use crate::tenancy::Tenancy;

/// How long a refusal is reported if the tenant does not try again.
const MEMORY: Duration = Duration::from_secs(60);

/// The last refusals on this broker that no success has followed.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    /// The value of the limit, and the time.
    last: Mutex<BTreeMap<(Tenant, Limit), (u64, Instant)>>,
    /// Spares the writes of all tenants the lock.
    has_any: AtomicBool,
}

impl Refusals {
    pub(crate) fn note(&self, tenant: &Tenant, name: Limit, limit: u64) {
        let mut last = self.last.lock();
        last.insert((tenant.clone(), name), (limit, Instant::now()));
        self.has_any.store(true, Ordering::Relaxed);
    }

    pub(crate) fn clear(&self, tenant: &Tenant, names: &[Limit]) {
        if self.has_any.load(Ordering::Relaxed) {
            let mut last = self.last.lock();
            for name in names {
                last.remove(&(tenant.clone(), *name));
            }
        }
    }
}

impl HealthSource for Tenancy {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let (topology, mut last) = (self.metadata.topology(), self.refusals.last.lock());
        last.retain(|(tenant, name), (limit, at)| {
            at.elapsed() < MEMORY && topology.limit(tenant.name(), *name) == Some(*limit)
        });
        self.refusals.has_any.store(!last.is_empty(), Ordering::Relaxed);
        let finding = |((tenant, name), (limit, _)): (&(Tenant, Limit), &(u64, Instant))| {
            let problem = format!("tenant {tenant} has reached its limit `{name}` of {limit}");
            let raise = "The operator can raise the limit with `strandline tenant alter`";
            let finding =
                |affects, remedy| HealthKind::TenantLimit.finding(problem, affects, remedy);
            let finding = match name {
                Limit::Connections => finding(
                    "Its new connections are refused.",
                    format!("{raise}, or the tenant can close some of its clients."),
                ),
                _ => finding("Its writes are refused.", format!("{raise}.")).or_at_a_loss(
                    "The tenant can delete records or topics, or lower their retention.",
                ),
            };
            HealthFinding { is_up_to_tenant: true, ..finding.about(name).of_tenant(tenant.name()) }
        };
        last.iter().map(finding).collect()
    }
}
