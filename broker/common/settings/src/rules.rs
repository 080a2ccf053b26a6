//! Rules between several settings of one topic, checked whenever a topic's overrides change.

use std::collections::BTreeMap;

use super::own_settings::{CLUSTER_LISTENER, REPLICATION_STORE_URL, TIER_URL};
use super::registry::{nearest, topic_setting};
use super::setting::{Key, Setting, Typed};
use super::settings::Settings;
use super::table_config::{PartitionField, TableMode};
use super::topic_config::inherited;
use super::topic_settings as topic;

/// Why a topic's overrides are refused, in Kafka's words.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Refused(pub String);

/// Checks the overrides of a topic that is created (`before` is none) or changed: every name,
/// every value, and the rules between them.
///
/// # Errors
/// The first violation.
pub fn check_topic(
    settings: &Settings,
    before: Option<&BTreeMap<String, String>>,
    after: &BTreeMap<String, String>,
) -> Result<(), Refused> {
    check(settings, settings.tiering(), before, after)
}

/// As [`check_topic`] for a new topic, in a cluster that `has_store` even if this broker lacks it.
///
/// # Errors
/// The first violation.
pub fn check_new_topic(
    settings: &Settings,
    has_store: bool,
    overrides: &BTreeMap<String, String>,
) -> Result<(), Refused> {
    check(settings, has_store, None, overrides)
}

fn check(
    settings: &Settings,
    has_store: bool,
    before: Option<&BTreeMap<String, String>>,
    after: &BTreeMap<String, String>,
) -> Result<(), Refused> {
    for (name, text) in after {
        let setting = topic_setting(name).ok_or_else(|| unknown_topic_setting(name))?;
        setting.parse_kafka(text).map_err(|invalid| Refused(invalid.to_string()))?;
    }
    // Otherwise anybody who may create a topic could have a link fill it.
    let link = topic::LINK_NAME.name;
    if after.get(link) != before.and_then(|before| before.get(link)) {
        return refuse(format!("{link} is read-only: only `strandline link` changes it"));
    }
    let values = Values { settings, overrides: after };
    compaction(&values)?;
    let was_tiered = before.is_some_and(|before| settings.topic(before).wants_store);
    // While a bucket is added to one broker after another, the others still change its topics.
    tiering(&values, has_store || was_tiered)?;
    table(&values)?;
    replication_path(&values, before)?;
    if was_tiered {
        disabling(&values)?;
    }
    Ok(())
}

/// Enables tiering in the overrides of a new topic if the cluster `has_store` and no setting says
/// otherwise. The choice is stored on the topic, so that brokers with other settings or an older
/// version agree on it.
pub fn tier_by_default(
    settings: &Settings,
    has_store: bool,
    overrides: &mut BTreeMap<String, String>,
) {
    if has_store && settings.is_tier_default_unset() {
        let name = topic::REMOTE_STORAGE_ENABLE.name.to_owned();
        overrides.entry(name).or_insert_with(|| "true".to_owned());
    }
}

/// The overrides in the canonical spelling for storage. They have passed [`check_topic`].
pub fn canonical_topic(overrides: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let canonical = |(name, text): (&String, &String)| {
        let value = topic_setting(name)?.parse_kafka(text).ok()?;
        Some((name.clone(), value.to_string()))
    };
    overrides.iter().filter_map(canonical).collect()
}

/// Kafka's message for an unknown topic config, with a suggestion.
pub fn unknown_topic_setting(name: &str) -> Refused {
    let names = topic::TOPIC.iter().map(|setting| setting.name);
    let hint = nearest(name, names).map(|near| format!(" (did you mean {near}?)"));
    Refused(format!("Unknown topic config name: {name}{}", hint.unwrap_or_default()))
}

struct Values<'a> {
    settings: &'a Settings,
    overrides: &'a BTreeMap<String, String>,
}

impl Values<'_> {
    fn get<T: Typed>(&self, key: &Key<T>) -> T {
        let setting: &Setting = key;
        let own = self.overrides.get(key.name).and_then(|text| key.parse_kafka(text).ok());
        let value = own.unwrap_or_else(|| inherited(self.settings, setting).0);
        T::from_value(&value).expect("every default and every checked value is of its type")
    }

    fn sets(&self, key: &Setting) -> bool {
        self.overrides.contains_key(key.name)
    }
}

