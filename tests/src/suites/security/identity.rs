//! An identity provider: a key, the document that publishes it, and tokens.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, get_current_timestamp};
use serde_json::{Value, json};

/// The audience of its tokens, and its own name.
pub(crate) const AUDIENCE: &str = "strandline";
pub(crate) const ISSUER: &str = "https://identity.example";

const KEY_ID: &str = "key-1";

/// How long a token is valid.
pub(crate) const LIFETIME: Duration = Duration::from_secs(3_600);

pub(crate) struct IdentityProvider {
    dir: PathBuf,
    key: EncodingKey,
}

impl IdentityProvider {
    /// A provider that keeps its files in `dir`.
    pub(crate) fn new(dir: &Path) -> Result<Self> {
        std::fs::create_dir_all(dir)?;
        let key = EncodingKey::from_ec_der(
            &rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?.serialize_der(),
        );
        let mut jwk = Jwk::from_encoding_key(&key, Algorithm::ES256)?;
        jwk.common.key_id = Some(KEY_ID.to_owned());
        let provider = Self { dir: dir.to_owned(), key };
        std::fs::write(provider.keys(), json!({ "keys": [jwk] }).to_string())?;
        Ok(provider)
    }

    /// The file with its public key.
    pub(crate) fn keys(&self) -> PathBuf {
        self.dir.join("jwks.json")
    }

    /// A file with a token for `user` that was issued `age` ago.
    pub(crate) fn token(&self, user: &str, age: Duration) -> Result<PathBuf> {
        let issued = get_current_timestamp() - age.as_secs();
        let claims = json!({
            "sub": user,
            "aud": AUDIENCE,
            "iss": ISSUER,
            "scope": "kafka",
            "iat": issued,
            "exp": issued + LIFETIME.as_secs(),
        });
        self.write(&format!("{user}-{}", age.as_secs()), &claims)
    }

    /// A file with a token that has `groups` in the claim of that name, and outlasts any test.
    pub(crate) fn member_token(&self, user: &str, groups: &Value) -> Result<PathBuf> {
        let expires = get_current_timestamp() + 100 * LIFETIME.as_secs();
        let claims = json!({ "sub": user, "aud": AUDIENCE, "iss": ISSUER, "exp": expires, "groups": groups });
        let form = if groups.is_string() { "joined" } else { "listed" };
        self.write(&format!("{}-{form}", user.replace('/', "-")), &claims)
    }

    fn write(&self, name: &str, claims: &Value) -> Result<PathBuf> {
        let header = Header { kid: Some(KEY_ID.to_owned()), ..Header::new(Algorithm::ES256) };
        let path = self.dir.join(format!("{name}.jwt"));
        std::fs::write(&path, encode(&header, claims, &self.key)?)?;
        Ok(path)
    }
}
