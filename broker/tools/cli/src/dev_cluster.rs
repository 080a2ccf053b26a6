//! `strandline dev --nodes` and `--node`: several brokers on one machine, each a process of its
//! own.
//!
//! | in the data directory | content |
//! |---|---|
//! | `node-N.toml` | settings of broker N |
//! | `node-N/` | its data |
//! | `tier/` | the object store of all |

use std::fmt::Write as _;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::{TcpListener, UdpSocket};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitCode, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use strandline_node::cluster::{certificates_dir, init};
use strandline_settings::broker_settings::{
    DATA_DIR, DEFAULT_REPLICATION_FACTOR, LISTENERS, MIN_INSYNC_REPLICAS, NODE_ID,
};
use strandline_settings::own_settings::{
    ADMIN_LISTENER, CLUSTER_JOIN, CLUSTER_LISTENER, SCHEMA_REGISTRY_LISTENER, TIER_URL,
};
use strandline_settings::{Loader, Machine, Place, Profile, Settings, split_host_port};
use strandline_transport::Authority;
use tokio::signal::unix::{SignalKind, signal};

use super::arguments::Dev;
use super::output::{line, note};
use super::serve::{self, ServeOptions, serve};

/// Distance from the first client port to the first inter-broker port.
const CLUSTER_PORTS: u16 = 100;

/// How long brokers get to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Time between two checks for brokers that have exited.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Starts one broker of a cluster that `--nodes` has made.
pub(super) fn run_one(arguments: &Dev, data: &Path, node: u32) -> Result<ExitCode> {
    let settings = load(data, node)?;
    let options = ServeOptions {
        ready_file: arguments.ready_file.clone(),
        with_pid: true,
        with_registry: true,
        with_parent: arguments.with_parent,
        ..ServeOptions::default()
    };
    serve(settings, &options)
}

