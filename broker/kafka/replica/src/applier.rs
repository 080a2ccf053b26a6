//! Applying the metadata to the logs of this broker.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use strandline_log::{BATCH_BYTES_MAX, Checkpoint, Journal, LogError, PartitionLogOptions};
use strandline_metadata::{Metadata, PartitionRegistration, Topic, Topology, resource_type};
use strandline_metrics::Metrics;
use strandline_protocol::codec::Uuid;
use strandline_protocol::{TopicPartition, panics};
use strandline_resources::random_bytes;
use strandline_settings::broker_settings::{PRODUCER_ID_EXPIRATION_MS, REPLICA_LAG_TIME_MAX_MS};
use strandline_settings::own_settings::TIER_READ_ONLY;
use strandline_settings::{Settings, TopicConfig};
use tokio::sync::watch;

use super::event_log::PartitionEvent;
use super::follower::Follower;
use super::leader::Leadership;
use super::partition::Partition;
use super::partitions::Partitions;
use super::replica::{AssignedRole, Replica};
use super::replication::Replication;
use super::topic::{TopicHandle, log_options};
use super::visits::Visit;

type Configs = Arc<BTreeMap<String, String>>;

/// A topic that has changed, and those of its partitions that are affected.
struct ChangedTopic<'a> {
    topic: &'a Topic,
    partitions: Vec<(TopicPartition, &'a PartitionRegistration)>,
}

/// Keeps logs, partitions, leader epochs and configurations in line with the topology. Blocks.
///
/// Roles come before the work on disks: a broker leaves a role that others have taken over, whatever its disk does.
///
/// (I21) A log is deleted only after the deletion of its topic, which is in the image or was seen there, or after the
/// image has given its partition to other replicas. A log without a topic in the image is kept, reported, and not served.
#[derive(Debug)]
pub struct Applier {
    node_id: i32,
    settings: Arc<Settings>,
    metadata: Metadata,
    journal: Arc<Journal>,
    partitions: Arc<Partitions>,
    metrics: Arc<Metrics>,
    /// `None` for a broker alone.
    replication: Option<Arc<Replication>>,
    last: Arc<Topology>,
    dynamic: (Option<Configs>, Option<Configs>),
    /// Settings or the slow broker have changed, and not all topics have been updated yet.
    has_new_settings: bool,
    /// The last `max.message.bytes` above the limit that was reported: all topics may inherit it.
    reported_message_bytes: usize,
}

impl Applier {
    pub fn new(
        settings: Arc<Settings>,
        node_id: i32,
        metadata: Metadata,
        journal: Arc<Journal>,
        partitions: Arc<Partitions>,
        metrics: Arc<Metrics>,
    ) -> Self {
        Self {
            node_id,
            settings,
            metadata,
            journal,
            partitions,
            metrics,
            replication: None,
            last: Arc::default(),
            dynamic: (None, None),
            has_new_settings: false,
            reported_message_bytes: 0,
        }
    }

    /// Follows other brokers through `replication`.
    #[must_use]
    pub fn with_replication(mut self, replication: Option<Arc<Replication>>) -> Self {
        self.replication = replication;
        self
    }

