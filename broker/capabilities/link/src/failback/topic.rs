//! Compares a topic of two clusters, as a client of both.

use std::ops::Range;

use anyhow::{Context as _, Result, ensure};
use strandline_client::{Client, Connection, EARLIEST};
use strandline_metadata::resource_type;
use strandline_protocol::record_batch::RecordView;
use strandline_replica::Isolation;
use strandline_settings::topic_settings::LINK_NAME;

use super::comparison::Comparison;
use super::step::{Action, Step};
use crate::problems::check_answer;
use crate::reader::Reader;
use crate::{ends, topics};

/// A topic that is to become a copy of the topic with the same name in another cluster.
#[derive(Debug)]
pub struct Failback<'a> {
    here: &'a Client,
    there: &'a Client,
    topic: &'a str,
    topic_id: [u8; 16],
}

/// The records of a partition that this cluster has and the other one does not.
#[derive(Debug)]
pub struct Difference {
    /// Its number.
    pub partition: i32,
    /// Its offsets here, up to the first open transaction.
    offsets: Range<i64>,
    missing: Vec<Range<i64>>,
    /// The log start of the other cluster.
    other_start: i64,
    /// Whether the other log continues where this one ends.
    is_continued: bool,
}

/// Why the other cluster does not have a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// It never arrived, or its transaction was aborted there.
    Missing,
    /// It is below the log start offset of the other cluster.
    Older,
}

impl Difference {
    /// The first offset that is missing or aborted in the other cluster.
    #[must_use]
    pub fn first_missing(&self) -> Option<i64> {
        self.missing.first().map(|range| range.start)
    }

    /// Whether a topic with these partitions can be linked as it is. If not, it is copied again.
    #[must_use]
    pub fn can_keep(all: &[Self]) -> bool {
        all.iter().all(|difference| difference.is_continued)
    }

    fn is_missing(&self, offset: i64) -> bool {
        let at = self.missing.partition_point(|range| range.end <= offset);
        self.missing.get(at).is_some_and(|range| range.contains(&offset))
    }
}

impl<'a> Failback<'a> {
    /// Returns `None` if a link already writes to the topic in this cluster.
    ///
    /// # Errors
    /// If a cluster is unavailable or lacks the topic, or if the topic in the other cluster is
    /// itself a copy.
    pub async fn new(here: &'a Client, there: &'a Client, topic: &'a str) -> Result<Option<Self>> {
        let (ours, theirs) =
            (here.metadata(Some(&[topic])).await?, there.metadata(Some(&[topic])).await?);
        let is_same = ours.brokers.iter().any(|broker| theirs.brokers.contains(broker));
        ensure!(!is_same || ours.cluster_id != theirs.cluster_id, "--from names this cluster");
        let found = ours.topics.first().filter(|topic| topic.error_code == 0);
        let topic_id = found.context("this cluster has no such topic")?.topic_id.0;
        let is_there = theirs.topics.first().is_some_and(|topic| topic.error_code == 0);
        ensure!(is_there, "the other cluster has no such topic");
        let link = link_name(&*here.any().await?, topic).await?;
        if !link.is_empty() && !super::is_closed(&link) {
            return Ok(None);
        }
        let link = link_name(&*there.any().await?, topic).await?;
        ensure!(
            link.is_empty(),
            "the link {link} of the other cluster writes to it: make it writable there first"
        );
        Ok(Some(Self { here, there, topic, topic_id }))
    }

    /// The step that closes the topic for producers.
    #[must_use]
    pub fn closing(&self) -> Step {
        self.step(Action::Close)
    }

    /// The step that links the topic. The records that this discards must have been saved.
    #[must_use]
    pub fn linking(&self, differences: &[Difference]) -> Step {
        let offsets = differences.iter().map(|difference| difference.offsets.end).sum();
        self.step(Action::Link { offsets, can_keep: Difference::can_keep(differences) })
    }

    fn step(&self, action: Action) -> Step {
        Step { topic: self.topic.to_owned(), topic_id: self.topic_id, action }
    }

