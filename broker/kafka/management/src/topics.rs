//! Creates, describes, changes and deletes topics.

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use strandline_admin_api::types::PartitionOffsets;
use strandline_client::{Client, EARLIEST, LATEST};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use strandline_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::delete_topics_request::DeleteTopicState;
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;
use strandline_protocol::messages::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest,
};
use strandline_settings::registry::topic_setting;
use strandline_settings::topic_settings::DELETION_PROTECTION;

use crate::answer::{TIMEOUT_MS, assignment, check};
use crate::configs::{self, Owner, plain_value};

/// Config source of a value that is set on the topic.
pub const SET_ON_TOPIC: i8 = 1;

/// `ListOffsets`: first offset on local disk (KIP-405).
pub(crate) const EARLIEST_LOCAL: i64 = -4;

/// `ListOffsets`: last offset in the object store (KIP-1005).
const LATEST_TIERED: i64 = -5;

/// Partitions that are emptied at once.
const CONCURRENCY: usize = 16;

/// `NAME=VALUE` for Kafka's protocol: plain numbers without units.
pub fn config(text: &str) -> Result<(&str, String)> {
    let (name, value) = assignment(text)?;
    Ok((name, plain_value(topic_setting(name), value)))
}

/// Creates a topic with configs as `NAME=VALUE`. Returns its partitions; negative if the user may
/// not describe it.
pub async fn create(
    client: &Client,
    name: &str,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    set: &[String],
) -> Result<i32> {
    create_or_check(client, name, partitions, replication_factor, set, false).await
}

/// The same as [`create`], but with `validate_only` the broker only checks the request.
pub async fn create_or_check(
    client: &Client,
    name: &str,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    set: &[String],
    validate_only: bool,
) -> Result<i32> {
    let configs = set
        .iter()
        .map(|text| {
            let (name, value) = config(text)?;
            Ok(CreatableTopicConfig { name: name.into(), value: Some(value.into()) })
        })
        .collect::<Result<_>>()?;
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: name.into(),
            num_partitions: partitions.unwrap_or(-1),
            replication_factor: replication_factor.unwrap_or(-1),
            configs,
            ..Default::default()
        }],
        timeout_ms: TIMEOUT_MS,
        validate_only,
    };
    let answer = client.request(&request).await?;
    let topic =
        answer.topics.first().context("the broker's response has no result for the topic")?;
    check(topic.error_code, topic.error_message.as_deref(), &format!("create topic `{name}`"))?;
    Ok(topic.num_partitions)
}

/// A topic with its partitions in order.
pub async fn describe(client: &Client, name: &str) -> Result<MetadataResponseTopic> {
    let topic = client.metadata(Some(&[name])).await?.topics.pop();
    let mut topic = topic.context("the broker did not describe the topic")?;
    check(topic.error_code, None, &format!("topic `{name}`"))?;
    topic.partitions.sort_by_key(|partition| partition.partition_index);
    Ok(topic)
}

/// Where the records of a partition are, as far as its leader knows by itself.
pub async fn offsets(client: &Client, topic: &str, partition: i32) -> Result<PartitionOffsets> {
    let at = |timestamp| client.offset_at(topic, partition, timestamp);
    let start = at(EARLIEST).await?.unwrap_or_default();
    Ok(PartitionOffsets {
        start,
        local_start: at(EARLIEST_LOCAL).await?.unwrap_or(start),
        all_disks_start: None,
        tiered_end: at(LATEST_TIERED).await?.map(|last| last + 1),
        end: at(LATEST).await?.unwrap_or_default(),
    })
}

/// All configs of a topic, each with the values that it overrides.
pub async fn configs(client: &Client, topic: &str) -> Result<Vec<DescribeConfigsResourceResult>> {
    configs::describe(client, Owner::Topic(topic)).await
}

/// Raises the number of partitions to `count`, or only checks that.
pub async fn add_partitions(
    client: &Client,
    name: &str,
    count: i32,
    validate_only: bool,
) -> Result<()> {
    let request = CreatePartitionsRequest {
        topics: vec![CreatePartitionsTopic { name: name.into(), count, assignments: None }],
        timeout_ms: TIMEOUT_MS,
        validate_only,
    };
    let answer = client.request(&request).await?;
    let result =
        answer.results.first().context("the broker's response has no result for the topic")?;
    let what = format!("partitions of `{name}`");
    check(result.error_code, result.error_message.as_deref(), &what)
}

/// Deletes all records that a topic has now, or only counts them. Returns the number of offsets.
pub async fn empty(client: &Client, name: &str, validate_only: bool) -> Result<i64> {
    // The response to DeleteRecords has no message.
    let protection = configs::topic_value(client, name, DELETION_PROTECTION.name).await?;
    ensure!(
        protection.is_none_or(|is_set| is_set != "true"),
        "{name} is protected, so it cannot be emptied. To lift the protection, first set deletion.protection=false"
    );
    let policy = configs::topic_value(client, name, "cleanup.policy").await?;
    ensure!(
        policy.is_none_or(|policy| policy.contains("delete")),
        "{name} is compacted, so it cannot be emptied: set cleanup.policy=compact,delete first"
    );
    // All leaders must respond before the first record is deleted.
    let find = |partition| async move {
        anyhow::Ok((partition, crate::offsets::range(client, name, partition).await?))
    };
    let ranges = stream::iter(client.partitions(name).await?).map(find).buffered(CONCURRENCY);
    let ranges: Vec<_> =
        ranges.try_collect().await.with_context(|| format!("nothing of {name} was deleted"))?;
    let offsets = ranges.iter().map(|(_, range)| range.end - range.start).sum();
    if !validate_only {
        let deleted = stream::iter(ranges)
            .map(|(partition, range)| delete_before(client, name, partition, range.end));
        let deleted: Result<Vec<_>> = deleted.buffered(CONCURRENCY).try_collect().await;
        deleted.with_context(|| format!("{name} may be partly emptied; try again"))?;
    }
    Ok(offsets)
}

async fn delete_before(client: &Client, name: &str, partition: i32, offset: i64) -> Result<()> {
    let partitions =
        vec![DeleteRecordsPartition { partition_index: partition, offset, ..Default::default() }];
    let topics = vec![DeleteRecordsTopic { name: name.into(), partitions }];
    let request = DeleteRecordsRequest { topics, timeout_ms: TIMEOUT_MS };
    let answer = client.leader(name, partition).await?.request(&request).await?;
    let result = answer.topics.iter().flat_map(|topic| &topic.partitions).next();
    let code = result.map_or(ErrorCode::UnknownServerError.code(), |result| result.error_code);
    check(code, None, &format!("empty {name}-{partition}"))
}

pub async fn delete(client: &Client, name: &str) -> Result<()> {
    let connection = client.any().await?;
    let version = connection.version::<DeleteTopicsRequest>()?;
    // Version 6 takes names or ids in one list; earlier ones a list of names.
    let request = if version >= 6 {
        DeleteTopicsRequest {
            topics: vec![DeleteTopicState { name: Some(name.into()), ..Default::default() }],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        }
    } else {
        DeleteTopicsRequest {
            topic_names: vec![name.into()],
            timeout_ms: TIMEOUT_MS,
            ..Default::default()
        }
    };
    let answer = connection.request_at(&request, version).await?;
    let topic =
        answer.responses.first().context("the broker's response has no result for the topic")?;
    check(topic.error_code, topic.error_message.as_deref(), &format!("delete topic `{name}`"))
}
