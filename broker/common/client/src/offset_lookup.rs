//! Finds offsets by time, with one request to each leader.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::try_join_all;
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::ListOffsetsRequest;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use tokio::time::Instant;

use crate::client::check;
use crate::{Client, ClientError, Connection, Isolation};

/// How long a search by time waits for the object store, over all its attempts.
const STORE_TIMEOUT: Duration = Duration::from_secs(60);

/// What to look up in a partition.
#[derive(Debug, Clone, Copy)]
pub struct OffsetQuery {
    /// The first record of this time or later (ms since 1970), or one of Kafka's special values
    /// such as [`EARLIEST`](crate::EARLIEST) and [`LATEST`](crate::LATEST).
    pub timestamp: i64,
    /// Whether open transactions are visible.
    pub isolation: Isolation,
    /// Records below this offset are not wanted. Apache Kafka may find them all the same.
    pub from_offset: i64,
    /// Records of this time or later are not wanted, and may be skipped; -1 for no limit.
    pub before_timestamp: i64,
}

impl OffsetQuery {
    /// The first record of a time or later, or a special value.
    #[must_use]
    pub fn at(timestamp: i64) -> Self {
        let isolation = Isolation::ReadUncommitted;
        Self { timestamp, isolation, from_offset: -1, before_timestamp: -1 }
    }
}

impl Client {
    /// The offset for [`OffsetQuery::at`] in one partition; `None` if there is no such record.
    ///
    /// # Errors
    /// If all attempts fail.
    pub async fn offset_at(
        &self,
        topic: &str,
        partition: i32,
        timestamp: i64,
    ) -> Result<Option<i64>, ClientError> {
        let found = Box::pin(self.offsets(topic, &[partition], OffsetQuery::at(timestamp))).await?;
        Ok(found.get(&partition).copied())
    }

    /// The offsets by partition. A partition without such a record is left out.
    ///
    /// # Errors
    /// If all attempts fail.
    pub async fn offsets(
        &self,
        topic: &str,
        partitions: &[i32],
        query: OffsetQuery,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let deadline = Instant::now() + STORE_TIMEOUT;
        let is_stalled = |error: &ClientError| {
            let timed_out = ErrorCode::RequestTimedOut.code();
            let is_late = matches!(error, ClientError::Kafka { code, .. } if *code == timed_out);
            query.timestamp >= 0 && (is_late || error.is_storage_error())
        };
        let stalled = || ClientError::StoreUnavailable(topic.to_owned());
        let attempt = || async {
            match self.ask_leaders(topic, partitions, query).await {
                Err(error) if is_stalled(&error) && Instant::now() >= deadline => Err(stalled()),
                found => found,
            }
        };
        self.led(topic, attempt).await.map_err(|it| if is_stalled(&it) { stalled() } else { it })
    }

    async fn ask_leaders(
        &self,
        topic: &str,
        partitions: &[i32],
        query: OffsetQuery,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let mut leaders: Vec<(Arc<Connection>, Vec<i32>)> = Vec::new();
        for &partition in partitions {
            let leader = self.leader(topic, partition).await?;
            match leaders.iter_mut().find(|(known, _)| Arc::ptr_eq(known, &leader)) {
                Some((_, led)) => led.push(partition),
                None => leaders.push((leader, vec![partition])),
            }
        }
        let mut asked = Vec::new();
        for (leader, led) in &leaders {
            asked.push(self.ask(leader, topic, led, query));
        }
        Ok(try_join_all(asked).await?.into_iter().flatten().collect())
    }

    async fn ask(
        &self,
        leader: &Connection,
        topic: &str,
        partitions: &[i32],
        query: OffsetQuery,
    ) -> Result<BTreeMap<i32, i64>, ClientError> {
        let OffsetQuery { timestamp, isolation, from_offset, before_timestamp } = query;
        let wanted = partitions.iter().map(|&partition_index| ListOffsetsPartition {
            partition_index,
            current_leader_epoch: -1,
            timestamp,
            from_offset,
            before_timestamp,
        });
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: isolation as i8,
            topics: vec![ListOffsetsTopic { name: topic.into(), partitions: wanted.collect() }],
            // The leader has to answer before the connection gives up.
            timeout_ms: i32::try_from(self.timeout().as_millis() * 2 / 3).unwrap_or(i32::MAX),
        };
        let mut found = BTreeMap::new();
        for answer in leader.request(&request).await?.topics.iter().flat_map(|it| &it.partitions) {
            check(answer.error_code, || format!("offsets of {topic}-{}", answer.partition_index))?;
            found.insert(answer.partition_index, answer.offset);
        }
        if let Some(partition) = partitions.iter().find(|it| !found.contains_key(it)) {
            return Err(ClientError::Missing(format!("{topic}-{partition}")));
        }
        found.retain(|_, offset| *offset >= 0);
        Ok(found)
    }
}
