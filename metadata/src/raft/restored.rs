//! Builds the metadata of a single, empty broker from a restore point.
//!
//! Numbers that must never be reused (I10) continue above any value that the original cluster can
//! have reached after that point.

mod access;
#[cfg(test)]
mod access_test;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::RaftLogStorage as _;
use openraft::{CommittedLeaderId, LeaderId};
use strandline_protocol::{TopicPartition, Uuid};

pub use self::access::AccessExceptions;
use super::bootstrap::failed;
use super::convert;
use super::directory;
use super::log_store::LogStore;
use super::terms::after_unseen;
use super::types::{LogId, Member, Membership, Vote};
use crate::SimulatedLog;
use crate::apply::Image;
use crate::controller::skip_schema_ids;
use crate::directory_lock::DirectoryLock;
use crate::error::MetadataError;
use crate::image::group_offsets::GroupOffsets;
use crate::image::sharded::SHARDS;
use crate::image::tables::{GroupEntry, TableShard, partition_shard};
use crate::image::{
    BrokerRegistration, EPOCHS_PER_LIFE, Erasure, NO_BROKER, PartitionRegistration, ShardOwner,
    Tables, Topology,
};
use crate::level;
use crate::outcome::Refusal;
use crate::records::{
    CreateStoredTopic, GroupRecord, PartitionAssignment, ReserveTopic, SharePartitionRecord,
    SnapshotHeader,
};
use crate::resource_type;
use crate::snapshot::reserve::AvailableSpace;
use crate::snapshot::{Capture, Header, RaftPosition, SnapshotStore, read_snapshot};

/// Elections of a coordinator, or changes of a partition, that the former cluster can have held since.
const ELECTIONS: i32 = 100_000;

/// Producer ids that it can have handed out since.
const PRODUCER_IDS: i64 = 1 << 40;

/// The setting of a topic whose records go to the object store.
const TIERED: &str = "remote.storage.enable";

/// Chunks of a log that is empty.
const CHUNK_BYTES: usize = 8 << 20;

/// The broker that continues with restored metadata.
#[derive(Debug, Clone, Copy)]
pub struct RestoredBy {
    /// Its id.
    pub broker_id: i32,
    /// A new id for its metadata directory.
    pub directory_id: Uuid,
    /// The id that its object store has from now on.
    pub tier_store_id: Uuid,
    /// The number of the life that begins, above those of all lives in the store.
    pub life: i32,
    /// The time of the restore, in milliseconds since 1970.
    pub now_ms: i64,
}

/// The offsets of a partition that could be restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RestoredOffsets {
    /// The first one.
    pub start: i64,
    /// One past the last one that may have a record.
    pub records_end: i64,
    /// That of the next record. The offsets from `records_end` are empty.
    pub end: i64,
    /// Whether the records go to the object store. A topic keeps that, whatever the settings of the new broker are.
    pub is_tiered: bool,
}

impl RestoredOffsets {
    /// Where a group continues that was at `offset`. One that has no record left to read has no
    /// lag, and is not out of range either.
    pub fn position(&self, offset: i64) -> i64 {
        let is_lost = !self.is_tiered && self.start >= self.records_end;
        if is_lost || offset >= self.records_end { self.end } else { offset }
    }

    fn moves(&self, offset: i64) -> bool {
        self.position(offset) != offset
    }
}

/// The metadata as a restore point has it.
#[derive(Debug)]
pub struct RestoredMetadata {
    image: Image,
    header: Header,
}

impl RestoredMetadata {
    /// Decodes a snapshot; `name` is its source, for errors.
    ///
    /// # Errors
    /// If it is damaged, or of a level that this build does not support.
    pub fn decode(snapshot: &[u8], name: &str) -> io::Result<Self> {
        let (header, image) = read_snapshot(io::Cursor::new(snapshot), Path::new(name))?;
        Ok(Self { image, header })
    }

