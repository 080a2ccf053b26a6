//! The speed of a replay.

use std::time::{Duration, Instant};

/// How much too early a record may be written.
const RESOLUTION: Duration = Duration::from_millis(10);

/// `1x`, `10x`, `0.5x` or `max`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Pace {
    /// Speed relative to the original rate; `None` replays without pauses.
    speed: Option<f64>,
    /// When the first record was replayed, and its timestamp.
    began: Option<(Instant, i64)>,
}

impl Pace {
    pub(super) fn new(speed: Option<f64>) -> Self {
        Self { speed, began: None }
    }

    /// Records whose timestamps are at most this far apart are written together.
    pub(super) fn span_ms(&self) -> i64 {
        let span = |speed| Duration::try_from_secs_f64(RESOLUTION.as_secs_f64() * speed).ok();
        let span = self.speed.and_then(span).and_then(|span| i64::try_from(span.as_millis()).ok());
        span.unwrap_or(i64::MAX)
    }

    /// How long to wait before a record.
    pub(super) fn wait(&mut self, timestamp: i64) -> Duration {
        self.wait_at(timestamp, Instant::now())
    }

    fn wait_at(&mut self, timestamp: i64, now: Instant) -> Duration {
        let Some(speed) = self.speed else {
            return Duration::ZERO;
        };
        let (began, first) = *self.began.get_or_insert((now, timestamp));
        let millis = timestamp.saturating_sub(first).max(0) as f64 / speed;
        let due = Duration::try_from_secs_f64(millis / 1_000.0).unwrap_or(Duration::MAX);
        due.saturating_sub(now.saturating_duration_since(began))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_keep_their_distance_in_time() {
        let now = Instant::now();
        let ms = Duration::from_millis;
        let mut pace = Pace::new(Some(10.0));
        assert_eq!(pace.wait_at(1_000_000, now), ms(0));
        assert_eq!(pace.wait_at(1_002_000, now + ms(50)), ms(150));
        // It is late already, or older than the first one.
        assert_eq!(pace.wait_at(1_002_000, now + ms(900)), ms(0));
        assert_eq!(pace.wait_at(5, now + ms(900)), ms(0));
        assert_eq!(Pace::new(None).wait_at(i64::MAX, now), ms(0));
    }
}
