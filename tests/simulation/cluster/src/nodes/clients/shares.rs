//! Members of two share groups. One takes the records of the first partition, and the other keeps
//! the order of each key. They accept, release, reject and renew records, and crash and stall.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_client::{Fetched, Isolation, whole_batches};
use strandline_protocol::ErrorCode::{
    self, FencedMemberEpoch, InvalidRecordState, UnknownMemberId,
};
use strandline_protocol::Uuid;
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::share_fetch_response::PartitionData;
use strandline_protocol::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};
use strandline_supervisor::spawn_owned;
use tokio::time::sleep;

use super::deliveries::{ACCEPT, Deliveries, GAP, Lock, REJECT, RELEASE, RENEW, is_poison};
use super::{Clients, Session, To, check, expect_retriable_or};
use crate::nodes::key_order::{Highest, OrderedGroup};
use crate::nodes::ledger::decode;
use crate::nodes::plan::{LOCK_DURATION, Place};
use crate::simulator::process::now;
use crate::simulator::random::{self, millis, one_in, pick};
use crate::simulator::trace::{self, fail};

pub(super) const GROUP: &str = "workers";
pub(super) const ORDERED_GROUP: &str = "ordered";

/// The dead-letter queue of [`GROUP`], if the plan has one.
pub(super) const DEAD_LETTERS: &str = "dlq.workers";

/// An offset, its delivery count, and what the member has done with it.
type Answer = (i64, i16, i8);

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
    /// Whether the connection that has opened its session still exists. Its end closes the session.
    is_connected: Arc<dyn Fn() -> bool + Send + Sync>,
    /// What it tells with its next fetch.
    answers: Vec<Answer>,
    /// Its locks count only while this exists.
    life: Arc<()>,
}

pub(super) fn start(clients: &Clients, ordered: Option<OrderedGroup>) {
    let (group, place) =
        ordered.map_or_else(|| (GROUP, clients.plan.places()[0]), |it| (ORDERED_GROUP, it.place));
    let has_dead_letters = clients.plan.has_dead_letters && ordered.is_none();
    let deliveries =
        Deliveries::new(place, ordered.is_none_or(OrderedGroup::keeps_all), has_dead_letters);
    clients.work.lock().share_groups.insert(group, deliveries);
    for _ in 0..random::range(1..=3) {
        spawn_owned(consume(clients.clone(), group, place, ordered));
    }
    if has_dead_letters {
        spawn_owned(read_dead_letters(clients.clone()));
    }
}

async fn consume(
    clients: Clients,
    group: &'static str,
    place: Place,
    ordered: Option<OrderedGroup>,
) {
    let (session, worker) =
        (clients.connect_unreliably().await, clients.worker("a share consumer"));
    loop {
        let mut member = Member {
            clients: &clients,
            session: &session,
            group,
            ordered,
            place,
            id: random::uuid().to_string(),
            epoch: 0,
            topic_id: None,
            session_epoch: 0,
            is_connected: Arc::new(|| false),
            answers: Vec::new(),
            life: Arc::default(),
        };
        let mut result = Ok(());
        // A member that leaves with records stops their keys until the locks end.
        while result.is_ok() && !clients.misbehaves(if ordered.is_some() { 200 } else { 50 }) {
            result = member.poll().await.inspect(|()| worker.finish());
        }
        (member.epoch, member.life) = (-1, Arc::default());
        if !clients.misbehaves(4) {
            drop(member.heartbeat().await);
        }
        if let Err(error) = result {
            expect_retriable_or(
                &[UnknownMemberId, FencedMemberEpoch],
                format_args!("{group}"),
                &error,
            );
            session.recover(&error).await;
        }
    }
}

async fn read_dead_letters(clients: Clients) {
    let (session, place, mut next) = (clients.connect().await, (DEAD_LETTERS, 0), 0);
    loop {
        sleep(millis(2_000..4_000)).await;
        let fetched =
            match session.fetch(To::Leader(place), place, next, Isolation::ReadUncommitted).await {
                Ok(fetched) => fetched,
                Err(error) => {
                    session.recover(&error).await;
                    continue;
                }
            };
        for (batch, _) in fetched.batches().unwrap() {
            next = next.max(batch.header().end_offset());
            for view in batch.records(usize::MAX).unwrap().into_iter().map(Result::unwrap) {
                let (_, offset) = view.headers().find(|it| it.0 == b"__dlq.errors.offset").unwrap();
                let offset = str::from_utf8(offset.unwrap()).unwrap().parse().unwrap();
                trace::count("dead letters", 1);
                clients
                    .work
                    .lock()
                    .share_groups
                    .get_mut(GROUP)
                    .unwrap()
                    .dead_letters
                    .insert(offset);
            }
        }
    }
}

