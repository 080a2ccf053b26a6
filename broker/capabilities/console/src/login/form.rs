//! The login pages.

use std::time::Duration;

use axum::http::StatusCode;
use axum::response::{IntoResponse, Redirect, Response};
use maud::html;
use strandline_auth::{Mechanism, PlainMessage, Secret};
use strandline_security::{PasswordError, Principal};
use strandline_settings::listeners::ADMIN;
use strandline_settings::security_settings::CONNECTIONS_MAX_REAUTH_MS;

use super::admission::{CSRF, PATH, user};
use super::oidc;
use super::provider::Provider;
use super::renewal::{Renewal, time_left};
use crate::console::Login;
use crate::error::{Error, Result};
use crate::html::{layout, url};
use crate::request::Incoming;
use crate::sessions::SessionUser;

/// The longest address that a login returns to.
const NEXT_MAX: usize = 2_048;

/// `asked` is the path of the request with its query.
pub(crate) async fn respond(
    incoming: &Incoming<'_>,
    login: &Login,
    asked: &str,
) -> Result<Response> {
    let provider = Provider::of(&incoming.console.options.settings, login);
    let outcome = match (&*incoming.path, &provider) {
        (PATH, _) if !incoming.is_post => return Ok(form(incoming, login, None)),
        (PATH, _) => limited(incoming, with_password(incoming, login)).await,
        (oidc::START, Some(provider)) => {
            limited(incoming, oidc::start(incoming, provider, &next_page(incoming))).await
        }
        (oidc::CALLBACK, Some(provider)) => {
            limited(incoming, with_token(incoming, login, provider)).await
        }
        _ => return Ok(Redirect::to(&url(PATH, &[("next", own_page(asked))])).into_response()),
    };
    Ok(outcome.unwrap_or_else(|error| form(incoming, login, Some(&error))))
}

/// The page that the browser asked for before it had to log in.
fn next_page(incoming: &Incoming<'_>) -> String {
    let returned = oidc::next_page(incoming);
    own_page(returned.as_deref().unwrap_or_else(|| incoming.parameters.text("next"))).to_owned()
}

/// Returns `address` if it is a page of this console, and the start page otherwise.
fn own_page(address: &str) -> &str {
    let is_plain = address.len() <= NEXT_MAX && address.bytes().all(|byte| byte.is_ascii_graphic());
    let is_page =
        address.starts_with("/console/") && !address.contains("/.") && !address.contains('\\');
    if is_plain && is_page && address != "/console/logout" { address } else { "/" }
}

async fn limited(
    incoming: &Incoming<'_>,
    attempt: impl Future<Output = Result<Response>>,
) -> Result<Response> {
    let (console, host) = (incoming.console, incoming.peer.host);
    if !console.attempts.begin(host, console.options.clock.monotonic()) {
        let text = "Too many logins from your address have failed. Try again in a minute.";
        return Err(Error::new(StatusCode::TOO_MANY_REQUESTS, text));
    }
    attempt.await.inspect(|_| console.attempts.succeeded(host))
}

fn takes_passwords(login: &Login) -> bool {
    login.authenticator.mechanisms().iter().any(|mechanism| *mechanism != Mechanism::OauthBearer)
}

async fn with_password(incoming: &Incoming<'_>, login: &Login) -> Result<Response> {
    let (options, name) = (&incoming.console.options, incoming.parameters.text("user"));
    let password = Secret::new(incoming.parameters.text("password"));
    let known_users = options.users.begin_login().await;
    let message = PlainMessage { user: name.to_owned(), password };
    let host = incoming.peer.host;
    let verified = match takes_passwords(login) {
        true => login.authenticator.verify(&options.users, &message, host.into()).await,
        false => Err(PasswordError::Wrong),
    };
    let error = match verified {
        Ok(password_keys) => {
            let session = SessionUser {
                name: message.user,
                groups: Vec::new(),
                password_keys,
                renewal: None,
            };
            return begin(incoming, login, session, None);
        }
        Err(error) => error,
    };
    let claimed = login.authenticator.claimed(name);
    options.usages.audit.login_refused(Some(&claimed), host, ADMIN, &error.to_string());
    login.authenticator.delay_refusal().await;
    if let Err(stale) = options.users.confirm_refusal(known_users).await {
        return Err(Error::unavailable(format!("The login has failed, but {stale}. Try again.")));
    }
    Err(match error {
        PasswordError::Wrong => Error::forbidden("The username or the password is wrong."),
        PasswordError::Address(_) => Error::forbidden(format!("Access is refused: {error}.")),
        PasswordError::Busy => Error::unavailable("Too many logins are waiting. Try again."),
    })
}

async fn with_token(
    incoming: &Incoming<'_>,
    login: &Login,
    provider: &Provider,
) -> Result<Response> {
    let options = &incoming.console.options;
    let grant = oidc::finish(incoming, provider).await.inspect_err(|error| {
        options.usages.audit.login_refused(None, incoming.peer.host, ADMIN, &error.message);
    })?;
    let (name, left) = (grant.token.subject.clone(), time_left(&grant.token, &*options.clock));
    let groups = grant.token.groups.clone();
    let renewal = Renewal::of(grant);
    let lifetime = renewal.is_none().then_some(left);
    let password_keys = options.users.password_keys(&name);
    begin(incoming, login, SessionUser { name, groups, password_keys, renewal }, lifetime)
}

fn begin(
    incoming: &Incoming<'_>,
    login: &Login,
    session: SessionUser,
    lifetime: Option<Duration>,
) -> Result<Response> {
    let user = user(incoming, Principal::user(&session.name).with_groups(session.groups.clone()))?;
    let options = &incoming.console.options;
    options.usages.audit.logged_in(user.caller(), ADMIN);
    let limit = options.settings.of_listener(&login.listener).get(&CONNECTIONS_MAX_REAUTH_MS);
    let limit = u64::try_from(limit).ok().filter(|ms| *ms > 0).map(Duration::from_millis);
    let browser = incoming.console.sessions.begin(session, lifetime.into_iter().chain(limit).min());
    let next = Redirect::to(&next_page(incoming));
    Ok(incoming.set_cookie(&browser, next.into_response()))
}

fn form(incoming: &Incoming<'_>, login: &Login, error: Option<&Error>) -> Response {
    let (parameters, next) = (&incoming.parameters, next_page(incoming));
    let has_provider = Provider::of(&incoming.console.options.settings, login).is_some();
    let body = html! {
        @if let Some(error) = error { (layout::refusal(error)) }
        @if takes_passwords(login) {
            form.fields method="post" action=(PATH) {
                input type="hidden" name="csrf" value=(incoming.console.sessions.sign(CSRF, &incoming.browser));
                input type="hidden" name="next" value=(next);
                label { "Username" input name="user" value=(parameters.text("user")) autocomplete="username" required autofocus; }
                label { "Password" input type="password" name="password" autocomplete="current-password" required; }
                button.primary { "Log in" }
            }
        } @else if !has_provider {
            p { "This broker accepts only tokens. Set console.oidc.client.id to log in with their \
                 provider." }
        }
        @if has_provider { a.button href=(url(oidc::START, &[("next", next.as_str())])) { "Log in with single sign-on" } }
    };
    layout::alone(error.map_or(StatusCode::OK, |error| error.status), "Log in", &body)
}
