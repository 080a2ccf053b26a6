//! The settings of a running broker.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::Arc;

use arc_swap::ArcSwap;

use super::broker_settings::{
    ADVERTISED_LISTENERS, CONTROLLER_LISTENER_NAMES, DATA_DIR, LISTENERS, NODE_ID,
};
use super::listeners::{ListenerAddress, parse_listeners};
use super::loader::{Loader, Place};
use super::machine::Machine;
use super::own_settings::{MEMORY, REPLICATION_STORE_URL, TIER_DEFAULT_ENABLE, TIER_URL};
use super::registry::{broker_setting, name_of_listener, setting_of_listener};
use super::setting::{Key, Scope, Setting, Typed};
use super::topic_config::TopicConfig;
use super::value::Value;

/// The set of defaults.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// `strandline dev`: everything on one laptop.
    Dev,
    /// `strandline server`.
    Server,
}

/// The source of a value, with DescribeConfigs' numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConfigSource {
    /// Set on the topic.
    DynamicTopic,
    /// Set at run time on this broker.
    DynamicBroker,
    /// Set at run time on all brokers.
    DynamicDefaultBroker,
    /// Set in a file, the environment or on the command line.
    StaticBroker,
    /// The default.
    Default,
    /// Set on a logger.
    BrokerLogger,
    /// Set on a client-metrics subscription.
    ClientMetrics,
    /// Set on the group.
    Group,
}

impl ConfigSource {
    pub fn code(self) -> i8 {
        match self {
            Self::DynamicTopic => 1,
            Self::DynamicBroker => 2,
            Self::DynamicDefaultBroker => 3,
            Self::StaticBroker => 4,
            Self::Default => 5,
            Self::BrokerLogger => 6,
            Self::ClientMetrics => 7,
            Self::Group => 8,
        }
    }
}

/// A value that was set before the start, with its place.
#[derive(Debug, Clone)]
pub(super) struct Given {
    pub(super) value: Value,
    pub(super) place: Place,
}

/// Given values by name: that of a setting, or of a setting for one listener.
pub(super) type AllGiven = BTreeMap<Cow<'static, str>, Given>;

/// Values that IncrementalAlterConfigs stored for brokers.
#[derive(Debug, Default)]
struct Dynamic {
    broker: HashMap<&'static str, Value>,
    cluster: HashMap<&'static str, Value>,
}

/// The settings of a broker. They are fixed at its start, except for dynamic ones, which
/// [`Settings::apply_dynamic`] replaces atomically. Shared as `Arc<Settings>`.
#[derive(Debug)]
pub struct Settings {
    profile: Profile,
    machine: Machine,
    given: AllGiven,
    dynamic: ArcSwap<Dynamic>,
}

impl Settings {
    pub(super) fn new(profile: Profile, mut machine: Machine, given: AllGiven) -> Self {
        if profile == Profile::Dev {
            // A developer's machine is there for other programs.
            machine.memory_bytes = machine.memory_bytes.min(4 << 30);
        }
        Self { profile, machine, given, dynamic: ArcSwap::default() }
    }

    /// Defaults on a machine of fixed size, for tests.
    pub fn defaults(profile: Profile) -> Self {
        Loader::new(profile, Machine::default())
            .finish()
            .expect("a test shows that the defaults are consistent")
    }

    pub fn profile(&self) -> Profile {
        self.profile
    }

    /// The machine that derived defaults depend on.
    pub fn machine(&self) -> Machine {
        self.machine
    }

    /// Sets a value that this broker has got from its cluster. `source` is the setting that led
    /// there.
    ///
    /// # Panics
    /// If the setting does not accept the value.
    pub fn assign<T: Typed>(&mut self, key: &Key<T>, text: &str, source: &'static str) {
        let value = key.parse_kafka(text).expect("ids and addresses are valid");
        self.given.insert(key.name.into(), Given { value, place: Place::Flag(source) });
    }

    pub fn get<T: Typed>(&self, key: &Key<T>) -> T {
        let (value, _) = self.effective(key);
        T::from_value(&value).expect("a test reads every declared default as its declared type")
    }

    pub fn effective(&self, setting: &Setting) -> (Value, ConfigSource) {
        self.candidates(setting).swap_remove(0)
    }

    /// Whether new topics are tiered because there is a store and `tier.default.enable` is not set.
    pub fn tiers_by_default(&self) -> bool {
        self.tiering() && self.is_tier_default_unset()
    }

    /// Whether a broker setting has a value from a file, a flag or the metadata.
    pub fn is_set(&self, setting: &Setting) -> bool {
        self.effective(setting).1 != ConfigSource::Default
    }

