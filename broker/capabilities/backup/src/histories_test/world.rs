//! A broker, what outlives its restarts, and the reference.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use strandline_log::Journal;
use strandline_metadata::records::{
    CreateTopic, InitCluster, PartitionAssignment, RegisterBroker, config_values,
};
use strandline_metadata::{Metadata, MetadataOptions, level};
use strandline_protocol::clock::Clock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_settings::{Loader, Machine, Profile, Settings};
use tokio::time::{Instant, sleep};

use super::broker::{Broker, new_journal};
use super::reference::Reference;
use super::store::UnreliableStore;

pub(super) const CLUSTER: Uuid = Uuid([7; 16]);
pub(super) const INCARNATION: Uuid = Uuid([8; 16]);

/// The topics, each with one partition. Retention and DeleteRecords shorten the first.
pub(super) const PURGED: usize = 0;
pub(super) const COMPACTED: usize = 1;
pub(super) const TOPICS: [usize; 2] = [PURGED, COMPACTED];

const STEPS: usize = 80;

/// Later than the real times of the objects in memory, so that no grace period protects them.
const START_MS: i64 = 8_000_000_000_000;

pub(super) fn tp(topic: usize) -> TopicPartition {
    TopicPartition { topic_id: Uuid([u8::try_from(topic).unwrap() + 1; 16]), partition: 0 }
}

pub(super) fn trace(clock: &Arc<dyn Clock>, what: std::fmt::Arguments<'_>) {
    static IS_ON: LazyLock<bool> = LazyLock::new(|| std::env::var_os("STRANDLINE_TRACE").is_some());
    if *IS_ON {
        println!("{:>7} {what}", clock.monotonic().as_millis());
    }
}

/// Follows the paused time of the runtime.
#[derive(Debug)]
struct PausedClock(Instant);

impl Clock for PausedClock {
    fn unix_millis(&self) -> i64 {
        START_MS + i64::try_from(self.monotonic().as_millis()).unwrap()
    }

    fn monotonic(&self) -> Duration {
        self.0.elapsed()
    }
}

/// What differs between histories, apart from their steps.
#[derive(Debug, Clone, Copy)]
pub(super) struct Conditions {
    pub(super) seed: u64,
    pub(super) level: i32,
    pub(super) fault_rate: f64,
    pub(super) snapshot_delay: Duration,
    pub(super) tail_interval: Duration,
    pub(super) point_interval: Duration,
    pub(super) trash_retention: Duration,
    pub(super) retention_ms: i64,
    /// The share of the batches that are in transactions.
    pub(super) transactional: f64,
}

/// What outlives a broker.
pub(super) struct Site {
    pub(super) conditions: Conditions,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) settings: Arc<Settings>,
    pub(super) metadata: Metadata,
    pub(super) store: Arc<UnreliableStore>,
    /// The times of the points that were called complete.
    pub(super) complete: Mutex<BTreeSet<i64>>,
    reached: Mutex<BTreeSet<&'static str>>,
}

pub(super) struct World {
    pub(super) random: SmallRng,
    pub(super) site: Arc<Site>,
    pub(super) broker: Broker,
    /// For all restores, because opening a journal takes longer than one of them.
    pub(super) scratch: Arc<Journal>,
    pub(super) reference: Reference,
    /// The references that unclean elections have ended, each with its last metadata index.
    pub(super) former: Vec<(u64, Reference)>,
    /// The offset of the last DeleteRecords.
    pub(super) deleted_below: i64,
}

impl Conditions {
    fn choose(random: &mut SmallRng) -> Self {
        let mut millis = |choices: &[u64]| Duration::from_millis(*choices.choose(random).unwrap());
        Self {
            snapshot_delay: millis(&[3, 700, 4_000]),
            tail_interval: millis(&[3_010, 8_030]),
            point_interval: millis(&[4_000, 15_000]),
            trash_retention: millis(&[2_000, 30_000, 3_600_000]),
            retention_ms: *[-1, -1, 4_000, 20_000].choose(random).unwrap(),
            fault_rate: *[0.0, 0.01, 0.025].choose(random).unwrap(),
            transactional: *[0.0, 0.5, 0.9].choose(random).unwrap(),
            seed: random.random(),
            level: level::MAX,
        }
    }
}

