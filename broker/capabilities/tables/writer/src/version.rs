//! Which of two records of a key is the later one.

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

pub(crate) const VERSION_BYTES: usize = 46;

/// The place of a record among those of its key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    /// If not, it is later than its source, which it has inherited, by an unknown amount.
    pub(crate) is_event: bool,
    pub(crate) source: LogPoint,
    pub(crate) timestamp_ms: i64,
    /// Whether the timestamp, or the source of an event, is that of an earlier record.
    pub(crate) has_inherited: bool,
}

/// At one point of the log, the greater one is later: an update of a primary key is a deletion and
/// then an insertion. Tables store the numbers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    #[default]
    Unknown = 0,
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
    pub(crate) kind: Kind,
}

impl Kind {
    fn of_number(number: u8) -> Option<Self> {
        [Self::Unknown, Self::Snapshot, Self::Deletion, Self::Write]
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
        let order = self.source.order(current.source, orders_by_time);
        let keeps_source = order.is_lt() || !self.is_event;
        let next = Self { source: if keeps_source { current.source } else { self.source }, ..self };
        if self.partition == current.partition {
            let timestamp_ms = self.timestamp_ms.max(current.timestamp_ms);
            let has_inherited = order.is_lt() || timestamp_ms != self.timestamp_ms;
            return Some(Self { timestamp_ms, has_inherited, ..next });
        }
        let order = if current.is_event { order } else { order.min(Ordering::Equal) };
        let rank = |of: Self| (of.timestamp_ms, of.partition);
        order.then(rank(self).cmp(&rank(current))).is_gt().then_some(next)
    }

    /// Whether it wins against `other` even if compaction leaves only the tombstone of one of them.
    pub(crate) fn exceeds(self, other: Self, orders_by_time: bool) -> bool {
        if !self.source.is_known() && !other.source.is_known() {
            return (self.timestamp_ms, self.partition) > (other.timestamp_ms, other.partition);
        }
        self.timestamp_ms > other.timestamp_ms
            && (!self.is_event || self.source.order(other.source, orders_by_time).is_ge())
    }

    /// The later source with the higher timestamp. What exceeds it exceeds both.
    pub(crate) fn max(self, other: Self, orders_by_time: bool) -> Self {
        let is_earlier =
            !self.source.is_known() || self.source.order(other.source, orders_by_time).is_lt();
        let (timestamp_ms, partition) =
            (self.timestamp_ms, self.partition).max((other.timestamp_ms, other.partition));
        Self { timestamp_ms, partition, ..if is_earlier { other } else { self } }
    }

    /// The partition and the offset.
    pub(crate) fn place(self) -> (i32, i64) {
        (self.partition, self.offset)
    }

    /// Whether the positions of events in two partitions give another order than their times.
    pub(crate) fn contradicts(self, other: Self) -> bool {
        let (by_position, by_time) = self.source.orders(other.source);
        self.partition != other.partition && by_position.is_ne() && by_position == by_time.reverse()
    }

    /// The stored form, which `docs/formats/tables.md` describes.
    pub(crate) fn to_bytes(self) -> [u8; VERSION_BYTES] {
        let mut bytes = [0; VERSION_BYTES];
        bytes[..4].copy_from_slice(&self.partition.to_be_bytes());
        bytes[4..20].copy_from_slice(&self.source.position.to_be_bytes());
        let numbers = [self.source.time_ms, self.timestamp_ms, self.offset].map(i64::to_be_bytes);
        bytes[20..44].copy_from_slice(numbers.as_flattened());
        bytes[44] = self.source.kind as u8;
        bytes[45] = u8::from(self.is_event) | u8::from(self.has_inherited) << 1;
        bytes
    }

    pub(crate) fn of_bytes(bytes: &[u8]) -> Option<Self> {
        let (partition, rest) = bytes.split_first_chunk()?;
        let (position, rest) = rest.split_first_chunk()?;
        let ([time_ms, timestamp_ms, offset], [kind, flags]) = rest.as_chunks() else {
            return None;
        };
        Some(Self {
            partition: i32::from_be_bytes(*partition),
            offset: i64::from_be_bytes(*offset),
            is_event: flags & 1 != 0,
            source: LogPoint {
                position: u128::from_be_bytes(*position),
                time_ms: i64::from_be_bytes(*time_ms),
                kind: Kind::of_number(*kind)?,
            },
            timestamp_ms: i64::from_be_bytes(*timestamp_ms),
            has_inherited: flags & 2 != 0,
        })
    }
}

impl LogPoint {
    pub(crate) fn is_known(self) -> bool {
        self.kind != Kind::Unknown
    }

    /// An unknown point is equal to any other.
    fn order(self, other: Self, orders_by_time: bool) -> Ordering {
        let (by_position, by_time) = self.orders(other);
        let order = if orders_by_time { by_time.then(by_position) } else { by_position };
        // SQL Server's snapshots have no position.
        let is_comparable =
            self.position == other.position || [self.kind, other.kind].contains(&Kind::Snapshot);
        let is_tie = self.is_known() && other.is_known() && is_comparable && by_time.is_eq();
        if is_tie { order.then(self.kind.cmp(&other.kind)) } else { order }
    }

    /// The order by position, and that by the database's time. What one of them lacks is equal.
    fn orders(self, other: Self) -> (Ordering, Ordering) {
        fn known<T: Ord + Default>(own: &T, other: &T) -> Ordering {
            if *own.min(other) == T::default() { Ordering::Equal } else { own.cmp(other) }
        }
        let by_position = known(&self.position, &other.position);
        let by_time = known(&self.time_ms, &other.time_ms);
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
    use rand::{RngExt as _, SeedableRng as _};

    use super::*;

    fn version(partition: i32, position: u128, time_ms: i64, timestamp_ms: i64) -> Version {
        let kind = if position == 0 { Kind::Unknown } else { Kind::Write };
        Version {
            partition,
            is_event: position > 0,
            source: LogPoint { position, time_ms, kind },
            timestamp_ms,
            ..Version::default()
        }
    }

    #[test]
    fn the_stored_form_has_every_part() {
        for (is_event, has_inherited) in [(true, false), (false, true)] {
            let own = Version { offset: 1 << 40, is_event, has_inherited, ..version(1, 2, 3, -4) };
            assert_eq!(Version::of_bytes(&own.to_bytes()), Some(own));
            assert_eq!(Version::of_bytes(&own.to_bytes()[1..]), None);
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
        let of_kind = |kind, of: Version| Version {
            is_event: true,
            source: LogPoint { kind, ..of.source },
            ..of
        };
        for (earlier, by_time) in [
            of_kind(Kind::Deletion, version(1, 100, 10, 11)),
            of_kind(Kind::Snapshot, version(1, 101, 9, 11)),
            of_kind(Kind::Snapshot, version(1, 0, 10, 12)),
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
