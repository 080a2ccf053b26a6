//! The fourth stage, for a broker that writes to an object store: uploads, restore points, and topics
//! that are built from both.

use std::sync::Arc;
use std::time::Duration;

use strandline_backup::{
    BucketWatch, Collection, Drills, LineageCheck, RestorePoints, StoreHealth, StoreService,
    StoredTopics, StoredTopicsOptions, TailUploads, TierMove, scrub_tails,
};
use strandline_log::JournalOptions;
use strandline_replica::tier::{StoreLocator, retention_interval};
use strandline_resources::PoolName;
use strandline_security::TenantTurns;
use strandline_settings::Key;
use strandline_settings::own_settings::{
    JOURNAL_DIRECT_IO, METADATA_RESERVE, TIER_DRILL_INTERVAL, TIER_SCRUB_INTERVAL,
    TIER_TAIL_INTERVAL, TIER_TRASH_RETENTION, TIER_URL,
};
use strandline_settings::own_settings::{TIER_MERGE_MIN_AGE, TIER_MERGE_RATE};
use strandline_tiering::store::CurrentBucket;
use strandline_tiering::{MergeOptions, Merger};
use strandline_tiering::{ScrubOptions, ScrubSchedule, Scrubber, Tier, TierDriver, TierHost};

use super::{Joined, Process, Replicas};

#[derive(Debug)]
pub(crate) struct StoreServices {
    pub(super) service: Arc<StoreService>,
    pub(crate) restore_points: Arc<RestorePoints>,
    pub(crate) tier_move: TierMove,
    pub(crate) topics: Arc<StoredTopics>,
    /// The clones and undeletes of tenants.
    pub(crate) topic_turns: TenantTurns,
    pub(crate) drills: Arc<Drills>,
    pub(crate) bucket: Arc<BucketWatch>,
    pub(super) versions: Arc<CurrentBucket>,
    pub(crate) lineage: Arc<LineageCheck>,
}

impl StoreServices {
    /// First finds out whether the store has a newer history than this broker.
    pub(crate) async fn start(
        process: &Process,
        joined: &Joined,
        replicas: &Replicas,
    ) -> Option<Self> {
        let Process { settings, supervisor, .. } = process;
        let own = replicas.tier.as_ref().filter(|_| !process.is_read_only)?;
        let (tier, clock) = (|| Arc::clone(own), || Arc::clone(&process.clock));
        let (metadata, partitions) =
            (|| joined.metadata.clone(), || Arc::clone(&replicas.partitions));
        let lineage = Arc::new(LineageCheck::new(metadata(), tier(), partitions(), clock()));
        Arc::clone(&lineage).start(supervisor);
        lineage.delay_start().await;

        let locator = StoreLocator::new(metadata(), settings.get(&TIER_URL).unwrap_or_default());
        let current = Arc::new(CurrentBucket::new(locator));
        keep_segments(process, replicas, own, Arc::clone(&current));
        // Objects in flight are mostly slices of the tail cache.
        let memory = process.pool_bytes(PoolName::TailCache) / 2;
        let uploads =
            Arc::new(TailUploads::new(replicas.host.clone(), metadata(), tier(), clock(), memory));
        Arc::clone(&uploads).start(settings.get(&TIER_TAIL_INTERVAL), supervisor);
        let service = Arc::new(StoreService::new(metadata(), tier(), uploads, joined.link.clone()));
        Arc::clone(&service).start(supervisor);
        let (shared, health) = (Arc::clone(settings), joined.health.clone());
        let memory = process.memory.pool(PoolName::Indexes).charge();
        let restore_points =
            RestorePoints::start(Arc::clone(&service), shared, clock(), health, memory, supervisor);
        let points = || Arc::clone(&restore_points);
        let collection = Collection::new(Arc::clone(&service), Arc::clone(&current));
        collection.start(retention_interval(settings), supervisor);

        let (dir, direct_io) = (settings.data_dir(), settings.get(&JOURNAL_DIRECT_IO));
        let journal = JournalOptions {
            direct_io,
            metadata_reserve_bytes: settings.get(&METADATA_RESERVE).unsigned_abs(),
            ..JournalOptions::new(dir.clone())
        };
        let journal = process.environment.journal_options(journal);
        let drills =
            Drills::new(points(), partitions(), dir.join("drill"), journal.clone(), clock());
        let drills = Arc::new(drills);
        Arc::clone(&drills).start(settings.get(&TIER_DRILL_INTERVAL), supervisor);
        process.metrics.add_source(Box::new(Arc::clone(&drills)));
        let bucket = Arc::new(BucketWatch::new(tier(), Arc::clone(&current), settings));
        Arc::clone(&bucket).start(supervisor);
        joined.health.add(Arc::new(StoreHealth::new(points(), Arc::clone(&bucket))));
        scrub_tails(points(), process.scrub_schedule(&TIER_SCRUB_INTERVAL), supervisor);

        let retention = settings.get(&TIER_TRASH_RETENTION);
        let options = StoredTopicsOptions { dir: dir.join("stored-topics"), journal, retention };
        Some(Self {
            topics: Arc::new(StoredTopics::new(options, metadata(), tier(), points(), clock())),
            topic_turns: TenantTurns::new(4),
            tier_move: TierMove::new(settings, metadata(), tier(), points(), clock()),
            service,
            restore_points,
            drills,
            bucket,
            versions: current,
            lineage,
        })
    }
}

/// Uploads sealed segments, applies the retention to them, merges them and checks them.
fn keep_segments(
    process: &Process,
    replicas: &Replicas,
    tier: &Arc<Tier>,
    bucket: Arc<CurrentBucket>,
) {
    let Process { settings, clock, supervisor, .. } = process;
    let host: Arc<dyn TierHost> = Arc::new(replicas.host.clone());
    let cold_days = settings.storage_classes().into_keys().next();
    let cold_age = cold_days.map(|days| Duration::from_hours(24) * days.unsigned_abs());
    let options = MergeOptions {
        bytes_per_second: settings.get(&TIER_MERGE_RATE),
        min_age: settings.get(&TIER_MERGE_MIN_AGE),
        cold_age,
        bucket: Some(Arc::clone(&bucket)),
    };
    Merger::new(Arc::clone(tier), Arc::clone(&host), Arc::clone(clock), options).start(supervisor);
    let options = ScrubOptions { cold_age, bucket };
    Scrubber::new(Arc::clone(tier), Arc::clone(&host), Arc::clone(clock), options)
        .start(process.scrub_schedule(&TIER_SCRUB_INTERVAL), supervisor);
    let driver = TierDriver::new(Arc::clone(tier), host, Arc::clone(clock));
    driver.with_waker(replicas.partitions.tier_waker().clone()).start(supervisor);
}

impl Process {
    pub(super) fn scrub_schedule(&self, interval: &Key<Duration>) -> ScrubSchedule {
        let (interval, dir) = (self.settings.get(interval), self.settings.data_dir().join("scrub"));
        ScrubSchedule { interval, dir, clock: Arc::clone(&self.clock) }
    }
}
