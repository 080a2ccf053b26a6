//! The routes that predate `/v1`, with the statuses and texts that released clients expect.
//!
//! Each one is an adapter: it has nothing but the [`Client`] of its sender, and so cannot do more
//! than the admin API allows that user.

mod links;
mod tier;

use std::fmt::{Display, Write as _};

use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use serde::{Deserialize, Serialize};
use strandline_admin::pages::{ClusterStatus, Moves, StatusPage, humane};
use strandline_admin_api::types::{
    CloneTopic, FinalizeLevel, GetLevel, ListTenantResources, ListTenants, StoredTopic,
    UndeleteTopic,
};
use strandline_admin_api::{Client, Code, Problem};

use super::v1;
use crate::stages::STARTING;

type Api = Extension<Client>;
type Page<T = Response> = Result<T, Failure>;

/// `node_id` is that of this broker.
pub(super) fn routes(node_id: i32) -> Router {
    Router::new()
        .route("/status", get(status))
        .route("/tenants", get(move |api: Api| tenants(api, node_id)))
        .route("/tenants/{name}", get(tenant))
        .route("/topics/clone", post(clone_topic))
        .route("/topics/undelete", post(undelete_topic))
        .route("/cluster", get(cluster))
        .route("/cluster/moves", get(moves))
        .route("/cluster/level", get(level).post(finalize))
        .merge(links::routes())
        .merge(tier::routes())
        .merge(for_tests())
}

/// Tests choose a task that panics. Only the profile `ci` has this.
#[cfg(test_hooks)]
fn for_tests() -> Router {
    let panic =
        |Path(task): Path<String>| async move { strandline_protocol::panics::choose(&task) };
    Router::new().route("/panic/{task}", post(panic))
}

#[cfg(not(test_hooks))]
fn for_tests() -> Router {
    Router::new()
}

/// A problem as one line of text.
#[derive(Debug)]
struct Failure(StatusCode, String);

impl From<Problem> for Failure {
    fn from(problem: Problem) -> Self {
        let status = match problem.code {
            Code::NoStore => StatusCode::NOT_FOUND,
            _ => v1::status(problem.status),
        };
        Self(status, problem.detail)
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        (self.0, self.1 + "\n").into_response()
    }
}

pub(super) fn failure(problem: &Problem) -> Response {
    Failure::from(problem.clone()).into_response()
}

/// For the routes that have one status for every change that fails.
fn conflict(problem: Problem) -> Failure {
    let is_starting = problem.detail == STARTING;
    match problem.code.is_refusal() || problem.code == Code::NoStore || is_starting {
        true => problem.into(),
        false => Failure(StatusCode::CONFLICT, problem.detail),
    }
}

/// `?format=json` asks for a page for programs.
#[derive(Debug, Deserialize)]
struct Format {
    #[serde(default)]
    format: String,
}

impl Format {
    fn is_json(&self) -> bool {
        self.format == "json"
    }

    fn page(&self, content: &(impl Serialize + Display)) -> Response {
        if self.is_json() {
            Json(content).into_response()
        } else {
            content.to_string().into_response()
        }
    }
}

async fn status(api: Api, Query(format): Query<Format>) -> Page {
    Ok(format.page(&StatusPage::read(&api).await?))
}

async fn cluster(api: Api, Query(format): Query<Format>) -> Page {
    Ok(format.page(&ClusterStatus::read(&api).await?))
}

async fn moves(api: Api, Query(format): Query<Format>) -> Page {
    Ok(format.page(&Moves::read(&api).await?))
}

async fn level(api: Api) -> Page<String> {
    Ok(api.call(GetLevel {}).await?.page(humane))
}

async fn finalize(api: Api) -> Page<String> {
    Ok(format!("{}\n", api.call(FinalizeLevel {}).await?))
}

/// Comma-separated values, a line for each tenant.
async fn tenants(api: Api, node_id: i32) -> Page<String> {
    let mut page = "tenant,in_bytes,out_bytes,requests,local_bytes,tiered_bytes\n".to_owned();
    for of in api.all(ListTenants { broker: Some(node_id), ..Default::default() }).await? {
        let values = [of.in_bytes, of.out_bytes, of.requests, of.local_bytes, of.tiered_bytes];
        let _ = writeln!(page, "{},{}", of.tenant, values.map(|value| value.to_string()).join(","));
    }
    Ok(page)
}

/// Comma-separated values, a line for each topic and group with its partitions or members.
async fn tenant(api: Api, Path(tenant): Path<String>) -> Page<String> {
    let mut page = "kind,size,name\n".to_owned();
    for of in api.all(ListTenantResources { tenant, ..Default::default() }).await? {
        // Clients choose any characters.
        let _ = writeln!(page, "{},{},{}", of.kind.word(), of.size, of.name.escape_debug());
    }
    Ok(page)
}

#[derive(Debug, Deserialize)]
struct CloneOf {
    source: String,
    name: String,
    at: Option<i64>,
}

async fn clone_topic(api: Api, Query(of): Query<CloneOf>) -> Page<String> {
    let made = api.call(CloneTopic::beside(&of.source, &of.name, of.at)).await.map_err(conflict)?;
    stored_topic(&StoredTopic { name: of.name, ..made })
}

fn stored_topic(made: &StoredTopic) -> Page<String> {
    let summary = made.summary().map_err(|failure| Failure(StatusCode::CONFLICT, failure))?;
    Ok(format!("{summary}\n"))
}

#[derive(Debug, Deserialize)]
struct Deleted {
    name: String,
    at: Option<i64>,
}

async fn undelete_topic(api: Api, Query(Deleted { name, at }): Query<Deleted>) -> Page<String> {
    stored_topic(&api.call(UndeleteTopic { name, at_ms: at }).await.map_err(conflict)?)
}
