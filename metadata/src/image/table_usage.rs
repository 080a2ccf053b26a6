//! How many groups, offsets and transactional ids each tenant has, and the memory of offsets.
//!
//! The numbers are derived: `apply` keeps them by measuring a group before and after each change,
//! and they are counted again when a snapshot is read. Only the counts decide anything in `apply`;
//! the bytes are an estimate for the coordinators.

use std::borrow::Cow;
use std::collections::BTreeMap;

use strandline_protocol::codec::StrBytes;

use super::group_offsets::{GroupOffsets, OFFSET_BYTES, TOPIC_BYTES, extras_bytes};
use super::tables::{GroupEntry, TableShard};
use crate::records::OffsetCommitTopic;

/// Memory of a group without members and offsets, and of the offsets of a transaction.
const GROUP_BYTES: u64 = 1024;

/// Memory of the progress of a share group in a partition.
const SHARE_PARTITION_BYTES: u64 = 256;

/// Memory of one of its runs, here and at the leader of the partition.
const SHARE_RUN_BYTES: u64 = 152;

/// Begins and ends the tenant in the key of a group or transactional id (lasting).
const SEPARATOR: char = '\u{1}';

/// The tenant of the group or transactional id with this key; empty if it has none.
pub fn tenant_of_key(key: &str) -> &str {
    split_key(key).0
}

/// The tenant and the id of the group or transactional id with this key.
pub fn split_key(key: &str) -> (&str, &str) {
    let marked = key.strip_prefix(SEPARATOR).and_then(|rest| rest.split_once(SEPARATOR));
    marked.unwrap_or(("", key))
}

/// The key of a group or transactional id of `tenant`. No two tenants have a key in common.
pub fn group_key<'a>(tenant: &str, id: &'a str) -> Cow<'a, str> {
    if tenant.is_empty() && !id.starts_with(SEPARATOR) {
        return id.into();
    }
    format!("{SEPARATOR}{tenant}{SEPARATOR}{id}").into()
}

/// The most memory that committing `topics` adds, in bytes.
pub fn commit_bytes_max(group_id: &str, topics: &[OffsetCommitTopic]) -> u64 {
    let offsets = topics.iter().flat_map(|topic| &topic.partitions);
    let offsets: u64 = offsets.map(|offset| OFFSET_BYTES + extras_bytes(&offset.metadata)).sum();
    GROUP_BYTES + 2 * group_id.len() as u64 + TOPIC_BYTES * topics.len() as u64 + offsets
}

/// What a tenant has in the tables.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Usage {
    pub(crate) groups: u64,
    /// Includes the partitions of share groups, and new offsets in open transactions.
    pub(crate) offsets: u64,
    pub(crate) transactional_ids: u64,
    /// Memory of groups and offsets. Members are not included: the coordinators reserve theirs.
    pub(crate) bytes: u64,
}

impl Usage {
    pub(crate) const TRANSACTIONAL_ID: Self =
        Self { groups: 0, offsets: 0, transactional_ids: 1, bytes: 0 };

    /// The cost does not depend on the number of committed offsets or members.
    pub(crate) fn of_group(key: &str, group: &GroupEntry) -> Self {
        let shares = group.shares.len() as u64;
        let mut offsets = 0;
        if !tenant_of_key(key).is_empty() {
            let pending = group.pending.values().flat_map(GroupOffsets::iter);
            let new = pending.filter(|(topic, o)| group.offsets.get(topic, o.partition).is_none());
            offsets = group.offsets.len() + shares + new.count() as u64;
        }
        let classic = group.record.as_ref().map_or(0, |record| record.protocol_type.len());
        let modern = group.modern.as_ref().map(|modern| &modern.record);
        let modern = modern.map_or(0, |record| record.topology.len() + record.description.len());
        let pending = group.pending.values().map(|offsets| GROUP_BYTES + offsets.bytes());
        let bytes = GROUP_BYTES
            + (2 * key.len() + classic + modern) as u64
            + group.offsets.bytes()
            + pending.sum::<u64>()
            + shares * SHARE_PARTITION_BYTES
            + group.share_runs as u64 * SHARE_RUN_BYTES;
        Self { groups: 1, offsets, transactional_ids: 0, bytes }
    }

    fn replace(&mut self, before: Self, after: Self) {
        let replace = |sum: &mut u64, old: u64, new: u64| *sum = (*sum + new).saturating_sub(old);
        replace(&mut self.groups, before.groups, after.groups);
        replace(&mut self.offsets, before.offsets, after.offsets);
        replace(&mut self.transactional_ids, before.transactional_ids, after.transactional_ids);
        replace(&mut self.bytes, before.bytes, after.bytes);
    }
}

/// The usage of all tenants.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct TableUsage {
    /// The memory of all groups, with and without a tenant.
    pub(crate) bytes: u64,
    tenants: BTreeMap<StrBytes, Usage>,
}

impl TableUsage {
    pub(crate) fn of_shards<'a>(shards: impl Iterator<Item = &'a TableShard>) -> Self {
        let mut usage = Self::default();
        for shard in shards {
            for (key, group) in &shard.groups {
                usage.replace(key, Usage::default(), Usage::of_group(key, group));
            }
            for key in shard.transactions.keys() {
                usage.replace(key, Usage::default(), Usage::TRANSACTIONAL_ID);
            }
        }
        usage
    }

    pub(crate) fn of_tenant(&self, tenant: &str) -> Usage {
        self.tenants.get(tenant).copied().unwrap_or_default()
    }

    /// Records a change of the group or transactional id with this key.
    pub(crate) fn replace(&mut self, key: &str, before: Usage, after: Usage) {
        self.bytes = (self.bytes + after.bytes).saturating_sub(before.bytes);
        let tenant = tenant_of_key(key);
        if tenant.is_empty() {
            return;
        }
        let mut usage = self.of_tenant(tenant);
        usage.replace(before, after);
        if usage == Usage::default() {
            self.tenants.remove(tenant);
        } else {
            self.tenants.insert(StrBytes::from(tenant), usage);
        }
    }
}
