//! One broker process: a member of the cluster, a read-only replica, or a restored copy.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use rustix::process::Signal;
use strandline_harness::broker::Broker;
use strandline_harness::command::Cmd;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::ports::{free_pair, free_port};
use strandline_harness::process::Process;
use strandline_harness::tools;

use super::{Address, TIMEOUT, tokens};

/// Intervals are seconds, so that a minute covers days. Files and memory are small, because many
/// brokers run side by side. Without a cache, what is not on the disk is read from the store.
const SETTINGS: &str = r#"
tier.tail.interval = 500
tier.restore.interval = 4000
tier.seal.max.age = 1000
tier.orphan.retention = 3000
tier.merge.min.age = 500
tier.cache.size = 0
log.retention.ms = -1
log.retention.check.interval.ms = 500
log.cleaner.backoff.ms = 500
journal.file.size = "4MiB"
journal.prealloc = "16MiB"
metadata.reserve = "16MiB"
memory = "128MiB"
threads = 1
auto.create.topics.enable = false
default.replication.factor = 3
authorizer.class.name = "acl"
super.users = "User:ANONYMOUS;User:operator;User:acme/admin"
tenant.users = true
connection.failed.authentication.delay.ms = 0
console.enable = false
"#;

/// Restored brokers lack the retention of the former ones, as if their file had been lost too.
pub(crate) const OTHER_RETENTION: &str = "log.retention.ms=604800000";

/// The file with the settings that all brokers of a history share, next to their data directories.
const SETTINGS_FILE: &str = "strandline.toml";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ports {
    plain: u16,
    sasl: u16,
    tls: u16,
    admin: u16,
    http: u16,
    cluster: u16,
}

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) id: i32,
    pub(crate) ports: Ports,
    pub(crate) dir: PathBuf,
    /// Its next start lacks `tier.url`.
    pub(crate) lacks_store: bool,
    process: Option<Process>,
}

/// The program with words that are separated by spaces.
pub(crate) fn strandline(words: &str) -> Result<Cmd> {
    Ok(with_words(Broker::command_line()?, words))
}

fn with_words(program: Cmd, words: &str) -> Cmd {
    program.args(words.split(' ')).timeout(2 * TIMEOUT).with_minio()
}

/// The options for settings, each written `NAME=VALUE`.
pub(crate) fn set(settings: &[impl AsRef<str>]) -> impl Iterator<Item = &str> {
    settings.iter().flat_map(|setting| ["--set", setting.as_ref()])
}

pub(super) fn write_settings(dir: &Path) -> Result<()> {
    let level = tools::mixed_program()?
        .map(|_| format!("metadata.initial.level = {}", tools::PREVIOUS_LEVEL));
    let settings = [SETTINGS, &tokens::settings(), &level.unwrap_or_default()].concat();
    Ok(std::fs::write(dir.join(SETTINGS_FILE), settings)?)
}

impl Ports {
    pub(crate) fn take() -> Result<Self> {
        let (plain, sasl, admin) = (free_port()?, free_port()?, free_port()?);
        Ok(Self {
            plain,
            sasl,
            tls: free_port()?,
            admin,
            http: free_port()?,
            cluster: free_pair()?,
        })
    }

    pub(crate) fn address(self) -> Address {
        let (plain, sasl) = (self.plain, self.sasl);
        Address { plain: format!("127.0.0.1:{plain}"), sasl: format!("127.0.0.1:{sasl}") }
    }

    pub(crate) fn tls(self) -> String {
        format!("127.0.0.1:{}", self.tls)
    }

    pub(crate) fn admin(self) -> String {
        format!("127.0.0.1:{}", self.admin)
    }

    pub(crate) fn http(self) -> String {
        format!("127.0.0.1:{}", self.http)
    }

    pub(crate) fn cluster_port(self) -> u16 {
        self.cluster
    }

    /// The sum of a metric of the broker.
    pub(crate) fn metric(self, name: &str) -> Result<f64> {
        Ok(metric_sum(&get_ok(&self.admin(), "/metrics")?, name, &[]))
    }

