//! Rotates a password: the former one stays valid during an overlap.
//!
//! A SCRAM server sends one salt before it knows which password the client has. The new password is
//! therefore derived with the salt and the iterations of the former one.

use std::time::Duration;

use strandline_auth::{ScramHash, Secret};
use strandline_metadata::records::{RotatePassword, RotatedKeys};
use strandline_metadata::{ProposeError, Refusal, StaleMetadata};

use super::principal::Tenant;
use super::users::{HashingError, Users, to_scram};

/// The longest time for which a former password stays valid.
const OVERLAP_MAX: Duration = Duration::from_secs(30 * 24 * 3_600);

/// Why a password was not rotated.
#[derive(Debug, thiserror::Error)]
pub enum RotationError {
    #[error("the overlap must not be longer than 30 days")]
    TooLong,
    #[error("there is no such user")]
    UnknownUser,
    #[error("the new password is the same as the current one")]
    SamePassword,
    #[error(
        "the previous rotation is still in its overlap, and a user has at most two passwords. To \
         end the overlap, rotate to the current password with an overlap of 0s"
    )]
    InOverlap,
    #[error("the password was changed at the same time; try again")]
    Changed,
    #[error(transparent)]
    Hashing(#[from] HashingError),
    #[error(transparent)]
    Metadata(ProposeError),
    #[error(transparent)]
    Stale(#[from] StaleMetadata),
}

impl Users {
    /// Gives `user` a new password at the request of a client of `tenant`, and returns when the
    /// former one ends, in milliseconds since 1970. A repeat can only shorten the overlap.
    /// Without a `password`, it only makes the checks that need none.
    ///
    /// # Errors
    /// See [`RotationError`].
    pub async fn rotate(
        &self,
        tenant: &Tenant,
        user: &str,
        password: Option<Secret>,
        overlap: Duration,
    ) -> Result<i64, RotationError> {
        if overlap > OVERLAP_MAX {
            return Err(RotationError::TooLong);
        }
        self.metadata.catch_up().await?;
        let of_user = self.metadata.topology().credentials.of_user(user).cloned();
        let of_user = of_user.ok_or(RotationError::UnknownUser)?;
        let end_after = |now: i64| now.saturating_add(overlap.as_millis().try_into().unwrap_or(0));
        let Some(password) = password else { return Ok(end_after(self.clock.unix_millis())) };
        let former_end = of_user.values().find_map(|of| Some(of.former.as_ref()?.until_ms));
        let derive = move || -> Vec<RotatedKeys> {
            let keys = of_user.iter().filter_map(|(&mechanism, current)| {
                let hash = ScramHash::from_code(mechanism)?;
                let new = to_scram(current).for_password(hash, password.reveal());
                let (stored_key, server_key) = (new.stored_key.into(), new.server_key.into());
                let replaced_key = current.stored_key.clone();
                Some(RotatedKeys { mechanism, replaced_key, stored_key, server_key })
            });
            keys.collect()
        };
        let keys = self.hash_new_password(tenant, derive).await?;
        let now = self.clock.unix_millis();
        let until_ms = end_after(now);
        let is_same = keys.iter().all(|keys| keys.stored_key == keys.replaced_key);
        let until_ms = match (is_same, former_end.filter(|end| *end > now)) {
            (true, Some(end)) => end.min(until_ms),
            (true, None) => return Err(RotationError::SamePassword),
            (false, Some(_)) => return Err(RotationError::InOverlap),
            (false, None) => until_ms,
        };
        match self.metadata.propose(RotatePassword { user: user.into(), until_ms, keys }).await {
            Ok(_) => Ok(until_ms),
            Err(ProposeError::Refused(Refusal::Malformed)) => Err(RotationError::Changed),
            Err(error) => Err(RotationError::Metadata(error)),
        }
    }
}
