//! Persists group records. One proposal per group is in flight, and the next one carries the newest
//! record.

use strandline_metadata::{ProposeError, Refusal};
use strandline_protocol::ErrorCode;
use strandline_protocol::codec::StrBytes;

use super::admission::{limit_error, log_if_limit};
use super::group_coordinator::{GroupCoordinator, OwnedShard};

/// Proposes until the metadata has the current record.
///
/// A failed proposal drops the group from memory: waiting requests get an error, and the next request
/// restores the last durable state. Acknowledged changes are not lost.
pub(super) async fn run(
    coordinator: GroupCoordinator,
    shard: i32,
    shard_epoch: i32,
    key: StrBytes,
    slot_id: u64,
) {
    loop {
        let taken = coordinator.in_epoch(&key, shard_epoch, |owned| {
            let slot = owned.shard.groups.get_mut(&key).filter(|slot| slot.id == slot_id)?;
            slot.persisting = slot.has_change();
            slot.take_change(coordinator.inner().clock.unix_millis())
        });
        let Some((change, wish)) = taken.flatten() else {
            return;
        };
        let command = change.into_command(shard, shard_epoch);
        let result = coordinator.inner().metadata.propose(command).await;
        let more = coordinator.in_epoch(&key, shard_epoch, |owned| {
            let slot = owned.shard.groups.get_mut(&key).filter(|slot| slot.id == slot_id)?;
            if let Err(error) = &result {
                let code = limit_error(error).unwrap_or_else(|| {
                    tracing::warn!(group = %key, %error, "failed to store a group");
                    group_error(error)
                });
                log_if_limit(&coordinator.inner().metadata, &key, error);
                coordinator.close(&mut owned.shard, &key, code);
                return None;
            }
            slot.persisted(wish);
            if slot.has_change() {
                return Some(());
            }
            slot.persisting = false;
            coordinator.settle(owned, &key);
            None
        });
        if more.flatten().is_none() {
            return;
        }
    }
}

impl GroupCoordinator {
    /// Runs `work` on the group's shard if its epoch is still `epoch`.
    fn in_epoch<T>(
        &self,
        key: &str,
        epoch: i32,
        work: impl FnOnce(&mut OwnedShard<'_>) -> T,
    ) -> Option<T> {
        let mut owned = self.owned(key).ok()?;
        (owned.epoch == epoch).then(|| work(&mut owned))
    }
}

/// The error for members whose group could not be stored.
fn group_error(error: &ProposeError) -> ErrorCode {
    match error {
        // As Kafka: retries do not help a group that exceeds a record of the log.
        ProposeError::TooLarge { .. } => ErrorCode::UnknownServerError,
        ProposeError::Refused(Refusal::NotCoordinator) => ErrorCode::NotCoordinator,
        ProposeError::Level { .. } => error.error_code(),
        _ => ErrorCode::CoordinatorNotAvailable,
    }
}
