//! Opens the admin port, the schema registry's own port and the port for records.

use std::net::SocketAddr;
use std::sync::Arc;

use axum::extract::{ConnectInfo, Request, State};
use axum::http::header;
use axum::middleware::Next;
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Extension, Json, Router, middleware};
use strandline_admin_api::types::ICEBERG_PATH;
use strandline_admin_api::{KAFKA_PATH, REGISTRY_PATH, openapi};
use strandline_broker::api::Listener;
use strandline_broker::server::{BoundListener, bind_error_reason};
use strandline_settings::own_settings::{ADMIN_LISTENER, HTTP_LISTENER, SCHEMA_REGISTRY_LISTENER};
use strandline_settings::{Key, Profile, Settings};
use strandline_supervisor::Phase;
use tokio::net::TcpListener;

use super::connections::Connection;
use super::guard::{Guard, Names};
use super::listener::{AdminListener, Peer};
use super::{console, iceberg, kafka, probes, records, registry, v1};
use crate::StartError;
use crate::stages::Process;
use crate::stages::reachable;

/// A connection that does not fit waits a second for its next attempt, so a burst of one client
/// would delay all others.
const LISTEN_BACKLOG: i32 = 4_096;

/// The addresses of the ports that are open.
#[derive(Debug, Clone, Default)]
pub(crate) struct HttpPorts {
    admin: Option<SocketAddr>,
    registry: Option<SocketAddr>,
    has_tls: bool,
    /// The URL of `http.listener`.
    records: Option<String>,
}

impl HttpPorts {
    /// Opens the ports that are set. They are open before the
    /// broker is ready, so that `/readyz` can report it.
    pub(crate) async fn open(
        process: &Arc<Process>,
        clients: &[BoundListener],
    ) -> Result<Self, StartError> {
        if !process.environment.has_own_process() {
            return Ok(Self::default());
        }
        let admin = bind(&process.settings, &ADMIN_LISTENER).await?;
        let registry = bind(&process.settings, &SCHEMA_REGISTRY_LISTENER).await?;
        let clients: Vec<&Listener> = clients.iter().map(|bound| &**bound.listener()).collect();
        let mut ports = Self {
            records: open_records(process, &clients).await?,
            has_tls: false,
            admin: admin.as_ref().map(|(_, address)| *address),
            registry: registry.as_ref().map(|(_, address)| *address),
        };
        let Some(first) = ports.admin.or(ports.registry) else { return Ok(ports) };
        let guard = Guard::open(&process.settings, first, &clients, Arc::clone(&process.stages));
        let guard = guard.map_err(StartError::Listen)?;
        ports.has_tls = guard.tls.is_some();
        watch_logins(process, &guard);
        if let Some((socket, address)) = registry {
            if guard.is_open_at(address) {
                tracing::warn!(
                    "the schema registry at {address} has no authentication: anyone who can reach it can change schemas"
                );
            }
            serve(
                process,
                AdminListener::new(socket, guard.clone(), &process.settings),
                registry_routes(process, &guard),
            );
        }
        if let Some((socket, address)) = admin {
            if let Some(warning) = guard.warning(address) {
                tracing::warn!("{warning}");
            }
            let routes = admin_routes(process, &guard);
            serve(process, AdminListener::new(socket, guard, &process.settings), routes);
        }
        Ok(ports)
    }

    pub(crate) fn admin(&self) -> String {
        self.admin.map_or_else(|| "-".to_owned(), |address| reachable(address).to_string())
    }

    /// The number of the admin port, and whether it has TLS.
    pub(crate) fn admin_port(&self) -> Option<(u16, bool)> {
        self.admin.map(|address| (address.port(), self.has_tls))
    }

    pub(crate) fn records(&self) -> &str {
        self.records.as_deref().unwrap_or("-")
    }

    pub(crate) fn registry(&self) -> String {
        let scheme = if self.has_tls { "https" } else { "http" };
        match (self.registry, self.admin) {
            (Some(own), _) => format!("{scheme}://{}", reachable(own)),
            (None, Some(admin)) => format!("{scheme}://{}{REGISTRY_PATH}", reachable(admin)),
            (None, None) => "-".to_owned(),
        }
    }
}

/// Returns the URL of the port, if there is one.
async fn open_records(
    process: &Arc<Process>,
    clients: &[&Listener],
) -> Result<Option<String>, StartError> {
    let settings = &process.settings;
    let Some(wanted) = settings.get(&HTTP_LISTENER) else { return Ok(None) };
    let (socket, address) = match bind_address(&wanted, HTTP_LISTENER.name).await {
        Err(error) if settings.profile() == Profile::Dev => {
            let (host, _) = wanted.rsplit_once(':').unwrap_or_default();
            bind_address(&format!("{host}:0"), HTTP_LISTENER.name).await.map_err(|_| error)?
        }
        bound => bound?,
    };
    let guard = Guard::for_records(settings, clients, Arc::clone(&process.stages));
    let guard = guard.map_err(StartError::Listen)?;
    watch_logins(process, &guard);
    if guard.is_open_at(address) {
        tracing::warn!(
            "the HTTP port {address} has no authentication: anyone who can reach it can write and read records"
        );
    }
    let scheme = if guard.tls.is_some() { "https" } else { "http" };
    records::serve(process, socket, guard);
    Ok(Some(format!("{scheme}://{}", reachable(address))))
}

