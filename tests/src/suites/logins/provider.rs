//! Identity providers on loopback. Each logs every browser in as one user, and otherwise behaves as
//! the documentation of its original says:
//!
//! | | access token | refresh token | refusal |
//! |---|---|---|---|
//! | Okta, custom authorization server | names the login; the ID token names an id | for `offline_access`; stays the same | 400, also if the client is named twice |
//! | Auth0 | opaque without an `audience` parameter | for `offline_access`; rotates, and a reuse revokes the login | 403 |
//! | Keycloak | for `account`, unless a mapper adds an audience | always, and a new one each time | 400 |
//!
//! All sign with RS256, and address ID tokens to the client.

use std::collections::HashMap;
use std::sync::Arc;

use anyhow::Result;
use aws_lc_rs::digest::{SHA256, digest};
use axum::extract::{Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine as _};
use jsonwebtoken::jwk::Jwk;
use jsonwebtoken::{Algorithm, EncodingKey, Header, encode, get_current_timestamp};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::{Mutex, MutexGuard};

pub(super) const CLIENT_ID: &str = "0oa7chosenByTheProvider";
pub(super) const SECRET: &str = "client-secret";
pub(super) const AUDIENCE: &str = "api://default";

/// What PKCS #8 puts before an RSA key of 2,048 bits.
const PKCS8_HEADER_BYTES: usize = 26;

type Parameters = HashMap<String, String>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Okta,
    Auth0,
    Keycloak,
}

pub(super) struct Provider {
    kind: Kind,
    pub(super) issuer: String,
    pub(super) keys_url: String,
    key: EncodingKey,
    realm: Mutex<Realm>,
    /// While a test holds it, responses with tokens are not sent.
    pub(super) network: Mutex<()>,
}

/// What tests change and observe.
#[derive(Default)]
pub(super) struct Realm {
    pub(super) user: String,
    /// The claim `groups`, which only access tokens have.
    pub(super) groups: Value,
    /// Seconds for which new tokens are valid.
    pub(super) lifetime: u64,
    /// `None` for a public client.
    pub(super) secret: Option<&'static str>,
    pub(super) has_audience_mapper: bool,
    pub(super) is_down: bool,
    pub(super) refreshes: usize,
    /// The newest tokens.
    pub(super) issued: Value,
    /// Codes and refresh tokens begin with an index into this.
    logins: Vec<Login>,
}

struct Login {
    request: Parameters,
    /// How many responses with tokens it has got.
    generation: u32,
    is_revoked: bool,
}

impl Realm {
    pub(super) fn revoke_logins(&mut self) {
        self.logins.iter_mut().for_each(|login| login.is_revoked = true);
    }
}

/// Keys take long to generate, so providers share one.
pub(super) fn new_key() -> Result<EncodingKey> {
    let pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_RSA_SHA256)?;
    Ok(EncodingKey::from_rsa_der(&pair.serialize_der()[PKCS8_HEADER_BYTES..]))
}

