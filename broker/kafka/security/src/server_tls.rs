//! TLS of a listener: its certificate, and those of its clients.
//!
//! The files are reloaded when they change. A certificate that clients would currently reject never
//! replaces one that they accept. A warning about an expiring certificate is logged once a day.

use std::path::PathBuf;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier as _;
use rustls::{ServerConfig, SupportedProtocolVersion};
use strandline_auth::{
    ClientCertificate, ClientVerifier, PemSource, Registration, Registrations as _, Secret,
    Validity, provider, subject_name,
};
use strandline_metadata::Metadata;
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::clock::{Clock, SystemClock};
use strandline_settings::ListenerSettings;
use strandline_settings::own_settings::{SSL_CRL_LOCATION, SSL_PINNED_CERTIFICATES, TENANT_USERS};
use strandline_settings::security_settings::{
    SSL_CLIENT_AUTH, SSL_ENABLED_PROTOCOLS, SSL_KEY_PASSWORD, SSL_KEYSTORE_CERTIFICATE_CHAIN,
    SSL_KEYSTORE_KEY, SSL_KEYSTORE_LOCATION, SSL_KEYSTORE_PASSWORD, SSL_PRINCIPAL_MAPPING_RULES,
    SSL_TRUSTSTORE_CERTIFICATES, SSL_TRUSTSTORE_LOCATION, SSL_TRUSTSTORE_PASSWORD,
};

use tokio::sync::watch;

use super::principal::Principal;
use super::principal_mapping::PrincipalMapping;
use super::registered_certificates::RegisteredCertificates;
use super::tls_files::{Files, RefusedFile, Sources, own_validity};

/// A certificate is reported when it is valid for less than this, in seconds.
const EXPIRES_SOON: i64 = 14 * DAY;

/// Time between two warnings about one certificate, in seconds.
const DAY: i64 = 86_400;

/// How often the files and the expiry date are checked while no clients connect.
const WATCH_INTERVAL: Duration = Duration::from_secs(2);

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
    sources: Sources,
    registered: Arc<RegisteredCertificates>,
    client_auth: ClientAuth,
    versions: Vec<&'static SupportedProtocolVersion>,
}

#[derive(Debug, Clone)]
struct Loaded {
    config: Arc<ServerConfig>,
    verifier: Option<Arc<ClientVerifier>>,
    files: Files,
    /// When clients accept the certificate; `None` if that cannot be read.
    validity: Option<Validity>,
}

