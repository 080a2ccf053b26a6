//! Requests to the identity provider.
//!
//! The provider is the issuer of the tokens that clients log in with, and its access token is
//! verified in the same way, so a user has the same name in the console and in clients.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use reqwest::{Client, RequestBuilder, StatusCode, Url};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use strandline_auth::{Secret, Token, TokenError};
use strandline_client::http::{builder, read_body};
use strandline_security::Authenticator;
use strandline_settings::Settings;
use strandline_settings::own_settings::{
    CONSOLE_OIDC_AUDIENCE, CONSOLE_OIDC_CLIENT_ID, CONSOLE_OIDC_CLIENT_SECRET, CONSOLE_OIDC_SCOPE,
};
use strandline_settings::security_settings::SASL_OAUTHBEARER_EXPECTED_ISSUER;

use crate::admin_api::segment;
use crate::console::Login;
use crate::error::Error;
use crate::html::query;

const TIMEOUT: Duration = Duration::from_secs(10);
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// How much of a provider's error text is shown.
const REASON_CHARS_MAX: usize = 300;

/// The identity provider in the settings.
#[derive(Debug)]
pub(super) struct Provider {
    settings: Arc<Settings>,
    authenticator: Arc<Authenticator>,
    issuer: String,
    client_id: String,
}

/// A verified login.
#[derive(Debug)]
pub(super) struct Grant {
    pub(super) token: Token,
    pub(super) refresh_token: Option<Secret>,
}

/// Why there is no [`Grant`], as a sentence for the user.
#[derive(Debug)]
pub(super) enum Failure {
    /// The user has to log in again.
    Refused(String),
    /// The same request may succeed later.
    Unavailable(String),
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused(message) => Self::forbidden(message),
            Failure::Unavailable(message) => Self::unavailable(message),
        }
    }
}

/// An error response (RFC 6749, sections 4.1.2.1 and 5.2).
#[derive(Deserialize)]
pub(super) struct Refusal {
    pub(super) error: String,
    #[serde(default)]
    pub(super) error_description: String,
}

impl Refusal {
    /// Some providers quote what they have refused, so `secrets` are removed from the text.
    pub(super) fn into_failure(self, secrets: &[&str]) -> Failure {
        let mut reason = self.error;
        if !self.error_description.is_empty() {
            reason = format!("{reason}: {}", self.error_description);
        }
        for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
            reason = reason.replace(*secret, "[hidden]");
        }
        let reason: String = reason.chars().take(REASON_CHARS_MAX).collect();
        Failure::Refused(format!("The identity provider refused the login: {reason}"))
    }
}

#[derive(Deserialize)]
struct Discovery {
    issuer: String,
    authorization_endpoint: String,
    token_endpoint: String,
}

#[derive(Deserialize)]
struct Tokens {
    access_token: String,
    refresh_token: Option<String>,
}

impl Provider {
    /// `None` if there is none in the settings.
    pub(super) fn of(settings: &Arc<Settings>, login: &Login) -> Option<Self> {
        login.authenticator.tokens()?;
        Some(Self {
            settings: Arc::clone(settings),
            authenticator: Arc::clone(&login.authenticator),
            issuer: settings.of_listener(&login.listener).get(&SASL_OAUTHBEARER_EXPECTED_ISSUER)?,
            client_id: settings.get(&CONSOLE_OIDC_CLIENT_ID)?,
        })
    }

    /// Where browsers log in, with the parameters that are the same for all of them.
    pub(super) async fn authorization_address(&self) -> Result<Url, Failure> {
        let discovery = self.discover(&client()?).await?;
        let mut address = Url::parse(&discovery.authorization_endpoint).map_err(unavailable)?;
        let audience = self.settings.get(&CONSOLE_OIDC_AUDIENCE);
        address
            .query_pairs_mut()
            .append_pair("client_id", &self.client_id)
            .append_pair("scope", &self.settings.get(&CONSOLE_OIDC_SCOPE))
            .extend_pairs(audience.map(|audience| ("audience", audience)));
        Ok(address)
    }

