//! `--command-config`: a file with Kafka's client properties, for connections with TLS and SASL.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use strandline_client::{Client, ClientOptions, ClientProperties, Security, bootstrap_addresses};
use strandline_node::ADMIN_PROPERTY;
use strandline_security::Tenant;
use strandline_settings::translate::parse_properties;

use super::admin::{AdminPort, of_environment};
use super::arguments::{AdminTarget, BOOTSTRAP, Bootstrap, CommandConfig};
use super::output::bootstrap_option;
use super::profile::{self, Profile};

pub(super) const SERVERS: &str = "bootstrap.servers";

impl CommandConfig {
    /// TLS and SASL of a client.
    pub(super) fn security(&self, profile: &Profile) -> Result<Security> {
        Ok(self.read(profile)?.1)
    }

    /// The profile that supplies missing options. The default profile is ignored if `address`
    /// already names a cluster.
    pub(super) fn selected_profile(&self, address: Option<&str>) -> Result<Profile> {
        if self.profile.is_none() && address.is_some() {
            return Ok(Profile::default());
        }
        Ok(profile::selected(self.profile.as_deref())?.unwrap_or_default())
    }

    /// The properties in the file, and the TLS and SASL settings derived from them.
    fn read(&self, profile: &Profile) -> Result<(ClientProperties, Security)> {
        let Some(path) = self.command_config.as_ref().or(profile.command_config.as_ref()) else {
            return Ok(Default::default());
        };
        let mut properties: ClientProperties = read_properties(path)?.into_iter().collect();
        if self.command_config.is_none() {
            // A profile is used in any directory. Older ones do not say where they were made.
            let directories = [profile.directory.as_deref(), Some(Path::new(".")), path.parent()];
            properties =
                properties.with_files_in(&directories.into_iter().flatten().collect::<Vec<_>>());
        }
        let security = properties.security().with_context(|| path.display().to_string())?;
        Ok((properties, security))
    }

    /// The options, after a space, for a suggested command.
    fn suggested(&self) -> String {
        let path = self.command_config.as_deref().map(Path::display);
        let path = path.map(|path| format!(" --command-config {path}")).unwrap_or_default();
        let tenant =
            self.tenant.as_ref().map(|name| format!(" --tenant {name}")).unwrap_or_default();
        let profile = self.profile.as_deref();
        profile.map(|name| format!(" --profile {name}")).unwrap_or_default() + &path + &tenant
    }
}

impl AdminTarget {
    pub(super) async fn connect(&self) -> Result<Client> {
        self.bootstrap.connect_through(self.admin.clone()).await
    }

    /// The same cluster within the tenant of `name`, if that is `TENANT/NAME`, and the rest of it.
    pub(super) fn within<'a>(&self, name: &'a str) -> Option<(Self, &'a str)> {
        let (tenant, name) =
            name.split_once('/').filter(|_| self.bootstrap.config.tenant.is_none())?;
        let mut bootstrap = self.bootstrap.clone();
        bootstrap.config.tenant = Some(tenant.to_owned());
        Tenant::is_valid(tenant).then(|| (Self { bootstrap, admin: self.admin.clone() }, name))
    }
}

impl Bootstrap {
    pub(super) async fn connect(&self) -> Result<Client> {
        self.connect_through(None).await
    }

    /// The admin port is needed only to inspect a tenant.
    async fn connect_through(&self, admin: Option<String>) -> Result<Client> {
        if self.config.tenant.is_none() {
            return self.connect_to_brokers().await;
        }
        let inspecting = async { self.admin(admin).await?.kafka().await };
        Box::pin(inspecting).await.context("cannot inspect the tenant through the admin port")
    }

    pub(super) async fn connect_to_brokers(&self) -> Result<Client> {
        let (address, options) = self.resolve()?;
        Ok(Client::connect(&address, options).await?)
    }

    /// The bootstrap servers, and the options for connections to the cluster.
    pub(super) fn resolve(&self) -> Result<(String, ClientOptions)> {
        let named = self.named()?;
        let profile = self.config.selected_profile(named.as_deref())?;
        let (properties, security) = self.config.read(&profile)?;
        let of_profile = Some(&*profile.bootstrap).filter(|address| !address.is_empty());
        let address = named.as_deref().or(of_profile).or_else(|| properties.get(SERVERS));
        Ok((
            address.unwrap_or(BOOTSTRAP).to_owned(),
            ClientOptions { security, ..Default::default() },
        ))
    }

    /// The brokers that are named outside a profile. Options take precedence over the environment.
    pub(super) fn named(&self) -> Result<Option<String>> {
        if self.bootstrap.is_some() || self.config.profile.is_some() {
            return Ok(self.bootstrap.clone());
        }
        let file = self.config.command_config.as_deref().map(read_properties).transpose()?;
        let of_file = file.and_then(|mut properties| properties.remove(SERVERS));
        let all = of_file.into_iter().chain(std::env::var("BOOTSTRAP_SERVERS").ok());
        Ok(all.map(|address| address.trim().to_owned()).find(|address| !address.is_empty()))
    }

