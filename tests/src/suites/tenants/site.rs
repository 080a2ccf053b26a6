//! A cluster with logins, ACLs, tenants, an audit log and a store, whose intervals are seconds.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::command::Cmd;
use strandline_harness::minio::Minio;
use strandline_harness::ports::{free_pair, free_port};
use strandline_harness::process::Process;

use super::search::search;
use crate::shared::common::{self, audit_entries};
use crate::suites::admin::Api;
use crate::suites::model::{PASSWORD, Session};

/// The super user, who belongs to no tenant.
pub(crate) const OPERATOR: &str = "op";

pub(in crate::suites) const BUCKET: &str = "bucket";

pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

const PAUSE: Duration = Duration::from_millis(200);

const SETTINGS: [(&str, &str); 17] = [
    ("tenant.users", "true"),
    ("authorizer.class.name", "acl"),
    ("super.users", "User:op"),
    ("auto.create.topics.enable", "false"),
    ("connection.failed.authentication.delay.ms", "0"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("tier.tail.interval", "500"),
    ("tier.restore.interval", "4000"),
    ("tier.seal.max.age", "2000"),
    ("tier.orphan.retention", "3000"),
    ("tier.cache.size", "16MiB"),
    ("log.retention.check.interval.ms", "500"),
    ("journal.file.size", "4MiB"),
    ("journal.prealloc", "16MiB"),
    ("metadata.reserve", "16MiB"),
    ("memory", "128MiB"),
    ("threads", "1"),
];

/// Where a [`Site`] keeps its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Store {
    Directory,
    /// A bucket of MinIO that keeps old versions.
    Versioned,
}

#[derive(Debug)]
pub(crate) struct Site {
    pub(crate) dir: PathBuf,
    /// Declared before the store, so that they end first.
    nodes: Vec<Node>,
    pub(in crate::suites) minio: Option<Minio>,
    /// Those of the brokers that start from now on.
    settings: Vec<(String, String)>,
    /// And their environment.
    pub(in crate::suites) env: Vec<(&'static str, String)>,
}

#[derive(Debug)]
struct Node {
    kafka: String,
    admin: String,
    http: String,
    cluster: String,
    process: Option<Process>,
}

/// Repeats `attempt` until it succeeds, for at most [`TIMEOUT`].
pub(crate) fn eventually<T>(mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(PAUSE),
            result => return result,
        }
    }
}

/// The program with words that are separated by spaces, and with this suite's deadline.
pub(in crate::suites) fn strandline(words: &str) -> Result<Cmd> {
    Ok(common::strandline(words)?.timeout(TIMEOUT))
}

impl Site {
    /// Starts brokers with the ids 1 to `brokers`. `settings` replace the defaults of this file.
    pub(crate) fn start(
        dir: &Path,
        brokers: usize,
        store: Store,
        settings: &[(&str, &str)],
    ) -> Result<Self> {
        std::fs::create_dir_all(dir.join("store"))?;
        let mut site = Self {
            dir: dir.to_owned(),
            nodes: Vec::new(),
            minio: None,
            settings: Vec::new(),
            env: Vec::new(),
        };
        let mut url = dir.join("store").display().to_string();
        if store == Store::Versioned {
            let minio = site.minio.insert(Minio::start(&dir.join("store"))?);
            eventually(|| minio.request("PUT", BUCKET, &[], ""))?;
            let on = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
            minio.request("PUT", &format!("{BUCKET}?versioning="), &[], on)?;
            url = minio.tier(BUCKET, "tier");
        }
        let replicas = brokers.min(3).to_string();
        let own = [("tier.url", url.as_str()), ("default.replication.factor", &replicas)];
        for (name, value) in SETTINGS.iter().chain(&own).chain(settings) {
            site.set(name, value);
        }
        let user = format!("SCRAM-SHA-512=[name={OPERATOR},password={PASSWORD}]");
        site.found(brokers, &["cluster", "init", "--add-scram", &user])?;
        Ok(site)
    }

    /// Destroys all brokers and starts new ones. The command with `words` prepares the first.
    pub(crate) fn found(&mut self, brokers: usize, words: &[&str]) -> Result<()> {
        // They end before their directories are removed.
        let ended = std::mem::take(&mut self.nodes).len();
        for id in 1..=ended {
            std::fs::remove_dir_all(self.data(id))?;
        }
        self.choose_ports(brokers)?;
        let first = self.write_settings(1)?;
        strandline(words[0])?.args(&words[1..]).arg("--config").arg(&first).output()?;
        self.start_again(&[1])?;
        self.grow_to(brokers)
    }

