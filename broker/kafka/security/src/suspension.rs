//! Locks the users of suspended and deleted tenants out.

use strandline_metadata::{TenantState, Topology};

/// Why the users of a tenant are refused; `None` if they are not.
pub fn refusal_of_tenant(topology: &Topology, tenant: &str) -> Option<String> {
    match topology.tenant_state(tenant) {
        TenantState::Active => None,
        TenantState::Suspended => Some(format!(
            "tenant `{tenant}` is suspended; its data is kept. Ask the operator to resume it"
        )),
        TenantState::Deleted => Some(format!("tenant `{tenant}` was deleted by the operator")),
    }
}
