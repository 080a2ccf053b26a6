//! What a change of configs or of their defaults costs a topic, by the protection's list of risks. No I/O.

use std::collections::BTreeMap;

use strandline_metadata::protection::{Effect, RETENTION, RISKS, Risk, is_protected, limit, risks};
use strandline_metadata::{Topology, level};
use strandline_replica::packer;
use strandline_settings::topic_settings::{REMOTE_LOG_COPY_DISABLE, RETENTION_BYTES, RETENTION_MS};
use strandline_settings::{Settings, TopicConfig, describe, humane_bytes, humane_milliseconds};

use crate::deletion::{Deletion, Retention};

type Configs = BTreeMap<String, String>;

/// The brokers' defaults of the topic configs that have risks.
#[derive(Debug)]
pub struct Defaults(Configs);

impl Defaults {
    /// Those of a broker with these settings.
    pub fn new(settings: &Settings) -> Self {
        let all = describe::topic(settings, &Configs::new()).into_iter();
        let risky = all.filter(|config| RISKS.iter().any(|risk| risk.config == config.name));
        Self(risky.filter_map(|config| Some((config.name.to_owned(), config.value?))).collect())
    }

    fn with(&self, own: &Configs) -> Configs {
        let mut effective = self.0.clone();
        effective.extend(own.clone());
        effective
    }
}

/// What a change means for one topic.
#[derive(Debug)]
pub struct Consequences {
    /// `None` if the topic keeps all its records.
    pub deletion: Option<Deletion>,
    /// What cannot be counted in offsets. Each text follows the name of the topic.
    pub warnings: Vec<String>,
}

impl Consequences {
    /// For a change of the topic's own configs.
    pub fn of_configs(defaults: &Defaults, before: &Configs, after: &Configs) -> Self {
        let effective = defaults.with(after);
        let mut found = Self::between(&defaults.with(before), &effective);
        if is_protected(after) && !is_protected(before) {
            found.warnings.extend(RETENTION.iter().filter_map(|name| pinned(&effective, name)));
        }
        found
    }

    /// For a change of the defaults, of a topic with the configs `own`.
    pub fn of_defaults(before: &Defaults, after: &Defaults, own: &Configs) -> Self {
        let mut found = Self::between(&before.with(own), &after.with(own));
        for name in RETENTION.into_iter().filter(|_| is_protected(own)) {
            let mut unpinned = own.clone();
            unpinned.remove(name);
            let kept = |configs: &Configs| limit(configs, name).unwrap_or(u64::MAX);
            if kept(&after.with(&unpinned)) > kept(&before.with(&unpinned)).max(kept(own)) {
                found.warnings.extend(pinned(own, name));
            }
        }
        found
    }

    /// Adds a warning if a topic with a limit on its size is packed before a change, but not after it.
    pub fn warn_if_packing_ends(
        &mut self,
        [before, after]: &[TopicConfig; 2],
        tenant: &str,
        topology: &Topology,
    ) {
        let packs = |config| packer::is_enabled(config, tenant, topology);
        if after.retention_bytes.is_none() || !packs(before) || packs(after) {
            return;
        }
        let remedy = match after.packs && topology.stored_level() < level::PACKING_OF_ALL_TOPICS {
            true => "Create a restore point first",
            false => "Raise retention.bytes first",
        };
        self.warnings.push(format!(
            "will no longer be packed, so new records can take several times as much of its \
             retention.bytes, and older ones are deleted sooner. {remedy}."
        ));
    }

    fn between(before: &Configs, after: &Configs) -> Self {
        let risks = risks(before, after);
        let has = |effect| risks.iter().any(|risk| risk.effect == effect);
        let retention = Retention {
            ms: limit(after, RETENTION_MS.name).and_then(|ms| ms.try_into().ok()),
            bytes: limit(after, RETENTION_BYTES.name),
            compacts: has(Effect::Compacts),
            leaves_store: has(Effect::LeavesStore),
        };
        let deletes = has(Effect::Expires) || retention.compacts || retention.leaves_store;
        Self {
            deletion: deletes.then_some(Deletion::Shortened(retention)),
            warnings: risks.iter().copied().filter_map(warning).collect(),
        }
    }
}

fn warning(risk: &Risk) -> Option<String> {
    let text = match risk.effect {
        // The leaders count these.
        Effect::Expires | Effect::Compacts | Effect::LeavesStore => return None,
        Effect::EndsBackup if risk.config == REMOTE_LOG_COPY_DISABLE.name => {
            "will not be uploaded, so a restore will have only the records that are in the bucket \
             now, and it cannot be cloned from later restore points"
        }
        Effect::EndsBackup => "will not be backed up, so a restore will recreate it empty",
        Effect::ElectsUnclean => {
            "will lose acknowledged records if all its in-sync replicas are down"
        }
        Effect::DeletesRows => "will lose the older rows of its table",
    };
    Some(format!("{text} ({}).", risk.config))
}

