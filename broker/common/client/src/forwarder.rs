//! Sends requests to brokers without a socket.

use std::fmt::Debug;
use std::io;
use std::pin::Pin;

use bytes::Bytes;
use strandline_protocol::codec::Request;
use strandline_protocol::messages::ApiVersionsResponse;

use crate::ClientError;
use crate::connection::{decode, encode};

/// The client id of the requests that a broker sends for its HTTP clients.
pub const HTTP_CLIENT_ID: &str = "strandline-http";

/// A response with its header, without the length in front.
pub type ForwardedResponse = Pin<Box<dyn Future<Output = io::Result<Bytes>> + Send>>;

/// Carries the requests of a client that runs inside a broker.
pub trait Forwarder: Debug + Send + Sync {
    /// Sends a request with its header to a broker, or to any. Requests may overtake each other.
    fn forward(&self, broker: Option<i32>, request: Bytes) -> ForwardedResponse;

    /// The versions of a broker, if they are known without a request.
    fn api_versions(&self, _broker: Option<i32>) -> Option<ApiVersionsResponse> {
        None
    }
}

/// Sends one request for a caller that knows the broker and its versions, and so needs no
/// [`Client`](crate::Client). There is no timeout.
///
/// # Errors
/// If there is no valid response.
pub async fn forward_request<R: Request>(
    forwarder: &dyn Forwarder,
    broker: i32,
    client_id: &str,
    request: &R,
    version: i16,
) -> Result<R::Response, ClientError> {
    let frame = encode(request, version, 0, client_id)?.into_bytes();
    let response = forwarder.forward(Some(broker), frame).await;
    decode::<R>(response.map_err(|_| ClientError::Closed)?, version)
}
