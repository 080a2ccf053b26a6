//! The sender of a request to the admin port, and what it may do.

use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_admin_api::{Code, Problem, Result};
use strandline_metadata::Topic;
use strandline_metrics::topic_label;
use strandline_security::{
    AdminEvent, Caller, InspectionError, Operation, Principal, Resource, ResourceType, Tenant,
    inspect,
};

use crate::stages::{Access, Joined, Stages};
use strandline_broker::api::Identity;

const LOGIN_REQUIRED: &str = "a login is required: pass --command-config, or run the command on \
                              the broker's machine as a user who can read its data directory";

pub(in crate::http) const ONLY_INSPECTS: &str =
    "an operator who inspects a tenant can neither change it nor read its records";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Standing {
    /// A web page has caused the request, which is refused for this reason.
    Foreign(String),
    /// Has to log in first.
    Unknown,
    /// The authorizer decides.
    User,
    /// Anyone, on a port that asks for no login.
    Unchecked,
    /// Can read the data directory.
    Owner,
}

#[derive(Debug, Clone)]
pub(in crate::http) struct Visitor {
    pub(super) user: (Tenant, Principal),
    pub(super) host: IpAddr,
    pub(super) standing: Standing,
    /// Whether only `admin.anonymous` has let it in.
    pub(super) is_guest: bool,
    /// Method and path of its HTTP request, for the audit log.
    pub(super) asked: Option<String>,
    pub(super) stages: Arc<Stages>,
}

/// A visitor on its way to another broker.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::http) struct Introduction {
    tenant: String,
    principal: String,
    host: IpAddr,
    standing: Standing,
    is_guest: bool,
}

impl Introduction {
    pub(in crate::http) fn visitor(self, stages: &Arc<Stages>) -> Option<Visitor> {
        let user = (Tenant::new(&self.tenant), Principal::decode(&self.principal)?);
        let (standing, is_guest) = (self.standing, self.is_guest);
        Some(Visitor { standing, is_guest, ..Visitor::user(user, self.host, stages) })
    }
}

impl Visitor {
    /// A user who has logged in.
    pub(in crate::http) fn user(
        user: (Tenant, Principal),
        host: IpAddr,
        stages: &Arc<Stages>,
    ) -> Self {
        let stages = Arc::clone(stages);
        Self { user, host, standing: Standing::User, is_guest: false, asked: None, stages }
    }

    /// Whoever has started the broker.
    pub(in crate::http) fn owner(stages: &Arc<Stages>) -> Self {
        let user = (Tenant::default(), Principal::owner());
        Self {
            standing: Standing::Owner,
            ..Self::user(user, std::net::Ipv4Addr::LOCALHOST.into(), stages)
        }
    }

    /// This visitor while it inspects a tenant. Writes the audit line.
    pub(super) fn inspecting(self, tenant: &str) -> Result<Self> {
        self.identity()?;
        let Joined { access, metadata, .. } = self.stages.joined()?;
        let parts = (&*access.authorizer, &*access.audit, &*metadata.topology());
        let inspected = inspect(parts, self.caller(), tenant, self.asked().unwrap_or_default());
        let user = inspected.map_err(|error| match error {
            InspectionError::Forbidden => Code::Forbidden.because(error),
            InspectionError::Unknown(_) => Code::NotFound.because(error),
        })?;
        Ok(Self { user, standing: Standing::User, ..self })
    }

    pub(in crate::http) fn is_inspecting(&self) -> bool {
        self.user.1.inspector().is_some()
    }

    /// The tenant whose share of the broker it uses.
    pub(in crate::http) fn share(&self) -> Tenant {
        if self.is_inspecting() { Tenant::default() } else { self.user.0.clone() }
    }

    /// Writes the audit line of an operator's request that reads the state of `tenant`.
    pub(in crate::http) fn record_inspection(&self, tenant: &str, asked: &str) {
        let own = || self.tenant().is_none().then(|| self.principal().clone());
        if let Some((access, principal)) =
            self.stages.access().zip(self.principal().inspector().or_else(own))
        {
            let operator =
                Caller { principal: &principal, tenant: &Tenant::default(), host: self.host };
            access.audit.inspected(operator, tenant, asked);
        }
    }

