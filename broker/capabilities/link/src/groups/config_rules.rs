//! Decides which configs of a source group its copy gets. Performs no I/O.

use std::collections::BTreeMap;

use strandline_protocol::messages::describe_configs_response::DescribeConfigsResult;
use strandline_settings::change::{self, Change, Operation, Resource};
use strandline_settings::registry::group_setting;
use strandline_settings::{ConfigSource, Settings, describe};

use crate::configs::Configs;
use crate::problems::check_answer;

/// These decide when a share group gives up on a record, so they count even if the group inherits
/// them from the source's brokers.
const EFFECTIVE: [&str; 2] = ["share.delivery.count.limit", "share.record.lock.duration.ms"];

/// The name and the value of one config.
const CONFIG_BYTES_MAX: usize = 1_024;

/// The configs of a group in the source.
#[derive(Debug, Default)]
pub(crate) struct GroupConfigs {
    pub(crate) group: String,
    /// The values that the link copies.
    pub(crate) wanted: Configs,
    /// The values that it would copy, if they were within the limits of this cluster.
    invalid: Configs,
    /// The values of the other configs that this cluster knows.
    inherited: Configs,
    /// Why this cluster refuses one of the configs.
    pub(crate) refusal: Option<String>,
    /// Why the source does not show the configs.
    pub(crate) hidden: Option<String>,
}

/// The settings of this cluster, and the configs of a group that overrides none.
pub(super) struct GroupDefaults<'a> {
    settings: &'a Settings,
    values: Configs,
}

impl<'a> GroupDefaults<'a> {
    pub(super) fn new(settings: &'a Settings) -> Self {
        let described = describe::group(settings, &Configs::new()).into_iter();
        let values = described.filter_map(|one| Some((one.name.to_owned(), one.value?))).collect();
        Self { settings, values }
    }

    pub(super) fn read(&self, described: &DescribeConfigsResult, is_share: bool) -> GroupConfigs {
        let checked = check_answer(described.error_code, "DescribeConfigs permission on the group");
        let mut source = GroupConfigs {
            group: described.resource_name.to_string(),
            hidden: checked.err().map(|error| error.to_string()),
            ..GroupConfigs::default()
        };
        for config in &described.configs {
            let name = &*config.name;
            let Some(text) = config.value.as_deref() else { continue };
            if name.len() + text.len() > CONFIG_BYTES_MAX {
                source.refusal = Some(format!("a config exceeds {CONFIG_BYTES_MAX} bytes"));
                continue;
            }
            let setting = group_setting(name);
            let parsed = setting.and_then(|setting| setting.parse_kafka(text).ok());
            let value = parsed.map_or_else(|| text.to_owned(), |value| value.to_string());
            let counts = config.config_source == ConfigSource::Group.code()
                || (is_share && EFFECTIVE.contains(&name) && self.values.get(name) != Some(&value));
            let place = match counts.then(|| self.check(name, &value)) {
                None => &mut source.inherited,
                Some(Ok(())) => &mut source.wanted,
                Some(Err(reason)) => {
                    source.refusal = Some(reason.to_string());
                    &mut source.invalid
                }
            };
            place.extend(setting.map(|_| (name.to_owned(), value)));
        }
        source
    }

    fn check(&self, name: &str, value: &str) -> Result<(), change::ChangeError> {
        let set = Change { name, operation: Operation::Set, value: Some(value) };
        change::apply(self.settings, Resource::Group, &Configs::new(), &[set]).map(drop)
    }

    /// The details of each config, by name, in which a group with the overrides `own` differs.
    pub(super) fn differences(&self, own: &Configs, source: &GroupConfigs) -> Configs {
        let set_here = source.inherited.iter().filter(|(name, _)| own.contains_key(*name));
        let differs = |(name, there): (&String, &String)| {
            let here = own.get(name).or_else(|| self.values.get(name)).map_or("", String::as_str);
            let group = &source.group;
            let detail =
                format!("{name} of group {group} is `{here}`, and `{there}` in the source");
            (here != there).then(|| (name.clone(), detail))
        };
        source.wanted.iter().chain(&source.invalid).chain(set_here).filter_map(differs).collect()
    }
}

impl GroupConfigs {
    /// The changes for a group with the overrides `own`. `before` is what the link wanted last time:
    /// any other value may have been set here, and stays. `None` removes an override.
    pub(super) fn changes(
        &self,
        own: &Configs,
        before: &Configs,
    ) -> BTreeMap<String, Option<String>> {
        let follows = |name: &&String| {
            own.get(*name).is_none_or(|here| before.get(*name) == Some(here))
                && own.get(*name) != self.wanted.get(*name)
                && !self.invalid.contains_key(*name)
        };
        let names = self.wanted.keys().chain(before.keys()).filter(follows);
        names.map(|name| (name.clone(), self.wanted.get(name).cloned())).collect()
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    const ISOLATION: &str = "share.isolation.level";
    const LIMIT: &str = "share.delivery.count.limit";
    const RESET: &str = "share.auto.offset.reset";
    const TIMEOUT: &str = "share.session.timeout.ms";

    #[test]
    fn what_cannot_be_copied_or_was_set_here_is_a_difference() {
        let configs = [
            (ISOLATION, "read_committed", ConfigSource::Group),
            (TIMEOUT, "999999", ConfigSource::Group),
            ("vendor.option", "1", ConfigSource::Group),
            (LIMIT, "9", ConfigSource::StaticBroker),
            ("share.heartbeat.interval.ms", "6000", ConfigSource::StaticBroker),
            (RESET, "latest", ConfigSource::Default),
        ];
        let configs = configs.map(|(name, value, source)| DescribeConfigsResourceResult {
            name: name.into(),
            value: Some(value.into()),
            config_source: source.code(),
            ..Default::default()
        });
        let described = DescribeConfigsResult { configs: configs.into(), ..Default::default() };
        let settings = Loader::new(Profile::Server, Machine::default()).finish().unwrap();
        let defaults = GroupDefaults::new(&settings);
        assert!(defaults.read(&described, false).wanted.keys().eq([ISOLATION]));
        let source = defaults.read(&described, true);
        assert!(source.wanted.keys().eq([LIMIT, ISOLATION]));
        assert!(source.refusal.is_some());
        let differing =
            |own: &Configs| Vec::from_iter(defaults.differences(own, &source).into_keys());
        assert_eq!(differing(&Configs::new()), [LIMIT, ISOLATION, TIMEOUT]);
        let mut own = source.wanted.clone();
        own.insert(RESET.to_owned(), "earliest".to_owned());
        assert_eq!(differing(&own), [RESET, TIMEOUT]);
    }

    #[test]
    fn a_link_changes_only_the_values_that_it_has_copied() {
        let limit = |value: Option<u8>| {
            Configs::from_iter(value.map(|it| (LIMIT.to_owned(), it.to_string())))
        };
        let change = |own, before, now| {
            let source = GroupConfigs { wanted: limit(now), ..GroupConfigs::default() };
            source.changes(&limit(own), &limit(before)).remove(LIMIT)
        };
        assert_eq!(change(None, None, Some(3)), Some(Some("3".to_owned())));
        assert_eq!(change(Some(3), Some(3), Some(3)), None);
        assert_eq!(change(Some(3), Some(3), Some(4)), Some(Some("4".to_owned())));
        assert_eq!(change(Some(3), Some(3), None), Some(None));
        assert_eq!(change(Some(7), Some(3), Some(4)), None, "set here");
        assert_eq!(change(Some(3), None, Some(4)), None, "after a failover");
    }
}
