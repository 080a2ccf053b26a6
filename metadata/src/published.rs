//! The published image, which readers see: topology, tables, and the index of the last applied entry.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use strandline_protocol::clock::Clock;
use tokio::sync::{Notify, watch};

use crate::apply::Image;
use crate::image::{Tables, Topology};

/// Written by the apply loop, read by everybody, without a lock.
#[derive(Debug)]
pub(crate) struct Published {
    topology: ArcSwap<Topology>,
    tables: Tables,
    applied_index: AtomicU64,
    timestamp: AtomicI64,
    topology_watch: watch::Sender<u64>,
    applied: Notify,
    clock: Arc<dyn Clock>,
    /// Entries are new ones, not those of before the start.
    is_live: AtomicBool,
    /// The timestamp of the last new entry, and when that was applied.
    last_timestamp: Mutex<Option<(i64, Duration)>>,
    /// Since when the image has its timestamp, also if that is of an entry from before the start.
    timestamp_since: Mutex<Duration>,
}

impl Published {
    pub(crate) fn new(image: &mut Image, applied_index: u64, clock: Arc<dyn Clock>) -> Self {
        image.topology_changed = false;
        let (topology_watch, _) = watch::channel(image.topology.index);
        Self {
            topology: ArcSwap::from_pointee(image.topology.clone()),
            tables: image.tables.clone(),
            applied_index: AtomicU64::new(applied_index),
            timestamp: AtomicI64::new(image.timestamp),
            topology_watch,
            applied: Notify::new(),
            timestamp_since: Mutex::new(clock.monotonic()),
            clock,
            is_live: AtomicBool::new(false),
            last_timestamp: Mutex::new(None),
        }
    }

    /// Shows what the image holds after the entry `applied_index`.
    pub(crate) fn publish(&self, image: &mut Image, applied_index: u64) {
        let former = self.timestamp.swap(image.timestamp, Ordering::Relaxed);
        if former != image.timestamp {
            let now = self.clock.monotonic();
            *self.timestamp_since.lock() = now;
            if self.is_live.load(Ordering::Relaxed) {
                *self.last_timestamp.lock() = Some((image.timestamp, now));
            }
        }
        let changed = std::mem::take(&mut image.topology_changed);
        if changed {
            self.topology.store(Arc::new(image.topology.clone()));
        }
        if std::mem::take(&mut image.progress_changed) && !changed {
            self.topology.store(Arc::new(image.topology.clone()));
        }
        self.applied_index.store(applied_index, Ordering::Release);
        if changed {
            self.topology_watch.send_replace(image.topology.index);
        }
        self.applied.notify_waiters();
    }

    /// From now on entries are new ones.
    pub(crate) fn set_live(&self) {
        self.is_live.store(true, Ordering::Relaxed);
    }

    /// The timestamp of the last new entry, and when that was applied by the monotonic clock.
    pub(crate) fn last_timestamp(&self) -> Option<(i64, Duration)> {
        *self.last_timestamp.lock()
    }

    /// When [`timestamp`](Self::timestamp) last changed, by the monotonic clock.
    pub(crate) fn timestamp_since(&self) -> Duration {
        *self.timestamp_since.lock()
    }

    /// Waits until the image has reached `index`.
    pub(crate) async fn reached(&self, index: u64) {
        loop {
            let applied = self.applied.notified();
            if self.applied_index() >= index {
                return;
            }
            applied.await;
        }
    }

    pub(crate) fn topology(&self) -> Arc<Topology> {
        self.topology.load_full()
    }

    pub(crate) fn tables(&self) -> &Tables {
        &self.tables
    }

    pub(crate) fn applied_index(&self) -> u64 {
        self.applied_index.load(Ordering::Acquire)
    }

    pub(crate) fn timestamp(&self) -> i64 {
        self.timestamp.load(Ordering::Relaxed)
    }

    pub(crate) fn watch(&self) -> watch::Receiver<u64> {
        self.topology_watch.subscribe()
    }
}
