//! Brokers with one shared configuration behind HAProxy, as `docs/operations/endpoint.md` has them.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use rustix::process::Signal;
use serde_json::Value;
use strandline_harness::broker::Broker;
use strandline_harness::clients::Remote;
use strandline_harness::command::Cmd;
use strandline_harness::ports::{free_pair, free_port};
use strandline_harness::process::Process;
use strandline_harness::{tools, workspace};

use super::TIMEOUT;
use crate::suites::tenants::eventually;

const DOMAIN: &str = "example.test";
const PASSWORD: &str = "sesame";

#[derive(Debug)]
pub(super) struct Service {
    pub(super) dir: PathBuf,
    pub(super) remote: Remote,
    port: u16,
    /// Those that every broker has on its own address: for clients, the admin API and the cluster.
    inner_ports: [u16; 3],
    brokers: BTreeMap<u8, Process>,
    name_server: Process,
    _proxy: Process,
}

fn host(id: u8) -> String {
    format!("127.0.77.{id}")
}

impl Service {
    pub(super) fn start(dir: &Path) -> Result<Self> {
        std::fs::create_dir_all(dir)?;
        let ([haproxy, dnsmasq], port, names_port) =
            (tools::haproxy()?, free_port()?, free_port()?);
        let inner_ports = [free_port()?, free_port()?, free_pair()?];
        let certificates = Broker::command_line()?.args([
            "security",
            "create-certs",
            "--host",
            &format!("*.{DOMAIN}"),
            "--out",
        ]);
        certificates.arg(dir).output()?;
        let names =
            ["kafka", "console", "b1", "b2", "b3", "b4"].map(|name| format!("{name}.{DOMAIN}"));
        std::fs::write(dir.join("hosts"), format!("127.0.0.1 localhost {}\n", names.join(" ")))?;
        std::fs::write(dir.join("internal"), "")?;
        let options = format!(
            "-k -p {names_port} -a 127.0.0.1 -z -R -h -u root -C /dev/null --pid-file= --local=/internal/ -H"
        );
        let name_server = Process::start(
            "dnsmasq",
            Cmd::new(dnsmasq).args(options.split(' ')).arg(dir.join("internal")),
        )?;
        let proxy = Cmd::new(haproxy)
            .arg("-f")
            .arg(workspace::root().join("packaging/haproxy/haproxy.cfg"))
            .args(["-n", "1000"])
            .env("BIND", format!("127.0.0.1:{port}"))
            .env("DOMAIN", DOMAIN)
            .env("NAME_SERVER", format!("127.0.0.1:{names_port}"))
            .env("KAFKA_PORT", inner_ports[0].to_string())
            .env("ADMIN_PORT", inner_ports[1].to_string());
        let proxy = Process::start("HAProxy", proxy)?;
        proxy.log_to(&dir.join("haproxy.log"))?;
        let login = format!("mechanism=SCRAM-SHA-512,user=admin,password={PASSWORD}");
        let security = format!("protocol=SASL_SSL,ca={},{login}", dir.join("ca.pem").display());
        let remote = Remote { hosts: dir.join("hosts"), security };
        let mut service = Self {
            dir: dir.to_owned(),
            remote,
            port,
            inner_ports,
            brokers: BTreeMap::new(),
            name_server,
            _proxy: proxy,
        };
        service.write_settings()?;
        let user = format!("SCRAM-SHA-512=[name=admin,password={PASSWORD}]");
        service.local("cluster init --add-scram", &[&user], 1)?.output()?;
        (1..=3).try_for_each(|id| service.add(id))?;
        service.wait_until_healthy()?;
        Ok(service)
    }

    fn write_settings(&self) -> Result<()> {
        let (dir, port) = (self.dir.display(), self.port);
        // Connections without a header are refused, so nothing reaches the brokers but HAProxy.
        let shared = format!(
            r#""advertised.listeners" = "CLIENT://b{{id}}.{DOMAIN}:{port}"
            "advertised.bootstrap" = "kafka.{DOMAIN}:{port}"
            "listener.security.protocol.map" = "CLIENT:SASL_SSL,ADMIN:SASL_SSL"
            "proxy.protocol.networks" = "127.0.0.0/8"
            "ssl.keystore.location" = "{dir}/broker.pem"
            "authorizer.class.name" = "acl"
            "super.users" = "User:admin"
            "tenant.users" = true
            "default.replication.factor" = 3
            "group.initial.rebalance.delay.ms" = 0
            "journal.file.size" = "4MiB"
            "journal.prealloc" = "16MiB"
            "metadata.reserve" = "16MiB"
            "memory" = "256MiB"
            "#
        );
        std::fs::write(self.dir.join("strandline.toml"), shared)?;
        let properties = format!(
            "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={dir}/ca.pem\n\
             sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=ScramLoginModule required username=\"admin\" password=\"{PASSWORD}\";\n"
        );
        Ok(std::fs::write(self.dir.join("admin.properties"), properties)?)
    }

