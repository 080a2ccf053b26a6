//! The replicas that remain on a departing broker, and what blocks their move.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context as _, Result, ensure};
use strandline_client::Client;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::describe_topic_partitions_response::DescribeTopicPartitionsResponsePartition;
use strandline_protocol::messages::elect_leaders_request::TopicPartitions;
use strandline_protocol::messages::{
    AlterPartitionReassignmentsRequest, DescribeConfigsRequest, ElectLeadersRequest,
    ListPartitionReassignmentsRequest,
};
use strandline_settings::own_settings::{BROKER_DRAIN, BROKER_HELD};

use crate::answer::{TIMEOUT_MS, check};
use crate::configs::BROKER;
use crate::departure::{Departing, partitions_on};

/// Kafka's code for an unclean leader election.
const UNCLEAN: i8 = 1;

/// Partitions in one request for elections, and how long the broker waits for them.
const ELECTIONS_AT_ONCE: usize = 256;
const ELECTION_TIMEOUT_MS: i32 = 25_000;

/// Maximum number of partitions that a message lists by name.
const NAMED_PARTITIONS_MAX: usize = 10;

/// A partition that has no leader because none of its in-sync replicas is alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Orphan {
    topic: StrBytes,
    partition: i32,
    replicas: Vec<i32>,
    /// Another dead broker with a better copy.
    holder: Option<i32>,
}

/// The replicas on a broker.
#[derive(Debug, Default)]
pub(crate) struct RemainingReplicas {
    pub(crate) replicas: usize,
    pub(crate) orphans: Vec<Orphan>,
    /// The highest replication factor among the partitions that wait to be moved.
    factor: usize,
    live: Vec<i32>,
    /// Those of the live brokers that can take replicas.
    targets: Vec<i32>,
    /// Whether messages may name topics.
    names_topics: bool,
}

impl RemainingReplicas {
    /// What is left on `node`.
    pub(crate) async fn on(client: &Client, node: i32, names_topics: bool) -> Result<Self> {
        // A move that begins or ends in between has a replica more, so moves are listed twice.
        let request = ListPartitionReassignmentsRequest { topics: None, ..Default::default() };
        let before = client.request(&request).await?;
        let partitions = partitions_on(client, node).await?;
        let after = client.request(&request).await?;
        let moving: BTreeSet<(&str, i32)> = [&before, &after]
            .into_iter()
            .flat_map(|listed| &listed.topics)
            .flat_map(|topic| topic.partitions.iter().map(|p| (&*topic.name, p.partition_index)))
            .collect();
        let mut left = Self { names_topics, ..Self::default() };
        for (topic, found) in partitions {
            left.replicas += 1;
            if !moving.contains(&(&*topic, found.partition_index)) {
                left.factor = left.factor.max(found.replica_nodes.len());
            }
            if found.leader_id < 0 {
                let (partition, holder) = (found.partition_index, other_holder(&found, node));
                left.orphans.push(Orphan {
                    topic,
                    partition,
                    replicas: found.replica_nodes,
                    holder,
                });
            }
        }
        let live = client.metadata(Some(&[])).await?.brokers.into_iter().map(|it| it.node_id);
        left.live = live.filter(|id| *id != node).collect();
        left.targets = targets(client, left.live.clone()).await;
        Ok(left)
    }

    /// Why nothing more can move, if that is so.
    pub(crate) fn obstacle(&self) -> Option<String> {
        let (factor, targets) = (self.factor, self.targets.len());
        if factor > targets {
            return Some(format!(
                "cannot move a partition with {factor} replicas: it needs {factor} other brokers, \
                 and there are {targets}; start more brokers"
            ));
        }
        (!self.orphans.is_empty())
            .then(|| format!("cannot copy {}: no in-sync replica is alive", self.orphan_names()))
    }

    /// A human-readable list of the orphans.
    pub(crate) fn orphan_names(&self) -> String {
        if !self.names_topics {
            return format!("{} partitions", self.orphans.len());
        }
        let named = self.orphans.iter().take(NAMED_PARTITIONS_MAX).map(ToString::to_string);
        let named: Vec<String> = named.collect();
        let more = self.orphans.len() - named.len();
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        named.join(", ") + &more
    }

    /// Gives leaders to the orphans, from the best copies that live brokers and the object store
    /// have. Those for which a dead broker other than the departing one has a better copy are left alone.
    pub(crate) async fn recover(&self, departing: &Departing<'_>) -> Result<()> {
        let Departing { client, reporter, .. } = *departing;
        let mut waiting = Vec::new();
        for (number, orphan) in self.orphans.iter().enumerate() {
            if let Some(holder) = orphan.holder {
                reporter.note(format!(
                    "{} waits for broker {holder}, which has a better copy. Start it, or if its disk \
                     is lost too, run: strandline cluster replace {holder} --unclean",
                    self.name(orphan)
                ));
                continue;
            }
            if !orphan.replicas.iter().any(|id| self.live.contains(id)) {
                self.reassign(client, number, orphan).await?;
            }
            waiting.push(orphan);
        }
        for orphans in waiting.chunks(ELECTIONS_AT_ONCE) {
            self.elect(departing, orphans).await?;
        }
        Ok(())
    }

