//! Passes the requests of a browser to the broker that has its session (ADR 0034).
//!
//! A load balancer sends each connection to another broker. Sessions, notices and submitted forms
//! stay in the memory of one, so nothing of them is ever stored, and a logout has one place to end.

use std::marker::PhantomData;
use std::net::IpAddr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use anyhow::Context as _;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::Response;
use bytes::{Buf as _, Bytes};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use strandline_security::Principal;
use strandline_transport::{Encoding, FRAME_BYTES_MAX, Json, Lane, Link, LinkError, Rpc, Service};

use crate::error::{Error, Result};
use crate::html::layout;
use crate::login::{self, Admission};
use crate::port::{AdminPort, Peer};
use crate::request::Incoming;
use crate::server::{self, CHANGE_TIMEOUT, FORM_BYTES_MAX, LOGIN_BYTES_MAX};

const PAGES: Rpc<WithBody<Question>, WithBody<Answer>> = Rpc::new(Service::Pages, Lane::Bulk);

/// What the other broker gets beyond its own timeout.
const MARGIN: Duration = Duration::from_secs(5);

/// How a request has reached this broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arrival {
    Direct,
    /// With `needs_login`, the broker that got it admits nobody without a session.
    Forwarded {
        needs_login: bool,
    },
}

type Headers = Vec<(String, Vec<u8>)>;

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Question {
    is_post: bool,
    uri: String,
    headers: Headers,
    host: IpAddr,
    principal: String,
    has_tls: bool,
    needs_login: bool,
}

/// Status and headers; `None` from a broker that has no sessions.
type Answer = Option<(u16, Headers)>;

#[derive(Debug)]
pub(crate) struct Forwarding {
    /// Set by the first request, before which this broker has no sessions.
    port: OnceLock<Weak<AdminPort>>,
}

impl Forwarding {
    pub(crate) fn new() -> Self {
        Self { port: OnceLock::new() }
    }

    pub(crate) fn serve_at(&self, port: &Arc<AdminPort>) {
        self.port.get_or_init(|| Arc::downgrade(port));
    }

    pub(crate) fn serve(self: Arc<Self>, link: Arc<dyn Link>) -> impl Future<Output = ()> {
        PAGES.serve(Some(link), self, |this, (question, body)| async move {
            match this.port.get().and_then(Weak::upgrade) {
                Some(port) => respond(port, question, body).await.map_err(LinkError::lost),
                None => Ok((None, Bytes::new())),
            }
        })
    }
}

/// The response of the broker `home`, or the request again if this broker has to answer it.
#[expect(clippy::result_large_err, reason = "the caller gets its own request back")]
pub(crate) async fn forward(
    incoming: &mut Incoming<'_>,
    home: i32,
    request: Request,
) -> Result<Response, Request> {
    let question = match question(incoming, request.uri().to_string()).await {
        Ok(question) => question,
        Err(error) => return Ok(layout::failure(&error)),
    };
    let bytes_max = match form_bytes_max(incoming, home, &question).await {
        Ok(Some(bytes_max)) => bytes_max,
        Ok(None) => return Err(request),
        Err(error) => {
            let text = format!(
                "Broker {home} has this session, and did not respond ({error}). Nothing was changed."
            );
            return Ok(layout::failure(&Error::unavailable(text)));
        }
    };
    let (head, body) = request.into_parts();
    let body = match server::read_body(body, bytes_max).await {
        Ok(body) => body,
        Err(error) => return Ok(layout::failure(&error)),
    };
    match ask(incoming, home, question, body.clone()).await {
        Ok(Some(response)) => Ok(response),
        // The browser forgets the session that cannot be ended now.
        Err(_) if incoming.is_post && incoming.path == "/console/logout" => {
            let text = format!(
                "This browser is logged out, but broker {home} has the session and did not respond. A new password ends it for certain."
            );
            Ok(incoming.set_cookie(
                &incoming.console.sessions.new_browser(),
                layout::failure(&Error::unavailable(text)),
            ))
        }
        Err(error) if incoming.is_post => Ok(layout::failure(&Error::unavailable(format!(
            "Broker {home} has this session, and did not respond ({error}). Check whether the change was made."
        )))),
        Ok(None) | Err(_) => Err(Request::from_parts(head, body.into())),
    }
}

