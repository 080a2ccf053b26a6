//! The only way to a handler: checks the declared rights of a request, handles it, and writes its
//! audit line.

use std::sync::Arc;

use futures::future::BoxFuture;
use serde_json::Value;
use strandline_admin_api::{
    Client, Code, Endpoint as _, Permission, RegistryRequest, Result, Right, Route, Scope,
    Transport,
};
use strandline_admin_api::{Problem, types};
use strandline_link::Links;
use strandline_metadata::Metadata;
use strandline_operations::{Entry, Start, User, Work};
use strandline_replica::tier::TierInventory;
use strandline_security::{AdminEvent, Operation, Resource, ResourceType, Tenant};
use strandline_supervisor::spawn_owned;

use super::guard::{ONLY_INSPECTS, Visitor};
use super::handlers::{self, failed};
use crate::stages::Process;
use crate::stages::{Joined, Serving, StoreServices};
use strandline_broker::api::{Broker, Identity, READ_ONLY};

/// The requests of one visitor.
#[derive(Debug, Clone)]
pub(super) struct Session {
    pub(super) process: Arc<Process>,
    pub(super) visitor: Visitor,
}

/// A right on one resource.
type Access<'a> = (Operation, Resource<'a>);

/// What a repair of `TENANT/NAME` needs in place of its route's rights, because the operator may not
/// read that topic.
const REPAIR_FOR_TENANT: &[Right] =
    &[Right(Permission::Alter, Scope::Cluster), Right(Permission::Describe, Scope::Topic("name"))];

impl Transport for Session {
    fn send(&self, route: &'static Route, request: Value) -> BoxFuture<'_, Result<Value>> {
        Box::pin(async move {
            self.authorize(route, &request)?;
            let session = self.clone();
            let handling = async move { session.handle(route, request).await };
            if !route.is_change() || route.is_work() {
                return handling.await;
            }
            // A client that disconnects must not get a change without its audit line.
            spawn_owned(handling).await.map_err(|error| Code::Unavailable.because(error))?
        })
    }

    fn registry(&self, request: RegistryRequest) -> BoxFuture<'_, Result<(u16, Value)>> {
        Box::pin(self.clone().ask_registry(request))
    }
}

impl Session {
    pub(super) fn client(self) -> Client {
        Client::new(Arc::new(self))
    }

    /// Checks the rights of a request, before anything shows whether its resources exist.
    pub(super) fn authorize(&self, route: &Route, request: &Value) -> Result<()> {
        let accesses = accesses(route, request);
        let missing =
            accesses.iter().find(|(scope, access)| !self.allows(*scope, *access, request));
        if let Some((_, access)) = missing {
            self.record(route, request, *access, false);
            return Err(self.visitor.refusal(*access));
        }
        if self.visitor.is_inspecting() && route.is_change() {
            return Err(Code::Forbidden.because(ONLY_INSPECTS));
        }
        let changes_original = |(_, (operation, resource)): &(Scope, Access<'_>)| {
            use Operation::{Alter, AlterConfigs, Create, Delete};
            // A read-only replica has groups of its own.
            matches!(operation, Alter | AlterConfigs | Create | Delete)
                && resource.kind != ResourceType::Group
        };
        if self.process.is_read_only && accesses.iter().any(changes_original) {
            return Err(Code::Forbidden.because(READ_ONLY));
        }
        Ok(())
    }

    fn allows(&self, scope: Scope, (operation, resource): Access<'_>, request: &Value) -> bool {
        let visitor = &self.visitor;
        let on_cluster = || visitor.may(operation, Resource::CLUSTER);
        match scope {
            Scope::Cluster => visitor.tenant().is_none() && on_cluster(),
            Scope::Namespace => on_cluster(),
            Scope::Tenant(field) => {
                let own = visitor.tenant();
                (own.is_none() || request[field] == own.name()) && on_cluster()
            }
            // As in Kafka, these rights on the cluster count for every topic.
            Scope::Topic(_) if matches!(operation, Operation::Create | Operation::Delete) => {
                on_cluster() || visitor.may(operation, resource)
            }
            Scope::Topic(_) | Scope::Group(_) => visitor.may(operation, resource),
            Scope::EveryTopic => self.sees_all_topics(),
            Scope::AnyTopic | Scope::AnyGroup => on_cluster() || visitor.sees_any(resource.kind),
        }
    }

    async fn handle(&self, route: &'static Route, request: Value) -> Result<Value> {
        let mut handled = handlers::handle(self, route.name, request.clone()).await;
        // Only a broker with a controller can know that something does not exist.
        if handled.as_ref().is_err_and(|problem| problem.code == Code::NotFound)
            && let Ok(metadata) = self.metadata()
            && let Err(stale) = Box::pin(metadata.catch_up_briefly()).await
        {
            handled = Err(Code::Unavailable.because(stale));
        }
        if let Some(tenant) =
            request["tenant"].as_str().filter(|_| handled.is_ok() && !route.is_change())
        {
            self.visitor.record_inspection(tenant, self.visitor.asked().unwrap_or(route.path));
        }
        let is_recorded = match &handled {
            Ok(_) => route.is_change() && !route.is_work() && request["dry_run"] != true,
            Err(problem) => problem.code.is_refusal(),
        };
        let accesses = if is_recorded { accesses(route, &request) } else { Vec::new() };
        let subject = accesses.iter().rfind(|(_, access)| access.0 != Operation::Describe);
        if let Some((_, access)) = subject.or_else(|| accesses.last()) {
            self.record(route, &request, *access, handled.is_ok());
        }
        handled
    }

