//! The links of tenants. Their definitions and their sources are not trusted, whoever created them.

use std::fmt::Debug;
use std::sync::Arc;

use anyhow::{Result, ensure};
use strandline_client::{Client, Confinement, Forwarder};
use strandline_metadata::TENANT_LINKS_MAX;
use strandline_security::{Tenant, refusal_of_tenant};
use strandline_settings::own_settings::TENANT_LINK_ALLOWED_ADDRESSES;
use strandline_settings::{Settings, allows_destination};

use crate::definition::Definition;
use crate::links::Inner;
use crate::opening::OpenError;

/// Names and patterns of topics and groups in one link. Each takes memory on every broker.
const PATTERNS_MAX: usize = 200;

/// The length of each of them.
const PATTERN_LEN_MAX: usize = 255;

/// The size of a link's client properties.
const PROPERTIES_BYTES_MAX: usize = 64 << 10;

const BOOTSTRAP_SERVERS_MAX: usize = 16;

/// Reaches the brokers of this cluster.
pub trait Forwarders: Debug + Send + Sync {
    /// Carries requests that may do everything with the topics and groups of `tenant`.
    fn of(&self, tenant: &Tenant) -> Arc<dyn Forwarder>;
}

/// Reads the setting for every connection, so that a change applies at once.
pub(crate) fn confinement(settings: Arc<Settings>) -> Confinement {
    Confinement::new(move |address| {
        allows_destination(&settings.get(&TENANT_LINK_ALLOWED_ADDRESSES), address)
    })
}

impl Inner {
    /// Why the links of this tenant do not run.
    pub(crate) fn suspension(&self) -> Option<String> {
        refusal_of_tenant(&self.options.metadata.topology(), self.tenant.name())
    }

    /// A client of the source of a link.
    pub(crate) async fn connect(&self, definition: &Definition) -> Result<Client> {
        if let Some(reason) = self.suspension() {
            anyhow::bail!(reason);
        }
        definition.connect_within(self.confinement.clone()).await
    }

    /// Checks the rules for the links of tenants that need no source.
    pub(crate) fn check_for_tenant(&self, definition: &Definition) -> Result<(), OpenError> {
        let Some(confinement) = &self.confinement else {
            return Ok(());
        };
        check_size(definition)?;
        definition.client.confined_security(confinement)?;
        let tenant = &self.tenant;
        let refuse = |reason: String| Err(OpenError::NotAllowed(reason));
        if let Some(reason) = self.suspension() {
            return refuse(reason);
        }
        if !self.has_link(&definition.name) && self.definitions().len() >= TENANT_LINKS_MAX {
            return refuse(format!(
                "tenant `{tenant}` has reached its limit of {TENANT_LINKS_MAX} links; delete one"
            ));
        }
        if self.options.settings.get(&TENANT_LINK_ALLOWED_ADDRESSES).is_empty() {
            return refuse(format!(
                "the links of tenants may connect to no address; ask the operator to add those of \
                 the source to {}",
                TENANT_LINK_ALLOWED_ADDRESSES.name
            ));
        }
        Ok(())
    }
}

pub(crate) fn check_size(definition: &Definition) -> Result<()> {
    let patterns = || definition.topics.iter().chain(&definition.groups);
    ensure!(
        patterns().count() <= PATTERNS_MAX
            && patterns().all(|pattern| pattern.as_str().len() <= PATTERN_LEN_MAX),
        "a tenant's link can name {PATTERNS_MAX} topics and groups of at most {PATTERN_LEN_MAX} \
         bytes each; use patterns"
    );
    let bytes: usize = definition.client.iter().map(|(name, value)| name.len() + value.len()).sum();
    ensure!(
        bytes <= PROPERTIES_BYTES_MAX,
        "the properties of a tenant's link have {bytes} bytes, but the limit is 64 KiB"
    );
    ensure!(
        definition.bootstrap().split(',').count() <= BOOTSTRAP_SERVERS_MAX,
        "a tenant's link can have at most {BOOTSTRAP_SERVERS_MAX} bootstrap servers"
    );
    Ok(())
}
