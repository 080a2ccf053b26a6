//! Lets long computations yield to other threads.
//!
//! A thread that computes on keeps its processor for a time slice, some milliseconds. If all
//! processors are busy, the journal's writer or another client's request waits for the end of it.
//! Those need only microseconds, so yielding to them is cheap. But the kernel may as well choose a
//! process that never waits, and that one keeps the processor for a whole time slice. A thread
//! therefore stops yielding while such slices take more than a small share of its time.

#![expect(
    clippy::disallowed_methods,
    reason = "it measures CPU time, which a simulation does not have"
)]

use std::cell::Cell;
use std::time::{Duration, Instant};

/// Bytes to work through between two turns of others.
const TURN_BYTES: usize = 64 << 10;

/// A yield that takes this long has given a time slice away.
const SLICE_MIN: Duration = Duration::from_micros(500);

/// A longer yield counts as this much: the whole process was probably stopped.
const SLICE_MAX: Duration = Duration::from_millis(20);

/// A thread gives away one part in this many of its time.
const PARTS: u32 = 16;

/// How far a thread may be ahead of that share, so that a short burst of other work changes nothing.
const CREDIT: Duration = Duration::from_millis(100);

/// Limits the time slices that one thread gives away.
#[derive(Debug, Clone, Copy, Default)]
struct YieldBudget {
    /// When the slices that it has given away are within its share again.
    repaid_at: Option<Instant>,
}

impl YieldBudget {
    fn allows(self, now: Instant) -> bool {
        self.repaid_at.is_none_or(|repaid_at| repaid_at <= now + CREDIT)
    }

    fn after_yield(self, began: Instant, took: Duration) -> Self {
        if took < SLICE_MIN {
            return self;
        }
        let from = self.repaid_at.map_or(began, |repaid_at| repaid_at.max(began));
        Self { repaid_at: Some(from + took.min(SLICE_MAX) * PARTS) }
    }
}

/// Lets other threads run, unless that has cost this thread too much lately.
pub fn yield_thread() {
    thread_local! {
        static BUDGET: Cell<YieldBudget> = Cell::default();
    }
    let (budget, began) = (BUDGET.get(), Instant::now());
    if budget.allows(began) {
        std::thread::yield_now();
        BUDGET.set(budget.after_yield(began, began.elapsed()));
    }
}

/// Lets other threads run now and then during a long computation.
#[derive(Debug, Clone, Default)]
pub(crate) struct Turn {
    worked: usize,
}

impl Turn {
    /// Counts work that takes as long as copying or decompressing so many bytes.
    pub(crate) fn worked(&mut self, bytes: usize) {
        self.worked += bytes;
        if self.worked >= TURN_BYTES {
            self.worked = 0;
            yield_thread();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORK: Duration = Duration::from_micros(50);
    const STEPS: u32 = 200_000;

    /// The yields of a thread that offers one after each piece of work, and the time that they took.
    fn simulate(cost_of_yield: impl Fn(u32) -> Duration) -> (u32, Duration) {
        let (mut budget, mut now) = (YieldBudget::default(), Instant::now());
        let (mut yields, mut lost) = (0, Duration::ZERO);
        for step in 0..STEPS {
            now += WORK;
            if budget.allows(now) {
                let took = cost_of_yield(step);
                budget = budget.after_yield(now, took);
                (now, yields, lost) = (now + took, yields + 1, lost + took);
            }
        }
        (yields, lost)
    }

    #[test]
    fn a_busy_process_gets_a_small_share_from_yields() {
        for slice in [1, 4, 10].map(Duration::from_millis) {
            let (yields, lost) = simulate(|_| slice);
            assert!(lost < WORK * STEPS / 10, "{lost:?} lost in slices of {slice:?}");
            assert!(yields > 50, "it must notice when the other process has gone");
        }
    }

    #[test]
    fn threads_that_need_little_time_always_get_their_turn() {
        assert_eq!(simulate(|_| Duration::from_micros(200)).0, STEPS);
        let with_bursts = |step| Duration::from_millis(if step % 10_000 == 0 { 4 } else { 0 });
        assert_eq!(simulate(with_bursts).0, STEPS);
    }

    #[test]
    fn a_stopped_process_soon_yields_again() {
        let (yields, _) = simulate(|step| Duration::from_secs(if step == 0 { 60 } else { 0 }));
        assert_eq!(yields, STEPS);
    }
}
