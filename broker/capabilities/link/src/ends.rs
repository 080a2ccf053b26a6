//! Start and end offsets of topics, in another cluster and in this one.

use std::collections::BTreeMap;

use futures::future::join_all;
use strandline_client::{Client, ClientError, EARLIEST, LATEST};
use strandline_metadata::Topic;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Isolation;

use crate::links::LinksOptions;

/// An offset for each partition of a topic; `None` if any partition is unavailable.
pub(crate) type Ends = Option<Vec<i64>>;

/// The offsets of each partition of a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Bounds {
    pub(crate) start: Vec<i64>,
    /// The last stable offsets.
    pub(crate) stable: Vec<i64>,
    pub(crate) end: Vec<i64>,
}

/// The leaders of the partitions of some topics. Answers have the order of the topics.
pub(crate) struct Leaders<'a> {
    client: &'a Client,
    names: &'a [&'a str],
    /// By topic and partition. Topics that do not exist, or that the user may not see, are missing.
    leaders: BTreeMap<String, BTreeMap<i32, i32>>,
}

impl<'a> Leaders<'a> {
    pub(crate) async fn find(
        client: &'a Client,
        names: &'a [&'a str],
    ) -> Result<Self, ClientError> {
        let absent = [ErrorCode::UnknownTopicOrPartition, ErrorCode::TopicAuthorizationFailed];
        let mut leaders = BTreeMap::new();
        for topic in client.metadata(Some(names)).await?.topics {
            if !absent.contains(&ErrorCode::from_code(topic.error_code)) {
                let of_topic = topic.partitions.iter().map(|p| (p.partition_index, p.leader_id));
                leaders.insert(topic.name.unwrap_or_default().to_string(), of_topic.collect());
            }
        }
        Ok(Self { client, names, leaders })
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.leaders.contains_key(name)
    }

    pub(crate) fn partitions(&self, name: &str) -> Option<usize> {
        self.leaders.get(name).map(BTreeMap::len)
    }

    pub(crate) async fn ends(&self) -> Vec<Ends> {
        self.offsets(LATEST, Isolation::ReadUncommitted).await
    }

    pub(crate) async fn bounds(&self) -> Vec<Option<Bounds>> {
        let start = self.offsets(EARLIEST, Isolation::ReadUncommitted).await;
        let stable = self.offsets(LATEST, Isolation::ReadCommitted).await;
        let end = self.ends().await;
        let bounds = |((start, stable), end): ((Ends, Ends), Ends)| {
            Some(Bounds { start: start?, stable: stable?, end: end? })
        };
        start.into_iter().zip(stable).zip(end).map(bounds).collect()
    }

    /// The partitions that each broker leads, by topic.
    pub(crate) fn by_leader(&self) -> BTreeMap<i32, BTreeMap<&str, Vec<i32>>> {
        let mut by_leader: BTreeMap<i32, BTreeMap<&str, Vec<_>>> = BTreeMap::new();
        for (name, partitions) in &self.leaders {
            for (&partition, &leader) in partitions {
                by_leader.entry(leader).or_default().entry(name).or_default().push(partition);
            }
        }
        by_leader.split_off(&0)
    }

    /// Sends one request to each broker.
    pub(crate) async fn offsets(&self, timestamp: i64, isolation: Isolation) -> Vec<Ends> {
        let mut asked = Vec::new();
        for (leader, topics) in self.by_leader() {
            let wanted = |partition_index| ListOffsetsPartition {
                partition_index,
                timestamp,
                ..Default::default()
            };
            let topic = |(name, partitions): (&str, Vec<i32>)| ListOffsetsTopic {
                name: name.into(),
                partitions: partitions.into_iter().map(wanted).collect(),
            };
            let request = ListOffsetsRequest {
                replica_id: -1,
                isolation_level: i8::from(isolation == Isolation::ReadCommitted),
                topics: topics.into_iter().map(topic).collect(),
                timeout_ms: 30_000,
            };
            asked.push(self.ask(leader, request));
        }
        // A broker that is down leaves only its own partitions unknown.
        let answers = join_all(asked).await;
        let mut found = BTreeMap::new();
        for topic in answers.iter().flatten().flat_map(|answer| &answer.topics) {
            for partition in topic.partitions.iter().filter(|partition| partition.error_code == 0) {
                found.insert((&*topic.name, partition.partition_index), partition.offset);
            }
        }
        let ends = |name: &&str| {
            let partitions = self.leaders.get(*name).filter(|all| !all.is_empty())?;
            partitions.keys().map(|partition| found.get(&(*name, *partition)).copied()).collect()
        };
        self.names.iter().map(ends).collect()
    }

    async fn ask(
        &self,
        leader: i32,
        request: ListOffsetsRequest,
    ) -> Result<ListOffsetsResponse, ClientError> {
        self.client.broker(leader).await?.request(&request).await
    }
}

/// The end offsets of one topic.
pub(crate) async fn of_source_topic(
    client: &Client,
    name: &str,
    isolation: Isolation,
) -> Result<Ends, ClientError> {
    Ok(Leaders::find(client, &[name]).await?.offsets(LATEST, isolation).await.pop().flatten())
}

/// The high watermarks of topics of this cluster, in their order.
pub(crate) async fn of_copies(options: &LinksOptions, topics: &[&Topic]) -> Vec<Ends> {
    let partitions: Vec<_> = topics.iter().flat_map(|topic| partitions_of(topic)).collect();
    let topology = options.metadata.topology();
    let found = options.high_watermarks.find(&topology, partitions.into_iter()).await;
    let ends =
        |topic: &&Topic| partitions_of(topic).iter().map(|tp| found.get(tp).copied()).collect();
    topics.iter().map(ends).collect()
}

fn partitions_of(topic: &Topic) -> Vec<TopicPartition> {
    let key = |partition| TopicPartition { topic_id: topic.id, partition };
    (0..).take(topic.partitions.len()).map(key).collect()
}

/// The lag of the copy in each partition. The source may have more partitions than the copy.
pub(crate) fn lags<'a>(source: &'a [i64], copy: &'a [i64]) -> impl Iterator<Item = i64> + 'a {
    let copy = copy.iter().chain(std::iter::repeat(&0));
    source.iter().zip(copy).map(|(source, copy)| (source - copy).max(0))
}
