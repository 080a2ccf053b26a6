//! An evenly paced producer for one broker, and a consumer that follows it.
//!
//! Latency counts from the moment at which a batch was due until the consumer has it, so a broker that
//! delays the producer cannot lower the load that it is offered.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use super::clients::Traffic;
use crate::connection::Connection;
use crate::load::{IN_FLIGHT, check, consume_while, frame_of_all};

/// For each partition, when each of its batches was due.
type DueTimes = Mutex<BTreeMap<i32, Vec<Instant>>>;

impl Traffic<'_> {
    pub(super) fn paced(&self, leader: usize) -> Result<()> {
        let (due_times, produced) = (DueTimes::default(), AtomicU64::new(u64::MAX));
        self.in_parallel(2, |at| {
            if at == 0 {
                return self.follow(leader, &due_times, &produced);
            }
            let records = self.produce_evenly(leader, &due_times);
            // After a failure, the consumer has nothing to wait for.
            produced.store(*records.as_ref().unwrap_or(&0), SeqCst);
            records.map(drop)
        })
    }

    /// Sends the batches to its partitions in turn, and returns the number of records. Like a real
    /// producer, it puts those for different partitions into one request when it has fallen behind.
    fn produce_evenly(&self, leader: usize, due_times: &DueTimes) -> Result<u64> {
        let (mut connection, led) = (Connection::open(self.leaders[leader])?, self.led_by(leader));
        let (per_batch, leaders) =
            (self.events.per_batch.unsigned_abs(), self.leaders.len() as f64);
        let rate = self.paced_rate.context("`json` has no result to take the rate from")? * 1e6;
        let interval = self.events.record_bytes() * per_batch as f64 * leaders / rate;
        // The brokers take turns, so that the cluster's load is even too.
        let first = Instant::now() + Duration::from_secs_f64(interval * leader as f64 / leaders);
        let due = |number: u64| first + Duration::from_secs_f64(interval * number as f64);
        let (mut in_flight, mut sent) = (VecDeque::new(), 0);
        while !self.is_stopped() {
            std::thread::sleep(due(sent).saturating_duration_since(Instant::now()));
            if in_flight.len() == IN_FLIGHT
                && let Some((id, frame)) = in_flight.pop_front()
            {
                check(&mut connection, id, &frame)?;
            }
            let (elapsed, now) = (self.started.elapsed(), Instant::now());
            let open: Vec<_> = led.iter().filter(|it| self.is_open(**it, elapsed)).collect();
            let mut batches = Vec::new();
            while batches.len() < open.len() && due(sent) <= now {
                let partition = *open[usize::try_from(sent)? % open.len()];
                let mut due_times = due_times.lock().expect("no client panics");
                let times = due_times.entry(partition).or_default();
                batches.push((partition, self.events.batch(partition, times.len())));
                times.push(due(sent));
                sent += 1;
            }
            let mut frame = frame_of_all(self.topic, batches)?;
            in_flight.push_back((connection.send(&mut frame)?, frame));
        }
        in_flight.iter().try_for_each(|(id, frame)| check(&mut connection, *id, frame))?;
        Ok(sent * per_batch)
    }

    fn follow(&self, leader: usize, due_times: &DueTimes, produced: &AtomicU64) -> Result<()> {
        let all = self.led_by(leader).into_iter().map(|it| (it, 0..i64::MAX)).collect();
        let (mut received, mut counted) = (BTreeMap::<i32, usize>::new(), 0);
        let read = consume_while(self.leaders[leader].into(), self.topic, all, |so_far, left| {
            let now = Instant::now();
            for (partition, times) in &*due_times.lock().expect("no client panics") {
                let end = usize::try_from(left[partition].start / self.events.per_batch);
                let end = end.expect("offsets are not negative");
                let start = received.insert(*partition, end).unwrap_or(0);
                let latencies =
                    times[start..end].iter().map(|due| (now - *due).as_secs_f64() * 1e3);
                self.progress.latencies().extend(latencies);
            }
            self.progress.records.fetch_add(so_far.records - counted, SeqCst);
            counted = so_far.records;
            counted < produced.load(SeqCst)
        })?;
        let (read, produced) = (read.records, produced.load(SeqCst));
        ensure!(read == produced, "produced {produced} records, but consumed {read}");
        Ok(())
    }
}
