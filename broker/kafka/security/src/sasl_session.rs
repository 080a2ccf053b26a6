//! The SASL exchange of one connection, and the lifetime of its session.
//!
//! ```text
//! idle ──select──▶ selected ──token──▶ scram ──token──▶ idle, logged in
//!                     │ PLAIN, OAUTHBEARER ─────────────▶ idle, logged in
//!                     └ invalid OAUTHBEARER ──▶ refused ──token──▶ failed
//! ```
//!
//! Any error leads to failed. An authenticated client can begin again (KIP-368), as the same user only.
//! It then has the groups of its new token.
//! A login with a password from the metadata lasts only as long as that password.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_auth::{
    BearerMessage, ClientFirst, Mechanism, PlainMessage, REFUSED_TOKEN, SaslError, ScramServer,
};
use strandline_protocol::ApiKey;
use strandline_protocol::clock::Clock;

use super::authenticator::Authenticator;
use super::authorizer::Caller;
use super::password_watch::PasswordWatch;
use super::principal::{Principal, Tenant};
use super::users::{KnownUsers, Users};

/// Where an exchange is.
#[derive(Debug, Default)]
enum Exchange {
    #[default]
    Idle,
    /// The client has chosen a mechanism.
    Chosen(Mechanism),
    /// The client has to prove that it knows the password, or the former one during an overlap.
    Scram { user: String, candidates: Vec<(ScramServer, PasswordKeys)> },
    /// The client has to confirm that its token is refused.
    RefusedToken { reason: String },
}

/// [`Users::password_keys`] at the beginning of an exchange.
struct PasswordKeys(Vec<u8>);

impl std::fmt::Debug for PasswordKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("[hidden]")
    }
}

/// A successful login.
#[derive(Debug, Clone)]
struct Login {
    principal: Principal,
    /// The end, on the broker's monotonic clock.
    expires: Option<Duration>,
    /// `None` for tokens, and for passwords in the settings.
    password: Option<Arc<PasswordWatch>>,
}

#[derive(Debug, Default)]
struct State {
    exchange: Exchange,
    /// From the beginning of the exchange.
    known_users: KnownUsers,
    login: Option<Login>,
    /// The user name that the client claims.
    claimed: Option<String>,
    /// Why the exchange has failed; the connection ends.
    failure: Option<String>,
    /// The client sends tokens without a request around them (SaslHandshake version 0).
    sends_bare_tokens: bool,
}

/// The answer to a token of the client.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// The client has to answer this.
    Challenge(Vec<u8>),
    /// The client is authenticated.
    Done {
        /// The last message of the mechanism, may be empty.
        message: Vec<u8>,
        /// The client has to log in again within this time; zero is never.
        lifetime: Duration,
    },
    /// The client is refused, with the text for it.
    Failed(String),
    /// As `Failed`, but this broker may not know the password yet, so the client should try again.
    Undecided(String),
}

/// The client wants a mechanism that the listener does not have.
#[derive(Debug, PartialEq, Eq)]
pub struct UnknownMechanism;

/// The logins of one connection.
#[derive(Debug)]
pub struct SaslSession {
    authenticator: Arc<Authenticator>,
    host: IpAddr,
    state: Mutex<State>,
}

impl SaslSession {
    pub fn new(authenticator: Arc<Authenticator>, host: IpAddr) -> Self {
        Self { authenticator, host, state: Mutex::default() }
    }

    /// The mechanisms that the client can choose from.
    pub fn mechanisms(&self) -> &[Mechanism] {
        self.authenticator.mechanisms()
    }

    /// Begins an exchange. With `bare_tokens` the next frames are tokens.
    ///
    /// # Errors
    /// If the listener does not have the mechanism.
    pub fn select_mechanism(&self, name: &str, bare_tokens: bool) -> Result<(), UnknownMechanism> {
        let mechanism = Mechanism::from_name(name).filter(|one| self.mechanisms().contains(one));
        let mechanism = mechanism.ok_or(UnknownMechanism)?;
        let mut state = self.state.lock();
        state.exchange = Exchange::Chosen(mechanism);
        state.known_users = KnownUsers::default();
        state.sends_bare_tokens = bare_tokens;
        Ok(())
    }

    /// Whether the next frame is a token and not a request.
    pub fn sends_bare_tokens(&self) -> bool {
        self.state.lock().sends_bare_tokens
    }

