//! Distributed workers of Kafka Connect, and their connectors.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::apache_kafka::tool;
use crate::http;
use crate::process::Process;
use crate::tools;

/// Longest wait for a worker to start, and for the others to agree with a change.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Between two looks at a worker.
const PAUSE: Duration = Duration::from_millis(500);

/// One worker of a group.
#[derive(Debug)]
pub struct Worker {
    process: Process,
    properties: PathBuf,
    rest: String,
}

impl Worker {
    /// Starts a worker with its settings in `dir`; all that know the same brokers work together.
    ///
    /// # Errors
    /// When it cannot be installed or started.
    pub fn start(dir: &Path, name: &str, bootstrap: &str) -> Result<Self> {
        Self::start_with(dir, name, bootstrap, &[])
    }

    /// The same with further folders of plugins.
    ///
    /// # Errors
    /// When it cannot be installed or started.
    pub fn start_with(dir: &Path, name: &str, bootstrap: &str, more: &[PathBuf]) -> Result<Self> {
        let rest = format!("127.0.0.1:{}", crate::ports::free_port()?);
        let more: String = more.iter().map(|folder| format!(",{}", folder.display())).collect();
        let plugins = tools::connect_plugins()? + &more;
        let mut text = format!(
            "bootstrap.servers={bootstrap}\nlisteners=http://{rest}\nplugin.path={plugins}\n\
             plugin.discovery=service_load\ngroup.id=workers\n\
             exactly.once.source.support=enabled\nconsumer.isolation.level=read_committed\n"
        );
        for topic in ["config", "offset", "status"] {
            let name = format!("{topic}.storage");
            text += &format!("{name}.topic=connect-{topic}\n{name}.replication.factor=-1\n");
        }
        for kind in ["key", "value"] {
            text += &format!("{kind}.converter=org.apache.kafka.connect.json.JsonConverter\n");
        }
        // Fewer partitions to create, and only moments until the others notice that a worker was killed.
        text += "offset.storage.partitions=3\nstatus.storage.partitions=1\n\
                 session.timeout.ms=6000\nheartbeat.interval.ms=1000\n\
                 scheduled.rebalance.max.delay.ms=1000\noffset.flush.interval.ms=1000\n";
        let properties = dir.join(format!("{name}.properties"));
        std::fs::write(&properties, text)?;
        Ok(Self { process: launch(&properties)?, properties, rest })
    }

    /// Ends it with SIGKILL.
    ///
    /// # Errors
    /// When waiting for its end fails.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    /// Starts it again after [`Self::kill`].
    ///
    /// # Errors
    /// When it cannot be started.
    pub fn start_again(&mut self) -> Result<()> {
        self.process = launch(&self.properties)?;
        Ok(())
    }

    /// Waits until it answers requests.
    ///
    /// # Errors
    /// When it does not in time.
    pub fn wait_ready(&mut self) -> Result<()> {
        self.insist("start", |rest| http::get_ok(rest, "/connectors")).map(drop)
    }

    /// Creates a connector or changes its settings.
    ///
    /// # Errors
    /// When the workers refuse.
    pub fn configure(&mut self, connector: &str, config: &Value) -> Result<()> {
        // Refused while the workers share their tasks anew.
        self.insist("configure", |rest| {
            let path = format!("/connectors/{connector}/config");
            let (status, body) = http::put(rest, &path, &config.to_string())?;
            ensure!(status == 200 || status == 201, "{connector}: {status} {body}");
            Ok(())
        })
    }

    /// Whether this worker runs the first task of a connector.
    ///
    /// # Errors
    /// When there is none in time.
    pub fn runs(&mut self, connector: &str) -> Result<bool> {
        let worker = self.insist("run the task", |rest| {
            let status = http::get_ok(rest, &format!("/connectors/{connector}/status"))?;
            let status: Value = serde_json::from_str(&status)?;
            let task = &status["tasks"][0];
            ensure!(task["state"] == "RUNNING", "{connector}: {status}");
            Ok(task["worker_id"].as_str().context("a worker")?.to_owned())
        })?;
        Ok(worker == self.rest)
    }

    fn insist<T>(&mut self, what: &str, attempt: impl Fn(&str) -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match attempt(&self.rest) {
                Ok(value) => return Ok(value),
                Err(error) if Instant::now() > deadline || self.process.has_ended()? => {
                    let lines = self.process.lines();
                    let tail = lines[lines.len().saturating_sub(20)..].join("\n    ");
                    return Err(error.context(format!("a worker failed to {what}\n    {tail}")));
                }
                Err(_) => std::thread::sleep(PAUSE),
            }
        }
    }
}

fn launch(properties: &Path) -> Result<Process> {
    let command = tool("org.apache.kafka.connect.cli.ConnectDistributed")?;
    Process::start("a Connect worker", command.arg(properties))
}
