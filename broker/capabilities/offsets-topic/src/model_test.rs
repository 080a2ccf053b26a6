//! Goal: whatever a log has missed, ledgers make it show exactly the groups without a tenant and
//! their committed offsets, and they write nothing else.
//!
//! Method: random commands change the real metadata and a plain model of it. Meanwhile the logs get
//! new leaders, lose their ends, are compacted, and get records of clients. A reader folds them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use strandline_metadata::records::*;
use strandline_metadata::simulated::SimulatedMetadata;
use strandline_metadata::{Command, GroupWatch, Reply, Topology, coordinator_shard, level};
use strandline_protocol::Uuid;
use strandline_protocol::codec::StrBytes;
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::{RecordBatch, RecordBatchBuilder};
use strandline_security::{Namespace, Tenant};
use strandline_seeds::{check_seeds, seed_count};

use crate::format::{self, PARTITIONS, Subject, partition_of};
use crate::group::{Image, name_of};
use crate::ledger::{BATCH_BYTES, Ledger};

const INCARNATION: Uuid = Uuid([1; 16]);

/// By tenant and name. `Aa` and `BB` share a partition, and the last name looks like a tenant's key.
const GROUPS: [(&str, &str); 6] =
    [("", "Aa"), ("", "BB"), ("", "c"), ("acme", "Aa"), ("acme", "d"), ("", "\u{1}acme\u{1}d")];

const TOPICS: [&str; 3] = ["x", "y", "z"];