impl Member<'_> {
    fn deliveries<T>(&self, change: impl FnOnce(&mut Deliveries) -> T) -> T {
        change(self.clients.work.lock().share_groups.get_mut(self.group).unwrap())
    }

    async fn poll(&mut self) -> Result<()> {
        // An ordered fetch has one record of each key, and records that fail come one at a time.
        let is_prompt = self.ordered.is_some() || self.clients.plan.has_prompt_workers;
        let is_hurried = self.answers.iter().any(|(_, count, _)| is_prompt || *count > 2);
        if !is_hurried || one_in(10) {
            self.clients.pause().await;
            self.heartbeat().await?;
        }
        let Some(topic_id) = self.topic_id else { return Ok(()) };
        if !self.answers.is_empty() && self.clients.misbehaves(40) {
            if one_in(2) {
                sleep(LOCK_DURATION / 2).await;
                let renewals =
                    self.answers.iter().map(|(offset, count, _)| (*offset, *count, RENEW));
                self.fetch(topic_id, renewals.collect()).await?;
            }
            sleep(LOCK_DURATION / 2 + millis(0..5_000)).await;
        }
        let answers = std::mem::take(&mut self.answers);
        self.fetch(topic_id, answers).await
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
        check(response.error_code).context("ShareGroupHeartbeat")?;
        self.epoch = response.member_epoch;
        if let Some(assignment) = response.assignment {
            let own =
                assignment.topic_partitions.iter().find(|it| it.partitions.contains(&self.place.1));
            self.topic_id = own.map(|topic| topic.topic_id);
        }
        Ok(())
    }

    fn request(&self, topic_id: Uuid, answers: &[Answer]) -> ShareFetchRequest {
        let mut batches: Vec<AcknowledgementBatch> = Vec::new();
        for (offset, _, kind) in answers {
            let joined = batches.pop_if(|last| last.last_offset + 1 == *offset && !one_in(4));
            let mut batch = joined.unwrap_or_else(|| AcknowledgementBatch {
                first_offset: *offset,
                ..Default::default()
            });
            batch.last_offset = *offset;
            batch.acknowledge_types.push(*kind);
            batches.push(batch);
        }
        let partitions = vec![FetchPartition {
            partition_index: self.place.1,
            acknowledgement_batches: batches,
        }];
        let is_renew_ack = answers.iter().any(|(.., kind)| *kind == RENEW);
        // A renewal must not ask for records.
        let amount = |amount: i32| if is_renew_ack { 0 } else { amount };
        ShareFetchRequest {
            group_id: Some(self.group.into()),
            member_id: Some(self.id.as_str().into()),
            share_session_epoch: self.session_epoch,
            max_wait_ms: amount(500),
            max_records: amount(pick(&[3, 20, 500])),
            max_bytes: amount(pick(&[2_000, 1 << 20])),
            share_acquire_mode: pick(&[0, 1]),
            is_renew_ack,
            topics: vec![FetchTopic { topic_id, partitions }],
            ..Default::default()
        }
    }

    async fn fetch(&mut self, topic_id: Uuid, answers: Vec<Answer>) -> Result<()> {
        let highest = {
            let mut ledger = self.clients.ledger.lock();
            let order = &mut ledger.partition(self.place).order;
            let given_up = answers.iter().filter(|it| [ACCEPT, REJECT].contains(&it.2));
            order.given_up.extend(given_up.filter(|_| self.ordered.is_some()).map(|it| it.0));
            order.highest.clone()
        };
        let is_outdated = |(offset, count, kind): &&Answer| {
            self.deliveries(|it| it.answer(*offset, *count, *kind))
        };
        let outdated: Vec<_> = answers.iter().filter(is_outdated).collect();
        let (finished, sent) = (self.deliveries(|it| it.finished()), now());
        let epoch = self.clients.insight.registration(self.place).map(|it| it.leader_epoch);
        let request = self.request(topic_id, &answers);
        let mut response = self.session.send(To::Leader(self.place), &request, 2).await?;
        check(response.error_code).context("ShareFetch")?;
        if self.session_epoch == 0 {
            self.is_connected = Arc::new(self.session.sockets.last_connection());
        }
        self.session_epoch += 1;
        let Some(found) = response.responses.pop().and_then(|mut topic| topic.partitions.pop())
        else {
            return Ok(());
        };
        let (lock, code) =
            (self.lock(sent, epoch), ErrorCode::from_code(found.acknowledge_error_code));
        if !answers.is_empty() && [ErrorCode::None, InvalidRecordState].contains(&code) {
            let is_applied = code == ErrorCode::None;
            self.session.note(if is_applied {
                "shared records answered"
            } else {
                "answers refused"
            });
            // The broker ignores answers for records that the log no longer has.
            if is_applied
                && !outdated.is_empty()
                && self.ordered.is_none_or(OrderedGroup::keeps_all)
            {
                fail(format_args!(
                    "{} has taken {outdated:?} from their former member",
                    self.group
                ));
            }
            let renewed = (is_applied && request.is_renew_ack).then_some(&lock);
            for (offset, count, _) in &answers {
                self.deliveries(|it| it.settle(*offset, *count, is_applied, renewed));
            }
        }
        check(found.error_code).context("ShareFetch")?;
        let received = self.receive(&found, &highest, &lock);
        if let Some((offset, ..)) = received.iter().find(|it| finished.contains(&it.0)) {
            fail(format_args!("{} got offset {offset} again, which it had finished", self.group));
        }
        self.answers.extend(received);
        Ok(())
    }

    /// The lock of a request that was `sent` in this leader epoch. A failover ends it, and so do
    /// the end of the member's connection and a failed write of the leader to the metadata.
    fn lock(&self, sent: Duration, epoch: Option<i32>) -> Lock {
        let (sockets, life) = (&self.session.sockets, Arc::downgrade(&self.life));
        let (node, is_connected) = (sockets.last_broker(), Arc::clone(&self.is_connected));
        let (insight, place) = (self.clients.insight.clone(), self.place);
        let faults = self.clients.faults.clone();
        Arc::new(move || {
            let is_calm =
                faults.all().is_empty() && faults.last_change() + LOCK_DURATION / 2 < sent;
            let is_same_leader = insight.replica(node, place).and_then(|it| it.leader_epoch())
                == epoch
                && insight.registration(place).is_some_and(|it| Some(it.leader_epoch) == epoch);
            now() < sent + LOCK_DURATION
                && life.strong_count() > 0
                && is_connected()
                && is_same_leader
                && is_calm
        })
    }

    fn receive(&self, found: &PartitionData, highest: &Highest, lock: &Lock) -> Vec<Answer> {
        let (read, _) = decode(0, &Fetched::from(whole_batches(&found.records)));
        let acquired = found.acquired_records.iter();
        let acquired = acquired
            .flat_map(|it| (it.first_offset..=it.last_offset).map(|at| (at, it.delivery_count)));
        let (total, sent) = (acquired.clone().count(), read.records.len());
        if self.ordered.is_some() && total != sent {
            fail(format_args!("{sent} records were sent for {total} offsets"));
        }
        let answer = |(offset, count)| {
            let Some((_, record)) = read.records.iter().find(|it| it.0 == offset) else {
                return (offset, count, GAP);
            };
            trace::count("records shared", 1);
            self.deliveries(|it| it.deliver(offset, count, lock));
            let mut ledger = self.clients.ledger.lock();
            ledger.see(self.place, offset, record);
            if self.ordered.is_some_and(|group| group.is_read_committed) {
                ledger.see_committed(record);
            }
            let partition = ledger.partition(self.place);
            if let Some(group) = self.ordered {
                partition.order.deliver(group, &partition.log, offset, highest);
                partition.order.given_up.extend(is_poison(record).then_some(offset));
            } else {
                partition.delivered.insert(offset);
            }
            match random::range(0..30) {
                _ if is_poison(record) => (offset, count, RELEASE),
                0 => (offset, count, REJECT),
                1..4 if count < 3 => (offset, count, RELEASE),
                _ => (offset, count, ACCEPT),
            }
        };
        acquired.map(answer).collect()
    }
}
