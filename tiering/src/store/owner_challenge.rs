//! Recognises the writer of the owner object, and challenges one that may be dead or the original
//! of a cloned disk. No I/O.
//!
//! A record identifies its writer by three ids: the data directory, the start of the broker
//! process, and the boot of the machine. The directory id is the same after a restart, and also on
//! a cloned disk. A record with this directory and another machine id was therefore written either
//! before this machine rebooted, or by the original of a cloned disk:
//!
//! | directory | start | machine | written by |
//! |---|---|---|---|
//! | own | own | | this process |
//! | own | another | own | this broker before a restart |
//! | own | another | another | this broker before a reboot, the original of this disk, or a member whose disk was formatted in the same second |
//! | of a member | its last | | another broker of the cluster, if this process has seen it alive |
//! | of a member | another | | that broker before a restart, or the original of its disk |
//! | another | | | a broker that has left the cluster; for a standalone broker, the original of its copied directory |
//!
//! A challenge resolves the uncertain cases: a writer that is alive rewrites the record.

use std::collections::HashSet;
use std::time::Duration;

use strandline_protocol::Uuid;

use crate::format::OwnerRecord;
use crate::manifest_log::Member;

/// A writer that leaves a challenge unanswered for this long is considered dead.
pub(super) const DEAD_AFTER: Duration = Duration::from_secs(180);
/// A challenger that has neither had an answer nor taken over for this long is dead as well.
const CHALLENGER_DEAD_AFTER: Duration = Duration::from_secs(2 * DEAD_AFTER.as_secs());
/// Maximum waiting time that counts between two checks, because a suspended machine has not watched
/// the record.
const CHECK_GAP_MAX: Duration = Duration::from_secs(40);

/// What this process writes into the record.
#[derive(Debug, Clone, Copy)]
pub(super) struct WriterIdentity {
    pub(super) directory: Uuid,
    pub(super) start: Uuid,
    pub(super) machine: Uuid,
    /// The original of a cloned disk cannot have written to this store.
    pub(super) has_private_store: bool,
}

/// Who wrote a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Writer {
    /// This broker, or a live broker of its cluster.
    Ours,
    /// An earlier process of one of those, or the original of a cloned disk.
    Former,
    /// The original of a copied directory.
    Another,
}

/// Who has put a challenge into a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Challenger {
    Nobody,
    Own,
    /// A live broker of the cluster.
    Sibling,
    /// A broker of the cluster that has died or left it since.
    DeadSibling,
    Stranger,
}

impl WriterIdentity {
    /// `siblings` are the start ids of brokers of this cluster, which may since have died or left
    /// it.
    pub(super) fn writer(
        &self,
        record: &OwnerRecord,
        members: &[Member],
        siblings: &HashSet<Uuid>,
    ) -> Writer {
        let is_own = record.writer == self.directory;
        let is_here = record.machine == self.machine && self.machine != Uuid::ZERO;
        let is_known = is_own || members.iter().any(|member| member.directory == record.writer);
        if is_own && (record.start == self.start || is_here) || is_known && self.has_private_store {
            return Writer::Ours;
        }
        // Older releases do not record their start id.
        let wrote = |member: &Member| {
            member.directory == record.writer && [Uuid::ZERO, member.start].contains(&record.start)
        };
        let is_by_member = members.iter().any(|member| member.is_live && wrote(member));
        if is_by_member || siblings.contains(&record.start) {
            Writer::Ours
        } else if is_own || !members.is_empty() {
            Writer::Former
        } else {
            Writer::Another
        }
    }

    pub(super) fn challenger(
        &self,
        record: &OwnerRecord,
        members: &[Member],
        siblings: &HashSet<Uuid>,
    ) -> Challenger {
        let challenger = record.challenger;
        // Older releases record their directory as the challenger.
        let is_it = |member: &Member| [member.start, member.directory].contains(&challenger);
        if challenger == Uuid::ZERO {
            Challenger::Nobody
        } else if challenger == self.start {
            Challenger::Own
        } else if members.iter().any(|member| member.is_live && is_it(member)) {
            Challenger::Sibling
        } else if siblings.contains(&challenger) {
            Challenger::DeadSibling
        } else {
            Challenger::Stranger
        }
    }
}

/// Whether two records come from the same write, ignoring any challenge that was added since.
pub(super) fn is_unchanged(one: &OwnerRecord, other: &OwnerRecord) -> bool {
    let written = |record: &OwnerRecord| (record.writer, record.start, record.refreshes);
    written(one) == written(other)
}

/// How another process that may be the original of our disk has reacted to our challenge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum OtherProcess {
    /// None has shown itself.
    #[default]
    None,
    /// It has replaced our challenge with its own, so it is as uncertain as we are.
    Challenger,
    /// It has answered: it was there before us.
    Writer,
}

