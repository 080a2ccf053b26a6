//! The Iceberg tables of topics.

use std::sync::Arc;

use strandline_replica::tier::StoreLocator;
use strandline_security::Tenant;
use strandline_settings::own_settings::TIER_URL;
use strandline_tables::{Tables, TablesOptions};

use super::Node;
use crate::api::Identity;

impl Node {
    /// Without an object store, there are no tables.
    pub(super) fn write_tables(&self) {
        let (broker, forwarding) = (&self.broker, self.forwarding.clone());
        let Some((tier, url)) = broker.tier.clone().zip(broker.settings.get(&TIER_URL)) else {
            return;
        };
        let tables = Tables::new(TablesOptions {
            settings: Arc::clone(&broker.settings),
            metadata: broker.metadata.clone(),
            tier,
            locator: Box::new(StoreLocator::new(broker.metadata.clone(), url)),
            registry: broker.registry.clone(),
            forwarders: Box::new(move |tenant| {
                forwarding.forwarder(Identity::Broker { tenant: Tenant::new(tenant) })
            }),
        });
        broker.metrics.add_source(Box::new(tables.clone()));
        self.background
            .spawn(self.stop_background.clone().run_until_cancelled_owned(tables.clone().run()));
        // The node starts once, so the cell is empty.
        let _ = self.services.tables.set(tables);
    }
}
