//! Queues that serve one attempt at a time, in order, and slow down after failures.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, Hash};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::Instant;

/// Failures in a row that delay nobody.
pub(super) const BURST: u32 = 10;

/// Unused queues are removed when there are this many more than twice those that were last in use.
const SPARE: usize = 64;

/// One queue for each key. It is needed only while somebody waits in it, or has just failed.
#[derive(Debug)]
pub(super) struct Queues {
    /// What one failure costs.
    interval: Duration,
    state: parking_lot::Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The time at which all failures are paid for, by the hash of the key. Clients choose the
    /// keys, which may be long.
    queues: HashMap<u64, Arc<Mutex<Instant>>>,
    used: usize,
}

/// The head of a queue. It counts as a failure unless it is refunded, so a client gains nothing by
/// disconnecting before the answer.
#[derive(Debug)]
pub(super) struct Turn {
    paid_at: OwnedMutexGuard<Instant>,
    cost: Duration,
}

impl Queues {
    pub(super) fn new(failures_per_second: u32) -> Self {
        Self { interval: Duration::from_secs(1) / failures_per_second, state: Default::default() }
    }

    pub(super) async fn take(&self, key: impl Hash) -> Turn {
        let mut paid_at = self.queue(key).lock_owned().await;
        let debt = paid_at.saturating_duration_since(Instant::now());
        let pause = debt.saturating_sub(self.interval * BURST);
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        *paid_at = Instant::now().max(*paid_at) + self.interval;
        Turn { paid_at, cost: self.interval }
    }

    fn queue(&self, key: impl Hash) -> Arc<Mutex<Instant>> {
        let now = Instant::now();
        let mut state = self.state.lock();
        if state.queues.len() >= 2 * state.used + SPARE {
            state.queues.retain(|_, queue| {
                Arc::get_mut(queue).is_none_or(|paid_at| *paid_at.get_mut() > now)
            });
            state.used = state.queues.len();
        }
        let key = state.queues.hasher().hash_one(key);
        Arc::clone(state.queues.entry(key).or_insert_with(|| Arc::new(Mutex::new(now))))
    }
}

impl Turn {
    pub(super) fn refund(mut self) {
        *self.paid_at -= self.cost;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn unused_queues_are_removed_and_debts_are_not() {
        let queues = Queues::new(10);
        for _ in 0..2 * BURST {
            drop(queues.take("guesser").await);
        }
        for key in 0..100 * SPARE {
            queues.take(key).await.refund();
        }
        assert!(queues.state.lock().queues.len() < 2 * SPARE);
        assert!(tokio::task::unconstrained(queues.take("guesser")).now_or_never().is_none());
    }
}
