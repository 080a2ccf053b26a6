//! The state that a copy of a log needs to continue without the earlier batches.

use bytes::Bytes;

use super::log::PartitionLog;
use super::producers::ProducerState;
use super::read::LocalRead;
use super::state_records::{producer_from_record, producer_record};
use crate::error::ReadError;
use crate::format::footer::{PartitionState, decode_state, encode_record};
use crate::format::generated::EpochStart;
use strandline_protocol::record_batch::BatchHeader;

/// The state of a log at the border between two batches.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checkpoint {
    /// The first offset that is not covered.
    pub offset: i64,
    /// Leader epochs below it, with start offsets.
    pub epochs: Vec<(i32, i64)>,
    /// Producers as the batches below it leave them.
    pub producers: Vec<ProducerState>,
}

impl Checkpoint {
    /// As a record of `docs/formats/journal.md`, `PartitionState`.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let epoch = |(epoch, start_offset): &(i32, i64)| EpochStart {
            epoch: *epoch,
            start_offset: *start_offset,
        };
        encode_record(&PartitionState {
            log_end_offset: self.offset,
            epochs: self.epochs.iter().map(epoch).collect(),
            producers: self.producers.iter().map(producer_record).collect(),
            ..PartitionState::default()
        })
    }

    /// The inverse of [`Self::encode`]; `None` for other bytes.
    #[must_use]
    pub fn decode(bytes: Bytes) -> Option<Self> {
        let record = decode_state(bytes)?;
        Some(Self {
            offset: record.log_end_offset,
            epochs: record.epochs.iter().map(|e| (e.epoch, e.start_offset)).collect(),
            producers: record.producers.iter().map(producer_from_record).collect(),
        })
    }
}

impl PartitionLog {
    /// The state at the beginning of the batch that holds `offset`, or at the end of the log. Blocks.
    ///
    /// # Errors
    ///
    /// If the offset is not here, or something that it needs cannot be read.
    pub fn checkpoint(&self, offset: i64) -> Result<Checkpoint, ReadError> {
        let records = match self.read(offset, 1, i64::MAX, true)? {
            LocalRead::Ready(records) => records,
            LocalRead::Disk(plan) => plan.run()?,
        };
        let first = records.slices().first().and_then(|slice| BatchHeader::parse_whole(slice));
        let offset = first.map_or(offset, |batch| batch.base_offset);
        let mut table = self.replay_producers(offset)?;
        // The log may begin within the batch, and then its start knows of it.
        table.forget_from(offset);
        let epochs = self.leader_epochs();
        Ok(Checkpoint {
            offset,
            epochs: epochs.into_iter().filter(|(_, start)| *start < offset).collect(),
            producers: table.states(),
        })
    }
}
