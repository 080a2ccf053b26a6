//! The HTTP entry point: reads a request, checks its origin, and responds with a page.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use axum::{Extension, Router, middleware};
use strandline_security::{AdminEvent, Operation, Resource};
use strandline_supervisor::spawn_owned;

use crate::context::Context;
use crate::error::{Error, Result};
use crate::forwarding::{self, Arrival};
use crate::html::layout::{self, Frame};
use crate::inspection;
use crate::login::{self, Admission};
use crate::node::User;
use crate::pages;
use crate::port::{AdminPort, Peer};
use crate::request::{Incoming, Parameters};
use crate::sessions::{home_of, random_id};
use crate::submissions::ONCE;

/// Maximum size of a form, for logged-in users and for all others.
pub(crate) const FORM_BYTES_MAX: usize = 4 << 20;
pub(crate) const LOGIN_BYTES_MAX: usize = 16 << 10;

const FORM_TIMEOUT: Duration = Duration::from_secs(30);
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for changes. Creating a restore point takes longest.
pub(crate) const CHANGE_TIMEOUT: Duration = Duration::from_secs(120);

/// The script sets this header on its requests, so that they do not consume a pending notice.
const IN_BACKGROUND: &str = "x-background";

/// The fields of forms that name a resource. None of them has a secret.
const NAMING_FIELDS: [&str; 6] = ["topic", "group", "name", "user", "principal", "broker"];

const HEADERS: [(HeaderName, &str); 4] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
         form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// `/`, and everything below `/console/`.
pub fn routes(port: AdminPort) -> Router {
    let file = |kind: &'static str, text: &'static str| {
        get(move || async move { ([(header::CONTENT_TYPE, kind)], text) })
    };
    Router::new()
        .route("/", get(serve))
        .route("/console/{*page}", get(serve).post(serve))
        .route(
            "/console/console.css",
            file("text/css; charset=utf-8", include_str!("../assets/console.css")),
        )
        .route(
            "/console/console.js",
            file("text/javascript; charset=utf-8", include_str!("../assets/console.js")),
        )
        .route("/console/icon.svg", file("image/svg+xml", include_str!("../assets/icon.svg")))
        .with_state(Arc::new(port))
        .layer(middleware::map_response(|mut response: Response| async {
            for (name, value) in HEADERS {
                response.headers_mut().insert(name, HeaderValue::from_static(value));
            }
            response
        }))
}

async fn serve(
    State(port): State<Arc<AdminPort>>,
    Extension(peer): Extension<Peer>,
    request: Request,
) -> Response {
    answer(port, (peer, Arrival::Direct), request).await
}

pub(crate) async fn answer(
    port: Arc<AdminPort>,
    from: (Peer, Arrival),
    request: Request,
) -> Response {
    if request.method() != Method::POST {
        return handle(port, from, request).await;
    }
    // A browser abandons the first request of a double click. Its change has to end all the same, so
    // that the second request can tell whether it was made.
    let handled = spawn_owned(handle(port, from, request)).await;
    handled.unwrap_or_else(|_| layout::failure(&Error::unavailable("The change was interrupted.")))
}

async fn handle(
    port: Arc<AdminPort>,
    (peer, arrival): (Peer, Arrival),
    mut request: Request,
) -> Response {
    let Some(console) = port.api.console() else {
        let text = "The broker is starting, or is waiting for a majority of its cluster. See strandline \
             cluster status.";
        return layout::failure(&Error::unavailable(text));
    };
    let mut incoming = Incoming {
        console,
        port: &port,
        peer,
        headers: std::mem::take(request.headers_mut()),
        is_post: request.method() == Method::POST,
        path: request.uri().path().to_owned(),
        parameters: Parameters::default(),
        browser: String::new(),
    };
    console.forwarding.serve_at(&port);
    let (own, home) = (
        console.options.usages.metadata.broker_id(),
        incoming.cookie().as_deref().and_then(home_of),
    );
    let is_live = |id: &i32| console.options.usages.metadata.topology().is_live(*id, None);
    if let Some(home) = home.filter(|id| *id != own && arrival == Arrival::Direct).filter(is_live) {
        match Box::pin(forwarding::forward(&mut incoming, home, request)).await {
            Ok(response) => return response,
            Err(again) => request = again,
        }
    }
    let cookie = incoming.cookie().filter(|_| home == Some(own));
    incoming.browser = cookie.clone().unwrap_or_else(|| console.sessions.new_browser());
    let response = Box::pin(respond(&mut incoming, arrival, request)).await;
    let response = response.unwrap_or_else(|error| layout::failure(&error));
    match cookie {
        Some(_) => response,
        None => incoming.set_cookie(&incoming.browser, response),
    }
}

