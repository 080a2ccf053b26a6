//! Limits how often an address may fail to log in.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;

/// Failures of one address in a [`WINDOW`].
const FAILURES_MAX: u32 = 10;
const WINDOW: Duration = Duration::from_secs(60);

/// Further addresses are not counted, because refusing them would let a stranger lock everybody
/// out. The limits on all password checks still apply to them.
const ADDRESSES_MAX: usize = 4_096;

/// The beginning of the window, and the attempts in it, by address.
#[derive(Debug, Default)]
pub(crate) struct Attempts(Mutex<HashMap<IpAddr, (Duration, u32)>>);

impl Attempts {
    /// Whether the address may attempt a login. The attempt counts as a failure until it succeeds,
    /// so concurrent attempts cannot exceed the limit.
    pub(crate) fn begin(&self, host: IpAddr, now: Duration) -> bool {
        let mut all = self.0.lock();
        all.retain(|_, (begun, count)| *count > 0 && now.saturating_sub(*begun) < WINDOW);
        if all.len() == ADDRESSES_MAX && !all.contains_key(&host) {
            return true;
        }
        let (_, count) = all.entry(host).or_insert((now, 0));
        let may_try = *count < FAILURES_MAX;
        *count += u32::from(may_try);
        may_try
    }

    pub(crate) fn succeeded(&self, host: IpAddr) {
        if let Some((_, count)) = self.0.lock().get_mut(&host) {
            *count = count.saturating_sub(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_of_many_addresses_lock_no_other_out() {
        let attempts = Attempts::default();
        let mut hosts = (0_u32..).map(|n| IpAddr::from(n.to_be_bytes())).take(ADDRESSES_MAX + 1);
        assert!(hosts.all(|host| attempts.begin(host, Duration::ZERO)));
        assert_eq!(attempts.0.lock().len(), ADDRESSES_MAX);
    }

    #[test]
    fn failures_count_for_a_minute_and_an_address() {
        let (attempts, host) = (Attempts::default(), IpAddr::from([192, 0, 2, 1]));
        assert!(attempts.begin(host, Duration::ZERO));
        attempts.succeeded(host);
        assert!((0..FAILURES_MAX).all(|_| attempts.begin(host, Duration::ZERO)));
        assert!(!attempts.begin(host, Duration::ZERO));
        assert!(attempts.begin([192, 0, 2, 2].into(), Duration::ZERO));
        assert!(attempts.begin(host, WINDOW));
    }
}
