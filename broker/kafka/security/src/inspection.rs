//! Lets the operator's users inspect a tenant: they see its state, but no records, and change
//! nothing.
//!
//! Such a user acts within the tenant under a principal of its own kind, so that every request and
//! page works as it does for the tenant's users. Only the operator's ACLs decide, which name the
//! tenant's resources `TENANT/NAME`.

use std::sync::Arc;

use strandline_metadata::{TenantState, Topology};

use super::audit::{AdminEvent, Audit};
use super::authorizer::{Authorizer, Caller, Operation, Resource, ResourceType};
use super::principal::{Principal, Tenant};

/// Why a user cannot inspect a tenant.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InspectionError {
    /// It is not one of the operator's users, or lacks the right.
    #[error("only a user of the operator with Describe on the cluster can inspect a tenant")]
    Forbidden,
    /// There is no such tenant.
    #[error("there is no tenant `{0}`; list tenants with `strandline tenant list`")]
    Unknown(String),
}

/// The identity with which `caller` inspects `tenant`. Writes the audit line for the request
/// `asked`.
///
/// # Errors
/// See [`InspectionError`].
pub fn inspect(
    (authorizer, audit, topology): (&dyn Authorizer, &Audit, &Topology),
    caller: Caller<'_>,
    tenant: &str,
    asked: &str,
) -> Result<(Tenant, Principal), InspectionError> {
    if !caller.tenant.is_none() || !may(authorizer, caller, Operation::Describe, Resource::CLUSTER)
    {
        let access = (Operation::Describe, Resource::CLUSTER);
        audit.admin_request(
            caller,
            &AdminEvent { api: None, access, detail: asked, is_allowed: false },
        );
        return Err(InspectionError::Forbidden);
    }
    let exists = topology.tenant(tenant).is_some()
        || topology.counted_tenants().iter().any(|name| ***name == *tenant);
    if !Tenant::is_valid(tenant) || !exists || topology.tenant_state(tenant) == TenantState::Deleted
    {
        return Err(InspectionError::Unknown(tenant.to_owned()));
    }
    audit.inspected(caller, tenant, asked);
    Ok((Tenant::new(tenant), caller.principal.inspecting()))
}

fn may(
    rules: &dyn Authorizer,
    operator: Caller<'_>,
    operation: Operation,
    of: Resource<'_>,
) -> bool {
    *operator.principal == Principal::owner() || rules.check(operator, operation, of)
}

fn only_describes(operation: Operation) -> bool {
    matches!(operation, Operation::Describe | Operation::DescribeConfigs)
}

/// An authorizer that also decides for users who inspect a tenant.
#[derive(Debug)]
pub struct Inspecting(pub Arc<dyn Authorizer>);

impl Authorizer for Inspecting {
    fn check(&self, caller: Caller<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        let Some(principal) = &caller.principal.inspector() else {
            return self.0.check(caller, operation, resource);
        };
        let name = match resource.kind {
            ResourceType::Cluster => resource.name.to_owned(),
            _ => format!("{}/{}", caller.tenant, resource.name),
        };
        let operator = Caller { principal, tenant: &Tenant::default(), ..caller };
        only_describes(operation)
            && may(&*self.0, operator, operation, Resource { name: &name, ..resource })
    }

    fn check_any(&self, caller: Caller<'_>, operation: Operation, kind: ResourceType) -> bool {
        match caller.principal.inspector() {
            // Lists check each of their items.
            Some(_) => only_describes(operation),
            None => self.0.check_any(caller, operation, kind),
        }
    }

    fn denies(&self, caller: Caller<'_>, operation: Operation, resource: Resource<'_>) -> bool {
        self.0.denies(caller, operation, resource)
    }

    fn has_rules(&self) -> bool {
        self.0.has_rules()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{AllowAll, DenyAll};

    #[test]
    fn an_inspector_at_most_describes() {
        let allowed = |rules: Arc<dyn Authorizer>, user: Principal| {
            let (principal, tenant) = (&user.inspecting(), &Tenant::new("acme"));
            let (caller, rules) =
                (Caller { principal, tenant, host: [127, 0, 0, 1].into() }, Inspecting(rules));
            let all = Operation::ALL.into_iter();
            all.filter(|of| rules.check(caller, *of, Resource::topic("t"))).collect::<Vec<_>>()
        };
        let describing = [Operation::Describe, Operation::DescribeConfigs];
        assert_eq!(allowed(Arc::new(AllowAll), Principal::user("op")), describing);
        assert_eq!(allowed(Arc::new(DenyAll), Principal::owner()), describing);
        assert_eq!(allowed(Arc::new(DenyAll), Principal::user("Local:owner")), []);
    }
}
