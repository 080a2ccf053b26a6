//! The interface between the console and the broker that hosts it.

use std::fmt::Debug;
use std::net::IpAddr;

use futures::future::BoxFuture;
use strandline_client::{Client, ClientError};
use strandline_security::{Caller, Principal, Tenant};

/// The user who requested a page.
#[derive(Debug, Clone)]
pub struct User {
    pub tenant: Tenant,
    pub principal: Principal,
    pub host: IpAddr,
}

impl User {
    pub(crate) fn caller(&self) -> Caller<'_> {
        Caller { principal: &self.principal, tenant: &self.tenant, host: self.host }
    }

    /// The tenant that this user of the operator inspects.
    pub(crate) fn inspected(&self) -> Option<&str> {
        self.principal.inspector().map(|_| self.tenant.name())
    }

    /// The tenant whose share of the console it uses.
    pub(crate) fn share(&self) -> Tenant {
        if self.inspected().is_some() { Tenant::default() } else { self.tenant.clone() }
    }
}

/// The services that the hosting broker provides to the console.
pub trait Node: Debug + Send + Sync {
    /// A client that sends its requests on behalf of `user`.
    fn client(&self, user: User) -> BoxFuture<'_, Result<Client, ClientError>>;

    /// The newest warnings of this broker, oldest first.
    fn warnings(&self) -> Vec<String>;
}
