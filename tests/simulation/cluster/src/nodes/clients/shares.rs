//! Members of two share groups. One takes the records of the first partition, and a record whose
//! acceptance was confirmed never comes again. The other keeps the order of each key.

use std::sync::atomic::Ordering;

use anyhow::{Context as _, Result};
use strandline_client::{Fetched, whole_batches};
use strandline_protocol::Uuid;
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::share_fetch_response::PartitionData;
use strandline_protocol::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};

use super::{Clients, Session, To, check};
use crate::nodes::key_order::{Highest, OrderedGroup};
use crate::nodes::ledger::decode;
use crate::nodes::plan::Place;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace::{self, fail};

pub(super) const GROUP: &str = "workers";
pub(super) const ORDERED_GROUP: &str = "ordered";

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const GAP: i8 = 0;

struct Member<'a> {
    clients: &'a Clients,
    session: &'a Session,
    group: &'static str,
    ordered: Option<OrderedGroup>,
    place: Place,
    id: String,
    epoch: i32,
    topic_id: Option<Uuid>,
    session_epoch: i32,
    /// What it tells with its next fetch.
    acknowledgements: Vec<(i64, i8)>,
}

pub(super) async fn consume(clients: Clients, ordered: Option<OrderedGroup>) {
    let session = clients.connect().await;
    let place = ordered.map_or_else(|| clients.plan.places()[0], |group| group.place);
    loop {
        let mut member = Member {
            clients: &clients,
            session: &session,
            group: if ordered.is_some() { ORDERED_GROUP } else { GROUP },
            ordered,
            place,
            id: random::uuid().to_string(),
            epoch: 0,
            topic_id: None,
            session_epoch: 0,
            acknowledgements: Vec::new(),
        };
        let ended = member.run().await;
        member.epoch = -1;
        if let Err(error) = member.heartbeat().await.and(ended) {
            session.recover(&error).await;
        }
    }
}

impl Member<'_> {
    async fn run(&mut self) -> Result<()> {
        while !one_in(50) || self.is_hurried() {
            // A fetch has at most one record of a key, so a member with records does not pause.
            if self.ordered.is_none() || self.acknowledgements.is_empty() || one_in(10) {
                self.clients.pause().await;
                self.heartbeat().await?;
            }
            if let Some(topic_id) = self.topic_id {
                self.fetch(topic_id).await?;
            }
        }
        Ok(())
    }

    /// A member that leaves with records stops their keys until the locks end.
    fn is_hurried(&self) -> bool {
        self.ordered.is_some() && (self.clients.is_ending.load(Ordering::Relaxed) || !one_in(4))
    }

    async fn heartbeat(&mut self) -> Result<()> {
        let request = ShareGroupHeartbeatRequest {
            group_id: self.group.into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            subscribed_topic_names: Some(vec![self.place.0.into()]),
            ..Default::default()
        };
        let response = self.session.send(To::Group(self.group), &request, 1).await?;
        check(response.error_code)?;
        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let own =
                assignment.topic_partitions.iter().find(|it| it.partitions.contains(&self.place.1));
            self.topic_id = own.map(|topic| topic.topic_id);
        }
        Ok(())
    }

    async fn fetch(&mut self, topic_id: Uuid) -> Result<()> {
        let sent = std::mem::take(&mut self.acknowledgements);
        let batch = |(offset, kind): &(i64, i8)| AcknowledgementBatch {
            first_offset: *offset,
            last_offset: *offset,
            acknowledge_types: vec![*kind],
        };
        let acknowledgement_batches = sent.iter().map(batch).collect();
        let partitions =
            vec![FetchPartition { partition_index: self.place.1, acknowledgement_batches }];
        let request = ShareFetchRequest {
            group_id: Some(self.group.into()),
            member_id: Some(self.id.as_str().into()),
            share_session_epoch: self.session_epoch,
            max_wait_ms: 500,
            max_records: pick(&[20, 500]),
            max_bytes: 1 << 20,
            topics: vec![FetchTopic { topic_id, partitions }],
            ..Default::default()
        };
        let (accepted, highest) = {
            let mut ledger = self.clients.ledger.lock();
            let partition = ledger.partition(self.place);
            if self.ordered.is_some() {
                let given_up = sent.iter().filter(|(_, kind)| *kind != RELEASE);
                partition.order.given_up.extend(given_up.map(|(offset, _)| *offset));
                (Default::default(), partition.order.highest.clone())
            } else {
                (partition.accepted.clone(), Highest::new())
            }
        };
        let mut response = self.session.send(To::Leader(self.place), &request, 2).await?;
        check(response.error_code).context("share fetch")?;
        self.session_epoch += 1;
        let Some(found) = response.responses.pop().and_then(|mut topic| topic.partitions.pop())
        else {
            return Ok(());
        };
        if found.acknowledge_error_code == 0 && self.ordered.is_none() {
            let confirmed =
                sent.iter().filter(|(_, kind)| *kind == ACCEPT).map(|(offset, _)| *offset);
            self.clients.ledger.lock().partition(self.place).accepted.extend(confirmed);
        }
        check(found.error_code).context("share fetch")?;
        self.receive(&found, &highest);
        if let Some((offset, _)) = self.acknowledgements.iter().find(|it| accepted.contains(&it.0))
        {
            fail(format_args!("the share group got offset {offset} again, which it had accepted"));
        }
        Ok(())
    }

    fn receive(&mut self, found: &PartitionData, highest: &Highest) {
        let (read, _) = decode(0, &Fetched::from(whole_batches(&found.records)));
        let count: i64 =
            found.acquired_records.iter().map(|it| it.last_offset + 1 - it.first_offset).sum();
        if self.ordered.is_some() && usize::try_from(count) != Ok(read.records.len()) {
            fail(format_args!("{} records were sent for {count} offsets", read.records.len()));
        }
        let mut ledger = self.clients.ledger.lock();
        for acquired in &found.acquired_records {
            for offset in acquired.first_offset..=acquired.last_offset {
                let Some((_, record)) = read.records.iter().find(|it| it.0 == offset) else {
                    self.acknowledgements.push((offset, GAP));
                    continue;
                };
                trace::count("records shared", 1);
                ledger.see(self.place, offset, record);
                let partition = ledger.partition(self.place);
                let mut kind = if one_in(10) { RELEASE } else { ACCEPT };
                if let Some(group) = self.ordered {
                    partition.order.deliver(group, &partition.log, offset, highest);
                    kind = if one_in(30) { REJECT } else { kind };
                } else {
                    partition.delivered.insert(offset);
                }
                self.acknowledgements.push((offset, kind));
            }
        }
    }
}
