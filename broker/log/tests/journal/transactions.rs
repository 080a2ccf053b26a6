//! Goal: last stable offset, open transactions and aborted transactions are those that the batches of the log define
//! (I17), whatever was truncated, dropped, copied forward or recovered meanwhile.
//! Method: random transactions of three producers on the simulated disk, whose files are emptied and copied because of a
//! neighbour, against a list of everything that the log should hold.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::prelude::*;
use strandline_log::disk::sim::SimDisk;
use strandline_log::{
    AbortedTransaction, AppendError, AppendOrigin, Journal, PartitionLog, PartitionLogOptions,
    TransactionEnd,
};

use crate::support::*;

const PRODUCERS: usize = 3;

#[derive(Clone, Debug)]
enum Op {
    Write {
        producer: usize,
        payload: usize,
    },
    End {
        producer: usize,
        committed: bool,
    },
    /// A batch of another partition, most of which goes again.
    Neighbour,
    Maintain,
    /// The active segment is closed, by a leader or a follower.
    Roll {
        follows: bool,
    },
    /// The producers at the end of one of the last segments are asked for.
    Upload {
        back: usize,
    },
    Restart,
    /// The last batches are cut off.
    Truncate {
        batches: usize,
    },
    /// The log begins later.
    Start {
        batches: usize,
    },
}

fn op() -> impl Strategy<Value = Op> {
    let producer = || 0..PRODUCERS;
    prop_oneof![
        8 => (producer(), 20..3000_usize).prop_map(|(producer, payload)| Op::Write { producer, payload }),
        5 => (producer(), any::<bool>()).prop_map(|(producer, committed)| Op::End { producer, committed }),
        16 => Just(Op::Neighbour),
        4 => Just(Op::Maintain),
        3 => any::<bool>().prop_map(|follows| Op::Roll { follows }),
        3 => (0..3_usize).prop_map(|back| Op::Upload { back }),
        1 => Just(Op::Restart),
        1 => (0..6_usize).prop_map(|batches| Op::Truncate { batches }),
        1 => (0..6_usize).prop_map(|batches| Op::Start { batches }),
    ]
}

/// A batch with one offset, the epoch of its producer, and the end of a transaction if it is one.
#[derive(Clone, Copy, Debug)]
struct Entry {
    producer: usize,
    epoch: i16,
    end: Option<bool>,
}

/// What the log should hold; the offset of an entry is its position.
#[derive(Debug, Default)]
struct Model {
    entries: Vec<Entry>,
}

#[derive(Debug, Default)]
struct Derived {
    /// First offset, by producer.
    open: BTreeMap<usize, i64>,
    aborted: Vec<AbortedTransaction>,
}

impl Model {
    fn derive(&self) -> Derived {
        let mut derived = Derived::default();
        for (offset, entry) in (0..).zip(&self.entries) {
            match entry.end {
                None => drop(derived.open.entry(entry.producer).or_insert(offset)),
                Some(committed) => {
                    let first = derived.open.remove(&entry.producer);
                    derived.aborted.extend(first.filter(|_| !committed).map(|first_offset| {
                        let producer_id = id(entry.producer);
                        AbortedTransaction { producer_id, first_offset, last_offset: offset }
                    }));
                }
            }
        }
        derived
    }

    /// Epoch and next sequence.
    fn next(&self, producer: usize) -> (i16, i32) {
        let own = || self.entries.iter().rev().filter(|entry| entry.producer == producer);
        let epoch = own().next().map_or(0, |entry| entry.epoch);
        let of_epoch = own().take_while(|entry| entry.epoch == epoch && entry.end.is_none());
        (epoch, i32::try_from(of_epoch.count()).unwrap())
    }
}

fn id(producer: usize) -> i64 {
    i64::try_from(producer).unwrap() + 100
}

/// Proof that a transaction is ongoing. Here, too, each has an epoch of its own.
fn ongoing(index: i64) -> AppendOrigin {
    AppendOrigin::Transaction { index, begins_at_zero: true }
}

struct World {
    disk: SimDisk,
    journal: Option<Arc<Journal>>,
    log: Option<Arc<PartitionLog>>,
    model: Model,
    /// Leader epoch, and the index of the last decision.
    epoch: i32,
    index: i64,
    neighbours: u64,
}

impl World {
    fn new() -> Self {
        let disk = SimDisk::new(3, 8 << 20);
        let mut world = Self {
            disk,
            journal: None,
            log: None,
            model: Model::default(),
            epoch: 1,
            index: 0,
            neighbours: 0,
        };
        world.open();
        world
    }

    fn open(&mut self) {
        let (journal, report) = open(&self.disk, sim_options());
        assert!(!report.is_damaged(), "{report:?}");
        let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
        (self.journal, self.log) = (Some(journal), Some(log));
    }

    fn journal(&self) -> &Journal {
        self.journal.as_ref().unwrap()
    }