    pub(super) fn is_tier_default_unset(&self) -> bool {
        self.effective(TIER_DEFAULT_ENABLE.setting()) == (Value::Bool(false), ConfigSource::Default)
    }

    /// All values of `setting`, the effective one first and the default, which may be null, last.
    pub(super) fn candidates(&self, setting: &Setting) -> Vec<(Value, ConfigSource)> {
        let mut all = Vec::with_capacity(2);
        if setting.scope == Scope::BrokerDynamic {
            let dynamic = self.dynamic.load();
            let broker = dynamic.broker.get(setting.name).cloned();
            all.extend(broker.map(|value| (value, ConfigSource::DynamicBroker)));
            let cluster = dynamic.cluster.get(setting.name).cloned();
            all.extend(cluster.map(|value| (value, ConfigSource::DynamicDefaultBroker)));
        }
        let given = self.given.get(setting.name);
        all.extend(given.map(|given| (given.value.clone(), ConfigSource::StaticBroker)));
        all.push((self.default_of(setting), ConfigSource::Default));
        all
    }

    /// The place where `setting` was set before the start.
    pub fn place(&self, setting: &Setting) -> Option<&Place> {
        self.given.get(setting.name).map(|given| &given.place)
    }

    fn default_of(&self, setting: &Setting) -> Value {
        let dev = setting.dev.filter(|_| self.profile == Profile::Dev);
        match dev.or_else(|| self.default_in_cloud(setting)) {
            Some(text) => setting.parse_kafka(text).expect("a test parses every declared default"),
            None => setting.default_value(&self.machine),
        }
    }

    /// The cloud is that of `tier.url`, or else that of `replication.store.url`.
    fn default_in_cloud(&self, setting: &Setting) -> Option<&'static str> {
        // Most settings have no such default, and some of those are read for every request.
        setting.google.or(setting.azure)?;
        for name in [TIER_URL.name, REPLICATION_STORE_URL.name] {
            let Some(Given { value: Value::Text(url), .. }) = self.given.get(name) else {
                continue;
            };
            match url.trim().split_once("://") {
                Some(("s3", _)) => return None,
                Some(("gs", _)) => return setting.google,
                Some(("az", _)) => return setting.azure,
                _ => {}
            }
        }
        None
    }

    /// Replaces the values that were set at run time, for all brokers and for this one. Ignores
    /// unknown names and invalid values, which a newer version may have written.
    pub fn apply_dynamic(
        &self,
        cluster: &BTreeMap<String, String>,
        broker: &BTreeMap<String, String>,
    ) {
        let parse = |stored: &BTreeMap<String, String>| {
            let dynamic = |name: &String, text: &String| {
                let setting = broker_setting(name).filter(|s| s.scope == Scope::BrokerDynamic)?;
                Some((setting.name, setting.parse_kafka(text).ok()?))
            };
            stored.iter().filter_map(|(name, text)| dynamic(name, text)).collect()
        };
        let dynamic = Dynamic { broker: parse(broker), cluster: parse(cluster) };
        self.dynamic.store(Arc::new(dynamic));
    }

    /// A copy in which these are the values that were set at run time.
    #[must_use]
    pub fn assuming(
        &self,
        cluster: &BTreeMap<String, String>,
        broker: &BTreeMap<String, String>,
    ) -> Self {
        let copy = Self::new(self.profile, self.machine, self.given.clone());
        copy.apply_dynamic(cluster, broker);
        copy
    }

    /// The effective configuration of a topic with these `overrides`. It changes with the overrides
    /// and with [`Settings::apply_dynamic`].
    pub fn topic(&self, overrides: &BTreeMap<String, String>) -> TopicConfig {
        TopicConfig::new(self, overrides)
    }

    /// The listeners for clients.
    pub fn listeners(&self) -> Vec<ListenerAddress> {
        self.for_clients(&self.get(&LISTENERS))
    }

    /// The configured addresses for clients. `{id}` in a host stands for the id of this broker.
    pub fn advertised_listeners(&self) -> Vec<ListenerAddress> {
        let mut all = self.for_clients(&self.get(&ADVERTISED_LISTENERS).unwrap_or_default());
        for address in &mut all {
            address.host = address.host.replace("{id}", &self.get(&NODE_ID).to_string());
        }
        all
    }

    /// Kafka serves no records on a controller listener, so it often requires no login.
    fn for_clients(&self, items: &[String]) -> Vec<ListenerAddress> {
        let mut listeners = parse_listeners(items).expect("checked when the setting was read");
        listeners.retain(|listener| !self.is_controller_listener(&listener.name));
        listeners
    }

    pub(super) fn is_controller_listener(&self, name: &str) -> bool {
        let names = self.get(&CONTROLLER_LISTENER_NAMES).unwrap_or_default();
        names.iter().any(|other| other.eq_ignore_ascii_case(name))
    }

    /// The settings that apply to a listener.
    pub fn of_listener<'a>(&'a self, listener: &'a str) -> ListenerSettings<'a> {
        ListenerSettings { settings: self, listener }
    }

    /// Everything that is set for single listeners: name, setting, value and place.
    pub fn of_listeners(&self) -> impl Iterator<Item = (&str, &'static Setting, &Value, &Place)> {
        self.given.iter().filter_map(|(name, given)| {
            let (_, setting) = setting_of_listener(name)?;
            Some((&**name, setting, &given.value, &given.place))
        })
    }

    pub fn data_dir(&self) -> PathBuf {
        PathBuf::from(self.get(&DATA_DIR))
    }

    /// Size of all memory pools together.
    pub fn memory(&self) -> u64 {
        u64::try_from(self.get(&MEMORY)).unwrap_or(0)
    }

    pub fn tiering(&self) -> bool {
        self.get(&TIER_URL).is_some()
    }
}

