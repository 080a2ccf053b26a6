//! Chooses how large a group should be on this disk.
//!
//! Every durable write takes a fixed time besides the time for its bytes. Where the fixed time is
//! long, as on network volumes, only large groups reach the bandwidth of the disk. Everywhere else
//! they would only delay the small requests behind them.

use std::time::Duration;

/// Groups grow to this many times their initial size.
const GROWTH_MAX: usize = 8;

/// Groups grow until a full one takes this many times as long as the fastest write.
const TIME_RATIO: u32 = 5;

/// The size that the writer aims for, in bytes.
#[derive(Debug)]
pub(super) struct GroupSize {
    initial: usize,
    target: usize,
    /// An estimate of the fixed time: even a busy journal has some small groups.
    fastest: Duration,
}

impl GroupSize {
    pub(super) fn new(initial: usize) -> Self {
        Self { initial, target: initial, fastest: Duration::MAX }
    }

    pub(super) fn target(&self) -> usize {
        self.target
    }

    /// Learns from a durable write.
    pub(super) fn written(&mut self, bytes: usize, took: Duration) {
        self.fastest = self.fastest.min(took);
        if bytes < self.target * 3 / 4 {
            return;
        }
        let enough = self.fastest.saturating_mul(TIME_RATIO);
        if took < enough {
            self.target = (self.target * 2).min(self.initial * GROWTH_MAX);
        } else if took > enough.saturating_mul(2) {
            self.target = (self.target / 2).max(self.initial);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    /// The size in MiB after one small group and many full ones.
    fn settle(size: &mut GroupSize, fixed_micros: usize, mb_per_second: usize) -> usize {
        let time = |bytes| Duration::from_micros((fixed_micros + bytes / mb_per_second) as u64);
        size.written(4096, time(4096));
        for _ in 0..10 {
            size.written(size.target(), time(size.target()));
        }
        size.target() / MIB
    }

    #[test]
    fn groups_grow_only_where_the_fixed_time_limits_the_throughput() {
        assert_eq!(settle(&mut GroupSize::new(MIB), 30, 3_000), 1, "NVMe");
        assert_eq!(settle(&mut GroupSize::new(MIB), 1_000, 125), 1, "a small network volume");
        assert_eq!(settle(&mut GroupSize::new(MIB), 1_000, 1_000), 4, "a large one");
        assert_eq!(settle(&mut GroupSize::new(MIB), 10_000, 4_000), GROWTH_MAX);
    }

    #[test]
    fn groups_shrink_when_the_disk_is_throttled() {
        let mut size = GroupSize::new(MIB);
        assert_eq!(settle(&mut size, 1_000, 1_000), 4);
        assert_eq!(settle(&mut size, 1_000, 125), 1);
    }
}
