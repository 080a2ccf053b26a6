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
    pub(super) fn complete(&self, since_ms: i64, is_led: impl Fn(&TopicPartition) -> bool) {
        self.complete_ms.store(since_ms, Ordering::Relaxed);
        self.ends.lock().retain(|tp, _| is_led(tp));
    }

    /// How long the records of a segment have waited at most, if some are not stored. It is never 0,
    /// which would mean that all are.
    pub(super) fn age_ms(&self, created_ms: i64, now_ms: i64) -> i64 {
        let complete_ms = self.complete_ms.load(Ordering::Relaxed);
        // After a restart, a segment can have the time of its records, which may be in the future.
        let is_known = created_ms <= now_ms || complete_ms == 0;
        let since_ms = if is_known { created_ms.max(complete_ms) } else { complete_ms };
        (now_ms - since_ms).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timestamp_in_the_future_does_not_hide_unstored_records() {
        let tails = StoredTails::default();
        assert_eq!(tails.age_ms(9_000, 5_000), 1);
        tails.complete(3_000, |_| true);
        assert_eq!([1_000, 4_000, 9_000].map(|at| tails.age_ms(at, 5_000)), [2_000, 1_000, 2_000]);
    }
}
