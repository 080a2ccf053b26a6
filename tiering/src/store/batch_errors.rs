//! Turns a deletion that has failed inside an Azure Blob Batch into the failure of the request.
//!
//! object_store 0.14.3 sends every deletion to Azure in a batch, whose own status is 202. It does
//! not retry a part that has failed, and drops the part's body, which has the reason. As the
//! response to the whole request, the part is retried and explained like any other error.

use bytes::Bytes;
use http::StatusCode;
use object_store::client::{HttpError, HttpRequest, HttpResponse};

pub(super) fn is_batch(request: &HttpRequest) -> bool {
    request.uri().query().is_some_and(|query| query.split('&').any(|pair| pair == "comp=batch"))
}

/// The first part of `response` that has failed, or else the response as it is.
pub(super) async fn surface_failed_part(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (mut head, body) = response.into_parts();
    let mut body = body.bytes().await?;
    if let Some((status, reason)) = failed_part(&String::from_utf8_lossy(&body)) {
        head.status = status;
        body = reason;
    }
    Ok(HttpResponse::from_parts(head, body.into()))
}

/// The status and the body. A blob that is already gone is no failure.
fn failed_part(multipart: &str) -> Option<(StatusCode, Bytes)> {
    multipart.split("\r\nHTTP/1.1 ").skip(1).find_map(|response| {
        let status: StatusCode = response.get(..3)?.parse().ok()?;
        let response = response.split("\r\n--").next()?;
        let body = response.split_once("\r\n\r\n").map_or("", |(_, body)| body);
        let has_failed = !status.is_success() && status != StatusCode::NOT_FOUND;
        has_failed.then(|| (status, body.to_owned().into()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In the form of the example in Azure's reference for Blob Batch.
    fn multipart(responses: &[(&str, &str)]) -> String {
        let parts = responses.iter().enumerate().map(|(id, (status, body))| {
            format!(
                "--batchresponse_1\r\nContent-Type: application/http\r\nContent-ID: {id}\r\n\r\n\
                 HTTP/1.1 {status}\r\nx-ms-version: 2018-11-09\r\n\r\n{body}\r\n"
            )
        });
        parts.chain(["--batchresponse_1--\r\n".to_owned()]).collect()
    }

    #[tokio::test]
    async fn a_failed_deletion_becomes_the_response() {
        let surface = async |responses: &[(&str, &str)]| {
            let response = surface_failed_part(HttpResponse::new(multipart(responses).into()));
            let response = response.await.unwrap();
            (response.status().as_u16(), response.into_body().bytes().await.unwrap())
        };
        let done = [("202 Accepted", ""), ("404 The specified blob does not exist.", "<Error/>")];
        assert_eq!(surface(&done).await, (200, multipart(&done).into()));
        let busy = "<Error><Code>ServerBusy</Code></Error>";
        let failed = [done[0], ("503 The server is busy.", busy), done[1]];
        assert_eq!(surface(&failed).await, (503, busy.into()));
    }
}
