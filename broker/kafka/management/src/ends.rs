//! Looks up one offset or timestamp in each of many partitions, with one request to each leader.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use anyhow::Result;
use futures::future::join_all;
use strandline_client::{Client, EARLIEST, Isolation, LATEST};
use strandline_protocol::messages::ListOffsetsRequest;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};

use crate::offsets::Offsets;
use crate::topics::{EARLIEST_LOCAL, LATEST_TIERED};

/// `ListOffsets`: this minus an offset asks Strandline for the first record from that offset on.
pub const AT_OFFSET: i64 = -(1 << 62);

/// `ListOffsets`: asks Strandline for the first offset that is on the disks of all replicas.
pub const EARLIEST_ON_ALL_DISKS: i64 = -1_001;

/// How long a leader may take to respond.
const LEADER_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Asked {
    Start,
    LocalStart,
    AllDisksStart,
    LastTiered,
    End,
    LastStable,
    /// The timestamp of the first record from this offset on. Apache Kafka does not tell.
    TimeAt(i64),
}

/// The answers by topic and partition. Those that a leader does not give are left out.
pub async fn lookup<'a>(
    client: &Client,
    asked: impl IntoIterator<Item = (&'a str, i32, Asked)>,
) -> Result<Offsets> {
    let found = ask_leaders(client, asked).await?;
    Ok(found.into_iter().filter_map(|(partition, value)| Some((partition, value?))).collect())
}

/// The same, with `None` where a leader responds that there is no such offset.
pub(crate) async fn ask_leaders<'a>(
    client: &Client,
    asked: impl IntoIterator<Item = (&'a str, i32, Asked)>,
) -> Result<BTreeMap<(String, i32), Option<i64>>> {
    let asked: BTreeMap<_, _> = asked.into_iter().map(|(a, b, asked)| ((a, b), asked)).collect();
    let topics: BTreeSet<&str> = asked.keys().map(|(topic, _)| *topic).collect();
    let mut requests = HashMap::<(i32, i8), Vec<ListOffsetsTopic>>::new();
    for topic in client.metadata(Some(&Vec::from_iter(topics))).await?.topics {
        let name = topic.name.unwrap_or_default();
        for of in topic.partitions.iter().filter(|partition| partition.leader_id >= 0) {
            let partition_index = of.partition_index;
            let (timestamp, isolation) = match asked.get(&(&*name, partition_index)) {
                None => continue,
                Some(Asked::Start) => (EARLIEST, Isolation::ReadUncommitted),
                Some(Asked::LocalStart) => (EARLIEST_LOCAL, Isolation::ReadUncommitted),
                Some(Asked::AllDisksStart) => (EARLIEST_ON_ALL_DISKS, Isolation::ReadUncommitted),
                Some(Asked::LastTiered) => (LATEST_TIERED, Isolation::ReadUncommitted),
                Some(Asked::End) => (LATEST, Isolation::ReadUncommitted),
                Some(Asked::LastStable) => (LATEST, Isolation::ReadCommitted),
                Some(Asked::TimeAt(offset)) => {
                    (AT_OFFSET.saturating_sub(*offset), Isolation::ReadUncommitted)
                }
            };
            let partition =
                ListOffsetsPartition { partition_index, timestamp, ..Default::default() };
            let topics = requests.entry((of.leader_id, isolation as i8)).or_default();
            match topics.last_mut().filter(|last| last.name == name) {
                Some(last) => last.partitions.push(partition),
                None => topics
                    .push(ListOffsetsTopic { name: name.clone(), partitions: vec![partition] }),
            }
        }
    }
    let ask = |((leader, isolation_level), topics)| async move {
        let mut request =
            ListOffsetsRequest { replica_id: -1, isolation_level, topics, ..Default::default() };
        let asking = async {
            let leader = client.broker(leader).await?;
            // A read from the object store must not cost the answers for the other partitions.
            if leader.version::<ListOffsetsRequest>()? >= 10 {
                request.timeout_ms = i32::try_from(LEADER_TIMEOUT.as_millis() / 2).unwrap_or(0);
            }
            leader.request(&request).await
        };
        tokio::time::timeout(LEADER_TIMEOUT, asking).await.ok()?.ok()
    };
    let mut found = BTreeMap::new();
    let answers = join_all(requests.into_iter().map(ask)).await;
    for topic in answers.into_iter().flatten().flat_map(|answer| answer.topics) {
        for partition in topic.partitions.iter().filter(|partition| partition.error_code == 0) {
            let is_time = matches!(
                asked.get(&(&*topic.name, partition.partition_index)),
                Some(Asked::TimeAt(_))
            );
            let value = if is_time { partition.timestamp } else { partition.offset };
            found.insert(
                (topic.name.to_string(), partition.partition_index),
                (partition.offset >= 0).then_some(value),
            );
        }
    }
    Ok(found)
}
