//! The partitions of a fetch session, and which of them a fetch has to check.
//!
//! A partition is *due* until a fetch finds the client at its end. It becomes due again when the client
//! names it, or when it reports a change to its [`Watcher`]. All partitions are due after a change of
//! the topology, which has the leaders and the ACLs, and after [`CHECK_ALL_INTERVAL`].

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_replica::{DelayedFetch, FetchWatcher};

use crate::api::topic_ref::TopicRef;

/// How late a client at the end of a partition learns of what reports no change, such as a log start
/// offset that retention has moved.
const CHECK_ALL_INTERVAL: Duration = Duration::from_secs(5);

/// A partition in a fetch request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    pub topic: TopicRef,
    pub partition: i32,
    /// The client's leader epoch, -1 for none, which all negative ones stand for.
    pub current_leader_epoch: i32,
    pub fetch_offset: i64,
    /// The epoch of the record before the offset, -1 if unknown.
    pub last_fetched_epoch: i32,
    pub max_bytes: i32,
}

impl Wanted {
    fn key(&self) -> (TopicRef, i32) {
        (self.topic.clone(), self.partition)
    }
}

/// A partition in a session.
#[derive(Debug)]
struct Cached {
    wanted: Wanted,
    high_watermark: i64,
    log_start_offset: i64,
    /// The partition refers to it only weakly.
    watcher: Option<Arc<Watcher>>,
}

/// Makes one partition of a session due.
#[derive(Debug)]
pub(super) struct Watcher {
    rank: u64,
    changes: Arc<Mutex<Changes>>,
}

/// It has its own lock, so that a partition never waits for a fetch.
#[derive(Debug, Default)]
struct Changes {
    ranks: BTreeSet<u64>,
    fetch: Option<Arc<DelayedFetch>>,
}

impl FetchWatcher for Watcher {
    fn mark(&self) {
        self.changes.lock().ranks.insert(self.rank);
    }

    fn wake(&self) {
        let fetch = self.changes.lock().fetch.take();
        fetch.inspect(|fetch| fetch.wake());
    }
}

#[derive(Debug, Default)]
pub(super) struct SessionPartitions {
    /// By rank, which is the order of reading. A partition that had records gets the last one.
    cached: BTreeMap<u64, Cached>,
    ranks: HashMap<(TopicRef, i32), u64>,
    last_rank: u64,
    due: BTreeSet<u64>,
    changes: Arc<Mutex<Changes>>,
    /// The time and the index of the topology at which all were last due.
    all_due_at: Option<(Duration, u64)>,
}

impl SessionPartitions {
    /// Those of a full response.
    pub(super) fn new(results: &[(Wanted, PartitionData)]) -> Self {
        let (mut this, mut names) = (Self::default(), Names::default());
        for (wanted, data) in results {
            let mut cached = Cached::new(names.keep(wanted.clone()));
            cached.is_news(data);
            this.push(cached);
        }
        this
    }

    pub(super) fn len(&self) -> usize {
        self.cached.len()
    }

    /// Applies additions, changes and removals of a request; adds at most `room` partitions.
    pub(super) fn update(&mut self, request: &FetchRequest, by_id: bool, room: usize) {
        let (most, mut names) = (self.len() + room, Names::default());
        for wanted in wanted(request, by_id) {
            if let Some((rank, cached)) = self.find(&wanted) {
                cached.change(wanted);
                self.due.insert(rank);
            } else if self.len() < most && wanted.topic.is_possible() {
                self.push(Cached::new(names.keep(wanted)));
            }
        }
        for topic in &request.forgotten_topics_data {
            for partition in &topic.partitions {
                let key = (topic_ref(by_id, &topic.topic, topic.topic_id), *partition);
                if let Some(rank) = self.ranks.remove(&key) {
                    self.cached.remove(&rank);
                }
            }
        }
    }

    /// The partitions to check, in order. The caller gives each watcher to its partition before it
    /// reads that. The next change of any partition wakes `fetch`.
    pub(super) fn due(
        &mut self,
        fetch: &Arc<DelayedFetch>,
        now: Duration,
        topology_index: u64,
    ) -> (Vec<Wanted>, Vec<Arc<Watcher>>) {
        let next = Changes { ranks: BTreeSet::new(), fetch: Some(Arc::clone(fetch)) };
        let changes = std::mem::replace(&mut *self.changes.lock(), next);
        self.due.extend(changes.ranks);
        let is_current = |(at, index)| now < at + CHECK_ALL_INTERVAL && index == topology_index;
        if !self.all_due_at.is_some_and(is_current) {
            self.due = self.cached.keys().copied().collect();
            self.all_due_at = Some((now, topology_index));
        }
        let mut found = (Vec::new(), Vec::new());
        self.due.retain(|&rank| {
            let Some(cached) = self.cached.get_mut(&rank) else { return false };
            let watcher = Arc::new(Watcher { rank, changes: Arc::clone(&self.changes) });
            cached.watcher = Some(Arc::clone(&watcher));
            found.0.push(cached.wanted.clone());
            found.1.push(watcher);
            true
        });
        found
    }

