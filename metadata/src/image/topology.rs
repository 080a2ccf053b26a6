//! The topology: brokers, topics, partitions, settings and coordinator shards.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use smallvec::SmallVec;
use strandline_protocol::TopicPartition;
use strandline_protocol::codec::{StrBytes, Uuid};

use super::acls::Acls;
use super::certificates::Certificates;
use super::credentials::Credentials;
use super::erasures::Erasure;
use super::link_state::LinkState;
use super::plans::Plan;
use super::quotas::Quotas;
use super::reassignment::Reassignment;
use super::sharded::{ShardKey, ShardedMap, stable_hash};
use super::tenant_counts::TenantCounts;
use super::tenants::TenantEntry;
use crate::records::TableStateRecord;
use crate::{level, resource_type};

/// Coordinator shards: groups, later transactional ids and share partitions, hash into them.
pub const COORDINATOR_SHARDS: usize = 64;

/// Leader epochs that are reserved for one life of the cluster. Each restore begins a new life, so
/// that the epoch in an object's key tells which history wrote it.
pub const EPOCHS_PER_LIFE: i32 = 100_000;

/// No broker, in places where Kafka writes -1.
pub const NO_BROKER: i32 = -1;

/// The setting of a broker whose partitions are to move to others.
const DRAIN: &str = "broker.drain";

/// The setting of a new broker that clients may be unable to reach.
const HELD: &str = "broker.held";

/// The key under which a cluster remembers the level that it was created with.
const INITIAL_LEVEL: &str = "initial.level";

/// The setting that lets a replica lead that may lack acknowledged records.
const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

/// Registered brokers by id.
pub type Brokers = BTreeMap<i32, Arc<BrokerRegistration>>;

/// The immutable picture of the cluster at one applied index. Readers hold it as long as they
/// like; a change makes a new one that shares everything else.
#[derive(Debug, Clone)]
pub struct Topology {
    /// Identity of the cluster, [`Uuid::ZERO`] before its first entry.
    pub cluster_id: Uuid,
    /// Finalized `strandline.level`.
    pub level: i32,
    /// The object store that the manifests refer to, [`Uuid::ZERO`] for none.
    pub tier_store_id: Uuid,
    /// Index of the Raft entry that made it.
    pub index: u64,
    /// Registered brokers by id.
    pub brokers: Brokers,
    /// Finalized Kafka features.
    pub features: BTreeMap<StrBytes, i16>,
    /// Owner and epoch of each coordinator shard.
    pub shards: [ShardOwner; COORDINATOR_SHARDS],
    /// ACLs by tenant.
    pub(crate) acls: BTreeMap<StrBytes, Arc<Acls>>,
    /// Quotas by tenant.
    pub(crate) quotas: BTreeMap<StrBytes, Arc<Quotas>>,
    /// What proves the passwords of users.
    pub credentials: Credentials,
    /// Registered certificates. The pointer changes only when they do.
    pub certificates: Arc<Certificates>,
    /// What the broker that made the last restore point enforces; `None` until that is recorded.
    pub enforcement: Option<crate::Enforcement>,
    pub(crate) slow: Option<crate::SlowBroker>,
    pub(crate) topics: ShardedMap<Uuid, Arc<Topic>>,
    pub(crate) names: ShardedMap<TopicKey, Uuid>,
    pub(crate) configs: BTreeMap<ResourceKey, Arc<BTreeMap<String, String>>>,
    pub(crate) partitions: usize,
    pub(crate) tenant_topics: TenantCounts,
    pub(crate) tenant_partitions: TenantCounts,
    /// Pairs of a topic and a topic that refers to its objects, in that order.
    pub(crate) clones: BTreeSet<(Uuid, Uuid)>,
    pub(crate) tenants: Arc<BTreeMap<String, Arc<TenantEntry>>>,
    /// The plans that the operator has created or changed.
    pub(crate) plans: Arc<BTreeMap<String, Arc<Plan>>>,
    pub(crate) erasures: Arc<BTreeMap<Uuid, Arc<Erasure>>>,
}

