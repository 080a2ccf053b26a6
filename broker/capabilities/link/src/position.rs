//! What a fetcher knows about its partitions between two fetches. Performs no I/O.

use std::time::Duration;

use strandline_protocol::record_batch::BatchHeader;

const PARTITION_BYTES_MAX: i32 = 1 << 20;

/// The smallest request for a partition.
const PARTITION_BYTES_MIN: i32 = 64 << 10;

/// What the latest responses of the source have shown about a partition.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Position {
    /// Whether the source is known to still have the copied records. If not, because another broker
    /// copied them or the source was unavailable, the last batch is fetched again and compared.
    pub(crate) is_checked: bool,
    /// The source's leader epoch of the last copied batch, which lets the source detect that it has
    /// lost that batch.
    pub(crate) epoch: Option<i32>,
    /// The log start offset of the source, if the copy has to advance to it.
    pub(crate) log_start: i64,
    /// Consecutive responses that had no records although it was this partition's turn.
    pub(crate) missed_turns: u32,
}

impl Position {
    /// A source returns the first batch of a response whatever its size, so a partition whose turn it
    /// is never needs a larger request. It gets nothing if a tiered source could not read that much
    /// in time.
    pub(crate) fn bytes_max(&self) -> i32 {
        PARTITION_BYTES_MAX.checked_shr(self.missed_turns).unwrap_or(0).max(PARTITION_BYTES_MIN)
    }
}

/// Moves the partitions that have had their turn to the end. The source fills a response in the order
/// of the request, so the later partitions would otherwise get nothing while the first are behind.
pub(crate) fn rotate<T>(partitions: &mut Vec<T>, had_turn: &[bool]) {
    let mut turns = had_turn.iter();
    let served: Vec<T> = partitions.extract_if(.., |_| turns.next() == Some(&true)).collect();
    partitions.extend(served);
}

/// Whether compaction has removed records between the end of the copy and the end of this batch.
pub(crate) fn has_holes(header: &BatchHeader, end: i64) -> bool {
    header.end_offset() > end
        && (header.base_offset > end || header.records_count <= header.last_offset_delta)
}

/// Whether holes may have held tombstones for copied keys. A tombstone stays for `retention` after
/// the value that it deletes is gone, so a copy that was complete or empty within that time is safe.
pub(crate) fn may_miss_tombstones(behind_for: Option<Duration>, retention: Duration) -> bool {
    behind_for.is_none_or(|time| time >= retention)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_partition_comes_first_in_turn() {
        let (mut partitions, mut served) = (vec![0, 1, 2, 3, 4], Vec::new());
        for _ in 0..4 {
            // Partition 0 is idle, and a response has room for one of the others.
            let first = partitions.iter().position(|partition| *partition != 0).unwrap();
            served.push(partitions[first]);
            rotate(&mut partitions, &(0..5).map(|at| at == first).collect::<Vec<_>>());
        }
        assert_eq!(served, [1, 2, 3, 4]);
    }

    #[test]
    fn requests_shrink_after_empty_responses() {
        let bytes = |missed_turns| Position { missed_turns, ..Position::default() }.bytes_max();
        assert_eq!([0, 1, 4, 99].map(bytes), [1 << 20, 512 << 10, 64 << 10, 64 << 10]);
    }

    #[test]
    fn tombstones_are_safe_only_if_the_copy_was_recently_complete() {
        let day = Duration::from_secs(86_400);
        let may_miss = |behind_for| may_miss_tombstones(behind_for, day);
        assert_eq!([Some(day / 2), Some(day), None].map(may_miss), [false, true, true]);
    }
}