/// The settings that apply to a listener: its own, or else those of all.
#[derive(Debug, Clone, Copy)]
pub struct ListenerSettings<'a> {
    settings: &'a Settings,
    listener: &'a str,
}

impl<'a> ListenerSettings<'a> {
    /// The listener's name.
    pub fn listener(&self) -> &'a str {
        self.listener
    }

    pub fn get<T: Typed>(&self, key: &Key<T>) -> T {
        self.own(key).unwrap_or_else(|| self.settings.get(key))
    }

    /// The value that is set for this listener only.
    pub fn own<T: Typed>(&self, key: &Key<T>) -> Option<T> {
        let name = name_of_listener(self.listener, key.name);
        T::from_value(&self.settings.given.get(name.as_str())?.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker_settings::{LOG_RETENTION_MS, MESSAGE_MAX_BYTES, NUM_PARTITIONS};
    use crate::own_settings::{JOURNAL_PREALLOC, REPLICATION_STORE_MIN_BYTES, TIER_PRICE_TRANSFER};

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    #[test]
    fn profiles_have_their_own_defaults() {
        assert_eq!(Settings::defaults(Profile::Server).get(&JOURNAL_PREALLOC), 4 << 30);
        assert_eq!(Settings::defaults(Profile::Dev).get(&JOURNAL_PREALLOC), 256 << 20);
        assert_eq!(Settings::defaults(Profile::Server).memory(), 2 << 30);
    }

    #[test]
    fn prices_follow_the_cloud_of_the_bucket() {
        for (assignments, transfer, bytes_min) in [
            ("tier.url=/store", 0.02, 290_000),
            ("tier.url=s3://one|replication.store.url=gs://two", 0.02, 290_000),
            ("tier.url=gs://one", 0.01, 580_000),
            ("tier.url=/store|replication.store.url=gs://two", 0.01, 580_000),
            ("tier.url=az://one?account=ours", 0.0, 4 << 20),
            ("tier.url=az://one?account=ours|tier.price.transfer=0.5", 0.5, 4 << 20),
        ] {
            let mut loader = Loader::new(Profile::Server, Machine::default());
            assignments.split('|').for_each(|assignment| loader.set(assignment).unwrap());
            let settings = loader.finish().unwrap();
            assert_eq!(settings.get(&TIER_PRICE_TRANSFER), transfer, "{assignments}");
            assert_eq!(settings.get(&REPLICATION_STORE_MIN_BYTES), bytes_min, "{assignments}");
        }
    }

    #[test]
    fn dynamic_values_win_broker_before_cluster_and_can_go_again() {
        let settings = Settings::defaults(Profile::Server);
        let cluster = map(&[("message.max.bytes", "2000"), ("num.partitions", "9"), ("what", "1")]);
        settings.apply_dynamic(&cluster, &map(&[]));
        assert_eq!(settings.get(&MESSAGE_MAX_BYTES), 2000);
        assert_eq!(settings.get(&NUM_PARTITIONS), 1, "is not dynamic");
        settings.apply_dynamic(&cluster, &map(&[("message.max.bytes", "3000")]));
        let (value, source) = settings.effective(&MESSAGE_MAX_BYTES);
        assert_eq!((value, source), (Value::Int(3000), ConfigSource::DynamicBroker));
        settings.apply_dynamic(&map(&[]), &map(&[("message.max.bytes", "many")]));
        assert_eq!(settings.get(&MESSAGE_MAX_BYTES), 1_048_588);
        assert_eq!(settings.get(&LOG_RETENTION_MS), None);
    }
}
