//! All partitions of this broker.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::Uuid;
use strandline_resources::WakeRelay;
use strandline_settings::TopicConfig;
use strandline_tiering::TierWaker;
use tokio::sync::watch;

use super::deleted_ends::DeletedEnds;
use super::event_log::EventLog;
use super::partition::Partition;
use super::queue::Queue;
use super::topic::TopicHandle;
use super::visits::Visits;

/// Shards of the map, each with a lock.
const SHARDS: usize = 16;

/// Number of topics in the list of the largest ones.
const LARGEST_TOPICS: usize = 20;

const APPLY_TIMEOUT: Duration = Duration::from_secs(5);

type Shard = RwLock<HashMap<Uuid, Vec<Option<Arc<Partition>>>>>;

/// Tasks that partitions notify of changes.
#[derive(Debug, Clone, Default)]
pub(super) struct Wakers {
    /// Partitions that the tier may have work for.
    pub(super) tier: TierWaker,
    /// Partitions whose in-sync replicas are to change.
    pub(super) isr: Arc<Queue<TopicPartition>>,
    /// Partitions whose leaders need the next check for lagging followers.
    pub(super) lag_checks: Arc<Queue<TopicPartition>>,
    /// Partitions whose leadership this broker is to transfer.
    pub(super) leadership_transfers: Arc<Queue<TopicPartition>>,
    /// Partitions that this broker is to lead, and can now that their logs are truncated.
    pub(super) elected: Arc<Queue<TopicPartition>>,
    /// Producers whose batches the journal's writer has made durable.
    pub(super) producers: Arc<WakeRelay>,
    pub(super) events: Arc<EventLog>,
}

/// The partitions by topic id and number. Lookups take a shared lock briefly; only the
/// [`Applier`](super::Applier) changes the map.
#[derive(Debug)]
pub struct Partitions {
    shards: [Shard; SHARDS],
    count: AtomicUsize,
    applied: watch::Sender<u64>,
    wakers: Wakers,
    visits: Visits,
    pub(crate) deleted_ends: DeletedEnds,
}

impl Default for Partitions {
    fn default() -> Self {
        Self {
            shards: std::array::from_fn(|_| Shard::default()),
            count: AtomicUsize::new(0),
            applied: watch::Sender::new(0),
            wakers: Wakers::default(),
            visits: Visits::default(),
            deleted_ends: DeletedEnds::default(),
        }
    }
}

impl Partitions {
    fn shard(&self, topic_id: &Uuid) -> &Shard {
        // Topic ids are random, and so is their last byte.
        &self.shards[usize::from(topic_id.0[15]) % SHARDS]
    }

    /// Notifies the tier's driver of partitions to check.
    pub fn tier_waker(&self) -> &TierWaker {
        &self.wakers.tier
    }

    /// Waits until the [`Applier`](super::Applier) has something to do that does not come from the metadata. Cancel safe.
    pub async fn elected(&self) {
        self.wakers.elected.changed().await;
    }

    pub(super) fn wakers(&self) -> &Wakers {
        &self.wakers
    }

    pub(super) fn visits(&self) -> &Visits {
        &self.visits
    }

    /// Wakes producers for the journal's writer, which is cheaper than if it does so itself.
    pub async fn wake_producers(self: Arc<Self>) {
        self.wakers.producers.run().await;
    }

    /// Logs the events of partitions that were too many for a line each.
    pub async fn summarize_events(self: Arc<Self>) {
        self.wakers.events.run().await;
    }

    /// The partition `tp`, if this broker has a replica.
    pub fn get(&self, tp: &TopicPartition) -> Option<Arc<Partition>> {
        let shard = self.shard(&tp.topic_id).read();
        let index = usize::try_from(tp.partition).ok()?;
        shard.get(&tp.topic_id)?.get(index)?.clone()
    }

    /// The state that the partitions of a topic share, if this broker has one of them.
    pub(super) fn topic(&self, topic_id: &Uuid) -> Option<Arc<TopicHandle>> {
        let shard = self.shard(topic_id).read();
        let first = shard.get(topic_id)?.iter().flatten().next()?;
        Some(Arc::clone(first.topic()))
    }

    /// All partitions of a topic on this broker.
    pub fn of_topic(&self, topic_id: &Uuid) -> Vec<Arc<Partition>> {
        let shard = self.shard(topic_id).read();
        let partitions = shard.get(topic_id).into_iter().flatten();
        partitions.flatten().cloned().collect()
    }

