//! Where the newest records of each partition are in the store.

use std::collections::{HashMap, HashSet};

use futures::FutureExt as _;
use futures::stream::{self, StreamExt as _};
use object_store::path::Path;
use strandline_protocol::TopicPartition;
use strandline_tiering::{BackupObject, BackupStore, TailRange, TierError};

use crate::error::is_damage;

/// Number of tail directories that are read concurrently.
const CONCURRENT_READS: usize = 16;

/// The ranges of all tail objects.
#[derive(Debug, Default)]
pub(crate) struct TailIndex {
    ranges: HashMap<TopicPartition, Vec<(Path, TailRange)>>,
    objects: HashMap<Path, BackupObject>,
    /// The objects whose directories cannot be read, with the reason.
    unreadable: HashMap<Path, String>,
}

impl TailIndex {
    /// Updates the index to `tails`, and reads the directories of new ones.
    pub(crate) async fn update(
        &mut self,
        backup: &BackupStore,
        tails: &[BackupObject],
    ) -> Result<(), TierError> {
        let keys: HashSet<&Path> = tails.iter().map(|tail| &tail.key).collect();
        if self.objects.keys().any(|key| !keys.contains(key)) {
            self.objects.retain(|key, _| keys.contains(key));
            self.unreadable.retain(|key, _| keys.contains(key));
            self.ranges.retain(|_, ranges| {
                ranges.retain(|(key, _)| keys.contains(key));
                !ranges.is_empty()
            });
        }
        let new = tails.iter().filter(|tail| !self.objects.contains_key(&tail.key));
        let read = |tail| backup.tail_ranges(tail).map(move |ranges| (tail, ranges)).boxed();
        let reads: Vec<_> = new.map(read).collect();
        let mut directories = stream::iter(reads).buffered(CONCURRENT_READS);
        while let Some((tail, ranges)) = directories.next().await {
            let ranges = match ranges {
                Err(error) if is_damage(&error) => {
                    self.unreadable.insert(tail.key.clone(), error.explain());
                    Vec::new()
                }
                ranges => ranges?,
            };
            self.objects.insert(tail.key.clone(), tail.clone());
            for range in ranges {
                let of_partition = self.ranges.entry(range.topic_partition());
                of_partition.or_default().push((tail.key.clone(), range));
            }
        }
        Ok(())
    }

    /// The objects whose directories cannot be read, with the reason.
    pub(crate) fn unreadable(&self) -> impl Iterator<Item = (&BackupObject, &String)> {
        self.unreadable.iter().map(|(key, reason)| (&self.objects[key], reason))
    }

    /// The object with a key that [`Self::of`] has returned.
    pub(crate) fn object(&self, key: &Path) -> &BackupObject {
        &self.objects[key]
    }

    /// The partitions that have ranges.
    pub(crate) fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.ranges.keys()
    }

    /// The ranges of a partition that an unclean election in `unclean_epoch` has not discarded.
    pub(crate) fn since_election(
        &self,
        tp: &TopicPartition,
        unclean_epoch: i32,
    ) -> impl Iterator<Item = &(Path, TailRange)> {
        let counts = move |epoch: i32| epoch < 0 || epoch >= unclean_epoch;
        self.of(tp).iter().filter(move |(_, range)| counts(range.leader_epoch))
    }

    /// The ranges of some partitions, each [since its last unclean election](Self::since_election).
    pub(crate) fn select(&self, partitions: impl Iterator<Item = (TopicPartition, i32)>) -> Self {
        let ranges = |(tp, epoch)| (tp, self.since_election(&tp, epoch).cloned().collect());
        Self { ranges: partitions.map(ranges).collect(), ..Self::default() }
    }

    /// All ranges of a partition.
    pub(crate) fn of(&self, tp: &TopicPartition) -> &[(Path, TailRange)] {
        self.ranges.get(tp).map_or(&[], Vec::as_slice)
    }

    /// The highest end offset among the ranges of a partition that were uploaded by `time_ms`.
    pub(crate) fn end_at(&self, tp: &TopicPartition, time_ms: i64) -> Option<i64> {
        let is_there =
            |key: &Path| self.objects.get(key).is_some_and(|tail| tail.created_ms <= time_ms);
        let ranges = self.of(tp).iter().filter(|(key, _)| is_there(key));
        ranges.map(|(_, range)| range.end_offset).max()
    }

    /// The ranges that contain `offset`, those of the latest leader first.
    pub(crate) fn find(&self, tp: &TopicPartition, offset: i64) -> Vec<&(Path, TailRange)> {
        let holds = |(_, range): &&(Path, TailRange)| {
            (range.start_offset..range.end_offset).contains(&offset)
        };
        let mut ranges: Vec<_> = self.of(tp).iter().filter(holds).collect();
        ranges.sort_by_key(|(_, range)| std::cmp::Reverse((range.leader_epoch, range.end_offset)));
        ranges
    }

    /// The end of what the latest leader of a partition has uploaded.
    pub(crate) fn end(&self, tp: &TopicPartition) -> i64 {
        let ends = self.of(tp).iter().map(|(_, range)| (range.leader_epoch, range.end_offset));
        ends.max().map_or(0, |(_, end)| end)
    }

    /// The highest log start offset that a leader of a partition had at an upload.
    pub(crate) fn log_start(&self, tp: &TopicPartition) -> i64 {
        self.of(tp).iter().map(|(_, range)| range.log_start_offset).max().unwrap_or(0)
    }
}
