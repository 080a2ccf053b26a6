//! Topics to measure on.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::wire::Wire;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use strandline_protocol::messages::metadata_request::MetadataRequestTopic;
use strandline_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, IncrementalAlterConfigsRequest,
    ListOffsetsRequest, MetadataRequest,
};

use crate::address::Address;
use crate::connection::Connection;
use crate::system::Broker;

const CREATE_TOPICS_VERSION: i16 = 5;
const CREATE_PARTITIONS_VERSION: i16 = 2;
const ALTER_CONFIGS_VERSION: i16 = 1;
const METADATA_VERSION: i16 = 8;
const LIST_OFFSETS_VERSION: i16 = 5;

/// Partitions that both systems create by one request.
const PARTITIONS_PER_REQUEST: i32 = 10_000;

/// `ListOffsets`: the end of the log.
const LATEST: i64 = -1;

/// `IncrementalAlterConfigs`: the type of the resource, and the operation.
const TOPIC_RESOURCE: i8 = 2;
const SET: i8 = 0;

/// Longest wait until every partition of a new topic is served.
const SERVED_TIMEOUT: Duration = Duration::from_secs(60);

/// Creates a topic on one broker and waits until every partition has a leader that answers for it: Kafka names
/// a leader before that leader knows of it.
pub(crate) fn create_topic(bootstrap: &str, name: &str, partitions: i32) -> Result<()> {
    create_led_topic(bootstrap, name, partitions)?;
    wait_until_served(bootstrap, name, (0..partitions).collect())
}

/// Waits until one broker answers for these partitions, which it leads.
pub(crate) fn wait_until_served(bootstrap: &str, name: &str, partitions: Vec<i32>) -> Result<()> {
    let started = Instant::now();
    while let Err(error) = ends_of(bootstrap, name, &partitions) {
        ensure!(started.elapsed() < SERVED_TIMEOUT, "topic {name} is not available: {error}");
    }
    Ok(())
}

/// Creates a topic and waits until every partition has a leader.
pub(crate) fn create_led_topic(bootstrap: &str, name: &str, partitions: i32) -> Result<()> {
    let num_partitions = partitions.min(PARTITIONS_PER_REQUEST);
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions,
        replication_factor: 1,
        ..Default::default()
    };
    create(bootstrap, topic, num_partitions, 1)?;
    for before in
        (num_partitions..partitions).step_by(PARTITIONS_PER_REQUEST.unsigned_abs() as usize)
    {
        let count = partitions.min(before + PARTITIONS_PER_REQUEST);
        let topics = vec![CreatePartitionsTopic { name: name.into(), count, assignments: None }];
        let request = CreatePartitionsRequest { topics, timeout_ms: 60_000, validate_only: false };
        let answer = Connection::open(bootstrap)?.call(&request, CREATE_PARTITIONS_VERSION)?;
        ensure!(answer.results[0].error_code == 0, "grow {name}: {:?}", answer.results[0]);
    }
    Ok(())
}

/// Creates a topic that all brokers hold and lead in turn, and waits until all are in sync.
pub(crate) fn create_replicated_topic(
    brokers: &[Broker],
    name: &str,
    partitions: i32,
    configs: &[(&str, &str)],
) -> Result<()> {
    let bootstrap = &brokers[0].bootstrap;
    let assignment = |partition_index: i32| {
        let mut broker_ids: Vec<i32> = (1..).take(brokers.len()).collect();
        broker_ids.rotate_left(partition_index.unsigned_abs() as usize % brokers.len());
        CreatableReplicaAssignment { partition_index, broker_ids }
    };
    let config = |&(name, value): &(&str, &str)| CreatableTopicConfig {
        name: name.into(),
        value: Some(value.into()),
    };
    let in_sync = config(&("min.insync.replicas", &brokers.len().min(2).to_string()));
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..partitions).map(assignment).collect(),
        configs: configs.iter().map(config).chain([in_sync]).collect(),
    };
    create(bootstrap, topic, partitions, brokers.len())?;
    for (first, broker) in (0..partitions).zip(brokers) {
        let led = (first..partitions).step_by(brokers.len()).collect();
        wait_until_served(&broker.bootstrap, name, led)?;
    }
    Ok(())
}

