//! The `Authorization` header of a request.

use axum::http::{HeaderMap, header};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use strandline_auth::{PlainMessage, SaslError, Secret};
use strandline_security::{Authenticator, Principal, Users};

/// What the tokens of `oauth.rs` begin with. The rest is as in HTTP Basic.
pub(super) const PASSWORD_TOKEN: &str = "password.";

/// What a request logs in with.
pub(super) enum Credentials {
    Password(PlainMessage),
    Token(Secret),
    /// From the file in the data directory.
    Local(Secret),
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
    ) -> Result<Principal, String> {
        match self {
            Self::Password(login) => {
                let is_valid = authenticator.is_valid(users, login.clone()).await;
                let invalid = || SaslError::InvalidCredentials.to_string();
                is_valid.then(|| Principal::user(&login.user)).ok_or_else(invalid)
            }
            Self::Token(token) => {
                let verifier = authenticator.tokens().ok_or("tokens are not accepted here")?;
                let token = verifier.verify(token.reveal()).await;
                token.map(|token| Principal::user(&token.subject)).map_err(|e| e.to_string())
            }
            Self::Local(_) => Err("the local token is not that of this broker".to_owned()),
        }
    }
}
