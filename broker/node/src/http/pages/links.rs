//! `/links`.

use std::collections::BTreeMap;

use axum::extract::{Path, Query};
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use serde::Deserialize;
use strandline_admin_api::Code;
use strandline_admin_api::types::{DeleteLink, LinkStatus, ListLinks, OpenTopic, SetLink};
use strandline_link::failback::Step;

use super::{Api, Page, conflict};

pub(super) fn routes() -> Router {
    Router::new()
        .route("/links", get(status))
        .route("/links/{name}", delete(remove).post(set))
        .route("/links/{name}/failback", post(fail_back))
        .route("/links/topics/{topic}/open", post(open))
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Options {
    rates: bool,
    force: bool,
}

async fn status(api: Api, Query(options): Query<Options>) -> Page<Json<Vec<LinkStatus>>> {
    let mut links = api.all(ListLinks { rates: options.rates, ..Default::default() }).await?;
    // Older clients would take the names of a tenant for the operator's.
    links.retain(|link| link.tenant.is_none());
    Ok(Json(links))
}

async fn set(
    api: Api,
    Path(name): Path<String>,
    Json(settings): Json<BTreeMap<String, String>>,
) -> Page<&'static str> {
    api.call(SetLink::of(name, settings)).await.map(|()| "linked\n").map_err(conflict)
}

async fn remove(api: Api, Path(name): Path<String>) -> Page<&'static str> {
    api.call(DeleteLink { name, tenant: None, dry_run: None })
        .await
        .map(|()| "deleted\n")
        .map_err(conflict)
}

async fn fail_back(
    api: Api,
    Path(name): Path<String>,
    Json(step): Json<Step>,
) -> Page<&'static str> {
    api.call(step.request(&name)).await.map(|()| "done\n").map_err(conflict)
}

/// While the source has more, the answer begins with `behind`, and says why.
async fn open(api: Api, Path(topic): Path<String>, Query(options): Query<Options>) -> Page<String> {
    match api.call(OpenTopic { topic, force: options.force, tenant: None }).await {
        Ok(()) => Ok("open\n".to_owned()),
        Err(problem) if problem.code == Code::Behind => Ok(format!("behind: {problem}\n")),
        Err(problem) => Err(conflict(problem)),
    }
}
