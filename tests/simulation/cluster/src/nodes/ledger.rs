//! What the clients have written and seen. It keeps the reference of `model` up to date while
//! writes are in flight and transactions are undecided, and compares every read with it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use strandline_client::Fetched;
use strandline_protocol::record_batch::{BatchHeader, ControlRecord};
use strandline_reference::{Log, Mismatch, Outcome, Read, Record, SeenLog};

use super::key_order::{KeyOrder, OrderedGroup};
use super::plan::{Place, Plan};
use crate::cluster::CLOCK_ERROR_MAX_MS;
use crate::simulator::process::{now, true_unix_millis};
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace::{self, fail};

/// Few, so that compaction has much to remove.
const KEYS: u64 = 12;

/// After so many records, one key takes the place of another.
const KEY_RECORDS: u64 = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Transaction {
    Open,
    /// Its commit was sent. The first answer or reader that knows the outcome decides it.
    Committing,
    Committed,
    Aborted,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Partition {
    pub(super) log: Log,
    /// The records that were sent, and neither acknowledged nor read, by their ids.
    in_flight: BTreeMap<String, Record>,
    retention_ms: i64,
    /// How long its tombstones have to stay.
    delete_retention_ms: i64,
    /// While a replica is out of sync, it may lack the records from this offset on.
    pub(super) replicated_end: i64,
    /// Its objects may lose a tombstone earlier: a replica that needs them begins with an empty log.
    is_tiered: bool,
    /// The highest leader epoch that any broker has known.
    pub(super) newest_epoch: i32,
    /// The offsets that readers have seen in each leader epoch.
    pub(super) epochs: BTreeMap<i32, Range<i64>>,
    /// The offset of each marker that was read, by its producer and the entry that decided it.
    markers: BTreeMap<(i64, i16, i64), i64>,
    /// The offset of the first acknowledged batch of each producer id.
    pub(super) producers: BTreeMap<i64, i64>,
    /// Where the log ended when it was last restored or recovered.
    pub(super) restored_end: i64,
    /// DeleteRecords may have reached this offset.
    pub(super) deleted_max: i64,
    /// Since when its idempotent producer waits for an acknowledgement.
    pub(super) waits_since: Option<Duration>,
    /// When the last write began that was acknowledged.
    pub(super) last_write: Duration,
    /// The offsets that the share group has received, and those that it has accepted.
    pub(super) delivered: BTreeSet<i64>,
    pub(super) accepted: BTreeSet<i64>,
    pub(super) order: KeyOrder,
}

impl Partition {
    /// A record that the ordered group still has to get.
    pub(super) fn missing_in_order(&self, group: OrderedGroup) -> Option<i64> {
        let replaced = self.in_flight.values().map(|record| &*record.key).collect();
        self.order.missing(group, &self.log, self.deleted_max, &replaced)
    }
}

/// The commits of one group in one partition.
#[derive(Debug, Clone, Default)]
pub(super) struct Commits {
    pub(super) sent: BTreeSet<i64>,
    pub(super) highest_acknowledged: Option<i64>,
    /// Until a restored log is known: the offsets that were seen although nobody has sent them.
    pub(super) moved: Option<BTreeSet<i64>>,
}

/// How far any clock has been wrong.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ClockErrors {
    behind_ms: i64,
    pub(super) ahead_ms: i64,
}

impl ClockErrors {
    pub(super) fn note(&mut self, error_ms: i64) {
        self.behind_ms = self.behind_ms.max(-error_ms);
        self.ahead_ms = self.ahead_ms.max(error_ms);
    }

    /// A timeout may end early also when a slow clock is corrected.
    pub(super) fn exist(self) -> bool {
        self.behind_ms > 0 || self.ahead_ms > 0
    }

    /// How much too early a broker may have deleted.
    pub(super) fn early_ms(self) -> i64 {
        if self.ahead_ms > 0 { CLOCK_ERROR_MAX_MS } else { 0 }
    }
}

