//! Verifiers that also accept a certificate which is itself trusted, byte for byte, as Java does.
//!
//! Such a certificate may be self-signed, an authority, or of X.509 version 1, all of which webpki
//! refuses. No path is built for it: its dates, its name and the proof of its key are checked here.
//! Every other certificate is left to webpki.

use std::collections::HashSet;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{WebPkiSupportedAlgorithms, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};
use x509_parser::prelude::{FromDer as _, GeneralName, X509Certificate};

use crate::{Registration, Registrations, RevocationLists, TrustStore, provider};

/// What both verifiers do with the certificates that they know.
#[derive(Debug)]
struct Exact {
    certificates: HashSet<Vec<u8>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Exact {
    fn new<'a>(certificates: impl Iterator<Item = &'a CertificateDer<'static>>) -> Self {
        let certificates = certificates.map(|certificate| certificate.to_vec()).collect();
        Self { certificates, algorithms: provider().signature_verification_algorithms }
    }

    /// `None` for a certificate that is not in the list.
    fn find<'a>(
        &self,
        certificate: &'a [u8],
        now: UnixTime,
    ) -> Result<Option<X509Certificate<'a>>, Error> {
        if !self.certificates.contains(certificate) {
            return Ok(None);
        }
        parse_valid(certificate, now).map(Some)
    }

    fn verify_tls12(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return rustls::crypto::verify_tls12_signature(
                message,
                certificate,
                signed,
                &self.algorithms,
            );
        }
        let parsed = parse(certificate)?;
        let key = SubjectPublicKeyInfoDer::from(parsed.public_key().raw);
        let key = webpki::RawPublicKeyEntity::try_from(&key)
            .map_err(|_| CertificateError::BadEncoding)?;
        // In TLS 1.2, one scheme can stand for several curves.
        let schemes = self.algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
        let mut algorithms = schemes.flat_map(|(_, algorithms)| *algorithms);
        match algorithms.any(|it| key.verify_signature(*it, message, signed.signature()).is_ok()) {
            true => Ok(HandshakeSignatureValid::assertion()),
            false => Err(CertificateError::BadSignature.into()),
        }
    }

    fn verify_tls13(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if ParsedCertificate::try_from(certificate).is_ok() {
            return rustls::crypto::verify_tls13_signature(
                message,
                certificate,
                signed,
                &self.algorithms,
            );
        }
        let parsed = parse(certificate)?;
        let key = SubjectPublicKeyInfoDer::from(parsed.public_key().raw);
        verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }
}

fn parse(certificate: &[u8]) -> Result<X509Certificate<'_>, Error> {
    Ok(X509Certificate::from_der(certificate).map_err(|_| CertificateError::BadEncoding)?.1)
}

/// Also checks its dates.
fn parse_valid(certificate: &[u8], now: UnixTime) -> Result<X509Certificate<'_>, Error> {
    let parsed = parse(certificate)?;
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    match parsed.validity() {
        dates if now < dates.not_before.timestamp() => Err(CertificateError::NotValidYet.into()),
        dates if now > dates.not_after.timestamp() => Err(CertificateError::Expired.into()),
        _ => Ok(parsed),
    }
}

/// Verifies the certificates of clients.
#[derive(Debug)]
pub struct ClientVerifier {
    exact: Exact,
    /// `None` if only pinned and registered certificates are accepted.
    chains: Option<Arc<dyn ClientCertVerifier>>,
    revoked: Arc<RevocationLists>,
    pinned: HashSet<Vec<u8>>,
    registrations: Arc<dyn Registrations>,
    is_required: bool,
}

impl ClientVerifier {
    /// Pinned and registered certificates are never issuers. An authority without a list in
    /// `revoked` has revoked nothing.
    ///
    /// # Errors
    /// If `trusted` is empty.
    pub fn new(
        trusted: Option<TrustStore>,
        pinned: &[CertificateDer<'static>],
        revoked: Arc<RevocationLists>,
        registrations: Arc<dyn Registrations>,
        is_required: bool,
    ) -> Result<Self, String> {
        let exact = Exact::new(trusted.iter().flat_map(|it| &it.certificates).chain(pinned));
        let chains = trusted.map(|trusted| {
            WebPkiClientVerifier::builder_with_provider(trusted.roots, provider()).build()
        });
        let chains = chains.transpose().map_err(|error| error.to_string())?;
        let pinned = pinned.iter().map(|certificate| certificate.to_vec()).collect();
        Ok(Self { exact, chains, revoked, pinned, registrations, is_required })
    }

    /// The certificates that log in by their subjects because a file lists them.
    pub fn listed(&self) -> impl Iterator<Item = &[u8]> {
        let all = self.exact.certificates.iter().map(Vec::as_slice);
        all.filter(|it| self.registrations.find(it) == Registration::Unknown)
    }
}

impl ClientCertVerifier for ClientVerifier {
    fn client_auth_mandatory(&self) -> bool {
        self.is_required
    }

