//! Topics that are linked with other clusters.

use std::sync::Arc;

use strandline_client::Forwarder;
use strandline_link::{Forwarders, Links, LinksOptions};
use strandline_replica::tier::BrokerTier;
use strandline_security::Tenant;

use super::Node;
use crate::api::{Forwarding, Identity};

impl Forwarders for Forwarding {
    fn of(&self, tenant: &Tenant) -> Arc<dyn Forwarder> {
        self.forwarder(Identity::Broker { tenant: tenant.clone() })
    }
}

impl Node {
    /// Runs the links of the cluster.
    pub(super) fn link_topics(&self, host: BrokerTier) {
        let broker = &self.broker;
        let links = Links::new(LinksOptions {
            node_id: broker.node_id,
            metadata: broker.metadata.clone(),
            partitions: Arc::clone(&broker.partitions),
            host,
            registry: broker.registry.clone(),
            forwarders: Box::new(self.forwarding.clone()),
            tenancy: Arc::clone(&broker.tenancy),
            high_watermarks: broker.high_watermarks.clone(),
            settings: Arc::clone(&broker.settings),
            clock: Arc::clone(&broker.clock),
        });
        self.background.spawn(links.clone().run(self.stop_background.clone()));
        // The node starts once, so the cell is empty.
        let _ = self.services.links.set(links);
    }
}