#[derive(Debug, Clone, Default)]
pub(super) struct Ledger {
    pub(super) partitions: BTreeMap<Place, Partition>,
    pub(super) transactions: Vec<Transaction>,
    pub(super) commits: BTreeMap<(&'static str, Place), Commits>,
    /// By transactional id, the last committed transaction that had offsets.
    pub(super) transactional_offsets: BTreeMap<&'static str, usize>,
    /// The transactional id of each transaction whose offsets were acknowledged.
    pub(super) pending_offsets: BTreeMap<usize, &'static str>,
    pub(super) clock_errors: ClockErrors,
    pub(super) has_damaged_blocks: bool,
    /// The ends of the batches that were acknowledged since the replicas were last checked.
    pub(super) acknowledged: Vec<(Place, i64)>,
    pub(super) producer_ids: BTreeSet<i64>,
    hot: Option<Place>,
    records: u64,
}

/// The transaction of a record, which is a part of its id.
fn transaction_of(record: &Record) -> Option<usize> {
    record.id.split_once('/')?.0.parse().ok()
}

/// A fetch may overlap a deletion of records, and followers learn of one late.
fn report((topic, partition): Place, result: Result<(), Mismatch>) {
    if let Some(mismatch) =
        result.err().filter(|mismatch| mismatch.rule != "deleted records are back")
    {
        fail(mismatch.of(&format!("{topic}-{partition}")));
    }
}

/// The records of a response from `start` on, without those that it lists as aborted, and then those.
pub(super) fn decode(start: i64, fetched: &Fetched) -> (Read, Vec<(i64, Record)>) {
    let (mut read, mut aborted) = (Read { start, end: start, records: Vec::new() }, Vec::new());
    for (batch, is_aborted) in fetched.batches().unwrap() {
        read.end = read.end.max(batch.header().end_offset());
        if !batch.header().attributes.is_control() {
            let views = batch.records(usize::MAX).unwrap();
            let views = views.into_iter().map(Result::unwrap).filter(|view| view.offset >= start);
            let records = if is_aborted { &mut aborted } else { &mut read.records };
            records.extend(views.map(|view| (view.offset, Record::decode(&view))));
        }
    }
    (read, aborted)
}

impl Ledger {
    pub(super) fn new(plan: &Plan) -> Self {
        let mut ledger = Self { hot: plan.hot, ..Self::default() };
        for topic in &plan.topics {
            let mut partition = Partition {
                retention_ms: topic.retention_ms,
                replicated_end: i64::MAX,
                is_tiered: topic.configs.contains(&("remote.storage.enable", "true".to_owned())),
                ..Default::default()
            };
            partition.log.may_be_compacted = topic.is_compacted;
            partition.delete_retention_ms = topic.millis("delete.retention.ms").unwrap_or(0);
            ledger.partitions.extend(topic.places().map(|place| (place, partition.clone())));
        }
        ledger
    }

    pub(super) fn partition(&mut self, place: Place) -> &mut Partition {
        self.partitions.get_mut(&place).unwrap()
    }

    /// Draws the records of a batch that is about to be sent.
    pub(super) fn draw(&mut self, place: Place, transaction: Option<usize>) -> Vec<Record> {
        let prefix = transaction.map_or_else(String::new, |number| format!("{number}/"));
        // Leaders pack only batches of some size.
        let repeats_max = match self.hot {
            Some(hot) if hot == place => 2_000,
            Some(_) => 3,
            None if place.0 == "sized" => 3,
            None => pick(&[3, 3, 3, 200]),
        };
        let mut record = |_| {
            self.records += 1;
            let id = format!("{prefix}{:06}", self.records);
            // A tombstone that vanishes would hide the outcome of its transaction.
            let has_value =
                transaction.is_some() || !one_in(if place.0 == "compacted" { 4 } else { 10 });
            let value = has_value.then(|| id.repeat(random::range(0..=repeats_max)));
            // Keys go out of use, so that their last records and tombstones have to last.
            let key = format!("k{}", self.records / KEY_RECORDS + random::range(0..KEYS));
            Record { key, value, timestamp: true_unix_millis(), id }
        };
        let records: Vec<Record> = (0..random::range(1..=4)).map(&mut record).collect();
        let sent = records.iter().map(|record| (record.id.clone(), record.clone()));
        self.partition(place).in_flight.extend(sent);
        records
    }

