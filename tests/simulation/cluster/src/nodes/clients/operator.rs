//! What an operator does with Kafka's own requests: topics, moves and deletions of records.

use anyhow::Result;
use strandline_metadata::resource_type;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::elect_leaders_request::TopicPartitions;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, DeleteRecordsRequest,
    ElectLeadersRequest, IncrementalAlterConfigsRequest,
};
use tokio::time::sleep;

use super::{Clients, Session, To, check, growth, shares};
use crate::nodes::plan::{Place, Plan, Topic};
use crate::simulator::random::{self, millis, one_in, pick};

const TIMEOUT_MS: i32 = 4_000;

/// Topics that exist already stay as they are.
pub(super) async fn create_topics(clients: &Clients) {
    let session = clients.connect().await;
    let Plan { topics, has_dead_letters, has_growing_topic, .. } = &*clients.plan;
    let others = [(shares::DEAD_LETTERS, has_dead_letters), (growth::TOPIC, has_growing_topic)];
    let others: Vec<_> =
        others.iter().filter(|it| *it.1).map(|it| Topic::unchecked(it.0)).collect();
    for topic in topics.iter().chain(&others) {
        create_topic(&session, topic).await;
    }
    configure_groups(clients, &session).await;
}

pub(super) async fn create_topic(session: &Session, topic: &Topic) {
    let config = |(name, value): &(&str, String)| CreatableTopicConfig {
        name: (*name).into(),
        value: Some(value.as_str().into()),
    };
    let topics = vec![CreatableTopic {
        name: topic.name.into(),
        num_partitions: topic.partitions,
        replication_factor: 3,
        configs: topic.configs.iter().map(config).collect(),
        ..Default::default()
    }];
    let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only: false };
    let create = || async {
        let code = session.send(To::Any, &request, 7).await?.topics[0].error_code;
        match ErrorCode::from_code(code) {
            ErrorCode::TopicAlreadyExists => Ok(()),
            ErrorCode::InvalidReplicationFactor => anyhow::bail!("brokers are down"),
            _ => check(code),
        }
    };
    session.persist("CreateTopics", create).await;
}

async fn configure_groups(clients: &Clients, session: &Session) {
    let dead_letters = [("errors.deadletterqueue.topic.name", shares::DEAD_LETTERS)];
    configure_group(session, shares::GROUP, &dead_letters[..clients.plan.has_dead_letters.into()])
        .await;
    let Some(ordered) = clients.ordered_group else { return };
    let isolation = if ordered.is_read_committed { "read_committed" } else { "read_uncommitted" };
    let configs = [
        ("share.ordering", "key"),
        ("share.isolation.level", isolation),
        ("share.partition.max.record.locks", pick(&["100", "2000"])),
        ("share.release.delay.ms", pick(&["0", "50"])),
        ("share.release.delay.max.ms", "400"),
    ];
    configure_group(session, shares::ORDERED_GROUP, &configs).await;
}

/// Sets the configs of a share group, which begins at the start of each partition.
pub(super) async fn configure_group(session: &Session, group: &str, configs: &[(&str, &str)]) {
    let configs = configs.iter().chain(&[("share.auto.offset.reset", "earliest")]);
    let config = |(name, value): &(&str, &str)| AlterableConfig {
        name: (*name).into(),
        value: Some((*value).into()),
        ..Default::default()
    };
    let (resource_name, configs) = (group.into(), configs.map(config).collect());
    let resources =
        vec![AlterConfigsResource { resource_type: resource_type::GROUP, resource_name, configs }];
    let request = IncrementalAlterConfigsRequest { resources, ..Default::default() };
    let alter = || async {
        let responses = session.send(To::Any, &request, 1).await?.responses;
        responses.iter().try_for_each(|response| check(response.error_code))
    };
    session.persist("IncrementalAlterConfigs", alter).await;
}

