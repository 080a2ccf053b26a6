//! Drains, removes and replaces brokers.
//!
//! The cluster stores the request and moves the replicas. The work here only starts that and
//! reports its progress, so it can be interrupted and run again.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use strandline_admin_api::types::{Progress, Unit};
use strandline_admin_api::{Code, Reporter};
use strandline_client::Client;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_topic_partitions_request::{Cursor, TopicRequest};
use strandline_protocol::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponsePartition;
use strandline_protocol::messages::{
    DescribeClusterRequest, DescribeTopicPartitionsRequest, UnregisterBrokerRequest,
};
use strandline_settings::own_settings::{BROKER_DRAIN, BROKER_HELD};
use tokio::time::Instant;

use crate::answer::check;
use crate::orphans::RemainingReplicas;
use crate::{configs, rights};

/// The name with which DescribeTopicPartitions also lists the topics of tenants, as `TENANT/NAME`.
pub const EVERY_TOPIC: &str = "*/*";

/// Time between two progress checks, and between two attempts.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// An obstacle is reported after this long. The balancer takes a second to begin a move.
const OBSTACLE_DELAY: Duration = Duration::from_secs(3);

/// A hint is reported after this long without progress.
const STALL_HINT_DELAY: Duration = Duration::from_secs(30);

/// Attempts while the metadata has no leader.
const ATTEMPTS_MAX: u32 = 60;

/// A broker whose replicas are to move.
#[derive(Debug)]
pub struct Departing<'a> {
    pub node: i32,
    /// Makes the changes.
    pub client: &'a Client,
    /// Counts the replicas, which it can do only for topics that it may describe.
    pub observer: &'a Client,
    pub reporter: &'a Reporter,
    /// Whether notes may name topics.
    pub names_topics: bool,
}

