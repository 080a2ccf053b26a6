//! Creates, describes, changes and deletes topics.

use std::collections::{BTreeMap, HashMap};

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
use crate::ends::{Asked, ask_leaders};

/// Config source of a value that is set on the topic.
pub const SET_ON_TOPIC: i8 = 1;

/// `ListOffsets`: first offset on local disk (KIP-405).
pub(crate) const EARLIEST_LOCAL: i64 = -4;

/// `ListOffsets`: last offset in the object store (KIP-1005).
pub(crate) const LATEST_TIERED: i64 = -5;

/// The topics of one DescribeConfigs. The response has some kilobytes for each.
const DESCRIBED_AT_ONCE: usize = 200;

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
    let topic = creatable(name, partitions, replication_factor, set)?;
    create_each(client, vec![topic], validate_only).await?.remove(0)
}

/// A new topic with configs as `NAME=VALUE`.
pub fn creatable(
    name: &str,
    partitions: Option<i32>,
    replication_factor: Option<i16>,
    set: &[String],
) -> Result<CreatableTopic> {
    let configs = set
        .iter()
        .map(|text| {
            let (name, value) = config(text)?;
            Ok(CreatableTopicConfig { name: name.into(), value: Some(value.into()) })
        })
        .collect::<Result<_>>()?;
    Ok(CreatableTopic {
        name: name.into(),
        num_partitions: partitions.unwrap_or(-1),
        replication_factor: replication_factor.unwrap_or(-1),
        configs,
        ..Default::default()
    })
}

/// Creates or checks topics with one request, and returns for each what [`create`] does.
pub async fn create_each(
    client: &Client,
    topics: Vec<CreatableTopic>,
    validate_only: bool,
) -> Result<Vec<Result<i32>>> {
    let request = CreateTopicsRequest { topics, timeout_ms: TIMEOUT_MS, validate_only };
    let answer = client.request(&request).await?;
    let results: HashMap<&str, _> = answer.topics.iter().map(|it| (&*it.name, it)).collect();
    let result = |CreatableTopic { name, .. }: &CreatableTopic| {
        let topic =
            results.get(&**name).context("the broker's response has no result for the topic")?;
        check(topic.error_code, topic.error_message.as_deref(), &format!("create topic `{name}`"))?;
        Ok(topic.num_partitions)
    };
    Ok(request.topics.iter().map(result).collect())
}

/// A topic with its partitions in order.
pub async fn describe(client: &Client, name: &str) -> Result<MetadataResponseTopic> {
    describe_each(client, &[name]).await?.remove(0)
}

/// The same for each of many topics, with one request.
pub async fn describe_each(
    client: &Client,
    names: &[&str],
) -> Result<Vec<Result<MetadataResponseTopic>>> {
    let topics = client.metadata(Some(names)).await?.topics;
    let topics: HashMap<_, _> = topics.iter().map(|it| (it.name.as_deref(), it)).collect();
    let result = |name: &&str| {
        let topic = topics.get(&Some(*name)).context("the broker did not describe the topic")?;
        check(topic.error_code, None, &format!("topic `{name}`"))?;
        let mut topic = MetadataResponseTopic::clone(topic);
        topic.partitions.sort_by_key(|partition| partition.partition_index);
        Ok(topic)
    };
    Ok(names.iter().map(result).collect())
}

/// Where the records of a partition are, as far as its leader knows by itself.
pub async fn offsets(client: &Client, topic: &str, partition: i32) -> Result<PartitionOffsets> {
    let at = |timestamp| client.offset_at(topic, partition, timestamp);
    let (start, local_start) = (at(EARLIEST).await?, at(EARLIEST_LOCAL).await?);
    Ok(partition_offsets([start, local_start, at(LATEST_TIERED).await?, at(LATEST).await?]))
}

/// The same for many partitions, with four requests to each leader and no retries. Partitions whose
/// leader does not respond to all of them are left out.
pub async fn known_offsets(
    client: &Client,
    partitions: &[(&str, i32)],
) -> Result<BTreeMap<(String, i32), PartitionOffsets>> {
    let (mut left, mut answers) = (partitions.to_vec(), Vec::new());
    // In this order, so that no offset is above the end.
    for asked in [Asked::Start, Asked::LocalStart, Asked::LastTiered, Asked::End] {
        let all: Vec<_> =
            left.iter().map(|&(topic, partition)| (topic, partition, asked)).collect();
        let found = ask_leaders(client, all).await?;
        left.retain(|&(topic, partition)| found.contains_key(&(topic.to_owned(), partition)));
        answers.push(found);
    }
    let complete = left.into_iter().map(|(topic, partition)| {
        let key = (topic.to_owned(), partition);
        let offsets = partition_offsets(std::array::from_fn(|at| answers[at][&key]));
        (key, offsets)
    });
    Ok(complete.collect())
}

fn partition_offsets([start, local_start, last_tiered, end]: [Option<i64>; 4]) -> PartitionOffsets {
    let start = start.unwrap_or_default();
    PartitionOffsets {
        start,
        local_start: local_start.unwrap_or(start),
        all_disks_start: None,
        tiered_end: last_tiered.map(|last| last + 1),
        end: end.unwrap_or_default(),
    }
}

/// All configs of a topic, each with the values that it overrides.
pub async fn configs(client: &Client, topic: &str) -> Result<Vec<DescribeConfigsResourceResult>> {
    configs::describe(client, Owner::Topic(topic)).await
}

/// The configs that are set on each of many topics.
pub async fn set_configs(
    client: &Client,
    names: &[&str],
) -> Result<Vec<Result<Vec<DescribeConfigsResourceResult>>>> {
    let mut all = Vec::new();
    for names in names.chunks(DESCRIBED_AT_ONCE) {
        let owners: Vec<_> = names.iter().map(|name| Owner::Topic(name)).collect();
        for configs in configs::describe_each(&*client.any().await?, &owners).await? {
            let is_set =
                |config: &DescribeConfigsResourceResult| config.config_source == SET_ON_TOPIC;
            all.push(configs.map(|configs| configs.into_iter().filter(is_set).collect()));
        }
    }
    Ok(all)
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