    /// A command on the machine of a broker.
    fn local(&self, words: &str, more: &[&str], id: u8) -> Result<Cmd> {
        let ([kafka, admin, cluster], own) = (self.inner_ports, host(id));
        let mut settings = vec![
            format!("node.id={id}"),
            format!("data.dir={}/broker-{id}", self.dir.display()),
            format!("listeners=CLIENT://{own}:{kafka}"),
            format!("admin.listener={own}:{admin}"),
            format!("cluster.listener={own}:{cluster}"),
        ];
        settings.extend((id > 1).then(|| format!("cluster.join={}:{cluster}", host(1))));
        let command = Broker::command_line()?.args(words.split(' ')).args(more);
        let command = command.arg("--config").arg(self.dir.join("strandline.toml"));
        Ok(command.args(settings.iter().flat_map(|setting| ["--set", setting])))
    }

    /// Only the name server learns of a new broker.
    pub(super) fn add(&mut self, id: u8) -> Result<()> {
        if id > 1 {
            let out = format!("{}/broker-{id}/certificates", self.dir.display());
            self.local(&format!("cluster certificate {id} --out"), &[&out], 1)?.output()?;
        }
        self.start_broker(id)?;
        let mut names = String::new();
        for id in self.brokers.keys() {
            writeln!(names, "{} b{id}.brokers.internal brokers.internal", host(*id))?;
        }
        std::fs::write(self.dir.join("internal"), names)?;
        self.name_server.signal(Signal::HUP)
    }

    fn start_broker(&mut self, id: u8) -> Result<()> {
        let process = Process::start(&format!("broker {id}"), self.local("server", &[], id)?)?;
        process.log_to(&self.dir.join(format!("broker-{id}.log")))?;
        process
            .wait_for("it was ready", TIMEOUT, |line| line.starts_with("ready ").then_some(()))?;
        self.brokers.insert(id, process);
        Ok(())
    }

    pub(super) fn restart(&mut self, id: u8) -> Result<()> {
        let status = self.brokers.remove(&id).context("no such broker")?.stop(TIMEOUT)?;
        ensure!(status.success(), "broker {id} has stopped with {status}");
        self.start_broker(id)?;
        self.wait_until_healthy()
    }

    /// Also until HAProxy sends requests to every broker.
    pub(super) fn wait_until_healthy(&self) -> Result<()> {
        eventually(|| {
            let status: Value = serde_json::from_str(&self.run("cluster status --output json")?)?;
            let brokers = status["brokers"].as_array().into_iter().flatten();
            let is_ready = |it: &&Value| {
                it["state"] == "up" && (it["metadata"] != "follows" || self.brokers.len() > 3)
            };
            ensure!(brokers.filter(is_ready).count() == self.brokers.len(), "{status}");
            self.run("status --check")
        })
        .map(drop)
    }

    pub(super) fn bootstrap(&self) -> String {
        format!("kafka.{DOMAIN}:{}", self.port)
    }

    pub(super) fn console(&self) -> String {
        format!("https://console.{DOMAIN}:{}", self.port)
    }

    /// A command of the operator, through HAProxy.
    pub(super) fn run(&self, words: &str) -> Result<String> {
        self.run_with(words, &self.dir.join("admin.properties"))
    }

    pub(super) fn run_with(&self, words: &str, properties: &Path) -> Result<String> {
        let command =
            Broker::command_line()?.args(words.split(' ')).args(["-b", &self.bootstrap()]);
        let needs_admin =
            ["cluster", "status", "tenant"].iter().any(|first| words.starts_with(first));
        let command = if needs_admin {
            command.args(["--admin", &format!("console.{DOMAIN}:{}", self.port)])
        } else {
            command
        };
        self.remote.wrap(command.arg("--command-config").arg(properties)).output()
    }

    /// A request of the operator to the admin port, on a new connection.
    pub(super) fn curl(&self, path: &str, options: &[&str]) -> Result<String> {
        let curl = Cmd::new(tools::curl()?).args([
            "-sS",
            "--fail-with-body",
            "--noproxy",
            "*",
            "-u",
            &format!("admin:{PASSWORD}"),
            "--cacert",
        ]);
        self.remote
            .wrap(curl.arg(self.dir.join("ca.pem")).args(options).arg(self.console() + path))
            .output()
    }

    pub(super) fn browser(&self) -> Result<Cmd> {
        let browser = tools::browser()?
            .env("CONSOLE", self.console())
            .env("PASSWORD", PASSWORD)
            .env("no_proxy", "*");
        Ok(self.remote.wrap(browser.env("CLIENT_PROPERTIES", self.dir.join("admin.properties"))))
    }
}
