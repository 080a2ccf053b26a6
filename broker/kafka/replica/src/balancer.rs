//! Moves replicas as [`balance`] decides, on the leader of the metadata.

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::Metadata;
use strandline_metadata::controller::{BalancerOptions, Load, Move, balance};
use strandline_metadata::records::{ReassignPartition, SetConfigs};
use strandline_protocol::Uuid;
use strandline_settings::Settings;
use strandline_settings::own_settings::{
    BALANCER_ENABLE, BALANCER_MOVES_MAX, DEFAULT_LEADER_ZONES,
};
use strandline_supervisor::{Job, JobSpec, Supervisor};
use tokio::time::Instant;

use super::broker_loads::BrokerLoads;

const JOB: JobSpec =
    JobSpec::new("balancer", "Drains do not end, and lost replicas are not replaced.");

/// Time between two comparisons of disks while nothing moves.
const INTERVAL: Duration = Duration::from_secs(60);

/// Changes of the metadata within this time are handled together.
const DEBOUNCE: Duration = Duration::from_secs(1);

/// Topics whose pending replication factors one command removes.
const FORGOTTEN_MAX: usize = 1_000;

/// The balancer of a cluster. Every broker has one; that of the metadata's leader acts.
#[derive(Debug)]
pub struct Balancer {
    node_id: i32,
    settings: Arc<Settings>,
    metadata: Metadata,
    loads: BrokerLoads,
}

impl Balancer {
    pub fn new(
        node_id: i32,
        settings: Arc<Settings>,
        metadata: Metadata,
        loads: BrokerLoads,
    ) -> Self {
        Self { node_id, settings, metadata, loads }
    }

    /// Runs until the supervisor stops it.
    pub fn start(self, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| async move { self.watch(&job).await });
    }

    async fn watch(&self, job: &Job) {
        let mut changes = self.metadata.watch();
        let mut next = Instant::now() + INTERVAL;
        loop {
            tokio::time::sleep(DEBOUNCE).await;
            changes.mark_unchanged();
            // Brokers and numbers of replicas are known here; disks take a request to every broker.
            let is_due = || Instant::now() >= next || !self.plan(&Load::default()).is_empty();
            if self.metadata.controller_id() == self.node_id && is_due() {
                let moves = self.plan(&job.watch(self.load()).await);
                // There may be more to do after these.
                next = Instant::now() + if moves.is_empty() { INTERVAL } else { DEBOUNCE };
                for planned in moves {
                    job.watch(self.begin(planned)).await;
                }
            }
            if self.metadata.controller_id() == self.node_id {
                self.forget_reached_factors().await;
            }
            job.succeeded();
            tokio::select! {
            changed = changes.changed() => if changed.is_err() { return },
                           () = tokio::time::sleep(INTERVAL) => {}
                       }
        }
    }

    /// Once a restored topic has its replicas, an operator may lower their number again.
    async fn forget_reached_factors(&self) {
        let (topology, deleted) =
            (self.metadata.topology(), self.metadata.tables().deleted_topics());
        let is_reached = |(id, factor): &(Uuid, usize)| match topology.topic(id) {
            Some(topic) => topic.partitions.iter().all(|p| p.replication_factor() >= *factor),
            None => !deleted.contains_key(id),
        };
        let reached = topology.pending_replication_factors().filter(is_reached);
        let reached: Vec<_> = reached.take(FORGOTTEN_MAX).map(|(id, _)| (id, None)).collect();
        if !reached.is_empty()
            && let Err(error) =
                self.metadata.propose(SetConfigs::pending_replication_factors(reached)).await
        {
            tracing::debug!(%error, "cannot forget the replication factors of restored topics now");
        }
    }

    fn plan(&self, load: &Load) -> Vec<Move> {
        let at_once = usize::try_from(self.settings.get(&BALANCER_MOVES_MAX)).unwrap_or(1);
        let options = BalancerOptions {
            at_once,
            rebalance: self.settings.get(&BALANCER_ENABLE),
            default_zones: &self.settings.get(&DEFAULT_LEADER_ZONES),
        };
        balance(&self.metadata.topology(), load, options)
    }

    async fn load(&self) -> Load {
        let mut load = Load::default();
        for (broker, stored) in self.loads.read().await {
            load.disks.insert(broker, stored.disk());
            for (tp, bytes) in stored.partitions {
                let known = load.partitions.entry(tp).or_default();
                *known = bytes.max(*known);
            }
        }
        load
    }

    async fn begin(&self, planned: Move) {
        let (partition, replicas) = (planned.partition, planned.replicas.clone());
        let reason = planned.reason.text();
        match self.metadata.propose(ReassignPartition::from(planned)).await {
            Ok(_) => tracing::info!(%partition, ?replicas, reason, "reassigning a partition"),
            // The partition has changed in the meantime, and will be checked again.
            Err(error) => tracing::debug!(%partition, %error, "cannot reassign a partition now"),
        }
    }
}
