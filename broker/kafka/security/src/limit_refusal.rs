//! Messages for requests that a limit of a tenant refuses.

use strandline_metadata::{Limit, ProposeError, Refusal, Topology};

/// The message for a failed proposal of `tenant`. If a limit refused it, the message names the
/// limit, its value and its plan.
pub fn explain_refusal(topology: &Topology, tenant: &str, error: &ProposeError) -> String {
    match error.refusal() {
        Some(Refusal::TenantLimit(limit)) if !tenant.is_empty() => format!(
            "the request would exceed {}; delete what is unused, or ask the operator for a higher \
             limit",
            describe_limit(topology, tenant, limit)
        ),
        _ => error.to_string(),
    }
}

/// For example "the limit topics=10 of tenant `acme` (plan `small`)".
pub(crate) fn describe_limit(topology: &Topology, tenant: &str, limit: Limit) -> String {
    let value = topology.limit(tenant, limit).map(|value| format!("={value}")).unwrap_or_default();
    let plan = plan_name(topology, tenant).map(|name| format!(" (plan `{name}`)"));
    format!("the limit {}{value} of tenant `{tenant}`{}", limit.name(), plan.unwrap_or_default())
}

/// The name of the plan that applies to a tenant.
pub(crate) fn plan_name(topology: &Topology, tenant: &str) -> Option<String> {
    topology.plan_of(tenant).map(|plan| plan.name.to_string())
}
