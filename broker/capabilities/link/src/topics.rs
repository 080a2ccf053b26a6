//! Creates the topics of a link, and follows their partitions, configs and log starts.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, anyhow, bail};
use strandline_client::{Connection, EARLIEST};
use strandline_metadata::controller::place_partitions;
use strandline_metadata::records::{
    ConfigChange, CreatePartitions, CreateTopic, PartitionAssignment, SetConfigs, config_values,
};
use strandline_metadata::{LinkNoteKind, ProposeError, Topic, resource_type};
use strandline_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use strandline_protocol::messages::describe_configs_request::DescribeConfigsResource;
use strandline_protocol::messages::describe_configs_response::DescribeConfigsResult;
use strandline_protocol::messages::{DeleteRecordsRequest, DescribeConfigsRequest};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_replica::Isolation;
use strandline_resources::random_id;
use strandline_security::{
    DEFAULT_REPLICAS, TopicPolicy, check_topic_name, cluster_has_store, pin_retention,
};
use strandline_settings::broker_settings::DEFAULT_REPLICATION_FACTOR;
use strandline_settings::rules;
use strandline_settings::topic_settings::{CLEANUP_POLICY, LINK_NAME};

use crate::configs::{Defaults, SourceConfigs, keep_protected};
use crate::ends::{self, Leaders};
use crate::failback;
use crate::problems::check_answer;
use crate::session::{REQUESTS_MAX, Session, concurrently};
use crate::states::Linked;

/// Topics or groups in one DescribeConfigs request.
pub(crate) const RESOURCES_PER_REQUEST: usize = 200;

/// A topic of the source that the link selects.
#[derive(Debug)]
pub(crate) struct SourceTopic {
    pub(crate) partitions: usize,
    replicas: usize,
    /// Its configs, or why it cannot be linked.
    pub(crate) configs: Result<SourceConfigs, String>,
}

/// Topics of the source, by their names here.
pub(crate) type Catalog = BTreeMap<String, SourceTopic>;

impl Session {
    /// The topics that the link selects and whose names here are wanted. A topic that the link
    /// names without a wildcard is listed even if the source does not show it.
    pub(crate) async fn catalog(&self, is_wanted: impl Fn(&str) -> bool) -> Result<Catalog> {
        let absent = |partitions, replicas| SourceTopic {
            partitions,
            replicas,
            configs: Err("the source has no such topic, or the link's user lacks the Describe \
                          permission on it"
                .to_owned()),
        };
        let (mut catalog, mut names) = (Catalog::new(), Vec::new());
        let is_selected = |local: &String| is_wanted(local) && !self.has_left(local);
        let local_name = |name: &str| self.definition.local_name(name).filter(is_selected);
        for name in self.definition.topics.iter().filter_map(|pattern| pattern.as_name()) {
            catalog.extend(local_name(name).map(|local| (local, absent(0, 0))));
        }
        let listed = self.source.metadata(None).await?.topics;
        for topic in listed.iter().filter(|topic| !topic.is_internal) {
            let name = topic.name.as_deref().unwrap_or_default();
            if let Some(local) = local_name(name) {
                let replicas = topic.partitions.iter().map(|p| p.replica_nodes.len()).max();
                catalog.insert(local, absent(topic.partitions.len(), replicas.unwrap_or(1)));
                names.push(name);
            }
        }
        let (broker, prefix) = (self.source.any().await?, &self.definition.prefix);
        let defaults = Defaults::new(&self.inner.options.settings);
        for names in names.chunks(RESOURCES_PER_REQUEST) {
            for described in describe(&broker, resource_type::TOPIC, names).await? {
                let name = &*described.resource_name;
                if let Some(topic) = catalog.get_mut(&format!("{prefix}{name}")) {
                    topic.configs = read_configs(&defaults, &described, prefix);
                    topic
                        .configs
                        .iter_mut()
                        .for_each(|configs| self.definition.name_context(configs));
                }
            }
        }
        Ok(catalog)
    }

    /// Whether the topic was made writable and then deleted. A new copy would bring back old records.
    fn has_left(&self, local: &str) -> bool {
        let (tenant, link) = (self.inner.tenant.name(), &self.definition.name);
        self.inner.states.named(local).is_none()
            && self.inner.options.metadata.topology().was_deleted_after_link(tenant, link, local)
    }

