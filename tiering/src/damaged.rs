//! Objects that were found damaged or missing, until they are replaced.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;
use strandline_protocol::{TopicPartition, Uuid};
use tokio::sync::Notify;
use tokio::time::Instant;

/// What checks have found.
#[derive(Debug, Default)]
pub(crate) struct DamagedObjects {
    found: Mutex<Found>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Found {
    objects: HashMap<Uuid, TopicPartition>,
    /// Partitions for which no re-upload has been attempted yet.
    new: HashSet<TopicPartition>,
    last: Option<Instant>,
}

impl DamagedObjects {
    /// Returns true if the object was not already known to be damaged.
    pub(crate) fn insert(&self, tp: TopicPartition, id: Uuid) -> bool {
        let mut found = self.found.lock();
        found.last = Some(Instant::now());
        let is_new = found.objects.insert(id, tp).is_none();
        if is_new {
            found.new.insert(tp);
            self.changed.notify_one();
        }
        is_new
    }

    /// Asks for the objects of a partition to be checked, and uploaded again if they are lost.
    pub(crate) fn suspect(&self, tp: TopicPartition) {
        self.found.lock().new.insert(tp);
        self.changed.notify_one();
    }

    pub(crate) fn contains(&self, id: &Uuid) -> bool {
        self.found.lock().objects.contains_key(id)
    }

    /// Forgets an object that turned out to be intact.
    pub(crate) fn remove(&self, id: &Uuid) {
        self.found.lock().objects.remove(id);
    }

    /// Forgets the objects of a partition that are no longer referenced.
    pub(crate) fn keep(&self, tp: TopicPartition, is_referenced: impl Fn(&Uuid) -> bool) {
        self.found.lock().objects.retain(|id, of| *of != tp || is_referenced(id));
    }

    /// Partitions with objects that were found since the last call.
    pub(crate) fn take_new(&self) -> HashSet<TopicPartition> {
        std::mem::take(&mut self.found.lock().new)
    }

    /// Waits until [`Self::take_new`] has something.
    pub(crate) async fn changed(&self) {
        self.changed.notified().await;
    }

    /// When damage was last found; `None` if none is left.
    pub(crate) fn last_found(&self) -> Option<Instant> {
        let found = self.found.lock();
        found.last.filter(|_| !found.objects.is_empty())
    }

    pub(crate) fn len(&self) -> usize {
        self.found.lock().objects.len()
    }
}
