//! The users in the metadata, and their passwords.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use strandline_auth::{ITERATIONS_DEFAULT, PlainMessage, ScramCredential, ScramHash, Secret};
use strandline_metadata::records::{AlterScramCredentials, ScramCredentialRecord};
use strandline_metadata::{Metadata, StaleMetadata};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_resources::{Blocking, random_bytes};
use strandline_settings::Settings;

use super::admission::Admission;
use super::authenticator::PasswordError;
use super::authorizer::Caller;
use super::password_checks::{Attempt, Origin, PasswordChecks};
use super::password_watch::{PasswordWatch, PasswordWatches, Validity};
use super::principal::Tenant;
use super::tenant_turns::{TenantTurns, TooManyRequests};

/// New passwords of one tenant that are hashed or wait for it.
const NEW_PASSWORDS_MAX: usize = 32;

/// The longest sleep before an overlap ends, so that a corrected clock is noticed.
const OVERLAP_CHECK_MAX: Duration = Duration::from_secs(10);

/// Takes the place of a mechanism's number in the keys of a login that has sent the password itself.
const NEWEST: i8 = 0;

/// The users of the cluster.
#[derive(Debug, Clone)]
pub struct Users {
    pub(super) metadata: Metadata,
    pub(super) clock: Arc<dyn Clock>,
    pub(super) admission: Arc<Admission>,
    checks: Arc<PasswordChecks>,
    /// New passwords have a thread of their own, so that they do not delay logins.
    new_passwords: Blocking,
    turns: Arc<TenantTurns>,
    watches: Arc<PasswordWatches>,
}

/// One password of a user, for one hash function.
pub(super) struct Password {
    pub(super) credential: ScramCredential,
    /// Identifies this credential; see [`Users::has_password_keys`].
    pub(super) keys: Vec<u8>,
}

