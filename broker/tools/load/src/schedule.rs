//! Decides when records are sent: at once, or at a fixed rate.
//!
//! At a fixed rate, every record has a planned time that does not depend on the cluster, and its
//! latency counts from then. A stall therefore shows in all records that it delayed, not only in
//! those in flight (coordinated omission).

use std::time::{Duration, Instant};

use tokio::sync::Mutex;

const NANOS_PER_SECOND: u128 = 1_000_000_000;

/// Tokio's timers fire up to this much too late, which would count as latency.
const TIMER_ERROR: Duration = Duration::from_millis(2);

/// The records of one batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Due {
    /// When the first one was to be sent, in nanoseconds since the start.
    pub(crate) planned_ns: u64,
    pub(crate) records: u64,
}

#[derive(Debug)]
pub(crate) struct Schedule {
    started: Instant,
    rate: Option<u64>,
    batch_records: u64,
    /// Records that are due in the whole run at a fixed rate.
    pub(crate) planned: Option<u64>,
    /// Records that lanes have taken. The lock is fair, so idle lanes take turns.
    taken: Mutex<u64>,
}

impl Schedule {
    pub(crate) fn start(rate: Option<u64>, batch_records: usize, duration: Duration) -> Self {
        let batch_records = batch_records as u64;
        let planned = rate.map(|rate| records_in(duration.as_nanos(), rate));
        Self { started: Instant::now(), rate, batch_records, planned, taken: Mutex::new(0) }
    }

    pub(crate) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    pub(crate) fn now_ns(&self) -> u64 {
        self.elapsed().as_nanos() as u64
    }

    /// Waits for the next record, and takes all that are due and fit into a batch. `None` when
    /// all planned records are taken.
    pub(crate) async fn next(&self) -> Option<Due> {
        let Some(rate) = self.rate else {
            return Some(Due { planned_ns: self.now_ns(), records: self.batch_records });
        };
        let mut taken = self.taken.lock().await;
        sleep_until(self.started + Duration::from_nanos(planned_ns(*taken, rate))).await;
        let due = self.due(*taken, rate, self.now_ns());
        *taken += due.records;
        (due.records > 0).then_some(due)
    }

    fn due(&self, taken: u64, rate: u64, now_ns: u64) -> Due {
        let planned = records_in(now_ns.into(), rate) + 1;
        let records = planned.saturating_sub(taken).clamp(1, self.batch_records);
        let left = self.planned.unwrap_or(u64::MAX) - taken;
        Due { planned_ns: planned_ns(taken, rate), records: records.min(left) }
    }

    /// Calls `record` with each latency of a batch that is done at `now_ns`, and its number of
    /// records.
    pub(crate) fn latencies(&self, due: Due, now_ns: u64, mut record: impl FnMut(u64, u64)) {
        let of_first = now_ns.saturating_sub(due.planned_ns);
        let Some(rate) = self.rate else { return record(of_first, due.records) };
        let interval_ns = 1e9 / rate as f64;
        for index in 0..due.records {
            record(of_first.saturating_sub((index as f64 * interval_ns) as u64), 1);
        }
    }
}

fn records_in(nanos: u128, rate: u64) -> u64 {
    (nanos * u128::from(rate) / NANOS_PER_SECOND) as u64
}

fn planned_ns(record: u64, rate: u64) -> u64 {
    (u128::from(record) * NANOS_PER_SECOND / u128::from(rate)) as u64
}

async fn sleep_until(time: Instant) {
    let left = move || time.saturating_duration_since(Instant::now());
    if left() > TIMER_ERROR {
        tokio::time::sleep(left().saturating_sub(TIMER_ERROR)).await;
    }
    if !left().is_zero() {
        // Ignored: this fails only while the runtime shuts down.
        let _ = tokio::task::spawn_blocking(move || std::thread::sleep(left())).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: u64 = 1_000_000;

    #[test]
    fn records_that_a_stall_delayed_keep_their_planned_times() {
        let schedule = Schedule::start(Some(1000), 3, Duration::from_secs(1));
        assert_eq!(schedule.due(5, 1000, 5 * MS), Due { planned_ns: 5 * MS, records: 1 });
        let late = schedule.due(6, 1000, 500 * MS);
        assert_eq!(late, Due { planned_ns: 6 * MS, records: 3 });
        let mut latencies = Vec::new();
        schedule.latencies(late, 501 * MS, |ns, records| latencies.push((ns / MS, records)));
        assert_eq!(latencies, [(495, 1), (494, 1), (493, 1)]);
    }

    #[test]
    fn records_that_are_overdue_at_the_end_are_sent_and_no_later_ones() {
        let schedule = Schedule::start(Some(1000), 3, Duration::from_secs(1));
        assert_eq!(schedule.due(998, 1000, 3000 * MS), Due { planned_ns: 998 * MS, records: 2 });
        assert_eq!(schedule.due(1000, 1000, 3000 * MS).records, 0);
    }
}
