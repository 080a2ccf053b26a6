//! The state of erasures for the admin API and for metrics.

use strandline_admin_api::types::{self, ErasureBroker, ErasureState};
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::{Erasure, Metadata, StoreErasure, Topology};
use strandline_metrics::{MetricsSource, Sample};

/// An erasure as the admin API shows it at `now_ms`.
#[must_use]
pub fn describe(erasure: &Erasure, topology: &Topology, now_ms: i64) -> types::Erasure {
    let is_completed = erasure.completed_ms.is_some();
    let members = erasure.members_left(topology).filter(|_| !is_completed);
    let brokers_left = members.map(|broker| ErasureBroker {
        broker,
        is_down: topology.live_broker(broker).is_none(),
        reason: erasure.blocked_brokers.get(&broker).cloned(),
    });
    let brokers_left: Vec<ErasureBroker> = brokers_left.collect();
    let is_removed = |id: &i32| is_completed || !topology.brokers.contains_key(id);
    let (store, store_reason) = match &erasure.store {
        StoreErasure::Pending => (ErasureState::Running, None),
        StoreErasure::Blocked(reason) => (ErasureState::Blocked, Some(reason.clone())),
        StoreErasure::Done => (ErasureState::Completed, None),
    };
    let is_blocked = store_reason.is_some() || brokers_left.iter().any(|of| of.reason.is_some());
    types::Erasure {
        id: erasure.id.to_string(),
        tenant: Some(erasure.tenant.clone()).filter(|tenant| !tenant.is_empty()),
        topic: erasure.topic.clone(),
        clones: Vec::new(),
        pins: None,
        state: match (is_completed, is_blocked) {
            (true, _) => ErasureState::Completed,
            (false, true) => ErasureState::Blocked,
            (false, false) => ErasureState::Running,
        },
        requested_by: erasure.requested_by.clone(),
        requested_ms: erasure.requested_ms,
        deadline_ms: erasure.deadline_ms,
        overdue: !is_completed && now_ms > erasure.deadline_ms,
        completed_ms: erasure.completed_ms,
        brokers_left,
        brokers_removed: erasure.brokers_left.iter().copied().filter(is_removed).collect(),
        store,
        store_reason,
    }
}

/// Counts the erasures of the cluster that are not completed.
#[derive(Debug)]
pub struct ErasureStatus(pub Metadata);

impl MetricsSource for ErasureStatus {
    fn read(&self, samples: &mut Vec<Sample>) {
        let (topology, now_ms) = (self.0.topology(), self.0.cluster_now_ms());
        let (mut running, mut blocked, mut overdue) = (0_u32, 0_u32, 0_u32);
        for erasure in topology.erasures().filter(|erasure| erasure.completed_ms.is_none()) {
            let erasure = describe(erasure, &topology, now_ms);
            running += u32::from(erasure.state == ErasureState::Running);
            blocked += u32::from(erasure.state == ErasureState::Blocked);
            overdue += u32::from(erasure.overdue);
        }
        samples.push(Sample::plain("erasures_running", running.into()));
        samples.push(Sample::plain("erasures_blocked", blocked.into()));
        samples.push(Sample::plain("erasures_overdue", overdue.into()));
    }
}

impl HealthSource for ErasureStatus {
    fn cluster_findings(&self) -> Vec<HealthFinding> {
        let (topology, now_ms) = (self.0.topology(), self.0.cluster_now_ms());
        let open = topology.erasures().filter(|erasure| erasure.completed_ms.is_none());
        let finding = |erasure: types::Erasure| {
            let finding = HealthKind::Erasure.finding(
                "an erasure cannot be completed",
                "Erased records still exist on a disk or in the bucket.",
                format!("Remove the obstacle; see: strandline erasure describe {}", erasure.id),
            );
            finding.about(&erasure.id).caused_by(erasure.to_string())
        };
        let all = open.map(|erasure| describe(erasure, &topology, now_ms));
        all.filter(types::Erasure::needs_operator).map(finding).collect()
    }
}
