//! `logins`: how logins begin and end, without a browser or a JVM.

mod browser;
mod forms;
mod groups;
mod http_passwords;
mod networks;
mod passwords;
mod provider;
mod proxies;
mod single_sign_on;

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use strandline_auth::{Mechanism, Secret};
use strandline_client::{ClientError, ClientOptions, Connection, Login, Security};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::ports::free_port;
use strandline_protocol::messages::MetadataRequest;

pub(super) use self::groups::rights_of_groups;
use crate::suite::{Class, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "logins",
    about: "changed passwords end connections; single sign-on with three providers; the console behind a proxy",
    when: When::Changed,
    class: Class::Waiting,
    budget_seconds: 40,
    needs: &[],
    inputs: &[],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(120);

const PASSWORD: &str = "sesame";

/// Clients log in. The password of `admin` is in the settings.
const SASL: [(&str, &str); 5] = [
    ("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT"),
    ("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-512"),
    ("sasl.plain.without.tls", "true"),
    ("plain.sasl.jaas.config", "PlainLoginModule required user_admin=\"sesame\";"),
    ("connection.failed.authentication.delay.ms", "0"),
];

/// The checks block their thread while they start processes; other threads serve the sockets.
fn runtime() -> Result<tokio::runtime::Runtime> {
    Ok(tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?)
}

fn run(run: &mut Run) -> Result<()> {
    let dir = run.dir().to_owned();
    runtime()?.block_on(async {
        run.check(
            "a controller listener stays closed",
            controller_listener(&dir.join("kraft")).await,
        );
        run.check(
            "passwords on three brokers",
            passwords::in_a_cluster(&dir.join("cluster")).await,
        );
        run.check("a waiting fetch ends", passwords::waiting_fetch(&dir.join("fetch")).await);
        run.check("behind a proxy", proxies::check(&dir.join("proxy")).await);
        run.check("cached passwords", http_passwords::check(&dir.join("http")));
        run.check("networks of super users", networks::check(&dir.join("networks")).await);
        run.check("large forms on another broker", forms::check(&dir.join("forms")).await);
        single_sign_on::run(run).await;
    });
    Ok(())
}

/// This test holds the controller's port, so a broker that opened it would not start.
async fn controller_listener(dir: &Path) -> Result<()> {
    let held = TcpListener::bind("127.0.0.1:0")?;
    let (clients, controllers) = (free_port()?, held.local_addr()?);
    let listeners = format!("CONTROLLER://{controllers},PLAINTEXT://127.0.0.1:{clients}");
    let mut broker = with_sasl(dir)
        .listeners(&listeners)
        .set("advertised.listeners", &listeners)
        .set("controller.listener.names", "CONTROLLER")
        .set("listener.security.protocol.map", "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT")
        .start()?;
    let connection = connect(broker.bootstrap(), password("PLAIN", "admin", PASSWORD)).await?;
    let brokers = connection.request(&MetadataRequest::default()).await?.brokers;
    ensure!(brokers.iter().map(|broker| broker.port).eq([i32::from(clients)]), "{brokers:?}");
    broker.stop()
}

fn with_sasl(dir: &Path) -> BrokerOptions {
    let options = BrokerOptions::new(dir.join("data"));
    SASL.iter().fold(options, |options, (name, value)| options.set(name, value))
}

fn password(mechanism: &str, user: &str, password: &str) -> Login {
    let mechanism = Mechanism::from_name(mechanism).expect("the tests name known mechanisms");
    Login::Password { mechanism, user: user.to_owned(), password: Secret::new(password) }
}

/// The value of an `Authorization` header.
fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", BASE64_STANDARD.encode(format!("{user}:{password}")))
}

async fn connect(address: &str, login: Login) -> Result<Connection, ClientError> {
    let security = Security { tls: None, login: Some(login) };
    let options = ClientOptions { security, timeout: TIMEOUT, ..ClientOptions::default() };
    Connection::connect(address, &options).await
}

/// The command line of a user whose password is [`PASSWORD`].
struct CommandLine {
    bootstrap: String,
    properties: PathBuf,
}

impl CommandLine {
    fn new(dir: &Path, bootstrap: &str, user: &str) -> Result<Self> {
        let properties = dir.join(format!("{}.properties", user.replace('/', "-")));
        let text = format!(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n\
             sasl.jaas.config=PlainLoginModule required username=\"{user}\" password=\"{PASSWORD}\";\n"
        );
        std::fs::write(&properties, text)?;
        Ok(Self { bootstrap: bootstrap.to_owned(), properties })
    }

    fn run(&self, command: &str, input: &str) -> Result<()> {
        let command = Broker::command_line()?.args(command.split(' '));
        let command = command.args(["-b", &self.bootstrap, "--command-config"]);
        command.arg(&self.properties).input(input).output().map(drop)
    }
}