/// A registered broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerRegistration {
    /// Kafka's id of the broker.
    pub broker_id: i32,
    /// The process start that is registered; every other one is fenced.
    pub incarnation: Uuid,
    /// Index of the entry that registered it: Kafka's broker epoch.
    pub broker_epoch: u64,
    /// Its rack.
    pub rack: Option<StrBytes>,
    /// Its slot, in which a new broker replaces it once it is dead.
    pub slot: Option<StrBytes>,
    /// Where clients reach it.
    pub listeners: Vec<Listener>,
    /// Lowest and highest level that its binary supports.
    pub levels: (i32, i32),
    /// It does not answer: it leads and coordinates nothing until it registers again.
    pub is_fenced: bool,
    /// Its journal.
    pub journal_id: Uuid,
    /// Tells its data directory from copies.
    pub data_directory: Uuid,
    /// The progress of its data, `None` while that is not known. Data with less is an older copy.
    pub progress: Option<Progress>,
}

/// What a broker has on stable storage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Progress {
    /// The last durable group of its journal.
    pub journal_sequence: i64,
    /// The last entry of the metadata that it has.
    pub metadata_index: u64,
}

/// An advertised address of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listener {
    /// Name of the listener.
    pub name: StrBytes,
    /// Host that clients connect to.
    pub host: StrBytes,
    /// Port that clients connect to.
    pub port: u16,
    /// Kafka's number of the security protocol (0 is PLAINTEXT).
    pub security_protocol: i16,
}

/// A topic and its partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    /// Its id, never used again.
    pub id: Uuid,
    /// The tenant that owns it; empty for the only one.
    pub tenant: StrBytes,
    /// Its name, unique within the tenant.
    pub name: StrBytes,
    /// Partitions by number.
    pub partitions: Vec<PartitionRegistration>,
    /// Settings that differ from the broker's defaults.
    pub configs: Arc<BTreeMap<String, String>>,
    /// Index of the entry that created it.
    pub created_index: u64,
    /// Other topics whose objects in the store it refers to.
    pub origins: Arc<[Uuid]>,
    /// Read through [`Self::link_state`].
    pub(crate) stored_link_state: Option<Arc<LinkState>>,
    /// The state of its Iceberg table, if it ever had one.
    pub table: Option<Arc<TableStateRecord>>,
}

/// The replicas and leader of a partition. Replica lists are shared between partitions that have
/// the same.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionRegistration {
    /// The leader, [`NO_BROKER`] when there is none.
    pub leader: i32,
    /// Raised with every change of leader or of its incarnation; never goes back (I10).
    pub leader_epoch: i32,
    /// Raised with every change of this registration.
    pub partition_epoch: i32,
    /// The one process start that may append in this leader epoch (I2).
    pub incarnation: Uuid,
    /// Brokers that are to hold it; the first is the preferred leader. While they are changed, the new ones come first.
    pub replicas: Arc<[i32]>,
    /// Replicas that hold every acknowledged record.
    pub isr: Arc<[i32]>,
    /// No leader commits a record while the ISR is smaller than this. Leaders keep it equal to their
    /// `min.insync.replicas`, which the metadata does not know if it comes from a broker's file.
    pub min_isr: usize,
    /// Replicas that left the ISR when that was too small to commit records, and so have all
    /// committed ones. They may lead (KIP-966).
    pub eligible: Arc<[i32]>,
    /// After the loss of a majority: the replicas that a recovery waits for, because the metadata
    /// may have lost the knowledge of which are in sync.
    pub last_known: Arc<[i32]>,
    /// The last leader epoch whose leader may have lacked acknowledged records, -1 for none:
    /// followers with an older epoch may have to discard records that were acknowledged.
    pub unclean_epoch: i32,
    /// The change of the replicas that is under way.
    pub reassignment: Option<Arc<Reassignment>>,
    /// The in-sync replica that the leader is asked to hand over to, [`NO_BROKER`] for none.
    pub successor: i32,
}

