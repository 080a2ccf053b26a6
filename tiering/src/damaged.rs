//! Objects and pages that were found damaged or missing, until they are replaced.

use std::collections::{HashMap, HashSet};

use parking_lot::Mutex;
use strandline_protocol::{TopicPartition, Uuid};
use tokio::sync::Notify;

/// What reads and checks have found.
#[derive(Debug, Default)]
pub(crate) struct DamagedObjects {
    found: Mutex<Found>,
    changed: Notify,
}

#[derive(Debug, Default)]
struct Found {
    /// A clone and its origin may both refer to an object.
    objects: HashMap<Uuid, HashSet<TopicPartition>>,
    /// Partitions that the repair has not been told of.
    new: HashSet<TopicPartition>,
}

impl DamagedObjects {
    /// Returns true if the object was not already known to be damaged.
    pub(crate) fn insert(&self, tp: TopicPartition, id: Uuid) -> bool {
        let is_new = self.found.lock().objects.entry(id).or_default().insert(tp);
        if is_new {
            self.suspect(tp);
        }
        is_new
    }

    /// Asks for the objects of a partition to be checked.
    pub(crate) fn suspect(&self, tp: TopicPartition) {
        self.found.lock().new.insert(tp);
        self.changed.notify_one();
    }

    pub(crate) fn contains(&self, id: &Uuid) -> bool {
        self.found.lock().objects.contains_key(id)
    }

    pub(crate) fn of(&self, tp: TopicPartition) -> HashSet<Uuid> {
        let found = self.found.lock();
        found.objects.iter().filter(|(_, of)| of.contains(&tp)).map(|(id, _)| *id).collect()
    }

    /// Forgets an object that turned out to be intact, or that the partition no longer refers to.
    pub(crate) fn remove(&self, tp: TopicPartition, id: &Uuid) {
        let mut found = self.found.lock();
        if found
            .objects
            .get_mut(id)
            .is_some_and(|partitions| partitions.remove(&tp) && partitions.is_empty())
        {
            found.objects.remove(id);
        }
    }

    /// Waits for partitions with new suspicions. Cancel safe.
    pub(crate) async fn take_new(&self) -> HashSet<TopicPartition> {
        loop {
            let new = std::mem::take(&mut self.found.lock().new);
            if !new.is_empty() {
                return new;
            }
            self.changed.notified().await;
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.found.lock().objects.len()
    }
}
