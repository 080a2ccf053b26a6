//! Tenants. One that has no entry exists only by the names of its users, and has the default plan.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::plans::{Limit, Plan};
use super::topology::Topology;
use crate::records::PutTenant;

/// What the operator has decided about a tenant.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TenantEntry {
    /// Its name.
    pub name: String,
    /// The number of changes so far.
    pub version: i64,
    /// Its plan; empty for [the default](Plan::DEFAULT).
    pub plan: String,
    /// Whether its users may log in.
    pub state: TenantState,
    /// The users, by their names within the tenant, who need no ACLs there.
    pub administrators: BTreeSet<String>,
    /// Limits that replace those of its plan; `None` lifts one.
    pub limits: BTreeMap<Limit, Option<u64>>,
    /// When the entry was created, in milliseconds since 1970.
    pub created_ms: i64,
    /// Set while its state may be partly restored. It cannot be resumed then.
    pub restore: Option<UnfinishedRestore>,
}

/// A restore that has begun to change a tenant and is not verified yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnfinishedRestore {
    /// The time that was requested.
    pub at_ms: i64,
    /// The time of the last whole state before it.
    pub undo_at_ms: i64,
}

/// The stage of a tenant's life. The numbers are stored.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TenantState {
    /// In use.
    #[default]
    Active = 0,
    /// Its users are locked out, and its data stays.
    Suspended = 1,
    /// It has nothing left. The entry stays, because users with a token or a certificate would
    /// otherwise bring the tenant back.
    Deleted = 2,
}

impl TenantEntry {
    /// The entry as it is stored.
    #[must_use]
    pub fn record(&self) -> PutTenant {
        PutTenant {
            name: self.name.as_str().into(),
            version: self.version,
            plan: self.plan.as_str().into(),
            state: self.state as i8,
            administrators: self.administrators.iter().map(|user| user.as_str().into()).collect(),
            limits: self.limits.iter().map(|(limit, value)| limit.record(*value)).collect(),
            created_timestamp: self.created_ms,
            restore_timestamp: self.restore.map_or(0, |restore| restore.at_ms),
            undo_timestamp: self.restore.map_or(0, |restore| restore.undo_at_ms),
        }
    }

    /// Returns `None` for a record with an unknown number.
    pub(crate) fn of(record: &PutTenant) -> Option<Self> {
        let states = [TenantState::Active, TenantState::Suspended, TenantState::Deleted];
        Some(Self {
            name: record.name.to_string(),
            version: record.version,
            plan: record.plan.to_string(),
            state: states.into_iter().find(|state| *state as i8 == record.state)?,
            administrators: record.administrators.iter().map(ToString::to_string).collect(),
            limits: record.limits.iter().map(Limit::of).collect::<Option<_>>()?,
            created_ms: record.created_timestamp,
            restore: (record.undo_timestamp != 0).then_some(UnfinishedRestore {
                at_ms: record.restore_timestamp,
                undo_at_ms: record.undo_timestamp,
            }),
        })
    }
}

impl Topology {
    /// The entry of a tenant.
    pub fn tenant(&self, name: &str) -> Option<&Arc<TenantEntry>> {
        self.tenants.get(name)
    }

    /// All entries by name, including those of deleted tenants.
    pub fn tenants(&self) -> impl Iterator<Item = &Arc<TenantEntry>> {
        self.tenants.values()
    }

    /// The state of a tenant, which is active if it has no entry.
    pub fn tenant_state(&self, name: &str) -> TenantState {
        self.tenant(name).map_or(TenantState::Active, |tenant| tenant.state)
    }

    /// The plan of a tenant. For the empty name that is [the cluster's](Plan::CLUSTER).
    pub fn plan_of(&self, tenant: &str) -> Option<&Arc<Plan>> {
        if tenant.is_empty() {
            return self.plans.get(Plan::CLUSTER);
        }
        let own = self.tenant(tenant).map(|tenant| tenant.plan.as_str());
        self.plan(own.filter(|plan| !plan.is_empty()).unwrap_or(Plan::DEFAULT))
    }

    /// How much a tenant may have or use; `None` if that is not limited.
    pub fn limit(&self, tenant: &str, limit: Limit) -> Option<u64> {
        if tenant.is_empty() {
            return None;
        }
        match self.tenant(tenant).and_then(|tenant| tenant.limits.get(&limit)) {
            Some(own) => *own,
            None => self.plan_of(tenant)?.limits.get(&limit).copied(),
        }
    }

    /// The tenants that own a topic, an ACL, a quota or a config, whether they have an entry or
    /// not.
    pub fn owning_tenants(&self) -> BTreeSet<&str> {
        let of_topics = self.topics().map(|topic| &topic.tenant);
        let of_configs = self.configs.keys().map(|key| &key.tenant);
        let all = of_topics.chain(of_configs).chain(self.acls.keys()).chain(self.quotas.keys());
        all.map(|tenant| &**tenant).filter(|tenant| !tenant.is_empty()).collect()
    }
}