/// The number of a group in [`GROUPS`], a topic, and a partition.
type Place = (usize, &'static str, i32);

type Record = (Vec<u8>, Option<Vec<u8>>);

/// The metadata, and the logs of all partitions with their ledgers.
struct Cluster {
    metadata: SimulatedMetadata,
    watch: GroupWatch,
    logs: Vec<Vec<Bytes>>,
    ledgers: BTreeMap<i32, Ledger>,
    last_number: i64,
}

fn key_of(group: usize) -> String {
    let (tenant, name) = GROUPS[group];
    Namespace.group_key(&Tenant::new(tenant), name).into_owned()
}

fn records(batch: &Bytes) -> Vec<Record> {
    let records = RecordBatch::parse(batch).unwrap().records(usize::MAX).unwrap();
    let records = records.iter().map(Result::unwrap);
    records.map(|record| (record.key.unwrap().to_vec(), record.value.map(Vec::from))).collect()
}

fn batch(mut builder: RecordBatchBuilder, (key, value): &Record) -> Bytes {
    builder.append(0, Some(key), value.as_deref(), &[]).unwrap();
    builder.build().unwrap()
}

/// What a `read_committed` consumer makes of a log whose transactions were all aborted.
fn fold(log: &[Bytes]) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let is_aborted =
        |batch: &Bytes| RecordBatch::parse(batch).unwrap().header().attributes.is_transactional();
    let last: BTreeMap<_, _> = log.iter().filter(|it| !is_aborted(it)).flat_map(records).collect();
    last.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

fn commit_of(group: &str, topic_id: Uuid, partitions: &[i32], offset: i64) -> CommitOffsets {
    let commit =
        |partition: &i32| OffsetCommit { partition: *partition, offset, ..Default::default() };
    let partitions = partitions.iter().map(commit).collect();
    CommitOffsets {
        shard: coordinator_shard(group),
        group_id: group.into(),
        topics: vec![OffsetCommitTopic { topic_id, partitions }],
        ..Default::default()
    }
}

impl Cluster {
    fn new() -> Self {
        let mut cluster = Self {
            metadata: SimulatedMetadata::default(),
            watch: GroupWatch::default(),
            logs: vec![Vec::new(); PARTITIONS.into()],
            ledgers: BTreeMap::new(),
            last_number: 0,
        };
        cluster.apply(InitCluster { cluster_id: INCARNATION, level: level::MAX }).unwrap();
        let broker = RegisterBroker {
            broker_id: 1,
            incarnation: INCARNATION,
            level_min: level::MIN,
            level_max: level::MAX,
            ..Default::default()
        };
        cluster.apply(broker).unwrap();
        cluster
    }

    fn apply(&mut self, command: impl Into<Command>) -> strandline_metadata::Outcome {
        self.metadata.apply(1, INCARNATION, command.into())
    }

    fn next_number(&mut self) -> i64 {
        self.last_number += 1;
        self.last_number
    }

    fn create_topic(&mut self, name: &str, partitions: usize) -> Uuid {
        let topic_id = Uuid(i128::from(self.next_number()).to_be_bytes());
        let partitions = vec![PartitionAssignment { replicas: vec![1] }; partitions];
        let topic = CreateTopic { name: name.into(), topic_id, partitions, ..Default::default() };
        self.apply(topic).unwrap();
        topic_id
    }

    /// Gives a leader to every partition that has none.
    fn elect(&mut self) {
        for (partition, log) in (0..).zip(&self.logs) {
            self.ledgers.entry(partition).or_insert_with(|| {
                let mut ledger = Ledger::new(partition);
                log.iter().for_each(|it| ledger.replay(&RecordBatch::parse(it).unwrap()).unwrap());
                ledger.open(&self.metadata.tables());
                ledger
            });
        }
    }

    /// Lets each leader append one batch. Returns the changed groups and the number of records.
    fn step(&mut self, topology: &Topology) -> (usize, usize) {
        let tables = self.metadata.tables();
        let (changed, mut written) = (self.watch.changed(&tables), 0);
        for group in changed.iter().filter_map(|key| name_of(key)) {
            if let Some(ledger) = self.ledgers.get_mut(&partition_of(group)) {
                ledger.touch(group.into());
            }
        }
        for (partition, ledger) in &mut self.ledgers {
            if let Some(batch) = ledger.next_batch(Image { topology, tables: &tables }, 0) {
                assert!(batch.len() < BATCH_BYTES + (64 << 10));
                written += records(&batch).len();
                self.logs[*partition as usize].push(batch);
            }
        }
        (changed.len(), written)
    }

    /// Steps until nothing is left to write. Returns the number of records.
    fn settle(&mut self) -> usize {
        self.elect();
        let topology = self.metadata.topology();
        std::iter::repeat_with(|| self.step(&topology).1).take_while(|count| *count > 0).sum()
    }
}

struct World {
    random: SmallRng,
    cluster: Cluster,
    /// A topology that the tables may be ahead of.
    published: Arc<Topology>,
    topics: BTreeMap<&'static str, Uuid>,
    offsets: BTreeMap<Place, i64>,
    /// The groups that have a record, and whether that is one of a share group.
    stored: BTreeMap<usize, bool>,
    /// Every offset that was ever committed without a tenant, and those that clients wrote.
    allowed: BTreeSet<i64>,
    /// What ends the open transaction.
    transaction: Option<EndTransaction>,
    /// The offset in that transaction, unless it was superseded.
    pending: Option<(Place, i64)>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut cluster = Cluster::new();
        Self {
            random: SmallRng::seed_from_u64(seed),
            topics: TOPICS.map(|name| (name, cluster.create_topic(name, 2))).into(),
            published: cluster.metadata.topology(),
            cluster,
            offsets: BTreeMap::new(),
            stored: BTreeMap::new(),
            allowed: BTreeSet::from([-1]),
            transaction: None,
            pending: None,
        }
    }

    fn act(&mut self) {
        let group = self.random.random_range(0..GROUPS.len());
        let topic = *TOPICS.choose(&mut self.random).unwrap();
        let place = (group, topic, self.random.random_range(0..2));
        match self.random.random_range(0..20) {
            0..5 => self.commit(place),
            5 => self.delete_offset(place),
            6 => self.delete_group(group),
            7 => self.recreate_topic(topic),
            8 => self.store_group(group),
            9..12 => self.transact(place),
            12..14 => self.disturb(place),
            14 => self.cluster.elect(),
            15..17 => self.published = self.cluster.metadata.topology(),
            _ => drop(self.cluster.step(&self.published)),
        }
    }

    fn forget(&mut self, is_gone: impl Fn(&Place) -> bool) {
        self.offsets.retain(|place, _| !is_gone(place));
        self.pending.take_if(|(place, _)| is_gone(place));
    }

    fn set(&mut self, place: Place, offset: i64) {
        self.forget(|other| *other == place);
        self.offsets.insert(place, offset);
        self.allowed.extend(GROUPS[place.0].0.is_empty().then_some(offset));
    }

    fn next_commit(&mut self, (group, topic, partition): Place) -> (CommitOffsets, i64) {
        let offset = self.cluster.next_number() << 32;
        let mut commit = commit_of(&key_of(group), self.topics[topic], &[partition], offset);
        commit.shard_epoch = self.epoch(commit.shard);
        (commit, offset)
    }

    fn epoch(&self, shard: i32) -> i32 {
        self.published.shards[shard as usize].epoch
    }

    fn commit(&mut self, place: Place) {
        let (commit, offset) = self.next_commit(place);
        match self.cluster.apply(commit) {
            Ok(_) => self.set(place, offset),
            Err(refusal) => assert_eq!(self.stored.get(&place.0), Some(&true), "{refusal:?}"),
        }
    }

    fn delete_offset(&mut self, place: Place) {
        let (group_id, topic_id) = (key_of(place.0), self.topics[place.1]);
        let topics = vec![DeleteOffsetsTopic { topic_id, partitions: vec![place.2] }];
        let shard = coordinator_shard(&group_id);
        let (shard_epoch, group_id) = (self.epoch(shard), group_id.into());
        if self.cluster.apply(DeleteOffsets { shard, shard_epoch, group_id, topics }).is_ok() {
            self.forget(|other| *other == place);
        }
    }

    fn delete_group(&mut self, group: usize) {
        let shard = coordinator_shard(&key_of(group));
        let (shard_epoch, group_id) = (self.epoch(shard), key_of(group).into());
        if self.cluster.apply(DeleteGroup { shard, shard_epoch, group_id }).is_ok() {
            self.forget(|place| place.0 == group);
            self.stored.remove(&group);
        }
    }

    fn recreate_topic(&mut self, name: &'static str) {
        self.cluster.apply(DeleteTopic { topic_id: self.topics[name], is_forced: false }).unwrap();
        self.topics.insert(name, self.cluster.create_topic(name, 2));
        self.forget(|place| place.1 == name);
    }

    /// Stores a group without members, of any protocol.
    fn store_group(&mut self, group: usize) {
        let shard = coordinator_shard(&key_of(group));
        let (shard_epoch, group_id) = (self.epoch(shard), key_of(group).into());
        let (epoch, kind) = (self.cluster.next_number() as i32, self.random.random_range(-1..3));
        let is_share = kind == 1;
        if is_share && self.cluster.metadata.tables().has_group(&key_of(group)) {
            return;
        }
        let command: Command = if kind < 0 {
            let group = GroupRecord { group_id, generation: epoch, ..Default::default() };
            PutGroup { shard, shard_epoch, group }.into()
        } else {
            let group = ModernGroupRecord { group_id, kind, epoch, ..Default::default() };
            UpdateModernGroup { shard, shard_epoch, replaces: true, group, ..Default::default() }
                .into()
        };
        self.cluster.apply(command).unwrap();
        self.stored.insert(group, is_share);
    }

    /// Decides the open transaction, or opens one with an offset.
    fn transact(&mut self, place: Place) {
        if let Some(end) = self.transaction.take() {
            let decided = self.pending.take().filter(|_| end.committed);
            self.cluster.apply(end).unwrap();
            decided.into_iter().for_each(|(place, offset)| self.set(place, offset));
            return;
        }
        let transactional_id = StrBytes::from(format!("id-{}", self.cluster.next_number()));
        let shard = coordinator_shard(&transactional_id);
        let shard_epoch = self.epoch(shard);
        let init = InitTransactionalId {
            shard,
            shard_epoch,
            transactional_id: transactional_id.clone(),
            ..Default::default()
        };
        let Ok(Reply::Producer { producer_id, epoch: producer_epoch }) = self.cluster.apply(init)
        else {
            panic!("no producer");
        };
        let (commit, offset) = self.next_commit(place);
        let staged = CommitTransactionalOffsets {
            transactional_id: transactional_id.clone(),
            producer_id,
            producer_epoch,
            add_group: true,
            commit,
        };
        if let Err(refusal) = self.cluster.apply(staged) {
            return assert_eq!(self.stored.get(&place.0), Some(&true), "{refusal:?}");
        }
        self.pending = Some((place, offset));
        self.transaction = Some(EndTransaction {
            shard,
            shard_epoch,
            transactional_id,
            producer_id,
            producer_epoch,
            committed: self.random.random(),
            epoch_change: 0,
        });
    }

    /// A partition loses its ledger, as by a failover or the setting, and its log may change.
    fn disturb(&mut self, (group, topic, partition): Place) {
        let number = partition_of(GROUPS[self.random.random_range(0..GROUPS.len())].1);
        self.cluster.ledgers.remove(&number);
        let (log, plain) = (&mut self.cluster.logs[number as usize], RecordBatchBuilder::new);
        match self.random.random_range(0..5) {
            0 => log.truncate(self.random.random_range(0..=log.len())),
            1 => {
                let kept = fold(log).into_iter();
                *log = kept.map(|(key, it)| batch(plain(Codec::None), &(key, Some(it)))).collect();
            }
            // A broker of an older version lets clients write.
            kind @ (2 | 3) => {
                let own = format::key(
                    GROUPS[group].1,
                    &Subject::Offset { topic: topic.into(), partition },
                );
                let key = if self.random.random_bool(0.8) { own } else { b"other".to_vec() };
                let record = (key, self.random.random_bool(0.5).then(|| vec![0xff; 10]));
                let aborted = plain(Codec::None).producer(1, 0, 0).transactional();
                log.push(batch(if kind == 2 { plain(Codec::Lz4) } else { aborted }, &record));
            }
            _ => {}
        }
    }

    /// No log may ever show the offset of a tenant or of an undecided transaction.
    fn check_allowed(&self) {
        for (key, value) in self.cluster.logs.iter().flatten().flat_map(records) {
            if let (Some((group, Subject::Offset { .. })), Some(value)) =
                (format::parse_key(&key), value)
            {
                assert!(self.allowed.contains(&offset_in(&value)), "{group:?} shows {value:?}");
            }
        }
    }

    fn check_complete(&mut self) {
        self.cluster.settle();
        self.published = self.cluster.metadata.topology();
        let (mut expected, mut found) = (BTreeMap::new(), BTreeMap::new());
        let stored = self.stored.iter().filter(|(_, is_share)| !**is_share);
        let states = stored.map(|(group, _)| *group).chain(self.offsets.keys().map(|it| it.0));
        let states = states.map(|group| (group, Subject::State, None));
        let offsets = self.offsets.iter().map(|(&(group, topic, partition), offset)| {
            (group, Subject::Offset { topic: topic.into(), partition }, Some(*offset))
        });
        for (group, subject, offset) in states.chain(offsets) {
            if let ("", name) = GROUPS[group] {
                expected.insert((partition_of(name), name.to_owned(), subject), offset);
            }
        }
        for (partition, log) in (0..).zip(&self.cluster.logs) {
            for (key, value) in fold(log) {
                let (group, subject) = format::parse_key(&key).expect("a foreign key is left");
                let offset = (subject != Subject::State).then(|| offset_in(&value));
                found.insert((partition, group.to_owned(), subject), offset);
            }
        }
        assert_eq!(found, expected);
        let bytes = |cluster: &Cluster| cluster.ledgers.values().map(Ledger::bytes).sum::<usize>();
        let before = bytes(&self.cluster);
        self.cluster.ledgers.clear();
        assert_eq!(self.cluster.settle(), 0, "new leaders repeat records");
        assert_eq!(bytes(&self.cluster), before);
    }
}

