//! TLS of a listener: its certificate, and those of its clients.
//!
//! The files are reloaded when they change. A certificate that clients would currently reject never
//! replaces one that they accept. A warning about an expiring certificate is logged once a day.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, SystemTime};

use arc_swap::ArcSwap;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier as _;
use rustls::{CertificateError, ServerConfig, SupportedProtocolVersion};
use strandline_auth::{
    ClientVerifier, KeyStore, PemError, PemSource, Secret, TrustStore, Validity,
    pinned_certificates, provider, revocation_lists, subject_name, validity,
};
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_settings::ListenerSettings;
use strandline_settings::own_settings::{SSL_CRL_LOCATION, SSL_PINNED_CERTIFICATES};
use strandline_settings::security_settings::{
    SSL_CLIENT_AUTH, SSL_ENABLED_PROTOCOLS, SSL_KEY_PASSWORD, SSL_KEYSTORE_CERTIFICATE_CHAIN,
    SSL_KEYSTORE_KEY, SSL_KEYSTORE_LOCATION, SSL_KEYSTORE_PASSWORD, SSL_PRINCIPAL_MAPPING_RULES,
    SSL_TRUSTSTORE_CERTIFICATES, SSL_TRUSTSTORE_LOCATION, SSL_TRUSTSTORE_PASSWORD,
};

use tokio::sync::watch;

use super::principal::Principal;
use super::principal_mapping::PrincipalMapping;

/// A certificate is reported when it is valid for less than this, in seconds.
const EXPIRES_SOON: i64 = 14 * DAY;

/// Time between two warnings about one certificate, in seconds.
const DAY: i64 = 86_400;

/// How often the files and the expiry date are checked while no clients connect.
const WATCH_INTERVAL: Duration = Duration::from_secs(600);

/// The same if a file can revoke certificates.
const REVOCATION_INTERVAL: Duration = Duration::from_secs(2);

/// Whether clients need a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ClientAuth {
    None,
    Requested,
    Required,
}

/// What the settings say.
#[derive(Debug)]
struct Options {
    listener: String,
    key_store: PemSource,
    trust_store: Option<PemSource>,
    pinned: Option<PemSource>,
    revocations: Option<PathBuf>,
    client_auth: ClientAuth,
    versions: Vec<&'static SupportedProtocolVersion>,
}

/// Times of the last changes of the files.
type Changed = [Option<SystemTime>; 4];

/// The pinned certificates and the revocation lists.
#[derive(Debug, Clone, Default)]
struct Lists {
    pinned: Vec<CertificateDer<'static>>,
    revoked: Vec<CertificateRevocationListDer<'static>>,
}

#[derive(Debug, Clone)]
struct Loaded {
    config: Arc<ServerConfig>,
    verifier: Option<Arc<ClientVerifier>>,
    lists: Lists,
    /// When clients accept the certificate; `None` if that cannot be read.
    validity: Option<Validity>,
    changed: Changed,
    /// Files that could not be used, and were reported.
    refused: Option<Changed>,
}

/// The certificates of a listener. They are read again when the files have changed: a new one needs no restart.
#[derive(Debug)]
pub struct ServerTls {
    options: Options,
    mapping: PrincipalMapping,
    loaded: ArcSwap<Loaded>,
    reloads: watch::Sender<()>,
    clock: Arc<dyn Clock>,
    /// The time of the last warning about the end of the certificate, in seconds since 1970.
    warned: AtomicI64,
}