    /// Java shows no certificate whose issuer is missing from a list that is not empty.
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        let chains = self
            .chains
            .as_ref()
            .filter(|_| self.pinned.is_empty() && !self.registrations.has_users());
        chains.map_or(&[], |chains| chains.root_hint_subjects())
    }

    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let registration = self.registrations.find(certificate);
        if registration == Registration::Ended || self.revoked.revokes(certificate) {
            return Err(CertificateError::Revoked.into());
        }
        if registration != Registration::Unknown {
            return parse_valid(certificate, now).map(|_| ClientCertVerified::assertion());
        }
        match (self.exact.find(certificate, now)?, &self.chains) {
            (Some(_), _) => Ok(ClientCertVerified::assertion()),
            _ if intermediates.iter().any(|it| self.revoked.revokes(it)) => {
                Err(CertificateError::Revoked.into())
            }
            (None, Some(chains)) => chains.verify_client_cert(certificate, intermediates, now),
            (None, None) => Err(CertificateError::UnknownIssuer.into()),
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.exact.verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.exact.verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.exact.algorithms.supported_schemes()
    }
}

/// Verifies the certificates of brokers.
#[derive(Debug)]
pub struct ServerVerifier {
    exact: Exact,
    chains: Arc<WebPkiServerVerifier>,
    checks_name: bool,
}

impl ServerVerifier {
    /// Without `checks_name`, a certificate is accepted for any host.
    ///
    /// # Errors
    /// If nothing is trusted.
    pub fn new(trusted: TrustStore, checks_name: bool) -> Result<Self, String> {
        let exact = Exact::new(trusted.certificates.iter());
        let chains = WebPkiServerVerifier::builder_with_provider(trusted.roots, provider()).build();
        Ok(Self { exact, chains: chains.map_err(|error| error.to_string())?, checks_name })
    }
}

/// As in Java, the common name counts for a host name if the certificate has no other.
fn check_name(
    certificate: &CertificateDer<'_>,
    parsed: &X509Certificate<'_>,
    name: &ServerName<'_>,
) -> Result<(), Error> {
    let others = parsed.subject_alternative_name().map_err(|_| CertificateError::BadEncoding)?;
    let has_others = others.is_some_and(|it| {
        it.value.general_names.iter().any(|it| matches!(it, GeneralName::DNSName(_)))
    });
    let common = parsed.subject().iter_common_name().last().and_then(|it| it.as_str().ok());
    match (name, common) {
        (ServerName::DnsName(host), Some(common))
            if !has_others && common.eq_ignore_ascii_case(host.as_ref()) =>
        {
            Ok(())
        }
        _ => {
            let parsed = ParsedCertificate::try_from(certificate)
                .map_err(|_| CertificateError::NotValidForName)?;
            rustls::client::verify_server_name(&parsed, name)
        }
    }
}

