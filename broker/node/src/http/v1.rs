//! `/v1`: every declared request as JSON over HTTP.

use axum::body::Bytes;
use axum::extract::Path;
use axum::extract::rejection::PathRejection;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{MethodFilter, on};
use axum::{Extension, Json, Router};
use serde_json::Value;
use strandline_admin_api::{Client, Code, Method, Problem, ROUTES, Result, Route};

type Parameters = Result<Path<Vec<(String, String)>>, PathRejection>;

pub(super) fn routes() -> Router {
    let mut router = Router::new();
    for &route in ROUTES {
        let method = match route.method {
            Method::Get => MethodFilter::GET,
            Method::Post => MethodFilter::POST,
            Method::Put => MethodFilter::PUT,
            Method::Patch => MethodFilter::PATCH,
            Method::Delete => MethodFilter::DELETE,
        };
        let serve = move |Extension(client): Extension<Client>,
                          path: Parameters,
                          uri: Uri,
                          headers: HeaderMap,
                          body: Bytes| async move {
            let answering =
                async { client.send(route, read(route, path, &uri, &headers, &body)?).await };
            answering.await.map_or_else(|problem| failure(&problem), |body| success(route, body))
        };
        router = router.route(route.path, on(method, serve));
    }
    let unknown = |code: Code| {
        move || async move { failure(&code.because("there is no such request; see /v1/openapi.json")) }
    };
    router
        .method_not_allowed_fallback(unknown(Code::MethodNotAllowed))
        .fallback(unknown(Code::NotFound))
}

fn read(
    route: &Route,
    path: Parameters,
    uri: &Uri,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Value> {
    let Path(path) = path.map_err(|error| Code::Invalid.because(error.body_text()))?;
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok());
    let kind = kind.and_then(|kind| kind.split(';').next()).unwrap_or_default();
    if !body.is_empty() && !kind.trim().eq_ignore_ascii_case("application/json") {
        return Err(Code::UnsupportedMediaType.because("send Content-Type: application/json"));
    }
    route.read_http(&path, uri.query().unwrap_or_default(), body)
}

fn success(route: &Route, body: Value) -> Response {
    match status(route.status) {
        StatusCode::NO_CONTENT => StatusCode::NO_CONTENT.into_response(),
        StatusCode::ACCEPTED => {
            let operation = format!("/v1/operations/{}", body["id"].as_str().unwrap_or_default());
            (StatusCode::ACCEPTED, [(header::LOCATION, operation)], Json(body)).into_response()
        }
        status => (status, Json(body)).into_response(),
    }
}

pub(super) fn failure(problem: &Problem) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/problem+json")];
    (status(problem.status), kind, Json(problem)).into_response()
}

fn status(number: u16) -> StatusCode {
    StatusCode::from_u16(number).expect("statuses are constants of the API")
}
