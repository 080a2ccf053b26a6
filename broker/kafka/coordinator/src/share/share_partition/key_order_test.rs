//! Random workers on a log that is compacted and trimmed, under leaders that die and lack memory. The order is turned
//! on at some point. From then on no record overtakes an unfinished one of its key, every read makes
//! progress, and in the end all records are finished.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use strandline_metadata::records::SharePartitionRecord;

use super::*;
use crate::share::{AcknowledgedBatch, Acknowledgement, AcquireLimit, Member, ShareLimits};

const LIMITS: ShareLimits = ShareLimits {
    deliveries: 4,
    records: 30,
    lock: LOCK,
    release_delay: Duration::from_secs(5),
    release_delay_max: Duration::from_secs(15),
    has_dead_letter_queue: true,
    is_ordered: true,
};
const END: i64 = 80;
const BATCH: i64 = 5;
const LOCK: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
enum Step {
    Fetch { member: u8, records: i64, batches: usize },
    Acknowledge { member: u8, code: i8 },
    Pass { seconds: u64 },
    WriteDeadLetters,
    Compact { offset: i64 },
    Trim { offsets: i64 },
    Afford { records: i64 },
    Die,
    TurnOn,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => (0..3_u8, 1..9_i64, 1..5_usize)
            .prop_map(|(member, records, batches)| Step::Fetch { member, records, batches }),
        10 => (0..3_u8, 1..5_i8).prop_map(|(member, code)| Step::Acknowledge { member, code }),
        3 => (0..40_u64).prop_map(|seconds| Step::Pass { seconds }),
        2 => Just(Step::WriteDeadLetters),
        3 => (0..END).prop_map(|offset| Step::Compact { offset }),
        1 => (0..4_i64).prop_map(|offsets| Step::Trim { offsets }),
        1 => (1..40_i64).prop_map(|records| Step::Afford { records }),
        1 => Just(Step::Die),
        3 => Just(Step::TurnOn),
    ]
}

struct World {
    partition: SharePartition,
    /// The records that the log has, with their keys.
    log: BTreeMap<i64, RecordKey>,
    log_start: i64,
    has: BTreeMap<u8, Vec<i64>>,
    delivered: BTreeSet<i64>,
    /// Accepted, or in the dead-letter queue.
    finished: BTreeSet<i64>,
    now: Duration,
}

fn is_unreadable(offset: i64) -> bool {
    offset / BATCH % 7 == 4
}

impl World {
    fn new(keys: &[u64]) -> Self {
        let key = |(offset, key): (i64, &u64)| match key {
            _ if is_unreadable(offset) => (offset, RecordKey::Unreadable),
            0 => (offset, RecordKey::Null),
            _ => (offset, RecordKey::Hash(*key)),
        };
        let limits = ShareLimits { is_ordered: false, ..LIMITS };
        Self {
            partition: SharePartition::from_record(
                &SharePartitionRecord::default(),
                limits,
                Duration::ZERO,
            ),
            log: (0..).zip(keys).map(key).collect(),
            log_start: 0,
            has: BTreeMap::new(),
            delivered: BTreeSet::new(),
            finished: BTreeSet::new(),
            now: Duration::ZERO,
        }
    }

    /// What a broker finds in some batches from this offset on.
    fn read(&self, from: i64, batches: usize) -> Vec<ShareBatch> {
        let wanted = self.partition.wanted_keys();
        let is_wanted = |offset: i64| wanted.iter().any(|range| range.contains(&offset));
        let parts = |first: i64| -> Vec<ShareBatch> {
            let mut offsets = first..first + BATCH;
            if is_unreadable(first) && offsets.clone().any(is_wanted) {
                return vec![ShareBatch { key: RecordKey::Unreadable, ..ShareBatch::new(offsets) }];
            }
            let part = |offset: i64| match self.log.get(&offset) {
                _ if !is_wanted(offset) => ShareBatch::new(offset..offset + 1),
                Some(key) => ShareBatch { key: *key, ..ShareBatch::new(offset..offset + 1) },
                None => ShareBatch::hidden(offset..offset + 1),
            };
            offsets.by_ref().map(part).collect()
        };
        (from / BATCH..END / BATCH).take(batches).flat_map(|number| parts(number * BATCH)).collect()
    }

    fn fetch(&mut self, member: u8, records: i64, batches: usize) {
        let id = Member::new(&member.to_string());
        self.partition.note_reader(id);
        let Some(from) = self.partition.fetch_offset(Some(id)).filter(|from| *from < END) else {
            return;
        };
        assert!(from >= self.log_start, "the log no longer has offset {from}");
        let (batches, amount) =
            (self.read(from, batches), AcquireLimit { records, is_exact: true });
        let acquired = self.partition.acquire(id, &batches, amount);
        let offsets: Vec<_> =
            acquired.iter().flat_map(|it| it.first_offset..=it.last_offset).collect();
        if self.partition.is_ordered() {
            assert!(
                !offsets.is_empty() || self.partition.fetch_offset(Some(id)) != Some(from),
                "it spins"
            );
            for offset in &offsets {
                let key = self.log[offset];
                let is_before = |(earlier, other): (&i64, &RecordKey)| {
                    let has_order = match [key, *other] {
                        [RecordKey::Unreadable, _] | [_, RecordKey::Unreadable] => true,
                        _ => key == *other && key != RecordKey::Null,
                    };
                    has_order && !self.finished.contains(earlier)
                };
                let overtaken = self.log.range(..offset).find(|entry| is_before(*entry));
                assert_eq!(overtaken, None, "offset {offset} was delivered");
            }
        }
        self.delivered.extend(&offsets);
        self.has.entry(member).or_default().extend(offsets);
    }

