//! The few requests to Google and Azure that `object_store` lacks, with its client and credentials.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http::{Method, StatusCode};
use object_store::client::{HttpClient, HttpRequest, HttpRequestBody};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::de::DeserializeOwned;

use crate::BucketError;

const TIMEOUT: Duration = Duration::from_secs(30);

/// How much of the body of an error is shown.
const REASON_CHARS_MAX: usize = 300;

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');

/// A complete response.
pub(crate) struct Response {
    action: &'static str,
    pub(crate) status: StatusCode,
    body: Bytes,
}

/// A request without a body. Parameters whose value is `None` are left out.
pub(crate) fn request(
    action: &'static str,
    method: Method,
    url: &str,
    query: &[(&str, Option<&str>)],
) -> Result<HttpRequest, BucketError> {
    let query =
        query.iter().filter_map(|(name, value)| Some(format!("{name}={}", encoded((*value)?))));
    let url = format!("{url}?{}", query.collect::<Vec<_>>().join("&"));
    let request = http::Request::builder().method(method).uri(url.trim_end_matches('?'));
    let request = request.header(http::header::CONTENT_LENGTH, 0).body(HttpRequestBody::empty());
    request.map_err(|error| BucketError::failed(action, &error))
}

pub(crate) async fn send(
    client: &HttpClient,
    action: &'static str,
    request: HttpRequest,
) -> Result<Response, BucketError> {
    let sending = async {
        let response = client.execute(request).await?;
        let status = response.status();
        response.into_body().bytes().await.map(|body| Response { action, status, body })
    };
    let sent = tokio::time::timeout(TIMEOUT, sending).await;
    let sent = sent.map_err(|error| BucketError::failed(action, &error))?;
    sent.map_err(|error| BucketError::failed(action, &error))
}

impl Response {
    /// Succeeds for a status of success, and for the one that says that there was nothing to do.
    pub(crate) fn done_or(&self, harmless: StatusCode) -> Result<(), BucketError> {
        if self.status == harmless { Ok(()) } else { self.body().map(drop) }
    }

    pub(crate) fn json<T: DeserializeOwned>(&self) -> Result<T, BucketError> {
        serde_json::from_slice(self.body()?)
            .map_err(|error| BucketError::failed(self.action, &error))
    }

    pub(crate) fn xml<T: DeserializeOwned>(&self) -> Result<T, BucketError> {
        quick_xml::de::from_reader(self.body()?)
            .map_err(|error| BucketError::failed(self.action, &error))
    }

    fn body(&self) -> Result<&[u8], BucketError> {
        let action = self.action;
        match self.status {
            status if status.is_success() => Ok(&self.body),
            StatusCode::FORBIDDEN => Err(BucketError::Denied { action }),
            status => {
                let text = String::from_utf8_lossy(&self.body).replace(['\r', '\n'], " ");
                Err(BucketError::Failed {
                    action,
                    reason: format!("{status}: {text:.REASON_CHARS_MAX$}"),
                })
            }
        }
    }
}

pub(crate) fn encoded(text: &str) -> String {
    utf8_percent_encode(text, RESERVED).to_string()
}

/// As [`encoded`], but slashes stay.
pub(crate) fn encoded_path(key: &str) -> String {
    key.split('/').map(encoded).collect::<Vec<_>>().join("/")
}

pub(crate) fn unix_millis(time: SystemTime) -> i64 {
    time.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis().try_into().unwrap_or(0))
}