    /// These records must never appear.
    pub(super) fn withdraw(&mut self, place: Place, records: &[Record]) {
        records.iter().for_each(|record| drop(self.partition(place).in_flight.remove(&record.id)));
    }

    /// `floor` is where the known records ended when the batch was first sent.
    pub(super) fn acknowledge(
        &mut self,
        place: Place,
        records: &[Record],
        offset: i64,
        floor: i64,
    ) {
        self.acknowledged.push((place, offset + i64::try_from(records.len()).unwrap()));
        if offset < floor {
            fail(format_args!(
                "{place:?}: {records:?} got offset {offset}, which is below {floor}"
            ));
        }
        for (offset, record) in (offset..).zip(records) {
            self.see(place, offset, record);
        }
    }

    /// A record is at this offset from now on, and nowhere else.
    pub(super) fn see(&mut self, place: Place, offset: i64, record: &Record) {
        let outcome = transaction_of(record).map_or(Outcome::Plain, |it| self.outcome(it));
        let Partition { log, in_flight, .. } = self.partition(place);
        if let Some(sent) = in_flight.remove(&record.id) {
            report(place, log.insert(offset, sent, outcome));
        }
        let known = log.entries(offset..offset + 1).next().map(|(_, known, _)| known);
        if known != Some(record) {
            fail(format_args!("{place:?}: at {offset} is {record:?}, and should be {known:?}"));
        }
    }

    /// A reader that gets only committed records has got this one.
    pub(super) fn see_committed(&mut self, record: &Record) {
        transaction_of(record).into_iter().for_each(|number| self.decide(number, true));
    }

    /// The writes without an answer that may have replaced other records of their keys.
    fn replacing(&self, place: Place) -> impl Iterator<Item = &Record> {
        let is_aborted =
            |it| transaction_of(it).is_some_and(|it| self.outcome(it) == Outcome::Aborted);
        self.partitions[&place].in_flight.values().filter(move |record| !is_aborted(record))
    }

    fn outcome(&self, number: usize) -> Outcome {
        match self.transactions[number] {
            Transaction::Open | Transaction::Committing => Outcome::Open(number),
            Transaction::Committed => Outcome::Committed,
            Transaction::Aborted => Outcome::Aborted,
        }
    }

    pub(super) fn decide(&mut self, number: usize, is_committed: bool) {
        use Transaction::{Aborted, Committed, Committing, Open};
        let decided = if is_committed { Committed } else { Aborted };
        match (self.transactions[number], decided) {
            (Committed, Committed) | (Aborted, Aborted) => return,
            (Committing, _) | (Open, Aborted) => self.transactions[number] = decided,
            (known, _) => {
                fail(format_args!("transaction {number} is {known:?}, and shows as {decided:?}"))
            }
        }
        trace::count(&format!("transactions {decided:?}"), 1);
        if let Some(id) = self.pending_offsets.remove(&number).filter(|_| is_committed) {
            let last = self.transactional_offsets.entry(id).or_default();
            *last = number.max(*last);
        }
        let outcome = self.outcome(number);
        self.partitions.values_mut().for_each(|partition| partition.log.decide(number, outcome));
    }

