//! Client certificates of tenants' users.

use crate::page::lists;
use crate::shape::objects;

lists! {
    /// Lists the registered certificates, including those whose registration has ended.
    struct ListCertificates {}
}

objects! {
    /// Registers a client certificate for an existing user of a tenant. It then logs in only as that
    /// user, whatever its subject says.
    struct RegisterCertificate {
        /// The user, as `TENANT/NAME`.
        user: String,
        /// The certificate in PEM, without its key and its issuers.
        pem: String,
        /// Whether to register it even if an earlier registration has ended.
        reinstate: bool = default,
    }

    /// Ends the registration of a certificate, and closes its connections. It is refused from then
    /// on, even if it is pinned or has a trusted issuer.
    struct DeleteCertificate {
        /// The id of the certificate.
        id: String,
    }

    /// A registered certificate. Only its id is kept when the registration ends.
    struct Certificate {
        /// The SHA-256 of its signed part, in hexadecimal digits.
        id: String,
        /// Its user; null if the registration has ended.
        user: Option<String>,
        /// Its subject, which gives it no rights.
        subject: Option<String>,
        /// When it expires, in milliseconds since 1970.
        expires_ms: Option<i64>,
        /// The certificate in PEM.
        pem: Option<String>,
    }

    /// Finds the certificates in the brokers' files whose subjects name a user of a tenant.
    struct GetTenantPins {
        /// The tenant, which need not exist.
        tenant: String,
        /// Only in the files of this broker.
        broker: Option<i32>,
    }

    /// The pinned certificates that can log in to any tenant of one name.
    struct TenantPins {
        /// Those that were never registered.
        certificates: Vec<PinnedCertificate>,
        /// The brokers that did not answer. Empty if no broker that
        /// answered has logins by certificate.
        unchecked_brokers: Vec<i32>,
        /// Whether a broker that answered has a listener with logins by certificate.
        has_certificate_logins: bool,
    }

    /// A certificate in `ssl.pinned.certificates.location` or in a truststore.
    struct PinnedCertificate {
        /// The SHA-256 of its signed part, in hexadecimal digits.
        id: String,
        /// Its subject.
        subject: String,
        /// The user that the subject is mapped to.
        user: String,
        /// The brokers whose files have it.
        brokers: Vec<i32>,
    }
}

impl TenantPins {
    /// What the operator should know, as sentences.
    pub fn warnings(&self) -> Vec<String> {
        let pinned = self.certificates.iter().map(|PinnedCertificate { subject, user, brokers, .. }| {
            format!("The certificate {subject:?} is pinned on brokers {brokers:?}, and logs in as {user:?} whenever that tenant exists.")
        });
        let brokers = &self.unchecked_brokers;
        let unchecked =
            format!("The pinned certificates of brokers {brokers:?} could not be checked.");
        pinned.chain((!brokers.is_empty()).then_some(unchecked)).collect()
    }
}
