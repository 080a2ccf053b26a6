//! Runs the sweeps for orphans beside the uploads.

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use strandline_protocol::TopicPartition;

use super::{TaskResult, TierDriver};
use crate::error::TierError;
use crate::object::is_same_life;
use crate::store::StoreJob;
use crate::sweep::{SweepFacts, Swept};
use crate::upload_plan::{LedPartition, TierMode};

/// Each holds the listing of its partition in memory.
const CONCURRENT_SWEEPS: usize = 8;

#[derive(Debug, Default)]
pub(super) struct Sweeps {
    /// The partitions that are swept, or queued for it.
    last: HashMap<TopicPartition, LastSweep>,
    queue: VecDeque<TopicPartition>,
    running: HashSet<TopicPartition>,
}

#[derive(Debug, Clone, Copy)]
struct LastSweep {
    leader_epoch: i32,
    /// When an object that it skipped can be deleted.
    again_ms: Option<i64>,
}

impl Sweeps {
    pub(super) fn keep_only(&mut self, is_led: impl Fn(&TopicPartition) -> bool) {
        self.last.retain(|tp, _| is_led(tp));
    }

    /// Has the next round sweep a partition again.
    pub(super) fn repeat(&mut self, tp: &TopicPartition) {
        self.last.remove(tp);
    }

    fn is_running(&self, tp: &TopicPartition) -> bool {
        self.running.contains(tp)
    }
}

impl TierDriver {
    /// Looks for what crashes and failed uploads left behind: once per leadership, after failures,
    /// and again once the skipped objects are old enough.
    pub(super) fn queue_sweep(&mut self, partition: &LedPartition) {
        let (tp, leader_epoch) = (partition.tp, partition.leader_epoch);
        let now = self.clock.unix_millis();
        let is_done = self.sweeps.last.get(&tp).is_some_and(|last| {
            last.leader_epoch == leader_epoch && last.again_ms.is_none_or(|again| now < again)
        });
        let is_restored = !is_same_life(leader_epoch, 0);
        // Orphans outlive the objects of a manifest that have all expired.
        let was_tiered = self.tier.tiered_end_offset(tp) > 0;
        if !is_done && (was_tiered || self.has_left(partition) || is_restored) {
            self.sweeps.last.insert(tp, LastSweep { leader_epoch, again_ms: None });
            self.sweeps.queue.push_back(tp);
        }
    }

    fn has_left(&self, partition: &LedPartition) -> bool {
        partition.mode == TierMode::Leave && self.tier.tiered_end_offset(partition.tp) == 0
    }

    pub(super) fn start_sweeps(&mut self) {
        while self.sweeps.running.len() < CONCURRENT_SWEEPS
            && let Some(tp) = self.sweeps.queue.pop_front()
        {
            let is_free = self.plan.is_idle(&tp) && !self.sweeps.is_running(&tp);
            let partition = self.host.partition(tp).filter(LedPartition::is_led);
            let Some(partition) = partition.filter(|_| is_free && !self.round.unreachable) else {
                self.sweeps.repeat(&tp);
                continue;
            };
            let held_end = self.has_left(&partition).then_some(partition.last_stable_offset);
            let facts = SweepFacts { held_end, is_compacted: self.host.is_compacted(tp) };
            let (tier, leader_epoch) = (Arc::clone(&self.tier), partition.leader_epoch);
            self.sweeps.running.insert(tp);
            self.spawn(StoreJob::Sweep, async move {
                TaskResult::Swept(tp, tier.sweep(tp, leader_epoch, facts).await)
            });
        }
    }

    pub(super) fn swept(&mut self, tp: TopicPartition, result: Result<Swept, TierError>) {
        self.sweeps.running.remove(&tp);
        let found = match result {
            Ok(found) => found,
            Err(error) => {
                self.sweeps.repeat(&tp);
                return self.failed(tp, &error);
            }
        };
        if found.objects > 0 {
            tracing::info!(%tp, found.objects, "moved orphaned objects to the trash");
        }
        self.tier.set_unknown(tp, found.unknown);
        if found.is_incomplete {
            self.tier.request_repair(tp);
        }
        // The orphan of a failed upload can be deleted once another upload has replaced it.
        let failed = self.plan.has_failed(&tp).then(|| self.clock.unix_millis());
        if let Some(last) = self.sweeps.last.get_mut(&tp) {
            last.again_ms = found.again_ms.or(failed);
        }
    }
}
