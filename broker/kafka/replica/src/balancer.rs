//! Moves replicas as [`balance`] decides, on the leader of the metadata.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use strandline_metadata::controller::{self, BalancerOptions, Load, Move, balance};
use strandline_metadata::records::{ReassignPartition, SetConfigs};
use strandline_metadata::{Metadata, ProposeError, Topic, Topology};
use strandline_metrics::topic_label;
use strandline_protocol::Uuid;
use strandline_security::{DEFAULT_MIN_ISR, TopicPolicy};
use strandline_settings::Settings;
use strandline_settings::broker_settings::{AUTO_LEADER_REBALANCE_ENABLE, MIN_INSYNC_REPLICAS};
use strandline_settings::own_settings::{
    BALANCER_ENABLE, BALANCER_MOVES_MAX, BALANCER_RATE, BALANCER_TRAFFIC_ENABLE,
    BALANCER_TRAFFIC_MIN, BALANCER_TRAFFIC_WINDOW, DEFAULT_LEADER_ZONES,
};
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::{Job, JobSpec, Supervisor};
use tokio::task::JoinError;
use tokio::time::Instant;

use super::broker_loads::{BrokerLoad, BrokerLoads};
use super::traffic::SAMPLES;

const JOB: JobSpec =
    JobSpec::new("balancer", "Drains do not end, and lost replicas are not replaced.");

/// The longest time between two comparisons of disks and traffic while nothing moves.
const INTERVAL: Duration = Duration::from_secs(60);

/// Changes of the metadata within this time are handled together.
const DEBOUNCE: Duration = Duration::from_secs(1);

/// The debounce for a while after moves have begun, so that the next ones begin as those end.
const BUSY_DEBOUNCE: Duration = Duration::from_millis(100);
const BUSY_PERIOD: Duration = Duration::from_secs(10);

/// Topics whose pending replication factors or growth targets one command removes.
const FORGOTTEN_MAX: usize = 1_000;

/// The balancer of a cluster. Every broker has one; that of the metadata's leader acts.
#[derive(Debug)]
pub struct Balancer {
    settings: Arc<Settings>,
    metadata: Metadata,
    loads: BrokerLoads,
}

/// Whether leaders move to even out traffic. A cluster that was created below level 8 has to opt in.
pub fn balances_traffic(settings: &Settings, topology: &Topology) -> bool {
    let is_new = topology.initial_level().is_some();
    settings.get(&BALANCER_ENABLE)
        && settings.get(&AUTO_LEADER_REBALANCE_ENABLE)
        && settings.get(&BALANCER_TRAFFIC_ENABLE).unwrap_or(is_new)
}

/// Whether the balancer is going to move replicas or leaders once the current moves have ended.
/// It visits all partitions.
pub fn will_rebalance(settings: &Settings, topology: &Topology) -> bool {
    let zones = settings.get(&DEFAULT_LEADER_ZONES);
    controller::will_rebalance(topology, options(settings, topology, &zones))
}

fn options<'a>(
    settings: &Settings,
    topology: &Topology,
    zones: &'a [String],
) -> BalancerOptions<'a> {
    let count = |number: i32| usize::try_from(number).unwrap_or(1);
    let traffic_min = settings.get(&BALANCER_TRAFFIC_MIN);
    BalancerOptions {
        at_once: settings.get(&BALANCER_MOVES_MAX).map(count),
        rate: settings.get(&BALANCER_RATE),
        rebalance: settings.get(&BALANCER_ENABLE),
        default_zones: zones,
        default_min_isr: count(settings.get(&MIN_INSYNC_REPLICAS)),
        traffic_min: balances_traffic(settings, topology).then_some(traffic_min),
    }
}

/// The last load that the brokers have reported.
struct KnownLoad {
    load: Arc<Load>,
    read_at: Instant,
}

impl Balancer {
    pub fn new(settings: Arc<Settings>, metadata: Metadata, loads: BrokerLoads) -> Self {
        Self { settings, metadata, loads }
    }

