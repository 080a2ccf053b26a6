//! Topics to measure on.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use strandline_protocol::messages::metadata_request::MetadataRequestTopic;
use strandline_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
    IncrementalAlterConfigsRequest, ListOffsetsRequest, MetadataRequest,
};

use crate::address::Address;
use crate::connection::Connection;
use crate::system::Broker;
use crate::warm::Running;

const CREATE_TOPICS_VERSION: i16 = 5;
const CREATE_PARTITIONS_VERSION: i16 = 2;
const DELETE_TOPICS_VERSION: i16 = 4;
const ALTER_CONFIGS_VERSION: i16 = 1;
const DESCRIBE_CONFIGS_VERSION: i16 = 1;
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
    place_topic(brokers, name, partitions, configs)?;
    for (first, broker) in (0..partitions).zip(brokers) {
        let led = (first..partitions).step_by(brokers.len()).collect();
        wait_until_served(&broker.bootstrap, name, led)?;
    }
    Ok(())
}

/// The same, but a broker that has just been fenced may not lead its partitions yet.
pub(crate) fn place_topic(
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
    create(bootstrap, topic, partitions, brokers.len())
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
pub(crate) fn delete_records(system: &Running, name: &str, partitions: i32) -> Result<()> {
    let mut leaders = (0..partitions).zip(system.brokers.iter().cycle());
    if !system.is_kafka {
        return leaders.try_for_each(|(partition, leader)| {
            Wire::connect(&leader.bootstrap)?.delete_records(name, partition, LATEST).map(drop)
        });
    }
    // After `DeleteRecords`, Kafka would keep its active segment of up to 1 GiB.
    let mut connection = Connection::open(system.bootstrap())?;
    set_topic_config(&mut connection, name, "retention.ms", "1")?;
    let segments = || anyhow::Ok(segment_bytes(system.dir.path(), name)? == 0);
    wait_until("Kafka has deleted the records", SERVED_TIMEOUT, segments)?;
    set_topic_config(&mut connection, name, "retention.ms", "-1")?;
    // A broker that still has the short retention would delete the next records.
    let resource = DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: name.into(),
        configuration_keys: Some(vec!["retention.ms".into()]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    system.brokers.iter().try_for_each(|broker| {
        wait_until("Kafka keeps records again", SERVED_TIMEOUT, || {
            let answer =
                Connection::open(&broker.bootstrap)?.call(&request, DESCRIBE_CONFIGS_VERSION)?;
            Ok(answer.results[0].configs.iter().any(|config| config.value.as_deref() == Some("-1")))
        })
    })
}

/// Deletes all but the last `kept` records of each partition of such a topic.
pub(crate) fn trim(brokers: &[Broker], name: &str, partitions: i32, kept: i64) -> Result<()> {
    for (first, leader) in (0..partitions).zip(brokers) {
        let led: Vec<_> = (first..partitions).step_by(brokers.len()).collect();
        let mut wire = Wire::connect(&leader.bootstrap)?;
        for (partition, end) in ends_of(&leader.bootstrap, name, &led)? {
            wire.delete_records(name, partition, (end - kept).max(0))?;
        }
    }
    Ok(())
}

/// Deletes such a topic. Its records go first, so that nothing is left to do in the background.
pub(crate) fn delete_topic(system: &Running, name: &str, partitions: i32) -> Result<()> {
    delete_records(system, name, partitions)?;
    remove_topic(system.bootstrap(), name)
}

/// Deletes a topic at once.
pub(crate) fn remove_topic(bootstrap: &str, name: &str) -> Result<()> {
    let topic_names = vec![name.into()];
    let request = DeleteTopicsRequest { topic_names, timeout_ms: 60_000, ..Default::default() };
    let answer = Connection::open(bootstrap)?.call(&request, DELETE_TOPICS_VERSION)?;
    ensure!(answer.responses[0].error_code == 0, "delete {name}: {:?}", answer.responses[0]);
    Ok(())
}

/// The size of a topic's segment files in Kafka's directories below `dir`.
fn segment_bytes(dir: &Path, topic: &str) -> Result<u64> {
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    let is_partition = name.rsplit_once('-').is_some_and(|(name, _)| name == topic);
    std::fs::read_dir(dir)?.try_fold(0, |sum, entry| {
        let path = entry?.path();
        if path.is_dir() {
            return Ok(sum + segment_bytes(&path, topic)?);
        }
        let is_segment = is_partition && path.extension().is_some_and(|it| it == "log");
        Ok(sum + path.metadata().ok().filter(|_| is_segment).map_or(0, |file| file.len()))
    })
}

/// Changes one setting of a topic.
pub(crate) fn set_topic_config(
    connection: &mut Connection,
    topic: &str,
    name: &str,
    value: &str,
) -> Result<()> {
    set_config(connection, TOPIC_RESOURCE, topic, name, value)
}

/// Changes one setting of a resource.
pub(crate) fn set_config(
    connection: &mut Connection,
    resource_type: i8,
    resource: &str,
    name: &str,
    value: &str,
) -> Result<()> {
    let config =
        AlterableConfig { name: name.into(), config_operation: SET, value: Some(value.into()) };
    let resources = vec![AlterConfigsResource {
        resource_type,
        resource_name: resource.into(),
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
