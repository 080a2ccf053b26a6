//! The HTTP servers of the admin port and of the schema registry's own port.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Json, Router, middleware};
use strandline_admin_api::types::ICEBERG_PATH;
use strandline_admin_api::{REGISTRY_PATH, openapi};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::guard::Guard;
use super::listener::{AdminListener, Peer};
use super::state::AdminState;
use super::{console, iceberg, pages, probes, registry, v1};

/// Serves the admin port on a bound socket until `shutdown`. It is bound before the broker is ready,
/// so that `/readyz` can report it.
pub fn serve_admin_port(
    (listener, address): (TcpListener, SocketAddr),
    state: &Arc<AdminState>,
    guard: Guard,
    shutdown: CancellationToken,
) {
    // These have no rights of their own: see `Guard::check`.
    let plain = Router::new()
        .route("/healthz", get(probes::healthy))
        .route("/readyz", get(probes::ready))
        .route("/readyz/synced", get(probes::synced))
        .route("/metrics", get(metrics_text))
        .route("/version", get(|| async { concat!(env!("CARGO_PKG_VERSION"), "\n") }))
        .route("/v1/openapi.json", get(|| async { Json(openapi()) }))
        .with_state(Arc::clone(state));
    let mut guarded =
        plain.merge(v1::routes()).merge(pages::routes(state.node_id)).merge(iceberg::routes());
    for rest in ["", "/", "/{*path}"] {
        guarded =
            guarded.route(&format!("{REGISTRY_PATH}{rest}"), registry::service(REGISTRY_PATH));
    }
    let checking = middleware::from_fn_with_state((guard.clone(), Arc::clone(state)), Guard::check);
    // The login is in the body of this request.
    let tokens = post(Guard::issue_token).with_state(guard.clone());
    let router = console::routes(state, &guard, address.port())
        .route(&format!("{ICEBERG_PATH}/v1/oauth/tokens"), tokens)
        .merge(guarded.layer(checking));
    serve(AdminListener::new(listener, guard), router, shutdown);
}

/// Serves the schema registry alone, with the guard of the admin port.
pub fn serve_registry_port(
    listener: TcpListener,
    state: &Arc<AdminState>,
    guard: Guard,
    shutdown: CancellationToken,
) {
    let checking =
        middleware::from_fn_with_state((guard.clone(), Arc::clone(state)), Guard::check_registry);
    let router = Router::new().fallback(registry::service("")).layer(checking);
    serve(AdminListener::new(listener, guard), router, shutdown);
}

fn serve(listener: AdminListener, router: Router, shutdown: CancellationToken) {
    let service = router.into_make_service_with_connect_info::<Peer>();
    tokio::spawn(async move {
        let served =
            axum::serve(listener, service).with_graceful_shutdown(shutdown.cancelled_owned());
        if let Err(error) = served.await {
            tracing::warn!(%error, "HTTP port stopped");
        }
    });
}

async fn metrics_text(State(state): State<Arc<AdminState>>) -> impl IntoResponse {
    (
        [(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")],
        state.metrics.encode(),
    )
}