    /// The metadata of a cluster of which nothing is left but these topics. Their replicas are those of the restore.
    ///
    /// # Errors
    /// If a topic is not valid.
    pub fn of_topics(cluster_id: Uuid, topics: Vec<CreateStoredTopic>) -> Result<Self, Refusal> {
        let position = RaftPosition { term: 1, node_id: 0, index: 1 };
        let topology = Topology { cluster_id, level: level::MAX, index: 1, ..Topology::default() };
        let mut image = Image { topology, ..Image::default() };
        let nobody = BrokerRegistration {
            broker_id: 0,
            incarnation: Uuid::ZERO,
            broker_epoch: 0,
            rack: None,
            slot: None,
            listeners: Vec::new(),
            levels: (level::MIN, level::MAX),
            is_fenced: true,
            journal_id: Uuid::ZERO,
            data_directory: Uuid::ZERO,
            progress: None,
        };
        image.topology.brokers.insert(0, Arc::new(nobody));
        for mut stored in topics {
            stored.topic.partitions =
                vec![PartitionAssignment { replicas: vec![0] }; stored.histories.len()];
            image.reserve_topic(ReserveTopic {
                topic_id: stored.topic.topic_id,
                ..Default::default()
            })?;
            image.create_stored_topic(position.index, stored)?;
        }
        let record = SnapshotHeader::default();
        let header = Header { last_log_id: Some(position), membership_log_id: None, record };
        Ok(Self { image, header })
    }

    /// Term of the last entry that is in it.
    pub fn term(&self) -> u64 {
        self.header.last_log_id.map_or(0, |position| position.term)
    }

    /// Index of the last entry that is in it.
    pub fn index(&self) -> u64 {
        self.header.last_log_id.map_or(0, |position| position.index)
    }

    /// The cluster as it was.
    pub fn topology(&self) -> &Topology {
        &self.image.topology
    }

    /// The highest life that any leader epoch belongs to.
    pub fn life(&self) -> i32 {
        let live = self.topology().topics().flat_map(|topic| &topic.partitions);
        let deleted = self.tables().deleted_topics();
        let deleted = deleted.values().filter_map(|note| note.former.as_ref());
        let deleted = deleted.flat_map(|former| former.leader_epochs.iter().copied());
        let epochs = live.map(|partition| partition.leader_epoch).chain(deleted);
        epochs.max().unwrap_or(0) / EPOCHS_PER_LIFE
    }

    /// Groups, offsets, transactions and manifests.
    pub fn tables(&self) -> &Tables {
        &self.image.tables
    }

    /// Takes out the topics of an erasure, so that they cannot even be undeleted. If this state
    /// `is_earlier` than the erasure, the rest of its tenant goes too, and the restored cluster
    /// continues the erasure. Returns what was live, in words.
    pub fn erase(&mut self, mut erasure: Erasure, is_earlier: bool) -> Vec<String> {
        let is_new = is_earlier && self.topology().erasure(&erasure.id).is_none();
        let mut erased = Vec::new();
        if is_new && erasure.topic.is_none() {
            let (topology, tenant) = (self.topology(), erasure.tenant.as_str());
            erasure.topic_ids.extend(topology.topics_to_erase(self.tables(), tenant, None));
            erasure.topic_ids.sort_unstable();
            erasure.topic_ids.dedup();
            erased.push(format!("tenant {tenant}"));
        }
        for &topic_id in &erasure.topic_ids {
            if let Some(topic) = self.topology().topic(&topic_id) {
                let slash = if topic.tenant.is_empty() { "" } else { "/" };
                erased.push(format!("topic {}{slash}{}", topic.tenant, topic.name));
                // It exists, so that nothing speaks against it.
                let _ = self.image.delete_topic(&topic_id);
            }
            if self.tables().deleted_topics().contains_key(&topic_id) {
                self.image.tables.change_deleted(|topics| topics.remove(&topic_id));
            }
        }
        if is_new {
            if erasure.topic.is_none() {
                self.image.delete_tenant(&erasure.tenant);
            }
            erasure.index = self.index();
            Arc::make_mut(&mut self.image.topology.erasures).insert(erasure.id, Arc::new(erasure));
        }
        erased
    }

