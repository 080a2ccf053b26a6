//! The HTTP server of the admin port.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Json, Router, middleware};
use strandline_admin_api::openapi;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::guard::Guard;
use super::listener::{AdminListener, Peer};
use super::state::AdminState;
use super::{console, pages, probes, v1};

/// The admin port. Bound before the broker is ready, so that `/readyz` can report it.
#[derive(Debug)]
pub struct AdminServer {
    address: SocketAddr,
}

impl AdminServer {
    /// Serves on a bound socket until `shutdown`.
    ///
    /// # Errors
    /// If the socket has no local address.
    pub fn start(
        listener: TcpListener,
        state: &Arc<AdminState>,
        guard: Guard,
        shutdown: CancellationToken,
    ) -> std::io::Result<Self> {
        let address = listener.local_addr()?;
        // These have no rights of their own: see `Guard::check`.
        let plain = Router::new()
            .route("/healthz", get(probes::healthy))
            .route("/readyz", get(probes::ready))
            .route("/readyz/synced", get(probes::synced))
            .route("/metrics", get(metrics_text))
            .route("/version", get(|| async { concat!(env!("CARGO_PKG_VERSION"), "\n") }))
            .route("/v1/openapi.json", get(|| async { Json(openapi()) }))
            .with_state(Arc::clone(state));
        let guarded = plain.merge(v1::routes()).merge(pages::routes(state.node_id));
        let checking =
            middleware::from_fn_with_state((guard.clone(), Arc::clone(state)), Guard::check);
        let router = console::routes(state, &guard, address.port()).merge(guarded.layer(checking));
        let listener = AdminListener::new(listener, guard);
        let service = router.into_make_service_with_connect_info::<Peer>();
        tokio::spawn(async move {
            let served = axum::serve(listener, service)
                .with_graceful_shutdown(async move { shutdown.cancelled().await })
                .await;
            if let Err(error) = served {
                tracing::warn!(%error, "admin port stopped");
            }
        });
        Ok(Self { address })
    }

    /// The address of the admin port.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }
}

async fn metrics_text(State(state): State<Arc<AdminState>>) -> impl IntoResponse {
    (
        [(header::CONTENT_TYPE, "application/openmetrics-text; version=1.0.0; charset=utf-8")],
        state.metrics.encode(),
    )
}
