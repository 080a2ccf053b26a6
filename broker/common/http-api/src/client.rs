//! The client of the admin API.

use std::fmt::Debug;
use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use serde_json::Value;

use crate::page::{Limit, Page, Paged};
use crate::problem::{Code, Result};
use crate::route::{Endpoint, Method, Route};
use crate::types::{GetOperation, Operation};

/// How long a broker may hold back the state of a running operation.
const OPERATION_WAIT_MS: u16 = 500;

/// Where the admin port serves the schema registry.
pub const REGISTRY_PATH: &str = "/registry";

/// Carries requests to a broker.
pub trait Transport: Debug + Send + Sync {
    fn send(&self, route: &'static Route, request: Value) -> BoxFuture<'_, Result<Value>>;

    /// The status and the body of the schema registry's response.
    fn registry(&self, _: RegistryRequest) -> BoxFuture<'_, Result<(u16, Value)>> {
        Box::pin(async { Err(Code::NotFound.because("this connection has no schema registry")) })
    }
}

/// A request of the schema registry. Its API is Confluent's, and so is not among the routes.
#[derive(Debug, Clone)]
pub struct RegistryRequest {
    pub method: Method,
    /// The path after [`REGISTRY_PATH`], with the query.
    pub target: String,
    pub body: Bytes,
}

#[derive(Debug, Clone)]
pub struct Client(Arc<dyn Transport>);

impl Client {
    pub fn new(transport: Arc<dyn Transport>) -> Self {
        Self(transport)
    }

    pub async fn call<E: Endpoint>(&self, request: E) -> Result<E::Response> {
        E::decode_response(self.0.send(E::ROUTE, request.encode()).await?)
    }

    /// As [`call`](Self::call), for a request that is already JSON.
    pub async fn send(&self, route: &'static Route, request: Value) -> Result<Value> {
        self.0.send(route, request).await
    }

    /// The status and the body of the schema registry's response.
    pub async fn registry(&self, request: RegistryRequest) -> Result<(u16, Value)> {
        self.0.registry(request).await
    }

    /// The items of all pages.
    pub async fn all<T: Send, E: Paged<Response = Page<T>>>(&self, request: E) -> Result<Vec<T>> {
        let (mut items, mut after) = (Vec::new(), None);
        loop {
            let page = self.call(request.clone().at(after, Limit::MAX)).await?;
            items.extend(page.items);
            after = page.next;
            if after.is_none() {
                return Ok(items);
            }
        }
    }

    /// The state of an operation when it ends, or else after a moment.
    pub async fn poll(&self, operation: &Operation) -> Result<Operation> {
        self.call(GetOperation { id: operation.id.clone(), wait_ms: OPERATION_WAIT_MS }).await
    }
}
