//! The workers of the history `queues`.

use std::time::Duration;

use anyhow::{Context as _, Result};
use parking_lot::Mutex;
use strandline_client::{ACKS_ALL, PRODUCE_BY_NAME};
use strandline_protocol::messages::share_fetch_request::{
    AcknowledgementBatch, FetchPartition, FetchTopic,
};
use strandline_protocol::messages::{ShareFetchRequest, ShareGroupHeartbeatRequest};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_protocol::{ErrorCode, Uuid, situation};
use tokio::time::sleep;

use super::deliveries::{ACCEPT, RELEASE};
use super::operator::{change_leader, configure_group, create_topic};
use super::producers::Batch;
use super::{Clients, Session, To, check};
use crate::cluster::node_id;
use crate::nodes::insight::topic_partition;
use crate::nodes::plan::{Place, Topic};
use crate::simulator::faults::Fault;
use crate::simulator::process::{now, true_unix_millis};
use crate::simulator::random::{self, millis, pick};
use crate::simulator::trace::fail;

const FIRST: Place = ("jobs", 0);
const PARTITIONS: i32 = 18;
const DELAY: Duration = Duration::from_secs(25);

/// A partition, an offset and its delivery count.
type Delivery = (i32, i64, i16);

/// It sets `wanted` to a fault that it needs, and continues when that is cleared.
pub(in crate::nodes) async fn work(clients: &Clients, wanted: &Mutex<Option<Fault>>) {
    let session = clients.connect().await;
    create_topic(&session, &Topic { partitions: PARTITIONS, ..Topic::unchecked(FIRST.0) }).await;
    let delay = DELAY.as_millis().to_string();
    let configs = [
        ("share.ordering", "key"),
        ("share.record.lock.duration.ms", "60000"),
        ("share.release.delay.ms", &delay),
    ];
    configure_group(&session, "ordered-jobs", &configs).await;
    configure_group(&session, "jobs", &[]).await;
    write(&session, FIRST, 3).await;
    let mut holder = Worker::join(clients, "ordered-jobs").await;
    let mut other = Worker::join(clients, "ordered-jobs").await;
    let mut plain = Worker::join(clients, "jobs").await;

    expect("the first record", holder.take(None).await, (0, 1));
    expect("the first record without order", plain.take(None).await, (0, 1));
    plain.fetch(&[0], Some((0, ACCEPT)), 0).await;
    move_leader(clients, &session, wanted).await;
    for _ in 0..3 {
        if let Some(got) = other.fetch(&[0], None, 1).await {
            fail(format_args!("a worker gets {got:?} while another one holds the key"));
        }
    }
    expect("the record after an acceptance", holder.take(Some((0, ACCEPT))).await, (1, 1));
    expect("the next record without order", plain.take(None).await, (1, 1));
    situation::reached("a new leader takes the acknowledgement of a held key");

    let released = now();
    holder.fetch(&[0], Some((1, RELEASE)), 0).await;
    move_leader(clients, &session, wanted).await;
    expect("the released record", other.take(None).await, (1, 2));
    let waited = now() - released;
    if !(DELAY - Duration::from_secs(1)..2 * DELAY).contains(&waited) {
        fail(format_args!("a record with a delay of {DELAY:?} has waited for {waited:?}"));
    }
    expect("the last record", other.take(Some((1, ACCEPT))).await, (2, 1));
    take_turns(clients, &session, &mut plain).await;
}

fn expect(what: &str, (_, offset, count): Delivery, expected: (i64, i16)) {
    if (offset, count) != expected {
        fail(format_args!("{what} is offset {offset} in delivery {count}, not {expected:?}"));
    }
}

/// All records have the same key.
async fn write(session: &Session, place: Place, records: usize) {
    for _ in 0..records {
        let batch = Batch::outside_the_ledger(place);
        let write =
            || session.send_batch(To::Leader(place), &batch, ACKS_ALL, None, PRODUCE_BY_NAME);
        session.persist("a write", write).await;
    }
}

/// Writes one batch to each partition, whose values are the numbers from 0 on.
pub(in crate::nodes) async fn write_numbers(
    clients: &Clients,
    topic: &str,
    partitions: i32,
    count: i64,
) {
    let session = clients.connect().await;
    for partition in 0..partitions {
        let mut batch = RecordBatchBuilder::default();
        for number in 0..count {
            let (key, value) = ((number % 3).to_string(), number.to_string());
            batch
                .append(true_unix_millis(), Some(key.as_bytes()), Some(value.as_bytes()), &[])
                .unwrap();
        }
        session.client.produce(topic, partition, batch.build().unwrap()).await.unwrap();
    }
}

async fn move_leader(clients: &Clients, session: &Session, wanted: &Mutex<Option<Fault>>) {
    let leader = node_id(clients.insight.registration(FIRST).unwrap().leader);
    *wanted.lock() = pick(&[None, Some(Fault::Stop(leader)), Some(Fault::Kill(leader))]);
    if wanted.lock().is_none() {
        // Any leader will do, also the same one.
        drop(change_leader(clients, session, FIRST).await);
    }
    while wanted.lock().is_some() {
        sleep(millis(50..100)).await;
    }
}