    /// Waits as long as it takes the new leaders to download what they lack.
    async fn elect(&self, departing: &Departing<'_>, orphans: &[&Orphan]) -> Result<()> {
        let mut waiting = orphans.to_vec();
        while !waiting.is_empty() {
            let mut topics = BTreeMap::<_, Vec<_>>::new();
            waiting
                .iter()
                .for_each(|it| topics.entry(it.topic.clone()).or_default().push(it.partition));
            let topics =
                topics.into_iter().map(|(topic, partitions)| TopicPartitions { topic, partitions });
            let request = ElectLeadersRequest {
                election_type: UNCLEAN,
                topic_partitions: Some(topics.collect()),
                timeout_ms: ELECTION_TIMEOUT_MS,
            };
            let answer = departing.client.request(&request).await?;
            check(answer.error_code, None, "cannot elect leaders")?;
            for orphan in std::mem::take(&mut waiting) {
                let topics =
                    answer.replica_election_results.iter().filter(|it| it.topic == orphan.topic);
                let mut results = topics.flat_map(|topic| &topic.partition_result);
                let result = results.find(|result| result.partition_id == orphan.partition);
                let (name, result) =
                    (self.name(orphan), result.context("the answer lacks a partition")?);
                match (ErrorCode::from_code(result.error_code), result.error_message.as_deref()) {
                    (ErrorCode::RequestTimedOut, _) => waiting.push(orphan),
                    (ErrorCode::ElectionNotNeeded, _) => departing.reporter.note(format!(
                        "{name} has a leader by now; the brokers' logs say whether it has lost records"
                    )),
                    (ErrorCode::None, report) => {
                        departing.reporter.note(format!("{name}: {}", report.unwrap_or("recovered")));
                    }
                    (_, reason) => check(result.error_code, reason, &format!("cannot recover {name}"))?,
                }
            }
        }
        Ok(())
    }

    fn name(&self, orphan: &Orphan) -> String {
        if self.names_topics { orphan.to_string() } else { "a partition".to_owned() }
    }

    async fn reassign(&self, client: &Client, number: usize, orphan: &Orphan) -> Result<()> {
        let factor = orphan.replicas.len();
        ensure!(
            factor <= self.targets.len(),
            "{orphan} needs {factor} other brokers; start more brokers"
        );
        // Spread the partitions over the target brokers.
        let targets = self.targets.iter().copied().cycle().skip(number % self.targets.len());
        let replicas = Some(targets.take(factor).collect());
        let partition = ReassignablePartition { partition_index: orphan.partition, replicas };
        let topic = ReassignableTopic { name: orphan.topic.clone(), partitions: vec![partition] };
        let request = AlterPartitionReassignmentsRequest {
            timeout_ms: TIMEOUT_MS,
            topics: vec![topic],
            ..Default::default()
        };
        let answer = client.request(&request).await?;
        check(answer.error_code, answer.error_message.as_deref(), "cannot move replicas")?;
        answer.responses.iter().flat_map(|topic| &topic.partitions).try_for_each(|partition| {
            let message = partition.error_message.as_deref();
            check(partition.error_code, message, &orphan.to_string())
        })
    }
}

/// A dead broker other than `node` that has all committed records, or that a recovery waits for.
fn other_holder(partition: &DescribeTopicPartitionsResponsePartition, node: i32) -> Option<i32> {
    let awaited = partition.last_known_elr.as_deref().filter(|ids| !ids.contains(&node));
    let others = partition.eligible_leader_replicas.as_deref().into_iter().chain(awaited).flatten();
    let mut holders = partition.isr_nodes.iter().chain(others).copied();
    holders.find(|id| *id != node && partition.offline_replicas.contains(id))
}

impl std::fmt::Display for Orphan {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// Returns the brokers in `brokers` that respond and are not drained. A live broker may not respond,
/// because it registers before it opens its port, and is fenced only some time after a crash.
async fn targets(client: &Client, brokers: Vec<i32>) -> Vec<i32> {
    let resource = |id: &i32| DescribeConfigsResource {
        resource_type: BROKER,
        resource_name: id.to_string().into(),
        configuration_keys: Some(vec![BROKER_DRAIN.name.into(), BROKER_HELD.name.into()]),
    };
    let mut targets = Vec::new();
    for id in brokers {
        let request =
            DescribeConfigsRequest { resources: vec![resource(&id)], ..Default::default() };
        // Each broker knows its own settings.
        let asking = async { client.broker(id).await?.request(&request).await };
        let Ok(answer) = asking.await else { continue };
        let configs = answer.results.iter().flat_map(|result| &result.configs);
        if !configs.into_iter().any(|config| config.value.as_deref() == Some("true")) {
            targets.push(id);
        }
    }
    targets
}
