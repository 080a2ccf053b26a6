//! A member of a share group that reads the first partition of a topic.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_harness::wire::Wire;
use strandline_protocol::Uuid;
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};

use super::set_config;
use crate::connection::Connection;

const JOIN_TIMEOUT: Duration = Duration::from_secs(60);

/// Enough for the records of any fetch here. With the 50 MiB that are the default of its clients, Kafka
/// takes tens of milliseconds for each fetch from a backlog.
const FETCH_BYTES: i32 = 128 << 10;

const GROUP_RESOURCE: i8 = 32;
const RECORD_LIMIT: i8 = 1;
const ACCEPT: i8 = 1;

pub(crate) struct ShareWorker {
    connection: Connection,
    request: ShareFetchRequest,
}

/// What one fetch has returned.
pub(crate) struct Delivered {
    pub(crate) records: u32,
    pub(crate) bytes: usize,
}

/// A new group that begins at the start of its topic.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShareGroup<'a> {
    /// The leader of the partition.
    pub(crate) leader: &'a str,
    pub(crate) name: &'a str,
    pub(crate) topic: &'a str,
    pub(crate) is_ordered: bool,
}

impl ShareGroup<'_> {
    /// Returns workers that take at most `records` at once.
    pub(crate) fn join(self, workers: usize, records: i32) -> Result<Vec<ShareWorker>> {
        let mut connection = Connection::open(self.leader)?;
        let mut set =
            |name, value| set_config(&mut connection, GROUP_RESOURCE, self.name, name, value);
        set("share.auto.offset.reset", "earliest")?;
        if self.is_ordered {
            set("share.ordering", "key")?;
        }
        let worker = |number| {
            let member = format!("{}-{number}", self.name);
            let topic_id = self.wait_for_assignment(&member)?;
            let request = ShareFetchRequest {
                group_id: Some(self.name.into()),
                member_id: Some(member.into()),
                max_wait_ms: 100,
                min_bytes: 1,
                max_bytes: FETCH_BYTES,
                max_records: records,
                batch_size: records,
                share_acquire_mode: RECORD_LIMIT,
                topics: vec![FetchTopic { topic_id, partitions: vec![FetchPartition::default()] }],
                ..Default::default()
            };
            Ok(ShareWorker { connection: Connection::open(self.leader)?, request })
        };
        // Kafka computes assignments at intervals, so each member would wait for one of its own.
        std::thread::scope(|scope| {
            let joins: Vec<_> = (0..workers).map(|it| scope.spawn(move || worker(it))).collect();
            joins.into_iter().map(|join| join.join().expect("no worker panics")).collect()
        })
    }

    /// Returns the topic's id. A measurement is shorter than a session, so no later heartbeat is needed.
    fn wait_for_assignment(self, member: &str) -> Result<Uuid> {
        let mut request = ShareGroupHeartbeatRequest {
            group_id: self.name.into(),
            member_id: member.into(),
            subscribed_topic_names: Some(vec![self.topic.into()]),
            ..Default::default()
        };
        let (mut wire, deadline) = (Wire::connect(self.leader)?, Instant::now() + JOIN_TIMEOUT);
        // Kafka creates its internal topics first, and assigns a partition once its state is stored.
        loop {
            let response = wire.coordinator(self.name).and_then(|coordinator| {
                Connection::open(&wire.brokers()?[&coordinator])?.call(&request, 1)
            });
            if let Ok(response) = &response
                && response.error_code == 0
            {
                request.member_epoch = response.member_epoch;
                let mut topics = response.assignment.iter().flat_map(|it| &it.topic_partitions);
                if let Some(topic) = topics.next() {
                    return Ok(topic.topic_id);
                }
            }
            ensure!(Instant::now() < deadline, "no assignment: {response:?}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }
}

impl ShareWorker {
    /// As Java's consumer, it accepts the records of its last fetch in the same request.
    pub(crate) fn fetch(&mut self) -> Result<Delivered> {
        let response = self.connection.call(&self.request, 2)?;
        ensure!(response.error_code == 0, "a share fetch has failed: {response:?}");
        self.request.share_session_epoch += 1;
        let accepted = &mut self.request.topics[0].partitions[0].acknowledgement_batches;
        accepted.clear();
        let mut delivered = Delivered { records: 0, bytes: 0 };
        for found in response.responses.iter().flat_map(|topic| &topic.partitions) {
            let errors = (found.error_code, found.acknowledge_error_code);
            ensure!(errors == (0, 0), "a share fetch has the errors {errors:?}");
            delivered.bytes += found.records.len();
            for acquired in &found.acquired_records {
                let (first_offset, last_offset) = (acquired.first_offset, acquired.last_offset);
                delivered.records += u32::try_from(last_offset + 1 - first_offset)?;
                let acknowledge_types = vec![ACCEPT];
                accepted.push(AcknowledgementBatch {
                    first_offset,
                    last_offset,
                    acknowledge_types,
                });
            }
        }
        Ok(delivered)
    }
}
