//! The effective configuration of a topic, typed.

use std::collections::BTreeMap;
use std::time::Duration;

use super::own_settings::{TENANT_PACKING_ENABLE, TIER_COMPRESSION};
use super::registry::broker_setting;
use super::schema_validation::SchemaValidation;
use super::setting::{Key, Setting, Typed, Unit};
use super::settings::{ConfigSource, Settings};
use super::table_config::TableConfig;
use super::throttled_replicas::ThrottledReplicas;
use super::topic_settings as topic;
use super::value::Value;

/// `message.timestamp.type`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampType {
    /// Records keep the producer's timestamp.
    CreateTime,
    /// Records get the time at which the leader appended them.
    LogAppendTime,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CompressionType {
    /// Batches are stored as they were sent.
    Producer,
    /// Batches are stored uncompressed.
    Uncompressed,
    /// Batches are stored with gzip.
    Gzip,
    /// Batches are stored with snappy.
    Snappy,
    /// Batches are stored with lz4.
    Lz4,
    /// Batches are stored with zstd.
    Zstd,
}

/// The effective configuration of one topic: its overrides over the broker's defaults. `None`
/// stands for "no limit" everywhere.
#[derive(Debug, Clone, PartialEq)]
pub struct TopicConfig {
    /// `cleanup.policy` contains `delete`.
    pub cleanup_delete: bool,
    /// `cleanup.policy` contains `compact`: records without a key are refused.
    pub cleanup_compact: bool,
    /// Age at which segments are deleted.
    pub retention: Option<Duration>,
    /// Bytes per partition above which segments are deleted.
    pub retention_bytes: Option<u64>,
    /// Age at which uploaded segments leave the local disk.
    pub local_retention: Option<Duration>,
    /// Bytes per partition above which uploaded segments leave the local disk.
    pub local_retention_bytes: Option<u64>,
    /// The topic or its broker sets a local retention, in place of following the retention.
    pub has_local_retention: bool,
    /// Size at which a segment is sealed.
    pub segment_bytes: u32,
    /// Age at which a segment is sealed.
    pub segment_age: Duration,
    /// The most by which `segment_age` is shortened at random.
    pub segment_jitter: Duration,
    /// The largest batch that is accepted, header included.
    pub max_message_bytes: usize,
    /// The largest record that is accepted in a compressed batch. `None`: any.
    pub decompressed_record_max: Option<usize>,
    /// Whose timestamp records have.
    pub timestamp_type: TimestampType,
    /// How far a timestamp may be behind the clock. `None`: any.
    pub timestamp_before_max: Option<Duration>,
    /// How far a timestamp may be ahead of the clock. `None`: any.
    pub timestamp_after_max: Option<Duration>,
    /// The codec that batches are stored with.
    pub compression_type: CompressionType,
    /// `packing.enable`.
    pub packs: bool,
    /// `tenant.packing.enable`, if it is set.
    pub packs_for_tenants: Option<bool>,
    /// The topic is tiered, and this broker compresses the blocks of its objects.
    pub has_compressed_objects: bool,
    /// Replicas without which `acks=all` is refused.
    pub min_insync_replicas: usize,
    /// `replication.path` is `store`.
    pub replicates_through_store: bool,
    /// A replica that lacks acknowledged records may lead if there is no other.
    pub unclean_leader_election: bool,
    /// Sealed segments are uploaded and readable from the bucket. Needs a store and the
    /// topic's config.
    pub tiered: bool,
    /// The topic is tiered, or would be by its own config if this broker had a store.
    pub wants_store: bool,
    /// This broker has `tier.url`.
    pub has_store: bool,
    /// Uploaded data stays readable, but nothing new is uploaded.
    pub tier_copy_disabled: bool,
    /// Tiering was turned off for the topic: uploaded data is deleted.
    pub tier_discarded: bool,
    /// The local disks have the whole history as well.
    pub tier_local_copy: bool,
    /// Age at which a segment of a tiered topic is sealed for upload.
    pub tier_seal_max_age: Duration,
    /// Replicas that send less to those that catch up.
    pub leader_throttled: ThrottledReplicas,
    /// Replicas that receive less while they catch up.
    pub follower_throttled: ThrottledReplicas,
    /// The link that writes to the topic; empty if it did once.
    pub link: Option<String>,
    /// How long compaction keeps tombstones.
    pub delete_retention: Duration,
    /// The part of a log that was not compacted yet from which it is compacted.
    pub dirty_ratio_min: f64,
    /// How long a record stays uncompacted at least.
    pub compaction_lag_min: Duration,
    /// How long a record stays uncompacted at most. `None`: any time.
    pub compaction_lag_max: Option<Duration>,
    /// What produced records must match in the schema registry.
    pub schemas: SchemaValidation,
    /// Its Iceberg table.
    pub table: TableConfig,
}

