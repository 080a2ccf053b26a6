//! Requests that wait for a partition, as in Kafka's purgatories: producers for acknowledgements, consumers for records.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, AtomicI16, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Poll, Waker};

use futures::task::AtomicWaker;
use smallvec::SmallVec;
use strandline_protocol::ErrorCode;

/// A produce request that waits for its batches. Its partitions share one countdown.
#[derive(Debug)]
pub struct DelayedProduce {
    pending: AtomicUsize,
    waker: AtomicWaker,
    /// By index of the partition in the request: 0 for done, an error code, or [`PENDING`].
    results: SmallVec<[AtomicI16; 8]>,
}

/// No error code of Kafka has this number.
const PENDING: i16 = i16::MIN;

impl DelayedProduce {
    /// A request with `partitions` partitions, none of them pending.
    pub fn new(partitions: usize) -> Arc<Self> {
        Arc::new(Self {
            pending: AtomicUsize::new(0),
            waker: AtomicWaker::new(),
            results: (0..partitions).map(|_| AtomicI16::new(0)).collect(),
        })
    }

    /// Marks partition `slot` as pending.
    pub(super) fn mark_pending(&self, slot: usize) {
        self.results[slot].store(PENDING, Ordering::Relaxed);
        self.pending.fetch_add(1, Ordering::Relaxed);
    }

    /// Completes partition `slot`. Called once for each pending slot.
    pub(super) fn complete(&self, slot: usize, error: ErrorCode, wake: impl FnOnce(Waker)) {
        self.results[slot].store(error.code(), Ordering::Relaxed);
        if self.pending.fetch_sub(1, Ordering::AcqRel) == 1
            && let Some(waker) = self.waker.take()
        {
            wake(waker);
        }
    }

    /// Waits until no partition is pending. Cancel safe.
    pub async fn done(&self) {
        poll_fn(|cx| {
            if self.pending.load(Ordering::Acquire) == 0 {
                return Poll::Ready(());
            }
            self.waker.register(cx.waker());
            if self.pending.load(Ordering::Acquire) == 0 {
                return Poll::Ready(());
            }
            Poll::Pending
        })
        .await;
    }

    /// The result of partition `slot`: its error or none, or REQUEST_TIMED_OUT if it is still pending.
    pub fn result(&self, slot: usize) -> ErrorCode {
        match self.results[slot].load(Ordering::Relaxed) {
            PENDING => ErrorCode::RequestTimedOut,
            code => ErrorCode::from_code(code),
        }
    }
}

#[derive(Debug)]
struct Waiting {
    end_offset: i64,
    wait: Arc<DelayedProduce>,
    slot: usize,
}

/// Producers that wait for an offset, in the order of offsets.
#[derive(Debug, Default)]
pub(super) struct ProducePurgatory {
    queue: VecDeque<Waiting>,
}

impl ProducePurgatory {
    pub(super) fn add(&mut self, end_offset: i64, wait: &Arc<DelayedProduce>, slot: usize) {
        wait.mark_pending(slot);
        let waiting = Waiting { end_offset, wait: Arc::clone(wait), slot };
        // Nearly always the last: only appends of other connections can come between.
        let mut at = self.queue.len();
        while at > 0 && self.queue[at - 1].end_offset > end_offset {
            at -= 1;
        }
        self.queue.insert(at, waiting);
    }

    /// Completes all producers that wait for `reached` or less.
    pub(super) fn complete_up_to(&mut self, reached: i64, error: ErrorCode, wake: impl Fn(Waker)) {
        while self.queue.front().is_some_and(|w| w.end_offset <= reached) {
            let waiting = self.queue.pop_front().expect("checked above");
            waiting.wait.complete(waiting.slot, error, &wake);
        }
        if self.queue.is_empty() && self.queue.capacity() > 64 {
            self.queue = VecDeque::new();
        }
    }
}

/// What a partition tells of its next change.
pub trait FetchWatcher: Send + Sync + std::fmt::Debug {
    /// Notes a change, before clients can learn of it. The partition holds its locks meanwhile.
    fn mark(&self) {}

    /// Wakes the fetch that waits for that change.
    fn wake(&self);
}