    /// Checks the response to a fetch from `start`, and returns where the next one begins.
    pub(super) fn check_fetch(
        &mut self,
        place: Place,
        start: i64,
        fetched: &Fetched,
        is_committed: bool,
    ) -> i64 {
        let (read, aborted) = decode(start, fetched);
        self.learn(place, &read, &aborted, is_committed);
        trace::count("records read", read.records.len() as u64);
        if read.end > fetched.end.max(start) {
            fail(format_args!("I5: {place:?} was read up to {}, beyond {}", read.end, fetched.end));
        }
        self.note_epochs(place, fetched);
        self.check_markers(place, fetched);
        self.check_tombstones(place, &read);
        let Partition { log, .. } = &self.partitions[&place];
        let mut keys_in_flight = BTreeSet::new();
        if log.may_be_compacted {
            let later = log.entries(start..i64::MAX);
            let open = later.filter(|(.., outcome)| matches!(outcome, Outcome::Open(_)));
            let records = open.map(|(_, record, _)| record).chain(self.replacing(place));
            keys_in_flight.extend(records.map(|record| &*record.key));
        }
        // Compaction may have removed a record whose commit is not known yet.
        let mut passed = log.entries(start..read.end).map(|(.., outcome)| outcome);
        if !(is_committed && passed.any(|outcome| matches!(outcome, Outcome::Open(_)))) {
            report(place, log.compare_fetched(&read, is_committed, &keys_in_flight));
        }
        read.end
    }

    fn note_epochs(&mut self, place: Place, fetched: &Fetched) {
        let Partition { log, epochs, restored_end, .. } = self.partition(place);
        // Compaction merges batches, and a restore adds empty ones.
        let batches = fetched.records.batches().filter(|_| !log.may_be_compacted);
        // A known fault: a log from the store lacks the epochs before its last uploaded segment, and
        // OffsetForLeaderEpoch lets all of them end where that segment begins.
        let is_checked = |it: &BatchHeader| it.records_count > 0 && it.base_offset >= *restored_end;
        for header in batches.map(|it| *it.unwrap().header()).filter(is_checked) {
            let (start, end) = (header.base_offset, header.end_offset());
            let seen = epochs.entry(header.partition_leader_epoch).or_insert(start..end);
            *seen = seen.start.min(start)..seen.end.max(end);
        }
    }

    /// A marker that is written again could end the next transaction of its producer.
    fn check_markers(&mut self, place: Place, fetched: &Fetched) {
        for batch in fetched.records.batches().map(Result::unwrap) {
            let BatchHeader { producer_id, producer_epoch, base_offset, attributes, .. } =
                *batch.header();
            if attributes.is_control()
                && let Some(ControlRecord::EndTransaction(marker)) =
                    ControlRecord::of_batch(batch.bytes())
                && marker.decision_index >= 0
                // A restore aborts all later transactions with one decision.
                && base_offset >= self.partition(place).restored_end
            {
                let key = (producer_id, producer_epoch, marker.decision_index);
                let first = *self.partition(place).markers.entry(key).or_insert(base_offset);
                if first != base_offset {
                    fail(format_args!("{place:?} has {marker:?} at {first} and at {base_offset}"));
                }
            }
        }
    }

    /// The last record of a key stays for `delete.retention.ms`, even if it is a tombstone. It also
    /// stays while a replica that has its older records may lack it.
    fn check_tombstones(&self, place: Place, read: &Read) {
        let Partition { log, delete_retention_ms, replicated_end, is_tiered, .. } =
            &self.partitions[&place];
        for (offset, record, _) in log.entries(read.start..read.end) {
            let is_replaced = || {
                log.entries(offset + 1..i64::MAX).any(|(_, later, _)| later.key == record.key)
                    || self.replacing(place).any(|other| other.key == record.key)
            };
            if record.value.is_none()
                && (record.timestamp + delete_retention_ms > self.latest_clock_ms()
                    || (offset >= *replicated_end && !is_tiered))
                && read.records.binary_search_by_key(&offset, |it| it.0).is_err()
                && !is_replaced()
            {
                fail(format_args!("{place:?} has lost the tombstone {record:?} at {offset}"));
            }
        }
    }

