//! Random consumers, and leaders that die and lose their last changes.
//!
//! No record is delivered more often than the limit, and none again after a durable acknowledgement. When everybody
//! acknowledges, everything is finished after at least one delivery.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use proptest::prelude::*;
use strandline_metadata::records::SharePartitionRecord;
use strandline_protocol::codec::StrBytes;

use super::*;

const LIMITS: ShareLimits = ShareLimits {
    deliveries: 3,
    records: 40,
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
    is_changed: bool,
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

fn name(member: u8) -> StrBytes {
    format!("m{member}").into()
}

impl World {
    fn fetch(&mut self, member: u8, amount: AcquireLimit) {
        self.partition.expire(self.now, 0);
        let Some(from) = self.partition.fetch_offset() else {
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
        let until = self.now + LOCK;
        let acquired = self.partition.acquire(&name(member), until, &batches, amount);
        assert!(self.partition.to_record().runs.len() <= 40, "the state is not bounded");
        if amount.is_exact {
            assert!(acquired.iter().map(Acquired::count).sum::<i64>() <= amount.records);
        }
        self.unsent.extend(acquired.into_iter().map(|acquired| (member, acquired)));
        self.is_changed |= self.partition.take_changed();
        if !self.is_changed {
            self.send();
        }
    }

    fn persist(&mut self) {
        self.durable = self.partition.to_record();
        self.is_changed = false;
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
                    let until = self.now + LOCK;
                    let done = self.partition.acknowledge(&name(member), &[batch.unwrap()], until);
                    let done = done.is_ok();
                    self.is_changed |= self.partition.take_changed();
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
                self.partition.release_member(&name(member));
            }
            Step::Pass { seconds } => self.now += Duration::from_secs(seconds),
            Step::Persist => self.persist(),
            Step::Compact => self.is_compacted = true,
            Step::Die => {
                self.unsent.clear();
                self.accepted.clear();
                self.is_changed = false;
                self.has.clear();
                self.partition = SharePartition::from_record(&self.durable, LIMITS);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(100, 2000), max_shrink_iters: 20_000, ..Default::default() })]

    #[test]
    fn no_record_is_lost_or_delivered_too_often(steps in prop::collection::vec(step(), 1..100)) {
        let partition = SharePartition::from_record(&SharePartitionRecord::default(), LIMITS);
        let mut world = World {
            durable: partition.to_record(),
            partition,
            unsent: Vec::new(),
            is_changed: false,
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
    let mut partition = SharePartition::from_record(&SharePartitionRecord::default(), limits);
    let batch = ShareBatch::new(0..10);
    let all = AcquireLimit { records: 10, is_exact: false };
    partition.acquire(&"m".into(), Duration::MAX, &[batch], all);
    let batches = [(0, Acknowledgement::Release), (5, Acknowledgement::Reject)]
        .map(|(first, kind)| AcknowledgedBatch::new(first, first + 4, vec![kind]).unwrap());
    partition.acknowledge("m", &batches, Duration::MAX).unwrap();
    partition
}

#[test]
fn a_released_record_waits_for_the_delay() {
    let release_delay = Duration::from_secs(5);
    let mut partition = released_and_rejected(ShareLimits { release_delay, ..LIMITS });
    partition.expire(release_delay / 2, 0);
    assert_eq!(
        (partition.fetch_offset(), partition.next_deadline()),
        (Some(10), Some(release_delay))
    );
    partition.expire(release_delay, 0);
    assert_eq!(partition.fetch_offset(), Some(0));
}

#[test]
fn the_delay_doubles_with_each_delivery_up_to_its_maximum() {
    for (max, expected) in [(0, [5, 5, 5, 5]), (30, [5, 10, 20, 30])] {
        let [release_delay, release_delay_max] = [5, max].map(Duration::from_secs);
        let limits = ShareLimits { deliveries: 10, release_delay, release_delay_max, ..LIMITS };
        let mut partition = SharePartition::from_record(&SharePartitionRecord::default(), limits);
        let mut now = Duration::ZERO;
        for seconds in expected {
            let one = AcquireLimit { records: 1, is_exact: true };
            partition.acquire(&"m".into(), Duration::MAX, &[ShareBatch::new(0..1)], one);
            let release = AcknowledgedBatch::new(0, 0, vec![Acknowledgement::Release]).unwrap();
            partition.acknowledge("m", &[release], Duration::MAX).unwrap();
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
    let mut partition =
        SharePartition::from_record(&released_and_rejected(limits).to_record(), limits);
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
    let mut partition = SharePartition::from_record(&SharePartitionRecord::default(), LIMITS);
    let batches = [ShareBatch::new(0..1), ShareBatch::hidden(1..AFTER)];
    partition.acquire(&"m".into(), LOCK, &batches, AcquireLimit { records: 10, is_exact: false });
    let stored = partition.to_record().runs;
    assert_eq!(stored.iter().map(|run| i64::from(run.count)).sum::<i64>(), AFTER);
}
