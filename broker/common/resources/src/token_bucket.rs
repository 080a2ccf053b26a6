//! A token bucket for quotas and throttles.

use std::time::Duration;

/// Starts full, and may be overdrawn: one operation can take more than there is.
///
/// The caller passes the rate and the capacity, because they can change at any time.
#[derive(Debug)]
pub struct TokenBucket {
    tokens: f64,
    refilled: Duration,
}

impl Default for TokenBucket {
    fn default() -> Self {
        // The first refill cuts this to the capacity.
        Self { tokens: f64::INFINITY, refilled: Duration::ZERO }
    }
}

impl TokenBucket {
    /// Adds `rate` for each second since the last call. It must precede the other methods.
    pub fn refill(&mut self, now: Duration, rate: f64, capacity: f64) {
        let added = now.saturating_sub(self.refilled).as_secs_f64() * rate;
        self.tokens = (self.tokens + added).min(capacity);
        // Callers read the clock before they take their lock, so `now` can go back.
        self.refilled = self.refilled.max(now);
    }

    pub fn take(&mut self, amount: f64) {
        self.tokens -= amount;
    }

    /// Negative while it is overdrawn.
    pub fn tokens(&self) -> f64 {
        self.tokens
    }

    /// The time until it has `amount`. With zero, that is the time until it is no longer overdrawn.
    pub fn time_until(&self, amount: f64, rate: f64) -> Duration {
        let missing = amount - self.tokens;
        if missing <= 0.0 {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64(missing / rate).unwrap_or(Duration::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_bucket_can_be_overdrawn_once() {
        let mut bucket = TokenBucket::default();
        let mut at = |seconds, amount| {
            bucket.refill(Duration::from_secs(seconds), 2.0, 20.0);
            bucket.take(amount);
            bucket.time_until(0.0, 2.0)
        };
        assert_eq!(at(50, 20.0), Duration::ZERO);
        assert_eq!(at(50, 6.0), Duration::from_secs(3));
        assert_eq!(at(49, 0.0), Duration::from_secs(3));
        assert_eq!(at(52, 0.0), Duration::from_secs(1));
        assert_eq!(at(1_000, 22.0), Duration::from_secs(1));
        assert_eq!(bucket.time_until(0.0, 0.0), Duration::MAX);
    }
}
