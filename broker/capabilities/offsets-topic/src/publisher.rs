//! The job that creates the topic and writes the partitions that this broker leads, and its health.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use strandline_admin_api::types::{HealthFinding, HealthKind, HealthSource};
use strandline_client::Forwarder;
use strandline_metadata::controller::{LeaderZones, place_in_zones};
use strandline_metadata::records::{CreateTopic, config_values};
use strandline_metadata::{
    GroupWatch, Metadata, OFFSETS_TOPIC, Refusal, Topic, Topology, offsets_topic_id,
};
use strandline_protocol::Uuid;
use strandline_protocol::clock::Clock;
use strandline_replica::Partitions;
use strandline_resources::{Charge, random_id};
use strandline_settings::Settings;
use strandline_settings::broker_settings::DEFAULT_REPLICATION_FACTOR;
use strandline_settings::own_settings::{DEFAULT_LEADER_ZONES, OFFSETS_TOPIC_ENABLE};
use strandline_supervisor::{Job, JobSpec, Phase, Supervisor};

use crate::format::{PARTITIONS, partition_of};
use crate::group::name_of;
use crate::replicas;
use crate::writer::Writer;

const AFFECTS: &str = "Monitors that read __consumer_offsets see old offsets, or none.";

const JOB: JobSpec = JobSpec { phase: Phase::Clients, ..JobSpec::new("offsets_topic", AFFECTS) };

/// Time between two batches of a partition. Only the last commit within it is written.
const WRITE_INTERVAL: Duration = Duration::from_millis(100);

/// Time between two checks while there is nothing to write to.
const IDLE_INTERVAL: Duration = Duration::from_secs(1);

const CONFIGS: [(&str, &str); 4] = [
    ("cleanup.policy", "compact"),
    // A restore derives it again.
    ("remote.storage.enable", "false"),
    // Every new leader reads the whole log, and the active segment is not compacted.
    ("segment.bytes", "4194304"),
    // Burrow waits for the last record of a log, which therefore has to stay in the active segment.
    ("segment.ms", "9223372036854775807"),
];

/// Writes `__consumer_offsets` while `offsets.topic.enable` is set on this broker.
#[derive(Debug)]
pub struct OffsetsTopic {
    /// The broker's settings.
    pub settings: Arc<Settings>,
    /// The source of all records.
    pub metadata: Metadata,
    /// The partitions of this broker.
    pub partitions: Arc<Partitions>,
    /// Sends requests in the name of this broker.
    pub forwarder: Arc<dyn Forwarder>,
    /// The broker's clock.
    pub clock: Arc<dyn Clock>,
    /// Accounts for the memory of the ledgers.
    pub memory: Charge,
}

/// The partitions of one topic that this broker leads.
#[derive(Debug, Default)]
struct Writers {
    topic_id: Uuid,
    by_partition: BTreeMap<i32, Writer>,
    watch: GroupWatch,
}

