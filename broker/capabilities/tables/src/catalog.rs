//! The read-only part of Iceberg's REST catalog API.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};
use strandline_admin_api::{Code, Method, Problem};
use strandline_metadata::{REJECTED_SUFFIX, Topic, Topology};

use crate::Tables;
use crate::tables::{label, namespace};

/// Without this list, clients assume that the catalog can be written to.
const ENDPOINTS: [&str; 7] = [
    "GET /v1/{prefix}/namespaces",
    "GET /v1/{prefix}/namespaces/{namespace}",
    "HEAD /v1/{prefix}/namespaces/{namespace}",
    "GET /v1/{prefix}/namespaces/{namespace}/tables",
    "GET /v1/{prefix}/namespaces/{namespace}/tables/{table}",
    "HEAD /v1/{prefix}/namespaces/{namespace}/tables/{table}",
    "POST /v1/{prefix}/namespaces/{namespace}/tables/{table}/metrics",
];

/// The sender of a request. Topics are named as its ACLs know them.
pub trait CatalogUser: Sync {
    fn tenant(&self) -> &str;

    fn may_describe(&self, topic: &str) -> bool;

    /// The metadata of a table has the lowest and highest values of its columns, so loading it takes
    /// the right to read the topic.
    ///
    /// # Errors
    /// The refusal.
    fn check_read(&self, topic: &str) -> Result<(), Problem>;
}

#[derive(Debug)]
pub struct CatalogError {
    pub status: u16,
    /// The name of the exception in Iceberg's Java library.
    kind: &'static str,
    message: String,
}

impl CatalogError {
    pub fn body(&self) -> Value {
        json!({"error": {"message": self.message, "type": self.kind, "code": self.status}})
    }
}

impl From<Problem> for CatalogError {
    fn from(problem: Problem) -> Self {
        let kind = match problem.status {
            401 => "NotAuthorizedException",
            403 => "ForbiddenException",
            500.. => "ServiceUnavailableException",
            _ => "BadRequestException",
        };
        Self { status: problem.status, kind, message: problem.detail }
    }
}

impl Tables {
    /// Answers a request whose path has these decoded segments after `/v1`. `HEAD` counts as `GET`.
    /// `has_parent` is whether the query names a parent namespace. Null stands for no content.
    ///
    /// # Errors
    /// What the client is told.
    pub async fn answer_catalog(
        &self,
        user: &dyn CatalogUser,
        (method, path): (Method, &[&str]),
        has_parent: bool,
    ) -> Result<Value, CatalogError> {
        if let Some(url) = self.external_catalog() {
            return Err(Code::Conflict
                .because(format!("the tables are in the catalog at {url}"))
                .into());
        }
        // Without a majority, a table that is a commit behind is better than none. But only current
        // metadata can say that there is no such table.
        let is_current = self.parts.metadata.try_catch_up().await;
        match self.answer_from_image(user, (method, path), has_parent).await {
            Err(error) if error.status == 404 && !is_current => {
                self.catch_up().await?;
                self.answer_from_image(user, (method, path), has_parent).await
            }
            answer => answer,
        }
    }

