//! Decides which user a request belongs to, or that the browser must log in first.

use std::net::IpAddr;

use strandline_security::Principal;
use strandline_settings::listeners::ADMIN;
use strandline_settings::own_settings::{CONSOLE_HOSTS, CONSOLE_TRUSTED_PROXIES, TENANT_USERS};

use super::provider::{Failure, Provider};
use super::proxies::client_address;
use crate::console::Login;
use crate::error::{Error, Result};
use crate::node::User;
use crate::request::Incoming;

/// The path prefix of the login pages.
pub(crate) const PATH: &str = "/console/login";

/// The purpose of the signature in forms.
pub(crate) const CSRF: &str = "csrf";

#[derive(Debug)]
pub(crate) enum Admission {
    User {
        user: User,
        has_session: bool,
    },
    /// Has to log in first.
    Unknown(Login),
}

/// Also replaces the address of a trusted proxy in `incoming` with that of its client.
pub(crate) async fn admit(incoming: &mut Incoming<'_>) -> Result<Admission> {
    let proxies = incoming.console.options.settings.get(&CONSOLE_TRUSTED_PROXIES);
    incoming.peer.host = client_address(incoming.peer.host, &incoming.headers, &proxies)?;
    let incoming = &*incoming;
    let (console, port, peer) = (incoming.console, incoming.port, &incoming.peer);
    let admitted = |principal, has_session| {
        Ok(Admission::User { user: user(incoming, principal)?, has_session })
    };
    if port.login.is_none() && peer.principal != Principal::anonymous() {
        return admitted(peer.principal.clone(), false);
    }
    let login = port.login.as_ref().or(console.options.client_login.as_ref());
    let is_protected = peer.has_tls && login.is_some();
    if !is_protected && !is_trusted(incoming) {
        return Err(Error::forbidden(
            "Without TLS and a login, the console is available only from this machine, as \
             localhost or 127.0.0.1. Add ADMIN:SASL_SSL to listener.security.protocol.map, or add \
             the host name that you use to console.hosts.",
        ));
    }
    match login {
        Some(login) => match session_user(incoming, login).await? {
            Some(principal) => admitted(principal, true),
            None => Ok(Admission::Unknown(login.clone())),
        },
        None if console.options.clients_need_certificate => Err(Error::forbidden(
            "Clients of this broker need a certificate, and so does the console. Add ADMIN:SSL to \
             listener.security.protocol.map, and install a client certificate in the browser.",
        )),
        None => admitted(Principal::anonymous(), false),
    }
}

pub(super) fn user(incoming: &Incoming<'_>, principal: Principal) -> Result<User> {
    let placed = principal.resolve_tenant(incoming.console.options.settings.get(&TENANT_USERS));
    let (tenant, principal) = placed.map_err(|error| Error::forbidden(error.to_string()))?;
    let user = User { tenant, principal, host: incoming.peer.host };
    if let Some(reason) = incoming.console.options.users.refusal(user.caller()) {
        return Err(Error::forbidden(format!("Access is refused: {reason}.")));
    }
    Ok(user)
}

/// The user of the browser's session. A session ends when its user gets another password or is
/// deleted, and when the identity provider refuses to renew its token.
async fn session_user(incoming: &Incoming<'_>, login: &Login) -> Result<Option<Principal>> {
    let (options, sessions) = (&incoming.console.options, &incoming.console.sessions);
    let Some(user) = sessions.user(&incoming.browser) else { return Ok(None) };
    if !options.users.has_password_keys(&user.name, &user.password_keys) {
        sessions.end(&incoming.browser);
        return Ok(None);
    }
    let principal = Principal::user(&user.name);
    let Some(renewal) = &user.renewal else { return Ok(Some(principal.with_groups(user.groups))) };
    let Some(provider) = Provider::of(&options.settings, login) else { return Ok(None) };
    match renewal.keep_valid(provider, &*options.clock).await {
        Ok(groups) => Ok(Some(principal.with_groups(groups))),
        Err(Failure::Refused(reason)) => {
            sessions.end(&incoming.browser);
            let (claimed, audit) = (login.authenticator.claimed(&user.name), &options.usages.audit);
            audit.login_refused(Some(&claimed), incoming.peer.host, ADMIN, &reason);
            Ok(None)
        }
        Err(unavailable) => Err(unavailable.into()),
    }
}

fn is_trusted(incoming: &Incoming<'_>) -> bool {
    let named = incoming.console.options.settings.get(&CONSOLE_HOSTS);
    is_trusted_host(incoming.header("host"), incoming.peer.host, &named)
}

fn is_trusted_host(header: &str, peer: IpAddr, named: &[String]) -> bool {
    let host = match header.rsplit_once(':') {
        Some((host, port)) if port.parse::<u16>().is_ok() => host,
        _ => header,
    };
    let host = host.trim_matches(['[', ']']);
    let is_loopback = host.eq_ignore_ascii_case("localhost")
        || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
    (is_loopback && peer.to_canonical().is_loopback())
        || named.iter().any(|name| name.eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_this_machine_and_named_hosts_are_trusted() {
        let (here, there) = (IpAddr::from([127, 0, 0, 1]), IpAddr::from([192, 0, 2, 1]));
        for host in ["localhost:9644", "127.0.0.1:9644", "[::1]:9644", "[::1]", "LOCALHOST"] {
            assert!(is_trusted_host(host, here, &[]), "{host}");
            assert!(!is_trusted_host(host, there, &[]), "{host}");
        }
        for host in ["", "site.example:9644", "localhost.example", "127.0.0.1.example:1"] {
            assert!(!is_trusted_host(host, here, &[]), "{host}");
        }
        assert!(is_trusted_host("Kafka.example:443", there, &["kafka.example".to_owned()]));
    }
}
