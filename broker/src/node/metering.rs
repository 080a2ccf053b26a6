//! Metering of what tenants use.

use std::sync::Arc;

use strandline_metadata::Metadata;
use strandline_metering::{Counters, History, Reporter};
use strandline_settings::own_settings::{TENANT_USAGE_INTERVAL, TIER_READ_ONLY};

use super::{Node, Parts};

impl Parts {
    /// Opens the counters before any partition needs them. A read-only replica meters nothing.
    pub(super) fn open_usage(&self, metadata: &Metadata) {
        if !self.settings.get(&TIER_READ_ONLY) {
            let counters = Counters::open(self.settings.data_dir().join("usage"), metadata.clone());
            self.metrics.set_meters(Arc::clone(&counters) as _);
            // The node starts once, so the cell is empty.
            let _ = self.services.usage_counters.set(counters);
        }
    }
}

impl Node {
    pub(super) fn report_usage(&self) {
        let broker = &self.broker;
        let history = History::new(broker.metadata.clone(), broker.tier.clone());
        // The node starts once, so the cell is empty.
        let _ = self.services.usage_history.set(history);
        let Some(counters) = self.services.usage_counters.get() else { return };
        let tenancy = Arc::clone(&broker.tenancy);
        let connections = move || {
            let open = tenancy.connections_here().into_iter();
            open.map(|(tenant, count)| (tenant.name().to_owned(), count)).collect()
        };
        let reporter = Reporter {
            counters: Arc::clone(counters),
            metadata: broker.metadata.clone(),
            partitions: Arc::clone(&broker.partitions),
            tier: broker.tier.clone(),
            connections: Box::new(connections),
            clock: Arc::clone(&broker.clock),
            interval: broker.settings.get(&TENANT_USAGE_INTERVAL),
        };
        self.background.spawn(reporter.run(self.stop_background.clone()));
    }
}
