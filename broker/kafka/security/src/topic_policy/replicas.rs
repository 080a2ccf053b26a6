//! The replicas of a topic for which nobody has chosen a number.
//!
//! It begins with as many as the cluster can hold, and the balancer adds the others. Once it has
//! all, its minimum in sync is stored as its own config. That minimum therefore does not depend on
//! the brokers that are left later, and a smaller cluster keeps accepting writes until then.

use std::collections::BTreeMap;

use strandline_metadata::{TopicRule, Topology, level};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{DEFAULT_REPLICATION_FACTOR, MIN_INSYNC_REPLICAS};

use super::rule::Rule;
use super::{Configs, REPLICATION_FACTOR, TopicPolicy};

/// The number of replicas that such a topic wants.
pub const DEFAULT_REPLICAS: usize = 3;

/// Its `min.insync.replicas` once it has them.
pub const DEFAULT_MIN_ISR: &str = "2";

/// Makes [`DEFAULT_REPLICAS`] the default of a plan's rule that has none. Returns whether new topics
/// want that many.
pub(super) fn apply_default(
    topology: &Topology,
    settings: &Settings,
    rules: &mut BTreeMap<String, TopicRule>,
) -> bool {
    if !level::allows(topology.level, level::DEFAULT_REPLICAS)
        || settings.is_set(&DEFAULT_REPLICATION_FACTOR)
    {
        return false;
    }
    rules.get_mut(REPLICATION_FACTOR).is_none_or(|stored| {
        stored.default.get_or_insert_with(|| DEFAULT_REPLICAS.to_string());
        let rule = Rule::new(REPLICATION_FACTOR.to_owned(), "", stored, String::new());
        rule.default_value().parse() == Ok(DEFAULT_REPLICAS)
    })
}

impl TopicPolicy {
    /// The replicas with which a topic begins whose creator names no number. `None` unless it
    /// wants [`DEFAULT_REPLICAS`].
    pub fn initial_replicas(&self, topology: &Topology) -> Option<usize> {
        // A broker that is down counts, or a topic would be weaker for being created in an outage.
        let staying = topology.brokers.keys().filter(|id| !topology.is_draining(**id)).count();
        let planned = self.default_replication_factor().and_then(|it| it.try_into().ok());
        let replicas = planned.unwrap_or_else(|| staying.clamp(1, DEFAULT_REPLICAS));
        self.has_default_replicas.then_some(replicas)
    }

    /// Whether a topic with these configs gets [`DEFAULT_MIN_ISR`] when it has its replicas.
    pub fn adds_min_isr(&self, settings: &Settings, configs: &Configs) -> bool {
        !configs.contains_key(MIN_INSYNC_REPLICAS.name)
            && !settings.is_set(&MIN_INSYNC_REPLICAS)
            && self.accepts_default(MIN_INSYNC_REPLICAS.name, DEFAULT_MIN_ISR)
    }
}
