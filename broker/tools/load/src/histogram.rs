//! Counts latencies in a fixed amount of memory, with an error below 1%.

use crate::report::Latency;

/// Decimal digits of a value that are kept.
const SIGNIFICANT_DIGITS: u8 = 2;

/// Counts of values in nanoseconds.
#[derive(Debug)]
pub(crate) struct Histogram {
    counts: hdrhistogram::Histogram<u64>,
    /// Exact, unlike the maximum of `counts`.
    max: u64,
}

impl Default for Histogram {
    fn default() -> Self {
        let counts = hdrhistogram::Histogram::new_with_max(u64::MAX, SIGNIFICANT_DIGITS);
        Self { counts: counts.expect("the bounds are valid"), max: 0 }
    }
}

impl Histogram {
    pub(crate) fn record(&mut self, value: u64, count: u64) {
        self.counts.saturating_record_n(value, count);
        self.max = self.max.max(value);
    }

    pub(crate) fn add(&mut self, other: &Self) {
        self.counts += &other.counts;
        self.max = self.max.max(other.max);
    }

    pub(crate) fn total(&self) -> u64 {
        self.counts.len()
    }

    /// The usual percentiles; `None` without values.
    pub(crate) fn latency(&self) -> Option<Latency> {
        let milliseconds = |per_mille| (self.percentile(per_mille) as f64 / 1e3).round() / 1e3;
        (self.total() > 0).then(|| Latency {
            p50: milliseconds(500),
            p95: milliseconds(950),
            p99: milliseconds(990),
            p99_9: milliseconds(999),
            max: milliseconds(1000),
        })
    }

    /// Rounds up to the end of a bucket, so that no latency looks better than it was.
    fn percentile(&self, per_mille: u64) -> u64 {
        match per_mille {
            1000 => self.max,
            _ => self.counts.value_at_quantile(per_mille as f64 / 1e3).min(self.max),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_of_any_size_is_rounded_up_by_less_than_one_percent() {
        let around = |bits: u32| [(1_u64 << bits) - 1, 1 << bits, (1 << bits) + (1 << bits) / 3];
        for value in (0..64).flat_map(around) {
            let mut histogram = Histogram::default();
            histogram.record(value, 1);
            histogram.record(u64::MAX, 1);
            let median = histogram.percentile(500);
            assert!(median >= value && median - value <= value / 100, "{value}: {median}");
            assert_eq!(histogram.percentile(1000), u64::MAX);
        }
    }

    #[test]
    fn percentiles_weigh_values_by_their_count() {
        let (mut histogram, mut slow) = (Histogram::default(), Histogram::default());
        assert!(histogram.latency().is_none());
        histogram.record(10, 990);
        slow.record(100, 9);
        slow.record(1_000_001, 1);
        histogram.add(&slow);
        let found = [500, 990, 999, 1000].map(|per_mille| histogram.percentile(per_mille));
        assert_eq!(found, [10, 10, 100, 1_000_001]);
    }
}
