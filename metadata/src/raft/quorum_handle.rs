//! Shares the [`QuorumState`] of this node between threads.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use strandline_protocol::clock::Clock;
use tokio::sync::{Notify, watch};

use super::leadership::Leadership;
use crate::options::MetadataOptions;
use crate::quorum::{Action, Event, QuorumState, Timeouts};

#[derive(Debug)]
pub(crate) struct Quorum {
    clock: Arc<dyn Clock>,
    inner: Mutex<Inner>,
    changed: Notify,
    /// Notified when there are actions, or the next campaign has come closer.
    pub(super) has_work: Notify,
    pub(crate) refuses_clients: watch::Sender<bool>,
}

#[derive(Debug)]
struct Inner {
    state: QuorumState,
    actions: Vec<Action>,
    /// `None` until Raft runs, and for a single node.
    leadership: Option<Leadership>,
}

impl Quorum {
    pub(crate) fn new(options: &MetadataOptions, clock: Arc<dyn Clock>) -> Self {
        // A single node needs no lease, so its own never ends.
        let never = Duration::from_secs(u32::MAX.into());
        let alone = Timeouts { interval: never, session: never, raft: Default::default() };
        let timeouts = options.cluster.as_ref().map_or(alone, |cluster| cluster.timeouts());
        let state = QuorumState::new(options.node_id, options.incarnation, timeouts);
        Self {
            clock,
            inner: Mutex::new(Inner { state, actions: Vec::new(), leadership: None }),
            changed: Notify::new(),
            has_work: Notify::new(),
            refuses_clients: watch::Sender::new(false),
        }
    }

    pub(super) fn follow(&self, leadership: Leadership) {
        let mut inner = self.inner.lock();
        self.apply(&mut inner, Event::Raft(leadership.view()));
        inner.leadership = Some(leadership);
    }

    pub(crate) fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    pub(crate) fn handle(&self, event: Event<'_>) {
        self.apply(&mut self.lock(), event);
    }

    /// Asks the state a question about this moment.
    pub(crate) fn read<T>(&self, ask: impl FnOnce(&QuorumState, Duration) -> T) -> T {
        ask(&self.lock().state, self.now())
    }

    /// Waits for as long as `wait` returns, which is asked again after each event.
    pub(crate) async fn wait(&self, wait: impl Fn(&QuorumState, Duration) -> Duration) {
        loop {
            let changed = self.changed.notified();
            match self.read(&wait) {
                Duration::ZERO => return,
                time => drop(tokio::time::timeout(time, changed).await),
            }
        }
    }

    pub(super) fn take_actions(&self) -> Vec<Action> {
        std::mem::take(&mut self.inner.lock().actions)
    }

    /// A lease must end with Raft's term, so the state never waits for a task to tell it of one.
    fn lock(&self) -> MutexGuard<'_, Inner> {
        let mut inner = self.inner.lock();
        if let Some(view) = inner.leadership.as_mut().and_then(Leadership::changed_view) {
            self.apply(&mut inner, Event::Raft(view));
        }
        inner
    }

    fn apply(&self, Inner { state, actions, .. }: &mut Inner, event: Event<'_>) {
        let due = state.next_campaign().unwrap_or(Duration::MAX);
        actions.extend(state.handle(event, self.now()));
        if !actions.is_empty() || state.next_campaign().is_some_and(|next| next < due) {
            self.has_work.notify_one();
        }
        let refuses = state.refuses_clients();
        self.refuses_clients.send_if_modified(|old| std::mem::replace(old, refuses) != refuses);
        self.changed.notify_waiters();
    }
}
