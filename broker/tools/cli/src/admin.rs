//! Finds the admin port that a command talks to.

use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_admin_api::types::GetIdentity;
use strandline_admin_api::{Client, Code, Http};
use strandline_client::{Connection, Login, Security, bootstrap_addresses};
use strandline_protocol::messages::DescribeClusterRequest;
use strandline_settings::ADMIN_VARIABLE;

use super::arguments::{ADMIN, AdminTarget, Bootstrap, CommandConfig};

const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(5);

/// A client of an admin port.
#[derive(Debug)]
pub(super) struct AdminPort {
    http: Arc<Http>,
    client: Client,
    login: Option<String>,
}

impl Deref for AdminPort {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl AdminPort {
    /// The port at `address`, or else that of the environment, the profile, or the default.
    pub(super) fn new(address: Option<String>, config: &CommandConfig) -> Result<Self> {
        let address = address.or_else(|| of_environment(config));
        let profile = config.selected_profile(address.as_deref())?;
        let security = config.security(&profile)?;
        let address = address.or(profile.admin);
        ensure!(
            address.is_some() || profile.bootstrap.is_empty(),
            "the profile has no admin port for {}; pass --admin HOST:PORT, or add it with \
             `strandline profile set`",
            profile.bootstrap
        );
        Self::open(address.unwrap_or_else(|| ADMIN.to_owned()), security, config.tenant.clone())
    }

    pub(super) async fn of(target: &AdminTarget) -> Result<Self> {
        target.bootstrap.admin(target.admin.clone()).await
    }

    /// The admin port that a bootstrap broker names. The host and the TLS settings are those that the
    /// user has given, so a broker cannot send the login elsewhere. `None` if it names none.
    pub(super) async fn discover(bootstrap: &Bootstrap) -> Result<Option<Self>> {
        let (servers, options) = bootstrap.resolve()?;
        let request = DescribeClusterRequest { include_admin_port: true, ..Default::default() };
        for server in &bootstrap_addresses(&servers)? {
            let asking =
                async { Connection::connect(server, &options).await?.request(&request).await };
            let Ok(Ok(answer)) = tokio::time::timeout(DISCOVERY_TIMEOUT, asking).await else {
                continue;
            };
            let (host, _) = server.rsplit_once(':').unwrap_or_default();
            if answer.admin_port == 0 {
                return Ok(None);
            }
            let (address, security) = (format!("{host}:{}", answer.admin_port), options.security);
            let is_local = host == "localhost"
                || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
            ensure!(
                answer.admin_has_tls
                    || security.tls.is_none() && (security.login.is_none() || is_local),
                "the admin port {address} has no TLS, so the login was not sent to it. Add ADMIN:SASL_SSL \
             to the broker's listener.security.protocol.map, or run the command on its machine with \
             only --admin"
            );
            ensure!(
                !answer.admin_has_tls || security.tls.is_some(),
                "the admin port {address} has TLS: pass --admin {address}, and --command-config with its settings"
            );
            let admin = Self::open(address, security, bootstrap.config.tenant.clone())?;
            // A container may publish the port under another number.
            let there = strandline_registry::client::Client::new(&admin, None).cluster_id().await;
            let is_it = match there {
                Ok(cluster_id) => cluster_id == *answer.cluster_id,
                Err(_) => admin.http.page("/version").await.is_ok(),
            };
            return Ok(is_it.then_some(admin));
        }
        Ok(None)
    }

    pub(super) fn at(address: String, security: Security) -> Result<Self> {
        Self::open(address, security, None)
    }

    pub(super) fn open(
        address: String,
        security: Security,
        tenant: Option<String>,
    ) -> Result<Self> {
        let login = match &security.login {
            Some(Login::Password { user, .. }) => Some(user.clone()),
            _ => None,
        };
        let http = Arc::new(Http::new(address, security)?.inspecting(tenant));
        Ok(Self { client: Client::new(Arc::clone(&http) as _), http, login })
    }

    /// A Kafka client within the tenant that is inspected.
    pub(super) async fn kafka(&self) -> Result<strandline_client::Client> {
        // Its refusal names the cause, which a Kafka client would report as a lost connection.
        self.call(GetIdentity {}).await?;
        let forwarder = Arc::clone(&self.http).forwarder();
        Ok(strandline_client::Client::forwarded(forwarder, Default::default()).await?)
    }

    /// The user whose password the requests have.
    pub(super) fn login(&self) -> Option<&str> {
        self.login.as_deref()
    }

    pub(super) fn url(&self) -> String {
        self.http.url()
    }

    /// Whether a broker is there, even one that is not ready or refuses the login.
    pub(super) async fn answers(&self) -> bool {
        let identity = self.call(GetIdentity {}).await;
        identity.err().is_none_or(|problem| problem.code != Code::Unavailable)
            || self.http.page("/version").await.is_ok()
    }

    pub(super) async fn is_ready(&self) -> bool {
        self.http.page("/readyz").await.is_ok()
    }
}

/// A profile that is named wins over the environment.
pub(super) fn of_environment(config: &CommandConfig) -> Option<String> {
    std::env::var(ADMIN_VARIABLE)
        .ok()
        .filter(|it| !it.trim().is_empty() && config.profile.is_none())
}
