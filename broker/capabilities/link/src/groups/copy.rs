//! Copies the offsets of groups that have no members in this cluster.
//!
//! An offset is copied even if it is ahead of the copied records: a consumer that starts here waits
//! for them. Offsets never move backwards, because the group may already have consumed here.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};
use strandline_client::{Client, Connection};
use strandline_metadata::{Limit, Topic};
use strandline_protocol::codec::StrBytes;
use strandline_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::{AlterShareGroupOffsetsRequest, OffsetCommitRequest};
use strandline_protocol::{ErrorCode, TopicPartition, Uuid};
use strandline_security::Namespace;

use super::source::{Offset, SourceGroup};
use crate::ends;
use crate::links::Inner;
use crate::session::{REQUESTS_MAX, Session, concurrently};
use crate::states::Linked;

/// The last version with topic names.
const COMMIT_VERSION: i16 = 9;

/// The offsets of a group in the source that it does not have here.
#[derive(Debug)]
pub(crate) struct Behind {
    pub(crate) group: String,
    pub(crate) is_share: bool,
    /// By the topic's name here.
    pub(crate) offsets: BTreeMap<StrBytes, Vec<Offset>>,
    /// The number of its offsets in the topics that were compared.
    pub(crate) compared: usize,
    /// Why this cluster has refused the offsets.
    pub(crate) refusal: Option<ErrorCode>,
}

impl Behind {
    /// The limit of a plan that may be the reason for the refusal.
    pub(crate) fn limit(&self) -> Option<Limit> {
        match self.refusal? {
            ErrorCode::GroupMaxSizeReached => Some(Limit::Groups),
            ErrorCode::InvalidCommitOffsetSize => Some(Limit::Offsets),
            _ => None,
        }
    }
}

impl Session {
    /// Compares the offsets of each group that has any in `topics`.
    pub(crate) fn compare_groups(&self, groups: &[SourceGroup], topics: &[Linked]) -> Vec<Behind> {
        let names = self.source_names(topics).into_iter();
        let topics: BTreeMap<&str, &Linked> = names.zip(topics).collect();
        let mut found = Vec::new();
        for group in groups {
            let (mut offsets, mut compared) = (BTreeMap::<_, Vec<_>>::new(), 0);
            for (name, offset) in &group.offsets {
                let topic = topics.get(&**name).map(|linked| &linked.topic);
                let Some(topic) = topic.filter(|it| it.partition(offset.partition).is_some())
                else {
                    continue;
                };
                compared += 1;
                if !self.has_offset(group, topic, offset) {
                    offsets.entry(topic.name.clone()).or_default().push(offset.clone());
                }
            }
            if compared > 0 {
                let (group, is_share) = (group.id.clone(), group.is_share);
                found.push(Behind { group, is_share, offsets, compared, refusal: None });
            }
        }
        found
    }

    fn has_offset(&self, group: &SourceGroup, topic: &Topic, offset: &Offset) -> bool {
        let tables = self.inner.options.metadata.tables();
        let key = Namespace.group_key(&self.inner.tenant, &group.id);
        if group.is_share {
            let tp = TopicPartition { topic_id: topic.id, partition: offset.partition };
            let own = tables.share_partition(&key, &tp);
            return own.is_some_and(|own| own.start_offset >= offset.offset);
        }
        let Some(own) = tables.committed_offset(&key, &topic.id, offset.partition) else {
            return false;
        };
        // Members of the group write metadata of their own.
        own.offset > offset.offset
            || (own.offset == offset.offset
                && (*own.metadata == *offset.metadata || self.has_run_here(group)))
    }

    /// Whether a group has had members in this cluster.
    pub(super) fn has_run_here(&self, group: &SourceGroup) -> bool {
        let tables = self.inner.options.metadata.tables();
        let key = Namespace.group_key(&self.inner.tenant, &group.id);
        // Setting its offsets creates a share group with epoch 1. Each join and leave raises that.
        tables.group(&key).is_some()
            || tables.modern_group(&key).is_some_and(|own| {
                !group.is_share || own.record.epoch > 1 || !own.members.is_empty()
            })
    }

    /// Commits the offsets that groups lack in `topics`. Returns those that were refused, as they are
    /// while a group has members here.
    pub(crate) async fn copy_groups(
        &self,
        groups: &[SourceGroup],
        topics: &[Linked],
    ) -> Result<Vec<Behind>> {
        let _one = self.inner.committing.lock().await;
        self.remember_offsets(groups, topics);
        let mut behind = self.compare_groups(groups, topics);
        behind.retain(|group| !group.offsets.is_empty());
        if behind.iter().any(|group| group.is_share) {
            self.limit_share_groups(&mut behind, topics).await?;
        }
        self.commit_all(behind).await
    }

