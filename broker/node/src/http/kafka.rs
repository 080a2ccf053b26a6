//! Kafka's requests of an operator who inspects a tenant. The Kafka protocol cannot name a tenant,
//! so they come through the admin port.

use axum::Extension;
use axum::body::Bytes;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::response::{IntoResponse as _, Response};
use serde::Deserialize;
use strandline_admin_api::{Code, Result, TENANT_HEADER};
use strandline_protocol::ApiKey;

use super::session::Session;
use super::v1;

#[derive(Debug, Deserialize)]
pub(super) struct Target {
    broker: Option<i32>,
}

pub(super) async fn forward(
    Extension(cx): Extension<Session>,
    target: Result<Query<Target>, QueryRejection>,
    request: Bytes,
) -> Response {
    let forwarding = async {
        let Query(target) = target.map_err(|error| Code::Invalid.because(error.body_text()))?;
        if !cx.visitor.is_inspecting() {
            return Err(Code::Invalid.because(format!("the header {TENANT_HEADER} is missing")));
        }
        let code = request.first_chunk().copied().map(i16::from_be_bytes);
        if let Some(api) = code.and_then(ApiKey::from_code) {
            cx.visitor.record_inspection(cx.visitor.tenant().name(), api.name());
        }
        let forwarder = cx.serving()?.forwarding.forwarder(cx.visitor.identity()?);
        forwarder
            .forward(target.broker, request)
            .await
            .map_err(|error| Code::Unavailable.because(error))
    };
    forwarding.await.map_or_else(|problem| v1::failure(&problem), Bytes::into_response)
}
