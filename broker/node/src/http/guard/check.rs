//! What every HTTP request passes through, except those of the console.

use std::sync::Arc;
use std::time::Duration;

use axum::body::to_bytes;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;
use strandline_admin_api::types::ICEBERG_PATH;
use strandline_admin_api::{Code, Problem, REGISTRY_PATH, Result, TENANT_HEADER};
use strandline_security::{AdminEvent, Operation, Resource};
use strandline_tenancy::Rate;

use super::{Guard, Visitor};
use crate::http::listener::Peer;
use crate::http::session::Session;
use crate::http::{iceberg, registry, v1};
use crate::stages::Process;

/// Pages without a login.
const OPEN: [&str; 5] = ["/healthz", "/readyz", "/readyz/synced", "/version", "/v1/openapi.json"];

/// Maximum size of a body, for admitted visitors and for all others.
const BODY_BYTES_MAX: usize = 2 << 20;
pub(super) const REFUSED_BODY_BYTES_MAX: usize = 16 << 10;

/// How many requests of `request.rate` an HTTP request counts as: it has a login of its own.
const REQUEST_COST: usize = 5;

pub(super) const BODY_TIMEOUT: Duration = Duration::from_secs(30);

/// Whether `/metrics` shows the names of tenants, topics and groups to the sender of a request.
#[derive(Debug, Clone, Copy)]
pub(in crate::http) enum Names {
    Shown,
    Hidden,
}

impl Guard {
    /// Gives a request a [`Client`](strandline_admin_api::Client) that acts as its sender.
    pub(in crate::http) async fn check(
        State((guard, process)): State<(Self, Arc<Process>)>,
        ConnectInfo(peer): ConnectInfo<Peer>,
        mut request: Request,
        next: Next,
    ) -> Response {
        let path = request.uri().path();
        if path == "/metrics"
            && let Some(names) = guard.open_metrics(&peer, request.headers())
        {
            request.extensions_mut().insert(names);
            return next.run(request).await;
        }
        if OPEN.contains(&path) {
            let token = guard.local_token.as_ref().filter(|_| path == "/version");
            let hint = token.and_then(|token| token.header(peer.address.ip()));
            let mut response = next.run(request).await;
            response.headers_mut().extend(hint);
            return response;
        }
        let failure = match path {
            _ if path.starts_with(REGISTRY_PATH) => registry::failure,
            _ if path.starts_with(ICEBERG_PATH) => iceberg::failure,
            _ => v1::failure,
        };
        guard.pass(process, &peer, (request, next), failure).await
    }

    /// What `/metrics` shows without a check of the sender. `None` if it needs one.
    fn open_metrics(&self, peer: &Peer, headers: &HeaderMap) -> Option<Names> {
        let (host, has_tls) = (peer.address.ip(), self.tls.is_some());
        // A foreign web page could use a browser in a listed network.
        let is_listed = self.metrics_networks.iter().any(|network| network.contains(host))
            && self.origins.check(headers, host, has_tls).is_ok();
        if is_listed || !(has_tls || self.is_cluster_secured) {
            return Some(Names::Shown);
        }
        (!has_tls && !headers.contains_key(header::AUTHORIZATION)).then_some(Names::Hidden)
    }

    /// The same on the registry's own port, where no page is open.
    pub(in crate::http) async fn check_registry(
        State((guard, process)): State<(Self, Arc<Process>)>,
        ConnectInfo(peer): ConnectInfo<Peer>,
        request: Request,
        next: Next,
    ) -> Response {
        let is_catalog = request.uri().path().starts_with(ICEBERG_PATH);
        let failure = if is_catalog { iceberg::failure } else { registry::failure };
        guard.pass(process, &peer, (request, next), failure).await
    }

    async fn pass(
        &self,
        process: Arc<Process>,
        peer: &Peer,
        (request, next): (Request, Next),
        failure: fn(&Problem) -> Response,
    ) -> Response {
        let asked = format!("{} {}", request.method(), request.uri().path());
        let tenant = request.headers().get(TENANT_HEADER).cloned();
        let admitted = self.admit(peer, request.headers(), asked).await;
        let served = match admitted.and_then(|visitor| match &tenant {
            Some(name) if visitor.is_admitted() => {
                visitor.inspecting(&String::from_utf8_lossy(name.as_bytes()))
            }
            _ => Ok(visitor),
        }) {
            Ok(visitor) => serve(Session { process, visitor }, peer, request, next).await,
            Err(problem) => Err(problem),
        };
        let mut response = served.unwrap_or_else(|problem| failure(&problem));
        if let Some(tenant) = tenant {
            response.headers_mut().insert(TENANT_HEADER, tenant);
        }
        if response.status() == StatusCode::UNAUTHORIZED {
            let headers = response.headers_mut();
            let challenge = HeaderValue::from_static("Basic realm=\"strandline\"");
            headers.insert(header::WWW_AUTHENTICATE, challenge);
            // As on the ports for clients, one connection has one try.
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }
}

/// A visitor that is not admitted gets as far as its session, which refuses it with an audit line
/// that names the resource. If its request ends before that, it is refused here.
async fn serve(session: Session, peer: &Peer, request: Request, next: Next) -> Result<Response> {
    let visitor = session.visitor.clone();
    let connection = peer.connection.as_ref().filter(|_| visitor.is_admitted());
    let crowded = || Code::Unavailable.because("too many concurrent HTTP requests; try again");
    let _busy =
        connection.map(|it| it.serve(visitor.share().name()).ok_or_else(crowded)).transpose()?;
    let broker = session.broker().ok().filter(|_| visitor.is_admitted());
    if let Some(account) = broker.and_then(|broker| broker.tenancy.account(&visitor.share())) {
        account.pass(Rate::Requests, REQUEST_COST).await;
    }
    let (mut head, body) = request.into_parts();
    match head.uri.path() {
        "/metrics" => {
            require(&visitor, Operation::Describe)?;
            head.extensions.insert(if visitor.is_guest { Names::Hidden } else { Names::Shown });
        }
        path if path.starts_with("/panic/") => require(&visitor, Operation::Alter)?,
        _ => {}
    }
    let bytes_max = if visitor.is_admitted() { BODY_BYTES_MAX } else { REFUSED_BODY_BYTES_MAX };
    let response = match tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, bytes_max)).await {
        Ok(Ok(body)) => {
            head.extensions.insert(session.clone().client());
            head.extensions.insert(session);
            Ok(next.run(Request::from_parts(head, body.into())).await)
        }
        _ => Err(Code::TooLarge
            .because(format!("the body is incomplete, or has more than {bytes_max} bytes"))),
    };
    let is_refused = response.as_ref().is_ok_and(|response| {
        matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
    });
    if !visitor.is_admitted() && !is_refused {
        require(&visitor, Operation::Describe)?;
    }
    response
}

/// Checks an operator's right on the cluster, for what is not a request of the admin API.
fn require(visitor: &Visitor, operation: Operation) -> Result<()> {
    let access = (operation, Resource::CLUSTER);
    if visitor.tenant().is_none() && visitor.may(operation, Resource::CLUSTER) {
        return Ok(());
    }
    let detail = visitor.asked().unwrap_or_default();
    visitor.record(&AdminEvent { api: None, access, detail, is_allowed: false });
    Err(visitor.refusal(access))
}
