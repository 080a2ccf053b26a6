//! Why a table may differ from its source, and which rows are certainly current. No I/O.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::risks::is_below;
use crate::row_key::RowKey;

/// Every commit stores them. Further rejected records are only counted.
const KEYS_MAX: usize = 200;

/// A partition and an offset.
type Place = (i32, i64);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Cause {
    Rejected,
    /// An event leaves out a value that the table does not have.
    LacksValue,
    /// Offsets were deleted while the table was behind.
    Skipped,
    /// Offsets were deleted before the table began.
    BeganLate,
    Rebuilt,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Differences {
    /// The keys whose latest record was rejected. A valid one cures them.
    keys: BTreeMap<RowKey, (Cause, Place)>,
    /// What no record can be seen to cure.
    counts: BTreeMap<Cause, u64>,
    /// By partition: a row of a lower offset may have missed a record.
    missed: BTreeMap<i32, i64>,
    /// Whether the table should have the topic from its first offset on.
    pub(crate) needs_all: bool,
    /// Whether rows have values of records that compaction can remove.
    pub(crate) has_kept_values: bool,
    /// The last commit that has added a difference; `None` for the next one.
    commit: Option<i64>,
}

impl Differences {
    pub(crate) fn new(needs_all: bool) -> Self {
        Self { needs_all, commit: Some(0), ..Self::default() }
    }

    /// For a table whose writers have not kept track. It has read up to `ends`.
    pub(crate) fn of_untracked(rejected: u64, skipped: u64, ends: &[i64]) -> Self {
        let mut differences = Self::new(false);
        differences.add(Cause::Rejected, rejected);
        differences.add(Cause::Skipped, skipped);
        if rejected + skipped > 0 {
            differences.missed = (0..).zip(ends.iter().copied()).collect();
        }
        differences
    }

    pub(crate) fn add(&mut self, cause: Cause, count: u64) {
        if count > 0 {
            *self.counts.entry(cause).or_default() += count;
            self.commit = None;
        }
    }

    /// A record below this place was lost, and may have been one of any key.
    pub(crate) fn miss(&mut self, (partition, offset): Place) {
        let known = self.missed.entry(partition).or_default();
        *known = offset.max(*known);
    }

    /// `row` is the place of the key's row, if it has one.
    pub(crate) fn reject(&mut self, key: RowKey, row: Option<Place>, cause: Cause, place: Place) {
        if self.keys.len() < KEYS_MAX || self.keys.contains_key(&key) {
            self.keys.insert(key, (cause, place));
            self.commit = None;
        } else {
            self.add(cause, 1);
            // An outdated row must not keep putting all others in doubt.
            if row.is_some_and(|row| self.is_current(key, row)) {
                self.miss(place);
            }
        }
    }

    pub(crate) fn cure(&mut self, key: RowKey) {
        self.keys.remove(&key);
    }

    /// Whether no record of a key was rejected or missed since that of its row.
    pub(crate) fn is_current(&self, key: RowKey, (partition, offset): Place) -> bool {
        !self.keys.contains_key(&key)
            && self.missed.get(&partition).is_none_or(|end| offset >= *end)
    }

    /// The topic has lost the records from `ends` on, and the others are read again.
    pub(crate) fn rewind(&mut self, ends: &[i64]) {
        self.keys.retain(|_, (_, place)| is_below(*place, ends));
        self.counts.retain(|cause, _| !matches!(cause, Cause::Rejected | Cause::LacksValue));
        for (partition, offset) in &mut self.missed {
            *offset =
                ends.get(partition.unsigned_abs() as usize).map_or(0, |end| (*offset).min(*end));
        }
    }

    /// Returns the last commit that has added a difference, which may be `commit`.
    pub(crate) fn seal(&mut self, commit: i64) -> i64 {
        *self.commit.get_or_insert(commit)
    }

    /// One text for each cause. The table `rejected_name` has `rejected` rows.
    pub(crate) fn describe(&self, rejected_name: &str, rejected: u64) -> Vec<String> {
        let mut counts = self.counts.clone();
        for (cause, _) in self.keys.values() {
            *counts.entry(*cause).or_default() += 1;
        }
        let text = |(cause, count): (Cause, u64)| {
            Some(match (cause, count.min(rejected)) {
                (Cause::Rejected | Cause::LacksValue, 0) => return None,
                (Cause::Rejected, count) => format!("{count} records were rejected; see the reasons in {rejected_name}, and write them again"),
                (Cause::LacksValue, count) => format!(
                    "{count} events leave out a large value that the table does not have; set REPLICA IDENTITY FULL \
                     on the database's table, and take an incremental snapshot"
                ),
                (Cause::Skipped, _) => format!("{count} offsets were deleted before the table had read them; have the source write them again"),
                (Cause::BeganLate, _) => format!("the topic had lost its first {count} offsets when the table was built; have the source write a new snapshot"),
                (Cause::Rebuilt, _) => "the table was built again from a topic that may lack records; have the source write a new snapshot".to_owned(),
            })
        };
        counts.into_iter().filter_map(text).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_valid_record_cures_its_key() {
        let (mut differences, key) = (Differences::new(true), RowKey(1));
        differences.reject(key, Some((0, 3)), Cause::Rejected, (0, 5));
        assert!(!differences.is_current(key, (0, 3)) && differences.is_current(RowKey(2), (0, 1)));
        assert_eq!([differences.seal(7), differences.seal(8)], [7, 7]);
        assert_eq!(differences.describe("t", 1).len(), 1);
        differences.cure(key);
        assert!(differences.describe("t", 1).is_empty());
    }

    #[test]
    fn keys_beyond_the_limit_put_the_older_rows_of_their_partition_in_doubt_once() {
        let mut differences = Differences::new(true);
        for number in 0..300 {
            differences.reject(
                RowKey(number as u128),
                Some((0, number)),
                Cause::LacksValue,
                (0, 1_000 + number),
            );
        }
        let is_current = |place| differences.is_current(RowKey(u128::MAX), place);
        assert_eq!([(0, 999), (0, 1_201), (1, 0)].map(is_current), [false, true, true]);
        assert!(differences.describe("t", 300)[0].starts_with("300 "));
        differences.rewind(&[500]);
        assert!(
            differences.describe("t", 300).is_empty()
                && differences.is_current(RowKey(1), (0, 500))
        );
    }
}
