//! The records of one partition, and which of them the product may have removed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::{Mismatch, Read, Record, SeenLog};

/// The fewest offsets that a restore skips if it does not know where a log has ended.
const SKIPPED_MIN: i64 = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Written outside a transaction.
    Plain,
    /// In the open transaction of the producer with this number.
    Open(usize),
    Committed,
    Aborted,
}

#[derive(Debug, Clone, Default)]
pub struct Log {
    /// Every acknowledged record by its offset.
    entries: BTreeMap<i64, (Record, Outcome)>,
    /// Records of writes without an answer. Each may or may not be in the log.
    unanswered: Vec<Record>,
    /// Records before this offset must be gone.
    pub start: i64,
    /// The log may start anywhere up to this offset, because retention applied.
    pub start_max: i64,
    /// Offsets after a restored point that were deleted, perhaps before their upload.
    may_be_purged: Vec<Range<i64>>,
    /// Whether its policy has ever included compaction.
    pub may_be_compacted: bool,
}

impl Outcome {
    pub fn is_visible(self) -> bool {
        matches!(self, Self::Plain | Self::Committed)
    }
}

impl Log {
    /// Adds a batch that was acknowledged at `offset`.
    pub fn append(
        &mut self,
        offset: i64,
        records: &[Record],
        outcome: Outcome,
    ) -> Result<(), Mismatch> {
        if offset < self.end() {
            let detail = format!("a write got offset {offset}, the log ends at {}", self.end());
            return Err(Mismatch::wrong("an offset is used twice", detail));
        }
        self.entries.extend((offset..).zip(records.iter().map(|record| (record.clone(), outcome))));
        Ok(())
    }

    /// Adds a record that was seen at `offset`, in any order.
    pub fn insert(
        &mut self,
        offset: i64,
        record: Record,
        outcome: Outcome,
    ) -> Result<(), Mismatch> {
        match self.entries.insert(offset, (record, outcome)) {
            None => Ok(()),
            Some(former) => {
                let detail =
                    format!("at {offset} is {:?}, after {former:?}", self.entries[&offset]);
                Err(Mismatch::wrong("an offset is used twice", detail))
            }
        }
    }

    /// The known records at these offsets.
    pub fn entries(&self, offsets: Range<i64>) -> impl Iterator<Item = (i64, &Record, Outcome)> {
        self.entries.range(offsets).map(|(offset, (record, outcome))| (*offset, record, *outcome))
    }

    /// The number of records that are not aborted, and that compaction cannot have removed.
    pub fn lasting_records(&self) -> usize {
        let kept = self.entries.values().filter(|(_, outcome)| *outcome != Outcome::Aborted);
        if self.may_be_compacted { 0 } else { kept.count() }
    }

    pub fn allow(&mut self, unanswered: &[Record]) {
        self.unanswered.extend_from_slice(unanswered);
    }

    pub fn decide(&mut self, producer: usize, decided: Outcome) {
        let outcomes = self.entries.values_mut().map(|(_, outcome)| outcome);
        outcomes.filter(|is| **is == Outcome::Open(producer)).for_each(|is| *is = decided);
    }

    pub fn abort_open(&mut self) {
        let outcomes = self.entries.values_mut().map(|(_, outcome)| outcome);
        outcomes.filter(|is| matches!(is, Outcome::Open(_))).for_each(|is| *is = Outcome::Aborted);
    }

    /// The log that a restore makes of this one, if it finds records up to `end` of what the log
    /// has become `later`. Transactions that are not committed in this one are aborted.
    pub fn restored(&self, later: &Self, end: i64) -> Self {
        let mut log = Self { entries: self.entries.clone(), start: self.start, ..later.clone() };
        log.abort_open();
        let end = end.max(self.end());
        for (offset, (record, outcome)) in later.entries.range(self.end()..end) {
            let outcome = if *outcome == Outcome::Plain { *outcome } else { Outcome::Aborted };
            log.entries.insert(*offset, (record.clone(), outcome));
        }
        // The log start goes back to the point.
        log.start_max = self.start_max.min(end);
        log.may_be_purged.push(self.end()..later.start_max.max(later.start).min(end));
        log
    }