impl Site {
    pub(super) fn reach(&self, event: &'static str, has_happened: bool) {
        self.reached.lock().extend(has_happened.then_some(event));
    }

    pub(super) fn log_start(&self, topic: usize) -> i64 {
        self.metadata.tables().partition_state(&tp(topic)).log_start_offset
    }

    /// Registers the broker, which then leads in new epochs if it was fenced.
    pub(super) async fn register(&self) {
        let register = RegisterBroker {
            broker_id: 1,
            incarnation: INCARNATION,
            level_min: level::MIN,
            level_max: level::MAX,
            ..RegisterBroker::default()
        };
        self.metadata.propose(register).await.unwrap();
    }

    async fn create_topic(&self, topic: usize, policy: &str) {
        let configs = BTreeMap::from([
            ("cleanup.policy".to_owned(), policy.to_owned()),
            ("remote.storage.enable".to_owned(), "true".to_owned()),
            ("retention.ms".to_owned(), self.conditions.retention_ms.to_string()),
        ]);
        let create = CreateTopic {
            topic_id: tp(topic).topic_id,
            name: policy.into(),
            partitions: vec![PartitionAssignment { replicas: vec![1] }],
            configs: config_values(&configs),
            ..CreateTopic::default()
        };
        self.metadata.propose(create).await.unwrap();
    }
}

impl World {
    pub(super) async fn new(conditions: Conditions) -> Self {
        let Conditions { seed, fault_rate, snapshot_delay, .. } = conditions;
        let clock: Arc<dyn Clock> = Arc::new(PausedClock(Instant::now()));
        trace(&clock, format_args!("{conditions:?}"));
        let mut settings = Loader::new(Profile::Server, Machine::default());
        settings.set("tier.url=memory").unwrap();
        let store = UnreliableStore {
            objects: Arc::default(),
            deleted: Arc::default(),
            clock: clock.clone(),
            seed,
            fault_rate,
        };
        let site = Arc::new(Site {
            conditions,
            settings: Arc::new(settings.finish().unwrap()),
            metadata: Metadata::simulated(
                MetadataOptions::new("", 1, INCARNATION),
                &clock,
                snapshot_delay,
            ),
            store: Arc::new(store),
            complete: Mutex::default(),
            reached: Mutex::default(),
            clock,
        });
        site.metadata
            .propose(InitCluster { cluster_id: CLUSTER, level: conditions.level })
            .await
            .unwrap();
        site.register().await;
        site.create_topic(PURGED, "delete").await;
        site.create_topic(COMPACTED, "compact").await;
        let world = Self {
            random: SmallRng::seed_from_u64(seed),
            broker: Broker::start(&site, new_journal(&site.clock)).await,
            scratch: new_journal(&site.clock),
            reference: Reference::default(),
            former: Vec::new(),
            deleted_below: 0,
            site,
        };
        world.init_producers().await;
        world
    }

    /// Plays the history of a seed, and returns what it has been through.
    pub(super) async fn play(seed: u64) -> Result<BTreeSet<&'static str>, String> {
        let mut world = Self::new(Conditions::choose(&mut SmallRng::seed_from_u64(seed))).await;
        for _ in 0..STEPS {
            let pause_max = *[20, 300, 4_000].choose(&mut world.random).unwrap();
            sleep(Duration::from_millis(world.random.random_range(1..pause_max))).await;
            Box::pin(world.step()).await?;
        }
        world.check_newest().await?;
        world.check_every_point().await?;
        world.site.reach("objects collected", world.broker.tier.stats().deleted_objects > 0);
        if world.site.metadata.topology().is_store_ahead() {
            return Err("the store counts as ahead of the cluster".to_owned());
        }
        Ok(world.site.reached.lock().clone())
    }
}
