//! Applies a tenant's plan to the topics that its links create. The operator's links have no plan.

use std::collections::BTreeMap;

use strandline_metadata::{Limit, ProposeError, Refusal};
use strandline_security::{TopicPolicy, explain_refusal};

use crate::configs::{Configs, Defaults, SourceConfigs};
use crate::links::Inner;
use crate::states::Linked;

/// Partitions of one linked topic, whatever the plan allows.
const PARTITIONS_MAX: usize = 10_000;

impl Inner {
    fn with_policy<T>(&self, work: impl FnOnce(&TopicPolicy) -> T) -> Option<T> {
        let (topology, settings) = (self.options.metadata.topology(), &self.options.settings);
        let is_tenant = !self.tenant.is_none();
        is_tenant.then(|| work(&TopicPolicy::of(&topology, settings, self.tenant.name())))
    }

    /// The error of a proposal, with the limit that it has reached.
    pub(crate) fn explain(&self, error: &ProposeError) -> anyhow::Error {
        let topology = self.options.metadata.topology();
        anyhow::Error::msg(explain_refusal(&topology, self.tenant.name(), error))
    }

    /// Why the plan does not let a topic grow from `existing` partitions, which are 0 for a new
    /// one, to `total`. The metadata checks the counts again.
    pub(crate) fn refusal_of_partitions(&self, existing: usize, total: usize) -> Option<String> {
        if let Err(violation) = self.with_policy(|policy| policy.check_partitions(total))? {
            return Some(violation.to_string());
        }
        let (tenant, topology) = (self.tenant.name(), self.options.metadata.topology());
        let added = [
            (Limit::Topics, usize::from(existing == 0)),
            (Limit::Partitions, total.saturating_sub(existing)),
        ];
        for (limit, added) in added.into_iter().filter(|(_, added)| *added > 0) {
            let wanted = topology.count(tenant, limit).unwrap_or(0) + added as u64;
            if topology.limit(tenant, limit).is_some_and(|max| wanted > max) {
                let error = ProposeError::Refused(Refusal::TenantLimit(limit));
                return Some(self.explain(&error).to_string());
            }
        }
        (total > PARTITIONS_MAX).then(|| {
            format!("a tenant's link copies topics with at most {PARTITIONS_MAX} partitions")
        })
    }

    /// The replication factor of a tenant's copies: the operator chooses it, and not the source.
    pub(crate) fn planned_replication_factor(&self, default: usize) -> Option<usize> {
        self.with_policy(|policy| {
            let planned = policy.default_replication_factor().and_then(|of| of.try_into().ok());
            let first = planned.unwrap_or(default);
            let brokers = self.options.metadata.topology().brokers.len();
            let mut factors = (first..=brokers).chain((1..first).rev());
            factors.find(|of| policy.check_replication_factor(*of).is_ok()).unwrap_or(first)
        })
    }

    /// Makes the configs of a new copy fit the plan.
    pub(crate) fn conform_new(
        &self,
        configs: &mut Configs,
        source: &SourceConfigs,
        defaults: &Defaults<'_>,
    ) {
        self.with_policy(|policy| {
            // A default of the plan must not replace a value of the source that the plan allows,
            // only because that value is also the brokers' default.
            let mut planned = Configs::new();
            policy.conform(&mut planned);
            for (name, value) in &source.followed {
                if planned.contains_key(name) && defaults.is_valid(name, value) {
                    configs.insert(name.clone(), value.clone());
                }
            }
            policy.conform(configs);
        });
    }

    /// Makes changes to the configs `own` fit the plan, and drops those that then change nothing.
    pub(crate) fn conform_changes(
        &self,
        own: &Configs,
        changes: &mut BTreeMap<String, Option<String>>,
    ) {
        self.with_policy(|policy| {
            let mut after = own.clone();
            after.retain(|name, _| !changes.contains_key(name));
            after.extend(changes.iter().filter_map(|(name, to)| Some((name.clone(), to.clone()?))));
            policy.conform(&mut after);
            changes.retain(|name, to| {
                *to = after.get(name).cloned();
                to.as_ref() != own.get(name)
            });
        });
    }

    /// A warning for each config of the source that the plan does not let a copy have.
    pub(crate) fn replaced_configs(&self, linked: &Linked, defaults: &Defaults<'_>) -> Vec<String> {
        let source = &linked.state.source_configs;
        let warning = |name: &str| {
            let (here, there) = (defaults.value(&linked.topic.configs, name), source.get(name)?);
            (here != there).then(|| {
                format!(
                    "{}: the plan does not allow {name}={there}, so the copy has `{here}`; a \
                     cutover needs --accept configs",
                    linked.name()
                )
            })
        };
        let replaced = self.with_policy(|policy| policy.conform(&mut source.clone()));
        replaced.iter().flatten().filter_map(|name| warning(name)).collect()
    }
}
