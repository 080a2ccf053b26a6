//! The systems under measurement behind one trait, so that every metric treats them alike.

use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal};
use strandline_harness::command::Cmd;

use crate::cloud::{Network, SlowDisk};

/// Longest start that is waited for; Kafka needs about two seconds.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// How often a starting process is polled.
const POLL: Duration = Duration::from_millis(1);

/// Has the address of the admin port, in the directory of a single broker of ours.
const ADMIN_FILE: &str = "admin.txt";

/// A broker product that can be started on an empty or a used directory.
pub(crate) trait System {
    /// Name in tables.
    fn name(&self) -> &'static str;

    fn is_kafka(&self) -> bool {
        false
    }

    /// The program, if it is a build of Strandline.
    fn program(&self) -> Option<&Path> {
        None
    }

    /// Whether a record is on disk when it is acknowledged.
    fn is_durable(&self) -> bool {
        true
    }

    /// The same system, with timeouts that outlast a [pause](crate::pause) if it needs them.
    fn pausable(&self) -> Box<dyn System>;

    /// Prepares `dir` for a first start (formatting and the like), outside of any measurement.
    fn prepare(&self, dir: &Path) -> Result<()>;

    /// Starts a broker on `dir` with default settings, and returns when the process runs; it may not
    /// serve yet. It can have a listener with TLS beside the open one.
    fn spawn(&self, dir: &Path, tls: Option<&TlsListener>) -> Result<Broker>;

    /// Prepares `dir` for three brokers of one cluster.
    fn prepare_cluster(&self, dir: &Path) -> Result<()>;

    /// Starts broker 0, 1 or 2 of that cluster, for the first time or again.
    fn spawn_node(&self, dir: &Path, node: usize) -> Result<Broker>;

    /// Starts such a broker for the first time, on a slow disk and behind a relay of `network`.
    fn spawn_cloud_node(
        &self,
        dir: &Path,
        node: usize,
        disk: &SlowDisk,
        network: &mut Network,
    ) -> Result<Broker>;

    /// Starts such a broker for the first time, with encrypted replication, a zone of its own and the object store at `url`, if any. `dir`
    /// has the files of [`Strandline::create_certificates`].
    fn spawn_encrypted_node(&self, dir: &Path, node: usize, url: Option<&str>) -> Result<Broker>;

    /// Starts a single broker on a slow disk, with the object store at `url`.
    fn spawn_tiered(&self, dir: &Path, disk: &SlowDisk, url: &str) -> Result<Broker>;
}

/// A listener with TLS.
#[derive(Debug)]
pub(crate) struct TlsListener {
    /// `HOST:PORT`.
    pub(crate) address: String,
    /// Certificate and key of the broker in one PEM file.
    pub(crate) certificate: PathBuf,
}

/// A running broker process. It is killed when dropped.
#[derive(Debug)]
pub(crate) struct Broker {
    child: Child,
    /// `HOST:PORT` for clients.
    pub(crate) bootstrap: String,
    /// When the process was spawned.
    pub(crate) spawned: Instant,
}

impl Broker {
    pub(crate) fn new(child: Child, bootstrap: String, spawned: Instant) -> Self {
        Self { child, bootstrap, spawned }
    }

    /// Process id.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits until the broker accepts connections.
    pub(crate) fn wait_until_listening(&mut self) -> Result<()> {
        while std::net::TcpStream::connect(&self.bootstrap).is_err() {
            if let Some(status) = self.child.try_wait()? {
                bail!("the broker exited with {status}");
            }
            ensure!(self.spawned.elapsed() < START_TIMEOUT, "the broker is not listening");
            std::thread::sleep(POLL);
        }
        Ok(())
    }

    /// SIGKILL, and waits for the end.
    pub(crate) fn kill(&mut self) -> Result<()> {
        self.child.kill()?;
        self.child.wait()?;
        Ok(())
    }

    /// SIGSTOP: what others see when a machine loses its power or its network.
    pub(crate) fn freeze(&self) -> Result<()> {
        self.signal(Signal::STOP)
    }

    pub(crate) fn signal(&self, signal: Signal) -> Result<()> {
        let pid = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw).context("a pid")?;
        Ok(rustix::process::kill_process(pid, signal)?)
    }

    /// SIGTERM, and waits for the end.
    pub(crate) fn stop(&mut self) -> Result<()> {
        self.signal(Signal::TERM)?;
        self.child.wait()?;
        Ok(())
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        // Already ended is fine: the process only must not outlive the run.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Our broker, built in the profile of packages.
#[derive(Debug, Clone)]
pub(crate) struct Strandline {
    pub(crate) binary: PathBuf,
    name: &'static str,
    /// Further settings of brokers in zones.
    settings: &'static [&'static str],
}

impl Strandline {
    /// The same build, with 16 threads for requests and 16 for replication.
    pub(crate) fn with_many_threads(&self) -> Self {
        let settings = &["threads=16", "cluster.replication.connections=16"];
        Self { binary: self.binary.clone(), name: self.name, settings }
    }