    /// Takes from a read the offsets of records in flight, and the outcomes of transactions.
    pub(super) fn learn(
        &mut self,
        place: Place,
        read: &Read,
        aborted: &[(i64, Record)],
        is_committed: bool,
    ) {
        for (offset, record) in read.records.iter().chain(aborted) {
            self.see(place, *offset, record);
        }
        if !is_committed {
            return;
        }
        let Partition { log, .. } = &self.partitions[&place];
        let mut outcomes = Vec::new();
        for (offset, record, _) in log.entries(read.start..read.end) {
            let is_read = read.records.binary_search_by_key(&offset, |it| it.0).is_ok();
            let is_listed = aborted.iter().any(|it| it.0 == offset);
            if is_read || is_listed || !log.may_be_compacted {
                outcomes.extend(transaction_of(record).map(|number| (number, is_read)));
            }
        }
        outcomes.into_iter().for_each(|(number, is_read)| self.decide(number, is_read));
    }

    /// The latest time by which a broker may delete.
    fn latest_clock_ms(&self) -> i64 {
        true_unix_millis() + self.clock_errors.early_ms()
    }

    /// Lets the log start wherever retention or a deletion may have reached by now, and returns that.
    pub(super) fn first_kept(&mut self, place: Place) -> i64 {
        let clock_ms = self.latest_clock_ms();
        let Partition { log, retention_ms, deleted_max, .. } = self.partition(place);
        let oldest_ms = clock_ms - *retention_ms;
        let is_kept = |record: &Record| log.may_be_compacted || record.timestamp >= oldest_ms;
        let kept = log.entries(*deleted_max..i64::MAX).find(|(_, record, _)| is_kept(record));
        log.start_max = kept.map_or(i64::MAX, |(offset, ..)| offset);
        log.start_max
    }

    /// I18 and I21: nothing is deleted before its time.
    pub(super) fn check_start(&mut self, place: Place, start: i64) {
        let start_max = self.first_kept(place);
        if start > start_max {
            fail(format_args!("{place:?} starts at {start}, but has to keep {start_max}"));
        }
    }

    /// Compares whole logs, which were read while nothing was written.
    pub(super) fn compare(&mut self, seen: &BTreeMap<Place, SeenLog>) -> Result<(), Mismatch> {
        for (place, SeenLog { uncommitted, committed }) in seen {
            self.learn(*place, uncommitted, &[], false);
            self.learn(*place, committed, &[], true);
            if committed.end < uncommitted.end {
                let detail =
                    format!("{place:?} is stable up to {} of {}", committed.end, uncommitted.end);
                return Err(Mismatch::behind("a transaction never ends", detail));
            }
        }
        // Nothing is left of these.
        for number in 0..self.transactions.len() {
            if matches!(self.outcome(number), Outcome::Open(_)) {
                self.decide(number, false);
            }
        }
        for (place, seen) in seen {
            self.first_kept(*place);
            let Partition { log, in_flight, .. } = &self.partitions[place];
            // A write that was given up may have replaced a record before compaction removed it.
            let keys =
                in_flight.values().filter(|it| it.value.is_none()).map(|it| &*it.key).collect();
            let compared = log.compare_while(seen, &keys);
            compared.map_err(|mismatch| mismatch.of(&format!("{place:?}")))?;
        }
        Ok(())
    }