    async fn answer_from_image(
        &self,
        user: &dyn CatalogUser,
        (method, path): (Method, &[&str]),
        has_parent: bool,
    ) -> Result<Value, CatalogError> {
        let topology = self.parts.metadata.topology();
        let view = View::new(&topology, user);
        Ok(match (method, path) {
            (Method::Get, ["config"]) => {
                json!({"defaults": {}, "overrides": {}, "endpoints": ENDPOINTS})
            }
            (Method::Get, ["namespaces"]) => {
                let names = view.namespaces().into_iter().filter(|_| !has_parent);
                json!({"namespaces": names.map(|name| [name]).collect::<Vec<_>>()})
            }
            (Method::Get, ["namespaces", name]) => {
                view.topics_in(name).map(|_| json!({"namespace": [name], "properties": {}}))?
            }
            (Method::Get, ["namespaces", space, "tables"]) => {
                let names = view
                    .topics_in(space)?
                    .into_iter()
                    .flat_map(|topic| tables_of(topic).map(|(name, _)| name));
                let names = names.collect::<BTreeSet<_>>().into_iter();
                json!({"identifiers": names.map(|name| json!({"namespace": [space], "name": name})).collect::<Vec<_>>()})
            }
            (Method::Get, ["namespaces", space, "tables", name]) => {
                let (topic, url) = view.table(space, name)?;
                user.check_read(&label(user.tenant(), topic))?;
                self.load_table(&topology, topic, &url).await?
            }
            (Method::Post, ["namespaces", _, "tables", _, "metrics"]) => Value::Null,
            (Method::Get, _) => {
                return Err(Code::NotFound.because("the catalog has no such path").into());
            }
            _ => {
                let text = "this catalog is read-only: its tables are written from their topics";
                return Err(Code::Forbidden.because(text).into());
            }
        })
    }

    async fn load_table(
        &self,
        topology: &Topology,
        topic: &Topic,
        url: &str,
    ) -> Result<Value, Problem> {
        if !self.is_readable(topology, topic) {
            let text = "the table has not passed its check after a restore or a move of the \
                        store; see `strandline table describe`";
            return Err(Code::Unavailable.because(text));
        }
        let metadata: Value = serde_json::from_slice(&self.read_metadata(topic, url).await?)
            .map_err(|error| Code::Unavailable.because(format!("{url} is damaged: {error}")))?;
        Ok(
            json!({"metadata-location": url, "metadata": metadata, "config": self.location()?.properties}),
        )
    }
}

/// The topics with tables that a user may know of.
struct View<'a> {
    tenant: &'a str,
    topics: Vec<&'a Arc<Topic>>,
}

impl<'a> View<'a> {
    fn new(topology: &'a Topology, user: &'a dyn CatalogUser) -> Self {
        let tenant = user.tenant();
        let topics = topology.topics().filter(|topic| {
            topic.table.as_ref().is_some_and(|table| table.exists())
                && (tenant.is_empty() || *topic.tenant == *tenant)
                && user.may_describe(&label(tenant, topic))
        });
        Self { tenant, topics: topics.collect() }
    }

    fn namespaces(&self) -> BTreeSet<String> {
        let tenants = self.topics.iter().map(|topic| &*topic.tenant).chain([self.tenant]);
        tenants.map(|tenant| namespace(self.tenant, tenant)).collect()
    }

    fn topics_in(&self, space: &str) -> Result<Vec<&'a Topic>, CatalogError> {
        if !self.namespaces().contains(space) {
            let message = format!("there is no namespace {space}; the tables are in `topics`");
            return Err(CatalogError { status: 404, kind: "NoSuchNamespaceException", message });
        }
        let topics = self.topics.iter().filter(|of| namespace(self.tenant, &of.tenant) == space);
        Ok(topics.map(|topic| &***topic).collect())
    }

    /// The topic of a table, and the URL of its metadata file. Like SQL, it ignores letter case.
    fn table(&self, space: &str, name: &str) -> Result<(&'a Topic, String), CatalogError> {
        let found = self.topics_in(space).unwrap_or_default().into_iter().find_map(|topic| {
            let (_, url) = tables_of(topic).find(|(own, _)| own.eq_ignore_ascii_case(name))?;
            Some((topic, url.to_owned()))
        });
        found.ok_or_else(|| CatalogError {
            status: 404,
            kind: "NoSuchTableException",
            message: format!("there is no table {space}.{name}; see `strandline table list`"),
        })
    }
}

/// The names of a topic's two tables, with the URLs of their metadata files.
fn tables_of(topic: &Topic) -> impl Iterator<Item = (String, &str)> {
    topic.table.iter().flat_map(|table| {
        let (name, progress) = (&table.name, &table.progress);
        [
            (name.to_string(), &*progress.rows.metadata),
            (format!("{name}{REJECTED_SUFFIX}"), &*progress.rejected.metadata),
        ]
    })
}
