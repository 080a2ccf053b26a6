//! The data that each broker stores and the traffic that it serves, for the balancer and for people.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use strandline_log::{DiskLevel, Journal};
use strandline_metadata::controller::Disk;
use strandline_metadata::{Metadata, SlowBroker};
use strandline_protocol::TopicPartition;
use strandline_settings::Settings;
use strandline_settings::own_settings::{BALANCER_RATE, BALANCER_TRAFFIC_WINDOW};
use strandline_transport::{Lane, Link, LinkError, Rpc, Service};
use tokio::time::Instant;

use super::outgrown_moves::{self, GrowthMeter, OutgrownMoves};
use super::partition::Partition;
use super::partitions::Partitions;
use super::records::{
    LoadAnswer, LoadQuestion, LoadRequest, OutgrownPartition, PartitionLoad, PartitionTraffic,
    RefusedPartition,
};
use super::traffic::{SAMPLES, Sample, Traffic, TrafficCounter, TrafficHistory};

const LOADS: Rpc<LoadQuestion, LoadAnswer> = Rpc::new(Service::Loads, Lane::Bulk);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A new `balancer.traffic.window` is noticed within this time.
const SETTING_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// What one broker has stored, and what it serves.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerLoad {
    pub disk_bytes: u64,
    pub free_bytes: u64,
    /// Its disk is too full for producers.
    pub is_full: bool,
    /// Bytes of the partitions that it leads, and of those that it is getting.
    pub partitions: BTreeMap<TopicPartition, u64>,
    /// The part of those bytes that a new replica does not copy, if there is one.
    pub stored_bytes: BTreeMap<TopicPartition, u64>,
    /// Partitions that it is to lead and does not serve.
    pub refused: Vec<TopicPartition>,
    /// The partitions whose clients it has served as their leader.
    pub traffic: BTreeMap<TopicPartition, Traffic>,
    /// It has measured its traffic for a whole window.
    pub is_measured: bool,
    /// How long the last write to its disk took, if it says so.
    pub write_time: Option<Duration>,
    pub outgrown: OutgrownMoves,
}

impl BrokerLoad {
    pub fn disk(&self) -> Disk {
        let used_bytes = self.disk_bytes.saturating_sub(self.free_bytes);
        Disk { total_bytes: self.disk_bytes, used_bytes }
    }
}

impl From<BrokerLoad> for LoadAnswer {
    fn from(load: BrokerLoad) -> Self {
        let signed = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let partitions = load.partitions.iter().map(|(tp, bytes)| PartitionLoad {
            topic_id: tp.topic_id,
            partition: tp.partition,
            bytes: signed(*bytes),
            stored_bytes: load.stored_bytes.get(tp).copied().map_or(0, signed),
        });
        let refused = load
            .refused
            .iter()
            .map(|tp| RefusedPartition { topic_id: tp.topic_id, partition: tp.partition });
        let outgrown = load.outgrown.partitions.iter();
        let outgrown =
            outgrown.map(|tp| OutgrownPartition { topic_id: tp.topic_id, partition: tp.partition });
        let micros = |time: Duration| i64::try_from(time.as_micros()).unwrap_or(i64::MAX).max(1);
        let narrow = |rate: &u64| i32::try_from(*rate).unwrap_or(i32::MAX);
        let traffic = load.traffic.iter().map(|(tp, traffic)| PartitionTraffic {
            topic_id: tp.topic_id,
            partition: tp.partition,
            in_rate: signed(traffic.in_rate),
            out_rate: signed(traffic.out_rate),
            samples: traffic.samples.iter().map(narrow).collect(),
        });
        Self {
            disk_bytes: signed(load.disk_bytes),
            free_bytes: signed(load.free_bytes),
            partitions: partitions.collect(),
            refused: refused.collect(),
            is_full: load.is_full,
            traffic: traffic.collect(),
            is_measured: load.is_measured,
            write_micros: load.write_time.map_or(0, micros),
            outgrown: outgrown.collect(),
            needed_rate: signed(load.outgrown.needed_rate),
        }
    }
}