impl ServerCertVerifier for ServerVerifier {
    fn verify_server_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let verified = match self.exact.find(certificate, now)? {
            Some(parsed) => {
                check_name(certificate, &parsed, name).map(|()| ServerCertVerified::assertion())
            }
            None => self.chains.verify_server_cert(certificate, intermediates, name, ocsp, now),
        };
        match verified {
            Err(Error::InvalidCertificate(
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
            )) if !self.checks_name => Ok(ServerCertVerified::assertion()),
            verified => verified,
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.exact.verify_tls12(message, certificate, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.exact.verify_tls13(message, certificate, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.exact.algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
    use rustls::pki_types::PrivateKeyDer;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use rustls::{
        ClientConfig, ClientConnection, Connection, RootCertStore, ServerConfig, ServerConnection,
    };

    use super::*;

    /// As `openssl req -x509` makes it: self-signed, an authority, and with only a common name.
    fn authority(
        name: &str,
        last_year: i32,
    ) -> (CertificateDer<'static>, Issuer<'static, KeyPair>) {
        let (mut params, key) = (CertificateParams::default(), KeyPair::generate().unwrap());
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        (params.self_signed(&key).unwrap().der().clone(), Issuer::new(params, key))
    }

    fn trusting(certificate: &CertificateDer<'static>) -> TrustStore {
        let mut roots = RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        TrustStore { roots: Arc::new(roots), certificates: vec![certificate.clone()] }
    }

    fn showing(certificate: &CertificateDer<'static>, key: &KeyPair) -> Arc<SingleCertAndKey> {
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let key = provider().key_provider.load_private_key(key).unwrap();
        Arc::new(CertifiedKey::new(vec![certificate.clone()], key).into())
    }

    /// Whether a handshake succeeds, which must be the same in both versions of TLS.
    fn connects(
        client: &Arc<SingleCertAndKey>,
        verifier: ClientVerifier,
        host: &'static str,
    ) -> bool {
        let ((own, issuer), verifier) = (authority("broker", 3_000), Arc::new(verifier));
        let outcomes = rustls::ALL_VERSIONS.iter().map(|version| {
            let server =
                ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
            let server = server.unwrap().with_client_cert_verifier(Arc::clone(&verifier) as _);
            let server = ServerConnection::new(Arc::new(
                server.with_cert_resolver(showing(&own, issuer.key())),
            ));
            let config =
                ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[version]);
            let trust = Arc::new(ServerVerifier::new(trusting(&own), true).unwrap());
            let config = config.unwrap().dangerous().with_custom_certificate_verifier(trust);
            let config = Arc::new(config.with_client_cert_resolver(Arc::clone(client) as _));
            let client = ClientConnection::new(config, host.try_into().unwrap());
            let mut sides = [Connection::from(client.unwrap()), server.unwrap().into()];
            (0..6).all(|_| {
                let mut bytes = Vec::new();
                while sides[0].wants_write() {
                    sides[0].write_tls(&mut bytes).unwrap();
                }
                sides.swap(0, 1);
                bytes.is_empty()
                    || sides[0].read_tls(&mut &bytes[..]).is_ok()
                        && sides[0].process_new_packets().is_ok()
            }) && sides.iter().all(|side| !side.is_handshaking())
        });
        let outcomes: HashSet<bool> = outcomes.collect();
        assert_eq!(outcomes.len(), 1);
        outcomes.contains(&true)
    }

    /// The same answer for every certificate.
    impl Registrations for Registration {
        fn find(&self, _: &[u8]) -> Registration {
            self.clone()
        }

        fn has_users(&self) -> bool {
            matches!(self, Self::User(_))
        }
    }

    #[test]
    fn a_registered_certificate_needs_its_key_and_its_dates_but_no_issuer() {
        let (customer, issuer) = authority("acme", 3_000);
        let (expired, former) = authority("old", 2_001);
        let verifier = |trusted, registration: Registration| {
            ClientVerifier::new(
                Some(trusting(trusted)),
                &[],
                Arc::default(),
                Arc::new(registration),
                true,
            )
            .unwrap()
        };
        let registered = || verifier(&expired, Registration::User("acme/shop".to_owned()));
        assert!(registered().root_hint_subjects().is_empty());
        assert!(connects(&showing(&customer, issuer.key()), registered(), "broker"));
        assert!(!connects(&showing(&customer, former.key()), registered(), "broker"));
        assert!(!connects(&showing(&expired, former.key()), registered(), "broker"));
        let ended = verifier(&customer, Registration::Ended);
        assert!(!connects(&showing(&customer, issuer.key()), ended, "broker"));
    }

    #[test]
    fn a_pinned_certificate_needs_its_key_and_its_dates_and_issues_nothing() {
        let ((customer, issuer), (expired, former)) =
            (authority("acme", 3_000), authority("old", 2_001));
        let pinning = || {
            ClientVerifier::new(
                None,
                &[customer.clone(), expired.clone()],
                Arc::default(),
                Arc::new(Registration::Unknown),
                true,
            )
            .unwrap()
        };
        assert!(connects(&showing(&customer, issuer.key()), pinning(), "broker"));
        assert!(!connects(&showing(&customer, issuer.key()), pinning(), "another-host"));
        assert!(!connects(&showing(&customer, former.key()), pinning(), "broker"));
        assert!(!connects(&showing(&expired, former.key()), pinning(), "broker"));
        let key = KeyPair::generate().unwrap();
        let admin = CertificateParams::default().signed_by(&key, &issuer).unwrap();
        assert!(!connects(&showing(admin.der(), &key), pinning(), "broker"));
        let trusted = || {
            ClientVerifier::new(
                Some(trusting(&customer)),
                &[],
                Arc::default(),
                Arc::new(Registration::Unknown),
                true,
            )
            .unwrap()
        };
        assert!(connects(&showing(admin.der(), &key), trusted(), "broker"));
        assert!(connects(&showing(&customer, issuer.key()), trusted(), "broker"));
    }
}
