//! What this broker may still add to an amount that is limited for the whole cluster. No I/O.
//!
//! After an exchange, a broker that needs it takes an even part of what is left under the limit and
//! is not promised to another broker. Two brokers that do so at the same time still stay under the
//! limit together. Only the last request of each may exceed its part.

use std::time::Duration;

use strandline_metadata::Limit;
use tokio::time::Instant;

use crate::messages::Amount;

/// How long the result of an exchange is used.
pub(crate) const LIFETIME: Duration = Duration::from_secs(2);

/// The limited amounts, in the order of [`Report::amounts`](crate::messages::Report::amounts).
pub(crate) const AMOUNTS: [Limit; 3] = [Limit::Connections, Limit::StoredBytes, Limit::LocalBytes];

/// Indexes into [`AMOUNTS`].
pub(crate) const CONNECTIONS: usize = 0;
pub(crate) const STORED: usize = 1;
pub(crate) const LOCAL: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Granted,
    Full {
        used: u64,
        limit: u64,
    },
    /// The next exchange decides.
    Unknown,
}

#[derive(Debug, Default)]
pub(crate) struct Allowance {
    limit: Option<u64>,
    left: u64,
    /// When the last exchange began, and what the whole cluster used then.
    seen: Option<(Instant, u64)>,
    /// The sum of everything that was granted.
    taken: u64,
    /// The part of it that a measurement includes by now.
    settled: u64,
    /// Whether a request has taken something, or waits, since the last exchange.
    is_used: bool,
    is_awaited: bool,
}

impl Allowance {
    pub(crate) fn limit(&self) -> Option<u64> {
        self.limit
    }

    pub(crate) fn set_limit(&mut self, limit: Option<u64>) {
        if limit != self.limit {
            (self.limit, self.left, self.seen) = (limit, 0, None);
        }
    }

    /// Whether a request may add something. Only an exchange that began at `since` or later can
    /// refuse it.
    fn check(&mut self, now: Instant, since: Instant) -> Verdict {
        let Some(limit) = self.limit else { return Verdict::Granted };
        match self.seen {
            Some((began, _)) if self.left > 0 && now < began + LIFETIME => Verdict::Granted,
            Some((began, used)) if used >= limit && began >= since => {
                self.is_used = true;
                Verdict::Full { used, limit }
            }
            _ => {
                self.is_awaited = true;
                Verdict::Unknown
            }
        }
    }

    fn take(&mut self, amount: u64) {
        self.left = self.left.saturating_sub(amount);
        self.taken += amount;
        self.is_used = true;
    }

    /// Measurements include an amount that was taken, or it was not needed.
    pub(crate) fn settle(&mut self, amount: u64) {
        self.settled += amount;
    }

    /// Read it before a measurement, to learn later what that has missed.
    pub(crate) fn settled(&self) -> u64 {
        self.settled
    }

    /// Whether requests have needed it since the last exchange.
    pub(crate) fn is_needed(&self) -> bool {
        self.limit.is_some() && (self.is_used || self.is_awaited)
    }

    /// Whether three quarters of the limit were used at the last exchange.
    pub(crate) fn is_scarce(&self) -> bool {
        self.limit.zip(self.seen).is_some_and(|(limit, (_, used))| used >= limit - limit / 4)
    }

    /// What this broker may come to have beyond a measurement that began at `settled`.
    pub(crate) fn promised(&self, now: Instant, settled: u64) -> u64 {
        let is_valid = self.seen.is_some_and(|(began, _)| now < began + LIFETIME);
        (self.taken - settled).saturating_add(if is_valid { self.left } else { 0 })
    }

    /// Takes a new part. `total` has the use of all `brokers` and the promises of the others.
    pub(crate) fn renew(&mut self, (began, settled): (Instant, u64), total: Amount, brokers: u64) {
        let Some(limit) = self.limit else { return };
        let claimed = total.used.saturating_add(total.promised);
        let free = limit.saturating_sub(claimed.saturating_add(self.taken - settled));
        self.left = match (self.is_awaited, self.is_used) {
            (true, _) => free.div_ceil(brokers),
            (false, true) => free / brokers,
            (false, false) => 0,
        };
        (self.seen, self.is_used, self.is_awaited) = (Some((began, total.used)), false, false);
    }
}

/// Takes `amount` of all `allowances` or of none. The error is the position of the one that prevents
/// it, with its verdict.
pub(crate) fn take_all(
    allowances: &mut [Allowance],
    amount: u64,
    (now, since): (Instant, Instant),
) -> Result<(), (usize, Verdict)> {
    let mut unknown = None;
    for (position, allowance) in allowances.iter_mut().enumerate() {
        match allowance.check(now, since) {
            Verdict::Granted => {}
            Verdict::Unknown => unknown = unknown.or(Some(position)),
            full @ Verdict::Full { .. } => return Err((position, full)),
        }
    }
    let Some(position) = unknown else {
        allowances.iter_mut().for_each(|of| of.take(amount));
        return Ok(());
    };
    // The exchange would otherwise give up the parts of the others, which are needed too.
    allowances.iter_mut().for_each(|of| of.is_awaited = true);
    Err((position, Verdict::Unknown))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_exchange_decides_about_all_allowances_of_a_request() {
        let now = Instant::now();
        let renew = |of: &mut Allowance| of.renew((now, 0), Amount::default(), 1);
        let mut allowances: [Allowance; 2] = Default::default();
        allowances.iter_mut().for_each(|of| of.set_limit(Some(100)));
        // Only the first has a part, as after it has refused a request.
        assert_eq!(allowances[0].check(now, now), Verdict::Unknown);
        allowances.iter_mut().for_each(renew);
        assert_eq!(take_all(&mut allowances, 1, (now, now)), Err((1, Verdict::Unknown)));
        allowances.iter_mut().for_each(renew);
        assert_eq!(take_all(&mut allowances, 1, (now, now)), Ok(()));
    }

    /// Goal: the bound holds for any speed. Method: three brokers write whenever they may, at
    /// different paces, and exchange when they must.
    #[test]
    fn brokers_exceed_the_limit_by_one_batch_each() {
        let (limit, batch, now) = (100_000, 700, Instant::now());
        let mut brokers: [(Allowance, u64); 3] = Default::default();
        brokers.iter_mut().for_each(|(allowance, _)| allowance.set_limit(Some(limit)));
        let mut refused = [false; 3];
        for at in [0, 0, 0, 0, 0, 1, 1, 2].into_iter().cycle().take(10_000) {
            let used = brokers.iter().map(|(_, used)| used).sum();
            let others = brokers.iter().enumerate().filter(|(other, _)| *other != at);
            let promised = others.map(|(_, (of, _))| of.promised(now, of.settled())).sum();
            let (allowance, own) = &mut brokers[at];
            match allowance.check(now, now) {
                Verdict::Granted => {
                    allowance.take(batch);
                    *own += batch;
                    allowance.settle(batch);
                }
                Verdict::Unknown => {
                    allowance.renew((now, allowance.settled()), Amount { used, promised }, 3);
                }
                Verdict::Full { .. } => refused[at] = true,
            }
        }
        let used: u64 = brokers.iter().map(|(_, used)| used).sum();
        assert!((limit..limit + 3 * batch).contains(&used), "{used}");
        assert_eq!(refused, [true; 3]);
    }
}
