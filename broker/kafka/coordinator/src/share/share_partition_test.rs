//! Random consumers, and leaders that die and lose their last changes.
//!
//! Delivery counts are exact, no record is delivered more often than the limit, and none again after a durable acknowledgement. When everybody
//! acknowledges, everything is finished after at least one delivery.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use strandline_metadata::records::SharePartitionRecord;

use super::*;

const LIMITS: ShareLimits = ShareLimits {
    deliveries: 3,
    records: 40,
    lock: LOCK,
    release_delay: Duration::ZERO,
    release_delay_max: Duration::ZERO,
    has_dead_letter_queue: false,
    is_ordered: false,
};
const END: i64 = 100;
const LOCK: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
enum Step {
    Fetch { member: u8, records: i64, is_exact: bool },
    Acknowledge { member: u8, code: i8 },
    Close { member: u8 },
    Pass { seconds: u64 },
    Persist,
    Compact,
    Die,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        6 => (0..3_u8, 1..20_i64, any::<bool>())
            .prop_map(|(member, records, is_exact)| Step::Fetch { member, records, is_exact }),
        6 => (0..3_u8, 0..5_i8).prop_map(|(member, code)| Step::Acknowledge { member, code }),
        1 => (0..3_u8).prop_map(|member| Step::Close { member }),
        1 => (0..40_u64).prop_map(|seconds| Step::Pass { seconds }),
        4 => Just(Step::Persist),
        1 => Just(Step::Compact),
        1 => Just(Step::Die),
    ]
}

struct World {
    partition: SharePartition,
    durable: SharePartitionRecord,
    /// Records that were acquired and not sent: they wait for a durable state.
    unsent: Vec<(u8, Acquired)>,
    has: BTreeMap<u8, Vec<Acquired>>,
    delivered: BTreeMap<i64, i16>,
    /// Accepted, not durable yet.
    accepted: Vec<Acquired>,
    finished: BTreeSet<i64>,
    /// Every fourth batch is gone.
    is_compacted: bool,
    now: Duration,
}

/// One batch of five belongs to an aborted transaction.
fn is_hidden(offset: i64) -> bool {
    (offset / 7) % 5 == 2
}

fn name(member: u8) -> Member {
    Member::new(&format!("m{member}"))
}

fn begin(limits: ShareLimits) -> SharePartition {
    SharePartition::from_record(&SharePartitionRecord::default(), limits, Duration::ZERO)
}

impl World {
    fn fetch(&mut self, member: u8, amount: AcquireLimit) {
        self.partition.expire(self.now, 0);
        self.partition.note_reader(name(member));
        let Some(from) = self.partition.fetch_offset(Some(name(member))) else {
            return;
        };
        // Batches of seven offsets.
        let batches = (0..).map(|n| (n * 7, (n * 7 + 6).min(END - 1)));
        let batches = batches.take_while(|(base, _)| *base < END).filter(|(_, last)| *last >= from);
        let batch = |(first_offset, last_offset)| ShareBatch {
            first_offset,
            last_offset,
            is_hidden: is_hidden(first_offset)
                || (self.is_compacted && (first_offset / 7) % 4 == 3),
            key: RecordKey::Unread,
        };
        let batches: Vec<_> = batches.map(batch).take(4).collect();
        let acquired = self.partition.acquire(name(member), &batches, amount);
        assert!(self.partition.to_record().runs.len() <= 40, "the state is not bounded");
        if amount.is_exact {
            assert!(acquired.iter().map(Acquired::count).sum::<i64>() <= amount.records);
        }
        let has_records = !acquired.is_empty();
        self.unsent.extend(acquired.into_iter().map(|acquired| (member, acquired)));
        assert!(self.partition.take_changed() || !has_records);
    }

    fn persist(&mut self) {
        self.durable = self.partition.to_record();
        let accepted = std::mem::take(&mut self.accepted).into_iter();
        self.finished.extend(accepted.flat_map(|a| a.first_offset..=a.last_offset));
        self.send();
    }

