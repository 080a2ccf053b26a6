//! Finds the keys whose rows a rebuild may not reproduce. No I/O.
//!
//! Compaction leaves a key's last record in each partition, and of a deletion event only its
//! tombstone. That is enough if the deciding record stays, and has a higher timestamp and log position
//! than the key's records in all other partitions. Any other key is at risk until it gets such a record.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::row_key::RowKey;
use crate::version::Version;

/// Every commit stores them. Beyond this number, all keys count as at risk.
const KEYS_MAX: usize = 200;

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Risks {
    keys: BTreeMap<RowKey, Risk>,
    has_more: bool,
    /// The maximum of all records, of any key, that have lost against one in another partition.
    losers: Option<Version>,
    /// By partition, the last offset that has changed a key at risk.
    changed: BTreeMap<i32, i64>,
    /// By partition, the end of the records that the last rewind has kept.
    kept_ends: Vec<i64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
struct Risk {
    /// The partition and offset of the deciding record.
    record: (i32, i64),
    /// What a record must exceed to end the risk.
    bound: Option<Version>,
    /// Whether the last rewind has kept the key's state.
    is_kept: bool,
}

impl Risks {
    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty() && !self.has_more
    }

    /// A `record` has met the `current` version of its key. `next` is the result if it has won.
    pub(crate) fn observe(
        &mut self,
        (key, record): (RowKey, Version),
        [current, next]: [Option<Version>; 2],
        by_time: bool,
    ) {
        let known = self.keys.get(&key).copied();
        if next.is_some() && (known.is_some() || self.has_more) {
            let last = self.changed.entry(record.partition).or_default();
            *last = record.offset.max(*last);
        }
        let max = |one: Version, other: Version| one.max(other, by_time);
        let exceeds = |bound: Option<Version>| bound.is_none_or(|of| record.exceeds(of, by_time));
        let is_safe = match current.filter(|of| of.partition != record.partition) {
            None => next.is_some_and(|of| !of.has_inherited) || exceeds(self.losers),
            Some(other) => {
                let (winner, loser) =
                    if next.is_some() { (record, other) } else { (other, record) };
                self.losers = Some(self.losers.into_iter().fold(loser, max));
                !winner.has_inherited && winner.exceeds(loser, by_time)
            }
        };
        if is_safe && known.is_none_or(|risk| next.is_some() && exceeds(risk.bound)) {
            self.keys.remove(&key);
        } else if let Some(risk) = self.add(key, record) {
            risk.record = next.or(current).unwrap_or(record).place();
            risk.bound = Some(risk.bound.into_iter().chain(current).fold(record, max));
        }
    }

    /// Compaction can replace the deciding `record` of a key by one that the table has rejected.
    pub(crate) fn reject(&mut self, key: RowKey, record: Version) {
        self.add(key, record);
    }

    fn add(&mut self, key: RowKey, record: Version) -> Option<&mut Risk> {
        if self.keys.len() == KEYS_MAX && !self.keys.contains_key(&key) {
            self.has_more = true;
            return None;
        }
        let risk = Risk { record: record.place(), bound: None, is_kept: false };
        Some(self.keys.entry(key).or_insert(risk))
    }

    /// Whether the records from `ends` on can be undone without rebuilding a key that was at risk.
    pub(crate) fn can_rewind(&self, ends: &[i64]) -> bool {
        !self.has_more && self.changed.iter().all(|(at, offset)| is_below((*at, *offset), ends))
    }

    /// The topic has lost the records from `ends` on, and is about to be read again.
    pub(crate) fn rewind(&mut self, ends: &[i64]) {
        self.keys.retain(|_, risk| is_below(risk.record, ends));
        self.keys.values_mut().for_each(|risk| risk.is_kept = true);
        self.changed.retain(|partition, _| is_below((*partition, 0), ends));
        for (partition, offset) in &mut self.changed {
            *offset = (ends[partition.unsigned_abs() as usize] - 1).min(*offset);
        }
        self.kept_ends = ends.to_vec();
    }

    /// What a table that is built from nothing must know, because a restore can go back further.
    pub(crate) fn for_rebuild(self) -> Self {
        Self { changed: self.changed, ..Self::default() }
    }

    /// Whether the table has decided about this record before, when the topic may have had more.
    pub(crate) fn is_decided(&self, key: RowKey, record: Version) -> bool {
        is_below(record.place(), &self.kept_ends)
            && self.keys.get(&key).is_some_and(|of| of.is_kept)
    }

    /// For `table describe`.
    pub(crate) fn note(&self) -> Option<String> {
        let which = if self.has_more {
            format!("there have been more than {KEYS_MAX}, so all count until the table is dropped")
        } else {
            let (count, (partition, offset)) = (self.keys.len(), self.keys.values().next()?.record);
            format!(
                "{count}, such as that of offset {offset} in partition {partition}. A newer valid \
                 record ends a key's risk"
            )
        };
        Some(format!(
            "keys at risk: {which}. Such a key has a rejected record, or timestamps out of order, so \
             a rebuild after compaction can change its row"
        ))
    }
}

/// Whether an offset is below the end of its partition.
pub(crate) fn is_below((partition, offset): (i32, i64), ends: &[i64]) -> bool {
    ends.get(partition.unsigned_abs() as usize).is_some_and(|end| offset < *end)
}