    pub(crate) fn cluster(self) -> String {
        format!("127.0.0.1:{}", self.cluster)
    }
}

impl Node {
    pub(crate) fn new(id: i32, ports: Ports, dir: PathBuf) -> Self {
        Self { id, ports, dir, lacks_store: false, process: None }
    }

    /// A command that works on this broker's data directory, such as `server`.
    pub(crate) fn command(&self, words: &str, store: &Path) -> Result<Cmd> {
        let Address { plain, sasl } = self.ports.address();
        let mut own = vec![
            format!("node.id={}", self.id),
            format!("data.dir={}", self.dir.display()),
            format!(
                "listeners=PLAINTEXT://{plain},SASL_PLAINTEXT://{sasl},SSL://{}",
                self.ports.tls()
            ),
            format!("ssl.keystore.location={}", self.dir.with_file_name("broker.pem").display()),
            format!("ssl.truststore.location={}", self.dir.with_file_name("ca.pem").display()),
            format!("ssl.crl.location={}", self.dir.with_file_name("crl.pem").display()),
            format!("admin.listener={}", self.ports.admin()),
            // Between zones, even small batches are replicated with compression.
            format!("broker.rack=zone-{}", self.id),
            // Brokers need not agree on this number.
            format!("cluster.replication.connections={}", self.id.rem_euclid(3) + 1),
        ];
        own.extend((!self.lacks_store).then(|| format!("tier.url={}", store.display())));
        // The former release cannot confirm that it has no pins, so a tenant's name would need a flag.
        own.extend(
            tools::mixed_program()?.is_none().then(|| "ssl.client.auth=required".to_owned()),
        );
        own.extend(
            self.former_program()?
                .is_none()
                .then(|| format!("http.listener={}", self.ports.http())),
        );
        let shared = self.dir.with_file_name(SETTINGS_FILE);
        let command = match self.former_program()?.filter(|_| words == "server") {
            Some(previous) => with_words(Broker::command_of(&previous), words),
            None => strandline(words)?,
        };
        Ok(command.arg("--config").arg(shared).args(set(&own)))
    }

    /// The former release, if this broker of a mixed cluster runs it.
    pub(crate) fn former_program(&self) -> Result<Option<PathBuf>> {
        Ok(tools::mixed_program()?.filter(|_| self.id % 2 == 0))
    }

    /// Starts the process without waiting for it. Its log is next to its data directory.
    pub(crate) fn spawn(&mut self, command: Cmd) -> Result<()> {
        let process = Process::start(&format!("broker {}", self.dir.display()), command)?;
        process.log_to(&self.dir.with_extension("log"))?;
        self.process = Some(process);
        Ok(())
    }

    pub(crate) fn wait_until_ready(&self) -> Result<()> {
        let is_ready = |line: &str| line.starts_with("ready ").then_some(());
        let process = self.process.as_ref().context("the broker is down")?;
        process.wait_for("it was ready", TIMEOUT, is_ready)
    }

    /// Ends it with SIGKILL, if it is running. Its table writer may still write to the store for a
    /// moment, so this waits until the output that they share is closed.
    pub(crate) fn kill(&mut self) -> Result<()> {
        let Some(mut process) = self.process.take() else { return Ok(()) };
        process.signal(Signal::KILL)?;
        process.wait_end(TIMEOUT).map(drop)
    }

    /// Stops it in an orderly way.
    pub(crate) fn stop(&mut self) -> Result<()> {
        let status = self.detach()?.stop(TIMEOUT)?;
        ensure!(status.success(), "broker {} stopped with {status}", self.id);
        Ok(())
    }

    /// Hands its process to a caller that is about to end it. It counts as down from now on.
    pub(crate) fn detach(&mut self) -> Result<Process> {
        self.process.take().context("the broker is down")
    }

    /// Whether it was started and not ended by the model.
    pub(crate) fn is_up(&self) -> bool {
        self.process.is_some()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}
