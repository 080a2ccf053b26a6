//! Decides which configs of a source topic its copy gets. Performs no I/O.

use std::collections::BTreeMap;

use strandline_metadata::protection;
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResult;
use strandline_settings::registry::topic_setting;
use strandline_settings::topic_settings::{self as topic, LINK_NAME};
use strandline_settings::{ConfigSource, Settings, describe, rules};

/// Values by name, in their canonical spelling.
pub(crate) type Configs = BTreeMap<String, String>;

/// The configs that decide which records a topic accepts and keeps. Their effective values count,
/// whether the topic sets them or inherits them from the source's brokers.
const EFFECTIVE: [&str; 11] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "max.compaction.lag.ms",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.compaction.lag.ms",
    "retention.bytes",
    "retention.ms",
];

/// Prefixes of the configs that say where and how safely a cluster stores records. They are copied
/// once.
const STORAGE: [&str; 5] = ["deletion.", "local.", "remote.", "table.", "tier."];

const RETENTION: [&str; 2] = ["retention.ms", "retention.bytes"];

/// The configs of a topic in the source.
#[derive(Debug, Clone, Default)]
pub(crate) struct SourceConfigs {
    /// The values that the copy has to have.
    pub(crate) followed: Configs,
    /// Those that the source topic sets itself.
    pub(crate) overrides: Configs,
    /// Whether a link of the source writes to it.
    pub(crate) is_copy: bool,
    /// Whether the source can store fewer bytes than it sends.
    pub(crate) can_pack: bool,
}

/// The settings of this cluster, and the configs of a topic that overrides none.
pub(crate) struct Defaults<'a> {
    settings: &'a Settings,
    values: Configs,
}

impl<'a> Defaults<'a> {
    pub(crate) fn new(settings: &'a Settings) -> Self {
        let described = describe::topic(settings, &Configs::new()).into_iter();
        let values = described.filter_map(|one| Some((one.name.to_owned(), one.value?))).collect();
        Self { settings, values }
    }

    /// The effective value for a topic of this cluster.
    pub(crate) fn value<'b>(&'b self, overrides: &'b Configs, name: &str) -> &'b str {
        overrides.get(name).or_else(|| self.values.get(name)).map_or("", String::as_str)
    }

    pub(crate) fn read(&self, described: &DescribeConfigsResult) -> SourceConfigs {
        let mut source = SourceConfigs::default();
        for config in &described.configs {
            let (name, Some(text)) = (&*config.name, config.value.as_deref()) else {
                continue;
            };
            source.can_pack |= name == topic::PACKING_ENABLE.name;
            source.is_copy |= name == LINK_NAME.name && !text.is_empty();
            // The throttles name brokers of the source.
            if name == LINK_NAME.name || name.ends_with(".throttled.replicas") {
                continue;
            }
            let is_override = config.config_source == ConfigSource::DynamicTopic.code();
            let is_effective = EFFECTIVE.contains(&name) || self.is_safer(name, text);
            if !is_override && !is_effective {
                continue;
            }
            let parsed = topic_setting(name).and_then(|setting| setting.parse_kafka(text).ok());
            let value = parsed.as_ref().map_or_else(|| text.to_owned(), ToString::to_string);
            let is_storage = STORAGE.iter().any(|prefix| name.starts_with(prefix));
            if is_effective || (parsed.is_some() && !is_storage) {
                source.followed.insert(name.to_owned(), value.clone());
            }
            if is_override {
                source.overrides.insert(name.to_owned(), value);
            }
        }
        source
    }

    /// An inherited `min.insync.replicas` counts only if it is above this cluster's, which a source
    /// with few replicas must not lower.
    fn is_safer(&self, name: &str, text: &str) -> bool {
        name == topic::MIN_INSYNC_REPLICAS.name
            && self.values.get(name).is_some_and(|own| amount(text) > amount(own))
    }

    /// The overrides of a new copy, and the names of those that this cluster does not support.
    pub(crate) fn initial(&self, source: &SourceConfigs) -> (Configs, Vec<String>) {
        let differs = |(name, value): &(&String, &String)| self.values.get(*name) != Some(*value);
        let (mut taken, mut skipped) = (Configs::new(), Vec::new());
        for (name, value) in source.followed.iter().filter(differs).chain(&source.overrides) {
            if self.is_valid(name, value) {
                taken.insert(name.clone(), value.clone());
            } else if !skipped.contains(name) {
                skipped.push(name.clone());
            }
        }
        (taken, skipped)
    }

    /// The changes that make a copy with the overrides `own` follow the source, which had `before`
    /// when it was last asked. `None` removes an override. A value that an operator has changed here
    /// stays until the source changes too.
    pub(crate) fn changes(
        &self,
        own: &Configs,
        before: &Configs,
        now: &Configs,
    ) -> BTreeMap<String, Option<String>> {
        let mut changes = BTreeMap::new();
        for (name, value) in now {
            let (here, is_set) = (self.value(own, name), own.contains_key(name));
            let has_changed = !before.is_empty() && before.get(name) != Some(value);
            if here == value || (is_set && !has_changed) || !self.is_valid(name, value) {
                continue;
            }
            // A topic that an older version linked may rely on this cluster's longer retention.
            let keeps_own = before.is_empty() && deletes_more(name, value, here);
            let value = if keeps_own { here } else { value.as_str() };
            changes.insert(name.clone(), Some(value.to_owned()));
        }
        for (name, value) in before {
            if !now.contains_key(name) && own.get(name) == Some(value) {
                changes.insert(name.clone(), None);
            }
        }
        changes
    }

