//! What one sample keeps of the groups. No I/O.
//!
//! Most groups of an old cluster have no members and do not move. Such a group keeps only its
//! offsets, and shares the history of each partition's end with all others.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use strandline_coordinator::{ListedGroup, PartitionProgress};
use strandline_protocol::TopicPartition;

use crate::track::Track;

/// A group without members rests when its offsets have not changed for this long. Its rates are zero
/// by then.
const REST_AFTER: Duration = Duration::from_secs(120);

/// The log start offset and the high watermark, if the leader has responded.
type Range = (i64, Option<i64>);

/// The partitions that any group reads.
#[derive(Debug, Default)]
pub(crate) struct Ends {
    at: Duration,
    partitions: HashMap<TopicPartition, (Range, Track)>,
}

impl Ends {
    pub(crate) fn next(
        &self,
        at: Duration,
        ranges: impl Iterator<Item = (TopicPartition, Range)>,
    ) -> Self {
        let track = |(tp, range)| {
            let former = self.partitions.get(&tp).map(|(_, track)| track);
            (tp, (range, Track::new(former, at, PartitionProgress::default(), range)))
        };
        Self { at, partitions: ranges.map(track).collect() }
    }

    pub(crate) fn bytes(&self) -> usize {
        self.partitions.capacity() * size_of::<(TopicPartition, (Range, Track))>()
    }
}

/// The offsets of a group, in the order of their partitions.
#[derive(Debug, Clone)]
pub(crate) struct Positions(Arc<[(TopicPartition, PartitionProgress)]>);

impl Positions {
    /// Shares the memory of the former sample if nothing has changed.
    pub(crate) fn new(
        partitions: BTreeMap<TopicPartition, PartitionProgress>,
        former: Option<&GroupSample>,
    ) -> Self {
        let now = || partitions.iter().map(|(tp, progress)| (*tp, *progress));
        match former.map(|former| &former.positions) {
            Some(former) if former.0.iter().copied().eq(now()) => former.clone(),
            _ => Self(now().collect()),
        }
    }
}

/// A group at the last sample.
#[derive(Debug)]
pub struct GroupSample {
    pub listed: ListedGroup,
    pub members: usize,
    positions: Positions,
    ends: Arc<Ends>,
    /// When it last had members or moved; `None` while it rests.
    active_at: Option<Duration>,
    /// One for each position; empty while it rests.
    tracks: Box<[Track]>,
}

impl GroupSample {
    pub(crate) fn new(
        listed: ListedGroup,
        members: usize,
        positions: Positions,
        ends: &Arc<Ends>,
        former: Option<&Self>,
    ) -> Self {
        let has_moved =
            former.is_some_and(|former| !Arc::ptr_eq(&former.positions.0, &positions.0));
        let active_at = match members > 0 || has_moved {
            true => Some(ends.at),
            false => former.and_then(|former| former.active_at),
        };
        let active_at = active_at.filter(|at| ends.at - *at < REST_AFTER);
        let track = |(tp, progress): &(TopicPartition, PartitionProgress)| {
            let former = former.and_then(|former| {
                let at = former.positions.0.binary_search_by_key(tp, |(tp, _)| *tp).ok()?;
                Some(former.track(at))
            });
            Track::new(former.as_ref(), ends.at, *progress, ends.partitions[tp].0)
        };
        let tracks = positions.0.iter().filter(|_| active_at.is_some()).map(track).collect();
        Self { listed, members, positions, ends: Arc::clone(ends), active_at, tracks }
    }

    /// What was observed in each of its partitions.
    pub fn tracks(&self) -> impl Iterator<Item = (TopicPartition, Track)> {
        self.positions.0.iter().enumerate().map(|(at, (tp, _))| (*tp, self.track(at)))
    }

    fn track(&self, at: usize) -> Track {
        let (tp, progress) = &self.positions.0[at];
        let resting = || self.ends.partitions[tp].1.resting_at(*progress);
        self.tracks.get(at).copied().unwrap_or_else(resting)
    }

    pub(crate) fn bytes(&self) -> usize {
        size_of::<Self>() + size_of_val(&*self.positions.0) + size_of_val(&*self.tracks)
    }
}
