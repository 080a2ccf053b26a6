//! Logs that do not match the metadata, after a crash or with a replaced directory.

use std::sync::Arc;

use strandline_log::{Journal, JournalOptions, OsDisk, PartitionLogOptions};
use strandline_metadata::Registration;
use strandline_metadata::records::{
    CommitTier, ConfigChange, DeleteTopic, ElectLeader, FenceBroker, ForgetTopic, HandOver,
    ReassignPartition, SetConfigs, TierEntry,
};
use strandline_metadata_fixture::Cluster;
use strandline_metrics::Metrics;
use strandline_protocol::clock::SystemClock;
use strandline_protocol::{TopicPartition, Uuid};
use strandline_settings::{Loader, Machine, Profile};

use super::{Applier, Partitions};

/// The number of the resource type topic in DescribeConfigs.
const TOPIC_RESOURCE: i8 = 2;

struct World {
    cluster: Cluster,
    journal: Arc<Journal>,
    _dir: tempfile::TempDir,
}

impl World {
    async fn new(brokers: i32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let options = JournalOptions {
            file_size_bytes: 1 << 20,
            prealloc_bytes: 1 << 20,
            ..JournalOptions::new(dir.path().join("journal"))
        };
        let clock = Arc::new(SystemClock::default());
        let (journal, _) = Journal::open(Arc::new(OsDisk), clock, options).unwrap();
        Self { cluster: Cluster::with_brokers(brokers).await, journal, _dir: dir }
    }

    /// Applies the metadata as after a start.
    #[expect(clippy::disallowed_methods, reason = "this test runs in real time")]
    async fn start(&self) -> Arc<Partitions> {
        let partitions = Arc::new(Partitions::default());
        let settings = Loader::new(Profile::Dev, Machine::default());
        let mut applier = Applier::new(
            Arc::new(settings.finish().unwrap()),
            1,
            self.cluster.metadata.clone(),
            Arc::clone(&self.journal),
            Arc::clone(&partitions),
            Arc::new(Metrics::new(2_000)),
        );
        let started = tokio::task::spawn_blocking(move || applier.start());
        started.await.unwrap().unwrap();
        partitions
    }

    /// The offsets 0 to 9 of a topic are in the object store.
    async fn upload(&self, topic_id: Uuid) {
        let topology = self.cluster.metadata.topology();
        let uploaded = CommitTier {
            topic_id,
            leader_epoch: topology.partition(&topic_id, 0).unwrap().leader_epoch,
            entries: vec![TierEntry {
                base_offset: 0,
                end_offset: 10,
                entry: b"object".to_vec().into(),
            }],
            ..CommitTier::default()
        };
        self.cluster.metadata.propose(uploaded).await.unwrap();
    }

    async fn allow_unclean_election(&self, topic: &str) {
        let change = ConfigChange {
            name: "unclean.leader.election.enable".into(),
            value: Some("true".into()),
        };
        let allow = SetConfigs {
            resource_type: TOPIC_RESOURCE,
            resource_name: topic.into(),
            changes: vec![change],
            ..SetConfigs::default()
        };
        self.cluster.metadata.propose(allow).await.unwrap();
    }

    async fn fence(&self, broker_id: i32) {
        let incarnation = self.cluster.metadata.topology().brokers[&broker_id].incarnation;
        self.cluster
            .metadata
            .propose(FenceBroker { broker_id, incarnation, lost: Vec::new() })
            .await
            .unwrap();
    }

    async fn check_continues_behind_the_upload(&self, topic_id: Uuid) {
        let partitions = self.start().await;
        let partition = partitions.get(&tp(topic_id)).unwrap();
        assert!(partition.leader_epoch().is_some());
        let log = partition.log();
        let offsets = (log.log_start_offset(), log.log_end_offset());
        assert_eq!(offsets, (0, 10), "the store has the others");
    }
}

