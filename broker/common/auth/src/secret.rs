//! A secret string that is never printed.

use std::fmt;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};

/// A password, key or token. Comparing two takes a time that depends on neither.
#[derive(Clone, Default)]
pub struct Secret(String);

impl Secret {
    /// Hides `text` from now on.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// The text.
    #[must_use]
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// 32 bits of a salted hash, with which brokers compare secrets without sending them. It can
    /// confirm a guess, so users must not see it.
    #[must_use]
    pub fn fingerprint(&self, salt: &str) -> u32 {
        let hash = digest(&SHA256, format!("{salt}\0{}", self.0).as_bytes());
        hash.as_ref().first_chunk().map_or(0, |bytes| u32::from_be_bytes(*bytes))
    }
}

impl PartialEq for Secret {
    fn eq(&self, other: &Self) -> bool {
        // Hashes have the same length, whatever the texts have.
        let [a, b] = [self, other].map(|secret| digest(&SHA256, secret.0.as_bytes()));
        verify_slices_are_equal(a.as_ref(), b.as_ref()).is_ok()
    }
}

impl Eq for Secret {}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_compared_and_not_printed() {
        let secret = Secret::new("pencil");
        assert_eq!(secret, Secret::new("pencil"));
        assert_ne!(secret, Secret::new("pencil "));
        assert_eq!(format!("{:?}", Some(&secret)), "Some([hidden])");
        assert_ne!(secret.fingerprint("a"), secret.fingerprint("b"));
    }
}
