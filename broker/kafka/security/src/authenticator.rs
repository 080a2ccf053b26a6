//! How clients of a listener log in.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use strandline_auth::{LoginModule, Mechanism, PlainMessage, SaslError, Secret};
use strandline_settings::ListenerSettings;
use strandline_settings::own_settings::TENANT_USERS;
use strandline_settings::security_settings::{
    CONNECTION_FAILED_AUTHENTICATION_DELAY_MS, CONNECTIONS_MAX_REAUTH_MS, PLAIN_SASL_JAAS_CONFIG,
    SASL_ENABLED_MECHANISMS, SASL_PLAIN_WITHOUT_TLS,
};

use super::authorizer::Caller;
use super::password_checks::Origin;
use super::principal::{InvalidTenant, Principal, Tenant};
use super::token_verifier::TokenVerifier;
use super::users::Users;

/// Beginning of an option that adds a user.
const USER: &str = "user_";

/// Why a password does not log its user in.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// Or there is no such user.
    #[error("{}", SaslError::InvalidCredentials)]
    Wrong,
    /// The user cannot log in from this address. The password was not checked.
    #[error("{0}")]
    Address(String),
    #[error("too many logins are waiting for their passwords to be checked; try again")]
    Busy,
}

/// The mechanisms of a listener, and what they need.
#[derive(Debug)]
pub struct Authenticator {
    mechanisms: Vec<Mechanism>,
    /// Clients must log in again after this time.
    pub(super) session_max: Option<Duration>,
    refusal_delay: Duration,
    /// Whether users name their tenant.
    users_have_tenants: bool,
    /// Users of `plain.sasl.jaas.config`.
    passwords: BTreeMap<String, Secret>,
    tokens: Option<TokenVerifier>,
}

impl Authenticator {
    /// Reads the settings of a listener with SASL.
    ///
    /// # Errors
    /// One line with listener and setting.
    pub fn open(settings: ListenerSettings<'_>, with_tls: bool) -> Result<Self, String> {
        let listener = settings.listener();
        let failed = |reason: String| format!("listener {listener}: {reason}");
        let named = settings.get(&SASL_ENABLED_MECHANISMS);
        let mut mechanisms: Vec<Mechanism> =
            named.iter().filter_map(|name| Mechanism::from_name(name)).collect();
        if !with_tls && !settings.get(&SASL_PLAIN_WITHOUT_TLS) {
            mechanisms.retain(|mechanism| *mechanism != Mechanism::Plain);
        }
        if mechanisms.is_empty() {
            return Err(failed(format!(
                "PLAIN sends passwords in clear text, and this listener has no TLS. Use \
                 SASL_SSL, a SCRAM mechanism, or {}",
                SASL_PLAIN_WITHOUT_TLS.name
            )));
        }
        let tokens = mechanisms.contains(&Mechanism::OauthBearer);
        let tokens = tokens.then(|| TokenVerifier::open(settings)).transpose().map_err(failed)?;
        let users_have_tenants = settings.get(&TENANT_USERS);
        let passwords = passwords(settings).map_err(failed)?;
        for user in passwords.keys() {
            let placed = Principal::user(user).resolve_tenant(users_have_tenants);
            placed.map_err(|error| failed(format!("{}: {error}", PLAIN_SASL_JAAS_CONFIG.name)))?;
        }
        let session_max = u64::try_from(settings.get(&CONNECTIONS_MAX_REAUTH_MS)).unwrap_or(0);
        Ok(Self {
            mechanisms,
            session_max: (session_max > 0).then(|| Duration::from_millis(session_max)),
            refusal_delay: settings.get(&CONNECTION_FAILED_AUTHENTICATION_DELAY_MS),
            users_have_tenants,
            passwords,
            tokens,
        })
    }

    /// The mechanisms that clients can use.
    pub fn mechanisms(&self) -> &[Mechanism] {
        &self.mechanisms
    }

    /// The tenant of a user that has proved its name, and its principal there.
    pub(super) fn place(&self, user: Principal) -> Result<(Tenant, Principal), InvalidTenant> {
        user.resolve_tenant(self.users_have_tenants)
    }

