//! Many connections with one request in flight each, on one thread: a thread for each would measure the scheduler.

use std::collections::VecDeque;
use std::os::fd::AsRawFd as _;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use mio::unix::SourceFd;
use mio::{Events, Interest, Poll, Token};
use strandline_protocol::messages::{ApiVersionsRequest, FetchRequest};

use super::fetch::{FETCH_VERSION, fetch_request};
use super::producer::{batch, check, frame};
use crate::connection::{Connection, Frame};

/// Bytes of a value.
const RECORD_BYTES: usize = 1024;

/// What a consumer asks for at a time.
const FETCH_BYTES: i32 = 16 << 10;

/// Longest wait for an answer.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Reads and checks the answer to a request.
type Receive = fn(&mut Connection, i32, &Frame) -> Result<()>;

/// Clients of one broker.
pub(crate) struct Crowd {
    connections: Vec<Connection>,
    poll: Poll,
}

/// What a crowd was answered.
pub(crate) struct Answered {
    /// Milliseconds from when each request was due.
    pub(crate) latencies: Vec<f64>,
    pub(crate) per_second: f64,
}

impl Crowd {
    pub(crate) fn connect(bootstrap: &str, count: usize) -> Result<Self> {
        Self::of((0..count).map(|_| Connection::open(bootstrap)))
    }

    /// Opens each connection when the one before was answered. A burst overflows Kafka's listen queue, and the
    /// retries take seconds.
    pub(crate) fn connect_in_turn(bootstrap: &str, count: usize) -> Result<Self> {
        Self::of((0..count).map(|_| {
            let mut connection = Connection::open(bootstrap)?;
            connection.call(&ApiVersionsRequest::default(), 0)?;
            Ok(connection)
        }))
    }

    fn of(connections: impl Iterator<Item = Result<Connection>>) -> Result<Self> {
        let (connections, poll) = (connections.collect::<Result<Vec<_>>>()?, Poll::new()?);
        for (at, connection) in connections.iter().enumerate() {
            let mut source = SourceFd(&connection.as_raw_fd());
            poll.registry().register(&mut source, Token(at), Interest::READABLE)?;
        }
        Ok(Self { connections, poll })
    }

    /// Writes single records for a time: `rate` a second, or as many as the broker takes.
    pub(crate) fn produce(
        &mut self,
        (topic, partitions): (&str, i32),
        rate: Option<f64>,
        time: Duration,
    ) -> Result<Answered> {
        let batch = batch(RECORD_BYTES, 1)?;
        let frames = (0..partitions).map(|partition| frame(topic, partition, &batch));
        self.run(frames.collect::<Result<_>>()?, check, rate, time)
    }

    /// Reads the first records of the partitions again and again.
    pub(crate) fn fetch(
        &mut self,
        (topic, partitions): (&str, i32),
        time: Duration,
    ) -> Result<Answered> {
        let frames = (0..partitions).map(|partition| {
            let request = fetch_request(topic, [(partition, 0)], 0);
            Frame::new(&FetchRequest { max_bytes: FETCH_BYTES, ..request }, FETCH_VERSION)
        });
        self.run(frames.collect::<Result<_>>()?, check_fetched, None, time)
    }

    fn run(
        &mut self,
        mut frames: Vec<Frame>,
        receive: Receive,
        rate: Option<f64>,
        time: Duration,
    ) -> Result<Answered> {
        let (count, kinds) = (self.connections.len(), frames.len());
        let mut idle: VecDeque<usize> = (0..count).collect();
        let mut in_flight = vec![None; count];
        // Requests wait here while all connections are busy, and that time counts.
        let (mut due, mut scheduled) = (VecDeque::new(), 0.0);
        let (mut events, mut latencies) = (Events::with_capacity(count), Vec::new());
        let started = Instant::now();
        loop {
            let (now, elapsed) = (Instant::now(), started.elapsed());
            let is_over = elapsed >= time && scheduled > 0.0;
            while !is_over
                && rate.map_or(due.len() < idle.len(), |r| scheduled <= r * elapsed.as_secs_f64())
            {
                due.push_back(now);
                scheduled += 1.0;
            }
            let ready = due.len().min(idle.len());
            for (since, at) in due.drain(..ready).zip(idle.drain(..ready)) {
                in_flight[at] = Some((self.connections[at].send(&mut frames[at % kinds])?, since));
            }
            if is_over && idle.len() == count {
                let per_second = latencies.len() as f64 / elapsed.as_secs_f64();
                return Ok(Answered { latencies, per_second });
            }
            ensure!(elapsed < time + TIMEOUT, "the broker does not respond");
            let pause = rate.map_or(TIMEOUT, |rate| Duration::from_secs_f64(1.0 / rate));
            self.poll.poll(&mut events, Some(pause))?;
            for Token(at) in events.iter().map(mio::event::Event::token) {
                if let Some((id, since)) = in_flight[at].take() {
                    receive(&mut self.connections[at], id, &frames[at % kinds])?;
                    latencies.push(since.elapsed().as_secs_f64() * 1e3);
                    idle.push_back(at);
                }
            }
        }
    }
}

fn check_fetched(connection: &mut Connection, id: i32, frame: &Frame) -> Result<()> {
    let answer = connection.receive::<FetchRequest>(id, frame)?;
    let partition = &answer.responses[0].partitions[0];
    let has_records = partition.records.as_ref().is_some_and(|records| !records.is_empty());
    ensure!(has_records, "fetch failed with {}", partition.error_code);
    Ok(())
}
