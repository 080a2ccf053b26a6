//! Apache Kafka from its Maven jars, with its default settings or with a flush after every request.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::{Context as _, Result, bail, ensure};
use strandline_harness::tools;

use crate::cloud::{Network, SlowDisk};
use crate::system::{Broker, System, TlsListener, free_port};

/// A cluster id as Kafka writes them.
const CLUSTER_ID: &str = "c3RyYW5kbGluZS1iZW5jaA";

/// What Kafka's own start script sets.
const JAVA_OPTIONS: [&str; 7] = [
    "-Xms1g",
    "-Xmx1g",
    "-server",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
];

/// The timeouts after which Kafka would move its leaders.
const FAILURE_TIMEOUTS: [&str; 3] =
    ["broker.session.timeout.ms", "controller.quorum.fetch.timeout.ms", "replica.lag.time.max.ms"];

/// Apache Kafka, assembled.
#[derive(Debug, Clone)]
pub(crate) struct ApacheKafka {
    jars: PathBuf,
    java: PathBuf,
    flushes: bool,
    is_pausable: bool,
}

impl ApacheKafka {
    /// Fetches the jars unless they are there.
    pub(crate) fn assemble() -> Result<Self> {
        Ok(Self {
            jars: tools::kafka_jars()?,
            java: tools::java()?,
            flushes: false,
            is_pausable: false,
        })
    }

    /// The same with `flush.messages=1` for all topics, which is the promise that Strandline makes.
    pub(crate) fn with_flush(self) -> Self {
        Self { flushes: true, ..self }
    }

    /// The command for the broker whose `server.properties` is in `dir`.
    fn server(&self, dir: &Path) -> Command {
        let mut command = self.java(dir, &JAVA_OPTIONS);
        command.args(["kafka.Kafka", "server.properties"]);
        // A warm-up writes more than the disk holds, so deleted records must go at once.
        for setting in ["log.retention.check.interval.ms=500", "log.segment.delete.delay.ms=0"] {
            command.args(["--override", setting]);
        }
        for timeout in FAILURE_TIMEOUTS.iter().filter(|_| self.is_pausable) {
            command.arg("--override").arg(format!("{timeout}=3600000"));
        }
        if self.flushes {
            command.args(["--override", "log.flush.interval.messages=1"]);
        }
        command
    }

    /// The same with a listener at `port` for replication, which the other brokers reach at `advertised`.
    fn replicating_at(
        &self,
        dir: &Path,
        protocol: &str,
        port: u16,
        advertised: u16,
    ) -> Result<Command> {
        let (clients, controller) = ports(dir)?;
        let (mut command, clients) = (self.server(dir), format!("PLAINTEXT://127.0.0.1:{clients}"));
        for setting in [
            format!(
                "listeners={clients},BROKERS://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}"
            ),
            format!("advertised.listeners={clients},BROKERS://127.0.0.1:{advertised}"),
            "inter.broker.listener.name=BROKERS".to_owned(),
            format!(
                "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,BROKERS:{protocol},CONTROLLER:PLAINTEXT"
            ),
        ] {
            command.arg("--override").arg(setting);
        }
        Ok(command)
    }

    /// Java with all of Kafka on its class path.
    pub(crate) fn java(&self, dir: &Path, options: &[&str]) -> Command {
        let mut command = Command::new(&self.java);
        command
            .args(options)
            .arg("-Djava.awt.headless=true")
            .arg("-cp")
            .arg(format!("{}/*", self.jars.display()))
            .current_dir(dir)
            .stdin(Stdio::null());
        command
    }
}

fn start(mut command: Command, dir: &Path, port: u16) -> Result<Broker> {
    let output = std::fs::File::create(dir.join("output.txt"))?;
    command.stdout(output.try_clone()?).stderr(output);
    let spawned = Instant::now();
    let child = command.spawn().context("start Apache Kafka")?;
    Ok(Broker::new(child, format!("127.0.0.1:{port}"), spawned))
}

/// The ports for clients and for the controller of the broker that was prepared in `dir`.
fn ports(dir: &Path) -> Result<(u16, u16)> {
    let ports = std::fs::read_to_string(dir.join("ports"))?;
    let (port, controller) = ports.split_once(' ').context("ports of the prepared broker")?;
    Ok((port.parse()?, controller.parse()?))
}

