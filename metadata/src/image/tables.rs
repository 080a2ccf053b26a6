//! State that only coordinators and partition owners read: groups, committed offsets, and the
//! tiered range of each partition.
//!
//! There are 256 shards, each behind its own lock and copy-on-write pointer. A snapshot clones the
//! pointers. While a snapshot still holds a shard, the first change to the shard copies its
//! pointers, and the first change to a group in it copies that group's offsets.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{RwLock, RwLockReadGuard};
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::group_offsets::{GroupOffsets, StoredOffset};
use super::modern_group::ModernGroup;
use super::offset_expiration::{OffsetExpiration, is_idle};
use super::schemas::Registries;
use super::sharded::{SHARDS, ShardKey};
use super::table_usage::{TableUsage, Usage};
use super::table_usage::{group_key, split_key};
use super::topology::{COORDINATOR_SHARDS, Topology, group_hash};
use super::usage::MeteredUsage;
use crate::Limit;
use crate::records::{GroupRecord, SharePartitionRecord, TransactionRecord};
use crate::{Refusal, level, resource_type};

/// Read access to the tables. A clone reads the same tables; what it sees is at least as new as
/// any reply that was received before.
#[derive(Debug, Clone)]
pub struct Tables {
    shards: Arc<[RwLock<Arc<TableShard>>]>,
    deleted: Arc<RwLock<DeletedTopics>>,
    metered: Arc<RwLock<Arc<MeteredUsage>>>,
    registries: Arc<RwLock<Arc<Registries>>>,
    usage: Arc<RwLock<TableUsage>>,
}

/// Deleted topics by id.
pub type DeletedTopics = Arc<BTreeMap<Uuid, Arc<DeletedTopic>>>;

/// A deleted topic, until its data is gone everywhere.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeletedTopic {
    /// Id of the topic.
    pub topic_id: Uuid,
    /// The tenant that owned it.
    pub tenant: StrBytes,
    /// Its name.
    pub name: StrBytes,
    /// Cluster time of the deletion, milliseconds.
    pub deleted_timestamp: i64,
    /// What was known about the data of its partitions; before level 3 only of those that had some in the tier.
    pub partitions: Vec<(i32, Arc<PartitionState>)>,
    /// Other topics whose objects it refers to.
    pub origins: Arc<[Uuid]>,
    /// What it needs to come back; `None` if it cannot.
    pub former: Option<FormerTopic>,
}

/// A topic as it was when it was deleted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FormerTopic {
    /// Its settings.
    pub configs: Arc<BTreeMap<String, String>>,
    /// The last leader epoch of each partition.
    pub leader_epochs: Vec<i32>,
    /// From level 6: the epoch in which the history of each partition began, or -1.
    pub unclean_epochs: Vec<i32>,
    /// Replicas of a partition.
    pub replication_factor: usize,
    /// From level 5: the state of its Iceberg table, if it ever had one.
    pub table: Option<Arc<crate::records::TableStateRecord>>,
    /// From level 10: where its partitions and groups were.
    pub positions: Option<Arc<crate::records::LastPositions>>,
}

impl Eq for crate::records::LastPositions {}

impl DeletedTopic {
    /// Where its partitions and groups were; `None` if it was deleted below level 10.
    pub fn positions(&self) -> Option<&crate::records::LastPositions> {
        self.former.as_ref()?.positions.as_deref()
    }
}

/// The groups, transactional ids and partition states whose keys hash into one shard.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct TableShard {
    pub(crate) groups: BTreeMap<StrBytes, Arc<GroupEntry>>,
    pub(crate) transactions: BTreeMap<StrBytes, Arc<TransactionRecord>>,
    pub(crate) partitions: BTreeMap<TopicPartition, Arc<PartitionState>>,
}

/// A group's record, if it has members or had, and its offsets. At most one of the two records is there.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct GroupEntry {
    pub(crate) record: Option<Arc<GroupRecord>>,
    pub(crate) modern: Option<Arc<ModernGroup>>,
    pub(crate) offsets: GroupOffsets,
    /// Offsets that count when the transaction of a producer is committed.
    pub(crate) pending: BTreeMap<i64, GroupOffsets>,
    /// The progress of a share group. Only `set_share` changes it.
    pub(crate) shares: BTreeMap<TopicPartition, Arc<SharePartitionRecord>>,
    /// The number of runs in `shares`.
    pub(crate) share_runs: usize,
}