impl ServerTls {
    /// Reads the files that the settings name. `with_sasl`: clients log in with SASL, and a certificate is only asked for if
    /// the listener itself says so.
    ///
    /// # Errors
    /// One line with listener, file and what to do.
    pub fn open(settings: ListenerSettings<'_>, with_sasl: bool) -> Result<Self, String> {
        let listener = settings.listener();
        let failed = |reason: String| format!("listener {listener}: {reason}");
        let options = Options::read(settings, with_sasl).map_err(failed)?;
        let mapping = PrincipalMapping::parse(&settings.get(&SSL_PRINCIPAL_MAPPING_RULES))
            .map_err(|reason| failed(format!("{}: {reason}", SSL_PRINCIPAL_MAPPING_RULES.name)))?;
        let loaded = options.load(None).map_err(failed)?;
        let tls = Self {
            options,
            mapping,
            loaded: ArcSwap::from_pointee(loaded),
            reloads: watch::Sender::new(()),
            clock: Arc::new(SystemClock::default()),
            warned: AtomicI64::new(0),
        };
        tls.warn_of_end();
        Ok(tls)
    }

    /// Whether no client gets in without a certificate.
    pub fn needs_certificate(&self) -> bool {
        self.options.client_auth == ClientAuth::Required
    }

    /// Checks the files and the expiry date even while no clients connect. Never returns.
    pub async fn watch(self: Arc<Self>) {
        let revokes = self.options.pinned.is_some() || self.options.revocations.is_some();
        loop {
            tokio::time::sleep(if revokes { REVOCATION_INTERVAL } else { WATCH_INTERVAL }).await;
            self.current();
        }
    }

    /// Ends when the certificates that a client has just shown are revoked, or no longer pinned. Their
    /// expiry, or a new truststore, leaves a connection open.
    pub fn revoked(
        self: &Arc<Self>,
        chain: Option<&[CertificateDer<'static>]>,
    ) -> impl Future<Output = ()> + Send + 'static + use<> {
        let revokes = self.options.pinned.is_some() || self.options.revocations.is_some();
        let (this, chain) =
            (Arc::clone(self), chain.filter(|_| revokes).unwrap_or_default().to_vec());
        let (mut reloads, accepted) = (self.reloads.subscribe(), UnixTime::now());
        async move {
            let Some((own, issuers)) = chain.split_first() else {
                return std::future::pending().await;
            };
            // The files may have been replaced during the handshake, so the first check counts every error.
            let mut is_strict = true;
            loop {
                let Some(verifier) = this.loaded.load().verifier.clone() else { return };
                match verifier.verify_client_cert(own, issuers, accepted) {
                    Err(error) if is_strict || error == CertificateError::Revoked.into() => return,
                    _ => is_strict = verifier.pins(own),
                }
                // The sender is a part of `this`.
                let _ = reloads.changed().await;
            }
        }
    }

    /// Wall-clock time in seconds.
    fn now(&self) -> i64 {
        self.clock.unix_millis() / 1_000
    }

    /// The current configuration, before each handshake.
    pub fn current(&self) -> Arc<ServerConfig> {
        self.warn_of_end();
        let loaded = self.loaded.load();
        let changed = self.options.changed();
        if loaded.changed == changed {
            return Arc::clone(&loaded.config);
        }
        let listener = &self.options.listener;
        let fresh = self.options.load(Some(&loaded.lists)).and_then(|fresh| {
            match fresh.objection(self.now()) {
                Some(reason) if loaded.objection(self.now()).is_none() => Err(reason),
                _ => Ok(fresh),
            }
        });
        match fresh {
            Ok(fresh) => {
                tracing::info!(%listener, "using the new certificates");
                let config = Arc::clone(&fresh.config);
                self.loaded.store(Arc::new(fresh));
                self.reloads.send_replace(());
                self.warned.store(0, Ordering::Relaxed);
                self.warn_of_end();
                config
            }
            // Maybe in the middle of a change, or not valid yet: the next handshake checks again.
            Err(reason) => {
                if loaded.refused != Some(changed) {
                    tracing::warn!(%listener, "kept the previous certificates: {reason}");
                    let refused = Some(changed);
                    self.loaded.store(Arc::new(Loaded { refused, ..Loaded::clone(&loaded) }));
                }
                Arc::clone(&loaded.config)
            }
        }
    }

