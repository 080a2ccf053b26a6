//! Makes the fetches of a written sequence read from the bucket or a follower. The sequences are written
//! for one broker, so only the answers to Fetch are compared then.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::http::{get_ok, metric_sum, send};
use strandline_harness::reads::{NEARBY, Reads};
use strandline_harness::wire::{Body, Wire, api};

use super::connection::Reaction;
use super::step::Step;
use crate::suites::admin::Api;

/// Leads every partition.
pub(super) const LEADER: i32 = NODES[0];

/// Version from which followers answer (KIP-392).
const FOLLOWER_FETCH_FROM: i16 = 11;

const OFFLOAD_TIMEOUT: Duration = Duration::from_millis(300);

/// Where the requests of a sequence go.
#[derive(Debug)]
pub(super) struct Detour {
    reads: Reads,
    addresses: BTreeMap<i32, String>,
    admin_addresses: BTreeMap<i32, String>,
    /// Bytes that were fetched from deleted topics, whose counters are gone.
    fetched_bytes: Cell<f64>,
}

impl Detour {
    pub(super) fn new(reads: Reads, cluster: &Cluster) -> Result<Self> {
        let addresses = NODES.into_iter().map(|node| Ok((node, cluster.address(node)?)));
        let addresses = addresses.collect::<Result<_>>()?;
        let admin = |node| Ok((node, cluster.admin_address(node)?.to_owned()));
        let admin_addresses = NODES.into_iter().map(admin).collect::<Result<_>>()?;
        Ok(Self { reads, addresses, admin_addresses, fetched_bytes: Cell::default() })
    }

    /// The share of the fetched bytes that came the intended way.
    pub(super) fn share(&self) -> Result<f64> {
        let supplied = self.sum(match self.reads {
            Reads::Bucket => "strandline_tier_read_bytes_total",
            _ => "strandline_follower_out_bytes_total",
        })?;
        Ok(supplied / self.fetched_bytes.get())
    }

    fn sum(&self, metric: &str) -> Result<f64> {
        let value = |address: &String| Ok(metric_sum(&get_ok(address, "/metrics")?, metric, &[]));
        self.admin_addresses.values().map(value).sum()
    }

    /// Prepares the cluster and the `body` of a request, and returns the address of its broker.
    pub(super) fn route(&self, step: &Step, body: &mut Value) -> Result<&str> {
        let node = match (&*step.api, self.reads) {
            ("CreateTopics", _) => {
                body["Topics"].as_array_mut().into_iter().flatten().for_each(assign);
                LEADER
            }
            ("DeleteTopics", _) => {
                let bytes = self.sum("strandline_topic_out_bytes_total")?;
                self.fetched_bytes.set(self.fetched_bytes.get() + bytes);
                LEADER
            }
            ("Fetch", Reads::Bucket) => self.offload().map(|()| LEADER)?,
            ("Fetch", _) if step.version >= FOLLOWER_FETCH_FROM && is_for_followers(body) => NEARBY,
            ("Fetch" | "Produce", _) => LEADER,
            _ => self.coordinator(step, body)?.unwrap_or(LEADER),
        };
        self.addresses.get(&node).map(String::as_str).context("an unknown broker")
    }

    /// A response from the bucket may end earlier than one from a disk, but must have some records.
    /// Returns Kafka's response, cut where ours ends.
    pub(super) fn expected(&self, kafka: &Reaction, strandline: &Reaction) -> Reaction {
        let (Reads::Bucket, Reaction::Answer(kafka), Reaction::Answer(strandline)) =
            (self.reads, kafka, strandline)
        else {
            return kafka.clone();
        };
        let (mut kafka, mut strandline) = (kafka.clone(), strandline.clone());
        let count = |partition: &Value| partition["Records"].as_array().map_or(0, Vec::len);
        if partitions(&mut strandline).any(|partition| count(partition) > 0) {
            for (theirs, ours) in partitions(&mut kafka).zip(partitions(&mut strandline)) {
                if let Some(batches) = theirs["Records"].as_array_mut()
                    && batches.len() > count(ours)
                {
                    batches.truncate(count(ours));
                    // Kafka's list may name transactions of the batches that were cut.
                    theirs["AbortedTransactions"] = ours["AbortedTransactions"].clone();
                }
            }
        }
        Reaction::Answer(kafka)
    }

    fn offload(&self) -> Result<()> {
        let address = &self.admin_addresses[&LEADER];
        for topic in Api::new(address).column("/v1/topics", "name")? {
            let topic = topic.as_str().context("a topic without a name")?;
            // An open transaction blocks the offload. `share` shows whether enough of them worked.
            let line = format!("POST /v1/topics/{topic}/offload");
            let _ = send(address, &line, &[], "", OFFLOAD_TIMEOUT);
        }
        Ok(())
    }

    fn coordinator(&self, step: &Step, body: &Value) -> Result<Option<i32>> {
        let id =
            body["TransactionalId"].as_str().or_else(|| body["V3AndBelowTransactionalId"].as_str());
        let (key, key_type) = match (id, body["GroupId"].as_str()) {
            (Some(id), _) if step.api != "TxnOffsetCommit" => (id, 1),
            (_, Some(group)) => (group, 0),
            _ => return Ok(None),
        };
        let find = Body::new().string(key).i8(key_type);
        let mut answer =
            Wire::connect(&self.addresses[&LEADER])?.call(api::FIND_COORDINATOR, 1, &find)?;
        let (_throttle, error, _message) = (answer.i32()?, answer.i16()?, answer.string()?);
        Ok((error == 0).then_some(answer.i32()?))
    }
}

fn partitions(fetched: &mut Value) -> impl Iterator<Item = &mut Value> {
    let topics = fetched.get_mut("Responses").and_then(Value::as_array_mut).into_iter().flatten();
    topics.filter_map(|topic| topic.get_mut("Partitions")?.as_array_mut()).flatten()
}

/// Gives a topic with one replica a second one.
fn assign(topic: &mut Value) {
    if let Some(count @ 1..) = topic["NumPartitions"].as_i64()
        && topic["ReplicationFactor"] == 1
    {
        let partition = |index| json!({ "PartitionIndex": index, "BrokerIds": [LEADER, NEARBY] });
        topic["Assignments"] = (0..count).map(partition).collect();
        (topic["NumPartitions"], topic["ReplicationFactor"]) = (json!(-1), json!(-1));
    }
}

/// Only a leader knows whether a client's log has diverged. And a fetch with a session cannot be repeated
/// while the follower catches up.
fn is_for_followers(fetch: &Value) -> bool {
    let text = fetch.to_string();
    !["LastFetchedEpoch", "SessionEpoch", "Replica"].iter().any(|field| text.contains(field))
}