    /// The tenant and principal of a client that claims this user name.
    pub fn claimed(&self, user: &str) -> (Tenant, Principal) {
        let principal = Principal::user(user);
        principal
            .clone()
            .resolve_tenant(self.users_have_tenants)
            .unwrap_or_else(|_| (Tenant::default(), principal))
    }

    /// Verifies tokens; `None` without OAUTHBEARER.
    pub fn tokens(&self) -> Option<&TokenVerifier> {
        self.tokens.as_ref()
    }

    /// Waits before a client is told that it is refused.
    pub async fn delay_refusal(&self) {
        tokio::time::sleep(self.refusal_delay).await;
    }

    /// Checks a password, and returns the value for [`Users::has_password_keys`]. A refusal takes as
    /// long for a user that does not exist. The caller must also check [`Users::refusal`].
    ///
    /// # Errors
    /// See [`PasswordError`].
    pub async fn verify(
        &self,
        users: &Users,
        login: &PlainMessage,
        origin: Origin,
    ) -> Result<Vec<u8>, PasswordError> {
        let tenant = self.check_address(users, &login.user, origin.host)?;
        users.verify_password(&tenant, login, origin, self.is_configured(login)).await
    }

    /// The tenant of `user`, if that user may try a password from `host`.
    pub(super) fn check_address(
        &self,
        users: &Users,
        user: &str,
        host: IpAddr,
    ) -> Result<Tenant, PasswordError> {
        let (tenant, principal) = self.claimed(user);
        let caller = Caller { principal: &principal, tenant: &tenant, host };
        users
            .admission
            .refusal_of_address(caller)
            .map(PasswordError::Address)
            .map_or(Ok(tenant), Err)
    }

    /// Whether `plain.sasl.jaas.config` has this user with this password.
    pub(super) fn is_configured(&self, login: &PlainMessage) -> bool {
        self.passwords.get(&login.user) == Some(&login.password)
    }
}

fn passwords(settings: ListenerSettings<'_>) -> Result<BTreeMap<String, Secret>, String> {
    let Some(text) = settings.get(&PLAIN_SASL_JAAS_CONFIG) else {
        return Ok(BTreeMap::new());
    };
    let module = LoginModule::parse(text.reveal())
        .map_err(|reason| format!("{}: {reason}", PLAIN_SASL_JAAS_CONFIG.name))?;
    if module.name() != "PlainLoginModule" {
        let name = PLAIN_SASL_JAAS_CONFIG.name;
        return Err(format!("{name}: only PlainLoginModule is supported"));
    }
    let options = module.options.into_iter();
    let user = |(name, password): (String, String)| {
        Some((name.strip_prefix(USER)?.to_owned(), Secret::new(password)))
    };
    Ok(options.filter_map(user).collect())
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    fn open(with_tls: bool, sets: &[&str]) -> Result<Authenticator, String> {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        for set in sets {
            loader.set(set).unwrap();
        }
        Authenticator::open(loader.finish().unwrap().of_listener("A"), with_tls)
    }

    #[test]
    fn plain_needs_tls_or_a_permission() {
        let both = "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256";
        assert_eq!(open(true, &[both]).unwrap().mechanisms().len(), 2);
        assert_eq!(open(false, &[both]).unwrap().mechanisms().len(), 1);
        let plain = "sasl.enabled.mechanisms=PLAIN";
        assert!(open(false, &[plain]).unwrap_err().contains("this listener has no TLS"));
        open(false, &[plain, "sasl.plain.without.tls=true"]).unwrap();
    }

    #[test]
    fn users_of_kafka_are_taken_over() {
        let jaas = "plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
                    username=\"admin\" password=\"x\" user_alice=\"a=b;c\";";
        let authenticator = open(true, &[jaas]).unwrap();
        assert_eq!(authenticator.passwords["alice"], Secret::new("a=b;c"));
        assert_eq!(authenticator.passwords.len(), 1);
        let error = open(true, &["plain.sasl.jaas.config=X required secret;"]).unwrap_err();
        assert!(error.contains("plain.sasl.jaas.config") && !error.contains("secret"), "{error}");
    }

    #[test]
    fn tokens_need_keys() {
        let error = open(true, &["sasl.enabled.mechanisms=OAUTHBEARER"]).unwrap_err();
        assert!(error.contains("sasl.oauthbearer.jwks.endpoint.url"), "{error}");
    }
}
