//! The offsets and sizes of a topic's partitions, as far as their leaders tell at once.

use std::collections::{BTreeMap, BTreeSet};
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

pub async fn extents(client: &Client, topic: &MetadataResponseTopic) -> BTreeMap<i32, Extent> {
    let name = topic.name.clone().unwrap_or_default();
    let offsets = async |asked| {
        let all = topic.partitions.iter().map(|it| (&*name, it.partition_index, asked));
        lookup(client, all).await.unwrap_or_default()
    };
    let sizes = async |leader: i32| {
        let led = topic.partitions.iter().filter(|it| it.leader_id == leader);
        let partitions = led.map(|it| it.partition_index).collect();
        let topics = Some(vec![DescribableLogDirTopic { topic: name.clone(), partitions }]);
        let request = DescribeLogDirsRequest { topics, include_tiered: true };
        let asking = async { client.broker(leader).await?.request(&request).await };
        tokio::time::timeout(LEADER_TIMEOUT, asking).await.ok()?.ok()
    };
    let leaders: BTreeSet<i32> =
        topic.partitions.iter().map(|it| it.leader_id).filter(|id| *id >= 0).collect();
    let (starts, ends, answers) = tokio::join!(
        offsets(Asked::Start),
        offsets(Asked::End),
        join_all(leaders.into_iter().map(&sizes))
    );
    let mut extents = BTreeMap::<i32, Extent>::new();
    for ((_, partition), start) in starts {
        extents.entry(partition).or_default().start = Some(start);
    }
    for ((_, partition), end) in ends {
        extents.entry(partition).or_default().end = Some(end);
    }
    let directories = answers.into_iter().flatten().flat_map(|answer| answer.results);
    for found in directories.flat_map(|it| it.topics).flat_map(|it| it.partitions) {
        let extent = extents.entry(found.partition_index).or_default();
        extent.local_bytes = Some(found.partition_size);
        extent.tiered_bytes = Some(found.tiered_size).filter(|bytes| *bytes >= 0);
    }
    extents
}