/// A fetch that waits for a change of any of its partitions.
#[derive(Debug, Default)]
pub struct DelayedFetch {
    is_woken: AtomicBool,
    waker: AtomicWaker,
}

impl FetchWatcher for DelayedFetch {
    fn wake(&self) {
        if !self.is_woken.swap(true, Ordering::AcqRel) {
            self.waker.wake();
        }
    }
}

impl DelayedFetch {
    /// Waits for a change since the last call. Cancel safe.
    pub async fn woken(&self) {
        poll_fn(|cx| {
            if self.is_woken.swap(false, Ordering::AcqRel) {
                return Poll::Ready(());
            }
            self.waker.register(cx.waker());
            if self.is_woken.swap(false, Ordering::AcqRel) {
                return Poll::Ready(());
            }
            Poll::Pending
        })
        .await;
    }
}

/// Fetches that wait for a partition.
#[derive(Debug, Default)]
pub(super) struct FetchPurgatory {
    waits: Vec<Weak<dyn FetchWatcher>>,
}

impl FetchPurgatory {
    pub(super) fn add(&mut self, wait: &Arc<impl FetchWatcher + 'static>) {
        // Removes abandoned fetches before the list has to grow.
        if self.waits.len() == self.waits.capacity() {
            self.waits.retain(|w| w.strong_count() > 0);
        }
        self.waits.push(Arc::downgrade(wait) as _);
    }

    /// Marks all watchers and removes them. A later change thus misses only those that have a mark.
    pub(super) fn mark(&mut self) -> MarkedFetches {
        self.waits.iter().filter_map(Weak::upgrade).for_each(|wait| wait.mark());
        MarkedFetches(std::mem::take(&mut self.waits))
    }
}

/// Watchers that know of a change, and are still to be woken.
#[derive(Debug)]
#[must_use]
pub(super) struct MarkedFetches(Vec<Weak<dyn FetchWatcher>>);

impl MarkedFetches {
    pub(super) fn wake(self) {
        self.0.iter().filter_map(Weak::upgrade).for_each(|wait| wait.wake());
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn a_request_is_done_when_its_last_partition_is() {
        let wait = DelayedProduce::new(3);
        let (mut first, mut second) = (ProducePurgatory::default(), ProducePurgatory::default());
        first.add(10, &wait, 0);
        second.add(5, &wait, 2);
        assert!(wait.done().now_or_never().is_none());
        first.complete_up_to(9, ErrorCode::None, Waker::wake);
        second.complete_up_to(5, ErrorCode::NotLeaderOrFollower, Waker::wake);
        assert!(wait.done().now_or_never().is_none());
        assert_eq!(wait.result(0), ErrorCode::RequestTimedOut);
        first.complete_up_to(11, ErrorCode::None, Waker::wake);
        assert!(wait.done().now_or_never().is_some());
        let results = [0, 1, 2].map(|slot| wait.result(slot));
        let none = ErrorCode::None;
        assert_eq!(results, [none, none, ErrorCode::NotLeaderOrFollower]);
    }

    #[test]
    fn produces_complete_in_the_order_of_offsets() {
        let wait = DelayedProduce::new(4);
        let mut waits = ProducePurgatory::default();
        for (slot, end) in [7, 3, 9, 5].into_iter().enumerate() {
            waits.add(end, &wait, slot);
        }
        waits.complete_up_to(5, ErrorCode::None, Waker::wake);
        let waiting = (0..4).filter(|slot| wait.result(*slot) != ErrorCode::None);
        assert_eq!(waiting.collect::<Vec<_>>(), [0, 2]);
    }

    #[test]
    fn fetches_that_gave_up_do_not_pile_up() {
        let mut waits = FetchPurgatory::default();
        for _ in 0..1000 {
            waits.add(&Arc::<DelayedFetch>::default());
        }
        assert!(waits.waits.len() < 10);
        let wait = Arc::new(DelayedFetch::default());
        waits.add(&wait);
        let marked = waits.mark();
        assert!(wait.woken().now_or_never().is_none());
        marked.wake();
        assert!(wait.woken().now_or_never().is_some());
        assert!(wait.woken().now_or_never().is_none());
    }
}
