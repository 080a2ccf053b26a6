//! Goal: clones, their sources and deleted topics share objects, and no order of deletions removes
//! an object that another topic still needs (I20). Method: random runs in which a few topics are
//! written, cloned and trimmed by retention, and each is compared with a reference log after every
//! step. When all of them are deleted, the store is empty. A restore point is a copy of the
//! manifests: what they refer to must be readable for as long as the point is kept.
//!
//! `STRANDLINE_SEEDS` is the number of seeds, `STRANDLINE_SEED` replays one.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use strandline_protocol::clock::Clock as _;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{ManifestState, TierOptions};

use crate::model::{block_on, run_seeds};
use crate::support::{Fixture, MemoryLog, Shape, TestLog, collect, options, read_from};

const STEPS: usize = 120;

const HOUR: Duration = Duration::from_secs(3_600);

const RETENTION: Duration = Duration::from_secs(24 * 3_600);

#[derive(Clone)]
struct Topic {
    tp: TopicPartition,
    log: TestLog,
    start: i64,
    leader_epoch: i32,
    /// Its objects are kept for a while.
    deleted_ms: Option<i64>,
    origins: Vec<Uuid>,
}

struct World {
    rng: SmallRng,
    fixture: Fixture,
    topics: Vec<Topic>,
    created: u8,
    restore_points: Vec<RestorePoint>,
    ignored: Ignored,
}

struct RestorePoint {
    taken_ms: i64,
    manifests: Arc<MemoryLog>,
    topics: Vec<Topic>,
}

/// What a broken build ignores.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ignored {
    Nothing,
    Clones,
    RestorePoints,
}

impl World {
    fn new(seed: u64, ignored: Ignored) -> Self {
        let options = TierOptions {
            tail_entries_max: 3,
            page_entries_max: 4,
            trash_retention: RETENTION,
            orphan_grace: HOUR,
            seed: Some(seed),
            ..options()
        };
        let log = MemoryLog::new();
        let store = Arc::new(object_store::memory::InMemory::new());
        let fixture = Fixture::over(store, log, options);
        Self {
            rng: SmallRng::seed_from_u64(seed),
            fixture,
            topics: Vec::new(),
            created: 0,
            restore_points: Vec::new(),
            ignored,
        }
    }

    /// An id that no topic has had.
    fn next_tp(&mut self) -> TopicPartition {
        self.created += 1;
        TopicPartition { topic_id: Uuid([self.created; 16]), partition: 0 }
    }

    fn choose(&mut self, is_deleted: bool) -> Option<usize> {
        let found: Vec<usize> = (0..self.topics.len())
            .filter(|at| self.topics[*at].deleted_ms.is_some() == is_deleted)
            .collect();
        (!found.is_empty()).then(|| found[self.rng.random_range(0..found.len())])
    }

    async fn step(&mut self) {
        match self.rng.random_range(0..100) {
            0..10 if self.topics.len() < 6 => {
                let tp = self.next_tp();
                self.fixture.log.create(tp, 0, ManifestState::default(), Vec::new());
                let log = TestLog::default();
                let (start, leader_epoch, deleted_ms) = (0, 0, None);
                self.topics.push(Topic {
                    tp,
                    log,
                    start,
                    leader_epoch,
                    deleted_ms,
                    origins: Vec::new(),
                });
            }
            0..45 => self.write().await,
            45..57 => self.clone_topic().await,
            57..70 => self.cut().await,
            70..77 => {
                let now = self.fixture.clock.unix_millis();
                if let Some(at) = self.choose(false) {
                    self.topics[at].deleted_ms = Some(now);
                }
            }
            77..83 => self.undelete().await,
            83..87 => self.restore_points.push(RestorePoint {
                taken_ms: self.fixture.clock.unix_millis(),
                manifests: self.fixture.log.copy(),
                topics: self.topics.clone(),
            }),
            _ => {
                let hours = self.rng.random_range(1..20);
                self.fixture.clock.advance(HOUR * hours);
                self.clean().await;
                self.check_restore_points().await;
            }
        }
        Self::check(&self.fixture, &self.topics).await;
    }

