//! Counts latencies in a fixed amount of memory, with an error below 1%.

use crate::report::Latency;

/// Each power of two is divided into 2^7 buckets.
const PRECISION_BITS: u32 = 7;
const BUCKETS: usize = ((u64::BITS - PRECISION_BITS + 1) as usize) << PRECISION_BITS;

/// Counts of values in nanoseconds.
#[derive(Debug)]
pub(crate) struct Histogram {
    counts: Vec<u64>,
    total: u64,
    max: u64,
}

impl Default for Histogram {
    fn default() -> Self {
        Self { counts: vec![0; BUCKETS], total: 0, max: 0 }
    }
}

impl Histogram {
    pub(crate) fn record(&mut self, value: u64, count: u64) {
        let shift = (value | 1).ilog2().saturating_sub(PRECISION_BITS);
        self.counts[((shift as usize) << PRECISION_BITS) + (value >> shift) as usize] += count;
        self.total += count;
        self.max = self.max.max(value);
    }

    pub(crate) fn add(&mut self, other: &Self) {
        for (count, more) in self.counts.iter_mut().zip(&other.counts) {
            *count += more;
        }
        self.total += other.total;
        self.max = self.max.max(other.max);
    }

    pub(crate) fn total(&self) -> u64 {
        self.total
    }

    /// The usual percentiles; `None` without values.
    pub(crate) fn latency(&self) -> Option<Latency> {
        let milliseconds = |per_mille| (self.percentile(per_mille) as f64 / 1e3).round() / 1e3;
        (self.total > 0).then(|| Latency {
            p50: milliseconds(500),
            p95: milliseconds(950),
            p99: milliseconds(990),
            p99_9: milliseconds(999),
            max: milliseconds(1000),
        })
    }

    /// Rounds up to the end of a bucket, so that no latency looks better than it was.
    fn percentile(&self, per_mille: u64) -> u64 {
        let rank = (self.total * per_mille).div_ceil(1000);
        let mut seen = 0;
        let reaches_rank = |count: &u64| {
            seen += count;
            seen >= rank
        };
        let bucket = self.counts.iter().position(reaches_rank).unwrap_or(BUCKETS - 1);
        let shift = (bucket >> PRECISION_BITS).saturating_sub(1);
        let start = ((bucket - (shift << PRECISION_BITS)) as u64) << shift;
        (start | ((1 << shift) - 1)).min(self.max)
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
