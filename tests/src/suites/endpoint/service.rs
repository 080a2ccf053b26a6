//! Three brokers behind HAProxy, set up by the blocks of `docs/operations/endpoint.md` in their order.
//! Only names, ports and paths differ.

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
pub(super) const PASSWORD: &str = "sesame";

/// What the installation's own page sets, and small files. A JVM that starts on a busy machine can need
/// more than the default of ten seconds for TLS and SCRAM.
const SETTINGS: &str = r#"
"authentication.timeout.ms" = 60000
"default.replication.factor" = 3
"min.insync.replicas" = 2
"group.initial.rebalance.delay.ms" = 0
"journal.file.size" = "4MiB"
"journal.prealloc" = "16MiB"
"metadata.reserve" = "16MiB"
"memory" = "256MiB"
"#;

#[derive(Debug)]
pub(super) struct Service {
    pub(super) dir: PathBuf,
    pub(super) remote: Remote,
    port: u16,
    /// Those that every broker has on its own address: for clients, the admin API and the cluster.
    inner_ports: [u16; 3],
    names_port: u16,
    /// The page's settings for the first broker.
    settings: String,
    brokers: BTreeMap<u8, Process>,
    name_server: Process,
    proxy: Option<Process>,
}

fn host(id: u8) -> String {
    format!("127.0.77.{id}")
}

fn write_internal_names(dir: &Path, machines: &[u8]) -> Result<()> {
    let mut names = String::new();
    for (id, machine) in (1..).zip(machines) {
        writeln!(names, "{} b{id}.brokers.internal brokers.internal", host(*machine))?;
    }
    Ok(std::fs::write(dir.join("internal"), names)?)
}

impl Service {
    pub(super) fn start(dir: &Path) -> Result<Self> {
        let mut service = Self::with_names_and_certificate(dir)?;
        for block in service.blocks("endpoint.md", "## Set it up", "## Add a broker")? {
            if block.starts_with("node.id") {
                service.settings = block;
                (1..=3).try_for_each(|id| service.install(id))?;
            } else if let Some((variables, _)) = block.split_once(" haproxy -f") {
                service.start_proxy(variables)?;
            } else if block.contains("status --check") {
                // It passes once HAProxy has found the brokers.
                eventually(|| service.shell(&block).output())?;
            } else {
                service.shell(&block).output()?;
            }
        }
        service.wait_until_healthy()?;
        Ok(service)
    }

    fn with_names_and_certificate(dir: &Path) -> Result<Self> {
        std::fs::create_dir_all(dir.join("bin"))?;
        std::os::unix::fs::symlink(workspace::broker_program()?, dir.join("bin/strandline"))?;
        let certificates = format!("security create-certs --host *.{DOMAIN} --out");
        Broker::command_line()?.args(certificates.split(' ')).arg(dir).output()?;
        let names =
            ["kafka", "console", "b1", "b2", "b3", "b4"].map(|name| format!("{name}.{DOMAIN}"));
        std::fs::write(dir.join("hosts"), format!("127.0.0.1 localhost {}\n", names.join(" ")))?;
        write_internal_names(dir, &[1, 2, 3])?;
        let [_, dnsmasq] = tools::haproxy()?;
        let names_port = free_port()?;
        let options = format!(
            "-k -p {names_port} -a 127.0.0.1 -z -R -h -u root -C /dev/null --pid-file= --local=/internal/ -H"
        );
        let name_server = Process::start(
            "dnsmasq",
            Cmd::new(dnsmasq).args(options.split(' ')).arg(dir.join("internal")),
        )?;
        let login = format!("mechanism=SCRAM-SHA-512,user=admin,password={PASSWORD}");
        let security = format!("protocol=SASL_SSL,ca={},{login}", dir.join("ca.pem").display());
        Ok(Self {
            dir: dir.to_owned(),
            remote: Remote { hosts: dir.join("hosts"), security },
            port: free_port()?,
            inner_ports: [free_port()?, free_port()?, free_pair()?],
            names_port,
            settings: String::new(),
            brokers: BTreeMap::new(),
            name_server,
            proxy: None,
        })
    }

    /// The commands and settings between two headings of a page.
    pub(super) fn blocks(&self, page: &str, from: &str, to: &str) -> Result<Vec<String>> {
        let page = std::fs::read_to_string(workspace::root().join("docs/operations").join(page))?;
        let section = page.split_once(from).and_then(|(_, rest)| rest.split_once(to));
        let section = section.with_context(|| format!("no section from `{from}` to `{to}`"))?.0;
        let section = section
            .replace("\n   ", "\n")
            .replace("example.com", DOMAIN)
            .replace("operator", "admin")
            .replace("change-me", PASSWORD)
            .replace(":443", &format!(":{}", self.port))
            .replace(":9093", &format!(":{}", self.inner_ports[0]))
            .replace(":9644", &format!(":{}", self.inner_ports[1]))
            .replace("10.0.0.2:53", &format!("127.0.0.1:{}", self.names_port))
            // Connections without a header are refused, so nothing reaches the brokers but HAProxy.
            .replace("10.0.1.0/24", "127.0.0.0/8")
            .replace("/etc/strandline/wildcard.pem", "broker.pem")
            .replace("/etc/strandline/strandline.toml", "broker-2.toml");
        let blocks = section.split("```").skip(1).step_by(2);
        let runnable =
            blocks.filter_map(|it| it.strip_prefix("sh\n").or_else(|| it.strip_prefix("toml\n")));
        Ok(runnable.map(str::to_owned).collect())
    }

