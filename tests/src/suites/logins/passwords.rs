//! Connections and console sessions end with the password that they were opened with.

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use strandline_auth::{PlainMessage, ScramClient, ScramHash, Secret};
use strandline_client::{ClientError, Connection};
use strandline_harness::cluster::Cluster;
use strandline_harness::wait::wait_until;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::{
    FetchRequest, MetadataRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
};

use super::browser::Browser;
use super::{CommandLine, PASSWORD, SASL, TIMEOUT, connect, password, with_sasl};

const PAGE: &str = "/console/topics";

/// A user's connections with each mechanism, and a console session, on every broker.
struct Everywhere {
    user: &'static str,
    connections: Vec<Connection>,
    browsers: Vec<Browser>,
}

impl Everywhere {
    async fn log_in(cluster: &Cluster, user: &'static str, secret: &str) -> Result<Self> {
        let (mut connections, mut browsers) = (Vec::new(), Vec::new());
        for node in cluster.live() {
            for mechanism in ["PLAIN", "SCRAM-SHA-512"] {
                let login = password(mechanism, user, secret);
                connections.push(connect(&cluster.address(node)?, login).await?);
            }
            let browser = Browser::new(cluster.admin_address(node)?)?;
            browser.log_in(PAGE, user, secret).await?.is_for(user, PAGE)?;
            browsers.push(browser);
        }
        Ok(Self { user, connections, browsers })
    }

    async fn continues(&self) -> Result<()> {
        for connection in &self.connections {
            connection.request(&MetadataRequest::default()).await.context(self.user)?;
        }
        for browser in &self.browsers {
            browser.open(PAGE).await?.is_for(self.user, PAGE)?;
        }
        Ok(())
    }

    /// The connections are idle, so the brokers have to close them without a request.
    async fn ends(self) -> Result<()> {
        let what = format!("the connections of {} are closed", self.user);
        wait_until(&what, TIMEOUT, || Ok(!self.connections.iter().any(Connection::is_open)))?;
        for browser in &self.browsers {
            browser.open(PAGE).await?.is_login()?;
        }
        Ok(())
    }
}

pub(super) async fn in_a_cluster(dir: &Path) -> Result<()> {
    let mut cluster = Cluster::start(&dir.join("data"), &SASL)?;
    let admin = CommandLine::new(dir, cluster.bootstrap(), "admin")?;
    admin.run("user create alice", PASSWORD)?;
    admin.run("user create bob", PASSWORD)?;
    let alice = Everywhere::log_in(&cluster, "alice", PASSWORD).await?;
    let bob = Everywhere::log_in(&cluster, "bob", PASSWORD).await?;
    let configured = connect(&cluster.address(1)?, password("PLAIN", "admin", PASSWORD)).await?;
    ensure!(renew(&alice.connections[0], "alice", PASSWORD).await?, "alice cannot renew her login");
    // A user of the same name in the metadata is not the one in the settings.
    admin.run("user create admin", "another")?;
    // The command gets its response, although its own connection ends.
    CommandLine::new(dir, cluster.bootstrap(), "alice")?.run("user create alice", "new")?;
    alice.ends().await?;
    let alice = Everywhere::log_in(&cluster, "alice", "new").await?;
    bob.continues().await?;
    admin.run("user delete bob", "")?;
    bob.ends().await?;
    alice.continues().await?;
    configured.request(&MetadataRequest::default()).await.context("the user in the settings")?;
    // Otherwise this connection would outlive the password that it has changed to.
    ensure!(!renew(&configured, "admin", "another").await?, "the kind of credential can change");
    cluster.stop()
}

/// Whether an open connection can log in again with PLAIN (KIP-368).
async fn renew(connection: &Connection, user: &str, secret: &str) -> Result<bool> {
    connection.request_at(&SaslHandshakeRequest { mechanism: "PLAIN".into() }, 1).await?;
    let message = PlainMessage { user: user.to_owned(), password: Secret::new(secret) };
    let request = SaslAuthenticateRequest { auth_bytes: message.encode().into() };
    Ok(connection.request(&request).await?.error_code == 0)
}

/// Neither a fetch nor a login that began before the user was deleted gets to its end.
pub(super) async fn waiting_fetch(dir: &Path) -> Result<()> {
    let mut broker = with_sasl(dir).start()?;
    let admin = CommandLine::new(dir, broker.bootstrap(), "admin")?;
    admin.run("user create alice", PASSWORD)?;
    admin.run("topic create orders", "")?;
    let login = password("SCRAM-SHA-512", "alice", PASSWORD);
    let connection = connect(broker.bootstrap(), login).await?;
    wait_for_partition(&connection).await?;
    let waiting = strandline_supervisor::spawn_owned(async move {
        connection.request_at(&fetch(i32::MAX), 4).await
    });

    let halfway = Connection::open(broker.bootstrap(), "test", TIMEOUT).await?;
    halfway.request_at(&SaslHandshakeRequest { mechanism: "SCRAM-SHA-512".into() }, 1).await?;
    let client = ScramClient::new(ScramHash::Sha512, "alice", PASSWORD);
    let first = SaslAuthenticateRequest { auth_bytes: client.first().into() };
    let (_, last) = client.answer(&halfway.request(&first).await?.auth_bytes)?;

    admin.run("user delete alice", "")?;
    let fetched = waiting.await?;
    ensure!(matches!(fetched, Err(ClientError::Closed)), "the fetch: {fetched:?}");
    // On a slow machine, the broker has closed the connection for taking too long to log in.
    if let Ok(answer) = halfway.request(&SaslAuthenticateRequest { auth_bytes: last.into() }).await
    {
        ensure!(answer.error_code == ErrorCode::SaslAuthenticationFailed.code(), "{answer:?}");
    }
    broker.stop()
}

/// A fetch waits only for a partition that is served.
async fn wait_for_partition(connection: &Connection) -> Result<()> {
    let asking = async {
        loop {
            let fetched = connection.request_at(&fetch(0), 4).await?;
            let mut partitions = fetched.responses.iter().flat_map(|topic| &topic.partitions);
            if partitions.any(|partition| partition.error_code == 0) {
                return anyhow::Ok(());
            }
        }
    };
    tokio::time::timeout(TIMEOUT, asking).await?
}

fn fetch(max_wait_ms: i32) -> FetchRequest {
    let partitions = vec![FetchPartition { partition_max_bytes: 1 << 20, ..Default::default() }];
    let topics = vec![FetchTopic { topic: "orders".into(), partitions, ..Default::default() }];
    FetchRequest { max_wait_ms, min_bytes: 1, topics, ..Default::default() }
}
