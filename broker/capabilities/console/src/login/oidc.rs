//! The browser's part of OpenID Connect: the authorization code flow with PKCE.
//!
//! `state` and the code verifier are signatures of the browser's id, so nothing is stored between
//! the two requests. `state` also carries the page to return to.

use aws_lc_rs::digest::{SHA256, digest};
use axum::response::{IntoResponse as _, Redirect, Response};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine as _};

use super::provider::{Grant, Provider, Refusal};
use crate::error::{Error, Result};
use crate::request::Incoming;

pub(super) const START: &str = "/console/login/oidc";
pub(super) const CALLBACK: &str = "/console/login/callback";

/// Purposes of signatures.
const STATE: &str = "state";
const VERIFIER: &str = "verifier";

/// A longer address is not put into `state`, so that the request fits into a provider's limits.
const NEXT_MAX: usize = 512;

/// Sends the browser to the provider. `next` is the page to show after the login.
pub(super) async fn start(
    incoming: &Incoming<'_>,
    provider: &Provider,
    next: &str,
) -> Result<Response> {
    let (sessions, browser) = (&incoming.console.sessions, incoming.console.sessions.new_browser());
    let challenge = digest(&SHA256, sessions.sign(VERIFIER, &browser).as_bytes());
    let next = BASE64.encode(if next.len() <= NEXT_MAX { next } else { "/" });
    let mut address = provider.authorization_address().await?;
    address.query_pairs_mut().extend_pairs([
        ("response_type", "code"),
        ("redirect_uri", &callback(incoming)),
        ("state", &format!("{}.{next}", sessions.sign(STATE, &browser))),
        ("code_challenge", &BASE64.encode(challenge)),
        ("code_challenge_method", "S256"),
    ]);
    Ok(incoming.set_cookie(&browser, Redirect::to(address.as_str()).into_response()))
}

/// Exchanges the code that the browser has come back with.
pub(super) async fn finish(incoming: &Incoming<'_>, provider: &Provider) -> Result<Grant> {
    let Incoming { console, browser, parameters, .. } = incoming;
    let (signature, _) = parameters.text("state").split_once('.').unwrap_or_default();
    if !console.sessions.is_signed(STATE, browser, signature) {
        return Err(Error::forbidden("This login was not started in this browser. Try again."));
    }
    let code = parameters.text("code");
    if code.is_empty() {
        let refusal = Refusal {
            error: parameters.text("error").to_owned(),
            error_description: parameters.text("error_description").to_owned(),
        };
        return Err(refusal.into_failure(&[]).into());
    }
    let verifier = console.sessions.sign(VERIFIER, browser);
    Ok(provider.exchange(code, &callback(incoming), &verifier).await?)
}

/// What [`start`] was given, if the browser has come back from the provider. It is not verified.
pub(super) fn next_page(incoming: &Incoming<'_>) -> Option<String> {
    let (_, next) = incoming.parameters.text("state").split_once('.')?;
    String::from_utf8(BASE64.decode(next).ok()?).ok()
}

fn callback(incoming: &Incoming<'_>) -> String {
    let scheme = if incoming.is_https() { "https" } else { "http" };
    format!("{scheme}://{}{CALLBACK}", incoming.header("host"))
}