fn refuse<T>(text: impl Into<String>) -> Result<T, Refused> {
    Err(Refused(text.into()))
}

fn compaction(values: &Values<'_>) -> Result<(), Refused> {
    let min = values.get(&topic::MIN_COMPACTION_LAG_MS);
    let max = values.get(&topic::MAX_COMPACTION_LAG_MS);
    if min > max {
        return refuse(format!(
            "conflict topic config setting {} ({min}) > {} ({max})",
            topic::MIN_COMPACTION_LAG_MS.name,
            topic::MAX_COMPACTION_LAG_MS.name
        ));
    }
    Ok(())
}

/// Only a change is refused, so that a restored topic can be configured without the bucket. A
/// standalone broker replicates nothing, and accepts the configs of a cluster's topics.
fn replication_path(
    values: &Values<'_>,
    before: Option<&BTreeMap<String, String>>,
) -> Result<(), Refused> {
    let path = &topic::REPLICATION_PATH;
    let is_changed = values.overrides.get(path.name) != before.and_then(|it| it.get(path.name));
    let lacks_store = values.settings.get(&REPLICATION_STORE_URL).is_none()
        && values.settings.get(&CLUSTER_LISTENER).is_some();
    if is_changed && lacks_store && values.get(path) == "store" {
        return refuse(
            "replication.path=store needs a bucket: set replication.store.url on all brokers",
        );
    }
    Ok(())
}

fn table(values: &Values<'_>) -> Result<(), Refused> {
    let config = values.settings.topic(values.overrides);
    let Some(mode) = config.table.mode else { return Ok(()) };
    if values.settings.get(&TIER_URL).is_none_or(|url| matches!(url.trim(), "memory" | "memory:")) {
        return refuse("table.mode needs an object store: set tier.url on the brokers");
    }
    if config.table.is_debezium && mode != TableMode::Schema {
        return refuse("table.envelope needs table.mode=schema");
    }
    if !config.table.is_upsert && (config.table.has_topic_keys || config.table.writes_deletes) {
        return refuse("table.upsert.scope and table.upsert.deletes need table.upsert=true");
    }
    let has_key_rules = config.table.has_mixed_keys
        || !config.table.ignored_fields.is_empty()
        || !config.table.renamed_fields.is_empty();
    if has_key_rules && !(config.table.has_topic_keys && config.table.decodes_keys) {
        return refuse(
            "table.upsert.ignored.fields, table.upsert.renamed.fields and table.upsert.mixed.keys \
             need table.upsert.scope=topic and table.key.decode=true",
        );
    }
    if config.table.is_debezium && config.table.has_mixed_keys {
        return refuse("table.envelope does not support table.upsert.mixed.keys");
    }
    if !config.table.is_debezium && config.table.orders_by_time.is_some() {
        return refuse("table.upsert.order needs table.envelope=debezium");
    }
    if config.table.is_upsert {
        if !config.cleanup_compact {
            return refuse(
                "table.upsert and table.envelope need a topic with cleanup.policy=compact",
            );
        }
        let partitioning = values.overrides.get(topic::TABLE_PARTITION_BY.name);
        if partitioning.is_some_and(|by| by != "none") || config.table.retention.is_some() {
            return refuse(
                "table.upsert does not support table.partition.by and table.retention.ms",
            );
        }
    }
    let is_raw_column =
        |of: &PartitionField| ["timestamp", "partition", "offset", "key"].contains(&&*of.column);
    if mode == TableMode::Raw
        && (config.table.decodes_keys || !config.table.partition_by.iter().all(is_raw_column))
    {
        return refuse(
            "table.mode=raw decodes nothing: it does not support table.key.decode, and can be \
             partitioned only by timestamp, partition, offset and key",
        );
    }
    Ok(())
}

