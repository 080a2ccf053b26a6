//! The usage rate per second over the most recent windows.

use std::collections::VecDeque;
use std::time::Duration;

/// The windows in which use is added up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Windows {
    /// How many are kept, the current one included.
    pub(super) count: u32,
    pub(super) length: Duration,
}

impl Windows {
    /// The time that all windows cover.
    pub(super) fn span(self) -> Duration {
        self.length * self.count
    }
}

/// Sums of the last windows. A window begins with the first use after the end of the one before.
#[derive(Debug, Default)]
pub(super) struct Rate {
    /// Begin and sum.
    sums: VecDeque<(Duration, f64)>,
}

impl Rate {
    /// Adds `amount` and answers how long nothing may be added until the mean is `limit` per second again.
    pub(super) fn add(
        &mut self,
        windows: Windows,
        now: Duration,
        amount: f64,
        limit: f64,
    ) -> Duration {
        self.forget(windows, now);
        match self.sums.back_mut() {
            Some((began, sum)) if now.saturating_sub(*began) < windows.length => *sum += amount,
            _ => self.sums.push_back((now, amount)),
        }
        let used: f64 = self.sums.iter().map(|(_, sum)| sum).sum();
        let covered = self.covered(windows, now).as_secs_f64();
        let over = used / covered - limit;
        if over <= 0.0 {
            return Duration::ZERO;
        }
        // Without further use the mean is the limit after this time.
        Duration::try_from_secs_f64(over / limit * covered).unwrap_or(Duration::MAX)
    }

    fn forget(&mut self, windows: Windows, now: Duration) {
        while let Some((began, _)) = self.sums.front()
            && now.saturating_sub(*began) >= windows.span()
        {
            self.sums.pop_front();
        }
    }

    /// The time that the sums are for: at least that of all windows but the current one, so that the first use after a
    /// pause is not taken for a high rate.
    fn covered(&self, windows: Windows, now: Duration) -> Duration {
        let began = self.sums.front().map_or(now, |(began, _)| *began);
        let elapsed = now.saturating_sub(began);
        let full = u32::try_from(elapsed.as_nanos() / windows.length.as_nanos().max(1));
        let missing = (windows.count - 1).saturating_sub(full.unwrap_or(u32::MAX));
        (elapsed + windows.length * missing).max(Duration::from_millis(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WINDOWS: Windows = Windows { count: 11, length: Duration::from_secs(1) };

    #[test]
    fn a_burst_within_the_windows_is_free() {
        let mut rate = Rate::default();
        let now = Duration::from_secs(100);
        assert_eq!(rate.add(WINDOWS, now, 1_000.0, 100.0), Duration::ZERO);
        assert_eq!(rate.add(WINDOWS, now, 1_000.0, 100.0), Duration::from_secs(10));
    }

    /// Goal: a client that pauses as told uses what it may, and with large requests not much more, as in Kafka: its use is
    /// forgotten by whole windows. Method: large and small requests over an hour.
    #[test]
    fn pauses_lead_to_the_limit() {
        for amount in [10.0, 700.0, 5_000.0] {
            let (mut rate, mut now, mut used) = (Rate::default(), Duration::ZERO, 0.0);
            while now < Duration::from_secs(3_600) {
                now += rate.add(WINDOWS, now, amount, 100.0) + Duration::from_millis(5);
                used += amount;
            }
            let mean = used / now.as_secs_f64();
            assert!((90.0..150.0).contains(&mean), "{mean} per second in requests of {amount}");
        }
    }

    #[test]
    fn memory_is_bounded_by_the_windows() {
        let mut rate = Rate::default();
        for millis in 0..100_000 {
            rate.add(WINDOWS, Duration::from_millis(millis), 1.0, 1e9);
        }
        assert!(rate.sums.len() <= 11);
    }
}