    fn send(&mut self) {
        for (member, acquired) in std::mem::take(&mut self.unsent) {
            for offset in acquired.first_offset..=acquired.last_offset {
                assert!(!is_hidden(offset), "offset {offset} is of an aborted transaction");
                assert!(!self.finished.contains(&offset), "offset {offset} came back");
                let count = self.delivered.entry(offset).or_default();
                *count += 1;
                assert_eq!(*count, acquired.deliveries, "offset {offset} has lost a delivery");
                assert!(*count <= LIMITS.deliveries, "offset {offset} was delivered {count} times");
            }
            self.has.entry(member).or_default().push(acquired);
        }
    }

    fn run(&mut self, step: &Step) {
        match *step {
            Step::Fetch { member, records, is_exact } => {
                self.fetch(member, AcquireLimit { records, is_exact })
            }
            Step::Acknowledge { member, code } => {
                // A consumer sends one request at a time.
                if self.unsent.iter().any(|(waiting, _)| *waiting == member) {
                    self.persist();
                }
                let kind = Acknowledgement::from_code(code).unwrap();
                for a in self.has.remove(&member).unwrap_or_default() {
                    let batch = AcknowledgedBatch::new(a.first_offset, a.last_offset, vec![kind]);
                    let done = self.partition.acknowledge(name(member), &[batch.unwrap()]);
                    let done = done.is_ok();
                    match kind {
                        Acknowledgement::Renew => self.has.entry(member).or_default().push(a),
                        Acknowledgement::Release => {}
                        _ if done => self.accepted.push(a),
                        _ => {}
                    }
                }
            }
            Step::Close { member } => {
                self.has.remove(&member);
                self.partition.release_member(name(member));
            }
            Step::Pass { seconds } => self.now += Duration::from_secs(seconds),
            Step::Persist => self.persist(),
            Step::Compact => self.is_compacted = true,
            Step::Die => {
                self.unsent.clear();
                self.accepted.clear();
                self.has.clear();
                self.partition = SharePartition::from_record(&self.durable, LIMITS, self.now);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(100, 2000), max_shrink_iters: 20_000, ..Default::default() })]

    #[test]
    fn no_record_is_lost_or_delivered_too_often(steps in prop::collection::vec(step(), 1..100)) {
        let partition = begin(LIMITS);
        let mut world = World {
            durable: partition.to_record(),
            partition,
            unsent: Vec::new(),
            has: BTreeMap::new(),
            delivered: BTreeMap::new(),
            accepted: Vec::new(),
            finished: BTreeSet::new(),
            is_compacted: false,
            now: Duration::ZERO,
        };
        for step in &steps {
            world.run(step);
        }
        world.now += LOCK * 2;
        // Some records come one by one.
        for _ in 0..400 {
            world.run(&Step::Pass { seconds: 1 });
            world.run(&Step::Fetch { member: 9, records: 50, is_exact: false });
            world.run(&Step::Persist);
            world.run(&Step::Acknowledge { member: 9, code: 1 });
        }
        let end = world.partition.start_offset();
        prop_assert!(end == END, "finished up to {end}");
        let is_gone = |offset: &i64| world.is_compacted && (offset / 7) % 4 == 3;
        let is_record = |offset: &i64| !is_gone(offset) && !is_hidden(*offset);
        for offset in (0..end).filter(is_record) {
            prop_assert!(world.delivered.contains_key(&offset), "{offset} was never delivered");
        }
    }
}

/// Ten records, of which the member has released 0 to 4 and rejected 5 to 9.
fn released_and_rejected(limits: ShareLimits) -> SharePartition {
    let mut partition = begin(limits);
    let batch = ShareBatch::new(0..10);
    let all = AcquireLimit { records: 10, is_exact: false };
    partition.acquire(name(0), &[batch], all);
    let batches = [(0, Acknowledgement::Release), (5, Acknowledgement::Reject)]
        .map(|(first, kind)| AcknowledgedBatch::new(first, first + 4, vec![kind]).unwrap());
    partition.acknowledge(name(0), &batches).unwrap();
    partition
}