    async fn write(&mut self) {
        let Some(at) = self.choose(false) else { return };
        let topic = &mut self.topics[at];
        let base = topic.log.end_offset;
        let shape = Shape { gaps: 0, ..Shape::default() };
        let batches = self.rng.random_range(1..4);
        topic.log.grow(&mut self.rng, batches, shape, topic.leader_epoch);
        let segment = topic.log.segment(base, topic.log.end_offset);
        self.fixture.tier.upload(topic.tp, topic.leader_epoch, segment).await.unwrap();
    }

    async fn clone_topic(&mut self) {
        let Some(at) = self.choose(false).filter(|_| self.topics.len() < 8) else { return };
        let source = self.topics[at].clone();
        let tp = self.next_tp();
        let tier = &self.fixture.tier;
        let mut entries = tier.segments(source.tp, source.start, usize::MAX).await.unwrap();
        for entry in entries.iter_mut().filter(|entry| entry.topic_id == Uuid::ZERO) {
            entry.topic_id = source.tp.topic_id;
        }
        let origins = [source.origins.clone(), vec![source.tp.topic_id]].concat();
        self.make(Topic { tp, origins, ..source }, 0, entries).await;
    }

    async fn undelete(&mut self) {
        let Some(at) = self.choose(true) else { return };
        let topic = self.topics.remove(at);
        let age = self.fixture.clock.unix_millis() - topic.deleted_ms.unwrap();
        if Duration::from_millis(age.unsigned_abs()) >= RETENTION / 4 * 3 {
            return self.topics.push(topic);
        }
        let tier = &self.fixture.tier;
        let entries = tier.segments(topic.tp, topic.start, usize::MAX).await.unwrap();
        let version = tier.range(topic.tp).unwrap().map_or(0, |range| range.version);
        tier.supersede(tier, topic.tp, topic.leader_epoch, topic.start).await.unwrap();
        self.make(topic, version, entries).await;
    }

    async fn make(
        &mut self,
        topic: Topic,
        version: i64,
        entries: Vec<strandline_tiering::SegmentEntry>,
    ) {
        let leader_epoch = topic.leader_epoch + 1;
        let written =
            self.fixture.tier.write_history(topic.tp, topic.leader_epoch, version, entries, &[]);
        let root = written.await.unwrap();
        let end = root.as_ref().map_or(0, |root| root.end_offset);
        let state = ManifestState {
            log_start_offset: topic.start,
            tiered_end_offset: end,
            version: version + 1,
            root,
            ..ManifestState::default()
        };
        let mut log = topic.log.clone();
        if end == 0 {
            log = TestLog { end_offset: topic.start, ..TestLog::default() };
        }
        self.fixture.log.create(topic.tp, leader_epoch, state, topic.origins.clone());
        self.topics.push(Topic { log, leader_epoch, deleted_ms: None, ..topic });
    }

    /// Applies retention, or deletes records.
    async fn cut(&mut self) {
        let Some(at) = self.choose(false) else { return };
        let topic = &mut self.topics[at];
        topic.start = self.rng.random_range(topic.start..=topic.log.end_offset);
        self.fixture.log.set_log_start(topic.tp, topic.start);
        self.fixture.tier.retain(topic.tp, topic.leader_epoch, topic.start).await.unwrap();
    }

