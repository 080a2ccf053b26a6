//! Tells connections that the password they logged in with is no longer valid.
//!
//! All connections with one password of a user share one watch, so a change of the metadata costs
//! one comparison per connected user, and wakes only the connections that must end.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The password of a user who is connected.
pub struct PasswordWatch {
    revoked: CancellationToken,
}

impl PasswordWatch {
    /// Whether the user was deleted, or has another password and no overlap is left.
    pub fn is_revoked(&self) -> bool {
        self.revoked.is_cancelled()
    }

    /// Waits until [`is_revoked`](Self::is_revoked). Cancel safe.
    pub async fn revoked(&self) {
        self.revoked.cancelled().await;
    }
}

impl fmt::Debug for PasswordWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordWatch").field("revoked", &self.is_revoked()).finish_non_exhaustive()
    }
}

/// How long a password is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Validity {
    Current,
    /// It was rotated, and this much of the overlap is left.
    For(Duration),
    Revoked,
}

/// A user, and the keys of one of its passwords.
type Login = (String, Vec<u8>);

/// The watches by user and password. `validity` is called under the lock, so that a change is seen
/// either when a watch is added or by the next check.
#[derive(Default)]
pub(super) struct PasswordWatches {
    watches: Mutex<HashMap<Login, Weak<PasswordWatch>>>,
    temporary: Notify,
}

impl fmt::Debug for PasswordWatches {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PasswordWatches").finish_non_exhaustive()
    }
}

impl PasswordWatches {
    /// `None` if the password with these keys is not valid.
    pub(super) fn watch(
        &self,
        user: &str,
        keys: &[u8],
        validity: impl Fn(&str, &[u8]) -> Validity,
    ) -> Option<Arc<PasswordWatch>> {
        let mut watches = self.watches.lock();
        let validity = validity(user, keys);
        if keys.is_empty() || validity == Validity::Revoked {
            return None;
        }
        let known = watches.entry((user.to_owned(), keys.to_vec())).or_default();
        if let Some(watch) = known.upgrade() {
            return Some(watch);
        }
        let watch = Arc::new(PasswordWatch { revoked: CancellationToken::new() });
        *known = Arc::downgrade(&watch);
        if validity != Validity::Current {
            self.temporary.notify_one();
        }
        Some(watch)
    }

    /// Waits until a watch is added whose password ends without a change of the metadata.
    pub(super) async fn added_temporary(&self) {
        self.temporary.notified().await;
    }

    /// Returns the time until the next watched password ends. Also forgets passwords that have no
    /// connection left.
    pub(super) fn revoke_invalid(
        &self,
        validity: impl Fn(&str, &[u8]) -> Validity,
    ) -> Option<Duration> {
        let mut next: Option<Duration> = None;
        self.watches.lock().retain(|(user, keys), watch| {
            let Some(watch) = watch.upgrade() else { return false };
            match validity(user, keys) {
                Validity::Current => {}
                Validity::For(left) => next = Some(next.map_or(left, |next| next.min(left))),
                Validity::Revoked => watch.revoked.cancel(),
            }
            !watch.is_revoked()
        });
        next
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_login_with_the_new_password_does_not_hide_the_change() {
        let (watches, left) = (PasswordWatches::default(), Duration::from_secs(5));
        let with_old =
            |old| move |_: &str, keys: &[u8]| if keys == b"new" { Validity::Current } else { old };
        let old = watches.watch("alice", b"old", with_old(Validity::Current)).unwrap();
        assert!(watches.watch("alice", b"old", with_old(Validity::Revoked)).is_none());
        let new = watches.watch("alice", b"new", with_old(Validity::Revoked)).unwrap();
        assert_eq!(watches.revoke_invalid(with_old(Validity::For(left))), Some(left));
        assert!(!old.is_revoked());
        assert_eq!(watches.revoke_invalid(with_old(Validity::Revoked)), None);
        assert!(old.is_revoked() && !new.is_revoked());
        watches.revoke_invalid(|_, _| Validity::Revoked);
        assert!(new.is_revoked() && watches.watches.lock().is_empty());
    }
}