    /// Warns once a day of a certificate that has expired or soon will. Clients refuse it, and say little about that.
    fn warn_of_end(&self) {
        let (loaded, now) = (self.loaded.load(), self.now());
        let Some(validity) = &loaded.validity else {
            return;
        };
        let left = validity.not_after - now;
        let warned = self.warned.load(Ordering::Relaxed);
        if left >= EXPIRES_SOON || now < warned.saturating_add(DAY) {
            return;
        }
        let marked =
            self.warned.compare_exchange(warned, now, Ordering::Relaxed, Ordering::Relaxed);
        if marked.is_err() {
            return;
        }
        let (listener, date) = (&self.options.listener, &validity.not_after_text);
        if left < 0 {
            tracing::warn!(
                %listener,
                "the certificate expired on {date}, and clients reject it. Replace the file; no \
                 restart is needed"
            );
        } else {
            tracing::warn!(
                %listener,
                "the certificate expires on {date}. Replace the file before then; no restart is \
                 needed"
            );
        }
    }

    /// The principal of a client that has shown these certificates, its own first.
    ///
    /// # Errors
    /// If no rule of `ssl.principal.mapping.rules` matches its name.
    pub fn principal(&self, chain: Option<&[CertificateDer<'_>]>) -> Result<Principal, String> {
        let Some(certificate) = chain.and_then(<[_]>::first) else {
            return Ok(Principal::anonymous());
        };
        let name = subject_name(certificate).ok_or("the client's certificate has no valid name")?;
        let user = self.mapping.apply(&name);
        let user = user.ok_or_else(|| {
            format!("no rule of {} matches {name:?}", SSL_PRINCIPAL_MAPPING_RULES.name)
        })?;
        Ok(Principal::user(&user))
    }
}

impl MetricsSource for ServerTls {
    fn read(&self, samples: &mut Vec<Sample>) {
        if let Some(validity) = &self.loaded.load().validity {
            let left = (validity.not_after - self.now()) as f64;
            let listener = self.options.listener.clone();
            samples.push(Sample::labelled("certificate_seconds_left", listener, left));
        }
    }
}

impl Loaded {
    /// Why clients refuse the certificate at a time.
    fn objection(&self, now: i64) -> Option<String> {
        let validity = self.validity.as_ref()?;
        if validity.not_after < now {
            return Some(format!("the new certificate expired on {}", validity.not_after_text));
        }
        (validity.not_before > now).then(|| "the new certificate is not valid yet".to_owned())
    }
}

/// Where the settings of a listener put its key and certificate.
#[must_use]
pub fn key_store(settings: ListenerSettings<'_>) -> Option<PemSource> {
    if let Some(key) = settings.get(&SSL_KEYSTORE_KEY) {
        let chain = settings.get(&SSL_KEYSTORE_CERTIFICATE_CHAIN).unwrap_or_default();
        return Some(PemSource::Text(Secret::new(format!("{}\n{}", key.reveal(), chain.reveal()))));
    }
    let password = settings.get(&SSL_KEYSTORE_PASSWORD).or_else(|| settings.get(&SSL_KEY_PASSWORD));
    Some(PemSource::File(settings.get(&SSL_KEYSTORE_LOCATION)?.into(), password))
}

impl Options {
    fn read(settings: ListenerSettings<'_>, with_sasl: bool) -> Result<Self, String> {
        let key_store = key_store(settings);
        let key_store = key_store.ok_or_else(|| {
            format!(
                "TLS needs a certificate. Set {} to a PEM or PKCS12 file with the key and the \
                 certificate; `strandline security create-certs` creates one for testing",
                SSL_KEYSTORE_LOCATION.name
            )
        })?;
        let client_auth = match with_sasl {
            true => settings.own(&SSL_CLIENT_AUTH).unwrap_or_default(),
            false => settings.get(&SSL_CLIENT_AUTH),
        };
        let client_auth = match client_auth.as_str() {
            "required" => ClientAuth::Required,
            "requested" => ClientAuth::Requested,
            _ => ClientAuth::None,
        };
        let trust_store =
            settings.get(&SSL_TRUSTSTORE_CERTIFICATES).map(PemSource::Text).or_else(|| {
                let path = settings.get(&SSL_TRUSTSTORE_LOCATION)?;
                Some(PemSource::File(path.into(), settings.get(&SSL_TRUSTSTORE_PASSWORD)))
            });
        let pinned =
            settings.get(&SSL_PINNED_CERTIFICATES).map(|path| PemSource::File(path.into(), None));
        if client_auth != ClientAuth::None && trust_store.is_none() && pinned.is_none() {
            return Err(format!(
                "{} needs {}: a file with the certificates of the CAs that issue client \
                 certificates",
                SSL_CLIENT_AUTH.name, SSL_TRUSTSTORE_LOCATION.name
            ));
        }
        let names = settings.get(&SSL_ENABLED_PROTOCOLS);
        let known = [("TLSv1.2", &rustls::version::TLS12), ("TLSv1.3", &rustls::version::TLS13)];
        let versions = known.iter().filter(|(name, _)| names.iter().any(|other| other == name));
        Ok(Self {
            listener: settings.listener().to_owned(),
            key_store,
            trust_store,
            pinned,
            revocations: settings.get(&SSL_CRL_LOCATION).map(PathBuf::from),
            client_auth,
            versions: versions.map(|(_, version)| *version).collect(),
        })
    }

