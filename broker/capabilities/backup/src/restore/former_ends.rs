//! Finds the offsets that a partition may have used before it was restored.
//!
//! They stay empty (I2). If new records got them, a reader that stores its own position would skip
//! those records without an error.

use std::collections::HashMap;
use std::time::Duration;

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use strandline_metadata::{DeletedTopic, Topic};
use strandline_protocol::{TopicPartition, Uuid};
use strandline_tiering::{BackupStore, Catalog, TierError};

use crate::error::{RestoreError, is_damage};
use crate::points::point_reader::Point;
use crate::restore::newer_segments::NewerSegments;
use crate::tails::tail_index::TailIndex;

/// The estimate assumes that a partition has lost no more than it received in this time. That is
/// twenty times the usual age of the newest tail.
const LOSS_PERIOD: Duration = Duration::from_secs(600);

/// Covers a burst in a partition that was idle.
const ESTIMATE_MIN: i64 = 100_000;

/// Some readers, such as Spark, cross a gap in steps of a fixed number of offsets.
const ESTIMATE_MAX: i64 = 100_000_000;

/// Number of partitions whose segments are listed concurrently.
const CONCURRENT_LISTINGS: usize = 32;

/// What is known of the end that a partition had. The default leaves no offset empty.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct FormerEnd {
    /// The log has reached this offset.
    pub(crate) known: i64,
    /// Its end about [`LOSS_PERIOD`] before, if that is known.
    earlier: Option<i64>,
    /// How often the log may have grown without a trace in the store.
    losses: i64,
}

impl FormerEnd {
    pub(crate) fn exactly(known: i64) -> Self {
        Self { known, ..Self::default() }
    }

    pub(crate) fn at_least(known: i64) -> Self {
        Self { known, earlier: None, losses: 1 }
    }

    /// The end of a partition of a deleted topic, by its note alone.
    pub(crate) fn of_deleted(note: &DeletedTopic, partition: i32) -> Self {
        let reported =
            note.positions().and_then(|it| it.ends.get(usize::try_from(partition).ok()?));
        if let Some(end @ 0..) = reported {
            return Self::exactly(*end);
        }
        let state = note.partitions.iter().find(|(number, _)| *number == partition);
        let stored = state.map_or(0, |(_, it)| it.log_start_offset.max(it.tiered_end_offset));
        Self::at_least(stored)
    }

    pub(crate) fn is_estimate(self) -> bool {
        self.losses > 0
    }

    /// The first unused offset of a log that was restored up to `restored_end`.
    pub(crate) fn next_offset(self, restored_end: i64) -> i64 {
        let end = self.known.max(restored_end);
        let received = self.earlier.map_or(0, |earlier| end - earlier);
        end + received.max(ESTIMATE_MIN).saturating_mul(self.losses).min(ESTIMATE_MAX)
    }

    /// What covers two topics that had the same name.
    fn or(self, other: Self) -> Self {
        let higher = if other.known > self.known { other } else { self };
        Self { losses: self.losses.max(other.losses), ..higher }
    }
}

/// The newest state in a store, which tells where the partitions of a cluster have ended.
#[derive(Debug)]
pub(crate) struct FormerEnds<'a> {
    newest: &'a Point,
    /// The ends in a point of [`LOSS_PERIOD`] before.
    earlier: HashMap<TopicPartition, i64>,
    /// The ends of what was uploaded after the point.
    later: HashMap<TopicPartition, i64>,
    /// Whether the brokers may have had records that they have not uploaded.
    has_crashed: bool,
    /// The number of restored clusters that may have run since, and have left no point.
    unrecorded_lives: i64,
}

impl<'a> FormerEnds<'a> {
    /// For topics that nobody has written to since `newest`.
    pub(crate) fn at(newest: &'a Point) -> Self {
        let (earlier, later) = Default::default();
        Self { newest, earlier, later, has_crashed: false, unrecorded_lives: 0 }
    }

    /// For a cluster that is lost. `newest` is the newest readable point of `catalog`.
    pub(crate) async fn read(
        backup: &BackupStore,
        catalog: &Catalog,
        newest: &'a Point,
    ) -> Result<Self, TierError> {
        let store_id = newest.object.store_id;
        let mut brokers = newest.metadata.topology().brokers.values();
        let have_stopped = brokers.all(|it| catalog.has_stopped(store_id, it.incarnation));
        // A restored broker serves clients before it has left a trace in the store.
        let lives = catalog.lives_after(store_id);

        let period_ms = i64::try_from(LOSS_PERIOD.as_millis()).unwrap_or(i64::MAX);
        let mut points: Vec<_> = catalog.points_of(store_id).collect();
        let first =
            points.iter().rposition(|it| it.created_ms + period_ms <= newest.object.created_ms);
        let points = points.split_off(first.unwrap_or(0));
        let earlier = Point::first_readable(backup, points, &mut Vec::new()).await?;
        let earlier = earlier.into_iter().flat_map(|point| point.ends);
        Ok(Self {
            earlier: earlier.map(|(tp, end)| (tp, end.end_offset)).collect(),
            has_crashed: !have_stopped,
            unrecorded_lives: i64::try_from(lives).unwrap_or(i64::MAX),
            ..Self::at(newest)
        })
    }