fn watch_logins(process: &Process, guard: &Guard) {
    process.authenticators.lock().extend(guard.authenticator.clone());
    if let Some(tls) = &guard.tls {
        process.tls.add(tls);
        process.metrics.add_source(Box::new(Arc::clone(tls)));
        process.supervisor.spawn("certificates", Phase::Background, Arc::clone(tls).watch());
    }
}

async fn bind(
    settings: &Settings,
    setting: &Key<Option<String>>,
) -> Result<Option<(TcpListener, SocketAddr)>, StartError> {
    let Some(address) = settings.get(setting) else { return Ok(None) };
    bind_address(&address, setting.name).await.map(Some)
}

async fn bind_address(
    address: &str,
    setting: &str,
) -> Result<(TcpListener, SocketAddr), StartError> {
    let failed = |error: std::io::Error| {
        let reason = bind_error_reason(&error);
        StartError::Listen(format!("cannot listen on {address} ({setting}): {reason}"))
    };
    let host = if address.starts_with(':') { "0.0.0.0" } else { "" };
    let mut listener = Err(std::io::ErrorKind::AddrNotAvailable.into());
    for target in tokio::net::lookup_host(format!("{host}{address}")).await.map_err(failed)? {
        listener = listener.or_else(|_| strandline_transport::listen(target, LISTEN_BACKLOG));
    }
    let listener = listener.map_err(failed)?;
    let bound = listener.local_addr().map_err(failed)?;
    Ok((listener, bound))
}

fn admin_routes(process: &Arc<Process>, guard: &Guard) -> Router {
    // These have no rights of their own: see `Guard::check`.
    let plain = Router::new()
        .route("/healthz", get(probes::healthy))
        .route("/readyz", get(probes::ready))
        .route("/readyz/synced", get(probes::synced))
        .route("/metrics", get(metrics_text))
        .route("/metrics/queues", get(queue_metrics))
        .route("/version", get(|| async { concat!(env!("CARGO_PKG_VERSION"), "\n") }))
        .route("/v1/openapi.json", get(|| async { Json(openapi()) }))
        .with_state(Arc::clone(process));
    let mut guarded = plain
        .merge(v1::routes())
        .merge(for_tests())
        .merge(iceberg::routes())
        .route(KAFKA_PATH, post(kafka::forward));
    for rest in ["", "/", "/{*path}"] {
        guarded =
            guarded.route(&format!("{REGISTRY_PATH}{rest}"), registry::service(REGISTRY_PATH));
    }
    let checking =
        middleware::from_fn_with_state((guard.clone(), Arc::clone(process)), Guard::check);
    console::routes(process, guard).merge(token_route(guard)).merge(guarded.layer(checking))
}

/// Tests choose a task that panics. Only the profile `ci` has this.
#[cfg(test_hooks)]
fn for_tests() -> Router {
    use axum::extract::Path;
    let panic =
        |Path(task): Path<String>| async move { strandline_protocol::panics::choose(&task) };
    Router::new().route("/panic/{task}", post(panic))
}

#[cfg(not(test_hooks))]
fn for_tests() -> Router {
    Router::new()
}

/// What applications need, with the guard of the admin port: the schema registry and the catalog.
fn registry_routes(process: &Arc<Process>, guard: &Guard) -> Router {
    let checking =
        middleware::from_fn_with_state((guard.clone(), Arc::clone(process)), Guard::check_registry);
    iceberg::routes().fallback(registry::service("")).layer(checking).merge(token_route(guard))
}

/// It is not guarded, because the login is in the body of the request.
fn token_route(guard: &Guard) -> Router {
    let tokens = post(Guard::issue_token).with_state(guard.clone());
    Router::new().route(&format!("{ICEBERG_PATH}/v1/oauth/tokens"), tokens)
}

fn serve(process: &Process, listener: AdminListener, router: Router) {
    let track = |ConnectInfo(peer): ConnectInfo<Peer>, request: Request, next: Next| async move {
        let _busy = peer.connection.as_ref().map(Connection::ask);
        next.run(request).await
    };
    let service =
        router.layer(middleware::from_fn(track)).into_make_service_with_connect_info::<Peer>();
    let stopping = process.supervisor.stopping(Phase::Background);
    process.supervisor.spawn("http_port", Phase::Background, async move {
        let served =
            axum::serve(listener, service).with_graceful_shutdown(stopping.cancelled_owned());
        if let Err(error) = served.await {
            tracing::warn!(%error, "HTTP port stopped");
        }
    });
}

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The queues of the whole cluster that the sender may see, so that a tenant can scrape its own.
async fn queue_metrics(
    Extension(client): Extension<strandline_admin_api::Client>,
) -> axum::response::Response {
    match client.all(strandline_admin_api::types::ListQueues::default()).await {
        Ok(queues) => {
            ([(header::CONTENT_TYPE, OPEN_METRICS)], strandline_queues::metrics_text(&queues))
                .into_response()
        }
        Err(problem) => v1::failure(&problem),
    }
}

async fn metrics_text(
    State(process): State<Arc<Process>>,
    Extension(names): Extension<Names>,
) -> impl IntoResponse {
    (
        [(header::CONTENT_TYPE, OPEN_METRICS)],
        match names {
            Names::Shown => process.metrics.encode(),
            Names::Hidden => process.metrics.encode_without_names(),
        },
    )
}
