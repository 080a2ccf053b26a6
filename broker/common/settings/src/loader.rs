//! Combining the settings of a broker: file, environment, command line.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use super::broker_settings::{
    ADVERTISED_LISTENERS, CONTROLLER_LISTENER_NAMES, DATA_DIR, GROUP_MAX_SESSION_TIMEOUT_MS,
    GROUP_MIN_SESSION_TIMEOUT_MS, LISTENER_SECURITY_PROTOCOL_MAP, LISTENERS,
    REPLICA_LAG_TIME_MAX_MS,
};
use super::file;
use super::kafka_only::{is_kafka_only, reason_without_meaning};
use super::kafka_variables::{self, Meaning};
use super::kafka_volume::{self, Choice};
use super::kafka_zookeeper::ZooKeeper;
use super::listeners::{ADMIN, HTTP, ListenerAddress};
use super::machine::Machine;
use super::own_settings::{
    AUDIT_TOPIC, CLUSTER_JOIN, CLUSTER_LISTENER, REPLICATION_STORE_URL, TIER_DEFAULT_ENABLE,
    TIER_READ_ONLY, TIER_URL,
};
use super::registry::{
    broker_setting, broker_settings, name_of_listener, setting_of_listener, suggestion,
};
use super::setting::{InvalidValue, Setting};
use super::settings::{AllGiven, Given, Profile, Settings};
use super::value::Value;

/// Prefix of environment variables that are settings: `num.partitions` is
/// `STRANDLINE_NUM_PARTITIONS`.
pub(super) const ENVIRONMENT_PREFIX: &str = "STRANDLINE_";

/// Names the admin port for commands. It has the prefix, but is no setting.
pub const ADMIN_VARIABLE: &str = "STRANDLINE_ADMIN";

/// Stands for `--apply`. It is no setting either.
pub const APPLY_VARIABLE: &str = "STRANDLINE_APPLY";

/// The place of a value. A later variant wins over an earlier one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// A line of a file.
    File(PathBuf, usize),
    /// An environment variable of Kafka's container images.
    KafkaVariable(String),
    /// An environment variable.
    Environment(String),
    Set,
    /// A dedicated flag, such as `--listen`.
    Flag(&'static str),
}

impl Place {
    fn rank(&self) -> u8 {
        match self {
            Self::File(..) => 0,
            Self::KafkaVariable(_) => 1,
            Self::Environment(_) => 2,
            Self::Set => 3,
            Self::Flag(_) => 4,
        }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path, line) => write!(f, "{}:{line}", path.display()),
            Self::KafkaVariable(name) | Self::Environment(name) => {
                write!(f, "environment variable {name}")
            }
            Self::Set => f.write_str("--set"),
            Self::Flag(name) => f.write_str(name),
        }
    }
}

/// An invalid configuration. One line with the place, the error, and a hint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// A file is not valid TOML.
    #[error("{}:{line}:{column}: {message}", path.display())]
    Syntax {
        path: PathBuf,
        /// From 1.
        line: usize,
        /// From 1, in bytes.
        column: usize,
        /// The message of the parser.
        message: String,
    },
    /// An unknown setting.
    #[error("{place}: unknown setting `{name}`{}", hint.as_ref().map(|h| format!(" ({h})")).unwrap_or_default())]
    Unknown {
        place: Place,
        name: String,
        /// The most similar setting.
        hint: Option<String>,
    },
    /// The setting does not accept the value.
    #[error("{place}: {invalid}")]
    Invalid { place: Place, invalid: InvalidValue },
    /// One setting with different values under two of its names.
    #[error("{place}: `{name}` was already set at {first}")]
    Twice {
        /// The second place.
        place: Place,
        name: String,
        first: Place,
    },
    /// `--set` without `=`.
    #[error("--set {0}: expected NAME=VALUE")]
    NoAssignment(String),
    /// Valid values that contradict each other.
    #[error("{0}")]
    Conflict(String),
}

/// Collects values by precedence and builds [`Settings`].
#[derive(Debug)]
pub struct Loader {
    profile: Profile,
    machine: Machine,
    given: AllGiven,
    warnings: Vec<String>,
    /// The variable of Kafka that makes this broker one of several.
    kafka_cluster: Option<Place>,
    zookeeper: ZooKeeper,
}

impl Loader {
    /// Starts from the defaults of `profile` on `machine`.
    pub fn new(profile: Profile, machine: Machine) -> Self {
        Self {
            profile,
            machine,
            given: AllGiven::new(),
            warnings: Vec::new(),
            kafka_cluster: None,
            zookeeper: ZooKeeper::default(),
        }
    }