impl Departing<'_> {
    /// Moves all replicas off the broker.
    pub async fn drain(&self) -> Result<()> {
        let node = self.node;
        set_drain(self.client, node, true).await?;
        self.follow(false).await?;
        let done =
            format!("broker {node} is drained; stop it, then: strandline cluster remove {node}");
        self.reporter.note(done);
        Ok(())
    }

    /// Removes a lost broker and waits until other brokers have its replicas. Partitions that only
    /// it has stay assigned to it, which is an error, unless `unclean` recovers them from
    /// their best other copies.
    pub async fn replace(&self, unclean: bool) -> Result<()> {
        let node = self.node;
        if unclean {
            self.recover_orphans().await?;
        }
        match unregister(self.client, node).await? {
            Unregistered::Removed => {}
            Unregistered::Unknown => {
                ensure!(replicas(self.observer, node).await? > 0, unknown(node))
            }
            Unregistered::InUse(reason) => {
                ensure!(!self.left().await?.orphans.is_empty(), in_use(node, &reason));
                set_drain(self.client, node, true).await?;
                self.follow(true).await?;
                let left = self.left().await?;
                self.reporter.update(|of| of.stranded_partitions = Some(left.orphans.len()));
                bail!(Code::Conflict.because(format!(
                    "all other replicas have moved, but no live broker has all records of {}. \
                     If broker {node} can start again with its disk, start it so that they can \
                     move, then remove it. If it is lost, continue with the best other copies: strandline cluster replace \
                     {node} --unclean",
                    left.orphan_names()
                )));
            }
        }
        self.follow(false).await?;
        self.reporter.update(|operation| operation.stranded_partitions = Some(0));
        self.reporter.note(format!(
            "all replicas of broker {node} have moved to other brokers; its id must not be used \
             again"
        ));
        Ok(())
    }

    /// Fails where [`Self::replace`] would, and changes nothing.
    pub async fn check_replace(&self, unclean: bool) -> Result<()> {
        let node = self.node;
        let is_registered = check_unregister(self.client, node).await?;
        let left = self.left().await?;
        ensure!(is_registered || left.replicas > 0, unknown(node));
        ensure!(
            unclean || left.orphans.is_empty(),
            Code::Conflict.because(format!(
                "no live broker has all records of {}. If broker {node} is lost, add --unclean to \
                 continue with the best other copies",
                left.orphan_names()
            ))
        );
        Ok(())
    }

    async fn recover_orphans(&self) -> Result<()> {
        let node = self.node;
        let brokers = self.observer.metadata(Some(&[])).await?.brokers;
        let is_alive = brokers.iter().any(|broker| broker.node_id == node);
        ensure!(
            !is_alive,
            Code::Conflict.because(format!("broker {node} is alive: stop it first"))
        );
        let left = self.left().await?;
        if left.orphans.is_empty() {
            return Ok(());
        }
        // A broker that counts as drained would delete its records if it ever returned.
        set_drain(self.client, node, false).await?;
        left.recover(self).await?;
        let left = self.left().await?;
        if left.orphans.is_empty() {
            return Ok(());
        }
        // If it is only eligible, its removal lets the broker that was last in sync be replaced.
        let outcome = match unregister(self.client, node).await? {
            Unregistered::InUse(_) => "is not replaced yet",
            _ => "is removed and must not start again, but its replicas cannot move yet",
        };
        self.reporter.update(|operation| operation.stranded_partitions = Some(left.orphans.len()));
        bail!(Code::Conflict.because(format!(
            "broker {node} {outcome}, because other dead brokers have better copies of {}",
            left.orphan_names()
        )))
    }

    async fn left(&self) -> Result<RemainingReplicas> {
        RemainingReplicas::on(self.observer, self.node, self.names_topics).await
    }

    /// Reports how many replicas remain, and what blocks their move, until none remain. If
    /// `orphans` is set, replicas that have no leader to copy from may remain.
    async fn follow(&self, orphans: bool) -> Result<()> {
        let (mut shown, mut since, mut blocked_since) = (0, Instant::now(), Instant::now());
        let (mut obstacle, mut is_noted, mut total) = (None, false, 0);
        loop {
            let left = crate::outage::through_outage(|| self.left()).await?;
            total = total.max(left.replicas as u64);
            let done = total - left.replicas as u64;
            let progress = Progress { unit: Unit::Replicas, done, total: Some(total), bytes: None };
            self.reporter.progress(progress);
            if left.replicas == 0 || (orphans && left.replicas == left.orphans.len()) {
                return Ok(());
            }
            let (in_the_way, left) = (left.obstacle(), left.replicas);
            if left != shown {
                self.reporter.note(format!("replicas left on broker {}: {left}", self.node));
            }
            // A move that ends between the requests of one poll looks like one that cannot begin.
            if obstacle != in_the_way {
                (obstacle, is_noted, blocked_since) = (in_the_way, false, Instant::now());
            } else if !is_noted && blocked_since.elapsed() >= OBSTACLE_DELAY {
                obstacle.iter().for_each(|text| self.reporter.note(text));
                is_noted = true;
            }
            if left != shown {
                (shown, since) = (left, Instant::now());
            } else if since.elapsed() >= STALL_HINT_DELAY {
                self.reporter.note(
                    "the next replica is taking a while to move; see why with: strandline cluster \
                     moves",
                );
                since = Instant::now();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Starts a drain, or lets a broker have partitions again.
pub async fn set_drain(client: &Client, node: i32, is_drained: bool) -> Result<()> {
    switch(client, node, drain_switches(is_drained), is_drained, false).await
}

/// Fails where [`set_drain`] would, and changes nothing.
pub async fn check_drain(client: &Client, node: i32, is_drained: bool) -> Result<()> {
    switch(client, node, drain_switches(is_drained), is_drained, true).await
}

/// The end of a drain also ends a hold.
fn drain_switches(is_drained: bool) -> Vec<&'static str> {
    [BROKER_DRAIN.name].into_iter().chain((!is_drained).then_some(BROKER_HELD.name)).collect()
}

/// Keeps partitions and groups away from a broker that has yet to join, or ends that.
pub async fn set_held(client: &Client, node: i32, is_held: bool) -> Result<()> {
    switch(client, node, vec![BROKER_HELD.name], is_held, false).await
}

async fn switch(
    client: &Client,
    node: i32,
    names: Vec<&str>,
    is_on: bool,
    validate_only: bool,
) -> Result<()> {
    let change = |name| configs::change(name, is_on.then(|| "true".to_owned()));
    let changes = names.into_iter().map(change).collect();
    let what = format!("broker {node}");
    configs::alter(client, configs::BROKER, &node.to_string(), changes, validate_only, &what).await
}

/// Replicas on a broker.
pub async fn replicas(client: &Client, node: i32) -> Result<usize> {
    Ok(partitions_on(client, node).await?.len())
}

/// The partitions with a replica on a broker, each with the name of its topic. Those of tenants are
/// included.
pub(crate) async fn partitions_on(
    client: &Client,
    node: i32,
) -> Result<Vec<(StrBytes, DescribeTopicPartitionsResponsePartition)>> {
    let mut request = DescribeTopicPartitionsRequest {
        topics: vec![TopicRequest { name: EVERY_TOPIC.into() }],
        response_partition_limit: i32::MAX,
        cursor: None,
    };
    let mut found = Vec::new();
    loop {
        let answer = client.request(&request).await?;
        // Another kind of broker takes it for a name. Its answer must not pass for an empty broker.
        ensure!(
            answer.topics.iter().all(|topic| topic.name.as_deref() != Some(EVERY_TOPIC)),
            "cannot list the partitions of broker {node}: that needs Strandline 0.9.0 or later"
        );
        for topic in answer.topics {
            let name = topic.name.unwrap_or_default();
            let own = topic.partitions.into_iter().filter(|it| it.replica_nodes.contains(&node));
            found.extend(own.map(|partition| (name.clone(), partition)));
        }
        let Some(next) = answer.next_cursor else { return Ok(found) };
        request.cursor =
            Some(Cursor { topic_name: next.topic_name, partition_index: next.partition_index });
    }
}

/// Removes a stopped broker that has no replicas. The clients are those of [`Departing`].
pub async fn remove(client: &Client, observer: &Client, node: i32, is_dry_run: bool) -> Result<()> {
    let left = replicas(observer, node).await?;
    if left > 0 {
        let reason = format!(
            "it still has {left} replicas; move them with `strandline cluster drain {node}`, or \
             use `strandline cluster replace {node}` if the broker is permanently lost"
        );
        return Err(in_use(node, &reason));
    }
    if is_dry_run {
        ensure!(check_unregister(client, node).await?, unknown(node));
        return Ok(());
    }
    match unregister(client, node).await? {
        Unregistered::Removed => Ok(()),
        Unregistered::Unknown => Err(unknown(node)),
        Unregistered::InUse(reason) => Err(in_use(node, &reason)),
    }
}

/// UnregisterBroker has no `ValidateOnly`, so this checks the right and that the broker is not alive.
/// Returns whether it is registered.
async fn check_unregister(client: &Client, node: i32) -> Result<bool> {
    rights::check_alter_cluster(client, &format!("cannot remove broker {node}")).await?;
    let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
    let brokers = client.request(&request).await?.brokers;
    let found = brokers.iter().find(|broker| broker.broker_id == node);
    ensure!(
        found.is_none_or(|broker| broker.is_fenced),
        in_use(node, "it is alive; stop it first")
    );
    Ok(found.is_some())
}

fn unknown(node: i32) -> anyhow::Error {
    Code::NotFound.because(format!("there is no broker {node}")).into()
}

fn in_use(node: i32, reason: &str) -> anyhow::Error {
    Code::Conflict.because(format!("cannot remove broker {node}: {reason}")).into()
}

/// The answer to a request to remove a broker.
enum Unregistered {
    Removed,
    /// It was not registered.
    Unknown,
    /// The cluster needs it, for this reason.
    InUse(String),
}

async fn unregister(client: &Client, node: i32) -> Result<Unregistered> {
    for attempt in 0..ATTEMPTS_MAX {
        let answer = client.request(&UnregisterBrokerRequest { broker_id: node }).await?;
        match ErrorCode::from_code(answer.error_code) {
            ErrorCode::None => return Ok(Unregistered::Removed),
            // An attempt that has timed out may still have succeeded.
            ErrorCode::BrokerIdNotRegistered if attempt > 0 => return Ok(Unregistered::Removed),
            ErrorCode::BrokerIdNotRegistered => return Ok(Unregistered::Unknown),
            ErrorCode::InvalidRequest => {
                let reason = answer.error_message.unwrap_or_default();
                return Ok(Unregistered::InUse(reason.to_string()));
            }
            code if code.is_retriable() => tokio::time::sleep(POLL_INTERVAL).await,
            _ => {
                let what = format!("cannot remove broker {node}");
                check(answer.error_code, answer.error_message.as_deref(), &what)?;
            }
        }
    }
    let text = format!("cannot remove broker {node}: the metadata has no leader");
    bail!(Code::Unavailable.because(text))
}
