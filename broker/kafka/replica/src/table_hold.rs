//! What retention and compaction keep because a topic's Iceberg table has not read it.

use std::time::Duration;

use strandline_metadata::Metadata;

use crate::Partition;

/// How long records that are only on the disks wait by default. They must not fill those.
const DISK_WAIT: Duration = Duration::from_hours(24);

/// Retention deletes nothing at or above this offset, until the table has been behind for too long.
pub(crate) fn retention_limit(metadata: &Metadata, partition: &Partition) -> i64 {
    let (tp, topology) = (partition.topic_partition(), metadata.topology());
    let Some(topic) = topology.topic(&tp.topic_id).filter(|topic| topic.wants_table()) else {
        return i64::MAX;
    };
    let config = partition.topic().config();
    let table_end = topic.table_end(tp.partition);
    let state = metadata.tables().partition_state(&tp);
    let hold = Hold {
        wait: config.table.retention_wait,
        uploads: config.tiered && !config.tier_copy_disabled,
        has_unread_in_store: table_end.max(state.log_start_offset) < state.tiered_end_offset,
    };
    let table = topic.table.as_ref().filter(|table| table.following_since_ms > 0);
    let has_waited = table
        .zip(metadata.deletion_time_ms())
        .is_some_and(|(table, now_ms)| hold.has_ended(now_ms - table.current_at_ms()));
    if has_waited { i64::MAX } else { table_end }
}

/// What decides how long retention waits for a table.
#[derive(Debug, Clone, Copy, Default)]
struct Hold {
    /// `table.retention.wait`.
    wait: Option<Duration>,
    /// Whether new records go to the store.
    uploads: bool,
    /// Retention deletes the oldest records first, so these also hold those on the disks.
    has_unread_in_store: bool,
}

impl Hold {
    fn has_ended(self, behind_ms: i64) -> bool {
        let default = (!self.uploads && !self.has_unread_in_store).then_some(DISK_WAIT);
        let behind = Duration::from_millis(behind_ms.max(0).unsigned_abs());
        self.wait.or(default).is_some_and(|wait| behind > wait)
    }
}

/// Compaction keeps the tombstones at or above this offset. There is no time limit, because an
/// upsert table that missed one would keep the row forever.
///
/// With keys across partitions, it keeps them all: a tombstone also deletes records that compaction
/// leaves, in other partitions or under other bytes, and a rebuild would bring their rows back.
pub(crate) fn tombstone_limit(metadata: &Metadata, partition: &Partition) -> i64 {
    let keeps_all = partition.topic().config().table.has_topic_keys;
    upsert_end(metadata, partition).map_or(i64::MAX, |end| if keeps_all { 0 } else { end })
}

/// Compaction ends at this offset, if `table.upsert.rebuild` makes it wait. Only the table can tell
/// whether a record removes one that a rebuild needs. `topic forget` overrides that.
pub(crate) fn compaction_limit(metadata: &Metadata, partition: &Partition) -> Option<i64> {
    let (tp, topology) = (partition.topic_partition(), metadata.topology());
    let topic = topology.topic(&tp.topic_id)?;
    let waits = partition.topic().config().table.delays_compaction(topic.table_has_decoded());
    let table_end = waits.then(|| upsert_end(metadata, partition))??;
    Some(table_end.max(topic.table_forgotten_end(tp.partition)))
}

impl Partition {
    /// If the table keeps compaction from reaching `goal`: the offset up to which it must not.
    pub fn held_by_table(&self, metadata: &Metadata, goal: i64) -> Option<i64> {
        // A pass ends where a segment does.
        let starts = self.log().segments().into_iter().map(|segment| segment.base_offset);
        let end = starts.filter(|start| *start >= goal).min().unwrap_or(goal);
        compaction_limit(metadata, self).filter(|limit| *limit < end).map(|_| end)
    }
}

/// The first offset that the topic's upsert table has not read, if it has one.
fn upsert_end(metadata: &Metadata, partition: &Partition) -> Option<i64> {
    let (tp, topology) = (partition.topic_partition(), metadata.topology());
    let topic = topology.topic(&tp.topic_id).filter(|topic| {
        (topic.wants_table() && partition.topic().config().table.is_upsert)
            || topic.table.as_ref().is_some_and(|table| table.exists() && table.progress.is_upsert)
    });
    topic.map(|topic| topic.table_end(tp.partition))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 86_400_000;

    #[test]
    fn only_records_on_the_disks_have_a_limit_by_default() {
        let local = Hold::default();
        assert_eq!([-1, DAY_MS, DAY_MS + 1].map(|ms| local.has_ended(ms)), [false, false, true]);
        for stored in [Hold { uploads: true, ..local }, Hold { has_unread_in_store: true, ..local }]
        {
            assert!(!stored.has_ended(i64::MAX), "{stored:?}");
        }
    }

    #[test]
    fn the_setting_applies_to_all_records() {
        for uploads in [false, true] {
            let hold = Hold { wait: Some(2 * DISK_WAIT), uploads, has_unread_in_store: uploads };
            assert_eq!([2 * DAY_MS, 3 * DAY_MS].map(|ms| hold.has_ended(ms)), [false, true]);
        }
    }
}
