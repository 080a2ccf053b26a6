//! Which certificates the lists in a file revoke.
//!
//! webpki parses the lists, but does not choose among them. It would read only the first with the
//! issuer's name, which may be an older one, or belong to another key of that CA.
//!
//! The bytes of that name do not identify the issuer either. Go's `CreateCRL` changes string types,
//! reorders attributes and drops those that it does not know. A list therefore also belongs to the
//! key that it names, and to each trusted CA that has signed it.

use std::path::Path;

use webpki::{CertRevocationList, OwnedCertRevocationList};
use x509_parser::prelude::{
    CertificateRevocationList, FromDer as _, ParsedExtension, X509Certificate, X509Error,
    X509Extension, X509Name,
};

use crate::pem::revocation_lists;
use crate::{TrustStore, provider};

/// The revocation lists of a file.
#[derive(Debug, Default)]
pub struct RevocationLists(Vec<List>);

#[derive(Debug)]
struct List {
    /// Its issuer, as the list names it and as the trusted certificates of its signer do.
    issuers: Vec<Name>,
    /// The identifier of the key that has signed it.
    key: Option<Vec<u8>>,
    entries: CertRevocationList<'static>,
}

/// The types and values of a name's attributes, without their order, case and string types.
#[derive(Debug, PartialEq, Eq)]
struct Name(Vec<(Vec<u8>, Vec<u8>)>);

impl Name {
    fn new(name: &X509Name<'_>) -> Self {
        let mut attributes = Vec::new();
        for attribute in name.iter_attributes() {
            let mut value = attribute.as_slice().to_ascii_lowercase();
            // BMPString and UniversalString pad ASCII characters with zeros.
            value.retain(|byte| *byte != 0);
            attributes.push((attribute.attr_type().as_bytes().to_vec(), value));
        }
        attributes.sort_unstable();
        Self(attributes)
    }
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
        let signers = signers(&list, authorities)?;
        let names = signers.iter().map(|it| it.subject()).chain([list.issuer()]);
        // Tools derive different identifiers from one key, and certificates have that of their CA.
        let key = issuer_key(list.extensions())
            .map(|key| signers.iter().find_map(|it| own_key(it)).unwrap_or(key));
        self.0.push(List {
            issuers: names.map(Name::new).collect(),
            key: key.map(<[u8]>::to_vec),
            entries: entries.into(),
        });
        Ok(())
    }

    /// A certificate that cannot be looked up counts as revoked.
    pub(crate) fn revokes(&self, certificate: &[u8]) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return true };
        let issuer = Name::new(certificate.issuer());
        // Two keys with their own lists may use the same serial numbers. If a key has no list,
        // the CA revokes its certificates with another key.
        let key = issuer_key(certificate.extensions());
        let is_own = |list: &List| key.is_some() && list.key.as_deref() == key;
        let has_own = self.0.iter().any(is_own);
        let is_named =
            |list: &List| (!has_own || list.key.is_none()) && list.issuers.contains(&issuer);
        self.0
            .iter()
            .filter(|list| is_own(list) || is_named(list))
            .any(|list| !matches!(list.entries.find_serial(certificate.raw_serial()), Ok(None)))
    }
}

/// The authorities that have signed a list. There is none for an intermediate CA that only its
/// clients send.
fn signers<'a, 'der>(
    list: &CertificateRevocationList<'_>,
    authorities: &'a [X509Certificate<'der>],
) -> Result<Vec<&'a X509Certificate<'der>>, String> {
    let key = issuer_key(list.extensions());
    let named: Vec<_> =
        authorities.iter().filter(|it| key.is_some() && own_key(it) == key).collect();
    if named.is_empty() {
        return Ok(authorities.iter().filter(|it| verify(list, it).is_ok()).collect());
    }
    if named.iter().all(|it| verify(list, it) == Err(X509Error::SignatureVerificationError)) {
        return Err("has a wrong signature".to_owned());
    }
    Ok(named)
}

fn verify(
    list: &CertificateRevocationList<'_>,
    signer: &X509Certificate<'_>,
) -> Result<(), X509Error> {
    let key = signer.public_key();
    list.verify_signature(key).or_else(|error| {
        // x509-parser lacks some algorithms that TLS accepts, such as ECDSA with P-521.
        let id = list.signature_algorithm.algorithm.as_bytes();
        let (signed, signature) = (list.tbs_cert_list.as_ref(), &list.signature_value.data);
        let is_valid = provider().signature_verification_algorithms.all.iter().any(|it| {
            it.signature_alg_id().ends_with(id)
                && it.verify_signature(&key.subject_public_key.data, signed, signature).is_ok()
        });
        if is_valid { Ok(()) } else { Err(error) }
    })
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