fn properties(dir: &Path, port: u16, controller: u16, tls: Option<&TlsListener>) -> String {
    let mut listeners = format!("PLAINTEXT://127.0.0.1:{port}");
    let mut keystore = String::new();
    if let Some(TlsListener { address, certificate }) = tls {
        listeners.push_str(&format!(",SSL://{address}"));
        keystore = format!(
            "ssl.keystore.type=PEM\nssl.keystore.location={}\n\
             listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL\n",
            certificate.display()
        );
    }
    format!(
        "process.roles=broker,controller\nnode.id=1\n\
         listeners={listeners},CONTROLLER://127.0.0.1:{controller}\n\
         advertised.listeners={listeners}\n\
         controller.listener.names=CONTROLLER\n\
         controller.quorum.voters=1@127.0.0.1:{controller}\n\
         log.dirs={}\noffsets.topic.replication.factor=1\n\
         transaction.state.log.replication.factor=1\ntransaction.state.log.min.isr=1\n{keystore}",
        dir.join("data").display()
    )
}

impl System for ApacheKafka {
    fn name(&self) -> &'static str {
        if self.flushes { "Apache Kafka, flush.messages=1" } else { "Apache Kafka" }
    }

    fn is_kafka(&self) -> bool {
        true
    }

    fn pausable(&self) -> Box<dyn System> {
        Box::new(Self { is_pausable: true, ..self.clone() })
    }

    fn is_durable(&self) -> bool {
        self.flushes
    }

    fn prepare(&self, dir: &Path) -> Result<()> {
        let (port, controller) = (free_port()?, free_port()?);
        std::fs::write(dir.join("ports"), format!("{port} {controller}"))?;
        std::fs::write(dir.join("server.properties"), properties(dir, port, controller, None))?;
        let output = self
            .java(dir, &["-Xmx512m"])
            .args(["kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID])
            .args(["--config", "server.properties"])
            .output()
            .context("run Kafka's storage tool")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }

    fn spawn(&self, dir: &Path, tls: Option<&TlsListener>) -> Result<Broker> {
        let (port, controller) = ports(dir)?;
        let text = properties(dir, port, controller, tls);
        std::fs::write(dir.join("server.properties"), text)?;
        start(self.server(dir), dir, port)
    }

    fn prepare_cluster(&self, dir: &Path) -> Result<()> {
        let ports: Vec<u16> = (0..6).map(|_| free_port()).collect::<Result<_>>()?;
        let voters: Vec<String> =
            (1..=3).map(|node| format!("{node}@127.0.0.1:{}", ports[2 * node - 1])).collect();
        for node in 1..=3 {
            let (port, controller) = (ports[2 * node - 2], ports[2 * node - 1]);
            let data = dir.join(format!("node-{node}"));
            std::fs::create_dir_all(&data)?;
            std::fs::write(data.join("ports"), format!("{port} {controller}"))?;
            let text = format!(
                "process.roles=broker,controller\nnode.id={node}\n\
                 listeners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}\n\
                 advertised.listeners=PLAINTEXT://127.0.0.1:{port}\n\
                 controller.listener.names=CONTROLLER\ncontroller.quorum.voters={}\n\
                 log.dirs={}\noffsets.topic.replication.factor=3\n",
                voters.join(","),
                data.join("data").display()
            );
            std::fs::write(data.join("server.properties"), text)?;
            let output = self
                .java(&data, &["-Xmx512m"])
                .args(["kafka.tools.StorageTool", "format", "--cluster-id", CLUSTER_ID])
                .args(["--config", "server.properties"])
                .output()
                .context("run Kafka's storage tool")?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(())
    }

    fn spawn_node(&self, dir: &Path, node: usize) -> Result<Broker> {
        let data = dir.join(format!("node-{}", node + 1));
        start(self.server(&data), &data, ports(&data)?.0)
    }

    /// Replication gets a listener of its own behind the relay. The controllers, which no record waits for, do not.
    fn spawn_cloud_node(
        &self,
        dir: &Path,
        node: usize,
        disk: &SlowDisk,
        network: &mut Network,
    ) -> Result<Broker> {
        let (data, port) = (dir.join(format!("node-{}", node + 1)), free_port()?);
        let mut command =
            self.replicating_at(&data, "PLAINTEXT", port, network.relay_tcp(port)?)?;
        disk.apply(&mut command);
        start(command, &data, ports(&data)?.0)
    }

    fn spawn_encrypted_node(&self, dir: &Path, node: usize, url: Option<&str>) -> Result<Broker> {
        ensure!(url.is_none(), "Apache Kafka has no object store without a plugin");
        let (data, port) = (dir.join(format!("node-{}", node + 1)), free_port()?);
        let mut command = self.replicating_at(&data, "SSL", port, port)?;
        for (store, file) in [("keystore", "broker.pem"), ("truststore", "ca.pem")] {
            command.arg("--override").arg(format!("ssl.{store}.type=PEM"));
            command
                .arg("--override")
                .arg(format!("ssl.{store}.location={}", dir.join(file).display()));
        }
        start(command, &data, ports(&data)?.0)
    }

    fn spawn_tiered(&self, _: &Path, _: &SlowDisk, _: &str) -> Result<Broker> {
        bail!("Apache Kafka has no object store without a plugin")
    }
}
