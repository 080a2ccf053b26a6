//! What the metadata has of a queue.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_admin::offsets::is_queue_config;
use strandline_metadata::records::SharePartitionRecord;
use strandline_metadata::{Metadata, Topic, group_key, resource_type, split_key};
use strandline_protocol::TopicPartition;
use strandline_settings::group_settings::GROUP_DEAD_LETTER_TOPIC;

/// A share group, or a group that has only the configs of one so far.
#[derive(Debug)]
pub struct QueueView {
    pub tenant: String,
    pub name: String,
    /// The key of its group.
    pub key: String,
    pub configs: BTreeMap<String, String>,
    /// Those in which it has begun, by name.
    pub topics: Vec<Arc<Topic>>,
    /// `None` if it has none, or that does not exist.
    pub dead_letter_topic: Option<Arc<Topic>>,
    pub(crate) progress: BTreeMap<TopicPartition, Arc<SharePartitionRecord>>,
    pub(crate) members: usize,
}

impl QueueView {
    pub fn of(metadata: &Metadata, tenant: &str, name: &str) -> Option<Self> {
        let (topology, tables, key) =
            (metadata.topology(), metadata.tables(), group_key(tenant, name));
        let configs = topology
            .configs(resource_type::GROUP, tenant, name)
            .map_or_default(|it| BTreeMap::clone(it));
        let is_planned =
            !tables.has_group(&key) && configs.keys().any(|name| is_queue_config(name));
        if !is_planned && !tables.is_share_group(&key) {
            return None;
        }
        let progress: BTreeMap<_, _> = tables.share_partitions(&key).into_iter().collect();
        let ids: BTreeSet<_> = progress.keys().map(|tp| tp.topic_id).collect();
        let mut topics: Vec<_> = ids.iter().filter_map(|id| topology.topic(id).cloned()).collect();
        topics.sort_by(|one, other| one.name.cmp(&other.name));
        let dead_letters = configs.get(GROUP_DEAD_LETTER_TOPIC.name);
        Some(Self {
            tenant: tenant.to_owned(),
            name: name.to_owned(),
            dead_letter_topic: dead_letters
                .and_then(|name| topology.topic_by_name(tenant, name.trim()).cloned()),
            members: tables.modern_group(&key).map_or(0, |group| group.members.len()),
            key: key.into_owned(),
            configs,
            topics,
            progress,
        })
    }

    /// The queues that this broker coordinates, of one tenant or of all.
    pub fn coordinated(metadata: &Metadata, tenant: Option<&str>) -> Vec<Self> {
        let (topology, tables) = (metadata.topology(), metadata.tables());
        let mut keys: BTreeSet<_> = tables
            .groups()
            .iter()
            .filter(|key| tables.is_share_group(key))
            .map(ToString::to_string)
            .collect();
        // A queue that has only configs has no figures, so only a tenant's list needs it.
        let configured = tenant.into_iter().flat_map(|tenant| {
            topology
                .configs_of_type(resource_type::GROUP, tenant)
                .map(move |(name, _)| group_key(tenant, name).into_owned())
        });
        keys.extend(configured);
        let view = |key: &String| {
            let (owner, name) = split_key(key);
            let is_own = topology.coordinator(key).1.broker_id == metadata.broker_id();
            (is_own && tenant.is_none_or(|tenant| tenant == owner))
                .then(|| Self::of(metadata, owner, name))?
        };
        keys.iter().filter_map(view).collect()
    }

    pub fn is_set(&self, config: &str, value: &str) -> bool {
        self.configs.get(config).is_some_and(|set| set == value)
    }

    pub fn dead_letter_name(&self) -> Option<&str> {
        self.configs
            .get(GROUP_DEAD_LETTER_TOPIC.name)
            .map(|name| name.trim())
            .filter(|name| !name.is_empty())
    }

    /// The group whose offsets record which dead letters were put back, which is a transactional id too.
    pub fn returns_group(&self) -> String {
        format!("{}.returned-dead-letters", self.name)
    }

    /// The partitions of its topics, also those that were added since it has last read.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = (&Arc<Topic>, TopicPartition)> {
        self.topics.iter().flat_map(|topic| partitions_of(topic).map(move |tp| (topic, tp)))
    }

    /// The other groups that have read its topics.
    pub fn other_readers(&self, metadata: &Metadata) -> Vec<String> {
        let tables = metadata.tables();
        let reads = |key: &str| {
            let shared = tables.share_partitions(key).into_iter().map(|(tp, _)| tp);
            let mut read = tables.offsets(key).into_iter().map(|(tp, _)| tp).chain(shared);
            read.any(|tp| self.topics.iter().any(|topic| topic.id == tp.topic_id))
        };
        let keys = tables.groups();
        let others = keys
            .iter()
            .filter(|key| ***key != *self.key && split_key(key).0 == self.tenant && reads(key));
        others.map(|key| split_key(key).1.to_owned()).collect::<BTreeSet<_>>().into_iter().collect()
    }
}

pub(crate) fn partitions_of(topic: &Topic) -> impl Iterator<Item = TopicPartition> {
    (0..)
        .take(topic.partitions.len())
        .map(|partition| TopicPartition { topic_id: topic.id, partition })
}
