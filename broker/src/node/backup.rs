//! What the object store holds besides segments: restore points, the newest records, and topics
//! that are built from both.

use std::sync::Arc;

use strandline_backup::{
    BucketWatch, Collection, Drills, LineageCheck, RestorePoints, StoreService, StoredTopics,
    StoredTopicsOptions, TailUploads, TierMove,
};
use strandline_log::JournalOptions;
use strandline_replica::tier::{BrokerTier, retention_interval};
use strandline_settings::own_settings::{
    JOURNAL_DIRECT_IO, TIER_DRILL_INTERVAL, TIER_RESTORE_INTERVAL, TIER_TAIL_INTERVAL,
    TIER_TRASH_RETENTION,
};
use strandline_tiering::Tier;
use strandline_tiering::store::CurrentBucket;

use super::Node;

impl Node {
    /// Finds out, before clients are served, whether the store has a newer history than this broker.
    pub(super) async fn check_lineage(&self) {
        let broker = &self.broker;
        let Some(tier) = broker.tier.clone().filter(|_| !broker.is_read_only) else {
            return;
        };
        let (partitions, clock) = (Arc::clone(&broker.partitions), Arc::clone(&broker.clock));
        let check = Arc::new(LineageCheck::new(broker.metadata.clone(), tier, partitions, clock));
        self.background.spawn(Arc::clone(&check).run(self.stop_background.clone()));
        check.delay_start().await;
        // The node starts once, so the cell is empty.
        let _ = self.services.lineage.set(check);
    }

    /// Keeps in the store what a restore needs beside the segments, and deletes what none needs.
    pub(super) fn back_up(&self, tier: &Arc<Tier>, host: BrokerTier, bucket: &Arc<CurrentBucket>) {
        let (broker, stop) = (&self.broker, || self.stop_background.clone());
        let (settings, metadata) = (&broker.settings, || broker.metadata.clone());
        let (tier, clock) = (|| Arc::clone(tier), || Arc::clone(&broker.clock));
        let uploads = Arc::new(TailUploads::new(host, metadata(), tier(), clock()));
        let service =
            StoreService::new(metadata(), tier(), Arc::clone(&uploads), self.link.clone());
        let service = Arc::new(service);
        let _ = self.services.store.set(Arc::clone(&service));
        let points =
            Arc::new(RestorePoints::new(Arc::clone(&service), Arc::clone(settings), clock()));
        let journal = JournalOptions {
            direct_io: settings.get(&JOURNAL_DIRECT_IO),
            ..JournalOptions::new(settings.data_dir())
        };
        let scratch = (settings.data_dir().join("drill"), journal.clone());
        let partitions = Arc::clone(&broker.partitions);
        let drills = Arc::new(Drills::new(Arc::clone(&points), partitions, scratch, clock()));
        broker.metrics.add_source(Box::new(Arc::clone(&drills)));
        let collection = Collection::new(Arc::clone(&service), Arc::clone(bucket));
        let watch = Arc::new(BucketWatch::new(tier(), Arc::clone(bucket), settings));
        self.background.spawn(stop().run_until_cancelled_owned(Arc::clone(&watch).run()));
        self.background.spawn(uploads.run(settings.get(&TIER_TAIL_INTERVAL), stop()));
        self.background
            .spawn(Arc::clone(&points).run(settings.get(&TIER_RESTORE_INTERVAL), stop()));
        self.background.spawn(Arc::clone(&drills).run(settings.get(&TIER_DRILL_INTERVAL), stop()));
        self.background.spawn(collection.run(retention_interval(settings), stop()));
        self.background.spawn(stop().run_until_cancelled_owned(service.serve()));
        let options = StoredTopicsOptions {
            dir: settings.data_dir().join("stored-topics"),
            journal,
            retention: settings.get(&TIER_TRASH_RETENTION),
        };
        let topics = StoredTopics::new(options, metadata(), tier(), Arc::clone(&points), clock());
        let moving = TierMove::new(settings, metadata(), tier(), Arc::clone(&points), clock());
        // The node starts once, so the cells are empty.
        let _ = self.services.tier_move.set(Arc::new(moving));
        let _ = self.services.restore_points.set(points);
        let _ = self.services.stored_topics.set(topics);
        let _ = self.services.drills.set(drills);
        let _ = self.services.bucket.set(watch);
    }
}