impl Provider {
    /// Serves until the runtime ends.
    pub(super) async fn start(kind: Kind, key: &EncodingKey, user: &str) -> Result<Arc<Self>> {
        let socket = TcpListener::bind("127.0.0.1:0").await?;
        let origin = format!("http://{}", socket.local_addr()?);
        let (base, endpoints) = match kind {
            Kind::Okta => ("/oauth2/default", ["v1/authorize", "v1/token", "v1/keys"]),
            Kind::Auth0 => ("/", ["authorize", "oauth/token", ".well-known/jwks.json"]),
            Kind::Keycloak => (
                "/realms/demo",
                [
                    "protocol/openid-connect/auth",
                    "protocol/openid-connect/token",
                    "protocol/openid-connect/certs",
                ],
            ),
        };
        let path = |name: &str| format!("{}/{name}", base.trim_end_matches('/'));
        let [authorize_path, token_path, keys_path] = endpoints.map(path);
        let (issuer, keys_url) = (format!("{origin}{base}"), format!("{origin}{keys_path}"));
        let discovery = json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{origin}{authorize_path}"),
            "token_endpoint": format!("{origin}{token_path}"),
            "jwks_uri": keys_url,
        });
        let public = json!(Jwk::from_encoding_key(key, Algorithm::RS256)?);
        let jwk = |id, usage, algorithm| json!({ "kid": id, "kty": "RSA", "use": usage, "alg": algorithm, "n": public["n"], "e": public["e"] });
        let for_encryption = (kind == Kind::Keycloak).then(|| jwk("other", "enc", "RSA-OAEP"));
        let keys: Vec<_> = for_encryption.into_iter().chain([jwk("key", "sig", "RS256")]).collect();
        let realm = Realm { user: user.to_owned(), secret: Some(SECRET), ..Realm::default() };
        let (key, realm, network) = (key.clone(), Mutex::new(realm), Mutex::new(()));
        let provider = Arc::new(Self { kind, issuer, keys_url, key, realm, network });
        let routes = Router::new()
            .route(&path(".well-known/openid-configuration"), get(Json(discovery)))
            .route(&keys_path, get(Json(json!({ "keys": keys }))))
            .route(&authorize_path, get(authorize))
            .route(&token_path, post(token))
            .with_state(Arc::clone(&provider));
        strandline_supervisor::spawn_owned(axum::serve(socket, routes).into_future());
        Ok(provider)
    }

    pub(super) async fn realm(&self) -> MutexGuard<'_, Realm> {
        self.realm.lock().await
    }

    fn check_client(
        &self,
        realm: &Realm,
        basic: Option<&str>,
        form: &Parameters,
    ) -> Result<(), Refusal> {
        let named = field(form, "client_id");
        if self.kind == Kind::Okta && basic.is_some() && !named.is_empty() {
            return Err(Refusal(
                400,
                "invalid_request",
                "Cannot supply multiple client credentials.",
            ));
        }
        let is_client = match realm.secret {
            Some(secret) => {
                let expected = BASE64_STANDARD.encode(format!("{CLIENT_ID}:{secret}"));
                basic == Some(format!("Basic {expected}").as_str())
            }
            None => basic.is_none() && named == CLIENT_ID,
        };
        is_client.then_some(()).ok_or(Refusal(
            401,
            "invalid_client",
            "The client secret is invalid.",
        ))
    }

    /// Redeems a code or a refresh token, and returns the index of its login.
    fn redeem(&self, realm: &mut Realm, form: &Parameters) -> Result<usize, Refusal> {
        let invalid = match self.kind {
            Kind::Okta => Refusal(400, "invalid_grant", "The refresh token is invalid or expired."),
            Kind::Auth0 => Refusal(403, "invalid_grant", "Unknown or invalid refresh token."),
            Kind::Keycloak => Refusal(400, "invalid_grant", "Session not active"),
        };
        let is_refresh = field(form, "grant_type") == "refresh_token";
        let proof = field(form, if is_refresh { "refresh_token" } else { "code" });
        let (index, generation) = proof.split_once("-proof-").ok_or(invalid)?;
        let index: usize = index.parse().map_err(|_| invalid)?;
        let login = realm.logins.get_mut(index).ok_or(invalid)?;
        let is_newest = generation == login.generation.to_string();
        if is_refresh {
            login.is_revoked |= self.kind == Kind::Auth0 && !is_newest;
            realm.refreshes += 1;
        } else {
            let challenge = digest(&SHA256, field(form, "code_verifier").as_bytes());
            login.is_revoked |= !is_newest
                || field(form, "grant_type") != "authorization_code"
                || BASE64_URL_SAFE_NO_PAD.encode(challenge)
                    != field(&login.request, "code_challenge")
                || field(form, "redirect_uri") != field(&login.request, "redirect_uri");
        }
        login.generation += 1;
        if login.is_revoked { Err(invalid) } else { Ok(index) }
    }

    fn issue(&self, realm: &Realm, index: usize) -> Value {
        let (login, user) = (&realm.logins[index], realm.user.as_str());
        let sign = |subject: &str, audience: Value| {
            let now = get_current_timestamp();
            let mut claims = json!({
                "iss": self.issuer, "sub": subject, "aud": audience, "iat": now, "exp": now + realm.lifetime,
            });
            if audience != CLIENT_ID && !realm.groups.is_null() {
                claims["groups"] = realm.groups.clone();
            }
            let header = Header { kid: Some("key".to_owned()), ..Header::new(Algorithm::RS256) };
            encode(&header, &claims, &self.key).expect("the key is one for RS256")
        };
        let access_token = match (self.kind, field(&login.request, "audience")) {
            (Kind::Okta, _) => sign(user, json!(AUDIENCE)),
            (Kind::Auth0, "") => "opaque-access-token".to_owned(),
            (Kind::Auth0, audience) => {
                sign(user, json!([audience, format!("{}userinfo", self.issuer)]))
            }
            (Kind::Keycloak, _) if realm.has_audience_mapper => {
                sign(user, json!([AUDIENCE, "account"]))
            }
            (Kind::Keycloak, _) => sign(user, json!("account")),
        };
        let id_token =
            sign(if self.kind == Kind::Okta { "00u1userId" } else { user }, json!(CLIENT_ID));
        let mut tokens = json!({
            "token_type": "Bearer", "expires_in": realm.lifetime, "access_token": access_token, "id_token": id_token,
        });
        if self.kind == Kind::Keycloak || login.is_offline() {
            let generation = if self.kind == Kind::Okta { 1 } else { login.generation };
            tokens["refresh_token"] = json!(format!("{index}-proof-{generation}"));
        }
        tokens
    }
}