/// The certificates of a listener. They are read again when the files have changed: a new one needs no restart.
#[derive(Debug)]
pub struct ServerTls {
    options: Options,
    mapping: PrincipalMapping,
    loaded: ArcSwap<Loaded>,
    /// Keeps a slow reload from replacing the result of a later one.
    reloading: Mutex<()>,
    /// Signals new files and changed registrations.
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
        let loaded =
            Files::open(&options.sources).and_then(|files| options.load(files)).map_err(failed)?;
        let tls = Self {
            options,
            mapping,
            loaded: ArcSwap::from_pointee(loaded),
            reloading: Mutex::new(()),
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

    pub fn listener(&self) -> &str {
        &self.options.listener
    }

    /// Whether a client's certificate is its login.
    pub fn identifies_clients(&self) -> bool {
        self.options.client_auth != ClientAuth::None && !self.options.registered.with_sasl
    }

    /// Checks the files and the expiry date even while no clients connect. Never returns.
    pub async fn watch(self: Arc<Self>) {
        loop {
            tokio::time::sleep(WATCH_INTERVAL).await;
            self.reload();
            self.warn_of_end();
        }
    }

    /// Uses the certificates that are registered in `metadata` from now on. The returned future
    /// tells open connections about later changes.
    pub fn follow_registrations(
        &self,
        metadata: Metadata,
    ) -> impl Future<Output = ()> + Send + use<> {
        let mut changes = metadata.watch();
        let mut known = Arc::clone(&metadata.topology().certificates);
        self.options.registered.metadata.get_or_init(|| metadata.clone());
        let reloads = self.reloads.clone();
        reloads.send_replace(());
        async move {
            while changes.changed().await.is_ok() {
                let present = Arc::clone(&metadata.topology().certificates);
                if !Arc::ptr_eq(&known, &present) {
                    known = present;
                    reloads.send_replace(());
                }
            }
        }
    }

    /// Ends when the certificates that a client has just shown are revoked, are no longer pinned or
    /// trusted, or no longer mean `principal`. Expiry counts only for a registered certificate.
    pub fn revoked(
        self: &Arc<Self>,
        chain: Option<&[CertificateDer<'static>]>,
        principal: Principal,
    ) -> impl Future<Output = ()> + Send + 'static + use<> {
        let this = Arc::clone(self);
        let chain = chain.unwrap_or_default().to_vec();
        let (mut reloads, accepted) = (self.reloads.subscribe(), UnixTime::now());
        async move {
            let Some((own, issuers)) = chain.split_first() else {
                return std::future::pending().await;
            };
            // The files may have been replaced during the handshake, so the first round checks too.
            let mut checked_by = Weak::new();
            loop {
                let dates = match this.options.registered.find(own) {
                    Registration::Ended => return,
                    Registration::User(user) if user != principal.name() => return,
                    Registration::User(_) => strandline_auth::validity(own),
                    Registration::Unknown => None,
                };
                let Some(verifier) = this.loaded.load().verifier.clone() else { return };
                // A registration must not make every connection verify its chain again.
                if checked_by.as_ptr() != Arc::as_ptr(&verifier) {
                    if verifier.verify_client_cert(own, issuers, accepted).is_err() {
                        return;
                    }
                    checked_by = Arc::downgrade(&verifier);
                }
                // The sender is a part of `this`.
                let changed = reloads.changed();
                if let Some(dates) = dates {
                    let Ok(left) = u64::try_from(DAY.min(dates.not_after - this.now())) else {
                        return;
                    };
                    let _ = tokio::time::timeout(Duration::from_secs(left + 1), changed).await;
                } else {
                    let _ = changed.await;
                }
            }
        }
    }

    /// The files whose previous content is still in use.
    pub fn refused_files(&self) -> Vec<RefusedFile> {
        self.loaded.load().files.refused().cloned().collect()
    }

    /// The certificates in the files that log in by their subjects, each with its user.
    pub fn pinned(&self) -> Vec<(ClientCertificate, String)> {
        self.reload();
        let verifier = self.loaded.load().verifier.clone().filter(|_| self.identifies_clients());
        let listed =
            verifier.iter().flat_map(|it| it.listed()).filter_map(ClientCertificate::from_der);
        listed.filter_map(|it| self.mapping.apply(&it.subject).map(|user| (it, user))).collect()
    }

    /// Wall-clock time in seconds.
    fn now(&self) -> i64 {
        self.clock.unix_millis() / 1_000
    }

    /// The current configuration, before each handshake.
    pub fn current(&self) -> Arc<ServerConfig> {
        if self.loaded.load().files.changed() != self.options.sources.changed() {
            self.reload();
        }
        self.warn_of_end();
        Arc::clone(&self.loaded.load().config)
    }

    fn reload(&self) {
        let _alone = self.reloading.lock();
        let listener = &self.options.listener;
        let former = self.loaded.load_full();
        let mut files = former.files.clone();
        let is_replaced = files.reload(&self.options.sources, self.now());
        let is_new = |file: &&RefusedFile| former.files.refused().all(|known| known != *file);
        for RefusedFile { setting, reason } in files.refused().filter(is_new) {
            tracing::warn!(%listener, "kept the previous certificates of {setting}: {reason}");
        }
        if !is_replaced {
            return self.loaded.store(Arc::new(Loaded { files, ..Loaded::clone(&former) }));
        }
        match self.options.load(files) {
            Ok(fresh) => {
                tracing::info!(%listener, "using the new certificates");
                self.loaded.store(Arc::new(fresh));
                self.reloads.send_replace(());
                self.warned.store(0, Ordering::Relaxed);
            }
            // No file causes this: each was checked when it was read.
            Err(reason) => tracing::error!(%listener, "cannot configure TLS: {reason}"),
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
    /// If its registration has ended, or no rule of `ssl.principal.mapping.rules` matches its name.
    pub fn principal(&self, chain: Option<&[CertificateDer<'_>]>) -> Result<Principal, String> {
        let Some(certificate) = chain.and_then(<[_]>::first) else {
            return Ok(Principal::anonymous());
        };
        match self.options.registered.find(certificate) {
            Registration::User(user) => return Ok(Principal::user(&user)),
            Registration::Ended => return Err(super::REVOKED.to_owned()),
            Registration::Unknown => {}
        }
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
        let is_asked = client_auth != ClientAuth::None;
        let accepts_registered = !with_sasl && settings.get(&TENANT_USERS);
        if is_asked && !accepts_registered && trust_store.is_none() && pinned.is_none() {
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
            sources: Sources {
                keys: key_store,
                trusted: trust_store.filter(|_| is_asked),
                pinned: pinned.filter(|_| is_asked),
                revoked: settings.get(&SSL_CRL_LOCATION).filter(|_| is_asked).map(PathBuf::from),
            },
            registered: Arc::new(RegisteredCertificates { metadata: OnceLock::new(), with_sasl }),
            client_auth,
            versions: versions.map(|(_, version)| *version).collect(),
        })
    }

    fn verifier(&self, files: &Files) -> Result<ClientVerifier, String> {
        ClientVerifier::new(
            files.trusted.content.clone(),
            &files.pinned.content,
            Arc::clone(&files.revoked.content),
            Arc::clone(&self.registered) as _,
            self.client_auth == ClientAuth::Required,
        )
    }

    fn load(&self, files: Files) -> Result<Loaded, String> {
        let failed = |error: rustls::Error| error.to_string();
        let own = &files.keys.content;
        let validity = own_validity(own);
        let builder = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&self.versions)
            .map_err(failed)?;
        let is_asked = self.client_auth != ClientAuth::None;
        let verifier = is_asked.then(|| self.verifier(&files)).transpose()?.map(Arc::new);
        let builder = match &verifier {
            None => builder.with_no_client_auth(),
            Some(verifier) => builder.with_client_cert_verifier(Arc::clone(verifier) as _),
        };
        let mut config =
            builder.with_single_cert(own.chain.clone(), own.key.clone_key()).map_err(failed)?;
        if is_asked {
            // A resumed session would not check the client's certificate again.
            config.send_tls13_tickets = 0;
            config.session_storage = Arc::new(NoServerSessionStorage {});
        }
        Ok(Loaded { config: Arc::new(config), verifier, files, validity })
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
