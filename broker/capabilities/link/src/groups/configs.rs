//! Reads, copies and compares the configs of the groups that have offsets in linked topics, or no
//! offsets at all.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use strandline_metadata::records::SetConfigs;
use strandline_protocol::messages::{ConsumerGroupHeartbeatRequest, ListConfigResourcesRequest};

use super::config_rules::{GroupConfigs, GroupDefaults};
use super::source::SourceGroup;
use crate::configs::Configs;
use crate::session::{REQUESTS_MAX, Session, concurrently};
use crate::states::Linked;
use crate::topics::{RESOURCES_PER_REQUEST, config_changes, describe};
use crate::verify::{Difference, DifferenceKind};

/// The resource type of groups in requests about configs, and in the metadata.
const GROUP: i8 = 32;

/// The configs that this broker has last copied for a link, by group. The lock is held during a
/// copy, so that an older one never wins.
pub(crate) type CopiedConfigs = Arc<tokio::sync::Mutex<BTreeMap<String, Configs>>>;

impl Session {
    /// The groups that have configs, which ListGroups omits until they have run. Only a link with
    /// patterns needs them. `None` if the source refuses the request.
    pub(crate) async fn configured_groups(&self) -> Result<Option<Vec<String>>> {
        let broker = self.source.any().await?;
        if self.definition.groups.iter().all(|pattern| pattern.as_name().is_some())
            || !broker.version::<ListConfigResourcesRequest>().is_ok_and(|version| version >= 1)
        {
            return Ok(Some(Vec::new()));
        }
        let request = ListConfigResourcesRequest { resource_types: vec![GROUP] };
        let answer = broker.request(&request).await?;
        let ids = answer.config_resources.iter().map(|it| it.resource_name.to_string());
        Ok((answer.error_code == 0).then(|| ids.collect()))
    }

    /// Empty if the source has no configs of groups.
    pub(crate) async fn group_configs(&self, groups: &[&SourceGroup]) -> Result<Vec<GroupConfigs>> {
        let broker = self.source.any().await?;
        // Both came with Kafka 4.0. An older broker logs an error for each request about them.
        if !broker.version::<ConsumerGroupHeartbeatRequest>().is_ok_and(|version| version >= 1) {
            return Ok(Vec::new());
        }
        let defaults = GroupDefaults::new(&self.inner.options.settings);
        let mut found = Vec::new();
        for groups in groups.chunks(RESOURCES_PER_REQUEST) {
            let ids: Vec<&str> = groups.iter().map(|group| group.id.as_str()).collect();
            let results = describe(&broker, GROUP, &ids).await?;
            for group in groups {
                let described = results.iter().find(|result| *result.resource_name == *group.id);
                let described = described.context("the source has not described every group")?;
                found.push(defaults.read(described, group.is_share));
            }
        }
        Ok(found)
    }

    /// Lets the groups that may read `topics` follow the configs that the source shows.
    pub(crate) async fn copy_group_configs(
        &self,
        groups: &[SourceGroup],
        topics: &[Linked],
    ) -> Result<()> {
        let copied = {
            let mut all = self.inner.group_configs.lock();
            all.retain(|link, _| self.inner.has_link(link));
            Arc::clone(all.entry(self.definition.name.clone()).or_default())
        };
        let mut copied = copied.lock().await;
        let mut sources = self.group_configs(&self.readers(groups, topics)).await?;
        sources.retain(|source| source.hidden.is_none());
        let mut copies = Vec::new();
        for source in &sources {
            let before = copied.get(&source.group).cloned().unwrap_or_default();
            copies.push(self.copy_configs_of(source, before));
        }
        concurrently(REQUESTS_MAX, copies).await.into_iter().collect::<Result<()>>()?;
        copied.extend(sources.into_iter().map(|source| (source.group, source.wanted)));
        let existing: BTreeSet<&String> = groups.iter().map(|group| &group.id).collect();
        copied.retain(|group, configs| existing.contains(group) && !configs.is_empty());
        Ok(())
    }

    async fn copy_configs_of(&self, source: &GroupConfigs, before: Configs) -> Result<()> {
        let link = &self.definition.name;
        let changes = source.changes(&self.own_configs(&source.group), &before);
        if !changes.is_empty() {
            tracing::info!(link, group = source.group, ?changes, "followed the configs of a group");
            let command = SetConfigs {
                resource_type: GROUP,
                tenant: self.inner.tenant.name().into(),
                resource_name: source.group.as_str().into(),
                changes: config_changes(changes),
            };
            self.inner.options.metadata.propose(command).await?;
        }
        Ok(())
    }

    /// A difference for each config of a group, in each of its `topics` that is not writable yet.
    pub(crate) async fn group_config_differences(
        &self,
        groups: &[SourceGroup],
        topics: &[Linked],
    ) -> Result<Vec<Difference>> {
        let readers = self.readers(groups, topics);
        let sources = self.group_configs(&readers).await?;
        let defaults = GroupDefaults::new(&self.inner.options.settings);
        let written = self.written_names(topics);
        let mut found = Vec::new();
        for (group, source) in readers.iter().zip(&sources) {
            let read: BTreeSet<&str> = group.offsets.iter().map(|(topic, _)| &**topic).collect();
            for (name, detail) in defaults.differences(&self.own_configs(&group.id), source) {
                found.extend(read.intersection(&written).map(|topic| {
                    let local = self.definition.prefixed(topic);
                    Difference::new(DifferenceKind::Configs, &local, &detail).of(&name)
                }));
            }
        }
        Ok(found)
    }

    /// The groups with offsets in one of the `topics` that are not writable yet, or with none at all.
    fn readers<'a>(&self, groups: &'a [SourceGroup], topics: &[Linked]) -> Vec<&'a SourceGroup> {
        let written = self.written_names(topics);
        let reads = |group: &&SourceGroup| {
            group.is_unused() || group.offsets.iter().any(|(topic, _)| written.contains(&**topic))
        };
        groups.iter().filter(reads).collect()
    }

    fn written_names<'a>(&self, topics: &'a [Linked]) -> BTreeSet<&'a str> {
        let written = topics.iter().filter(|linked| !linked.is_open());
        written.map(|linked| self.definition.source_name(linked.name())).collect()
    }

    fn own_configs(&self, group: &str) -> Configs {
        let topology = self.inner.options.metadata.topology();
        let stored = topology.configs(GROUP, self.inner.tenant.name(), group);
        stored.map(|configs| Configs::clone(configs)).unwrap_or_default()
    }
}
