//! Reads a replica's log for a repair, on this broker or on another one.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_log::{LocalRead, ReadError};
use strandline_protocol::codec::{decode_versioned, encode_versioned};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::{Partition, request};
use strandline_transport::{Lane, LinkError, Service};

use crate::records::{CopyAnswer, CopyRequest, DamageReport, Question};
use crate::repairer::Repairer;

pub(crate) const REPAIR: Service = Service(14);

/// The bytes of one answer, unless a single batch is larger.
pub(crate) const READ_BYTES: usize = 4 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);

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
    let records =
        match tokio::task::spawn_blocking(read).await.map_err(|error| error.to_string())? {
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
        let answer = self.ask(broker, Question::CopyRequest(asked.clone())).await?;
        decode_versioned(answer).map_err(|error| error.to_string())
    }

    /// Tells the leader of damage in the store, which only it can repair.
    pub(crate) async fn report(
        &self,
        leader: i32,
        tp: TopicPartition,
        object_ids: Vec<Uuid>,
    ) -> Result<(), String> {
        let report = DamageReport { topic_id: tp.topic_id, partition: tp.partition, object_ids };
        self.ask(leader, Question::DamageReport(report)).await.map(drop)
    }

    async fn ask(&self, broker: i32, question: Question) -> Result<Bytes, String> {
        if !self.options.metadata.topology().is_live(broker, None) {
            return Err(format!("broker {broker} is down"));
        }
        let frame = question.encode().into_bytes();
        let asking = request(self.options.link.as_ref(), broker, Lane::Bulk, REPAIR, frame);
        let answer = tokio::time::timeout(TIMEOUT, asking).await.ok().and_then(Result::ok);
        answer.ok_or_else(|| format!("broker {broker} does not answer"))
    }

    pub(crate) async fn answer(self: Arc<Self>, frame: Bytes) -> Result<Bytes, LinkError> {
        match Question::decode(frame)? {
            Question::CopyRequest(asked) => {
                let tp = TopicPartition { topic_id: asked.topic_id, partition: asked.partition };
                let partition = self
                    .options
                    .partitions
                    .get(&tp)
                    .ok_or_else(|| "it has no such replica".to_owned());
                let answer = async { read_own(&partition?, &asked).await }.await;
                Ok(encode_versioned(&answer.map_err(LinkError::Lost)?))
            }
            Question::DamageReport(DamageReport { topic_id, partition, object_ids }) => {
                let tier = self.options.tier.iter();
                tier.for_each(|tier| {
                    tier.suspect(TopicPartition { topic_id, partition }, object_ids.clone())
                });
                Ok(encode_versioned(&CopyAnswer::default()))
            }
        }
    }
}
