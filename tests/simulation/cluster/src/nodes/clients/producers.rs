//! Idempotent producers, which repeat their batches until those are acknowledged, and one that sends
//! each batch once.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use bytes::Bytes;
use futures::future::join_all;
use strandline_client::{ACKS_ALL, ACKS_LEADER};
use strandline_metadata::Reply;
use strandline_metadata::records::AllocateProducerIds;
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::{Records, StrBytes};
use strandline_protocol::compression::Codec;
use strandline_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use strandline_protocol::messages::{InitProducerIdRequest, ProduceRequest};
use strandline_protocol::record_batch::RecordBatchBuilder;
use strandline_reference::Record;
use strandline_replica::Partition;
use tokio::time::{sleep, timeout};

use super::{
    Clients, Session, To, check, expect_refusal, expect_retriable, final_refusal, refusal,
};
use crate::nodes::plan::Place;
use crate::simulator::faults::Fault;
use crate::simulator::process::{now, true_unix_millis};
use crate::simulator::random::{self, millis, pick};
use crate::simulator::trace::fail;

pub(in crate::nodes) const INIT_VERSION: i16 = 5;

/// The last version in which a transactional producer adds its partitions itself.
pub(in crate::nodes) const PRODUCE_VERSION: i16 = 11;

/// Below the timeout of a connection.
const PRODUCE_TIMEOUT_MS: i32 = 4_000;

/// A broker that follows another has so many polls to answer the writes that wait for it.
const POLLS_MAX: u32 = 5;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

