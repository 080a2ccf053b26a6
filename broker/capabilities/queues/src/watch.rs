//! The figures of queues: from the metadata, the ends of partitions, and the times of their oldest records.
//!
//! The ends cost one request for each broker. A time costs a read, so the coordinator of a queue samples
//! those in the background, and reads again only where the oldest record has changed.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use strandline_admin_api::types::{Queue, QueuePartition, QueueSummary};
use strandline_client::{Client, ClientOptions, Forwarder};
use strandline_metadata::{Metadata, group_key, level};
use strandline_metrics::{MetricsSource, Sample, topic_label};
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_replica::HighWatermarks;
use strandline_settings::group_settings::{GROUP_SHARE_ORDERING, GROUP_SHARE_PAUSED};
use strandline_supervisor::{Phase, Supervisor};

use crate::counts::{count, is_empty, sum};
use crate::metrics::METRICS;
use crate::returned::Returned;
use crate::view::{QueueView, partitions_of};

const INTERVAL: Duration = Duration::from_secs(10);

/// The times of records that are not read by then stay unknown.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
const CONCURRENT_READS: usize = 8;

/// This many times fewer queues have metrics than `metrics.series.max` says: those with the longest backlogs.
const SERIES_SHARE: usize = 4;

/// Bytes of a queue's name in a label.
const LABEL_BYTES_MAX: usize = 256;

/// For a queue's key and a partition: the oldest unfinished offset, and its timestamp.
type Times = HashMap<(String, TopicPartition), (i64, i64)>;

/// The high watermarks that leaders have reported.
type Ends = BTreeMap<TopicPartition, i64>;

/// Makes what carries requests in the broker's own name, within a tenant.
type Connect = Box<dyn Fn(&str) -> Arc<dyn Forwarder> + Send + Sync>;

pub struct QueueWatch {
    metadata: Metadata,
    high_watermarks: HighWatermarks,
    clock: Arc<dyn Clock>,
    queues_max: usize,
    connect: Connect,
    times: Mutex<Arc<Times>>,
    /// The last sample, in which each queue has its label as its name.
    sampled: Mutex<Vec<QueueSummary>>,
}

impl std::fmt::Debug for QueueWatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("QueueWatch")
    }
}

impl QueueWatch {
    pub fn new(
        (metadata, high_watermarks): (Metadata, HighWatermarks),
        clock: Arc<dyn Clock>,
        series_max: usize,
        connect: impl Fn(&str) -> Arc<dyn Forwarder> + Send + Sync + 'static,
    ) -> Self {
        let (queues_max, connect, (times, sampled)) =
            (series_max / SERIES_SHARE, Box::new(connect), Default::default());
        Self { metadata, high_watermarks, clock, queues_max, connect, times, sampled }
    }