    fn choose_ports(&mut self, brokers: usize) -> Result<()> {
        while self.nodes.len() < brokers {
            let [kafka, admin, http, cluster] =
                [free_port()?, free_port()?, free_port()?, free_pair()?]
                    .map(|port| format!("127.0.0.1:{port}"));
            self.nodes.push(Node { kafka, admin, http, cluster, process: None });
        }
        Ok(())
    }

    /// Adds the brokers from 2 to `brokers` to the first one.
    pub(in crate::suites) fn grow_to(&mut self, brokers: usize) -> Result<()> {
        self.choose_ports(brokers)?;
        let first = self.data(1).with_extension("toml");
        for id in 2..=brokers {
            let issue = strandline(&format!("cluster certificate {id} --out"))?;
            issue.arg(self.data(id).join("certificates")).arg("--config").arg(&first).output()?;
        }
        self.start_again(&(2..=brokers).collect::<Vec<_>>())?;
        if brokers > 1 { self.wait_for_voters() } else { Ok(()) }
    }

    /// Changes a setting of the brokers that start from now on.
    pub(in crate::suites) fn set(&mut self, name: &str, value: &str) {
        self.settings.retain(|(other, _)| other != name);
        self.settings.push((name.to_owned(), value.to_owned()));
    }

    /// Starts brokers that are down, and waits until they are ready.
    pub(crate) fn start_again(&mut self, ids: &[usize]) -> Result<()> {
        for &id in ids {
            let command = strandline("server --config")?.arg(self.write_settings(id)?);
            let command = self.env.iter().fold(command, |it, (name, value)| it.env(name, value));
            let process = Process::start(&format!("broker {id}"), command)?;
            process.log_to(&self.data(id).with_extension("log"))?;
            self.nodes[id - 1].process = Some(process);
        }
        let is_ready = |line: &str| line.starts_with("ready ").then_some(());
        let mut started = ids.iter().filter_map(|id| self.nodes[id - 1].process.as_ref());
        started.try_for_each(|process| process.wait_for("it was ready", TIMEOUT, is_ready))
    }

    /// Ends a broker with SIGKILL.
    pub(crate) fn kill(&mut self, id: usize) -> Result<()> {
        self.nodes[id - 1].process.take().context("the broker is down")?.kill()
    }

    /// Stops a broker in an orderly way.
    pub(in crate::suites) fn stop(&mut self, id: usize) -> Result<()> {
        let mut process = self.nodes[id - 1].process.take().context("the broker is down")?;
        let status = process.stop(TIMEOUT)?;
        ensure!(status.success(), "broker {id} stopped with {status}");
        Ok(())
    }

    /// Waits until all brokers are up and vote, so that any of them may be killed.
    pub(crate) fn wait_for_voters(&self) -> Result<()> {
        eventually(|| {
            let status = self.admin(OPERATOR, "cluster status --output json")?.output()?;
            let status: Value = serde_json::from_str(&status)?;
            let votes = |it: &&Value| {
                it["state"] == "up" && (it["metadata"] == "votes" || it["metadata"] == "leads")
            };
            let voters = status["brokers"].as_array().into_iter().flatten().filter(votes);
            ensure!(voters.count() == self.nodes.len(), "the status is {status}");
            Ok(())
        })
    }

    /// Creates a tenant whose administrator `NAME/admin` has the common password.
    pub(crate) fn create_tenant(&self, name: &str, plan: Option<&str>) -> Result<Value> {
        let tenant = json!({ "name": name, "plan": plan, "password": PASSWORD });
        let created = self.api(OPERATOR).expect(201, "POST /v1/tenants", &tenant)?;
        let admin = format!("{name}/admin");
        for id in self.live() {
            eventually(|| self.api_at(id, &admin).get("/v1/topics"))?;
        }
        Ok(created)
    }

    /// The admin API of the first broker that is up, for a user with the common password.
    pub(crate) fn api(&self, user: &str) -> Api {
        self.api_at(self.first(), user)
    }

    pub(crate) fn api_at(&self, id: usize, user: &str) -> Api {
        Api::new(self.admin_address(id)).login(user, PASSWORD)
    }

    /// The same for the port that serves records.
    pub(crate) fn http_at(&self, id: usize, user: &str) -> Api {
        Api::new(self.http_address(id)).login(user, PASSWORD)
    }

    /// A Kafka client of a user with the common password.
    pub(crate) fn kafka(&self, user: &str) -> Result<Session> {
        Session::connect(&self.bootstrap(), Some((user, PASSWORD)))
    }

    /// A command of a user for the admin port.
    pub(crate) fn admin(&self, user: &str, words: &str) -> Result<Cmd> {
        let command = strandline(words)?.args(["--admin", self.admin_address(self.first())]);
        Ok(command.arg("--command-config").arg(self.properties(user)?))
    }