const CODECS: [Codec; 6] =
    [Codec::None, Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

/// A producer id and its epoch.
pub(in crate::nodes) type Identity = (i64, i16);

#[derive(Clone)]
pub(in crate::nodes) struct Batch {
    place: Place,
    records: Vec<Record>,
    producer_id: i64,
    bytes: Bytes,
    /// Where the known records ended when it was made.
    floor: i64,
}

impl Batch {
    /// One record for a topic that no reader checks.
    pub(super) fn outside_the_ledger(place: Place) -> Self {
        let (key, id) = (String::new(), "unchecked".to_owned());
        let records = vec![Record { key, value: None, timestamp: true_unix_millis(), id }];
        let bytes = Record::encode(&records, RecordBatchBuilder::default()).unwrap();
        Self { place, records, producer_id: -1, bytes, floor: 0 }
    }
}

impl Clients {
    pub(in crate::nodes) fn batch(
        &self,
        place: Place,
        (id, epoch): Identity,
        sequence: &mut i32,
        transaction: Option<usize>,
    ) -> Batch {
        let mut ledger = self.ledger.lock();
        let (records, floor) = (ledger.draw(place, transaction), ledger.partition(place).log.end());
        let builder = RecordBatchBuilder::new(pick(&CODECS)).producer(id, epoch, *sequence);
        let builder = if transaction.is_some() { builder.transactional() } else { builder };
        *sequence += i32::try_from(records.len()).unwrap();
        let bytes = Record::encode(&records, builder).unwrap();
        Batch { place, records, producer_id: id, bytes, floor }
    }

    /// Sends a batch once, with `acks=all`.
    pub(in crate::nodes) async fn produce(
        &self,
        session: &Session,
        batch: &Batch,
        transactional_id: Option<&str>,
        version: i16,
    ) -> Result<()> {
        let Batch { place, records, floor, .. } = batch;
        let offset = session
            .send_batch(To::Leader(batch.place), batch, ACKS_ALL, transactional_id, version)
            .await?;
        session.note("batches acknowledged");
        let mut ledger = self.ledger.lock();
        ledger.acknowledge(*place, records, offset, *floor);
        ledger.partition(*place).producers.entry(batch.producer_id).or_insert(offset);
        Ok(())
    }

    /// Sends a batch that the broker has to refuse, and that no reader may ever get. Returns whether
    /// it was refused for good.
    pub(super) async fn produce_in_vain(
        &self,
        session: &Session,
        batch: &Batch,
        transactional_id: Option<&str>,
        version: i16,
    ) -> bool {
        self.ledger.lock().withdraw(batch.place, &batch.records);
        let result = session
            .send_batch(To::Leader(batch.place), batch, ACKS_ALL, transactional_id, version)
            .await;
        expect_refusal(
            format_args!("the fenced or unordered batch {}", batch.records[0].id),
            &result,
        );
        result.is_err_and(|error| final_refusal(&error).is_some())
    }
}

impl Session {
    /// Returns the offset of the batch.
    pub(super) async fn send_batch(
        &self,
        to: To<'_>,
        batch: &Batch,
        acks: i16,
        transactional_id: Option<&str>,
        version: i16,
    ) -> Result<i64> {
        let Batch { place, records, bytes, .. } = batch;
        let data =
            PartitionProduceData { index: place.1, records: Some(Records::from(bytes.clone())) };
        let request = ProduceRequest {
            transactional_id: transactional_id.map(StrBytes::from),
            acks,
            timeout_ms: PRODUCE_TIMEOUT_MS,
            topic_data: vec![TopicProduceData {
                name: place.0.into(),
                partition_data: vec![data],
                ..Default::default()
            }],
        };
        let response = self.send(to, &request, version).await?;
        let found = &response.responses[0].partition_responses[0];
        check(found.error_code)
            .with_context(|| format!("produce {} to {place:?}", records[0].id))?;
        tracing::debug!("{place:?} has {} at {}", records[0].id, found.base_offset);
        Ok(found.base_offset)
    }
}

/// I10: no producer id is handed out twice, not even after a restore.
pub(super) async fn identify(clients: &Clients, session: &Session) -> Identity {
    let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
    let attempt = || async {
        let response = session.send(To::Any, &request, INIT_VERSION).await?;
        check(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
    };
    let identity = session.persist("InitProducerId", attempt).await;
    note_id(clients, identity.0);
    identity
}

fn note_id(clients: &Clients, id: i64) {
    if !clients.ledger.lock().producer_ids.insert(id) {
        fail(format_args!("producer id {id} is handed out again"));
    }
}

/// Takes ids from the metadata, as a broker does that has handed out its thousand.
pub(super) async fn use_up_ids(clients: Clients) {
    loop {
        sleep(millis(0..4_000)).await;
        clients.pause_writer().await;
        let Some(metadata) = clients.insight.metadata(pick(&clients.brokers.lock())) else {
            continue;
        };
        let (broker_id, incarnation) = (metadata.broker_id(), metadata.incarnation());
        let allocation = metadata.propose(AllocateProducerIds { broker_id, incarnation, count: 1 });
        if let Ok(Ok(Reply::ProducerIds { first, .. })) = timeout(POLL_INTERVAL, allocation).await {
            note_id(&clients, first);
        }
    }
}

/// Writes one batch at a time, and tells the checks of progress how long it waits.
pub(in crate::nodes) async fn write_steadily(clients: Clients, place: Place) {
    let session = clients.connect().await;
    let (mut identity, mut sequence) = (identify(&clients, &session).await, 0);
    let mut leader = None;
    // A known fault: a repair from compacted objects makes a replica forget the last sequences.
    let is_forgotten = |error: &anyhow::Error| {
        let ledger = clients.ledger.lock();
        refusal(error) == Some(ErrorCode::OutOfOrderSequenceNumber)
            && ledger.has_damaged_blocks
            && ledger.partitions[&place].log.may_be_compacted
    };
    loop {
        clients.pause_writer().await;
        let (batch, began) = (clients.batch(place, identity, &mut sequence, None), now());
        clients.ledger.lock().partition(place).waits_since = Some(began);
        let answered = session.sockets.requests();
        let write = session.persist("a write", || async {
            match clients.produce(&session, &batch, None, PRODUCE_VERSION).await {
                Err(error) if is_forgotten(&error) => Ok(false),
                result => result.map(|()| true),
            }
        });
        let is_written = tokio::select! {
            is_written = write => is_written,
            () = watch_leader(&clients, &session, leader.take(), answered) => unreachable!(),
        };
        if !is_written {
            (identity, sequence) = (identify(&clients, &session).await, 0);
            continue;
        }
        leader = Some(clients.insight.follow(session.sockets.last_broker(), place));
        let mut ledger = clients.ledger.lock();
        let partition = ledger.partition(place);
        (partition.waits_since, partition.last_write) = (None, began);
    }
}

/// Fails the history if a write still waits at the `leader` that has acknowledged the one before,
/// although that has lost the leadership. `answered` counts the session's earlier requests. It never returns.
async fn watch_leader(
    clients: &Clients,
    session: &Session,
    leader: Option<impl Fn() -> Option<Arc<Partition>>>,
    answered: u64,
) {
    let (node, mut polls) = (session.sockets.last_broker(), 0);
    // Before a leader packs a batch, it may read a sample of the log from its disk.
    let holds = [Fault::Pause, Fault::Firewall, Fault::StallingDisk, Fault::HungDisk];
    let is_held = || holds.iter().any(|fault| clients.faults.has(fault(node)));
    while let Some(is_deposed) =
        leader.as_ref().and_then(|replica| replica()).map(|it| it.followed_leader().is_some())
        && session.sockets.requests() <= answered + 1
    {
        polls = if is_deposed && !is_held() { polls + 1 } else { 0 };
        if polls > POLLS_MAX {
            fail(format_args!("a write waits at node {node}, which has become a follower"));
        }
        sleep(POLL_INTERVAL).await;
    }
    std::future::pending().await
}

/// Sends each batch once with `acks=1`. It may be lost, but must not appear twice.
pub(super) async fn write_carelessly(clients: Clients) {
    let (session, worker) = (clients.connect_unreliably().await, clients.worker("acks=1"));
    // A record that may exist would excuse compaction for removing any other of its key.
    let topics = clients.plan.topics.iter().filter(|topic| !topic.is_compacted);
    let places: Vec<_> = topics.flat_map(|topic| topic.places()).collect();
    loop {
        clients.pause_writer().await;
        let batch = clients.batch(pick(&places), (-1, -1), &mut -1, None);
        match session
            .send_batch(To::Leader(batch.place), &batch, ACKS_LEADER, None, PRODUCE_VERSION)
            .await
        {
            Ok(_) => worker.finish(),
            Err(error) => {
                expect_retriable(format_args!("a write with acks=1"), &error);
                session.recover(&error).await;
            }
        }
    }
}

/// Has up to five batches in flight. Now and then it takes another epoch or producer id.
pub(super) async fn write_in_bursts(clients: Clients) {
    let (session, worker) =
        (clients.connect_unreliably().await, clients.worker("bursts of writes"));
    loop {
        let (place, (id, first_epoch)) =
            (pick(&clients.plan.places()), identify(&clients, &session).await);
        let mut next_in_former_epoch = None;
        for epoch in first_epoch..first_epoch + random::range(1..=3) {
            let (mut sequence, mut written) = (0, Vec::new());
            for _ in 0..random::range(1..8) {
                clients.pause_writer().await;
                let batch = |_| clients.batch(place, (id, epoch), &mut sequence, None);
                let burst: Vec<_> = (0..random::range(1..=5)).map(batch).collect();
                write_burst(&clients, &session, burst.iter().cloned().collect()).await;
                written.extend(burst);
                worker.finish();
            }
            // A batch that the broker still remembers gets its first answer, and is never appended.
            clients.pause_writer().await;
            let repeated = &written[written.len() - random::range(1..=written.len().min(7))];
            drop(clients.produce(&session, repeated, None, PRODUCE_VERSION).await);
            let former = next_in_former_epoch.replace(sequence);
            let (epoch, mut sequence) = former.map_or((epoch, sequence + 1), |it| (epoch - 1, it));
            let wrong = clients.batch(place, (id, epoch), &mut sequence, None);
            clients.produce_in_vain(&session, &wrong, None, PRODUCE_VERSION).await;
        }
    }
}

async fn write_burst(clients: &Clients, session: &Session, mut batches: VecDeque<Batch>) {
    while let Some(Batch { place: (topic, partition), .. }) = batches.front() {
        // Requests keep their order only on a connection that is open already.
        if let Err(error) = session.client.leader(topic, *partition).await {
            session.recover(&error.into()).await;
            continue;
        }
        let sent =
            batches.iter().map(|batch| clients.produce(session, batch, None, PRODUCE_VERSION));
        let mut results = join_all(sent).await.into_iter();
        while let Some(result) = results.next() {
            let Err(error) = result else {
                batches.pop_front();
                continue;
            };
            expect_retriable(format_args!("the first write in flight"), &error);
            for later in results.by_ref().filter_map(Result::err) {
                if refusal(&later) != Some(ErrorCode::OutOfOrderSequenceNumber) {
                    expect_retriable(format_args!("a later write in flight"), &later);
                }
            }
            session.recover(&error).await;
        }
    }
}