/// Why a new password was not hashed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HashingError {
    #[error(transparent)]
    Busy(#[from] TooManyRequests),
    #[error("the broker is stopping")]
    Stopping,
    #[error(transparent)]
    Stale(#[from] StaleMetadata),
}

/// How current the users are against which a login is checked.
#[derive(Debug, Clone, Copy, Default)]
pub struct KnownUsers {
    /// The index of the topology, if it may have been stale.
    unconfirmed_index: Option<u64>,
}

impl Users {
    pub fn new(metadata: Metadata, clock: Arc<dyn Clock>, settings: &Settings) -> Self {
        Self {
            metadata,
            clock,
            admission: Arc::new(Admission::new(settings)),
            checks: Arc::new(PasswordChecks::new()),
            new_passwords: Blocking::new(1),
            turns: Arc::new(TenantTurns::new(NEW_PASSWORDS_MAX)),
            watches: Arc::default(),
        }
    }

    /// Why a client that has proved its name is refused all the same; `None` if it is admitted.
    pub fn refusal(&self, caller: Caller<'_>) -> Option<String> {
        self.admission.refusal(&self.metadata.topology(), caller)
    }

    /// Delays a [refusal](Self::refusal) if the caller's address has just had many.
    pub async fn pace_refusal(&self, caller: Caller<'_>) {
        self.checks.pace_refusal(Some(caller.tenant), caller.host).await;
    }

    /// Runs `work`, which hashes a new password for a client of `tenant`.
    ///
    /// # Errors
    /// See [`HashingError`].
    pub async fn hash_new_password<T: Send + 'static>(
        &self,
        tenant: &Tenant,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, HashingError> {
        let _turn = self.turns.take(tenant).await?;
        self.new_passwords.run(work).await.ok_or(HashingError::Stopping)
    }

    /// Whether this is the current password of `user`, for an administrator of `tenant`.
    ///
    /// # Errors
    /// See [`HashingError`].
    pub async fn has_password(
        &self,
        tenant: &Tenant,
        user: &str,
        password: Secret,
    ) -> Result<bool, HashingError> {
        self.metadata.catch_up().await?;
        let of_user = self.metadata.topology().credentials.of_user(user).cloned();
        // A credential that was set by itself may still have an older password.
        let older =
            of_user.iter().flat_map(|all| all.iter()).filter(|(_, stored)| stored.is_superseded);
        let hashes = older.filter_map(|(code, _)| ScramHash::from_code(*code));
        let hashes = hashes.chain([self.hash_of(user)]);
        let all: Vec<_> =
            hashes.map(|hash| (hash, self.passwords(user, hash).0.credential)).collect();
        let compare = move || {
            all.iter().all(|(hash, stored)| {
                stored.is_same(&stored.for_password(*hash, password.reveal()))
            })
        };
        self.hash_new_password(tenant, compare).await
    }

    /// Waits until users that were created before this moment are known. Every login waits, so that
    /// the timing does not reveal which users exist. Without a controller, the known users can still
    /// log in.
    pub async fn begin_login(&self) -> KnownUsers {
        let is_current = self.metadata.try_catch_up().await;
        KnownUsers { unconfirmed_index: (!is_current).then(|| self.metadata.topology().index) }
    }

    /// Checks that a login has not failed merely because its user or password is new.
    ///
    /// # Errors
    /// If that is possible. The client has to try again.
    pub async fn confirm_refusal(&self, known: KnownUsers) -> Result<(), StaleMetadata> {
        let Some(index) = known.unconfirmed_index else {
            return Ok(());
        };
        self.metadata.catch_up_briefly().await?;
        (self.metadata.topology().index == index).then_some(()).ok_or(StaleMetadata)
    }

    /// The password of `user`, and its former one during an overlap. For a user that does not
    /// exist, or has none for this hash function: something that looks like it and no password has.
    pub(super) fn passwords(&self, user: &str, hash: ScramHash) -> (Password, Option<Password>) {
        let topology = self.metadata.topology();
        if let Some(found) =
            topology.credentials.of_user(user).and_then(|all| all.get(&hash.code()))
        {
            let former = found.former.as_ref().filter(|of| of.until_ms > self.clock.unix_millis());
            let former = former.map(|former| Password {
                credential: ScramCredential {
                    stored_key: former.stored_key.to_vec(),
                    server_key: former.server_key.to_vec(),
                    ..to_scram(found)
                },
                keys: keys(hash.code(), &former.stored_key),
            });
            let keys = keys(hash.code(), &found.stored_key);
            return (Password { credential: to_scram(found), keys }, former);
        }
        // As much work as for others.
        let any = topology.credentials.iter().flat_map(|(_, of_user)| of_user.values()).next();
        let iterations = any.map_or(ITERATIONS_DEFAULT, |any| any.iterations.unsigned_abs());
        let decoy_key = topology.credentials.decoy_key();
        let credential = ScramCredential::decoy(hash, decoy_key, user, iterations);
        (Password { credential, keys: Vec::new() }, None)
    }

    /// The [keys](Self::password_keys) of this password, if it is the newest one of its user. Takes
    /// as long if there is no such user. A password that `is_configured` in the settings is right in
    /// any case, but waits like all others.
    pub(super) async fn verify_password(
        &self,
        tenant: &Tenant,
        login: &PlainMessage,
        origin: Origin,
        is_configured: bool,
    ) -> Result<Vec<u8>, PasswordError> {
        let user = &login.user;
        let hash = self.hash_of(user);
        let exists = tenant.is_none() || self.metadata.topology().tenant(tenant.name()).is_some();
        let stored = self.passwords(user, hash).0.credential;
        let attempt = Attempt { login, origin, tenant: exists.then_some(tenant), hash, stored };
        let accept = |hashed: &ScramCredential| {
            if is_configured {
                return Some(self.password_keys(user));
            }
            // The password may have ended while the attempt was waiting.
            let (current, former) = self.passwords(user, hash);
            let mut valid = std::iter::once(current).chain(former);
            let found = valid.find(|password| password.credential.is_same(hashed))?;
            Some(keys(NEWEST, &found.credential.stored_key))
        };
        self.checks.check(&attempt, accept).await
    }

    /// A value that identifies the newest password of `user`; empty if there is none.
    pub fn password_keys(&self, user: &str) -> Vec<u8> {
        let topology = self.metadata.topology();
        let found = topology.credentials.of_user(user).and_then(|all| newest(all));
        found.map(|(_, stored)| keys(NEWEST, &stored.stored_key)).unwrap_or_default()
    }

    /// Whether a login at which the password had these keys is still valid. One with SCRAM depends
    /// only on the credential of its mechanism.
    pub fn has_password_keys(&self, user: &str, keys: &[u8]) -> bool {
        self.validity(user, keys) != Validity::Revoked
    }

    fn validity(&self, user: &str, proved: &[u8]) -> Validity {
        let topology = self.metadata.topology();
        let of_user = topology.credentials.of_user(user);
        let Some((code, key)) = proved.split_first() else {
            return if of_user.is_none() { Validity::Current } else { Validity::Revoked };
        };
        let credential = of_user.and_then(|all| match code.cast_signed() {
            NEWEST => newest(all).map(|(_, credential)| credential),
            code => all.get(&code),
        });
        if credential.is_some_and(|stored| stored.stored_key == key) {
            return Validity::Current;
        }
        let former = credential
            .and_then(|stored| stored.former.as_ref())
            .filter(|old| old.stored_key == key);
        let left = former.map_or(0, |of| of.until_ms.saturating_sub(self.clock.unix_millis()));
        match u64::try_from(left) {
            Ok(left @ 1..) => Validity::For(Duration::from_millis(left)),
            _ => Validity::Revoked,
        }
    }

    /// Watches the password that has these keys; `None` if it is no longer valid.
    pub(super) fn watch_password(&self, user: &str, keys: &[u8]) -> Option<Arc<PasswordWatch>> {
        self.watches.watch(user, keys, |user, keys| self.validity(user, keys))
    }

    /// Revokes the logins whose passwords are no longer valid, until the metadata stops.
    pub async fn revoke_logins(self) {
        let mut changes = self.metadata.watch();
        loop {
            let next = self.watches.revoke_invalid(|user, keys| self.validity(user, keys));
            let pause = next.unwrap_or_default().min(OVERLAP_CHECK_MAX);
            tokio::select! {
                changed = changes.changed() => if changed.is_err() { return },
                () = self.watches.added_temporary() => {}
                () = tokio::time::sleep(pause), if next.is_some() => {}
            }
        }
    }

    /// The hash function of the newest credential of `user`, or else of any other user.
    fn hash_of(&self, user: &str) -> ScramHash {
        let topology = self.metadata.topology();
        let of_user = topology.credentials.of_user(user);
        let of_any = || topology.credentials.iter().next().map(|(_, of_user)| of_user);
        let found = of_user.or_else(of_any).and_then(|of_user| newest(of_user));
        found.and_then(|(code, _)| ScramHash::from_code(*code)).unwrap_or(ScramHash::Sha256)
    }
}

type OfUser = BTreeMap<i8, strandline_metadata::ScramCredential>;

fn newest(of_user: &OfUser) -> Option<(&i8, &strandline_metadata::ScramCredential)> {
    of_user.iter().min_by_key(|(_, credential)| credential.is_superseded)
}

fn keys(mechanism: i8, stored_key: &[u8]) -> Vec<u8> {
    [&[mechanism.cast_unsigned()], stored_key].concat()
}

pub(super) fn to_scram(stored: &strandline_metadata::ScramCredential) -> ScramCredential {
    ScramCredential {
        iterations: stored.iterations.unsigned_abs(),
        salt: stored.salt.to_vec(),
        stored_key: stored.stored_key.to_vec(),
        server_key: stored.server_key.to_vec(),
    }
}

/// The record that sets a credential.
pub fn credential_record(
    user: &str,
    hash: ScramHash,
    credential: ScramCredential,
) -> ScramCredentialRecord {
    ScramCredentialRecord {
        user: user.into(),
        mechanism: hash.code(),
        iterations: i32::try_from(credential.iterations).unwrap_or(i32::MAX),
        salt: credential.salt.into(),
        stored_key: credential.stored_key.into(),
        server_key: credential.server_key.into(),
        ..ScramCredentialRecord::default()
    }
}

/// The record that removes a credential, if there is one.
pub fn removal(user: StrBytes, mechanism: i8) -> ScramCredentialRecord {
    ScramCredentialRecord { user, mechanism, ..ScramCredentialRecord::default() }
}

/// The command that sets passwords and removes users. It implies the removal of the mechanisms that
/// the change does not name, which the metadata carries out if they were set together with a named one.
pub fn alteration(mut credentials: Vec<ScramCredentialRecord>) -> AlterScramCredentials {
    let named: BTreeSet<_> =
        credentials.iter().map(|record| (record.user.clone(), record.mechanism)).collect();
    let users: BTreeSet<_> = named.iter().map(|(user, _)| user.clone()).collect();
    for user in users {
        let others = ScramHash::ALL.into_iter().map(|hash| (user.clone(), hash.code()));
        let others = others.filter(|other| !named.contains(other));
        let implied =
            |(user, code)| ScramCredentialRecord { is_implied: true, ..removal(user, code) };
        credentials.extend(others.map(implied));
    }
    let decoy_key = random_bytes::<32>().to_vec().into();
    AlterScramCredentials { decoy_key, credentials }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_implies_the_removal_of_the_other_mechanism() {
        let set = |user: &str, hash| {
            credential_record(user, hash, ScramCredential::generate(hash, "new", 4_096))
        };
        let both = ScramHash::ALL.map(|hash| set("alice", hash));
        let changes = [both.to_vec(), vec![set("bob", ScramHash::Sha512)]].concat();
        let changes = [changes, vec![removal("carol".into(), ScramHash::Sha256.code())]].concat();
        let command = alteration(changes);
        let removed = |user: &str| {
            let of_user = command.credentials.iter().filter(|record| *record.user == *user);
            let removed = of_user.filter(|record| record.is_implied);
            removed.map(|record| record.mechanism).collect::<BTreeSet<_>>()
        };
        let codes = |hashes: &[ScramHash]| hashes.iter().map(|hash| hash.code()).collect();
        assert_eq!(removed("alice"), codes(&[]));
        assert_eq!(removed("bob"), codes(&[ScramHash::Sha256]));
        assert_eq!(removed("carol"), codes(&[ScramHash::Sha512]));
    }
}
