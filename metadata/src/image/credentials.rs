//! SCRAM credentials of users (RFC 5802).

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use strandline_protocol::codec::StrBytes;

use super::sharded::ShardedMap;
use super::tenant_counts::{TenantCounts, tenant_of_user};
use crate::records::ScramCredentialRecord;

/// Proves the password of a user for one mechanism.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// Rounds of PBKDF2.
    pub iterations: i32,
    /// Random bytes.
    pub salt: Bytes,
    /// Verifies a client.
    pub stored_key: Bytes,
    /// Proves to a client that the broker knows the password.
    pub server_key: Bytes,
    /// The password before the last rotation, which has the same salt and iterations.
    pub former: Option<Box<FormerPassword>>,
    /// Whether another request has set the user's other credential.
    pub is_independent: bool,
    /// Whether the other credential has a newer password, or had one before a rotation.
    pub is_superseded: bool,
}

/// A password that was rotated.
#[derive(Clone, PartialEq, Eq)]
pub struct FormerPassword {
    /// Verifies a client.
    pub stored_key: Bytes,
    /// Proves to a client that the broker knows the password.
    pub server_key: Bytes,
    /// When it stops being valid, in milliseconds since 1970.
    pub until_ms: i64,
}

impl fmt::Debug for FormerPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FormerPassword").field("until_ms", &self.until_ms).finish_non_exhaustive()
    }
}

impl ScramCredential {
    /// The change that sets it.
    pub(crate) fn record(&self, user: &StrBytes, mechanism: i8) -> ScramCredentialRecord {
        let former = self.former.as_deref();
        ScramCredentialRecord {
            user: user.clone(),
            mechanism,
            iterations: self.iterations,
            salt: self.salt.clone(),
            stored_key: self.stored_key.clone(),
            server_key: self.server_key.clone(),
            former_stored_key: former.map(|of| of.stored_key.clone()).unwrap_or_default(),
            former_server_key: former.map(|of| of.server_key.clone()).unwrap_or_default(),
            former_until_ms: former.map_or(0, |of| of.until_ms),
            is_implied: false,
            is_independent: self.is_independent,
            is_superseded: self.is_superseded,
        }
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// The credentials of a user by Kafka's number of the mechanism.
type OfUser = BTreeMap<i8, ScramCredential>;

/// The credentials of all users.
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    users: ShardedMap<StrBytes, Arc<OfUser>>,
    decoy_key: DecoyKey,
    pub(super) by_tenant: TenantCounts,
}

/// The key for answers about unknown users.
#[derive(Clone, Default)]
struct DecoyKey(Bytes);

impl fmt::Debug for DecoyKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Credentials {
    /// How many users have one.
    pub fn len(&self) -> usize {
        self.users.len()
    }

    /// Whether no user has one.
    pub fn is_empty(&self) -> bool {
        self.users.is_empty()
    }

    /// The credentials of a user by Kafka's number of the mechanism.
    pub fn of_user(&self, user: &str) -> Option<&Arc<OfUser>> {
        self.users.get(&StrBytes::from(user))
    }

    /// All users with their credentials, in a fixed order that is not that of their names.
    pub fn iter(&self) -> impl Iterator<Item = (&StrBytes, &Arc<OfUser>)> {
        self.users.iter()
    }

    /// Random bytes that no client knows, the same on every broker: from them come answers that do not tell whether a
    /// user exists. Empty until the first user is created.
    pub fn decoy_key(&self) -> &Bytes {
        &self.decoy_key.0
    }

    /// Sets the key unless there is one.
    pub(crate) fn offer_decoy_key(&mut self, key: &Bytes) {
        if self.decoy_key.0.is_empty() {
            self.decoy_key.0 = Bytes::copy_from_slice(key);
        }
    }

    /// Sets or removes a credential.
    pub(crate) fn set(&mut self, record: &ScramCredentialRecord) {
        let mut of_user = self.users.get(&record.user).cloned().unwrap_or_default();
        let changed: &mut OfUser = Arc::make_mut(&mut of_user);
        if record.iterations == 0 {
            changed.remove(&record.mechanism);
        } else {
            let own = |bytes: &Bytes| Bytes::copy_from_slice(bytes);
            let credential = ScramCredential {
                iterations: record.iterations,
                salt: own(&record.salt),
                stored_key: own(&record.stored_key),
                server_key: own(&record.server_key),
                former: (!record.former_stored_key.is_empty()).then(|| {
                    Box::new(FormerPassword {
                        stored_key: own(&record.former_stored_key),
                        server_key: own(&record.former_server_key),
                        until_ms: record.former_until_ms,
                    })
                }),
                is_independent: record.is_independent,
                is_superseded: record.is_superseded,
            };
            changed.insert(record.mechanism, credential);
        }
        if of_user.is_empty() {
            if self.users.remove(&record.user).is_some() {
                self.by_tenant.subtract(tenant_of_user(&record.user), 1);
            }
        } else if self.users.insert(record.user.detached(), of_user).is_none() {
            self.by_tenant.add(tenant_of_user(&record.user), 1);
        }
    }

    /// Everything, as the changes that set it.
    pub(crate) fn records(&self) -> impl Iterator<Item = ScramCredentialRecord> {
        self.users.iter().flat_map(|(user, of_user)| {
            of_user.iter().map(|(mechanism, credential)| credential.record(user, *mechanism))
        })
    }
}
