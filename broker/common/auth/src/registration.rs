//! Client certificates that are registered for a user, whatever their subjects say.

use std::fmt;

use aws_lc_rs::digest::{SHA256, digest};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use crate::pem::certificates;
use crate::{Validity, subject_name, validity};

/// The bytes in one line of PEM.
const LINE_BYTES: usize = 48;

/// What a cluster knows about a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Registration {
    /// It was never registered.
    Unknown,
    /// It logs in as this user.
    User(String),
    /// It is refused, even if it is pinned or has a trusted issuer.
    Ended,
}

/// The registered certificates of a cluster.
pub trait Registrations: fmt::Debug + Send + Sync {
    /// Looks up a certificate in DER.
    fn find(&self, certificate: &[u8]) -> Registration;

    /// Whether any certificate logs in as a user.
    fn has_users(&self) -> bool;
}

/// The SHA-256 of a certificate's signed part, in hexadecimal digits; `None` if it is malformed.
///
/// The usual fingerprint includes the signature. Anyone can turn an ECDSA signature into a second
/// valid one, so a certificate could change that fingerprint and escape its registration.
#[must_use]
pub fn certificate_id(certificate: &[u8]) -> Option<String> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let hash = digest(&SHA256, parsed.tbs_certificate.as_ref());
    Some(hash.as_ref().iter().map(|byte| format!("{byte:02x}")).collect())
}

/// A well-formed certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientCertificate {
    /// Its [`certificate_id`].
    pub id: String,
    /// Its [`subject_name`].
    pub subject: String,
    /// Its dates.
    pub validity: Validity,
    /// Its bytes.
    pub der: Vec<u8>,
}

impl ClientCertificate {
    /// `None` if it is malformed.
    #[must_use]
    pub fn from_der(der: &[u8]) -> Option<Self> {
        Some(Self {
            id: certificate_id(der)?,
            subject: subject_name(der)?,
            validity: validity(der)?,
            der: der.to_vec(),
        })
    }

    /// Reads PEM text.
    ///
    /// # Errors
    /// Unless it has exactly one certificate, and no key.
    pub fn from_pem(text: &str) -> Result<Self, String> {
        if text.contains("PRIVATE KEY-----") {
            return Err("the text has a private key; give only the certificate".to_owned());
        }
        match &certificates(text.as_bytes(), "the text").map_err(|error| error.to_string())?[..] {
            [der] => Self::from_der(der).ok_or_else(|| "the certificate is malformed".to_owned()),
            _ => Err("the text has several certificates; give only the client's own".to_owned()),
        }
    }

    /// The certificate as PEM text.
    #[must_use]
    pub fn pem(&self) -> String {
        let lines: Vec<_> =
            self.der.chunks(LINE_BYTES).map(|it| BASE64_STANDARD.encode(it)).collect();
        format!("-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n", lines.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    #[test]
    fn another_signature_gives_the_same_id() {
        let sign =
            |key: &KeyPair| CertificateParams::default().self_signed(key).unwrap().der().clone();
        let key = KeyPair::generate().unwrap();
        let [first, second, other] = [&key, &key, &KeyPair::generate().unwrap()].map(sign);
        assert_ne!(first, second);
        assert_eq!(certificate_id(&first), certificate_id(&second));
        assert_ne!(certificate_id(&first), certificate_id(&other));
    }

    #[test]
    fn the_text_has_one_certificate_and_no_key() {
        let key = KeyPair::generate().unwrap();
        let pem = CertificateParams::default().self_signed(&key).unwrap().pem();
        assert_eq!(ClientCertificate::from_pem(&pem).unwrap().pem(), pem);
        for text in [String::new(), pem.repeat(2), key.serialize_pem() + &pem] {
            ClientCertificate::from_pem(&text).unwrap_err();
        }
    }
}
