//! A request to another broker, with one answer.

use std::sync::Arc;

use bytes::Bytes;
use strandline_transport::{Lane, Link, LinkError, Service, call};

/// Sends a request and returns the answer. `link` is `None` for a broker alone, which has nobody to send it to.
///
/// # Errors
/// If there is no answer.
pub async fn request(
    link: Option<&Arc<dyn Link>>,
    broker: i32,
    lane: Lane,
    service: Service,
    frame: Bytes,
) -> Result<Bytes, LinkError> {
    let link = link.ok_or_else(|| {
        LinkError::Lost("this broker has no connection to other brokers".to_owned())
    })?;
    call(link, u64::try_from(broker).unwrap_or(u64::MAX), lane, service, frame).await
}
