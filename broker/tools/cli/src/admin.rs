//! Finds the admin port that a command talks to.

use std::fmt::Display;
use std::ops::Deref;
use std::sync::Arc;

use anyhow::{Result, ensure};
use serde::Serialize;
use strandline_admin_api::types::GetIdentity;
use strandline_admin_api::{Client, Http, Problem};
use strandline_client::{Login, Security};
use strandline_settings::ADMIN_VARIABLE;

use super::arguments::{ADMIN, AdminTarget, Bootstrap, CommandConfig, DataFormat};
use super::output::text;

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
        let of_environment = std::env::var(ADMIN_VARIABLE).ok().filter(|it| !it.trim().is_empty());
        let address = address.or_else(|| of_environment.filter(|_| config.profile.is_none()));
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

    /// The same, but refuses a port of another cluster than the one in `BOOTSTRAP_SERVERS`.
    pub(super) async fn find(address: Option<String>, config: &CommandConfig) -> Result<Self> {
        Bootstrap { bootstrap: None, config: config.clone() }.admin(address).await
    }

    pub(super) async fn of(target: &AdminTarget) -> Result<Self> {
        Self::find(target.admin.clone(), &target.config).await
    }

    pub(super) fn at(address: String, security: Security) -> Result<Self> {
        Self::open(address, security, None)
    }

    fn open(address: String, security: Security, tenant: Option<String>) -> Result<Self> {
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

    pub(super) async fn is_ready(&self) -> bool {
        self.http.page("/readyz").await.is_ok()
    }

    /// Prints a page. A broker that predates `/v1`, as during an upgrade, renders it at `former_path`.
    pub(super) async fn show(
        &self,
        page: &Result<impl Serialize + Display, Problem>,
        former_path: &str,
        format: DataFormat,
    ) -> Result<()> {
        let query = if format == DataFormat::Json { "?format=json" } else { "" };
        Ok(text(&match page {
            Err(problem) if self.http.is_older(problem) => {
                self.http.page(&format!("{former_path}{query}")).await?
            }
            Err(problem) => return Err(problem.clone().into()),
            Ok(page) if format == DataFormat::Json => serde_json::to_string(page)?,
            Ok(page) => page.to_string(),
        })?)
    }
}