    fn changed(&self) -> Changed {
        let [trusted, pinned] = [&self.trust_store, &self.pinned].map(|it| it.as_ref()?.modified());
        let revoked =
            self.revocations.as_ref().and_then(|path| path.metadata().ok()?.modified().ok());
        [self.key_store.modified(), trusted, pinned, revoked]
    }

    /// A file that is damaged keeps its `former` content, so that the other can still revoke.
    fn lists(&self, former: Option<&Lists>) -> Result<Lists, String> {
        let keep = |name: &str, error: PemError| {
            let former = former.ok_or_else(|| format!("{name}: {error}"))?;
            tracing::warn!(listener = %self.listener, "kept the previous content of {name}: {error}");
            Ok::<_, String>(former.clone())
        };
        let pinned = self.pinned.as_ref().map_or(Ok(Vec::new()), pinned_certificates);
        let revoked = self.revocations.as_deref().map_or(Ok(Vec::new()), revocation_lists);
        Ok(Lists {
            pinned: pinned
                .or_else(|error| keep(SSL_PINNED_CERTIFICATES.name, error).map(|it| it.pinned))?,
            revoked: revoked
                .or_else(|error| keep(SSL_CRL_LOCATION.name, error).map(|it| it.revoked))?,
        })
    }

    fn verifier(&self, lists: &Lists) -> Result<ClientVerifier, String> {
        let trusted = self.trust_store.as_ref().map(TrustStore::read).transpose();
        let trusted =
            trusted.map_err(|error| format!("{}: {error}", SSL_TRUSTSTORE_LOCATION.name))?;
        let is_required = self.client_auth == ClientAuth::Required;
        let verifier =
            ClientVerifier::new(trusted, &lists.pinned, lists.revoked.clone(), is_required);
        verifier.map_err(|reason| format!("{}: {reason}", SSL_CRL_LOCATION.name))
    }

