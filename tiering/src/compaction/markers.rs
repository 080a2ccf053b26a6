//! Reads ahead to the markers of transactions. Footers cannot replace that: see
//! [`TransactionOutcomes`].

use std::sync::Arc;

use strandline_log::{LocalRead, Outcome, PartitionLog, ReadError, TransactionOutcomes};
use strandline_protocol::codec::Records;
use strandline_protocol::record_batch::RecordBatch;

use super::Pass;
use crate::error::{ErrorKind, TierError};
use crate::read::Wanted;

/// Bytes that are read ahead at a time.
const STEP_BYTES: usize = 1 << 20;

impl Pass<'_> {
    /// The outcome for each of `batches`. A transaction is open if its marker is only in the local log,
    /// or may be in an object that cannot be read.
    pub(super) async fn outcomes(
        &self,
        known: &mut TransactionOutcomes,
        batches: &[RecordBatch],
    ) -> Result<Vec<Outcome>, TierError> {
        known.move_to(batches);
        while batches.iter().any(|batch| known.awaits_marker(batch.header())) {
            let Some(records) = self.read_ahead(known).await? else {
                break;
            };
            let ahead = records.batches().collect::<Result<Vec<_>, _>>();
            let ahead = ahead
                .map_err(|error| TierError::Invalid(format!("a batch cannot be read: {error}")))?;
            known.extend(&ahead);
        }
        Ok(batches.iter().map(|batch| known.outcome(batch.header())).collect())
    }

    /// The batches after those that are `known`; `None` if there are none, or they cannot be read.
    async fn read_ahead(
        &self,
        known: &mut TransactionOutcomes,
    ) -> Result<Option<Records>, TierError> {
        let manifest = self.reader.manifests().manifest(self.tp)?;
        // Batches below the log start are deleted, whatever their outcome is.
        let offset = known.end_offset().max(manifest.log_start_offset);
        if offset < manifest.tiered_end_offset {
            match self.reader.read(self.tp, Wanted::new(offset, STEP_BYTES, i64::MAX)).await {
                Err(error) if error.kind() == ErrorKind::Corrupt => {
                    self.unreadable.lock().insert(offset, error);
                    return Ok(None);
                }
                read => return Ok(Some(read?).filter(|records| !records.is_empty())),
            }
        }
        let Some(log) = self.host.local_log() else {
            return Ok(None);
        };
        known.leave_open_from(offset);
        let local = Arc::clone(&log);
        match self.run_blocking(move || read_local(&local, offset)).await? {
            Ok(records) if records.is_empty() => {
                known.reach_end(log.last_stable_offset_at(offset));
                Ok(None)
            }
            // The next pass tries again.
            read => Ok(read.ok()),
        }
    }
}

fn read_local(log: &PartitionLog, offset: i64) -> Result<Records, ReadError> {
    match log.read(offset, STEP_BYTES, i64::MAX, true)? {
        LocalRead::Ready(records) => Ok(records),
        LocalRead::Disk(plan) => plan.run(),
    }
}
