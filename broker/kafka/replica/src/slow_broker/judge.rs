//! Decides from the reports of all leaders which brokers are slow. No I/O, and time is passed in.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use strandline_metadata::{SlowBroker, SlowCause};

use super::meter::Wait;

/// A wait is long if it takes more than this, and [`RATIO`] times as long as those for other brokers.
/// No round trip on Earth reaches the limit for followers.
pub(super) const DISK_WAIT_MAX: Duration = Duration::from_millis(250);
const FOLLOWER_WAIT_MAX: Duration = Duration::from_secs(1);
const RATIO: u32 = 10;

/// A broker is slow when long waits have filled half of this time.
const WINDOW: Duration = Duration::from_secs(10);

/// One wait fills no more than this, so that one or two hiccups move no clients.
const FILLED_MAX: Duration = Duration::from_secs(2);

/// It has recovered when no wait has been half as long for this time. The time doubles with each
/// relapse, so that a broker that is slow now and then does not move the clients back and forth.
const RECOVERY_TIME: Duration = Duration::from_secs(30);
const DOUBLINGS_MAX: u32 = 6;

/// A broker that has been back for this long has no relapse.
const RELAPSE_TIME: Duration = Duration::from_secs(3_600);

/// How long one broker has waited for each replica. Its wait for itself is that for its disk.
pub(super) type Report = BTreeMap<i32, Wait>;

/// Why a broker counts as slow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verdict {
    /// `None` if a former controller has decided, and has not recorded it.
    pub cause: Option<SlowCause>,
    /// The last long wait, and the usual one for the others. `None` if this judge has seen none.
    pub waits: Option<(Duration, Duration)>,
}

#[derive(Debug)]
struct LongWait {
    ended: Duration,
    filled: Duration,
    verdict: Verdict,
}

#[derive(Debug, Default)]
struct Case {
    long_waits: VecDeque<LongWait>,
    verdict: Option<Verdict>,
    /// When it last seemed slow, or did not report.
    doubted: Duration,
}

/// One leader's wait for a broker, with its usual wait for the others.
struct Comparison {
    cause: SlowCause,
    wait: Wait,
    usual: Option<Duration>,
}