/// The broker that coordinates the groups of a shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardOwner {
    /// The owner, [`NO_BROKER`] when there is none.
    pub broker_id: i32,
    /// Raised with every change of owner or of its incarnation; never goes back (I10).
    pub epoch: i32,
}

/// Tenant and name of a topic, with `.` and `_` taken as equal: Kafka's metric names make no
/// difference between them, so two topics must differ in something else.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TopicKey(SmallVec<[u8; 48]>);

impl TopicKey {
    pub(crate) fn new(tenant: &str, name: &str) -> Self {
        let mut key = SmallVec::with_capacity(tenant.len() + name.len() + 1);
        key.extend(name.bytes().map(|byte| if byte == b'.' { b'_' } else { byte }));
        // A name holds no NUL, so tenant and name cannot be mistaken for another pair.
        key.push(0);
        key.extend_from_slice(tenant.as_bytes());
        Self(key)
    }
}

impl ShardKey for TopicKey {
    fn shard_hash(&self) -> u64 {
        stable_hash(&[&self.0])
    }
}

/// What a setting belongs to, topics excepted: they hold their own.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ResourceKey {
    pub(crate) resource_type: i8,
    pub(crate) tenant: StrBytes,
    pub(crate) name: StrBytes,
}

impl Default for Topology {
    fn default() -> Self {
        Self {
            cluster_id: Uuid::ZERO,
            level: 0,
            tier_store_id: Uuid::ZERO,
            index: 0,
            brokers: BTreeMap::new(),
            features: BTreeMap::new(),
            shards: [ShardOwner { broker_id: NO_BROKER, epoch: -1 }; COORDINATOR_SHARDS],
            acls: BTreeMap::new(),
            quotas: BTreeMap::new(),
            credentials: Credentials::default(),
            enforcement: None,
            slow: None,
            certificates: Arc::default(),
            topics: ShardedMap::new(),
            names: ShardedMap::new(),
            configs: BTreeMap::new(),
            partitions: 0,
            tenant_topics: TenantCounts::default(),
            tenant_partitions: TenantCounts::default(),
            clones: BTreeSet::new(),
            tenants: Arc::default(),
            plans: Arc::default(),
            erasures: Arc::default(),
        }
    }
}

impl Topology {
    /// Topics that refer to objects of another one in the store.
    pub fn clones_of(&self, origin: &Uuid) -> impl Iterator<Item = &Arc<Topic>> {
        let clones = self.clones.range((*origin, Uuid::ZERO)..=(*origin, Uuid([0xff; 16])));
        clones.filter_map(|(_, clone)| self.topic(clone))
    }

