//! One process of the broker: its partitions and its background jobs.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use futures::FutureExt as _;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use strandline_health::{HealthMonitor, HealthOptions};
use strandline_log::disk::sim::SimDisk;
use strandline_log::{Journal, JournalOptions, PartitionLog};
use strandline_metrics::Metrics;
use strandline_protocol::clock::Clock;
use strandline_replica::tier::{BrokerTier, MetadataManifests, StoreLocator};
use strandline_replica::{Applier, Partition, Partitions};
use strandline_resources::{MemoryBudget, PoolName};
use strandline_supervisor::{Phase, Supervisor};
use strandline_tiering::store::CurrentBucket;
use strandline_tiering::{
    CompactionHost, MergeOutcome, Tier, TierCompactionOptions, TierDriver, TierOptions,
};
use tokio::time::sleep;

use super::world::{CLUSTER, COMPACTED, INCARNATION, PURGED, Site, tp, trace};
use crate::{Collection, Effort, LineageCheck, RestorePoints, StoreService, TailUploads};

#[derive(Clone)]
pub(super) struct Broker {
    site: Arc<Site>,
    supervisor: Supervisor,
    pub(super) journal: Arc<Journal>,
    pub(super) partitions: Arc<Partitions>,
    pub(super) host: BrokerTier,
    pub(super) tier: Arc<Tier>,
    pub(super) points: Arc<RestorePoints>,
}

/// One file holds a whole history. Without the journal's own threads, only one caller at a time could
/// wait for the next file.
const FILE_BYTES: u64 = 2 << 20;

/// A journal on an empty simulated disk.
pub(super) fn new_journal(clock: &Arc<dyn Clock>) -> Arc<Journal> {
    let options = JournalOptions {
        file_size_bytes: FILE_BYTES,
        first_file_size_bytes: FILE_BYTES,
        prealloc_bytes: 0,
        metadata_reserve_bytes: 0,
        tail_cache_bytes: 64 << 10,
        group_bytes: 12 << 10,
        run_bytes_max: 4 << 10,
        batch_bytes_max: 8 << 10,
        threads: false,
        ..JournalOptions::new("/journal")
    };
    let disk = Arc::new(SimDisk::new(0, 256 << 20));
    let (journal, _) = Journal::open(disk, Arc::clone(clock), options).unwrap();
    let _ = journal.maintain();
    journal
}

fn open_tier(site: &Site) -> Arc<Tier> {
    let options = TierOptions {
        machine: INCARNATION,
        is_private: true,
        compresses: false,
        tail_entries_max: 4,
        trash_retention: site.conditions.trash_retention,
        retention_interval: Duration::from_millis(5_003),
        ..TierOptions::new(CLUSTER)
    };
    let manifests = Arc::new(MetadataManifests::new(site.metadata.clone(), &site.settings));
    Tier::open(site.store.clone(), options, manifests, Arc::clone(&site.clock))
}

/// Restore points without their own timer, so that the test learns which are called complete.
async fn points_on_request(site: &Site, service: Arc<StoreService>) -> Arc<RestorePoints> {
    let stopped = Supervisor::default();
    stop(&stopped).await;
    let health = HealthMonitor::start(HealthOptions {
        metadata: site.metadata.clone(),
        settings: Arc::clone(&site.settings),
        supervisor: stopped.clone(),
        link: None,
    });
    let memory = MemoryBudget::new(128 << 20).pool(PoolName::Indexes).charge();
    RestorePoints::start(
        service,
        site.settings.clone(),
        site.clock.clone(),
        health,
        memory,
        &stopped,
    )
}

async fn stop(supervisor: &Supervisor) {
    for phase in [Phase::Clients, Phase::Background, Phase::Replication] {
        assert_eq!(supervisor.stop(phase, Duration::from_secs(600)).await, [""; 0]);
    }
}

