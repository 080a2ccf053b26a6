//! Lines that wait to be written to a topic, and how many were written.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

use strandline_metrics::{MetricsSource, Sample};
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::sync::oneshot;

use super::QUEUE;

const LINES_PER_BATCH: usize = 256;

/// A line, and the sender that is told when it is in the topic.
type Line = (String, Option<oneshot::Sender<()>>);

/// Counts events of one destination.
#[derive(Debug)]
pub(super) struct Counts {
    destination: &'static str,
    written: AtomicU64,
    dropped: AtomicU64,
    waiting: AtomicI64,
}

impl Counts {
    pub(super) fn new(destination: &'static str) -> Arc<Self> {
        Arc::new(Self {
            destination,
            written: AtomicU64::new(0),
            dropped: AtomicU64::new(0),
            waiting: AtomicI64::new(0),
        })
    }

    /// Counts an event that waits, or for which the queue has no room.
    pub(super) fn sent(&self, is_queued: bool) {
        if is_queued {
            self.waiting.fetch_add(1, Ordering::Relaxed);
        } else {
            self.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts events that have left the queue.
    pub(super) fn taken(&self, events: usize, are_written: bool) {
        let count = if are_written { &self.written } else { &self.dropped };
        count.fetch_add(events as u64, Ordering::Relaxed);
        self.waiting.fetch_sub(i64::try_from(events).unwrap_or(0), Ordering::Relaxed);
    }

    pub(super) fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }

    fn waiting(&self) -> u64 {
        // A reader may be ahead of the one that counts.
        u64::try_from(self.waiting.load(Ordering::Relaxed)).unwrap_or(0)
    }
}

impl MetricsSource for Counts {
    fn read(&self, samples: &mut Vec<Sample>) {
        let mut push = |name, count: u64| {
            samples.push(Sample::labelled(name, self.destination, count as f64));
        };
        push("audit_events", self.written.load(Ordering::Relaxed));
        push("audit_events_dropped", self.dropped.load(Ordering::Relaxed));
        push("audit_events_waiting", self.waiting());
    }
}

/// The end of the queue that events go into.
#[derive(Debug)]
pub(super) struct Lines {
    queue: Sender<Line>,
    counts: Arc<Counts>,
}

/// The end of the queue that the topic is written from.
#[derive(Debug)]
pub struct AuditLines {
    queue: Receiver<Line>,
    /// For the lines that were taken and are not written yet.
    confirmations: Vec<oneshot::Sender<()>>,
    counts: Arc<Counts>,
}

impl Lines {
    pub(super) fn new() -> (Self, AuditLines) {
        let ((sender, receiver), counts) = (channel(QUEUE), Counts::new("topic"));
        let lines =
            AuditLines { queue: receiver, confirmations: Vec::new(), counts: Arc::clone(&counts) };
        (Self { queue: sender, counts }, lines)
    }

    pub(super) fn send(&self, line: String) {
        self.counts.sent(self.queue.try_send((line, None)).is_ok());
    }

    /// Waits until a line is in the topic; false if it was dropped.
    pub(super) async fn send_confirmed(&self, line: String) -> bool {
        let (confirm, confirmed) = oneshot::channel();
        self.counts.sent(self.queue.try_send((line, Some(confirm))).is_ok());
        confirmed.await.is_ok()
    }

    pub(super) fn counts(&self) -> Arc<Counts> {
        Arc::clone(&self.counts)
    }
}

impl AuditLines {
    /// The next lines, as soon as there are any; `None` at the end of the log. Cancel safe.
    pub async fn next(&mut self) -> Option<Vec<String>> {
        let mut lines = Vec::new();
        self.queue.recv_many(&mut lines, LINES_PER_BATCH).await;
        let (lines, confirmations): (Vec<String>, Vec<_>) = lines.into_iter().unzip();
        self.confirmations.extend(confirmations.into_iter().flatten());
        (!lines.is_empty()).then_some(lines)
    }

    /// Reports that the lines which were taken last are in the topic now.
    pub fn written(&mut self, lines: usize) {
        self.counts.taken(lines, true);
        for confirm in self.confirmations.drain(..) {
            let _ = confirm.send(());
        }
    }

    /// Lines that are not in the topic.
    pub fn waiting(&self) -> u64 {
        self.counts.waiting()
    }
}
