//! The offsets and sizes of partitions, as far as their leaders tell at once.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use strandline_client::Client;
use strandline_protocol::messages::DescribeLogDirsRequest;
use strandline_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use strandline_protocol::messages::metadata_response::MetadataResponseTopic;

use crate::ends::{Asked, lookup};

const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

/// The sizes are those of the batches as they were produced.
#[derive(Debug, Clone, Copy, Default)]
pub struct Extent {
    pub start: Option<i64>,
    pub end: Option<i64>,
    /// On the leader's disk.
    pub local_bytes: Option<i64>,
    /// In segments in the object store.
    pub tiered_bytes: Option<i64>,
}

/// By topic and partition.
pub async fn extents(
    client: &Client,
    topics: &[&MetadataResponseTopic],
) -> BTreeMap<(String, i32), Extent> {
    let partitions = || {
        topics.iter().flat_map(|topic| {
            let name = topic.name.as_deref().unwrap_or_default();
            topic.partitions.iter().map(move |partition| (name, partition))
        })
    };
    let offsets = async |asked| {
        let all = partitions().map(|(name, it)| (name, it.partition_index, asked));
        lookup(client, all).await.unwrap_or_default()
    };
    let mut led = BTreeMap::<i32, BTreeMap<&str, Vec<i32>>>::new();
    for (name, partition) in partitions().filter(|(_, it)| it.leader_id >= 0) {
        let topics = led.entry(partition.leader_id).or_default();
        topics.entry(name).or_default().push(partition.partition_index);
    }
    let sizes = async |(leader, topics): (i32, BTreeMap<&str, Vec<i32>>)| {
        let topic = |(name, partitions): (&str, _)| DescribableLogDirTopic {
            topic: name.into(),
            partitions,
        };
        let topics = Some(topics.into_iter().map(topic).collect());
        let request = DescribeLogDirsRequest { topics, include_tiered: true };
        let asking = async { client.broker(leader).await?.request(&request).await };
        tokio::time::timeout(LEADER_TIMEOUT, asking).await.ok()?.ok()
    };
    let (starts, ends, answers) = tokio::join!(
        offsets(Asked::Start),
        offsets(Asked::End),
        join_all(led.into_iter().map(&sizes))
    );
    let mut extents = BTreeMap::<_, Extent>::new();
    for (partition, start) in starts {
        extents.entry(partition).or_default().start = Some(start);
    }
    for (partition, end) in ends {
        extents.entry(partition).or_default().end = Some(end);
    }
    let directories = answers.into_iter().flatten().flat_map(|answer| answer.results);
    for topic in directories.flat_map(|it| it.topics) {
        for found in topic.partitions {
            let extent =
                extents.entry((topic.name.to_string(), found.partition_index)).or_default();
            extent.local_bytes = Some(found.partition_size);
            extent.tiered_bytes = Some(found.tiered_size).filter(|bytes| *bytes >= 0);
        }
    }
    extents
}
