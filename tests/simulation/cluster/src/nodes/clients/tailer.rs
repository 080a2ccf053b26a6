//! A consumer that waits at the ends of all logs of one broker, usually with a fetch session. The
//! broker has to answer as soon as it shows another record.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use strandline_client::{FETCH_BY_NAME, Fetched, Isolation};
use strandline_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ForgottenTopic};
use strandline_protocol::messages::{ApiVersionsRequest, FetchRequest, FetchResponse};
use strandline_transport::NodeId;
use tokio::time::sleep;

use super::readers::{LEVELS, check_offsets_of};
use super::{Clients, Session, To, check, expect_retriable};
use crate::nodes::plan::Place;
use crate::simulator::faults::Fault;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace::{self, fail};

/// Below the timeout of a connection.
const WAIT_MS: i32 = 4_000;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A fetch has to end within so many polls after its records have become visible.
const POLLS_MAX: u32 = 6;

struct Tailer<'a> {
    clients: &'a Clients,
    node: NodeId,
    isolation: Isolation,
    positions: BTreeMap<Place, i64>,
    /// What the broker's session has.
    sent: BTreeMap<Place, i64>,
    session_id: i32,
    session_epoch: i32,
}

pub(super) async fn tail(clients: Clients) {
    let (session, worker) = (clients.connect().await, clients.worker("the tailer"));
    loop {
        clients.pause().await;
        let node = pick(&clients.brokers.lock());
        let mut tailer = Tailer {
            clients: &clients,
            node,
            isolation: pick(&LEVELS),
            positions: BTreeMap::new(),
            sent: BTreeMap::new(),
            session_id: 0,
            session_epoch: if one_in(4) { -1 } else { 0 },
        };
        for _ in 0..random::range(1..20) {
            tailer.choose_partitions();
            if let Err(error) = tailer.fetch(&session).await {
                expect_retriable(format_args!("a fetch in a session"), &error);
                session.recover(&error).await;
                break;
            }
            worker.finish();
            sleep(random::millis(0..=clients.plan.pause_ms_max / 2)).await;
        }
    }
}

impl Tailer<'_> {
    fn choose_partitions(&mut self) {
        self.positions.retain(|_, _| !one_in(10));
        // A fetch rightly waits in the gaps that compaction leaves.
        let topics = self.clients.plan.topics.iter().filter(|topic| !topic.is_compacted);
        for place in topics.flat_map(|topic| topic.places()).filter(|_| one_in(2)) {
            if let Some(replica) = self.clients.insight.replica(self.node, place) {
                let end = self.visible_end(&replica);
                self.positions.entry(place).or_insert(end);
            }
        }
    }

    fn visible_end(&self, replica: &strandline_replica::Partition) -> i64 {
        replica.visible_end(strandline_replica::Isolation::from_code(self.isolation as i8))
    }

    fn request(&self) -> FetchRequest {
        let changed = self.positions.iter().filter(|(place, at)| self.sent.get(place) != Some(at));
        let topic = |(place, offset): (&Place, &i64)| {
            let partitions = vec![FetchPartition {
                partition: place.1,
                current_leader_epoch: -1,
                fetch_offset: *offset,
                partition_max_bytes: pick(&[500, 1 << 20]),
                ..Default::default()
            }];
            FetchTopic { topic: place.0.into(), partitions, ..Default::default() }
        };
        let forgotten = |place: &Place| ForgottenTopic {
            topic: place.0.into(),
            partitions: vec![place.1],
            ..Default::default()
        };
        let dropped = self.sent.keys().filter(|place| !self.positions.contains_key(place));
        FetchRequest {
            isolation_level: self.isolation as i8,
            replica_id: -1,
            max_wait_ms: WAIT_MS,
            min_bytes: 1,
            max_bytes: pick(&[500, 1 << 20]),
            session_id: self.session_id,
            session_epoch: self.session_epoch,
            topics: changed.map(topic).collect(),
            forgotten_topics_data: dropped.map(forgotten).collect(),
            ..Default::default()
        }
    }

    async fn fetch(&mut self, session: &Session) -> Result<()> {
        // The connection could be dead, or busy with a request that was given up.
        session.send(To::Broker(self.node), &ApiVersionsRequest::default(), 0).await?;
        let request = self.request();
        let start =
            |place: &Place| Some((*place, self.clients.insight.log_start(self.node, *place)?));
        let starts = self.positions.keys().filter_map(start).collect();
        let response = tokio::select! {
            response = session.send(To::Broker(self.node), &request, FETCH_BY_NAME) => response?,
            () = self.watch() => unreachable!(),
        };
        check(response.error_code)?;
        if response.session_id != 0 {
            trace::count("fetches in sessions", 1);
            (self.session_id, self.session_epoch) = (response.session_id, self.session_epoch + 1);
            self.sent.clone_from(&self.positions);
        }
        self.receive(response, &starts);
        Ok(())
    }

    /// `starts` are the log start offsets that the broker knew before the fetch.
    fn receive(&mut self, response: FetchResponse, starts: &BTreeMap<Place, i64>) {
        let is_committed = self.isolation == Isolation::ReadCommitted;
        for topic in response.responses {
            for found in topic.partitions {
                let is_it =
                    |place: &&Place| (place.0, place.1) == (&*topic.topic, found.partition_index);
                let Some(place) = self.positions.keys().find(is_it).copied() else {
                    return fail(format_args!(
                        "a fetch got {}, which it has not asked for",
                        topic.topic
                    ));
                };
                let start = self.positions.remove(&place).unwrap();
                if found.error_code == 0 {
                    check_offsets_of(self.clients, place, &found);
                    // A leader may still be writing the start that it has just committed.
                    let replica = self.clients.insight.replica(self.node, place);
                    let follows = replica.is_some_and(|it| it.leader_epoch().is_none());
                    if follows && starts.get(&place).is_some_and(|it| *it > found.log_start_offset)
                    {
                        fail(format_args!(
                            "node {} serves {place:?} from {}, after {starts:?}",
                            self.node, found.log_start_offset
                        ));
                    }
                    let fetched = Fetched::of(found, self.isolation);
                    let mut ledger = self.clients.ledger.lock();
                    self.positions
                        .insert(place, ledger.check_fetch(place, start, &fetched, is_committed));
                }
            }
        }
    }

    /// Fails the history if the fetch waits although it has records. It never returns.
    async fn watch(&self) {
        let mut polls = 0;
        while let Some(has_records) = self.has_records() {
            polls = if has_records { polls + 1 } else { 0 };
            if polls > POLLS_MAX {
                let Self { node, positions, isolation, .. } = self;
                fail(format_args!(
                    "node {node} does not wake a fetch of {positions:?}, {isolation:?}"
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
        std::future::pending().await
    }

    /// `None` if the broker has a reason to be late.
    fn has_records(&self) -> Option<bool> {
        let is_slowed = self.clients.faults.any(|fault| match fault {
            Fault::Pause(node) | Fault::Firewall(node) => node == self.node,
            Fault::SlowDisk(node, _) | Fault::HungDisk(node) | Fault::StallingDisk(node) => {
                node == self.node
            }
            _ => false,
        });
        let mut has_records = false;
        for (place, offset) in &self.positions {
            let replica = self.clients.insight.replica(self.node, *place)?;
            has_records |= self.visible_end(&replica) > *offset;
            (!is_slowed && *offset >= replica.log().local_log_start_offset()).then_some(())?;
        }
        // A read waits behind a write that began to stall before its fault was healed.
        Some(has_records && !self.clients.faults.delays_a_write(self.node))
    }
}
