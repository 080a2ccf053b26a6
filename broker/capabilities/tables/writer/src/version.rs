//! Which of two records of a key is the later one.

/// The place of a record among those of its key.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Version {
    pub(crate) partition: i32,
    pub(crate) source: LogPoint,
    pub(crate) timestamp_ms: i64,
}

/// Where and when a database has logged a change. Each part is 0 if it is unknown.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LogPoint {
    pub(crate) position: u128,
    /// Unlike the record's timestamp, it stays the same when a connector sends the event again.
    pub(crate) time_ms: i64,
}

impl Version {
    /// The version that a key has after this record; `None` if the record is older than `current`.
    ///
    /// Within a partition, the record that is read later always wins. It inherits the latest source
    /// and timestamp, so that the result does not depend on the order in which partitions are read.
    pub(crate) fn after(self, current: Self, orders_by_time: bool) -> Option<Self> {
        let (has_positions, has_times) = self.known_in_both(current);
        let time = |of: LogPoint| (orders_by_time && has_times).then_some(of.time_ms);
        if self.partition == current.partition {
            let rank = |of: &LogPoint| (time(*of), of.position, of.time_ms);
            let source = std::cmp::max_by_key(self.source, current.source, rank);
            let timestamp_ms = self.timestamp_ms.max(current.timestamp_ms);
            return Some(Self { source, timestamp_ms, ..self });
        }
        let rank = |Self { partition, source, timestamp_ms }| {
            let position = has_positions.then_some(source.position);
            (time(source), position, timestamp_ms, source.position, partition)
        };
        (rank(self) > rank(current)).then_some(self)
    }

    /// Whether the positions of events in two partitions give another order than their times.
    pub(crate) fn contradicts(self, other: Self) -> bool {
        let by_position = self.source.position.cmp(&other.source.position);
        self.partition != other.partition
            && self.known_in_both(other) == (true, true)
            && by_position.is_ne()
            && by_position == other.source.time_ms.cmp(&self.source.time_ms)
    }

    /// Whether both have a position, and whether both have the database's time.
    fn known_in_both(self, Self { source, .. }: Self) -> (bool, bool) {
        (self.source.position.min(source.position) > 0, self.source.time_ms.min(source.time_ms) > 0)
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{Rng as _, SeedableRng as _};

    use super::*;

    fn version(partition: i32, position: u128, time_ms: i64, timestamp_ms: i64) -> Version {
        Version { partition, source: LogPoint { position, time_ms }, timestamp_ms }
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
                winner
            });
            assert!(winners.iter().all(|winner| *winner == winners[0]), "{logs:?}");
        }
    }
}
