//! The log's sealed segments as a source of uploads.

use strandline_log::{ProducerState, SealedSegment};

use crate::error::TierError;
use crate::format::{self, ProducerEntry, ProducerSnapshot, SnapshotBatch};
use crate::segment_source::{EpochStart, ProducersAtEnd, SegmentSource, SourceBatches};

impl SegmentSource for SealedSegment {
    fn base_offset(&self) -> i64 {
        Self::base_offset(self)
    }

    fn end_offset(&self) -> i64 {
        Self::end_offset(self)
    }

    fn size_bytes(&self) -> u64 {
        Self::size_bytes(self)
    }

    fn max_timestamp(&self) -> i64 {
        self.info().retention_timestamp()
    }

    fn created_ms(&self) -> Option<i64> {
        Some(self.info().created_ms)
    }

    fn leader_epochs(&self) -> Vec<EpochStart> {
        let epochs = Self::leader_epochs(self).into_iter();
        epochs
            .map(|(leader_epoch, start_offset)| EpochStart { leader_epoch, start_offset })
            .collect()
    }

    fn producers(&self) -> Result<ProducersAtEnd, String> {
        let producers = Self::producers(self).map_err(|error| error.to_string())?;
        ProducersAtEnd::of(&producers).map_err(|error| error.to_string())
    }

    fn batches(&self) -> SourceBatches {
        Box::new(Self::batches(self).map(|batches| batches.map_err(|error| error.to_string())))
    }
}

impl ProducersAtEnd {
    /// The producers of a log.
    ///
    /// # Errors
    /// `Invalid` if they do not fit the format.
    pub fn of(producers: &[ProducerState]) -> Result<Self, TierError> {
        let open_transaction_offset =
            producers.iter().filter_map(|p| p.transaction_first_offset).min();
        let snapshot =
            ProducerSnapshot { producers: producers.iter().map(producer_entry).collect() };
        Ok(Self { snapshot: format::encode_versioned(&snapshot)?, open_transaction_offset })
    }
}

/// The inverse of [`producer_entry`].
pub(crate) fn producer_state(entry: &ProducerEntry) -> ProducerState {
    let batch = |batch: &SnapshotBatch| strandline_log::ProducerBatch {
        first_sequence: batch.first_sequence,
        last_sequence: batch.last_sequence,
        base_offset: batch.base_offset,
        end_offset: batch.end_offset,
        timestamp: batch.timestamp,
    };
    let mut state = ProducerState::new(entry.producer_id, entry.producer_epoch);
    state.coordinator_epoch = entry.coordinator_epoch;
    state.decision_index = entry.decision_index;
    state.last_timestamp = entry.last_timestamp;
    state.last_marker_offset = entry.last_marker_offset;
    state.transaction_first_offset =
        Some(entry.transaction_first_offset).filter(|offset| *offset >= 0);
    state.batches = entry.batches.iter().map(batch).collect();
    state
}

fn producer_entry(producer: &ProducerState) -> ProducerEntry {
    let batch = |batch: &strandline_log::ProducerBatch| SnapshotBatch {
        first_sequence: batch.first_sequence,
        last_sequence: batch.last_sequence,
        base_offset: batch.base_offset,
        end_offset: batch.end_offset,
        timestamp: batch.timestamp,
    };
    ProducerEntry {
        producer_id: producer.producer_id,
        producer_epoch: producer.epoch,
        coordinator_epoch: producer.coordinator_epoch,
        last_timestamp: producer.last_timestamp,
        transaction_first_offset: producer.transaction_first_offset.unwrap_or(-1),
        last_marker_offset: producer.last_marker_offset,
        decision_index: producer.decision_index,
        batches: producer.batches.iter().map(batch).collect(),
    }
}
