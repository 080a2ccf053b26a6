//! What a server stores instead of a password.

use std::fmt;
use std::num::NonZeroU32;

use aws_lc_rs::pbkdf2;

use super::{CLIENT_KEY, RANDOM_BYTES, SERVER_KEY, is_equal, random_bytes};
use crate::ScramHash;

/// Iterations of new credentials: the minimum of RFC 7677, and Kafka's default.
pub const ITERATIONS_DEFAULT: u32 = 4096;

/// A password as a client sends it to set a credential: the broker never sees the password itself.
#[derive(Clone, PartialEq, Eq)]
pub struct SaltedPassword {
    /// Rounds of PBKDF2.
    pub iterations: u32,
    /// Random bytes.
    pub salt: Vec<u8>,
    /// The result. Anyone who has it can log in.
    pub bytes: Vec<u8>,
}

impl fmt::Debug for SaltedPassword {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SaltedPassword")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

impl SaltedPassword {
    /// Salts a password with random bytes.
    #[must_use]
    pub fn generate(hash: ScramHash, password: &str) -> Self {
        let salt = salt(&random_bytes());
        let bytes = salted_password(hash, password, &salt, ITERATIONS_DEFAULT);
        Self { iterations: ITERATIONS_DEFAULT, salt, bytes }
    }
}

/// Proves the password of a user for one hash function. An attacker who steals it cannot log in
/// with it, but can guess passwords.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// Rounds of PBKDF2.
    pub iterations: u32,
    /// Random bytes.
    pub salt: Vec<u8>,
    /// Verifies the client's proof.
    pub stored_key: Vec<u8>,
    /// Makes the server's signature.
    pub server_key: Vec<u8>,
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

impl ScramCredential {
    /// The credential of a password. Takes milliseconds of computing.
    #[must_use]
    pub fn new(hash: ScramHash, password: &str, salt: Vec<u8>, iterations: u32) -> Self {
        let salted = salted_password(hash, password, &salt, iterations);
        Self::from_salted_password(hash, &salted, salt, iterations)
    }

    /// The credential of a password with a random salt. Takes milliseconds of computing.
    #[must_use]
    pub fn generate(hash: ScramHash, password: &str, iterations: u32) -> Self {
        Self::new(hash, password, salt(&random_bytes()), iterations)
    }

    /// The credential of a password that the client has salted, as in AlterUserScramCredentials.
    #[must_use]
    pub fn from_salted_password(
        hash: ScramHash,
        salted: &[u8],
        salt: Vec<u8>,
        iterations: u32,
    ) -> Self {
        let stored_key = hash.digest(&hash.hmac(salted, CLIENT_KEY));
        Self { iterations, salt, stored_key, server_key: hash.hmac(salted, SERVER_KEY) }
    }

    /// A credential that nobody can prove, for a user that does not exist. Its salt is always the same for a `key` and a
    /// user, so that asking again does not tell that there is no such user.
    #[must_use]
    pub fn decoy(hash: ScramHash, key: &[u8], user: &str, iterations: u32) -> Self {
        let derived = ScramHash::Sha256.hmac(key, format!("{user}\0{hash:?}").as_bytes());
        // Random, and not derived: nothing is known whose hash it would be.
        let stored_key = random_bytes()[..].repeat(hash.len() / RANDOM_BYTES);
        Self { iterations, salt: salt(&derived), stored_key, server_key: Vec::new() }
    }

    /// Whether this is the credential of `password`. Takes milliseconds of computing, whatever the answer.
    #[must_use]
    pub fn has_password(&self, hash: ScramHash, password: &str) -> bool {
        self.is_same(&self.for_password(hash, password))
    }

    /// The credential of another password with this salt. Takes milliseconds of computing.
    #[must_use]
    pub fn for_password(&self, hash: ScramHash, password: &str) -> Self {
        Self::new(hash, password, self.salt.clone(), self.iterations)
    }

    /// Whether both prove the same password with the same salt. Takes constant time.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        is_equal(&other.stored_key, &self.stored_key)
    }
}

/// A salt of 32 random bytes, in the form that Kafka's tools give it: 25 or 26 digits and small letters.
fn salt(random: &[u8]) -> Vec<u8> {
    let length = 25 + usize::from(random[31] & 1);
    let digit = |byte: &u8| b"0123456789abcdefghijklmnopqrstuvwxyz"[usize::from(*byte) % 36];
    random[..length].iter().map(digit).collect()
}

pub(super) fn salted_password(
    hash: ScramHash,
    password: &str,
    salt: &[u8],
    iterations: u32,
) -> Vec<u8> {
    let iterations = NonZeroU32::new(iterations).unwrap_or(NonZeroU32::MIN);
    let mut salted = vec![0; hash.len()];
    pbkdf2::derive(hash.pbkdf2(), iterations, salt, password.as_bytes(), &mut salted);
    salted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_credential_knows_its_password() {
        for hash in ScramHash::ALL {
            let credential = ScramCredential::generate(hash, "pencil", ITERATIONS_DEFAULT);
            assert!(credential.has_password(hash, "pencil"));
            assert!(!credential.has_password(hash, "pencil "));
            assert!(!format!("{credential:?}").contains("key"));
        }
    }

    #[test]
    fn a_decoy_looks_like_a_credential_and_stays_the_same() {
        let hash = ScramHash::Sha256;
        let decoy = |user| ScramCredential::decoy(hash, b"key", user, ITERATIONS_DEFAULT);
        assert_eq!(decoy("nobody").salt, decoy("nobody").salt);
        assert_ne!(decoy("nobody").salt, decoy("somebody").salt);
        for credential in
            [decoy("nobody"), ScramCredential::generate(hash, "pencil", ITERATIONS_DEFAULT)]
        {
            assert!((25..=26).contains(&credential.salt.len()));
            assert!(credential.salt.iter().all(u8::is_ascii_alphanumeric));
            assert_eq!(credential.stored_key.len(), hash.len());
        }
        assert!(!decoy("nobody").has_password(hash, ""));
    }
}
