//! The definitions of tenants' links.

use super::Image;
use crate::outcome::Refusal;
use crate::records::SetConfigs;
use crate::{TenantState, resource_type};

/// The number of links that a tenant can have.
pub const TENANT_LINKS_MAX: usize = 5;

/// Every definition has this setting.
const BOOTSTRAP: &str = "bootstrap.servers";

impl Image {
    /// A link that arrives after its tenant's deletion must not pass to the next tenant of that name.
    pub(super) fn check_tenant_link(&self, command: &SetConfigs) -> Result<(), Refusal> {
        let (tenant, topology) = (&command.tenant, &self.topology);
        if command.resource_type != resource_type::LINK || tenant.is_empty() {
            return Ok(());
        }
        if topology.tenant_state(tenant) == TenantState::Deleted {
            return Err(Refusal::TenantDeleted);
        }
        let mut changes = command.changes.iter();
        let defines = changes.any(|change| *change.name == *BOOTSTRAP && change.value.is_some());
        let links = topology.resources_with(resource_type::LINK, BOOTSTRAP);
        let others = links.filter(|(of, name)| *of == tenant && **name != command.resource_name);
        if defines && others.count() >= TENANT_LINKS_MAX {
            return Err(Refusal::LimitExceeded);
        }
        Ok(())
    }
}