    /// Another build, to compare with.
    pub(crate) fn build_of(binary: PathBuf) -> Self {
        Self { binary, name: "other build", settings: &[] }
    }

    /// Builds the binary with the cargo that runs us, unless `STRANDLINE_BROKER` names one.
    pub(crate) fn build() -> Result<Self> {
        if let Some(binary) = std::env::var_os("STRANDLINE_BROKER") {
            return Ok(Self {
                binary: std::path::absolute(binary)?,
                name: "Strandline",
                settings: &[],
            });
        }
        let status = Command::new(std::env::var("CARGO").unwrap_or_else(|_| "cargo".into()))
            .args([
                "build",
                "--profile",
                "dist",
                "-p",
                "strandline",
                "-p",
                "strandline-table-writer",
            ])
            .status()
            .context("run cargo")?;
        ensure!(status.success(), "cargo build failed");
        let ours = std::env::current_exe()?;
        let binary =
            ours.parent().context("the executable has no parent directory")?.join("strandline");
        ensure!(
            binary.exists(),
            "{} is missing: run the bench with --profile dist",
            binary.display()
        );
        Ok(Self { binary, name: "Strandline", settings: &[] })
    }

    /// Starts a broker on `dir` with `settings`, whose listener for clients is `bootstrap`.
    pub(crate) fn spawn_with(
        &self,
        dir: &Path,
        bootstrap: String,
        settings: &[String],
    ) -> Result<Broker> {
        let mut command = self.server(settings);
        command.arg("--data").arg(dir);
        start(command, &dir.join("diagnostics.txt"), bootstrap)
    }

    /// Starts a broker of a cluster in a zone of its own, with `more` settings.
    pub(crate) fn spawn_in_zone(
        &self,
        dir: &Path,
        node: usize,
        more: Vec<String>,
    ) -> Result<Broker> {
        let Node { bootstrap, mut settings, diagnostics, .. } = node_settings(dir, node)?;
        settings.extend(more);
        settings.extend(self.settings.iter().map(ToString::to_string));
        settings.push(format!("broker.rack=zone-{node}"));
        // As much as Kafka's heap.
        settings.push("memory=1GiB".to_owned());
        start(self.server(&settings), &diagnostics, bootstrap)
    }

    fn server(&self, settings: &[String]) -> Command {
        let settings = settings.iter().flat_map(|setting| ["--set", setting]);
        self.command().arg("server").args(settings).into_std()
    }

    /// Runs a command for the admin port of the broker that was spawned on `dir`.
    pub(crate) fn administer(&self, dir: &Path, arguments: &[&str]) -> Result<()> {
        let command = strandline_harness::broker::Broker::command_of(&self.binary).args(arguments);
        command.arg("--admin").arg(admin_address(dir)?).output().map(drop)
    }

    /// The program, with access to MinIO.
    pub(crate) fn command(&self) -> Cmd {
        strandline_harness::broker::Broker::command_of(&self.binary).with_minio()
    }

    /// Makes `ca.pem` and `broker.pem` in `dir`.
    pub(crate) fn create_certificates(&self, dir: &Path) -> Result<()> {
        let command = strandline_harness::broker::Broker::command_of(&self.binary);
        command.args(["security", "create-certs", "--out"]).arg(dir).output().map(drop)
    }
}

impl System for Strandline {
    fn program(&self) -> Option<&Path> {
        Some(&self.binary)
    }

    fn name(&self) -> &'static str {
        self.name
    }

    fn pausable(&self) -> Box<dyn System> {
        Box::new(self.clone())
    }

    fn prepare(&self, dir: &Path) -> Result<()> {
        Ok(std::fs::create_dir_all(dir)?)
    }

    fn spawn(&self, dir: &Path, tls: Option<&TlsListener>) -> Result<Broker> {
        let (bootstrap, settings) = single_settings(dir, tls)?;
        self.spawn_with(dir, bootstrap, &settings)
    }

    fn prepare_cluster(&self, dir: &Path) -> Result<()> {
        let mut ports = String::new();
        for _ in 0..3 {
            ports.push_str(&format!("{} {} {} ", free_port()?, free_pair()?, free_port()?));
        }
        std::fs::write(dir.join("ports"), ports)?;
        let Node { settings, .. } = node_settings(dir, 0)?;
        let cluster = |arguments: &[&str]| -> Result<()> {
            let mut command = Command::new(&self.binary);
            command.arg("cluster").args(arguments);
            for setting in &settings {
                command.arg("--set").arg(setting);
            }
            let output = command.output()?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            Ok(())
        };
        cluster(&["init"])?;
        for node in ["2", "3"] {
            let out = dir.join(format!("node-{node}/certificates")).display().to_string();
            cluster(&["certificate", node, "--out", &out])?;
        }
        Ok(())
    }

    fn spawn_node(&self, dir: &Path, node: usize) -> Result<Broker> {
        let Node { bootstrap, settings, diagnostics, .. } = node_settings(dir, node)?;
        start(self.server(&settings), &diagnostics, bootstrap)
    }

    fn spawn_cloud_node(
        &self,
        dir: &Path,
        node: usize,
        disk: &SlowDisk,
        network: &mut Network,
    ) -> Result<Broker> {
        let Node { bootstrap, cluster_port, mut settings, diagnostics, .. } =
            node_settings(dir, node)?;
        let relay = network.relay_lanes(cluster_port)?;
        settings.push(format!("cluster.advertised.listener=127.0.0.1:{relay}"));
        let mut command = self.server(&settings);
        disk.apply(&mut command);
        start(command, &diagnostics, bootstrap)
    }

    fn spawn_encrypted_node(&self, dir: &Path, node: usize, url: Option<&str>) -> Result<Broker> {
        // A steady load writes more than the disk holds, so uploaded records must leave it soon.
        let tiered = |url| {
            vec![format!("tier.url={url}"), "log.retention.check.interval.ms=2000".to_owned()]
        };
        self.spawn_in_zone(dir, node, url.map(tiered).unwrap_or_default())
    }

    fn spawn_tiered(&self, dir: &Path, disk: &SlowDisk, url: &str) -> Result<Broker> {
        let (bootstrap, mut settings) = single_settings(dir, None)?;
        settings.extend([format!("data.dir={}", dir.display()), format!("tier.url={url}")]);
        let mut command = self.server(&settings);
        disk.apply(&mut command);
        start(command, &dir.join("diagnostics.txt"), bootstrap)
    }
}

