//! The ranges in which groups may choose their own settings. They apply to changes: what a group
//! has stays.

use std::collections::BTreeMap;

use super::group_settings as own;
use super::setting::{Fallback, Key, Unit, settings};
use super::settings::Settings;
use super::topic_config::inherited;
use super::validator::Validator;
use super::value::Value;

settings! {
    /// The limits, which are settings of the broker.
    GROUP_LIMITS;

    GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.consumer.min.heartbeat.interval.ms",
        "The lowest consumer.heartbeat.interval.ms that can be set for a group." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.consumer.max.heartbeat.interval.ms",
        "The highest consumer.heartbeat.interval.ms that can be set for a group." {
            default: Fallback::Text("15000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.consumer.min.session.timeout.ms",
        "The lowest consumer.session.timeout.ms that can be set for a group." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.consumer.max.session.timeout.ms",
        "The highest consumer.session.timeout.ms that can be set for a group." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.share.min.heartbeat.interval.ms",
        "The lowest share.heartbeat.interval.ms that can be set for a group." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.share.max.heartbeat.interval.ms",
        "The highest share.heartbeat.interval.ms that can be set for a group." {
            default: Fallback::Text("15000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_SHARE_MIN_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.share.min.session.timeout.ms",
        "The lowest share.session.timeout.ms that can be set for a group." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_SHARE_MAX_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.share.max.session.timeout.ms",
        "The highest share.session.timeout.ms that can be set for a group." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.streams.min.heartbeat.interval.ms",
        "The lowest streams.heartbeat.interval.ms that can be set for a group." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.streams.max.heartbeat.interval.ms",
        "The highest streams.heartbeat.interval.ms that can be set for a group." {
            default: Fallback::Text("15000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.streams.min.session.timeout.ms",
        "The lowest streams.session.timeout.ms that can be set for a group." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.streams.max.session.timeout.ms",
        "The highest streams.session.timeout.ms that can be set for a group." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS: i32 = BrokerStatic(Same) "group.share.min.record.lock.duration.ms",
        "The lowest share.record.lock.duration.ms that can be set for a group." {
            default: Fallback::Text("15000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS: i32 = BrokerStatic(Same) "group.share.max.record.lock.duration.ms",
        "The highest share.record.lock.duration.ms that can be set for a group." {
            default: Fallback::Text("43200000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS: i32 = BrokerStatic(Same) "group.streams.min.task.offset.interval.ms",
        "The lowest streams.task.offset.interval.ms that can be set for a group." {
            default: Fallback::Text("15000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MAX_STANDBY_REPLICAS: i32 = BrokerStatic(Same) "group.streams.max.standby.replicas",
        "The highest streams.num.standby.replicas that can be set for a group." {
            default: Fallback::Text("2"),
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_MAX_WARMUP_REPLICAS: i32 = BrokerStatic(Same) "group.streams.max.warmup.replicas",
        "The highest streams.num.warmup.replicas that can be set for a group." {
            default: Fallback::Text("20"),
            validator: Validator::AtLeast(0),
        };
}

type Limit = Option<&'static Key<i32>>;

static RANGES: &[(&Key<i32>, Limit, Limit)] = &[
    (
        &own::GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS,
        Some(&GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS),
        Some(&GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS),
    ),
    (
        &own::GROUP_CONSUMER_SESSION_TIMEOUT_MS,
        Some(&GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS),
        Some(&GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS),
    ),
    (
        &own::GROUP_SHARE_HEARTBEAT_INTERVAL_MS,
        Some(&GROUP_SHARE_MIN_HEARTBEAT_INTERVAL_MS),
        Some(&GROUP_SHARE_MAX_HEARTBEAT_INTERVAL_MS),
    ),
    (
        &own::GROUP_SHARE_SESSION_TIMEOUT_MS,
        Some(&GROUP_SHARE_MIN_SESSION_TIMEOUT_MS),
        Some(&GROUP_SHARE_MAX_SESSION_TIMEOUT_MS),
    ),
    (
        &own::GROUP_STREAMS_HEARTBEAT_INTERVAL_MS,
        Some(&GROUP_STREAMS_MIN_HEARTBEAT_INTERVAL_MS),
        Some(&GROUP_STREAMS_MAX_HEARTBEAT_INTERVAL_MS),
    ),
    (
        &own::GROUP_STREAMS_SESSION_TIMEOUT_MS,
        Some(&GROUP_STREAMS_MIN_SESSION_TIMEOUT_MS),
        Some(&GROUP_STREAMS_MAX_SESSION_TIMEOUT_MS),
    ),
    (
        &own::GROUP_SHARE_RECORD_LOCK_DURATION_MS,
        Some(&GROUP_SHARE_MIN_RECORD_LOCK_DURATION_MS),
        Some(&GROUP_SHARE_MAX_RECORD_LOCK_DURATION_MS),
    ),
    (
        &own::GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS,
        Some(&GROUP_STREAMS_MIN_TASK_OFFSET_INTERVAL_MS),
        None,
    ),
    (&own::GROUP_STREAMS_NUM_STANDBY_REPLICAS, None, Some(&GROUP_STREAMS_MAX_STANDBY_REPLICAS)),
    (&own::GROUP_STREAMS_NUM_WARMUP_REPLICAS, None, Some(&GROUP_STREAMS_MAX_WARMUP_REPLICAS)),
];

/// Checks the settings that change. The broker's own default is always allowed.
pub(crate) fn check(
    settings: &Settings,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), String> {
    for (key, min, max) in RANGES {
        let changed = after.get(key.name).filter(|text| before.get(key.name) != Some(text));
        let Some(value) = changed.and_then(|text| text.parse::<i32>().ok()) else { continue };
        let too_low = min.filter(|min| value < settings.get(min)).map(|min| ("least", min));
        let too_high = max.filter(|max| value > settings.get(max)).map(|max| ("most", max));
        if let Some((side, limit)) = too_low.or(too_high)
            && inherited(settings, key.setting()).0 != Value::Int(value.into())
        {
            let (name, number) = (key.name, settings.get(limit));
            return Err(format!("{name} must be at {side} {number}, the broker's {}", limit.name));
        }
    }
    Ok(())
}