    /// Tells when there is something to apply.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.metadata.watch()
    }

    /// The first application after a start: completes deletions that a crash interrupted, and reports
    /// unknown logs.
    ///
    /// # Errors
    /// If the journal fails.
    pub fn start(&mut self) -> Result<(), LogError> {
        self.apply()?;
        let deleted = self.metadata.tables().deleted_topics();
        let mut unknown = 0;
        let mut orphans = Vec::new();
        for log in self.journal.logs() {
            let tp = log.topic_partition();
            if let Some(registration) = self.last.partition(&tp.topic_id, tp.partition) {
                if self.is_elsewhere(registration) {
                    orphans.push(tp);
                }
                continue;
            }
            if deleted.contains_key(&tp.topic_id) {
                orphans.push(tp);
                continue;
            }
            unknown += 1;
            if unknown <= 10 {
                tracing::warn!(partition = %tp, bytes = log.size_bytes(),
                    "the journal has a log for a partition that is not in the metadata; it is \
                     kept, but not served");
            }
        }
        if unknown > 10 {
            tracing::warn!(
                unknown,
                "the journal has logs for partitions that are not in the metadata"
            );
        }
        self.journal.delete_logs(&orphans, self.last.index)
    }

    /// Applies the current topology.
    ///
    /// # Errors
    /// If the journal fails.
    pub fn apply(&mut self) -> Result<(), LogError> {
        panics::point("applier");
        self.lead_elected()?;
        let topology = self.metadata.topology();
        if topology.index == self.last.index && topology.index != 0 {
            return Ok(());
        }
        self.has_new_settings |= self.apply_settings(&topology);
        self.has_new_settings |= topology.slow_broker() != self.last.slow_broker();
        let changed: Vec<ChangedTopic<'_>> =
            topology.topics().filter_map(|topic| self.changes_of(topic, &topology)).collect();
        let gone: Vec<Uuid> = self
            .last
            .topics()
            .map(|topic| topic.id)
            .filter(|id| topology.topic(id).is_none())
            .collect();
        let mut assigned = Ok(());
        for topic in &changed {
            let topic = self.assign_roles(topic);
            assigned = assigned.and(topic);
        }
        for partition in gone.iter().flat_map(|id| self.partitions.of_topic(id)) {
            let leader_epoch = partition.leader_epoch();
            partition.resign();
            if let Some(epoch) = leader_epoch.filter(|_| partition.topic().config().wants_store) {
                self.partitions.deleted_ends.add(&partition, epoch);
            }
        }
        assigned?;
        for topic in &changed {
            self.apply_topic(topic)?;
        }
        // All together, because each call waits for the disk. What is left after an error goes at
        // the next start.
        let removed: Vec<TopicPartition> =
            changed.iter().flat_map(|topic| self.remove_replicas(topic)).collect();
        if !removed.is_empty() {
            self.journal.delete_logs(&removed, topology.index)?;
        }
        for id in gone {
            self.delete_topic(&id, topology.index)?;
        }
        self.last = topology;
        self.has_new_settings = false;
        self.partitions.set_applied(self.last.index);
        Ok(())
    }

    /// What has changed in a topic of `topology` since the last application; `None` if nothing has.
    fn changes_of<'a>(
        &self,
        topic: &'a Arc<Topic>,
        topology: &Topology,
    ) -> Option<ChangedTopic<'a>> {
        let former = self.last.topic(&topic.id).filter(|_| !self.has_new_settings);
        if former.is_some_and(|former| Arc::ptr_eq(former, topic)) {
            return None;
        }
        // A change of anything but the registrations affects all partitions.
        let former = former.filter(|former| {
            Arc::ptr_eq(&former.configs, &topic.configs)
                && former.table == topic.table
                && former.link_state() == topic.link_state()
                && self.last.pending_replication_factor(&topic.id)
                    == topology.pending_replication_factor(&topic.id)
        });
        let mut partitions = Vec::new();
        for (partition, registration) in (0..).zip(&topic.partitions) {
            if former.and_then(|former| former.partition(partition)) != Some(registration) {
                partitions.push((TopicPartition { topic_id: topic.id, partition }, registration));
            }
        }
        self.partitions.visits().add(Visit::Metadata, partitions.len());
        Some(ChangedTopic { topic, partitions })
    }

    /// Gives partitions the role that they could not take before.
    fn lead_elected(&self) -> Result<(), LogError> {
        while let Some(tp) = self.partitions.wakers().elected.pop() {
            let Some(partition) = self.partitions.get(&tp) else {
                continue;
            };
            if let Some(topic) = self.last.topic(&tp.topic_id)
                && let Some(registration) = topic.partition(tp.partition)
            {
                self.assign_role(&partition, registration, &self.settings.topic(&topic.configs))?;
            }
        }
        Ok(())
    }

    /// Applies settings that were changed at run time. Returns whether topics need an update.
    fn apply_settings(&mut self, topology: &Topology) -> bool {
        let of = |name: &str| topology.configs(resource_type::BROKER, "", name).cloned();
        let now = (of(""), of(&self.node_id.to_string()));
        if now == self.dynamic {
            return false;
        }
        let (cluster, broker) = (now.0.clone(), now.1.clone());
        self.dynamic = now;
        self.settings.apply_dynamic(&cluster.unwrap_or_default(), &broker.unwrap_or_default());
        true
    }

    fn assign_roles(&self, changed: &ChangedTopic<'_>) -> Result<(), LogError> {
        let mut assigned = Ok(());
        if self.partitions.topic(&changed.topic.id).is_none() {
            return assigned;
        }
        let config = self.settings.topic(&changed.topic.configs);
        for (tp, registration) in &changed.partitions {
            if let Some(partition) = self.partitions.get(tp) {
                let partition = self.assign_role(&partition, registration, &config);
                assigned = assigned.and(partition);
            }
        }
        assigned
    }

    fn apply_topic(&mut self, changed: &ChangedTopic<'_>) -> Result<(), LogError> {
        let topic = changed.topic;
        let config = self.settings.topic(&topic.configs);
        let bytes = config.max_message_bytes;
        if bytes > BATCH_BYTES_MAX && bytes != self.reported_message_bytes {
            self.reported_message_bytes = bytes;
            tracing::warn!(
                topic = &*topic.name,
                "max.message.bytes is {bytes}, but a batch can never be larger than 128 MiB"
            );
        }
        let handle = self.partitions.topic(&topic.id).unwrap_or_else(|| {
            let metrics = self.metrics.topic(&topic.tenant, &topic.name);
            TopicHandle::new(topic, config.clone(), metrics)
        });
        if handle.config().replicates_through_store != config.replicates_through_store
            && let Some(replication) = &self.replication
        {
            replication.restart_zone_usage();
        }
        if handle.set_config(config.clone()) {
            for partition in self.partitions.of_topic(&topic.id) {
                partition.log().update_options(self.options(&config));
                // Tiering, or its local retention, may have changed.
                self.partitions.tier_waker().wake(partition.topic_partition());
            }
        }
        for (tp, registration) in &changed.partitions {
            if registration.replicas.contains(&self.node_id) && self.partitions.get(tp).is_none() {
                let partition = self.create(*tp, &handle, &config)?;
                self.assign_role(&partition, registration, &config)?;
            }
        }
        Ok(())
    }

    fn assigned_role(&self, registration: &PartitionRegistration) -> AssignedRole {
        AssignedRole::of(registration, self.node_id, self.metadata.incarnation())
    }

    fn is_elsewhere(&self, registration: &PartitionRegistration) -> bool {
        self.assigned_role(registration) == AssignedRole::Delete
    }

    /// Removes the partitions that went to other brokers, and returns them so that their logs are
    /// deleted. The objects in the store belong to all replicas.
    fn remove_replicas(&self, changed: &ChangedTopic<'_>) -> Vec<TopicPartition> {
        let topic = changed.topic;
        let removed: Vec<TopicPartition> = changed
            .partitions
            .iter()
            .filter(|(_, registration)| self.is_elsewhere(registration))
            .map(|(tp, _)| *tp)
            .filter(|tp| self.partitions.get(tp).is_some())
            .collect();
        if removed.is_empty() {
            return removed;
        }
        removed.iter().for_each(|tp| self.partitions.remove(tp));
        if self.partitions.topic(&topic.id).is_none() {
            self.metrics.forget_topic(&topic.tenant, &topic.name);
        }
        tracing::info!(
            topic = &*topic.name,
            partitions = removed.len(),
            "removing replicas that were reassigned to other brokers"
        );
        removed
    }

    /// The options of a log. They are the same for all partitions of a topic, except for
    /// `segment.jitter.ms`.
    fn options(&self, config: &TopicConfig) -> PartitionLogOptions {
        let jitter = f64::from(u16::from_be_bytes(random_bytes())) / f64::from(u16::MAX);
        let expiration = self.settings.get(&PRODUCER_ID_EXPIRATION_MS);
        log_options(config, expiration.into(), jitter)
    }

    fn create(
        &self,
        tp: TopicPartition,
        handle: &Arc<TopicHandle>,
        config: &TopicConfig,
    ) -> Result<Arc<Partition>, LogError> {
        let log = self.journal.create_log(tp, self.options(config))?;
        let wakers = self.partitions.wakers().clone();
        // Later logs are new.
        let is_checked = self.last.index == 0 && self.replication.is_some();
        let start = log.log_start_offset();
        let replica = if is_checked { Replica::restarted(start) } else { Replica::new(start) };
        let partition = Partition::new(Arc::clone(handle), log, replica, wakers);
        self.partitions.insert(Arc::clone(&partition));
        Ok(partition)
    }

    /// Leads, follows or does neither, as the metadata says.
    fn assign_role(
        &self,
        partition: &Partition,
        registration: &PartitionRegistration,
        config: &TopicConfig,
    ) -> Result<(), LogError> {
        if self.settings.get(&TIER_READ_ONLY) {
            // It is served when its log has caught up with the store.
            return Ok(());
        }
        self.report_election(partition, registration);
        match self.assigned_role(registration) {
            role if partition.violation().is_some() => {
                partition.resign();
                if let (AssignedRole::Lead, Some(replication)) = (role, &self.replication) {
                    replication.abdicate(partition.topic_partition(), registration);
                }
            }
            AssignedRole::Lead => return self.lead(partition, registration, config),
            AssignedRole::Follow(leader) => {
                if let Some(replication) = &self.replication {
                    let PartitionRegistration { leader_epoch, unclean_epoch, .. } = *registration;
                    let follower = Follower::new(leader, leader_epoch, unclean_epoch);
                    let stream = replication.leader_stream(leader, partition.topic_partition());
                    partition.follow(follower, stream);
                }
            }
            AssignedRole::AwaitLeader | AssignedRole::Delete => partition.resign(),
        }
        Ok(())
    }

    /// Every replica logs it, because the leader's own log may be lost with its machine.
    fn report_election(&self, partition: &Partition, registration: &PartitionRegistration) {
        let PartitionRegistration { leader, leader_epoch, unclean_epoch, .. } = *registration;
        let tp = partition.topic_partition();
        let former = self.last.partition(&tp.topic_id, tp.partition);
        if former.is_none_or(|it| it.leader != leader || it.leader_epoch != leader_epoch) {
            let event =
                PartitionEvent::Elected { leader, is_unclean: unclean_epoch == leader_epoch };
            let log = partition.log();
            partition.report(event, leader_epoch, log.log_start_offset()..log.log_end_offset());
        }
    }

    fn lead(
        &self,
        partition: &Partition,
        registration: &PartitionRegistration,
        config: &TopicConfig,
    ) -> Result<(), LogError> {
        let tp = partition.topic_partition();
        if partition.elected_epoch() != Some(registration.leader_epoch) {
            let state = self.metadata.tables().partition_state(&tp);
            let known = state.log_start_offset.max(state.tiered_end_offset);
            let log = partition.log();
            let end = log.log_end_offset();
            if end < known {
                // (I2) New records would reuse offsets.
                // A topic that was made of objects may change its leader before the first one has begun its log.
                let is_new = end == 0 && registration.unclean_epoch >= 0;
                if !allows_loss(registration, config, log.latest_leader_epoch()) {
                    tracing::error!(partition = %tp, topic = &*partition.topic().name, end, known,
                        "the log ends below offsets that were deleted or uploaded: the journal was lost or \
                         replaced by an older copy. This broker does not serve the partition. If no other \
                         replica is in sync, restore the journal; if there is no other replica, \
                         unclean.leader.election.enable lets the topic continue without the lost records");
                    partition.refuse_leadership();
                    self.replication.iter().for_each(|it| it.abdicate(tp, registration));
                    return Ok(());
                }
                if !is_new {
                    tracing::warn!(partition = %tp, topic = &*partition.topic().name, end, known,
                        "records were lost: the log continues after the deleted or uploaded \
                         offsets");
                }
                let known = Checkpoint { offset: known, ..Checkpoint::default() };
                log.reset(state.log_start_offset, &known)?;
            }
            // Committed, and not applied here yet.
            if state.log_start_offset > log.log_start_offset() {
                log.set_log_start_offset(state.log_start_offset, self.metadata.applied_index())?;
            }
        }
        let (topology, lag_max) =
            (self.metadata.topology(), self.settings.get(&REPLICA_LAG_TIME_MAX_MS));
        let mut leadership =
            Leadership::new(registration, config.min_insync_replicas, &topology, lag_max);
        // A standalone broker can never get more replicas.
        let pending = topology.pending_replication_factor(&tp.topic_id);
        let needed = pending.filter(|_| self.replication.is_some()).unwrap_or(0);
        let needed = needed.min(config.min_insync_replicas);
        // The move that adds replicas may wait for a broker that is down, so writes do not wait for its
        // end. The minimum grows with the ISR instead, and writes begin once the metadata has recorded it.
        let reached = registration.isr.len().max(registration.min_isr).min(needed);
        leadership.min_insync = leadership.min_insync.max(reached);
        let replicas = registration.replication_factor().max(registration.min_isr);
        partition.set_lacks_replicas(replicas < needed);
        let now = self.replication.as_ref().map_or(Duration::ZERO, |replication| replication.now());
        let cut_off = self.replication.as_ref().map(|it| it.peer_failures().cut_off.clone());
        partition.lead(Leadership { cut_off: &cut_off.unwrap_or_default(), ..leadership }, now);
        Ok(())
    }

    fn delete_topic(&self, id: &Uuid, metadata_index: u64) -> Result<(), LogError> {
        let removed = self.partitions.remove_topic(id);
        for partition in &removed {
            partition.resign();
            let event = PartitionEvent::Deleted { reason: "the topic was deleted".to_owned() };
            let last = self.last.partition(id, partition.topic_partition().partition);
            let offsets = partition.log().log_start_offset()..partition.log().log_end_offset();
            partition.report(event, last.map_or(-1, |it| it.leader_epoch), offsets);
        }
        // From the journal: logs that were not served have no partition.
        let logs = self.journal.logs();
        let logs = logs.iter().map(|log| log.topic_partition());
        let logs: Vec<TopicPartition> = logs.filter(|tp| tp.topic_id == *id).collect();
        self.journal.delete_logs(&logs, metadata_index)?;
        if let Some(partition) = removed.first() {
            let topic = partition.topic();
            self.metrics.forget_topic(&topic.tenant, &topic.name);
            tracing::info!(topic = &*topic.label(), "deleted a topic");
        }
        Ok(())
    }
}

/// Whether a leader may lack acknowledged records. `latest_epoch` is that of its last batch.
fn allows_loss(partition: &PartitionRegistration, config: &TopicConfig, latest_epoch: i32) -> bool {
    match *partition.replicas {
        // The metadata elects it in any case.
        [_] if config.unclean_leader_election => true,
        // Not the setting: this broker may be applying an old election, and the records are on others. A topic that was made
        // of objects in the store has such an epoch from the beginning.
        _ => partition.unclean_epoch > latest_epoch,
    }
}
