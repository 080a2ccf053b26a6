//! The files of a TLS listener. Each is reloaded on its own, and keeps its last usable content.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use rustls::pki_types::CertificateDer;
use strandline_auth::{
    KeyStore, PemSource, RevocationLists, TrustStore, Validity, pinned_certificates, validity,
};
use strandline_settings::own_settings::{SSL_CRL_LOCATION, SSL_PINNED_CERTIFICATES};
use strandline_settings::security_settings::{SSL_KEYSTORE_LOCATION, SSL_TRUSTSTORE_LOCATION};

/// Times of the last changes of the files, in the order of [`Sources`].
pub(super) type Changed = [Option<SystemTime>; 4];

/// Where the files are.
#[derive(Debug)]
pub(super) struct Sources {
    pub(super) keys: PemSource,
    pub(super) trusted: Option<PemSource>,
    pub(super) pinned: Option<PemSource>,
    pub(super) revoked: Option<PathBuf>,
}

/// A file whose present content is not used.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedFile {
    /// The setting that names it.
    pub setting: &'static str,
    pub reason: String,
}

#[derive(Debug, Clone)]
pub(super) struct File<T> {
    pub(super) content: T,
    setting: &'static str,
    /// Taken before the last read, so that a change during the read is seen.
    changed: Option<SystemTime>,
    refusal: Option<RefusedFile>,
}

#[derive(Debug, Clone)]
pub(super) struct Files {
    pub(super) keys: File<Arc<KeyStore>>,
    pub(super) trusted: File<Option<TrustStore>>,
    pub(super) pinned: File<Arc<[CertificateDer<'static>]>>,
    pub(super) revoked: File<Arc<RevocationLists>>,
}

impl Sources {
    pub(super) fn changed(&self) -> Changed {
        let [trusted, pinned] = [&self.trusted, &self.pinned].map(|it| it.as_ref()?.modified());
        let revoked = self.revoked.as_ref().and_then(|path| path.metadata().ok()?.modified().ok());
        [self.keys.modified(), trusted, pinned, revoked]
    }

    fn read_keys(&self) -> Result<Arc<KeyStore>, String> {
        KeyStore::read(&self.keys).map(Arc::new).map_err(|error| error.to_string())
    }

    fn read_trusted(&self) -> Result<Option<TrustStore>, String> {
        self.trusted.as_ref().map(TrustStore::read).transpose().map_err(|error| error.to_string())
    }

    fn read_pinned(&self) -> Result<Arc<[CertificateDer<'static>]>, String> {
        let pinned = self.pinned.as_ref().map_or(Ok(Vec::new()), pinned_certificates);
        pinned.map(Arc::from).map_err(|error| error.to_string())
    }

    fn read_revoked(&self, trusted: Option<&TrustStore>) -> Result<Arc<RevocationLists>, String> {
        let lists = self.revoked.as_ref().map(|path| RevocationLists::read(path, trusted));
        Ok(Arc::new(lists.transpose()?.unwrap_or_default()))
    }
}

impl<T> File<T> {
    fn open(
        setting: &'static str,
        changed: Option<SystemTime>,
        content: Result<T, String>,
    ) -> Result<Self, String> {
        let content = content.map_err(|reason| format!("{setting}: {reason}"))?;
        Ok(Self { content, setting, changed, refusal: None })
    }

    /// Returns whether the content was replaced. A refused file is read even if it is unchanged,
    /// because time or other permissions can make it usable.
    fn reload(
        &mut self,
        changed: Option<SystemTime>,
        read: impl FnOnce() -> Result<T, String>,
    ) -> bool {
        if changed == self.changed && self.refusal.is_none() {
            return false;
        }
        self.replace(changed, read())
    }

    /// Returns whether the content is usable.
    fn replace(&mut self, changed: Option<SystemTime>, content: Result<T, String>) -> bool {
        self.changed = changed;
        self.refusal = None;
        match content {
            Ok(content) => self.content = content,
            Err(reason) => self.refusal = Some(RefusedFile { setting: self.setting, reason }),
        }
        self.refusal.is_none()
    }
}

impl Files {
    /// Fails if any file is unusable, because there is no earlier content to keep.
    pub(super) fn open(sources: &Sources) -> Result<Self, String> {
        let [keys, trusted, pinned, revoked] = sources.changed();
        let keys = File::open(SSL_KEYSTORE_LOCATION.name, keys, sources.read_keys())?;
        let trusted = File::open(SSL_TRUSTSTORE_LOCATION.name, trusted, sources.read_trusted())?;
        let pinned = File::open(SSL_PINNED_CERTIFICATES.name, pinned, sources.read_pinned())?;
        let lists = sources.read_revoked(trusted.content.as_ref());
        let revoked = File::open(SSL_CRL_LOCATION.name, revoked, lists)?;
        Ok(Self { keys, trusted, pinned, revoked })
    }

    /// Returns whether any content was replaced. `now` is in seconds since 1970.
    pub(super) fn reload(&mut self, sources: &Sources, now: i64) -> bool {
        let [keys, trusted, pinned, revoked] = sources.changed();
        let is_accepted = objection(&self.keys.content, now).is_none();
        let read_keys = || {
            let fresh = sources.read_keys()?;
            objection(&fresh, now).filter(|_| is_accepted).map_or(Ok(fresh), Err)
        };
        let has_new_authorities = self.trusted.reload(trusted, || sources.read_trusted());
        let read_lists = || sources.read_revoked(self.trusted.content.as_ref());
        let has_new_lists = if has_new_authorities {
            // The lists must be matched with their signers again.
            self.revoked.replace(revoked, read_lists())
        } else {
            self.revoked.reload(revoked, read_lists)
        };
        let replaced = [
            has_new_authorities,
            self.keys.reload(keys, read_keys),
            self.pinned.reload(pinned, || sources.read_pinned()),
            has_new_lists,
        ];
        replaced.contains(&true)
    }

    pub(super) fn changed(&self) -> Changed {
        [self.keys.changed, self.trusted.changed, self.pinned.changed, self.revoked.changed]
    }

    pub(super) fn refused(&self) -> impl Iterator<Item = &RefusedFile> {
        [&self.keys.refusal, &self.trusted.refusal, &self.pinned.refusal, &self.revoked.refusal]
            .into_iter()
            .flatten()
    }
}

/// When clients accept the broker's certificate; `None` if that cannot be read.
pub(super) fn own_validity(keys: &KeyStore) -> Option<Validity> {
    validity(keys.chain.first()?)
}

/// Why clients refuse the broker's certificate at a time.
fn objection(keys: &KeyStore, now: i64) -> Option<String> {
    let validity = own_validity(keys)?;
    if validity.not_after < now {
        return Some(format!("the new certificate expired on {}", validity.not_after_text));
    }
    (validity.not_before > now).then(|| "the new certificate is not valid yet".to_owned())
}