/// Two neighbouring partitions of one leader have records, and its others are empty.
async fn take_turns(clients: &Clients, session: &Session, worker: &mut Worker<'_>) {
    let led = || {
        let leader = |number| clients.insight.registration((FIRST.0, number)).map(|it| it.leader);
        Vec::from_iter((1..PARTITIONS).filter(|number| leader(*number) == leader(1)))
    };
    let (partitions, mut served) = (led(), Vec::new());
    let Some(&[one, other]) = partitions.first_chunk() else { return };
    write(session, (FIRST.0, one), 6).await;
    write(session, (FIRST.0, other), 6).await;
    worker.session_at = None;
    while served.len() < 6 && led() == partitions {
        served.extend(worker.fetch(&partitions, None, 1).await.map(|(partition, ..)| partition));
    }
    if led() == partitions {
        situation::reached("two backlogs of a share group take turns");
        if served.iter().filter(|partition| **partition == one).count() != 3 {
            fail(format_args!("the partitions of a worker are served in the order {served:?}"));
        }
    }
}

struct Worker<'a> {
    clients: &'a Clients,
    session: Session,
    group: &'static str,
    id: String,
    /// The broker and leader epoch of its share session, and the session's next epoch.
    session_at: Option<((i32, i32), i32)>,
}

impl<'a> Worker<'a> {
    async fn join(clients: &'a Clients, group: &'static str) -> Self {
        let (session, id) = (clients.connect().await, random::uuid().to_string());
        let request = ShareGroupHeartbeatRequest {
            group_id: group.into(),
            member_id: id.as_str().into(),
            subscribed_topic_names: Some(vec![FIRST.0.into()]),
            ..Default::default()
        };
        let join =
            || async { check(session.send(To::Group(group), &request, 1).await?.error_code) };
        session.persist("ShareGroupHeartbeat", join).await;
        Self { clients, session, group, id, session_at: None }
    }

    /// Waits for a record of the first partition.
    async fn take(&mut self, mut answer: Option<(i64, i8)>) -> Delivery {
        loop {
            if let Some(delivery) = self.fetch(&[0], answer.take(), 1).await {
                return delivery;
            }
        }
    }

    /// Follows the leader until it has taken the answer.
    async fn fetch(
        &mut self,
        partitions: &[i32],
        mut answer: Option<(i64, i8)>,
        records: i32,
    ) -> Option<Delivery> {
        loop {
            match self.try_fetch(partitions, &mut answer, records).await {
                Ok(delivery) => return delivery,
                Err(error) => {
                    self.session_at = None;
                    self.session.recover(&error).await;
                }
            }
        }
    }

    async fn try_fetch(
        &mut self,
        partitions: &[i32],
        answer: &mut Option<(i64, i8)>,
        records: i32,
    ) -> Result<Option<Delivery>> {
        let place = (FIRST.0, partitions[0]);
        let registered = self.clients.insight.registration(place).filter(|it| it.leader >= 0);
        let at = registered.map(|it| (it.leader, it.leader_epoch)).context("no leader")?;
        let node = node_id(at.0);
        let topology = self.clients.insight.metadata(node).context("it is down")?.topology();
        let topic_id = topic_partition(&topology, place).context("an unknown topic")?.topic_id;
        if self.session_at.is_none_or(|(former, _)| former != at) {
            // The first request of a session cannot acknowledge.
            let request = self.request((topic_id, partitions), 0, None, 0);
            check(self.session.send(To::Broker(node), &request, 2).await?.error_code)?;
            self.session_at = Some((at, 1));
        }
        let epoch = self.session_at.map_or(0, |(_, epoch)| epoch);
        let request = self.request((topic_id, partitions), epoch, *answer, records);
        let response = self.session.send(To::Broker(node), &request, 2).await?;
        self.session_at = Some((at, epoch + 1));
        check(response.error_code)?;
        let mut delivery = None;
        for found in response.responses.iter().flat_map(|topic| &topic.partitions) {
            if found.acknowledge_error_code == ErrorCode::InvalidRecordState.code() {
                fail(format_args!("node {node} refuses {answer:?} of the worker that holds it"));
                *answer = None;
            }
            check(found.acknowledge_error_code)?;
            *answer = None;
            check(found.error_code)?;
            let acquired = found.acquired_records.first();
            delivery = delivery.or_else(|| {
                acquired.map(|it| (found.partition_index, it.first_offset, it.delivery_count))
            });
        }
        Ok(delivery)
    }

    fn request(
        &self,
        (topic_id, partitions): (Uuid, &[i32]),
        share_session_epoch: i32,
        answer: Option<(i64, i8)>,
        max_records: i32,
    ) -> ShareFetchRequest {
        let batch = answer.map(|(offset, kind)| AcknowledgementBatch {
            first_offset: offset,
            last_offset: offset,
            acknowledge_types: vec![kind],
        });
        let partition = |number: &i32| FetchPartition {
            partition_index: *number,
            acknowledgement_batches: batch.iter().cloned().collect(),
        };
        ShareFetchRequest {
            group_id: Some(self.group.into()),
            member_id: Some(self.id.as_str().into()),
            share_session_epoch,
            max_wait_ms: 500 * max_records,
            max_records,
            max_bytes: 1 << 20,
            share_acquire_mode: 1,
            topics: vec![FetchTopic {
                topic_id,
                partitions: partitions.iter().map(partition).collect(),
            }],
            ..Default::default()
        }
    }
}