    /// Takes samples until the supervisor stops it.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        supervisor.spawn("queue_samples", Phase::Clients, async move {
            loop {
                tokio::time::sleep(INTERVAL).await;
                if self.metadata.topology().level >= level::QUEUES {
                    self.sample().await;
                }
            }
        });
    }

    async fn sample(&self) {
        let views = QueueView::coordinated(&self.metadata, None);
        let ends = self.ends(&views).await;
        let times = Arc::new(self.read_times(&views, &ends).await);
        *self.times.lock() = Arc::clone(&times);
        let labelled = |view: &QueueView| {
            let name = &view.name[..view.name.floor_char_boundary(LABEL_BYTES_MAX)];
            QueueSummary {
                queue: topic_label(&view.tenant, name).into_owned(),
                ..self.figures(view, &ends, &times).summary
            }
        };
        let mut sampled: Vec<_> = views.iter().map(labelled).collect();
        sampled.sort_by_key(|it| std::cmp::Reverse(it.counts.waiting));
        sampled.truncate(self.queues_max);
        *self.sampled.lock() = sampled;
    }

    /// The figures of queues that this broker coordinates, with the times of the last sample.
    pub async fn summaries(&self, views: &[QueueView]) -> Vec<QueueSummary> {
        let (ends, times) = (self.ends(views).await, Arc::clone(&self.times.lock()));
        views.iter().map(|view| self.figures(view, &ends, &times).summary).collect()
    }

    /// The current figures of any queue.
    pub async fn describe(&self, view: &QueueView) -> Queue {
        let views = std::slice::from_ref(view);
        let ends = self.ends(views).await;
        self.figures(view, &ends, &self.read_times(views, &ends).await)
    }

    async fn ends(&self, views: &[QueueView]) -> Ends {
        let topics =
            views.iter().flat_map(|view| view.topics.iter().chain(&view.dead_letter_topic));
        let topics: BTreeMap<_, _> = topics.map(|topic| (topic.id, topic)).collect();
        let partitions: Vec<_> = topics.values().flat_map(|topic| partitions_of(topic)).collect();
        self.high_watermarks.find(&self.metadata.topology(), partitions.into_iter()).await
    }

    fn log_start(&self, tp: &TopicPartition) -> i64 {
        self.metadata.tables().partition_state(tp).log_start_offset
    }

    fn oldest(&self, view: &QueueView, tp: &TopicPartition) -> i64 {
        view.progress.get(tp).map_or(0, |state| state.start_offset).max(self.log_start(tp))
    }

    async fn read_times(&self, views: &[QueueView], ends: &Ends) -> Times {
        let (known, mut times, mut wanted) =
            (Arc::clone(&self.times.lock()), Times::new(), Vec::new());
        for (view, (topic, tp)) in
            views.iter().flat_map(|view| view.partitions().map(move |it| (view, it)))
        {
            let (key, offset) = ((view.key.clone(), tp), self.oldest(view, &tp));
            match known.get(&key) {
                _ if ends.get(&tp).is_none_or(|end| *end <= offset) => {}
                Some(time) if time.0 == offset => drop(times.insert(key, *time)),
                _ => wanted.push((key, Arc::clone(topic), offset)),
            }
        }
        let mut clients = HashMap::new();
        for tenant in
            wanted.iter().map(|(_, topic, _)| topic.tenant.clone()).collect::<BTreeSet<_>>()
        {
            let client = Client::forwarded((self.connect)(&tenant), ClientOptions::default()).await;
            clients.insert(tenant, client.ok().map(Arc::new));
        }
        let reads = wanted.into_iter().map(|(key, topic, offset)| {
            let client = clients[&topic.tenant].clone();
            async move {
                let fetched = client?
                    .fetch(&topic.name, key.1.partition, offset, Duration::ZERO, 1)
                    .await
                    .ok()?;
                let timestamp = fetched.records.batches().next()?.ok()?.header().max_timestamp;
                Some((key, (offset, timestamp)))
            }
        });
        let reads = stream::iter(reads.collect::<Vec<_>>()).buffer_unordered(CONCURRENT_READS);
        let read: Vec<_> = reads.take_until(tokio::time::sleep(READ_TIMEOUT)).collect().await;
        times.extend(read.into_iter().flatten());
        times
    }

    fn figures(&self, view: &QueueView, ends: &Ends, times: &Times) -> Queue {
        let (now_ms, mut partitions) = (self.clock.unix_millis(), Vec::new());
        for (topic, tp) in view.partitions() {
            let state = view.progress.get(&tp).cloned().unwrap_or_default();
            let mut counts = count(&state, self.log_start(&tp), ends.get(&tp).copied(), now_ms);
            let age = |(_, at): &(i64, i64)| u64::try_from(now_ms.saturating_sub(*at)).unwrap_or(0);
            counts.oldest_age_ms = if is_empty(&counts) {
                Some(0)
            } else {
                times.get(&(view.key.clone(), tp)).map(age)
            };
            let (topic, offset) = (topic.name.to_string(), self.oldest(view, &tp));
            partitions.push(QueuePartition { topic, partition: tp.partition, offset, counts });
        }
        let summary = QueueSummary {
            queue: view.name.clone(),
            topics: view.topics.iter().map(|topic| topic.name.to_string()).collect(),
            is_paused: view.is_set(GROUP_SHARE_PAUSED.name, "true"),
            is_ordered: view.is_set(GROUP_SHARE_ORDERING.name, "key"),
            workers: view.members,
            counts: sum(partitions.iter().map(|it| &it.counts)),
            dead: self.dead(view, ends),
        };
        Queue { summary, partitions, configs: view.configs.clone() }
    }

    fn dead(&self, view: &QueueView, ends: &Ends) -> Option<i64> {
        let (tables, group) = (self.metadata.tables(), view.returns_group());
        let left = |tp: TopicPartition| {
            let committed = tables.committed_offset(
                &group_key(&view.tenant, &group),
                &tp.topic_id,
                tp.partition,
            );
            let returned = committed.map_or_default(|it| Returned::decode(it.offset, &it.metadata));
            Some(returned.left_of(self.log_start(&tp)..*ends.get(&tp)?))
        };
        partitions_of(view.dead_letter_topic.as_ref()?).map(left).sum()
    }
}

impl MetricsSource for QueueWatch {
    fn read(&self, samples: &mut Vec<Sample>) {
        for queue in &*self.sampled.lock() {
            let sample = |(name, value): &(&'static str, fn(&QueueSummary) -> Option<f64>)| {
                Some(Sample::labelled(name, &queue.queue, value(queue)?))
            };
            samples.extend(METRICS.iter().filter_map(sample));
        }
    }
}
