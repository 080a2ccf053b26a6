//! How many topics, partitions, users and ACLs each tenant has, and whether it may have more.
//!
//! The counts are derived: `apply` keeps them, and a snapshot does not hold them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_protocol::codec::StrBytes;

use super::topology::Topology;
use crate::outcome::Refusal;
use crate::{Limit, TenantState};

/// A number for each tenant. Clients without a tenant are not counted.
#[derive(Debug, Clone, Default)]
pub(crate) struct TenantCounts(Arc<BTreeMap<StrBytes, u64>>);

impl TenantCounts {
    fn get(&self, tenant: &str) -> u64 {
        self.0.get(tenant).copied().unwrap_or(0)
    }

    pub(crate) fn add(&mut self, tenant: &str, count: usize) {
        self.set(tenant, self.get(tenant) + count as u64);
    }

    pub(crate) fn subtract(&mut self, tenant: &str, count: usize) {
        self.set(tenant, self.get(tenant).saturating_sub(count as u64));
    }

    fn set(&mut self, tenant: &str, count: u64) {
        if tenant.is_empty() {
            return;
        }
        let counts = Arc::make_mut(&mut self.0);
        match count {
            0 => counts.remove(tenant),
            _ => counts.insert(StrBytes::from(tenant), count),
        };
    }
}

/// The tenant of a user with the name `TENANT/NAME`; empty for other users.
pub(crate) fn tenant_of_user(user: &str) -> &str {
    user.split_once('/').map_or("", |(tenant, _)| tenant)
}

impl Topology {
    /// How many topics, partitions, users or ACLs a tenant has; `None` for other limits.
    pub fn count(&self, tenant: &str, limit: Limit) -> Option<u64> {
        match limit {
            Limit::Topics => Some(self.tenant_topics.get(tenant)),
            Limit::Partitions => Some(self.tenant_partitions.get(tenant)),
            Limit::Users => Some(self.credentials.by_tenant.get(tenant)),
            Limit::Acls => Some(self.acls(tenant).map_or(0, |acls| acls.len() as u64)),
            _ => None,
        }
    }

    /// The tenants that have topics or users, whether or not they were created as tenants.
    pub fn counted_tenants(&self) -> BTreeSet<&StrBytes> {
        self.tenant_topics.0.keys().chain(self.credentials.by_tenant.0.keys()).collect()
    }

    /// The size of a topic's tables, which counts towards its first partition.
    pub fn table_bytes(&self, of: strandline_protocol::TopicPartition) -> u64 {
        let topic = self.topic(&of.topic_id).filter(|_| of.partition == 0);
        let progress = topic.and_then(|topic| topic.table.as_ref()).map(|table| &table.progress);
        progress.map_or(0, |of| (of.rows.bytes + of.rejected.bytes).unsigned_abs())
    }

    /// Checks that a tenant may have `added` more topics, partitions, users or ACLs.
    ///
    /// # Errors
    /// As [`Self::check_limit`].
    pub fn check_room(&self, tenant: &str, limit: Limit, added: usize) -> Result<(), Refusal> {
        self.check_limit(tenant, limit, self.count(tenant, limit).unwrap_or(0), added)
    }

    /// Checks that a tenant with `used` of something may have `added` more. Adding nothing is
    /// allowed above a limit too.
    ///
    /// # Errors
    /// The limit would be exceeded, or the tenant is deleted.
    pub fn check_limit(
        &self,
        tenant: &str,
        limit: Limit,
        used: u64,
        added: usize,
    ) -> Result<(), Refusal> {
        if tenant.is_empty() || added == 0 {
            return Ok(());
        }
        self.check_not_deleted(tenant)?;
        match self.limit(tenant, limit) {
            Some(max) if used.saturating_add(added as u64) > max => {
                Err(Refusal::TenantLimit(limit))
            }
            _ => Ok(()),
        }
    }

    /// Requests that were in flight when a tenant was deleted must leave nothing to the next
    /// tenant of that name.
    pub(crate) fn check_not_deleted(&self, tenant: &str) -> Result<(), Refusal> {
        match self.tenant_state(tenant) {
            TenantState::Deleted => Err(Refusal::TenantDeleted),
            _ => Ok(()),
        }
    }

    /// Counts new topics and partitions.
    pub(crate) fn count_added(&mut self, tenant: &str, topics: usize, partitions: usize) {
        self.partitions += partitions;
        self.tenant_topics.add(tenant, topics);
        self.tenant_partitions.add(tenant, partitions);
    }

    /// Counts a deleted topic.
    pub(crate) fn count_deleted(&mut self, tenant: &str, partitions: usize) {
        self.partitions -= partitions;
        self.tenant_topics.subtract(tenant, 1);
        self.tenant_partitions.subtract(tenant, partitions);
    }
}
