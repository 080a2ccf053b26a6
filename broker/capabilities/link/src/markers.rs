//! Checks that the source still has the markers of the transactions that are open in the copy.
//!
//! A marker that is not copied leaves its transaction open, and the producer's next marker would
//! decide it. Compaction in Apache Kafka and here removes a marker `delete.retention.ms` after the
//! last transactional batch that it decides. The marker is therefore safe while the transaction is
//! younger than that, or while the source still has such a batch.

use std::ops::Range;
use std::time::Duration;

use strandline_client::{Client, ClientError};
use strandline_log::{LINKED_PRODUCER_IDS, PartitionLog, ProducerState};
use strandline_protocol::record_batch::{BatchHeader, batch_headers};

const FETCH_BYTES_MAX: i32 = 1 << 20;

/// A transaction that is open in the copy, and still has records there.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OpenTransaction {
    /// The producer's id in the source.
    producer_id: i64,
    /// From its first to its last copied batch.
    pub(crate) offsets: Range<i64>,
    last_timestamp: i64,
}

impl OpenTransaction {
    pub(crate) fn all_of(log: &PartitionLog) -> Vec<Self> {
        let log_start = log.log_start_offset();
        log.producers().iter().filter_map(|state| Self::of(state, log_start)).collect()
    }

    fn of(state: &ProducerState, log_start: i64) -> Option<Self> {
        let offsets =
            state.transaction_first_offset?.max(log_start)..state.batches.last()?.end_offset;
        (!offsets.is_empty()).then_some(Self {
            producer_id: state.producer_id.saturating_sub(LINKED_PRODUCER_IDS),
            offsets,
            last_timestamp: state.last_timestamp,
        })
    }

    /// A timestamp in the future says nothing about the age.
    pub(crate) fn is_younger_than(&self, retention: Duration, now_ms: i64) -> bool {
        let age_ms = u64::try_from(now_ms.saturating_sub(self.last_timestamp));
        age_ms.is_ok_and(|age_ms| Duration::from_millis(age_ms) < retention)
    }

    fn includes(&self, batch: &BatchHeader) -> bool {
        batch.producer_id == self.producer_id
            && batch.attributes.is_transactional()
            && !batch.attributes.is_control()
            && batch.base_offset < self.offsets.end
    }

    /// Whether the source, whose log starts at `log_start`, shows one of the copied batches as
    /// transactional.
    pub(crate) async fn is_in_source(
        &self,
        client: &Client,
        (topic, partition): (&str, i32),
        log_start: i64,
    ) -> Result<bool, ClientError> {
        let mut offset = self.offsets.start.max(log_start);
        while offset < self.offsets.end {
            let fetched = client.fetch(topic, partition, offset, Duration::ZERO, FETCH_BYTES_MAX);
            let (records, from) = (Box::pin(fetched).await?.records.to_bytes(), offset);
            for (_, batch) in batch_headers(&records) {
                if self.includes(&batch) {
                    return Ok(true);
                }
                offset = offset.max(batch.end_offset());
            }
            if offset == from {
                break;
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use strandline_log::ProducerBatch;
    use strandline_protocol::record_batch::RecordBatchBuilder;

    use super::*;

    /// Producer 7 of the source has written offsets 10 to 19 in a transaction, at the time 1,000.
    fn open(log_start: i64) -> Option<OpenTransaction> {
        let mut state = ProducerState::new(LINKED_PRODUCER_IDS + 7, 0);
        state.batches.push(ProducerBatch {
            first_sequence: 0,
            last_sequence: 9,
            base_offset: 10,
            end_offset: 20,
            timestamp: 1_000,
        });
        (state.transaction_first_offset, state.last_timestamp) = (Some(10), 1_000);
        OpenTransaction::of(&state, log_start)
    }

    #[test]
    fn a_transaction_matters_while_the_copy_has_its_records() {
        let offsets = [0, 15, 20].map(|log_start| open(log_start).map(|open| open.offsets));
        assert_eq!(offsets, [Some(10..20), Some(15..20), None]);
    }

    #[test]
    fn only_a_recent_timestamp_proves_that_a_transaction_is_young() {
        let is_young = |now_ms| open(0).unwrap().is_younger_than(Duration::from_secs(1), now_ms);
        assert_eq!([999, 1_000, 1_999, 2_000].map(is_young), [false, true, true, false]);
    }

    #[test]
    fn later_or_committed_batches_do_not_prove_that_the_marker_exists() {
        let includes = |builder: RecordBatchBuilder| {
            let batch = builder.covering(0).build().unwrap();
            open(0).unwrap().includes(&BatchHeader::parse(&batch).unwrap())
        };
        let batch =
            |id, offset| RecordBatchBuilder::default().producer(id, 0, 0).base_offset(offset);
        assert!(includes(batch(7, 19).transactional()));
        assert!(!includes(batch(7, 19)));
        assert!(!includes(batch(7, 20).transactional()));
        assert!(!includes(batch(8, 19).transactional()));
    }
}