    pub(in crate::http) fn introduction(&self) -> Introduction {
        Introduction {
            tenant: self.user.0.name().to_owned(),
            principal: self.user.1.encode(),
            host: self.host,
            standing: self.standing.clone(),
            is_guest: self.is_guest,
        }
    }

    pub(in crate::http) fn tenant(&self) -> &Tenant {
        &self.user.0
    }

    pub(in crate::http) fn principal(&self) -> &Principal {
        &self.user.1
    }

    pub(in crate::http) fn asked(&self) -> Option<&str> {
        self.asked.as_deref()
    }

    pub(in crate::http) fn caller(&self) -> Caller<'_> {
        Caller { principal: &self.user.1, tenant: &self.user.0, host: self.host }
    }

    pub(in crate::http) fn is_admitted(&self) -> bool {
        !matches!(self.standing, Standing::Foreign(_) | Standing::Unknown)
    }

    /// In whose name Kafka's requests are sent. `admin.anonymous` is no way around their login.
    pub(in crate::http) fn identity(&self) -> Result<Identity> {
        let ((tenant, principal), host) = (self.user.clone(), self.host);
        match self.standing {
            _ if self.is_guest => Err(Code::Unauthenticated.because(LOGIN_REQUIRED)),
            Standing::Owner => Ok(Identity::Broker { tenant }),
            _ => Ok(Identity::User { tenant, principal, host }),
        }
    }

    pub(in crate::http) fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.decide(|access| access.authorizer.check(self.caller(), operation, resource))
    }

    /// Whether it may know of any resource of a kind. All of these operations imply Describe.
    pub(in crate::http) fn sees_any(&self, kind: ResourceType) -> bool {
        use Operation::{Alter, Delete, Describe, Read, Write};
        let operations = [Describe, Read, Write, Delete, Alter];
        self.decide(|access| {
            operations.iter().any(|of| access.authorizer.check_any(self.caller(), *of, kind))
        })
    }

    fn decide(&self, by_rules: impl FnOnce(&Access) -> bool) -> bool {
        match self.standing {
            Standing::Unchecked | Standing::Owner => true,
            Standing::User => self.stages.access().is_some_and(by_rules),
            Standing::Foreign(_) | Standing::Unknown => false,
        }
    }

    /// Whether an operator's user may know of the topic `NAME` or `TENANT/NAME`.
    pub(in crate::http) fn sees(&self, topic: &str) -> bool {
        self.may(Operation::Describe, Resource::topic(topic))
    }

    pub(in crate::http) fn sees_topic(&self, topic: &Topic) -> bool {
        self.sees(&topic_label(&topic.tenant, &topic.name))
    }

    /// The response to a request for which it lacks a right.
    pub(in crate::http) fn refusal(&self, (operation, of): (Operation, Resource<'_>)) -> Problem {
        let resource = match of.kind {
            ResourceType::Cluster => "the cluster".to_owned(),
            kind => format!("the {} {}", format!("{kind:?}").to_lowercase(), of.name),
        };
        match &self.standing {
            Standing::Foreign(reason) => Code::Forbidden.because(reason),
            Standing::Unknown => Code::Unauthenticated.because(LOGIN_REQUIRED),
            _ if self.is_inspecting()
                && !matches!(operation, Operation::Describe | Operation::DescribeConfigs) =>
            {
                Code::Forbidden.because(ONLY_INSPECTS)
            }
            _ => Code::Forbidden.because(format!(
                "the user is not authorized for this operation: it requires {operation:?} on \
                 {resource}"
            )),
        }
    }

    pub(in crate::http) fn record(&self, event: &AdminEvent<'_>) {
        if let Some(access) = self.stages.access() {
            access.audit.admin_request(self.caller(), event);
        }
    }
}
