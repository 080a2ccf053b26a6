//! Data that only each broker has about itself: its traffic, replica sizes, warnings and audit
//! events.
//!
//! This module does not check permissions. Pages request only what their user may see.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use strandline_metadata::Metadata;
use strandline_metrics::Metrics;
use strandline_protocol::Uuid;
use strandline_replica::{Partition, Partitions};
use strandline_security::Audit;
use strandline_tiering::Tier;
use strandline_transport::{Json, Lane, Link, Rpc, Service};

use crate::node::Node;

const USAGE: Rpc<Json<Question>, Json<Usage>> = Rpc::new(Service::Usage, Lane::Bulk);

/// A broker that takes longer to respond is left out of the page.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Question {
    Broker,
    /// By id.
    Topics(Vec<[u8; 16]>),
    /// Of all topics.
    Sizes,
    Audit,
}

/// Records, local bytes, and bytes in the object store.
pub(crate) type Size = [u64; 3];

/// The answer of one broker: the fields that were asked for.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Usage {
    /// Values by metric and label.
    pub(crate) metrics: BTreeMap<String, BTreeMap<String, f64>>,
    /// Bytes from producers and to consumers since the start.
    pub(crate) traffic: (u64, u64),
    pub(crate) tier_problem: Option<String>,
    pub(crate) warnings: Vec<String>,
    /// The replicas that it has of each topic, in the order of the question.
    pub(crate) topics: Vec<Vec<Replica>>,
    /// The id of a topic and the [`Size`] of a partition, for each one that it leads and that is not empty.
    sizes: Vec<([u8; 16], Size)>,
    /// `None` if it keeps no audit log.
    pub(crate) audit: Option<Vec<String>>,
}

impl Usage {
    /// The sum over all labels.
    pub(crate) fn metric(&self, name: &str) -> f64 {
        self.metrics.get(name).map_or(0.0, |values| values.values().sum())
    }
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Replica {
    pub(crate) partition: i32,
    pub(crate) start: i64,
    pub(crate) end: i64,
    pub(crate) high_watermark: i64,
    pub(crate) local_bytes: u64,
    pub(crate) tiered_bytes: u64,
    pub(crate) local_start: i64,
    pub(crate) tiered_end: i64,
}

/// Reads the usage of all brokers, and answers them.
#[derive(Debug, Clone)]
pub struct Usages {
    pub node: Arc<dyn Node>,
    pub metadata: Metadata,
    pub partitions: Arc<Partitions>,
    pub tier: Option<Arc<Tier>>,
    pub metrics: Arc<Metrics>,
    pub audit: Arc<Audit>,
    /// `None` for a standalone broker.
    pub link: Option<Arc<dyn Link>>,
}

impl Usages {
    /// Serves requests from other brokers until the link closes.
    pub fn serve(self) -> impl Future<Output = ()> {
        let answer = |this: Self, question: Question| async move { Ok(this.local(&question)) };
        USAGE.serve(self.link.clone(), self, answer)
    }

    /// The answers of the live brokers that give one.
    pub(crate) async fn read(&self, question: &Question) -> BTreeMap<i32, Usage> {
        let live: Vec<i32> =
            self.metadata.topology().live_brokers().map(|of| of.broker_id).collect();
        let ask = |id| async move { Some((id, self.ask(id, question).await?)) };
        join_all(live.into_iter().map(ask)).await.into_iter().flatten().collect()
    }

    /// The replicas of each topic, by partition and broker.
    pub(crate) async fn replicas(&self, topics: &[Uuid]) -> Vec<BTreeMap<(i32, i32), Replica>> {
        let question = Question::Topics(topics.iter().map(|id| id.0).collect());
        let mut all = vec![BTreeMap::new(); topics.len()];
        for (broker, usage) in self.read(&question).await {
            for (of_topic, replicas) in all.iter_mut().zip(usage.topics) {
                of_topic.extend(replicas.into_iter().map(|of| ((of.partition, broker), of)));
            }
        }
        all
    }

    /// The sizes of all topics that are not empty, by id.
    pub(crate) async fn sizes(&self) -> HashMap<[u8; 16], Size> {
        let mut sums = HashMap::<_, Size>::new();
        for (id, size) in self.read(&Question::Sizes).await.into_values().flat_map(|of| of.sizes) {
            sums.entry(id).or_default().iter_mut().zip(size).for_each(|(sum, part)| *sum += part);
        }
        sums
    }

    async fn ask(&self, broker: i32, question: &Question) -> Option<Usage> {
        if broker == self.metadata.broker_id() {
            return Some(self.local(question));
        }
        USAGE.call(self.link.as_ref(), broker, question, RESPONSE_TIMEOUT).await.ok()
    }

    fn local(&self, question: &Question) -> Usage {
        match question {
            Question::Broker => {
                let mut metrics = self.metrics.values();
                // JSON cannot represent NaN or infinity.
                metrics.values_mut().for_each(|values| values.retain(|_, value| value.is_finite()));
                Usage {
                    metrics: metrics.into_iter().map(|(name, of)| (name.to_owned(), of)).collect(),
                    traffic: self.metrics.traffic(),
                    tier_problem: self.tier.as_ref().and_then(|tier| Some(tier.problem()?.text)),
                    warnings: self.node.warnings(),
                    ..Usage::default()
                }
            }
            Question::Topics(ids) => {
                let replicas = |id: &[u8; 16]| {
                    self.partitions.of_topic(&Uuid(*id)).iter().map(|of| self.replica(of)).collect()
                };
                Usage { topics: ids.iter().map(replicas).collect(), ..Usage::default() }
            }
            Question::Sizes => {
                let led =
                    self.partitions.all().into_iter().filter(|of| of.leader_epoch().is_some());
                let sizes = led.filter(|of| of.high_watermark() > 0).map(|partition| {
                    let of = self.replica(&partition);
                    let records = of.high_watermark.saturating_sub(of.start).max(0).unsigned_abs();
                    (partition.topic().id.0, [records, of.local_bytes, of.tiered_bytes])
                });
                Usage { sizes: sizes.collect(), ..Usage::default() }
            }
            Question::Audit => Usage { audit: self.audit.recent(), ..Usage::default() },
        }
    }

    fn replica(&self, partition: &Partition) -> Replica {
        let (tp, log) = (partition.topic_partition(), partition.log());
        let tier = self.tier.as_ref().filter(|_| partition.leader_epoch().is_some());
        let tiered = tier.and_then(|tier| tier.range(tp).ok().flatten());
        Replica {
            partition: tp.partition,
            start: log.log_start_offset(),
            end: log.durable_end_offset(),
            high_watermark: partition.high_watermark(),
            local_bytes: log.size_bytes(),
            tiered_bytes: tiered.map_or(0, |range| range.bytes),
            local_start: log.local_log_start_offset(),
            tiered_end: tiered.map_or(0, |range| range.end_offset),
        }
    }
}
