//! Compares the committed records of two logs. Performs no I/O.

use std::collections::HashMap;
use std::ops::Range;

use crate::entries::{Entry, Kind};

/// Offsets in one sample.
const SAMPLE_OFFSETS: i64 = 16;

/// Keys that one comparison remembers, with about 64 bytes each.
const KEYS_MAX: usize = 900_000;

/// The offsets that are compared unless all are: the first, the middle and the last ones.
pub(super) fn samples(offsets: &Range<i64>) -> Vec<Range<i64>> {
    let Range { start, end } = *offsets;
    if end - start <= 4 * SAMPLE_OFFSETS {
        return vec![offsets.clone()];
    }
    let firsts = [start, start + (end - start) / 2, end - SAMPLE_OFFSETS];
    firsts.map(|first| first..first + SAMPLE_OFFSETS).into()
}

/// The keys whose hashes leave this remainder. A log with too many keys is read once per share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct KeyShare {
    divisor: u64,
    remainder: u64,
}

impl KeyShare {
    pub(super) const ALL: Self = Self { divisor: 1, remainder: 0 };

    pub(super) fn halves(self) -> [Self; 2] {
        let half = |remainder| Self { divisor: self.divisor * 2, remainder };
        [half(self.remainder), half(self.remainder + self.divisor)]
    }

    fn has(self, key: u64) -> bool {
        key % self.divisor == self.remainder
    }
}

/// What two logs must have in common, beyond equal records wherever both have one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rule {
    /// Every record.
    Records,
    /// The last value of each key, because each cluster compacts on its own.
    Keys(KeyShare),
    /// Nothing: a sample of a compacted log does not show the last value of a key.
    Overlap,
}

/// A difference, with the offset at which it shows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Mismatch {
    #[error("the record at offset {0} differs")]
    Changed(i64),
    #[error("the record at offset {0} is committed in the source, but not here")]
    Missing(i64),
    #[error("the record at offset {0} is committed here, but not in the source")]
    Extra(i64),
    #[error(
        "the key at offset {0} has a value here, but was deleted in the source; delete the topic \
         here, so that it is copied again"
    )]
    Undeleted(i64),
}

/// Takes the committed records of both logs in the order of their offsets.
#[derive(Debug)]
pub(super) struct Comparison {
    rule: Rule,
    /// The offset of each key's value in the source and in the copy.
    values: HashMap<u64, [Option<i64>; 2]>,
    /// The number of records that both logs have.
    pub(super) equal: u64,
}

impl Comparison {
    pub(super) fn new(rule: Rule) -> Self {
        Self { rule, values: HashMap::new(), equal: 0 }
    }

    /// Adds the records that the two logs have at one offset.
    pub(super) fn add(
        &mut self,
        source: Option<Entry>,
        copy: Option<Entry>,
    ) -> Result<(), Mismatch> {
        match (source, copy) {
            (Some(source), Some(copy)) if source.digest != copy.digest => {
                return Err(Mismatch::Changed(source.offset));
            }
            (Some(only), None) if self.rule == Rule::Records => {
                return Err(Mismatch::Missing(only.offset));
            }
            (None, Some(only)) if self.rule == Rule::Records => {
                return Err(Mismatch::Extra(only.offset));
            }
            _ => {}
        }
        let mut is_counted = true;
        if let Rule::Keys(share) = self.rule {
            for (side, entry) in [source, copy].into_iter().enumerate() {
                // Compaction removes records without a key.
                let key = entry.and_then(|entry| entry.key);
                is_counted = share.has(key.unwrap_or(0));
                if let Some((entry, key)) = entry.zip(key).filter(|_| is_counted) {
                    let value = (!entry.is_tombstone).then_some(entry.offset);
                    self.values.entry(key).or_default()[side] = value;
                }
            }
        }
        let is_record = source.is_some_and(|entry| !matches!(entry.kind, Kind::Marker(_)));
        self.equal += u64::from(is_counted && is_record && copy.is_some());
        Ok(())
    }