    /// Keeps only changes in `results`, and moves partitions with records after the others, so that
    /// none is starved.
    pub(super) fn keep_news(&mut self, results: &mut Vec<(Wanted, PartitionData)>) {
        results.retain(|(wanted, data)| {
            let Some((rank, cached)) = self.find(wanted) else { return true };
            let is_news = cached.is_news(data);
            if has_records(data) {
                self.cached.remove(&rank).into_iter().for_each(|cached| self.push(cached));
            } else if !is_redirected(data) && wanted.fetch_offset >= data.high_watermark {
                self.due.remove(&rank);
            }
            is_news
        });
    }

    fn find(&mut self, wanted: &Wanted) -> Option<(u64, &mut Cached)> {
        let rank = *self.ranks.get(&wanted.key())?;
        Some((rank, self.cached.get_mut(&rank)?))
    }

    /// Gives a partition the last rank, and makes it due.
    fn push(&mut self, cached: Cached) {
        self.last_rank += 1;
        if let Some(former) = self.ranks.insert(cached.wanted.key(), self.last_rank) {
            self.cached.remove(&former);
            self.due.remove(&former);
        }
        self.cached.insert(self.last_rank, cached);
        self.due.insert(self.last_rank);
    }
}

/// Copies names out of the request's frame, so that the session does not hold it: one copy for adjacent
/// partitions of a topic.
#[derive(Default)]
struct Names {
    last: Option<StrBytes>,
}

impl Names {
    fn keep(&mut self, wanted: Wanted) -> Wanted {
        let topic = match wanted.topic {
            TopicRef::Name(name) => {
                let known = self.last.take().filter(|last| *last == name);
                let kept = known.unwrap_or_else(|| name.detached());
                self.last = Some(kept.clone());
                TopicRef::Name(kept)
            }
            id => id,
        };
        Wanted { topic, ..wanted }
    }
}

impl Cached {
    fn new(wanted: Wanted) -> Self {
        Self { wanted, high_watermark: -1, log_start_offset: -1, watcher: None }
    }

    /// Applies new positions of a known partition. The name stays, because the new one is a slice of the
    /// request's frame.
    fn change(&mut self, wanted: Wanted) {
        let topic = self.wanted.topic.clone();
        self.wanted = Wanted { topic, ..wanted };
    }

    /// Whether the response must include the partition; records that it did.
    fn is_news(&mut self, data: &PartitionData) -> bool {
        let moved = self.high_watermark != data.high_watermark
            || self.log_start_offset != data.log_start_offset;
        self.high_watermark = data.high_watermark;
        self.log_start_offset = data.log_start_offset;
        if data.error_code != 0 {
            // A recovered partition counts as changed.
            self.high_watermark = -1;
        }
        moved || has_records(data) || is_redirected(data)
    }
}

fn has_records(data: &PartitionData) -> bool {
    data.records.as_ref().is_some_and(|r| !r.is_empty())
}

/// Whether the client cannot continue here at its offset.
fn is_redirected(data: &PartitionData) -> bool {
    data.error_code != 0 || data.preferred_read_replica != -1 || data.diverging_epoch.epoch != -1
}

fn topic_ref(by_id: bool, name: &StrBytes, id: Uuid) -> TopicRef {
    if by_id { TopicRef::Id(id) } else { TopicRef::Name(name.clone()) }
}

pub(super) fn wanted(request: &FetchRequest, by_id: bool) -> Vec<Wanted> {
    let count = request.topics.iter().map(|t| t.partitions.len()).sum();
    let mut all = Vec::with_capacity(count);
    for topic in &request.topics {
        let topic_ref = topic_ref(by_id, &topic.topic, topic.topic_id);
        for partition in &topic.partitions {
            all.push(Wanted {
                topic: topic_ref.clone(),
                partition: partition.partition,
                current_leader_epoch: partition.current_leader_epoch.max(-1),
                fetch_offset: partition.fetch_offset,
                last_fetched_epoch: partition.last_fetched_epoch,
                max_bytes: partition.partition_max_bytes,
            });
        }
    }
    all
}