/// A wait for an answer.
#[derive(Debug, Clone)]
struct Wait {
    checked_at: Duration,
    waited: Duration,
    /// The record as we wrote it: with our challenge, a sibling's, or that of a stranger that has
    /// priority.
    left: OwnerRecord,
}

impl Wait {
    fn until(&self, now: Duration) -> Duration {
        self.waited + now.saturating_sub(self.checked_at).min(CHECK_GAP_MAX)
    }
}

/// Our challenge to the writer of a record that is not ours for certain.
#[derive(Debug, Default)]
pub(super) struct OwnerChallenge {
    wait: Option<Wait>,
    other: OtherProcess,
}

/// The next step of a challenge.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Step {
    /// Write this record and check again later. The duration is how long the writer has had to
    /// answer.
    Write(OwnerRecord, Duration),
    /// Write this record and then our own, because the challenge went unanswered.
    Replace(OwnerRecord),
    /// Write this record unchanged and check again later: our challenge was answered, and another
    /// process is waiting for its answer.
    Yield(OwnerRecord, Duration),
}

impl Step {
    /// Time until this process takes over, unless another process appears.
    pub(super) fn time_left(&self) -> Duration {
        match self {
            Self::Write(_, waited) => DEAD_AFTER.saturating_sub(*waited),
            Self::Replace(_) => Duration::ZERO,
            Self::Yield(_, waited) => DEAD_AFTER + CHALLENGER_DEAD_AFTER.saturating_sub(*waited),
        }
    }
}

impl OwnerChallenge {
    /// Whether another process has shown itself.
    pub(super) fn has_other_process(&self) -> bool {
        self.other != OtherProcess::None
    }

    /// What to do about a record that is not ours for certain. Every check writes it again: only
    /// time in which the store accepted writes counts.
    pub(super) fn next_step(
        &mut self,
        now: Duration,
        found: &OwnerRecord,
        challenger: Challenger,
        own: Uuid,
    ) -> Step {
        let before = self.wait.take();
        let stands = !matches!(challenger, Challenger::Nobody | Challenger::Stranger);
        if let Some(before) = before.as_ref().filter(|_| !stands) {
            match is_unchanged(&before.left, found) {
                false => self.other = OtherProcess::Writer,
                true if self.other == OtherProcess::None => self.other = OtherProcess::Challenger,
                true => {}
            }
        }
        if challenger == Challenger::Stranger && self.other == OtherProcess::Writer {
            let same = before.as_ref().filter(|before| before.left == *found);
            let waited = same.map_or(Duration::ZERO, |before| before.until(now));
            if waited < CHALLENGER_DEAD_AFTER {
                return Step::Yield(found.clone(), waited);
            }
        }
        self.wait = before.filter(|_| stands);
        let waited = self.wait.as_ref().map_or(Duration::ZERO, |before| before.until(now));
        let challenger = if stands { found.challenger } else { own };
        let left = OwnerRecord { challenger, ..found.clone() };
        if waited < DEAD_AFTER { Step::Write(left, waited) } else { Step::Replace(left) }
    }

    /// Makes the next step wait from the start.
    pub(super) fn forget_wait(&mut self) {
        self.wait = None;
    }

