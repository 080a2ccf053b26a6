//! Samples the offsets of the groups that this broker coordinates, and the ends of their partitions.
//!
//! The samples do not depend on what members do, so a group without members has a current lag too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_coordinator::{GroupCoordinator, ListedGroup};
use strandline_metadata::Metadata;
use strandline_metrics::{MetricsSource, Sample, topic_label};
use strandline_protocol::TopicPartition;
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_replica::HighWatermarks;
use strandline_resources::TimeSlice;
use strandline_security::Namespace;
use strandline_supervisor::{Phase, Supervisor};

use crate::track::Track;

/// The time between two samples while nobody asks.
const INTERVAL: Duration = Duration::from_secs(10);

/// Requests share a sample for this long.
const AGE_MAX: Duration = Duration::from_secs(1);

/// Groups take at most `metrics.series.max` divided by this.
const SERIES_SHARE: usize = 4;

/// The label for the groups beyond that.
const OTHERS: &str = "_other";

/// Bytes of a group id in a label.
const LABEL_BYTES_MAX: usize = 256;

/// A group at the last sample.
#[derive(Debug)]
pub struct GroupSample {
    pub listed: ListedGroup,
    pub members: usize,
    pub partitions: BTreeMap<TopicPartition, Track>,
}

type Groups = BTreeMap<StrBytes, GroupSample>;

#[derive(Debug)]
pub struct LagWatch {
    coordinator: GroupCoordinator,
    metadata: Metadata,
    high_watermarks: HighWatermarks,
    clock: Arc<dyn Clock>,
    series_max: usize,
    /// When the last sample was complete. It is locked while one is taken.
    sampled: tokio::sync::Mutex<Option<Duration>>,
    groups: Mutex<Arc<Groups>>,
}

impl LagWatch {
    pub fn new(
        coordinator: GroupCoordinator,
        metadata: Metadata,
        high_watermarks: HighWatermarks,
        clock: Arc<dyn Clock>,
        series_max: usize,
    ) -> Self {
        let (sampled, groups) = Default::default();
        let series_max = series_max / SERIES_SHARE;
        Self { coordinator, metadata, high_watermarks, clock, series_max, sampled, groups }
    }

    /// Takes samples until the supervisor stops it.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        supervisor.spawn("lag_samples", Phase::Clients, async move {
            loop {
                self.current().await;
                tokio::time::sleep(INTERVAL).await;
            }
        });
    }

    /// The groups by their keys, as they were at most a second ago.
    pub async fn current(&self) -> Arc<Groups> {
        let mut sampled = self.sampled.lock().await;
        if sampled.is_none_or(|at| self.clock.monotonic() - at >= AGE_MAX) {
            let groups = self.sample().await;
            (*self.groups.lock(), *sampled) = (Arc::new(groups), Some(self.clock.monotonic()));
        }
        Arc::clone(&self.groups.lock())
    }

    /// One group by its key. A group that is newer than the last sample causes another one.
    pub async fn with_group(&self, key: &str) -> Arc<Groups> {
        let groups = self.current().await;
        if groups.contains_key(key) {
            return groups;
        }
        *self.sampled.lock().await = None;
        self.current().await
    }

    async fn sample(&self) -> Groups {
        let (mut slice, mut found) = (TimeSlice::begin(), Vec::new());
        let mut partitions = BTreeSet::new();
        for listed in self.coordinator.list() {
            // An error means that the group has just moved to another broker.
            if let Ok(progress) = self.coordinator.progress(&listed) {
                partitions.extend(progress.partitions.keys().copied());
                found.push((listed, progress));
            }
            slice.step().await;
        }
        // The ends are read after the offsets, so that no offset is ahead of them.
        let topology = self.metadata.topology();
        let ends = self.high_watermarks.find(&topology, partitions.into_iter()).await;
        let (now, former) = (self.clock.monotonic(), Arc::clone(&self.groups.lock()));
        let (tables, mut groups) = (self.metadata.tables(), Groups::new());
        for (listed, progress) in found {
            let former = former.get(&listed.group_id);
            let track = |(tp, at)| {
                let range = (tables.partition_state(&tp).log_start_offset, ends.get(&tp).copied());
                (tp, Track::new(former.and_then(|of| of.partitions.get(&tp)), now, at, range))
            };
            let partitions = progress.partitions.into_iter().map(track).collect();
            let sample = GroupSample { listed, members: progress.members, partitions };
            groups.insert(sample.listed.group_id.clone(), sample);
            slice.step().await;
        }
        groups
    }
}

impl MetricsSource for LagWatch {
    fn read(&self, samples: &mut Vec<Sample>) {
        let groups = Arc::clone(&self.groups.lock());
        // A partition without a leader must not look like progress to an alert.
        let lag = |group: &GroupSample| {
            group.partitions.values().map(Track::lag_at_least).fold(0, i64::saturating_add)
        };
        let mut lags: Vec<_> = groups.iter().map(|(key, group)| (lag(group), key)).collect();
        lags.sort_unstable_by(|one, other| other.cmp(one));
        for (rank, (lag, key)) in lags.into_iter().enumerate() {
            let (tenant, name) = Namespace.split_key(key);
            let name = &name[..name.floor_char_boundary(LABEL_BYTES_MAX)];
            let label =
                if rank < self.series_max { topic_label(tenant, name) } else { OTHERS.into() };
            samples.push(Sample::labelled("group_lag", label, lag as f64));
        }
    }
}