    /// Adds what was uploaded after the newest point, for a restore that does not read it anyway.
    pub(crate) async fn read_later(
        &mut self,
        backup: &BackupStore,
        catalog: &Catalog,
    ) -> Result<(), RestoreError> {
        let (newest, mut tails) = (self.newest, TailIndex::default());
        let listed = newest.list_tails(backup, catalog, true).await?.listed;
        tails.update_above(backup, &listed, |_| i64::MAX).await?;
        self.note_damage(&tails);
        let segments_end = |tp: TopicPartition| {
            let epochs = newest.wanted(tp, &tails).leader_epochs;
            let from = newest.metadata.tables().partition_state(&tp).tiered_end_offset.max(0);
            let (store, cluster_id) = (backup.store(), backup.cluster_id());
            let end = async move {
                match NewerSegments::list(store, cluster_id, tp, &epochs, from).await?.end().await {
                    Err(error) if is_damage(&error) => Ok((tp, from)),
                    end => Ok::<_, RestoreError>((tp, end?.unwrap_or(from))),
                }
            };
            end.boxed()
        };
        let tiered = newest.ends.iter().filter(|(_, end)| end.is_tiered);
        let listings: Vec<_> = tiered.map(|(tp, _)| segments_end(*tp)).collect();
        self.later = stream::iter(listings).buffered(CONCURRENT_LISTINGS).try_collect().await?;
        for (tp, range) in tails.partitions().flat_map(|tp| tails.of(tp).map(|it| (*tp, it.1))) {
            let end = self.later.entry(tp).or_default();
            *end = range.end_offset.max(*end);
        }
        Ok(())
    }

    /// A tail that cannot be read hides its records, as a crash does.
    pub(crate) fn note_damage(&mut self, tails: &TailIndex) {
        self.has_crashed |= tails.unreadable().next().is_some();
    }

    /// By partition. Readers know a topic by its name, so every topic that had the name counts.
    pub(crate) fn of(&self, topic: &Topic) -> Vec<FormerEnd> {
        let metadata = &self.newest.metadata;
        let present = metadata.topology().topic_by_name(&topic.tenant, &topic.name);
        let notes = metadata.tables().deleted_topics();
        let is_namesake = |it: &DeletedTopic| it.name == topic.name && it.tenant == topic.tenant;
        // The ends of a topic that was deleted before this one was created do not matter to it.
        let has_followed = |it: &DeletedTopic| {
            present.is_none_or(|present| present.id != topic.id) && is_namesake(it)
        };
        let deleted: Vec<_> = notes.values().filter(|note| has_followed(note)).collect();
        let end = |partition: i32| {
            let has = |count: usize| usize::try_from(partition).is_ok_and(|it| it < count);
            let live = present.filter(|it| has(it.partitions.len()));
            let deleted = deleted.iter().filter(|note| {
                note.former.as_ref().is_some_and(|former| has(former.leader_epochs.len()))
            });
            let deleted = deleted.map(|note| {
                let end = FormerEnd::of_deleted(note, partition);
                FormerEnd { known: end.known.max(self.later_end(note.topic_id, partition)), ..end }
            });
            let ends = live.map(|it| self.of_live(it.id, partition)).into_iter().chain(deleted);
            let end = ends.reduce(FormerEnd::or).unwrap_or_else(|| FormerEnd::at_least(0));
            FormerEnd { losses: end.losses.saturating_add(self.unrecorded_lives), ..end }
        };
        (0..).take(topic.partitions.len()).map(end).collect()
    }

    fn of_live(&self, topic_id: Uuid, partition: i32) -> FormerEnd {
        let tp = TopicPartition { topic_id, partition };
        let (end, state) =
            (self.newest.ends.get(&tp), self.newest.metadata.tables().partition_state(&tp));
        let stored = state.log_start_offset.max(state.tiered_end_offset);
        let is_complete =
            !self.has_crashed && end.is_some_and(|it| it.is_tiered && !it.is_uncertain);
        FormerEnd {
            known: end
                .map_or(0, |it| it.end_offset)
                .max(stored)
                .max(self.later_end(topic_id, partition)),
            earlier: Some(self.earlier.get(&tp).copied().unwrap_or(state.log_start_offset)),
            losses: i64::from(!is_complete),
        }
    }

    fn later_end(&self, topic_id: Uuid, partition: i32) -> i64 {
        self.later.get(&TopicPartition { topic_id, partition }).copied().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_end_leaves_exactly_the_lost_offsets_empty() {
        assert_eq!(FormerEnd::default().next_offset(100), 100);
        assert_eq!(FormerEnd::exactly(150).next_offset(100), 150);
        assert_eq!(FormerEnd::exactly(150).next_offset(151), 151);
    }

    #[test]
    fn an_estimate_follows_the_traffic_within_its_bounds() {
        let gap = |earlier, losses| {
            let end = 5_000_000_000;
            FormerEnd { known: end - 7, earlier: Some(end - earlier), losses }.next_offset(end)
                - end
        };
        assert_eq!(gap(0, 1), ESTIMATE_MIN);
        assert_eq!(gap(3_000_000, 1), 3_000_000);
        assert_eq!(gap(3_000_000, 2), 6_000_000);
        assert_eq!(gap(4_000_000_000, 1), ESTIMATE_MAX);
        assert_eq!(gap(4_000_000_000, i64::MAX), ESTIMATE_MAX);
    }
}
