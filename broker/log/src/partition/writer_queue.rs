//! The queue of the writer.

use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};

use super::queued_log::QueuedLog;

/// Logs with entries for the writer, in the order in which they got them, and files to be recycled.
#[derive(Debug, Default)]
pub(crate) struct WriterQueue {
    state: Mutex<QueueState>,
    ready: Condvar,
}

#[derive(Debug, Default)]
struct QueueState {
    logs: VecDeque<QueuedLog>,
    recycles: Vec<u64>,
    /// The hot file that is to be sealed before it is full.
    roll: Option<u64>,
    /// A group is to be written, even an empty one.
    has_probe: bool,
    sleeping: bool,
    closed: bool,
    /// The task that waits in place of the writer's thread.
    task: Option<Waker>,
}

impl QueueState {
    fn is_empty(&self) -> bool {
        self.logs.is_empty() && self.recycles.is_empty() && self.roll.is_none() && !self.has_probe
    }

    /// Returns whether the writer's thread sleeps, and has to be notified.
    fn end_sleep(&mut self) -> bool {
        self.task.take().into_iter().for_each(Waker::wake);
        std::mem::take(&mut self.sleeping)
    }
}

impl WriterQueue {
    /// Adds a log that has something to write and was not in the queue.
    pub(crate) fn push(&self, log: QueuedLog) {
        self.push_silently(log);
        self.wake_if_sleeping();
    }

    /// The same, but the caller has to wake the writer.
    pub(crate) fn push_silently(&self, log: QueuedLog) {
        self.state.lock().logs.push_back(log);
    }

    pub(crate) fn wake_if_sleeping(&self) {
        let was_sleeping = self.state.lock().end_sleep();
        if was_sleeping {
            let _ = self.ready.notify_one();
        }
    }

    /// Adds files whose recycling is to be written down.
    pub(crate) fn push_recycles(&self, files: &[u64]) {
        let mut state = self.state.lock();
        state.recycles.extend_from_slice(files);
        state.end_sleep();
        let _ = self.ready.notify_one();
    }

    pub(crate) fn request_probe(&self) {
        self.state.lock().has_probe = true;
        self.wake();
    }

    pub(crate) fn take_probe(&self) -> bool {
        std::mem::take(&mut self.state.lock().has_probe)
    }

    /// Asks the writer to seal a hot file, if it is still the open one.
    pub(crate) fn request_roll(&self, file: u64) {
        self.state.lock().roll = Some(file);
        self.wake();
    }

    pub(crate) fn requested_roll(&self) -> Option<u64> {
        self.state.lock().roll
    }

    /// The writer has sealed the file, or had no space for the next one.
    pub(crate) fn end_roll(&self) {
        self.state.lock().roll = None;
    }

    /// Moves what waits to the writer. Answers the file that it is asked to seal.
    pub(crate) fn take(
        &self,
        logs: &mut VecDeque<QueuedLog>,
        recycles: &mut Vec<u64>,
    ) -> Option<u64> {
        let mut state = self.state.lock();
        logs.append(&mut state.logs);
        recycles.append(&mut state.recycles);
        state.roll
    }

    /// Sleeps until there is something to write; false when the queue was closed and is empty.
    /// `timeout` bounds the sleep of a writer that holds back entries for lack of space.
    pub(crate) fn wait(&self, timeout: Option<Duration>) -> bool {
        let mut state = self.state.lock();
        while state.is_empty() && !state.closed {
            state.sleeping = true;
            match timeout {
                None => self.ready.wait(&mut state),
                Some(timeout) => {
                    let _ = self.ready.wait_for(&mut state, timeout);
                    break;
                }
            }
        }
        state.sleeping = false;
        !(state.closed && state.logs.is_empty() && state.recycles.is_empty())
    }

    /// As [`Self::wait`], for a task.
    pub(crate) fn poll_wait(&self, context: &Context<'_>) -> Poll<()> {
        let mut state = self.state.lock();
        if state.is_empty() {
            state.task = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(())
    }

    pub(crate) fn close(&self) {
        self.state.lock().closed = true;
        self.wake();
    }

    /// Lets go of the logs that wait: they hold the queue that holds them.
    pub(crate) fn clear(&self) {
        let dropped = std::mem::take(&mut self.state.lock().logs);
        drop(dropped);
    }

    pub(crate) fn wake(&self) {
        let mut state = self.state.lock();
        state.end_sleep();
        let _ = self.ready.notify_all();
    }
}
