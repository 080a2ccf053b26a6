//! Findings about settings on which the brokers must agree, but do not (ADR 0054).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use strandline_admin::availability::catching_up;
use strandline_admin_api::types::{HealthFinding, HealthKind};
use strandline_metadata::{Metadata, Topology};
use strandline_protocol::Uuid;
use strandline_settings::own_settings::{CLUSTER_SETTINGS_GRACE, TIER_URL};
use strandline_settings::{Fingerprints, Settings};
use tokio::time::Instant;

/// A report keeps a limited number of findings of each kind, and jobs need their share.
const SETTINGS_MAX: usize = 20;

/// What a broker tells the one that makes the report about its settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedSettings {
    fingerprints: Fingerprints,
    /// How long it has had them since it caught up after its start.
    age: Duration,
}

/// Measures how long this broker has had its settings. Each broker does that for itself, so neither
/// a wrong clock nor another controller changes the result.
#[derive(Debug, Default)]
pub(crate) struct SettingsWatch {
    fingerprints: Fingerprints,
    /// `None` until the broker has caught up: a rolling change waits for that, however long it takes.
    since: Option<Instant>,
}

impl SettingsWatch {
    /// `None` until the broker knows the id of its cluster, which is the salt.
    pub(crate) fn read(
        &mut self,
        metadata: &Metadata,
        settings: &Settings,
    ) -> Option<SharedSettings> {
        let (topology, own) = (metadata.topology(), metadata.broker_id());
        let salt = (topology.cluster_id != Uuid::ZERO).then(|| topology.cluster_id.to_string())?;
        let has_caught_up = self.since.is_some()
            || (topology.is_live(own, Some(metadata.incarnation()))
                && catching_up(&topology, own) == 0);
        Some(self.observe(settings.fingerprints(&salt), has_caught_up, Instant::now()))
    }

    fn observe(
        &mut self,
        fingerprints: Fingerprints,
        has_caught_up: bool,
        now: Instant,
    ) -> SharedSettings {
        if has_caught_up && (self.since.is_none() || fingerprints != self.fingerprints) {
            (self.since, self.fingerprints) = (Some(now), fingerprints.clone());
        }
        SharedSettings { fingerprints, age: self.since.map_or(Duration::ZERO, |since| now - since) }
    }
}

/// Brokers that have one value, and whether it is a value at all.
type Group = (BTreeSet<i32>, bool);

/// One finding for each setting in which the `brokers` differ.
pub(crate) fn findings(
    brokers: &[(i32, &SharedSettings)],
    topology: &Topology,
    settings: &Settings,
) -> Vec<HealthFinding> {
    let has_moved = !topology.tier_location().url.is_empty();
    compare(brokers, has_moved, settings.get(&CLUSTER_SETTINGS_GRACE))
}

/// A setting is compared between the brokers that know it, and that have the listener. Once the
/// store `has_moved`, brokers follow the metadata, whether their `tier.url` is the old or the new one.
fn compare(
    brokers: &[(i32, &SharedSettings)],
    has_moved: bool,
    grace: Duration,
) -> Vec<HealthFinding> {
    let mut all = BTreeMap::<&str, BTreeMap<&str, BTreeMap<_, BTreeSet<i32>>>>::new();
    for (id, shared) in brokers {
        for (name, listeners) in &shared.fingerprints {
            let is_replaced = has_moved && name == TIER_URL.name;
            for (listener, value) in listeners {
                let value = value.map(|value| if is_replaced { 0 } else { value });
                let values = all.entry(name).or_default().entry(listener).or_default();
                values.entry(value).or_default().insert(*id);
            }
        }
    }
    let differences = all.into_iter().filter_map(|(name, listeners)| {
        let mut differing = BTreeMap::<Vec<Group>, Vec<&str>>::new();
        for (listener, values) in listeners.into_iter().filter(|(_, values)| values.len() > 1) {
            let mut groups: Vec<_> =
                values.into_iter().map(|(it, ids)| (ids, it.is_some())).collect();
            groups.sort_unstable();
            differing.entry(groups).or_default().push(listener);
        }
        differing.pop_first().map(|(groups, listeners)| finding(name, &listeners, &groups))
    });
    let is_lasting = brokers.iter().all(|(_, shared)| shared.age >= grace);
    differences
        .take(SETTINGS_MAX)
        .map(|it| if is_lasting { it } else { it.into_notice() })
        .collect()
}