    /// The periodic maintenance of the brokers.
    async fn clean(&mut self) {
        let (tier, now) = (&self.fixture.tier, self.fixture.clock.unix_millis());
        let is_kept = |since: i64| now - since < RETENTION.as_millis() as i64;
        // The newest point before the window stays.
        let expired = self.restore_points.iter().filter(|point| !is_kept(point.taken_ms)).count();
        self.restore_points.drain(..expired.saturating_sub(1));
        let log = &self.fixture.log;
        for topic in &mut self.topics {
            if topic.deleted_ms.is_some_and(|deleted| !is_kept(deleted)) {
                log.forget(topic.tp);
            } else if topic.deleted_ms.is_none() {
                topic.leader_epoch += i32::from(self.rng.random_bool(0.3));
                log.set_leader_epoch(topic.tp, topic.leader_epoch);
                tier.retain(topic.tp, topic.leader_epoch, topic.start).await.unwrap();
                tier.sweep(topic.tp, topic.leader_epoch, Default::default()).await.unwrap();
            }
        }
        self.topics.retain(|topic| topic.deleted_ms.is_none_or(is_kept));
        for tp in tier.collector().stored_partitions().await.unwrap() {
            let mut roots = log.roots(tp);
            if self.ignored == Ignored::Clones {
                roots.manifests.clear();
            }
            let points =
                self.restore_points.iter().filter(|_| self.ignored != Ignored::RestorePoints);
            for of_point in points.map(|point| point.manifests.roots(tp)) {
                roots.manifests.extend(of_point.live.map(|(_, manifest)| (tp, manifest)));
                roots.manifests.extend(of_point.manifests);
            }
            collect(tier, tp, &roots, now).await.unwrap();
        }
    }

    async fn check_restore_points(&mut self) {
        for point in &self.restore_points {
            let store = Arc::clone(&self.fixture.store);
            let restored = Fixture::over(store, Arc::clone(&point.manifests), options());
            Self::check(&restored, &point.topics).await;
        }
    }

    async fn check(fixture: &Fixture, topics: &[Topic]) {
        for topic in topics.iter().filter(|topic| topic.deleted_ms.is_none()) {
            let tier = &fixture.tier;
            let end = tier.tiered_end_offset(topic.tp);
            if end <= topic.start {
                continue;
            }
            // What is read may come from a cache.
            let stored = tier.stored_until(topic.tp, topic.start, end, usize::MAX).await;
            assert_eq!(stored.unwrap(), end, "{:?} is lost", topic.tp);
            let read = read_from(tier, topic.tp, topic.start, end, 50_000).await;
            let read = read.unwrap_or_else(|error| panic!("{:?} is lost: {error}", topic.tp));
            assert!(read == topic.log.expected(topic.start, end), "{:?} differs", topic.tp);
        }
    }

    /// Everything is deleted, and nothing stays in the store.
    async fn end(&mut self) {
        let now = self.fixture.clock.unix_millis();
        for topic in &mut self.topics {
            topic.deleted_ms.get_or_insert(now);
        }
        self.restore_points.clear();
        for _ in 0..2 {
            self.fixture.clock.advance(RETENTION);
            self.clean().await;
        }
        assert!(self.topics.is_empty(), "{} topics are never forgotten", self.topics.len());
        let left: Vec<_> = self.fixture.store.list(None).collect().await;
        let left: Vec<_> = left.into_iter().map(|meta| meta.unwrap().location).collect();
        assert_eq!(left.len(), 1, "only the owner stays: {left:?}");
    }
}

fn run_seed(seed: u64, ignored: Ignored) {
    block_on(async {
        let mut world = World::new(seed, ignored);
        for _ in 0..STEPS {
            world.step().await;
        }
        world.end().await;
    });
}

#[test]
fn nothing_disappears_that_another_topic_needs() {
    run_seeds(|seed| run_seed(seed, Ignored::Nothing));
}

#[test]
#[cfg_attr(not(long_searches), ignore = "a long search, for the profile `ci`")]
fn a_collector_that_ignores_clones_or_restore_points_is_caught() {
    for ignored in [Ignored::Clones, Ignored::RestorePoints] {
        let is_caught = |seed: &u64| std::panic::catch_unwind(|| run_seed(*seed, ignored)).is_err();
        let seed = (0..200).find(is_caught).expect("something that is needed is deleted");
        println!("caught by seed {seed}");
    }
}
