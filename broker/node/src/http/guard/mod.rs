//! Decides who sends a request to the admin port, with the same users as the Kafka protocol.
//!
//! `listener.security.protocol.map` can have an entry for `ADMIN`. SSL encrypts the port, and a
//! client's certificate is its login. With SASL_SSL, clients send a username and password (HTTP
//! Basic) or a token (Bearer). Without an entry, the port asks for a login as soon as a client
//! listener does or an authorizer is set: that of the clients, or the [`LocalToken`].
//!
//! Requests that a foreign web page has caused are refused in any case ([`Origins`]). Logins,
//! refusals and changes go to the audit log, as on the ports for clients.
//!
//! The port for records has a guard of its own under the name `HTTP`, without the local token and
//! without `admin.anonymous`.

mod check;
mod credentials;
mod local_token;
mod oauth;
mod origin;
mod visitor;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::http::HeaderMap;
use strandline_admin_api::{Code, Problem, Result};
use strandline_security::{Authenticator, Principal, Proxies, ServerTls};
use strandline_settings::broker_settings::{AUTHORIZER_CLASS_NAME, LISTENER_SECURITY_PROTOCOL_MAP};
use strandline_settings::listeners::{ADMIN, HTTP};
use strandline_settings::own_settings::{ADMIN_ANONYMOUS, METRICS_ALLOWED_NETWORKS, TENANT_USERS};
use strandline_settings::{AddressRange, Settings};

pub(super) use self::check::Names;
use self::credentials::{Credentials, Refusal};
use self::local_token::LocalToken;
use self::origin::Origins;
use self::visitor::Standing;
pub(super) use self::visitor::{Introduction, ONLY_INSPECTS, Visitor};
use super::listener::Peer;
use crate::stages::{Access, Joined, STARTING, Stages};
use strandline_broker::api::{Listener, SecurityProtocol, secured, security_protocol};

/// TLS and login of an HTTP port.
#[derive(Debug, Clone)]
pub(super) struct Guard {
    /// [`ADMIN`] or [`HTTP`].
    name: &'static str,
    pub(super) tls: Option<Arc<ServerTls>>,
    pub(super) proxies: Proxies,
    /// That of the port itself.
    pub(super) authenticator: Option<Arc<Authenticator>>,
    /// That of the first client listener with SASL.
    client_authenticator: Option<Arc<Authenticator>>,
    /// Whether a client listener asks for a login, or an authorizer is set.
    is_cluster_secured: bool,
    admits_anonymous: bool,
    /// `metrics.allowed.networks`.
    metrics_networks: Arc<[AddressRange]>,
    users_have_tenants: bool,
    local_token: Option<Arc<LocalToken>>,
    origins: Arc<Origins>,
    stages: Arc<Stages>,
}

impl Guard {
    /// The guard of the admin port at `address`, beside the listeners of `clients`.
    ///
    /// # Errors
    /// If a setting for TLS or SASL cannot be used.
    pub(super) fn open(
        settings: &Settings,
        address: SocketAddr,
        clients: &[&Listener],
        stages: Arc<Stages>,
    ) -> Result<Self, String> {
        let mut guard = Self::named(ADMIN, settings, Origins::new(settings), clients, stages)?;
        guard.admits_anonymous = settings.get(&ADMIN_ANONYMOUS);
        let networks = settings.get(&METRICS_ALLOWED_NETWORKS);
        guard.metrics_networks = networks.iter().filter_map(|it| AddressRange::parse(it)).collect();
        guard.local_token = (guard.is_cluster_secured && guard.tls.is_none())
            .then(|| Arc::new(LocalToken::create(&settings.data_dir(), address)));
        Ok(guard)
    }

    /// The same for `http.listener`.
    pub(super) fn for_records(
        settings: &Settings,
        clients: &[&Listener],
        stages: Arc<Stages>,
    ) -> Result<Self, String> {
        Self::named(HTTP, settings, Origins::for_records(settings), clients, stages)
    }

