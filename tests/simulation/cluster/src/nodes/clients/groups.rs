//! Members of a classic group and of a consumer group, which read the first topic and commit, and
//! the check that committed offsets never move back (I13, I14).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use strandline_client::{EARLIEST, GroupConsumer, Isolation};
use strandline_protocol::Uuid;
use strandline_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{
    ConsumerGroupHeartbeatRequest, OffsetCommitRequest, OffsetFetchRequest,
};

use super::{Clients, Session, To, check, transactions};
use crate::nodes::plan::Place;
use crate::simulator::random::{self, one_in};
use crate::simulator::trace::{self, fail};

const CLASSIC: &str = "classic";
const MODERN: &str = "modern";

/// The last version of OffsetFetch for a single group.
const ONE_GROUP: i16 = 7;

/// The last version of OffsetCommit with topic names.
const COMMIT_BY_NAME: i16 = 9;

type Positions = BTreeMap<Place, i64>;

impl Clients {
    async fn commit(
        &self,
        group: &'static str,
        positions: &Positions,
        send: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        for (place, offset) in positions {
            self.ledger.lock().commits.entry((group, *place)).or_default().sent.insert(*offset);
        }
        send.await?;
        trace::count("commits acknowledged", 1);
        for (place, offset) in positions {
            let mut ledger = self.ledger.lock();
            let highest =
                &mut ledger.commits.entry((group, *place)).or_default().highest_acknowledged;
            *highest = Some(*offset).max(*highest);
        }
        Ok(())
    }
}

impl Session {
    /// The stable offsets of a group in the first topic, each with its metadata.
    async fn committed(&self, group: &str) -> Result<BTreeMap<i32, (i64, String)>> {
        let request = OffsetFetchRequest {
            group_id: group.into(),
            topics: None,
            require_stable: true,
            ..Default::default()
        };
        let response = self.send(To::Group(group), &request, ONE_GROUP).await?;
        check(response.error_code)?;
        let mut offsets = BTreeMap::new();
        for found in response.topics.into_iter().flat_map(|topic| topic.partitions) {
            check(found.error_code)?;
            let metadata = found.metadata.unwrap_or_default().to_string();
            offsets.insert(found.partition_index, (found.committed_offset, metadata));
        }
        Ok(offsets)
    }
}

pub(super) async fn audit(clients: Clients) {
    let session = clients.connect().await;
    loop {
        for _ in 0..5 {
            clients.pause().await;
        }
        if let Err(error) = check_offsets(&clients, &session).await {
            session.recover(&error).await;
        }
    }
}

pub(super) async fn check_offsets(clients: &Clients, session: &Session) -> Result<()> {
    for group in [CLASSIC, MODERN] {
        let before = clients.ledger.lock().commits.clone();
        let found = session.committed(group).await?;
        for ((_, place), commits) in before.iter().filter(|(key, _)| key.0 == group) {
            let offset = found.get(&place.1).map(|(offset, _)| *offset);
            let was_sent = |offset| {
                let mut ledger = clients.ledger.lock();
                let commits = ledger.commits.entry((group, *place)).or_default();
                commits.sent.contains(&offset)
                    || commits.moved.as_mut().map(|moved| moved.insert(offset)).is_some()
            };
            if offset < commits.highest_acknowledged || !offset.is_none_or(was_sent) {
                let expected = commits.highest_acknowledged;
                fail(format_args!("group {group} has {offset:?} in {place:?}, after {expected:?}"));
            }
        }
    }
    for id in transactions::IDS {
        let expected = clients.ledger.lock().transactional_offsets.get(id).copied();
        let found =
            session.committed(id).await?.remove(&0).map(|(_, number)| number.parse().unwrap());
        if let Some(number) = found {
            let mut ledger = clients.ledger.lock();
            ledger.decide(number, true);
            let last = ledger.transactional_offsets.entry(id).or_default();
            *last = number.max(*last);
        }
        if found < expected {
            fail(format_args!("{id} has the offsets of transaction {found:?}, after {expected:?}"));
        }
    }
    Ok(())
}

pub(super) async fn classic_member(clients: Clients) {
    let (session, topic) = (clients.connect().await, clients.plan.topics[0].name);
    loop {
        let joined =
            GroupConsumer::join(Arc::clone(&session.client), CLASSIC, &[topic.to_owned()]).await;
        let ended = match joined {
            Ok(mut member) => {
                let ended = poll(&clients, &mut member).await;
                drop(member.leave().await);
                ended
            }
            Err(error) => Err(error.into()),
        };
        if let Err(error) = ended {
            session.recover(&error).await;
        }
    }
}

