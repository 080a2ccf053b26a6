//! Clients that run without a pause until they are stopped, and then check that no record is missing.

use std::collections::VecDeque;
use std::os::fd::{AsRawFd as _, RawFd};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::options::{Clients, Load, ZSTD};
use crate::connection::{Connection, Frame};
use crate::load::{
    Client, Events, IN_FLIGHT, Stream, check, consume_while, drive, frame, frame_of_all, offsets_at,
};

/// A producer waits while a consumer is this far behind it, so that a rate is also that of the consumers.
pub(super) const LAG_BYTES_MAX: f64 = 32e6;

/// How long a producer of single records runs before it checks whether to stop.
const STEP: Duration = Duration::from_millis(500);

/// The clients of one topic.
pub(super) struct Traffic<'a> {
    pub(super) load: Load,
    pub(super) topic: &'a str,
    /// They lead the partitions in turn.
    pub(super) leaders: Vec<&'a str>,
    pub(super) events: &'a Events,
    /// The partitions get their first records spread over this time, so their segments seal at different times.
    pub(super) stagger: Duration,
    pub(super) started: Instant,
    /// The batches in each partition of a backlog.
    pub(super) backlog_batches: usize,
    /// In MB/s, for all brokers together.
    pub(super) paced_rate: Option<f64>,
    pub(super) progress: Progress,
}

#[derive(Default)]
pub(super) struct Progress {
    pub(super) is_stopped: AtomicBool,
    /// Those that were acknowledged, or read from a backlog.
    pub(super) records: AtomicU64,
    latencies: Mutex<Vec<f64>>,
}

impl Progress {
    /// The milliseconds of each request of a single client, or of each paced batch.
    pub(super) fn latencies(&self) -> MutexGuard<'_, Vec<f64>> {
        self.latencies.lock().expect("no client panics")
    }
}

