//! Explanations of TLS handshake errors.

use std::io;

use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};

/// What webpki says about a certificate without extensions.
const OLD_VERSION: &str = "UnsupportedCertVersion";

const AUTHORITY: &str = "CaUsedAsEndEntity";

/// Why a client was refused or disconnected.
pub const REVOKED: &str = "the client's certificate is revoked, or is no longer valid for its user";

/// Why a client or the broker refused the other; `None` if the connection ended for another reason.
pub fn tls_refusal(error: &io::Error) -> Option<String> {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<Error>());
    cause.map(humane)
}

/// The error with its usual reason.
fn humane(error: &Error) -> String {
    let reason = match error {
        Error::InvalidMessage(InvalidMessage::InvalidContentType) => {
            "the client does not use TLS: it needs security.protocol=SSL or SASL_SSL"
        }
        Error::NoCertificatesPresented => {
            "the client has no certificate, and ssl.client.auth is required"
        }
        Error::InvalidCertificate(
            CertificateError::Expired | CertificateError::ExpiredContext { .. },
        ) => "the client's certificate has expired",
        // The signature is bad if another authority has the same name.
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => "the client's certificate was issued by a CA that is not in ssl.truststore.location",
        Error::InvalidCertificate(other) if format!("{other:?}").contains(OLD_VERSION) => {
            "the client's certificate has X.509 version 1 or 2, whose chain cannot be verified. Add it \
             to ssl.pinned.certificates.location, or sign it again: echo extendedKeyUsage=clientAuth \
             > ext; openssl x509 -req -extfile ext ..."
        }
        Error::InvalidCertificate(other) if format!("{other:?}").contains(AUTHORITY) => {
            "the client's certificate is an authority, such as a self-signed one, and is neither registered nor in \
     ssl.pinned.certificates.location"
        }
        Error::InvalidCertificate(CertificateError::Revoked) => REVOKED,
        Error::AlertReceived(
            AlertDescription::UnknownCA
            | AlertDescription::BadCertificate
            | AlertDescription::CertificateUnknown,
        ) => {
            "the client rejected the broker's certificate: the client's truststore must contain \
             the CA, and the certificate must contain the host name that the client connects to"
        }
        Error::AlertReceived(AlertDescription::CertificateExpired) => {
            "the client rejected the broker's certificate because it has expired"
        }
        _ => return error.to_string(),
    };
    reason.to_owned()
}
