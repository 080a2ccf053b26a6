//! What the admin API asks of the share partitions that this broker leads.

use std::sync::Arc;

use strandline_coordinator::share::{
    Hold, LeaderSharePartition, Repair, RepairError, Repaired, ShareSettings,
};
use strandline_protocol::{ErrorCode, TopicPartition};
use strandline_security::Namespace;

use super::Broker;

impl Broker {
    fn share_partition(
        &self,
        key: &str,
        tp: &TopicPartition,
    ) -> Result<Arc<LeaderSharePartition>, ErrorCode> {
        let (tenant, group) = Namespace.split_key(key);
        let settings = ShareSettings::new(&self.settings, &self.metadata.topology(), tenant, group);
        let opened = self.shares.open(&key.into(), &self.leading(tp)?, settings.limits)?;
        opened.ok_or(ErrorCode::GroupIdNotFound)
    }

    /// The partitions in which the oldest record of the group with this key waits, or holds back others.
    pub fn holds(&self, key: &str) -> Vec<(TopicPartition, Hold)> {
        let stored = self.metadata.tables().share_partitions(key).into_iter();
        let hold = |(tp, _)| {
            let shared = self.share_partition(key, &tp).ok()?;
            Some((tp, self.shares.look(&shared, |machine| machine.hold())?))
        };
        stored.filter(|(_, state)| !state.runs.is_empty()).filter_map(hold).collect()
    }

    /// Returns when the repair is stored.
    ///
    /// # Errors
    /// OFFSET_OUT_OF_RANGE, GROUP_ID_NOT_FOUND if the group has not begun there, or another broker leads.
    pub async fn repair_record(
        &self,
        key: &str,
        (tp, offset): (TopicPartition, i64),
        repair: Repair,
    ) -> Result<Result<Repaired, RepairError>, ErrorCode> {
        let shared = self.share_partition(key, &tp)?;
        if !(0..shared.partition.high_watermark()).contains(&offset) {
            return Err(ErrorCode::OffsetOutOfRange);
        }
        let mut changes = self.shares.changes();
        let repaired = changes.apply(&shared, |machine| machine.repair(offset, repair));
        changes.store().await.remove(&tp).map_or(Ok(repaired), Err)
    }
}