/// A committed offset as it is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    /// Next offset to be consumed.
    pub offset: i64,
    /// Leader epoch of the last record consumed, -1 when unknown.
    pub leader_epoch: i32,
    /// The client's own note.
    pub metadata: StrBytes,
    /// Cluster time of the commit, milliseconds.
    pub commit_timestamp: i64,
}

/// What the metadata knows about the data of a partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PartitionState {
    /// First offset that exists for clients.
    pub log_start_offset: i64,
    /// End of the tiered range; only grows until the topic has left the tier (I19).
    pub tiered_end_offset: i64,
    /// Raised by one with every change of the manifest.
    pub manifest_version: i64,
    /// What the folded part of the manifest is found by.
    pub manifest_root: Option<ManifestRoot>,
    /// Entries that are not folded yet, oldest first, without a gap.
    pub tail: Vec<ManifestEntry>,
    /// The manifest version since which the topic leaves the tier: no replica drops local data any more. 0 if it stays.
    pub leaving_version: i64,
}

/// The root of the folded manifest. Its bytes are the tier's own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManifestRoot {
    /// First offset that it covers.
    pub start_offset: i64,
    /// End of the range that it covers.
    pub end_offset: i64,
    /// The tier's record.
    pub root: Bytes,
}

/// One entry of the manifest's tail. Its bytes are the tier's own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManifestEntry {
    /// First offset that it covers.
    pub base_offset: i64,
    /// End of the range that it covers.
    pub end_offset: i64,
    /// The tier's record.
    pub entry: Bytes,
}

impl PartitionState {
    /// First offset that the tier holds, `None` when it holds nothing.
    pub fn tiered_start_offset(&self) -> Option<i64> {
        let root = self.manifest_root.as_ref().map(|root| root.start_offset);
        root.or_else(|| self.tail.first().map(|entry| entry.base_offset))
    }
}

impl Default for Tables {
    fn default() -> Self {
        Self {
            shards: (0..SHARDS).map(|_| RwLock::default()).collect(),
            deleted: Arc::default(),
            metered: Arc::default(),
            registries: Arc::default(),
            usage: Arc::default(),
        }
    }
}

impl Tables {
    /// How many groups, offsets, transactional ids or schemas a tenant has; `None` for other limits.
    pub fn count(&self, topology: &Topology, tenant: &str, limit: Limit) -> Option<u64> {
        let usage = self.usage.read().of_tenant(tenant);
        match limit {
            Limit::Groups if !tenant.is_empty() && topology.level >= level::CONFIGURED_GROUPS => {
                let configured = topology.configs_of_type(resource_type::GROUP, tenant);
                let others = configured.filter(|(id, _)| !self.has_group(&group_key(tenant, id)));
                Some(usage.groups + others.count() as u64)
            }
            Limit::Groups => Some(usage.groups),
            Limit::Offsets => Some(usage.offsets),
            Limit::TransactionalIds => Some(usage.transactional_ids),
            Limit::Schemas => Some(self.registries().of(tenant).count()),
            _ => None,
        }
    }

    /// Checks that the group with this key counts towards the limit of its tenant already, or fits into it.
    ///
    /// # Errors
    /// The tenant is at its limit, or deleted.
    pub fn admit_group(&self, topology: &Topology, key: &str) -> Result<(), Refusal> {
        let (tenant, id) = split_key(key);
        let is_configured = || {
            topology.level >= level::CONFIGURED_GROUPS
                && topology.configs(resource_type::GROUP, tenant, id).is_some()
        };
        if tenant.is_empty() || self.has_group(key) {
            return Ok(());
        } else if is_configured() {
            return topology.check_not_deleted(tenant);
        }
        let groups = self.count(topology, tenant, Limit::Groups).unwrap_or(0);
        topology.check_limit(tenant, Limit::Groups, groups, 1)
    }

    /// An estimate of the memory of stored groups and their offsets, in bytes: of all groups, and
    /// of those of `tenant`.
    pub fn offset_bytes(&self, tenant: &str) -> (u64, u64) {
        let usage = self.usage.read();
        (usage.bytes, usage.of_tenant(tenant).bytes)
    }