    /// Where a restored log ends without the markers that abort the open transactions of this one.
    /// The original log may have records at their offsets, and at those that the restore has skipped.
    ///
    /// A partition joins a transaction before it gets its first record. If the log continued with
    /// a transaction `later`, that one may have a marker too.
    pub fn end_before_markers(&self, later: &Self, read: &Read) -> i64 {
        let open = self.entries.values().filter_map(|(_, outcome)| match outcome {
            Outcome::Open(producer) => Some(producer),
            _ => None,
        });
        let next = later.entries.range(self.end()..).next();
        let joining = next.is_some_and(|(_, (_, outcome))| *outcome != Outcome::Plain);
        let markers = open.collect::<BTreeSet<_>>().len() + usize::from(joining);
        let markers = i64::try_from(markers).unwrap_or(i64::MAX);
        let after_records = read.records.last().map_or(read.start, |(offset, _)| offset + 1);
        match read.end - after_records {
            SKIPPED_MIN.. => after_records,
            _ => (read.end - markers).max(after_records),
        }
    }

    /// [`Self::restored`] for a log that was not tiered: the restore owes none of its records.
    pub fn restored_without_records(&self, later: &Self, end: i64) -> Self {
        let mut log = self.restored(later, end);
        log.entries.split_off(&end);
        Self { start: 0, start_max: end, ..log }
    }

    /// Takes the records of unanswered writes that `read` has as written. After a restore they may
    /// be there without the write that repeated them.
    pub fn adopt_unanswered(&mut self, read: &Read) {
        for (offset, record) in &read.records {
            if self.unanswered.contains(record) {
                self.entries.entry(*offset).or_insert_with(|| (record.clone(), Outcome::Plain));
            }
        }
    }

    /// The offset after the last record. Transaction markers may follow.
    pub fn end(&self) -> i64 {
        self.entries.last_key_value().map_or(0, |(offset, _)| offset + 1).max(self.start)
    }

    /// The offset of the first record whose transaction is open.
    pub fn first_open(&self) -> Option<i64> {
        self.first_open_from(0)
    }

    /// The text that only each of its records has.
    pub fn ids(&self) -> impl Iterator<Item = &String> {
        self.entries.values().map(|(record, _)| &record.id).filter(|id| !id.is_empty())
    }

    /// The ids of the records that a later committed one with the same key has replaced.
    pub fn replaced_ids(&self) -> Vec<String> {
        let mut later_keys = std::collections::HashSet::new();
        let is_certain = |offset: &i64| self.may_be_purged.iter().all(|it| !it.contains(offset));
        let mut replaced = Vec::new();
        for (offset, (record, outcome)) in self.entries.iter().rev() {
            if later_keys.contains(&record.key) {
                replaced.push(record.id.clone());
            } else if outcome.is_visible() && is_certain(offset) {
                later_keys.insert(&record.key);
            }
        }
        replaced.retain(|id| !id.is_empty());
        replaced
    }

    /// Whether the record with `id` can be a committed one that is no longer at `offset`.
    pub fn may_have_had(&self, offset: i64, id: &str) -> bool {
        match self.entries.get(&offset) {
            Some((record, outcome)) => record.id == id && outcome.is_visible(),
            None => self.unanswered.iter().any(|record| record.id == id),
        }
    }

    /// Whether a committed record with `key` was written at `offset` or later.
    pub fn had_key_from(&self, offset: i64, key: &str) -> bool {
        self.entries
            .range(offset..)
            .filter(|(offset, _)| !self.may_be_purged.iter().any(|it| it.contains(offset)))
            .any(|(_, (record, outcome))| record.key == key && outcome.is_visible())
    }

    /// The highest timestamp that a committed record with `key` may have had.
    pub fn timestamp_max(&self, key: &str) -> Option<i64> {
        let visible = self.entries.values().filter(|(_, outcome)| outcome.is_visible());
        let records = visible.map(|(record, _)| record).chain(&self.unanswered);
        records.filter(|record| record.key == key).map(|record| record.timestamp).max()
    }

    pub fn has_record_after(&self, time: i64) -> bool {
        self.entries.values().any(|(record, _)| record.timestamp > time)
    }

