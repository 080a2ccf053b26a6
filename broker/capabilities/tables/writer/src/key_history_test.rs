//! Random histories of one key, with wrong clocks, repeated events, rejected records and compaction.

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::key_history::{KeyHistory, KeyState};
use crate::risks::{Risks, is_below};
use crate::row_key::RowKey;
use crate::version::{Kind, LogPoint, Version};

const KEY: RowKey = RowKey(u128::MAX);
const PARTITIONS: usize = 3;
const SEEDS: u64 = 20_000;

/// With whether the table accepts it.
type Record = (KeyState, bool);

#[derive(Debug, Clone, Default)]
struct Table {
    history: KeyHistory,
    state: Option<KeyState>,
}

impl Table {
    fn read(mut self, records: &[Record]) -> Self {
        for (record, is_valid) in records {
            if *is_valid {
                let next = self.history.apply((KEY, *record), self.state, Some(false)).unwrap();
                self.state = next.or(self.state);
            } else if let Some(KeyState { version, .. }) = self.state
                && version.partition == record.version.partition
            {
                self.history.risks.reject(KEY, version);
            }
        }
        self
    }

    fn row(&self) -> Option<(i32, i64)> {
        self.state.filter(|state| state.has_row).map(|state| state.version.place())
    }
}

fn ends(records: &[Record]) -> [i64; PARTITIONS] {
    let mut ends = [0; PARTITIONS];
    records.iter().for_each(|(of, _)| ends[of.version.partition as usize] = of.version.offset + 1);
    ends
}

/// Each fault has the probability `faults`.
fn written(rng: &mut SmallRng, faults: f64) -> Vec<Record> {
    let (is_mirror, mut records) = (rng.random(), Vec::new());
    for now in 1..rng.random_range(2..9) {
        let (partition, has_row) = (rng.random_range(0..PARTITIONS), rng.random_bool(0.6));
        let [timestamp_ms, time_ms] =
            [(); 2].map(|()| if rng.random_bool(faults) { rng.random_range(1..9) } else { now });
        let mut write = |source: LogPoint, is_valid| {
            let (offset, partition) = (ends(&records)[partition], partition as i32);
            let version = Version {
                partition,
                offset,
                is_event: source.is_known(),
                source,
                timestamp_ms,
                has_inherited: false,
            };
            records.push((KeyState { version, has_row }, is_valid));
        };
        let is_valid = !has_row || !rng.random_bool(faults);
        if is_mirror && (has_row || rng.random_bool(0.7)) {
            let kind = if has_row { Kind::Write } else { Kind::Deletion };
            write(LogPoint { position: time_ms as u128, time_ms, kind }, is_valid);
        }
        if !is_mirror || !has_row {
            write(LogPoint::default(), is_valid);
        }
    }
    records
}

/// Another order of reading the partitions.
fn shuffled(rng: &mut SmallRng, records: &[Record]) -> Vec<Record> {
    let (mut left, mut read) = (records.to_vec(), Vec::new());
    while !left.is_empty() {
        let partition = rng.random_range(0..PARTITIONS as i32);
        let first = left.iter().position(|(of, _)| of.version.partition == partition);
        read.extend(first.map(|at| left.remove(at)));
    }
    read
}

fn compacted(rng: &mut SmallRng, records: &[Record]) -> Vec<Record> {
    let starts = ends(records).map(|end| rng.random_range(0..end.max(1)));
    let left = records.iter().filter(|(of, _)| !is_below(of.version.place(), &starts));
    shuffled(rng, &left.copied().collect::<Vec<_>>())
}

#[test]
fn a_rebuild_changes_only_keys_at_risk() {
    let mut changed = 0;
    for seed in 0..SEEDS {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let records = written(rng, 0.25);
        let records = shuffled(rng, &records);
        let (table, left) = (Table::default().read(&records), compacted(rng, &records));
        if Table::default().read(&left).row() != table.row() {
            assert!(!table.history.risks.is_empty(), "{seed}: {records:?}\n{left:?}");
            changed += 1;
        }
    }
    assert!(changed > SEEDS / 100, "only {changed} rebuilds differ");
}

#[test]
fn a_rewind_that_is_allowed_gives_the_former_row() {
    for seed in 0..SEEDS {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let records = written(rng, 0.25);
        let (kept, lost) = records.split_at(rng.random_range(0..=records.len()));
        let (former, ends) = (Table::default().read(kept), ends(kept));
        let mut table = former.clone().read(lost);
        let stored = serde_json::to_string(&table.history).unwrap();
        table.history = serde_json::from_str(&stored).unwrap();
        if table.history.risks.can_rewind(&ends) {
            table.history.rewind(&ends);
            table.state = table.state.filter(|state| is_below(state.version.place(), &ends));
            let left = compacted(rng, kept);
            assert_eq!(table.read(&left).row(), former.row(), "{seed}: {records:?}\n{left:?}");
        }
    }
}

#[test]
fn valid_records_in_order_carry_no_risk_and_end_any() {
    for seed in 0..SEEDS {
        let rng = &mut SmallRng::seed_from_u64(seed);
        let (orderly, faulty) = (written(rng, 0.0), written(rng, 0.5));
        assert!(
            Table::default().read(&compacted(rng, &orderly)).history.risks.is_empty(),
            "{seed}"
        );
        let version = Version { offset: 99, timestamp_ms: 99, ..Version::default() };
        let last = (KeyState { version, has_row: false }, true);
        assert!(Table::default().read(&faulty).read(&[last]).history.risks.is_empty(), "{seed}");
    }
}

#[test]
fn keys_beyond_the_limit_stay_at_risk() {
    let (mut risks, version) = (Risks::default(), Version::default());
    (0..10_000).for_each(|key| risks.reject(RowKey(key), version));
    assert!(serde_json::to_string(&risks).unwrap().len() < 20_000);
    (0..9_999).for_each(|key| risks.observe((RowKey(key), version), [None, Some(version)], true));
    assert!(!risks.is_empty() && !risks.can_rewind(&[1]) && risks.note().is_some());
}
