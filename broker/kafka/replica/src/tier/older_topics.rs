//! Decides which topics get `remote.storage.enable=true` although they were created without it. No I/O.
//!
//! No topic keeps less for that: its retention stays as it is, and local retention removes only
//! copies of uploaded records.

use std::sync::Arc;

use strandline_metadata::{Topic, Topology};
use strandline_security::TopicPolicy;
use strandline_settings::Settings;
use strandline_settings::own_settings::{TIER_DEFAULT_ENABLE, TIER_READ_ONLY, TIER_URL};
use strandline_settings::topic_settings::REMOTE_STORAGE_ENABLE;

/// When the topics are chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    /// The bucket is new, or the upgrade to level 10 is being finalized.
    First,
    /// Any later time. A topic can lack the config because it was undeleted, or was created by a
    /// broker that did not know of the bucket yet.
    Later,
}

/// The topics that are to get the config, whatever the level of the cluster is.
pub fn topics_to_tier(
    topology: &Topology,
    settings: &Settings,
    occasion: Occasion,
) -> Vec<Arc<Topic>> {
    let is_first = occasion == Occasion::First;
    // With an explicit `true`, new topics follow that setting instead of storing a value.
    let is_wanted = settings.tiers_by_default() || (is_first && settings.get(&TIER_DEFAULT_ENABLE));
    // Records that move from a disk to a store in memory would be lost in the next restart.
    let is_durable =
        settings.get(&TIER_URL).is_some_and(|url| !matches!(url.trim(), "memory" | "memory:"));
    if !is_wanted || !is_durable || settings.get(&TIER_READ_ONLY) {
        return Vec::new();
    }
    let is_due = |topic: &&Arc<Topic>| {
        !topic.configs.contains_key(REMOTE_STORAGE_ENABLE.name)
            // Removing the config is one of Kafka's ways to take a topic out of the tier.
            && (is_first || !settings.topic(&topic.configs).tier_discarded)
            && TopicPolicy::of(topology, settings, &topic.tenant)
                .accepts_default(REMOTE_STORAGE_ENABLE.name, "true")
    };
    topology.topics().filter(is_due).cloned().collect()
}

#[cfg(test)]
mod tests {
    use strandline_metadata::records::SetConfigs;
    use strandline_metadata_fixture::Cluster;
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    #[tokio::test]
    async fn topics_without_a_value_are_tiered_unless_a_setting_declines() {
        let cluster = Cluster::with_brokers(1).await;
        for (name, config, value) in [
            ("older", "retention.ms", "-1"),
            ("on", "remote.storage.enable", "true"),
            ("off", "remote.storage.enable", "false"),
            ("left", "remote.log.delete.on.disable", "true"),
        ] {
            let id = cluster.create_topic(name, 1, 1).await;
            let topic = Arc::clone(cluster.metadata.topology().topic(&id).unwrap());
            cluster.metadata.propose(SetConfigs::of_topic(&topic, config, value)).await.unwrap();
        }
        for (assignments, first, later) in [
            ("", "", ""),
            ("tier.url=/t", "left older", "older"),
            ("tier.url=/t tier.default.enable=true", "left older", ""),
            ("tier.url=/t tier.default.enable=false", "", ""),
            ("tier.url=memory", "", ""),
        ] {
            let mut loader = Loader::new(Profile::Server, Machine::default());
            assignments.split_whitespace().for_each(|it| loader.set(it).unwrap());
            let (settings, topology) = (loader.finish().unwrap(), cluster.metadata.topology());
            let found = [Occasion::First, Occasion::Later].map(|occasion| {
                let topics = topics_to_tier(&topology, &settings, occasion);
                let mut names: Vec<_> = topics.iter().map(|it| it.name.as_str()).collect();
                names.sort_unstable();
                names.join(" ")
            });
            assert_eq!(found, [first, later], "{assignments}");
        }
    }
}