    /// Whether a group has an offset for a partition: committed, or in an open transaction.
    pub(crate) fn has_offset(&self, group_id: &str, partition: &TopicPartition) -> bool {
        let TopicPartition { topic_id, partition } = partition;
        self.group_shard(group_id).groups.get(group_id).is_some_and(|group| {
            group.offsets.get(topic_id, *partition).is_some()
                || group.has_pending(topic_id, *partition)
        })
    }

    /// The offset that `group_id` committed for a partition.
    pub fn committed_offset(
        &self,
        group_id: &str,
        topic_id: &Uuid,
        partition: i32,
    ) -> Option<CommittedOffset> {
        let shard = self.group_shard(group_id);
        let offsets = &shard.groups.get(group_id)?.offsets;
        offsets.get(topic_id, partition).map(StoredOffset::read)
    }

    /// How far each group and share group has read a partition.
    pub fn group_positions(&self, tp: &TopicPartition) -> Vec<(StrBytes, i64)> {
        let position = |(id, group): (&StrBytes, &Arc<GroupEntry>)| {
            let committed =
                group.offsets.get(&tp.topic_id, tp.partition).map(|it| it.read().offset);
            let shared = group.shares.get(tp).map(|share| {
                share.start_offset + share.runs.iter().map(|run| i64::from(run.count)).sum::<i64>()
            });
            Some((id.clone(), committed.max(shared)?))
        };
        self.capture().iter().flat_map(|shard| shard.groups.iter().filter_map(position)).collect()
    }

    /// All offsets that `group_id` committed, by topic id and partition.
    pub fn offsets(&self, group_id: &str) -> Vec<(TopicPartition, CommittedOffset)> {
        let group = self.group_shard(group_id).groups.get(group_id).cloned().unwrap_or_default();
        let offsets = group.offsets.iter();
        let read = |(topic_id, offset): (&Uuid, &StoredOffset)| {
            let partition = offset.partition;
            (TopicPartition { topic_id: *topic_id, partition }, offset.read())
        };
        offsets.map(read).collect()
    }

    /// The partitions for which `group_id` has offsets in transactions that are neither committed nor aborted.
    pub fn pending_transactional_offsets(&self, group_id: &str) -> Vec<TopicPartition> {
        let shard = self.group_shard(group_id);
        let pending = shard.groups.get(group_id).map(|group| group.pending.values());
        let offsets = pending.into_iter().flatten().flat_map(GroupOffsets::iter);
        offsets
            .map(|(topic_id, o)| TopicPartition { topic_id: *topic_id, partition: o.partition })
            .collect()
    }

    /// A transactional id with its producer and its last transaction.
    pub fn transaction(&self, transactional_id: &str) -> Option<Arc<TransactionRecord>> {
        self.group_shard(transactional_id).transactions.get(transactional_id).cloned()
    }

    /// The transactional ids of coordinator shard `shard` that `wanted` selects.
    pub fn transactions_of_shard(
        &self,
        shard: i32,
        wanted: impl Fn(&TransactionRecord) -> bool,
    ) -> Vec<Arc<TransactionRecord>> {
        let mut found = Vec::new();
        for table in table_shards_of(shard) {
            let transactions = &self.shards[table].read().transactions;
            found.extend(transactions.values().filter(|record| wanted(record)).cloned());
        }
        found
    }

    /// The record of a group. A group that only committed offsets has none.
    pub fn group(&self, group_id: &str) -> Option<Arc<GroupRecord>> {
        self.group_shard(group_id).groups.get(group_id)?.record.clone()
    }

    /// A group of the consumer or share protocol.
    pub fn modern_group(&self, group_id: &str) -> Option<Arc<ModernGroup>> {
        self.group_shard(group_id).groups.get(group_id)?.modern.clone()
    }

    /// The progress of a share group in a partition.
    pub fn share_partition(
        &self,
        group_id: &str,
        partition: &TopicPartition,
    ) -> Option<Arc<SharePartitionRecord>> {
        self.group_shard(group_id).groups.get(group_id)?.shares.get(partition).cloned()
    }

    /// The progress of a share group in all partitions that it has read.
    pub fn share_partitions(
        &self,
        group_id: &str,
    ) -> Vec<(TopicPartition, Arc<SharePartitionRecord>)> {
        let shard = self.group_shard(group_id);
        let shares = shard.groups.get(group_id).into_iter().flat_map(|group| &group.shares);
        shares.map(|(partition, state)| (*partition, Arc::clone(state))).collect()
    }

