//! Which metrics a client is asked for.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;
use std::time::Duration;

use strandline_settings::group_settings::{
    CLIENT_METRICS_INTERVAL_MS, CLIENT_METRICS_MATCH, CLIENT_METRICS_METRICS, client_pattern,
};

/// Also how often a client without a subscription asks again.
const DEFAULT_INTERVAL: Duration = Duration::from_secs(300);

/// The settings of all subscriptions, as the metadata has them.
pub type Subscriptions = Vec<Arc<BTreeMap<String, String>>>;

/// What all subscriptions that match a client ask for together.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Subscription {
    /// Beginnings of names; `*` alone for all.
    pub(crate) metrics: BTreeSet<String>,
    pub(crate) interval: Duration,
}

impl Subscription {
    /// `selectors` are the client's values, in the order of `CLIENT_SELECTORS`.
    pub(crate) fn of(subscriptions: &Subscriptions, selectors: &[String; 6]) -> Self {
        let (mut metrics, mut interval) = (BTreeSet::new(), None::<Duration>);
        for settings in subscriptions.iter().filter(|settings| !settings.is_empty()) {
            let list =
                |name| settings.get(name).into_iter().flat_map(|list| list.split_terminator(','));
            let matches = |text| {
                client_pattern(text).is_some_and(|(at, pattern)| pattern.is_match(&selectors[at]))
            };
            if list(CLIENT_METRICS_MATCH.name).all(matches) {
                metrics.extend(list(CLIENT_METRICS_METRICS.name).map(str::to_owned));
                let own =
                    settings.get(CLIENT_METRICS_INTERVAL_MS.name).and_then(|ms| ms.parse().ok());
                let own = own.map_or(DEFAULT_INTERVAL, Duration::from_millis);
                interval = Some(interval.map_or(own, |interval| interval.min(own)));
            }
        }
        if metrics.contains("*") {
            metrics.retain(|name| name == "*");
        }
        Self { metrics, interval: interval.unwrap_or(DEFAULT_INTERVAL) }
    }

    /// The same on every broker, so that a client can continue with another one.
    pub(crate) fn id(&self) -> i32 {
        let mut hasher = DefaultHasher::new();
        self.hash(&mut hasher);
        let [a, b, c, d, ..] = hasher.finish().to_le_bytes();
        i32::from_le_bytes([a, b, c, d])
    }

    pub(crate) fn asks_for(&self, name: &str) -> bool {
        self.metrics.iter().any(|prefix| prefix == "*" || name.starts_with(prefix))
    }
}
