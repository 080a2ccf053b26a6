//! Leader, term and voters of the metadata group, as this node's Raft knows them.

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::metrics::RaftServerMetrics;
use tokio::sync::watch;

use super::types::{Member, Raft, StoredMembership};
use crate::quorum::{Leader, RaftView};

/// Follows the leadership. A clone follows on its own.
#[derive(Clone)]
pub(crate) struct Leadership {
    own: u64,
    raft: Raft,
    metrics: watch::Receiver<RaftServerMetrics<u64, Member>>,
}

impl std::fmt::Debug for Leadership {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Leadership").field("leader", &self.leader()).finish_non_exhaustive()
    }
}

impl Leadership {
    pub(crate) fn new(raft: &Raft, own: u64) -> Self {
        Self { own, raft: raft.clone(), metrics: raft.server_metrics() }
    }

    /// This node.
    pub(crate) fn own(&self) -> u64 {
        self.own
    }

    /// Takes a snapshot now.
    pub(crate) async fn take_snapshot(&self) {
        // An error means that the group has stopped.
        drop(self.raft.trigger().snapshot().await);
    }

    /// The current leader, if there is one.
    pub(crate) fn leader(&self) -> Option<Leader> {
        let metrics = self.metrics.borrow();
        let node_id = metrics.current_leader?;
        Some(Leader { node_id, term: metrics.vote.leader_id().term })
    }

    pub(super) fn view(&self) -> RaftView {
        let metrics = self.metrics.borrow();
        let term = metrics.vote.leader_id().term;
        let voters = metrics.membership_config.membership().get_joint_config().clone();
        RaftView {
            leader: metrics.current_leader.map(|node_id| Leader { node_id, term }),
            term,
            voters,
        }
    }

    /// The view, if it has changed since the last call.
    pub(super) fn changed_view(&mut self) -> Option<RaftView> {
        self.metrics.has_changed().ok()?.then(|| {
            self.metrics.mark_unchanged();
            self.view()
        })
    }

    /// The term of this node, with or without a leader.
    pub(crate) fn term(&self) -> u64 {
        self.metrics.borrow().vote.leader_id().term
    }

    /// Whether this node leads.
    pub(crate) fn is_own(&self) -> bool {
        self.leader().is_some_and(|leader| leader.node_id == self.own)
    }

    /// Waits until the leader is another than `former`.
    pub(crate) async fn changed(&mut self, former: Option<Leader>) {
        while self.leader() == former {
            if self.metrics.changed().await.is_err() {
                // The group has stopped.
                std::future::pending::<()>().await;
            }
        }
    }

    pub(crate) fn membership(&self) -> Arc<StoredMembership> {
        self.metrics.borrow().membership_config.clone()
    }

    /// The sets of voters of which each has to agree: two during a change.
    pub(crate) fn voters(&self) -> Vec<BTreeSet<u64>> {
        self.membership().membership().get_joint_config().clone()
    }
}