impl TopicConfig {
    pub(super) fn new(settings: &Settings, overrides: &BTreeMap<String, String>) -> Self {
        let values = Values { settings, overrides };
        let policies = values.get(&topic::CLEANUP_POLICY);
        let has = |policy: &str| policies.iter().any(|p| p == policy);
        let (cleanup_delete, cleanup_compact) = (has("delete"), has("compact"));
        let retention = limit(values.get(&topic::RETENTION_MS)).filter(|_| cleanup_delete);
        let retention_bytes = limit(values.get(&topic::RETENTION_BYTES)).filter(|_| cleanup_delete);
        let local = |value: i64, whole| if value == -2 { whole } else { limit(value) };
        let local_retention = local(values.get(&topic::LOCAL_RETENTION_MS), retention);
        let local_retention_bytes =
            local(values.get(&topic::LOCAL_RETENTION_BYTES), retention_bytes);
        let wanted = values.get(&topic::REMOTE_STORAGE_ENABLE);
        let has_store = settings.tiering();
        Self {
            cleanup_delete,
            cleanup_compact,
            retention: retention.map(Duration::from_millis),
            retention_bytes,
            local_retention: local_retention.map(Duration::from_millis),
            local_retention_bytes,
            has_local_retention: values.get(&topic::LOCAL_RETENTION_MS) != -2
                || values.get(&topic::LOCAL_RETENTION_BYTES) != -2,
            segment_bytes: u32::try_from(values.get(&topic::SEGMENT_BYTES)).unwrap_or(u32::MAX),
            segment_age: duration(values.get(&topic::SEGMENT_MS)),
            segment_jitter: duration(values.get(&topic::SEGMENT_JITTER_MS)),
            max_message_bytes: usize::try_from(values.get(&topic::MAX_MESSAGE_BYTES)).unwrap_or(0),
            decompressed_record_max: record_max(values.get(&topic::MAX_DECOMPRESSED_MESSAGE_BYTES)),
            timestamp_type: timestamp_type(&values.get(&topic::MESSAGE_TIMESTAMP_TYPE)),
            timestamp_before_max: bound(values.get(&topic::MESSAGE_TIMESTAMP_BEFORE_MAX_MS)),
            timestamp_after_max: bound(values.get(&topic::MESSAGE_TIMESTAMP_AFTER_MAX_MS)),
            compression_type: compression_type(&values.get(&topic::COMPRESSION_TYPE)),
            packs: values.get(&topic::PACKING_ENABLE),
            packs_for_tenants: settings.get(&TENANT_PACKING_ENABLE),
            has_compressed_objects: wanted
                && has_store
                && settings.get(&TIER_COMPRESSION) == "zstd",
            replicates_through_store: values.get(&topic::REPLICATION_PATH) == "store",
            min_insync_replicas: usize::try_from(values.get(&topic::MIN_INSYNC_REPLICAS))
                .unwrap_or(1),
            unclean_leader_election: values.get(&topic::UNCLEAN_LEADER_ELECTION_ENABLE),
            tiered: wanted && has_store,
            wants_store: wanted
                && (has_store || overrides.contains_key(topic::REMOTE_STORAGE_ENABLE.name)),
            has_store,
            tier_copy_disabled: values.get(&topic::REMOTE_LOG_COPY_DISABLE),
            tier_discarded: !wanted && values.get(&topic::REMOTE_LOG_DELETE_ON_DISABLE),
            tier_local_copy: values.get(&topic::TIER_LOCAL_COPY),
            tier_seal_max_age: duration(values.get(&topic::TOPIC_TIER_SEAL_MAX_AGE)),
            leader_throttled: ThrottledReplicas::new(
                &values.get(&topic::LEADER_REPLICATION_THROTTLED_REPLICAS),
            ),
            follower_throttled: ThrottledReplicas::new(
                &values.get(&topic::FOLLOWER_REPLICATION_THROTTLED_REPLICAS),
            ),
            link: values.get(&topic::LINK_NAME),
            delete_retention: duration(values.get(&topic::DELETE_RETENTION_MS)),
            dirty_ratio_min: values.get(&topic::MIN_CLEANABLE_DIRTY_RATIO),
            compaction_lag_min: duration(values.get(&topic::MIN_COMPACTION_LAG_MS)),
            compaction_lag_max: bound(values.get(&topic::MAX_COMPACTION_LAG_MS)),
            schemas: SchemaValidation::new(&values),
            table: TableConfig::new(settings, &values),
        }
    }
}