    /// Whether a share group has this id.
    pub fn is_share_group(&self, group_id: &str) -> bool {
        self.group_shard(group_id).groups.get(group_id).is_some_and(|group| group.is_share())
    }

    /// Whether there is a record or an offset of this group.
    pub fn has_group(&self, group_id: &str) -> bool {
        self.group_shard(group_id).groups.contains_key(group_id)
    }

    /// Ids of all groups, with or without a record, by shard and id.
    pub fn groups(&self) -> Vec<StrBytes> {
        let ids = |shard: Arc<TableShard>| shard.groups.keys().cloned().collect::<Vec<_>>();
        self.capture().into_iter().flat_map(ids).collect()
    }

    /// The groups of coordinator shard `shard` of which
    /// [`ExpireOffsets`](crate::records::ExpireOffsets) would forget anything at time `now`,
    /// milliseconds since 1970.
    pub fn expired_groups(
        &self,
        topology: &Topology,
        shard: i32,
        now: i64,
        retention_ms: i64,
    ) -> Vec<StrBytes> {
        let expiry = OffsetExpiration { topology, now, retention_ms };
        let mut due = Vec::new();
        for table in table_shards_of(shard) {
            let groups = &self.shards[table].read().groups;
            let of_table = groups.iter().filter(|(_, group)| expiry.is_due(group));
            due.extend(of_table.map(|(id, _)| id.clone()));
        }
        due
    }

    /// The groups of coordinator shard `shard` that have no members.
    pub(crate) fn idle_groups(&self, shard: i32) -> Vec<StrBytes> {
        let idle = |table: Arc<TableShard>| {
            let groups = table.groups.iter().filter(|(_, group)| is_idle(group));
            groups.map(|(id, _)| id.clone()).collect::<Vec<_>>()
        };
        table_shards_of(shard).flat_map(|table| idle(self.shard(table))).collect()
    }

    /// Ids of all groups that coordinator shard `shard` owns.
    pub fn groups_of_shard(&self, shard: i32) -> Vec<StrBytes> {
        table_shards_of(shard)
            .flat_map(|table| self.shard(table).groups.keys().cloned().collect::<Vec<_>>())
            .collect()
    }

    /// What is known about the data of a partition; all zero when nothing was ever said.
    pub fn partition_state(&self, partition: &TopicPartition) -> Arc<PartitionState> {
        let shard = self.shards[partition_shard(partition)].read();
        shard.partitions.get(partition).cloned().unwrap_or_default()
    }

    /// Whether the manifest of any partition refers to an object.
    pub fn has_tiered_partitions(&self) -> bool {
        self.shards.iter().any(|shard| {
            let partitions = &shard.read().partitions;
            partitions.values().any(|state| state.tiered_start_offset().is_some())
        })
    }

    /// Deleted topics whose data is not gone yet, by id.
    pub fn deleted_topics(&self) -> DeletedTopics {
        self.deleted.read().clone()
    }

    /// Tables with nothing but the manifests of a deleted topic.
    pub fn of_deleted(topic: &DeletedTopic) -> Self {
        let tables = Self::default();
        for (partition, state) in &topic.partitions {
            let key = TopicPartition { topic_id: topic.topic_id, partition: *partition };
            tables.change(partition_shard(&key), |shard| {
                shard.partitions.insert(key, Arc::clone(state))
            });
        }
        tables
    }

    /// Changes the deleted topics. Called by `apply` only.
    pub(crate) fn change_deleted<T>(
        &self,
        change: impl FnOnce(&mut BTreeMap<Uuid, Arc<DeletedTopic>>) -> T,
    ) -> T {
        change(Arc::make_mut(&mut self.deleted.write()))
    }

    /// What tenants have used in recent hours.
    pub fn metered(&self) -> Arc<MeteredUsage> {
        self.metered.read().clone()
    }

    pub(crate) fn change_metered(&self, change: impl FnOnce(&mut MeteredUsage)) {
        change(Arc::make_mut(&mut self.metered.write()));
    }

    /// The schema registries. A change copies the pointers of a registry that a reader still holds.
    pub fn registries(&self) -> Arc<Registries> {
        self.registries.read().clone()
    }