    /// Keeps the restored cluster, which is the life number `life`, from giving a schema an id that
    /// another one has had. `newest` is the newest state in the store, if this is not.
    pub fn skip_schema_ids(&mut self, newest: Option<&Self>, life: i32) {
        let newest = newest.unwrap_or(self);
        let (registries, lives) = (newest.tables().registries(), life - newest.life());
        for change in skip_schema_ids(&self.tables().registries(), &registries, lives) {
            self.image.tables.change_registries(|registries| registries.change(&change));
        }
    }

    /// Protects the topics that are protected in `newest`, the newest state in the store.
    pub fn inherit_protection(&mut self, newest: &Self) {
        for present in newest.topology().topics().filter(|topic| topic.is_protected()) {
            let id = self.topology().topic_by_name(&present.tenant, &present.name).map(|it| it.id);
            if let Some(topic) = id.and_then(|id| self.image.topology.topics.get_mut(&id)) {
                let configs = Arc::make_mut(&mut Arc::make_mut(topic).configs);
                crate::protection::inherit(configs, &present.configs);
            }
        }
    }

    /// Refuses the certificates whose registrations differ in `newest`, the newest state in the
    /// store. None of them returns to a former user, or to its subject.
    pub fn end_changed_certificates(&mut self, newest: &Self) {
        Arc::make_mut(&mut self.image.topology.certificates)
            .end_changed(&newest.topology().certificates);
    }

    /// Sets a dynamic default for all brokers. Returns false, and changes nothing, if there is one.
    pub fn add_broker_default(&mut self, name: &str, value: &str) -> bool {
        let defaults = self.image.topology.configs_mut(resource_type::BROKER, "");
        !defaults.contains_key(name) && defaults.insert(name.to_owned(), value.to_owned()).is_none()
    }

    /// Writes the metadata directory of a broker that is alone and has a replica of every partition.
    /// A level at which this build cannot run is migrated.
    ///
    /// # Errors
    /// If the directory cannot be written.
    pub async fn write(
        mut self,
        dir: &Path,
        broker: RestoredBy,
        offsets: &HashMap<TopicPartition, RestoredOffsets>,
        simulated_log: Option<&SimulatedLog>,
    ) -> Result<(), MetadataError> {
        // The readers of the point needed its own level until now.
        self.image.migrate_level(&level::MIGRATION).expect("the migration raises the level");
        let lives = (broker.life - self.life()).max(1);
        self.take_over(broker);
        for (tp, restored) in offsets {
            self.image.tables.change(partition_shard(tp), |shard| begin(shard, tp, restored.start));
        }
        for shard in 0..SHARDS {
            self.image.tables.change(shard, |shard| cut(shard, offsets, broker.now_ms));
        }
        let is_tiered =
            |(tp, log): (&TopicPartition, &RestoredOffsets)| log.is_tiered.then_some(tp.topic_id);
        self.keep_tiered(&offsets.iter().filter_map(is_tiered).collect());
        self.image.next_producer_id += PRODUCER_IDS * i64::from(lives);
        // Above every decision in the logs.
        self.image.abort_transactions(self.index() + 1);
        self.image.retire_producers();
        let io = |source| MetadataError::Io { dir: dir.to_path_buf(), source };
        let _lock = DirectoryLock::take(dir)?;
        let directory_id = directory::open(dir, broker.directory_id).map_err(io)?;
        let node = u64::from(broker.broker_id.unsigned_abs());
        let member = Member { address: String::new(), directory_id };
        let members = BTreeMap::from([(node, member)]);
        let membership = Membership::new(vec![BTreeSet::from([node])], members);
        let last = self.header.last_log_id;
        let membership = convert::membership_record(&membership);
        let capture = Capture::take(&self.image, last, last, membership);
        let (snapshots, _) =
            SnapshotStore::open(&dir.join("snapshots"), AvailableSpace::default()).map_err(io)?;
        snapshots.save(&capture).map_err(io)?;
        let mut log = match simulated_log {
            Some(log) => LogStore::new(log.open(CHUNK_BYTES)),
            None => LogStore::open(&dir.join("log"), CHUNK_BYTES).map_err(io)?.0,
        };
        let Some(last) = last else {
            return Ok(());
        };
        let term = after_unseen(last.term);
        let vote = Vote { leader_id: LeaderId::new(term, node), committed: false };
        log.save_vote(&vote).await.map_err(|error| failed(&error))?;
        let purged = LogId::new(CommittedLeaderId::new(last.term, last.node_id), last.index);
        log.purge(purged).await.map_err(|error| failed(&error))
    }

