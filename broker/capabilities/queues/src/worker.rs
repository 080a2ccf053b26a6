//! Receives and acknowledges for a worker that uses HTTP, with share requests that have no session.
//!
//! Each receive is a new member with a random id, which is the secret of its receipts. The metadata has
//! the locks, so no broker remembers anything, and every leader takes the receipts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::{Result, ensure};
use futures::future::try_join_all;
use strandline_admin::answer::{check, problem};
use strandline_admin_api::Code;
use strandline_admin_api::types::{
    AcknowledgeRecords, AcknowledgedRecords, ReceiveRecords, ReceivedRecord, ReceivedRecords,
};
use strandline_client::Client;
use strandline_coordinator::share::{Acknowledgement, NO_SESSION};
use strandline_metadata::Metadata;
use strandline_protocol::messages::share_acknowledge_request::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch,
};
use strandline_protocol::messages::share_fetch_request::{FetchPartition, FetchTopic};
use strandline_protocol::messages::share_fetch_response::PartitionData;
use strandline_protocol::messages::{ShareAcknowledgeRequest, ShareFetchRequest};
use strandline_protocol::{ErrorCode, TopicPartition, Uuid};
use strandline_resources::{random_bytes, random_id};
use tokio::time::{Instant, sleep};

use crate::record::{Content, decode};
use crate::view::QueueView;

const RECORDS_MAX: u16 = 1_000;
const WAIT_MS_MAX: u16 = 20_000;
const FETCH_BYTES: i32 = 4 << 20;

/// How long a receive waits at one leader. Waiting at all of them at once would lock more records than
/// the worker wants, and a fetch that has begun still locks records after its worker has left.
const TURN: Duration = Duration::from_millis(100);

/// How long an acknowledgement waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(15);

/// The version with `ShareAcquireMode` and renewals.
const VERSION: i16 = 2;
const RECORD_LIMIT: i8 = 1;

/// A member and one of its partitions.
type Holding = (Uuid, TopicPartition);

#[derive(Debug, Clone, Copy)]
pub struct Worker<'a> {
    /// It has the worker's rights and quotas.
    pub client: &'a Client,
    pub metadata: &'a Metadata,
    pub queue: &'a QueueView,
}

fn receipt((member, tp): Holding, offset: i64) -> String {
    format!("{member}.{}.{}.{offset}", tp.topic_id, tp.partition)
}

fn parse_receipt(text: &str) -> Option<(Holding, i64)> {
    let [member, topic_id, partition, offset] = text.split('.').collect::<Vec<_>>()[..] else {
        return None;
    };
    let tp =
        TopicPartition { topic_id: topic_id.parse().ok()?, partition: partition.parse().ok()? };
    Some(((member.parse().ok()?, tp), offset.parse().ok().filter(|it| (0..i64::MAX).contains(it))?))
}

fn is_unavailable(error: &anyhow::Error) -> bool {
    problem(error).code == Code::Unavailable
}