    pub fn compare(&self, seen: &SeenLog) -> Result<(), Mismatch> {
        self.compare_while(seen, &BTreeSet::new())
    }

    /// The same while writes are in flight. Compaction may have removed the records with their keys.
    pub fn compare_while(
        &self,
        seen: &SeenLog,
        keys_in_flight: &BTreeSet<&str>,
    ) -> Result<(), Mismatch> {
        let levels = [("read_uncommitted", &seen.uncommitted), ("read_committed", &seen.committed)];
        levels.into_iter().zip([false, true]).try_for_each(|((level, read), is_committed)| {
            let compared = self.check_present(read, is_committed);
            let compared =
                compared.and_then(|()| self.check_absent(read, is_committed, keys_in_flight));
            let (count, Read { start, end, .. }) = (read.records.len(), read);
            compared.map_err(|it| it.of(&format!("{level} has {count} records in {start}..{end}")))
        })
    }

    /// Checks a `read_uncommitted` reader that has continued at `read.start`. A deletion excuses no
    /// record after that, because the reader must get an error instead.
    pub fn compare_continued(&self, read: &Read) -> Result<(), Mismatch> {
        let log = Self { start: read.start, ..self.clone() };
        log.check_present(read, false)
            .and_then(|()| log.check_absent(read, false, &BTreeSet::new()))
    }

    /// [`Self::compare_while`] for what one fetch has returned.
    pub fn compare_fetched(
        &self,
        read: &Read,
        is_committed: bool,
        keys_in_flight: &BTreeSet<&str>,
    ) -> Result<(), Mismatch> {
        self.check_present(read, is_committed)?;
        let stable_end = self.first_open_from(read.start).filter(|_| is_committed);
        let end = read.end.min(stable_end.unwrap_or(i64::MAX));
        self.check_absent_in(read.start..end, read, is_committed, keys_in_flight)
    }

    fn first_open_from(&self, start: i64) -> Option<i64> {
        let mut entries = self.entries.range(start..);
        entries.find(|(_, (_, is))| matches!(is, Outcome::Open(_))).map(|(offset, _)| *offset)
    }

    /// Checks that every record that was read belongs there.
    fn check_present(&self, read: &Read, is_committed: bool) -> Result<(), Mismatch> {
        if read.start < self.start {
            let detail = format!("the log must start at {}", self.start);
            return Err(Mismatch::behind("deleted records are back", detail));
        }
        let stable_end = self.first_open_from(read.start).unwrap_or(i64::MAX);
        let mut next = read.start;
        for (offset, record) in &read.records {
            let entry = self.entries.get(offset);
            let rule = match entry {
                _ if *offset < next => "records are out of order",
                None if !self.unanswered.contains(record) => "a record was never written there",
                Some((written, _)) if written != record => "another record is at an offset",
                Some((_, Outcome::Aborted)) if is_committed => "an aborted record is visible",
                _ if is_committed && *offset >= stable_end => "an open transaction is passed",
                _ => {
                    next = offset + 1;
                    continue;
                }
            };
            return Err(Mismatch::wrong(rule, format!("at {offset} is {record:?}, not {entry:?}")));
        }
        Ok(())
    }

    /// Checks that there is a reason for every record that was not read.
    fn check_absent(
        &self,
        read: &Read,
        is_committed: bool,
        keys_in_flight: &BTreeSet<&str>,
    ) -> Result<(), Mismatch> {
        let stable_end = self.first_open().filter(|_| is_committed).unwrap_or(i64::MAX);
        let offsets = self.start..stable_end.max(self.start);
        self.check_absent_in(offsets, read, is_committed, keys_in_flight)
    }

