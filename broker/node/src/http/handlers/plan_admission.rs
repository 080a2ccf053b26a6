//! Applies a tenant's plan to its clones and undeleted topics. The operator gets topics as they were.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use strandline_admin_api::{Problem, Result};
use strandline_backup::Admission;
use strandline_metadata::{Limit, Metadata, ProposeError, Refusal};
use strandline_security::{TopicPolicy, explain_refusal};
use strandline_settings::Settings;

use super::exceeded_limit::naming;
use crate::http::session::Session;

pub(super) struct PlanAdmission<'a> {
    metadata: &'a Metadata,
    settings: &'a Settings,
    /// Empty for the operator.
    tenant: &'a str,
    stored_bytes: u64,
    /// The limit that has refused the topic, with its value.
    exceeded: OnceLock<(Limit, u64)>,
}

impl<'a> PlanAdmission<'a> {
    pub(super) async fn of(cx: &'a Session) -> Result<Self> {
        let (metadata, tenant) = (cx.metadata()?, cx.visitor.tenant().name());
        let mut stored_bytes = 0;
        if metadata.topology().limit(tenant, Limit::StoredBytes).is_some() {
            let tenancy = &cx.broker()?.tenancy;
            stored_bytes = tenancy.totals(tenant).await.stored_bytes;
        }
        Ok(Self {
            metadata,
            settings: &cx.process.settings,
            tenant,
            stored_bytes,
            exceeded: OnceLock::new(),
        })
    }

    /// Adds the limit that has refused the topic to `problem`.
    pub(super) fn explain(&self, problem: Problem) -> Problem {
        self.exceeded
            .get()
            .into_iter()
            .fold(problem, |it, (limit, value)| naming(it, *limit, *value))
    }

    fn check(&self, limit: Limit, needed: u64) -> Result<(), String> {
        let topology = self.metadata.topology();
        if let Some(most) = topology.limit(self.tenant, limit).filter(|most| needed > *most) {
            self.exceeded.get_or_init(|| (limit, most));
            let refusal = ProposeError::Refused(Refusal::TenantLimit(limit));
            return Err(explain_refusal(&topology, self.tenant, &refusal));
        }
        Ok(())
    }
}

impl Admission for PlanAdmission<'_> {
    fn admit(
        &self,
        configs: &mut BTreeMap<String, String>,
        partitions: usize,
        replication_factor: usize,
    ) -> Result<(), String> {
        if self.tenant.is_empty() {
            return Ok(());
        }
        let topology = self.metadata.topology();
        // `apply` checks these too, but only after the history is written.
        for (limit, added) in [(Limit::Topics, 1), (Limit::Partitions, partitions as u64)] {
            self.check(limit, topology.count(self.tenant, limit).unwrap_or(0) + added)?;
        }
        self.admit_bytes(0)?;
        let policy = TopicPolicy::of(&topology, self.settings, self.tenant);
        policy.check_partitions(partitions).map_err(|error| error.to_string())?;
        policy.check_replication_factor(replication_factor).map_err(|error| error.to_string())?;
        policy.conform(configs);
        Ok(())
    }

    fn admit_bytes(&self, bytes: u64) -> Result<(), String> {
        self.check(Limit::StoredBytes, self.stored_bytes.saturating_add(bytes))
    }
}
