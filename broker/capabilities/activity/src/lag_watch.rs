//! Samples the offsets of the groups that this broker coordinates, and the ends of their partitions.
//!
//! The samples do not depend on what members do, so a group without members has a current lag too.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_coordinator::GroupCoordinator;
use strandline_metadata::Metadata;
use strandline_metrics::{MetricsSource, Sample, topic_label};
use strandline_protocol::clock::Clock;
use strandline_protocol::codec::StrBytes;
use strandline_replica::HighWatermarks;
use strandline_resources::{Charge, TimeSlice};
use strandline_security::Namespace;
use strandline_supervisor::{JobSpec, Phase, Supervisor};

use crate::sample::{Ends, GroupSample, Positions};

const JOB: JobSpec = JobSpec {
    phase: Phase::Clients,
    ..JobSpec::new("lag_samples", "The lag of groups is not current.")
};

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
    ends: Mutex<Arc<Ends>>,
    memory: Charge,
}

impl LagWatch {
    pub fn new(
        coordinator: GroupCoordinator,
        metadata: Metadata,
        high_watermarks: HighWatermarks,
        clock: Arc<dyn Clock>,
        series_max: usize,
        memory: Charge,
    ) -> Self {
        let (sampled, groups, ends) = Default::default();
        let series_max = series_max / SERIES_SHARE;
        Self {
            coordinator,
            metadata,
            high_watermarks,
            clock,
            series_max,
            sampled,
            groups,
            ends,
            memory,
        }
    }

    /// Takes samples until the supervisor stops it.
    pub fn start(self: Arc<Self>, supervisor: &Supervisor) {
        supervisor.spawn_job(JOB, |job| async move {
            loop {
                job.watch(self.current()).await;
                job.succeeded();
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
        let (former, mut partitions) = (Arc::clone(&self.groups.lock()), BTreeSet::new());
        for listed in self.coordinator.list() {
            // An error means that the group has just moved to another broker.
            if let Ok(progress) = self.coordinator.progress(&listed) {
                partitions.extend(progress.partitions.keys().copied());
                let positions = Positions::new(progress.partitions, former.get(&listed.group_id));
                found.push((listed, progress.members, positions));
            }
            slice.step().await;
        }
        // The ends are read after the offsets, so that no offset is ahead of them.
        let topology = self.metadata.topology();
        let watermarks = self.high_watermarks.find(&topology, partitions.iter().copied()).await;
        let (now, tables) = (self.clock.monotonic(), self.metadata.tables());
        let range =
            |tp| (tp, (tables.partition_state(&tp).log_start_offset, watermarks.get(&tp).copied()));
        let ends = Arc::new(self.ends.lock().next(now, partitions.into_iter().map(range)));
        *self.ends.lock() = Arc::clone(&ends);
        let mut groups = Groups::new();
        for (listed, members, positions) in found {
            let former = former.get(&listed.group_id);
            let sample = GroupSample::new(listed, members, positions, &ends, former);
            groups.insert(sample.listed.group_id.clone(), sample);
            slice.step().await;
        }
        self.memory.set(ends.bytes() + groups.values().map(GroupSample::bytes).sum::<usize>());
        groups
    }
}

impl MetricsSource for LagWatch {
    fn read(&self, samples: &mut Vec<Sample>) {
        let groups = Arc::clone(&self.groups.lock());
        // A partition without a leader must not look like progress to an alert.
        let lag = |group: &GroupSample| {
            group.tracks().map(|(_, track)| track.lag_at_least()).fold(0, i64::saturating_add)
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