    /// A command of a user that speaks the Kafka protocol.
    pub(crate) fn client(&self, user: &str, words: &str) -> Result<Cmd> {
        let command = strandline(words)?.args(["--bootstrap", &self.bootstrap()]);
        Ok(command.arg("--command-config").arg(self.properties(user)?))
    }

    /// The client addresses of the brokers that are up.
    pub(crate) fn bootstrap(&self) -> String {
        self.live().map(|id| self.address(id)).collect::<Vec<_>>().join(",")
    }

    pub(in crate::suites) fn address(&self, id: usize) -> &str {
        &self.nodes[id - 1].kafka
    }

    pub(crate) fn admin_address(&self, id: usize) -> &str {
        &self.nodes[id - 1].admin
    }

    pub(crate) fn http_address(&self, id: usize) -> &str {
        &self.nodes[id - 1].http
    }

    pub(in crate::suites) fn data(&self, id: usize) -> PathBuf {
        self.dir.join(format!("broker-{id}"))
    }

    /// The files of all brokers, also of those that are down, that contain `marker`.
    pub(in crate::suites) fn search_disks(&self, marker: &str) -> Result<Vec<PathBuf>> {
        let found = (1..=self.nodes.len()).map(|id| search(&self.data(id), &[marker]));
        Ok(found.collect::<Result<Vec<_>>>()?.concat())
    }

    /// The objects that contain `marker`. MinIO keeps all versions of an object under its name,
    /// and unfinished uploads apart.
    pub(in crate::suites) fn search_store(&self, marker: &str) -> Result<Vec<PathBuf>> {
        let store = self.dir.join("store");
        if self.minio.is_none() {
            return search(&store, &[marker]);
        }
        let uploads = search(&store.join(".minio.sys/multipart"), &[marker])?;
        Ok([search(&store.join(BUCKET), &[marker])?, uploads].concat())
    }

    /// The complete lines of all brokers' audit logs.
    pub(in crate::suites) fn audit(&self) -> Result<Vec<Value>> {
        let logs =
            (1..=self.nodes.len()).map(|id| audit_entries(&self.data(id).with_extension("audit")));
        Ok(logs.collect::<Result<Vec<_>>>()?.concat())
    }

    /// Fails if a broker has panicked, or has logged an error that contains nothing `allowed`.
    pub(crate) fn check_logs(&self, allowed: &[&str]) -> Result<()> {
        for id in 1..=self.nodes.len() {
            for line in std::fs::read_to_string(self.data(id).with_extension("log"))?.lines() {
                let is_error = line.contains(r#""level":"ERROR""#)
                    && !allowed.iter().any(|part| line.contains(part));
                ensure!(!is_error && !line.contains("panicked at"), "broker {id}: {line}");
            }
        }
        Ok(())
    }

    fn live(&self) -> impl Iterator<Item = usize> {
        (1..=self.nodes.len()).filter(|id| self.nodes[id - 1].process.is_some())
    }

    fn first(&self) -> usize {
        self.live().next().unwrap_or(1)
    }

    pub(crate) fn properties(&self, user: &str) -> Result<PathBuf> {
        let file = self.dir.join(format!("{}.properties", user.replace('/', "-")));
        let text = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=\
             ScramLoginModule required username=\"{user}\" password=\"{PASSWORD}\";\n"
        );
        if !file.exists() {
            std::fs::write(&file, text)?;
        }
        Ok(file)
    }

    fn write_settings(&self, id: usize) -> Result<PathBuf> {
        let (node, data) = (&self.nodes[id - 1], self.data(id));
        let mut own = vec![
            ("node.id", id.to_string()),
            ("data.dir", data.display().to_string()),
            ("audit.file", data.with_extension("audit").display().to_string()),
            ("listeners", format!("SASL_PLAINTEXT://{}", node.kafka)),
            ("admin.listener", node.admin.clone()),
            ("http.listener", node.http.clone()),
            ("cluster.listener", node.cluster.clone()),
        ];
        if id > 1 {
            let others = self.nodes.iter().filter(|other| other.cluster != node.cluster);
            let others: Vec<&str> = others.map(|other| other.cluster.as_str()).collect();
            own.push(("cluster.join", others.join(",")));
        }
        let mut text = String::new();
        let shared = self.settings.iter().map(|(name, value)| (name.as_str(), value.clone()));
        for (name, value) in shared.chain(own) {
            writeln!(text, "{name:?} = {value:?}")?;
        }
        let file = data.with_extension("toml");
        std::fs::write(&file, text)?;
        Ok(file)
    }
}
