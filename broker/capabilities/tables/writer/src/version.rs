//! Which of two records of a key is the later one.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

/// The place of a record among those of its key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) kind: Kind,
    pub(crate) source: LogPoint,
    pub(crate) timestamp_ms: i64,
    /// Whether the timestamp, or the source of an event, is that of an earlier record.
    pub(crate) has_inherited: bool,
}

/// At one point of the log, the greater one is later: an update of a primary key is a deletion and
/// then an insertion. Tables store the numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    /// No change event. It is later than its source, which it has inherited, by an unknown amount.
    #[default]
    Record = 0,
    Snapshot = 1,
    Deletion = 2,
    Write = 3,
}

/// Where and when a database has logged a change. Each part is 0 if it is unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogPoint {
    pub(crate) position: u128,
    /// Unlike the record's timestamp, it stays the same when a connector sends the event again.
    pub(crate) time_ms: i64,
}

impl Kind {
    pub(crate) fn of_number(number: u8) -> Option<Self> {
        [Self::Record, Self::Snapshot, Self::Deletion, Self::Write]
            .get(usize::from(number))
            .copied()
    }
}

impl Version {
    /// The version that a key has after this record; `None` if the record is older than `current`.
    ///
    /// Within a partition, the record that is read later always wins. It inherits the latest source
    /// and timestamp, so that the result does not depend on the order in which partitions are read.
    pub(crate) fn after(self, current: Self, orders_by_time: bool) -> Option<Self> {
        let order = self.source_order(current.as_event(), orders_by_time);
        let next = match self.kind {
            Kind::Record => Self { source: current.source, ..self },
            _ if order.is_lt() => {
                Self { kind: current.as_event().kind, source: current.source, ..self }
            }
            _ => self,
        };
        if self.partition == current.partition {
            let timestamp_ms = self.timestamp_ms.max(current.timestamp_ms);
            let has_inherited = order.is_lt() || timestamp_ms != self.timestamp_ms;
            return Some(Self { timestamp_ms, has_inherited, ..next });
        }
        let order = match (self.kind, current.kind) {
            (Kind::Record, _) => Ordering::Equal,
            (_, Kind::Record) => order.min(Ordering::Equal),
            _ => order,
        };
        let rank = |of: Self| (of.timestamp_ms, of.partition);
        order.then(rank(self).cmp(&rank(current))).is_gt().then_some(next)
    }

    /// Whether it wins against `other` even if compaction leaves only the tombstone of one of them.
    pub(crate) fn exceeds(self, other: Self, orders_by_time: bool) -> bool {
        if [self.source, other.source] == [LogPoint::default(); 2] {
            return (self.timestamp_ms, self.partition) > (other.timestamp_ms, other.partition);
        }
        self.timestamp_ms > other.timestamp_ms
            && (self.kind == Kind::Record
                || self.source_order(other.as_event(), orders_by_time).is_ge())
    }

    /// The later source with the higher timestamp. What exceeds it exceeds both.
    pub(crate) fn max(self, other: Self, orders_by_time: bool) -> Self {
        let is_earlier = self.source == LogPoint::default()
            || self.as_event().source_order(other.as_event(), orders_by_time).is_lt();
        let (timestamp_ms, partition) =
            (self.timestamp_ms, self.partition).max((other.timestamp_ms, other.partition));
        Self { timestamp_ms, partition, ..if is_earlier { other } else { self } }
    }

    /// The partition and the offset.
    pub(crate) fn place(self) -> (i32, i64) {
        (self.partition, self.offset)
    }

    /// The latest event that a tombstone can have inherited its source from.
    fn as_event(self) -> Self {
        let has_source = self.kind == Kind::Record && self.source != LogPoint::default();
        if has_source { Self { kind: Kind::Write, ..self } } else { self }
    }

    fn source_order(self, other: Self, orders_by_time: bool) -> Ordering {
        let (by_position, by_time) = self.orders(other);
        let order = if orders_by_time { by_time.then(by_position) } else { by_position };
        let kinds = [self.kind, other.kind];
        // SQL Server's snapshots have no position.
        let is_tie =
            self.source == other.source || (kinds.contains(&Kind::Snapshot) && by_time.is_eq());
        if is_tie && !kinds.contains(&Kind::Record) {
            order.then(self.kind.cmp(&other.kind))
        } else {
            order
        }
    }

