//! Tracks the offset up to which the newest records are stored in tail objects.

use std::collections::HashMap;
use std::sync::atomic::{AtomicI64, Ordering};

use parking_lot::Mutex;
use strandline_protocol::{TopicPartition, Uuid};

/// The ends of what this broker has stored as leader.
#[derive(Debug, Default)]
pub(super) struct StoredTails {
    ends: Mutex<HashMap<TopicPartition, StoredTail>>,
    /// Everything that was acknowledged before this time is stored.
    complete_ms: AtomicI64,
}

#[derive(Debug, Clone, Copy)]
struct StoredTail {
    writer: Writer,
    end_offset: i64,
}

/// The store id and leader epoch in which tails were written. With another store or leader, they
/// do not count.
pub(super) type Writer = (Uuid, i32);

impl StoredTails {
    /// Where the next tail object starts; 0 for a leader that has stored nothing yet.
    pub(super) fn end_offset(&self, tp: &TopicPartition, writer: Writer) -> i64 {
        let tail = self.ends.lock().get(tp).copied();
        let tail = tail.filter(|tail| tail.writer == writer);
        tail.map_or(0, |tail| tail.end_offset)
    }

    pub(super) fn set_end_offset(&self, tp: TopicPartition, writer: Writer, end_offset: i64) {
        self.ends.lock().insert(tp, StoredTail { writer, end_offset });
    }

    pub(super) fn forget(&self, tp: &TopicPartition) {
        self.ends.lock().remove(tp);
    }

    /// Forgets partitions that `is_led` does not know.
    pub(super) fn complete(&self, since_ms: i64, is_led: impl Fn(&TopicPartition) -> bool) {
        self.complete_ms.store(since_ms, Ordering::Relaxed);
        self.ends.lock().retain(|tp, _| is_led(tp));
    }

    pub(super) fn complete_ms(&self) -> i64 {
        self.complete_ms.load(Ordering::Relaxed)
    }
}
