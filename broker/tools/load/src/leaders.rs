//! Knows the leader of each partition, and keeps connections to the leaders.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use strandline_client::{Client, ClientError, ClientOptions, Connection};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::metadata_response::MetadataResponseBroker;

use crate::failure::check;

/// When a broker fails, all of its lanes want new metadata at once.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Leaders {
    /// For everything but the load.
    pub(crate) client: Client,
    pub(crate) topic: String,
    options: ClientOptions,
    /// The leader's address by partition.
    addresses: Mutex<HashMap<i32, Arc<str>>>,
    refreshed: tokio::sync::Mutex<Instant>,
}

impl Leaders {
    pub(crate) async fn connect(
        bootstrap: &str,
        options: ClientOptions,
        topic: String,
    ) -> Result<Arc<Self>> {
        let mut client = Client::connect(bootstrap, options.clone()).await?;
        let brokers = client.metadata(Some(&[])).await?.brokers;
        if brokers.len() > 1 {
            // The run must continue, and delete its topic, after the bootstrap broker has stopped.
            let others: Vec<String> = brokers.iter().map(address).collect();
            drop(client);
            let all = format!("{bootstrap},{}", others.join(","));
            client = Client::connect(&all, options.clone()).await?;
        }
        let refreshed = tokio::sync::Mutex::new(Instant::now());
        Ok(Arc::new(Self { client, topic, options, addresses: Mutex::default(), refreshed }))
    }

    /// Asks for the leaders, and returns the number of partitions.
    pub(crate) async fn describe(&self) -> Result<usize> {
        let mut metadata = self.client.metadata(Some(&[&self.topic])).await?;
        let topic = metadata.topics.pop().context("the broker did not describe the topic")?;
        check(topic.error_code, None)?;
        let brokers = metadata.brokers.iter();
        let brokers: HashMap<i32, Arc<str>> =
            brokers.map(|broker| (broker.node_id, address(broker).into())).collect();
        let led = topic.partitions.iter().filter_map(|partition| {
            Some((partition.partition_index, Arc::clone(brokers.get(&partition.leader_id)?)))
        });
        *self.addresses.lock() = led.collect();
        Ok(topic.partitions.len())
    }

    /// Asks for the leaders after a failure, unless another task has just done that.
    pub(crate) async fn refresh(&self) {
        let mut refreshed = self.refreshed.lock().await;
        if refreshed.elapsed() >= REFRESH_INTERVAL_MIN {
            // Ignored: the caller's next attempt fails again, and its error is the one to report.
            let _ = self.describe().await;
            *refreshed = Instant::now();
        }
    }

    pub(crate) fn address(&self, partition: i32) -> Option<Arc<str>> {
        self.addresses.lock().get(&partition).cloned()
    }
}

fn address(broker: &MetadataResponseBroker) -> String {
    format!("{}:{}", broker.host, broker.port)
}

/// Each broker has its own lock, so that an unreachable one does not delay requests to the others.
type Slot = Arc<tokio::sync::Mutex<Option<Arc<Connection>>>>;

/// The connections of one producer or consumer.
#[derive(Debug, Default)]
pub(crate) struct Connections {
    by_address: Mutex<HashMap<Arc<str>, Slot>>,
}

impl Connections {
    /// The connection to the leader of a partition. A broken one is replaced.
    pub(crate) async fn leader(
        &self,
        leaders: &Leaders,
        partition: i32,
    ) -> Result<Arc<Connection>> {
        let address = leaders.address(partition).ok_or_else(|| {
            let code = ErrorCode::LeaderNotAvailable;
            let what = format!("partition {partition}");
            ClientError::Kafka { what, code: code.code(), name: code.name() }
        })?;
        let slot = Arc::clone(self.by_address.lock().entry(Arc::clone(&address)).or_default());
        let mut slot = slot.lock().await;
        if let Some(open) = slot.as_ref().filter(|connection| connection.is_open()) {
            return Ok(Arc::clone(open));
        }
        let connection = Box::pin(Connection::connect(&address, &leaders.options)).await?;
        Ok(Arc::clone(slot.insert(Arc::new(connection))))
    }
}
