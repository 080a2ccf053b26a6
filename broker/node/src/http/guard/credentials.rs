//! The `Authorization` header of a request.

use axum::http::{HeaderMap, header};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use strandline_admin_api::Code;
use strandline_auth::{PlainMessage, Secret};
use strandline_security::{Authenticator, Origin, PasswordError, Principal, Users};

use crate::http::listener::Peer;

/// What the tokens of `oauth.rs` begin with. The rest is as in HTTP Basic.
pub(super) const PASSWORD_TOKEN: &str = "password.";

/// What a request logs in with.
pub(super) enum Credentials {
    Password(PlainMessage),
    Token(Secret),
    /// From the file in the data directory.
    Local(Secret),
}

/// A login that has failed.
pub(super) struct Refusal {
    pub(super) code: Code,
    pub(super) reason: String,
}

impl From<String> for Refusal {
    fn from(reason: String) -> Self {
        Self { code: Code::Unauthenticated, reason }
    }
}

impl From<PasswordError> for Refusal {
    fn from(error: PasswordError) -> Self {
        let code = match error {
            PasswordError::Wrong => Code::Unauthenticated,
            PasswordError::Address(_) => Code::Forbidden,
            PasswordError::Busy => Code::Unavailable,
        };
        Self { code, reason: error.to_string() }
    }
}

impl Credentials {
    pub(super) fn read(headers: &HeaderMap) -> Option<Self> {
        let value = headers.get(header::AUTHORIZATION)?.to_str().ok()?;
        let (scheme, value) = value.split_once(' ')?;
        let (scheme, value) = value
            .trim()
            .strip_prefix(PASSWORD_TOKEN)
            .map_or((scheme, value), |rest| ("basic", rest));
        match &*scheme.to_ascii_lowercase() {
            "bearer" => Some(Self::Token(Secret::new(value.trim()))),
            "local" => Some(Self::Local(Secret::new(value.trim()))),
            "basic" => {
                let both = String::from_utf8(BASE64_STANDARD.decode(value.trim()).ok()?).ok()?;
                let (user, password) = both.split_once(':')?;
                let (user, password) = (user.to_owned(), Secret::new(password));
                Some(Self::Password(PlainMessage { user, password }))
            }
            _ => None,
        }
    }

    /// The user whose password it is.
    pub(super) fn user(&self) -> Option<&str> {
        match self {
            Self::Password(login) => Some(&login.user),
            Self::Token(_) | Self::Local(_) => None,
        }
    }

    /// The user who has proved its name, or why it has not.
    pub(super) async fn verify(
        &self,
        authenticator: &Authenticator,
        users: &Users,
        peer: &Peer,
    ) -> Result<Principal, Refusal> {
        match self {
            Self::Password(login) => {
                let is_known = peer.has_logged_in(&authenticator.claimed(&login.user));
                let origin = Origin { host: peer.address.ip(), is_known };
                // A connection that has to make room for another must not stay in a queue.
                let closed = peer.connection.as_ref().map(|open| open.closed.clone());
                let verifying = authenticator.verify(users, login, origin);
                let verified = closed.unwrap_or_default().run_until_cancelled(verifying).await;
                verified.unwrap_or(Err(PasswordError::Busy))?;
                Ok(Principal::user(&login.user))
            }
            Self::Token(token) => {
                let verifier = authenticator
                    .tokens()
                    .ok_or_else(|| "tokens are not accepted here".to_owned())?;
                let token =
                    verifier.verify(token.reveal()).await.map_err(|error| error.to_string())?;
                Ok(Principal::user(&token.subject).with_groups(token.groups))
            }
            Self::Local(_) => Err("the local token is not that of this broker".to_owned().into()),
        }
    }
}
