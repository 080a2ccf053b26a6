//! Which certificates the lists in a file revoke.
//!
//! webpki parses the lists, but does not choose among them. It would read only the first with the
//! issuer's name, which may be an older one, or belong to another key of that CA.

use std::collections::HashMap;
use std::path::Path;

use webpki::{CertRevocationList, OwnedCertRevocationList};
use x509_parser::prelude::{
    CertificateRevocationList, FromDer as _, ParsedExtension, X509Certificate, X509Error,
    X509Extension,
};

use crate::TrustStore;
use crate::pem::revocation_lists;

/// Revocation lists by the name of their issuer.
#[derive(Debug, Default)]
pub struct RevocationLists(HashMap<Vec<u8>, Vec<List>>);

#[derive(Debug)]
struct List {
    /// The identifier of the key that has signed it.
    key: Option<Vec<u8>>,
    entries: CertRevocationList<'static>,
}

impl RevocationLists {
    /// Reads a file, and checks the signatures of the lists whose keys are in `trusted`.
    ///
    /// # Errors
    /// If the file has no list, or one that cannot be used.
    pub fn read(path: &Path, trusted: Option<&TrustStore>) -> Result<Self, String> {
        let authorities = trusted.iter().flat_map(|trusted| &trusted.certificates);
        let authorities: Vec<_> =
            authorities.filter_map(|it| Some(X509Certificate::from_der(it).ok()?.1)).collect();
        let mut lists = Self::default();
        for (der, number) in
            revocation_lists(path).map_err(|error| error.to_string())?.iter().zip(1..)
        {
            let added = lists.add(der, &authorities);
            added.map_err(|reason| format!("list {number} in {} {reason}", path.display()))?;
        }
        Ok(lists)
    }

    fn add(&mut self, der: &[u8], authorities: &[X509Certificate<'_>]) -> Result<(), String> {
        let (_, list) = CertificateRevocationList::from_der(der)
            .map_err(|error| format!("is malformed: {error}"))?;
        if list.version().is_none() {
            return Err(
                "has version 1; with `openssl ca`, set crlnumber or crl_extensions".to_owned()
            );
        }
        let entries = OwnedCertRevocationList::from_der(der)
            .map_err(|error| format!("is not supported: {error}"))?;
        let issuer = list.issuer().as_raw();
        let key = issuer_key(list.extensions());
        let signer = authorities
            .iter()
            .find(|it| it.subject().as_raw() == issuer && key.is_some() && own_key(it) == key);
        let verified = signer.map(|signer| list.verify_signature(signer.public_key()));
        if verified == Some(Err(X509Error::SignatureVerificationError)) {
            return Err("has a wrong signature".to_owned());
        }
        let list = List { key: key.map(<[u8]>::to_vec), entries: entries.into() };
        self.0.entry(issuer.to_vec()).or_default().push(list);
        Ok(())
    }

    /// A certificate that cannot be looked up counts as revoked.
    pub(crate) fn revokes(&self, certificate: &[u8]) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return true };
        let Some(lists) = self.0.get(certificate.issuer().as_raw()) else { return false };
        // Two keys with their own lists may use the same serial numbers. If a key has no list,
        // the CA revokes its certificates with another key.
        let key = issuer_key(certificate.extensions());
        let has_own = key.is_some() && lists.iter().any(|list| list.key.as_deref() == key);
        lists
            .iter()
            .filter(|list| !has_own || list.key.is_none() || list.key.as_deref() == key)
            .any(|list| !matches!(list.entries.find_serial(certificate.raw_serial()), Ok(None)))
    }
}

fn issuer_key<'a>(extensions: &[X509Extension<'a>]) -> Option<&'a [u8]> {
    extensions.iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(it) => Some(it.key_identifier.as_ref()?.0),
        _ => None,
    })
}

fn own_key<'a>(certificate: &X509Certificate<'a>) -> Option<&'a [u8]> {
    certificate.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::SubjectKeyIdentifier(it) => Some(it.0),
        _ => None,
    })
}