    fn log(&self) -> &PartitionLog {
        self.log.as_ref().unwrap()
    }

    fn run(&mut self, op: &Op) {
        match *op {
            Op::Write { producer, payload } => self.write(producer, payload),
            Op::End { producer, committed } => self.end(producer, committed),
            Op::Neighbour => {
                self.neighbours += 1;
                let partition = if self.neighbours.is_multiple_of(6) { 2 } else { 1 };
                let options = PartitionLogOptions::default();
                let log = self.journal().create_log(tp(partition), options).unwrap();
                let b = batch(Spec { payload: 7000, ..Spec::default() });
                log.append(b, 1, AppendOrigin::Client, None).unwrap();
                log.flush().unwrap();
                if partition == 1 && self.neighbours.is_multiple_of(10) {
                    log.set_log_start_offset(log.log_end_offset(), self.neighbours).unwrap();
                }
            }
            Op::Maintain => drop((0..20).take_while(|_| self.journal().maintain()).count()),
            Op::Roll { follows } => {
                if follows {
                    self.log().follow();
                }
                self.log().roll();
                self.log().lead(self.epoch);
            }
            Op::Upload { back } => {
                self.journal().flush().unwrap();
                if let Some(segment) = self.log().sealed_segments().iter().nth_back(back) {
                    let replayed = self.log().checkpoint(segment.end_offset()).unwrap().producers;
                    assert_eq!(segment.producers().unwrap(), replayed);
                }
            }
            Op::Restart => {
                self.journal().flush().unwrap();
                (self.journal, self.log) = (None, None);
                self.disk.crash();
                self.open();
            }
            Op::Truncate { batches } => {
                self.journal().flush().unwrap();
                let start = usize::try_from(self.log().local_log_start_offset()).unwrap();
                let end = self.model.entries.len().saturating_sub(batches).max(start);
                self.epoch += 1;
                self.log().truncate(i64::try_from(end).unwrap(), self.epoch).unwrap();
                self.log().lead(self.epoch);
                self.model.entries.truncate(end);
            }
            Op::Start { batches } => {
                self.journal().flush().unwrap();
                let end = self.log().log_end_offset();
                let start = end - i64::try_from(batches).unwrap();
                // What is not stable is never dropped.
                let start = start.min(self.log().last_stable_offset());
                if start > self.log().log_start_offset() {
                    self.log().set_log_start_offset(start, 1).unwrap();
                }
            }
        }
        self.check();
    }

    fn write(&mut self, producer: usize, payload: usize) {
        let (epoch, sequence) = self.model.next(producer);
        let b = batch(Spec {
            payload,
            producer: (id(producer), epoch, sequence),
            transactional: true,
            ..Spec::default()
        });
        let append = |origin| self.log().append(b.clone(), self.epoch, origin, None);
        let is_open = self.model.derive().open.contains_key(&producer);
        if !is_open {
            let refused = Err(AppendError::NoTransaction(id(producer)));
            assert_eq!(append(AppendOrigin::Client), refused);
            let known = self.log().producers();
            let known = known.iter().find(|state| state.producer_id == id(producer));
            if let Some(decided) = known.map(|state| state.decision_index).filter(|at| *at >= 0) {
                // Proof from before the last decision is none.
                assert_eq!(append(ongoing(decided - 1)), refused);
            }
        }
        let origin = if is_open { AppendOrigin::Client } else { ongoing(self.index) };
        let appended = append(origin).unwrap();
        assert_eq!(appended.base_offset, i64::try_from(self.model.entries.len()).unwrap());
        assert!(append(AppendOrigin::Client).unwrap().duplicate);
        self.model.entries.push(Entry { producer, epoch, end: None });
    }

    fn end(&mut self, producer: usize, committed: bool) {
        self.index += 1;
        let epoch = self.model.next(producer).0 + 1;
        let end = TransactionEnd {
            producer_id: id(producer),
            producer_epoch: epoch,
            committed,
            coordinator_epoch: 1,
            decision_index: Some(self.index),
        };
        let written = self.log().end_transaction(&end, self.epoch).unwrap();
        assert!(!written.duplicate);
        self.model.entries.push(Entry { producer, epoch, end: Some(committed) });
        let again = self.log().end_transaction(&end, self.epoch).unwrap();
        assert!(again.duplicate);
        assert_eq!(again.end_offset, written.end_offset);
    }