    fn load(&self, former: Option<&Lists>) -> Result<Loaded, String> {
        // Before the files, so that a change in between is seen.
        let changed = self.changed();
        let failed = |error: rustls::Error| error.to_string();
        let of = |name: &str, error: &PemError| format!("{name}: {error}");
        let own = KeyStore::read(&self.key_store);
        let own = own.map_err(|error| of(SSL_KEYSTORE_LOCATION.name, &error))?;
        let validity = own.chain.first().and_then(|certificate| validity(certificate));
        let builder = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&self.versions)
            .map_err(failed)?;
        let is_asked = self.client_auth != ClientAuth::None;
        let lists = if is_asked { self.lists(former)? } else { Lists::default() };
        let verifier = is_asked.then(|| self.verifier(&lists)).transpose()?.map(Arc::new);
        let builder = match &verifier {
            None => builder.with_no_client_auth(),
            Some(verifier) => builder.with_client_cert_verifier(Arc::clone(verifier) as _),
        };
        let mut config = builder.with_single_cert(own.chain, own.key).map_err(failed)?;
        if is_asked {
            // A resumed session would not check the client's certificate again.
            config.send_tls13_tickets = 0;
            config.session_storage = Arc::new(NoServerSessionStorage {});
        }
        Ok(Loaded { config: Arc::new(config), verifier, lists, validity, changed, refused: None })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rcgen::{CertificateParams, KeyPair};
    use strandline_protocol::clock::ManualClock;
    use strandline_settings::{Loader, Machine, Profile};
    use time::{Duration as Span, OffsetDateTime};

    use super::*;

    /// Writes a certificate that is valid for some days from now; the past for negative numbers.
    fn write(path: &Path, from: i64, to: i64) {
        let (key, now) = (KeyPair::generate().unwrap(), OffsetDateTime::now_utc());
        let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        (params.not_before, params.not_after) = (now + Span::days(from), now + Span::days(to));
        let text = format!("{}{}", key.serialize_pem(), params.self_signed(&key).unwrap().pem());
        let before = std::fs::metadata(path).and_then(|file| file.modified()).ok();
        // File systems may have coarse times.
        while before.is_some() && std::fs::metadata(path).unwrap().modified().ok() == before {
            std::fs::write(path, &text).unwrap();
        }
        std::fs::write(path, text).unwrap();
    }

    fn open(path: &Path) -> ServerTls {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set(&format!("ssl.keystore.location={}", path.display())).unwrap();
        ServerTls::open(loader.finish().unwrap().of_listener("A"), false).unwrap()
    }

    #[test]
    fn a_certificate_that_clients_refuse_replaces_none_that_they_accept() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("broker.pem");
        write(&path, -1, 30);
        let tls = open(&path);
        let valid = tls.current();
        for (from, to) in [(-9, -1), (1, 90)] {
            write(&path, from, to);
            assert!(Arc::ptr_eq(&tls.current(), &valid), "{from} to {to}");
        }
        write(&path, -1, 60);
        let renewed = tls.current();
        assert!(!Arc::ptr_eq(&renewed, &valid));
        assert!(Arc::ptr_eq(&tls.current(), &renewed));
        // Nothing is lost if both have expired.
        write(&path, -9, -2);
        let tls = open(&path);
        let expired = tls.current();
        write(&path, -9, -1);
        assert!(!Arc::ptr_eq(&tls.current(), &expired));
    }

    /// The end comes nearer while the broker runs.
    #[test]
    fn the_end_of_a_certificate_is_announced_every_day() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("broker.pem");
        write(&path, -1, 30);
        // Each check is a little later in the day than the certificate expires.
        let clock = Arc::new(ManualClock::new(SystemClock::default().unix_millis() + 3_600_000));
        let tls = ServerTls { clock: Arc::clone(&clock) as _, ..open(&path) };
        let mut warnings = Vec::new();
        for day in 0..20 {
            // Several clients a day.
            let before = tls.warned.load(Ordering::Relaxed);
            (0..3).for_each(|_| drop(tls.current()));
            if tls.warned.load(Ordering::Relaxed) != before {
                warnings.push(day);
            }
            clock.advance(Duration::from_secs(86_400));
        }
        assert_eq!(warnings, [16, 17, 18, 19]);
        let mut samples = Vec::new();
        Arc::new(tls).read(&mut samples);
        let days = samples[0].value / 86_400.0;
        assert!((9.0..=10.0).contains(&days), "{days}");
    }
}
