//! The topic policy of a plan: defaults, ranges, allowed values and forbidden configs.
//!
//! A rule is about the value that a topic has in effect. If the client sets none, the topic gets
//! the rule's default, or else the allowed value nearest to the broker's default. That value is
//! stored on the topic: a later change of the plan changes no existing topic, and deletes nothing.

mod replicas;
mod rule;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use strandline_metadata::{Limit, TopicRule, Topology};
use strandline_settings::broker_settings::{DEFAULT_REPLICATION_FACTOR, NUM_PARTITIONS};
use strandline_settings::registry::topic_setting;
use strandline_settings::topic_settings::{
    CLEANUP_POLICY, REMOTE_STORAGE_ENABLE, REPLICATION_PATH, RETENTION_MS,
};
use strandline_settings::{Settings, describe, rules};

pub use self::replicas::{DEFAULT_MIN_ISR, DEFAULT_REPLICAS};
use self::rule::Rule;
use super::limit_refusal::{describe_limit, plan_name};

/// Names of rules about what is no config.
const PARTITIONS: &str = "partitions";
const REPLICATION_FACTOR: &str = "replication.factor";
const REPLICA_ASSIGNMENT: &str = "replica.assignment";

/// The value of `local.retention.*` that stands for the value of `retention.*`.
const SAME_AS_RETENTION: &str = "-2";

/// The configs that are set on a topic.
type Configs = BTreeMap<String, String>;

/// The message for POLICY_VIOLATION: it names the config, the rule and the plan.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct PolicyViolation(pub String);

/// Whether the cluster has an object store, even if this broker's settings lack it. The id of a store
/// stays in the metadata after the last topic has left it, so that alone does not count.
pub fn cluster_has_store(topology: &Topology, settings: &Settings) -> bool {
    let is_tiered = |configs: &Configs| {
        configs.get(REMOTE_STORAGE_ENABLE.name).is_some_and(|value| value == "true")
    };
    settings.tiering()
        || !topology.tier_store_id.is_zero()
            && topology.topics().any(|topic| is_tiered(&topic.configs))
}

/// The rules for the topics of one tenant. Values that are no valid configs pass: the caller
/// checks those afterwards, as it does without a policy.
#[derive(Debug, Default)]
pub struct TopicPolicy {
    /// By name, in descending order: `local.retention.*` depends on `retention.*`.
    rules: Vec<Rule>,
    /// The broker's value of each config that a topic does not set.
    inherited: Configs,
    /// Whether neither a setting nor the plan overrules [`DEFAULT_REPLICAS`].
    has_default_replicas: bool,
}

impl TopicPolicy {
    /// The policy for the topics of `tenant`; that of the plan `cluster` for an empty name.
    pub fn of(topology: &Topology, settings: &Settings, tenant: &str) -> Self {
        let retention = topology.limit(tenant, Limit::RetentionMs);
        let retention =
            retention.map(|ms| (ms, describe_limit(topology, tenant, Limit::RetentionMs)));
        let plan = topology.plan_of(tenant);
        let mut rules = plan.as_ref().map(|plan| plan.policy.clone()).unwrap_or_default();
        // Requests that wait for a bucket hold memory for much longer, so a plan has to allow that.
        if plan.is_some() && !tenant.is_empty() {
            let forbidden = TopicRule { is_forbidden: true, ..TopicRule::default() };
            rules.entry(REPLICATION_PATH.name.to_owned()).or_insert(forbidden);
        }
        // A plan does not know whether the cluster has an object store.
        if rules.contains_key(REMOTE_STORAGE_ENABLE.name) && !cluster_has_store(topology, settings)
        {
            rules.remove(REMOTE_STORAGE_ENABLE.name);
        }
        let plan = plan_name(topology, tenant).unwrap_or_default();
        let has_default_replicas = replicas::apply_default(topology, settings, &mut rules);
        let policy = Self::new(settings, (&plan, rules), retention, topology.brokers.len());
        Self { has_default_replicas, ..policy }
    }

    /// `retention` is the limit in milliseconds, with its description.
    fn new(
        settings: &Settings,
        (plan, mut stored): (&str, BTreeMap<String, TopicRule>),
        retention: Option<(u64, String)>,
        brokers: usize,
    ) -> Self {
        // Zones choose brokers too, also in a plan that is older than that config.
        if stored.get(REPLICA_ASSIGNMENT).is_some_and(|rule| rule.is_forbidden) {
            let forbidden = TopicRule { is_forbidden: true, ..TopicRule::default() };
            stored
                .entry(strandline_settings::topic_settings::LEADER_ZONES.name.to_owned())
                .or_insert(forbidden);
        }
        if retention.is_some() {
            stored.entry(RETENTION_MS.name.to_owned()).or_default();
            stored.entry(CLEANUP_POLICY.name.to_owned()).or_default();
        }
        if stored.is_empty() {
            return Self::default();
        }
        let described = describe::topic(settings, &Configs::new()).into_iter();
        let mut inherited: Configs =
            described.filter_map(|config| Some((config.name.to_owned(), config.value?))).collect();
        inherited.insert(PARTITIONS.to_owned(), settings.get(&NUM_PARTITIONS).to_string());
        let factor = settings.get(&DEFAULT_REPLICATION_FACTOR);
        inherited.insert(REPLICATION_FACTOR.to_owned(), factor.to_string());
        let mut usual = Configs::new();
        // Without a store, there is no rule about tiering.
        rules::tier_by_default(settings, true, &mut usual);
        let rule = |(name, stored): (String, TopicRule)| {
            let usual =
                usual.get(&name).or_else(|| inherited.get(&name)).cloned().unwrap_or_default();
            let mut rule = Rule::new(name, plan, &stored, usual);
            if rule.name == REPLICATION_FACTOR {
                rule.require_at_most(brokers.max(1));
            } else if rule.name == RETENTION_MS.name || rule.name == CLEANUP_POLICY.name {
                rule.retention.clone_from(&retention);
            }
            rule
        };
        let rules = stored.into_iter().rev().map(rule).collect();
        Self { rules, inherited, has_default_replicas: false }
    }

