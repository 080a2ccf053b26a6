//! Refuses a new broker that expects to meet others through ZooKeeper: it would become a cluster of its own.

use super::broker_settings::NODE_ID;
use super::kafka_variables::without_prefix;
use super::kafka_volume::may_have_data;
use super::loader::Place;
use super::own_settings::{CLUSTER_LISTENER, TIER_READ_ONLY};
use super::settings::Settings;

/// Kafka cannot work with fewer brokers than one of these settings says.
const REPLICA_COUNTS: [&str; 5] = [
    "DEFAULT_REPLICATION_FACTOR",
    "MIN_INSYNC_REPLICAS",
    "OFFSETS_TOPIC_REPLICATION_FACTOR",
    "TRANSACTION_STATE_LOG_MIN_ISR",
    "TRANSACTION_STATE_LOG_REPLICATION_FACTOR",
];

/// What the variables of Kafka's images say about a cluster with ZooKeeper.
#[derive(Debug, Default)]
pub(super) struct ZooKeeper {
    address: Option<Place>,
    /// A variable that asks for several replicas.
    replicas: Option<String>,
}

impl ZooKeeper {
    pub(super) fn read(&mut self, variable: &str, text: &str) {
        let Some(name) = without_prefix(variable) else { return };
        if name == "ZOOKEEPER_CONNECT" && !text.is_empty() {
            self.address = Some(Place::KafkaVariable(variable.to_owned()));
        } else if REPLICA_COUNTS.contains(&name) && text.trim().parse().is_ok_and(|n: u32| n > 1) {
            self.replicas = Some(format!("{variable} is {text}"));
        }
    }

    /// A broker with a cluster listener does not start without the certificate of a cluster.
    pub(super) fn check(self, settings: &Settings) -> Result<(), String> {
        let id = settings.get(&NODE_ID);
        if let Some(place) = self.address
            && let Some(sign) = (id > 1).then(|| format!("its id is {id}")).or(self.replicas)
            && settings.get(&CLUSTER_LISTENER).is_none()
            && !settings.get(&TIER_READ_ONLY)
            && !may_have_data(&settings.data_dir())
        {
            return Err(format!(
                "{place}: brokers do not meet through ZooKeeper, so this one would run alone, \
                 although {sign}: set STRANDLINE_CLUSTER_LISTENER and STRANDLINE_CLUSTER_JOIN on \
                 all brokers to form a cluster, or remove the variable if this is the only broker"
            ));
        }
        Ok(())
    }
}