impl Login {
    fn is_offline(&self) -> bool {
        field(&self.request, "scope").split(' ').any(|scope| scope == "offline_access")
    }
}

/// Status, `error` and `error_description`.
#[derive(Clone, Copy)]
struct Refusal(u16, &'static str, &'static str);

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0).expect("a status of this file");
        (status, Json(json!({ "error": self.1, "error_description": self.2 }))).into_response()
    }
}

async fn authorize(
    State(provider): State<Arc<Provider>>,
    Query(request): Query<Parameters>,
) -> Result<Redirect, Refusal> {
    let required =
        [("client_id", CLIENT_ID), ("response_type", "code"), ("code_challenge_method", "S256")];
    if required.iter().any(|(name, value)| field(&request, name) != *value) {
        return Err(Refusal(400, "invalid_request", "A parameter is missing."));
    }
    let mut realm = provider.realm().await;
    let (back, state) = (field(&request, "redirect_uri"), field(&request, "state"));
    let redirect =
        Redirect::to(&format!("{back}?code={}-proof-0&state={state}", realm.logins.len()));
    realm.logins.push(Login { request, generation: 0, is_revoked: false });
    Ok(redirect)
}

async fn token(
    State(provider): State<Arc<Provider>>,
    headers: HeaderMap,
    form: String,
) -> Result<Json<Value>, Refusal> {
    let form: Parameters = form_urlencoded::parse(form.as_bytes()).into_owned().collect();
    let mut realm = provider.realm().await;
    if realm.is_down {
        return Err(Refusal(503, "temporarily_unavailable", "Try again later."));
    }
    let basic = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    provider.check_client(&realm, basic, &form)?;
    let index = provider.redeem(&mut realm, &form)?;
    let tokens = provider.issue(&realm, index);
    realm.issued = tokens.clone();
    drop(realm);
    drop(provider.network.lock().await);
    Ok(Json(tokens))
}

fn field<'a>(parameters: &'a Parameters, name: &str) -> &'a str {
    parameters.get(name).map_or("", String::as_str)
}