#[test]
fn a_released_record_waits_for_the_delay() {
    let release_delay = Duration::from_secs(5);
    let mut partition = released_and_rejected(ShareLimits { release_delay, ..LIMITS });
    partition.expire(release_delay / 2, 0);
    assert_eq!(
        (partition.fetch_offset(None), partition.next_deadline()),
        (Some(10), Some(release_delay))
    );
    partition.expire(release_delay, 0);
    assert_eq!(partition.fetch_offset(None), Some(0));
}

#[test]
fn the_delay_doubles_with_each_delivery_up_to_its_maximum() {
    for (max, expected) in [(0, [5, 5, 5, 5]), (30, [5, 10, 20, 30])] {
        let [release_delay, release_delay_max] = [5, max].map(Duration::from_secs);
        let limits = ShareLimits { deliveries: 10, release_delay, release_delay_max, ..LIMITS };
        let mut partition = begin(limits);
        let mut now = Duration::ZERO;
        for seconds in expected {
            let one = AcquireLimit { records: 1, is_exact: true };
            partition.acquire(name(0), &[ShareBatch::new(0..1)], one);
            let release = AcknowledgedBatch::new(0, 0, vec![Acknowledgement::Release]).unwrap();
            partition.acknowledge(name(0), &[release]).unwrap();
            partition.expire(now, 0);
            now += Duration::from_secs(seconds);
            assert_eq!(partition.next_deadline(), Some(now));
            partition.expire(now, 0);
        }
    }
}

#[test]
fn dead_records_outlive_the_leader_and_the_log() {
    let limits = ShareLimits { has_dead_letter_queue: true, ..LIMITS };
    let mut partition = SharePartition::from_record(
        &released_and_rejected(limits).to_record(),
        limits,
        Duration::ZERO,
    );
    partition.expire(Duration::ZERO, 20);
    let dead = partition.dead_records();
    assert_eq!(dead, [DeadRecords { offsets: 5..10, deliveries: 1, failure: Failure::Rejected }]);
    assert_eq!(partition.start_offset(), 5);
    partition.finish_dead(&dead);
    assert_eq!((partition.start_offset(), partition.dead_records()), (20, vec![]));
}

#[test]
fn a_gap_of_more_than_32_bits_is_stored_whole() {
    const AFTER: i64 = 5_000_000_000;
    let mut partition = begin(LIMITS);
    let batches = [ShareBatch::new(0..1), ShareBatch::hidden(1..AFTER)];
    partition.acquire(name(0), &batches, AcquireLimit { records: 10, is_exact: false });
    let stored = partition.to_record().runs;
    assert_eq!(stored.iter().map(|run| i64::from(run.count)).sum::<i64>(), AFTER);
}

#[test]
fn a_delay_outlasts_the_leader_even_if_the_next_clock_is_behind() {
    let [delay, day] = [3600, 86_400].map(Duration::from_secs);
    let limits = ShareLimits { release_delay: delay, ..LIMITS };
    let mut partition = begin(limits);
    partition.expire(day, 0);
    partition.acquire(
        name(0),
        &[ShareBatch::new(0..1)],
        AcquireLimit { records: 1, is_exact: true },
    );
    acknowledge(&mut partition, 0, 0, Acknowledgement::Release);
    for (now, end) in [(day + delay / 2, day + delay), (Duration::ZERO, delay)] {
        let mut next = SharePartition::from_record(&partition.to_record(), limits, now);
        next.expire(now, 0);
        assert_eq!((next.fetch_offset(None), next.next_deadline()), (Some(1), Some(end)));
    }
}

fn acknowledge(partition: &mut SharePartition, member: u8, offset: i64, kind: Acknowledgement) {
    let batch = AcknowledgedBatch::new(offset, offset, vec![kind]).unwrap();
    partition.acknowledge(name(member), &[batch]).unwrap();
}