    /// Checks the configs of a new topic, and adds the defaults.
    ///
    /// # Errors
    /// The first violation.
    pub fn admit_configs(&self, configs: &mut Configs) -> Result<(), PolicyViolation> {
        self.config_rules().try_for_each(|rule| self.admit(rule, configs))
    }

    /// Checks the configs that differ from `before`, so that a topic that is older than a rule can
    /// still be changed otherwise. A config that is deleted gets its default.
    ///
    /// # Errors
    /// The first violation.
    pub fn admit_change(
        &self,
        before: &Configs,
        after: &mut Configs,
    ) -> Result<(), PolicyViolation> {
        for rule in self.config_rules() {
            let is_same = before.get(&rule.name) == after.get(&rule.name)
                && self.value(&rule.name, before) == self.value(&rule.name, after);
            if !is_same {
                self.admit(rule, after)?;
            }
        }
        Ok(())
    }

    /// Adds the defaults, and replaces what the policy refuses by an allowed value. For configs
    /// that the caller did not choose. Returns the names of those that were replaced.
    pub fn conform(&self, configs: &mut Configs) -> Vec<String> {
        let mut replaced = Vec::new();
        for rule in self.config_rules() {
            if self.admit(rule, configs).is_err() {
                let allowed = rule.nearest(self.value(&rule.name, configs));
                configs.insert(rule.name.clone(), allowed);
                replaced.push(rule.name.clone());
            }
        }
        replaced
    }

    /// Checks the number of partitions that a topic is to have.
    ///
    /// # Errors
    /// The violation.
    pub fn check_partitions(&self, total: usize) -> Result<(), PolicyViolation> {
        self.rule(PARTITIONS).map_or(Ok(()), |rule| rule.check(&total.to_string()))
    }

    /// # Errors
    /// The violation.
    pub fn check_replication_factor(&self, factor: usize) -> Result<(), PolicyViolation> {
        self.rule(REPLICATION_FACTOR).map_or(Ok(()), |rule| rule.check(&factor.to_string()))
    }

    /// Checks that a client may choose the brokers of new partitions.
    ///
    /// # Errors
    /// The violation.
    pub fn check_replica_assignment(&self) -> Result<(), PolicyViolation> {
        match self.rule(REPLICA_ASSIGNMENT).filter(|rule| rule.is_forbidden) {
            None => Ok(()),
            Some(rule) => Err(PolicyViolation(format!(
                "a manual assignment of replicas violates the rule {REPLICA_ASSIGNMENT}.forbidden \
                 of plan `{}`; give only the number of partitions",
                rule.plan
            ))),
        }
    }

    /// The partitions of a topic whose creator names no number, if there is a rule about them.
    pub fn default_partitions(&self) -> Option<i32> {
        self.rule(PARTITIONS)?.default_value().parse().ok()
    }

    /// As [`Self::default_partitions`].
    pub fn default_replication_factor(&self) -> Option<i32> {
        self.rule(REPLICATION_FACTOR)?.default_value().parse().ok()
    }

    /// Whether the brokers may give this value to a topic that does not set the config: the plan
    /// allows it, and has no other default.
    pub fn accepts_default(&self, name: &str, value: &str) -> bool {
        self.rule(name).is_none_or(|rule| match rule.has_default() {
            true => rule.default_value() == value,
            false => rule.check(value).is_ok(),
        })
    }

    fn rule(&self, name: &str) -> Option<&Rule> {
        self.rules.iter().find(|rule| rule.name == name)
    }

    fn config_rules(&self) -> impl Iterator<Item = &Rule> {
        self.rules.iter().filter(|rule| topic_setting(&rule.name).is_some())
    }

    /// Checks a config that is set, or sets it if the broker's default will not do.
    fn admit(&self, rule: &Rule, configs: &mut Configs) -> Result<(), PolicyViolation> {
        let value = self.value(&rule.name, configs);
        if let Some(set) = configs.get(&rule.name) {
            // A forbidden config may be set to the value that it has anyway, in its spelling.
            return rule.check(if rule.is_forbidden { set } else { value });
        }
        let follows = self.inherited.get(&rule.name).is_some_and(|own| own != value);
        let default = match follows && !rule.has_default() && !rule.is_forbidden {
            true => rule.nearest(value),
            false => rule.default_value(),
        };
        let is_inherited = default == value || self.inherited.get(&rule.name) == Some(&default);
        if rule.has_default() || !is_inherited {
            configs.insert(rule.name.clone(), default);
        }
        Ok(())
    }

    /// The value that a topic with these configs has in effect.
    fn value<'a>(&'a self, name: &str, configs: &'a Configs) -> &'a str {
        let value =
            configs.get(name).or_else(|| self.inherited.get(name)).map_or("", |value| value.trim());
        match name.strip_prefix("local.") {
            Some(whole) if value == SAME_AS_RETENTION => self.value(whole, configs),
            _ => value,
        }
    }
}
