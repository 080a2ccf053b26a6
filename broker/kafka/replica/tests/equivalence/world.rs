//! Two replicas of a topic, their object store, and the reference.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use object_store::memory::InMemory;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use strandline_log::disk::sim::SimDisk;
use strandline_log::{Journal, JournalOptions, PartitionLog, PartitionLogOptions};
use strandline_metrics::Counter;
use strandline_protocol::clock::{Clock as _, ManualClock};
use strandline_protocol::{ErrorCode, TopicPartition, Uuid};
use strandline_replica::read::{MarkersAhead, Originals, Readable};
use strandline_resources::{Blocking, MemoryBudget};
use strandline_tiering::{ChunkCacheOptions, Tier, TierOptions};

use crate::memory_log::MemoryLog;
use crate::reference::Reference;

pub(crate) const PARTITIONS: usize = 2;
pub(crate) const CLUSTER: Uuid = Uuid([7; 16]);
pub(crate) const BATCH_BYTES_MAX: usize = 8 << 10;

const STEPS: usize = 40;
const FINAL_READS: usize = 4;

pub(crate) fn tp(index: usize) -> TopicPartition {
    TopicPartition { topic_id: Uuid([9; 16]), partition: index.try_into().unwrap() }
}

pub(crate) fn checksum(value: &[u8]) -> u32 {
    value.iter().fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(u32::from(*byte)))
}

/// One broker.
pub(crate) struct Node {
    pub(crate) disk: SimDisk,
    pub(crate) journal: Arc<Journal>,
    pub(crate) markers: MarkersAhead,
}

pub(crate) struct World {
    pub(crate) random: SmallRng,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) store: Arc<InMemory>,
    pub(crate) manifests: Arc<MemoryLog>,
    /// Both brokers use it, since only the leader writes.
    pub(crate) tier: Arc<Tier>,
    pub(crate) memory: MemoryBudget,
    pub(crate) blocking: Blocking,
    pub(crate) originals: Originals,
    pub(crate) unpacked: Counter,
    /// `packing.enable`.
    pub(crate) packs: bool,
    pub(crate) nodes: [Node; 2],
    pub(crate) leader: usize,
    pub(crate) leader_epoch: i32,
    pub(crate) references: [Reference; PARTITIONS],
    /// Transactions that have ended.
    pub(crate) decisions: i64,
    /// `cleanup.policy` has `compact`.
    pub(crate) is_compacted: bool,
    /// Some steps store what earlier versions did: batches without a largest timestamp, and footers that
    /// miss an open transaction.
    pub(crate) has_old_data: bool,
    pub(crate) reached: BTreeSet<&'static str>,
}

/// A partition on one broker.
pub(crate) struct Replica {
    log: Arc<PartitionLog>,
    leader_epoch: Option<i32>,
}

impl Node {
    pub(crate) fn open(disk: SimDisk, clock: &Arc<ManualClock>) -> Self {
        let mut options = JournalOptions::new("/journal");
        (options.file_size_bytes, options.first_file_size_bytes) = (64 << 10, 64 << 10);
        (options.prealloc_bytes, options.metadata_reserve_bytes) = (0, 0);
        (options.tail_cache_bytes, options.footer_cache_bytes) = (64 << 10, 64 << 10);
        (options.group_bytes, options.run_bytes_max) = (12 << 10, 4 << 10);
        (options.batch_bytes_max, options.threads) = (BATCH_BYTES_MAX, false);
        let (journal, report) =
            Journal::open(Arc::new(disk.clone()), clock.clone(), options).unwrap();
        assert!(!report.is_damaged(), "{report:?}");
        for index in 0..PARTITIONS {
            journal.create_log(tp(index), PartitionLogOptions::default()).unwrap();
        }
        Self { disk, journal, markers: MarkersAhead::default() }
    }
}

