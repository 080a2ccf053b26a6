//! Consumers without a group: of new and old records, from leaders and followers, and of whole logs.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use strandline_client::{EARLIEST, FETCH_BY_NAME, Fetched, Isolation, LATEST};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::fetch_response::PartitionData;
use strandline_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use strandline_protocol::messages::list_offsets_response::ListOffsetsPartitionResponse;
use strandline_protocol::messages::{FetchRequest, ListOffsetsRequest};
use strandline_reference::{Read, SeenLog};

use super::work::Worker;
use super::{Clients, Session, To, check, expect_retriable, refusal};
use crate::cluster::node_id;
use crate::nodes::ledger::decode;
use crate::nodes::plan::Place;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace::fail;

const LIST_OFFSETS_VERSION: i16 = 7;
const FETCH_WAIT_MS: i32 = 500;
pub(super) const LEVELS: [Isolation; 2] = [Isolation::ReadUncommitted, Isolation::ReadCommitted];

impl Session {
    pub(in crate::nodes) async fn offset(
        &self,
        place: Place,
        timestamp: i64,
        isolation: Isolation,
    ) -> Result<i64> {
        let asked = ListOffsetsPartition { timestamp, ..Default::default() };
        Ok(self.list_offset(To::Leader(place), place, asked, isolation).await?.offset)
    }

    pub(super) async fn list_offset(
        &self,
        to: To<'_>,
        place: Place,
        asked: ListOffsetsPartition,
        isolation: Isolation,
    ) -> Result<ListOffsetsPartitionResponse> {
        let partitions = vec![ListOffsetsPartition { partition_index: place.1, ..asked }];
        let request = ListOffsetsRequest {
            replica_id: -1,
            isolation_level: isolation as i8,
            topics: vec![ListOffsetsTopic { name: place.0.into(), partitions }],
            ..Default::default()
        };
        let mut response = self.send(to, &request, LIST_OFFSETS_VERSION).await?;
        let found = response.topics.remove(0).partitions.remove(0);
        check(found.error_code).with_context(|| format!("list offsets of {place:?}"))?;
        Ok(found)
    }

    pub(in crate::nodes) async fn fetch(
        &self,
        to: To<'_>,
        place: Place,
        offset: i64,
        isolation: Isolation,
    ) -> Result<Fetched> {
        // Small fetches begin in the middle of segments and transactions.
        let max_bytes = pick(&[500, 8 << 10, 1 << 20]);
        let partitions = vec![FetchPartition {
            partition: place.1,
            current_leader_epoch: -1,
            fetch_offset: offset,
            partition_max_bytes: max_bytes,
            ..Default::default()
        }];
        let request = FetchRequest {
            isolation_level: isolation as i8,
            replica_id: -1,
            max_wait_ms: FETCH_WAIT_MS,
            min_bytes: 1,
            max_bytes,
            session_epoch: -1,
            topics: vec![FetchTopic { topic: place.0.into(), partitions, ..Default::default() }],
            ..Default::default()
        };
        let mut response = self.send(to, &request, FETCH_BY_NAME).await?;
        check(response.error_code)?;
        let found = response.responses.remove(0).partitions.remove(0);
        // Consumers do not retry this error.
        if found.error_code == ErrorCode::CorruptMessage.code() {
            fail(format_args!("{place:?} is damaged at {offset}"));
        }
        check(found.error_code).with_context(|| format!("fetch {place:?} at {offset}"))?;
        Ok(Fetched::of(found, isolation))
    }

    async fn read_whole(&self, to: To<'_>, place: Place, isolation: Isolation) -> Result<Read> {
        let start = self.offset(place, EARLIEST, isolation).await?;
        let end = self.offset(place, LATEST, isolation).await?;
        let mut whole = Read { start, end: start, records: Vec::new() };
        while whole.end < end {
            let fetched = self.fetch(to, place, whole.end, isolation).await?;
            let (read, _) = decode(whole.end, &fetched);
            ensure!(read.end > whole.end, "{place:?} has no records at {} of {end}", whole.end);
            whole.end = read.end;
            whole.records.extend(read.records);
        }
        Ok(whole)
    }
}

/// Checks the offsets that a response reports for a partition.
pub(super) fn check_offsets_of(clients: &Clients, place: Place, found: &PartitionData) {
    clients.ledger.lock().check_start(place, found.log_start_offset);
    if found.last_stable_offset > found.high_watermark {
        fail(format_args!("{place:?} is stable beyond its high watermark: {found:?}"));
    }
}

/// Follows a partition for a while, from its start or from any offset.
pub(in crate::nodes) async fn read(clients: Clients) {
    let (session, worker) = (clients.connect().await, clients.worker("a reader"));
    loop {
        let (place, isolation) = (pick(&clients.plan.places()), pick(&LEVELS));
        if let Err(error) = follow(&clients, &session, place, isolation, &worker).await {
            if refusal(&error) != Some(ErrorCode::OffsetOutOfRange) {
                expect_retriable(format_args!("a read"), &error);
            }
            session.recover(&error).await;
        }
    }
}

async fn follow(
    clients: &Clients,
    session: &Session,
    place: Place,
    isolation: Isolation,
    worker: &Worker<'_>,
) -> Result<()> {
    clients.pause().await;
    let start = session.offset(place, EARLIEST, isolation).await?;
    clients.ledger.lock().check_start(place, start);
    let end = clients.ledger.lock().partition(place).log.end().max(start);
    let mut next = pick(&[start, end, random::range(start..=end)]);
    let to = if one_in(4) { To::Broker(pick(&clients.brokers.lock())) } else { To::Leader(place) };
    for _ in 0..random::range(1..10) {
        let fetched = session.fetch(to, place, next, isolation).await.inspect_err(|error| {
            let replica = clients.insight.replica(session.sockets.last_broker(), place);
            // A deposed leader may lack later records.
            if refusal(error) == Some(ErrorCode::OffsetOutOfRange)
                && replica.is_some_and(|it| next < it.high_watermark())
                && clients.ledger.lock().first_kept(place) <= next
            {
                fail(format_args!("I18: {error:#}"));
            }
        })?;
        clients.ledger.lock().check_start(place, fetched.log_start_offset);
        worker.finish();
        let is_committed = isolation == Isolation::ReadCommitted;
        next = clients.ledger.lock().check_fetch(place, next, &fetched, is_committed);
        clients.pause().await;
    }
    Ok(())
}

/// Reads every partition once, at both isolation levels.
pub(in crate::nodes) async fn read_all(clients: &Clients) -> Result<BTreeMap<Place, SeenLog>> {
    let (session, mut seen) = (clients.connect().await, BTreeMap::new());
    for place in clients.plan.places() {
        // Each replica compacts by itself, and any may become the leader.
        let in_sync =
            clients.insight.registration(place).map(|it| it.isr).filter(|it| !it.is_empty());
        let to = in_sync.map_or(To::Leader(place), |it| To::Broker(node_id(pick(&it))));
        // In this order, so that a log is stable as far as the first reader has come.
        let uncommitted = session.read_whole(to, place, LEVELS[0]).await?;
        let committed = session.read_whole(To::Leader(place), place, LEVELS[1]).await?;
        seen.insert(place, SeenLog { uncommitted, committed });
    }
    super::offsets::check_offsets(clients, &session).await?;
    Ok(seen)
}