    pub(super) async fn exchange(
        &self,
        code: &str,
        redirect_uri: &str,
        code_verifier: &str,
    ) -> Result<Grant, Failure> {
        let form = vec![
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", redirect_uri),
            ("code_verifier", code_verifier),
        ];
        self.request_tokens(form, code).await
    }

    pub(super) async fn refresh(&self, token: &Secret) -> Result<Grant, Failure> {
        let form = vec![("grant_type", "refresh_token"), ("refresh_token", token.reveal())];
        self.request_tokens(form, token.reveal()).await
    }

    /// `proof` is the value in `form` that must not be shown.
    async fn request_tokens<'a>(
        &'a self,
        mut form: Vec<(&'a str, &'a str)>,
        proof: &str,
    ) -> Result<Grant, Failure> {
        let client = client()?;
        let endpoint = self.discover(&client).await?.token_endpoint;
        let mut request =
            client.post(endpoint).header("content-type", "application/x-www-form-urlencoded");
        let secret = self.settings.get(&CONSOLE_OIDC_CLIENT_SECRET);
        // Okta refuses a request that names the client in both places.
        match &secret {
            Some(secret) => {
                request =
                    request.basic_auth(segment(&self.client_id), Some(segment(secret.reveal())));
            }
            None => form.push(("client_id", &self.client_id)),
        }
        let (status, body) = send(request.body(query(&form))).await?;
        // Providers refuse with 400, 401 or 403.
        if status.is_client_error()
            && status != StatusCode::TOO_MANY_REQUESTS
            && let Ok(refusal) = serde_json::from_slice::<Refusal>(&body)
        {
            return Err(refusal.into_failure(&[proof, secret.unwrap_or_default().reveal()]));
        }
        let tokens: Tokens = parse(status, &body)?;
        let verifier = self.authenticator.tokens().expect("checked when the provider was made");
        // The ID token is no substitute: it may list no groups, and so escape what is denied to them.
        let token = verifier.verify(&tokens.access_token).await.map_err(refused)?;
        Ok(Grant { token, refresh_token: tokens.refresh_token.map(Secret::new) })
    }

    async fn discover(&self, client: &Client) -> Result<Discovery, Failure> {
        let address =
            format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let (status, body) = send(client.get(address)).await?;
        let discovery: Discovery = parse(status, &body)?;
        if discovery.issuer != self.issuer {
            let reason = format!("its issuer is {}, not {}", discovery.issuer, self.issuer);
            return Err(unavailable(reason));
        }
        Ok(discovery)
    }
}

fn refused(error: TokenError) -> Failure {
    let advice = match error {
        TokenError::Audience | TokenError::Invalid(_) => {
            " The provider must issue an access token that is a JWT for the brokers' audience. Some \
             providers need console.oidc.audience for that."
        }
        _ => "",
    };
    Failure::Refused(format!("The login is refused: {error}.{advice}"))
}

fn client() -> Result<Client, Failure> {
    builder().timeout(TIMEOUT).build().map_err(unavailable)
}

async fn send(request: RequestBuilder) -> Result<(StatusCode, Vec<u8>), Failure> {
    let mut response = request.send().await.map_err(unavailable)?;
    let Some(body) = read_body(&mut response, ANSWER_BYTES_MAX).await.map_err(unavailable)? else {
        return Err(unavailable(format!("its response is larger than {ANSWER_BYTES_MAX} bytes")));
    };
    Ok((response.status(), body))
}

fn parse<T: DeserializeOwned>(status: StatusCode, body: &[u8]) -> Result<T, Failure> {
    if !status.is_success() {
        return Err(unavailable(format!("it responded with status {status}")));
    }
    // The parser's message may quote a token.
    serde_json::from_slice(body)
        .map_err(|_| unavailable("its response is not a valid OpenID Connect response"))
}

pub(super) fn unavailable(reason: impl Display) -> Failure {
    Failure::Unavailable(format!("The identity provider cannot be used: {reason}"))
}
