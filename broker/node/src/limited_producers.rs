//! The producers that `replication.path=store` holds back, or would (ADR 0047).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strandline_activity::Clients;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource, LimitedProducer};
use strandline_carrier::{Carriers, Pace};
use strandline_protocol::clock::Clock;
use strandline_replica::{Partitions, TopicHandle};
use strandline_settings::own_settings::REPLICATION_STORE_LINGER_MS;

use crate::stages::{Process, Replicas};

/// What a cloud's bucket is expected to take for a PUT and the GET after it.
const BUCKET_TIME: Duration = Duration::from_millis(100);

/// How many topics a finding names for one producer.
const TOPICS_MAX: usize = 5;

#[derive(Debug)]
pub(crate) struct LimitedProducers {
    node_id: i32,
    clock: Arc<dyn Clock>,
    clients: Arc<Clients>,
    partitions: Arc<Partitions>,
    carriers: Option<Arc<Carriers>>,
    /// How long a request waits on that path.
    expected: Duration,
}

impl LimitedProducers {
    pub(crate) fn new(process: &Process, replicas: &Replicas, clients: Arc<Clients>) -> Self {
        let replication = replicas.replication.as_ref();
        Self {
            node_id: process.node_id,
            clock: Arc::clone(&process.clock),
            clients,
            partitions: Arc::clone(&replicas.partitions),
            carriers: replication.and_then(|replication| replication.carriers()).cloned(),
            expected: process.settings.get(&REPLICATION_STORE_LINGER_MS) + BUCKET_TIME,
        }
    }

    /// Each such connection to this broker, once for each topic that it writes to.
    pub(crate) fn by_topic(&self) -> Vec<(Arc<TopicHandle>, LimitedProducer)> {
        let is_gathering = self.pace() == Pace::Gathering;
        let mut found = Vec::new();
        for writer in self.clients.writers(self.clock.monotonic()) {
            let partitions = writer.partitions().filter_map(|tp| self.partitions.get(tp));
            let mut topics: Vec<_> =
                partitions.map(|partition| Arc::clone(partition.topic())).collect();
            topics.dedup_by_key(|topic| topic.id);
            // Requests that wait already need no prediction, which errs on the side of caution.
            let waits =
                is_gathering && topics.iter().any(|topic| topic.config().replicates_through_store);
            if writer.is_limited((!waits).then_some(self.expected)) {
                let producer = writer.describe(self.expected);
                found.extend(topics.into_iter().map(|topic| (topic, producer.clone())));
            }
        }
        found
    }

    fn pace(&self) -> Pace {
        self.carriers.as_deref().map_or(Pace::Direct, Carriers::pace)
    }

    /// `tenant` is empty for the operator.
    fn finding(&self, tenant: &str, producers: &[(String, LimitedProducer)]) -> HealthFinding {
        let id = self.node_id;
        let finding = HealthKind::ReplicationStore.finding(
            format!("producers at broker {id} need larger batches for replication.path=store"),
            "They are slowed down, or their records cross zones directly, which costs money.",
            "Give them those settings. If they have them already, add partitions or producers, or \
             set replication.path=direct.",
        );
        let finding = finding.about(format!("producers {id}")).caused_by(with_topics(producers));
        // A tenant's producer must not be able to make the operator's cluster unhealthy.
        HealthFinding { is_up_to_tenant: !tenant.is_empty(), ..finding.of_tenant(tenant) }
    }
}

/// Describes the busiest producers, each after the topics that it writes to.
fn with_topics(by_topic: &[(String, LimitedProducer)]) -> String {
    let describe = |producer: &LimitedProducer| {
        let own = by_topic.iter().filter(|(_, other)| {
            other.client_id == producer.client_id
                && other.user == producer.user
                && other.host == producer.host
        });
        let topics: BTreeSet<_> = own.map(|(topic, _)| topic.as_str()).collect();
        let more = if topics.len() > TOPICS_MAX { " and others" } else { "" };
        let names: Vec<_> = topics.into_iter().take(TOPICS_MAX).collect();
        format!("for {}{more}, {producer}", names.join(" and "))
    };
    let busiest = LimitedProducer::busiest(by_topic.iter().map(|(_, producer)| producer.clone()));
    busiest.iter().map(describe).collect::<Vec<_>>().join("; ")
}

impl HealthSource for LimitedProducers {
    fn local_findings(&self) -> Vec<HealthFinding> {
        if self.pace() == Pace::Direct {
            return Vec::new();
        }
        let mut by_tenant = BTreeMap::<String, Vec<(String, LimitedProducer)>>::new();
        for (topic, producer) in self.by_topic() {
            if topic.config().replicates_through_store {
                by_tenant
                    .entry(topic.tenant.to_string())
                    .or_default()
                    .push((topic.name.to_string(), producer));
            }
        }
        by_tenant.into_iter().map(|(tenant, producers)| self.finding(&tenant, &producers)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_producer_is_named_once_with_its_own_topics() {
        let by_topic = [("a", "one"), ("b", "two"), ("c", "one")].map(|(topic, id)| {
            (topic.to_owned(), LimitedProducer { client_id: id.to_owned(), ..Default::default() })
        });
        let expected = format!("for a and c, {}; for b, {}", by_topic[0].1, by_topic[1].1);
        assert_eq!(with_topics(&by_topic), expected);
    }
}