    /// Notes that the record of [`Step::Write`] or [`Step::Yield`] was written, after `waited`.
    pub(super) fn wrote(&mut self, now: Duration, left: OwnerRecord, waited: Duration) {
        self.wait = Some(Wait { checked_at: now, waited, left });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn id(byte: u8) -> Uuid {
        Uuid([byte; 16])
    }

    /// Directory 1, start 2, machine 3.
    const OWN: WriterIdentity =
        WriterIdentity { directory: id(1), start: id(2), machine: id(3), has_private_store: false };
    const CLONE: Uuid = id(9);

    fn record(writer: u8, start: u8, machine: u8) -> OwnerRecord {
        OwnerRecord {
            writer: id(writer),
            start: id(start),
            machine: id(machine),
            ..OwnerRecord::default()
        }
    }

    #[test]
    fn a_record_tells_who_wrote_it() {
        let member = |is_live| [Member { directory: id(4), start: id(5), is_live }];
        // Its disk was formatted in the same second, which is all that names the directory at its
        // root.
        let twin = [Member { directory: id(1), start: id(5), is_live: true }];
        let (live, dead) = (member(true), member(false));
        let none = HashSet::new();
        for (written, members, expected) in [
            (record(1, 2, 3), &[][..], Writer::Ours),
            // Before the broker was started again, before its machine was, and by a former release.
            (record(1, 7, 3), &[], Writer::Ours),
            (record(1, 7, 8), &[], Writer::Former),
            (record(1, 0, 0), &live, Writer::Former),
            (record(1, 5, 8), &twin, Writer::Ours),
            (record(4, 5, 8), &live, Writer::Ours),
            (record(4, 0, 0), &live, Writer::Ours),
            (record(4, 5, 8), &dead, Writer::Former),
            (record(4, 7, 8), &live, Writer::Former),
            (record(6, 7, 8), &live, Writer::Former),
            (record(6, 7, 8), &[], Writer::Another),
        ] {
            let writer = OWN.writer(&written, members, &none);
            assert_eq!(writer, expected, "{written:?} {members:?}");
        }
        // It was seen alive, wrote, and died or left the cluster.
        let siblings = HashSet::from([id(5)]);
        assert_eq!(OWN.writer(&record(4, 5, 8), &dead, &siblings), Writer::Ours);
        assert_eq!(OWN.writer(&record(4, 5, 8), &[], &siblings), Writer::Ours);
        let unknown = WriterIdentity { machine: Uuid::ZERO, ..OWN };
        assert_eq!(unknown.writer(&record(1, 7, 0), &[], &none), Writer::Former);
    }

    /// A process that checks a record of a former start every 30 seconds, until it may replace it
    /// or for ten minutes.
    struct Waiting {
        own: Uuid,
        challenge: OwnerChallenge,
        has_replaced: bool,
    }

    impl Waiting {
        fn new(own: Uuid) -> Self {
            Self { own, challenge: OwnerChallenge::default(), has_replaced: false }
        }

        fn check(&mut self, now: Duration, found: &mut OwnerRecord) {
            let challenger = match found.challenger {
                Uuid::ZERO => Challenger::Nobody,
                challenger if challenger == self.own => Challenger::Own,
                _ => Challenger::Stranger,
            };
            match self.challenge.next_step(now, found, challenger, self.own) {
                Step::Write(left, waited) | Step::Yield(left, waited) => {
                    *found = left.clone();
                    self.challenge.wrote(now, left, waited);
                }
                Step::Replace(_) => self.has_replaced = true,
            }
        }
    }

    const EVERY: Duration = Duration::from_secs(30);

    #[test]
    fn a_write_that_loses_to_a_sibling_does_not_restart_the_wait() {
        let (mut own, mut found) = (Waiting::new(OWN.start), record(1, 7, 8));
        for check in 0..=6 {
            if check > 0 {
                own.challenge.next_step(EVERY * check, &found, Challenger::Own, OWN.start);
            }
            own.check(EVERY * check, &mut found);
        }
        assert!(own.has_replaced);
    }

    #[test]
    fn an_unanswered_challenger_takes_over() {
        let (mut own, mut found) = (Waiting::new(OWN.start), record(1, 7, 8));
        for check in 0..6 {
            own.check(EVERY * check, &mut found);
            assert!(!own.has_replaced && !own.challenge.has_other_process(), "check {check}");
        }
        own.check(EVERY * 6, &mut found);
        assert!(own.has_replaced);
    }

    /// Goal: a clone that has had its answer does not keep the original from coming back.
    #[test]
    fn a_clone_that_was_answered_lets_the_original_go_first() {
        let (mut clone, mut found) = (Waiting::new(CLONE), record(1, 7, 8));
        clone.check(EVERY, &mut found);
        assert!(!clone.challenge.has_other_process());
        found = OwnerRecord { refreshes: 1, ..record(1, 7, 8) };
        clone.check(EVERY * 2, &mut found);
        assert!(clone.challenge.has_other_process());
        // The machine of the original is started again.
        let mut original = Waiting::new(OWN.start);
        for check in 3..10 {
            original.check(EVERY * check, &mut found);
            clone.check(EVERY * check, &mut found);
        }
        assert!(
            original.has_replaced && !original.challenge.has_other_process() && !clone.has_replaced
        );
    }

    /// Goal: a challenge whose process has died does not lock the writer out forever.
    #[test]
    fn a_dead_challenger_goes_first_for_a_while_only() {
        let (mut own, mut found) = (Waiting::new(OWN.start), record(1, 7, 8));
        own.check(Duration::ZERO, &mut found);
        // The other process answers, is started again, challenges, and dies.
        found = OwnerRecord { refreshes: 1, challenger: CLONE, ..record(1, 7, 8) };
        for check in 1..=13 {
            own.check(EVERY * check, &mut found);
            assert_eq!(found.challenger == CLONE, check <= 12, "check {check}");
        }
        for check in 14..=19 {
            assert!(!own.has_replaced, "check {check}");
            own.check(EVERY * check, &mut found);
        }
        assert!(own.has_replaced);
    }

    /// Goal: when two processes start at the same time, it is impossible to tell which is the
    /// clone, and neither deletes anything.
    #[test]
    fn two_that_do_not_know_block_each_other() {
        let mut both = [Waiting::new(OWN.start), Waiting::new(CLONE)];
        let mut found = record(1, 7, 8);
        for check in 0..20 {
            both.iter_mut().for_each(|one| one.check(EVERY * check, &mut found));
        }
        assert!(both.iter().all(|one| one.challenge.has_other_process() && !one.has_replaced));
        let [mut left, _] = both;
        for check in 20..28 {
            left.check(EVERY * check, &mut found);
        }
        assert!(left.has_replaced);
    }
}
