//! Decides how long a request waits after the status 429, or after a failure that may pass. Performs no I/O.

use std::time::Duration;

use reqwest::header::HeaderMap;

/// The pauses of one request in total.
const WAIT_MAX: Duration = Duration::from_secs(300);

/// The same while the registry is unavailable. It is shorter, because a link reports nothing meanwhile.
const OUTAGE_MAX: Duration = Duration::from_secs(30);

/// The headers have whole seconds, so they can say 0 before the limit has ended.
const PAUSE_MIN: Duration = Duration::from_millis(250);

/// The longest pause if the registry names none.
const BACKOFF_MAX: Duration = Duration::from_secs(20);

/// The longest pause that a registry can ask for.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);

/// A registry has refused one request for too long.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "its rate limit (status 429) lasts for more than {} s; try again in {} s or later",
    WAIT_MAX.as_secs(),
    pause.as_secs()
)]
pub struct Throttled {
    /// The time before which no request should follow.
    pub pause: Duration,
}

/// The pauses of one request.
#[derive(Debug, Default)]
pub(super) struct Throttle {
    waited: Duration,
    outage: Duration,
}

impl Throttle {
    /// The pause after a refusal with these headers.
    pub(super) fn next(&mut self, headers: &HeaderMap) -> Result<Duration, Throttled> {
        let asked = requested(headers).filter(|pause| !pause.is_zero());
        let pause =
            asked.unwrap_or_else(|| self.waited.min(BACKOFF_MAX)).clamp(PAUSE_MIN, PAUSE_MAX);
        self.waited += pause;
        if self.waited > WAIT_MAX { Err(Throttled { pause }) } else { Ok(pause) }
    }

    /// The pause after a failure that may pass; `None` once that has lasted too long.
    pub(super) fn after_failure(&mut self, headers: &HeaderMap) -> Option<Duration> {
        let left = OUTAGE_MAX.checked_sub(self.outage).filter(|left| !left.is_zero())?;
        let pause =
            requested(headers).unwrap_or_default().max(self.outage).max(PAUSE_MIN).min(left);
        self.outage += pause;
        Some(pause)
    }
}

/// `Retry-After` has seconds, or a time by the server's clock.
fn requested(headers: &HeaderMap) -> Option<Duration> {
    let text = |name: &str| headers.get(name)?.to_str().ok();
    let time = |name: &str| httpdate::parse_http_date(text(name)?).ok();
    let seconds = text("retry-after")?.parse().ok().map(Duration::from_secs);
    seconds.or_else(|| time("retry-after")?.duration_since(time("date")?).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(retry_after: &str) -> HeaderMap {
        let mut headers = HeaderMap::new();
        headers.insert("date", "Sun, 06 Nov 1994 08:49:37 GMT".parse().unwrap());
        headers.insert("retry-after", retry_after.parse().unwrap());
        headers
    }

    #[test]
    fn the_registry_chooses_the_pause_within_a_limit() {
        let pause = |text| Throttle::default().next(&headers(text));
        assert_eq!(pause("7"), Ok(Duration::from_secs(7)));
        assert_eq!(pause("Sun, 06 Nov 1994 08:50:07 GMT"), Ok(Duration::from_secs(30)));
        assert_eq!(pause("18446744073709551615"), Err(Throttled { pause: PAUSE_MAX }));
    }

    #[test]
    fn an_outage_is_awaited_for_a_limited_time() {
        for (headers, first) in [(HeaderMap::new(), PAUSE_MIN), (headers("900"), OUTAGE_MAX)] {
            let mut throttle = Throttle::default();
            let pauses: Vec<_> = std::iter::from_fn(|| throttle.after_failure(&headers)).collect();
            assert_eq!((pauses[0], pauses.iter().sum::<Duration>()), (first, OUTAGE_MAX));
        }
    }

    #[test]
    fn without_a_usable_header_the_pauses_grow_and_end() {
        for headers in [HeaderMap::new(), headers("0"), headers("soon")] {
            let mut throttle = Throttle::default();
            let pauses: Vec<_> = std::iter::from_fn(|| throttle.next(&headers).ok()).collect();
            assert_eq!(pauses[..4], [250, 250, 500, 1_000].map(Duration::from_millis));
            assert_eq!(pauses.last(), Some(&BACKOFF_MAX));
            assert!(pauses.iter().sum::<Duration>() <= WAIT_MAX);
        }
    }
}