impl Worker<'_> {
    fn leader(&self, tp: &TopicPartition) -> Option<i32> {
        Some(self.metadata.topology().partition(&tp.topic_id, tp.partition)?.leader)
    }

    /// # Errors
    /// The request is invalid, the worker lacks a right, or no leader has responded.
    pub async fn receive(&self, request: &ReceiveRecords) -> Result<ReceivedRecords> {
        let count = request.max_records.unwrap_or(1);
        ensure!((1..=RECORDS_MAX).contains(&count), "max_records must be from 1 to {RECORDS_MAX}");
        ensure!(request.wait_ms <= WAIT_MS_MAX, "wait_ms must be at most {WAIT_MS_MAX}");
        let unread = format!(
            "`{}` reads no topic yet; give it one with `strandline queue create`",
            self.queue.name
        );
        ensure!(!self.queue.topics.is_empty(), Code::Conflict.because(unread));
        let (deadline, mut turn) =
            (Instant::now() + Duration::from_millis(request.wait_ms.into()), Duration::ZERO);
        loop {
            let (leaders, mut outcome) = (
                self.by_leader(),
                Err(Code::Unavailable.because("no partition of the queue has a leader").into()),
            );
            for (leader, partitions) in &leaders {
                let left = deadline.saturating_duration_since(Instant::now());
                match self.fetch(*leader, partitions, (count, left.min(turn))).await {
                    Ok(received) if !received.records.is_empty() => return Ok(received),
                    Err(error) if !is_unavailable(&error) => return Err(error),
                    result => outcome = outcome.or(result),
                }
            }
            if Instant::now() >= deadline {
                return outcome;
            }
            // A leader that has lost a partition responds at once.
            sleep(if outcome.is_ok() { turn / 10 } else { TURN }).await;
            turn = TURN;
        }
    }

    /// Both are in random order, so that no partition starves.
    fn by_leader(&self) -> Vec<(i32, Vec<TopicPartition>)> {
        let mut partitions: Vec<_> = self.queue.partitions().map(|(_, tp)| tp).collect();
        partitions.sort_by_cached_key(|_| random_bytes::<4>());
        let mut leaders: Vec<(i32, Vec<_>)> = Vec::new();
        for tp in partitions {
            let Some(leader @ 0..) = self.leader(&tp) else { continue };
            match leaders.iter_mut().find(|(known, _)| *known == leader) {
                Some((_, own)) => own.push(tp),
                None => leaders.push((leader, vec![tp])),
            }
        }
        leaders
    }

    async fn fetch(
        &self,
        leader: i32,
        partitions: &[TopicPartition],
        (count, wait): (u16, Duration),
    ) -> Result<ReceivedRecords> {
        let topic = |tp: &TopicPartition| {
            let partition = FetchPartition { partition_index: tp.partition, ..Default::default() };
            FetchTopic { topic_id: tp.topic_id, partitions: vec![partition] }
        };
        let member = random_id();
        let request = ShareFetchRequest {
            group_id: Some(self.queue.name.as_str().into()),
            member_id: Some(member.to_string().into()),
            share_session_epoch: NO_SESSION,
            max_wait_ms: i32::try_from(wait.as_millis())?,
            min_bytes: 1,
            max_bytes: FETCH_BYTES,
            max_records: count.into(),
            share_acquire_mode: RECORD_LIMIT,
            topics: partitions.iter().map(topic).collect(),
            ..Default::default()
        };
        let response = self.client.broker(leader).await?.request_at(&request, VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), "receive")?;
        let (mut records, mut failure) = (Vec::new(), Ok(()));
        for topic in response.responses {
            for data in topic.partitions {
                let tp =
                    TopicPartition { topic_id: topic.topic_id, partition: data.partition_index };
                let read = self.read((member, tp), data).await;
                let read = read.map(|read| records.extend(read));
                failure = failure.and(read);
            }
        }
        // The records are locked, so they go before the errors of other partitions.
        if records.is_empty() {
            failure?;
        }
        Ok(ReceivedRecords { records, lock_ms: response.acquisition_lock_timeout_ms })
    }

    async fn read(&self, holding: Holding, data: PartitionData) -> Result<Vec<ReceivedRecord>> {
        let (tp, mut records) = (holding.1, Vec::new());
        let topic = self
            .queue
            .topics
            .iter()
            .find(|topic| topic.id == tp.topic_id)
            .map_or("", |it| &it.name);
        check(
            data.error_code,
            data.error_message.as_deref(),
            &format!("receive from {topic}-{}", tp.partition),
        )?;
        let acquired = data.acquired_records.iter();
        let mut acquired: BTreeMap<_, _> = acquired
            .flat_map(|it| (it.first_offset..=it.last_offset).map(|at| (at, it.delivery_count)))
            .collect();
        for batch in data.records.batches() {
            let batch = batch?;
            let wanted: BTreeSet<_> = acquired
                .range(batch.header().base_offset..batch.header().end_offset())
                .map(|(at, _)| *at)
                .collect();
            if wanted.is_empty() {
                continue;
            }
            let found = decode(batch, move |it| {
                wanted.contains(&it.offset).then(|| (it.offset, Content::of(it)))
            });
            for (offset, content) in found.await? {
                let (receipt, record) =
                    (receipt(holding, offset), content.at(topic, tp.partition, offset));
                let deliveries = acquired.remove(&offset).unwrap_or_default().into();
                records.push(ReceivedRecord { receipt, deliveries, record });
            }
        }
        // Compaction has removed these. If this fails, their locks end.
        let gaps: Vec<_> =
            acquired.into_keys().map(|offset| (offset, Acknowledgement::Gap)).collect();
        if !gaps.is_empty() {
            drop(self.send_once(holding, &gaps).await);
        }
        Ok(records)
    }

    /// # Errors
    /// The request is too large, the worker lacks a right, or a leader has not responded. Some receipts may have been used then.
    pub async fn acknowledge(&self, request: &AcknowledgeRecords) -> Result<AcknowledgedRecords> {
        use Acknowledgement::{Accept, Reject, Release, Renew};
        let lists = [
            (&request.accept, Accept),
            (&request.release, Release),
            (&request.reject, Reject),
            (&request.extend, Renew),
        ];
        let count: usize = lists.iter().map(|(receipts, _)| receipts.len()).sum();
        ensure!(
            (1..=RECORDS_MAX.into()).contains(&count),
            "there must be from 1 to {RECORDS_MAX} receipts"
        );
        let (mut held, mut refused) =
            (BTreeMap::<Holding, BTreeMap<i64, Acknowledgement>>::new(), Vec::new());
        for (text, kind) in
            lists.iter().flat_map(|(receipts, kind)| receipts.iter().map(move |it| (it, *kind)))
        {
            let is_of_queue =
                |((_, tp), _): &(Holding, i64)| self.queue.partitions().any(|(_, own)| own == *tp);
            match parse_receipt(text).filter(is_of_queue) {
                Some((holding, offset)) => {
                    let other = held.entry(holding).or_default().insert(offset, kind);
                    ensure!(other.is_none_or(|other| other == kind), "a receipt is in two lists");
                }
                None => refused.push(text.clone()),
            }
        }
        let each = held
            .into_iter()
            .map(|(holding, answers)| self.answer(holding, answers.into_iter().collect()));
        refused.extend(try_join_all(each.collect::<Vec<_>>()).await?.into_iter().flatten());
        Ok(AcknowledgedRecords { refused })
    }

    /// Returns the receipts that are refused. A leader takes all answers or none, so a list with a stale one is halved.
    async fn answer(
        &self,
        holding: Holding,
        answers: Vec<(i64, Acknowledgement)>,
    ) -> Result<Vec<String>> {
        let (mut parts, mut refused, deadline) =
            (vec![&answers[..]], Vec::new(), Instant::now() + LEADER_TIMEOUT);
        while let Some(part) = parts.pop() {
            match (self.send_once(holding, part).await, part) {
                (Ok(true), _) => {}
                (Ok(false), [(offset, _)]) => refused.push(receipt(holding, *offset)),
                (Ok(false), _) => parts.extend(<[_; 2]>::from(part.split_at(part.len() / 2))),
                (Err(error), _) if is_unavailable(&error) && Instant::now() < deadline => {
                    parts.push(part);
                    sleep(TURN).await;
                }
                (Err(error), _) => return Err(error),
            }
        }
        Ok(refused)
    }

    /// Returns whether the member has had all these records.
    async fn send_once(
        &self,
        (member, tp): Holding,
        answers: &[(i64, Acknowledgement)],
    ) -> Result<bool> {
        let batch = |&(offset, kind): &(i64, Acknowledgement)| AcknowledgementBatch {
            first_offset: offset,
            last_offset: offset,
            acknowledge_types: vec![kind as i8],
        };
        let partition = AcknowledgePartition {
            partition_index: tp.partition,
            acknowledgement_batches: answers.iter().map(batch).collect(),
        };
        let request = ShareAcknowledgeRequest {
            group_id: Some(self.queue.name.as_str().into()),
            member_id: Some(member.to_string().into()),
            share_session_epoch: NO_SESSION,
            is_renew_ack: true,
            topics: vec![AcknowledgeTopic { topic_id: tp.topic_id, partitions: vec![partition] }],
        };
        let leader = self.leader(&tp).filter(|leader| *leader >= 0);
        let leader = leader.ok_or_else(|| {
            Code::Unavailable.because(format!("partition {} has no leader", tp.partition))
        })?;
        let response = self.client.broker(leader).await?.request_at(&request, VERSION).await?;
        check(response.error_code, response.error_message.as_deref(), "acknowledge")?;
        match response.responses.first().and_then(|topic| topic.partitions.first()) {
            Some(found) if found.error_code == ErrorCode::InvalidRecordState.code() => Ok(false),
            Some(found) => check(found.error_code, found.error_message.as_deref(), "acknowledge")
                .map(|()| true),
            None => Err(Code::Unavailable.because("the leader's response has no result").into()),
        }
    }
}
