//! Many producers that each send one batch per interval, evenly spread over that interval.
//!
//! Latency counts from the moment at which a batch was due, so slow acknowledgements cannot hide
//! behind a lower load.

use std::time::{Duration, Instant};

use anyhow::Result;
use strandline_harness::batch::batch_at;
use strandline_protocol::clock::{Clock as _, SystemClock};

use super::producer::{Produced, check, frame};
use crate::connection::Connection;
use crate::system::Broker;

const RECORD_BYTES: usize = 1024;

/// For the producers to connect before the first batch is due.
const PREPARATION: Duration = Duration::from_millis(300);

/// The load on a topic whose partitions the brokers lead in turn.
pub(crate) struct Periodic<'a> {
    pub(crate) topic: &'a str,
    pub(crate) partitions: i32,
    pub(crate) producers: u32,
    pub(crate) records_per_batch: usize,
    pub(crate) interval: Duration,
}

impl Periodic<'_> {
    pub(crate) fn run(&self, brokers: &[Broker], time: Duration) -> Result<Produced> {
        let start = Instant::now() + PREPARATION;
        let parts = std::thread::scope(|scope| {
            let threads: Vec<_> = (0..self.producers)
                .map(|number| scope.spawn(move || self.produce(brokers, number, start, time)))
                .collect();
            threads.into_iter().map(|thread| thread.join().expect("no producer panics")).collect()
        });
        Produced::sum(parts, start.elapsed())
    }

    fn produce(
        &self,
        brokers: &[Broker],
        number: u32,
        start: Instant,
        time: Duration,
    ) -> Result<Produced> {
        let partition = i32::try_from(number)? % self.partitions;
        let leader = &brokers[usize::try_from(partition)? % brokers.len()];
        let mut connection = Connection::open(&leader.bootstrap)?;
        // Each producer has its own random bytes, so no two batches in flight are alike.
        let now = SystemClock::default().unix_millis();
        let batch = batch_at(now, self.records_per_batch, RECORD_BYTES, number.into());
        let mut frame = frame(self.topic, partition, &batch)?;
        let mut produced = Produced::default();
        let mut due = start + self.interval * number / self.producers;
        while due < start + time {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            let id = connection.send(&mut frame)?;
            check(&mut connection, id, &frame)?;
            produced.latencies.push(due.elapsed().as_secs_f64() * 1e3);
            produced.bytes += batch.len() as u64;
            produced.records += self.records_per_batch as u64;
            due += self.interval;
        }
        Ok(produced)
    }
}