    /// Whether all brokers know that the topic is closed, and all its transactions have ended.
    ///
    /// # Errors
    /// If this cluster does not answer.
    pub async fn is_settled(&self) -> Result<bool> {
        for broker in self.here.metadata(Some(&[])).await?.brokers {
            let broker = self.here.broker(broker.node_id).await?;
            if !super::is_closed(&link_name(&broker, self.topic).await?) {
                return Ok(false);
            }
        }
        let ends = |isolation| ends::of_source_topic(self.here, self.topic, isolation);
        let stable = ends(Isolation::ReadCommitted).await?;
        Ok(stable.is_some() && stable == ends(Isolation::ReadUncommitted).await?)
    }

    /// Reads both topics up to the point where they diverge.
    ///
    /// # Errors
    /// If one cannot be read.
    pub async fn compare(&self) -> Result<Vec<Difference>> {
        let ours = ends::of_source_topic(self.here, self.topic, Isolation::ReadCommitted).await?;
        let theirs =
            ends::of_source_topic(self.there, self.topic, Isolation::ReadUncommitted).await?;
        let (ours, theirs) = ours.zip(theirs).context("a partition has no leader")?;
        let theirs = theirs.into_iter().map(Some).chain(std::iter::repeat(None));
        let mut differences = Vec::new();
        for (partition, (end, other_end)) in (0..).zip(ours.into_iter().zip(theirs)) {
            differences.push(self.compare_partition(partition, end, other_end).await?);
        }
        Ok(differences)
    }

    /// `other_end` is `None` if the other cluster lacks the partition.
    async fn compare_partition(
        &self,
        partition: i32,
        end: i64,
        other_end: Option<i64>,
    ) -> Result<Difference> {
        let offsets = self.here.offset_at(self.topic, partition, EARLIEST).await?.unwrap_or(0)..end;
        let other_start = match other_end {
            Some(_) => self.there.offset_at(self.topic, partition, EARLIEST).await?.unwrap_or(0),
            None => 0,
        };
        let shared = offsets.start.max(other_start)..end.min(other_end.unwrap_or(0));
        let mut ours = Reader::new(self.here, self.topic, partition, offsets.start..shared.end);
        let mut theirs = Reader::new(self.there, self.topic, partition, shared);
        let mut comparison = Comparison::new(offsets.start);
        while let Some(other) = theirs.peek().await? {
            let Some(own) = ours.peek().await? else {
                break;
            };
            let offset = own.min(other);
            if !comparison.add(ours.take(offset), theirs.take(offset)) {
                break;
            }
        }
        let missing = comparison.missing(&offsets);
        let is_continued = missing.is_empty() && other_end.is_some_and(|other| other >= end);
        Ok(Difference { partition, offsets, missing, other_start, is_continued })
    }

    /// Calls `each` for the committed records that a new copy of the partition would not have.
    ///
    /// # Errors
    /// If the records cannot be read, or `each` fails.
    pub async fn read_lost(
        &self,
        difference: &Difference,
        mut each: impl FnMut(Loss, &RecordView<'_>) -> Result<()>,
    ) -> Result<()> {
        let Range { start, end } = difference.offsets;
        let first_missing = difference.first_missing().unwrap_or(end);
        for wanted in [start..difference.other_start.min(first_missing), first_missing..end] {
            let reader = Reader::new(self.here, self.topic, difference.partition, wanted);
            let give = |record: &RecordView<'_>| match record.offset {
                offset if difference.is_missing(offset) => each(Loss::Missing, record),
                offset if offset < difference.other_start => each(Loss::Older, record),
                _ => Ok(()),
            };
            reader.committed().for_each(give).await?;
        }
        Ok(())
    }
}

/// `link.name` of a topic; empty if producers write to it.
async fn link_name(broker: &Connection, topic: &str) -> Result<String> {
    let described = topics::describe(broker, resource_type::TOPIC, &[topic]).await?.pop();
    let described = described.context("the broker did not describe the topic")?;
    check_answer(described.error_code, "DescribeConfigs permission on the topic")?;
    let config = described.configs.iter().find(|config| &*config.name == LINK_NAME.name);
    Ok(config.and_then(|config| config.value.as_deref()).unwrap_or_default().to_owned())
}
