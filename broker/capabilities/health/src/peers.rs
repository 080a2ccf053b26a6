//! Findings about a broker that runs, but holds up others: a cut link, a slow broker, or moves that
//! cannot end.

use std::sync::Arc;
use std::time::Duration;

use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_metadata::{Metadata, NO_BROKER, SlowCause};
use strandline_replica::{BrokerLoads, OutgrownMoves, Replication, Verdict};

use crate::partitions::about_partitions;

/// Reports what is wrong between this broker and the others.
#[derive(Debug)]
pub struct PeerHealth {
    /// The metadata of this broker.
    pub metadata: Metadata,
    /// Its replication.
    pub replication: Arc<Replication>,
    /// Its load.
    pub loads: BrokerLoads,
}

fn cut(own: i32, peer: i32) -> HealthFinding {
    let (low, high) = (own.min(peer), own.max(peer));
    let finding = HealthKind::BrokerDown.finding(
        format!("Brokers {low} and {high} do not reach each other"),
        "Their common partitions lose a replica, and the stop of a third broker can be an outage.",
        "Check that both UDP ports of cluster.listener are open between them, in both directions.",
    );
    finding.about(format!("cut {low} {high}"))
}

fn millis(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1e3)
}

impl PeerHealth {
    fn slow_broker(&self, id: i32, Verdict { cause, waits }: Verdict) -> HealthFinding {
        let (subject, reason, check) = match cause {
            Some(SlowCause::Disk) => {
                ("slow_disk", "its disk is slow or stalls", "its disk, and what else uses it")
            }
            Some(SlowCause::Link) => (
                "slow_link",
                "its link is slow or its process stalls",
                "the bandwidth and packet loss of its network, and its CPU",
            ),
            None => ("slow_broker", "it was slow", "its disk and its network"),
        };
        let (state, affects) = match self.metadata.topology().is_set_aside(id) {
            true => (
                "is set aside",
                "It leads and is in sync only where it is needed, so the cluster survives \
                 fewer failures without a pause.",
            ),
            false => {
                ("delays writes", "Writes wait for it in all partitions in which it is in sync.")
            }
        };
        let times = waits.map_or_else(String::new, |(wait, usual)| {
            format!(
                ": a write waited {} for it, and {} for the others",
                millis(wait),
                millis(usual)
            )
        });
        let finding = HealthKind::UnderReplicated.finding(
            format!("Broker {id} {state}, because {reason}{times}"),
            affects,
            format!(
                "Check {check}. The broker returns by itself once it is fast. To replace it, add a \
                 broker, and run: strandline cluster drain {id}"
            ),
        );
        finding.about(format!("{subject} {id}"))
    }

    fn outgrown_moves(&self) -> Option<HealthFinding> {
        let OutgrownMoves { partitions, needed_rate } = self.loads.outgrown_moves();
        let (topology, id) = (self.metadata.topology(), self.metadata.broker_id());
        let mut partitions = Vec::from_iter(partitions);
        partitions.retain(|tp| {
            topology
                .partition(&tp.topic_id, tp.partition)
                .is_some_and(|it| it.reassignment.is_some())
        });
        let finding = HealthKind::Job.finding(
            format!("cannot finish their moves, because they grow faster than balancer.rate lets broker {id} copy them"),
            "A drain or a replacement that needs them does not end.",
            format!(
                "Its moves need {needed_rate} bytes per second just to keep up. Raise the limit, for \
                 example with: strandline cluster config --set balancer.rate={}",
                2 * needed_rate
            ),
        );
        about_partitions(finding.about(format!("moves {id}")), &topology, &partitions)
    }
}

impl HealthSource for PeerHealth {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let own = self.metadata.broker_id();
        // Without a controller, a dead broker is not fenced, and looks the same.
        let has_controller = self.metadata.controller_id() != NO_BROKER;
        let peers = self.replication.unreachable_peers().into_iter().filter(|_| has_controller);
        let cuts = peers.map(|peer| cut(own, peer));
        let slow = self.replication.slow_brokers().into_iter();
        let slow = slow.map(|(id, verdict)| self.slow_broker(id, verdict));
        cuts.chain(slow).chain(self.outgrown_moves()).collect()
    }
}