    /// The brokers that are not fenced, by id.
    pub fn live_brokers(&self) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values().filter(|broker| !broker.is_fenced)
    }

    /// A broker, if it is registered and not fenced.
    pub fn live_broker(&self, broker_id: i32) -> Option<&Arc<BrokerRegistration>> {
        live_broker(&self.brokers, broker_id)
    }

    /// The rack of a registered broker, if it has one.
    pub fn rack(&self, broker_id: i32) -> Option<&str> {
        self.brokers.get(&broker_id)?.rack.as_deref()
    }

    /// Whether a broker is registered and not fenced, in this incarnation if one is given.
    pub fn is_live(&self, broker_id: i32, incarnation: Option<Uuid>) -> bool {
        let broker = self.live_broker(broker_id);
        broker.is_some_and(|b| incarnation.is_none_or(|incarnation| incarnation == b.incarnation))
    }

    /// Whether replicas can leave a partition only when its leader asks for it. A broker that is alone has nobody to ask.
    pub(crate) fn leader_ends_reassignment(&self) -> bool {
        level::allows(self.level, level::LEADER_ENDS_REASSIGNMENT) && self.brokers.len() > 1
    }

    /// Whether partitions have eligible leader replicas, and an unclean election compares all copies.
    /// Otherwise it takes the first live replica.
    pub(crate) fn supports_recovery(&self) -> bool {
        level::allows(self.level, level::ELIGIBLE_LEADERS)
    }

    /// The level that the cluster was created with, `None` if that was below level 8. Some defaults
    /// apply only to new clusters.
    pub fn initial_level(&self) -> Option<i32> {
        self.configs(resource_type::CLUSTER, "", "")?.get(INITIAL_LEVEL)?.parse().ok()
    }

    pub(crate) fn set_initial_level(&mut self, level: i32) {
        let values = self.configs_mut(resource_type::CLUSTER, "");
        values.insert(INITIAL_LEVEL.to_owned(), level.to_string());
    }

    /// Whether the partitions of a broker are to move to others.
    pub fn is_draining(&self, broker_id: i32) -> bool {
        self.is_set_for(broker_id, DRAIN) || self.is_held(broker_id)
    }

    /// Whether a broker is to get neither partitions nor groups yet. It need not be registered.
    pub fn is_held(&self, broker_id: i32) -> bool {
        level::allows(self.level, level::HELD_BROKERS) && self.is_set_for(broker_id, HELD)
    }

    fn is_set_for(&self, broker_id: i32, name: &str) -> bool {
        let configs = self.configs(resource_type::BROKER, "", &broker_id.to_string());
        configs.and_then(|configs| configs.get(name)).is_some_and(|value| value == "true")
    }

    /// Forgets the settings of single brokers, whose ids a restored cluster assigns again.
    pub(crate) fn forget_brokers(&mut self) {
        self.brokers.clear();
        let of_brokers = [resource_type::BROKER, resource_type::RETIRED_BROKER];
        self.configs
            .retain(|key, _| !of_brokers.contains(&key.resource_type) || key.name.is_empty());
        self.set_slow_broker(None);
    }

    /// The topic with this id.
    pub fn topic(&self, id: &Uuid) -> Option<&Arc<Topic>> {
        self.topics.get(id)
    }

    /// The topic of this tenant with exactly this name.
    pub fn topic_by_name(&self, tenant: &str, name: &str) -> Option<&Arc<Topic>> {
        self.colliding_topic(tenant, name).filter(|topic| *topic.name == *name)
    }

    /// The topic whose name equals this one when `.` and `_` are taken as equal.
    pub fn colliding_topic(&self, tenant: &str, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(self.names.get(&TopicKey::new(tenant, name))?)
    }

    /// All topics, in a fixed order that is not that of their names.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topics.values()
    }

    /// How many topics there are.
    pub fn topic_count(&self) -> usize {
        self.topics.len()
    }

    /// How many partitions all topics have together.
    pub fn partition_count(&self) -> usize {
        self.partitions
    }

    /// The registration of one partition.
    pub fn partition(&self, topic_id: &Uuid, partition: i32) -> Option<&PartitionRegistration> {
        self.topic(topic_id)?.partition(partition)
    }

    /// The partitions of all topics.
    pub fn partitions(&self) -> impl Iterator<Item = (TopicPartition, &PartitionRegistration)> {
        self.topics().flat_map(|topic| {
            let tp = |partition| TopicPartition { topic_id: topic.id, partition };
            (0..).map(tp).zip(&topic.partitions)
        })
    }

    /// Partitions that no broker leads.
    pub fn leaderless(&self) -> impl Iterator<Item = TopicPartition> {
        self.partitions().filter(|(_, partition)| partition.leader == NO_BROKER).map(|(tp, _)| tp)
    }

    /// Settings of a resource that is no topic, by Kafka's type number and name. The name of all
    /// brokers' defaults is empty.
    pub fn configs(
        &self,
        resource_type: i8,
        tenant: &str,
        name: &str,
    ) -> Option<&Arc<BTreeMap<String, String>>> {
        self.configs.get(&ResourceKey {
            resource_type,
            tenant: StrBytes::from(tenant),
            name: StrBytes::from(name),
        })
    }

    /// Tenant and name of each resource of a type that has the setting `key`.
    pub fn resources_with(
        &self,
        resource_type: i8,
        key: &str,
    ) -> impl Iterator<Item = (&StrBytes, &StrBytes)> {
        let of_type = self.configs.iter().filter(move |(of, _)| of.resource_type == resource_type);
        let with_key = of_type.filter(move |(_, configs)| configs.contains_key(key));
        with_key.map(|(of, _)| (&of.tenant, &of.name))
    }

    /// Names and settings of all resources of a type that a tenant has.
    pub fn configs_of_type(
        &self,
        resource_type: i8,
        tenant: &str,
    ) -> impl Iterator<Item = (&StrBytes, &Arc<BTreeMap<String, String>>)> {
        let first = ResourceKey { resource_type, tenant: tenant.into(), name: StrBytes::default() };
        let own = self.configs.range(first..).take_while(move |(key, _)| {
            key.resource_type == resource_type && *key.tenant == *tenant
        });
        own.map(|(key, configs)| (&key.name, configs))
    }

    /// The ACLs of a tenant, `None` if it has none.
    pub fn acls(&self, tenant: &str) -> Option<&Arc<Acls>> {
        self.acls.get(tenant)
    }

    /// The quotas of a tenant, `None` if it has none.
    pub fn quotas(&self, tenant: &str) -> Option<&Arc<Quotas>> {
        self.quotas.get(tenant)
    }

    /// Owner of the shard that coordinates `group_id`, and the shard's number.
    pub fn coordinator(&self, group_id: &str) -> (i32, ShardOwner) {
        let shard = coordinator_shard(group_id);
        (shard, self.shards[shard as usize])
    }
}

