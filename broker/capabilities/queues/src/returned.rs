//! Which offsets of one partition of a dead-letter topic were put back. No I/O.
//!
//! It is stored as a committed offset, below which all were, with the later ranges in its metadata.

use std::ops::Range;

use strandline_metadata::RETURNED_MARK;

/// So that the metadata stays below the default of `offset.metadata.max.bytes`.
const RANGES_MAX: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Returned {
    pub(crate) below: i64,
    /// Ascending, with gaps between them and after `below`.
    later: Vec<Range<i64>>,
}

impl Returned {
    pub(crate) fn decode(below: i64, metadata: &str) -> Self {
        let range = |text: &str| {
            let (start, end) = text.split_once('-')?;
            Some(start.parse().ok()?..end.parse().ok()?)
        };
        let ranges = metadata.strip_prefix(RETURNED_MARK).unwrap_or_default().split(',');
        // `group reset` may have moved the offset.
        let mut returned = Self { below: below.max(0), later: Vec::new() };
        ranges.filter_map(range).for_each(|range| returned.add(range));
        returned
    }

    /// The metadata; `None` if it has too many ranges.
    pub(crate) fn encode(&self) -> Option<String> {
        let ranges: Vec<_> =
            self.later.iter().map(|it| format!("{}-{}", it.start, it.end)).collect();
        (ranges.len() <= RANGES_MAX).then(|| format!("{RETURNED_MARK}{}", ranges.join(",")))
    }

    pub(crate) fn add(&mut self, mut added: Range<i64>) {
        if added.is_empty() {
            return;
        }
        let first = self.later.partition_point(|it| it.end < added.start);
        let touching = first..self.later.partition_point(|it| it.start <= added.end);
        for range in self.later.drain(touching) {
            added = added.start.min(range.start)..added.end.max(range.end);
        }
        match added.start <= self.below {
            true => self.below = self.below.max(added.end),
            false => self.later.insert(first, added),
        }
    }

    /// The first offset from this one on that was not put back.
    pub(crate) fn next(&self, offset: i64) -> i64 {
        let offset = offset.max(self.below);
        self.later.iter().find(|it| it.contains(&offset)).map_or(offset, |it| it.end)
    }

    /// How many of these offsets were not put back.
    pub(crate) fn left_of(&self, offsets: Range<i64>) -> i64 {
        let overlap =
            |it: &Range<i64>| (it.end.min(offsets.end) - it.start.max(offsets.start)).max(0);
        overlap(&(self.below..i64::MAX)) - self.later.iter().map(overlap).sum::<i64>()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn it_agrees_with_a_set_after_any_three_ranges() {
        let ranges: Vec<_> =
            (0..6).flat_map(|start| (start..7).map(move |end| start..end)).collect();
        for number in 0..ranges.len().pow(3) {
            let (mut returned, mut set) = (Returned::default(), BTreeSet::new());
            for range in (0..3).map(|at| &ranges[number / ranges.len().pow(at) % ranges.len()]) {
                returned.add(range.clone());
                set.extend(range.clone());
            }
            assert_eq!(Returned::decode(returned.below, &returned.encode().unwrap()), returned);
            for offset in 0..8 {
                let mut left = (offset..8).filter(|offset| !set.contains(offset));
                assert_eq!(
                    returned.left_of(offset..8),
                    left.clone().count() as i64,
                    "{returned:?}"
                );
                assert_eq!(Some(returned.next(offset)), left.next(), "{returned:?}");
            }
        }
    }
}