    /// Whether the comparison has to be repeated with fewer keys.
    pub(super) fn is_full(&self) -> bool {
        self.values.len() > KEYS_MAX
    }

    /// Adds a record beyond the compared offsets, in favour of which compaction may have removed
    /// the value that was compared.
    pub(super) fn supersede(&mut self, later: Entry) {
        if let Some(key) = later.key {
            self.values.remove(&key);
        }
    }

    /// The first key whose values differ.
    pub(super) fn mismatch(&self) -> Option<Mismatch> {
        let differing = self.values.values().filter(|[source, copy]| source != copy);
        match *differing.min_by_key(|[source, copy]| source.max(copy))? {
            [None, Some(copy)] => Some(Mismatch::Undeleted(copy)),
            [Some(source), Some(copy)] if copy > source => Some(Mismatch::Extra(copy)),
            [source, _] => source.map(Mismatch::Missing),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is an offset and a key. A capital one is a tombstone, and `_` is no record.
    fn entry(log: &str, at: usize) -> Option<Entry> {
        let letter = *log.as_bytes().get(at).filter(|letter| **letter != b'_')?;
        Some(Entry {
            offset: at.try_into().unwrap(),
            digest: letter.into(),
            kind: Kind::Plain,
            key: Some(letter.to_ascii_lowercase().into()),
            is_tombstone: letter.is_ascii_uppercase(),
        })
    }

    fn compare(rule: Rule, source: &str, copy: &str) -> Result<Comparison, Mismatch> {
        let mut comparison = Comparison::new(rule);
        for at in 0..source.len() {
            comparison.add(entry(source, at), entry(copy, at))?;
        }
        Ok(comparison)
    }

    fn mismatch(rule: Rule, source: &str, copy: &str) -> Option<Mismatch> {
        compare(rule, source, copy).map_or_else(Some, |comparison| comparison.mismatch())
    }

    #[test]
    fn a_log_without_compaction_must_have_every_record() {
        assert_eq!(mismatch(Rule::Records, "ab_c", "ab_c"), None);
        assert_eq!(mismatch(Rule::Records, "abc", "axc"), Some(Mismatch::Changed(1)));
        assert_eq!(mismatch(Rule::Records, "abc", "a_c"), Some(Mismatch::Missing(1)));
        assert_eq!(mismatch(Rule::Records, "a_c", "abc"), Some(Mismatch::Extra(1)));
    }

    #[test]
    fn a_compacted_log_must_have_the_last_value_of_each_key() {
        let keys = Rule::Keys(KeyShare::ALL);
        assert_eq!(mismatch(keys, "_ba_", "abaC"), None);
        assert_eq!(mismatch(keys, "abA", "_b_"), None);
        assert_eq!(mismatch(keys, "_b_", "ab_"), Some(Mismatch::Undeleted(0)));
        assert_eq!(mismatch(keys, "abA", "ab_"), Some(Mismatch::Undeleted(0)));
        assert_eq!(mismatch(keys, "aba", "ab_"), Some(Mismatch::Missing(2)));
        assert_eq!(mismatch(Rule::Overlap, "_b_", "ab_"), None);
        let mut live = compare(keys, "_b", "ab").unwrap();
        live.supersede(entry("__a", 2).unwrap());
        assert_eq!(live.mismatch(), None);
    }

    #[test]
    fn the_halves_of_a_share_cover_each_key_once() {
        let halves = KeyShare::ALL.halves().map(|half| compare(Rule::Keys(half), "_bcd", "abcd"));
        let halves = halves.map(Result::unwrap);
        assert_eq!(halves.iter().map(|half| half.equal).sum::<u64>(), 3);
        assert_eq!(halves.iter().filter_map(Comparison::mismatch).count(), 1);
    }

    #[test]
    fn samples_stay_within_the_log() {
        assert_eq!(samples(&(5..20)).pop(), Some(5..20));
        assert_eq!(samples(&(100..300)), [100..116, 200..216, 284..300]);
    }
}
