//! Chooses the objects that a pass rewrites. Pure.

use crate::format::SegmentEntry;

/// Maximum number of objects that are merged into one.
const SOURCES_MAX: usize = 1_000;

/// One superseded record causes its whole object to be rewritten, so objects are not merged beyond
/// this size.
const MERGED_BYTES_MAX: u64 = 64 << 20;

/// Retention deletes an object by its newest record. Objects are therefore merged only within fixed
/// periods, of which the retention has this many, so that a record stays at most one period longer.
const PERIODS_PER_RETENTION: i64 = 10;

/// The groups of adjacent objects that become one each. `objects` are in the order of their offsets,
/// each with whether the pass changes its records.
pub(super) fn groups(
    objects: Vec<(SegmentEntry, bool)>,
    segment_bytes: u64,
    retention_ms: Option<i64>,
) -> Vec<Vec<SegmentEntry>> {
    let bytes_max = segment_bytes.min(MERGED_BYTES_MAX);
    let size = |entry: &SegmentEntry| entry.data_bytes.unsigned_abs();
    let mut following: u64 = objects.iter().map(|(entry, _)| size(entry)).sum();
    let mut groups: Vec<Group> = Vec::new();
    let period_ms = retention_ms.map(|ms| (ms / PERIODS_PER_RETENTION).max(1));
    let mut newest_ms = 0;
    for (entry, changes) in objects {
        // No object is deleted before those that precede it, whatever its own timestamps are.
        newest_ms = entry.as_part().timestamp.max(newest_ms);
        let period = period_ms.map(|ms| newest_ms / ms);
        let bytes = size(&entry);
        following -= bytes;
        if !changes && bytes > following.min(bytes_max / 2) {
            continue;
        }
        match groups.last_mut() {
            Some(group)
                if group.is_followed_by(&entry)
                    && group.period == period
                    && group.bytes + bytes <= bytes_max =>
            {
                (group.bytes, group.is_needed) = (group.bytes + bytes, true);
                group.entries.push(entry);
            }
            _ => groups.push(Group { entries: vec![entry], bytes, period, is_needed: changes }),
        }
    }
    groups.into_iter().filter(|group| group.is_needed).map(|group| group.entries).collect()
}

struct Group {
    entries: Vec<SegmentEntry>,
    bytes: u64,
    /// The period in which its objects expire; `None` if records do not expire by time.
    period: Option<i64>,
    /// False for one unchanged object, which would only be copied.
    is_needed: bool,
}

impl Group {
    fn is_followed_by(&self, next: &SegmentEntry) -> bool {
        self.entries.len() < SOURCES_MAX
            && self.entries.last().is_some_and(|last| last.end_offset == next.base_offset)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The numbers of the objects in each group, for objects with these sizes. A negative size stands
    /// for one that changes.
    fn plan(sizes: &[i64]) -> Vec<Vec<i64>> {
        let objects = (0..).zip(sizes).map(|(base_offset, size)| {
            let (end_offset, data_bytes) = (base_offset + 1, size.abs());
            (SegmentEntry { base_offset, end_offset, data_bytes, ..Default::default() }, *size < 0)
        });
        let numbers = |group: Vec<SegmentEntry>| group.iter().map(|it| it.base_offset).collect();
        groups(objects.collect(), 100, None).into_iter().map(numbers).collect()
    }

    #[test]
    fn unchanged_objects_are_merged_only_while_they_are_small() {
        assert_eq!(plan(&[90, -90, 90, -1]), [vec![1], vec![3]]);
        assert_eq!(plan(&[8, 4, 2, -1]), [[3]]);
        assert_eq!(plan(&[9, 2, 1, -1]), [[1, 2, 3]]);
        assert_eq!(plan(&[1, 90, 1, 1, 90, -1]), [vec![2, 3], vec![5]]);
        assert_eq!(plan(&[-60, -60, -30]), [vec![0], vec![1, 2]]);
    }

    #[test]
    fn merging_keeps_no_record_much_longer_than_the_retention() {
        const RETENTION_MS: i64 = 240;
        // Each object begins at the offset that is the time of its oldest record.
        let mut objects: Vec<SegmentEntry> = Vec::new();
        for now in 0..10 * RETENTION_MS {
            let (base_offset, end_offset, max_timestamp) = (now, now + 1, now);
            let new = SegmentEntry { base_offset, end_offset, max_timestamp, ..Default::default() };
            objects.push(new);
            let changed = objects.into_iter().map(|entry| (entry, true)).collect();
            let merge = |group: Vec<SegmentEntry>| SegmentEntry {
                base_offset: group[0].base_offset,
                ..group[group.len() - 1].clone()
            };
            objects = groups(changed, 100, Some(RETENTION_MS)).into_iter().map(merge).collect();
            objects.retain(|entry| now - entry.max_timestamp <= RETENTION_MS);
            assert!(now - objects[0].base_offset <= RETENTION_MS + RETENTION_MS / 10, "at {now}");
            assert!(objects.len() <= 11, "{} objects at {now}", objects.len());
        }
    }
}