async fn poll(clients: &Clients, member: &mut GroupConsumer) -> Result<()> {
    let topic = clients.plan.topics[0].name;
    while !one_in(30) {
        clients.pause().await;
        let Some(polled) = member.poll(Duration::from_millis(500)).await? else { continue };
        clients.ledger.lock().check_fetch(
            (topic, polled.partition),
            polled.from,
            &polled.fetched,
            false,
        );
        let positions = member
            .positions()
            .iter()
            .map(|((_, partition), offset)| ((topic, *partition), *offset));
        let positions: Positions = positions.collect();
        clients.commit(CLASSIC, &positions, async { Ok(member.commit().await?) }).await?;
    }
    Ok(())
}

pub(super) async fn modern_member(clients: Clients) {
    let session = clients.connect().await;
    loop {
        let id = random::uuid().to_string();
        let mut member = Member {
            clients: &clients,
            session: &session,
            id,
            epoch: 0,
            topic_id: Uuid::ZERO,
            positions: Positions::new(),
        };
        let ended = member.run().await;
        member.epoch = -1;
        if let Err(error) = member.heartbeat().await.and(ended) {
            session.recover(&error).await;
        }
    }
}

/// A member of a consumer group (KIP-848).
struct Member<'a> {
    clients: &'a Clients,
    session: &'a Session,
    id: String,
    epoch: i32,
    topic_id: Uuid,
    positions: Positions,
}

impl Member<'_> {
    async fn run(&mut self) -> Result<()> {
        while !one_in(30) {
            self.clients.pause().await;
            if let Some(assigned) = self.heartbeat().await? {
                self.take(assigned).await?;
            }
            for (place, next) in &mut self.positions {
                let fetching =
                    self.session.fetch(To::Leader(*place), *place, *next, Isolation::ReadCommitted);
                let fetched = fetching.await?;
                *next = self.clients.ledger.lock().check_fetch(*place, *next, &fetched, true);
            }
            if !self.positions.is_empty() {
                self.clients.commit(MODERN, &self.positions, self.send_commit()).await?;
            }
        }
        Ok(())
    }

    /// Returns its partitions if they have changed.
    async fn heartbeat(&mut self) -> Result<Option<Vec<i32>>> {
        let partitions: Vec<_> = self.positions.keys().map(|place| place.1).collect();
        let owned = (!partitions.is_empty())
            .then_some(TopicPartitions { topic_id: self.topic_id, partitions });
        let request = ConsumerGroupHeartbeatRequest {
            group_id: MODERN.into(),
            member_id: self.id.as_str().into(),
            member_epoch: self.epoch,
            rebalance_timeout_ms: 10_000,
            subscribed_topic_names: Some(vec![self.clients.plan.topics[0].name.into()]),
            topic_partitions: Some(owned.into_iter().collect()),
            ..Default::default()
        };
        let response = self.session.send(To::Group(MODERN), &request, 1).await?;
        check(response.error_code)?;
        self.epoch = response.member_epoch;
        let Some(mut assignment) = response.assignment else { return Ok(None) };
        let Some(topic) = assignment.topic_partitions.pop() else { return Ok(Some(Vec::new())) };
        self.topic_id = topic.topic_id;
        Ok(Some(topic.partitions))
    }

    async fn take(&mut self, assigned: Vec<i32>) -> Result<()> {
        self.positions.retain(|place, _| assigned.contains(&place.1));
        let committed = self.session.committed(MODERN).await?;
        for partition in assigned {
            let place = (self.clients.plan.topics[0].name, partition);
            let offset = match committed.get(&partition) {
                Some((offset, _)) => *offset,
                None => self.session.offset(place, EARLIEST, Isolation::ReadCommitted).await?,
            };
            self.positions.entry(place).or_insert(offset);
        }
        Ok(())
    }

    async fn send_commit(&self) -> Result<()> {
        let partition = |(place, offset): (&Place, &i64)| OffsetCommitRequestPartition {
            partition_index: place.1,
            committed_offset: *offset,
            ..Default::default()
        };
        let request = OffsetCommitRequest {
            group_id: MODERN.into(),
            generation_id_or_member_epoch: self.epoch,
            member_id: self.id.as_str().into(),
            topics: vec![OffsetCommitRequestTopic {
                name: self.clients.plan.topics[0].name.into(),
                partitions: self.positions.iter().map(partition).collect(),
                ..Default::default()
            }],
            ..Default::default()
        };
        let response = self.session.send(To::Group(MODERN), &request, COMMIT_BY_NAME).await?;
        response.topics[0].partitions.iter().try_for_each(|found| check(found.error_code))
    }
}
