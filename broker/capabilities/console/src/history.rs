//! Recent values of the figures on pages, for rates and charts. Values are recorded only when a
//! page is requested.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher as _, Hash, RandomState};
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_protocol::clock::Clock;

const SERIES_MAX: usize = 4_096;
const POINTS_MAX: usize = 40;

/// Minimum seconds between two points, because several users may view a page at once.
const INTERVAL: f64 = 1.5;

/// A series restarts after this many seconds without a request.
const GAP_MAX: f64 = 300.0;

/// Seconds and values, oldest first.
#[derive(Debug, Clone, Default)]
pub(crate) struct Series(pub(crate) VecDeque<(f64, f64)>);

impl Series {
    /// How fast a counter has grown per second, from each point to the next.
    pub(crate) fn rates(&self) -> Self {
        let pairs = self.0.iter().zip(self.0.iter().skip(1));
        // Counters reset when their broker restarts.
        let rates = pairs.map(|(old, new)| (new.0, ((new.1 - old.1) / (new.0 - old.0)).max(0.0)));
        Self(rates.collect())
    }

    pub(crate) fn last(&self) -> Option<f64> {
        self.0.back().map(|(_, value)| *value)
    }
}

#[derive(Debug)]
pub(crate) struct History {
    clock: Arc<dyn Clock>,
    /// Keys are hashed, because clients choose the length of names.
    hasher: RandomState,
    series: Mutex<HashMap<u64, Series>>,
}

impl History {
    pub(crate) fn new(clock: Arc<dyn Clock>) -> Self {
        Self { clock, hasher: RandomState::new(), series: Mutex::default() }
    }

    /// Adds the present value, and returns the series. Without a value there is none.
    pub(crate) fn record(&self, key: impl Hash, value: Option<f64>) -> Series {
        let Some(value) = value else { return Series::default() };
        let (key, now) = (self.hasher.hash_one(key), self.clock.monotonic().as_secs_f64());
        let age = |series: &Series| series.0.back().map_or(f64::INFINITY, |(time, _)| now - time);
        let mut all = self.series.lock();
        if all.len() >= SERIES_MAX && !all.contains_key(&key) {
            let mut ages: Vec<f64> = all.values().map(age).collect();
            let (_, median, _) = ages.select_nth_unstable_by(SERIES_MAX / 2, f64::total_cmp);
            all.retain(|_, series| age(series) < *median);
        }
        let series = all.entry(key).or_default();
        if age(series) > GAP_MAX {
            series.0.clear();
        }
        if age(series) >= INTERVAL {
            if series.0.len() == POINTS_MAX {
                series.0.pop_front();
            }
            series.0.push_back((now, value));
        }
        series.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use strandline_protocol::clock::ManualClock;

    use super::*;

    #[test]
    fn rates_come_from_visits_and_memory_is_bounded() {
        let clock = Arc::new(ManualClock::default());
        let history = History::new(Arc::clone(&clock) as _);
        assert_eq!(history.record("a", Some(10.0)).rates().last(), None);
        clock.advance(Duration::from_secs(2));
        assert_eq!(history.record("a", Some(30.0)).rates().last(), Some(10.0));
        clock.advance(Duration::from_secs(3_600));
        assert_eq!(history.record("a", Some(50.0)).rates().last(), None);
        for key in 0..3 * SERIES_MAX {
            history.record(key, Some(1.0));
        }
        assert!(history.series.lock().len() <= SERIES_MAX);
    }
}