    /// Whether an operator lets the copy keep records for longer than the source does. Its log start
    /// then does not follow that of the source, where retention and DeleteRecords look the same.
    pub(crate) fn keeps_more(&self, own: &Configs, source: &Configs) -> bool {
        let mut names = RETENTION.into_iter().chain([topic::CLEANUP_POLICY.name]);
        protection::is_protected(own)
            || names.any(|name| {
                source
                    .get(name)
                    .is_none_or(|there| deletes_more(name, there, self.value(own, name)))
            })
    }

    pub(crate) fn is_valid(&self, name: &str, value: &str) -> bool {
        let one = Configs::from([(name.to_owned(), value.to_owned())]);
        rules::check_topic(self.settings, None, &one).is_ok()
    }
}

/// Drops the changes that a protected copy with the overrides `own` would refuse.
pub(crate) fn keep_protected(own: &Configs, changes: &mut BTreeMap<String, Option<String>>) {
    let mut after = own.clone();
    changes.retain(|name, value| {
        let mut changed = after.clone();
        match value {
            Some(value) => changed.insert(name.clone(), value.clone()),
            None => changed.remove(name),
        };
        let is_allowed = protection::violation(own, &changed).is_none();
        if is_allowed {
            after = changed;
        }
        is_allowed
    });
}

/// A number for which a negative value means no limit.
fn amount(text: &str) -> u64 {
    text.parse().unwrap_or(u64::MAX)
}

/// Whether the value `one` of a config deletes records that `other` keeps.
fn deletes_more(name: &str, one: &str, other: &str) -> bool {
    if name == topic::CLEANUP_POLICY.name {
        return one.contains("delete") && !other.contains("delete");
    }
    RETENTION.contains(&name) && amount(one) < amount(other)
}

#[cfg(test)]
mod tests {
    use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    fn settings() -> Settings {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set("min.insync.replicas=2").unwrap();
        loader.finish().unwrap()
    }

    fn map(pairs: &[(&str, &str)]) -> Configs {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn a_copy_gets_inherited_values_that_differ_and_all_overrides() {
        let (set, inherited) = (ConfigSource::DynamicTopic, ConfigSource::StaticBroker);
        let config =
            |(name, value, source): (&str, &str, ConfigSource)| DescribeConfigsResourceResult {
                name: name.into(),
                value: Some(value.into()),
                config_source: source.code(),
                ..Default::default()
            };
        let configs = [
            ("retention.ms", "-1", inherited),
            ("cleanup.policy", "delete", inherited),
            ("min.insync.replicas", "1", inherited),
            ("flush.messages", "7", inherited),
            ("retention.bytes", "-1", set),
            ("confluent.tier.enable", "true", set),
            ("link.name", "older", set),
        ];
        let described =
            DescribeConfigsResult { configs: configs.map(config).into(), ..Default::default() };
        let settings = settings();
        let defaults = Defaults::new(&settings);
        let source = defaults.read(&described);
        let (taken, skipped) = defaults.initial(&source);
        assert_eq!(taken, map(&[("retention.ms", "-1"), ("retention.bytes", "-1")]));
        assert_eq!(skipped, ["confluent.tier.enable"]);
        assert!(source.is_copy);
    }

    #[test]
    fn changes_in_the_source_are_followed_and_those_made_here_stay() {
        let settings = settings();
        let defaults = Defaults::new(&settings);
        let change = |own: &[&str], before: &[&str], now: &str| {
            let retention = |values: &[&str]| {
                map(&values.iter().map(|value| ("retention.ms", *value)).collect::<Vec<_>>())
            };
            let changes = defaults.changes(&retention(own), &retention(before), &retention(&[now]));
            changes.into_values().next().flatten()
        };
        assert_eq!(change(&["5"], &["5"], "9").as_deref(), Some("9"));
        assert_eq!(change(&["-1"], &["5"], "5"), None, "changed here");
        assert_eq!(change(&[], &["5"], "5").as_deref(), Some("5"), "our default has changed");
        assert_eq!(change(&[], &[], "-1").as_deref(), Some("-1"), "linked by an older version");
        assert_eq!(change(&[], &[], "5").as_deref(), Some("604800000"), "nothing is deleted");
        let gone = map(&[("segment.ms", "5")]);
        assert_eq!(defaults.changes(&gone, &gone, &map(&[]))["segment.ms"], None);
    }

    #[test]
    fn a_longer_retention_here_is_recognized() {
        let settings = settings();
        let source =
            map(&[("retention.ms", "5"), ("retention.bytes", "-1"), ("cleanup.policy", "delete")]);
        let keeps_more =
            |ms| Defaults::new(&settings).keeps_more(&map(&[("retention.ms", ms)]), &source);
        assert_eq!(["4", "5", "6", "-1"].map(keeps_more), [false, false, true, true]);
    }
}