    fn check(&self) {
        let (log, derived) = (self.log(), self.model.derive());
        let end = i64::try_from(self.model.entries.len()).unwrap();
        assert_eq!(log.log_end_offset(), end);
        self.journal().flush().unwrap();
        let _ = log.high_watermark_advanced(end);
        let oldest = derived.open.values().min().copied().unwrap_or(end);
        assert_eq!(log.last_stable_offset_at(end), oldest.max(log.log_start_offset()));
        let open: BTreeMap<usize, i64> = log
            .producers()
            .iter()
            .filter_map(|p| {
                let producer = usize::try_from(p.producer_id - 100).unwrap();
                Some((producer, p.transaction_first_offset?))
            })
            .collect();
        assert_eq!(open, derived.open);
        let start = log.local_log_start_offset();
        for (from, to) in [(start, end), (start, start + 3), (end - 3, end - 1)] {
            let from = from.max(start);
            let touches = |t: &&AbortedTransaction| t.first_offset < to && t.last_offset >= from;
            let wanted: Vec<_> = derived.aborted.iter().filter(touches).copied().collect();
            let (found, searched_from) = log.aborted_transactions(from, to).unwrap();
            assert_eq!(found, wanted, "[{from}, {to})");
            assert_eq!(searched_from, log.local_log_start_offset());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: strandline_seeds::amount(6, 100), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn transactions_are_what_the_batches_say(ops in prop::collection::vec(op(), 1..300)) {
        let mut world = World::new();
        for op in &ops {
            world.run(op);
        }
    }
}

#[test]
fn aborted_transactions_of_the_open_file_are_found_however_many_there_are() {
    const COUNT: i64 = 6_000;
    let mut options = sim_options();
    (options.file_size_bytes, options.first_file_size_bytes) = (8 << 20, 8 << 20);
    let (journal, _) = open(&SimDisk::new(3, 64 << 20), options);
    let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
    for index in 0..COUNT {
        let epoch = i16::try_from(index).unwrap();
        let b = batch(Spec { producer: (100, epoch, 0), transactional: true, ..Spec::default() });
        let first = log.append(b, 1, ongoing(index), None).unwrap();
        let end = TransactionEnd {
            producer_id: 100,
            producer_epoch: epoch + 1,
            committed: false,
            coordinator_epoch: 1,
            decision_index: Some(index + 1),
        };
        assert_eq!(log.end_transaction(&end, 1).unwrap().base_offset, first.end_offset);
        while index % 10 == 9 && journal.step() {}
    }
    while journal.step() {}
    let (found, _) = log.aborted_transactions(0, log.log_end_offset()).unwrap();
    assert_eq!(i64::try_from(found.len()).unwrap(), COUNT);
}

/// Opens a transaction of producer 100, and returns its commit.
fn begin_transaction(log: &PartitionLog) -> TransactionEnd {
    let first = batch(Spec { producer: (100, 0, 0), transactional: true, ..Spec::default() });
    log.append(first, 1, ongoing(1), None).unwrap();
    TransactionEnd {
        producer_id: 100,
        producer_epoch: 0,
        committed: true,
        coordinator_epoch: 1,
        decision_index: Some(2),
    }
}

#[test]
fn a_disk_that_refuses_replication_still_ends_open_transactions() {
    let (journal, _) = open(&SimDisk::new(4, 1 << 20), sim_options());
    let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
    let commit = begin_transaction(&log);
    let refused = std::iter::repeat_with(|| {
        log.flush().unwrap();
        let mut copied = batch(Spec { payload: 3000, ..Spec::default() }).to_vec();
        copied[..8].copy_from_slice(&log.log_end_offset().to_be_bytes());
        log.append(copied.into(), 1, AppendOrigin::Linked, None)
    })
    .find_map(Result::err);
    assert_eq!(refused, Some(AppendError::DiskFull));
    let empty = TransactionEnd { producer_id: 101, ..commit };
    assert_eq!(log.end_transaction(&empty, 1), Err(AppendError::DiskFull));
    let marker = log.end_transaction(&commit, 1).unwrap();
    log.flush().unwrap();
    assert_eq!(log.last_stable_offset(), marker.end_offset);
}

#[test]
fn a_marker_above_the_high_watermark_decides_records_without_making_them_stable() {
    let disk = SimDisk::new(5, 4 << 20);
    let (journal, _) = open(&disk, sim_options());
    let log = journal.create_log(tp(0), PartitionLogOptions::default()).unwrap();
    let commit = begin_transaction(&log);
    for _ in 0..4 {
        log.append(batch(Spec::default()), 1, AppendOrigin::Client, None).unwrap();
    }
    log.flush().unwrap();
    assert!(log.decided_part(0, 3).is_none(), "the transaction is open");
    log.end_transaction(&commit, 1).unwrap();
    log.flush().unwrap();
    let (restarted, _) = open(&disk.fork(), sim_options());
    for log in [log, restarted.log(&tp(0)).unwrap()] {
        let part = log.decided_part(0, 3).unwrap();
        assert_eq!(part.batches().flat_map(|slice| batches(&slice.unwrap())).count(), 3);
        assert_eq!(part.producers().unwrap()[0].transaction_first_offset, Some(0));
        assert!(log.decided_part(3, 3).is_none());
        assert_eq!([3, 5, 6].map(|end| log.last_stable_offset_at(end)), [0, 0, 6]);
    }
}