    fn named(
        name: &'static str,
        settings: &Settings,
        origins: Origins,
        clients: &[&Listener],
        stages: Arc<Stages>,
    ) -> Result<Self, String> {
        let map = settings.get(&LISTENER_SECURITY_PROTOCOL_MAP);
        let is_own = |item: &String| {
            item.split_once(':').is_some_and(|(entry, _)| entry.eq_ignore_ascii_case(name))
        };
        let protocol = match map.iter().any(is_own) {
            true => security_protocol(settings, name)?,
            false => SecurityProtocol::Plaintext,
        };
        if protocol == SecurityProtocol::SaslPlaintext {
            return Err(format!("{name}: passwords require TLS on {}; use SASL_SSL", title(name)));
        }
        let (tls, authenticator) = secured(settings, name, protocol)?;
        let client_authenticator = clients.iter().find_map(|of| of.authenticator.clone());
        let is_cluster_secured = client_authenticator.is_some()
            || clients.iter().filter_map(|of| of.tls.as_ref()).any(|tls| tls.needs_certificate())
            || !settings.get(&AUTHORIZER_CLASS_NAME).is_empty();
        Ok(Self {
            name,
            tls,
            proxies: Proxies::new(settings.of_listener(name)),
            authenticator,
            client_authenticator,
            is_cluster_secured,
            admits_anonymous: false,
            metrics_networks: Arc::default(),
            users_have_tenants: settings.get(&TENANT_USERS),
            local_token: None,
            origins: Arc::new(origins),
            stages,
        })
    }

    /// What the operator should know about the port at `address`, if anyone may use it.
    pub(super) fn warning(&self, address: SocketAddr) -> Option<String> {
        let needs_certificate = self.tls.as_ref().is_some_and(|tls| tls.needs_certificate());
        if self.authenticator.is_some() || needs_certificate {
            return None;
        }
        if self.is_cluster_secured {
            return self.admits_anonymous.then(|| {
                format!(
                    "{} is set: anyone who can reach the admin port {address} can inspect and \
                     change the broker without a login",
                    ADMIN_ANONYMOUS.name
                )
            });
        }
        (!address.ip().is_loopback()).then(|| {
            format!(
                "the admin port {address} has no authentication: anyone who can reach it can \
                 inspect and change the broker. Require a login with ADMIN:SASL_SSL in {}, or \
                 block the port with a firewall",
                LISTENER_SECURITY_PROTOCOL_MAP.name
            )
        })
    }

    /// Whether other machines can use the port at `address` without a login.
    pub(super) fn is_open_at(&self, address: SocketAddr) -> bool {
        !self.is_cluster_secured && self.warning(address).is_some()
    }

    /// Records a client that has not got as far as a request.
    pub(super) fn login_refused(&self, host: IpAddr, reason: &str) {
        if let Some(access) = self.stages.access() {
            access.audit.login_refused(None, host, self.name, reason);
        }
    }

    pub(super) fn has_listed_origin(&self, headers: &HeaderMap) -> bool {
        self.origins.is_listed(headers)
    }

    /// As [`Self::admit`], for requests without a session that would refuse strangers.
    pub(super) async fn admit_or_refuse(
        &self,
        peer: &Peer,
        headers: &HeaderMap,
    ) -> Result<Visitor> {
        let visitor = self.admit(peer, headers, String::new()).await?;
        let has_passwords = self.authenticator.is_some() || self.client_authenticator.is_some();
        let problem = match &visitor.standing {
            Standing::Foreign(reason) => Code::Forbidden.because(reason),
            Standing::Unknown if has_passwords => Code::Unauthenticated
                .because("a login is required: send a password (HTTP Basic) or a token (Bearer)"),
            Standing::Unknown => Code::Unauthenticated.because(
                "a login is required: a client certificate with HTTP:SSL in \
                 listener.security.protocol.map, or a password with HTTP:SASL_SSL",
            ),
            Standing::User | Standing::Unchecked | Standing::Owner => return Ok(visitor),
        };
        self.login_refused(visitor.host, &problem.detail);
        Err(problem)
    }

