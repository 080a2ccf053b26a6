//! Group offsets and offset resets.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Context as _, Result, anyhow, ensure};
use strandline_admin_api::Code;
use strandline_client::OffsetQuery;
use strandline_client::{Client, EARLIEST, LATEST};
use strandline_protocol::ErrorCode;
use strandline_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use strandline_protocol::messages::describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup;
use strandline_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use strandline_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;
use strandline_protocol::messages::{
    AlterShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequest, OffsetCommitRequest,
    OffsetFetchRequest,
};

use crate::answer::check;
use crate::configs::{self, Owner, SET_ON_GROUP};
use crate::coordinator::at_coordinator;
use crate::groups;
use crate::timestamp::timestamp;

/// Versions of the offset APIs that have topic names and a list of groups.
const OFFSETS_VERSION: i16 = 8;

/// The generation of a commit that is not from a member.
const NO_GENERATION: i32 = -1;

/// Offsets by topic and partition.
pub type Offsets = BTreeMap<(String, i32), i64>;

/// The start offsets of a share group, each with the number of records that are left.
pub(crate) async fn share_offsets(
    client: &Client,
    group: &str,
) -> Result<BTreeMap<(String, i32), (i64, Option<i64>)>> {
    let asked = DescribeShareGroupOffsetsRequestGroup { group_id: group.into(), topics: None };
    let request = DescribeShareGroupOffsetsRequest { groups: vec![asked] };
    let answer = client.coordinator(group).await?.request(&request).await?;
    let found =
        answer.groups.first().context("the broker's response has no result for the group")?;
    check(
        found.error_code,
        found.error_message.as_deref(),
        &format!("offsets of group `{group}`"),
    )?;
    let mut offsets = BTreeMap::new();
    for topic in &found.topics {
        for of in topic.partitions.iter().filter(|of| of.error_code == 0 && of.start_offset >= 0) {
            let key = (topic.topic_name.to_string(), of.partition_index);
            offsets.insert(key, (of.start_offset, (of.lag >= 0).then_some(of.lag)));
        }
    }
    Ok(offsets)
}

/// Committed offsets of a group by topic and partition.
pub async fn committed(client: &Client, group: &str) -> Result<Offsets> {
    let committed = committed_with_metadata(client, group).await?;
    Ok(committed.into_iter().map(|(partition, (offset, _))| (partition, offset)).collect())
}

/// The same, each with its metadata.
pub async fn committed_with_metadata(
    client: &Client,
    group: &str,
) -> Result<BTreeMap<(String, i32), (i64, String)>> {
    let request = OffsetFetchRequest {
        groups: vec![OffsetFetchRequestGroup {
            group_id: group.into(),
            topics: None,
            ..Default::default()
        }],
        ..Default::default()
    };
    let coordinator = client.coordinator(group).await?;
    let answer = coordinator.request_at(&request, OFFSETS_VERSION).await?;
    let of_group =
        answer.groups.first().context("the broker's response has no result for the group")?;
    check(of_group.error_code, None, &format!("offsets of group `{group}`"))?;
    let mut offsets = BTreeMap::new();
    for topic in &of_group.topics {
        for partition in &topic.partitions {
            offsets.insert(
                (topic.name.to_string(), partition.partition_index),
                (
                    partition.committed_offset,
                    partition.metadata.as_deref().unwrap_or_default().to_owned(),
                ),
            );
        }
    }
    Ok(offsets)
}

/// The first offset of a partition, and the one after its last.
pub async fn range(client: &Client, topic: &str, partition: i32) -> Result<Range<i64>> {
    let start = client.offset_at(topic, partition, EARLIEST).await?.unwrap_or_default();
    let end = client.offset_at(topic, partition, LATEST).await?.unwrap_or(start);
    Ok(start..end.max(start))
}

/// A place in every partition of a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Earliest,
    Latest,
    Offset(i64),
    /// The first record of this time or later, in ms since 1970.
    Time(i64),
}

