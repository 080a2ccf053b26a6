//! One member of a streams group, and its steps towards its target.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_protocol::codec::StrBytes;

use super::options::StreamsOptions;
use super::tasks::{Role, Task, Tasks};
use super::warmup::{UNKNOWN_END, Warmup};

/// Memory of a member without its strings and tasks, and of a task in one of its sets.
const MEMBER_OVERHEAD_BYTES: usize = 1024;
const TASK_BYTES: usize = 192;

/// The state of a member that outlives the coordinator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Member {
    pub(super) member_id: StrBytes,
    pub(super) instance_id: Option<StrBytes>,
    pub(super) rack_id: Option<StrBytes>,
    pub(super) client_id: StrBytes,
    pub(super) client_host: StrBytes,
    pub(super) rebalance_timeout: Duration,
    pub(super) topology_epoch: i32,
    /// Members of one process share their state.
    pub(super) process_id: StrBytes,
    /// Host and port for interactive queries.
    pub(super) endpoint: Option<(StrBytes, u16)>,
    pub(super) tags: BTreeMap<StrBytes, StrBytes>,
    pub(super) epoch: i32,
    pub(super) previous_epoch: i32,
    /// The oldest epoch with which it may commit: it still has every active task that it has had since.
    pub(super) oldest_commit_epoch: i32,
    pub(super) assigned: Tasks,
    /// Tasks that it has to give back. They are not free before.
    pub(super) revoking: Tasks,
    pub(super) target: Tasks,
}

/// What a coordinator knows of a member only while it runs.
#[derive(Debug, Clone, Default)]
pub(super) struct Session {
    pub(super) ends: Duration,
    /// When tasks must have been given back.
    pub(super) revocation: Option<Duration>,
    /// Sums over the changelogs of each task: how far its copy has come, and where they end. `None` if it reports none.
    pub(super) offsets: Option<BTreeMap<Task, i64>>,
    pub(super) end_offsets: BTreeMap<Task, i64>,
    pub(super) warmups: BTreeMap<Task, Warmup>,
}

impl Session {
    pub(super) fn deadline(&self) -> Duration {
        self.revocation.map_or(self.ends, |revocation| revocation.min(self.ends))
    }

    /// Whether the member can take a task over without a long pause, or there is no use in waiting for that.
    pub(super) fn is_caught_up(
        &self,
        task: &Task,
        options: &StreamsOptions,
        now: Duration,
    ) -> bool {
        let Some(offsets) = &self.offsets else { return true };
        let end =
            self.end_offsets.get(task).copied().filter(|end| *end >= 0).unwrap_or(UNKNOWN_END);
        let is_near = |at: &i64| end.saturating_sub(*at) <= options.acceptable_lag;
        (end != UNKNOWN_END && offsets.get(task).is_some_and(is_near))
            || self.warmups.get(task).is_some_and(|warmup| warmup.is_over(end, options, now))
    }

    pub(super) fn size_bytes(&self) -> usize {
        (self.offsets.as_ref().map_or(0, BTreeMap::len) + self.end_offsets.len()) * TASK_BYTES
    }
}

impl Member {
    /// Everything that it has or has not given back.
    pub(super) fn held(&self) -> impl Iterator<Item = (&Task, &Role)> {
        self.assigned.iter().chain(&self.revoking)
    }

    pub(super) fn has_reached(&self, assignment_epoch: i32) -> bool {
        self.epoch == assignment_epoch && self.revoking.is_empty() && self.assigned == self.target
    }

    /// Moves towards the target of `assignment_epoch`, as far as possible now. `owned` is what the client reports.
    pub(super) fn reconcile(
        &mut self,
        assignment_epoch: i32,
        owned: Option<&Tasks>,
        is_free: impl Fn(&Task, Role) -> bool,
    ) {
        // In any role: a client that has missed a response still has the task in its former one.
        let owns_any =
            |of: &Tasks| of.keys().any(|task| owned.is_none_or(|owned| owned.contains_key(task)));
        if self.has_reached(assignment_epoch) || owns_any(&self.revoking) {
            return;
        }
        // A copy becomes active in place, so that it keeps copying until the task is free.
        let stays = |(task, role): &(Task, Role)| {
            self.target.get(task).is_some_and(|target| *role != Role::Active || target == role)
        };
        let (mut assigned, lost): (Tasks, Tasks) =
            self.assigned.clone().into_iter().partition(stays);
        let had_active = self.revoking.values().chain(lost.values()).any(|r| *r == Role::Active);
        let epoch = if owns_any(&lost) {
            self.revoking = lost;
            self.epoch
        } else {
            let free = self.target.iter().filter(|(task, role)| is_free(task, **role));
            assigned.extend(free.map(|(task, role)| (task.clone(), *role)));
            self.revoking.clear();
            assignment_epoch
        };
        if (epoch, &assigned) == (self.epoch, &self.assigned) {
            return;
        }
        if epoch != self.epoch && (had_active || self.epoch == 0) {
            self.oldest_commit_epoch = epoch;
        }
        (self.previous_epoch, self.epoch, self.assigned) = (self.epoch, epoch, assigned);
    }

    /// Approximate memory.
    pub(super) fn size_bytes(&self) -> usize {
        let host = self.endpoint.iter().map(|(host, _)| host);
        let texts = [&self.member_id, &self.client_id, &self.process_id].into_iter().chain(host);
        let texts = texts.chain(&self.instance_id).chain(&self.rack_id);
        let texts = texts.chain(self.tags.keys()).chain(self.tags.values());
        MEMBER_OVERHEAD_BYTES
            + texts.map(|text| size_of::<StrBytes>() + text.len()).sum::<usize>()
            + (self.held().count() + self.target.len()) * TASK_BYTES
    }
}
