//! The state that the partitions of a topic share.

use std::borrow::Cow;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use arc_swap::ArcSwap;
use strandline_log::PartitionLogOptions;
use strandline_metadata::Topic;
use strandline_metrics::{TopicMetrics, topic_label};
use strandline_protocol::codec::{StrBytes, Uuid};
use strandline_settings::TopicConfig;
use tokio::time::Instant;

/// A topic on this broker.
#[derive(Debug)]
pub struct TopicHandle {
    pub id: Uuid,
    pub name: StrBytes,
    pub tenant: StrBytes,
    pub metrics: TopicMetrics,
    config: ArcSwap<TopicConfig>,
    evicts_until_ms: AtomicI64,
    zone_bytes: AtomicU64,
    opened: Instant,
    /// Each running `tier offload` holds a clone.
    pub(crate) offloads: Arc<()>,
}

impl TopicHandle {
    pub fn new(topic: &Topic, config: TopicConfig, metrics: TopicMetrics) -> Arc<Self> {
        Arc::new(Self {
            id: topic.id,
            name: topic.name.detached(),
            tenant: topic.tenant.detached(),
            metrics,
            config: ArcSwap::from_pointee(config),
            evicts_until_ms: AtomicI64::new(i64::MIN),
            zone_bytes: AtomicU64::new(0),
            opened: Instant::now(),
            offloads: Arc::default(),
        })
    }

    /// Its name in metrics and diagnostics.
    pub fn label(&self) -> Cow<'_, str> {
        topic_label(&self.tenant, &self.name)
    }

    /// Until this time, in milliseconds since 1970, local data is deleted as soon as it is uploaded:
    /// the topic's tenant is short of local bytes.
    pub fn evict_until(&self, until_ms: i64) {
        self.evicts_until_ms.store(until_ms, Ordering::Relaxed);
    }

    pub(super) fn evicts_at(&self, now_ms: i64) -> bool {
        now_ms < self.evicts_until_ms.load(Ordering::Relaxed)
    }

    pub(super) fn count_zone_bytes(&self, bytes: usize) {
        self.zone_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    /// The bytes of new records that came from leaders in other zones, and the time in which they did.
    pub fn zone_traffic(&self) -> (u64, Duration) {
        (self.zone_bytes.load(Ordering::Relaxed), self.opened.elapsed())
    }

    /// The current configuration.
    pub fn config(&self) -> Arc<TopicConfig> {
        self.config.load_full()
    }

    /// Replaces the configuration; returns whether it changed.
    pub fn set_config(&self, config: TopicConfig) -> bool {
        let changed = **self.config.load() != config;
        if changed {
            self.config.store(Arc::new(config));
        }
        changed
    }
}

/// The options of a partition's log. `jitter` in 0..1 is the share of `segment.jitter.ms` for this
/// partition, so that segments do not end at the same time.
pub(super) fn log_options(
    config: &TopicConfig,
    producer_expiration_ms: i64,
    jitter: f64,
) -> PartitionLogOptions {
    let ms = |d: Duration| i64::try_from(d.as_millis()).unwrap_or(i64::MAX);
    // As in Kafka: the active segment is never compacted, so it must end in time.
    let lag_max = config.compaction_lag_max.filter(|_| config.cleanup_compact);
    let age = config.segment_age.min(lag_max.unwrap_or(Duration::MAX));
    let jitter = config.segment_jitter.min(age).mul_f64(jitter);
    PartitionLogOptions {
        segment_bytes: config.segment_bytes.into(),
        segment_ms: ms(age - jitter),
        seal_max_age_ms: config.tiered.then(|| ms(config.tier_seal_max_age)),
        producer_expiration_ms,
        ..PartitionLogOptions::default()
    }
}
