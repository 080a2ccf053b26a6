//! Reads ahead to the markers of the transactions that no index is sure to have: see
//! [`TransactionOutcomes`].

use std::collections::VecDeque;

use parking_lot::Mutex;
use strandline_log::{AbortedTransaction, Outcome, TransactionOutcomes};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::{BatchHeader, RecordBatch};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_tiering::Wanted;

use super::{Readable, Reader};

/// Bytes that are read ahead at a time.
const STEP_BYTES: usize = 1 << 20;

/// Consumers whose markers are kept between fetches. Others read ahead again.
const READERS_MAX: usize = 1024;

/// A partition, and its leader epoch if it is led here: a read-only replica changes histories.
type Key = (TopicPartition, Option<i32>);

/// The markers that were found ahead of consumers, the least recently used first.
#[derive(Debug, Default)]
pub struct MarkersAhead(Mutex<VecDeque<(Key, TransactionOutcomes)>>);

/// The markers ahead of one consumer. They are kept when this is dropped, so that a fetch that is
/// cancelled during a long search is continued by the next one.
struct Borrowed<'a> {
    from: &'a MarkersAhead,
    key: Key,
    known: TransactionOutcomes,
}

impl MarkersAhead {
    fn lend(&self, key: Key, offset: i64) -> Borrowed<'_> {
        let mut all = self.0.lock();
        let at = all.iter().rposition(|(other, known)| *other == key && known.reaches(offset));
        let known = at.and_then(|at| all.remove(at)).map(|(_, known)| known);
        Borrowed { from: self, key, known: known.unwrap_or_default() }
    }
}

impl Drop for Borrowed<'_> {
    fn drop(&mut self) {
        let mut all = self.from.0.lock();
        if all.len() >= READERS_MAX {
            all.pop_front();
        }
        all.push_back((self.key, std::mem::take(&mut self.known)));
    }
}

impl Reader<'_> {
    /// One entry for each of the `doubtful` batches among `records` that is aborted.
    pub(super) async fn aborted_by_markers(
        &self,
        partition: &dyn Readable,
        records: &Records,
        doubtful: &[BatchHeader],
    ) -> Result<Vec<AbortedTransaction>, ErrorCode> {
        let batches = parse(records)?;
        let start = batches.first().map_or(0, |first| first.header().base_offset);
        let key = (partition.log().topic_partition(), partition.leader_epoch());
        let mut borrowed = self.markers.lend(key, start);
        let known = &mut borrowed.known;
        known.move_to(&batches);
        while doubtful.iter().any(|batch| known.awaits_marker(batch)) {
            let offset = known.end_offset();
            let wanted = Wanted::new(offset, STEP_BYTES, partition.high_watermark());
            if offset >= wanted.limit_offset {
                // The records are below the last stable offset, so a repair has discarded the marker.
                break;
            }
            let (next, _) = self.read_next(partition, wanted).await?;
            known.extend(&parse(&next)?);
            if known.end_offset() == offset {
                // The records have moved between the copies. The client asks again.
                return Err(ErrorCode::KafkaStorageError);
            }
        }
        let aborted = doubtful.iter().filter_map(|batch| match known.outcome(batch) {
            Outcome::Aborted { marker_offset } => Some(AbortedTransaction {
                producer_id: batch.producer_id,
                first_offset: batch.base_offset,
                last_offset: marker_offset,
            }),
            Outcome::Committed | Outcome::Open | Outcome::Lost => None,
        });
        Ok(aborted.collect())
    }
}

fn parse(records: &Records) -> Result<Vec<RecordBatch>, ErrorCode> {
    records.batches().collect::<Result<_, _>>().map_err(|_| ErrorCode::CorruptMessage)
}
