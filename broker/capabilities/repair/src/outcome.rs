//! The result of an attempt to repair a partition.

use std::ops::Range;

/// Damaged offsets that were not repaired.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// The offsets.
    pub offsets: Range<i64>,
    /// Why a source could not be asked, or is not usable yet. `None` if no source has them.
    pub obstacle: Option<String>,
    /// A source has them, so they cannot be discarded.
    pub has_copy: bool,
}

/// What an attempt has done, and what is left.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The number of offsets that other copies have supplied.
    pub repaired_offsets: u64,
    /// Whether anything was replaced.
    pub has_replaced: bool,
    /// By offset, and without overlaps.
    pub gaps: Vec<Gap>,
    /// The parts of the gaps that have readable batches, which may be another partition's.
    pub unproven: Vec<Range<i64>>,
    /// Why it has ended early.
    pub failure: Option<String>,
}

impl Outcome {
    /// Why damage is left that may still be repaired. What no source has, the leader lacks too.
    pub(crate) fn unfinished(self) -> Option<String> {
        let waits = |gap: Gap| {
            gap.obstacle.or_else(|| {
                gap.has_copy.then(|| format!("offset {} is not replaced yet", gap.offsets.start))
            })
        };
        self.failure.or_else(|| self.gaps.into_iter().find_map(waits))
    }
}

/// Sorts gaps and joins those that overlap or are alike. The disk and the store may lack the same
/// offsets.
pub(crate) fn joined(mut gaps: Vec<Gap>) -> Vec<Gap> {
    gaps.sort_by_key(|gap| gap.offsets.start);
    gaps.dedup_by(|next, last| {
        let is_alike = (&next.obstacle, next.has_copy) == (&last.obstacle, last.has_copy);
        let is_one = next.offsets.start < last.offsets.end + i64::from(is_alike);
        if is_one {
            last.offsets.end = last.offsets.end.max(next.offsets.end);
            last.obstacle = last.obstacle.take().or_else(|| next.obstacle.take());
            last.has_copy |= next.has_copy;
        }
        is_one
    });
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_obstacle_is_never_joined_away() {
        let gap = |offsets, obstacle: Option<&str>| Gap {
            offsets,
            obstacle: obstacle.map(Into::into),
            has_copy: false,
        };
        let found = vec![
            gap(5..9, None),
            gap(0..5, None),
            gap(9..12, Some("down")),
            gap(20..30, None),
            gap(25..26, Some("down")),
        ];
        assert_eq!(
            joined(found),
            [gap(0..9, None), gap(9..12, Some("down")), gap(20..30, Some("down"))]
        );
    }
}
