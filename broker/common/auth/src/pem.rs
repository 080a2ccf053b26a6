//! Keys and certificates in PEM. PKCS12 files are converted to it.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use rustls::RootCertStore;
use rustls::client::verify_server_name;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, PrivateKeyDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::sign::CertifiedKey;

use crate::Secret;
use crate::certificate::version;
use crate::pkcs12::{self, Role};

/// The first bytes of Java's own formats, JKS and JCEKS.
const JAVA_KEYSTORES: [&[u8]; 2] = [&[0xfe, 0xed, 0xfe, 0xed], &[0xce; 4]];

/// The files of a Kubernetes Secret of type `kubernetes.io/tls`.
const SECRET_FILES: [&str; 2] = ["tls.key", "tls.crt"];

/// Where PEM text comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PemSource {
    /// A file, or a directory with `tls.key` and `tls.crt`. Only PKCS12 needs the password.
    File(PathBuf, Option<Secret>),
    /// A setting with the text itself.
    Text(Secret),
}

/// Why PEM text cannot be used. Each message says what to do.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PemError {
    /// There is no such file, or no permission to read it.
    #[error("cannot read {0}: {1}")]
    Unreadable(String, io::Error),
    /// Java's own format.
    #[error(
        "{0} is a keystore in Java's own format, but PKCS12 or PEM is required. Convert it with \
         `keytool -importkeystore -srckeystore {0} -destkeystore store.p12 -deststoretype pkcs12`"
    )]
    JavaKeystore(String),
    /// A PKCS12 file, and the setting for its password.
    #[error("cannot open {0}: {1} is missing or wrong")]
    Password(String, &'static str),
    /// A PKCS12 file that is damaged or not supported.
    #[error("cannot read {0} as PKCS12 ({1}): it is damaged, or its key has another password")]
    Pkcs12(String, String),
    /// A PKCS12 file whose integrity is protected as RFC 9579 says.
    #[error(
        "{0} is protected with PBMAC1, which is not supported. Convert it with OpenSSL 3.4 or later: \
     `openssl pkcs12 -in {0} -noenc -out store.pem`. In cert-manager, use PEM or the profile Modern2023"
    )]
    Pbmac1(String),
    /// The text has no certificate.
    #[error("{0} has no certificate: `-----BEGIN CERTIFICATE-----` is missing")]
    NoCertificate(String),
    /// The text has no private key.
    #[error(
        "{0} has no private key. A PEM file must hold both the key and the certificate: `cat \
         key.pem certificate.pem > keystore.pem`"
    )]
    NoKey(String),
    /// The private key is encrypted.
    #[error(
        "the private key in {0} has a password. Remove it with `openssl pkey -in {0} -out \
         key.pem`, and make the file readable only by the broker"
    )]
    EncryptedKey(String),
    /// The private key belongs to another certificate.
    #[error(
        "the private key in {0} does not belong to its first certificate. Put the key's own \
         certificate first, before the rest of the chain"
    )]
    OtherKey(String),
    /// The certificate is of a time before extensions.
    #[error(
        "the certificate in {0} has X.509 version {1}, but TLS requires version 3. Create one \
         with `openssl x509 -req -extfile FILE`, where FILE sets subjectAltName to the host name"
    )]
    OldVersion(String, u32),
    /// The text is damaged.
    #[error("{0} is not valid PEM: {1}")]
    Malformed(String, String),
}

impl PemSource {
    /// The time of the last change; `None` if there is no file.
    #[must_use]
    pub fn modified(&self) -> Option<SystemTime> {
        match self {
            Self::File(path, _) => {
                let files = files(path).into_iter().map(|file| std::fs::metadata(file)?.modified());
                files.filter_map(Result::ok).max()
            }
            Self::Text(_) => None,
        }
    }

    fn name(&self) -> String {
        match self {
            Self::File(path, _) => path.display().to_string(),
            Self::Text(_) => "the setting".to_owned(),
        }
    }

    /// The PEM text, whatever the format of the file.
    ///
    /// # Errors
    /// [`PemError`].
    pub fn read(&self, role: Role) -> Result<Vec<u8>, PemError> {
        let (path, password) = match self {
            Self::File(path, password) => (path, password.as_ref().map_or("", Secret::reveal)),
            Self::Text(text) => return Ok(text.reveal().as_bytes().to_vec()),
        };
        let read = |file: PathBuf| {
            std::fs::read(&file)
                .map_err(|error| PemError::Unreadable(file.display().to_string(), error))
        };
        let contents = files(path).into_iter().map(read).collect::<Result<Vec<_>, _>>()?;
        // What is not text may be PKCS12.
        let decoded = |bytes: Vec<u8>| match strandline_text::decode(&bytes) {
            Ok(text) if text.contains("-----BEGIN ") => text.replace('\u{feff}', "").into_bytes(),
            _ => bytes,
        };
        let bytes = contents.into_iter().map(decoded).collect::<Vec<_>>().join(&b'\n');
        if JAVA_KEYSTORES.iter().any(|start| bytes.starts_with(start)) {
            return Err(PemError::JavaKeystore(self.name()));
        }
        if !pkcs12::is_pkcs12(&bytes) {
            return Ok(bytes);
        }
        match pkcs12::to_pem(&bytes, password, role) {
            Ok(text) => Ok(text.into_bytes()),
            Err(_) if pkcs12::has_pbmac1(&bytes) => Err(PemError::Pbmac1(self.name())),
            Err(p12_keystore::error::Error::MacError(_)) => {
                Err(PemError::Password(self.name(), role.password_setting()))
            }
            Err(error) => Err(PemError::Pkcs12(self.name(), error.to_string())),
        }
    }
}