    fn run(&mut self, step: &Step) {
        self.partition.expire(self.now, self.log_start);
        match *step {
            Step::Fetch { member, records, batches } => self.fetch(member, records, batches),
            Step::Acknowledge { member, code } => {
                let kind = Acknowledgement::from_code(code).unwrap();
                for offset in self.has.remove(&member).unwrap_or_default() {
                    let batch = AcknowledgedBatch::new(offset, offset, vec![kind]).unwrap();
                    let done =
                        self.partition.acknowledge(Member::new(&member.to_string()), &[batch]);
                    if done.is_ok() && kind == Acknowledgement::Accept {
                        self.finished.insert(offset);
                    }
                }
            }
            Step::Pass { seconds } => self.now += Duration::from_secs(seconds),
            Step::WriteDeadLetters => {
                let dead = self.partition.dead_records();
                self.finished.extend(dead.iter().flat_map(|it| it.offsets.clone()));
                self.partition.finish_dead(&dead);
            }
            Step::Compact { offset } if is_unreadable(offset) => {}
            Step::Compact { offset } => drop(self.log.remove(&offset)),
            Step::Trim { offsets } => {
                self.log_start = (self.log_start + offsets).min(END);
                self.log = self.log.split_off(&self.log_start);
            }
            Step::Afford { records } => self.partition.set_affordable(records),
            Step::Die => {
                let (record, limits) = (self.partition.to_record(), self.partition.limits);
                self.partition = SharePartition::from_record(&record, limits, self.now);
            }
            Step::TurnOn => self.partition.set_limits(LIMITS),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(200, 5000), ..Default::default() })]

    #[test]
    fn no_record_overtakes_its_key_and_all_are_finished(
        keys in prop::collection::vec(0..5_u64, 80),
        steps in prop::collection::vec(step(), 1..150),
    ) {
        let mut world = World::new(&keys);
        for step in steps.iter().chain(&[Step::TurnOn, Step::Pass { seconds: 60 }]) {
            world.run(step);
        }
        for _ in 0..3 * END {
            world.run(&Step::Pass { seconds: 1 });
            world.run(&Step::Fetch { member: 9, records: 8, batches: 2 });
            world.run(&Step::Acknowledge { member: 9, code: 1 });
            world.run(&Step::WriteDeadLetters);
        }
        prop_assert_eq!(world.partition.start_offset(), END);
        prop_assert!(world.log.keys().all(|offset| world.delivered.contains(offset)));
    }
}

#[test]
fn other_keys_continue_beside_a_slow_one_until_the_window_ends() {
    // Every tenth record has the key of the first.
    let keys: Vec<_> = (0..80).map(|offset| 1 + offset % 10).collect();
    let mut world = World::new(&keys);
    world.log.retain(|offset, _| *offset < 20);
    world.run(&Step::TurnOn);
    world.run(&Step::Fetch { member: 0, records: 1, batches: 4 });
    let held = |waiting, is_window_full| {
        Some(Hold { offset: 0, deliveries: 1, waiting, is_window_full, ..Hold::default() })
    };
    assert_eq!(world.partition.hold(), held(1, false));
    for _ in 0..4 {
        world.run(&Step::Fetch { member: 1, records: 100, batches: 4 });
        world.run(&Step::Acknowledge { member: 1, code: 1 });
    }
    assert_eq!(world.finished, (0..20).filter(|offset| offset % 10 != 0).collect());
    // The unreadable batch at offset 20 waits too.
    assert_eq!(world.partition.hold(), held(6, true));
}

#[test]
fn a_new_leader_keeps_a_key_held_and_takes_the_acknowledgement() {
    let mut world = World::new(&[1; 80]);
    let fetch = Step::Fetch { member: 0, records: 9, batches: 2 };
    let accept = Step::Acknowledge { member: 0, code: 1 };
    let other = Step::Fetch { member: 1, records: 9, batches: 2 };
    for step in [&Step::TurnOn, &fetch, &Step::Die, &other] {
        world.run(step);
    }
    assert_eq!(world.partition.hold().map(|it| (it.offset, it.deliveries)), Some((0, 1)));
    assert!(world.has[&1].is_empty());
    for step in [&accept, &Step::Die, &fetch] {
        world.run(step);
    }
    assert_eq!(world.partition.hold().map(|it| (it.offset, it.deliveries)), Some((1, 1)));
}

#[test]
fn the_memory_of_a_window_follows_what_is_affordable() {
    let mut world = World::new(&Vec::from_iter(1..81));
    for step in [Step::TurnOn, Step::Afford { records: 7 }] {
        world.run(&step);
    }
    world.run(&Step::Fetch { member: 0, records: 100, batches: 4 });
    assert_eq!((world.partition.runs.len(), world.partition.runs_max()), (7, 7));
    assert_eq!(world.partition.awaited_for(Member::new("0")), Some(Duration::ZERO));
    assert_eq!(world.partition.awaited_for(Member::new("1")), None);
}