    /// The admin port at `address`, or else that of the client properties, the environment or the
    /// profile, the one that the brokers name, or the default.
    pub(super) async fn admin(&self, address: Option<String>) -> Result<AdminPort> {
        if address.is_none()
            && let Some(admin) = self.admin_of_properties()?
        {
            return Ok(admin);
        }
        if address.is_some() || of_environment(&self.config).is_some() && self.bootstrap.is_none() {
            return Box::pin(self.known_admin(address)).await;
        }
        let profile = self.config.selected_profile(None)?;
        let (known, discovered) =
            (Box::pin(self.known_admin(None)), Box::pin(AdminPort::discover(self)));
        if profile.admin.is_some() || of_environment(&self.config).is_some() {
            let error = match known.await {
                Ok(admin) if self.named()?.is_none() || admin.is_ready().await => return Ok(admin),
                Ok(admin) => return Ok(discovered.await?.unwrap_or(admin)),
                Err(error) => error,
            };
            return discovered.await?.ok_or(error);
        }
        if profile.bootstrap.is_empty() && self.named()?.is_none() {
            return known.await;
        }
        match discovered.await {
            Ok(Some(admin)) => Ok(admin),
            Ok(None) => match known.await {
                Ok(admin) if admin.answers().await => Ok(admin),
                _ => Box::pin(self.explain_missing_admin()).await,
            },
            // The default port may be a tunnel to that cluster.
            Err(error) => match known.await {
                Ok(admin) if admin.is_ready().await => Ok(admin),
                _ => Err(error),
            },
        }
    }

    /// The port that the client properties name, unless only their login is used, for other brokers.
    fn admin_of_properties(&self) -> Result<Option<AdminPort>> {
        let profile = self.config.selected_profile(self.named()?.as_deref())?;
        let is_overridden =
            of_environment(&self.config).is_some() && self.config.command_config.is_none();
        if is_overridden || profile.admin.is_some() {
            return Ok(None);
        }
        let (properties, security) = self.config.read(&profile)?;
        let Some((address, servers)) = properties.get(ADMIN_PROPERTY).zip(properties.get(SERVERS))
        else {
            return Ok(None);
        };
        if bootstrap_addresses(servers)? != bootstrap_addresses(&self.resolve()?.0)? {
            return Ok(None);
        }
        AdminPort::open(address.to_owned(), security, self.config.tenant.clone()).map(Some)
    }

    /// Fails with the reason why the named brokers do not lead to an admin port.
    async fn explain_missing_admin(&self) -> Result<AdminPort> {
        let missing = format!("cannot find the admin port of {}", self.resolve()?.0);
        self.connect_to_brokers().await.with_context(|| format!("{missing}; {NAME_THE_PORT}"))?;
        bail!(
            "{missing}; {NAME_THE_PORT}, or with {ADMIN_PROPERTY} beside {SERVERS} in the client properties"
        )
    }

    /// If the brokers are named but the port is not, it must belong to their cluster.
    async fn known_admin(&self, address: Option<String>) -> Result<AdminPort> {
        let named = if address.is_none() { self.named()? } else { None };
        let admin = AdminPort::new(address, &self.config)?;
        let Some(brokers) = named else { return Ok(admin) };
        // A port that is down, or that refuses the login, fails the command anyway.
        let Ok(there) = strandline_registry::client::Client::new(&admin, None).cluster_id().await
        else {
            return Ok(admin);
        };
        let unknown = || format!("cannot identify the cluster of {brokers}; {NAME_THE_PORT}");
        check_same_cluster(
            &there,
            &self.connect_to_brokers().await.with_context(unknown)?,
            &brokers,
        )
        .await?;
        Ok(admin)
    }

    /// The options, after a space, with which a suggested command reaches the same brokers.
    pub(super) fn suggested(&self) -> String {
        self.bootstrap.as_deref().map(bootstrap_option).unwrap_or_default()
            + &self.config.suggested()
    }
}

/// The properties in a file by name; the last value of a name counts.
pub(super) fn read_properties(path: &Path) -> Result<BTreeMap<String, String>> {
    let parsed = parse_properties(&crate::text_file::read_properties(path)?).into_iter();
    Ok(parsed.map(|(_, name, value)| (name, value)).collect())
}

const NAME_THE_PORT: &str = "name the admin port with --admin HOST:PORT";

/// Checks that an admin port of the cluster `cluster_id` belongs to the `brokers` that `kafka` reaches.
pub(super) async fn check_same_cluster(
    cluster_id: &str,
    kafka: &Client,
    brokers: &str,
) -> Result<()> {
    ensure!(
        kafka.metadata(Some(&[])).await?.cluster_id.as_deref() == Some(cluster_id),
        "the admin port belongs to another cluster than {brokers}; {NAME_THE_PORT}"
    );
    Ok(())
}
