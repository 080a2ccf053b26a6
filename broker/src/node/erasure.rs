//! The tasks that remove erased and deleted records.

use std::sync::Arc;

use futures::FutureExt as _;
use strandline_backup::StoreEraser;
use strandline_erasure::{Completion, DataDirectory, ErasureMetrics, LocalEraser};

use super::Node;

impl Node {
    /// Call it after the services of the object store have started.
    pub(super) fn erase(&self) {
        let (broker, stop) = (&self.broker, || self.stop_background.clone());
        let (settings, metadata) = (&broker.settings, || broker.metadata.clone());
        let directory = DataDirectory {
            path: settings.data_dir(),
            journal: Arc::clone(&broker.journal),
            partitions: Arc::clone(&broker.partitions),
            tier: broker.tier.clone(),
            drills: self.services.drills.get().cloned(),
            tables: self.services.tables.get().cloned(),
            stored_topics: Arc::clone(&self.services.stored_topics),
        };
        let local = LocalEraser::new(metadata(), directory, settings);
        self.background.spawn(stop().run_until_cancelled_owned(local.run().boxed()));
        broker.metrics.add_source(Box::new(ErasureMetrics(metadata())));
        if broker.is_read_only {
            return;
        }
        let store = self.services.store.get().map(|of| StoreEraser::new(Arc::clone(of), settings));
        let completion = Completion::new(metadata(), store, Arc::clone(&broker.audit));
        self.background.spawn(stop().run_until_cancelled_owned(completion.run().boxed()));
    }
}
