//! The Iceberg REST catalog over HTTP, and the rights and audit lines of its requests.

use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use axum::routing::any;
use axum::{Extension, Json, Router};
use serde_json::Value;
use strandline_admin_api::types::ICEBERG_PATH;
use strandline_admin_api::{Code, Method, Problem, Result};
use strandline_security::{AdminEvent, Operation, Resource};
use strandline_tables::{CatalogError, CatalogUser};

use super::guard::Visitor;
use super::session::Session;

pub(super) fn routes() -> Router {
    let unknown = async || {
        failure(
            &Code::NotFound
                .because("this is an Iceberg REST catalog; see `strandline table connect`"),
        )
    };
    Router::new()
        .route(&format!("{ICEBERG_PATH}/v1/{{*path}}"), any(serve))
        .route(ICEBERG_PATH, any(unknown))
}

pub(super) fn failure(problem: &Problem) -> Response {
    respond(Err(problem.clone().into()))
}

async fn serve(
    Extension(session): Extension<Session>,
    method: axum::http::Method,
    path: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Response {
    let method = match method.as_str() {
        "GET" | "HEAD" => Method::Get,
        "POST" => Method::Post,
        _ => Method::Delete,
    };
    let answering = async {
        if !session.visitor.is_admitted() {
            session.visitor.check_read("*")?;
        }
        let Path(path) = path.map_err(|error| Code::Invalid.because(error))?;
        let segments: Vec<_> = path.trim_end_matches('/').split('/').collect();
        let mut query = form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes());
        let has_parent = query.any(|(name, value)| name == "parent" && !value.is_empty());
        session.tables()?.answer_catalog(&session.visitor, (method, &segments), has_parent).await
    };
    respond(Box::pin(answering).await)
}

fn respond(answer: Result<Value, CatalogError>) -> Response {
    match answer {
        Ok(Value::Null) => StatusCode::NO_CONTENT.into_response(),
        Ok(body) => Json(body).into_response(),
        Err(error) => {
            let status =
                StatusCode::from_u16(error.status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            (status, Json(error.body())).into_response()
        }
    }
}

impl CatalogUser for Visitor {
    fn tenant(&self) -> &str {
        self.tenant().name()
    }

    fn may_describe(&self, topic: &str) -> bool {
        self.sees(topic)
    }

    fn check_read(&self, topic: &str) -> Result<()> {
        let access = (Operation::Read, Resource::topic(topic));
        if self.may(access.0, access.1) {
            return Ok(());
        }
        let detail = self.asked().unwrap_or_default();
        self.record(&AdminEvent {
            api: Some("iceberg-catalog"),
            access,
            detail,
            is_allowed: false,
        });
        Err(self.refusal(access))
    }
}
