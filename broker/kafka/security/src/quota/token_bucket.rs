//! A token bucket, for operations that come in bursts (KIP-599).

use std::time::Duration;

use super::rate::Windows;

/// May be overdrawn: one operation can take more than there is.
#[derive(Debug, Default)]
pub(super) struct TokenBucket {
    /// `None` if it is full.
    left: Option<f64>,
    refilled: Duration,
}

impl TokenBucket {
    /// Adds what came since the last call. The budget holds what `limit` gives in all windows.
    pub(super) fn refill(&mut self, windows: Windows, now: Duration, limit: f64) {
        let full = windows.span().as_secs_f64() * limit;
        let since = now.saturating_sub(self.refilled).as_secs_f64();
        self.left = Some(self.left.map_or(full, |left| (left + since * limit).min(full)));
        self.refilled = now;
    }

    pub(super) fn take(&mut self, amount: f64) {
        self.left = self.left.map(|left| left - amount);
    }

    /// The time until the budget is not negative.
    pub(super) fn wait(&self, limit: f64) -> Duration {
        let missing = -self.left.unwrap_or_default();
        if missing <= 0.0 {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64(missing / limit).unwrap_or(Duration::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_budget_can_be_overdrawn_once() {
        let windows = Windows { count: 10, length: Duration::from_secs(1) };
        let mut bucket = TokenBucket::default();
        let mut at = |seconds, take| {
            bucket.refill(windows, Duration::from_secs(seconds), 2.0);
            bucket.take(take);
            bucket.wait(2.0)
        };
        assert_eq!(at(50, 20.0), Duration::ZERO);
        assert_eq!(at(50, 6.0), Duration::from_secs(3));
        assert_eq!(at(52, 0.0), Duration::from_secs(1));
        assert_eq!(at(1_000, 20.0), Duration::ZERO);
    }
}