    /// A share group cannot wait for records beyond the end of the log.
    async fn limit_share_groups(&self, groups: &mut [Behind], topics: &[Linked]) -> Result<()> {
        let copies: Vec<&Topic> = topics.iter().map(|linked| &*linked.topic).collect();
        let ends = ends::of_copies(&self.inner.options, &copies).await;
        let ends: BTreeMap<_, _> = topics.iter().map(Linked::name).zip(ends).collect();
        for group in groups.iter_mut().filter(|group| group.is_share) {
            for (name, offsets) in &mut group.offsets {
                let ends = ends.get(&**name).and_then(Option::as_ref);
                let ends = ends.with_context(|| format!("{name} has no leader here"))?;
                for offset in offsets {
                    let end = ends.get(usize::try_from(offset.partition)?);
                    offset.offset = offset.offset.min(end.copied().unwrap_or(0));
                }
            }
        }
        Ok(())
    }

    async fn commit_all(&self, mut groups: Vec<Behind>) -> Result<Vec<Behind>> {
        let mut commits = Vec::new();
        for group in &groups {
            commits.push(commit(&self.own, &self.inner, group));
        }
        let outcomes = concurrently(REQUESTS_MAX, commits).await;
        for (group, outcome) in groups.iter_mut().zip(outcomes) {
            group.refusal = outcome.with_context(|| format!("group {}", group.group))?;
        }
        groups.retain(|group| group.refusal.is_some());
        Ok(groups)
    }
}

/// Moves offsets that are ahead of the `ends` at which topics were opened back to them. Their groups
/// would otherwise skip the first new records.
pub(crate) async fn rewind(inner: &Inner, ends: &BTreeMap<Uuid, Vec<i64>>) -> Result<()> {
    let (own, metadata) = (inner.own_client().await?, &inner.options.metadata);
    let topology = metadata.topology();
    for id in metadata.tables().groups() {
        let Some(name) = Namespace.name_of_key(&inner.tenant, &id) else {
            continue;
        };
        let mut offsets = BTreeMap::<_, Vec<_>>::new();
        for (tp, committed) in metadata.tables().offsets(&id) {
            let at = usize::try_from(tp.partition)?;
            let end = ends.get(&tp.topic_id).and_then(|ends| ends.get(at));
            let end = end.filter(|end| **end < committed.offset);
            if let Some((&offset, topic)) = end.zip(topology.topic(&tp.topic_id)) {
                let metadata = StrBytes::from(&*committed.metadata);
                let offset = Offset { partition: tp.partition, offset, metadata };
                offsets.entry(topic.name.clone()).or_default().push(offset);
            }
        }
        if offsets.is_empty() {
            continue;
        }
        let group =
            Behind { group: name.to_owned(), is_share: false, offsets, compared: 0, refusal: None };
        if let Some(code) = commit(&own, inner, &group).await? {
            tracing::warn!(
                group = group.group,
                error = code.name(),
                "cannot move back offsets that are ahead of a topic that was made writable"
            );
        }
    }
    Ok(())
}

/// Returns the code with which the coordinator refuses the offsets for good.
async fn commit(own: &Client, inner: &Inner, group: &Behind) -> Result<Option<ErrorCode>> {
    let key = Namespace.group_key(&inner.tenant, &group.group);
    let owner = inner.options.metadata.topology().coordinator(&key).1.broker_id;
    let coordinator = own.broker(owner).await?;
    let codes = match group.is_share {
        true => set_share_offsets(&coordinator, group).await?,
        false => commit_offsets(&coordinator, group).await?,
    };
    match codes.into_iter().find(|code| *code != 0).map(ErrorCode::from_code) {
        Some(code) if code.is_retriable() => bail!("its coordinator here returned {}", code.name()),
        refusal => Ok(refusal),
    }
}

async fn commit_offsets(coordinator: &Connection, group: &Behind) -> Result<Vec<i16>> {
    let partition = |offset: &Offset| OffsetCommitRequestPartition {
        partition_index: offset.partition,
        committed_offset: offset.offset,
        // The leader epochs of the source mean nothing here.
        committed_leader_epoch: -1,
        committed_metadata: Some(offset.metadata.clone()),
    };
    let topic = |(name, offsets): (&StrBytes, &Vec<Offset>)| OffsetCommitRequestTopic {
        name: name.clone(),
        partitions: offsets.iter().map(partition).collect(),
        ..Default::default()
    };
    let request = OffsetCommitRequest {
        group_id: group.group.as_str().into(),
        topics: group.offsets.iter().map(topic).collect(),
        ..Default::default()
    };
    let answer = coordinator.request_at(&request, COMMIT_VERSION).await?;
    Ok(answer.topics.iter().flat_map(|topic| &topic.partitions).map(|p| p.error_code).collect())
}

async fn set_share_offsets(coordinator: &Connection, group: &Behind) -> Result<Vec<i16>> {
    let partition = |offset: &Offset| AlterShareGroupOffsetsRequestPartition {
        partition_index: offset.partition,
        start_offset: offset.offset,
    };
    let topic = |(name, offsets): (&StrBytes, &Vec<Offset>)| AlterShareGroupOffsetsRequestTopic {
        topic_name: name.clone(),
        partitions: offsets.iter().map(partition).collect(),
    };
    let request = AlterShareGroupOffsetsRequest {
        group_id: group.group.as_str().into(),
        topics: group.offsets.iter().map(topic).collect(),
    };
    let answer = coordinator.request(&request).await?;
    let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
    Ok(std::iter::once(answer.error_code).chain(partitions.map(|p| p.error_code)).collect())
}
