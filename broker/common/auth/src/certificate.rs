//! The subject and validity period of a certificate.

use std::fmt::Write as _;

use x509_parser::prelude::{AttributeTypeAndValue, FromDer as _, X509Certificate};

/// Attribute types that Java names in a distinguished name; it writes all others as numbers.
const ATTRIBUTE_NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// Characters that are escaped with a backslash.
const SPECIAL: &str = ",=+<>#;\"\\";

/// When a certificate is valid, in seconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Validity {
    /// The first second.
    pub not_before: i64,
    /// The last second.
    pub not_after: i64,
    /// The last second for people.
    pub not_after_text: String,
}

/// The distinguished name of a certificate's owner, as Kafka gets it from Java (RFC 2253): `CN=alice,OU=...`. `None` if the
/// certificate is malformed.
#[must_use]
pub fn subject_name(certificate: &[u8]) -> Option<String> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let parts = certificate.subject().iter_rdn().map(|part| {
        let attributes = part.iter().map(attribute).collect::<Option<Vec<_>>>()?;
        Some(attributes.join("+"))
    });
    let mut parts = parts.collect::<Option<Vec<_>>>()?;
    parts.reverse();
    Some(parts.join(","))
}

/// The version of X.509 that a certificate has; `None` if it is malformed. TLS needs 3.
pub(crate) fn version(certificate: &[u8]) -> Option<u32> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    Some(certificate.version().0 + 1)
}

/// When a certificate is valid; `None` if it is malformed.
#[must_use]
pub fn validity(certificate: &[u8]) -> Option<Validity> {
    let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
    let validity = certificate.validity();
    Some(Validity {
        not_before: validity.not_before.timestamp(),
        not_after: validity.not_after.timestamp(),
        not_after_text: validity.not_after.to_string(),
    })
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let number = attribute.attr_type().to_id_string();
    let name = ATTRIBUTE_NAMES.iter().find(|(known, _)| *known == number).map(|(_, name)| *name);
    match (name, attribute.as_str()) {
        (Some(name), Ok(value)) => Some(format!("{name}={}", escaped(value))),
        // Type, length and value in hexadecimal digits.
        (name, _) => {
            let (tag, value) = (attribute.attr_value().tag().0, attribute.as_slice());
            let mut text = format!("{}=#{tag:02x}", name.unwrap_or(&number));
            let length = match value.len() {
                short @ ..=0x7f => format!("{short:02x}"),
                middle @ ..=0xff => format!("81{middle:02x}"),
                long => format!("82{:04x}", u16::try_from(long).ok()?),
            };
            text.push_str(&length);
            for byte in value {
                let _ = write!(text, "{byte:02x}");
            }
            Some(text)
        }
    }
}

fn escaped(value: &str) -> String {
    let first = value.len() - value.trim_start_matches(' ').len();
    let last = value.trim_end_matches(' ').len();
    let mut text = String::with_capacity(value.len());
    for (at, c) in value.char_indices() {
        if SPECIAL.contains(c) || c == ' ' && (at < first || at >= last) {
            text.push('\\');
        }
        text.push(c);
    }
    text
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn names_are_those_of_java() {
        let mut name = DistinguishedName::new();
        name.push(DnType::CountryName, "DE");
        name.push(DnType::OrganizationName, "Acme, Inc. #1");
        name.push(DnType::CommonName, " alice ");
        // serialNumber has no name in RFC 2253.
        name.push(DnType::CustomDnType(vec![2, 5, 4, 5]), "17");
        let mut params = CertificateParams::default();
        params.distinguished_name = name;
        params.not_before = date_time_ymd(2020, 1, 1);
        params.not_after = date_time_ymd(2021, 1, 1);
        let certificate = params.self_signed(&KeyPair::generate().unwrap()).unwrap();
        let expected = r"2.5.4.5=#0c023137,CN=\ alice\ ,O=Acme\, Inc. \#1,C=DE";
        assert_eq!(subject_name(certificate.der()).as_deref(), Some(expected));
        let validity = validity(certificate.der()).unwrap();
        assert_eq!(validity.not_after, 1_609_459_200);
        assert!(validity.not_after_text.contains("2021"), "{}", validity.not_after_text);
        assert_eq!(subject_name(b"x"), None);
    }
}
