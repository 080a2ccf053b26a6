//! Verifies the tokens of OAUTHBEARER with the keys of an identity provider.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use strandline_auth::{KeySet, Token, TokenError, TokenRules};
use strandline_client::http::{builder, read_body};
use strandline_settings::ListenerSettings;
use strandline_settings::security_settings::{
    SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE, SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER,
    SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS, SASL_OAUTHBEARER_EXPECTED_AUDIENCE,
    SASL_OAUTHBEARER_EXPECTED_ISSUER, SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER,
    SASL_OAUTHBEARER_GROUPS_CLAIM_NAME, SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS,
    SASL_OAUTHBEARER_JWKS_ENDPOINT_URL, SASL_OAUTHBEARER_SUB_CLAIM_NAME,
};
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Between two reads because of an unknown key: everybody can send such a token.
const UNKNOWN_KEY_INTERVAL: Duration = Duration::from_secs(10);

const PROVIDER_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum size of its answer.
const KEYS_BYTES_MAX: usize = 1 << 20;

/// Keys of an identity provider, read when they are needed.
#[derive(Debug)]
pub struct TokenVerifier {
    url: String,
    rules: TokenRules,
    refresh_interval: Duration,
    unknown_key_pause: Duration,
    keys: ArcSwap<Keys>,
    /// Held while they are read.
    reading: Mutex<()>,
    was_claim_present: AtomicBool,
    was_claim_absent: AtomicBool,
}

/// The claim for groups, and what the valid tokens since the start have shown about it.
#[derive(Debug, Clone, Copy)]
pub struct GroupsClaim<'a> {
    pub name: &'a str,
    /// The URL of the provider's keys.
    pub provider: &'a str,
    pub was_present: bool,
    pub was_absent: bool,
}

#[derive(Debug, Default)]
struct Keys {
    keys: Arc<KeySet>,
    /// The last time when they were read, or could not be.
    read: Option<Instant>,
}

impl Keys {
    fn are_older_than(&self, age: Duration) -> bool {
        self.read.is_none_or(|read| read.elapsed() >= age)
    }
}

impl TokenVerifier {
    /// The verifier that the settings describe.
    ///
    /// # Errors
    /// If there is no URL, audience or issuer, or the URL names a file that cannot be used.
    pub fn open(settings: ListenerSettings<'_>) -> Result<Self, String> {
        let url = settings.get(&SASL_OAUTHBEARER_JWKS_ENDPOINT_URL).ok_or_else(|| {
            format!(
                "OAUTHBEARER needs {}: the public keys of the identity provider",
                SASL_OAUTHBEARER_JWKS_ENDPOINT_URL.name
            )
        })?;
        let audiences = settings.get(&SASL_OAUTHBEARER_EXPECTED_AUDIENCE).unwrap_or_default();
        let issuer = settings.get(&SASL_OAUTHBEARER_EXPECTED_ISSUER);
        let needs = |name: &str, permission: &str| {
            Err(format!("OAUTHBEARER needs {name}. {permission} accepts tokens without that check"))
        };
        if audiences.is_empty() && !settings.get(&SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE) {
            return needs(
                SASL_OAUTHBEARER_EXPECTED_AUDIENCE.name,
                SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE.name,
            );
        }
        if issuer.is_none() && !settings.get(&SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER) {
            return needs(
                SASL_OAUTHBEARER_EXPECTED_ISSUER.name,
                SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER.name,
            );
        }
        let skew = settings.get(&SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS);
        let rules = TokenRules {
            audiences,
            issuer,
            clock_skew: Duration::from_secs(u64::try_from(skew).unwrap_or(0)),
            subject_claim: settings.get(&SASL_OAUTHBEARER_SUB_CLAIM_NAME),
            groups_claim: settings.get(&SASL_OAUTHBEARER_GROUPS_CLAIM_NAME),
            // Values of settings are trimmed, so a space needs a name.
            groups_delimiter: settings
                .get(&SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER)
                .map(|it| if it == "space" { " ".to_owned() } else { it }),
        };
        let keys = match file(&url) {
            Some(path) => {
                let keys = read_file(path).map_err(|reason| format!("{url}: {reason}"))?;
                Keys { keys: Arc::new(keys), read: Some(Instant::now()) }
            }
            // Its server may start later than this broker.
            None => Keys::default(),
        };
        Ok(Self {
            url,
            rules,
            refresh_interval: settings.get(&SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS),
            unknown_key_pause: UNKNOWN_KEY_INTERVAL,
            keys: ArcSwap::from_pointee(keys),
            reading: Mutex::default(),
            was_claim_present: AtomicBool::default(),
            was_claim_absent: AtomicBool::default(),
        })
    }