/// The response of the broker `home`; `None` if it has no sessions.
async fn ask(
    incoming: &Incoming<'_>,
    home: i32,
    question: Question,
    body: Bytes,
) -> anyhow::Result<Option<Response>> {
    let link = incoming.console.options.usages.link.as_ref();
    let (answer, body) = PAGES.call(link, home, &(question, body), CHANGE_TIMEOUT + MARGIN).await?;
    let Some((status, headers)) = answer else { return Ok(None) };
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = StatusCode::from_u16(status)?;
    *response.headers_mut() = header_map(headers)?;
    Ok(Some(response))
}

/// How much of a form is read; `None` if `home` has no sessions. Only that broker knows whether the
/// browser has logged in: its login page then redirects.
async fn form_bytes_max(
    incoming: &Incoming<'_>,
    home: i32,
    form: &Question,
) -> anyhow::Result<Option<usize>> {
    let is_small = !incoming.is_post
        || incoming.header("content-length").parse().is_ok_and(|len: usize| len <= LOGIN_BYTES_MAX);
    if is_small {
        return Ok(Some(LOGIN_BYTES_MAX));
    }
    let login_page = Question { is_post: false, uri: login::PATH.to_owned(), ..form.clone() };
    let page = ask(incoming, home, login_page, Bytes::new()).await?;
    Ok(page
        .map(|page| if page.status().is_redirection() { FORM_BYTES_MAX } else { LOGIN_BYTES_MAX }))
}

/// Fails if this broker would refuse the browser whatever its session.
async fn question(incoming: &mut Incoming<'_>, uri: String) -> Result<Question> {
    let Peer { host, principal, has_tls } = incoming.peer.clone();
    let admission = login::admit(incoming).await;
    incoming.peer.host = host;
    let needs_login = matches!(admission?, Admission::Unknown(_));
    let (is_post, headers, principal) =
        (incoming.is_post, listed(&incoming.headers), principal.to_string());
    Ok(Question { is_post, uri, headers, host, principal, has_tls, needs_login })
}

async fn respond(
    port: Arc<AdminPort>,
    question: Question,
    body: Bytes,
) -> anyhow::Result<(Answer, Bytes)> {
    let Question { is_post, uri, headers, host, principal, has_tls, needs_login } = question;
    let method = if is_post { Method::POST } else { Method::GET };
    let mut request = Request::builder().method(method).uri(uri).body(Body::from(body))?;
    *request.headers_mut() = header_map(headers)?;
    let peer = Peer {
        host,
        principal: Principal::parse(&principal).context("invalid principal")?,
        has_tls,
    };
    let (head, body) = server::answer(port, (peer, Arrival::Forwarded { needs_login }), request)
        .await
        .into_parts();
    let body = to_bytes(body, FRAME_BYTES_MAX).await?;
    Ok((Some((head.status.as_u16(), listed(&head.headers))), body))
}

fn listed(headers: &HeaderMap) -> Headers {
    headers.iter().map(|(name, value)| (name.to_string(), value.as_bytes().to_vec())).collect()
}

fn header_map(headers: Headers) -> anyhow::Result<HeaderMap> {
    let header = |(name, value): (String, Vec<u8>)| {
        Ok((HeaderName::try_from(name)?, HeaderValue::try_from(value)?))
    };
    headers.into_iter().map(header).collect()
}

/// The length of the head, the head as JSON, and the body.
struct WithBody<T>(PhantomData<T>);

impl<T: Serialize + DeserializeOwned + Send + 'static> Encoding for WithBody<T> {
    type Value = (T, Bytes);

    fn to_frame((head, body): &Self::Value) -> Result<Bytes, LinkError> {
        let head = Json::<T>::to_frame(head)?;
        let len = u32::try_from(head.len()).map_err(LinkError::frame)?;
        Ok([&len.to_be_bytes()[..], &head[..], &body[..]].concat().into())
    }

    fn from_frame(mut frame: Bytes) -> Result<Self::Value, LinkError> {
        let len = frame.try_get_u32().map_err(LinkError::frame)? as usize;
        if len > frame.len() {
            return Err(LinkError::frame("it is too short"));
        }
        Ok((Json::<T>::from_frame(frame.split_to(len))?, frame))
    }
}