    /// Whether the positions of events in two partitions give another order than their times.
    pub(crate) fn contradicts(self, other: Self) -> bool {
        let (by_position, by_time) = self.orders(other);
        self.partition != other.partition && by_position.is_ne() && by_position == by_time.reverse()
    }

    /// The order by position, and that by the database's time. What one of them lacks is equal.
    fn orders(self, other: Self) -> (Ordering, Ordering) {
        fn known<T: Ord + Default>(own: &T, other: &T) -> Ordering {
            if *own.min(other) == T::default() { Ordering::Equal } else { own.cmp(other) }
        }
        let by_position = known(&self.source.position, &other.source.position);
        let by_time = known(&self.source.time_ms, &other.source.time_ms);
        // A transaction can write below the position of a snapshot, and commit after it.
        match if by_position.is_gt() { self.kind } else { other.kind } {
            Kind::Snapshot if by_position.is_ne() => (by_time.then(by_position), by_time),
            _ => (by_position, by_time),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{Rng as _, SeedableRng as _};

    use super::*;

    fn version(partition: i32, position: u128, time_ms: i64, timestamp_ms: i64) -> Version {
        let kind = if position == 0 { Kind::Record } else { Kind::Write };
        Version {
            partition,
            kind,
            source: LogPoint { position, time_ms },
            timestamp_ms,
            ..Version::default()
        }
    }

    #[test]
    fn a_failover_is_a_contradiction_and_a_repeated_event_is_not() {
        let (current, repeated, failed_over) =
            (version(0, 900, 20, 21), version(1, 800, 10, 31), version(1, 5, 30, 31));
        assert!(!repeated.contradicts(current));
        assert_eq!([false, true].map(|by_time| repeated.after(current, by_time)), [None, None]);
        assert!(failed_over.contradicts(current) && current.contradicts(failed_over));
        assert_eq!(failed_over.after(current, false), None);
        assert_eq!(failed_over.after(current, true), Some(failed_over));
        assert!(!Version { partition: 0, ..failed_over }.contradicts(current));
    }

    #[test]
    fn a_tombstone_without_its_event_counts_by_its_timestamp() {
        let deleted = version(0, 0, 0, 31).after(version(0, 100, 10, 11), true).unwrap();
        let (update, repeated, inserted) =
            (version(1, 200, 20, 21), version(1, 50, 5, 41), version(1, 400, 40, 41));
        let found = [update, repeated, inserted].map(|event| event.after(deleted, true));
        assert_eq!(found, [None, None, Some(inserted)]);
    }

    #[test]
    fn a_write_follows_a_deletion_at_its_position_and_a_snapshot_before_its_commit() {
        let write = version(0, 100, 10, 11);
        for (earlier, by_time) in [
            Version { kind: Kind::Deletion, ..version(1, 100, 10, 11) },
            Version { kind: Kind::Snapshot, ..version(1, 101, 9, 11) },
            Version { kind: Kind::Snapshot, ..version(1, 0, 10, 12) },
        ]
        .into_iter()
        .flat_map(|earlier| [(earlier, false), (earlier, true)])
        {
            assert!(!write.contradicts(earlier) && !earlier.contradicts(write));
            assert_eq!(
                (write.after(earlier, by_time), earlier.after(write, by_time)),
                (Some(write), None)
            );
        }
    }

    #[test]
    fn the_order_in_which_partitions_are_read_does_not_matter() {
        let mut rng = SmallRng::seed_from_u64(1);
        for round in 0..3_000 {
            let mut draw = |partition| match round % 3 {
                0 => version(partition, 0, 0, rng.random_range(0..6)),
                _ => version(partition, rng.random_range(1..6), rng.random_range(1..6), 0),
            };
            let logs = [0, 1, 2].map(|partition| [(); 3].map(|()| draw(partition)));
            let winners = [(); 8].map(|()| {
                let (mut next, mut winner) = ([0; 3], None::<(Version, usize)>);
                while next != [3; 3] {
                    let at = rng.random_range(0..3);
                    let Some(record) = logs[at].get(next[at]) else { continue };
                    let after = winner.map_or(Some(*record), |(current, _)| {
                        record.after(current, round % 3 == 2)
                    });
                    winner = after.map(|version| (version, next[at])).or(winner);
                    next[at] += 1;
                }
                winner.map(|(version, offset)| (version.partition, offset))
            });
            assert!(winners.iter().all(|winner| *winner == winners[0]), "{logs:?}");
        }
    }
}
