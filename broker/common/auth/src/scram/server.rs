//! The server's side.

use base64::prelude::{BASE64_STANDARD, Engine as _};

use super::{from_base64, is_equal, part, random_nonce, unescaped, utf8, xor};
use crate::{SaslError, ScramCredential, ScramHash};

/// The first message of a client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientFirst {
    user: String,
    nonce: String,
    /// `n,,`, which the last message repeats.
    header: String,
    /// The rest of the message, after the GS2 header.
    bare: String,
}

impl ClientFirst {
    /// Reads the message.
    ///
    /// # Errors
    /// If it is malformed, or asks for channel binding, another authorization id or a delegation token.
    pub fn decode(message: &[u8]) -> Result<Self, SaslError> {
        let text = utf8(message)?;
        let mut parts = text.splitn(3, ',');
        let (Some(flag), Some(id), Some(bare)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(SaslError::Malformed("missing GS2 header"));
        };
        // `y`: the client could bind the channel, and knows that the server cannot.
        if !matches!(flag, "n" | "y") {
            return Err(SaslError::Malformed("channel binding is not supported"));
        }
        let mut parts = bare.split(',');
        let user = unescaped(part(&mut parts, "n=")?)?;
        let nonce = part(&mut parts, "r=")?.to_owned();
        if parts.any(|extension| extension == "tokenauth=true") {
            return Err(SaslError::DelegationToken);
        }
        match id.strip_prefix("a=") {
            Some(id) if unescaped(id)? != user => return Err(SaslError::AuthorizationId),
            None if !id.is_empty() => return Err(SaslError::Malformed("invalid authorization id")),
            _ => {}
        }
        let header = text[..text.len() - bare.len()].to_owned();
        Ok(Self { user, nonce, header, bare: bare.to_owned() })
    }

    /// The user name that the client claims.
    #[must_use]
    pub fn user(&self) -> &str {
        &self.user
    }

    /// The server's answer, and what it needs to know about the rest of the exchange.
    #[must_use]
    pub fn challenge(self, hash: ScramHash, credential: ScramCredential) -> (ScramServer, Vec<u8>) {
        self.challenge_with(hash, credential, &random_nonce())
    }

    pub(super) fn challenge_with(
        self,
        hash: ScramHash,
        credential: ScramCredential,
        more: &str,
    ) -> (ScramServer, Vec<u8>) {
        let nonce = format!("{}{more}", self.nonce);
        let salt = BASE64_STANDARD.encode(&credential.salt);
        let message = format!("r={nonce},s={salt},i={}", credential.iterations);
        let before = format!("{},{message}", self.bare);
        let header = BASE64_STANDARD.encode(self.header);
        let server = ScramServer { hash, credential, header, nonce, before };
        (server, message.into_bytes())
    }
}

/// A server that waits for the client's proof.
#[derive(Debug)]
pub struct ScramServer {
    hash: ScramHash,
    credential: ScramCredential,
    header: String,
    nonce: String,
    /// The messages so far, which both sides sign.
    before: String,
}

impl ScramServer {
    /// The same exchange for another password with the same salt and iterations.
    #[must_use]
    pub fn with_credential(&self, credential: ScramCredential) -> Self {
        let (header, nonce, before) =
            (self.header.clone(), self.nonce.clone(), self.before.clone());
        Self { hash: self.hash, credential, header, nonce, before }
    }

    /// Verifies the last message of the client, and gives the last one of the server.
    ///
    /// # Errors
    /// If the message is malformed, belongs to another exchange, or does not prove the password.
    pub fn finish(self, message: &[u8]) -> Result<Vec<u8>, SaslError> {
        let text = utf8(message)?;
        let (signed, proof) =
            text.rsplit_once(",p=").ok_or(SaslError::Malformed("missing client proof"))?;
        let mut parts = signed.split(',');
        if part(&mut parts, "c=")? != self.header {
            return Err(SaslError::Malformed(
                "the GS2 header differs from the one in the first message",
            ));
        }
        if part(&mut parts, "r=")? != self.nonce {
            return Err(SaslError::Nonce);
        }
        let (hash, credential) = (self.hash, &self.credential);
        let exchange = format!("{},{signed}", self.before);
        let signature = hash.hmac(&credential.stored_key, exchange.as_bytes());
        let proof = from_base64(proof)?;
        if proof.len() != hash.len() {
            return Err(SaslError::Malformed("the client proof has the wrong length"));
        }
        let client_key = xor(&proof, &signature);
        if !is_equal(&hash.digest(&client_key), &credential.stored_key) {
            return Err(SaslError::InvalidCredentials);
        }
        let signature = hash.hmac(&credential.server_key, exchange.as_bytes());
        Ok(format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes())
    }
}