impl TopicConfig {
    /// The link that writes to the topic now.
    pub fn active_link(&self) -> Option<&str> {
        self.link.as_deref().filter(|link| !link.is_empty())
    }

    /// Whether local data may be deleted once it is in the bucket.
    pub fn drops_local(&self) -> bool {
        self.tiered && !self.tier_local_copy
    }
}

/// A number that is negative for "no limit".
fn limit(value: i64) -> Option<u64> {
    u64::try_from(value).ok()
}

/// Milliseconds with the largest number for "no limit".
fn bound(ms: i64) -> Option<Duration> {
    (ms != i64::MAX).then(|| duration(ms))
}

/// A size with Kafka's largest value for "no limit".
fn record_max(bytes: i32) -> Option<usize> {
    let limited = i64::from(bytes) < topic::DECOMPRESSED_MESSAGE_BYTES_MAX;
    limited.then(|| usize::try_from(bytes).unwrap_or(0))
}

fn duration(ms: i64) -> Duration {
    Duration::from_millis(u64::try_from(ms).unwrap_or(0))
}

fn timestamp_type(text: &str) -> TimestampType {
    match text {
        "LogAppendTime" => TimestampType::LogAppendTime,
        _ => TimestampType::CreateTime,
    }
}

fn compression_type(text: &str) -> CompressionType {
    match text {
        "uncompressed" => CompressionType::Uncompressed,
        "gzip" => CompressionType::Gzip,
        "snappy" => CompressionType::Snappy,
        "lz4" => CompressionType::Lz4,
        "zstd" => CompressionType::Zstd,
        _ => CompressionType::Producer,
    }
}

pub(super) struct Values<'a> {
    settings: &'a Settings,
    pub(super) overrides: &'a BTreeMap<String, String>,
}

impl Values<'_> {
    pub(super) fn get<T: Typed>(&self, key: &Key<T>) -> T {
        let stored = self.overrides.get(key.name).and_then(|text| key.parse_kafka(text).ok());
        let value = stored.unwrap_or_else(|| inherited(self.settings, key).0);
        T::from_value(&value).expect("every default and every checked value is of its type")
    }
}

/// The value of a topic or group setting without an override: the first broker setting among the
/// synonyms with an explicit value, else the first default that is not null; in the unit of
/// `setting`.
pub(super) fn inherited(settings: &Settings, setting: &Setting) -> (Value, ConfigSource) {
    let mut default = None;
    for synonym in setting.synonyms {
        let broker = broker_setting(synonym).expect("a test looks every synonym up");
        let (value, source) = settings.effective(broker);
        if value == Value::Null {
            continue;
        }
        let value = converted(&value, broker.unit, setting.unit);
        if source != ConfigSource::Default {
            return (value, source);
        }
        default = default.or(Some((value, source)));
    }
    default.unwrap_or_else(|| (setting.default_value(&settings.machine()), ConfigSource::Default))
}

