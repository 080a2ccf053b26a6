//! The offset up to which a copy of a log has been compacted for a given minimum time.

use std::time::Duration;

/// The end of the compacted part of a copy, as it is and as it was.
///
/// A consumer that read this copy just before it was compacted would miss a deletion whose
/// tombstone another copy has removed. A tombstone is therefore removed only after this copy has
/// had none of the records that it deletes for `delete.retention.ms`. That period starts again when
/// the broker restarts.
#[derive(Debug, Default)]
pub(super) struct SettledEnd {
    settled: i64,
    /// Becomes the settled end when it is old enough.
    next: i64,
    since: Duration,
}

impl SettledEnd {
    /// Takes the end as it is `now`, and returns one that is at least `age` old.
    pub(super) fn update(&mut self, end: i64, now: Duration, age: Duration) -> i64 {
        if now.saturating_sub(self.since) >= age {
            (self.settled, self.next, self.since) = (self.next, end, now);
        }
        // It goes back when lost objects are uploaded again.
        self.next = self.next.min(end);
        self.settled = self.settled.min(end);
        self.settled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_is_settled_when_it_is_old_enough() {
        let mut end = SettledEnd::default();
        let mut update =
            |offset, s| end.update(offset, Duration::from_secs(s), Duration::from_secs(10));
        assert_eq!(update(100, 20), 0);
        assert_eq!(update(200, 29), 0);
        assert_eq!(update(300, 30), 100);
        assert_eq!(update(400, 39), 100);
        assert_eq!(update(50, 39), 50, "it went back");
        assert_eq!(update(400, 40), 50);
        assert_eq!(update(400, 50), 400);
    }
}
