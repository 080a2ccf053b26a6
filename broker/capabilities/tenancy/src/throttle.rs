//! One rate of one tenant on this broker: a token bucket with a queue in front of it.
//!
//! Clients are told to pause, as with Kafka's quotas. A client that does not pause, or uses another
//! connection, waits in the queue instead.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_resources::TokenBucket;
use tokio::time::Instant;

use crate::division;

/// The longest pause that a client is told, as for quotas.
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// The head of the queue checks this often whether the share has changed.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The most debt that [`Throttle::charge`] causes, in seconds. Heartbeats wait for it too, and must
/// arrive within their session timeout.
const CHARGED_SECONDS_MAX: f64 = 2.0;

/// A broker asks for this multiple of what it has used, so that the use can grow.
const HEADROOM: f64 = 1.1;

#[derive(Debug)]
pub(crate) struct Throttle {
    is_limited: AtomicBool,
    bucket: Mutex<Bucket>,
    /// Tokio's mutex is fair.
    queue: tokio::sync::Mutex<()>,
}

/// All rates are per second.
#[derive(Debug)]
struct Bucket {
    limit: f64,
    share: f64,
    /// The limit divided by the number of brokers: a broker that asks for it gets at least that.
    even: f64,
    /// Holds one second of the attainable share.
    budget: TokenBucket,
    /// The origin of the budget's clock.
    created: Instant,
    /// The cost of the requests in the queue.
    queued: u64,
    /// Since `measured`.
    taken: u64,
    was_in_debt: bool,
    measured: Instant,
    demand: f64,
}

impl Bucket {
    /// The share that this broker has, or will have after the next exchange if it needs it.
    fn attainable(&self) -> f64 {
        self.share.max(self.even)
    }

    fn refill(&mut self) {
        self.budget.refill(self.created.elapsed(), self.share, self.attainable());
    }

    fn is_in_debt(&self) -> bool {
        self.budget.tokens() < 0.0
    }

    /// Takes `cost`, or returns the time until the debt is paid.
    fn take(&mut self, cost: u64) -> Result<(), Duration> {
        self.refill();
        if self.is_in_debt() {
            return Err(self.budget.time_until(0.0, self.share));
        }
        self.budget.take(cost as f64);
        self.taken += cost;
        self.was_in_debt |= self.is_in_debt();
        Ok(())
    }
}

/// Counts a request while it is in the queue.
struct Queued<'a>(&'a Throttle, u64);

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.0.bucket.lock().queued -= self.1;
    }
}

impl Throttle {
    /// Without a limit.
    pub(crate) fn new() -> Self {
        let now = Instant::now();
        let bucket = Bucket {
            limit: 1.0,
            share: 1.0,
            even: 1.0,
            budget: TokenBucket::default(),
            created: now,
            queued: 0,
            taken: 0,
            was_in_debt: false,
            measured: now,
            demand: 0.0,
        };
        Self {
            is_limited: AtomicBool::new(false),
            bucket: Mutex::new(bucket),
            queue: tokio::sync::Mutex::default(),
        }
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.is_limited.load(Ordering::Relaxed)
    }

    /// A new limit begins with a full bucket and an even share.
    pub(crate) fn set_limit(&self, limit: Option<u64>, brokers: usize) {
        let mut bucket = self.bucket.lock();
        let was_limited = self.is_limited.swap(limit.is_some(), Ordering::Relaxed);
        let limit = limit.map(|limit| limit.max(1) as f64);
        if let Some(limit) = limit.filter(|limit| !was_limited || *limit != bucket.limit) {
            let even = limit / brokers as f64;
            (bucket.limit, bucket.share, bucket.even) = (limit, even, even);
            bucket.budget = TokenBucket::default();
            bucket.refill();
        }
    }

    /// Waits until the earlier requests are paid for, and takes `cost`. Cancel safe.
    pub(crate) async fn pass(&self, cost: u64) {
        let _queued = {
            let mut bucket = self.bucket.lock();
            if bucket.queued == 0 && bucket.take(cost).is_ok() {
                return;
            }
            bucket.queued += cost;
            Queued(self, cost)
        };
        let _turn = self.queue.lock().await;
        while self.is_limited() {
            let Err(wait) = self.bucket.lock().take(cost) else { return };
            tokio::time::sleep(wait.min(CHECK_INTERVAL)).await;
        }
    }

    /// Takes `cost` without waiting, for work that has begun.
    pub(crate) fn charge(&self, cost: u64) {
        let mut bucket = self.bucket.lock();
        bucket.refill();
        let credit = bucket.budget.tokens() + CHARGED_SECONDS_MAX * bucket.attainable();
        bucket.budget.take((cost as f64).min(credit.max(0.0)));
        bucket.taken += cost;
        bucket.was_in_debt |= bucket.is_in_debt();
    }

    /// The time until the debt and the queue are paid for.
    pub(crate) fn pause(&self) -> Duration {
        if !self.is_limited() {
            return Duration::ZERO;
        }
        let mut bucket = self.bucket.lock();
        bucket.refill();
        bucket.budget.time_until(bucket.queued as f64, bucket.attainable()).min(PAUSE_MAX)
    }

    /// What this broker may use per second; `None` without a limit.
    pub(crate) fn attainable(&self) -> Option<f64> {
        self.is_limited().then(|| self.bucket.lock().attainable())
    }

    /// Ends a period in which the demand is measured.
    pub(crate) fn measure(&self) {
        let mut bucket = self.bucket.lock();
        bucket.refill();
        let now = Instant::now();
        let period = (now - bucket.measured).as_secs_f64().max(1.0);
        bucket.demand = bucket.taken as f64 / period * HEADROOM;
        if bucket.was_in_debt {
            bucket.demand = bucket.limit;
        }
        (bucket.taken, bucket.measured) = (0, now);
        bucket.was_in_debt = bucket.is_in_debt();
    }

    /// What this broker would like to have per second.
    pub(crate) fn demand(&self) -> f64 {
        let bucket = self.bucket.lock();
        if bucket.was_in_debt { bucket.limit } else { bucket.demand }
    }

    /// Sets the share, given the demands of all other brokers.
    pub(crate) fn divide(&self, others: &[f64]) {
        let own = self.demand();
        let mut bucket = self.bucket.lock();
        bucket.refill();
        bucket.share = division::share(bucket.limit, own, others);
        bucket.even = bucket.limit / (others.len() + 1) as f64;
    }

    /// The tenant has become idle, and the share is not kept current any more.
    pub(crate) fn rest(&self) {
        let mut bucket = self.bucket.lock();
        (bucket.share, bucket.demand, bucket.was_in_debt) = (bucket.even, 0.0, false);
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn many_clients_that_never_pause_get_the_limit() {
        let throttle = Throttle::new();
        throttle.set_limit(Some(1_000), 1);
        let began = Instant::now();
        join_all((0..100).map(|_| throttle.pass(500))).await;
        // The full bucket pays for two, and the last one leaves a debt.
        let took = began.elapsed().as_secs_f64();
        assert!((48.4..48.7).contains(&took), "{took}");
        assert!(throttle.pause() > Duration::from_millis(400));
        throttle.set_limit(None, 1);
        assert_eq!(throttle.pause(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn charged_work_delays_the_next_request_by_two_seconds_at_most() {
        let throttle = Throttle::new();
        throttle.set_limit(Some(1_000), 1);
        throttle.charge(1_500);
        assert_eq!(throttle.pause(), Duration::from_millis(500));
        throttle.charge(1_000_000);
        assert_eq!(throttle.pause(), Duration::from_secs(2));
    }
}
