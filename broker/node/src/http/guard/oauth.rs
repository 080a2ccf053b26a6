//! OAuth's client credentials grant, which is the only login of some query engines.
//!
//! The token holds the username and password, and is checked like them with every request. So it
//! needs no state, every broker accepts it, and it ends with the password.

use axum::Json;
use axum::body::to_bytes;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::json;
use strandline_admin_api::{Code, Result};
use strandline_security::{Operation, Resource};

use super::Guard;
use super::check::{BODY_TIMEOUT, REFUSED_BODY_BYTES_MAX};
use super::credentials::PASSWORD_TOKEN;
use crate::http::listener::Peer;

impl Guard {
    pub(in crate::http) async fn issue_token(
        State(guard): State<Self>,
        ConnectInfo(peer): ConnectInfo<Peer>,
        request: Request,
    ) -> Response {
        match guard.token(&peer, request).await {
            Ok(token) => {
                let body = json!({
                    "access_token": token,
                    "token_type": "bearer",
                    "issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
                });
                ([(header::CACHE_CONTROL, "no-store")], Json(body)).into_response()
            }
            Err(problem) => {
                let error = if problem.code == Code::Invalid {
                    "invalid_request"
                } else {
                    "invalid_client"
                };
                let status =
                    StatusCode::from_u16(problem.status).unwrap_or(StatusCode::BAD_REQUEST);
                let body = Json(json!({"error": error, "error_description": problem.detail}));
                // As on the ports for clients, one connection has one try.
                (status, [(header::CONNECTION, "close")], body).into_response()
            }
        }
    }

    async fn token(&self, peer: &Peer, request: Request) -> Result<String> {
        let (mut head, body) = request.into_parts();
        let body = tokio::time::timeout(BODY_TIMEOUT, to_bytes(body, REFUSED_BODY_BYTES_MAX)).await;
        let body = body
            .ok()
            .and_then(Result::ok)
            .ok_or_else(|| Code::Invalid.because("the form is incomplete or too large"))?;
        let field = |name: &str| {
            form_urlencoded::parse(&body).find(|(own, _)| own == name).map(|(_, value)| value)
        };
        let in_form = field("client_id").zip(field("client_secret"));
        let in_form =
            in_form.map(|(user, password)| BASE64_STANDARD.encode(format!("{user}:{password}")));
        let in_header = head
            .headers
            .get(header::AUTHORIZATION)
            .and_then(|value| value.to_str().ok()?.strip_prefix("Basic "));
        let login = in_form
            .as_deref()
            .or(in_header)
            .filter(|_| field("grant_type").as_deref() == Some("client_credentials"));
        let login = login.ok_or_else(|| {
            Code::Invalid.because("send grant_type=client_credentials, with a username as client_id and its password as client_secret")
        })?;
        let token = format!("{PASSWORD_TOKEN}{login}");
        let bearer = HeaderValue::from_str(&format!("Bearer {token}"))
            .map_err(|error| Code::Invalid.because(error))?;
        head.headers.insert(header::AUTHORIZATION, bearer);
        let visitor = self.admit(peer, &head.headers, format!("POST {}", head.uri.path())).await?;
        match visitor.is_admitted() {
            true => Ok(token),
            false => Err(visitor.refusal((Operation::Read, Resource::topic("*")))),
        }
    }
}
