//! Reads many partitions with one request to each leader, which reads them from the object store at
//! the same time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};

use crate::{Client, Connection, FETCH_BY_NAME, Fetched, Isolation};

/// Kafka's default for `fetch.max.bytes`.
const RESPONSE_BYTES_MAX: i32 = 50 << 20;

impl Client {
    /// Reads up to `bytes_max` from each partition and offset, and returns the partitions that got
    /// records. It makes one attempt: [`Self::fetch_with`] retries, and tells why there are none.
    pub async fn fetch_available(
        &self,
        topic: &str,
        positions: &[(i32, i64)],
        bytes_max: i32,
        isolation: Isolation,
    ) -> BTreeMap<i32, Fetched> {
        let mut leaders: Vec<(Arc<Connection>, Vec<_>)> = Vec::new();
        for position in positions {
            let Ok(leader) = self.leader(topic, position.0).await else { break };
            match leaders.iter_mut().find(|(known, _)| Arc::ptr_eq(known, &leader)) {
                Some((_, led)) => led.push(*position),
                None => leaders.push((leader, vec![*position])),
            }
        }
        let mut asked = Vec::new();
        for (leader, led) in &leaders {
            let limits = (RESPONSE_BYTES_MAX, bytes_max);
            let request = self.fetch_request(topic, led, limits, Duration::ZERO, isolation);
            asked.push(async move {
                let version = leader.version::<FetchRequest>().ok()?.min(FETCH_BY_NAME);
                leader.request_at(&request, version).await.ok()
            });
        }
        let topics =
            join_all(asked).await.into_iter().flatten().flat_map(|answer| answer.responses);
        let found = topics.flat_map(|topic| topic.partitions).filter(|found| found.error_code == 0);
        let fetched = found.map(|found| (found.partition_index, Fetched::of(found, isolation)));
        fetched.filter(|(_, fetched)| !fetched.records.is_empty()).collect()
    }

    /// A consumer's request without a session, with limits for the response and for each partition.
    pub(crate) fn fetch_request(
        &self,
        topic: &str,
        positions: &[(i32, i64)],
        (max_bytes, partition_max_bytes): (i32, i32),
        wait: Duration,
        isolation: Isolation,
    ) -> FetchRequest {
        let partitions = positions.iter().map(|&(partition, fetch_offset)| FetchPartition {
            partition,
            current_leader_epoch: -1,
            fetch_offset,
            partition_max_bytes,
            ..Default::default()
        });
        FetchRequest {
            isolation_level: isolation as i8,
            replica_id: -1,
            max_wait_ms: i32::try_from(wait.as_millis()).unwrap_or(i32::MAX),
            min_bytes: 1,
            max_bytes,
            session_epoch: -1,
            accepts_zstd: self.accepts_zstd,
            topics: vec![FetchTopic {
                topic: topic.into(),
                partitions: partitions.collect(),
                ..Default::default()
            }],
            ..Default::default()
        }
    }
}