fn tp(topic_id: Uuid) -> TopicPartition {
    TopicPartition { topic_id, partition: 0 }
}

#[tokio::test]
async fn a_deletion_that_a_crash_interrupted_is_finished_and_unknown_logs_are_kept() {
    let world = World::new(1).await;
    let metadata = &world.cluster.metadata;
    let topic_id = world.cluster.create_topic("t", 1, 1).await;
    world.start().await;
    assert!(world.journal.log(&tp(topic_id)).is_some());
    let unknown = tp(Uuid([9; 16]));
    let options = PartitionLogOptions::default();
    world.journal.create_log(unknown, options).unwrap();
    // The process exits between the commit and the deletion of the log.
    metadata.propose(DeleteTopic { topic_id, is_forced: false }).await.unwrap();
    world.start().await;
    assert!(world.journal.log(&tp(topic_id)).is_none());
    assert!(world.journal.log(&unknown).is_some(), "I21");
    metadata.propose(ForgetTopic { topic_id }).await.unwrap();
    world.start().await;
    assert!(world.journal.log(&unknown).is_some(), "I21");
}

#[tokio::test]
async fn a_log_that_ends_below_the_uploaded_data_is_served_only_if_the_topic_allows_losses() {
    let world = World::new(1).await;
    let topic_id = world.cluster.create_topic("t", 1, 1).await;
    let whole = world.cluster.create_topic("u", 1, 1).await;
    world.upload(topic_id).await;
    let partitions = world.start().await;
    let leads = |topic_id| partitions.get(&tp(topic_id)).unwrap().leader_epoch().is_some();
    assert!(!leads(topic_id), "offsets 0 to 9 would get other content (I2)");
    assert!(leads(whole));

    world.allow_unclean_election("t").await;
    world.check_continues_behind_the_upload(topic_id).await;
}

#[tokio::test]
async fn a_replicated_log_ends_below_the_uploaded_data_only_after_an_unclean_election() {
    let world = World::new(2).await;
    let metadata = &world.cluster.metadata;
    let topic_id = world.cluster.create_topic("t", 1, 2).await;
    world.upload(topic_id).await;
    world.allow_unclean_election("t").await;
    let partitions = world.start().await;
    let partition = partitions.get(&tp(topic_id)).unwrap();
    assert_eq!(partition.leader_epoch(), None, "others have them");
    assert!(partition.has_refused_leadership());

    // The second broker stays as the only one in sync, and is gone when the first comes back.
    world.fence(1).await;
    metadata.register(Registration::default()).await.unwrap();
    world.fence(2).await;
    metadata.propose(ElectLeader { topic_id, partition: 0, unclean: true }).await.unwrap();
    world.check_continues_behind_the_upload(topic_id).await;
}

#[tokio::test]
async fn a_replica_is_deleted_when_others_have_replaced_it() {
    let world = World::new(2).await;
    let metadata = &world.cluster.metadata;
    let topic_id = world.cluster.create_topic("t", 2, 2).await;
    world.start().await;
    let registration = || metadata.topology().partition(&topic_id, 0).unwrap().clone();
    let reassign = ReassignPartition {
        topic_id,
        partition_epoch: registration().partition_epoch,
        replicas: Some(vec![2]),
        ..Default::default()
    };
    metadata.propose(reassign).await.unwrap();
    world.start().await;
    assert!(world.journal.log(&tp(topic_id)).is_some(), "it leads until it has handed over");
    let leader_epoch = registration().leader_epoch;
    let hand_over = HandOver { topic_id, leader_epoch, successor: 2, ..Default::default() };
    metadata.propose(hand_over).await.unwrap();
    let partitions = world.start().await;
    assert!(world.journal.log(&tp(topic_id)).is_none());
    assert!(partitions.get(&tp(topic_id)).is_none());
    assert_eq!(partitions.of_topic(&topic_id).len(), 1, "the other partition stays");
}
