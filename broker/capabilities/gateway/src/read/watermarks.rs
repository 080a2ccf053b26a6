//! Tells waiting readers when a topic has grown.
//!
//! One job polls the leaders for all readers of this broker. A waiting reader thus sends no requests
//! and holds no memory for a response, and no fetch is billed and then abandoned.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use strandline_metadata::{Metadata, NO_BROKER, Topology};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::HighWatermarks;
use tokio::sync::{Notify, watch};
use tokio::time::{MissedTickBehavior, interval};

const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// High watermarks by partition.
pub(super) type Marks = BTreeMap<i32, i64>;

#[derive(Debug, Default)]
pub(crate) struct Watermarks {
    topics: Mutex<HashMap<Uuid, watch::Sender<Marks>>>,
    subscribed: Notify,
}

impl Watermarks {
    pub(super) fn subscribe(&self, topic_id: Uuid) -> watch::Receiver<Marks> {
        let receiver = self.topics.lock().entry(topic_id).or_default().subscribe();
        self.subscribed.notify_one();
        receiver
    }

    /// Each leader has a request of its own, so that a dead one does not delay the others.
    pub(crate) async fn run(&self, metadata: &Metadata, source: &HighWatermarks) {
        let mut ticks = interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut asked = HashSet::<i32>::new();
        let mut answers = FuturesUnordered::new();
        loop {
            if asked.is_empty() && self.topics.lock().is_empty() {
                self.subscribed.notified().await;
            }
            tokio::select! {
                _ = ticks.tick() => {}
                Some((leader, marks)) = answers.next() => {
                    asked.remove::<i32>(&leader);
                    self.publish(marks);
                    continue;
                }
            }
            for (leader, partitions) in self.by_leader(&metadata.topology()) {
                if leader != NO_BROKER && asked.insert(leader) {
                    answers.push(async move {
                        (leader, source.find(&metadata.topology(), partitions.into_iter()).await)
                    });
                }
            }
        }
    }

    /// The partitions of the topics that still have readers.
    fn by_leader(&self, topology: &Topology) -> BTreeMap<i32, Vec<TopicPartition>> {
        let mut topics = self.topics.lock();
        topics.retain(|_, sender| !sender.is_closed());
        let mut led: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for topic in topics.keys().filter_map(|id| topology.topic(id)) {
            for (partition, registration) in (0..).zip(&topic.partitions) {
                led.entry(registration.leader)
                    .or_default()
                    .push(TopicPartition { topic_id: topic.id, partition });
            }
        }
        led
    }

    fn publish(&self, marks: BTreeMap<TopicPartition, i64>) {
        let topics = self.topics.lock();
        for (TopicPartition { topic_id, partition }, mark) in marks {
            if let Some(sender) = topics.get(&topic_id) {
                sender.send_if_modified(|known| known.insert(partition, mark) != Some(mark));
            }
        }
    }
}
