//! The settings of the brokers of `strandline dev --nodes`.
//!
//! | in the data directory | content |
//! |---|---|
//! | `node-N.toml` | settings of broker N |
//! | `node-N/` | its data |
//! | `tier/` | the object store of all |
//! | `replication/` | their second store, with `--zones` |
//!
//! Each start writes its options over the saved ones. Environment variables are not saved, except
//! for those that determine the settings in [`own`].

use std::fs;
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use strandline_settings::broker_settings::{
    ADVERTISED_LISTENERS, DATA_DIR, DEFAULT_REPLICATION_FACTOR, LISTENERS, MIN_INSYNC_REPLICAS,
    NODE_ID,
};
use strandline_settings::own_settings::{
    ADMIN_LISTENER, CLUSTER_JOIN, CLUSTER_LISTENER, HTTP_LISTENER, JOURNAL_PREALLOC,
    SCHEMA_REGISTRY_LISTENER, TIER_URL,
};
use strandline_settings::registry::broker_setting;
use strandline_settings::{
    Loader, Machine, Place, Profile, Setting, Settings, own_settings, split_host_port,
};

use super::store::TIER;
use super::{DEFAULT, HTTP_PORT, is_given};

/// Distance from the first client port to the first inter-broker port.
const CLUSTER_PORTS: u16 = 100;

/// The settings that each broker gets from its file alone.
fn own() -> [&'static Setting; 9] {
    [
        NODE_ID.setting(),
        CLUSTER_LISTENER.setting(),
        CLUSTER_JOIN.setting(),
        DATA_DIR.setting(),
        LISTENERS.setting(),
        ADMIN_LISTENER.setting(),
        SCHEMA_REGISTRY_LISTENER.setting(),
        HTTP_LISTENER.setting(),
        TIER_URL.setting(),
    ]
}

/// Refuses the settings that cannot be the same for all brokers, nor be counted up.
pub(super) fn check(common: &Settings) -> Result<()> {
    let [id, listener, join, ..] = own();
    for setting in [id, listener, join, ADVERTISED_LISTENERS.setting()] {
        if let Some(place) = common.place(setting) {
            bail!(
                "{place}: {} cannot be used with --nodes; edit the files node-N.toml",
                setting.name
            );
        }
    }
    ensure!(
        common.listeners().len() == 1,
        "--nodes takes one listener; edit the files node-N.toml"
    );
    Ok(())
}

/// The settings of one broker.
pub(super) fn node_file(data: &Path, node: u32) -> PathBuf {
    data.join(format!("node-{node}.toml"))
}

/// The settings that this program has written to a directory.
pub(super) fn settings_of_nodes(data: &Path) -> Vec<PathBuf> {
    let files = (1..).map(|node| (node, node_file(data, node)));
    let is_ours = |(node, file): &(u32, PathBuf)| {
        fs::read_to_string(file).is_ok_and(|text| text.starts_with(&heading(*node)))
    };
    files.take_while(is_ours).map(|(_, file)| file).collect()
}

/// The first line of the settings of one broker.
fn heading(node: u32) -> String {
    format!("# Broker {node} of `strandline dev --nodes`.\n")
}

/// The data directory of one broker.
fn node_directory(data: &Path, node: u32) -> PathBuf {
    data.join(format!("node-{node}"))
}

pub(super) fn load(data: &Path, node: u32) -> Result<Settings> {
    let path = node_file(data, node);
    let text = strandline_text::read(&path).with_context(|| {
        format!(
            "there is no broker {node} in {}; create a cluster with `strandline dev --nodes N`",
            data.display()
        )
    })?;
    let mut loader = Loader::new(Profile::Dev, Machine::detect());
    loader.file(&path, &text)?;
    for (setting, place) in NodeFile(text.parse()?).moved(data, node) {
        loader.flag("--data", setting, &place.display().to_string())?;
    }
    let own: Vec<String> = own().into_iter().flat_map(Setting::variables).collect();
    let is_shared = |name: &String| name.starts_with("STRANDLINE_") && !own.contains(name);
    loader.environment(std::env::vars().filter(|(name, _)| is_shared(name)))?;
    let http = format!("127.0.0.1:{}", counted(HTTP_PORT, node, 1)?);
    loader.fallback(DEFAULT, HTTP_LISTENER.setting(), &http)?;
    Ok(loader.finish()?)
}

/// The environment variables that must not reach the brokers, because `--set` wins over them.
pub(super) fn overridden_variables(set: &[String]) -> impl Iterator<Item = String> {
    let names = set.iter().filter_map(|assignment| assignment.split_once('='));
    names.filter_map(|(name, _)| broker_setting(name.trim())).flat_map(Setting::variables)
}

