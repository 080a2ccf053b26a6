//! The schema registry over HTTP, and the rights and audit lines of its requests.

use axum::body::Bytes;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodRouter, any};
use axum::{Extension, Json};
use serde_json::{Value, json};
use strandline_admin_api::{Client, Code, Method, Problem, RegistryRequest, Result};
use strandline_registry::{Answer, Caller, Error};
use strandline_security::{AdminEvent, Operation, Resource};
use strandline_supervisor::spawn_owned;

use super::session::Session;

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";

/// Serves every request whose path begins with `prefix`.
pub(super) fn service(prefix: &'static str) -> MethodRouter {
    any(
        move |Extension(client): Extension<Client>,
              method: axum::http::Method,
              uri: Uri,
              body: Bytes| async move {
            let methods = [Method::Get, Method::Post, Method::Put, Method::Delete];
            let Some(method) = methods.into_iter().find(|known| known.word() == method) else {
                return failure(
                    &Code::MethodNotAllowed.because("the registry has no such request"),
                );
            };
            let target =
                uri.path_and_query().and_then(|target| target.as_str().strip_prefix(prefix));
            let target = target.unwrap_or_default().to_owned();
            let answered = client.registry(RegistryRequest { method, target, body }).await;
            answered.map_or_else(|problem| failure(&problem), respond)
        },
    )
}

pub(super) fn failure(problem: &Problem) -> Response {
    respond(error_response(&problem.clone().into()))
}

fn error_response(error: &Error) -> (u16, Value) {
    (error.status(), json!(error))
}

fn respond((status, body): (u16, Value)) -> Response {
    let status = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    let kind = [(header::CONTENT_TYPE, MEDIA_TYPE)];
    match body {
        Value::Null => StatusCode::NO_CONTENT.into_response(),
        // The text of a schema, which the API sends as it is.
        Value::String(text) => (status, kind, text).into_response(),
        body => (status, kind, Json(body)).into_response(),
    }
}

impl Session {
    pub(super) async fn ask_registry(self, request: RegistryRequest) -> Result<(u16, Value)> {
        let path = request.target.split('?').next().unwrap_or_default();
        let detail = format!("{} {path}", request.method.word());
        let named = path.strip_prefix("/tenants/").and_then(|rest| rest.split('/').next());
        if let Some(tenant) = named.filter(|_| self.visitor.is_admitted()) {
            self.visitor.record_inspection(tenant, &detail);
        }
        let visitor = self.visitor.clone();
        let record = move |access: (Operation, Resource<'_>), is_allowed| {
            let api = Some("schema-registry");
            visitor.record(&AdminEvent { api, access, detail: &detail, is_allowed });
        };
        if !self.visitor.is_admitted() {
            let access = (Operation::Describe, Resource::subject("*"));
            record(access, false);
            return Err(self.visitor.refusal(access));
        }
        // Schemas are data of applications, for which `admin.anonymous` does not count.
        self.visitor.identity()?;
        let registry = self.broker()?.registry.clone();
        let tenant = self.visitor.tenant().clone();
        let caller = Caller::new(tenant, move |operation, of| self.visitor.may(operation, of));
        // A client that disconnects must not get a change without its audit line.
        let answering = spawn_owned(async move {
            let Answer { result, audited } = registry.handle(caller, request).await;
            if let Some(access) = audited {
                record((access.operation, access.resource()), result.is_ok());
            }
            result.map_or_else(|error| error_response(&error), |body| (200, body))
        });
        answering.await.map_err(|error| Code::Unavailable.because(error))
    }
}
