//! Members of a share group, which take the records of the first partition. A record whose
//! acceptance was confirmed never comes again.

use anyhow::{Context as _, Result};
use strandline_client::{Fetched, whole_batches};
use strandline_protocol::Uuid;
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::share_fetch_response::PartitionData;
use strandline_protocol::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};

use super::{Clients, Session, To, check};
use crate::nodes::ledger::decode;
use crate::nodes::plan::Place;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace::{self, fail};

pub(super) const GROUP: &str = "workers";

const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const GAP: i8 = 0;

struct Member<'a> {
    clients: &'a Clients,
    session: &'a Session,
    place: Place,
    id: String,
    epoch: i32,
    topic_id: Option<Uuid>,
    session_epoch: i32,
    /// What it tells with its next fetch.
    acknowledgements: Vec<(i64, i8)>,
}

pub(super) async fn consume(clients: Clients) {
    let (session, place) = (clients.connect().await, clients.plan.places()[0]);
    loop {
        let mut member = Member {
            clients: &clients,
            session: &session,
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
        while !one_in(50) {
            self.clients.pause().await;
            self.heartbeat().await?;
            if let Some(topic_id) = self.topic_id {
                self.fetch(topic_id).await?;
            }
        }
        Ok(())
    }

    async fn heartbeat(&mut self) -> Result<()> {
        let request = ShareGroupHeartbeatRequest {
            group_id: GROUP.into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            subscribed_topic_names: Some(vec![self.place.0.into()]),
            ..Default::default()
        };
        let response = self.session.send(To::Group(GROUP), &request, 1).await?;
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
            group_id: Some(GROUP.into()),
            member_id: Some(self.id.as_str().into()),
            share_session_epoch: self.session_epoch,
            max_wait_ms: 500,
            max_records: pick(&[20, 500]),
            max_bytes: 1 << 20,
            topics: vec![FetchTopic { topic_id, partitions }],
            ..Default::default()
        };
        let accepted = self.clients.ledger.lock().partition(self.place).accepted.clone();
        let mut response = self.session.send(To::Leader(self.place), &request, 2).await?;
        check(response.error_code).context("share fetch")?;
        self.session_epoch += 1;
        let Some(found) = response.responses.pop().and_then(|mut topic| topic.partitions.pop())
        else {
            return Ok(());
        };
        if found.acknowledge_error_code == 0 {
            let confirmed =
                sent.iter().filter(|(_, kind)| *kind == ACCEPT).map(|(offset, _)| *offset);
            self.clients.ledger.lock().partition(self.place).accepted.extend(confirmed);
        }
        check(found.error_code).context("share fetch")?;
        self.receive(&found);
        if let Some((offset, _)) = self.acknowledgements.iter().find(|it| accepted.contains(&it.0))
        {
            fail(format_args!("the share group got offset {offset} again, which it had accepted"));
        }
        Ok(())
    }

    fn receive(&mut self, found: &PartitionData) {
        let (read, _) = decode(0, &Fetched::from(whole_batches(&found.records)));
        let mut ledger = self.clients.ledger.lock();
        for acquired in &found.acquired_records {
            for offset in acquired.first_offset..=acquired.last_offset {
                let Some((_, record)) = read.records.iter().find(|it| it.0 == offset) else {
                    self.acknowledgements.push((offset, GAP));
                    continue;
                };
                trace::count("records shared", 1);
                ledger.see(self.place, offset, record);
                ledger.partition(self.place).delivered.insert(offset);
                self.acknowledgements.push((offset, if one_in(10) { RELEASE } else { ACCEPT }));
            }
        }
    }
}
