//! Reads a replica's log for a repair, on this broker or on another one.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_log::{LocalRead, ReadError};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::Partition;
use strandline_supervisor::host::spawn_blocking;
use strandline_transport::{Lane, LinkError, Rpc, Service};

use crate::records::{CheckRequest, CopyAnswer, CopyRequest, DamageReport, Question};
use crate::repairer::Repairer;

pub(crate) const REPAIR: Rpc<Question, CopyAnswer> = Rpc::new(Service::Repair, Lane::Bulk);

/// The bytes of one answer, unless a single batch is larger.
pub(crate) const READ_BYTES: usize = 4 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);
/// For a range that the leader has verified in some seconds, and its repair.
const CHECK_TIMEOUT: Duration = Duration::from_secs(60);

/// An answer without records.
pub(crate) fn nothing_until(next_offset: i64) -> CopyAnswer {
    CopyAnswer { next_offset, ..CopyAnswer::default() }
}

/// Reads the log of this broker.
///
/// # Errors
/// If the disk refuses the read, so that it is not known what it has.
pub(crate) async fn read_own(
    partition: &Arc<Partition>,
    asked: &CopyRequest,
) -> Result<CopyAnswer, String> {
    let (log, offset) = (Arc::clone(partition.log()), asked.start_offset);
    // Read first: it only grows, and the records are at least so far compacted.
    let is_clean = log.clean_end_offset() >= asked.clean_end;
    let is_compacted = partition.topic().config().cleanup_compact;
    if asked.clean_end > 0 && is_compacted {
        partition.request_compaction(asked.clean_end);
    }
    let read = move || match log.read(offset, READ_BYTES, i64::MAX, true)? {
        LocalRead::Ready(records) => Ok(records),
        LocalRead::Disk(plan) => plan.run(),
    };
    let records = match spawn_blocking(read).await.map_err(|error| error.to_string())? {
        Ok(records) if !records.is_empty() => records,
        Err(ReadError::BelowLocalStart { local_log_start_offset }) => {
            return Ok(nothing_until(local_log_start_offset));
        }
        Err(ReadError::Damaged { end, .. }) => return Ok(nothing_until(end)),
        Ok(_) | Err(ReadError::AboveEnd { .. }) => return Ok(nothing_until(i64::MAX)),
        Err(error) => return Err(format!("{error}; a restart rebuilds damaged footers")),
    };
    if !is_clean {
        return Ok(CopyAnswer { is_compacting: is_compacted, ..nothing_until(i64::MAX) });
    }
    Ok(CopyAnswer {
        records,
        clean_end: partition.log().clean_end_offset(),
        ..nothing_until(i64::MAX)
    })
}

impl Repairer {
    pub(crate) async fn read_replica(
        &self,
        broker: i32,
        asked: &CopyRequest,
    ) -> Result<CopyAnswer, String> {
        if broker == self.options.metadata.broker_id() {
            return read_own(&self.replica(asked.topic_id, asked.partition)?, asked).await;
        }
        self.ask(broker, Question::CopyRequest(asked.clone()), TIMEOUT).await
    }

    /// Tells the leader of damage in the store, which only it can repair.
    pub(crate) async fn report(
        &self,
        leader: i32,
        tp: TopicPartition,
        object_ids: Vec<Uuid>,
    ) -> Result<(), String> {
        let report = DamageReport { topic_id: tp.topic_id, partition: tp.partition, object_ids };
        self.ask(leader, Question::DamageReport(report), TIMEOUT).await.map(drop)
    }

    /// Has the followers verify these offsets, and repair them. Returns why some could not.
    pub async fn check_followers(&self, tp: TopicPartition, offsets: Range<i64>) -> Vec<String> {
        let (topology, own) = (self.options.metadata.topology(), self.options.metadata.broker_id());
        let replicas = topology.partition(&tp.topic_id, tp.partition).map(|it| &*it.replicas);
        let (
            TopicPartition { topic_id, partition },
            Range { start: start_offset, end: end_offset },
        ) = (tp, offsets);
        let check = CheckRequest { topic_id, partition, start_offset, end_offset };
        let followers = replicas.unwrap_or_default().iter().filter(|id| **id != own);
        let checks = followers.map(|id| self.check_follower(*id, check.clone()));
        join_all(checks).await.into_iter().filter_map(Result::err).collect()
    }

    async fn check_follower(&self, broker: i32, check: CheckRequest) -> Result<(), String> {
        let answer = self.ask(broker, Question::CheckRequest(check), CHECK_TIMEOUT).await?;
        let failure = answer.failure;
        if failure.is_empty() {
            Ok(())
        } else {
            Err(format!("broker {broker} has damage that it could not repair: {failure}"))
        }
    }

    fn replica(&self, topic_id: Uuid, partition: i32) -> Result<Arc<Partition>, String> {
        let found = self.options.partitions.get(&TopicPartition { topic_id, partition });
        found.ok_or_else(|| {
            format!("broker {} has not opened its replica", self.options.metadata.broker_id())
        })
    }

    async fn ask(
        &self,
        broker: i32,
        question: Question,
        timeout: Duration,
    ) -> Result<CopyAnswer, String> {
        if !self.options.metadata.topology().is_live(broker, None) {
            return Err(format!("broker {broker} is down"));
        }
        let answer = REPAIR.call(self.options.link.as_ref(), broker, &question, timeout).await;
        answer.map_err(|error| format!("broker {broker} does not answer: {error}"))
    }

    pub(crate) async fn answer(self: Arc<Self>, asked: Question) -> Result<CopyAnswer, LinkError> {
        match asked {
            Question::CopyRequest(asked) => {
                let partition =
                    self.replica(asked.topic_id, asked.partition).map_err(LinkError::Lost)?;
                read_own(&partition, &asked).await.map_err(LinkError::Lost)
            }
            Question::CheckRequest(CheckRequest {
                topic_id,
                partition,
                start_offset,
                end_offset,
            }) => {
                let partition = self.replica(topic_id, partition).map_err(LinkError::Lost)?;
                let end_offset = end_offset.min(partition.log().durable_end_offset());
                self.check_log(&partition, start_offset, |next| next < end_offset)
                    .await
                    .map_err(LinkError::Lost)?;
                let tp = partition.topic_partition();
                let is_suspect = self.schedule.lock().cases.contains_key(&tp);
                let failure =
                    if is_suspect { self.repair(tp, None).await.unfinished() } else { None };
                Ok(CopyAnswer {
                    failure: failure.unwrap_or_default().into(),
                    ..CopyAnswer::default()
                })
            }
            Question::DamageReport(DamageReport { topic_id, partition, object_ids }) => {
                let tier = self.options.tier.iter();
                tier.for_each(|tier| {
                    tier.suspect(TopicPartition { topic_id, partition }, object_ids.clone())
                });
                Ok(CopyAnswer::default())
            }
        }
    }
}