    /// The sender of the request `asked`.
    ///
    /// # Errors
    /// If its login is wrong, or its user is refused, as that of a suspended tenant is.
    async fn admit(&self, peer: &Peer, headers: &HeaderMap, asked: String) -> Result<Visitor> {
        let host = peer.address.ip();
        let anonymous = Visitor::user(Default::default(), host, &self.stages);
        let anonymous = Visitor { asked: Some(asked), ..anonymous };
        if let Err(reason) = self.origins.check(headers, host, self.tls.is_some()) {
            return Ok(Visitor { standing: Standing::Foreign(reason.to_owned()), ..anonymous });
        }
        let credentials = Credentials::read(headers);
        if let (Some(Credentials::Local(claimed)), Some(token)) = (&credentials, &self.local_token)
            && token.accepts(claimed, host)
        {
            let user = (Default::default(), Principal::owner());
            return Ok(Visitor { user, standing: Standing::Owner, ..anonymous });
        }
        let has_certificate = peer.principal != Principal::anonymous();
        let is_optional = has_certificate || !self.is_cluster_secured || self.admits_anonymous;
        // With `admin.anonymous`, a login that could not be accepted is ignored.
        let is_acceptable = self.tls.is_some() || self.origins.is_trusted(headers, host);
        let is_ignored = has_certificate || (self.admits_anonymous && !is_acceptable);
        let of_clients = self.client_authenticator.as_ref().filter(|_| !is_ignored);
        let login = self.authenticator.as_ref().or(of_clients).zip(credentials);
        if login.is_none() && (self.authenticator.is_some() || !is_optional) {
            return Ok(Visitor { standing: Standing::Unknown, ..anonymous });
        }
        let is_guest = self.is_cluster_secured && login.is_none() && !has_certificate;
        if login.is_none() && self.tls.is_none() {
            return Ok(Visitor { standing: Standing::Unchecked, is_guest, ..anonymous });
        }
        let starting = |_| Code::Unavailable.because(STARTING);
        let Joined { access, .. } = self.stages.joined().map_err(starting)?;
        let principal = match &login {
            None => Ok(peer.principal.clone()),
            Some(_) if !is_acceptable => {
                let text = format!(
                    "passwords and tokens from other machines require TLS on {}: add {}:SASL_SSL \
                     to listener.security.protocol.map",
                    title(self.name),
                    self.name
                );
                access.audit.login_refused(None, host, self.name, &text);
                return Err(Code::Forbidden.because(text));
            }
            Some((authenticator, login)) => login.verify(authenticator, &access.users, peer).await,
        };
        let user = principal.and_then(|principal| {
            principal
                .resolve_tenant(self.users_have_tenants)
                .map_err(|error| error.to_string().into())
        });
        let visitor = match user {
            Ok(user) => Visitor { user, is_guest, ..anonymous },
            Err(refusal) => return Err(refuse_login(access, self.name, login, host, refusal).await),
        };
        if let Some(reason) = access.users.refusal(visitor.caller()) {
            access.audit.login_refused(Some(&visitor.user), host, self.name, &reason);
            access.users.pace_refusal(visitor.caller()).await;
            return Err(Code::Forbidden.because(reason));
        }
        if visitor.user.1 != Principal::anonymous() && peer.is_new(&visitor.user) {
            access.audit.logged_in(visitor.caller(), self.name);
        }
        Ok(visitor)
    }
}

fn title(name: &str) -> &'static str {
    if name == ADMIN { "the admin port" } else { "the HTTP port" }
}

async fn refuse_login(
    access: &Access,
    listener: &str,
    login: Option<(&Arc<Authenticator>, Credentials)>,
    host: IpAddr,
    Refusal { code, reason }: Refusal,
) -> Problem {
    let claimed = login.as_ref().and_then(|(of, login)| Some(of.claimed(login.user()?)));
    access.audit.login_refused(claimed.as_ref(), host, listener, &reason);
    if let Some((authenticator, _)) = login {
        authenticator.delay_refusal().await;
    }
    if code == Code::Unauthenticated && claimed.is_some() {
        let users = &access.users;
        let confirmed = async { users.confirm_refusal(users.begin_login().await).await };
        if let Err(stale) = Box::pin(confirmed).await {
            return Code::Unavailable.because(format!("the login has failed, but {stale}"));
        }
    }
    match code {
        Code::Unauthenticated => code.because("the username, password or token is wrong"),
        _ => code.because(reason),
    }
}