impl Comparison {
    fn limit(&self) -> Duration {
        let least = if self.cause == SlowCause::Disk { DISK_WAIT_MAX } else { FOLLOWER_WAIT_MAX };
        least.max(self.usual.unwrap_or_default() * RATIO)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Judge {
    cases: BTreeMap<i32, Case>,
    set_aside: Option<i32>,
    /// When each broker last returned, and its relapses.
    returns: BTreeMap<i32, (Duration, u32)>,
}

impl Judge {
    pub(super) fn verdicts(&self) -> impl Iterator<Item = (i32, Verdict)> {
        self.cases.iter().filter_map(|(id, case)| Some((*id, case.verdict?)))
    }

    pub(super) fn judges(&self, id: i32) -> bool {
        self.cases.contains_key(&id)
    }

    /// Whether a broker has been fast for a while, so that it knows the metadata and may soon return.
    pub(super) fn is_recovering(&self, id: i32, now: Duration) -> bool {
        self.cases.get(&id).is_none_or(|case| now >= case.doubted + WINDOW)
    }

    pub(super) fn is_calm(&self) -> bool {
        self.cases.values().all(|case| case.verdict.is_none() && case.long_waits.is_empty())
    }

    /// Every broker follows the metadata, so that the next judge knows of relapses too. It keeps the
    /// cases of the brokers that it `judges`.
    pub(super) fn follow(&mut self, slow: Option<SlowBroker>, judges: &[i32], now: Duration) {
        let (new, former) = (slow.map(|it| it.id), self.set_aside);
        if new != former {
            former.into_iter().for_each(|id| self.returns.entry(id).or_default().0 = now);
            if let Some((returned, relapses)) = new.and_then(|id| self.returns.get_mut(&id)) {
                let is_relapse = now < *returned + RELAPSE_TIME;
                *relapses = if is_relapse { DOUBLINGS_MAX.min(*relapses + 1) } else { 0 };
            }
            self.set_aside = new;
            // Another judge may have decided it.
            new.inspect(|id| {
                self.cases.retain(|other, case| other != id || case.verdict.is_some())
            });
        }
        self.cases.retain(|id, _| judges.contains(id));
        for id in judges {
            let assumed = slow.filter(|it| it.id == *id);
            let verdict = assumed.map(|it| Verdict { cause: it.cause, waits: None });
            self.cases.entry(*id).or_insert_with(|| Case {
                verdict,
                doubted: now,
                ..Case::default()
            });
        }
    }

    pub(super) fn observe(&mut self, reports: &BTreeMap<i32, Report>, now: Duration) {
        for id in self.cases.keys().copied().collect::<Vec<_>>() {
            let comparisons = self.compare(id, reports);
            let relapses = self.returns.get(&id).map_or(0, |(_, relapses)| *relapses);
            let Some(case) = self.cases.get_mut(&id) else { continue };
            if !reports.contains_key(&id)
                || comparisons.iter().any(|it| 2 * it.wait.recent > it.limit())
            {
                case.doubted = now;
            }
            let was_slow = case.verdict.is_some();
            case.weigh(&comparisons, now);
            case.verdict.take_if(|_| now >= case.doubted + RECOVERY_TIME * 2_u32.pow(relapses));
            if case.verdict.is_some() && !was_slow {
                // Both ends of a slow link wait for each other, and it is enough that one goes.
                self.cases.values_mut().for_each(|other| other.long_waits.clear());
            }
        }
    }

    /// The disk comes first. A leader compares a follower with its other followers, so one that is
    /// itself the slow end blames nobody else.
    fn compare(&self, id: i32, reports: &BTreeMap<i32, Report>) -> Vec<Comparison> {
        let others = || reports.iter().filter(|(other, _)| **other != id);
        let disk = reports.get(&id).and_then(|own| own.get(&id)).map(|wait| {
            let disks = others().filter_map(|(other, report)| report.get(other));
            Comparison { cause: SlowCause::Disk, wait: *wait, usual: median(disks, 2) }
        });
        let is_trusted = |leader| self.cases.get(leader).is_none_or(|it| it.verdict.is_none());
        let links =
            others().filter(|(leader, _)| is_trusted(*leader)).filter_map(|(leader, report)| {
                let followers = report.iter().filter(|(other, _)| ![id, *leader].contains(other));
                let usual = median(followers.map(|(_, wait)| wait), 1);
                Some(Comparison { cause: SlowCause::Link, wait: *report.get(&id)?, usual })
            });
        disk.into_iter().chain(links).chain(as_leader(id, reports)).collect()
    }
}

/// Compares a leader's wait for its fastest follower with the waits among the other brokers.
fn as_leader(id: i32, reports: &BTreeMap<i32, Report>) -> Option<Comparison> {
    let followers = reports.get(&id)?.iter().filter(|(other, _)| **other != id).map(|it| it.1);
    followers.clone().nth(1)?;
    let recent = followers.clone().map(|wait| wait.recent).min()?;
    let ended = followers.map(|wait| wait.ended).max()?.min(recent);
    let others =
        reports.iter().filter(|(leader, _)| **leader != id).flat_map(|(leader, report)| {
            report.iter().filter(move |(other, _)| ![id, *leader].contains(other)).map(|it| it.1)
        });
    Some(Comparison {
        cause: SlowCause::Link,
        wait: Wait { ended, recent },
        usual: median(others, 1),
    })
}

impl Case {
    fn weigh(&mut self, comparisons: &[Comparison], now: Duration) {
        self.long_waits.retain(|it| now < it.ended + WINDOW);
        let long = comparisons.iter().filter(|it| it.usual.is_some() && it.wait.ended > it.limit());
        let Some((first, longest)) = long.clone().next().zip(long.map(|it| it.wait.ended).max())
        else {
            return;
        };
        let since = self.long_waits.back().map_or(WINDOW, |last| now - last.ended);
        let waits = first.usual.map(|usual| (first.wait.ended, usual));
        let verdict = Verdict { cause: Some(first.cause), waits };
        let filled = longest.min(since).min(FILLED_MAX);
        self.long_waits.push_back(LongWait { ended: now, filled, verdict });
        self.doubted = now;
        let filled: Duration = self.long_waits.iter().map(|it| it.filled).sum();
        if self.verdict.is_some() || filled >= WINDOW / 2 {
            // Leaders wait for a slow disk too, and may report that a moment later.
            let mut verdicts = self.long_waits.iter().map(|it| it.verdict);
            self.verdict = verdicts.rfind(|it| it.cause == Some(SlowCause::Disk)).or(Some(verdict));
        }
    }
}

/// Of two waits the longer one counts. `None` for fewer than `least`.
fn median<'a>(waits: impl Iterator<Item = &'a Wait>, least: usize) -> Option<Duration> {
    let mut waits: Vec<Duration> = waits.map(|wait| wait.recent).collect();
    waits.sort_unstable();
    waits.get(waits.len() / 2).copied().filter(|_| waits.len() >= least)
}

#[cfg(test)]
mod tests {
    use super::SlowCause::{Disk, Link};
    use super::*;