impl OffsetsTopic {
    /// Runs until the supervisor stops it.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| async move {
            tokio::join!(Arc::clone(&self).run(job), self.follow_cluster());
        });
    }

    /// Also with the setting off, because a topic that exists still decides whether brokers can stop.
    async fn follow_cluster(&self) {
        loop {
            if let Err(error) = self.resize().await {
                tracing::debug!(%error, "cannot change the replicas of {OFFSETS_TOPIC} now");
            }
            tokio::time::sleep(IDLE_INTERVAL).await;
        }
    }

    async fn resize(&self) -> Result<()> {
        let topology = self.metadata.topology();
        let may_resize = self.metadata.is_controller();
        let topic = topology.topic_by_name("", OFFSETS_TOPIC);
        let Some(topic) = topic.filter(|topic| may_resize && topic.is_derived()) else {
            return Ok(());
        };
        let default = usize::try_from(self.settings.get(&DEFAULT_REPLICATION_FACTOR))?;
        if let Some(growth) = replicas::growth(&topology, topic, default) {
            self.metadata.propose(growth).await?;
        }
        for change in replicas::shrinkage(&topology, topic) {
            self.metadata.propose(change).await?;
        }
        Ok(())
    }

    async fn run(self: Arc<Self>, job: Job) {
        let mut writers = Writers::default();
        loop {
            let topology = self.metadata.topology();
            // The settings and the partitions follow the metadata.
            self.partitions.applied(topology.index).await;
            let is_enabled = self.settings.get(&OFFSETS_TOPIC_ENABLE);
            let topic = topology.colliding_topic("", OFFSETS_TOPIC);
            let own = topic.filter(|topic| is_enabled && topic.is_derived()).map(|topic| topic.id);
            if own.unwrap_or_default() != writers.topic_id {
                writers = Writers { topic_id: own.unwrap_or_default(), ..Writers::default() };
                self.memory.set(0);
            }
            // The health report shows the errors.
            let _ = match (own, topic) {
                (Some(_), _) => job.attempt(self.write(&mut writers)).await,
                (_, None) if is_enabled => job.attempt(self.create(&topology)).await,
                _ => job.attempt(async { Ok(()) }).await,
            };
            drop(topology);
            tokio::time::sleep(if own.is_some() { WRITE_INTERVAL } else { IDLE_INTERVAL }).await;
        }
    }

    async fn write(self: &Arc<Self>, writers: &mut Writers) -> Result<()> {
        let Writers { topic_id, by_partition, watch } = writers;
        by_partition.retain(|_, writer| writer.is_current());
        for partition in self.partitions.of_topic(topic_id) {
            if let Entry::Vacant(place) = by_partition.entry(partition.topic_partition().partition)
                && let Some(writer) = Writer::new(partition)
            {
                place.insert(writer);
            }
        }
        for group in watch.changed(self.metadata.tables()).iter().filter_map(|key| name_of(key)) {
            // A ledger that is opened later compares all groups anyway.
            if let Some(ledger) =
                by_partition.get_mut(&partition_of(group)).and_then(Writer::ledger)
            {
                ledger.touch(group.into());
            }
        }
        let (mut outcome, mut bytes) = (Ok(()), 0);
        for (number, writer) in by_partition {
            if let Err(error) = writer.step(self).await {
                outcome = Err(error.context(format!("{OFFSETS_TOPIC}-{number}")));
            }
            bytes += writer.ledger().map_or(0, |ledger| ledger.bytes());
            tokio::task::yield_now().await;
        }
        self.memory.set(bytes);
        outcome
    }

    async fn create(&self, topology: &Topology) -> Result<()> {
        let configs = CONFIGS.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        let default = usize::try_from(self.settings.get(&DEFAULT_REPLICATION_FACTOR))?;
        let factor = replicas::initial_factor(topology, default);
        let default_zones = self.settings.get(&DEFAULT_LEADER_ZONES);
        let zones = LeaderZones::new(&configs, &default_zones);
        let seed = OFFSETS_TOPIC.as_bytes();
        let placed = place_in_zones(topology, &zones, 0, PARTITIONS.into(), factor, seed);
        let command = CreateTopic {
            name: OFFSETS_TOPIC.into(),
            topic_id: offsets_topic_id(random_id()),
            partitions: placed.with_context(|| format!("cannot create {OFFSETS_TOPIC}"))?,
            configs: config_values(&configs),
            ..CreateTopic::default()
        };
        match self.metadata.propose(command).await {
            Ok(_) => tracing::info!(topic = OFFSETS_TOPIC, replicas = factor, "created the topic"),
            // Another broker was faster.
            Err(error) if matches!(error.refusal(), Some(Refusal::TopicExists)) => {}
            Err(error) => return Err(error).context(format!("cannot create {OFFSETS_TOPIC}")),
        }
        Ok(())
    }

    fn leads_any(&self, topic: &Topic) -> bool {
        topic.partitions.iter().any(|partition| partition.leader == self.metadata.broker_id())
    }
}

impl HealthSource for OffsetsTopic {
    fn local_findings(&self) -> Vec<HealthFinding> {
        let topology = self.metadata.topology();
        let Some(topic) = topology.colliding_topic("", OFFSETS_TOPIC) else { return Vec::new() };
        let finding = match (self.settings.get(&OFFSETS_TOPIC_ENABLE), topic.is_derived()) {
            (true, false) => HealthKind::Job
                .finding(
                    "offsets.topic.enable has no effect",
                    AFFECTS,
                    "Set offsets.topic.enable=false.",
                )
                .or_at_a_loss(format!(
                    "Or delete the topic: strandline topic delete {}",
                    topic.name
                ))
                .caused_by(format!(
                    "{} is an ordinary topic, which brokers never write",
                    topic.name
                ))
                .about("offsets_topic_taken"),
            (false, true) if self.leads_any(topic) => HealthKind::Job
                .finding(
                    "the offsets topic is not kept up to date",
                    AFFECTS,
                    "Set offsets.topic.enable=true on all brokers.",
                )
                .or_at_a_loss(format!(
                    "Or set it to false on all of them, and delete the topic, which costs no group \
                     its offsets: strandline topic delete {OFFSETS_TOPIC}"
                ))
                .caused_by("offsets.topic.enable is false on brokers that lead its partitions")
                .about("offsets_topic_off"),
            _ => return Vec::new(),
        };
        vec![finding]
    }
}