/// `value` in another unit. Negative numbers mean "no limit" in every unit of time.
pub(super) fn converted(value: &Value, from: Unit, to: Unit) -> Value {
    let (Value::Int(n), Some(from), Some(to)) = (value, from.milliseconds(), to.milliseconds())
    else {
        return value.clone();
    };
    if from == to {
        return value.clone();
    }
    if *n < 0 { Value::Int(-1) } else { Value::Int(n.saturating_mul(from) / to) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry;
    use crate::{Loader, Machine, Profile};

    fn settings(profile: Profile, assignments: &[&str]) -> Settings {
        let mut loader = Loader::new(profile, Machine::default());
        for assignment in assignments {
            loader.set(assignment).unwrap();
        }
        loader.finish().unwrap()
    }

    fn topic(settings: &Settings, overrides: &[(&str, &str)]) -> TopicConfig {
        let pairs = overrides.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned()));
        settings.topic(&pairs.collect())
    }

    #[test]
    fn topic_defaults_are_the_documented_ones() {
        let server = Settings::defaults(Profile::Server);
        for setting in topic::TOPIC {
            let documented = setting.default_value(&Machine::default());
            assert_eq!(inherited(&server, setting).0, documented, "{}", setting.name);
        }
        for setting in crate::group_settings::GROUP {
            let documented = setting.default_value(&Machine::default());
            assert_eq!(inherited(&server, setting).0, documented, "{}", setting.name);
        }
    }

    #[test]
    fn every_setting_reads_as_its_type() {
        for profile in [Profile::Server, Profile::Dev] {
            let settings = Settings::defaults(profile);
            let config = topic(&settings, &[]);
            assert_eq!(config.retention, Some(Duration::from_secs(7 * 86_400)));
            assert_eq!(config.retention_bytes, None);
            assert_eq!(config.timestamp_before_max, None);
            assert_eq!(config.timestamp_after_max, Some(Duration::from_secs(3600)));
            assert_eq!(config.min_insync_replicas, 1);
            assert_eq!(config.segment_bytes, 1 << 30);
            for setting in registry::broker_settings() {
                let (value, _) = settings.effective(setting);
                let text = value.text();
                if let Some(text) = text {
                    assert_eq!(setting.parse_kafka(&text).unwrap(), value, "{}", setting.name);
                }
            }
        }
    }

    #[test]
    fn retention_comes_from_the_finest_unit_that_is_set() {
        let retention = |assignments: &[&str]| {
            topic(&settings(Profile::Server, assignments), &[]).retention.map(|d| d.as_secs())
        };
        assert_eq!(retention(&["log.retention.hours=2"]), Some(7200));
        assert_eq!(retention(&["log.retention.hours=2", "log.retention.minutes=3"]), Some(180));
        assert_eq!(retention(&["log.retention.minutes=3", "log.retention.ms=5000"]), Some(5));
        assert_eq!(retention(&["log.retention.hours=-1"]), None);
        assert_eq!(retention(&["log.retention.ms=-1", "log.retention.hours=5"]), None);
    }

    #[test]
    fn local_retention_follows_retention_unless_set() {
        let server = Settings::defaults(Profile::Server);
        let config = topic(&server, &[("retention.ms", "5000"), ("retention.bytes", "77")]);
        assert_eq!(config.local_retention, Some(Duration::from_secs(5)));
        assert_eq!(config.local_retention_bytes, Some(77));
        let config =
            topic(&server, &[("local.retention.ms", "-1"), ("local.retention.bytes", "9")]);
        assert_eq!((config.local_retention, config.local_retention_bytes), (None, Some(9)));
        let dev = settings(Profile::Dev, &["tier.url=t"]);
        assert_eq!(topic(&dev, &[]).local_retention_bytes, Some(256 << 20));
    }

    #[test]
    fn retention_acts_on_a_compacted_topic_only_if_it_deletes_as_well() {
        let dev = settings(Profile::Dev, &["tier.url=t"]);
        assert!(topic(&dev, &[]).tiered);
        for (policy, retention) in [("compact", None), ("compact,delete", Some(1))] {
            let config = topic(&dev, &[("cleanup.policy", policy), ("retention.ms", "1")]);
            assert!(config.cleanup_compact && config.tiered, "{policy}");
            assert_eq!(config.retention, retention.map(Duration::from_millis));
            assert_eq!(config.local_retention, config.retention);
        }
        let forever = topic(&dev, &[("cleanup.policy", "")]);
        assert_eq!((forever.retention, forever.tiered), (None, true));
    }

    #[test]
    fn tiering_needs_a_store() {
        let without = Settings::defaults(Profile::Dev);
        assert!(!topic(&without, &[("remote.storage.enable", "true")]).tiered);
        let server = settings(Profile::Server, &["tier.url=s3://b"]);
        assert!(!topic(&server, &[]).tiered);
        assert!(topic(&server, &[("remote.storage.enable", "true")]).tiered);
        let by_default =
            settings(Profile::Server, &["tier.url=s3://b", "tier.default.enable=true"]);
        assert!(topic(&by_default, &[]).tiered);
        assert!(!topic(&by_default, &[("remote.storage.enable", "false")]).tiered);
    }
}