#[test]
fn a_released_record_waits_a_little_for_another_reader() {
    let (mut partition, one) = (begin(LIMITS), AcquireLimit { records: 1, is_exact: true });
    let mut fail = |reader: u8| {
        partition.note_reader(name(reader));
        partition.note_reader(name(0));
        assert_eq!(partition.acquire(name(0), &[ShareBatch::new(0..1)], one).len(), 1);
        acknowledge(&mut partition, 0, 0, Acknowledgement::Release);
        [0, 1].map(|member| partition.fetch_offset(Some(name(member))))
    };
    assert_eq!(fail(0), [Some(0), Some(0)]);
    assert_eq!(fail(1), [Some(1), Some(0)]);
    assert!(partition.acquire(name(0), &[ShareBatch::new(0..1)], one).is_empty());
    partition.expire(partition.next_deadline().unwrap(), 0);
    assert_eq!(partition.fetch_offset(Some(name(0))), Some(0));
}

/// One key waits for its retry, and its records alternate with finished ones.
#[test]
fn the_size_of_a_write_does_not_depend_on_the_window() {
    let changed_runs = |window: i64| {
        let release_delay = Duration::from_secs(3600);
        let mut partition =
            begin(ShareLimits { records: window, is_ordered: true, release_delay, ..LIMITS });
        let key = |offset: i64| RecordKey::Hash((offset % 2 * offset).unsigned_abs());
        let record =
            |offset| ShareBatch { key: key(offset), ..ShareBatch::new(offset..offset + 1) };
        let (batches, all) = (
            Vec::from_iter((0..window).map(record)),
            AcquireLimit { records: window, is_exact: true },
        );
        partition.acquire(name(0), &batches, all);
        acknowledge(&mut partition, 0, 0, Acknowledgement::Release);
        let accepted = (3..window)
            .step_by(2)
            .map(|at| AcknowledgedBatch::new(at, at, vec![Acknowledgement::Accept]));
        partition.acknowledge(name(0), &accepted.map(Result::unwrap).collect::<Vec<_>>()).unwrap();
        let before = partition.to_record();
        assert!(before.runs.len() as i64 >= window - 1);
        acknowledge(&mut partition, 0, 1, Acknowledgement::Accept);
        partition.to_record().changes_since(&before).len()
    };
    assert_eq!([200, 2000].map(changed_runs), [1, 1]);
}

#[test]
fn the_gap_of_a_restore_does_not_fill_the_window() {
    let (mut partition, all) = (begin(LIMITS), AcquireLimit { records: 100, is_exact: true });
    partition.acquire(name(0), &[ShareBatch::new(0..1), ShareBatch::hidden(1..100_000)], all);
    assert_eq!(partition.fetch_offset(None), Some(100_000));
    let acquired = partition.acquire(name(0), &[ShareBatch::new(100_000..100_100)], all);
    assert_eq!((acquired[0].count(), partition.runs_max()), (39, 40));
}

#[test]
fn a_skipped_record_is_given_up_without_the_others() {
    let limits = ShareLimits { has_dead_letter_queue: true, ..LIMITS };
    let (mut partition, three) = (begin(limits), AcquireLimit { records: 3, is_exact: true });
    partition.acquire(name(0), &[ShareBatch::new(0..3)], three);
    let skips = [1, 7, 7, 40].map(|offset| partition.repair(offset, Repair::Skip));
    let refusals = [RepairError::Abandoned, RepairError::BeyondWindow].map(Err);
    assert_eq!(skips, [Ok(Repaired::AfterLock), Ok(Repaired::Now), refusals[0], refusals[1]]);
    let release = AcknowledgedBatch::new(0, 2, vec![Acknowledgement::Release]).unwrap();
    partition.acknowledge(name(0), &[release]).unwrap();
    let dead: Vec<_> = partition.dead_records().into_iter().map(|it| it.offsets).collect();
    assert_eq!(dead, [1..2, 7..8]);
}
