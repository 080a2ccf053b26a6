//! `strandline cluster add`: watches a new broker join and receive replicas. The cluster does the
//! work automatically.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;
use strandline_admin::answer::check;
use strandline_admin::departure::{replicas, set_held};
use strandline_admin::outage::through_outage;
use strandline_client::Client;
use strandline_protocol::messages::{DescribeClusterRequest, ListPartitionReassignmentsRequest};
use strandline_settings::own_settings::BROKER_HELD;

use super::arguments::{Bootstrap, DataFormat};
use super::configs::{self, Owner};
use super::output::{note, result};
use super::routes;

/// Time between two progress checks.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Rebalancing is considered complete after this long without a move.
const QUIET_PERIOD: Duration = Duration::from_secs(10);

/// A broker registers shortly before it accepts clients.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

/// The progress of a new broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    Absent,
    /// The number of its replicas, and how many of them are still being copied.
    Joined(usize, usize),
}

/// Keeps partitions and groups away from a broker that has yet to join.
pub(super) async fn hold(node: i32, bootstrap: Bootstrap, format: DataFormat) -> Result<()> {
    set_held(&bootstrap.connect().await?, node, true).await?;
    note(format!(
        "broker {node} is held. Start it with node.id = {node}, then run: strandline cluster add \
         {node} --check-routes{}",
        bootstrap.suggested()
    ));
    Ok(result(format, &json!({ "broker": node, "state": "held" }))?)
}

/// Shows the progress of a broker until nothing more moves to it.
pub(super) async fn watch(
    node: i32,
    mut check_routes: bool,
    bootstrap: Bootstrap,
    format: DataFormat,
) -> Result<()> {
    let client = bootstrap.connect().await?;
    let (mut shown, mut since) = (None, Instant::now());
    loop {
        let progress = through_outage(|| progress(&client, node)).await?;
        if progress != Progress::Absent && std::mem::take(&mut check_routes) {
            routes::check(&client, &bootstrap.resolve()?.1, &[node], LISTEN_TIMEOUT).await?;
            set_held(&client, node, false).await?;
        }
        if shown != Some(progress) {
            note(match progress {
                Progress::Absent => format!(
                    "waiting for broker {node} to join: start it with the same cluster.join as \
                     the others. `strandline cluster status` shows their ids, and Ctrl-C stops \
                     only this command"
                ),
                Progress::Joined(all, coming) => {
                    format!(
                        "broker {node} has {} replicas, and is receiving {coming}",
                        all - coming
                    )
                }
            });
            (shown, since) = (Some(progress), Instant::now());
        }
        if since.elapsed() >= QUIET_PERIOD
            && let Progress::Joined(replicas, 0) = progress
        {
            ensure!(
                replicas > 0 || !is_known_as_held(&client, node).await,
                "broker {node} is held: release it with --check-routes"
            );
            let down = through_outage(|| brokers_down(&client)).await?;
            for id in &down {
                note(format!(
                    "broker {id} is down. Unless it is drained, broker {node} gets its share only \
                     once it is back. If it is lost, run: strandline cluster replace {id}"
                ));
            }
            let joined = json!({ "broker": node, "replicas": replicas, "brokers_down": down });
            return Ok(result(format, &joined)?);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Only a broker itself describes its configs, and it may have no route. But any broker validates a
/// hold, which for one that has joined is valid only if it is held already.
async fn is_known_as_held(client: &Client, node: i32) -> bool {
    let hold = [(BROKER_HELD.name.to_owned(), Some("true".to_owned()))];
    configs::alter_humane(client, Owner::Broker(Some(node)), hold, true).await.is_ok()
}

/// The balancer pauses while a broker is down, so a quiet period alone does not mean that it is done.
async fn brokers_down(client: &Client) -> Result<Vec<i32>> {
    let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
    let brokers = client.request(&request).await?.brokers;
    Ok(brokers.iter().filter(|broker| broker.is_fenced).map(|broker| broker.broker_id).collect())
}

async fn progress(client: &Client, node: i32) -> Result<Progress> {
    if client.metadata(None).await?.brokers.iter().all(|broker| broker.node_id != node) {
        return Ok(Progress::Absent);
    }
    let request = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
    let moving = client.request(&request).await?;
    check(
        moving.error_code,
        moving.error_message.as_deref(),
        "cannot list partition reassignments",
    )?;
    let partitions = moving.topics.iter().flat_map(|topic| &topic.partitions);
    let coming = partitions.filter(|partition| partition.adding_replicas.contains(&node)).count();
    Ok(Progress::Joined(replicas(client, node).await?.max(coming), coming))
}