impl Traffic<'_> {
    /// Writes the backlog, if the load has one.
    pub(super) fn prepare(&self) -> Result<()> {
        if !matches!(self.load.clients, Clients::Backlog { .. }) {
            return Ok(());
        }
        self.in_parallel(self.leaders.len(), |at| {
            let (leader, partitions) = (self.leaders[at], self.led_by(at));
            let mut stream =
                Stream { leader: leader.into(), topic: self.topic, partitions, written: 0 };
            stream.run(self.events, self.backlog_batches).map(drop)
        })
    }

    /// Returns when it is stopped, or has failed.
    pub(super) fn run(&self) -> Result<()> {
        let leaders = self.leaders.len();
        match self.load.clients {
            Clients::Streams { groups } => self.in_parallel(leaders, |at| self.stream(at, groups)),
            Clients::Paced => self.in_parallel(leaders, |at| self.paced(at)),
            Clients::Singles(count) => self.singles(count),
            Clients::Backlog { groups } => self
                .in_parallel(leaders * usize::try_from(groups)?, |at| {
                    self.read_backlog(at % leaders, i64::try_from(at / leaders)?, groups)
                }),
        }
    }

    /// Runs `work` on `count` threads. The first failure stops all clients.
    pub(super) fn in_parallel(
        &self,
        count: usize,
        work: impl Fn(usize) -> Result<()> + Sync,
    ) -> Result<()> {
        let work = &|at| work(at).inspect_err(|_| self.progress.is_stopped.store(true, SeqCst));
        std::thread::scope(|scope| {
            let threads: Vec<_> = (0..count).map(|at| scope.spawn(move || work(at))).collect();
            threads.into_iter().try_for_each(|thread| thread.join().expect("no client panics"))
        })
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.progress.is_stopped.load(SeqCst)
    }

    fn leader_of(&self, partition: i32) -> usize {
        partition.unsigned_abs() as usize % self.leaders.len()
    }

    pub(super) fn led_by(&self, leader: usize) -> Vec<i32> {
        (0..self.load.partitions).filter(|it| self.leader_of(*it) == leader).collect()
    }

    /// Whether a partition gets records yet. Each leader has one that does from the start.
    pub(super) fn is_open(&self, partition: i32, elapsed: Duration) -> bool {
        let share = f64::from(partition) / f64::from(self.load.partitions);
        (partition.unsigned_abs() as usize) < self.leaders.len()
            || elapsed >= self.stagger.mul_f64(share)
    }

    /// The producer and the consumers of one leader.
    fn stream(&self, leader: usize, groups: usize) -> Result<()> {
        // The records of each group so far, and the bytes in the end. The producer's come last.
        let totals: Vec<_> = (0..=groups).map(|_| [0, 0].map(AtomicU64::new)).collect();
        let ([produced, sent_bytes], consumed) = totals.split_last().context("no producer")?;
        produced.store(u64::MAX, SeqCst);
        self.in_parallel(groups + 1, |at| {
            let Some([records, bytes]) = consumed.get(at) else {
                let slowest = || consumed.iter().map(|it| it[0].load(SeqCst)).min().unwrap_or(0);
                let written = self.produce(leader, slowest);
                // After a failure, the consumers have nothing to wait for.
                let (records, bytes) = *written.as_ref().unwrap_or(&(0, 0));
                produced.store(records, SeqCst);
                sent_bytes.store(bytes, SeqCst);
                return written.map(drop);
            };
            let all = self.led_by(leader).into_iter().map(|it| (it, 0..i64::MAX)).collect();
            let read = consume_while(self.leaders[leader].into(), self.topic, all, |so_far, _| {
                records.store(so_far.records, SeqCst);
                so_far.records < produced.load(SeqCst)
            })?;
            bytes.store(read.bytes, SeqCst);
            Ok(())
        })?;
        let written = [produced, sent_bytes].map(|it| it.load(SeqCst));
        for group in consumed {
            let read = group.each_ref().map(|it| it.load(SeqCst));
            let is_same =
                read == written || (read[0] == written[0] && self.load.config == Some(ZSTD));
            ensure!(is_same, "produced {written:?} records and bytes, but consumed {read:?}");
        }
        Ok(())
    }

    /// Each request has a batch for every open partition. Returns the records and the bytes.
    fn produce(&self, leader: usize, consumed: impl Fn() -> u64) -> Result<(u64, u64)> {
        let (mut connection, led) = (Connection::open(self.leaders[leader])?, self.led_by(leader));
        let mut in_flight = VecDeque::<(i32, Frame, u64)>::new();
        let (mut number, mut records, mut bytes) = (0, 0_u64, 0);
        loop {
            let lag = records.saturating_sub(consumed()) as f64 * self.events.record_bytes();
            let is_stopped = self.is_stopped();
            if !is_stopped && in_flight.len() < IN_FLIGHT && lag < LAG_BYTES_MAX {
                let elapsed = self.started.elapsed();
                let open = led.iter().filter(|it| self.is_open(**it, elapsed));
                let batches: Vec<_> =
                    open.map(|it| (*it, self.events.batch(*it, number))).collect();
                let count = batches.len() as u64 * self.events.per_batch.unsigned_abs();
                bytes += batches.iter().map(|(_, batch)| batch.len() as u64).sum::<u64>();
                let mut frame = frame_of_all(self.topic, batches)?;
                in_flight.push_back((connection.send(&mut frame)?, frame, count));
                (number, records) = (number + 1, records + count);
            } else if let Some((id, frame, count)) = in_flight.pop_front() {
                check(&mut connection, id, &frame)?;
                self.progress.records.fetch_add(count, SeqCst);
            } else if is_stopped {
                return Ok((records, bytes));
            } else {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
    }

    fn singles(&self, count: usize) -> Result<()> {
        let connect = |(at, partition): (usize, i32)| {
            let connection = Connection::open(self.leaders[self.leader_of(partition)])?;
            // The clients of a partition must not send the same records at the same time.
            Ok(Single { traffic: self, connection, partition, number: at * 128, sent: None })
        };
        let partitions = (0..self.load.partitions).cycle().take(count);
        let mut clients = partitions.enumerate().map(connect).collect::<Result<Vec<_>>>()?;
        while !self.is_stopped() {
            let answered = drive(&mut clients, None, STEP)?;
            if self.load.is_latency() {
                self.progress.latencies().extend(answered.latencies);
            }
        }
        let mut stored = 0;
        for (at, leader) in self.leaders.iter().enumerate() {
            let led = self.led_by(at);
            if !led.is_empty() {
                let ends = offsets_at(*leader, self.topic, &led, -1)?;
                stored += ends.iter().map(|(_, end)| end.unsigned_abs()).sum::<u64>();
            }
        }
        let acknowledged = self.progress.records.load(SeqCst);
        ensure!(
            stored == acknowledged,
            "{acknowledged} records were acknowledged, but {stored} stored"
        );
        Ok(())
    }

    /// Each group starts at another place, so that none profits from what another has just read.
    fn read_backlog(&self, leader: usize, group: i64, groups: i64) -> Result<()> {
        let (batches, per_batch) = (i64::try_from(self.backlog_batches)?, self.events.per_batch);
        let mut start = batches * group / groups * per_batch;
        while !self.is_stopped() {
            let led = self.led_by(leader).into_iter();
            let wanted = led.map(|it| (it, start..batches * per_batch)).collect();
            let mut counted = 0;
            consume_while(self.leaders[leader].into(), self.topic, wanted, |so_far, _| {
                self.progress.records.fetch_add(so_far.records - counted, SeqCst);
                counted = so_far.records;
                !self.is_stopped()
            })?;
            start = 0;
        }
        Ok(())
    }
}

/// A producer of single records.
struct Single<'a> {
    traffic: &'a Traffic<'a>,
    connection: Connection,
    partition: i32,
    /// The number of its next batch.
    number: usize,
    sent: Option<(i32, Frame)>,
}

impl Client for Single<'_> {
    fn socket(&self) -> RawFd {
        self.connection.as_raw_fd()
    }

    fn send(&mut self) -> Result<()> {
        let Self { traffic, mut partition, .. } = *self;
        if !traffic.is_open(partition, traffic.started.elapsed()) {
            partition = i32::try_from(traffic.leader_of(partition))?;
        }
        let batch = traffic.events.batch(self.partition, self.number);
        let mut frame = frame(traffic.topic, partition, batch)?;
        self.sent = Some((self.connection.send(&mut frame)?, frame));
        self.number += 1;
        Ok(())
    }

    fn receive(&mut self) -> Result<()> {
        let (id, frame) = self.sent.take().context("no request is in flight")?;
        check(&mut self.connection, id, &frame)?;
        self.traffic.progress.records.fetch_add(1, SeqCst);
        Ok(())
    }
}
