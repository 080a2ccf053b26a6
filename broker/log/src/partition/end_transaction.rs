//! Ending transactions: markers, each written once.

use strandline_protocol::record_batch::TransactionMarker;

use super::append::Appended;
use super::append::Entering;
use super::log::{Inner, PartitionLog};
use crate::error::AppendError;
use crate::store::space::DiskLevel;

/// The end of a producer's transaction, as its coordinator sends it to every partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TransactionEnd {
    /// The producer.
    pub producer_id: i64,
    /// The epoch that it has from now on.
    pub producer_epoch: i16,
    /// Whether the transaction is committed.
    pub committed: bool,
    /// Epoch of the coordinator.
    pub coordinator_epoch: i32,
    /// Index of the metadata entry that decided it; `None` if an operator ends the transaction in this partition
    /// alone.
    pub decision_index: Option<i64>,
}

impl PartitionLog {
    /// Appends the marker of a transaction, also if the transaction wrote nothing here (I16). A repeat is answered with
    /// the first marker, and so is an operator's end of a transaction that is not open.
    ///
    /// # Errors
    ///
    /// Nothing was appended: see [`AppendError`].
    pub fn end_transaction(
        &self,
        end: &TransactionEnd,
        leader_epoch: i32,
    ) -> Result<Appended, AppendError> {
        let now = self.core.store.now_ms();
        let batch = |first_offset| {
            let marker = TransactionMarker {
                committed: end.committed,
                coordinator_epoch: end.coordinator_epoch,
                decision_index: end.decision_index.unwrap_or(-1),
                first_offset,
            };
            marker.to_batch(end.producer_id, end.producer_epoch, now)
        };
        let size = batch(0).map_err(|_| AppendError::InvalidBatch)?.len();
        // An open transaction keeps records from leaving the disk, so its marker may use the last
        // space. Producers are refused by then, which limits the number of such markers.
        let is_open = self.inner.lock().transaction_start(end.producer_id).is_some();
        let refused_from =
            if is_open { DiskLevel::Critical } else { DiskLevel::ReplicationRefused };
        self.admit_bytes(size, refused_from)?;
        let inner = self.inner.lock();
        inner.check_leading(leader_epoch)?;
        if let Some(written) = inner.ended_before(end)? {
            return Ok(written);
        }
        let first_offset = inner.transaction_start(end.producer_id);
        let batch = batch(first_offset.unwrap_or(-1)).map_err(|_| AppendError::InvalidBatch)?;
        let entering = Entering { batch, patch: true, log_append_time: None };
        self.enter(inner, entering, leader_epoch)
    }
}

impl Inner {
    /// The first offset of a producer's open transaction.
    fn transaction_start(&self, producer_id: i64) -> Option<i64> {
        self.producers.as_ref()?.get(producer_id)?.transaction_first_offset
    }

    /// The marker that a repeat is answered with.
    fn ended_before(&self, end: &TransactionEnd) -> Result<Option<Appended>, AppendError> {
        let state = self.producers.as_ref().and_then(|table| table.get(end.producer_id));
        let written = |offset: i64| Appended {
            base_offset: offset,
            end_offset: offset + 1,
            log_append_time_ms: -1,
            duplicate: true,
        };
        let Some(state) = state else {
            return Ok(end.decision_index.is_none().then(|| written(-1)));
        };
        match end.decision_index {
            Some(index) if index <= state.decision_index => {
                return Ok(Some(written(state.last_marker_offset)));
            }
            None if end.coordinator_epoch < state.coordinator_epoch => {
                return Err(AppendError::TransactionCoordinatorFenced {
                    epoch: end.coordinator_epoch,
                    current: state.coordinator_epoch,
                });
            }
            None if state.transaction_first_offset.is_none() => {
                return Ok(Some(written(state.last_marker_offset)));
            }
            _ => {}
        }
        if end.producer_epoch < state.epoch {
            return Err(AppendError::InvalidProducerEpoch {
                producer_id: end.producer_id,
                epoch: end.producer_epoch,
                current: state.epoch,
            });
        }
        Ok(None)
    }
}
