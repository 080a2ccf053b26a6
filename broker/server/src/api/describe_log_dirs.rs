//! DescribeLogDirs (key 35): the one data directory, its space, and the size of each partition in it.

use std::collections::{BTreeMap, HashSet};
use std::path::PathBuf;
use std::sync::Arc;

use strandline_protocol::TopicPartition;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::describe_log_dirs_request::DescribeLogDirsRequest;
use strandline_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResponse, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use strandline_security::{Operation, Resource};

use super::{Broker, RequestContext, authorization};

pub async fn handle(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: DescribeLogDirsRequest,
) -> DescribeLogDirsResponse {
    if let Err(code) =
        authorization::require(broker, context, Operation::Describe, Resource::CLUSTER)
    {
        return DescribeLogDirsResponse { error_code: code.code(), ..Default::default() };
    }
    let wanted = request.topics.map(|topics| {
        let partitions = topics.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |partition| (topic.topic.clone(), partition))
        });
        partitions.collect::<HashSet<_>>()
    });
    let directory = log_dir(broker);
    let signed = |bytes| i64::try_from(bytes).unwrap_or(i64::MAX);
    let space = broker.journal.disk_space();
    let (total_bytes, usable_bytes) =
        space.map_or((-1, -1), |space| (signed(space.total), signed(space.available)));
    let result = DescribeLogDirsResult {
        log_dir: StrBytes::from(directory.to_string_lossy().into_owned()),
        topics: topics(broker, context, wanted.as_ref(), request.include_tiered),
        total_bytes,
        usable_bytes,
        ..Default::default()
    };
    DescribeLogDirsResponse { results: vec![result], ..Default::default() }
}

/// The one data directory, as clients see it.
pub(super) fn log_dir(broker: &Broker) -> PathBuf {
    let directory = broker.settings.data_dir();
    std::path::absolute(&directory).unwrap_or(directory)
}

/// The logs of this broker by topic and partition, restricted to `wanted`.
fn topics(
    broker: &Broker,
    context: &RequestContext,
    wanted: Option<&HashSet<(StrBytes, i32)>>,
    include_tiered: bool,
) -> Vec<DescribeLogDirsTopic> {
    let topology = broker.metadata.topology();
    let mut topics: BTreeMap<StrBytes, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for log in broker.journal.logs() {
        let TopicPartition { topic_id, partition } = log.topic_partition();
        let name = match topology.topic(&topic_id) {
            Some(topic) if *topic.tenant == *context.tenant.name() => topic.name.clone(),
            // As for reassignments, the operator can name the topic of a tenant.
            Some(topic) if context.tenant.is_none() && wanted.is_some() => {
                format!("{}/{}", topic.tenant, topic.name).into()
            }
            _ => continue,
        };
        if wanted.is_some_and(|wanted| !wanted.contains(&(name.clone(), partition))) {
            continue;
        }
        let tiered = broker
            .tier
            .as_ref()
            .filter(|_| include_tiered)
            .and_then(|tier| tier.range(log.topic_partition()).ok().flatten());
        topics.entry(name).or_default().push(DescribeLogDirsPartition {
            partition_index: partition,
            partition_size: i64::try_from(log.size_bytes()).unwrap_or(i64::MAX),
            offset_lag: 0,
            is_future_key: false,
            tiered_size: tiered.and_then(|range| i64::try_from(range.bytes).ok()).unwrap_or(-1),
        });
    }
    let topic = |(name, mut partitions): (StrBytes, Vec<DescribeLogDirsPartition>)| {
        partitions.sort_unstable_by_key(|partition| partition.partition_index);
        DescribeLogDirsTopic { name, partitions }
    };
    topics.into_iter().map(topic).collect()
}