    /// Goes back to what a restore has found. It owes what was known at its point, which is `owed`.
    /// A later transaction is committed with all of its records if the restore `is_certain` of all
    /// partitions, or else aborted.
    pub(super) fn restore(
        &mut self,
        owed: &Self,
        seen: &BTreeMap<Place, SeenLog>,
        is_certain: bool,
    ) {
        let visible = seen.values().flat_map(|seen| &seen.committed.records);
        for number in visible.filter_map(|(_, record)| transaction_of(record)) {
            // One that stays undecided may still be committed, if compaction has removed its records.
            if self.transactions.get(number) == Some(&Transaction::Committing) {
                self.transactions[number] = Transaction::Committed;
            }
        }
        for (place, SeenLog { uncommitted, .. }) in seen {
            let (former, owed) = (&self.partitions[place], &owed.partitions[place]);
            // The markers that the restore adds take the offsets of records that it lacks.
            let found_end = uncommitted.records.last().map_or(uncommitted.start, |it| it.0 + 1);
            if uncommitted.end < former.log.end() {
                let (next, end) = (uncommitted.end, former.log.end());
                fail(format_args!("{place:?} uses offsets {next} to {end} again after a restore"));
            }
            let (mut log, mut in_flight) = (Log::default(), former.in_flight.clone());
            (log.start, log.may_be_compacted) = (owed.log.start, owed.log.may_be_compacted);
            for (offset, record, _) in former.log.entries(0..i64::MAX) {
                let outcome = transaction_of(record).map_or(Outcome::Plain, |it| self.outcome(it));
                let is_deleted = offset < former.deleted_max && offset >= owed.log.end();
                let is_owed =
                    offset < owed.log.end() || (is_certain && outcome == Outcome::Committed);
                let is_read = || uncommitted.records.iter().any(|it| it.0 == offset);
                if (is_owed || offset < found_end) && (!is_deleted || is_read()) {
                    report(*place, log.insert(offset, record.clone(), outcome));
                } else if record.value.is_none() && log.may_be_compacted {
                    // It may have been restored, and then removed with the records of its key.
                    in_flight.insert(record.id.clone(), record.clone());
                }
            }
            let skipped = found_end.max(former.log.end())..=uncommitted.end;
            let partition = self.partition(*place);
            (partition.log, partition.in_flight) = (log, in_flight);
            partition.restored_end = uncommitted.end;
            partition.delivered.split_off(&found_end);
            partition.accepted.clear();
            partition.order.restore(found_end);
            // A group that has read everything moves past the offsets that the restore has skipped.
            for (key, commits) in self.commits.iter_mut().filter(|(key, _)| key.1 == *place) {
                let has_read_all = commits.sent.last().is_some_and(|last| *last >= found_end);
                for offset in commits.moved.take().unwrap_or_default() {
                    if !(has_read_all && skipped.contains(&offset)) {
                        fail(format_args!("a restore has moved {key:?} to {offset}"));
                    }
                    commits.sent.insert(offset);
                }
            }
        }
    }

    /// The same for groups and transactions, before anything is read.
    pub(super) fn restore_commits(&mut self, owed: &Self) {
        for (number, state) in self.transactions.iter_mut().enumerate() {
            let is_owed = owed.transactions.get(number) == Some(&Transaction::Committed);
            if *state == Transaction::Committed && !is_owed {
                *state = Transaction::Committing;
            }
        }
        self.transactional_offsets.clone_from(&owed.transactional_offsets);
        for (key, commits) in &mut self.commits {
            commits.highest_acknowledged =
                owed.commits.get(key).and_then(|it| it.highest_acknowledged);
            commits.moved = Some(BTreeSet::new());
        }
    }

    /// Groups may have expired.
    pub(super) fn forget_commits(&mut self) {
        self.commits.values_mut().for_each(|commits| commits.highest_acknowledged = None);
        self.transactional_offsets.clear();
        self.partitions.values_mut().for_each(|partition| partition.accepted.clear());
    }

    /// No client waits any more.
    pub(super) fn end_clients(&mut self) {
        // A restore may follow, which begins other epochs and may abort any transaction.
        for partition in self.partitions.values_mut() {
            (partition.waits_since, partition.newest_epoch) = (None, 0);
            partition.epochs.clear();
            partition.markers.clear();
            partition.producers.clear();
        }
        self.pending_offsets.clear();
        for number in 0..self.transactions.len() {
            if self.transactions[number] == Transaction::Open {
                self.decide(number, false);
            }
        }
    }

    /// The longest that a write has waited by now.
    pub(super) fn longest_wait(&self) -> Duration {
        let earliest = self.partitions.values().filter_map(|partition| partition.waits_since).min();
        earliest.map_or(Duration::ZERO, |since| now().saturating_sub(since))
    }
}