fn files(path: &Path) -> Vec<PathBuf> {
    match path.is_dir() {
        true => SECRET_FILES.map(|name| path.join(name)).into(),
        false => vec![path.to_owned()],
    }
}

pub(crate) fn certificates(
    bytes: &[u8],
    name: &str,
) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(bytes).collect();
    let all = all.map_err(|error| PemError::Malformed(name.to_owned(), error.to_string()))?;
    if all.is_empty() { Err(PemError::NoCertificate(name.to_owned())) } else { Ok(all) }
}

/// The provider of all cryptography.
#[must_use]
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(rustls::crypto::aws_lc_rs::default_provider())
}

/// What proves an identity: a private key, its certificate, and those of the authorities between it and the root.
#[derive(Debug)]
pub struct KeyStore {
    /// The own certificate first.
    pub chain: Vec<CertificateDer<'static>>,
    /// Its private key.
    pub key: PrivateKeyDer<'static>,
}

impl KeyStore {
    /// Reads a private key and the certificates that belong to it.
    ///
    /// # Errors
    /// [`PemError`].
    pub fn read(source: &PemSource) -> Result<Self, PemError> {
        let (name, bytes) = (source.name(), source.read(Role::Keys)?);
        let key = match PrivateKeyDer::from_pem_slice(&bytes) {
            Ok(key) => key,
            Err(_) if is_encrypted(&bytes) => return Err(PemError::EncryptedKey(name)),
            Err(rustls::pki_types::pem::Error::NoItemsFound) => return Err(PemError::NoKey(name)),
            Err(error) => return Err(PemError::Malformed(name, error.to_string())),
        };
        let chain = certificates(&bytes, &name)?;
        match CertifiedKey::from_der(chain.clone(), key.clone_key(), &provider()) {
            Ok(_) => Ok(Self { chain, key }),
            Err(rustls::Error::InconsistentKeys(_)) => Err(PemError::OtherKey(name)),
            Err(_) if is_encrypted(&bytes) => Err(PemError::EncryptedKey(name)),
            Err(error) => Err(match version(&chain[0]) {
                Some(old @ 1..=2) => PemError::OldVersion(name, old),
                _ => PemError::Malformed(name, error.to_string()),
            }),
        }
    }

    /// Whether clients that connect to `host` accept the name in the certificate.
    #[must_use]
    pub fn covers(&self, host: &str) -> bool {
        match (ParsedCertificate::try_from(&self.chain[0]), ServerName::try_from(host)) {
            (Ok(own), Ok(name)) => verify_server_name(&own, &name).is_ok(),
            _ => false,
        }
    }
}

fn is_encrypted(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    text.contains("BEGIN ENCRYPTED PRIVATE KEY") || text.contains("Proc-Type: 4,ENCRYPTED")
}

/// The authorities whose certificates count.
#[derive(Debug, Clone)]
pub struct TrustStore {
    /// For rustls.
    pub roots: Arc<RootCertStore>,
    /// The same certificates, which a peer may also show as its own.
    pub certificates: Vec<CertificateDer<'static>>,
}

impl TrustStore {
    /// Reads certificates of authorities.
    ///
    /// # Errors
    /// [`PemError`].
    pub fn read(source: &PemSource) -> Result<Self, PemError> {
        let (name, bytes) = (source.name(), source.read(Role::Trust)?);
        let (mut roots, certificates) = (RootCertStore::empty(), certificates(&bytes, &name)?);
        for certificate in &certificates {
            let added = roots.add(certificate.clone());
            added.map_err(|error| PemError::Malformed(name.clone(), error.to_string()))?;
        }
        Ok(Self { roots: Arc::new(roots), certificates })
    }
}

/// Reads a list of certificates, which may be empty.
///
/// # Errors
/// [`PemError`].
pub fn pinned_certificates(source: &PemSource) -> Result<Vec<CertificateDer<'static>>, PemError> {
    let bytes = source.read(Role::Trust)?;
    let is_comment = |line: &[u8]| matches!(line.trim_ascii().first(), None | Some(b'#'));
    if bytes.split(|byte| *byte == b'\n').all(is_comment) {
        Ok(Vec::new())
    } else {
        certificates(&bytes, &source.name())
    }
}