/// The file of one broker.
pub(super) struct NodeFile(toml::Table);

impl NodeFile {
    pub(super) fn read(data: &Path, node: u32) -> Result<Self> {
        let path = node_file(data, node);
        let saved = if path.exists() { crate::text_file::read(&path)? } else { String::new() };
        saved.parse().map(Self).with_context(|| format!("cannot read {}", path.display()))
    }

    pub(super) fn save(&self, data: &Path, node: u32) -> Result<()> {
        let path = node_file(data, node);
        crate::text_file::write_whole(&path, &(heading(node) + &self.0.to_string()))
            .with_context(|| format!("cannot write {}", path.display()))
    }

    /// The new places of the directories that were inside `data` before that was renamed.
    fn moved(&self, data: &Path, node: u32) -> Vec<(&'static Setting, PathBuf)> {
        let path = |setting: &Setting| self.get(setting).map(Path::new);
        let own = path(DATA_DIR.setting()).filter(|dir| dir.ends_with(format!("node-{node}")));
        let (Some(former), Ok(data)) = (own.and_then(Path::parent), data.canonicalize()) else {
            return Vec::new();
        };
        let inside = |setting: &'static Setting| {
            Some((setting, data.join(path(setting)?.strip_prefix(former).ok()?)))
        };
        [DATA_DIR.setting(), TIER_URL.setting(), own_settings::REPLICATION_STORE_URL.setting()]
            .into_iter()
            .filter(|_| former != data)
            .filter_map(inside)
            .collect()
    }

    pub(super) fn get(&self, setting: &Setting) -> Option<&str> {
        self.0.get(setting.name)?.as_str()
    }

    pub(super) fn has(&self, setting: &Setting) -> bool {
        setting.names().any(|name| self.0.contains_key(name))
    }

    pub(super) fn set(&mut self, setting: &Setting, value: impl ToString) {
        self.0.retain(|name, _| !setting.names().any(|own| own == name));
        self.0.insert(setting.name.to_owned(), toml::Value::String(value.to_string()));
    }
}

/// Creates or updates the file of one of `count` brokers. That of the first one must come first.
pub(super) fn write(
    set: &[String],
    common: &Settings,
    data: &Path,
    (node, count): (u32, u32),
) -> Result<()> {
    let mut file = NodeFile::read(data, node)?;
    for (setting, place) in file.moved(data, node) {
        file.set(setting, place.display());
    }
    for (name, value) in set.iter().filter_map(|assignment| assignment.split_once('=')) {
        match broker_setting(name.trim()) {
            Some(setting) if own().iter().any(|own| own.name == setting.name) => {}
            Some(setting) => file.set(setting, value),
            None => drop(file.0.insert(name.trim().to_owned(), value.into())),
        }
    }
    if common.place(JOURNAL_PREALLOC.setting()) == Some(&Place::Flag("--ephemeral")) {
        file.set(&JOURNAL_PREALLOC, common.get(&JOURNAL_PREALLOC));
    }
    file.set(&NODE_ID, node);
    file.set(&DATA_DIR, node_directory(data, node).display());
    match common.get(&TIER_URL).filter(|_| is_given(common, &TIER_URL)) {
        Some(url) => file.set(&TIER_URL, url),
        None if file.has(&TIER_URL) => {}
        None => file.set(&TIER_URL, data.join(TIER).display()),
    }
    set_addresses(&mut file, common, data, node)?;
    // New topics survive the death of a broker.
    for (setting, value) in [
        (DEFAULT_REPLICATION_FACTOR.setting(), count.min(3)),
        (MIN_INSYNC_REPLICAS.setting(), if count < 3 { 1 } else { 2 }),
    ] {
        if !file.has(setting) {
            file.set(setting, value);
        }
    }
    file.save(data, node)
}

/// Replaces the store `url` in the files of all brokers with `former`, or else with the default one.
pub(super) fn replace_store(data: &Path, url: &str, former: Option<&str>) -> Result<()> {
    for node in (1..).take(settings_of_nodes(data).len()) {
        let mut file = NodeFile::read(data, node)?;
        if file.0.get(TIER_URL.name).and_then(toml::Value::as_str) == Some(url) {
            match former {
                Some(former) => file.set(&TIER_URL, former),
                None => file.set(&TIER_URL, data.canonicalize()?.join(TIER).display()),
            }
            file.save(data, node)?;
        }
    }
    Ok(())
}