impl From<LoadAnswer> for BrokerLoad {
    fn from(answer: LoadAnswer) -> Self {
        let unsigned = |bytes: i64| u64::try_from(bytes).unwrap_or(0);
        let key = |topic_id, partition| TopicPartition { topic_id, partition };
        let mut load = Self {
            disk_bytes: unsigned(answer.disk_bytes),
            free_bytes: unsigned(answer.free_bytes),
            is_full: answer.is_full,
            refused: answer.refused.iter().map(|row| key(row.topic_id, row.partition)).collect(),
            is_measured: answer.is_measured,
            write_time: (answer.write_micros > 0)
                .then(|| Duration::from_micros(unsigned(answer.write_micros))),
            outgrown: OutgrownMoves {
                partitions: answer
                    .outgrown
                    .iter()
                    .map(|row| key(row.topic_id, row.partition))
                    .collect(),
                needed_rate: unsigned(answer.needed_rate),
            },
            ..Self::default()
        };
        for row in answer.partitions {
            let tp = key(row.topic_id, row.partition);
            load.partitions.insert(tp, unsigned(row.bytes));
            if row.stored_bytes > 0 {
                load.stored_bytes.insert(tp, unsigned(row.stored_bytes));
            }
        }
        for row in answer.traffic {
            let traffic = Traffic {
                in_rate: unsigned(row.in_rate),
                out_rate: unsigned(row.out_rate),
                samples: row.samples.iter().map(|rate| unsigned(i64::from(*rate))).collect(),
            };
            load.traffic.insert(key(row.topic_id, row.partition), traffic);
        }
        load
    }
}

#[derive(Debug)]
struct Meter {
    history: TrafficHistory,
    /// When the partitions' counters were last reset.
    sampled_at: Instant,
}

/// Reads the loads of all brokers, and answers them.
#[derive(Debug, Clone)]
pub struct BrokerLoads {
    node_id: i32,
    metadata: Metadata,
    journal: Arc<Journal>,
    partitions: Arc<Partitions>,
    link: Option<Arc<dyn Link>>,
    meter: Arc<Mutex<Meter>>,
    growth: Arc<Mutex<GrowthMeter>>,
}

impl BrokerLoads {
    /// `link` is `None` for a broker alone.
    pub fn new(
        metadata: Metadata,
        journal: Arc<Journal>,
        partitions: Arc<Partitions>,
        link: Option<Arc<dyn Link>>,
    ) -> Self {
        let meter = Meter { history: TrafficHistory::default(), sampled_at: Instant::now() };
        let meter = Arc::new(Mutex::new(meter));
        Self {
            node_id: metadata.broker_id(),
            metadata,
            journal,
            partitions,
            link,
            meter,
            growth: Arc::default(),
        }
    }

    /// Whether the disk of this broker is too full for producers.
    pub(super) fn is_full(&self) -> bool {
        self.journal.space() >= DiskLevel::ProduceRefused
    }

    /// Serves requests from other brokers until the link closes.
    pub fn serve(self) -> impl Future<Output = ()> {
        LOADS.serve(self.link.clone(), self, Self::answer)
    }

    async fn answer(self, question: LoadQuestion) -> Result<LoadAnswer, LinkError> {
        let LoadQuestion::LoadRequest(request) = question;
        let topology = self.metadata.topology();
        if let [id] = request.slow_brokers[..]
            && topology.may_set_aside(id)
            && !topology.is_set_aside(id)
        {
            // A broker of release 0.9.0 has stopped its appends, and asks until it sees the result.
            let slow = SlowBroker { id, cause: None, needed_until_ms: None };
            drop(self.metadata.propose(topology.change_slow_broker(Some(slow))).await);
        }
        Ok(if request.is_brief { self.brief() } else { self.local() }.into())
    }

    pub(super) fn journal(&self) -> &Journal {
        &self.journal
    }

    /// The moves that this broker leads and cannot finish.
    pub fn outgrown_moves(&self) -> OutgrownMoves {
        self.growth.lock().outgrown.clone()
    }

    /// Samples the traffic of this broker and the growth of its moving partitions forever.
    pub async fn measure(self, settings: Arc<Settings>) {
        tokio::join!(self.measure_traffic(&settings), self.measure_growth(&settings));
    }