/// Kafka's rules for tiered topics. A topic that is tiered only by the cluster's default need not
/// follow them: it is not tiered where they fail.
fn tiering(values: &Values<'_>, has_store: bool) -> Result<(), Refused> {
    if !values.sets(&topic::REMOTE_STORAGE_ENABLE) || !values.get(&topic::REMOTE_STORAGE_ENABLE) {
        return Ok(());
    }
    if !has_store {
        return refuse(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured \
             with remote log storage.",
        );
    }
    let copy_disabled = values.get(&topic::REMOTE_LOG_COPY_DISABLE);
    for (local, whole) in [
        (&topic::LOCAL_RETENTION_MS, &topic::RETENTION_MS),
        (&topic::LOCAL_RETENTION_BYTES, &topic::RETENTION_BYTES),
    ] {
        local_retention(values, local, whole, copy_disabled)?;
    }
    Ok(())
}

fn local_retention(
    values: &Values<'_>,
    local: &Key<i64>,
    whole: &Key<i64>,
    copy_disabled: bool,
) -> Result<(), Refused> {
    // A default of the cluster does not bind topics without an override.
    if !values.sets(local) {
        return Ok(());
    }
    let (local_value, whole_value) = (values.get(local), values.get(whole));
    let invalid = |why: &str| {
        refuse(format!("Invalid value {local_value} for configuration {}: {why}", local.name))
    };
    if copy_disabled && local_value != -2 && local_value != whole_value {
        return invalid(&format!(
            "{} must be equal to the {} or -2 if remote.log.copy.disable is true",
            local.name, whole.name
        ));
    }
    if whole_value != -1 && local_value != -2 {
        if local_value == -1 {
            return invalid(&format!(
                "Value must not be -1 as {} value is set as {whole_value}.",
                whole.name
            ));
        }
        if local_value > whole_value {
            return invalid(&format!(
                "Value must not be more than property: {} value.",
                whole.name
            ));
        }
    }
    Ok(())
}