/// Counts the addresses up from those in `common`. A saved address stays unless a port is asked for.
fn set_addresses(file: &mut NodeFile, common: &Settings, data: &Path, node: u32) -> Result<()> {
    let is_due = |file: &NodeFile, setting, port| {
        !file.has(setting) || is_given(common, setting) && port != 0
    };
    let listener = common.listeners().remove(0);
    if is_due(file, &LISTENERS, listener.port) {
        let host = if listener.host.is_empty() { "127.0.0.1" } else { &listener.host };
        let (port, cluster) = match listener.port {
            0 => (free_port(host)?, free_pair(host)?),
            port => {
                (counted(port, node, 1)?, counted(port, node, 2)?.saturating_add(CLUSTER_PORTS))
            }
        };
        file.set(&LISTENERS, format!("{}://{host}:{port}", listener.name));
        file.set(&CLUSTER_LISTENER, format!("{host}:{cluster}"));
        if node > 1 {
            let first = load(data, 1)?.get(&CLUSTER_LISTENER);
            file.set(&CLUSTER_JOIN, first.context("the first broker has no cluster.listener")?);
        }
    }
    let admin = common.get(&ADMIN_LISTENER).or_else(|| Some(super::FREE_PORT.to_owned()));
    let registry = common.get(&SCHEMA_REGISTRY_LISTENER);
    // The default is not saved, so that an older version can still read the file.
    let http = common.get(&HTTP_LISTENER).filter(|_| is_given(common, &HTTP_LISTENER));
    if http.is_none() && is_given(common, &HTTP_LISTENER) {
        file.set(&HTTP_LISTENER, "");
    }
    for (setting, address) in
        [(&ADMIN_LISTENER, admin), (&SCHEMA_REGISTRY_LISTENER, registry), (&HTTP_LISTENER, http)]
    {
        let Some(address) = address else { continue };
        let (host, port) = split_host_port(&address).map_err(anyhow::Error::msg)?;
        if is_due(file, setting, port) {
            let port = if port == 0 { free_port(&host)? } else { counted(port, node, 1)? };
            file.set(setting, format!("{host}:{port}"));
        }
    }
    Ok(())
}

/// The port of broker `node`, if the first broker has `port` and each needs `step` ports.
fn counted(port: u16, node: u32, step: u16) -> Result<u16> {
    let offset = u16::try_from(node - 1).context("too many brokers")?;
    offset
        .checked_mul(step)
        .and_then(|offset| port.checked_add(offset))
        .context("the ports of the brokers would exceed 65535; choose a lower first port")
}

fn free_port(host: &str) -> Result<u16> {
    Ok(TcpListener::bind((host, 0))?.local_addr()?.port())
}

/// Two free UDP ports next to each other.
fn free_pair(host: &str) -> Result<u16> {
    for _ in 0..100 {
        let socket = UdpSocket::bind((host, 0))?;
        let port = socket.local_addr()?.port();
        if port < u16::MAX && UdpSocket::bind((host, port + 1)).is_ok() {
            return Ok(port);
        }
    }
    bail!("cannot find two adjacent free ports on {host}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The settings of the second broker after a start with these assignments.
    fn start(data: &Path, set: &[&str]) -> Settings {
        let mut loader = Loader::new(Profile::Dev, Machine::default());
        set.iter().for_each(|assignment| loader.set(assignment).unwrap());
        let set: Vec<String> = set.iter().map(|it| (*it).to_owned()).collect();
        let common = loader.finish().unwrap();
        (1..=2).for_each(|node| write(&set, &common, data, (node, 2)).unwrap());
        load(data, 2).unwrap()
    }

    #[test]
    fn a_later_start_changes_only_what_it_names() {
        let dir = tempfile::tempdir().unwrap();
        let first = start(dir.path(), &["tier.url=/one", "min.insync.replicas=2"]);
        assert_eq!(first.get(&LISTENERS), ["PLAINTEXT://127.0.0.1:9093"]);
        assert_eq!(first.get(&HTTP_LISTENER).as_deref(), Some("127.0.0.1:8083"));
        assert!(!NodeFile::read(dir.path(), 2).unwrap().has(&HTTP_LISTENER));
        let second = start(dir.path(), &["listeners=PLAINTEXT://127.0.0.1:19092"]);
        assert_eq!(second.get(&LISTENERS), ["PLAINTEXT://127.0.0.1:19093"]);
        assert_eq!(second.get(&CLUSTER_JOIN), ["127.0.0.1:19192"]);
        assert_eq!(second.get(&TIER_URL).as_deref(), Some("/one"));
        let third = start(dir.path(), &["tier.url=/two", "listeners=PLAINTEXT://127.0.0.1:0"]);
        assert_eq!(third.get(&LISTENERS), second.get(&LISTENERS));
        assert_eq!(third.get(&TIER_URL).as_deref(), Some("/two"));
        assert_eq!((third.get(&NODE_ID), third.get(&MIN_INSYNC_REPLICAS)), (2, 2));
        assert_eq!(settings_of_nodes(dir.path()).len(), 2);
    }
}
