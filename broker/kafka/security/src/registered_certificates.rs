//! The registered certificates in the metadata, as one listener sees them.

use std::sync::{Arc, OnceLock};

use strandline_auth::{Registration, Registrations, certificate_id};
use strandline_metadata::{Certificates, Metadata};

#[derive(Debug)]
pub(super) struct RegisteredCertificates {
    /// Listeners are opened before the broker has joined its cluster.
    pub(super) metadata: OnceLock<Metadata>,
    /// With SASL, a certificate is a condition for the login of any user. One that is registered
    /// for a single user does not meet it, unless the listener's files accept it too.
    pub(super) with_sasl: bool,
}

impl RegisteredCertificates {
    fn current(&self) -> Option<Arc<Certificates>> {
        Some(Arc::clone(&self.metadata.get()?.topology().certificates))
    }
}

impl Registrations for RegisteredCertificates {
    fn find(&self, certificate: &[u8]) -> Registration {
        let Some((all, id)) = self.current().zip(certificate_id(certificate)) else {
            return Registration::Unknown;
        };
        match all.get(&id) {
            Some(found) if !self.with_sasl => Registration::User(found.user.to_string()),
            None if all.has_ended(&id) => Registration::Ended,
            _ => Registration::Unknown,
        }
    }

    fn has_users(&self) -> bool {
        !self.with_sasl && self.current().is_some_and(|all| all.has_active())
    }
}
