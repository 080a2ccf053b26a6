//! The sender of a request, and its rights.

use std::fmt;
use std::sync::Arc;

use strandline_security::{Operation, Resource, ResourceType, Tenant};

type Rights = dyn Fn(Operation, Resource<'_>) -> bool + Send + Sync;

#[derive(Clone)]
pub struct Caller {
    pub(crate) tenant: Tenant,
    rights: Arc<Rights>,
}

/// A right on a resource.
#[derive(Debug, Clone)]
pub struct Access {
    pub operation: Operation,
    kind: ResourceType,
    name: String,
}

impl Caller {
    pub fn new(
        tenant: Tenant,
        rights: impl Fn(Operation, Resource<'_>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { tenant, rights: Arc::new(rights) }
    }

    /// The broker itself, within a tenant.
    pub fn broker(tenant: Tenant) -> Self {
        Self::new(tenant, |_, _| true)
    }

    /// A right on a resource of `tenant`. The operator's ACLs call that `TENANT/NAME`.
    pub(crate) fn access(
        &self,
        tenant: &str,
        operation: Operation,
        resource: Resource<'_>,
    ) -> Access {
        let Resource { kind, name } = resource;
        let is_own = tenant == self.tenant.name() || kind == ResourceType::Cluster;
        Access {
            operation,
            kind,
            name: if is_own { name.to_owned() } else { format!("{tenant}/{name}") },
        }
    }

    pub(crate) fn has(&self, access: &Access) -> bool {
        (self.rights)(access.operation, access.resource())
    }

    /// Whether it may read the schemas of a subject.
    pub(crate) fn sees(&self, tenant: &str, subject: &str) -> bool {
        self.has(&self.access(tenant, Operation::Describe, Resource::subject(subject)))
    }
}

impl Access {
    pub fn resource(&self) -> Resource<'_> {
        Resource { kind: self.kind, name: &self.name }
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { operation, kind, name } = self;
        match kind {
            ResourceType::Cluster => write!(f, "{operation:?} on the cluster"),
            _ => write!(f, "{operation:?} on the {} {name}", format!("{kind:?}").to_lowercase()),
        }
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("tenant", &self.tenant).finish_non_exhaustive()
    }
}
