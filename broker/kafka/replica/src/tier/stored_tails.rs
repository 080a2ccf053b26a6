//! Tracks the offset up to which the newest records are stored in tail objects.

use std::collections::HashMap;

use parking_lot::Mutex;
use strandline_protocol::{TopicPartition, Uuid};

/// The ends of what this broker has stored as leader.
#[derive(Debug, Default)]
pub(super) struct StoredTails {
    ends: Mutex<HashMap<TopicPartition, StoredTail>>,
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
    /// Where the next tail object starts; `None` for a leader that does not know yet.
    pub(super) fn end_offset(&self, tp: &TopicPartition, writer: Writer) -> Option<i64> {
        let tail = self.ends.lock().get(tp).copied();
        let tail = tail.filter(|tail| tail.writer == writer);
        tail.map(|tail| tail.end_offset)
    }

    pub(super) fn set_end_offset(&self, tp: TopicPartition, writer: Writer, end_offset: i64) {
        self.ends.lock().insert(tp, StoredTail { writer, end_offset });
    }

    /// Forgets partitions that `is_led` does not know.
    pub(super) fn retain(&self, is_led: impl Fn(&TopicPartition) -> bool) {
        self.ends.lock().retain(|tp, _| is_led(tp));
    }
}