    /// Takes the assignments of a TOML file. `path` is only for messages.
    ///
    /// # Errors
    /// The first error, with file and line.
    pub fn file(&mut self, path: &Path, text: &str) -> Result<(), ConfigError> {
        let table = file::parse(text).map_err(|e| ConfigError::Syntax {
            path: path.to_owned(),
            line: e.line,
            column: e.column,
            message: e.message,
        })?;
        for assignment in file::assignments(text, table.get_ref()) {
            let place = Place::File(path.to_owned(), assignment.line);
            let Some((name, setting)) = self.find(&assignment.name, &place)? else {
                continue;
            };
            let text = file::text_for(setting, assignment.value).map_err(|reason| {
                let shown =
                    if setting.sensitive { "[hidden]" } else { assignment.value.type_str() };
                let invalid = InvalidValue { name: setting.name, value: shown.to_owned(), reason };
                ConfigError::Invalid { place: place.clone(), invalid }
            })?;
            self.give(name, setting, &text, place)?;
        }
        Ok(())
    }

    /// Reads the environment variables that begin with [`ENVIRONMENT_PREFIX`]. Unknown ones cause a
    /// warning and not an error: orchestrators define variables of their own with this prefix. In our
    /// container images, it also reads Kafka's variables.
    ///
    /// # Errors
    /// The first invalid value.
    pub fn environment(
        &mut self,
        variables: impl IntoIterator<Item = (String, String)>,
    ) -> Result<(), ConfigError> {
        let mut variables: BTreeMap<String, String> = variables.into_iter().collect();
        let switch = variables.remove(kafka_variables::SWITCH);
        variables.remove(ADMIN_VARIABLE);
        variables.remove(APPLY_VARIABLE);
        for (variable, text) in &variables {
            let Some(name) = variable.strip_prefix(ENVIRONMENT_PREFIX) else {
                continue;
            };
            let place = Place::Environment(variable.clone());
            match find_variable(name) {
                Some((name, setting)) => self.give(name, setting, text, place)?,
                None => self.warnings.push(format!("{place} is not a setting and is ignored")),
            }
        }
        if switch.is_some_and(|text| text.eq_ignore_ascii_case("true")) {
            self.kafka_variables(&variables)?;
            self.kafka_volume(&variables);
        }
        Ok(())
    }

    fn kafka_variables(&mut self, variables: &BTreeMap<String, String>) -> Result<(), ConfigError> {
        for (variable, text) in variables {
            let place = Place::KafkaVariable(variable.clone());
            self.zookeeper.read(variable, text);
            match kafka_variables::meaning(variable, text) {
                Some(Meaning::Setting((name, setting), text)) => {
                    self.give(name, setting, &text, place)?
                }
                Some(Meaning::Ignored(reason)) => {
                    self.warnings.push(format!("{place} has no effect: {reason}"));
                }
                Some(Meaning::Cluster) => self.kafka_cluster = Some(place),
                None => {}
            }
        }
        // Kafka's images listen on the advertised ports unless they are given listeners.
        if !self.given.contains_key(LISTENERS.name)
            && let Some(advertised) = self.given.get(ADVERTISED_LISTENERS.name)
            && let (Value::List(items), Place::KafkaVariable(_)) =
                (&advertised.value, &advertised.place)
        {
            let addresses = items.iter().filter_map(|item| item.parse::<ListenerAddress>().ok());
            let listeners = addresses.map(|of| format!("{}://:{}", of.name, of.port)).collect();
            let given = Given { value: Value::List(listeners), place: advertised.place.clone() };
            self.given.insert(LISTENERS.name.into(), given);
        }
        Ok(())
    }

    /// The image sets `STRANDLINE_DATA_DIR` itself, so Kafka's volume takes precedence over it.
    fn kafka_volume(&mut self, variables: &BTreeMap<String, String>) {
        let configured = Settings::new(self.profile, self.machine, self.given.clone()).data_dir();
        let Some((variable, choice)) = kafka_volume::choose(variables, &configured) else { return };
        let place = Place::KafkaVariable(variable.to_owned());
        match choice {
            Choice::Use(dir) => {
                let value = Value::Text(dir.display().to_string());
                self.given.insert(DATA_DIR.name.into(), Given { value, place });
            }
            Choice::Keep(reason) => self.warnings.push(format!("{place} has no effect: {reason}")),
        }
    }

    /// Reads `NAME=VALUE` of `--set`. The last one of a name wins.
    ///
    /// # Errors
    /// An unknown name, or an invalid value.
    pub fn set(&mut self, assignment: &str) -> Result<(), ConfigError> {
        let (name, text) = assignment
            .split_once('=')
            .ok_or_else(|| ConfigError::NoAssignment(assignment.to_owned()))?;
        match self.find(name.trim(), &Place::Set)? {
            Some((name, setting)) => self.give(name, setting, text, Place::Set),
            None => Ok(()),
        }
    }

