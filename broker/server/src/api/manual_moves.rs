//! Warns of a manual reassignment that the balancer may undo. Kafka's protocol has no warnings, so
//! this goes to the log and to the health report.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_replica::will_rebalance;
use strandline_supervisor::host::spawn_blocking;
use tokio::time::Instant;

use super::Broker;

/// How long the health report shows the warning.
const SHOWN: Duration = Duration::from_secs(600);

const PROBLEM: &str = "a manual reassignment has left replicas or leaders unevenly placed, so the \
    balancer is going to move some, and may undo it";
const REMEDY: &str =
    "To place replicas by hand, first run: strandline cluster config --set balancer.enable=false";

/// When this broker last accepted such a reassignment.
#[derive(Debug, Default)]
pub struct ManualMoves(Mutex<Option<Instant>>);

impl ManualMoves {
    /// Must follow each request that has reassigned a partition.
    pub(super) async fn check(broker: &Broker) {
        let (settings, topology) = (Arc::clone(&broker.settings), broker.metadata.topology());
        let is_uneven = spawn_blocking(move || will_rebalance(&settings, &topology)).await;
        let is_uneven = is_uneven.unwrap_or(false);
        if is_uneven {
            tracing::warn!("{PROBLEM}. {REMEDY}");
        }
        *broker.manual_moves.0.lock() = is_uneven.then(Instant::now);
    }
}

impl HealthSource for ManualMoves {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let affects = "Partitions may end up on other brokers than were asked for.";
        let finding = HealthKind::Job.finding(PROBLEM, affects, REMEDY).about("manual_moves");
        let is_recent = self.0.lock().is_some_and(|at| at.elapsed() < SHOWN);
        Vec::from_iter(is_recent.then(|| finding.into_notice()))
    }
}
