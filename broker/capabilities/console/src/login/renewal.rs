//! Continues a session beyond its token, for as long as the identity provider issues new ones.
//!
//! The first request after the token has expired renews it. Providers that rotate refresh tokens
//! revoke the login when one is used twice. So a session has one renewal at a time, and that runs to
//! its end even if the browser cancels the request.

use std::sync::Arc;
use std::time::Duration;

use strandline_auth::{Secret, Token};
use strandline_protocol::clock::Clock;
use strandline_supervisor::spawn_owned;
use tokio::sync::Mutex;

use super::provider::{Failure, Grant, Provider, unavailable};

/// The tokens of one session.
#[derive(Debug, Clone)]
pub(crate) struct Renewal(Arc<Mutex<Tokens>>);

#[derive(Debug)]
struct Tokens {
    current: Token,
    refresh_token: Secret,
}

impl Renewal {
    /// `None` if the provider has issued no refresh token.
    pub(super) fn of(grant: Grant) -> Option<Self> {
        let tokens = Tokens { current: grant.token, refresh_token: grant.refresh_token? };
        Some(Self(Arc::new(Mutex::new(tokens))))
    }

    /// Renews the token if it has expired, and returns the groups that it lists.
    pub(super) async fn keep_valid(
        &self,
        provider: Provider,
        clock: &dyn Clock,
    ) -> Result<Vec<String>, Failure> {
        let mut tokens = Arc::clone(&self.0).lock_owned().await;
        if !time_left(&tokens.current, clock).is_zero() {
            return Ok(tokens.current.groups.clone());
        }
        let renewing = spawn_owned(async move {
            let grant = provider.refresh(&tokens.refresh_token).await?;
            if grant.token.subject != tokens.current.subject {
                return Err(Failure::Refused("The renewed token names another user.".to_owned()));
            }
            tokens.current = grant.token;
            if let Some(rotated) = grant.refresh_token {
                tokens.refresh_token = rotated;
            }
            Ok(tokens.current.groups.clone())
        });
        renewing.await.map_err(unavailable)?
    }
}

pub(super) fn time_left(token: &Token, clock: &dyn Clock) -> Duration {
    let now = Duration::from_millis(u64::try_from(clock.unix_millis()).unwrap_or(0));
    token.expires.saturating_sub(now)
}