/// A broker, if it is registered and not fenced.
pub(crate) fn live_broker(brokers: &Brokers, broker_id: i32) -> Option<&Arc<BrokerRegistration>> {
    brokers.get(&broker_id).filter(|broker| !broker.is_fenced)
}

impl PartitionRegistration {
    /// A partition whose replicas are all in sync, before its first election.
    pub(crate) fn new(replicas: Arc<[i32]>) -> Self {
        Self {
            leader: NO_BROKER,
            leader_epoch: -1,
            partition_epoch: 0,
            incarnation: Uuid::ZERO,
            isr: Arc::clone(&replicas),
            replicas,
            min_isr: 1,
            eligible: Arc::default(),
            last_known: Arc::default(),
            unclean_epoch: -1,
            reassignment: None,
            successor: NO_BROKER,
        }
    }

    /// The replicas that are known to have all committed records.
    pub fn complete_replicas(&self) -> impl Iterator<Item = i32> {
        self.isr.iter().chain(self.eligible.iter()).copied()
    }

    /// How many replicas it has when all of them are in sync. Until the end of a change that is the former number.
    pub fn replication_factor(&self) -> usize {
        self.reassignment.as_ref().map_or(&self.replicas, |change| &change.former).len()
    }
}

impl Topic {
    /// Whether it prefers a leader that lacks records to none.
    pub fn allows_unclean_election(&self) -> bool {
        self.configs.get(UNCLEAN_ELECTION).is_some_and(|allowed| allowed == "true")
    }

    /// Replicas of the partition that has the most.
    pub fn replication_factor(&self) -> usize {
        let factors = self.partitions.iter().map(PartitionRegistration::replication_factor);
        factors.max().unwrap_or(1)
    }

    /// The registration of one partition.
    pub fn partition(&self, partition: i32) -> Option<&PartitionRegistration> {
        self.partitions.get(usize::try_from(partition).ok()?)
    }
}

/// The shard that coordinates `group_id`: 0 to [`COORDINATOR_SHARDS`] - 1, and never changes.
pub fn coordinator_shard(group_id: &str) -> i32 {
    (group_hash(group_id) % COORDINATOR_SHARDS as u64) as i32
}

pub(crate) fn group_hash(group_id: &str) -> u64 {
    stable_hash(&[group_id.as_bytes()])
}
