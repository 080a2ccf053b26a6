//! The settings of a share group, with the defaults of the broker.

use std::time::Duration;

use strandline_metadata::{Topology, resource_type};
use strandline_replica::Isolation;
use strandline_settings::group_settings::{self as own, iso_duration_ms};
use strandline_settings::{Key, Settings, broker_settings as all};

use super::share_partition::ShareLimits;

/// Settings that act at the leaders of partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareSettings {
    pub limits: ShareLimits,
    /// Empty if the group has none.
    pub dead_letter_topic: String,
    /// Whether dead letters have the content of their records.
    pub copies_dead_records: bool,
    /// Whether consumers may extend their locks.
    pub renews: bool,
    pub is_paused: bool,
    pub isolation: Isolation,
    pub reset: AutoOffsetReset,
}

/// Where a group begins that has never read a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AutoOffsetReset {
    Earliest,
    Latest,
    /// Milliseconds before now.
    ByDuration(i64),
}

impl ShareSettings {
    pub fn new(settings: &Settings, topology: &Topology, tenant: &str, group_id: &str) -> Self {
        let configs = topology.configs(resource_type::GROUP, tenant, group_id);
        let text = |name| configs.and_then(|configs| configs.get(name)).map(String::as_str);
        let number = |own: &Key<i32>, all: &Key<i32>| {
            let own = text(own.setting().name).and_then(|text| text.parse().ok());
            own.unwrap_or_else(|| settings.get(all))
        };
        let deliveries =
            number(&own::GROUP_SHARE_DELIVERY_COUNT_LIMIT, &all::GROUP_SHARE_DELIVERY_COUNT_LIMIT);
        let records = number(
            &own::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS,
            &all::GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS,
        );
        let lock = number(
            &own::GROUP_SHARE_RECORD_LOCK_DURATION_MS,
            &all::GROUP_SHARE_RECORD_LOCK_DURATION_MS,
        );
        let millis = |name| {
            Duration::from_millis(text(name).and_then(|text| text.parse().ok()).unwrap_or_default())
        };
        let dead_letter_topic = text(own::GROUP_DEAD_LETTER_TOPIC.name).unwrap_or_default().trim();
        Self {
            dead_letter_topic: dead_letter_topic.to_owned(),
            copies_dead_records: text(own::GROUP_DEAD_LETTER_COPY.name) == Some("true"),
            limits: ShareLimits {
                deliveries: i16::try_from(deliveries).unwrap_or(i16::MAX),
                records: records.into(),
                release_delay: millis(own::GROUP_SHARE_RELEASE_DELAY_MS.name),
                release_delay_max: millis(own::GROUP_SHARE_RELEASE_DELAY_MAX_MS.name),
                is_ordered: text(own::GROUP_SHARE_ORDERING.name) == Some("key"),
                has_dead_letter_queue: !dead_letter_topic.is_empty(),
                lock: Duration::from_millis(u64::try_from(lock).unwrap_or_default()),
            },
            renews: text(own::GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE.setting().name) != Some("false"),
            is_paused: text(own::GROUP_SHARE_PAUSED.name) == Some("true"),
            isolation: match text(own::GROUP_SHARE_ISOLATION_LEVEL.setting().name) {
                Some("read_committed") => Isolation::ReadCommitted,
                _ => Isolation::ReadUncommitted,
            },
            reset: AutoOffsetReset::new(text(own::GROUP_SHARE_AUTO_OFFSET_RESET.setting().name)),
        }
    }
}

impl AutoOffsetReset {
    fn new(text: Option<&str>) -> Self {
        match text {
            Some("earliest") => Self::Earliest,
            Some(text) => {
                let period = text.strip_prefix("by_duration:");
                period.and_then(iso_duration_ms).map_or(Self::Latest, Self::ByDuration)
            }
            None => Self::Latest,
        }
    }
}
