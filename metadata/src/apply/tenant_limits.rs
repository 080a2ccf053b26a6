//! The limits of a tenant for what the tables hold. Only what is new is checked, so that a tenant
//! above a lowered limit continues to use what it has.

use std::collections::BTreeSet;

use strandline_protocol::TopicPartition;

use super::Image;
use crate::outcome::Refusal;
use crate::{Limit, tenant_of_key};

impl Image {
    /// Checks that the group exists or may be created.
    pub(super) fn admit_group(&self, key: &str) -> Result<(), Refusal> {
        self.tables.admit_group(&self.topology, key)
    }

    /// Checks that a group may have offsets for `partitions`. `exists` tells those that it has.
    pub(super) fn admit_offsets(
        &self,
        key: &str,
        partitions: impl Iterator<Item = TopicPartition>,
        exists: impl Fn(&TopicPartition) -> bool,
    ) -> Result<(), Refusal> {
        if tenant_of_key(key).is_empty() {
            return Ok(());
        }
        let new: BTreeSet<_> = partitions.filter(|partition| !exists(partition)).collect();
        if new.is_empty() {
            return Ok(());
        }
        self.admit_group(key)?;
        self.admit_to_tables(key, Limit::Offsets, new.len())
    }

    pub(super) fn admit_to_tables(
        &self,
        key: &str,
        limit: Limit,
        added: usize,
    ) -> Result<(), Refusal> {
        let tenant = tenant_of_key(key);
        self.topology.check_limit(
            tenant,
            limit,
            self.tables.count(&self.topology, tenant, limit).unwrap_or(0),
            added,
        )
    }
}

#[cfg(test)]
mod tests {
    use strandline_protocol::Uuid;

    use super::*;
    use crate::image::group_offsets::{OffsetExtras, StoredOffset};
    use crate::image::tables::{GroupEntry, TableShard};

    #[test]
    fn what_is_counted_step_by_step_equals_a_recount() {
        let Image { tables, topology, .. } = Image::default();
        let (key, topic) = ("\u{1}a\u{1}g", Uuid([1; 16]));
        let offset = |partition, metadata| StoredOffset {
            partition,
            leader_epoch: 0,
            offset: 0,
            commit_timestamp: 0,
            extras: OffsetExtras::new(metadata, -1, 0),
        };
        let offsets_after = |change: &dyn Fn(&mut GroupEntry)| {
            tables.change_group(key, |shard: &mut TableShard| {
                change(std::sync::Arc::make_mut(shard.groups.entry(key.into()).or_default()));
            });
            let counted = (tables.count(&topology, "a", Limit::Offsets), tables.offset_bytes("a"));
            // `retain` counts the group's offsets again.
            tables.change_group(key, |shard| {
                let group = std::sync::Arc::make_mut(shard.groups.get_mut(key).unwrap());
                group.offsets.retain(|_, _| true);
            });
            tables.recount();
            assert_eq!(
                counted,
                (tables.count(&topology, "a", Limit::Offsets), tables.offset_bytes("a"))
            );
            counted.0.unwrap()
        };
        assert_eq!(offsets_after(&|group| group.offsets.set(topic, offset(1, "note"))), 1);
        assert_eq!(offsets_after(&|group| group.offsets.set(topic, offset(1, ""))), 1);
        let pending = |group: &mut GroupEntry| {
            (0..2).for_each(|at| group.pending.entry(7).or_default().set(topic, offset(at, "")));
        };
        assert_eq!(offsets_after(&pending), 2);
        assert_eq!(offsets_after(&|group| group.complete_pending(7, true)), 2);
        assert_eq!(offsets_after(&|group| group.offsets.remove(&topic, 1)), 1);
        tables.change_group(key, |shard| shard.groups.remove(key));
        assert_eq!(
            (tables.count(&topology, "a", Limit::Groups), tables.offset_bytes("a")),
            (Some(0), (0, 0))
        );
    }
}