/// It has no values, because reading the report takes fewer rights than reading settings.
fn finding(name: &str, listeners: &[&str], groups: &[Group]) -> HealthFinding {
    let mut words = std::iter::once("one value");
    let described = groups.iter().map(|(ids, has_value)| {
        let value = if *has_value { words.next().unwrap_or("another value") } else { "no value" };
        let list = ids.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        format!("{value} on {} {list}", if ids.len() == 1 { "broker" } else { "brokers" })
    });
    let described = described.collect::<Vec<_>>().join("; ");
    let place = match listeners {
        [""] => String::new(),
        _ => format!(" for {}", listeners.join(", ")),
    };
    // An older broker or command could not read a report with a new kind.
    let finding = HealthKind::Job.finding(
        format!("the brokers differ in {name}{place} ({described})"),
        "What happens to clients and records depends on which broker does the work.",
        "Give all brokers the same value, or finish the rolling change. To see the value of a \
         broker, run: strandline cluster config --broker ID",
    );
    let count: usize = groups.iter().map(|(ids, _)| ids.len()).sum();
    let minorities = groups.iter().filter(|(ids, _)| ids.len() * 2 <= count);
    let brokers = minorities.flat_map(|(ids, _)| ids).copied().collect();
    HealthFinding { brokers, ..finding.about(format!("setting {name}")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GRACE: Duration = Duration::from_secs(600);

    fn shared(name: &str, listener: &str, value: Option<u32>) -> SharedSettings {
        let values = BTreeMap::from([(listener.to_owned(), value)]);
        SharedSettings { fingerprints: BTreeMap::from([(name.to_owned(), values)]), age: GRACE }
    }

    fn compared(brokers: &[SharedSettings], has_moved: bool) -> Vec<HealthFinding> {
        compare(&(1..).zip(brokers).collect::<Vec<_>>(), has_moved, GRACE)
    }

    #[test]
    fn a_difference_is_a_notice_while_any_broker_is_new() {
        let mut brokers = [Some(7), None, Some(7)].map(|value| shared("claim", "SSL", value));
        let found = compared(&brokers, false).remove(0);
        assert_eq!(
            found.problem,
            "the brokers differ in claim for SSL (one value on brokers 1, 3; no value on broker 2)"
        );
        assert_eq!((found.is_notice, found.brokers), (false, vec![2]));
        brokers[2].age = GRACE / 2;
        assert!(compared(&brokers, false)[0].is_notice);
    }

    #[test]
    fn only_brokers_that_have_a_setting_and_a_listener_are_compared() {
        let brokers =
            [shared("a", "X", Some(1)), shared("a", "Y", None), shared("new", "", Some(2))];
        assert!(compared(&brokers, false).is_empty());
    }

    #[test]
    fn after_a_move_any_store_will_do() {
        let brokers = [Some(1), Some(2), None].map(|value| shared(TIER_URL.name, "", value));
        assert_eq!(compared(&brokers, false)[0].brokers, [1, 2, 3]);
        assert_eq!(compared(&brokers, true)[0].brokers, [3]);
        assert!(compared(&brokers[..2], true).is_empty());
    }

    #[test]
    fn the_age_counts_from_catching_up_and_from_each_change() {
        let (mut watch, start) = (SettingsWatch::default(), Instant::now());
        let mut age = |value, has_caught_up, seconds| {
            let now = start + Duration::from_secs(seconds);
            watch.observe(shared("a", "", value).fingerprints, has_caught_up, now).age.as_secs()
        };
        assert_eq!([age(None, false, 0), age(None, false, 900)], [0, 0]);
        assert_eq!([age(None, true, 1_000), age(None, true, 1_005)], [0, 5]);
        assert_eq!([age(Some(1), true, 1_010), age(Some(1), true, 1_012)], [0, 2]);
    }
}
