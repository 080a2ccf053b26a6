//! Converts PKCS12 files, which `keytool` writes, to PEM.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use p12_keystore::error::Error;
use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, Pkcs12ImportPolicy};

/// The length of a line of PEM.
const LINE_BYTES: usize = 48;

/// What a store is read for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// `ssl.keystore.location`: a private key and its certificates.
    Keys,
    /// `ssl.truststore.location`: the certificates of authorities.
    Trust,
}

impl Role {
    pub(crate) fn password_setting(self) -> &'static str {
        match self {
            Self::Keys => "ssl.keystore.password",
            Self::Trust => "ssl.truststore.password",
        }
    }
}

/// Whether the bytes begin a long sequence of ASN.1, which no text does.
pub(crate) fn is_pkcs12(bytes: &[u8]) -> bool {
    matches!(bytes, [0x30, 0x80..=0x84, ..])
}

/// Whether the bytes have the object identifier 1.2.840.113549.1.5.14.
pub(crate) fn has_pbmac1(bytes: &[u8]) -> bool {
    const OID: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x05\x0e";
    bytes.windows(OID.len()).any(|window| window == OID)
}

pub(crate) fn to_pem(bytes: &[u8], password: &str, role: Role) -> Result<String, Error> {
    let certificate = |of: &Certificate| section("CERTIFICATE", of.as_der());
    if role == Role::Keys {
        let store = KeyStore::from_pkcs12(bytes, password, Pkcs12ImportPolicy::Relaxed)?;
        let Some((_, own)) = store.private_key_chain() else { return Ok(String::new()) };
        let key = section("PRIVATE KEY", own.key().as_der());
        return Ok(std::iter::once(key).chain(own.certs().iter().map(certificate)).collect());
    }
    let trusted = |policy| -> Result<String, Error> {
        let store = KeyStore::from_pkcs12(bytes, password, policy)?;
        let all = store.entries().filter_map(|(_, entry)| match entry {
            KeyStoreEntry::Certificate(of) => Some(of),
            // As in Java, the issuers in the chain of a key are not trusted.
            KeyStoreEntry::PrivateKeyChain(of) => of.certs().first(),
            KeyStoreEntry::Secret(_) => None,
        });
        Ok(all.map(certificate).collect())
    };
    // OpenSSL writes a file of certificates alone without Java's mark of trust.
    match trusted(Pkcs12ImportPolicy::Strict)? {
        marked if marked.is_empty() => trusted(Pkcs12ImportPolicy::Raw),
        marked => Ok(marked),
    }
}

fn section(label: &str, der: &[u8]) -> String {
    let lines: Vec<_> = der.chunks(LINE_BYTES).map(|line| BASE64_STANDARD.encode(line)).collect();
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use p12_keystore::{PrivateKey, PrivateKeyChain};
    use rcgen::{CertificateParams, CertifiedIssuer, DnType, KeyPair};

    use super::*;

    #[test]
    fn the_issuer_of_a_key_is_sent_to_peers_but_not_trusted() {
        let mut issuer = CertificateParams::default();
        issuer.distinguished_name.push(DnType::CommonName, "issuer");
        let issuer = CertifiedIssuer::self_signed(issuer, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let own = CertificateParams::default().signed_by(&key, &issuer).unwrap();
        let chain = [own.der(), issuer.der()].map(|der| Certificate::from_der(der).unwrap());
        let chain =
            PrivateKeyChain::new("id", PrivateKey::from_der(key.serialized_der()).unwrap(), chain);
        let mut store = KeyStore::new();
        store.add_entry("own", KeyStoreEntry::PrivateKeyChain(chain));
        let bytes = store.writer("secret").write().unwrap();
        let read = |role| to_pem(&bytes, "secret", role).unwrap();
        assert_eq!(read(Role::Keys), [key.serialize_pem(), own.pem(), issuer.pem()].concat());
        assert_eq!(read(Role::Trust), own.pem());
    }
}
