//! `--command-config`: a file with Kafka's client properties, for connections with TLS and SASL.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result};
use strandline_client::{Client, ClientOptions, ClientProperties, Security};
use strandline_settings::translate::parse_properties;

use super::arguments::{BOOTSTRAP, Bootstrap, CommandConfig};
use super::output::bootstrap_option;
use super::profile::{self, Profile};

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
        let properties: ClientProperties = read_properties(path)?.into_iter().collect();
        let security = properties.security().with_context(|| path.display().to_string())?;
        Ok((properties, security))
    }

    /// The options, after a space, for a suggested command.
    fn suggested(&self) -> String {
        let path = self.command_config.as_deref().map(Path::display);
        let path = path.map(|path| format!(" --command-config {path}")).unwrap_or_default();
        let profile = self.profile.as_deref();
        profile.map(|name| format!(" --profile {name}")).unwrap_or_default() + &path
    }
}

impl Bootstrap {
    pub(super) async fn connect(&self) -> Result<Client> {
        let (address, options) = self.resolve()?;
        Ok(Client::connect(&address, options).await?)
    }

    /// The bootstrap servers, and the options for connections to the cluster.
    pub(super) fn resolve(&self) -> Result<(String, ClientOptions)> {
        let profile = self.config.selected_profile(self.bootstrap.as_deref())?;
        let (properties, security) = self.config.read(&profile)?;
        let of_profile = Some(&*profile.bootstrap).filter(|address| !address.is_empty());
        let of_file = properties.get("bootstrap.servers");
        // An explicit --command-config takes precedence over the default profile.
        let is_named = self.config.command_config.is_some() && self.config.profile.is_none();
        let others = if is_named { of_file.or(of_profile) } else { of_profile.or(of_file) };
        let address = self.bootstrap.as_deref().or(others).unwrap_or(BOOTSTRAP);
        Ok((address.to_owned(), ClientOptions { security, ..ClientOptions::default() }))
    }

    /// The options, after a space, with which a suggested command reaches the same brokers.
    pub(super) fn suggested(&self) -> String {
        self.bootstrap.as_deref().map(bootstrap_option).unwrap_or_default()
            + &self.config.suggested()
    }
}

/// The properties in a file by name; the last value of a name counts.
pub(super) fn read_properties(path: &Path) -> Result<BTreeMap<String, String>> {
    let parsed = parse_properties(&crate::text_file::read(path)?).into_iter();
    Ok(parsed.map(|(_, name, value)| (name, value)).collect())
}