    fn record(&self, route: &Route, request: &Value, access: Access<'_>, is_allowed: bool) {
        let declared = || format!("{} {}", route.method.word(), route.path);
        let mut detail = self.visitor.asked().map_or_else(declared, str::to_owned);
        for field in route.audited {
            match &request[*field] {
                Value::Null => {}
                Value::String(text) => detail.push_str(&format!(" {field}={text}")),
                value => detail.push_str(&format!(" {field}={value}")),
            }
        }
        let api = Some(route.name.word());
        self.visitor.record(&AdminEvent { api, access, detail: &detail, is_allowed });
    }

    pub(super) fn joined(&self) -> Result<&Joined> {
        self.process.stages.joined()
    }

    pub(super) fn serving(&self) -> Result<&Serving> {
        self.process.stages.serving()
    }

    pub(super) fn metadata(&self) -> Result<&Metadata> {
        Ok(&self.joined()?.metadata)
    }

    /// The metadata with all that any broker has confirmed, so that every broker gives the same answer.
    pub(super) async fn current_metadata(&self) -> Result<&Metadata> {
        let metadata = self.metadata()?;
        metadata.catch_up().await.map_err(|error| Code::Unavailable.because(error))?;
        Ok(metadata)
    }

    pub(super) fn store(&self) -> Result<&StoreServices> {
        self.serving()?.store.as_ref().ok_or_else(|| self.no_store())
    }

    pub(super) fn inventory(&self) -> Result<&TierInventory> {
        self.serving()?.replicas.inventory.as_ref().ok_or_else(|| self.no_store())
    }

    pub(super) fn no_store(&self) -> Problem {
        Code::NoStore.because(match self.process.is_read_only {
            true => "this broker has no object store of its own: it is a read-only replica",
            false => "this broker has no object store",
        })
    }

    pub(super) fn links(&self) -> Result<&Links> {
        let missing =
            || Code::Conflict.because("a read-only replica has no links; ask the original cluster");
        self.serving()?.links.as_ref().ok_or_else(missing)
    }

    /// The visitor, as operations know it.
    pub(super) fn user(&self) -> User {
        User {
            tenant: self.visitor.tenant().name().to_owned(),
            principal: self.visitor.principal().to_string(),
            sees_all_topics: self.sees_all_topics(),
        }
    }

    /// Starts an operation in the visitor's name.
    pub(super) async fn operate(
        &self,
        start: Start,
        work: impl FnOnce(&Entry) -> Work,
    ) -> Result<types::Operation> {
        self.serving()?.operations.start(start, &self.user(), work).await
    }

    pub(super) fn broker(&self) -> Result<&Arc<Broker>> {
        Ok(self.serving()?.broker())
    }

    /// Whether the visitor may read text that can name any topic, or any of its tenant.
    pub(super) fn sees_all_topics(&self) -> bool {
        let topology = self.metadata().ok().map(Metadata::topology);
        let tenant = self.visitor.tenant();
        topology.is_none_or(|topology| {
            let mut topics = topology.topics();
            match tenant.is_none() {
                true => topics.all(|topic| self.visitor.sees_topic(topic)),
                false => {
                    topics.all(|it| *it.tenant != *tenant.name() || self.visitor.sees(&it.name))
                }
            }
        })
    }

    /// Sends Kafka's requests in the visitor's name, so that their own checks and quotas apply too.
    pub(super) async fn kafka(&self) -> Result<strandline_client::Client> {
        self.kafka_as(self.visitor.identity()?).await
    }

    /// Sends Kafka's requests in the broker's name, to which no topic of the operator is hidden.
    pub(super) async fn kafka_as_broker(&self) -> Result<strandline_client::Client> {
        self.kafka_as(Identity::Broker { tenant: Tenant::default() }).await
    }

    /// The same within a tenant, for a request whose rights cover that.
    pub(super) async fn kafka_within(&self, tenant: &str) -> Result<strandline_client::Client> {
        self.visitor.identity()?;
        self.kafka_as(Identity::Broker { tenant: Tenant::new(tenant) }).await
    }

    async fn kafka_as(&self, identity: Identity) -> Result<strandline_client::Client> {
        self.serving()?.forwarding.client(identity).await.map_err(failed)
    }
}

/// The rights of a route on the resources that a request names. The last one that is more than
/// Describe is the subject of the audit line.
fn accesses<'a>(route: &Route, request: &'a Value) -> Vec<(Scope, Access<'a>)> {
    let access = |&Right(permission, scope): &Right| {
        let resource = match scope {
            Scope::Cluster | Scope::Namespace | Scope::Tenant(_) => Resource::CLUSTER,
            // An optional field that is missing names nothing.
            Scope::Topic(field) => Resource::topic(request[field].as_str()?),
            Scope::Group(field) => Resource::group(request[field].as_str()?),
            Scope::AnyTopic | Scope::EveryTopic => Resource::topic("*"),
            Scope::AnyGroup => Resource::group("*"),
        };
        Some((scope, (operation(permission), resource)))
    };
    let repairs_for_tenant = route.name == types::RepairPartition::ROUTE.name
        && request["name"].as_str().is_some_and(|name| name.contains('/'));
    let rights = if repairs_for_tenant { REPAIR_FOR_TENANT } else { route.rights };
    rights.iter().filter_map(access).collect()
}

fn operation(permission: Permission) -> Operation {
    match permission {
        Permission::Read => Operation::Read,
        Permission::Create => Operation::Create,
        Permission::Delete => Operation::Delete,
        Permission::Alter => Operation::Alter,
        Permission::Describe => Operation::Describe,
        Permission::DescribeConfigs => Operation::DescribeConfigs,
        Permission::AlterConfigs => Operation::AlterConfigs,
    }
}
