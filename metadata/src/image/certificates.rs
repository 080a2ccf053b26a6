//! Client certificates that the operator has registered for users of tenants.

use bytes::Bytes;
use strandline_protocol::codec::StrBytes;

use super::sharded::ShardedMap;
use crate::records::PutCertificate;

/// A certificate that logs in as one user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisteredCertificate {
    /// The user, as `TENANT/NAME`.
    pub user: StrBytes,
    /// The certificate in DER.
    pub der: Bytes,
}

/// All certificates that were ever registered, by id.
#[derive(Debug, Clone, Default)]
pub struct Certificates {
    pub(crate) active: ShardedMap<StrBytes, RegisteredCertificate>,
    /// These are never forgotten: a pin or a CA would otherwise let them log in by their subjects.
    pub(crate) ended: ShardedMap<StrBytes, ()>,
}

impl Certificates {
    /// The registration of a certificate, unless it has ended.
    pub fn get(&self, id: &str) -> Option<&RegisteredCertificate> {
        self.active.get(&id.into())
    }

    /// Whether a certificate was registered, and is refused now.
    pub fn has_ended(&self, id: &str) -> bool {
        self.ended.get(&id.into()).is_some()
    }

    /// Whether any certificate is registered now.
    pub fn has_active(&self) -> bool {
        !self.active.is_empty()
    }

    /// The ids of all registrations, including those that have ended.
    pub fn ids(&self) -> impl Iterator<Item = &StrBytes> {
        self.active.iter().map(|(id, _)| id).chain(self.ended.iter().map(|(id, _)| id))
    }

    /// The command that gives a certificate its present state.
    pub(crate) fn record(&self, id: &StrBytes) -> PutCertificate {
        let id = id.clone();
        match self.active.get(&id).cloned() {
            Some(RegisteredCertificate { user, der }) => {
                PutCertificate { id, user, certificate: der, reinstates: true }
            }
            None => PutCertificate { id, ..PutCertificate::default() },
        }
    }

    pub(crate) fn set(&mut self, record: &PutCertificate) {
        if record.user.is_empty() {
            return self.end(&record.id);
        }
        let user = record.user.detached();
        let der = Bytes::copy_from_slice(&record.certificate);
        self.ended.remove(&record.id);
        self.active.insert(record.id.detached(), RegisteredCertificate { user, der });
    }

    pub(crate) fn end(&mut self, id: &StrBytes) {
        self.active.remove(id);
        self.ended.insert(id.detached(), ());
    }

    /// Ends every registration that has begun, changed or ended between this state and `newest`.
    /// One that has begun is not copied, because its user's name may be somebody else's here.
    pub(crate) fn end_changed(&mut self, newest: &Self) {
        for id in newest.ids() {
            if newest.get(id).is_none_or(|present| self.get(id) != Some(present)) {
                self.end(id);
            }
        }
    }
}