impl Target {
    /// From `earliest`, `latest`, an offset, or a time. A time that is a number needs `@` before it.
    pub fn parse(text: &str) -> Result<Self> {
        if let Some(time) = text.strip_prefix('@') {
            return timestamp(time).map(Self::Time).map_err(|reason| anyhow!("`{time}`: {reason}"));
        }
        match text {
            "earliest" => Ok(Self::Earliest),
            "latest" => Ok(Self::Latest),
            _ => {
                let Ok(offset) = text.parse::<i64>() else {
                    let unknown =
                        |_| anyhow!("`{text}` is not earliest, latest, an offset or a time");
                    return timestamp(text).map(Self::Time).map_err(unknown);
                };
                ensure!(offset >= 0, "offset {offset} is negative");
                Ok(Self::Offset(offset))
            }
        }
    }

    /// The nearest offset in a partition with this [`range`]; its end if no record is late enough.
    pub async fn offset(
        self,
        client: &Client,
        topic: &str,
        partition: i32,
        offsets: Range<i64>,
    ) -> Result<i64> {
        let Range { start, end } = offsets;
        Ok(match self {
            Self::Earliest => start,
            Self::Latest => end,
            Self::Offset(offset) => offset.clamp(start, end),
            Self::Time(time) => client.offset_at(topic, partition, time).await?.unwrap_or(end),
        })
    }
}

/// What a reset does in one partition.
#[derive(Debug)]
pub struct Change {
    pub partition: i32,
    pub before: Option<i64>,
    pub after: i64,
    /// The [`range`] of the partition.
    pub range: Range<i64>,
    /// For a share group, the offsets that it has left.
    unfinished: Option<i64>,
}

impl Change {
    /// At most this many records that a share group has finished are delivered again, because a
    /// reset forgets what is finished after the new offset.
    pub fn repeats(&self) -> i64 {
        let (Some(before), Some(unfinished)) = (self.before, self.unfinished) else { return 0 };
        let before = before.clamp(self.range.start, self.range.end);
        let finished = (self.range.end - before - unfinished).max(0) + (before - self.after).max(0);
        finished.min(self.range.end - self.after)
    }
}

/// The warning for a reset that delivers finished records again.
pub fn repeat_warning<'a>(changes: impl IntoIterator<Item = &'a Change>) -> Option<String> {
    let repeats: i64 = changes.into_iter().map(Change::repeats).sum();
    (repeats > 0).then(|| {
        format!("up to {repeats} finished records are delivered again; `strandline queue skip` skips one record without that")
    })
}

/// Also true for a group that does not exist yet, but has the configs of a share group.
async fn is_share(client: &Client, group: &str) -> Result<bool> {
    if groups::share(&*client.coordinator(group).await?, group).await?.is_some() {
        return Ok(true);
    }
    // A user who may not read them, or an older broker, gives no reason to expect a share group.
    let configs = configs::describe(client, Owner::Group(group)).await.unwrap_or_default();
    let mut set = configs.iter().filter(|config| config.config_source == SET_ON_GROUP);
    Ok(set.any(|config| is_queue_config(&config.name))
        && committed(client, group).await?.is_empty())
}

/// Whether only share groups use a config of a group.
pub fn is_queue_config(name: &str) -> bool {
    name.starts_with("share.") || name.starts_with("errors.deadletterqueue.")
}

/// The committed offsets of a group, or the start offsets of a share group with what it has left.
async fn positions(
    client: &Client,
    group: &str,
) -> Result<BTreeMap<(String, i32), (i64, Option<i64>)>> {
    if groups::share(&*client.coordinator(group).await?, group).await?.is_some() {
        return share_offsets(client, group).await;
    }
    Ok(committed(client, group)
        .await?
        .into_iter()
        .map(|(at, offset)| (at, (offset, None)))
        .collect())
}