    /// Why a topic of the catalog cannot be linked; `None` if it is linked, or can be.
    pub(crate) fn obstacle(&self, local: &str, source: &SourceTopic) -> Option<String> {
        let is_ours = |linked: Linked| {
            let link = &linked.state.link;
            linked.is_open() || *link == self.definition.name || failback::is_closed(link)
        };
        if self.inner.states.named(local).is_some_and(is_ours) {
            return None;
        }
        let topology = self.inner.options.metadata.topology();
        match topology.colliding_topic(self.inner.tenant.name(), local) {
            Some(topic) => Some(format!(
                "a topic {} exists here already: delete it, or use a prefix",
                topic.name
            )),
            None => (source.configs.as_ref().err().cloned())
                .or_else(|| check_topic_name(local).err())
                .or_else(|| self.inner.refusal_of_partitions(0, source.partitions)),
        }
    }

    /// The names in the source of the catalog's topics that are linked, or can be.
    pub(crate) fn linkable<'a>(&self, catalog: &'a Catalog) -> Vec<&'a str> {
        let free = catalog.iter().filter(|(local, source)| self.obstacle(local, source).is_none());
        free.map(|(local, _)| self.definition.source_name(local)).collect()
    }

    /// Creates the topics of the catalog that can be linked, and lets the linked ones follow the
    /// source. A failure of one topic does not hold up the others.
    pub(crate) async fn sync_topics(&self, catalog: &Catalog) -> Result<()> {
        let defaults = Defaults::new(&self.inner.options.settings);
        let mut syncs = Vec::new();
        for (local, source) in catalog {
            syncs.push(self.sync_topic(local, source, &defaults));
        }
        let (mut synced, mut outcome) = (BTreeMap::new(), Ok(()));
        for ((local, source), result) in catalog.iter().zip(concurrently(256, syncs).await) {
            match (result, &source.configs) {
                (Ok(Some(id)), Ok(configs)) => drop(synced.insert(id, &configs.followed)),
                (Ok(_), _) => {}
                (Err(error), _) => outcome = Err(error.context(local.clone())),
            }
        }
        let ids: Vec<Uuid> = synced.keys().copied().collect();
        let states = &self.inner.states;
        states
            .update(&ids, |topic, state| state.source_configs.clone_from(synced[&topic.id]))
            .await?;
        self.follow_log_starts(catalog, &defaults).await?;
        outcome
    }

    /// Returns the id of the topic if it follows the source.
    async fn sync_topic(
        &self,
        local: &str,
        source: &SourceTopic,
        defaults: &Defaults<'_>,
    ) -> Result<Option<Uuid>> {
        let (link, metadata) = (&self.definition.name, &self.inner.options.metadata);
        let (Ok(configs), None) = (&source.configs, self.obstacle(local, source)) else {
            return Ok(None);
        };
        // It may have been deleted since the catalog was made.
        if self.inner.states.named(local).is_none() && !self.has_left(local) {
            let created = self.create(self.creation(local, source, defaults)?).await;
            // Another broker may have been faster.
            if created.is_ok() || self.inner.states.named(local).is_none() {
                created.map_err(|error| self.inner.explain(&error))?;
                tracing::info!(link, topic = local, "linked a topic");
            }
        }
        let linked = self.inner.states.named(local);
        // A source that has diverged may be another topic, whose retention would delete the copy.
        let follows = |linked: &Linked| {
            linked.topic.active_link() == Some(link) && !linked.has_note(LinkNoteKind::Diverged)
        };
        let Some(Linked { topic, state }) = linked.filter(follows) else {
            return Ok(None);
        };
        let mut changes =
            defaults.changes(&topic.configs, &state.source_configs, &configs.followed);
        self.inner.conform_changes(&topic.configs, &mut changes);
        keep_protected(&topic.configs, &mut changes);
        let existing = topic.partitions.len();
        let differs = !changes.is_empty() || existing < source.partitions;
        if differs && !Box::pin(self.continues_copy(&topic)).await? {
            return Ok(None);
        }
        if existing < source.partitions {
            if let Some(reason) = self.inner.refusal_of_partitions(existing, source.partitions) {
                bail!("cannot add the new partitions of the source: {reason}");
            }
            let partitions = self.place(local, source, existing)?;
            let current_total = i32::try_from(existing)?;
            metadata
                .propose(CreatePartitions { topic_id: topic.id, current_total, partitions })
                .await?;
        }
        if !changes.is_empty() {
            tracing::info!(link, topic = local, ?changes, "followed the configs of the source");
            metadata.propose(set_configs(&topic, changes)).await?;
        }
        Ok(Some(topic.id))
    }

    /// Whether the source topic can still be the one that was copied. After it was recreated, its
    /// configs can arrive before a fetcher has found the divergence.
    async fn continues_copy(&self, topic: &Topic) -> Result<bool> {
        // The copy is asked first, because both logs grow.
        let copy = ends::of_copies(&self.inner.options, &[topic]).await.pop().flatten();
        let name = self.definition.source_name(&topic.name);
        let source = ends::of_source_topic(&self.source, name, Isolation::ReadUncommitted).await?;
        let is_prefix = copy
            .zip(source)
            .is_some_and(|(copy, source)| ends::lags(&copy, &source).all(|excess| excess == 0));
        // A deleted source stalls the fetchers until they have compared its records again.
        let is_doubted = |linked: Linked| {
            linked.has_note(LinkNoteKind::Stalled) || linked.has_note(LinkNoteKind::Diverged)
        };
        Ok(is_prefix && !self.inner.states.named(&topic.name).is_some_and(is_doubted))
    }

    /// Creates a copy. If the cluster still has too few brokers, the balancer adds replicas as they join.
    async fn create(&self, creation: CreateTopic) -> Result<(), ProposeError> {
        let (metadata, default) = (&self.inner.options.metadata, self.default_replication_factor());
        let wanted = self.inner.planned_replication_factor(default).unwrap_or(default).min(default);
        let is_short =
            creation.partitions.iter().any(|partition| partition.replicas.len() < wanted);
        let pending = SetConfigs::pending_replication_factors([(creation.topic_id, Some(wanted))]);
        let growth = SetConfigs::growth_targets([(creation.topic_id, Some(DEFAULT_REPLICAS))]);
        metadata.propose(creation).await?;
        if self.initial_replicas().is_some() {
            // If the copy has its replicas already, the balancer only stores its minimum in sync.
            metadata.propose(growth).await?;
        } else if is_short {
            metadata.propose(pending).await?;
        }
        Ok(())
    }

    fn initial_replicas(&self) -> Option<usize> {
        let (options, tenant) = (&self.inner.options, self.inner.tenant.name());
        let topology = options.metadata.topology();
        TopicPolicy::of(&topology, &options.settings, tenant).initial_replicas(&topology)
    }

    fn default_replication_factor(&self) -> usize {
        usize::try_from(self.inner.options.settings.get(&DEFAULT_REPLICATION_FACTOR)).unwrap_or(1)
    }

    /// The command that makes the copy of a topic.
    pub(crate) fn creation(
        &self,
        local: &str,
        source: &SourceTopic,
        defaults: &Defaults<'_>,
    ) -> Result<CreateTopic> {
        let given = source.configs.as_ref().map_err(|reason| anyhow!("{reason}"))?;
        let (mut configs, skipped) = defaults.initial(given);
        if !skipped.is_empty() {
            tracing::warn!(topic = local, configs = ?skipped, "skipped configs of a linked topic that this cluster does not support");
        }
        self.inner.conform_new(&mut configs, given, defaults);
        configs.insert(LINK_NAME.name.to_owned(), self.definition.name.clone());
        let settings = &self.inner.options.settings;
        let has_store = cluster_has_store(&self.inner.options.metadata.topology(), settings);
        rules::tier_by_default(settings, has_store, &mut configs);
        pin_retention(settings, &mut configs);
        Ok(CreateTopic {
            tenant: self.inner.tenant.name().into(),
            name: local.into(),
            topic_id: random_id(),
            partitions: self.place(local, source, 0)?,
            configs: config_values(&configs),
        })
    }

    /// Replicas for the partitions from `first` on. Brokers that are down get theirs too.
    fn place(
        &self,
        local: &str,
        source: &SourceTopic,
        first: usize,
    ) -> Result<Vec<PartitionAssignment>> {
        let (options, count) = (&self.inner.options, source.partitions - first);
        let topology = options.metadata.topology();
        // A source with few replicas, such as a test cluster, must not lower the replication factor
        // below this cluster's default.
        let default = self.default_replication_factor();
        let planned = self.inner.planned_replication_factor(default);
        let copy = topology.topic_by_name(self.inner.tenant.name(), local).filter(|_| first > 0);
        let least = copy.map(|copy| copy.replication_factor()).or_else(|| self.initial_replicas());
        let factor = planned.unwrap_or_else(|| source.replicas.max(default));
        let factor = factor.max(least.unwrap_or(1)).min(topology.brokers.len());
        Ok(place_partitions(&topology, first, count, factor, local.as_bytes())?)
    }

    /// Deletes the records that the source has deleted.
    async fn follow_log_starts(&self, catalog: &Catalog, defaults: &Defaults<'_>) -> Result<()> {
        let mut topics = self.inner.states.written_by(&self.definition.name);
        topics.retain(|linked| {
            catalog.contains_key(linked.name()) && follows_start(linked, defaults)
        });
        let names = self.source_names(&topics);
        let starts = Leaders::find(&self.source, &names).await?;
        let starts = starts.offsets(EARLIEST, Isolation::ReadUncommitted).await;
        let copies: Vec<&Topic> = topics.iter().map(|linked| &*linked.topic).collect();
        let ends = ends::of_copies(&self.inner.options, &copies).await;
        let mut deletions = Vec::new();
        for ((topic, starts), ends) in copies.into_iter().zip(starts).zip(ends) {
            let offsets = starts.into_iter().flatten().zip(ends.into_iter().flatten());
            for (partition, (start, end)) in (0..).zip(offsets) {
                let tp = TopicPartition { topic_id: topic.id, partition };
                let own = self.inner.options.metadata.tables().partition_state(&tp);
                // Beyond the end of the copy, the fetcher moves the log start.
                if start > own.log_start_offset && start <= end {
                    deletions.push(self.delete_records(topic, partition, start));
                }
            }
        }
        concurrently(REQUESTS_MAX, deletions).await.into_iter().collect()
    }

    async fn delete_records(&self, topic: &Topic, partition_index: i32, offset: i64) -> Result<()> {
        let partitions =
            vec![DeleteRecordsPartition { partition_index, offset, ..Default::default() }];
        let topics = vec![DeleteRecordsTopic { name: topic.name.clone(), partitions }];
        let leader = topic.partition(partition_index).context("no such partition")?.leader;
        let request = DeleteRecordsRequest { topics, timeout_ms: 5_000 };
        // If the leader refuses because it has just changed, the next sync deletes the records.
        self.own.broker(leader).await?.request(&request).await?;
        Ok(())
    }

    pub(crate) fn source_names<'a>(&self, topics: &'a [Linked]) -> Vec<&'a str> {
        topics.iter().map(|linked| self.definition.source_name(linked.name())).collect()
    }
}