    /// `None` if groups are not read.
    pub fn groups_claim(&self) -> Option<GroupsClaim<'_>> {
        Some(GroupsClaim {
            name: self.rules.groups_claim.as_deref()?,
            provider: &self.url,
            was_present: self.was_claim_present.load(Ordering::Relaxed),
            was_absent: self.was_claim_absent.load(Ordering::Relaxed),
        })
    }

    /// Verifies a token. Reads the keys again if they are old, or if the token names an unknown one. Tokens with a known key do
    /// not wait for a reading that others cause.
    ///
    /// # Errors
    /// [`TokenError`].
    pub async fn verify(&self, token: &str) -> Result<Token, TokenError> {
        let keys = self.keys.load_full();
        let mut outcome = keys.keys.verify(token, &self.rules);
        let age = match outcome {
            Err(TokenError::UnknownKey) => self.unknown_key_pause.min(self.refresh_interval),
            _ => self.refresh_interval,
        };
        if keys.are_older_than(age) {
            self.refresh(age).await;
            outcome = self.keys.load().keys.verify(token, &self.rules);
        }
        let token = outcome?;
        let seen =
            if token.has_groups_claim { &self.was_claim_present } else { &self.was_claim_absent };
        seen.store(true, Ordering::Relaxed);
        Ok(token)
    }

    /// Reads the keys, unless another task has just done so. If it fails, the former ones stay.
    async fn refresh(&self, age: Duration) {
        let _reading = self.reading.lock().await;
        let former = self.keys.load_full();
        if !former.are_older_than(age) {
            return;
        }
        let keys = match file(&self.url) {
            Some(path) => read_file(path),
            None => fetch(&self.url).await,
        };
        let keys = keys.map(Arc::new).unwrap_or_else(|reason| {
            tracing::warn!(url = %self.url, "cannot read the keys that verify tokens: {reason}");
            Arc::clone(&former.keys)
        });
        self.keys.store(Arc::new(Keys { keys, read: Some(Instant::now()) }));
    }
}

fn file(url: &str) -> Option<&Path> {
    url.strip_prefix("file://").map(Path::new)
}

fn read_file(path: &Path) -> Result<KeySet, String> {
    KeySet::parse(strandline_text::read(path).map_err(|error| error.to_string())?.as_bytes())
}

async fn fetch(url: &str) -> Result<KeySet, String> {
    let failed = |error: reqwest::Error| {
        // Its own text names only the URL.
        let cause = std::error::Error::source(&error).map(ToString::to_string);
        cause.unwrap_or_else(|| error.to_string())
    };
    let client = builder().timeout(PROVIDER_TIMEOUT).build().map_err(failed)?;
    let response = client.get(url).send().await.map_err(failed)?;
    let mut response = response.error_for_status().map_err(|error| error.to_string())?;
    let Some(body) = read_body(&mut response, KEYS_BYTES_MAX).await.map_err(failed)? else {
        return Err(format!("the response exceeds {KEYS_BYTES_MAX} bytes"));
    };
    KeySet::parse(&body)
}

#[cfg(test)]
mod tests {
    use jsonwebtoken::jwk::Jwk;
    use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, get_current_timestamp};
    use serde_json::json;
    use strandline_settings::{Loader, Machine, Profile};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// A document with one key, and a token that is signed with it.
    fn key(id: &str) -> (String, String) {
        let key = EncodingKey::from_ec_der(
            &rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().serialize_der(),
        );
        let mut jwk = Jwk::from_encoding_key(&key, Algorithm::ES256).unwrap();
        jwk.common.key_id = Some(id.to_owned());
        let header = Header { kid: Some(id.to_owned()), ..Header::new(Algorithm::ES256) };
        let claims = json!({ "sub": id, "exp": get_current_timestamp() + 600 });
        (json!({ "keys": [jwk] }).to_string(), encode(&header, &claims, &key).unwrap())
    }

    /// Serves each answer once.
    async fn provider(answers: Vec<String>) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        strandline_supervisor::spawn_owned(async move {
            for answer in answers {
                let (mut stream, _) = listener.accept().await.unwrap();
                let _ = stream.read(&mut [0; 4096]).await.unwrap();
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        format!("http://{address}/keys")
    }

    fn ok(body: &str) -> String {
        let length = body.len();
        format!("HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}")
    }

    fn verifier(url: &str) -> Result<TokenVerifier, String> {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set("sasl.oauthbearer.allow.unverified.audience=true").unwrap();
        loader.set("sasl.oauthbearer.allow.unverified.issuer=true").unwrap();
        loader.set(&format!("sasl.oauthbearer.jwks.endpoint.url={url}")).unwrap();
        TokenVerifier::open(loader.finish().unwrap().of_listener("A"))
    }

    #[tokio::test]
    async fn new_keys_are_fetched_and_old_ones_survive_an_outage() {
        let ((first, old), (second, new)) = (key("first"), key("second"));
        let elsewhere =
            "HTTP/1.1 302 Found\r\nConnection: close\r\nLocation: http://127.0.0.1:1/\r\n\r\n";
        let url = provider(vec![ok(&first), elsewhere.to_owned(), ok(&second)]).await;
        let mut verifier = verifier(&url).unwrap();
        assert_eq!(verifier.verify(&old).await.unwrap().subject, "first");
        // Nobody can make the broker ask all the time.
        assert_eq!(verifier.verify(&new).await, Err(TokenError::UnknownKey));
        verifier.unknown_key_pause = Duration::ZERO;
        assert_eq!(verifier.verify(&new).await, Err(TokenError::UnknownKey));
        assert_eq!(verifier.verify(&old).await.unwrap().subject, "first");
        assert_eq!(verifier.verify(&new).await.unwrap().subject, "second");
        assert_eq!(verifier.verify(&old).await, Err(TokenError::UnknownKey));
    }

    #[tokio::test]
    async fn a_file_without_keys_stops_the_start() {
        assert!(verifier("file:///no/such.json").unwrap_err().contains("/no/such.json"));
    }
}