    /// Sets what topics may have had from a default of the former brokers.
    fn keep_tiered(&mut self, topics: &BTreeSet<Uuid>) {
        for topic in topics {
            if let Some(topic) = self.image.topology.topics.get_mut(topic) {
                let configs = Arc::make_mut(&mut Arc::make_mut(topic).configs);
                configs.entry(TIERED.to_owned()).or_insert_with(|| "true".to_owned());
            }
        }
    }

    fn take_over(&mut self, broker: RestoredBy) {
        let RestoredBy { broker_id, tier_store_id, life, .. } = broker;
        // Segments are told apart by their epochs: two restores of one point must not continue with
        // the same epoch.
        let leader_epoch = life.saturating_mul(EPOCHS_PER_LIFE);
        self.image.tables.change_deleted(|topics| {
            let formers =
                topics.values_mut().filter_map(|note| Arc::make_mut(note).former.as_mut());
            formers
                .flat_map(|former| &mut former.leader_epochs)
                .for_each(|epoch| *epoch = leader_epoch);
        });
        let topology = &mut self.image.topology;
        topology.tier_store_id = tier_store_id;
        topology.forget_tier_location();
        topology.forget_brokers();
        for erasure in Arc::make_mut(&mut topology.erasures).values_mut() {
            if erasure.completed_ms.is_none() {
                let erasure = Arc::make_mut(erasure);
                erasure.brokers_left = BTreeSet::from([broker_id]);
                erasure.blocked_brokers.clear();
            }
        }
        for owner in &mut topology.shards {
            *owner = ShardOwner { broker_id: NO_BROKER, epoch: owner.epoch + ELECTIONS };
        }
        let replicas: Arc<[i32]> = Arc::from([broker_id]);
        let ids: Vec<Uuid> = topology.topics().map(|topic| topic.id).collect();
        for topic in ids {
            let factor = topology.topic(&topic).map(|old| topology.wanted_replication_factor(old));
            if let Some(factor) = factor.filter(|factor| *factor > 1) {
                topology.set_pending_replication_factor(topic, factor);
            }
            let Some(topic) = topology.topics.get_mut(&topic) else {
                continue;
            };
            for partition in &mut Arc::make_mut(topic).partitions {
                *partition = PartitionRegistration {
                    leader_epoch,
                    partition_epoch: partition.partition_epoch + ELECTIONS,
                    unclean_epoch: partition.unclean_epoch,
                    ..PartitionRegistration::new(Arc::clone(&replicas))
                };
            }
        }
    }
}

/// Lets a log begin where it has its first record.
fn begin(shard: &mut TableShard, tp: &TopicPartition, start: i64) {
    let known = shard.partitions.get(tp).map_or(0, |state| state.log_start_offset);
    if start > known {
        Arc::make_mut(shard.partitions.entry(*tp).or_default()).log_start_offset = start;
    }
}