/// The settings of one broker.
fn node_file(data: &Path, node: u32) -> PathBuf {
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

fn load(data: &Path, node: u32) -> Result<Settings> {
    let path = node_file(data, node);
    let text = fs::read_to_string(&path).with_context(|| {
        format!(
            "there is no broker {node} in {}; create a cluster with `strandline dev --nodes N`",
            data.display()
        )
    })?;
    let mut loader = Loader::new(Profile::Dev, Machine::detect());
    loader.file(&path, &text)?;
    Ok(loader.finish()?)
}

/// Starts brokers 1 to `count` and stops them together.
pub(super) fn run(arguments: &Dev, common: &Settings, data: &Path, count: u32) -> Result<ExitCode> {
    if data.join("journal").exists() {
        bail!(
            "{} belongs to a standalone broker; choose another directory with --data",
            data.display()
        );
    }
    if node_file(data, count + 1).exists() {
        bail!(
            "{} has more than {count} brokers: start all of them, or add --reset",
            data.display()
        );
    }
    fs::create_dir_all(data).with_context(|| format!("cannot create {}", data.display()))?;
    // The settings are read again, maybe from another directory.
    let data = &data.canonicalize()?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let has_moved = arguments.listen.is_some() && has_moved(common, data)?;
    for node in 1..=count {
        if !node_file(data, node).exists() {
            write_settings(arguments, common, data, node, count)?;
        } else if has_moved {
            set_addresses(common, data, node)?;
        }
    }
    let first = load(data, 1)?;
    if !certificates_dir(&first).exists() {
        runtime.block_on(init(&first, Vec::new()))?;
    }
    let authority = Authority::open(&certificates_dir(&first))?;
    for node in 2..=count {
        let certificates = certificates_dir(&load(data, node)?);
        if !certificates.exists() {
            authority.issue(node.into(), &certificates)?;
        }
    }
    let mut brokers = Brokers::start(data, count)?;
    let code = runtime.block_on(brokers.serve(arguments, data));
    note("stopping");
    brokers.stop();
    code
}

/// The addresses of one broker, counted up from the first.
struct Addresses {
    /// For clients, as in `listeners`.
    clients: String,
    /// For other brokers.
    cluster: String,
}

impl Addresses {
    fn of(common: &Settings, node: u32) -> Result<Self> {
        let listener = common.listeners().remove(0);
        let host = if listener.host.is_empty() { "127.0.0.1" } else { &listener.host };
        let (port, cluster) = match listener.port {
            0 => (free_port(host)?, free_pair(host)?),
            port => {
                (counted(port, node, 1)?, counted(port, node, 2)?.saturating_add(CLUSTER_PORTS))
            }
        };
        Ok(Self {
            clients: format!("{}://{host}:{port}", listener.name),
            cluster: format!("{host}:{cluster}"),
        })
    }
}

/// The port of broker `node`, if the first broker has `port` and each needs `step` ports.
fn counted(port: u16, node: u32, step: u16) -> Result<u16> {
    let offset = u16::try_from(node - 1).context("too many brokers")?;
    offset
        .checked_mul(step)
        .and_then(|offset| port.checked_add(offset))
        .context("the ports of the brokers would exceed 65535; choose a lower first port")
}

/// Whether the requested address differs from the one saved in the directory. Port 0 accepts the
/// saved one.
fn has_moved(common: &Settings, data: &Path) -> Result<bool> {
    if !node_file(data, 1).exists() || common.listeners()[0].port == 0 {
        return Ok(false);
    }
    Ok(load(data, 1)?.get(&LISTENERS) != [Addresses::of(common, 1)?.clients])
}

/// Gives an existing broker other addresses.
fn set_addresses(common: &Settings, data: &Path, node: u32) -> Result<()> {
    let (path, addresses) = (node_file(data, node), Addresses::of(common, node)?);
    let mut settings: toml::Table = fs::read_to_string(&path)?.parse()?;
    let join = if node == 1 { String::new() } else { Addresses::of(common, 1)?.cluster };
    for (setting, value) in [
        (LISTENERS.setting(), addresses.clients),
        (CLUSTER_LISTENER.setting(), addresses.cluster),
        (CLUSTER_JOIN.setting(), join),
    ] {
        settings.retain(|name, _| !setting.names().any(|own| own == name));
        if !value.is_empty() {
            settings.insert(setting.name.to_owned(), toml::Value::String(value));
        }
    }
    crate::text_file::write_whole(&path, &settings.to_string())
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Settings of one broker: the common ones, and its addresses.
fn write_settings(
    arguments: &Dev,
    common: &Settings,
    data: &Path,
    node: u32,
    count: u32,
) -> Result<()> {
    let addresses = Addresses::of(common, node)?;
    let admin = common.get(&ADMIN_LISTENER).unwrap_or_else(|| "127.0.0.1:0".to_owned());
    let own_port = |address: String| -> Result<String> {
        let (host, port) = split_host_port(&address).map_err(anyhow::Error::msg)?;
        let port = if port == 0 { free_port(&host)? } else { counted(port, node, 1)? };
        Ok(format!("{host}:{port}"))
    };
    let registry = common.get(&SCHEMA_REGISTRY_LISTENER).map(own_port).transpose()?;
    let mut values: Vec<(String, String)> = Vec::new();
    for assignment in &arguments.set {
        let (name, value) = assignment.split_once('=').context("expected NAME=VALUE")?;
        values.push((name.trim().to_owned(), value.to_owned()));
    }
    let join = match node {
        1 => String::new(),
        _ => load(data, 1)?
            .get(&CLUSTER_LISTENER)
            .context("the first broker has no cluster.listener")?,
    };
    let own = [
        (NODE_ID.setting(), node.to_string()),
        (DATA_DIR.setting(), node_directory(data, node).display().to_string()),
        (LISTENERS.setting(), addresses.clients),
        (ADMIN_LISTENER.setting(), own_port(admin)?),
        (SCHEMA_REGISTRY_LISTENER.setting(), registry.unwrap_or_default()),
        (CLUSTER_LISTENER.setting(), addresses.cluster),
        (CLUSTER_JOIN.setting(), join),
        (TIER_URL.setting(), tier(common, data)),
    ];
    for (setting, value) in own {
        values.retain(|(name, _)| !setting.names().any(|own| own == name));
        if !value.is_empty() {
            values.push((setting.name.to_owned(), value));
        }
    }
    // New topics survive the death of a broker.
    let replicas = [
        (DEFAULT_REPLICATION_FACTOR.setting(), count.min(3)),
        (MIN_INSYNC_REPLICAS.setting(), if count < 3 { 1 } else { 2 }),
    ];
    for (setting, value) in replicas {
        if !values.iter().any(|(name, _)| setting.names().any(|own| own == name)) {
            values.push((setting.name.to_owned(), value.to_string()));
        }
    }
    let mut text = heading(node);
    for (name, value) in values {
        let value = toml::Value::String(value);
        writeln!(text, "\"{name}\" = {value}")?;
    }
    let path = node_file(data, node);
    fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// The object store of all brokers.
fn tier(common: &Settings, data: &Path) -> String {
    let url = common.get(&TIER_URL).unwrap_or_default();
    let is_default = matches!(common.place(TIER_URL.setting()), None | Some(Place::Flag("--data")));
    if is_default { data.join("tier").display().to_string() } else { url }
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

/// The broker processes of a development cluster.
struct Brokers {
    running: Vec<Broker>,
}

struct Broker {
    node: u32,
    process: Child,
    /// The broker stops when this pipe is closed, which also happens if this process is killed.
    alive: Option<ChildStdin>,
    bootstrap: String,
    admin: String,
    registry: String,
}

impl Brokers {
    fn start(data: &Path, count: u32) -> Result<Self> {
        let program =
            std::env::current_exe().context("cannot determine the path of this program")?;
        let (ready, lines) = mpsc::channel();
        let mut running = Vec::new();
        for node in 1..=count {
            let mut process = Command::new(&program)
                .args(["dev", "--with-parent", "--node", &node.to_string(), "--data"])
                .arg(data)
                .stdin(Stdio::piped())
                .stdout(Stdio::piped())
                .spawn()
                .with_context(|| format!("cannot start {}", program.display()))?;
            let output = process.stdout.take().context("piped above")?;
            let ready = ready.clone();
            std::thread::spawn(move || {
                let mut line = String::new();
                let read = BufReader::new(output).read_line(&mut line);
                // The receiver is dropped if another broker failed to start.
                let _ = ready.send((node, read.ok().filter(|read| *read > 0).map(|_| line)));
            });
            let alive = process.stdin.take();
            let (bootstrap, admin, registry) = Default::default();
            running.push(Broker { node, process, alive, bootstrap, admin, registry });
        }
        drop(ready);
        let mut brokers = Self { running };
        for (node, line) in lines {
            let Some(line) = line else {
                brokers.stop();
                bail!("broker {node} did not start");
            };
            let value = |name: &str| {
                let mut words = line.split_whitespace();
                words.find_map(|word| word.strip_prefix(name)).unwrap_or_default().to_owned()
            };
            if let Some(broker) = brokers.running.iter_mut().find(|broker| broker.node == node) {
                (broker.bootstrap, broker.admin) = (value("bootstrap="), value("admin="));
                broker.registry = value("registry=");
            }
        }
        Ok(brokers)
    }

    fn list(&self, of: impl Fn(&Broker) -> String) -> String {
        self.running.iter().map(of).collect::<Vec<_>>().join(",")
    }

    /// Announces the brokers and waits for a signal, or the end of the command or of all brokers.
    async fn serve(&mut self, arguments: &Dev, data: &Path) -> Result<ExitCode> {
        let mut interrupt = signal(SignalKind::interrupt())?;
        let mut terminate = signal(SignalKind::terminate())?;
        let bootstrap = self.list(|broker| broker.bootstrap.clone());
        let admin = self.list(|broker| broker.admin.clone());
        let pids = self.list(|broker| format!("{}:{}", broker.node, broker.process.id()));
        let registry = self.list(|broker| broker.registry.clone());
        let ready =
            format!("ready bootstrap={bootstrap} admin={admin} pids={pids} registry={registry}");
        serve::suggest_release_build();
        line(&ready)?;
        if let Some(path) = &arguments.ready_file {
            crate::text_file::write_whole(path, &format!("{ready}\n"))
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        if arguments.exec.is_empty() {
            serve::suggest(&bootstrap);
            serve::name_console(&load(data, 1)?, admin.split(',').next().unwrap_or_default());
        }
        tokio::select! {
            code = serve::command(&arguments.exec, &bootstrap), if !arguments.exec.is_empty() => code,
            _ = interrupt.recv() => Ok(ExitCode::SUCCESS),
            _ = terminate.recv() => Ok(ExitCode::SUCCESS),
            () = self.watch(data) => bail!("all brokers have exited"),
        }
    }

    /// Reports brokers that exit. They are not restarted automatically.
    async fn watch(&mut self, data: &Path) {
        while !self.running.is_empty() {
            tokio::time::sleep(POLL_INTERVAL).await;
            self.running.retain_mut(|broker| {
                let Ok(Some(status)) = broker.process.try_wait() else {
                    return true;
                };
                let node = broker.node;
                note(format!(
                    "broker {node} has ended ({status}); start it again with: strandline dev \
                     --data {} --node {node}",
                    data.display()
                ));
                false
            });
        }
    }

    fn stop(&mut self) {
        for broker in &mut self.running {
            drop(broker.alive.take());
        }
        let deadline = Instant::now() + STOP_TIMEOUT;
        for broker in &mut self.running {
            while matches!(broker.process.try_wait(), Ok(None)) && Instant::now() < deadline {
                std::thread::sleep(POLL_INTERVAL);
            }
            // The broker has exited, or the timeout has expired.
            let _ = broker.process.kill();
            let _ = broker.process.wait();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listening(at: &str) -> Settings {
        let mut loader = Loader::new(Profile::Dev, Machine::default());
        loader.set(&format!("listeners=PLAINTEXT://{at}")).unwrap();
        loader.finish().unwrap()
    }

    #[test]
    fn existing_brokers_listen_where_they_are_told_to() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path();
        for (node, port) in [(1, 9092), (2, 9093)] {
            let listeners = format!("listeners = \"PLAINTEXT://127.0.0.1:{port}\"\n");
            fs::write(node_file(data, node), format!("\"node.id\" = \"{node}\"\n{listeners}"))
                .unwrap();
        }
        assert!(!has_moved(&listening("127.0.0.1:9092"), data).unwrap());
        assert!(!has_moved(&listening("127.0.0.1:0"), data).unwrap(), "any port will do");
        let other = listening("127.0.0.1:19092");
        assert!(has_moved(&other, data).unwrap());
        set_addresses(&other, data, 2).unwrap();
        let second = load(data, 2).unwrap();
        assert_eq!(second.get(&NODE_ID), 2);
        assert_eq!(second.get(&LISTENERS), ["PLAINTEXT://127.0.0.1:19093"]);
        assert_eq!(second.get(&CLUSTER_JOIN), ["127.0.0.1:19192"]);
    }
}