/// What a reset would do. It changes nothing.
pub async fn plan_reset(
    client: &Client,
    group: &str,
    topic: &str,
    to: Target,
) -> Result<Vec<Change>> {
    let before = at_coordinator(|| positions(client, group)).await?;
    let (mut plan, partitions) = (Vec::new(), client.partitions(topic).await?);
    let by_time = match to {
        Target::Time(time) => {
            Some(client.offsets(topic, &partitions, OffsetQuery::at(time)).await?)
        }
        _ => None,
    };
    for partition in partitions {
        let range = range(client, topic, partition).await?;
        let after = match by_time.as_ref().and_then(|found| found.get(&partition)) {
            Some(offset) => *offset,
            // A record may have arrived since.
            None => to.offset(client, topic, partition, range.clone()).await?,
        };
        let (before, unfinished) = before.get(&(topic.to_owned(), partition)).copied().unzip();
        plan.push(Change { partition, before, after, range, unfinished: unfinished.flatten() });
    }
    Ok(plan)
}

/// Sets exactly these offsets, by partition, for a group without members.
pub async fn reset(
    client: &Client,
    group: &str,
    topic: &str,
    offsets: &[(i32, i64)],
) -> Result<()> {
    let is_share = at_coordinator(|| is_share(client, group)).await?;
    at_coordinator(|| reset_once(client, (group, is_share), topic, offsets)).await
}

/// The same, and a group that does not exist becomes a share group.
pub async fn reset_share_group(
    client: &Client,
    group: &str,
    topic: &str,
    offsets: &[(i32, i64)],
) -> Result<()> {
    at_coordinator(|| reset_once(client, (group, true), topic, offsets)).await
}

async fn reset_once(
    client: &Client,
    (group, is_share): (&str, bool),
    topic: &str,
    offsets: &[(i32, i64)],
) -> Result<()> {
    let codes = match is_share {
        true => alter_share_offsets(client, group, topic, offsets).await?,
        false => commit(client, group, topic, offsets).await?,
    };
    for (what, code) in codes {
        ensure!(
            !matches!(
                ErrorCode::from_code(code),
                ErrorCode::UnknownMemberId | ErrorCode::NonEmptyGroup
            ),
            Code::Conflict.because(format!("group `{group}` has members; stop them first"))
        );
        check(code, None, &what)?;
    }
    Ok(())
}

/// Returns error codes, each with what it is about.
async fn commit(
    client: &Client,
    group: &str,
    topic: &str,
    offsets: &[(i32, i64)],
) -> Result<Vec<(String, i16)>> {
    let partitions = offsets.iter().map(|&(partition_index, committed_offset)| {
        OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() }
    });
    let partitions = partitions.collect();
    let request = OffsetCommitRequest {
        group_id: group.into(),
        generation_id_or_member_epoch: NO_GENERATION,
        topics: vec![OffsetCommitRequestTopic {
            name: topic.into(),
            partitions,
            ..Default::default()
        }],
        ..Default::default()
    };
    let answer = client.coordinator(group).await?.request_at(&request, OFFSETS_VERSION).await?;
    let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
    Ok(partitions.map(|of| (format!("{topic}-{}", of.partition_index), of.error_code)).collect())
}

/// As [`commit`], for a share group.
async fn alter_share_offsets(
    client: &Client,
    group: &str,
    topic: &str,
    offsets: &[(i32, i64)],
) -> Result<Vec<(String, i16)>> {
    let partitions = offsets.iter().map(|&(partition_index, start_offset)| {
        AlterShareGroupOffsetsRequestPartition { partition_index, start_offset }
    });
    let asked = AlterShareGroupOffsetsRequestTopic {
        topic_name: topic.into(),
        partitions: partitions.collect(),
    };
    let request = AlterShareGroupOffsetsRequest { group_id: group.into(), topics: vec![asked] };
    let answer = client.coordinator(group).await?.request(&request).await?;
    let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
    let codes = partitions.map(|of| (format!("{topic}-{}", of.partition_index), of.error_code));
    Ok([(format!("group `{group}`"), answer.error_code)].into_iter().chain(codes).collect())
}