    const BROKERS: [i32; 3] = [1, 2, 3];

    /// The seconds at which another broker is set aside, or none. `wait_ms` gets the second, the
    /// leader and the replica.
    fn changes(
        seconds: u64,
        wait_ms: impl Fn(u64, i32, i32) -> u64,
    ) -> Vec<(u64, Option<(i32, SlowCause)>)> {
        let (mut judge, mut slow, mut changes) = (Judge::default(), None, Vec::new());
        for second in 1..seconds {
            let report = |leader| {
                let wait = |id| Duration::from_millis(wait_ms(second, leader, id));
                (leader, BROKERS.map(|id| (id, Wait { ended: wait(id), recent: wait(id) })).into())
            };
            judge.follow(slow, &BROKERS, Duration::from_secs(second));
            judge.observe(&BROKERS.map(report).into(), Duration::from_secs(second));
            assert!(judge.verdicts().count() <= 1);
            let new = judge.verdicts().next().map(|(id, it)| SlowBroker {
                id,
                cause: it.cause,
                needed_until_ms: None,
            });
            if std::mem::replace(&mut slow, new) != new {
                changes.push((second, new.map(|it| (it.id, it.cause.unwrap()))));
            }
        }
        changes
    }

    #[test]
    fn the_broker_that_leaders_wait_for_is_slow_whatever_the_cause() {
        let disk = |_, _, id| if id == 3 { 600 } else { 5 };
        assert_eq!(changes(60, disk), [(9, Some((3, Disk)))]);
        let link = |_, leader, id| if id == 3 && leader != 3 { 3_000 } else { 5 };
        assert_eq!(changes(60, link), [(4, Some((3, Link)))]);
        let stalls = |second, _, id| if id == 3 && second % 4 == 0 { 2_000 } else { 5 };
        assert_eq!(changes(60, stalls), [(12, Some((3, Disk)))]);
    }

    #[test]
    fn only_one_end_of_a_slow_link_goes() {
        let all = |_, leader, id| if (leader == 1) != (id == 1) { 3_000 } else { 5 };
        assert_eq!(changes(60, all), [(4, Some((1, Link)))]);
        let outgoing = |_, leader, id| if leader == 3 && id != 3 { 3_000 } else { 5 };
        assert_eq!(changes(60, outgoing), [(4, Some((3, Link)))]);
        let pair = |_, leader, id| if leader + id == 5 { 3_000 } else { 5 };
        assert_eq!(changes(60, pair), [(4, Some((2, Link)))]);
    }

    #[test]
    fn overload_distance_and_hiccups_set_nobody_aside() {
        let cases: [fn(u64, i32, i32) -> u64; 5] = [
            |_, _, id| if id == 3 { 9_000 } else { 1_000 },
            |_, leader, id| if leader == id { 5 } else { 5_000 },
            |_, leader, id| if id == 3 && leader != 3 { 900 } else { 1 },
            |_, _, id| if id == 3 { 250 } else { 1 },
            |second, _, id| if id == 3 && second % 6 == 0 { 5_000 } else { 1 },
        ];
        for wait_ms in cases {
            assert_eq!(changes(100, wait_ms), []);
        }
    }

    #[test]
    fn a_broker_near_the_limit_or_with_relapses_does_not_flap() {
        let seconds =
            |changes: Vec<(u64, _)>| changes.into_iter().map(|it| it.0).collect::<Vec<_>>();
        let near = |second, _, id| {
            if id != 3 {
                1
            } else if second % 100 < 50 {
                900
            } else {
                200
            }
        };
        assert_eq!(seconds(changes(600, near)), [6]);
        let bouts = |second, _, id| if id == 3 && second % 100 < 10 { 2_000 } else { 1 };
        assert_eq!(seconds(changes(5_000, bouts)), [4, 39, 103, 169, 203]);
    }
}