fn pinned(configs: &Configs, name: &str) -> Option<String> {
    let value = i64::try_from(limit(configs, name)?).ok()?;
    let value =
        if name == RETENTION_MS.name { humane_milliseconds(value) } else { humane_bytes(value) };
    Some(format!(
        "still deletes records beyond {name}={value}, and as a protected topic it does not follow \
         a longer default. To keep them, set {name}=-1 on the topic."
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use strandline_metadata::protection::HARMLESS;
    use strandline_settings::Profile;
    use strandline_settings::topic_settings::TOPIC;

    use super::*;

    fn configs(text: &str) -> Configs {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    fn defaults(text: &str) -> Defaults {
        Defaults::new(&Settings::defaults(Profile::Dev).assuming(&configs(text), &Configs::new()))
    }

    fn change(before: &str, after: &str) -> Consequences {
        Consequences::of_configs(&defaults(""), &configs(before), &configs(after))
    }

    #[test]
    fn every_topic_config_is_declared_as_a_risk_or_as_harmless() {
        let risky: BTreeSet<_> = RISKS.iter().map(|risk| risk.config).collect();
        for name in TOPIC.iter().map(|setting| setting.name) {
            assert_ne!(
                risky.contains(name),
                HARMLESS.contains(&name),
                "declare {name} once in protection/risks.rs"
            );
        }
        assert_eq!(risky.len() + HARMLESS.len(), TOPIC.len());
        assert_eq!(defaults("").0.len(), risky.len());
    }

    #[test]
    fn only_a_change_that_keeps_less_is_a_deletion() {
        for (before, after, deletes) in [
            ("retention.ms=-1", "", true),
            ("", "retention.ms=-1", false),
            ("retention.ms=5", "retention.ms=5 segment.ms=1", false),
            ("retention.ms=5", "retention.ms=6 retention.bytes=100", true),
            ("", "cleanup.policy=compact", true),
            ("cleanup.policy=compact", "cleanup.policy=compact retention.ms=1", false),
            ("cleanup.policy=compact", "cleanup.policy=compact,delete", true),
            ("", "remote.storage.enable=false remote.log.delete.on.disable=true", true),
            (
                "",
                "remote.storage.enable=false remote.log.delete.on.disable=true tier.local.copy=true",
                false,
            ),
            ("cleanup.policy=compact min.compaction.lag.ms=9", "cleanup.policy=compact", true),
            ("cleanup.policy=compact", "cleanup.policy=compact delete.retention.ms=1", true),
            ("cleanup.policy=compact", "cleanup.policy=compact max.compaction.lag.ms=1", false),
        ] {
            assert_eq!(change(before, after).deletion.is_some(), deletes, "{before} -> {after}");
        }
    }

    #[test]
    fn what_cannot_be_counted_is_a_warning() {
        for (after, count) in [
            ("remote.log.copy.disable=true", 1),
            ("unclean.leader.election.enable=true", 1),
            ("table.retention.ms=5", 1),
            ("deletion.protection=true", 1),
            ("deletion.protection=true retention.ms=-1", 0),
            ("deletion.protection=true cleanup.policy=compact", 0),
            ("retention.ms=1", 0),
        ] {
            assert_eq!(change("", after).warnings.len(), count, "{after}");
        }
    }

    #[test]
    fn the_end_of_packing_is_a_warning_under_a_limit_on_size() {
        for (level, before, after, count) in [
            (9, "retention.bytes=100", "retention.bytes=100 packing.enable=false", 1),
            (9, "", "retention.bytes=100 packing.enable=false", 1),
            (9, "", "packing.enable=false", 0),
            (9, "", "retention.bytes=100", 0),
            (8, "", "retention.bytes=100", 1),
            (8, "retention.bytes=100", "retention.bytes=100 packing.enable=false", 0),
        ] {
            let (mut found, mut topology) = (change("", ""), Topology::default());
            topology.level = level;
            let settings = Settings::defaults(Profile::Dev);
            let both = [before, after].map(|text| settings.topic(&configs(text)));
            found.warn_if_packing_ends(&both, "", &topology);
            assert_eq!(found.warnings.len(), count, "level {level}: {before} -> {after}");
        }
    }

    #[test]
    fn a_longer_default_warns_of_the_protected_topics_that_keep_less() {
        let own = configs("deletion.protection=true cleanup.policy=delete retention.ms=100");
        for (before, after, count) in
            [(100, -1, 1), (100, 101, 1), (50, 100, 0), (300, 200, 0), (-1, -1, 0)]
        {
            let [old, new] = [before, after].map(|ms| defaults(&format!("log.retention.ms={ms}")));
            let found = Consequences::of_defaults(&old, &new, &own);
            assert_eq!(
                (found.deletion, found.warnings.len()),
                (None, count),
                "{before} -> {after}"
            );
        }
    }
}
