//! Sends requests to brokers without a socket.

use std::fmt::Debug;
use std::io;
use std::pin::Pin;

use bytes::Bytes;

/// A response with its header, without the length in front.
pub type ForwardedResponse = Pin<Box<dyn Future<Output = io::Result<Bytes>> + Send>>;

/// Carries the requests of a client that runs inside a broker.
pub trait Forwarder: Debug + Send + Sync {
    /// Sends a request with its header to a broker, or to any. Requests may overtake each other.
    fn forward(&self, broker: Option<i32>, request: Bytes) -> ForwardedResponse;
}
