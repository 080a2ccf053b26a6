//! The amount of data that each broker stores, for the balancer and for the progress of
//! reassignments.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_log::{DiskLevel, Journal};
use strandline_metadata::Metadata;
use strandline_metadata::controller::Disk;
use strandline_protocol::TopicPartition;
use strandline_transport::{Lane, Link, LinkError, Rpc, Service};

use super::partitions::Partitions;
use super::records::{LoadAnswer, LoadQuestion, LoadRequest, PartitionLoad, RefusedPartition};

const LOADS: Rpc<LoadQuestion, LoadAnswer> = Rpc::new(Service::Loads, Lane::Bulk);

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// What one broker has stored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerLoad {
    pub disk_bytes: u64,
    pub free_bytes: u64,
    /// Its disk is too full for producers.
    pub is_full: bool,
    /// Bytes of the partitions that it leads, and of those that it is getting.
    pub partitions: BTreeMap<TopicPartition, u64>,
    /// Partitions that it is to lead and does not serve.
    pub refused: Vec<TopicPartition>,
}

impl BrokerLoad {
    pub fn disk(&self) -> Disk {
        let used_bytes = self.disk_bytes.saturating_sub(self.free_bytes);
        Disk { total_bytes: self.disk_bytes, used_bytes }
    }
}

/// Reads the loads of all brokers, and answers them.
#[derive(Debug, Clone)]
pub struct BrokerLoads {
    node_id: i32,
    data_dir: PathBuf,
    metadata: Metadata,
    journal: Arc<Journal>,
    partitions: Arc<Partitions>,
    link: Option<Arc<dyn Link>>,
}

impl BrokerLoads {
    /// `link` is `None` for a broker alone.
    pub fn new(
        data_dir: PathBuf,
        metadata: Metadata,
        journal: Arc<Journal>,
        partitions: Arc<Partitions>,
        link: Option<Arc<dyn Link>>,
    ) -> Self {
        Self { node_id: metadata.broker_id(), data_dir, metadata, journal, partitions, link }
    }

    /// Whether the disk of this broker is too full for producers.
    pub(super) fn is_full(&self) -> bool {
        self.journal.space() >= DiskLevel::ProduceRefused
    }

    /// Serves requests from other brokers until the link closes.
    pub async fn serve(self) {
        LOADS.serve(self.link.clone(), self, Self::answer).await;
    }

    async fn answer(self, _: LoadQuestion) -> Result<LoadAnswer, LinkError> {
        let load = self.local();
        let bytes = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let partitions = load.partitions.into_iter();
        let refused = load.refused.into_iter();
        Ok(LoadAnswer {
            disk_bytes: bytes(load.disk_bytes),
            free_bytes: bytes(load.free_bytes),
            is_full: load.is_full,
            partitions: partitions
                .map(|(tp, size)| PartitionLoad {
                    topic_id: tp.topic_id,
                    partition: tp.partition,
                    bytes: bytes(size),
                })
                .collect(),
            refused: refused
                .map(|tp| RefusedPartition { topic_id: tp.topic_id, partition: tp.partition })
                .collect(),
        })
    }

    /// The loads of all live brokers that answer.
    pub async fn read(&self) -> BTreeMap<i32, BrokerLoad> {
        let topology = self.metadata.topology();
        let live: Vec<i32> = topology.live_brokers().map(|broker| broker.broker_id).collect();
        let asked = live.into_iter().map(|id| async move {
            if id == self.node_id {
                return Some((id, self.local()));
            }
            Some((id, self.ask(id).await.ok()?))
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    async fn ask(&self, broker: i32) -> Result<BrokerLoad, LinkError> {
        let question = LoadQuestion::LoadRequest(LoadRequest::default());
        let answer = LOADS.call(self.link.as_ref(), broker, &question, RESPONSE_TIMEOUT).await?;
        let bytes = |bytes: i64| u64::try_from(bytes).unwrap_or(0);
        let partition = |load: PartitionLoad| {
            (
                TopicPartition { topic_id: load.topic_id, partition: load.partition },
                bytes(load.bytes),
            )
        };
        let refused = answer.refused.into_iter();
        Ok(BrokerLoad {
            disk_bytes: bytes(answer.disk_bytes),
            free_bytes: bytes(answer.free_bytes),
            is_full: answer.is_full,
            partitions: answer.partitions.into_iter().map(partition).collect(),
            refused: refused
                .map(|r| TopicPartition { topic_id: r.topic_id, partition: r.partition })
                .collect(),
        })
    }

    /// The load of this broker.
    fn local(&self) -> BrokerLoad {
        let topology = self.metadata.topology();
        let is_coming = |tp: &TopicPartition| {
            let registration = topology.partition(&tp.topic_id, tp.partition);
            registration.is_some_and(|registration| registration.reassignment.is_some())
        };
        let all = self.partitions.all();
        let refused = all.iter().filter(|partition| partition.has_refused_leadership());
        let refused = refused.map(|partition| partition.topic_partition()).collect();
        let partitions = all.into_iter().filter_map(|partition| {
            let tp = partition.topic_partition();
            let counts = partition.leader_epoch().is_some() || is_coming(&tp);
            counts.then(|| (tp, partition.log().size_bytes()))
        });
        let (disk_bytes, free_bytes) =
            rustix::fs::statvfs(&self.data_dir).map_or((0, 0), |space| {
                // What is reserved for root is neither used nor free.
                let used = space.f_blocks.saturating_sub(space.f_bfree);
                let bytes = |blocks: u64| blocks.saturating_mul(space.f_frsize);
                (bytes(used + space.f_bavail), bytes(space.f_bavail))
            });
        let (is_full, partitions) = (self.is_full(), partitions.collect());
        BrokerLoad { disk_bytes, free_bytes, is_full, partitions, refused }
    }
}