/// Moves the groups that have read all records of a log to its end. A group's members restart at the committed
/// offsets, because any remaining member has read further.
fn cut(shard: &mut TableShard, offsets: &HashMap<TopicPartition, RestoredOffsets>, now_ms: i64) {
    for group in shard.groups.values_mut() {
        let exceeds = |offsets_of: &GroupOffsets| {
            offsets_of.iter().any(|(topic_id, stored)| {
                let tp = TopicPartition { topic_id: *topic_id, partition: stored.partition };
                offsets.get(&tp).is_some_and(|restored| restored.moves(stored.offset))
            })
        };
        let has_members = group.record.as_ref().is_some_and(|record| !record.members.is_empty())
            || group.modern.as_ref().is_some_and(|modern| !modern.members.is_empty());
        let shares_exceed = group.shares.iter().any(|(tp, share)| {
            offsets.get(tp).is_some_and(|restored| restored.moves(share.start_offset))
        });
        let any_exceeds = exceeds(&group.offsets) || group.pending.values().any(exceeds);
        if has_members || any_exceeds || shares_exceed {
            cut_group(Arc::make_mut(group), offsets, now_ms);
        }
    }
}

/// The retention of offsets counts from when the last member left, which is `now_ms`.
fn cut_group(
    group: &mut GroupEntry,
    offsets: &HashMap<TopicPartition, RestoredOffsets>,
    now_ms: i64,
) {
    if let Some(record) = &mut group.record {
        *record = Arc::new(GroupRecord {
            group_id: record.group_id.clone(),
            protocol_type: record.protocol_type.clone(),
            generation: record.generation,
            state_timestamp: now_ms,
            ..GroupRecord::default()
        });
    }
    if let Some(modern) = &mut group.modern {
        let modern = Arc::make_mut(modern);
        modern.members.clear();
        modern.record.epoch += 1;
        modern.record.state_timestamp = now_ms;
    }
    for of_group in std::iter::once(&mut group.offsets).chain(group.pending.values_mut()) {
        let stored: Vec<_> =
            of_group.iter().map(|(topic, stored)| (*topic, stored.clone())).collect();
        for (topic_id, mut stored) in stored {
            let tp = TopicPartition { topic_id, partition: stored.partition };
            if let Some(restored) = offsets.get(&tp).filter(|found| found.moves(stored.offset)) {
                (stored.offset, stored.leader_epoch) = (restored.end, -1);
                of_group.set(topic_id, stored);
            }
        }
    }
    for (tp, share) in group.shares.clone() {
        if let Some(restored) = offsets.get(&tp).filter(|found| found.moves(share.start_offset)) {
            let (start_offset, counted_offset, runs) = (restored.end, restored.end, Vec::new());
            let share = SharePartitionRecord { start_offset, counted_offset, runs, ..*share };
            group.set_share(tp, Some(share));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::group_offsets::StoredOffset;
    use crate::image::modern_group::ModernGroup;
    use crate::image::offset_expiration::OffsetExpiration;

    #[test]
    fn offsets_of_a_running_group_get_their_whole_retention_after_a_restore() {
        let classic = GroupRecord { members: vec![Default::default()], ..GroupRecord::default() };
        let modern = ModernGroup { members: [Default::default()].into(), ..ModernGroup::default() };
        for mut group in [
            GroupEntry { record: Some(Arc::new(classic)), ..GroupEntry::default() },
            GroupEntry { modern: Some(Arc::new(modern)), ..GroupEntry::default() },
        ] {
            group.offsets.set(
                Uuid([1; 16]),
                StoredOffset {
                    partition: 0,
                    leader_epoch: 0,
                    offset: 5,
                    commit_timestamp: 0,
                    extras: None,
                },
            );
            cut_group(&mut group, &HashMap::new(), 1_000);
            let topology = &Topology::default();
            let expires =
                |now| OffsetExpiration { topology, now, retention_ms: 100 }.is_due(&group);
            assert_eq!([1_099, 1_100].map(expires), [false, true]);
        }
    }
}
