//! The bytes that partitions take in a cluster, as its `retention.bytes` counts them.

use std::collections::BTreeMap;

use futures::future::join_all;
use strandline_client::{Client, ClientError, ClientOptions};
use strandline_protocol::messages::DescribeLogDirsRequest;
use strandline_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use strandline_replica::Isolation;
use strandline_security::Tenant;

use crate::ends::{Bounds, Ends, Leaders};
use crate::session::Session;

/// ListOffsets: the first offset on the leader's disk.
const EARLIEST_LOCAL: i64 = -4;
/// ListOffsets: the last offset in the object store.
const LATEST_TIERED: i64 = -5;

/// What the leaders of some topics have told about their sizes.
pub(crate) struct Sizes {
    /// By topic and partition: the bytes on the leader's disk, and those in the object store.
    bytes: BTreeMap<(String, i32), (i64, i64)>,
    /// By topic.
    offsets: BTreeMap<String, (Ends, Ends)>,
}

impl Sizes {
    /// The sizes in the source, which need Describe on that cluster.
    pub(crate) async fn in_source(session: &Session, names: &[&str]) -> Result<Self, ClientError> {
        Self::of(&session.source, names, (&session.source, "")).await
    }

    /// The sizes in this cluster. Only the operator sees them, also for the topics of a tenant.
    pub(crate) async fn here(session: &Session, names: &[&str]) -> Result<Self, ClientError> {
        let Some(tenant) =
            Some(&session.inner.tenant).filter(|it| !it.is_none() && !names.is_empty())
        else {
            return Self::of(&session.own, names, (&session.own, "")).await;
        };
        let forwarder = session.inner.options.forwarders.of(&Tenant::default());
        let operator = Box::pin(Client::forwarded(forwarder, ClientOptions::default())).await?;
        Self::of(&session.own, names, (&operator, &format!("{}/", tenant.name()))).await
    }

    /// Sends three requests to each leader. `operator` asks for the bytes, and puts `prefix` before
    /// the names.
    async fn of(
        client: &Client,
        names: &[&str],
        (operator, prefix): (&Client, &str),
    ) -> Result<Self, ClientError> {
        let mut sizes = Self { bytes: BTreeMap::new(), offsets: BTreeMap::new() };
        if names.is_empty() {
            return Ok(sizes);
        }
        let leaders = Leaders::find(client, names).await?;
        let ask = |(leader, topics): (i32, BTreeMap<&str, Vec<i32>>)| {
            let topic = |(name, partitions)| DescribableLogDirTopic {
                topic: format!("{prefix}{name}").into(),
                partitions,
            };
            let topics = Some(topics.into_iter().map(topic).collect());
            let request = DescribeLogDirsRequest { topics, include_tiered: true };
            async move { operator.broker(leader).await?.request(&request).await }
        };
        let asked: Vec<_> = leaders.by_leader().into_iter().map(ask).collect();
        for answer in join_all(asked).await {
            for topic in answer?.results.into_iter().flat_map(|directory| directory.topics) {
                let name = topic.name.strip_prefix(prefix).unwrap_or_default();
                for found in topic.partitions {
                    let key = (name.to_owned(), found.partition_index);
                    sizes.bytes.insert(key, (found.partition_size, found.tiered_size));
                }
            }
        }
        let local_starts = leaders.offsets(EARLIEST_LOCAL, Isolation::ReadUncommitted).await;
        let tiered_ends = leaders.offsets(LATEST_TIERED, Isolation::ReadUncommitted).await;
        let offsets = local_starts.into_iter().zip(tiered_ends);
        sizes.offsets = names.iter().map(|name| (*name).to_owned()).zip(offsets).collect();
        Ok(sizes)
    }

    /// The bytes of one partition of a topic with these `bounds`. The disk and the object store can
    /// hold the same records, so this extends the larger of the two parts to all offsets.
    pub(crate) fn bytes(&self, topic: &str, partition: i32, bounds: &Bounds) -> Option<f64> {
        let at = usize::try_from(partition).ok()?;
        let (local, tiered) = *self.bytes.get(&(topic.to_owned(), partition))?;
        let (local_starts, tiered_ends) = self.offsets.get(topic)?;
        let (start, end) = (*bounds.start.get(at)?, *bounds.end.get(at)?);
        let offsets = match local >= tiered {
            true => end - start.max(*local_starts.as_ref()?.get(at)?),
            false => tiered_ends.as_ref()?.get(at)? + 1 - start,
        };
        Some(local.max(tiered) as f64 * (end - start) as f64 / offsets.max(1) as f64)
    }
}