impl Broker {
    pub(super) async fn start(site: &Arc<Site>, journal: Arc<Journal>) -> Self {
        let metadata = || site.metadata.clone();
        let clock = || Arc::clone(&site.clock);
        let supervisor = Supervisor::default();
        let partitions = Arc::new(Partitions::default());
        let metrics = Arc::new(Metrics::new(10));
        let mut applier = Applier::new(
            site.settings.clone(),
            1,
            metadata(),
            journal.clone(),
            partitions.clone(),
            metrics,
        );
        let mut changes = applier.changes();
        applier.start().unwrap();
        supervisor.spawn("applier", Phase::Background, async move {
            while changes.changed().await.is_ok() {
                applier.apply().unwrap();
            }
        });
        let tier = open_tier(site);
        let host = BrokerTier::new(partitions.clone(), metadata(), journal.clone(), clock());
        Arc::new(LineageCheck::new(metadata(), tier.clone(), partitions.clone(), clock()))
            .start(&supervisor);
        let driver = TierDriver::new(tier.clone(), Arc::new(host.clone()), clock());
        driver.with_waker(partitions.tier_waker().clone()).start(&supervisor);
        let uploads =
            Arc::new(TailUploads::new(host.clone(), metadata(), tier.clone(), clock(), 64 << 20));
        Arc::clone(&uploads).start(site.conditions.tail_interval, &supervisor);
        let service = Arc::new(StoreService::new(metadata(), tier.clone(), uploads, None));
        let bucket = CurrentBucket::new(StoreLocator::new(metadata(), "memory".to_owned()));
        Collection::new(service.clone(), Arc::new(bucket))
            .start(Duration::from_millis(7_001), &supervisor);
        let points = points_on_request(site, service).await;
        let broker =
            Self { site: Arc::clone(site), supervisor, journal, partitions, host, tier, points };
        broker.supervisor.spawn("points", Phase::Background, broker.clone().make_points());
        broker.supervisor.spawn("rewrites", Phase::Background, broker.clone().rewrite());
        broker
    }

    /// Ends all jobs wherever they are. Their requests may still reach the store.
    pub(super) async fn crash(&self) {
        stop(&self.supervisor).await;
        // Paused time advances only after the blocking work has ended.
        sleep(Duration::from_millis(1)).await;
        self.partitions.all().iter().for_each(|partition| partition.resign());
    }

    pub(super) fn partition(&self, topic: usize) -> Arc<Partition> {
        self.partitions.get(&tp(topic)).unwrap()
    }

    /// Up to where the broker believes that the store has the records of a topic.
    pub(super) fn stored_end(&self, topic: usize) -> i64 {
        self.host.next_unstored(&self.partition(topic)).unwrap_or(0)
    }

    /// Returns whether the point was written and called complete.
    pub(super) async fn take_point(&self) -> bool {
        let taken = self.points.take(Effort::Routine).boxed().await;
        trace(&self.site.clock, format_args!("{taken:?}"));
        let Ok(taken) = taken else { return false };
        let is_complete = taken.incomplete.is_empty();
        self.site.reach("incomplete point", !is_complete);
        self.site.complete.lock().extend(is_complete.then_some(taken.created_ms));
        is_complete
    }

    async fn make_points(self) {
        loop {
            self.take_point().await;
            sleep(self.site.conditions.point_interval).await;
        }
    }

    /// Compacts and merges far sooner than the broker's schedules do. A failure of the store or a
    /// change of the leader may end any attempt.
    async fn rewrite(self) {
        let mut random = SmallRng::seed_from_u64(self.site.conditions.seed);
        loop {
            sleep(Duration::from_millis(random.random_range(100..4_000))).await;
            self.compact(*[1, 1 << 20].choose(&mut random).unwrap()).boxed().await;
            self.merge(random.random_range(2..6)).boxed().await;
        }
    }

    async fn compact(&self, segment_bytes: u64) {
        let Some(epoch) = self.partition(COMPACTED).leader_epoch() else { return };
        let options = TierCompactionOptions {
            end_offset: None,
            now_ms: self.site.clock.unix_millis(),
            delete_retention_ms: 1_000,
            lag_ms: 0,
            deletes_below: i64::MAX,
            key_bytes_max: 1 << 10,
            message_bytes_max: usize::MAX,
            spill: None,
            segment_bytes,
            retention_ms: None,
        };
        let compacted = self.tier.compact(tp(COMPACTED), epoch, options, self).await;
        self.site.reach("compacted", matches!(compacted, Ok(Some(_))));
    }

    /// Merges the newest `count` objects.
    async fn merge(&self, count: usize) {
        let Some(epoch) = self.partition(PURGED).leader_epoch() else { return };
        let entries = self.tier.segments(tp(PURGED), self.site.log_start(PURGED), usize::MAX).await;
        let entries = entries.unwrap_or_default();
        if let Some(first) = entries.len().checked_sub(count) {
            let merged = self.tier.merge(tp(PURGED), epoch, &entries[first..]).await;
            self.site.reach("merged", matches!(merged, Ok(MergeOutcome::Merged)));
        }
    }
}

#[async_trait]
impl CompactionHost for Broker {
    async fn run(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    async fn worked(&self, _: u64) -> bool {
        true
    }

    fn local_log(&self) -> Option<Arc<PartitionLog>> {
        self.journal.log(&tp(COMPACTED))
    }
}
