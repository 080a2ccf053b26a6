//! Many connections with one request in flight each, on one thread: a thread for each would measure the scheduler.

use std::collections::VecDeque;
use std::os::fd::{AsRawFd as _, RawFd};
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

/// A connection with at most one request in flight.
pub(crate) trait Client {
    fn socket(&self) -> RawFd;

    fn send(&mut self) -> Result<()>;

    /// Fails unless the request has succeeded.
    fn receive(&mut self) -> Result<()>;
}

/// Repeats one Kafka request.
struct Repeater<'a> {
    connection: &'a mut Connection,
    frame: Frame,
    receive: Receive,
    correlation_id: i32,
}

impl Client for Repeater<'_> {
    fn socket(&self) -> RawFd {
        self.connection.as_raw_fd()
    }

    fn send(&mut self) -> Result<()> {
        self.correlation_id = self.connection.send(&mut self.frame)?;
        Ok(())
    }

    fn receive(&mut self) -> Result<()> {
        (self.receive)(self.connection, self.correlation_id, &self.frame)
    }
}

/// Clients of one broker.
pub(crate) struct Crowd {
    connections: Vec<Connection>,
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

    pub(crate) fn of(connections: impl Iterator<Item = Result<Connection>>) -> Result<Self> {
        Ok(Self { connections: connections.collect::<Result<_>>()? })
    }

    /// Writes single records for a time: `rate` a second, or as many as the broker takes.
    pub(crate) fn produce(
        &mut self,
        topic: (&str, i32),
        rate: Option<f64>,
        time: Duration,
    ) -> Result<Answered> {
        self.produce_batches(topic, 1, rate, time)
    }

    /// The same with this many `records` in a request.
    pub(crate) fn produce_batches(
        &mut self,
        (topic, partitions): (&str, i32),
        records: usize,
        rate: Option<f64>,
        time: Duration,
    ) -> Result<Answered> {
        let batch = batch(RECORD_BYTES, records)?;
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
        frames: Vec<Frame>,
        receive: Receive,
        rate: Option<f64>,
        time: Duration,
    ) -> Result<Answered> {
        let repeater =
            |(connection, frame)| Repeater { connection, frame, receive, correlation_id: 0 };
        let pairs = self.connections.iter_mut().zip(frames.into_iter().cycle());
        drive(&mut pairs.map(repeater).collect::<Vec<_>>(), rate, time)
    }
}

/// Lets `clients` send requests for a time: `rate` a second, or as many as are answered. Every rate of single requests
/// is measured with this loop, because the order in which a generator sends and receives shapes the group commits.
pub(crate) fn drive(
    clients: &mut [impl Client],
    rate: Option<f64>,
    time: Duration,
) -> Result<Answered> {
    let (count, mut poll) = (clients.len(), Poll::new()?);
    for (at, client) in clients.iter().enumerate() {
        poll.registry().register(&mut SourceFd(&client.socket()), Token(at), Interest::READABLE)?;
    }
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
            clients[at].send()?;
            in_flight[at] = Some(since);
        }
        if is_over && idle.len() == count {
            let per_second = latencies.len() as f64 / elapsed.as_secs_f64();
            return Ok(Answered { latencies, per_second });
        }
        ensure!(elapsed < time + TIMEOUT, "the broker does not respond");
        let pause = rate.map_or(TIMEOUT, |rate| Duration::from_secs_f64(1.0 / rate));
        poll.poll(&mut events, Some(pause))?;
        for Token(at) in events.iter().map(mio::event::Event::token) {
            if let Some(since) = in_flight[at].take() {
                clients[at].receive()?;
                latencies.push(since.elapsed().as_secs_f64() * 1e3);
                idle.push_back(at);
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
