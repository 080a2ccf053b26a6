//! HTTP/1.1 as the S3 client speaks it, with bodies that move at the rate of one connection to a cloud's store.

use std::collections::HashMap;
use std::io::{BufRead, Read as _, Write};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use bytes::Bytes;

const BYTES_PER_SECOND: f64 = 80e6;

/// Bytes between two pauses.
const STEP_BYTES: usize = 256 << 10;

const HEAD_BYTES_MAX: u64 = 64 << 10;
const BODY_BYTES_MAX: usize = 1 << 30;

#[derive(Debug)]
pub(super) struct Request {
    pub(super) started: Instant,
    pub(super) method: String,
    /// The path after the bucket.
    pub(super) key: String,
    pub(super) query: HashMap<String, String>,
    /// By their names in lower case.
    pub(super) headers: HashMap<String, String>,
    pub(super) body: Bytes,
}

impl Request {
    /// The next request, or `None` if the client has closed the connection.
    pub(super) fn read(reader: &mut impl BufRead) -> Result<Option<Self>> {
        let mut lines = reader.take(HEAD_BYTES_MAX).lines();
        let Some(line) = lines.next().transpose()? else {
            return Ok(None);
        };
        let started = Instant::now();
        let mut words = line.split(' ');
        let (method, target) = words.next().zip(words.next()).context("invalid request line")?;
        let mut headers = HashMap::new();
        while let Some((name, value)) = lines.next().context("incomplete headers")??.split_once(':')
        {
            headers.insert(name.to_lowercase(), value.trim().to_owned());
        }
        ensure!(!headers.contains_key("transfer-encoding"), "chunked bodies are not supported");
        let length = headers.get("content-length").map_or(Ok(0), |length| length.parse())?;
        ensure!(length <= BODY_BYTES_MAX, "body of {length} bytes; the limit is {BODY_BYTES_MAX}");
        let (mut body, mut pace) = (vec![0; length], Pace::start());
        for step in body.chunks_mut(STEP_BYTES) {
            reader.read_exact(step)?;
            pace.wait_for(step.len());
        }
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        Ok(Some(Self {
            started,
            method: method.to_owned(),
            key: decode(path.splitn(3, '/').nth(2).unwrap_or_default())?,
            query: form_urlencoded::parse(query.as_bytes()).into_owned().collect(),
            headers,
            body: body.into(),
        }))
    }
}

/// Reverses percent-encoding.
fn decode(text: &str) -> Result<String> {
    let mut pieces = text.split('%');
    let mut bytes = pieces.next().unwrap_or_default().as_bytes().to_vec();
    for piece in pieces {
        let (digits, rest) = piece.split_at_checked(2).context("invalid percent-encoding")?;
        bytes.push(u8::from_str_radix(digits, 16)?);
        bytes.extend(rest.as_bytes());
    }
    Ok(String::from_utf8(bytes)?)
}

#[derive(Debug)]
pub(super) struct Response {
    pub(super) status: u16,
    pub(super) headers: Vec<(&'static str, String)>,
    pub(super) body: Vec<Bytes>,
    /// That of the body, which a response to HEAD need not have.
    pub(super) length: usize,
}

impl Response {
    pub(super) fn new(status: u16, body: impl Into<Bytes>) -> Self {
        let body: Bytes = body.into();
        Self { status, headers: Vec::new(), length: body.len(), body: vec![body] }
    }

    pub(super) fn write(&self, mut writer: impl Write, is_head_only: bool) -> Result<()> {
        let length = self.length;
        let mut head = format!("HTTP/1.1 {} \r\nContent-Length: {length}\r\n", self.status);
        head.extend(self.headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
        writer.write_all((head + "\r\n").as_bytes())?;
        if is_head_only {
            return Ok(());
        }
        let mut pace = Pace::start();
        for step in self.body.iter().flat_map(|piece| piece.chunks(STEP_BYTES)) {
            pace.wait_for(step.len());
            writer.write_all(step)?;
        }
        Ok(())
    }
}

/// The time at which the bytes of a body so far may have arrived.
struct Pace(Instant);

impl Pace {
    fn start() -> Self {
        Self(Instant::now())
    }

    fn wait_for(&mut self, bytes: usize) {
        self.0 += Duration::from_secs_f64(bytes as f64 / BYTES_PER_SECOND);
        std::thread::sleep(self.0.saturating_duration_since(Instant::now()));
    }
}
