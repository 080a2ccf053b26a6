//! The REST API, as a function from a state and a request to a response and changes.

mod associations;
mod caller;
mod context;
mod deletion;
mod import;
mod protection;
mod register;
mod request;
mod schemas;
mod settings;
mod subjects;

use std::sync::Arc;

use serde_json::{Value, json};
use strandline_admin_api::Method::{Delete, Get, Post, Put};
use strandline_metadata::records::ChangeSchemas;
use strandline_metadata::{Limit, Topology};
use strandline_schema::Format;
use strandline_security::{Operation, Resource};

pub use self::caller::{Access, Caller};
use self::context::Cx;
pub(crate) use self::request::Request;
pub(crate) use self::schemas::{Scope, find_readable};
use crate::Result;
use crate::catalog::Catalog;
use crate::error::refuse;

/// The version of Confluent's API that this one follows.
const API_VERSION: &str = "8.3.1";

#[derive(Debug)]
pub(crate) struct State {
    pub(crate) catalog: Catalog,
    pub(crate) topology: Arc<Topology>,
    pub(crate) now_ms: i64,
}

#[derive(Debug)]
pub(crate) struct Decision {
    /// It holds once the changes are committed.
    pub(crate) result: Result<Value>,
    /// The last right that was checked.
    pub(crate) access: Option<Access>,
    pub(crate) changes: Vec<ChangeSchemas>,
}

pub(crate) fn decide(state: State, caller: &Caller, request: &Request) -> Decision {
    let mut cx = Cx::new(state, caller, request);
    let result = check_tenant(&mut cx).and_then(|()| route(&mut cx));
    Decision { result, access: cx.access, changes: cx.changes.finish() }
}

/// The operator can name any tenant, and a typing error must not start a new registry.
fn check_tenant(cx: &mut Cx<'_>) -> Result<()> {
    let tenant = &*cx.request.tenant;
    let has = |limit| cx.topology.count(tenant, limit).is_some_and(|count| count > 0);
    let exists = cx.topology.tenant(tenant).is_some()
        || has(Limit::Users)
        || has(Limit::Topics)
        || cx.schemas().count() > 0;
    if tenant == cx.caller.tenant.name() || exists {
        return Ok(());
    }
    cx.require(Operation::Describe, Resource::CLUSTER)?;
    refuse!(NoRoute, "there is no tenant {tenant}")
}

fn route(cx: &mut Cx<'_>) -> Result<Value> {
    let request = cx.request;
    let path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    match (request.method, &path[..]) {
        (Get | Post, []) => Ok(json!({})),
        (_, ["subjects", rest @ ..]) => route_subjects(cx, rest),
        (Get, ["schemas"]) => schemas::list(cx),
        (Get, ["schemas", "types"]) => Ok(json!(Format::ALL.map(Format::name))),
        (Get, ["schemas", "ids", id]) => schemas::by_id(cx, id).map(|found| json!(found)),
        (Get, ["schemas", "ids", id, "schema"]) => {
            schemas::by_id(cx, id).map(|of| of.schema.into())
        }
        (Get, ["schemas", "ids", id, "subjects"]) => schemas::subjects(cx, id),
        (Get, ["schemas", "ids", id, "versions"]) => schemas::versions(cx, id),
        (Get, ["schemas", "guids", guid]) => schemas::by_guid(cx, guid),
        (Get, ["schemas", "guids", guid, "ids"]) => schemas::ids(cx, guid),
        (Post, ["compatibility", "subjects", subject, "versions", version @ ..])
            if version.len() < 2 =>
        {
            register::test(cx, subject, version.first().copied())
        }
        (Get, ["config", subject @ ..]) if subject.len() < 2 => {
            settings::config(cx, subject.first())
        }
        (Put, ["config", subject @ ..]) if subject.len() < 2 => {
            settings::set_config(cx, subject.first())
        }
        (Delete, ["config", subject @ ..]) if subject.len() < 2 => {
            settings::delete_config(cx, subject.first())
        }
        (Get, ["mode", subject @ ..]) if subject.len() < 2 => settings::mode(cx, subject.first()),
        (Put, ["mode", subject @ ..]) if subject.len() < 2 => {
            settings::set_mode(cx, subject.first())
        }
        (Delete, ["mode", subject @ ..]) if subject.len() < 2 => {
            settings::delete_mode(cx, subject.first())
        }
        (Get, ["contexts"]) => subjects::contexts(cx),
        (Delete, ["contexts", context]) => deletion::context(cx, context),
        (Post, ["associations"]) => associations::put(cx, None),
        (Put, ["associations", "resources", id]) => associations::put(cx, Some(id)),
        (Get, ["associations", "resources", id]) => associations::of_id(cx, id),
        (Get, ["associations", "resources", namespace, name]) => {
            associations::of_name(cx, namespace, name)
        }
        (Get, ["associations", "subjects", subject]) => associations::of_subject(cx, subject),
        (Delete, ["associations", "resources", id]) => associations::delete(cx, id),
        (Post, ["import"]) => import::merge(cx),
        (Get, ["v1", "metadata", "id"]) => {
            let id = cx.topology.cluster_id.to_string();
            let clusters = json!({ "kafka-cluster": id, "schema-registry-cluster": id });
            Ok(json!({ "scope": { "path": [], "clusters": clusters } }))
        }
        (Get, ["v1", "metadata", "version"]) => Ok(
            json!({ "version": API_VERSION, "commitId": concat!("strandline-", env!("CARGO_PKG_VERSION")) }),
        ),
        _ => unknown(request),
    }
}

fn route_subjects(cx: &mut Cx<'_>, path: &[&str]) -> Result<Value> {
    let Some((subject, rest)) = path.split_first() else {
        return if cx.request.method == Get { subjects::list(cx) } else { unknown(cx.request) };
    };
    match (cx.request.method, rest) {
        (Post, []) => register::look_up(cx, subject),
        (Delete, []) => deletion::subject(cx, subject),
        (Get, ["metadata"]) => subjects::with_metadata(cx, subject),
        (Get, ["versions"]) => subjects::versions(cx, subject),
        (Post, ["versions"]) => register::register(cx, subject),
        (Get, ["versions", version]) => {
            subjects::version(cx, subject, version).map(|found| json!(found))
        }
        (Get, ["versions", version, "schema"]) => {
            subjects::version(cx, subject, version).map(|found| found.schema.into())
        }
        (Get, ["versions", version, "referencedby"]) => {
            subjects::referenced_by(cx, subject, version)
        }
        (Delete, ["versions", version]) => deletion::version(cx, subject, version),
        (Post, ["versions", _, "tags"]) => {
            refuse!(
                NotPermitted,
                "tags cannot be edited here; register the schema with its new tags"
            )
        }
        _ => unknown(cx.request),
    }
}

fn unknown(request: &Request) -> Result<Value> {
    refuse!(
        NoRoute,
        "the registry has no request {} /{}",
        request.method.word(),
        request.path.join("/")
    )
}