pub(super) async fn operate(clients: Clients) {
    let session = clients.connect().await;
    loop {
        sleep(millis(0..6 * clients.plan.pause_ms_max)).await;
        clients.pause_writer().await;
        // The groups read the first partition.
        let places = clients.plan.places();
        let result = match pick(&[places[0], pick(&places), pick(&places)]) {
            place if one_in(2) => change_leader(&clients, &session, place).await,
            place => reassign(&clients, &session, place).await,
        };
        if let Err(error) = result {
            session.recover(&error).await;
        }
    }
}

async fn reassign(clients: &Clients, session: &Session, place: Place) -> Result<()> {
    let mut brokers = clients.brokers.lock().clone();
    let mut next = || i32::try_from(brokers.swap_remove(random::range(0..brokers.len()))).unwrap();
    // No replicas cancel a move.
    let replicas = (!one_in(6)).then(|| vec![next(), next(), next()]);
    send_reassignment(session, place, replicas).await
}

/// The leadership often returns to a broker that has had it a moment ago.
pub(super) async fn change_leader(
    clients: &Clients,
    session: &Session,
    place: Place,
) -> Result<()> {
    let registered = clients.insight.registration(place).filter(|it| it.reassignment.is_none());
    let Some(mut replicas) = registered.map(|it| it.replicas.to_vec()) else { return Ok(()) };
    for _ in 0..pick(&[1, 2, 2]) {
        replicas.swap(0, 1);
        send_reassignment(session, place, Some(replicas.clone())).await?;
        let partitions = vec![TopicPartitions { topic: place.0.into(), partitions: vec![place.1] }];
        let request = ElectLeadersRequest {
            election_type: 0,
            topic_partitions: Some(partitions),
            timeout_ms: TIMEOUT_MS,
        };
        check(session.send(To::Any, &request, 2).await?.error_code)?;
        sleep(millis(0..4_000)).await;
        clients.pause_writer().await;
    }
    Ok(())
}

async fn send_reassignment(
    session: &Session,
    place: Place,
    replicas: Option<Vec<i32>>,
) -> Result<()> {
    tracing::info!("moving {place:?} to {replicas:?}");
    let partitions = vec![ReassignablePartition { partition_index: place.1, replicas }];
    let topics = vec![ReassignableTopic { name: place.0.into(), partitions }];
    let request =
        AlterPartitionReassignmentsRequest { timeout_ms: TIMEOUT_MS, topics, ..Default::default() };
    let response = session.send(To::Any, &request, 0).await?;
    check(response.error_code)?;
    check(response.responses[0].partitions[0].error_code)?;
    session.note("moves");
    Ok(())
}

pub(super) async fn delete_often(clients: Clients) {
    let (session, places) = (clients.connect().await, clients.plan.deletable_places());
    loop {
        sleep(millis(0..10 * clients.plan.pause_ms_max)).await;
        clients.pause_writer().await;
        if let Err(error) = delete_records(&clients, &session, pick(&places)).await {
            session.recover(&error).await;
        }
    }
}

/// A client that ends after one deletion.
pub(in crate::nodes) async fn delete_some_records(
    clients: Clients,
    place: Place,
) -> Result<(), String> {
    let session = clients.connect().await;
    session.persist("DeleteRecords", || delete_records(&clients, &session, place)).await;
    Ok(())
}

async fn delete_records(clients: &Clients, session: &Session, place: Place) -> Result<()> {
    let offset = {
        let mut ledger = clients.ledger.lock();
        let partition = ledger.partition(place);
        // The newest records are neither compacted nor uploaded yet.
        let (start, end) = (partition.log.start, partition.log.end());
        let offset = random::range(pick(&[start, start.max(end - 10)])..=end);
        partition.deleted_max = partition.deleted_max.max(offset);
        offset
    };
    tracing::info!("deleting the records of {place:?} before {offset}");
    let partitions =
        vec![DeleteRecordsPartition { partition_index: place.1, offset, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: place.0.into(), partitions }];
    let response = session
        .send(To::Leader(place), &DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS }, 2)
        .await?;
    check(response.topics[0].partitions[0].error_code)?;
    clients.ledger.lock().partition(place).log.start = offset;
    session.note("deletions of records");
    Ok(())
}
