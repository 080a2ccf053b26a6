//! Reads partitions as a consumer does.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use strandline_client::{EARLIEST, LATEST, whole_batches};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::{FetchRequest, ListOffsetsRequest};

use super::{Session, To, check};
use crate::shared::records::Isolation;
use crate::suites::model::reference::{Mismatch, Read, Record, SeenLog};

/// The last version of Fetch with topic names.
const FETCH_BY_NAME: i16 = 12;

/// So small that fetches begin in the middle of segments and transactions.
const FETCH_BYTES: i32 = 4096;

/// A fetch of skipped offsets at the end of a log takes its whole wait, so the first one is short.
/// The second one waits for the store: the offsets that it asks for exist.
const FETCH_WAITS_MS: [i32; 2] = [20, 5_000];

impl Session {
    pub(crate) fn read_log(&self, topic: &str, partition: i32) -> Result<SeenLog> {
        let read = |isolation| {
            let read = self.read(topic, partition, isolation);
            read.with_context(|| format!("read {topic}-{partition}"))
        };
        let uncommitted = read(Isolation::ReadUncommitted)?;
        Ok(SeenLog { uncommitted, committed: read(Isolation::ReadCommitted)? })
    }

    /// The offset for one of the special timestamps of ListOffsets.
    pub(crate) fn offset(&self, topic: &str, partition: i32, which: i64) -> Result<i64> {
        self.offset_for(topic, partition, which, Isolation::ReadUncommitted)
    }

    /// Whether this user is allowed to fetch from a topic.
    pub(crate) fn may_read(&self, topic: &str) -> Result<bool> {
        // Rights are checked before anything else, so any broker and any offset will do.
        let request = fetch_request(topic, 0, i64::MAX, Isolation::ReadUncommitted);
        let code = self.fetch(To::Any, &request)?.error_code;
        if code == ErrorCode::TopicAuthorizationFailed.code() {
            return Ok(false);
        }
        let past_the_end = [ErrorCode::OffsetOutOfRange, ErrorCode::OffsetNotAvailable];
        if code != ErrorCode::NotLeaderOrFollower.code() {
            check(code, &past_the_end)?;
        }
        Ok(true)
    }

    fn read(&self, topic: &str, partition: i32, isolation: Isolation) -> Result<Read> {
        let start = self.offset_for(topic, partition, EARLIEST, isolation)?;
        let end = self.offset_for(topic, partition, LATEST, isolation)?;
        let (mut records, mut next) = (Vec::new(), start);
        while next < end {
            let request = fetch_request(topic, partition, next, isolation);
            let fetch = |max_wait_ms| {
                let request = FetchRequest { max_wait_ms, ..request.clone() };
                self.fetch(To::Leader(topic, partition), &request)
            };
            let mut fetched = fetch(FETCH_WAITS_MS[0])?;
            if fetched.error_code == 0 && fetched.records.as_ref().is_none_or(|it| it.is_empty()) {
                fetched = fetch(FETCH_WAITS_MS[1])?;
            }
            // Consumers do not retry this error.
            if fetched.error_code == ErrorCode::CorruptMessage.code() {
                return Err(Mismatch::wrong("records are damaged", format!("at {next}")).into());
            }
            check(fetched.error_code, &[]).with_context(|| format!("fetch at {next}"))?;
            let reached = consume(fetched, next, &mut records)?;
            ensure!(reached > next, "no records at {next}, although the log ends at {end}");
            next = reached;
        }
        Ok(Read { start, end: next, records })
    }

    fn fetch(&self, to: To<'_>, request: &FetchRequest) -> Result<PartitionData> {
        let answer = self.send(to, request, FETCH_BY_NAME)?;
        check(answer.error_code, &[])?;
        answer.responses.into_iter().flat_map(|topic| topic.partitions).next().context("no answer")
    }

    fn offset_for(
        &self,
        topic: &str,
        partition_index: i32,
        timestamp: i64,
        isolation: Isolation,
    ) -> Result<i64> {
        let partition = ListOffsetsPartition { partition_index, timestamp, ..Default::default() };
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: (isolation == Isolation::ReadCommitted).into(),
            topics: vec![ListOffsetsTopic { name: topic.into(), partitions: vec![partition] }],
            timeout_ms: 30_000,
        };
        let answer = self.send(To::Leader(topic, partition_index), &request, i16::MAX)?;
        let found = answer.topics.iter().flat_map(|topic| &topic.partitions).next();
        let found = found.context("no answer")?;
        check(found.error_code, &[]).context("list offsets")?;
        Ok(found.offset)
    }
}

fn fetch_request(topic: &str, partition: i32, offset: i64, isolation: Isolation) -> FetchRequest {
    let partitions = vec![FetchPartition {
        partition,
        current_leader_epoch: -1,
        fetch_offset: offset,
        partition_max_bytes: FETCH_BYTES,
        ..Default::default()
    }];
    FetchRequest {
        isolation_level: (isolation == Isolation::ReadCommitted).into(),
        replica_id: -1,
        max_wait_ms: 0,
        min_bytes: 1,
        max_bytes: FETCH_BYTES,
        session_epoch: -1,
        topics: vec![FetchTopic { topic: topic.into(), partitions, ..Default::default() }],
        ..Default::default()
    }
}

/// Adds the records from `from` on that are not listed as aborted. Returns the next offset.
fn consume(fetched: PartitionData, from: i64, records: &mut Vec<(i64, Record)>) -> Result<i64> {
    let mut coming = fetched.aborted_transactions.unwrap_or_default();
    let (mut aborting, mut next) = (BTreeSet::new(), from);
    for batch in whole_batches(&fetched.records.unwrap_or_default()).batches() {
        let batch = batch?;
        batch.verify_crc()?;
        let header = batch.header();
        let begun = coming.extract_if(.., |it| it.first_offset <= header.last_offset());
        aborting.extend(begun.map(|it| it.producer_id));
        if header.attributes.is_control() {
            aborting.remove(&header.producer_id);
        } else if !(header.attributes.is_transactional() && aborting.contains(&header.producer_id))
        {
            for view in &batch.records(usize::MAX)? {
                let view = view?;
                records.extend((view.offset >= from).then(|| (view.offset, Record::decode(&view))));
            }
        }
        next = header.end_offset();
    }
    Ok(next)
}