/// Whether the log start of a copy follows that of its source.
pub(crate) fn follows_start(linked: &Linked, defaults: &Defaults<'_>) -> bool {
    let own = &linked.topic.configs;
    // The offsets of a diverged source say nothing about the copy.
    !linked.has_note(LinkNoteKind::Diverged)
        && defaults.value(own, CLEANUP_POLICY.name).contains("delete")
        && !defaults.keeps_more(own, &linked.state.source_configs)
}

fn read_configs(
    defaults: &Defaults<'_>,
    described: &DescribeConfigsResult,
    prefix: &str,
) -> Result<SourceConfigs, String> {
    // Without its configs a compacted topic would lose records to retention here.
    check_answer(described.error_code, "DescribeConfigs permission on the topic")
        .map_err(|error| error.to_string())?;
    let configs = defaults.read(described);
    // With a cycle of links, copies would otherwise be copied forever.
    if configs.is_copy && !prefix.is_empty() && described.resource_name.starts_with(prefix) {
        return Err(format!("the source topic is itself a link's copy with the prefix {prefix}"));
    }
    Ok(configs)
}

pub(crate) fn config_changes(changes: BTreeMap<String, Option<String>>) -> Vec<ConfigChange> {
    let change = |(name, value): (String, Option<String>)| ConfigChange {
        name: name.into(),
        value: value.map(Into::into),
    };
    changes.into_iter().map(change).collect()
}

fn set_configs(topic: &Topic, changes: BTreeMap<String, Option<String>>) -> SetConfigs {
    SetConfigs {
        resource_type: resource_type::TOPIC,
        tenant: topic.tenant.clone(),
        resource_name: topic.name.clone(),
        changes: config_changes(changes),
    }
}

/// The configs of topics or groups, as one broker knows them.
pub(crate) async fn describe(
    broker: &Connection,
    resource_type: i8,
    names: &[&str],
) -> Result<Vec<DescribeConfigsResult>> {
    let resource = |name: &&str| DescribeConfigsResource {
        resource_type,
        resource_name: (*name).into(),
        configuration_keys: None,
    };
    let resources = names.iter().map(resource).collect();
    Ok(broker.request(&DescribeConfigsRequest { resources, ..Default::default() }).await?.results)
}