    /// Runs until the supervisor stops it.
    pub fn start(self, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| async move { self.watch(&job).await });
    }

    async fn watch(&self, job: &Job) {
        let mut changes = self.metadata.watch();
        let mut known = None;
        let mut busy_until = Instant::now();
        let mut debounce = DEBOUNCE;
        loop {
            tokio::time::sleep(debounce).await;
            changes.mark_unchanged();
            debounce = DEBOUNCE;
            if self.metadata.is_controller() {
                let started = Instant::now();
                let moves = job.watch(self.next_moves(&mut known)).await;
                let planning = started.elapsed();
                if !moves.is_empty() {
                    job.watch(self.begin(moves)).await;
                    busy_until = Instant::now() + BUSY_PERIOD;
                }
                if Instant::now() < busy_until {
                    // A plan takes a pass over all partitions, and must leave time for the moves.
                    debounce = planning.clamp(BUSY_DEBOUNCE, DEBOUNCE);
                }
                self.forget_reached_factors().await;
                self.end_growth().await;
            } else {
                known = None;
            }
            job.succeeded();
            tokio::select! {
                changed = changes.changed() => if changed.is_err() { return },
                () = tokio::time::sleep(self.interval()) => {}
            }
        }
    }

    fn interval(&self) -> Duration {
        INTERVAL.min(self.settings.get(&BALANCER_TRAFFIC_WINDOW) / SAMPLES)
    }

    /// Moves begin only on a current load. That takes a request to every broker, so a recent one
    /// decides whether there is anything to do.
    async fn next_moves(&self, known: &mut Option<KnownLoad>) -> Vec<Move> {
        if let Some(KnownLoad { load, read_at }) = known.as_ref()
            && read_at.elapsed() < self.interval()
            && self.plan(Arc::clone(load)).await.is_empty()
        {
            return Vec::new();
        }
        let reported = self.loads.read().await;
        let load = Arc::new(combine(&self.metadata.topology(), &reported));
        *known = Some(KnownLoad { load: Arc::clone(&load), read_at: Instant::now() });
        self.plan(load).await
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

    /// Stores the minimum in sync with the topics that have gained their default replicas. Their
    /// targets go only after that, so that the next controller continues if this one fails.
    async fn end_growth(&self) {
        let topology = self.metadata.topology();
        let grown = topology.grown_topics().take(FORGOTTEN_MAX);
        let stored = join_all(grown.map(|topic| self.store_min_isr(&topology, topic))).await;
        let ended: Vec<_> = stored.into_iter().flatten().map(|id| (id, None)).collect();
        if !ended.is_empty()
            && let Err(error) = self.metadata.propose(SetConfigs::growth_targets(ended)).await
        {
            tracing::debug!(%error, "cannot forget the growth targets of topics now");
        }
    }

    async fn store_min_isr(
        &self,
        topology: &Topology,
        topic: &Topic,
    ) -> Result<Uuid, ProposeError> {
        let policy = TopicPolicy::of(topology, &self.settings, &topic.tenant);
        if policy.adds_min_isr(&self.settings, &topic.configs) {
            let command = SetConfigs::of_topic(topic, MIN_INSYNC_REPLICAS.name, DEFAULT_MIN_ISR);
            self.metadata.propose(command).await?;
            let topic = topic_label(&topic.tenant, &topic.name);
            tracing::info!(%topic, "the topic has three replicas now, and needs two in sync");
        }
        Ok(topic.id)
    }

    async fn plan(&self, load: Arc<Load>) -> Vec<Move> {
        let settings = Arc::clone(&self.settings);
        let topology = self.metadata.topology();
        let planning = spawn_blocking(move || {
            balance(
                &topology,
                &load,
                options(&settings, &topology, &settings.get(&DEFAULT_LEADER_ZONES)),
            )
        });
        match planning.await.map_err(JoinError::try_into_panic) {
            Ok(moves) => moves,
            // The supervisor handles it like any other panic of this job.
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            // The process is stopping.
            Err(Err(_)) => Vec::new(),
        }
    }

    /// Proposes all moves at once, so that they share entries of the metadata log.
    async fn begin(&self, moves: Vec<Move>) {
        let topology = self.metadata.topology();
        let begun = join_all(moves.into_iter().map(|planned| self.propose(&topology, planned)));
        let count = begun.await.into_iter().filter(|is_begun| *is_begun).count();
        if count > 0 {
            tracing::info!(count, "the balancer has begun a batch of moves");
        }
    }

    async fn propose(&self, topology: &Topology, planned: Move) -> bool {
        let tp = planned.partition;
        let Some(topic) = topology.topic(&tp.topic_id) else {
            return false;
        };
        let partition = format!("{}-{}", topic_label(&topic.tenant, &topic.name), tp.partition);
        let replicas = planned.replicas.clone();
        let reason = match planned.cause {
            Some(cause) => cause.to_string(),
            None => planned.reason.text().to_owned(),
        };
        let outcome = self.metadata.propose(ReassignPartition::from(planned)).await;
        match &outcome {
            Ok(_) => tracing::info!(%partition, ?replicas, reason, "reassigning a partition"),
            // The partition has changed in the meantime, and will be checked again.
            Err(error) => tracing::debug!(%partition, %error, "cannot reassign a partition now"),
        }
        outcome.is_ok()
    }
}

/// Joins the reports of the brokers into the input of [`balance`].
fn combine(topology: &Topology, reported: &BTreeMap<i32, BrokerLoad>) -> Load {
    // A full disk sends its leaderships away, and must not get new ones for being idle.
    let is_measured =
        |id: i32| reported.get(&id).is_some_and(|one| one.is_measured && !one.is_full);
    let is_traffic_lasting = topology.live_brokers().all(|broker| is_measured(broker.broker_id));
    let mut load = Load { is_traffic_lasting, ..Load::default() };
    for (broker, report) in reported {
        load.disks.insert(*broker, report.disk());
        load.outgrown.extend(&report.outgrown.partitions);
        for (tp, bytes) in &report.partitions {
            let known = load.partitions.entry(*tp).or_default();
            *known = (*bytes).max(*known);
            let registration = topology.partition(&tp.topic_id, tp.partition);
            if registration.is_some_and(|registration| registration.leader == *broker) {
                let stored = report.stored_bytes.get(tp).copied().unwrap_or(0);
                load.bytes_to_copy.insert(*tp, bytes.saturating_sub(stored));
            }
        }
        for (tp, traffic) in &report.traffic {
            let recent = [traffic.rate()];
            let samples = if is_traffic_lasting { &traffic.samples[..] } else { &recent[..] };
            let sums = load.traffic.entry(*tp).or_default();
            sums.resize(sums.len().max(samples.len()), 0);
            sums.iter_mut().zip(samples).for_each(|(sum, rate)| *sum += rate);
        }
    }
    load
}
