//! What the log of one partition says about its groups, and which records bring it up to date.
//!
//! A new ledger [replays](Ledger::replay) the log, and is then [opened](Ledger::open). From there on
//! it assumes that every batch that it returns is appended, in order.

use std::collections::{BTreeMap, BTreeSet, HashSet, VecDeque};
use std::hash::{DefaultHasher, Hasher as _};

use bytes::Bytes;
use strandline_metadata::Tables;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{BatchError, RecordBatch, RecordBatchBuilder};

use crate::format::{self, Subject};
use crate::group::{self, Image};

/// A batch ends with the record that reaches this size.
pub(crate) const BATCH_BYTES: usize = 512 << 10;

/// The most that a replayed batch may decompress to. A ledger's own batches are not compressed.
const DECOMPRESSED_BYTES_MAX: usize = 128 << 20;

/// An estimate of the memory for one key.
const KEY_BYTES: usize = 128;

/// Stands for a value; `None` differs from every value.
type Digest = Option<u64>;

#[derive(Debug)]
pub(crate) struct Ledger {
    partition: i32,
    /// The last value of every key that the log has, or that `changes` will give it.
    groups: BTreeMap<StrBytes, BTreeMap<Subject, Digest>>,
    keys: usize,
    /// Keys in other formats, which a client wrote while a broker of an older version was the leader.
    foreign: BTreeSet<Vec<u8>>,
    /// The groups to compare with the metadata. They take turns, so that a busy one holds up no other.
    stale: VecDeque<StrBytes>,
    stale_set: HashSet<StrBytes>,
    /// The rest of the last comparison.
    changes: VecDeque<(StrBytes, Subject, Option<Vec<u8>>)>,
}

impl Ledger {
    pub(crate) fn new(partition: i32) -> Self {
        Self {
            partition,
            groups: BTreeMap::new(),
            keys: 0,
            foreign: BTreeSet::new(),
            stale: VecDeque::new(),
            stale_set: HashSet::new(),
            changes: VecDeque::new(),
        }
    }

    /// Takes note of the next batch of the log.
    pub(crate) fn replay(&mut self, batch: &RecordBatch) -> Result<(), BatchError> {
        let attributes = batch.header().attributes;
        if attributes.is_control() {
            return Ok(());
        }
        for record in &batch.records(DECOMPRESSED_BYTES_MAX)? {
            let record = record?;
            // What a client wrote in a transaction may be aborted, so its key is written again.
            let value =
                if attributes.is_transactional() { Some(None) } else { record.value.map(digest) };
            record.key.into_iter().for_each(|key| self.replay_record(key, value));
        }
        Ok(())
    }

    fn replay_record(&mut self, key: &[u8], value: Option<Digest>) {
        match (format::parse_key(key), value) {
            (Some((group, subject)), Some(digest)) => {
                let known = self.groups.entry(group.into()).or_default();
                self.keys += usize::from(known.insert(subject, digest).is_none());
            }
            (Some((group, subject)), None) => {
                let Some(known) = self.groups.get_mut(group) else { return };
                self.keys -= usize::from(known.remove(&subject).is_some());
                if known.is_empty() {
                    self.groups.remove(group);
                }
            }
            (None, Some(_)) => drop(self.foreign.insert(key.to_vec())),
            (None, None) => drop(self.foreign.remove(key)),
        }
    }

    /// Ends the replay. All groups of the log and of the metadata are compared once.
    pub(crate) fn open(&mut self, tables: &Tables) {
        let (keys, partition) = (tables.groups(), self.partition);
        let present = keys.iter().filter_map(|key| group::name_of(key));
        let present = present.filter(|group| format::partition_of(group) == partition);
        let all: Vec<_> = self.groups.keys().cloned().chain(present.map(StrBytes::from)).collect();
        all.into_iter().for_each(|group| self.touch(group));
    }

    /// Takes note that a group may have changed.
    pub(crate) fn touch(&mut self, group: StrBytes) {
        if self.stale_set.insert(group.clone()) {
            self.stale.push_back(group);
        }
    }

    /// The next batch for the log; `None` if that is up to date.
    pub(crate) fn next_batch(&mut self, image: Image<'_>, now_ms: i64) -> Option<Bytes> {
        let mut batch = RecordBatchBuilder::new(Codec::None);
        // A group that is touched again here waits for the next batch.
        let mut turns = self.stale.len();
        while batch.len() < BATCH_BYTES {
            let (key, value) = if let Some(key) = self.foreign.pop_first() {
                (key, None)
            } else if let Some((group, subject, value)) = self.changes.pop_front() {
                (format::key(&group, &subject), value)
            } else if let Some(group) = self.stale.pop_front_if(|_| turns > 0) {
                turns -= 1;
                self.stale_set.remove(&group);
                self.compare(group, image);
                continue;
            } else {
                break;
            };
            let appended = batch.append(now_ms, Some(&key), value.as_deref(), &[]);
            appended.expect("keys and values are bounded");
        }
        (!batch.is_empty()).then(|| batch.build().expect("it has records"))
    }

    /// Queues the records by which a group in the metadata differs from the log.
    fn compare(&mut self, group: StrBytes, image: Image<'_>) {
        let is_here = format::partition_of(&group) == self.partition;
        let records = if is_here { image.records(&group) } else { group::Records::default() };
        let mut before = self.groups.remove(&group).unwrap_or_default();
        self.keys = self.keys - before.len() + records.values.len();
        let mut after = BTreeMap::new();
        for (subject, value) in records.values {
            let digest = digest(&value);
            if before.remove(&subject) != Some(digest) {
                self.changes.push_back((group.clone(), subject.clone(), Some(value)));
            }
            after.insert(subject, digest);
        }
        self.changes.extend(before.into_keys().map(|subject| (group.clone(), subject, None)));
        if !after.is_empty() {
            self.groups.insert(group.clone(), after);
        }
        if records.is_partial {
            self.touch(group);
        }
    }

    /// An estimate of its memory.
    pub(crate) fn bytes(&self) -> usize {
        (self.keys + self.changes.len()) * KEY_BYTES
    }
}

fn digest(value: &[u8]) -> Digest {
    let mut hasher = DefaultHasher::new();
    hasher.write(value);
    Some(hasher.finish())
}