    /// The principal of the client, or why it was refused; `None` while the exchange is in
    /// progress.
    pub fn outcome(&self) -> Option<Result<Principal, String>> {
        let state = self.state.lock();
        match (&state.failure, &state.login) {
            (Some(reason), _) => Some(Err(reason.clone())),
            (None, Some(login)) => Some(Ok(login.principal.clone())),
            (None, None) => None,
        }
    }

    /// The password that the client has logged in with, if it is one from the metadata.
    pub fn password(&self) -> Option<Arc<PasswordWatch>> {
        self.state.lock().login.as_ref()?.password.clone()
    }

    /// The identity that the client last claimed. After a failed login, it is unverified.
    pub fn claimed(&self) -> Option<(Tenant, Principal)> {
        let user = self.state.lock().claimed.clone()?;
        Some(self.authenticator.claimed(&user))
    }

    /// Why an authenticated client is disconnected when it sends a request at `now`, on the broker's monotonic clock.
    pub fn disconnect_reason(&self, api: ApiKey, now: Duration) -> Option<&'static str> {
        let state = self.state.lock();
        if state.failure.is_some() {
            return Some("the client failed to re-authenticate");
        }
        let expires = state.login.as_ref().and_then(|login| login.expires)?;
        let authenticates = matches!(api, ApiKey::SaslHandshake | ApiKey::SaslAuthenticate);
        let is_late = expires < now && !authenticates;
        is_late.then_some("the client did not re-authenticate in time")
    }

    /// Answers a token of the client. A refusal is delayed, which slows down password guessing.
    pub async fn authenticate(&self, users: &Users, clock: &dyn Clock, token: &[u8]) -> Step {
        let exchange = std::mem::take(&mut self.state.lock().exchange);
        let answer = match self.advance(exchange, users, clock, token).await {
            Ok(Advanced::Challenge(exchange, message)) => {
                self.state.lock().exchange = exchange;
                return Step::Challenge(message);
            }
            Ok(Advanced::Done { user, message, proof }) => {
                self.finish(users, &user, message, proof, clock.monotonic())
            }
            Err(reason) => Err(reason),
        };
        match answer {
            Ok(done) => done,
            Err(reason) => {
                self.state.lock().failure = Some(reason.clone());
                self.authenticator.delay_refusal().await;
                let known_users = self.state.lock().known_users;
                match users.confirm_refusal(known_users).await {
                    Ok(()) => Step::Failed(reason),
                    Err(error) => Step::Undecided(format!("{reason}, but {error}; try again")),
                }
            }
        }
    }

    async fn advance(
        &self,
        exchange: Exchange,
        users: &Users,
        clock: &dyn Clock,
        token: &[u8],
    ) -> Result<Advanced, String> {
        let text = |error: SaslError| error.to_string();
        if matches!(exchange, Exchange::Chosen(Mechanism::Plain | Mechanism::Scram(_))) {
            let known_users = users.begin_login().await;
            self.state.lock().known_users = known_users;
        }
        match exchange {
            Exchange::Idle => Err("no SASL mechanism was selected".to_owned()),
            Exchange::Chosen(Mechanism::Plain) => {
                let login = PlainMessage::decode(token).map_err(text)?;
                let user = login.user.clone();
                self.claim(&user);
                let keys = self.authenticator.verify(users, &login, self.host.into()).await;
                let keys = keys.map_err(|error| error.to_string())?;
                if self.authenticator.is_configured(&login) {
                    return Ok(Advanced::Done {
                        user,
                        message: Vec::new(),
                        proof: Proof::Settings,
                    });
                }
                Advanced::with_password(users, user, &PasswordKeys(keys), Vec::new())
            }
            Exchange::Chosen(Mechanism::Scram(hash)) => {
                let first = ClientFirst::decode(token).map_err(text)?;
                let user = first.user().to_owned();
                self.claim(&user);
                let allowed = self.authenticator.check_address(users, &user, self.host);
                allowed.map_err(|error| error.to_string())?;
                let (current, former) = users.passwords(&user, hash);
                let (server, challenge) = first.challenge(hash, current.credential);
                let former =
                    former.map(|of| (server.with_credential(of.credential), PasswordKeys(of.keys)));
                let candidates = std::iter::once((server, PasswordKeys(current.keys)));
                let candidates = candidates.chain(former).collect();
                Ok(Advanced::Challenge(Exchange::Scram { user, candidates }, challenge))
            }
            Exchange::Scram { user, candidates } => {
                for (server, keys) in candidates {
                    match server.finish(token) {
                        Ok(message) => return Advanced::with_password(users, user, &keys, message),
                        Err(SaslError::InvalidCredentials) => {}
                        Err(error) => return Err(text(error)),
                    }
                }
                Err(text(SaslError::InvalidCredentials))
            }
            Exchange::Chosen(Mechanism::OauthBearer) => {
                let message = BearerMessage::decode(token).map_err(text)?;
                match self.verify(&message, clock).await {
                    Ok(done) => Ok(done),
                    Err(reason) => {
                        let exchange = Exchange::RefusedToken { reason };
                        Ok(Advanced::Challenge(exchange, REFUSED_TOKEN.to_vec()))
                    }
                }
            }
            Exchange::RefusedToken { reason } => Err(reason),
        }
    }

    fn claim(&self, user: &str) {
        self.state.lock().claimed = Some(user.to_owned());
    }

    async fn verify(&self, message: &BearerMessage, clock: &dyn Clock) -> Result<Advanced, String> {
        let verifier = self.authenticator.tokens().ok_or("tokens are not accepted here")?;
        let token = verifier.verify(message.token.reveal()).await;
        let token = token.map_err(|error| error.to_string())?;
        self.claim(&token.subject);
        if message.authorization_id.as_ref().is_some_and(|id| *id != token.subject) {
            return Err(SaslError::AuthorizationId.to_string());
        }
        let now = Duration::from_millis(u64::try_from(clock.unix_millis()).unwrap_or(0));
        // Clocks may differ.
        let left = token.expires.saturating_sub(now).max(Duration::from_millis(1));
        Ok(Advanced::Done {
            user: token.subject,
            message: Vec::new(),
            proof: Proof::Token { left, groups: token.groups },
        })
    }

    fn finish(
        &self,
        users: &Users,
        user: &str,
        message: Vec<u8>,
        proof: Proof,
        now: Duration,
    ) -> Result<Step, String> {
        let (token_lifetime, groups, password) = match proof {
            Proof::Password(password) => (None, Vec::new(), Some(password)),
            Proof::Settings => (None, Vec::new(), None),
            Proof::Token { left, groups } => (Some(left), groups, None),
        };
        let principal = Principal::user(user).with_groups(groups);
        let (tenant, placed) =
            self.authenticator.place(principal.clone()).map_err(|error| error.to_string())?;
        let mut state = self.state.lock();
        if let Some(login) = &state.login {
            if !login.principal.is_same_user(&principal) {
                return Err("re-authentication cannot change the user of a connection".to_owned());
            }
            // The connection checks this after its first login, as it does for a certificate.
            let caller = Caller { principal: &placed, tenant: &tenant, host: self.host };
            users.refusal(caller).map_or(Ok(()), Err)?;
        }
        // The connection watches only the password of its first login.
        if password.is_some() && state.login.as_ref().is_some_and(|login| login.password.is_none())
        {
            return Err("re-authentication cannot change to another kind of credential".to_owned());
        }
        let lifetime = [token_lifetime, self.authenticator.session_max].into_iter().flatten().min();
        let expires = lifetime.map(|lifetime| now.saturating_add(lifetime));
        state.login = Some(Login { principal, expires, password });
        state.sends_bare_tokens = false;
        Ok(Step::Done { message, lifetime: lifetime.unwrap_or_default() })
    }
}

/// An exchange after a token that is not refused.
enum Advanced {
    Challenge(Exchange, Vec<u8>),
    Done { user: String, message: Vec<u8>, proof: Proof },
}

/// What a client has proved its name with.
enum Proof {
    Password(Arc<PasswordWatch>),
    /// A password in `plain.sasl.jaas.config`.
    Settings,
    Token {
        left: Duration,
        groups: Vec<String>,
    },
}

impl Advanced {
    /// Fails if the password was changed during the exchange.
    fn with_password(
        users: &Users,
        user: String,
        keys: &PasswordKeys,
        message: Vec<u8>,
    ) -> Result<Self, String> {
        match users.watch_password(&user, &keys.0) {
            Some(password) => Ok(Self::Done { user, message, proof: Proof::Password(password) }),
            None => Err(SaslError::InvalidCredentials.to_string()),
        }
    }
}