pub(crate) fn open_tier(
    store: &Arc<InMemory>,
    manifests: &Arc<MemoryLog>,
    clock: &Arc<ManualClock>,
    seed: u64,
) -> Arc<Tier> {
    let options = TierOptions {
        chunk_cache: ChunkCacheOptions { memory_bytes: 16 << 20, files: None },
        compresses: seed.is_multiple_of(8),
        seed: Some(seed),
        ..TierOptions::new(CLUSTER)
    };
    Tier::open(store.clone(), options, manifests.clone(), clock.clone())
}

impl World {
    pub(crate) fn new(seed: u64) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let clock = Arc::new(ManualClock::new(1_750_000_000_000));
        let (store, manifests) = (Arc::new(InMemory::new()), MemoryLog::new());
        let unpacked = Counter::default();
        let mut world = Self {
            // So small that it also evicts.
            originals: Originals::new(&MemoryBudget::new(1 << 20), unpacked.clone()),
            unpacked,
            packs: !seed.is_multiple_of(3),
            tier: open_tier(&store, &manifests, &clock, random.random()),
            nodes: [(); 2].map(|()| Node::open(SimDisk::new(random.random(), 16 << 20), &clock)),
            memory: MemoryBudget::new(128 << 20),
            blocking: Blocking::new(1),
            leader: 0,
            leader_epoch: 0,
            references: Default::default(),
            decisions: 0,
            is_compacted: random.random_bool(0.7),
            has_old_data: random.random_bool(0.4),
            reached: BTreeSet::new(),
            random,
            clock,
            store,
            manifests,
        };
        world.elect(0);
        world
    }

    /// Plays the history of a seed.
    pub(crate) async fn play(seed: u64) -> Result<Self, String> {
        let mut world = Self::new(seed);
        for number in 0..STEPS {
            let failed = |error| format!("step {number}: {error}");
            world.step().await.map_err(failed)?;
            world.consume().await.map_err(failed)?;
        }
        world.move_to_store().await;
        for _ in 0..FINAL_READS {
            world.consume().await.map_err(|error| format!("from the store alone: {error}"))?;
        }
        Ok(world)
    }

    /// Begins a leader epoch. As in the broker, the new leader applies the committed log starts.
    pub(crate) fn elect(&mut self, leader: usize) {
        (self.leader, self.leader_epoch) = (leader, self.leader_epoch + 1);
        for index in 0..PARTITIONS {
            self.manifests.set_leader_epoch(tp(index), self.leader_epoch);
            self.log(1 - leader, index).follow();
            let log = self.log(leader, index);
            log.lead(self.leader_epoch);
            self.references[index].epochs.push((self.leader_epoch, log.log_end_offset()));
            log.set_log_start_offset(self.references[index].log_start, 0).unwrap();
        }
    }

    pub(crate) fn log(&self, node: usize, index: usize) -> Arc<PartitionLog> {
        self.nodes[node].journal.log(&tp(index)).unwrap()
    }

    pub(crate) fn replica(&self, node: usize, index: usize) -> Replica {
        let leader_epoch = (node == self.leader).then_some(self.leader_epoch);
        Replica { log: self.log(node, index), leader_epoch }
    }

    pub(crate) fn now_ms(&self) -> i64 {
        self.clock.unix_millis()
    }

    pub(crate) fn reach(&mut self, event: &'static str, has_happened: bool) {
        self.reached.extend(has_happened.then_some(event));
    }
}

impl Readable for Replica {
    fn log(&self) -> &Arc<PartitionLog> {
        &self.log
    }

    /// Each step ends with its records on both disks.
    fn high_watermark(&self) -> i64 {
        self.log.durable_end_offset()
    }

    fn leader_epoch(&self) -> Option<i32> {
        self.leader_epoch
    }

    fn check_read_epoch(&self, _: i32) -> Result<bool, ErrorCode> {
        Ok(self.leader_epoch.is_some())
    }

    fn batch_bytes_max(&self) -> usize {
        // The limit of the first partition was lowered after its large batches were written.
        if self.log.topic_partition() == tp(0) { 100 } else { BATCH_BYTES_MAX }
    }

    fn is_linked(&self) -> bool {
        false
    }

    fn has_lost_records(&self) -> bool {
        false
    }

    fn topic_label(&self) -> Cow<'_, str> {
        "topic".into()
    }
}
