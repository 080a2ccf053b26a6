//! Findings about topics that are to be replicated through a bucket, and are not.

use std::collections::BTreeSet;
use std::sync::Arc;

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_carrier::Carriers;
use strandline_metadata::Metadata;
use strandline_replica::Partitions;

const COSTS_MONEY: &str =
    "No records are at risk, but they cross zones directly, which costs money.";

/// Reports why this broker pays for traffic between zones despite `replication.path=store`.
#[derive(Debug)]
pub struct ReplicationStoreHealth {
    /// The metadata of this broker.
    pub metadata: Metadata,
    /// Its replicas.
    pub partitions: Arc<Partitions>,
    /// `None` without `replication.store.url`.
    pub carriers: Option<Arc<Carriers>>,
}

impl ReplicationStoreHealth {
    fn missing_setting(&self) -> Option<HealthFinding> {
        let id = self.metadata.broker_id();
        let setting = match self.carriers {
            None => "replication.store.url",
            Some(_) if self.metadata.topology().rack(id).is_none() => "broker.rack",
            Some(_) => return None,
        };
        let all = self.partitions.all();
        let is_needed = all.iter().any(|it| it.topic().config().replicates_through_store);
        let finding = HealthKind::ReplicationStore.finding(
            format!("broker {id} has topics with replication.path=store, but no {setting}"),
            COSTS_MONEY,
            "Add the setting to that broker and restart it, or set replication.path=direct.",
        );
        is_needed.then(|| finding.about(format!("{setting} {id}")))
    }

    fn fallback(&self) -> Option<HealthFinding> {
        let id = self.metadata.broker_id();
        let topology = self.metadata.topology();
        let mut fallbacks = self.carriers.as_ref()?.fallbacks();
        // A dead follower confirms nothing, which is not the bucket's fault.
        fallbacks.retain(|fallback| topology.live_broker(fallback.follower).is_some());
        let followers: BTreeSet<i32> = fallbacks.iter().map(|it| it.follower).collect();
        let followers: Vec<_> = followers.iter().map(|id| format!("broker {id}")).collect();
        let finding = HealthKind::ReplicationStore.finding(
            format!("broker {id} cannot replicate through the bucket to {}", followers.join(", ")),
            COSTS_MONEY,
            "Fix the cause, and check that all brokers have the same replication.store.url. The \
             broker returns to the bucket by itself.",
        );
        Some(finding.about(id).caused_by(fallbacks.pop()?.cause))
    }
}

impl HealthSource for ReplicationStoreHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        self.missing_setting().into_iter().chain(self.fallback()).collect()
    }
}