fn disabling(after: &Values<'_>) -> Result<(), Refused> {
    let turned_off = !after.get(&topic::REMOTE_STORAGE_ENABLE);
    if turned_off && !after.get(&topic::REMOTE_LOG_DELETE_ON_DISABLE) {
        return refuse(
            "It is invalid to disable remote storage without deleting remote data. If you want to \
             keep the remote data and turn to read only, please set \
             `remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable \
             remote storage and delete all remote data, please set \
             `remote.storage.enable=false,remote.log.delete.on.disable=true`.",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Loader, Machine, Profile};

    fn settings(assignments: &[&str]) -> Settings {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        for assignment in assignments {
            loader.set(assignment).unwrap();
        }
        loader.finish().unwrap()
    }

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect()
    }

    /// Every check of single and combined values, with the message.
    #[test]
    fn refusals_speak_as_kafka_does() {
        let plain = settings(&[]);
        let cases: &[(&[(&str, &str)], &str)] = &[
            (
                &[("retention.mss", "1")],
                "Unknown topic config name: retention.mss (did you mean retention.ms?)",
            ),
            (&[("table.mode", "raw")], "table.mode needs an object store"),
            (&[("table.name", "Orders")], "lower-case letters"),
            (&[("link.name", "old")], "link.name is read-only"),
            (&[("confluent.tier.enable", "1")], "Unknown topic config name: confluent.tier.enable"),
            (
                &[("retention.ms", "-2")],
                "Invalid value -2 for configuration retention.ms: Value must be at least -1",
            ),
            (
                &[("retention.ms", "1h")],
                "Invalid value 1h for configuration retention.ms: Not a number of type LONG",
            ),
            (&[("retention.ms", "")], "Not a number of type LONG"),
            (&[("segment.bytes", "1000")], "Value must be at least 1048576"),
            (&[("segment.bytes", "4294967296")], "Not a number of type INT"),
            (&[("segment.ms", "0")], "Value must be at least 1"),
            (&[("cleanup.policy", "erase")], "String must be one of: compact, delete"),
            (&[("cleanup.policy", "delete,delete")], "List has the value delete twice"),
            (&[("compression.type", "lzma")], "String must be one of: uncompressed, zstd"),
            (&[("compression.gzip.level", "0")], "Value must be -1 or between 1 and 9"),
            (&[("compression.lz4.level", "18")], "Value must be no more than 17"),
            (&[("compression.zstd.level", "23")], "Value must be no more than 22"),
            (&[("min.insync.replicas", "0")], "Value must be at least 1"),
            (&[("min.cleanable.dirty.ratio", "1.1")], "Value must be no more than 1.0"),
            (&[("min.cleanable.dirty.ratio", "NaN")], "Not a number of type DOUBLE"),
            (
                &[("message.timestamp.type", "createtime")],
                "must be one of: CreateTime, LogAppendTime",
            ),
            (&[("preallocate", "yes")], "Expected value to be either true or false"),
            (&[("leader.replication.throttled.replicas", "1-2")], "[partitionId]:[brokerId]"),
            (&[("local.retention.ms", "-3")], "Value must be at least -2"),
            (&[("max.message.bytes", "-1")], "Value must be at least 0"),
            (
                &[("min.compaction.lag.ms", "9"), ("max.compaction.lag.ms", "8")],
                "min.compaction.lag.ms (9) > max.compaction.lag.ms (8)",
            ),
            (&[("remote.storage.enable", "true")], "Tiered Storage functionality is disabled"),
        ];
        for (overrides, expected) in cases {
            let refused = check_topic(&plain, None, &map(overrides)).unwrap_err().to_string();
            assert!(refused.contains(expected), "{overrides:?}: {refused}");
        }
        let accepted: &[(&str, &str)] = &[
            ("cleanup.policy", "compact,delete"),
            ("leader.replication.throttled.replicas", "*"),
            ("follower.replication.throttled.replicas", "0:1,1:2"),
            ("local.retention.ms", "99999999999"),
            ("flush.messages", "10000"),
        ];
        check_topic(&plain, None, &map(accepted)).unwrap();
    }

    #[test]
    fn tiered_topics_follow_the_rules_of_kafka() {
        let store = settings(&["tier.url=/t"]);
        let tiered = |more: &[(&str, &str)]| {
            let mut overrides = map(more);
            overrides.insert("remote.storage.enable".to_owned(), "true".to_owned());
            check_topic(&store, None, &overrides).map_err(|refused| refused.to_string())
        };
        tiered(&[]).unwrap();
        // Unlike Kafka, which has no compaction there.
        tiered(&[("cleanup.policy", "compact")]).unwrap();
        tiered(&[("local.retention.ms", "1"), ("retention.ms", "2")]).unwrap();
        tiered(&[("local.retention.ms", "-1"), ("retention.ms", "-1")]).unwrap();
        let cases: &[(&[(&str, &str)], &str)] = &[
            (
                &[("local.retention.ms", "3"), ("retention.ms", "2")],
                "must not be more than property: retention.ms",
            ),
            (&[("local.retention.ms", "-1")], "must not be -1 as retention.ms value is set"),
            (
                &[("local.retention.bytes", "5"), ("retention.bytes", "4")],
                "must not be more than property: retention.bytes",
            ),
            (
                &[("remote.log.copy.disable", "true"), ("local.retention.ms", "1")],
                "must be equal to the retention.ms or -2",
            ),
        ];
        for (overrides, expected) in cases {
            let refused = tiered(overrides).unwrap_err();
            assert!(refused.contains(expected), "{overrides:?}: {refused}");
        }
    }

    #[test]
    fn turning_tiering_off_must_say_that_data_goes() {
        let store = settings(&["tier.url=/t", "tier.default.enable=true"]);
        let off = map(&[("remote.storage.enable", "false")]);
        let refused = check_topic(&store, Some(&map(&[])), &off).unwrap_err();
        assert!(refused.0.starts_with("It is invalid to disable remote storage"));
        let mut meant = off.clone();
        meant.insert("remote.log.delete.on.disable".to_owned(), "true".to_owned());
        check_topic(&store, Some(&map(&[])), &meant).unwrap();
        check_topic(&store, None, &off).unwrap();
        check_topic(&store, Some(&off), &off).unwrap();
        let compact = map(&[("cleanup.policy", "compact")]);
        check_topic(&store, None, &compact).unwrap();
    }
}