fn offset_in(value: &[u8]) -> i64 {
    i64::from_be_bytes(value[2..10].try_into().unwrap())
}

#[test]
fn logs_come_to_show_the_committed_offsets_and_nothing_else() {
    check_seeds(seed_count(30, 300), |seed| {
        let mut world = World::new(seed);
        for _ in 0..10 {
            for _ in 0..world.random.random_range(1..80) {
                world.act();
            }
            world.check_allowed();
            world.check_complete();
        }
        Ok(())
    });
}

#[test]
fn work_follows_the_changes_among_many_groups() {
    let mut cluster = Cluster::new();
    let (topic_id, all) = (cluster.create_topic("t", 100), Vec::from_iter(0..100));
    let topology = cluster.metadata.topology();
    let commit = |cluster: &mut Cluster, group: &str, partitions: &[i32], offset| {
        let mut commit = commit_of(group, topic_id, partitions, offset);
        commit.shard_epoch = topology.shards[commit.shard as usize].epoch;
        cluster.apply(commit).unwrap();
    };
    (0..500).for_each(|group| commit(&mut cluster, &format!("g{group}"), &all, 1));
    assert_eq!(cluster.settle(), 500 * 101);
    assert_eq!(cluster.step(&topology), (0, 0));
    (2..5).for_each(|offset| commit(&mut cluster, "g7", &[3], offset));
    assert_eq!(cluster.step(&topology), (1, 1));

    // This group changes by more than a batch at every step. It holds up neither its neighbor nor
    // its own last partition.
    let (busy, quiet) = (format!("{}Aa", "n".repeat(30_000)), format!("{}BB", "n".repeat(30_000)));
    for offset in 0..20 {
        commit(&mut cluster, &busy, &all, offset);
        commit(&mut cluster, &quiet, &[0], offset);
        cluster.step(&topology);
    }
    let shown = fold(&cluster.logs[partition_of(&busy) as usize]);
    for (group, partition) in [(busy, 99), (quiet, 0)] {
        let key = format::key(&group, &Subject::Offset { topic: "t".into(), partition });
        assert!(offset_in(&shown[&key]) > 0);
    }
}