    async fn measure_growth(&self, settings: &Settings) {
        loop {
            tokio::time::sleep(outgrown_moves::INTERVAL).await;
            let (topology, limit) = (self.metadata.topology(), settings.get(&BALANCER_RATE));
            self.growth.lock().measure(&topology, &self.partitions, limit);
        }
    }

    async fn measure_traffic(&self, settings: &Settings) {
        loop {
            let interval = settings.get(&BALANCER_TRAFFIC_WINDOW) / SAMPLES;
            let left = interval.saturating_sub(self.meter.lock().sampled_at.elapsed());
            if left.is_zero() {
                self.end_sample();
            } else {
                tokio::time::sleep(left.min(SETTING_CHECK_INTERVAL)).await;
            }
        }
    }

    fn end_sample(&self) {
        let all = self.partitions.all();
        let mut meter = self.meter.lock();
        let length = meter.sampled_at.elapsed();
        meter.sampled_at += length;
        meter.history.push(sample(length, &all, TrafficCounter::take));
    }

    /// The loads of all live brokers that answer.
    pub async fn read(&self) -> BTreeMap<i32, BrokerLoad> {
        self.read_within(RESPONSE_TIMEOUT).await
    }

    /// The loads of all live brokers that answer within `timeout`.
    pub async fn read_within(&self, timeout: Duration) -> BTreeMap<i32, BrokerLoad> {
        let topology = self.metadata.topology();
        let live: Vec<i32> = topology.live_brokers().map(|broker| broker.broker_id).collect();
        let asked = live.into_iter().map(|id| async move {
            if id == self.node_id {
                return Some((id, self.local()));
            }
            let question = LoadQuestion::LoadRequest(LoadRequest::default());
            Some((id, LOADS.call(self.link.as_ref(), id, &question, timeout).await.ok()?.into()))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    fn brief(&self) -> BrokerLoad {
        let (count, time) = self.journal.last_write();
        BrokerLoad { write_time: (count > 0).then_some(time), ..BrokerLoad::default() }
    }

    /// The load of this broker.
    fn local(&self) -> BrokerLoad {
        let topology = self.metadata.topology();
        let is_coming = |tp: &TopicPartition| {
            let registration = topology.partition(&tp.topic_id, tp.partition);
            registration.is_some_and(|registration| registration.reassignment.is_some())
        };
        let all = self.partitions.all();
        let refused = all.iter().filter(|partition| partition.has_refused_leadership());
        let refused = refused.map(|partition| partition.topic_partition()).collect();
        let space = self.journal.disk_space().unwrap_or_default();
        let (disk_bytes, free_bytes) = (space.used + space.available, space.available);
        let is_full = self.is_full();
        let mut load = BrokerLoad {
            disk_bytes,
            free_bytes,
            is_full,
            refused,
            outgrown: self.outgrown_moves(),
            ..self.brief()
        };
        for partition in &all {
            let tp = partition.topic_partition();
            if partition.leader_epoch().is_some() || is_coming(&tp) {
                load.partitions.insert(tp, partition.log().size_bytes());
                load.stored_bytes.extend(self.stored_bytes(partition).map(|bytes| (tp, bytes)));
            }
        }
        let meter = self.meter.lock();
        let open = sample(meter.sampled_at.elapsed(), &all, TrafficCounter::read);
        load.traffic = meter.history.rates(&open);
        load.is_measured = meter.history.is_complete();
        load
    }

    /// The local bytes below the offset at which a new replica would begin, if there are any.
    fn stored_bytes(&self, partition: &Partition) -> Option<u64> {
        if !partition.topic().config().drops_local() {
            return None;
        }
        let state = self.metadata.tables().partition_state(&partition.topic_partition());
        let log = partition.log();
        let start = log.local_log_start_offset();
        (start < state.tiered_end_offset).then(|| log.bytes_between(start, state.tiered_end_offset))
    }
}

fn sample(
    length: Duration,
    partitions: &[Arc<Partition>],
    read: fn(&TrafficCounter) -> [u64; 2],
) -> Sample {
    let counted = partitions.iter().map(|one| (one.topic_partition(), read(&one.traffic)));
    Sample::new(length, counted)
}