    /// All partitions in any order.
    pub fn all(&self) -> Vec<Arc<Partition>> {
        let mut all = Vec::with_capacity(self.len());
        for shard in &self.shards {
            all.extend(shard.read().values().flatten().flatten().cloned());
        }
        all
    }

    /// The partitions of the topics with such settings. Timers use this: the others may be 100,000, and idle.
    pub fn with_config(&self, is_wanted: impl Fn(&TopicConfig) -> bool) -> Vec<Arc<Partition>> {
        let mut wanted = Vec::new();
        for shard in &self.shards {
            for topic in shard.read().values() {
                let mut partitions = topic.iter().flatten().peekable();
                if partitions.peek().is_some_and(|first| is_wanted(&first.topic().config())) {
                    wanted.extend(partitions.cloned());
                }
            }
        }
        wanted
    }

    pub fn len(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub(super) fn insert(&self, partition: Arc<Partition>) {
        let tp = partition.topic_partition();
        let index = usize::try_from(tp.partition).expect("partitions are numbered from zero");
        let mut shard = self.shard(&tp.topic_id).write();
        let partitions = shard.entry(tp.topic_id).or_default();
        if partitions.len() <= index {
            partitions.resize(index + 1, None);
        }
        if partitions[index].replace(partition).is_none() {
            self.count.fetch_add(1, Ordering::Relaxed);
        }
    }

    pub(super) fn remove(&self, tp: &TopicPartition) {
        let mut shard = self.shard(&tp.topic_id).write();
        let place = usize::try_from(tp.partition).ok();
        let place = place.and_then(|index| shard.get_mut(&tp.topic_id)?.get_mut(index));
        if place.and_then(Option::take).is_some() {
            self.count.fetch_sub(1, Ordering::Relaxed);
        }
        if shard.get(&tp.topic_id).is_some_and(|all| all.iter().all(Option::is_none)) {
            shard.remove(&tp.topic_id);
        }
    }

    pub(super) fn remove_topic(&self, topic_id: &Uuid) -> Vec<Arc<Partition>> {
        let removed = self.shard(topic_id).write().remove(topic_id);
        let removed: Vec<_> = removed.into_iter().flatten().flatten().collect();
        self.count.fetch_sub(removed.len(), Ordering::Relaxed);
        removed
    }

    /// Waits until the image at `index` is applied, for some seconds at most.
    pub async fn applied(&self, index: u64) {
        let mut applied = self.applied.subscribe();
        let waiting = applied.wait_for(|at| *at >= index);
        let _ = tokio::time::timeout(APPLY_TIMEOUT, waiting).await;
    }

    /// The image at this index, or a later one, is applied.
    pub fn applied_index(&self) -> u64 {
        *self.applied.borrow()
    }

    pub(super) fn set_applied(&self, index: u64) {
        self.applied.send_replace(index);
    }
}

impl MetricsSource for Partitions {
    fn read(&self, samples: &mut Vec<Sample>) {
        samples.push(Sample::plain("partitions", self.len() as f64));
        self.visits.read(samples);
        let (mut under_replicated, mut under_min_isr) = (0, 0);
        let mut topics: HashMap<Uuid, (Arc<Partition>, u64)> = HashMap::new();
        for partition in self.all() {
            let (id, bytes) = (partition.topic_partition().topic_id, partition.log().size_bytes());
            under_replicated += u32::from(partition.is_under_replicated());
            under_min_isr += u32::from(partition.is_under_min_isr());
            topics.entry(id).or_insert((partition, 0)).1 += bytes;
        }
        for (partition, bytes) in topics.values() {
            let tenant = &partition.topic().tenant;
            if !tenant.is_empty() {
                samples.push(Sample::labelled("tenant_local_bytes", &**tenant, *bytes as f64));
            }
        }
        samples.push(Sample::plain("partitions_under_replicated", under_replicated.into()));
        samples.push(Sample::plain("partitions_under_min_isr", under_min_isr.into()));
        let mut topics: Vec<_> = topics.into_values().collect();
        topics.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
        for (partition, bytes) in topics.iter().take(LARGEST_TOPICS) {
            let name = partition.topic().label();
            samples.push(Sample::labelled("topic_local_bytes", name, *bytes as f64));
        }
    }
}