fn create(bootstrap: &str, topic: CreatableTopic, partitions: i32, replicas: usize) -> Result<()> {
    let name = &*topic.name.clone();
    let mut connection = Connection::open(bootstrap)?;
    let request =
        CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, ..Default::default() };
    let answer = connection.call(&request, CREATE_TOPICS_VERSION)?;
    ensure!(answer.topics[0].error_code == 0, "create {name}: {:?}", answer.topics[0]);
    let request = MetadataRequest {
        topics: Some(vec![MetadataRequestTopic { name: Some(name.into()), ..Default::default() }]),
        allow_auto_topic_creation: false,
        ..Default::default()
    };
    let started = Instant::now();
    loop {
        let answer = connection.call(&request, METADATA_VERSION)?;
        let topic = &answer.topics[0];
        let led = topic.partitions.iter();
        let led = led.filter(|p| p.leader_id >= 0 && p.isr_nodes.len() == replicas).count();
        if topic.error_code == 0 && led == usize::try_from(partitions)? {
            return Ok(());
        }
        ensure!(
            started.elapsed() < SERVED_TIMEOUT,
            "only {led} of the {partitions} partitions of {name} have a leader"
        );
    }
}

/// Deletes all records of a topic whose partitions the brokers lead in turn.
pub(crate) fn delete_records(brokers: &[Broker], name: &str, partitions: i32) -> Result<()> {
    std::thread::scope(|scope| {
        // Kafka answers only after the next fetch of its followers.
        let deleting = (0..partitions).zip(brokers.iter().cycle()).map(|(partition, broker)| {
            scope.spawn(move || {
                Wire::connect(&broker.bootstrap)?.delete_records(name, partition, LATEST)
            })
        });
        let deleting: Vec<_> = deleting.collect();
        deleting.into_iter().try_for_each(|it| it.join().expect("no request panics").map(drop))
    })
}

/// Changes one setting of a topic.
pub(crate) fn set_topic_config(
    connection: &mut Connection,
    topic: &str,
    name: &str,
    value: &str,
) -> Result<()> {
    let config =
        AlterableConfig { name: name.into(), config_operation: SET, value: Some(value.into()) };
    let resources = vec![AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.into(),
        configs: vec![config],
    }];
    let request =
        IncrementalAlterConfigsRequest { resources, validate_only: false, ..Default::default() };
    let answer = connection.call(&request, ALTER_CONFIGS_VERSION)?;
    ensure!(answer.responses[0].error_code == 0, "set {name}: {:?}", answer.responses[0]);
    Ok(())
}

/// Log end offset of every partition, by partition.
pub(crate) fn end_offsets<'a>(
    bootstrap: impl Into<Address<'a>>,
    name: &str,
    partitions: i32,
) -> Result<Vec<i64>> {
    let mut ends = ends_of(bootstrap, name, &(0..partitions).collect::<Vec<_>>())?;
    ends.sort_unstable();
    Ok(ends.into_iter().map(|(_, end)| end).collect())
}

/// Partitions with their log end offsets, from the broker that leads them.
fn ends_of<'a>(
    bootstrap: impl Into<Address<'a>>,
    name: &str,
    partitions: &[i32],
) -> Result<Vec<(i32, i64)>> {
    offsets_at(bootstrap, name, partitions, LATEST)
}

/// The first offset of each partition with at least this timestamp, in one request.
pub(crate) fn offsets_at<'a>(
    bootstrap: impl Into<Address<'a>>,
    name: &str,
    partitions: &[i32],
    timestamp: i64,
) -> Result<Vec<(i32, i64)>> {
    let wanted = partitions.iter().map(|partition| ListOffsetsPartition {
        partition_index: *partition,
        timestamp,
        ..Default::default()
    });
    let topic = ListOffsetsTopic { name: name.into(), partitions: wanted.collect() };
    let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..Default::default() };
    let answer = Connection::open(bootstrap)?.call(&request, LIST_OFFSETS_VERSION)?;
    let end = |partition: &ListOffsetsPartitionResponse| {
        ensure!(partition.error_code == 0, "list offsets: {partition:?}");
        Ok((partition.partition_index, partition.offset))
    };
    answer.topics[0].partitions.iter().map(end).collect()
}
