//! Metrics that are read from parts of the node at every scrape.

use std::sync::Arc;

use strandline_log::{DiskLevel, Journal};
use strandline_metadata::{Metadata, NO_BROKER};
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::clock::Clock;
use strandline_replica::Partitions;
use strandline_resources::{Charge, MemoryBudget, Pool, PoolName, ProcessMemory};
use strandline_tiering::Tier;
use strandline_transport::{Lane, Link};

use crate::stages::{Joined, Stages};

#[derive(Debug)]
pub(crate) struct JournalMetrics {
    journal: Arc<Journal>,
    memory: MemoryBudget,
    footers: Charge,
}

impl JournalMetrics {
    pub(crate) fn new(journal: Arc<Journal>, memory: &MemoryBudget) -> Self {
        let footers = memory.pool(PoolName::Indexes).charge();
        Self { journal, memory: memory.clone(), footers }
    }
}

impl MetricsSource for JournalMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        let stats = self.journal.stats();
        self.memory.pool(PoolName::TailCache).report(stats.tail_bytes as u64);
        self.memory.pool(PoolName::Producers).report(stats.producer_bytes as u64);
        self.footers.set(stats.footer_bytes);
        let level = match stats.level {
            DiskLevel::Normal => 0,
            DiskLevel::ProduceRefused => 1,
            DiskLevel::ReplicationRefused => 2,
            DiskLevel::Critical => 3,
        };
        for (state, files) in [("used", stats.files), ("free", stats.free_files)] {
            samples.push(Sample::labelled("journal_files", state, files as f64));
        }
        let mut plain = |name, value: u64| samples.push(Sample::plain(name, value as f64));
        plain("journal_live_bytes", stats.live_bytes);
        plain("journal_dead_bytes", stats.dead_bytes);
        plain("journal_unused_bytes", stats.unused_bytes);
        plain("journal_written_bytes", stats.bytes_written);
        plain("journal_acknowledged_bytes", stats.bytes_acknowledged);
        plain("journal_groups", stats.groups);
        plain("producers_refused", stats.producers_refused);
        plain("producers_evicted", stats.producers_evicted);
        plain("journal_space_level", level);
        if let Ok(space) = self.journal.disk_space() {
            plain("disk_free_bytes", space.available);
        }
        samples.push(Sample::plain("journal_write_age_seconds", stats.write_age.as_secs_f64()));
        samples.push(Sample::labelled("cache_hits", "tail", stats.tail_hits as f64));
        samples.push(Sample::labelled("cache_misses", "tail", stats.disk_reads as f64));
    }
}

/// Reports the size of the tier's caches to their memory pools.
#[derive(Debug)]
pub(crate) struct TierMemoryReport {
    tier: Arc<Tier>,
    chunk_cache: Arc<Pool>,
    read_ahead: Arc<Pool>,
}

impl TierMemoryReport {
    pub(crate) fn new(tier: Arc<Tier>, memory: &MemoryBudget) -> Self {
        Self {
            tier,
            chunk_cache: Arc::clone(memory.pool(PoolName::ChunkCache)),
            read_ahead: Arc::clone(memory.pool(PoolName::ReadAhead)),
        }
    }
}

impl MetricsSource for TierMemoryReport {
    fn read(&self, _samples: &mut Vec<Sample>) {
        let stats = self.tier.stats();
        self.chunk_cache.report(stats.cache_memory_bytes);
        self.read_ahead.report(stats.read_reserved_bytes);
    }
}

#[derive(Debug)]
pub(crate) struct MemoryMetrics(pub(crate) MemoryBudget);

impl MetricsSource for MemoryMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        for pool in self.0.pools() {
            let label = pool.name().label();
            let mut add = |name, value: u64| {
                samples.push(Sample::labelled(name, label, value as f64));
            };
            add("memory_limit_bytes", pool.limit());
            add("memory_used_bytes", pool.used());
            add("memory_waits", pool.waits());
        }
    }
}

/// The metadata, which is empty until this broker is in its cluster.
#[derive(Debug)]
pub(crate) struct MetadataMetrics(pub(crate) Arc<Stages>);

impl MetricsSource for MetadataMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        let Ok(Joined { metadata, .. }) = self.0.joined() else {
            // It waits for a majority.
            samples.push(Sample::plain("controller_id", f64::from(NO_BROKER)));
            return;
        };
        let stats = metadata.stats();
        let bytes = stats.log_bytes + stats.snapshot_bytes + stats.reserve_bytes;
        samples.push(Sample::plain("metadata_bytes", bytes as f64));
        let index = stats.applied_index;
        samples.push(Sample::plain("metadata_applied_index", index as f64));
        let topology = metadata.topology();
        let live = topology.live_brokers().count();
        samples.push(Sample::labelled("brokers", "live", live as f64));
        let fenced = topology.brokers.len() - live;
        samples.push(Sample::labelled("brokers", "fenced", fenced as f64));
        samples.push(Sample::plain("controller_id", f64::from(metadata.controller_id())));
        let is_paused = metadata.clock_problem().is_some();
        samples.push(Sample::plain("time_deletion_paused", f64::from(u8::from(is_paused))));
    }
}

/// Partitions that nobody serves. A leader that refuses to serve is known to its broker only.
#[derive(Debug)]
pub(crate) struct OfflinePartitionMetrics {
    pub(crate) metadata: Metadata,
    pub(crate) partitions: Arc<Partitions>,
}

impl MetricsSource for OfflinePartitionMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        let leaderless = self.metadata.topology().leaderless().count();
        let refused = self.partitions.all().iter().filter(|p| p.has_refused_leadership()).count();
        samples.push(Sample::plain("partitions_offline", (leaderless + refused) as f64));
    }
}

#[derive(Debug)]
pub(crate) struct LinkMetrics(pub(crate) Arc<dyn Link>);

impl MetricsSource for LinkMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        for (label, lane) in [("control", Lane::Control), ("bulk", Lane::Bulk)] {
            let lane = self.0.statistics(lane);
            let mut add = |name, value: f64| samples.push(Sample::labelled(name, label, value));
            add("link_connections", lane.connections as f64);
            add("link_sent_bytes", lane.sent_bytes as f64);
            add("link_received_bytes", lane.received_bytes as f64);
            add("link_lost_packets", lane.lost_packets as f64);
            add("link_round_trip_seconds", lane.round_trip.as_secs_f64());
        }
    }
}

#[derive(Debug)]
pub(crate) struct ProcessMetrics {
    started_seconds: f64,
}

impl ProcessMetrics {
    pub(crate) fn new(clock: &dyn Clock) -> Self {
        Self { started_seconds: clock.unix_millis() as f64 / 1000.0 }
    }
}

impl MetricsSource for ProcessMetrics {
    fn read(&self, samples: &mut Vec<Sample>) {
        samples.push(Sample::plain("start_timestamp_seconds", self.started_seconds));
        let usage = rustix::time::clock_gettime(rustix::time::ClockId::ProcessCPUTime);
        let seconds = usage.tv_sec as f64 + usage.tv_nsec as f64 / 1e9;
        samples.push(Sample::plain("process_cpu_seconds", seconds));
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            let tasks = runtime.metrics().num_alive_tasks();
            samples.push(Sample::plain("process_tasks", tasks as f64));
        }
        // These two exist on Linux only.
        if let Some(memory) = ProcessMemory::read() {
            samples.push(Sample::plain("process_resident_bytes", memory.resident as f64));
        }
        if let Ok(descriptors) = std::fs::read_dir("/proc/self/fd") {
            samples.push(Sample::plain("process_open_files", descriptors.count() as f64));
        }
    }
}
