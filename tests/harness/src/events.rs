//! A reader of server-sent events.

use std::io::{BufRead as _, BufReader, Lines};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use crate::http;

const TIMEOUT: Duration = Duration::from_secs(120);

/// An open stream.
#[derive(Debug)]
pub struct Events {
    lines: Lines<BufReader<TcpStream>>,
}

/// One event. The fields that it lacks are empty.
#[derive(Debug, Default)]
pub struct Event {
    /// Its type.
    pub name: String,
    /// What a reader resumes from.
    pub id: String,
    /// Its data.
    pub data: Value,
}

impl Events {
    /// Returns once the broker has sent the position at which the stream starts.
    ///
    /// # Errors
    /// When the status is not 200, or the stream begins with something else.
    pub fn open(address: &str, path: &str, headers: &[&str]) -> Result<Self> {
        let stream = http::open(address, &format!("GET {path}"), headers, "", TIMEOUT)?;
        let mut response = BufReader::new(stream);
        let status = http::read_status(&mut response)?;
        ensure!(status == 200, "GET {path}: status {status}");
        let mut events = Self { lines: response.lines() };
        let first = events.read()?.context("the stream is empty")?;
        ensure!(first.name == "position", "GET {path} begins with {first:?}");
        Ok(events)
    }

    /// The next record or failure, or `None` at the end of the stream.
    ///
    /// # Errors
    /// When there is none of these within two minutes.
    pub fn receive(&mut self) -> Result<Option<Event>> {
        let started = Instant::now();
        loop {
            match self.read()? {
                Some(event) if event.name == "position" => {}
                other => return Ok(other),
            }
            ensure!(started.elapsed() < TIMEOUT, "the stream stays idle");
        }
    }

    /// Ignores unknown fields, which include the headers of the response.
    fn read(&mut self) -> Result<Option<Event>> {
        let mut event = Event::default();
        for line in &mut self.lines {
            match line?.split_once(':') {
                Some(("event", name)) => event.name = name.trim().to_owned(),
                Some(("id", id)) => event.id = id.trim().to_owned(),
                Some(("data", data)) => event.data = serde_json::from_str(data)?,
                None if !event.data.is_null() => return Ok(Some(event)),
                _ => {}
            }
        }
        Ok(None)
    }
}
