//! Rejected batches of idempotent producers.

use std::collections::VecDeque;

use strandline_protocol::ErrorCode;
use strandline_protocol::record_batch::{BatchHeader, next_sequence};

/// Producers remembered per partition; the oldest is forgotten first.
const PRODUCERS_MAX: usize = 100;

/// Remembers batches that were refused for a reason that passes.
///
/// A producer has up to five batches in flight. When one is refused, those after it are out of
/// order by no fault of the producer. Some clients react to that error with a new epoch and send
/// batches of all partitions again, of which some may have been written. With the error of the
/// first batch they repeat these batches only. Entries outlive a change of the leader, because a
/// follower that refuses one batch may lead by the time that the next one arrives.
#[derive(Debug, Default)]
pub(super) struct RejectedBatches(VecDeque<RejectedBatch>);

#[derive(Debug)]
struct RejectedBatch {
    producer: (i64, i16),
    /// The sequence number after the last refused batch.
    next_sequence: i32,
    error: ErrorCode,
}

impl RejectedBatches {
    /// The error to send for a batch that is refused because of `error`.
    pub(super) fn reject(&mut self, batch: &BatchHeader, error: ErrorCode) -> ErrorCode {
        if error == ErrorCode::OutOfOrderSequenceNumber {
            return self.error_of_previous(batch).unwrap_or(error);
        }
        if error.is_retriable() {
            self.add(batch, error);
        }
        error
    }

    /// Remembers a batch that its producer will send again.
    fn add(&mut self, batch: &BatchHeader, error: ErrorCode) {
        if !batch.has_producer() {
            return;
        }
        self.0.retain(|known| known.producer.0 != batch.producer_id);
        if self.0.len() == PRODUCERS_MAX {
            self.0.pop_front();
        }
        let producer = (batch.producer_id, batch.producer_epoch);
        self.0.push_back(RejectedBatch {
            producer,
            next_sequence: next_sequence(batch.last_sequence()),
            error,
        });
    }

    /// The error for a batch that is out of order only because the one before it was refused.
    fn error_of_previous(&mut self, batch: &BatchHeader) -> Option<ErrorCode> {
        let producer = (batch.producer_id, batch.producer_epoch);
        let mut known = self.0.iter_mut();
        let rejected =
            known.find(|r| r.producer == producer && r.next_sequence == batch.base_sequence)?;
        rejected.next_sequence = next_sequence(batch.last_sequence());
        Some(rejected.error)
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::record_batch::HEADER_LEN;

    use super::*;

    const ERROR: ErrorCode = ErrorCode::NotEnoughReplicas;

    fn batch(producer_id: i64, base_sequence: i32, records: i32) -> BatchHeader {
        let mut bytes = [0; HEADER_LEN];
        bytes[8..12].copy_from_slice(&49_i32.to_be_bytes());
        bytes[16] = 2;
        let header = BatchHeader::parse(&bytes).expect("a valid header");
        BatchHeader {
            producer_id,
            base_sequence,
            records_count: records,
            last_offset_delta: records - 1,
            ..header
        }
    }

    #[test]
    fn batches_behind_a_refused_one_get_its_error_once() {
        let mut batches = RejectedBatches::default();
        batches.add(&batch(7, 10, 5), ERROR);
        assert_eq!(batches.error_of_previous(&batch(7, 20, 5)), None, "a gap");
        assert_eq!(batches.error_of_previous(&batch(8, 15, 5)), None, "another producer");
        assert_eq!(batches.error_of_previous(&batch(7, 15, 5)), Some(ERROR));
        assert_eq!(batches.error_of_previous(&batch(7, 20, 1)), Some(ERROR));
        assert_eq!(
            batches.error_of_previous(&batch(7, 20, 1)),
            None,
            "it was sent without those before it"
        );
        batches.add(&batch(7, 10, 5), ERROR);
        assert_eq!(batches.error_of_previous(&batch(7, 15, 5)), Some(ERROR), "refused again");
    }

    #[test]
    fn only_errors_that_producers_retry_are_repeated() {
        let gap = ErrorCode::OutOfOrderSequenceNumber;
        for (first, second) in [
            (ErrorCode::NotLeaderOrFollower, ErrorCode::NotLeaderOrFollower),
            (ErrorCode::KafkaStorageError, ErrorCode::KafkaStorageError),
            (ErrorCode::InvalidRecord, gap),
            (gap, gap),
        ] {
            let mut batches = RejectedBatches::default();
            assert_eq!(batches.reject(&batch(7, 10, 5), first), first);
            assert_eq!(batches.reject(&batch(7, 15, 5), gap), second);
        }
    }

    #[test]
    fn sequence_numbers_wrap() {
        let mut batches = RejectedBatches::default();
        batches.add(&batch(7, i32::MAX, 1), ERROR);
        assert_eq!(batches.error_of_previous(&batch(7, 0, 1)), Some(ERROR));
    }

    #[test]
    fn the_number_of_producers_is_bounded() {
        let mut batches = RejectedBatches::default();
        (0..=100).for_each(|producer| batches.add(&batch(producer, 0, 1), ERROR));
        assert_eq!(batches.error_of_previous(&batch(0, 1, 1)), None);
        assert_eq!(batches.error_of_previous(&batch(100, 1, 1)), Some(ERROR));
    }
}
