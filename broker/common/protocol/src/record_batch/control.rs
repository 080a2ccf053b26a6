//! Control records: markers that end transactions (KIP-98).
//!
//! | record | bytes |
//! |---|---|
//! | key | int16 version 0, int16 type: 0 abort, 1 commit |
//! | value | int16 version 0, int32 coordinator epoch, int64 decision index, int64 first offset |
//!
//! The last two fields are Strandline's own, and are omitted when unknown; Kafka's clients skip
//! them. With them, a marker fully describes its transaction, so readers do not need the batches
//! before it.

use bytes::Bytes;

use super::{BatchError, BatchHeader, HEADER_LEN, RecordBatchBuilder, RecordIter, RecordView};
use crate::compression::Codec;

const ABORT: i16 = 0;
const COMMIT: i16 = 1;
const VERSION: i16 = 0;

/// What a control record says.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ControlRecord {
    /// A transaction ended.
    EndTransaction(TransactionMarker),
    /// A type that concerns Raft or is newer than this code.
    Other(i16),
}

/// The end of a transaction in one partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionMarker {
    /// Whether it was committed.
    pub committed: bool,
    /// Epoch of the coordinator that sent it.
    pub coordinator_epoch: i32,
    /// Index of the metadata entry that decided the transaction, -1 if an operator ended it.
    pub decision_index: i64,
    /// First offset of the transaction in the partition, -1 if it wrote nothing there.
    pub first_offset: i64,
}

impl ControlRecord {
    /// What the control batch at the front of `bytes` says; `None` if its first record cannot be read.
    #[must_use]
    pub fn of_batch(bytes: &[u8]) -> Option<Self> {
        let header = BatchHeader::parse_whole(bytes)?;
        let records = &bytes[HEADER_LEN..header.total_len()];
        let record = RecordIter::new(records, &header).next()?.ok()?;
        Self::parse(&record).ok()
    }

    /// Reads a record of a control batch.
    ///
    /// # Errors
    /// [`BatchError::InvalidRecord`] when key or value is too short.
    pub fn parse(record: &RecordView<'_>) -> Result<Self, BatchError> {
        let index = usize::try_from(record.offset_delta).unwrap_or(0);
        let invalid = |reason| BatchError::InvalidRecord { index, reason };
        let key = record.key.unwrap_or_default();
        let [_, _, high, low] = *key.first_chunk().ok_or_else(|| invalid("control key"))?;
        let kind = i16::from_be_bytes([high, low]);
        if kind != ABORT && kind != COMMIT {
            return Ok(Self::Other(kind));
        }
        let value = record.value.unwrap_or_default();
        let [_, _, epoch @ ..]: [u8; 6] =
            *value.first_chunk().ok_or_else(|| invalid("control value"))?;
        let own = |at: usize| {
            let bytes = value.get(at..).and_then(|rest| rest.first_chunk());
            bytes.map_or(-1, |bytes| i64::from_be_bytes(*bytes))
        };
        Ok(Self::EndTransaction(TransactionMarker {
            committed: kind == COMMIT,
            coordinator_epoch: i32::from_be_bytes(epoch),
            decision_index: own(6),
            first_offset: own(14),
        }))
    }
}

impl TransactionMarker {
    /// The batch that ends a producer's transaction in one partition, with base offset 0.
    ///
    /// # Errors
    /// None in practice: the batch has a fixed small size.
    pub fn to_batch(
        self,
        producer_id: i64,
        producer_epoch: i16,
        timestamp: i64,
    ) -> Result<Bytes, BatchError> {
        let kind = if self.committed { COMMIT } else { ABORT };
        let key = [VERSION.to_be_bytes(), kind.to_be_bytes()].concat();
        let mut value = VERSION.to_be_bytes().to_vec();
        value.extend_from_slice(&self.coordinator_epoch.to_be_bytes());
        if self.decision_index >= 0 || self.first_offset >= 0 {
            value.extend_from_slice(&self.decision_index.to_be_bytes());
            value.extend_from_slice(&self.first_offset.to_be_bytes());
        }
        let mut builder = RecordBatchBuilder::new(Codec::None)
            .producer(producer_id, producer_epoch, super::NO_SEQUENCE)
            .transactional()
            .control();
        builder.append(timestamp, Some(&key), Some(&value), &[])?;
        builder.build()
    }
}
