//! The least of an HTTP client: one request per connection, to a server on loopback.

use std::io::{BufRead, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::Value;

/// Status and body of `GET http://address/path`.
///
/// # Errors
/// When the server does not answer within ten seconds or not in HTTP.
pub fn get(address: &str, path: &str) -> Result<(u16, String)> {
    request(address, &format!("GET {path}"), "", Duration::from_secs(10))
}

/// Status and body of `PUT http://address/path` with a JSON document.
///
/// # Errors
/// When the server does not answer within a minute or not in HTTP.
pub fn put(address: &str, path: &str, json: &str) -> Result<(u16, String)> {
    request(address, &format!("PUT {path}"), json, Duration::from_secs(60))
}

/// Status and body of `POST http://address/path` without a document.
///
/// # Errors
/// As [`get`].
pub fn post(address: &str, path: &str) -> Result<(u16, String)> {
    request(address, &format!("POST {path}"), "", Duration::from_secs(10))
}

/// Logs in to a broker that asks for it as a command on its machine does.
///
/// # Errors
/// As [`send`].
pub fn request(address: &str, line: &str, json: &str, timeout: Duration) -> Result<(u16, String)> {
    let mut answer = send(address, line, &[], json, timeout)?;
    if answer.status == 401
        && let Some(file) =
            send(address, "GET /version", &[], "", timeout)?.header("strandline-token-file")
    {
        let text = std::fs::read_to_string(file)?;
        let login = format!("Authorization: Local {}", text.lines().nth(1).unwrap_or_default());
        answer = send(address, line, &[&login], json, timeout)?;
    }
    Ok((answer.status, answer.body))
}

/// A response.
#[derive(Debug)]
pub struct Answer {
    /// Its status.
    pub status: u16,
    head: String,
    /// Its body.
    pub body: String,
}

impl Answer {
    /// The value of the header with this name in lower case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        self.head.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

/// Sends `line`, such as `GET /`, with `headers` as `Name: value`. The body is JSON, unless a
/// header names another type.
///
/// # Errors
/// When the server does not answer within `timeout` or not in HTTP.
pub fn send(
    address: &str,
    line: &str,
    headers: &[&str],
    body: &str,
    timeout: Duration,
) -> Result<Answer> {
    send_bytes(address, line, headers, body.as_bytes(), timeout)
}

/// As [`send`], with a body that need not be text.
///
/// # Errors
/// As [`send`].
pub fn send_bytes(
    address: &str,
    line: &str,
    headers: &[&str],
    body: &[u8],
    timeout: Duration,
) -> Result<Answer> {
    let mut stream = open_bytes(address, line, headers, body, timeout)?;
    let mut answer = Vec::new();
    stream.read_to_end(&mut answer)?;
    let answer = String::from_utf8_lossy(&answer).into_owned();
    let (head, body) = answer.split_once("\r\n\r\n").context("an answer without a body")?;
    let status = head.split(' ').nth(1).context("an answer without a status")?;
    Ok(Answer { status: status.parse()?, head: head.to_owned(), body: body.to_owned() })
}

/// Sends a request as [`send`] does, and leaves the response to the caller.
///
/// # Errors
/// When the request cannot be sent.
pub fn open(
    address: &str,
    line: &str,
    headers: &[&str],
    body: &str,
    timeout: Duration,
) -> Result<TcpStream> {
    open_bytes(address, line, headers, body.as_bytes(), timeout)
}

fn open_bytes(
    address: &str,
    line: &str,
    headers: &[&str],
    body: &[u8],
    timeout: Duration,
) -> Result<TcpStream> {
    let mut stream =
        TcpStream::connect(address).with_context(|| format!("failed to connect to `{address}`"))?;
    stream.set_read_timeout(Some(timeout))?;
    let mut head = format!("{line} HTTP/1.0\r\nConnection: close\r\n");
    let lacks = |name: &str| headers.iter().all(|header| !header.starts_with(name));
    if lacks("Host:") {
        head += &format!("Host: {address}\r\n");
    }
    if !body.is_empty() {
        head += &format!("Content-Length: {}\r\n", body.len());
        head += if lacks("Content-Type:") { "Content-Type: application/json\r\n" } else { "" };
    }
    head.extend(headers.iter().map(|header| format!("{header}\r\n")));
    stream.write_all(&[head.as_bytes(), b"\r\n", body].concat())?;
    Ok(stream)
}

/// Reads only the first line of a response, whose body may never end.
///
/// # Errors
/// When that is not a status line.
pub fn read_status(response: impl BufRead) -> Result<u16> {
    let line = response.lines().next().context("no response")??;
    Ok(line.split(' ').nth(1).context("an answer without a status")?.parse()?)
}

/// The body of a 200 answer.
///
/// # Errors
/// As [`get`], and when the status is another one.
pub fn get_ok(address: &str, path: &str) -> Result<String> {
    match get(address, path)? {
        (200, body) => Ok(body),
        (status, body) => bail!("GET {path}: {status} {body}"),
    }
}

/// All items of a list of the admin API. `path` has no parameter `limit`.
///
/// # Errors
/// As [`get_ok`], and when the list is longer than the largest page.
pub fn list(address: &str, path: &str) -> Result<Vec<Value>> {
    let separator = if path.contains('?') { '&' } else { '?' };
    let page = get_ok(address, &format!("{path}{separator}limit=10000"))?;
    let mut page: Value = serde_json::from_str(&page)?;
    ensure!(page["next"].is_null(), "GET {path}: the list has more than one page");
    Ok(serde_json::from_value(page["items"].take())?)
}

/// The segments that a topic has in the object store, as `/v1/tier/objects` describes them.
///
/// # Errors
/// As [`list`].
pub fn segments(address: &str, topic: &str) -> Result<Vec<Value>> {
    let mut objects = list(address, &format!("/v1/tier/objects?topic={topic}"))?;
    objects.retain(|object| object["used_as"] == "segment");
    Ok(objects)
}

/// The sum of all series of a Prometheus metric whose labels contain every one of `labels`
/// (written `name="value"`).
#[must_use]
pub fn metric_sum(exposition: &str, name: &str, labels: &[&str]) -> f64 {
    let series = exposition.lines().filter(|line| {
        let rest = line.strip_prefix(name);
        let is_series = rest.is_some_and(|rest| rest.starts_with(['{', ' ']));
        is_series && labels.iter().all(|label| line.contains(label))
    });
    series.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metric_sum_adds_only_matching_series() {
        let text = "# HELP a b\na{api=\"get\",x=\"1\"} 2\na{api=\"get\",x=\"2\"} 3\na{api=\"put\"} 9\nab{api=\"get\"} 9\n";
        assert_eq!(metric_sum(text, "a", &["api=\"get\""]), 5.0);
    }
}