async fn respond(
    incoming: &mut Incoming<'_>,
    arrival: Arrival,
    request: Request,
) -> Result<Response> {
    let admission = login::admit(incoming).await?;
    if arrival == (Arrival::Forwarded { needs_login: true })
        && matches!(admission, Admission::User { has_session: false, .. })
    {
        return Err(Error::forbidden(
            "The brokers do not ask for the same login. Delete the cookie.",
        ));
    }
    let asked = request.uri().to_string();
    incoming.parameters.read(request.uri().query().unwrap_or_default().as_bytes())?;
    if incoming.is_post {
        let is_known = matches!(admission, Admission::User { .. });
        let bytes_max = if is_known { FORM_BYTES_MAX } else { LOGIN_BYTES_MAX };
        let read = read_form(incoming, request, bytes_max).await;
        match &admission {
            _ if incoming.path.starts_with(login::PATH) => {}
            Admission::User { .. } if read.is_ok() => {}
            Admission::User { user, .. } => record_refusal(incoming, Some(user)),
            Admission::Unknown(_) => record_refusal(incoming, None),
        }
        read?;
    }
    match admission {
        Admission::Unknown(login) => login::respond(incoming, &login, &asked).await,
        Admission::User { .. } if incoming.path.starts_with(login::PATH) => {
            Ok(Redirect::to("/").into_response())
        }
        Admission::User { .. } if incoming.is_post && incoming.path == "/console/logout" => {
            incoming.console.sessions.end(&incoming.browser);
            Ok(Redirect::to("/").into_response())
        }
        Admission::User { user, .. } if incoming.path == inspection::PATH => {
            inspection::switch(incoming, &user)
        }
        Admission::User { user, has_session } => {
            let user = inspection::identity(incoming, user, &asked)?;
            let timeout = if incoming.is_post { CHANGE_TIMEOUT } else { PAGE_TIMEOUT };
            let page = tokio::time::timeout(timeout, page(incoming, user, has_session)).await;
            page.map_err(|_| {
                Error::unavailable(format!(
                    "The cluster did not respond within {} s.",
                    timeout.as_secs()
                ))
            })?
        }
    }
}

pub(crate) async fn read_body(body: Body, bytes_max: usize) -> Result<Bytes> {
    let Ok(Ok(body)) = tokio::time::timeout(FORM_TIMEOUT, to_bytes(body, bytes_max)).await else {
        let text = format!("The form is incomplete, or has more than {bytes_max} bytes.");
        return Err(Error::new(StatusCode::PAYLOAD_TOO_LARGE, text));
    };
    Ok(body)
}

/// Reads a form, which must come from a page of this console.
async fn read_form(incoming: &mut Incoming<'_>, request: Request, bytes_max: usize) -> Result<()> {
    let body = read_body(request.into_body(), bytes_max).await?;
    incoming.parameters.read(&body)?;
    let is_foreign = matches!(incoming.header("sec-fetch-site"), "cross-site" | "same-site");
    let token = incoming.parameters.text("csrf");
    if is_foreign || !incoming.console.sessions.is_signed(login::CSRF, &incoming.browser, token) {
        return Err(Error::forbidden(
            "The form has expired or does not come from this console. Nothing was changed. Reload \
             the page and try again.",
        ));
    }
    Ok(())
}

/// Writes a refused form to the audit log, with the resources that it names.
fn record_refusal(incoming: &Incoming<'_>, user: Option<&User>) {
    let text = |field| incoming.parameters.text(field);
    let named = NAMING_FIELDS.into_iter().filter(|field| !text(field).is_empty());
    let named: String = named.map(|field| format!(" {field}={}", text(field))).collect();
    let resource = match (text("group"), text("topic")) {
        ("", "") => Resource::CLUSTER,
        ("", topic) => Resource::topic(topic),
        (group, _) => Resource::group(group),
    };
    let (tenant, principal) = Default::default();
    let anonymous = User { tenant, principal, host: incoming.peer.host };
    let (access, detail) =
        ((Operation::Alter, resource), &format!("POST {}{named}", incoming.path));
    let event = AdminEvent { api: None, access, detail, is_allowed: false };
    incoming
        .console
        .options
        .usages
        .audit
        .admin_request(user.unwrap_or(&anonymous).caller(), &event);
}

async fn page(incoming: &Incoming<'_>, user: User, has_session: bool) -> Result<Response> {
    let (console, browser) = (incoming.console, &incoming.browser);
    let outcome =
        if incoming.is_post { console.submissions.outcome(incoming) } else { Default::default() };
    let mut outcome = outcome.lock().await;
    if let Some(next) = &*outcome {
        return Ok(Redirect::to(next).into_response());
    }
    let _place = console.pages.enter(&user.share()).await;
    let once =
        Some(incoming.parameters.text(ONCE)).filter(|once| incoming.is_post && !once.is_empty());
    let cx = Context {
        console,
        port: incoming.port,
        client: console.options.usages.node.client(user.clone()).await?,
        user,
        path: &incoming.path,
        host: incoming.header("host"),
        parameters: &incoming.parameters,
        csrf: console.sessions.sign(login::CSRF, browser),
        once: once.map_or_else(random_id, str::to_owned),
        filled_in: Default::default(),
    };
    let mut frame = Frame { has_session, done: None, refusal: None };
    if incoming.is_post {
        match pages::change(&cx).await {
            Ok(done) => {
                let response = Redirect::to(&done.next).into_response();
                *outcome = Some(done.next.clone());
                console.sessions.leave_notice(browser, done);
                return Ok(response);
            }
            // Show the form again with the values that were entered.
            Err(error) => {
                if error.status == StatusCode::FORBIDDEN {
                    record_refusal(incoming, Some(&cx.user));
                }
                frame.refusal = Some(error);
            }
        }
    } else if cx.path == pages::DOWNLOAD {
        return pages::download(&cx).await;
    } else if cx.path == pages::EXPORT {
        return pages::export(&cx).await;
    } else if incoming.header(IN_BACKGROUND).is_empty() {
        frame.done = console.sessions.take_notice(browser);
    }
    Ok(layout::respond(&cx, frame, pages::page(&cx).await))
}
