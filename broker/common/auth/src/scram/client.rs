//! The client's side.

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::credential::salted_password;
use super::{
    CLIENT_KEY, SERVER_KEY, escaped, from_base64, is_equal, part, random_nonce, utf8, xor,
};
use crate::{SaslError, ScramHash, Secret};

/// More iterations would only keep the client busy: Kafka allows 16,384.
const ITERATIONS_MAX: u32 = 1_000_000;

/// The header without channel binding and authorization id, as the last message repeats it.
const HEADER: &str = "n,,";

/// A client at the beginning of the exchange.
#[derive(Debug)]
pub struct ScramClient {
    hash: ScramHash,
    password: Secret,
    nonce: String,
    /// The first message without its header.
    bare: String,
}

impl ScramClient {
    /// A client with a random nonce.
    #[must_use]
    pub fn new(hash: ScramHash, user: &str, password: &str) -> Self {
        Self::with_nonce(hash, user, password, random_nonce())
    }

    pub(super) fn with_nonce(hash: ScramHash, user: &str, password: &str, nonce: String) -> Self {
        let bare = format!("n={},r={nonce}", escaped(user));
        Self { hash, password: Secret::new(password), nonce, bare }
    }

    /// The first message.
    #[must_use]
    pub fn first(&self) -> Vec<u8> {
        format!("{HEADER}{}", self.bare).into_bytes()
    }

    /// Answers the first message of the server with the proof.
    ///
    /// # Errors
    /// If the message is malformed, belongs to another exchange, or is an error.
    pub fn answer(self, message: &[u8]) -> Result<(ClientFinal, Vec<u8>), SaslError> {
        let text = utf8(message)?;
        if text.starts_with("e=") {
            return Err(SaslError::InvalidCredentials);
        }
        let mut parts = text.split(',');
        let nonce = part(&mut parts, "r=")?;
        if nonce.len() <= self.nonce.len() || !nonce.starts_with(&self.nonce) {
            return Err(SaslError::Nonce);
        }
        let salt = from_base64(part(&mut parts, "s=")?)?;
        let iterations = part(&mut parts, "i=")?.parse();
        let iterations = iterations.map_err(|_| SaslError::Malformed("not a number"))?;
        if iterations > ITERATIONS_MAX {
            return Err(SaslError::Iterations);
        }
        let hash = self.hash;
        let salted = salted_password(hash, self.password.reveal(), &salt, iterations);
        let signed = format!("c={},r={nonce}", BASE64_STANDARD.encode(HEADER));
        let exchange = format!("{},{text},{signed}", self.bare);
        let client_key = hash.hmac(&salted, CLIENT_KEY);
        let signature = hash.hmac(&hash.digest(&client_key), exchange.as_bytes());
        let proof = BASE64_STANDARD.encode(xor(&client_key, &signature));
        let server_key = hash.hmac(&salted, SERVER_KEY);
        let expected = ClientFinal { signature: hash.hmac(&server_key, exchange.as_bytes()) };
        Ok((expected, format!("{signed},p={proof}").into_bytes()))
    }
}

/// A client that waits for the server's signature.
#[derive(Debug)]
pub struct ClientFinal {
    signature: Vec<u8>,
}

impl ClientFinal {
    /// Verifies the last message: the server knows the password, too.
    ///
    /// # Errors
    /// If it does not, or has refused the client.
    pub fn verify(&self, message: &[u8]) -> Result<(), SaslError> {
        let text = utf8(message)?;
        if text.starts_with("e=") {
            return Err(SaslError::InvalidCredentials);
        }
        let signature = from_base64(part(&mut text.split(','), "v=")?)?;
        if is_equal(&signature, &self.signature) { Ok(()) } else { Err(SaslError::Server) }
    }
}
