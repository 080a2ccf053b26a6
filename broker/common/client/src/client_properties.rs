//! Kafka's client properties for TLS and SASL.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};

use rustls::{ClientConfig, RootCertStore};
use strandline_auth::{KeyStore, PemSource, Role, Secret, ServerVerifier, TrustStore, provider};

use crate::login_properties::login;

use crate::{Confinement, Security};

const TRUST_FILE: &str = "ssl.truststore.location";
const TRUST_TEXT: &str = "ssl.truststore.certificates";
const KEY_FILE: &str = "ssl.keystore.location";
const KEY_TEXT: &str = "ssl.keystore.key";
const TRUST_PASSWORDS: &[&str] = &["ssl.truststore.password"];
const KEY_PASSWORDS: &[&str] = &["ssl.keystore.password", "ssl.key.password"];
const CHAIN_TEXT: &str = "ssl.keystore.certificate.chain";

/// Properties that refer to this machine, and what takes their place.
const LOCAL: [(&str, &str); 3] = [
    (TRUST_FILE, "the certificates as PEM in ssl.truststore.certificates"),
    (KEY_FILE, "ssl.keystore.key and ssl.keystore.certificate.chain as PEM"),
    ("config.providers", "the values themselves"),
];

/// Properties by name; the last value of a name counts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClientProperties(BTreeMap<String, String>);

impl FromIterator<(String, String)> for ClientProperties {
    fn from_iter<T: IntoIterator<Item = (String, String)>>(all: T) -> Self {
        let mut all: BTreeMap<_, _> = all.into_iter().collect();
        if let Some(path) = all.remove("ssl.ca.location").filter(|path| path != "probe") {
            // The name that librdkafka has for it.
            all.entry(TRUST_FILE.to_owned()).or_insert(path);
        }
        Self(all)
    }
}

impl ClientProperties {
    /// Names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// A value that is not empty.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(|value| value.trim()).filter(|value| !value.is_empty())
    }

    /// The same properties with each relative path of a store in the first of `directories` that has
    /// such a file.
    #[must_use]
    pub fn with_files_in(mut self, directories: &[&Path]) -> Self {
        for name in [TRUST_FILE, KEY_FILE] {
            let Some(path) = self.get(name) else { continue };
            let found = directories.iter().map(|of| of.join(path)).find(|path| path.exists());
            self.0.extend(found.map(|path| (name.to_owned(), path.display().to_string())));
        }
        self
    }

    /// The same properties with the certificates of the trust store in place of its path, so that
    /// they work on any machine. They stay as they are if this machine has no such certificates.
    #[must_use]
    pub fn with_trusted_certificates(mut self) -> Self {
        let text = self.text(Role::Trust).filter(|_| self.get(TRUST_TEXT).is_none());
        // The file may hold a private key as well.
        let certificates = pem_sections(&text.unwrap_or_default(), "CERTIFICATE");
        if !certificates.is_empty() {
            self.0.retain(|name, _| name != TRUST_FILE && !TRUST_PASSWORDS.contains(&&**name));
            self.0.insert(TRUST_TEXT.to_owned(), certificates);
        }
        self
    }

    /// The same properties with the key and the certificates of the key store in place of its path;
    /// `None` if this machine has no such file.
    #[must_use]
    pub fn with_key_store(mut self) -> Option<Self> {
        let text = self.text(Role::Keys)?;
        let labels = ["PRIVATE KEY", "RSA PRIVATE KEY", "EC PRIVATE KEY"];
        let key = labels.map(|label| pem_sections(&text, label)).concat();
        self.0.remove(KEY_FILE).filter(|_| !key.is_empty())?;
        self.0.retain(|name, _| !KEY_PASSWORDS.contains(&&**name));
        self.0.insert(KEY_TEXT.to_owned(), key);
        self.0.insert(CHAIN_TEXT.to_owned(), pem_sections(&text, "CERTIFICATE"));
        Some(self)
    }

    /// TLS and SASL as they say, without the files, environment or cloud identity of this machine.
    ///
    /// # Errors
    /// The property that is missing or cannot be used, and its alternative.
    pub fn confined_security(&self, confinement: &Confinement) -> Result<Security> {
        if let Some((name, instead)) = LOCAL.iter().find(|(name, _)| self.get(name).is_some()) {
            bail!("{name}: files and variables of the broker cannot be used; give {instead}");
        }
        self.security_within(Some(confinement))
    }

    /// TLS and SASL as they say.
    ///
    /// # Errors
    /// The property that is missing or cannot be used.
    pub fn security(&self) -> Result<Security> {
        self.security_within(None)
    }

    fn security_within(&self, confinement: Option<&Confinement>) -> Result<Security> {
        let name = self.get("security.protocol").unwrap_or("PLAINTEXT");
        let (has_tls, has_sasl) = match &*name.to_ascii_uppercase() {
            "PLAINTEXT" => (false, false),
            "SSL" => (true, false),
            "SASL_PLAINTEXT" => (false, true),
            "SASL_SSL" => (true, true),
            _ => bail!(
                "security.protocol: `{name}` is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
            ),
        };
        Ok(Security {
            tls: has_tls.then(|| self.tls()).transpose()?,
            login: has_sasl.then(|| login(self, confinement)).transpose()?,
        })
    }

    fn tls(&self) -> Result<Arc<ClientConfig>> {
        let trusted = match self.store(Role::Trust, &[TRUST_TEXT]) {
            Some(source) => TrustStore::read(&source).context(TRUST_FILE)?,
            None => TrustStore { roots: Arc::new(system_roots()?), certificates: Vec::new() },
        };
        let builder = ClientConfig::builder_with_provider(provider())
            .with_protocol_versions(rustls::DEFAULT_VERSIONS)?;
        // Kafka's way to accept a certificate for any host.
        let any_name =
            self.0.get("ssl.endpoint.identification.algorithm").is_some_and(String::is_empty);
        let verifier = ServerVerifier::new(trusted, !any_name).map_err(anyhow::Error::msg)?;
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let config = match self.store(Role::Keys, &[KEY_TEXT, CHAIN_TEXT]) {
            Some(source) => {
                let own = KeyStore::read(&source).context(KEY_FILE)?;
                builder.with_client_auth_cert(own.chain, own.key)?
            }
            None => builder.with_no_client_auth(),
        };
        Ok(Arc::new(config))
    }

    /// A file, or the texts of other properties.
    fn store(&self, role: Role, texts: &[&str]) -> Option<PemSource> {
        let inline: Vec<&str> = texts.iter().filter_map(|name| self.get(name)).collect();
        if !inline.is_empty() {
            return Some(PemSource::Text(Secret::new(inline.join("\n"))));
        }
        self.file(role)
    }

    fn file(&self, role: Role) -> Option<PemSource> {
        let (location, passwords) = match role {
            Role::Keys => (KEY_FILE, KEY_PASSWORDS),
            Role::Trust => (TRUST_FILE, TRUST_PASSWORDS),
        };
        let password = passwords.iter().find_map(|name| self.get(name)).map(Secret::new);
        Some(PemSource::File(PathBuf::from(self.get(location)?), password))
    }

    /// The PEM text of a file, if this machine can read it.
    fn text(&self, role: Role) -> Option<String> {
        String::from_utf8(self.file(role)?.read(role).ok()?).ok()
    }
}

