//! Finds the groups that have changed, without any help from `apply`.
//!
//! `apply` changes shards and groups through `Arc::make_mut`, which moves a value that has weak
//! pointers to a new address and does not clone it. An unchanged address therefore means an
//! unchanged value, and the weak pointer keeps that address from being used again.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use strandline_protocol::codec::StrBytes;

use super::sharded::SHARDS;
use super::tables::{GroupEntry, TableShard, Tables};

/// Remembers which version of each group its owner has seen.
#[derive(Debug, Default)]
pub struct GroupWatch {
    shards: Vec<SeenShard>,
}

#[derive(Debug, Default)]
struct SeenShard {
    shard: Weak<TableShard>,
    groups: BTreeMap<StrBytes, Weak<GroupEntry>>,
}

impl GroupWatch {
    /// The keys of the groups that were added, changed or removed since the last call. It visits
    /// only the shards that have changed.
    pub fn changed(&mut self, tables: &Tables) -> Vec<StrBytes> {
        self.shards.resize_with(SHARDS, SeenShard::default);
        let mut changed = Vec::new();
        for (number, seen) in self.shards.iter_mut().enumerate() {
            let shard = tables.shard(number);
            if seen.shard.as_ptr() == Arc::as_ptr(&shard) {
                continue;
            }
            seen.shard = Arc::downgrade(&shard);
            let removed = seen.groups.extract_if(.., |key, _| !shard.groups.contains_key(key));
            changed.extend(removed.map(|(key, _)| key));
            for (key, group) in &shard.groups {
                if seen.groups.get(key).is_none_or(|known| known.as_ptr() != Arc::as_ptr(group)) {
                    seen.groups.insert(key.clone(), Arc::downgrade(group));
                    changed.push(key.clone());
                }
            }
        }
        changed
    }
}