    /// Reads a command-line flag for `setting`.
    ///
    /// # Errors
    /// An invalid value.
    pub fn flag(
        &mut self,
        flag: &'static str,
        setting: &'static Setting,
        text: &str,
    ) -> Result<(), ConfigError> {
        self.give(setting.name.into(), setting, text, Place::Flag(flag))
    }

    /// Sets `setting` unless it has a value already.
    ///
    /// # Errors
    /// An invalid value.
    pub fn fallback(
        &mut self,
        flag: &'static str,
        setting: &'static Setting,
        text: &str,
    ) -> Result<(), ConfigError> {
        if self.given.contains_key(setting.name) {
            return Ok(());
        }
        self.give(setting.name.into(), setting, text, Place::Flag(flag))
    }

    /// Problems that do not prevent the start.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Checks that the values are consistent and builds the settings.
    ///
    /// # Errors
    /// The first contradiction.
    pub fn finish(self) -> Result<Settings, ConfigError> {
        let settings = Settings::new(self.profile, self.machine, self.given);
        if let Some(place) = self.kafka_cluster
            && settings.get(&CLUSTER_LISTENER).is_none()
        {
            return Err(ConfigError::Conflict(format!(
                "{place} implies other nodes, but this broker would run alone: set \
                 STRANDLINE_CLUSTER_LISTENER and STRANDLINE_CLUSTER_JOIN to form a cluster, or \
                 remove the variable if this is the only broker"
            )));
        }
        self.zookeeper.check(&settings).map_err(ConfigError::Conflict)?;
        check_together(&settings).map_err(ConfigError::Conflict)?;
        Ok(settings)
    }

    /// The setting with this name; `None`, and a warning, if only Kafka gives it a meaning.
    fn find(&mut self, name: &str, place: &Place) -> Result<Option<Found>, ConfigError> {
        match find(name, place) {
            Err(ConfigError::Unknown { .. }) if is_kafka_only(name) => {
                let reason = reason_without_meaning(name).unwrap_or_default();
                self.warnings.push(format!("{place}: {name} has no effect: {reason}"));
                Ok(None)
            }
            found => found.map(Some),
        }
    }

    fn give(
        &mut self,
        name: Cow<'static, str>,
        setting: &'static Setting,
        text: &str,
        place: Place,
    ) -> Result<(), ConfigError> {
        // A broker that has started with this value must still start.
        let mut text = Cow::from(text);
        if let Err(InvalidValue { reason, .. }) = setting.check_unit(&text) {
            self.warnings.push(format!("{place}: {name}={text} is read as minutes. {reason}"));
            text = text.to_lowercase().into();
        }
        let value = setting
            .parse_humane(&text)
            .map_err(|invalid| ConfigError::Invalid { place: place.clone(), invalid })?;
        if let Some(before) = self.given.get(&name) {
            let is_unordered = !matches!(place, Place::Set | Place::Flag(_));
            if before.place.rank() == place.rank() && is_unordered && before.value != value {
                let first = before.place.clone();
                return Err(ConfigError::Twice { place, name: name.into_owned(), first });
            }
            if before.place.rank() > place.rank() {
                return Ok(());
            }
        }
        self.given.insert(name, Given { value, place });
        Ok(())
    }
}

/// The environment variable of a setting, without the prefix.
pub(super) fn environment_name(name: &str) -> String {
    name.to_ascii_uppercase().replace(['.', '-'], "_")
}

impl Setting {
    /// Its environment variables.
    pub fn variables(&self) -> impl Iterator<Item = String> {
        self.names().map(|name| format!("{ENVIRONMENT_PREFIX}{}", environment_name(name)))
    }
}

/// A setting, and the name under which its value is kept.
pub(super) type Found = (Cow<'static, str>, &'static Setting);

fn found(listener: Option<&str>, setting: &'static Setting) -> Found {
    let name = listener.map(|listener| name_of_listener(listener, setting.name).into());
    (name.unwrap_or_else(|| setting.name.into()), setting)
}

fn find(name: &str, place: &Place) -> Result<Found, ConfigError> {
    if let Some((listener, setting)) = setting_of_listener(name) {
        return Ok(found(Some(listener), setting));
    }
    let setting = broker_setting(name).ok_or_else(|| ConfigError::Unknown {
        place: place.clone(),
        name: name.to_owned(),
        hint: suggestion(name),
    });
    Ok(found(None, setting?))
}