/// Reads one revocation list in DER, or any number in PEM.
///
/// # Errors
/// [`PemError`], also if there is none: a file that is being rewritten must not lift a revocation.
pub(crate) fn revocation_lists(
    path: &Path,
) -> Result<Vec<CertificateRevocationListDer<'static>>, PemError> {
    let name = path.display().to_string();
    let bytes = std::fs::read(path).map_err(|error| PemError::Unreadable(name.clone(), error))?;
    if pkcs12::is_pkcs12(&bytes) {
        return Ok(vec![bytes.into()]);
    }
    let text = strandline_text::decode(&bytes)
        .map_err(|error| PemError::Unreadable(name.clone(), error))?;
    match CertificateRevocationListDer::pem_slice_iter(text.as_bytes())
        .collect::<Result<Vec<_>, _>>()
    {
        Ok(lists) if lists.is_empty() => {
            Err(PemError::Malformed(name, "`-----BEGIN X509 CRL-----` is missing".to_owned()))
        }
        lists => lists.map_err(|error| PemError::Malformed(name, error.to_string())),
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair};

    use super::*;

    fn certificate() -> (String, String) {
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        (params.self_signed(&key).unwrap().pem(), key.serialize_pem())
    }

    fn text(text: &str) -> PemSource {
        PemSource::Text(Secret::new(text))
    }

    #[test]
    fn key_and_certificate_are_read_in_any_order() {
        let (certificate, key) = certificate();
        for both in [format!("{certificate}{key}"), format!("{key}\n# comment\n{certificate}")] {
            let own = KeyStore::read(&text(&both)).unwrap();
            assert!(own.chain.len() == 1 && own.covers("localhost") && !own.covers("other"));
            assert_eq!(TrustStore::read(&text(&both)).unwrap().roots.len(), 1);
        }
    }

    #[test]
    fn a_mounted_secret_is_a_key_store() {
        let (dir, (certificate, key)) = (tempfile::tempdir().unwrap(), certificate());
        let source = PemSource::File(dir.path().to_owned(), None);
        std::fs::write(dir.path().join("tls.key"), key.trim_end()).unwrap();
        assert!(KeyStore::read(&source).unwrap_err().to_string().contains("tls.crt"));
        std::fs::write(dir.path().join("tls.crt"), certificate).unwrap();
        assert_eq!(KeyStore::read(&source).unwrap().chain.len(), 1);
    }

    /// Made by `openssl x509 -req` without extensions.
    const VERSION_1: &str = "-----BEGIN CERTIFICATE-----
MIIBFjCBvQIUYjVUmBIvdRdGDQs2GBl70bcfZYQwCgYIKoZIzj0EAwIwDjEMMAoG
A1UEAwwDb2xkMB4XDTI2MTIyNDA1MTUzN1oXDTM2MTIyMTA1MTUzN1owDjEMMAoG
A1UEAwwDb2xkMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEnNp8288wagNu9ff8
apE3TlcYB1EkUhDt62SU98VlrJHZvyljDnjzuefzmV6FCow1nLtZP90ASdb/q0nL
zanPADAKBggqhkjOPQQDAgNIADBFAiBEsTwf/7RJgBtmMSi2Ed8R+/nm6LEEhT/F
mA0c8A8rlwIhAIkXbWttvj3Bxk4w+bzL24SXU7WPJS/DByxH492skiqs
-----END CERTIFICATE-----
";

    #[test]
    fn errors_say_what_to_do() {
        let ((own, key), (other, _)) = (certificate(), certificate());
        let encrypted =
            "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n";
        for (pem, expected) in [
            (own.clone(), "cat key.pem certificate.pem"),
            (key.clone(), "has no certificate"),
            (format!("{other}{key}"), "does not belong to its first certificate"),
            (format!("{own}{encrypted}"), "openssl pkey"),
            (String::new(), "no private key"),
            (format!("{VERSION_1}{key}"), "X.509 version 1"),
        ] {
            let error = KeyStore::read(&text(&pem)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
            assert!(!error.contains("BEGIN PRIVATE"), "{error}");
        }
        let dir = tempfile::tempdir().unwrap();
        for (bytes, expected) in [(JAVA_KEYSTORES[0], "keytool"), (&[0x30, 0x82], "PKCS12")] {
            let path = dir.path().join("store");
            std::fs::write(&path, [bytes, &[0; 100]].concat()).unwrap();
            let error = TrustStore::read(&PemSource::File(path, None)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
        let missing = PemSource::File(dir.path().join("missing.pem"), None);
        let error = TrustStore::read(&missing).unwrap_err().to_string();
        assert!(error.contains("missing.pem") && error.contains("No such file"), "{error}");
    }
}
