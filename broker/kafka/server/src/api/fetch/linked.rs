//! The aborted transactions among fetched records that a link has copied. Footers do not list all of
//! them, so they are derived from their markers: see [`LinkedTransactions`].

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_log::{AbortedTransaction, LinkedOutcome, LinkedTransactions, LocalRead, ReadError};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::RecordBatch;
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_replica::Partition;

use super::read::{headers, read_error, unreadable};
use crate::api::Broker;

/// Bytes that are read ahead at a time.
const STEP_BYTES: usize = 1 << 20;

/// Consumers whose markers are kept between fetches. Others read ahead again.
const READERS_MAX: usize = 1024;

/// A partition, and its leader epoch if it is led here: a read-only replica changes histories.
type Key = (TopicPartition, Option<i32>);

/// The markers that were found ahead of consumers, the least recently used first.
#[derive(Debug, Default)]
pub(crate) struct MarkersAhead(Mutex<VecDeque<(Key, LinkedTransactions)>>);

/// The markers ahead of one consumer. They are kept when this is dropped, so that a fetch that is
/// cancelled during a long search is continued by the next one.
struct Borrowed<'a> {
    from: &'a MarkersAhead,
    key: Key,
    linked: LinkedTransactions,
}

impl MarkersAhead {
    fn lend(&self, key: Key, offset: i64) -> Borrowed<'_> {
        let mut all = self.0.lock();
        let at = all.iter().rposition(|(other, linked)| *other == key && linked.reaches(offset));
        let linked = at.and_then(|at| all.remove(at)).map(|(_, linked)| linked);
        Borrowed { from: self, key, linked: linked.unwrap_or_default() }
    }
}

impl Drop for Borrowed<'_> {
    fn drop(&mut self) {
        let mut all = self.from.0.lock();
        if all.len() >= READERS_MAX {
            all.pop_front();
        }
        all.push_back((self.key, std::mem::take(&mut self.linked)));
    }
}

/// One entry for each batch of an aborted linked transaction among `records`.
pub(super) async fn aborted_among(
    broker: &Broker,
    partition: &Partition,
    records: &Records,
) -> Result<Vec<AbortedTransaction>, ErrorCode> {
    if !headers(records).any(|header| LinkedTransactions::includes(&header)) {
        return Ok(Vec::new());
    }
    let batches = parse(records)?;
    let start = batches.first().map_or(0, |first| first.header().base_offset);
    let key = (partition.topic_partition(), partition.leader_epoch());
    let mut borrowed = broker.markers_ahead.lend(key, start);
    let linked = &mut borrowed.linked;
    linked.move_to(&batches);
    while !linked.decides(&batches) {
        let ahead = parse(&read(broker, partition, linked.end_offset()).await?)?;
        if ahead.is_empty() {
            // The records are below the last stable offset, so a repair has discarded the marker.
            break;
        }
        linked.extend(&ahead);
    }
    let aborted = linked.outcomes(&batches).filter_map(|(batch, outcome)| match outcome {
        LinkedOutcome::Aborted { marker_offset } => Some(AbortedTransaction {
            producer_id: batch.producer_id,
            first_offset: batch.base_offset,
            last_offset: marker_offset,
        }),
        LinkedOutcome::Committed | LinkedOutcome::Unknown => None,
    });
    Ok(aborted.collect())
}

fn parse(records: &Records) -> Result<Vec<RecordBatch>, ErrorCode> {
    records.batches().collect::<Result<_, _>>().map_err(|_| ErrorCode::CorruptMessage)
}

/// Batches from `offset` on, from the local log or the object store; none at the high watermark.
async fn read(broker: &Broker, partition: &Partition, offset: i64) -> Result<Records, ErrorCode> {
    let (tp, end) = (partition.topic_partition(), partition.high_watermark());
    if offset >= end {
        return Ok(Records::default());
    }
    let local = match partition.log().read(offset, STEP_BYTES, end, true) {
        Ok(LocalRead::Ready(records)) => Ok(records),
        Ok(LocalRead::Disk(plan)) => {
            broker.blocking.run(move || plan.run()).await.ok_or(ErrorCode::KafkaStorageError)?
        }
        Err(error) => Err(error),
    };
    let tier = broker.tier.as_ref().map(Arc::as_ref);
    match (local, tier.filter(|tier| offset < tier.tiered_end_offset(tp))) {
        (Ok(records), _) => Ok(records),
        (Err(_), Some(tier)) => tier.read(tp, offset, STEP_BYTES, end).await.map_err(|error| {
            tier.report(Some(tp), &error);
            ErrorCode::KafkaStorageError
        }),
        // Retention has deleted the records since they were read.
        (Err(error @ ReadError::BelowLocalStart { .. }), None) => Err(unreadable(&error)),
        (Err(error), None) => Err(read_error(partition, offset, &error)),
    }
}
