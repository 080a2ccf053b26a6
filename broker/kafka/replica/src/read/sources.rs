//! Reads from the journal or the object store, and the error codes of both.

use std::sync::Arc;

use strandline_log::{LocalRead, ReadError};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::Records;
use strandline_tiering::{ErrorKind, Tier, TierError, Wanted};

use super::{Readable, Reader};

impl<'a> Reader<'a> {
    /// Reads from the local log, or else from the object store. Returns whether it was the store.
    pub(super) async fn read_next(
        &self,
        partition: &dyn Readable,
        wanted: Wanted,
    ) -> Result<(Records, bool), ErrorCode> {
        let Wanted { offset, max_bytes, first_bytes_max, limit_offset } = wanted;
        let at_least_one = first_bytes_max > max_bytes;
        let log = partition.log();
        let read = log.view().read_for_consumer(offset, max_bytes, limit_offset, at_least_one);
        let local = match read {
            Ok(LocalRead::Ready(records)) => Ok(records),
            Ok(LocalRead::Disk(plan)) => {
                self.blocking.run(move || plan.run()).await.ok_or(ErrorCode::KafkaStorageError)?
            }
            Err(error) => Err(error),
        };
        match local {
            Ok(records) => Ok((records, false)),
            Err(error) => {
                let tier = self.fallback(partition, offset, &error)?;
                Ok((self.read_stored(tier, partition, wanted).await?, true))
            }
        }
    }

    /// The object store, if it may have what the local log has failed to supply.
    pub(super) fn fallback(
        &self,
        partition: &dyn Readable,
        offset: i64,
        error: &ReadError,
    ) -> Result<&'a Arc<Tier>, ErrorCode> {
        let tp = partition.log().topic_partition();
        let code = match (error, self.tier) {
            (ReadError::BelowLocalStart { .. }, Some(tier)) => return Ok(tier),
            // This broker lacks `tier.url`, which its health report says.
            (ReadError::BelowLocalStart { .. }, None)
                if offset >= partition.log().log_start_offset() =>
            {
                return Err(ErrorCode::KafkaStorageError);
            }
            // Retention has just deleted it.
            (ReadError::BelowLocalStart { .. } | ReadError::AboveEnd { .. }, _) => {
                return Err(ErrorCode::OffsetOutOfRange);
            }
            (ReadError::Deleted, _) => return Err(ErrorCode::NotLeaderOrFollower),
            (_, Some(tier)) if offset < tier.tiered_end_offset(tp) => return Ok(tier),
            (ReadError::Damaged { .. }, _) => damage_error(partition),
            _ => ErrorCode::KafkaStorageError,
        };
        let topic = &*partition.topic_label();
        tracing::error!(topic, partition = %tp, offset, %error, "cannot read the journal");
        Err(code)
    }

    /// A read from the object store that borrows nothing, so that it can outlive its request.
    pub(super) fn read_stored(
        &self,
        tier: &Arc<Tier>,
        partition: &dyn Readable,
        wanted: Wanted,
    ) -> impl Future<Output = Result<Records, ErrorCode>> + Send + use<> {
        let (tier, log) = (Arc::clone(tier), Arc::clone(partition.log()));
        let (share, damaged) = (self.read_ahead.cloned(), damage_error(partition));
        async move {
            let tp = log.topic_partition();
            let error = match tier.read_within(share, tp, wanted).await {
                Ok(records) => return Ok(records),
                Err(error) => error,
            };
            let code = store_error(&error, damaged);
            if code != ErrorCode::OffsetOutOfRange {
                tier.report(Some(tp), &error);
            } else if log.log_start_offset().max(log.local_log_start_offset()) <= wanted.offset {
                // It came back to the local log meanwhile: the client finds it there.
                return Ok(Records::default());
            }
            Err(code)
        }
    }
}

/// Clients retry while the repair searches for a copy. Without one, only `topic repair` helps.
fn damage_error(partition: &dyn Readable) -> ErrorCode {
    if partition.has_lost_records() {
        ErrorCode::CorruptMessage
    } else {
        ErrorCode::KafkaStorageError
    }
}

fn store_error(error: &TierError, damaged: ErrorCode) -> ErrorCode {
    match error {
        TierError::Corrupt { .. } | TierError::ObjectMissing { .. } => damaged,
        error if error.kind() == ErrorKind::Invalid => ErrorCode::OffsetOutOfRange,
        _ => ErrorCode::KafkaStorageError,
    }
}
