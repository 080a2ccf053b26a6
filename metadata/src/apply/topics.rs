//! Topics, partitions and settings.

use std::collections::BTreeMap;
use std::sync::Arc;

use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::limits::LIMITS;
use super::{Image, invariants};
use crate::controller;
use crate::image::tables::partition_shard;
use crate::image::topology::{ResourceKey, TopicKey};
use crate::image::{
    DeletedTopic, EPOCHS_PER_LIFE, FormerTopic, ManifestRoot, PartitionRegistration,
    PartitionState, Topic,
};
use crate::outcome::{Outcome, Refusal, Reply};
use crate::records::{
    ConfigChange, CreatePartitions, CreateStoredTopic, CreateTopic, DeleteTopic, ForgetTopic,
    LastPositions, PartitionAssignment, RaiseLeaderEpoch, ReserveTopic, SetConfigs, SetLogStart,
    TableStateRecord,
};
use crate::resource_type;
use crate::{Limit, level, protection};

const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

impl Image {
    pub(super) fn create_topic(&mut self, index: u64, command: CreateTopic) -> Outcome {
        if command.topic_id == Uuid::ZERO || self.topology.topic(&command.topic_id).is_some() {
            return Err(Refusal::TopicExists);
        }
        if !is_valid_name(&command.name, LIMITS.topic_name) || command.tenant.contains('\0') {
            return Err(Refusal::InvalidTopic);
        }
        if let Some(other) = self.topology.colliding_topic(&command.tenant, &command.name) {
            let same = other.name == command.name;
            return Err(if same { Refusal::TopicExists } else { Refusal::InvalidTopic });
        }
        if command.partitions.is_empty() || command.partitions.len() > LIMITS.partitions {
            return Err(Refusal::InvalidPartitions);
        }
        self.topology.check_room(&command.tenant, Limit::Topics, 1)?;
        self.topology.check_room(&command.tenant, Limit::Partitions, command.partitions.len())?;
        let partitions = self.register_partitions(&command.partitions, &[])?;
        let configs: BTreeMap<_, _> = command
            .configs
            .iter()
            .map(|config| (config.name.to_string(), config.value.to_string()))
            .collect();
        let key = TopicKey::new(&command.tenant, &command.name);
        self.topology.names.insert(key, command.topic_id);
        self.topology.count_added(&command.tenant, 1, partitions.len());
        let topic = Topic {
            id: command.topic_id,
            tenant: command.tenant,
            name: command.name,
            partitions,
            configs: Arc::new(configs),
            created_index: index,
            origins: Arc::default(),
            stored_link_state: None,
            table: None,
        };
        self.topology.topics.insert(command.topic_id, Arc::new(topic));
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    pub(super) fn create_partitions(&mut self, command: CreatePartitions) -> Outcome {
        let topic = self.topology.topic(&command.topic_id).ok_or(Refusal::UnknownTopic)?.clone();
        let current = usize::try_from(command.current_total).ok();
        let total = topic.partitions.len() + command.partitions.len();
        let grows = !command.partitions.is_empty() && total <= LIMITS.partitions;
        if current != Some(topic.partitions.len()) || !grows {
            return Err(Refusal::InvalidPartitions);
        }
        self.topology.check_room(&topic.tenant, Limit::Partitions, command.partitions.len())?;
        let mut added = self.register_partitions(&command.partitions, &topic.partitions)?;
        if level::allows(self.topology.level, level::CLUSTER_LIVES) {
            // The store may have objects of partitions with these numbers that a restore gave up.
            let life = topic.partitions[0].leader_epoch / EPOCHS_PER_LIFE;
            added.iter_mut().for_each(|new| new.leader_epoch += life * EPOCHS_PER_LIFE);
        }
        self.topology.count_added(&topic.tenant, 0, added.len());
        drop(topic);
        let topic = self.topology.topics.get_mut(&command.topic_id).expect("it was just found");
        Arc::make_mut(topic).partitions.extend(added);
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    /// Registrations of new partitions. Equal replica lists are stored once.
    fn register_partitions(
        &self,
        assignments: &[PartitionAssignment],
        existing: &[PartitionRegistration],
    ) -> Result<Vec<PartitionRegistration>, Refusal> {
        let mut lists: BTreeMap<&[i32], Arc<[i32]>> = BTreeMap::new();
        for partition in existing {
            lists.insert(&partition.replicas, partition.replicas.clone());
        }
        let mut partitions = Vec::with_capacity(assignments.len());
        for assignment in assignments {
            let replicas = assignment.replicas.as_slice();
            if !lists.contains_key(replicas) {
                self.check_replicas(replicas)?;
                lists.insert(replicas, Arc::from(replicas));
            }
            let replicas = lists[replicas].clone();
            let mut partition = PartitionRegistration {
                isr: self.live_replicas(&replicas),
                ..PartitionRegistration::new(replicas)
            };
            let slow = self.topology.slow_broker();
            controller::elect_fast(&self.topology.brokers, &mut partition, false, slow);
            partition.partition_epoch = 0;
            invariants::check_partition(&self.topology.brokers, &partition);
            partitions.push(partition);
        }
        Ok(partitions)
    }

    /// Replicas that the first records do not wait for in vain; all if none is alive.
    fn live_replicas(&self, replicas: &Arc<[i32]>) -> Arc<[i32]> {
        let live = replicas.iter().copied().filter(|id| self.topology.live_broker(*id).is_some());
        let live: Vec<i32> = live.collect();
        if live.is_empty() || live.len() == replicas.len() {
            return replicas.clone();
        }
        Arc::from(live)
    }

    pub(super) fn check_replicas(&self, replicas: &[i32]) -> Result<(), Refusal> {
        let registered = |id: &i32| self.topology.brokers.contains_key(id);
        let repeated = |at: usize| replicas[..at].contains(&replicas[at]);
        let fits = !replicas.is_empty()
            && replicas.iter().all(registered)
            && !(1..replicas.len()).any(repeated);
        fits.then_some(()).ok_or(Refusal::InvalidReplicaAssignment)
    }

    pub(super) fn delete_unless_protected(&mut self, command: &DeleteTopic) -> Outcome {
        if !command.is_forced {
            self.check_unprotected(&command.topic_id)?;
        }
        self.delete_topic(&command.topic_id)
    }

    pub(super) fn check_unprotected(&self, topic_id: &Uuid) -> Result<(), Refusal> {
        match self.topology.topic(topic_id).is_some_and(|topic| topic.is_protected()) {
            true => Err(Refusal::TopicProtected),
            false => Ok(()),
        }
    }

    /// Removes the topic, every group's offsets for it, and the state of its partitions. The
    /// deletion is remembered until it is forgotten by a command: a broker that crashed before it
    /// deleted its logs knows by the note that it may (I21), and the tier what it still holds.
    pub(crate) fn delete_topic(&mut self, topic_id: &Uuid) -> Outcome {
        let topic = self.topology.topics.remove(topic_id).ok_or(Refusal::UnknownTopic)?;
        self.topology.names.remove(&TopicKey::new(&topic.tenant, &topic.name));
        self.topology.count_deleted(&topic.tenant, topic.partitions.len());
        self.topology_changed = true;
        let positions = self.take_positions(&topic);
        let mut tiered = Vec::new();
        let may_come_back = level::allows(self.topology.level, level::UNDELETE);
        for partition in 0..topic.partitions.len() {
            let partition = i32::try_from(partition).expect("the limit fits");
            let key = TopicPartition { topic_id: topic.id, partition };
            let shard = partition_shard(&key);
            if !self.tables.shard(shard).partitions.contains_key(&key) {
                continue;
            }
            let state = self.tables.change(shard, |shard| shard.partitions.remove(&key));
            // A version above 0 means that objects were once committed, so some may still exist. A topic that comes back needs
            // its log starts as well.
            let is_kept = |state: &Arc<PartitionState>| may_come_back || state.manifest_version > 0;
            tiered.extend(state.filter(is_kept).map(|state| (partition, state)));
        }
        for origin in &*topic.origins {
            self.topology.clones.remove(&(*origin, topic.id));
        }
        let deleted = DeletedTopic {
            topic_id: topic.id,
            tenant: topic.tenant.clone(),
            name: topic.name.clone(),
            deleted_timestamp: self.timestamp,
            partitions: tiered,
            origins: topic.origins.clone(),
            former: may_come_back.then(|| former(&topic, self.topology.level, positions)),
        };
        self.topology.note_deleted_in_link(&topic);
        self.tables.change_deleted(|topics| topics.insert(topic.id, Arc::new(deleted)));
        Ok(Reply::Done)
    }

    /// A crash leaves nothing behind: what was written under the id goes like that of a deleted topic.
    pub(crate) fn reserve_topic(&mut self, command: ReserveTopic) -> Outcome {
        let topic_id = command.topic_id;
        if topic_id == Uuid::ZERO || self.topology.topic(&topic_id).is_some() {
            return Err(Refusal::TopicExists);
        }
        self.topology.check_not_deleted(&command.tenant)?;
        let reserved = DeletedTopic {
            topic_id,
            tenant: command.tenant,
            name: command.name,
            deleted_timestamp: self.timestamp,
            partitions: vec![(0, Arc::default())],
            origins: Arc::default(),
            former: None,
        };
        self.tables.change_deleted(|topics| {
            topics.entry(topic_id).or_insert_with(|| Arc::new(reserved)).clone()
        });
        Ok(Reply::Done)
    }

    pub(crate) fn create_stored_topic(
        &mut self,
        index: u64,
        command: CreateStoredTopic,
    ) -> Outcome {
        let CreateStoredTopic { topic, origins, histories, table_may_differ, table_state } =
            command;
        let topic_id = topic.topic_id;
        if histories.len() != topic.partitions.len() {
            return Err(Refusal::Malformed);
        }
        // Without the note its objects may be gone.
        let note = self.tables.deleted_topics().get(&topic_id).cloned();
        let note = note.ok_or(Refusal::UnknownTopic)?;
        if origins.iter().chain([&topic_id]).any(|id| self.topology.is_erased(id)) {
            return Err(Refusal::UnknownTopic);
        }
        let created = self.create_topic(index, topic)?;
        self.tables.change_deleted(|topics| topics.remove(&topic_id));
        self.topology.clones.extend(origins.iter().map(|origin| (*origin, topic_id)));
        let topic = self.topology.topics.get_mut(&topic_id).expect("it was just created");
        let topic = Arc::make_mut(topic);
        topic.origins = Arc::from(origins);
        // Another table may have taken its name meanwhile.
        let table = note.former.as_ref().and_then(|former| former.table.as_deref());
        let table = table.or_else(|| (table_state.version > 0).then_some(&table_state));
        topic.table = table
            .map(|table| Arc::new(TableStateRecord { name: StrBytes::default(), ..table.clone() }));
        if table_may_differ && level::allows(self.topology.level, level::EXACT_TABLE_REBUILDS) {
            let mut table = TableStateRecord { version: 1, ..Default::default() };
            table.progress.rebuild_may_differ = true;
            topic.table = Some(Arc::new(table));
        }
        for (partition, history) in topic.partitions.iter_mut().zip(&histories) {
            // Above all epochs in the records (I10).
            partition.leader_epoch = history.leader_epoch.max(-1) + 1;
            // The log of the first leader begins after the history.
            partition.unclean_epoch = partition.leader_epoch;
        }
        for (partition, history) in (0..).zip(histories) {
            let key = TopicPartition { topic_id, partition };
            let state = PartitionState {
                log_start_offset: history.log_start_offset,
                tiered_end_offset: if history.root.is_some() { history.root_end_offset } else { 0 },
                manifest_version: history.manifest_version,
                manifest_root: history.root.map(|root| ManifestRoot {
                    start_offset: history.root_start_offset,
                    end_offset: history.root_end_offset,
                    root,
                }),
                ..PartitionState::default()
            };
            self.tables.change(partition_shard(&key), |shard| {
                shard.partitions.insert(key, Arc::new(state))
            });
        }
        if let Some(positions) = note.positions() {
            self.return_groups(index, topic_id, &positions.groups);
        }
        Ok(created)
    }

    pub(super) fn raise_leader_epoch(&mut self, command: &RaiseLeaderEpoch) -> Outcome {
        let topic = self.topology.topics.get_mut(&command.topic_id).ok_or(Refusal::UnknownTopic)?;
        for partition in &mut Arc::make_mut(topic).partitions {
            if partition.leader_epoch < command.leader_epoch {
                partition.leader_epoch = command.leader_epoch;
                partition.partition_epoch += 1;
            }
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    pub(super) fn forget_topic(&mut self, command: &ForgetTopic) -> Outcome {
        // A repeat finds nothing, which is what it wanted.
        self.tables.change_deleted(|topics| topics.remove(&command.topic_id));
        self.topology_changed |= self.topology.forget_predecessors(&command.topic_id);
        // The topic may have been undeleted meanwhile.
        if self.topology.topic(&command.topic_id).is_none() {
            self.topology_changed |= self.topology.forget_growth_target(&command.topic_id);
        }
        Ok(Reply::Done)
    }

    pub(crate) fn set_configs(&mut self, command: SetConfigs) -> Outcome {
        self.check_tenant_link(&command)?;
        if self.topology.lacks_growing_topic(&command) {
            return Err(Refusal::UnknownTopic);
        }
        if command.resource_type == resource_type::TOPIC {
            let topic = self.topology.topic_by_name(&command.tenant, &command.resource_name);
            let topic = topic.ok_or(Refusal::UnknownTopic)?;
            let (topic_id, mut configs) = (topic.id, BTreeMap::clone(&topic.configs));
            change_configs(&mut configs, &command.changes);
            if protection::violation_at(self.topology.level, &topic.configs, &configs).is_some() {
                return Err(Refusal::TopicProtected);
            }
            let topic = self.topology.topics.get_mut(&topic_id).expect("it was just found");
            let topic = Arc::make_mut(topic);
            let min_isr = topic.configs.get(MIN_INSYNC_REPLICAS).cloned();
            topic.configs = Arc::new(configs);
            if topic.configs.get(MIN_INSYNC_REPLICAS) != min_isr.as_ref() {
                // A lower minimum applies at once. The leaders register the new one.
                topic.partitions.iter_mut().for_each(|it| controller::set_min_isr(it, 1));
            }
            self.elect_missing_leaders(&topic_id);
        } else {
            if command.changes.iter().any(|change| change.value.is_some()) {
                self.topology.check_not_deleted(&command.tenant)?;
                if command.resource_type == resource_type::GROUP
                    && self.topology.level >= level::CONFIGURED_GROUPS
                {
                    self.admit_group(&crate::group_key(&command.tenant, &command.resource_name))?;
                }
            }
            let key = ResourceKey {
                resource_type: command.resource_type,
                tenant: command.tenant,
                name: command.resource_name,
            };
            let broker =
                key.name.parse().ok().filter(|_| key.resource_type == resource_type::BROKER);
            let was_held = broker.map(|id| self.topology.is_held(id));
            let was_slow = self.topology.slow_broker().map(|slow| slow.id);
            let configs = self.topology.configs.entry(key.clone()).or_default();
            change_configs(Arc::make_mut(configs), &command.changes);
            if configs.is_empty() {
                self.topology.configs.remove(&key);
            }
            if self.topology.slow_broker().map(|slow| slow.id) != was_slow {
                self.relieve_slow_broker();
            } else if broker.map(|id| self.topology.is_held(id)) != was_held {
                self.assign_shards(None);
            }
        }
        self.topology_changed = true;
        Ok(Reply::Done)
    }

    pub(super) fn set_log_start(&mut self, command: &SetLogStart) -> Outcome {
        let key = self.led_partition(&command.topic_id, command.partition, command.leader_epoch)?;
        if command.is_requested {
            self.check_unprotected(&command.topic_id)?;
        }
        if command.log_start_offset < 0 {
            return Err(Refusal::OffsetOutOfRange);
        }
        self.tables.change(partition_shard(&key), |shard| {
            let state = Arc::make_mut(shard.partitions.entry(key).or_default());
            // It never goes back; a repeat or a late one is done already.
            state.log_start_offset = state.log_start_offset.max(command.log_start_offset);
        });
        Ok(Reply::Done)
    }

    /// The partition, if `leader_epoch` is its current one.
    pub(super) fn led_partition(
        &self,
        topic_id: &Uuid,
        partition: i32,
        leader_epoch: i32,
    ) -> Result<TopicPartition, Refusal> {
        let registration = self.topology.partition(topic_id, partition);
        let registration = registration.ok_or(Refusal::UnknownTopic)?;
        if registration.leader_epoch != leader_epoch {
            return Err(Refusal::FencedLeaderEpoch);
        }
        Ok(TopicPartition { topic_id: *topic_id, partition })
    }
}

fn former(topic: &Topic, level: i32, positions: Option<Arc<LastPositions>>) -> FormerTopic {
    let partitions =
        topic.partitions.iter().filter(|_| level::allows(level, level::TABLE_RESTORES));
    FormerTopic {
        configs: topic.configs.clone(),
        leader_epochs: topic.partitions.iter().map(|partition| partition.leader_epoch).collect(),
        unclean_epochs: partitions.map(|partition| partition.unclean_epoch).collect(),
        replication_factor: topic.replication_factor(),
        table: topic.table.clone().filter(|_| level::allows(level, level::EXACT_TABLE_REBUILDS)),
        positions,
    }
}

fn change_configs(configs: &mut BTreeMap<String, String>, changes: &[ConfigChange]) {
    for change in changes {
        match &change.value {
            Some(value) => configs.insert(change.name.to_string(), value.to_string()),
            None => configs.remove(&*change.name),
        };
    }
}

/// Kafka's rule (`Topic.validate`).
fn is_valid_name(name: &StrBytes, length_max: usize) -> bool {
    let legal = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    !name.is_empty()
        && name.len() <= length_max
        && **name != *"."
        && **name != *".."
        && name.chars().all(legal)
}
