//! Background tasks that change logs and objects. A read-only replica runs none of them: it follows
//! a cluster that does.

use std::sync::Arc;
use std::time::Duration;

use strandline_backup::{FollowedManifests, ReadOnlyOptions, ReadOnlyReplica};
use strandline_replica::compaction::Compactor;
use strandline_replica::tier::{BrokerTier, DeletedTopics, StoreLocator, UntieredRetention};
use strandline_settings::own_settings::{TIER_SCRUB_INTERVAL, TIER_TAIL_INTERVAL, TIER_URL};
use strandline_tiering::store::CurrentBucket;
use strandline_tiering::{ScrubOptions, Scrubber, TierDriver, TierHost};

use super::Node;

impl Node {
    /// Starts recoveries, retention, compaction, uploads and the backup.
    pub(super) fn maintain(&self, host: &BrokerTier) {
        let broker = &self.broker;
        let recovery = Arc::clone(&broker.recovery).run();
        self.background.spawn(broker.stopping.clone().run_until_cancelled_owned(recovery));
        let retention = UntieredRetention::new(host.clone(), &broker.settings);
        self.background.spawn(retention.run(self.stop_background.clone()));
        let compactor = Compactor::new(
            Arc::clone(&broker.partitions),
            broker.metadata.clone(),
            Arc::clone(&broker.settings),
            Arc::clone(&broker.clock),
            broker.tier.clone(),
            (&broker.memory, &broker.metrics),
        );
        self.background.spawn(compactor.run(self.stop_background.clone()));
        let (metadata, tier) = (broker.metadata.clone(), broker.tier.clone());
        let deleted = DeletedTopics::new(host.clone(), metadata, tier, broker.node_id);
        self.background.spawn(deleted.run(self.stop_background.clone()));
        if let Some(tier) = &broker.tier {
            let url = broker.settings.get(&TIER_URL).unwrap_or_default();
            let bucket =
                Arc::new(CurrentBucket::new(StoreLocator::new(broker.metadata.clone(), url)));
            self.back_up(tier, host.clone(), &bucket);
            let host: Arc<dyn TierHost> = Arc::new(host.clone());
            let (tier, clock) = (Arc::clone(tier), Arc::clone(&broker.clock));
            let interval = broker.settings.get(&TIER_SCRUB_INTERVAL);
            let cold_days = broker.settings.storage_classes().into_keys().next();
            let cold_age = cold_days.map(|days| Duration::from_hours(24) * days.unsigned_abs());
            let options = ScrubOptions { interval, cold_age, bucket };
            let scrubber =
                Scrubber::new(Arc::clone(&tier), Arc::clone(&host), Arc::clone(&clock), options);
            self.background.spawn(scrubber.run(self.stop_tier.subscribe()));
            let task = TierDriver::new(tier, host, clock)
                .with_waker(broker.partitions.tier_waker().clone());
            self.background.spawn(task.run(self.stop_tier.subscribe()));
        }
    }

    /// Makes a read-only replica ready.
    pub(super) async fn follow_original(&self, manifests: Option<Arc<FollowedManifests>>) {
        let broker = &self.broker;
        let Some((manifests, tier)) = manifests.zip(broker.tier.clone()) else {
            return;
        };
        let starting = ReadOnlyReplica::start(ReadOnlyOptions {
            tail_interval: broker.settings.get(&TIER_TAIL_INTERVAL),
            metadata: broker.metadata.clone(),
            journal: Arc::clone(&broker.journal),
            partitions: Arc::clone(&broker.partitions),
            tier,
            manifests,
            clock: Arc::clone(&broker.clock),
        });
        self.background.spawn(Box::pin(starting).await.run(self.stop_background.clone()));
        self.readiness.set(true);
    }
}