    pub(crate) fn change_registries(&self, change: impl FnOnce(&mut Registries)) {
        change(Arc::make_mut(&mut self.registries.write()));
    }

    /// A consistent copy of a shard.
    pub(crate) fn shard(&self, shard: usize) -> Arc<TableShard> {
        self.shards[shard].read().clone()
    }

    /// Changes one shard. Called by `apply` only. Groups and transactional ids are added, changed
    /// and removed with the methods below, which count them.
    pub(crate) fn change<T>(&self, shard: usize, change: impl FnOnce(&mut TableShard) -> T) -> T {
        change(Arc::make_mut(&mut self.shards[shard].write()))
    }

    /// Changes the shard of a group. `change` must not touch other groups.
    pub(crate) fn change_group<T>(
        &self,
        key: &str,
        change: impl FnOnce(&mut TableShard) -> T,
    ) -> T {
        let measure = |shard: &TableShard| {
            shard.groups.get(key).map(|group| Usage::of_group(key, group)).unwrap_or_default()
        };
        let (before, result, after) =
            self.change(group_shard(key), |shard| (measure(shard), change(shard), measure(shard)));
        if before != after {
            self.usage.write().replace(key, before, after);
        }
        result
    }

    pub(crate) fn put_transaction(&self, record: TransactionRecord) {
        let key = record.transactional_id.clone();
        let put = |shard: &mut TableShard| shard.transactions.insert(key.clone(), Arc::new(record));
        if self.change(group_shard(&key), put).is_none() {
            self.usage.write().replace(&key, Usage::default(), Usage::TRANSACTIONAL_ID);
        }
    }

    pub(crate) fn remove_transaction(&self, key: &str) {
        if self.change(group_shard(key), |shard| shard.transactions.remove(key)).is_some() {
            self.usage.write().replace(key, Usage::TRANSACTIONAL_ID, Usage::default());
        }
    }

    /// Counts all groups and transactional ids again, after changes with [`Self::change`].
    pub(crate) fn recount(&self) {
        let usage = TableUsage::of_shards(self.capture().iter().map(|shard| &**shard));
        *self.usage.write() = usage;
    }

    /// Pointers to all shards. Called between two entries it is one consistent state.
    pub(crate) fn capture(&self) -> Vec<Arc<TableShard>> {
        self.shards.iter().map(|shard| shard.read().clone()).collect()
    }

    /// Replaces everything. Readers may see some shards before others.
    pub(crate) fn restore(
        &self,
        shards: Vec<TableShard>,
        deleted: BTreeMap<Uuid, Arc<DeletedTopic>>,
    ) {
        assert_eq!(shards.len(), SHARDS, "a snapshot has all shards");
        for (place, shard) in self.shards.iter().zip(shards) {
            *place.write() = Arc::new(shard);
        }
        *self.deleted.write() = Arc::new(deleted);
        self.recount();
    }

    /// Replaces everything by what `other` holds.
    pub(crate) fn restore_from(&self, other: &Self) {
        for (place, shard) in self.shards.iter().zip(other.shards.iter()) {
            *place.write() = shard.read().clone();
        }
        *self.deleted.write() = other.deleted.read().clone();
        *self.metered.write() = other.metered();
        *self.registries.write() = other.registries();
        self.recount();
    }

    /// Holds back changes of the shard; a cloned pointer would make them copy it.
    fn group_shard(&self, group_id: &str) -> RwLockReadGuard<'_, Arc<TableShard>> {
        self.shards[group_shard(group_id)].read()
    }
}

/// The table shard of a group or transactional id.
pub(crate) fn group_shard(group_id: &str) -> usize {
    (group_hash(group_id) % SHARDS as u64) as usize
}

/// The table shard of a partition's state.
pub(crate) fn partition_shard(partition: &TopicPartition) -> usize {
    (partition.shard_hash() % SHARDS as u64) as usize
}

/// The table shards whose groups coordinator shard `shard` owns.
pub(crate) fn table_shards_of(shard: i32) -> impl Iterator<Item = usize> {
    let first = usize::try_from(shard).unwrap_or(SHARDS);
    (first..SHARDS).step_by(COORDINATOR_SHARDS)
}

const _: () = assert!(SHARDS.is_multiple_of(COORDINATOR_SHARDS));
