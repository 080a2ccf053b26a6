//! `--check-routes`: whether each advertised address leads from this machine to its own broker.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::future::join_all;
use strandline_client::{Client, ClientOptions, Connection};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::ApiVersionsRequest;

use super::answer;
use super::output::note;

/// A balancer that ignores the server name reaches the right broker on some connections.
const CONNECTIONS: usize = 8;

/// Since this version of ApiVersions, a broker refuses a request that is meant for another (KIP-1242).
const NAMES_BROKER: i16 = 5;

const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Checks all live brokers on the listener of `client`, which must include those that are
/// `expected`. A failed check is repeated during `wait`.
pub(super) async fn check(
    client: &Client,
    options: &ClientOptions,
    expected: &[i32],
    wait: Duration,
) -> Result<()> {
    let deadline = Instant::now() + wait;
    loop {
        let faults = faults(client, options, expected).await?;
        if faults.is_empty() {
            note("every live broker answers at its advertised address");
            return Ok(());
        }
        ensure!(
            Instant::now() < deadline,
            "{}. Check advertised.listeners, the DNS records and the routes of the proxy",
            faults.join("; ")
        );
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn faults(client: &Client, options: &ClientOptions, expected: &[i32]) -> Result<Vec<String>> {
    let metadata = client.metadata(Some(&[])).await?;
    let cluster_id = &metadata.cluster_id.context("the brokers do not name their cluster")?;
    ensure!(!metadata.brokers.is_empty(), "no broker is up");
    let probes = metadata.brokers.iter().map(async |broker| {
        let address = format!("{}:{}", broker.host, broker.port);
        let error = probe(&address, options, cluster_id, broker.node_id).await.err()?;
        Some(format!("{address} does not lead to broker {}: {error:#}", broker.node_id))
    });
    let missing = expected.iter().filter(|id| metadata.brokers.iter().all(|it| it.node_id != **id));
    let missing = missing.map(|id| format!("broker {id} advertises no address for this listener"));
    Ok(join_all(probes).await.into_iter().flatten().chain(missing).collect())
}

async fn probe(
    address: &str,
    options: &ClientOptions,
    cluster_id: &StrBytes,
    node_id: i32,
) -> Result<()> {
    let request = ApiVersionsRequest {
        client_software_name: "strandline".into(),
        client_software_version: env!("CARGO_PKG_VERSION").into(),
        cluster_id: Some(cluster_id.clone()),
        node_id,
    };
    for _ in 0..CONNECTIONS {
        let connection = Connection::connect(address, options).await?;
        let version = connection.version::<ApiVersionsRequest>()?;
        ensure!(version >= NAMES_BROKER, "the server there cannot confirm its id");
        let code = connection.request(&request).await?.error_code;
        ensure!(code != ErrorCode::RebootstrapRequired.code(), "another broker answers there");
        answer::check(code, None, "ApiVersions")?;
    }
    Ok(())
}
