//! The settings of groups.

use std::ops::RangeInclusive;
use std::time::Duration;

use strandline_metadata::Topology;
use strandline_security::Namespace;
use strandline_settings::broker_settings::{
    GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS, GROUP_CONSUMER_MAX_SIZE, GROUP_CONSUMER_MIGRATION_POLICY,
    GROUP_CONSUMER_SESSION_TIMEOUT_MS, GROUP_INITIAL_REBALANCE_DELAY_MS,
    GROUP_MAX_SESSION_TIMEOUT_MS, GROUP_MAX_SIZE, GROUP_MIN_SESSION_TIMEOUT_MS,
    GROUP_SHARE_HEARTBEAT_INTERVAL_MS, GROUP_SHARE_MAX_SIZE, GROUP_SHARE_SESSION_TIMEOUT_MS,
    OFFSET_METADATA_MAX_BYTES, OFFSETS_RETENTION_CHECK_INTERVAL_MS, OFFSETS_RETENTION_MINUTES,
};
use strandline_settings::{Key, Settings, group_settings};

use super::admission::OffsetMemory;
use super::group::GroupOptions;
use super::modern::{GroupKind, ModernOptions};
use super::streams::StreamsOptions;

/// The longest group id. Kafka allows any string; this limit keeps a single name from filling an entry of
/// the metadata log.
pub(super) const GROUP_ID_BYTES_MAX: usize = 4096;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupCoordinatorOptions {
    pub group: GroupOptions,
    /// For groups whose members have epochs.
    pub modern: ModernOptions,
    /// How often their members send heartbeats, unless the group has its own setting
    /// (`group.consumer.heartbeat.interval.ms`).
    pub heartbeat_interval: Duration,
    /// For share groups.
    pub share: ModernOptions,
    /// As `heartbeat_interval` (`group.share.heartbeat.interval.ms`).
    pub share_heartbeat_interval: Duration,
    pub streams: StreamsOptions,
    /// Whether classic groups turn into consumer groups when a member of the new protocol joins
    /// (`group.consumer.migration.policy`).
    pub upgrades: bool,
    /// Allowed session timeouts in milliseconds (`group.min.session.timeout.ms`,
    /// `group.max.session.timeout.ms`).
    pub session_timeout_ms: RangeInclusive<i32>,
    /// The longest note at a committed offset, in bytes (`offset.metadata.max.bytes`).
    pub offset_metadata_bytes_max: usize,
    pub offset_memory: OffsetMemory,
    /// Retention of offsets (`offsets.retention.minutes`).
    pub offsets_retention: Duration,
    /// Interval of the check for expired offsets (`offsets.retention.check.interval.ms`).
    pub retention_check_interval: Duration,
}

impl GroupCoordinatorOptions {
    pub fn from_settings(settings: &Settings) -> Self {
        let millis = |millis: i64| Duration::from_millis(u64::try_from(millis).unwrap_or_default());
        let minutes = i64::from(settings.get(&OFFSETS_RETENTION_MINUTES));
        let policy = settings.get(&GROUP_CONSUMER_MIGRATION_POLICY);
        let session_min = settings.get(&GROUP_MIN_SESSION_TIMEOUT_MS);
        let session_max = settings.get(&GROUP_MAX_SESSION_TIMEOUT_MS);
        Self {
            group: GroupOptions {
                initial_rebalance_delay: millis(
                    settings.get(&GROUP_INITIAL_REBALANCE_DELAY_MS).into(),
                ),
                max_size: settings.get(&GROUP_MAX_SIZE).try_into().unwrap_or_default(),
                ..GroupOptions::default()
            },
            share: ModernOptions {
                kind: GroupKind::Share,
                max_size: settings.get(&GROUP_SHARE_MAX_SIZE).try_into().unwrap_or_default(),
                downgrades: false,
                session_timeout: millis(settings.get(&GROUP_SHARE_SESSION_TIMEOUT_MS).into()),
            },
            share_heartbeat_interval: millis(
                settings.get(&GROUP_SHARE_HEARTBEAT_INTERVAL_MS).into(),
            ),
            modern: ModernOptions {
                kind: GroupKind::Consumer,
                max_size: settings.get(&GROUP_CONSUMER_MAX_SIZE).try_into().unwrap_or_default(),
                downgrades: matches!(&*policy, "bidirectional" | "downgrade"),
                session_timeout: millis(settings.get(&GROUP_CONSUMER_SESSION_TIMEOUT_MS).into()),
            },
            heartbeat_interval: millis(settings.get(&GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS).into()),
            streams: StreamsOptions::from_settings(settings),
            upgrades: matches!(&*policy, "bidirectional" | "upgrade"),
            session_timeout_ms: session_min..=session_max,
            offset_metadata_bytes_max: settings
                .get(&OFFSET_METADATA_MAX_BYTES)
                .try_into()
                .unwrap_or_default(),
            offset_memory: OffsetMemory::from_settings(settings),
            offsets_retention: millis(minutes.saturating_mul(60_000)),
            retention_check_interval: millis(settings.get(&OFFSETS_RETENTION_CHECK_INTERVAL_MS)),
        }
    }
}

impl GroupCoordinatorOptions {
    /// The options of one group, with its own settings.
    pub(super) fn modern_of(
        &self,
        topology: &Topology,
        group_id: &str,
        kind: GroupKind,
    ) -> ModernOptions {
        let (options, setting) = match kind {
            GroupKind::Consumer => {
                (self.modern, &group_settings::GROUP_CONSUMER_SESSION_TIMEOUT_MS)
            }
            GroupKind::Share => (self.share, &group_settings::GROUP_SHARE_SESSION_TIMEOUT_MS),
        };
        let own = own_millis(topology, group_id, setting);
        ModernOptions { session_timeout: own.unwrap_or(options.session_timeout), ..options }
    }

    /// How often members send heartbeats.
    pub(super) fn heartbeat_interval_of(
        &self,
        topology: &Topology,
        group_id: &str,
        kind: GroupKind,
    ) -> Duration {
        let (interval, setting) = match kind {
            GroupKind::Consumer => {
                (self.heartbeat_interval, &group_settings::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS)
            }
            GroupKind::Share => {
                (self.share_heartbeat_interval, &group_settings::GROUP_SHARE_HEARTBEAT_INTERVAL_MS)
            }
        };
        own_millis(topology, group_id, setting).unwrap_or(interval)
    }
}

/// A setting of the group itself.
fn own_millis(topology: &Topology, group_id: &str, setting: &Key<i32>) -> Option<Duration> {
    let (tenant, name) = Namespace.split_key(group_id);
    let own = topology.configs(strandline_metadata::resource_type::GROUP, tenant, name)?;
    let millis = own.get(setting.setting().name)?.parse().ok()?;
    Some(Duration::from_millis(millis))
}
