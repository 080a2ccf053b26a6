//! `/tier/...`. Long responses are streams of lines that end with `end` or `failed: REASON`.

use std::convert::Infallible;

use axum::body::Body;
use axum::extract::Query;
use axum::routing::{get, post};
use axum::{Extension, Json, Router};
use serde::{Deserialize, Serialize};
use strandline_admin::pages::RestorePoints;
use strandline_admin_api::types::{
    AdoptStore, CancelOperation, CancelTierMove, CreateRestorePoint, Damage, GetPrices, ListCosts,
    ListObjects, MoveTier, Operation, Prices, VerifyTier,
};
use strandline_admin_api::{Limit, Paged as _, Result};
use strandline_supervisor::spawn_owned;
use tokio::sync::mpsc;

use super::{Api, Format, Page, conflict};

pub(super) fn routes() -> Router {
    Router::new()
        .route("/tier/objects", get(objects))
        .route("/tier/verify", get(verify))
        .route("/tier/cost", get(cost))
        .route("/tier/adopt", post(adopt))
        .route("/tier/restore-points", get(restore_points).post(take_restore_point))
        .route("/tier/move", post(start_move).delete(cancel_move))
}

/// The writing end of a stream.
#[derive(Debug, Clone)]
struct Lines(mpsc::Sender<String>);

impl Lines {
    /// Whether the client is still reading.
    async fn send(&self, lines: String) -> bool {
        self.0.send(lines).await.is_ok()
    }
}

/// The lines that `write` sends, and then the last line that it returns.
fn streamed<F>(write: impl FnOnce(Lines) -> F) -> Body
where
    F: Future<Output = Result<String>> + Send + 'static,
{
    let (sender, receiver) = mpsc::channel(1);
    let (writing, lines) = (write(Lines(sender.clone())), Lines(sender));
    spawn_owned(async move {
        let last = writing.await.unwrap_or_else(|problem| format!("failed: {problem}"));
        lines.send(last + "\n").await;
    });
    let next = |mut lines: mpsc::Receiver<String>| async {
        Some((Ok::<_, Infallible>(lines.recv().await?), lines))
    };
    Body::from_stream(futures::stream::unfold(receiver, next))
}

#[derive(Debug, Deserialize)]
struct Objects {
    topic: Option<String>,
    #[serde(default)]
    missing: bool,
}

async fn objects(
    Extension(api): Api,
    Query(Objects { topic, missing }): Query<Objects>,
) -> Page<Body> {
    // The first page is small, because the response begins only after it.
    let request = ListObjects { topic, missing, after: None, limit: Limit(1) };
    let mut listed = match api.call(request.clone()).await {
        Err(problem) if problem.status < 500 => return Err(problem.into()),
        listed => listed,
    };
    Ok(streamed(|lines| async move {
        let mut count = 0;
        loop {
            let page = listed?;
            count += page.items.len();
            let text = page.items.iter().map(|object| object.to_string() + "\n").collect();
            if !lines.send(text).await || page.next.is_none() {
                return Ok(format!("end {count}"));
            }
            listed = api.call(request.clone().at(page.next, Limit::MAX)).await;
        }
    }))
}

/// The number and size of the objects that an operation has done.
fn progress(operation: &Operation) -> String {
    let bytes = operation.progress.as_ref().and_then(|progress| progress.bytes);
    format!("{} {}", operation.done(), bytes.unwrap_or(0))
}

/// Runs for as long as the response is read.
async fn verify(Extension(api): Api, Query(of): Query<Objects>) -> Page<Body> {
    let mut operation = api.call(VerifyTier { topic: of.topic }).await?;
    Ok(streamed(|lines| async move {
        while operation.is_running() {
            operation = api.poll(&operation).await?;
            if !lines.send(format!("checked {}\n", progress(&operation))).await {
                operation = api.call(CancelOperation { id: operation.id.clone() }).await?;
            }
        }
        let found = operation.verification.take().unwrap_or_default();
        for Damage { topic, partition, start, end, reason } in found.damage {
            lines.send(format!("damaged {topic} {partition} {start} {end} {reason}\n")).await;
        }
        operation.check().map(|()| format!("end {} {}", operation.done(), found.damaged))
    }))
}

#[derive(Debug, Deserialize)]
struct Target {
    url: String,
}

async fn start_move(Extension(api): Api, Json(Target { url }): Json<Target>) -> Page<Body> {
    let mut operation = api.call(MoveTier { url }).await?;
    Ok(streamed(|lines| async move {
        while lines.send(format!("copied {}\n", progress(&operation))).await
            && operation.is_running()
        {
            operation = api.poll(&operation).await?;
        }
        operation.check().map(|()| "end".to_owned())
    }))
}

async fn cancel_move(api: Api) -> Page<String> {
    Ok(api.call(CancelTierMove {}).await.map_err(conflict)?.message + "\n")
}

async fn adopt(api: Api) -> Page<&'static str> {
    Ok(api.call(AdoptStore {}).await.map(|()| "adopted\n")?)
}

#[derive(Debug, Serialize)]
struct Cost {
    prices: Prices,
    topics: Vec<Topic>,
}

#[derive(Debug, Serialize)]
struct Topic {
    topic: String,
    objects: u64,
    bytes: u64,
    objects_per_month: u64,
    bytes_per_month: u64,
}

async fn cost(api: Api) -> Page<Json<Cost>> {
    let topics = api.all(ListCosts::default()).await?;
    let prices = api.call(GetPrices {}).await?;
    let topics = topics.into_iter().map(|of| Topic {
        topic: of.topic,
        objects: of.objects,
        bytes: of.bytes,
        objects_per_month: of.objects_per_month,
        bytes_per_month: of.bytes_per_month,
    });
    Ok(Json(Cost { prices, topics: topics.collect() }))
}

async fn restore_points(api: Api, Query(format): Query<Format>) -> Page {
    Ok(format.page(&RestorePoints::read(&api).await?))
}

async fn take_restore_point(api: Api) -> Page<String> {
    Ok(api.call(CreateRestorePoint {}).await?.time + "\n")
}