fn start(mut command: Command, diagnostics: &Path, bootstrap: String) -> Result<Broker> {
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(std::fs::File::create(diagnostics)?);
    let spawned = Instant::now();
    Ok(Broker::new(command.spawn().context("start strandline")?, bootstrap, spawned))
}

/// The admin port of the single broker of ours that was spawned on `dir`.
pub(crate) fn admin_address(dir: &Path) -> Result<String> {
    Ok(std::fs::read_to_string(dir.join(ADMIN_FILE))?)
}

/// The same for a broker of a cluster.
pub(crate) fn node_admin_address(dir: &Path, node: usize) -> Result<String> {
    Ok(node_settings(dir, node)?.admin)
}

/// The address for clients and the settings of a single broker on free ports.
pub(crate) fn single_settings(
    dir: &Path,
    tls: Option<&TlsListener>,
) -> Result<(String, Vec<String>)> {
    let bootstrap = format!("127.0.0.1:{}", free_port()?);
    let mut listeners = format!("listeners=PLAINTEXT://{bootstrap}");
    let admin = format!("127.0.0.1:{}", free_port()?);
    std::fs::write(dir.join(ADMIN_FILE), &admin)?;
    let mut settings = vec![format!("admin.listener={admin}")];
    if let Some(TlsListener { address, certificate }) = tls {
        listeners.push_str(&format!(",SSL://{address}"));
        settings.push(format!("ssl.keystore.location={}", certificate.display()));
    }
    settings.push(listeners);
    Ok((bootstrap, settings))
}

/// One broker of a cluster of ours.
struct Node {
    bootstrap: String,
    admin: String,
    cluster_port: u16,
    settings: Vec<String>,
    diagnostics: PathBuf,
}

/// Settings of a node: its id, ports and directory, and the first broker, which the others join.
fn node_settings(dir: &Path, node: usize) -> Result<Node> {
    let ports = std::fs::read_to_string(dir.join("ports"))?;
    let ports: Vec<&str> = ports.split_whitespace().collect();
    let (port, cluster, admin) =
        (ports[3 * node], ports[3 * node + 1], format!("127.0.0.1:{}", ports[3 * node + 2]));
    let bootstrap = format!("127.0.0.1:{port}");
    let data = dir.join(format!("node-{}", node + 1));
    let mut settings = vec![
        format!("node.id={}", node + 1),
        format!("data.dir={}", data.display()),
        format!("listeners=PLAINTEXT://{bootstrap}"),
        format!("admin.listener={admin}"),
        format!("cluster.listener=127.0.0.1:{cluster}"),
    ];
    if node > 0 {
        settings.push(format!("cluster.join=127.0.0.1:{}", ports[1]));
    }
    let diagnostics = dir.join(format!("diagnostics-{node}.txt"));
    Ok(Node { bootstrap, admin, cluster_port: cluster.parse()?, settings, diagnostics })
}

/// Two UDP ports next to each other that nobody uses at this moment.
pub(crate) fn free_pair() -> Result<u16> {
    loop {
        let socket = std::net::UdpSocket::bind("127.0.0.1:0")?;
        let port = socket.local_addr()?.port();
        if port < u16::MAX && std::net::UdpSocket::bind(("127.0.0.1", port + 1)).is_ok() {
            return Ok(port);
        }
    }
}

/// A port of the loopback interface that nobody listens on at this moment.
pub(crate) fn free_port() -> Result<u16> {
    Ok(std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?.port())
}
