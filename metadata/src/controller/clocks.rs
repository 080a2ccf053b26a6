//! Compares the clocks of the brokers: the time is what a majority agrees on, never a single clock.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::image::Brokers;

/// The largest difference between clocks that agree, in ms.
pub(crate) const CLOCK_ERROR_MAX_MS: i64 = 60_000;

/// The clocks of most brokers agree.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Agreement {
    /// The other ones, and by how much they are ahead of those.
    pub(crate) wrong: Vec<(i32, i64)>,
}

/// Why the clocks of no majority of all brokers agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Disagreement {
    Differ,
    /// Most brokers are down, or too busy to send heartbeats. Their clocks may well be right.
    TooFewReports,
}

/// Compares the clocks of a cluster of so many brokers, given as offsets from the same time.
fn agree(offsets: &BTreeMap<i32, i64>, brokers: usize) -> Result<Agreement, Disagreement> {
    let mut sorted: Vec<i64> = offsets.values().copied().collect();
    sorted.sort_unstable();
    let majority = brokers / 2 + 1;
    // The closest clocks of which there are enough.
    let closest = sorted.windows(majority).min_by_key(|clocks| spread(clocks));
    let closest = closest.ok_or(Disagreement::TooFewReports)?;
    if spread(closest) > CLOCK_ERROR_MAX_MS {
        return Err(Disagreement::Differ);
    }
    let offset_ms = closest[majority / 2];
    let ahead = offsets.iter().map(|(id, offset)| (*id, offset.saturating_sub(offset_ms)));
    let wrong = ahead.filter(|(_, ahead)| ahead.saturating_abs() > CLOCK_ERROR_MAX_MS).collect();
    Ok(Agreement { wrong })
}

/// What the leader of the metadata knows of the clocks.
#[derive(Debug, Default)]
pub(crate) struct Clocks {
    /// By how much each is ahead of the leader's monotonic clock, which never jumps, and when that was found out.
    ahead: BTreeMap<i32, (i64, Duration)>,
    /// Brokers whose clocks have jumped ahead since they started.
    jumped: BTreeSet<i32>,
}

impl Clocks {
    /// The clock of a broker shows `clock_ms`, `now` by the leader's monotonic clock.
    pub(crate) fn hear(&mut self, broker_id: i32, clock_ms: i64, has_jumped: bool, now: Duration) {
        if has_jumped {
            self.jumped.insert(broker_id);
        } else {
            self.jumped.remove(&broker_id);
        }
        let now_ms = i64::try_from(now.as_millis()).unwrap_or(i64::MAX);
        self.ahead.insert(broker_id, (clock_ms.saturating_sub(now_ms), now));
    }

    /// The time that most clocks of these brokers agree on. Reports older than `report_age_max` are
    /// ignored.
    ///
    /// One faulty time server makes many clocks jump together, so a majority counts only if one of
    /// its clocks has run steadily.
    pub(crate) fn agree(
        &mut self,
        brokers: &Brokers,
        now: Duration,
        report_age_max: Duration,
    ) -> Result<Agreement, Disagreement> {
        self.ahead.retain(|id, (_, heard)| {
            brokers.contains_key(id) && now.saturating_sub(*heard) <= report_age_max
        });
        let offsets: BTreeMap<_, _> =
            self.ahead.iter().map(|(id, (ahead, _))| (*id, *ahead)).collect();
        let agreement = agree(&offsets, brokers.len())?;
        let agrees = |id: &&i32| agreement.wrong.iter().all(|(wrong, _)| wrong != *id);
        let is_steady = offsets.keys().filter(agrees).any(|id| !self.jumped.contains(id));
        is_steady.then_some(agreement).ok_or(Disagreement::Differ)
    }
}

fn spread(sorted: &[i64]) -> i64 {
    let ends = sorted.last().zip(sorted.first());
    ends.map_or(0, |(last, first)| last.saturating_sub(*first))
}

#[cfg(test)]
mod tests {
    use super::Disagreement::{Differ, TooFewReports};
    use super::*;

    const DAY: i64 = 86_400_000;

    fn agreed(offsets: &[i64], brokers: usize) -> Result<Vec<(i32, i64)>, Disagreement> {
        let offsets = (1..).zip(offsets.iter().copied()).collect();
        agree(&offsets, brokers).map(|agreement| agreement.wrong)
    }

    #[test]
    fn clocks_that_jumped_together_need_a_steady_one() {
        let brokers = (1..=3).map(|id| (id, crate::controller::broker(id).into())).collect();
        let agreed = |reports: [(i64, bool); 3]| {
            let mut clocks = Clocks::default();
            for (id, (clock_ms, has_jumped)) in (1..).zip(reports) {
                clocks.hear(id, clock_ms, has_jumped, Duration::ZERO);
            }
            clocks.agree(&brokers, Duration::ZERO, Duration::ZERO).map(|agreement| agreement.wrong)
        };
        assert_eq!(agreed([(DAY, true), (DAY, true), (0, false)]), Err(Differ));
        assert_eq!(agreed([(DAY, true), (0, false), (0, false)]), Ok(vec![(1, DAY)]));
        // Two clocks were behind, and have been corrected.
        assert_eq!(agreed([(DAY, true), (DAY, true), (DAY, false)]), Ok(vec![]));
    }

    #[test]
    fn the_majority_is_right_and_others_are_named() {
        assert_eq!(agreed(&[0], 1), Ok(vec![]));
        assert_eq!(agreed(&[0, 20, 3], 3), Ok(vec![]));
        assert_eq!(agreed(&[30 * DAY, 0, 5], 3), Ok(vec![(1, 30 * DAY - 5)]));
        assert_eq!(agreed(&[0, DAY], 2), Err(Differ));
        assert_eq!(agreed(&[0, DAY, -DAY], 3), Err(Differ));
        assert_eq!(agreed(&[0], 3), Err(TooFewReports), "nobody else is there");
        assert_eq!(agreed(&[0, 1], 4), Err(TooFewReports), "half of them are no majority");
        let extremes = agreed(&[i64::MIN, i64::MAX, 0, 0, 0], 5);
        assert_eq!(extremes, Ok(vec![(1, i64::MIN), (2, i64::MAX)]));
    }
}