/// The sections of a PEM text that have this label.
fn pem_sections(text: &str, label: &str) -> String {
    let (begin, end) = (format!("-----BEGIN {label}-----"), format!("-----END {label}-----"));
    let bodies = text.split(&begin).skip(1).filter_map(|rest| rest.split_once(&end));
    bodies.map(|(body, _)| format!("{begin}{body}{end}\n")).collect()
}

/// The authorities that this machine trusts.
fn system_roots() -> Result<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    ensure!(
        !roots.is_empty(),
        "ssl.truststore.location is missing, and this machine has no trusted CA certificates"
    );
    Ok(roots)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "a test panics")]
mod tests {
    use std::fs;

    use super::*;
    use crate::Login;

    fn security(text: &str) -> Result<Security> {
        let properties = text.replace("\\\n", "");
        let pairs = properties.lines().filter_map(|line| line.split_once('='));
        let pairs = pairs.map(|(name, value)| (name.trim().to_owned(), value.trim().to_owned()));
        pairs.collect::<ClientProperties>().security()
    }

    #[test]
    fn kafkas_properties_are_read() {
        let text = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n\
                    sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\\n  \
                    username=\"alice\" password=\"a=b\";\nlinger.ms=5\n";
        let security = security(text).unwrap();
        assert!(security.tls.is_none());
        let Some(Login::Password { mechanism, user, password }) = security.login else {
            panic!("no password");
        };
        assert_eq!(
            (mechanism.name(), user.as_str(), password.reveal()),
            ("SCRAM-SHA-256", "alice", "a=b")
        );
    }

    #[test]
    fn trusted_certificates_work_without_their_file() {
        let made = rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, made.signing_key.serialize_pem() + &made.cert.pem()).unwrap();
        let given = [("security.protocol", "SSL"), (TRUST_FILE, file.path().to_str().unwrap())];
        let given: ClientProperties =
            given.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let stored = given.clone().with_trusted_certificates();
        drop(file);
        assert_eq!(stored.get(TRUST_TEXT), Some(made.cert.pem().trim()));
        assert!(stored.security().is_ok() && given.security().is_err());
        assert_eq!(given.clone().with_trusted_certificates(), given);
    }

    #[test]
    fn a_key_store_works_in_confinement_only_without_its_file() {
        let made = rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap();
        let (file, pem) = (tempfile::NamedTempFile::new().unwrap(), made.cert.pem());
        fs::write(&file, made.signing_key.serialize_pem() + &pem).unwrap();
        let path = file.path().to_str().unwrap();
        let given = [("security.protocol", "SSL"), (TRUST_TEXT, &pem), (KEY_FILE, path)];
        let given: ClientProperties =
            given.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let confinement = Confinement::new(|_| false);
        let refusal = given.confined_security(&confinement).unwrap_err();
        assert!(refusal.to_string().contains(KEY_TEXT));
        given.with_key_store().unwrap().confined_security(&confinement).unwrap();
    }

    #[test]
    fn what_is_missing_is_named() {
        for (text, expected) in [
            ("security.protocol=TLS", "security.protocol"),
            ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism is missing"),
            ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=GSSAPI", "is not PLAIN"),
            (
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN",
                "sasl.jaas.config is missing",
            ),
            (
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=M required username=a;",
                "has no password",
            ),
            (
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=AWS_MSK_IAM\nsasl.jaas.config=M required awsRoleArn=a;",
                "set role_arn in an AWS profile",
            ),
            (
                "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n\
                 sasl.oauthbearer.token.endpoint.url=file:///t\nsasl.oauthbearer.extensions=auth=x",
                "the SASL extension `auth`",
            ),
            ("security.protocol=SSL\nssl.truststore.location=/no/such.pem", "/no/such.pem"),
        ] {
            let error = format!("{:#}", security(text).unwrap_err());
            assert!(error.contains(expected), "{text}: {error}");
        }
        security("").unwrap();
    }
}
