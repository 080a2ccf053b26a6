//! Which partitions have damage, and when to try their repair again. No I/O.

use std::collections::{BTreeSet, HashMap};
use std::ops::Range;
use std::time::Duration;

use strandline_protocol::TopicPartition;
use strandline_supervisor::Backoff;
use tokio::time::Instant;

use crate::outcome::Outcome;

/// An attempt may read a whole object, so they become rare. Most changes that can help restart them.
const RETRIES: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(600));
/// The longest pause while a source or a write fails.
const OBSTACLE_PAUSE_MAX: Duration = Duration::from_secs(30);
/// Offsets that are remembered of one log. Reads and the scrub report the others again.
const OFFSETS_MAX: usize = 4_096;

/// What an attempt has to look at.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Work {
    /// Offsets of the local log at which damage was found.
    pub(crate) offsets: BTreeSet<i64>,
    pub(crate) checks_store: bool,
}

/// A partition that is suspected of damage.
#[derive(Debug)]
pub(crate) struct Case {
    pub(crate) work: Work,
    /// The local ranges that the last attempt has left damaged. Reads report them again and again.
    known: Vec<Range<i64>>,
    /// The result of that attempt.
    pub(crate) outcome: Outcome,
    /// What the running attempt has taken.
    pub(crate) running: Option<Work>,
    due: Instant,
    retries: Backoff,
    /// A summary of what the last attempt depended on.
    circumstances: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Schedule {
    pub(crate) cases: HashMap<TopicPartition, Case>,
}

impl Schedule {
    fn case(&mut self, tp: TopicPartition, now: Instant) -> &mut Case {
        self.cases.entry(tp).or_insert_with(|| Case {
            work: Work::default(),
            known: Vec::new(),
            outcome: Outcome::default(),
            running: None,
            due: now,
            retries: RETRIES,
            circumstances: 0,
        })
    }

    pub(crate) fn suspect_log(&mut self, tp: TopicPartition, offset: i64, now: Instant) {
        let case = self.case(tp, now);
        if case.work.offsets.len() < OFFSETS_MAX
            && case.known.iter().all(|it| !it.contains(&offset))
        {
            case.work.offsets.insert(offset);
            case.hurry(now);
        }
    }

    pub(crate) fn suspect_store(&mut self, tp: TopicPartition, now: Instant) {
        let case = self.case(tp, now);
        case.work.checks_store = true;
        case.hurry(now);
    }

    /// The partitions whose time has come, or whose `circumstances` have changed.
    pub(crate) fn due(
        &self,
        now: Instant,
        circumstances: impl Fn(&TopicPartition) -> u64,
    ) -> Vec<TopicPartition> {
        let idle = self.cases.iter().filter(|(_, case)| case.running.is_none());
        let due =
            idle.filter(|(tp, case)| case.due <= now || case.circumstances != circumstances(tp));
        due.map(|(tp, _)| *tp).collect()
    }

    /// `None` while another attempt runs.
    pub(crate) fn begin(
        &mut self,
        tp: TopicPartition,
        circumstances: u64,
        now: Instant,
    ) -> Option<Work> {
        let case = Some(self.case(tp, now)).filter(|case| case.running.is_none())?;
        case.circumstances = circumstances;
        Some(case.running.insert(std::mem::take(&mut case.work)).clone())
    }

    /// Ends an attempt that has left these local ranges, and perhaps the store, damaged.
    pub(crate) fn end(
        &mut self,
        tp: TopicPartition,
        left: (Vec<Range<i64>>, bool),
        outcome: Outcome,
        now: Instant,
    ) {
        let case = self.case(tp, now);
        (case.running, case.known) = (None, left.0);
        case.work.offsets.retain(|offset| case.known.iter().all(|it| !it.contains(offset)));
        let has_news = case.work != Work::default();
        case.work.offsets.extend(case.known.iter().map(|range| range.start));
        case.work.checks_store |= left.1;
        let is_obstructed =
            outcome.failure.is_some() || outcome.gaps.iter().any(|gap| gap.obstacle.is_some());
        let pause = case.retries.next_pause();
        case.due = now + if is_obstructed { pause.min(OBSTACLE_PAUSE_MAX) } else { pause };
        case.outcome = outcome;
        if has_news {
            case.hurry(now);
        } else if case.work == Work::default() {
            self.cases.remove(&tp);
        }
    }
}

impl Case {
    /// Reads that keep failing cause one attempt per second at most.
    fn hurry(&mut self, now: Instant) {
        self.due = self.due.min(now + Duration::from_secs(1));
    }

    pub(crate) fn has_local_damage(&self) -> bool {
        self.running.iter().chain([&self.work]).any(|work| !work.offsets.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn known_damage_is_retried_ever_more_rarely_until_something_changes() {
        let (mut schedule, tp, mut now) =
            (Schedule::default(), TopicPartition::default(), Instant::now());
        schedule.suspect_log(tp, 15, now);
        for _ in 0..8 {
            assert_eq!(schedule.due(now, |_| 7), [tp]);
            schedule.begin(tp, 7, now).unwrap();
            assert_eq!(schedule.begin(tp, 7, now), None);
            // The attempt's own reads meet the damage.
            schedule.suspect_log(tp, 12, now);
            schedule.end(tp, (vec![10..20, 40..41], false), Outcome::default(), now);
            now += 600 * SECOND;
        }
        now -= 590 * SECOND;
        schedule.suspect_log(tp, 19, now);
        assert_eq!(schedule.due(now + SECOND, |_| 7), []);
        assert_eq!(schedule.due(now, |_| 8), [tp]);
        schedule.suspect_log(tp, 20, now);
        assert_eq!(schedule.due(now + SECOND, |_| 7), [tp]);
        assert_eq!(schedule.begin(tp, 7, now).unwrap().offsets, [10, 20, 40].into());
        schedule.end(tp, (Vec::new(), false), Outcome::default(), now);
        assert!(schedule.cases.is_empty());
    }

    #[test]
    fn damage_that_is_found_during_an_attempt_gets_another_one() {
        let (mut schedule, tp, now) =
            (Schedule::default(), TopicPartition::default(), Instant::now());
        schedule.begin(tp, 0, now).unwrap();
        schedule.suspect_store(tp, now);
        schedule.end(tp, (Vec::new(), false), Outcome::default(), now);
        assert_eq!(schedule.due(now + SECOND, |_| 0), [tp]);
    }
}