    fn check_absent_in(
        &self,
        offsets: Range<i64>,
        read: &Read,
        is_committed: bool,
        keys_in_flight: &BTreeSet<&str>,
    ) -> Result<(), Mismatch> {
        let was_read = |offset: &i64| read.records.binary_search_by_key(offset, |it| it.0).is_ok();
        for (offset, entry @ (record, outcome)) in self.entries.range(offsets) {
            let is_hidden = is_committed && !outcome.is_visible();
            let is_excused = is_hidden || self.may_be_purged.iter().any(|it| it.contains(offset));
            if is_excused || was_read(offset) || *offset < read.start.min(self.start_max) {
                continue;
            }
            let detail = || format!("{entry:?} at {offset} is missing");
            if *offset >= read.end {
                return Err(Mismatch::behind("the log ends too early", detail()));
            }
            if *offset < read.start {
                return Err(Mismatch::wrong("the log starts too late", detail()));
            }
            let mut same_key = self.entries.iter().filter_map(|(offset, (other, outcome))| {
                (other.key == record.key && outcome.is_visible()).then_some(offset)
            });
            let is_superseded = keys_in_flight.contains(&*record.key)
                || same_key.clone().next_back().is_some_and(|last| last > offset);
            let is_tombstone = record.value.is_none() && outcome.is_visible();
            let is_obsolete = is_superseded || *outcome == Outcome::Aborted;
            if !self.may_be_compacted || !(is_obsolete || is_tombstone) {
                return Err(Mismatch::wrong("a record is lost", detail()));
            }
            // Compaction may have removed both while this consumer was between them.
            if !is_obsolete && same_key.any(was_read) {
                return Err(Mismatch::behind("a deleted key is back", detail()));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One record for each key, in order. Capitals are tombstones.
    fn log(keys: &str, outcomes: &[Outcome]) -> Log {
        let mut log = Log::default();
        for ((key, outcome), offset) in keys.chars().zip(outcomes.iter().cycle()).zip(0..) {
            let value = key.is_lowercase().then(String::new);
            let (key, id) = (key.to_lowercase().to_string(), offset.to_string());
            log.append(offset, &[Record { key, value, timestamp: 0, id }], *outcome).unwrap();
        }
        log
    }

    /// The rule that a read of these offsets breaks.
    fn broken(log: &Log, offsets: &[i64], is_committed: bool) -> Option<&'static str> {
        let records = offsets.iter().map(|at| (*at, log.entries[at].0.clone())).collect();
        let read = Read { start: 0, end: log.end(), records };
        let checked = log.check_present(&read, is_committed);
        checked
            .and_then(|()| log.check_absent(&read, is_committed, &BTreeSet::new()))
            .err()
            .map(|it| it.rule)
    }

    #[test]
    fn compaction_excuses_only_obsolete_records() {
        let mut log = log("abaB", &[Outcome::Plain]);
        assert_eq!(broken(&log, &[2, 3], false), Some("a record is lost"));
        log.may_be_compacted = true;
        assert_eq!(broken(&log, &[2, 3], false), None);
        assert_eq!(broken(&log, &[2], false), None);
        assert_eq!(broken(&log, &[0, 3], false), Some("a record is lost"));
        assert_eq!(broken(&log, &[1, 2], false), Some("a deleted key is back"));
    }

    #[test]
    fn an_aborted_record_is_hidden_and_supersedes_nothing() {
        let mut log = log("aa", &[Outcome::Committed, Outcome::Aborted]);
        log.may_be_compacted = true;
        assert_eq!(broken(&log, &[0], true), None);
        assert_eq!(broken(&log, &[0, 1], true), Some("an aborted record is visible"));
        assert_eq!(broken(&log, &[1], false), Some("a record is lost"));
    }

    #[test]
    fn a_restore_owes_the_records_of_its_point_even_if_they_were_deleted_later() {
        let later = Log { start: 3, ..log("abcd", &[Outcome::Plain]) };
        let restored = log("ab", &[Outcome::Plain]).restored(&later, 4);
        assert_eq!(restored.start_max, 0);
        assert_eq!(broken(&restored, &[0, 1, 3], true), None);
        assert_eq!(broken(&restored, &[3], true), Some("a record is lost"));
        assert_eq!(broken(&restored, &[0, 1, 2], true), Some("a record is lost"));
    }

    #[test]
    fn a_restore_aborts_what_was_committed_after_its_point() {
        let at_point = log("a", &[Outcome::Open(0)]);
        let later = log("abcd", &[Outcome::Committed, Outcome::Plain]);
        let restored = at_point.restored(&later, 3);
        assert_eq!(restored.end(), 3);
        assert_eq!(broken(&restored, &[1], true), None);
        assert_eq!(broken(&restored, &[1, 2], true), Some("an aborted record is visible"));
    }
}