/// The setting of an environment variable, whose prefix is gone.
pub(super) fn find_variable(variable: &str) -> Option<Found> {
    let is_named = |setting: &&Setting| setting.names().any(|n| environment_name(n) == variable);
    if let Some(setting) = broker_settings().find(is_named) {
        return Some(found(None, setting));
    }
    let rest = variable.strip_prefix("LISTENER_NAME_")?;
    let mut fits = Vec::new();
    for setting in broker_settings().filter(|setting| setting.per_listener) {
        let name = environment_name(setting.name);
        let listener = rest.strip_suffix(name.as_str()).and_then(|rest| rest.strip_suffix('_'));
        fits.extend(listener.map(|listener| (listener, setting)));
    }
    // Names of listeners can have underscores as well: the longest setting leaves the right one.
    let (listener, setting) = fits.into_iter().min_by_key(|(listener, _)| listener.len())?;
    // Kafka's images write `-` as `___` and `_` as `__`.
    Some(found(Some(&listener.replace("___", "-").replace("__", "_")), setting))
}

fn check_together(settings: &Settings) -> Result<(), String> {
    let listeners = settings.listeners();
    if listeners.is_empty() {
        return Err(format!(
            "listeners: all are named in {}, and those are not opened; add one for clients",
            CONTROLLER_LISTENER_NAMES.name
        ));
    }
    for (i, listener) in listeners.iter().enumerate() {
        let taken = |other: &ListenerAddress| {
            other.port == listener.port && other.host == listener.host && other.port != 0
        };
        if listeners[..i].iter().any(taken) {
            return Err(format!("listeners: `{listener}` has the address of another listener"));
        }
    }
    for advertised in settings.advertised_listeners() {
        if !listeners.iter().any(|listener| listener.name == advertised.name) {
            let name = &advertised.name;
            return Err(format!("{}: there is no listener {name}", ADVERTISED_LISTENERS.name));
        }
        if matches!(advertised.host.as_str(), "0.0.0.0" | "::") {
            return Err(format!(
                "{}: `{advertised}` is not an address that clients can connect to",
                ADVERTISED_LISTENERS.name
            ));
        }
    }
    let protocols = settings.get(&LISTENER_SECURITY_PROTOCOL_MAP);
    for listener in &listeners {
        let mapped = protocols.iter().filter_map(|item| item.split_once(':'));
        match mapped.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(&listener.name)) {
            Some(_) => {}
            None => {
                return Err(format!(
                    "{}: the protocol of listener {} is missing",
                    LISTENER_SECURITY_PROTOCOL_MAP.name, listener.name
                ));
            }
        }
    }
    for (name, ..) in settings.of_listeners() {
        let Some((of, _)) = setting_of_listener(name) else { continue };
        let is_it = |listener: &ListenerAddress| listener.name.eq_ignore_ascii_case(of);
        let is_other = [ADMIN, HTTP].iter().any(|port| of.eq_ignore_ascii_case(port))
            || settings.is_controller_listener(of);
        if !is_other && !listeners.iter().any(is_it) {
            return Err(format!("{name}: there is no listener {}", of.to_ascii_uppercase()));
        }
    }
    let min = settings.get(&GROUP_MIN_SESSION_TIMEOUT_MS);
    let max = settings.get(&GROUP_MAX_SESSION_TIMEOUT_MS);
    if min > max {
        return Err(format!(
            "{} ({min}) is more than {} ({max})",
            GROUP_MIN_SESSION_TIMEOUT_MS.name, GROUP_MAX_SESSION_TIMEOUT_MS.name
        ));
    }
    if settings.get(&REPLICATION_STORE_URL).is_some()
        && settings.get(&REPLICA_LAG_TIME_MAX_MS).as_secs() < 5
    {
        return Err(format!(
            "{} needs a {} of at least 5000, or a slow bucket would remove followers from the ISR",
            REPLICATION_STORE_URL.name, REPLICA_LAG_TIME_MAX_MS.name
        ));
    }
    let asked = settings.place(&TIER_DEFAULT_ENABLE).is_some();
    if asked && settings.get(&TIER_DEFAULT_ENABLE) && !settings.tiering() {
        return Err(format!("{} needs {}", TIER_DEFAULT_ENABLE.name, TIER_URL.name));
    }
    check_read_only(settings)
}

fn check_read_only(settings: &Settings) -> Result<(), String> {
    if !settings.get(&TIER_READ_ONLY) {
        return Ok(());
    }
    let unfit = [
        (CLUSTER_LISTENER.name, settings.get(&CLUSTER_LISTENER).is_some()),
        (CLUSTER_JOIN.name, !settings.get(&CLUSTER_JOIN).is_empty()),
        (AUDIT_TOPIC.name, settings.get(&AUDIT_TOPIC).is_some()),
    ];
    match unfit.into_iter().find(|(_, is_set)| *is_set) {
        Some((name, _)) => {
            Err(format!("a read-only replica runs alone and writes to no topic: remove {name}"))
        }
        None if settings.tiering() => Ok(()),
        None => Err(format!("a read-only replica needs a store: use --from, or {}", TIER_URL.name)),
    }
}

#[cfg(test)]
#[path = "loader_test.rs"]
mod tests;