    fn start_proxy(&mut self, variables: &str) -> Result<()> {
        let [haproxy, _] = tools::haproxy()?;
        let proxy = Cmd::new("env")
            .args(variables.split(' '))
            .arg(haproxy)
            .args(["-n", "1000", "-f"])
            .arg(workspace::root().join("packaging/haproxy/haproxy.cfg"))
            .env("BIND", format!("127.0.0.1:{}", self.port))
            .env("KAFKA_PORT", self.inner_ports[0].to_string())
            .env("ADMIN_PORT", self.inner_ports[1].to_string());
        self.proxy.insert(Process::start("HAProxy", proxy)?).log_to(&self.dir.join("haproxy.log"))
    }

    /// Points the internal names of the brokers from 1 on at the machines of these brokers.
    pub(super) fn route(&self, machines: &[u8]) -> Result<()> {
        write_internal_names(&self.dir, machines)?;
        self.name_server.signal(Signal::HUP)
    }

    fn install(&mut self, id: u8) -> Result<()> {
        let dir = self.dir.display();
        let own = host(id);
        let of_page = self
            .settings
            .replace("node.id = 1", &format!("node.id = {id}"))
            .replace("0.0.0.0", &own);
        let settings = format!(
            "{of_page}{SETTINGS}data.dir = 'broker-{id}'\ntier.url = '{dir}/store'\n\
             cluster.join = 'file://{dir}/join'\ncluster.listener = '{own}:{}'\n",
            self.inner_ports[2]
        );
        std::fs::write(self.dir.join(format!("broker-{id}.toml")), settings)?;
        self.start_broker(id)
    }

    /// Adds the fourth broker as the page says. `meanwhile` runs before it has a route, and gets the
    /// page's last command.
    pub(super) fn add_fourth(
        &mut self,
        meanwhile: impl Fn(&Self, &str) -> Result<()>,
    ) -> Result<()> {
        let blocks = self.blocks("endpoint.md", "## Add a broker", "## The addresses")?;
        let [hold, release] = &blocks[..] else { anyhow::bail!("expected two steps: {blocks:?}") };
        self.shell(hold).output()?;
        self.install(4)?;
        meanwhile(self, release)?;
        self.route(&[1, 2, 3, 4])?;
        // HAProxy remembers the former answers of the name server for a while.
        eventually(|| self.run("status --check-routes"))?;
        self.shell(release).output().map(drop)
    }

    /// The row of a broker in `cluster status`.
    pub(super) fn status_of(&self, id: u8) -> Result<Value> {
        let status: Value = serde_json::from_str(&self.run("cluster status --output json")?)?;
        let mut brokers = status["brokers"].as_array().into_iter().flatten();
        brokers
            .find(|it| it["id"] == id)
            .cloned()
            .with_context(|| format!("no broker {id} in {status}"))
    }

    /// Whether HAProxy's last message about the backend of ready admin ports says that it is empty.
    pub(super) fn has_no_ready_broker(&self) -> Result<bool> {
        let lines = self.proxy.as_ref().context("HAProxy is not running")?.lines();
        let last = lines.iter().rfind(|line| line.contains("Server admin/"));
        Ok(last.is_some_and(|line| line.contains(" 0 active")))
    }

    pub(super) fn kill(&mut self, id: u8) -> Result<()> {
        self.brokers.remove(&id).context("no such broker")?.kill()
    }

    pub(super) fn start_broker(&mut self, id: u8) -> Result<()> {
        let server =
            Broker::command_line()?.args(["server", "--config", &format!("broker-{id}.toml")]);
        let process = Process::start(&format!("broker {id}"), server.dir(&self.dir))?;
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
        self.shell(&format!("strandline {words}")).output()
    }

    /// A shell of the operator, whose machine trusts the CA as it would a public one.
    pub(super) fn shell(&self, script: &str) -> Cmd {
        self.shell_in(&self.dir, script).env("SSL_CERT_FILE", self.dir.join("ca.pem"))
    }

    /// A shell with the public names, and no other files or profiles than those in `home`.
    pub(super) fn shell_in(&self, home: &Path, script: &str) -> Cmd {
        let path =
            format!("{}/bin:{}", self.dir.display(), std::env::var("PATH").unwrap_or_default());
        let shell =
            Broker::command_of("bash".as_ref()).args(["-e", "-o", "pipefail", "-c", script]);
        let shell =
            shell.env("XDG_CONFIG_HOME", home).env("PATH", path).env_remove("BOOTSTRAP_SERVERS");
        self.remote.wrap(shell).dir(home).timeout(2 * TIMEOUT)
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
            .env("SSL_CERT_FILE", self.dir.join("ca.pem"))
            .env("no_proxy", "*");
        Ok(self.remote.wrap(browser.env("CLIENT_PROPERTIES", self.dir.join("admin.properties"))))
    }
}
