//! A producer at a fixed rate and a consumer at the end of its partition.
//!
//! Latency counts from the moment at which a record was due, so a broker that delays the producer
//! cannot lower the load that it is offered.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use strandline_protocol::messages::FetchRequest;
use strandline_protocol::record_batch::{BatchError, BatchIter};

use super::fetch::{FETCH_VERSION, FETCH_WAIT_MS, fetch_request};
use super::producer::{batch, check, frame};
use crate::connection::Connection;

const RECORD_BYTES: usize = 1024;

/// Records become due in bursts with this interval, which is the Java producer's `linger.ms`.
const BURST_INTERVAL: Duration = Duration::from_millis(5);

/// As in the Java producer.
const IN_FLIGHT: usize = 5;

/// Just under the limit of 1 MiB for a batch.
const BATCH_RECORDS_MAX: usize = 960;

/// For the last records, after they were due.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The load on one partition.
pub(crate) struct Paced<'a> {
    pub(crate) leader: &'a str,
    pub(crate) topic: &'a str,
    pub(crate) partition: i32,
    /// The end of the partition, which [`Self::run`] moves.
    pub(crate) offset: i64,
}

/// When records are due.
#[derive(Clone, Copy)]
struct Schedule {
    start: Instant,
    bursts: u32,
    records_per_burst: u32,
}

impl Schedule {
    fn due(self, burst: u32) -> Instant {
        self.start + BURST_INTERVAL * burst
    }
}

impl Paced<'_> {
    /// Returns for each burst the milliseconds until the consumer had it.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "small counts")]
    pub(crate) fn run(&mut self, bytes_per_second: f64, time: Duration) -> Result<Vec<f64>> {
        let (producer, consumer) = (Connection::open(self.leader)?, Connection::open(self.leader)?);
        let records = bytes_per_second * BURST_INTERVAL.as_secs_f64() / RECORD_BYTES as f64;
        let schedule = Schedule {
            start: Instant::now() + 10 * BURST_INTERVAL,
            bursts: time.div_duration_f64(BURST_INTERVAL) as u32,
            records_per_burst: (records.round() as u32).clamp(1, BATCH_RECORDS_MAX as u32),
        };
        let latencies = std::thread::scope(|scope| {
            let consuming = scope.spawn(|| self.consume(consumer, schedule));
            self.produce(producer, schedule)?;
            consuming.join().expect("the consumer does not panic")
        })?;
        self.offset += i64::from(schedule.bursts * schedule.records_per_burst);
        Ok(latencies)
    }

    /// Like a real producer, puts all that is due into one batch when it has fallen behind.
    fn produce(&self, mut connection: Connection, schedule: Schedule) -> Result<()> {
        let records = schedule.records_per_burst as usize;
        let (mut in_flight, mut next) = (VecDeque::new(), 0);
        while next < schedule.bursts {
            std::thread::sleep(schedule.due(next).saturating_duration_since(Instant::now()));
            if in_flight.len() == IN_FLIGHT
                && let Some((id, frame)) = in_flight.pop_front()
            {
                check(&mut connection, id, &frame)?;
            }
            let now = Instant::now();
            let due = (next..schedule.bursts).take_while(|burst| schedule.due(*burst) <= now);
            let bursts = due.take(BATCH_RECORDS_MAX / records).count().max(1);
            let batch = batch(RECORD_BYTES, bursts * records)?;
            let mut frame = frame(self.topic, self.partition, &batch)?;
            in_flight.push_back((connection.send(&mut frame)?, frame));
            next += u32::try_from(bursts)?;
        }
        in_flight.iter().try_for_each(|(id, frame)| check(&mut connection, *id, frame))
    }

    fn consume(&self, mut connection: Connection, schedule: Schedule) -> Result<Vec<f64>> {
        let (mut position, mut received, mut latencies) = (self.offset, 0, Vec::new());
        while received < schedule.bursts {
            ensure!(schedule.due(schedule.bursts).elapsed() < TIMEOUT, "records are missing");
            let request: FetchRequest =
                fetch_request(self.topic, [(self.partition, position)], FETCH_WAIT_MS);
            let (response, now) = (connection.call(&request, FETCH_VERSION)?, Instant::now());
            let fetched = &response.responses[0].partitions[0];
            ensure!(fetched.error_code == 0, "fetch failed with {}", fetched.error_code);
            for batch in fetched.records.iter().flat_map(|all| BatchIter::new(all.to_bytes())) {
                let batch = match batch {
                    Err(BatchError::Truncated { .. }) => break,
                    other => other?,
                };
                batch.verify_crc()?;
                ensure!(batch.header().base_offset == position, "no batch starts at {position}");
                position = batch.header().end_offset();
            }
            let complete = u32::try_from(position - self.offset)? / schedule.records_per_burst;
            let latency = |burst| (now - schedule.due(burst)).as_secs_f64() * 1e3;
            latencies.extend((received..complete).map(latency));
            received = complete;
        }
        Ok(latencies)
    }
}
