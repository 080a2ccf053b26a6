//! The settings of a topic: Kafka's 37, and our own.

use std::time::Duration;

use super::schema_validation::NameStrategy;
use super::setting::{Acting, Fallback, Unit, settings};
use super::table_config;
use super::validator::Validator;
use super::value::Value;

/// The largest value of `max.decompressed.message.bytes`, which sets no limit.
pub(super) const DECOMPRESSED_MESSAGE_BYTES_MAX: i64 = 2_147_483_639;

/// What most changes mean for stored data.
pub(super) const UNCHANGED: &str = "stored data is not affected.";

const NOT_CHECKED: &str = "stored records are not checked again.";

const NEW_ROWS_ONLY: &str = "rows that are in the table stay as they are.";

const NAME_STRATEGY: Validator =
    Validator::Rule("TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy", |value| {
        let strategy = value.text().and_then(|name| NameStrategy::of_class(&name));
        strategy.map(drop).ok_or_else(|| {
            "TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy is expected"
                .to_owned()
        })
    });

const FOREVER: &str = "9223372036854775807";

/// Values of `cleanup.policy`.
pub(super) const CLEANUP_POLICIES: &[&str] = &["compact", "delete"];
/// Values of `compression.type`.
pub(super) const COMPRESSION_TYPES: &[&str] =
    &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];
/// Values of `message.timestamp.type`.
pub(super) const TIMESTAMP_TYPES: &[&str] = &["CreateTime", "LogAppendTime"];

pub(super) const REPLICATION_PATHS: Validator = Validator::OneOf(&["direct", "store"]);

const GZIP_LEVEL: Validator = Validator::Rule("-1, or 1 to 9", |value| match value.as_int() {
    Some(-1 | 1..=9) => Ok(()),
    _ => Err("Value must be -1 or between 1 and 9".to_owned()),
});

/// `*`, or a list of `partition:broker`.
const THROTTLED_REPLICAS: Validator =
    Validator::Rule("* or partition:broker,...", |value| match value {
        Value::List(items) if items.len() == 1 && items[0] == "*" => Ok(()),
        Value::List(items) => {
            let is_pair = |item: &String| {
                let parts: Vec<_> = item.split(':').collect();
                parts.len() == 2 && parts.iter().all(|part| part.parse::<u32>().is_ok())
            };
            if items.iter().all(is_pair) {
                return Ok(());
            }
            Err("[partitionId]:[brokerId],[partitionId]:[brokerId],... or * is expected".to_owned())
        }
        _ => Err("must be a list".to_owned()),
    });

pub(super) const ZONES: Validator = Validator::Rule("at most 8 zones", |value| match value {
    Value::List(zones) if zones.len() <= 8 => Ok(()),
    _ => Err("at most 8 zones are expected".to_owned()),
});

settings! {
    TOPIC;

    CLEANUP_POLICY: Vec<String> = Topic "cleanup.policy",
        "What happens to old records: `delete` removes segments by the retention settings, `compact` keeps \
         the last record of every key and refuses records without one; an empty list keeps everything." {
            default: Fallback::Text("delete"),
            validator: Validator::ListOf(CLEANUP_POLICIES, true),
            synonyms: &["log.cleanup.policy"],
            stored_data: "with `compact`, the next pass removes records that are superseded by a later \
                 record with the same key, and records without a key. With `delete`, the next \
                 check removes segments beyond the retention, even if they hold the latest record \
                 of a key. Removed records cannot be recovered.",
        };
    COMPRESSION_GZIP_LEVEL: i32 = Topic "compression.gzip.level",
        "The level used when the broker compresses with gzip; -1 is the codec's own default." {
            default: Fallback::Text("-1"),
            validator: GZIP_LEVEL,
            acting: Acting::Stored,
        };
    COMPRESSION_LZ4_LEVEL: i32 = Topic "compression.lz4.level",
        "The level used when the broker compresses with lz4." {
            default: Fallback::Text("9"),
            validator: Validator::Between(1, 17),
            acting: Acting::Stored,
        };
    COMPRESSION_TYPE: String = Topic "compression.type",
        "The codec of the stored batches. `producer` keeps the codec of the producer." {
            default: Fallback::Text("producer"),
            validator: Validator::OneOf(COMPRESSION_TYPES),
            synonyms: &["compression.type"],
            stored_data: "batches keep their codec, even when they are compacted.",
        };
    COMPRESSION_ZSTD_LEVEL: i32 = Topic "compression.zstd.level",
        "The level used when the broker compresses with zstd." {
            default: Fallback::Text("3"),
            validator: Validator::Between(-131_072, 22),
            acting: Acting::Stored,
        };
    DELETE_RETENTION_MS: i64 = Topic "delete.retention.ms",
        "How long a compacted topic keeps tombstones after they were compacted." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            synonyms: &["log.cleaner.delete.retention.ms"],
            stored_data: "tombstones that were already compacted keep their original deletion time.",
        };
    ERRORS_DEADLETTERQUEUE_GROUP_ENABLE: bool = Topic "errors.deadletterqueue.group.enable",
        "Whether share groups may use this topic as their dead-letter queue." {
            default: Fallback::Text("false"),
            stored_data: "existing dead letters are kept; new ones wait while it is disabled.",
        };
    FILE_DELETE_DELAY_MS: i64 = Topic "file.delete.delay.ms",
        "In Kafka, the time between dropping a segment and removing its file. Strandline's \
         journal recycles files as soon as no reader holds them, so this has no effect." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            acting: Acting::Stored,
        };
    FLUSH_MESSAGES: i64 = Topic "flush.messages",
        "Records between two flushes. Every acknowledged record is on stable storage here, so this has no \
         effect." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(1),
            acting: Acting::Stored,
        };
    FLUSH_MS: i64 = Topic "flush.ms",
        "Time between two flushes. Every acknowledged record is on stable storage here, so this has no \
         effect." {
            default: Fallback::Text(FOREVER),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            acting: Acting::Stored,
        };
    FOLLOWER_REPLICATION_THROTTLED_REPLICAS: Vec<String> =
        Topic "follower.replication.throttled.replicas",
        "Replicas for which follower.replication.throttled.rate limits what they receive while they catch up, as \
         partition:broker, or * for all." {
            default: Fallback::Text(""),
            validator: THROTTLED_REPLICAS,
            stored_data: UNCHANGED,
        };
    INDEX_INTERVAL_BYTES: i32 = Topic "index.interval.bytes",
        "In Kafka, the bytes between two entries of the offset index. Strandline's journal has \
         one index entry per run and file, so this has no effect." {
            default: Fallback::Text("4096"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
            acting: Acting::Stored,
        };
    LEADER_REPLICATION_THROTTLED_REPLICAS: Vec<String> =
        Topic "leader.replication.throttled.replicas",
        "Replicas for which leader.replication.throttled.rate limits what they send to those that catch up, as \
         partition:broker, or * for all." {
            default: Fallback::Text(""),
            validator: THROTTLED_REPLICAS,
            stored_data: UNCHANGED,
        };
    LEADER_ZONES: Vec<String> = Topic "leader.zones",
        "The zones (broker.rack) in which the leaders should be, the most preferred first. If none \
         of them has an in-sync replica, any other zone leads. Empty for no preference." {
            default: Fallback::Text(""),
            validator: ZONES,
            synonyms: &["default.leader.zones"],
            stored_data: "with balancer.enable, replicas move to the listed zones that have none.",
        };
    LOCAL_RETENTION_BYTES: i64 = Topic "local.retention.bytes",
        "Bytes per partition of a tiered topic that are kept on the local disk after upload. -2 \
         uses retention.bytes, and -1 keeps everything. Lowering it removes the excess from the \
         disk; the data stays readable from the bucket. Raising it does not download data \
         again; use `strandline tier home` for that." {
            default: Fallback::Text("-2"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(-2),
            synonyms: &["log.local.retention.bytes"],
            stored_data: "the next check removes uploaded segments beyond it from the local disk. Raising \
                 it does not download segments again.",
        };
    LOCAL_RETENTION_MS: i64 = Topic "local.retention.ms",
        "How long records of a tiered topic are kept on the local disk once uploaded. -2 uses \
         retention.ms, and -1 keeps everything. Lowering it removes older records from the disk; \
         they stay readable from the bucket. Raising it does not download data again; use \
         `strandline tier home` for that." {
            default: Fallback::Text("-2"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(-2),
            synonyms: &["log.local.retention.ms"],
            stored_data: "the next check removes uploaded segments beyond it from the local disk. Raising \
                 it does not download segments again.",
        };
    MAX_COMPACTION_LAG_MS: i64 = Topic "max.compaction.lag.ms",
        "The longest time a record of a compacted topic stays uncompacted." {
            default: Fallback::Text(FOREVER),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["log.cleaner.max.compaction.lag.ms"],
            stored_data: "records that are older than the new value are compacted next.",
        };
    MAX_DECOMPRESSED_MESSAGE_BYTES: i32 = Topic "max.decompressed.message.bytes",
        "The largest record that is accepted in a compressed batch, in bytes after decompression. \
         Batches are decompressed to check it, unless it is the default, which sets no limit." {
            default: Fallback::Text("2147483639"),
            unit: Unit::Bytes,
            validator: Validator::Between(1, DECOMPRESSED_MESSAGE_BYTES_MAX),
            synonyms: &["max.decompressed.message.bytes"],
            stored_data: "stored batches are kept and stay readable, even if they exceed the new limit.",
        };
    MAX_MESSAGE_BYTES: i32 = Topic "max.message.bytes",
        "The largest record batch that is accepted, as the producer sent it, with its header. A batch can \
         never be larger than 128 MiB; the broker warns about a higher value." {
            default: Fallback::Text("1048588"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
            synonyms: &["message.max.bytes"],
            stored_data: "stored batches are kept and stay readable, even if they exceed the new limit.",
        };
    MESSAGE_TIMESTAMP_AFTER_MAX_MS: i64 = Topic "message.timestamp.after.max.ms",
        "How far a record's timestamp may be ahead of the broker's clock. Not checked with \
         LogAppendTime." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            synonyms: &["log.message.timestamp.after.max.ms"],
            stored_data: UNCHANGED,
        };
    MESSAGE_TIMESTAMP_BEFORE_MAX_MS: i64 = Topic "message.timestamp.before.max.ms",
        "How far a record's timestamp may be behind the broker's clock. Not checked with \
         LogAppendTime." {
            default: Fallback::Text(FOREVER),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            synonyms: &["log.message.timestamp.before.max.ms"],
            stored_data: UNCHANGED,
        };
    MESSAGE_TIMESTAMP_TYPE: String = Topic "message.timestamp.type",
        "Whether records keep the producer's timestamp (CreateTime) or get the time at which \
         the leader appended them (LogAppendTime)." {
            default: Fallback::Text("CreateTime"),
            validator: Validator::OneOf(TIMESTAMP_TYPES),
            synonyms: &["log.message.timestamp.type"],
            stored_data: "records keep the timestamps that they have.",
        };
    MIN_CLEANABLE_DIRTY_RATIO: f64 = Topic "min.cleanable.dirty.ratio",
        "The ratio of uncompacted data at which a partition is compacted." {
            default: Fallback::Text("0.5"),
            validator: Validator::BetweenDouble(0.0, 1.0),
            synonyms: &["log.cleaner.min.cleanable.ratio"],
            stored_data: "partitions that have reached the new ratio are compacted next.",
        };
    MIN_COMPACTION_LAG_MS: i64 = Topic "min.compaction.lag.ms",
        "The shortest time a record of a compacted topic stays uncompacted." {
            default: Fallback::Text("0"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            synonyms: &["log.cleaner.min.compaction.lag.ms"],
            stored_data: "records that are younger than the new value are not compacted yet. Data that is \
                 already compacted is not affected.",
        };
    MIN_INSYNC_REPLICAS: i32 = Topic "min.insync.replicas",
        "Minimum number of in-sync replicas for a produce request with acks=all." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(1),
            synonyms: &["min.insync.replicas"],
            stored_data: UNCHANGED,
        };
    PREALLOCATE: bool = Topic "preallocate",
        "In Kafka: whether a new segment's file is allocated in full. Strandline's journal always \
         is, so this has no effect." {
            default: Fallback::Text("false"),
            acting: Acting::Stored,
        };
    REMOTE_COPY_LAG_BYTES: i64 = Topic "remote.copy.lag.bytes",
        "In Kafka, the bytes of newer data from which a sealed segment may be uploaded. Here \
         every sealed segment is uploaded at once, so this has no effect." {
            default: Fallback::Text("-1"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(-1),
            acting: Acting::Stored,
        };
    REMOTE_COPY_LAG_MS: i64 = Topic "remote.copy.lag.ms",
        "In Kafka, the age from which a sealed segment may be uploaded. Here every sealed segment \
         is uploaded at once, so this has no effect." {
            default: Fallback::Text("0"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(-1),
            acting: Acting::Stored,
        };
    REMOTE_LOG_COPY_DISABLE: bool = Topic "remote.log.copy.disable",
        "Stops uploads. Uploaded data stays readable and is retained as before; new data is on \
         the local disks only. When it is set to false again, the backlog is uploaded." {
            default: Fallback::Text("false"),
            stored_data: "uploaded segments stay, and stay readable.",
        };
    REMOTE_LOG_DELETE_ON_DISABLE: bool = Topic "remote.log.delete.on.disable",
        "Must be true when remote.storage.enable is turned off. The topic's objects are then \
         deleted, including records that are on no local disk. It has no effect while the topic \
         is tiered." {
            default: Fallback::Text("false"),
            stored_data: "stored data is kept until remote.storage.enable is turned off.",
        };
    REMOTE_STORAGE_ENABLE: bool = Topic "remote.storage.enable",
        "Whether sealed segments are uploaded to the bucket. When it is turned on, the \
         whole log is uploaded. When it is turned off, the log start moves to the oldest record \
         on any replica's local disk, every replica copies the records that it lacks from there \
         on, and only then are the objects deleted. Older records are deleted, unless the topic \
         is compacted or has tier.local.copy; in those cases all records are downloaded to the \
         local disks. To keep all records, run `strandline tier home` first." {
            default: Fallback::Text("false"),
            synonyms: &["tier.default.enable"],
            stored_data: "sealed segments are uploaded if it is on now, and uploaded ones are deleted if it is off.",
        };
    RETENTION_BYTES: i64 = Topic "retention.bytes",
        "Bytes per partition, local and uploaded together, above which the oldest segments \
         are deleted. -1 sets no limit." {
            default: Fallback::Text("-1"),
            unit: Unit::Bytes,
            synonyms: &["log.retention.bytes"],
            stored_data: "the next check deletes segments beyond the new value. Raising it does not \
                 restore deleted segments.",
        };
    RETENTION_MS: i64 = Topic "retention.ms",
        "How long records are kept, local and uploaded together. -1 sets no limit." {
            default: Fallback::Text("604800000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(-1),
            synonyms: &["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
            stored_data: "the next check deletes segments beyond the new value. Raising it does not \
                 restore deleted segments.",
        };
    SEGMENT_BYTES: i32 = Topic "segment.bytes",
        "The size at which a segment is sealed. Retention and tiering work in segments." {
            default: Fallback::Text("1073741824"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1 << 20),
            synonyms: &["log.segment.bytes"],
            stored_data: "sealed segments keep their size. The active one is sealed by the first batch \
                 that would exceed the new size.",
        };
    SEGMENT_INDEX_BYTES: i32 = Topic "segment.index.bytes",
        "In Kafka, the largest size of a segment's index file. Strandline's journal has none, so \
         this has no effect." {
            default: Fallback::Text("10485760"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(4),
            acting: Acting::Stored,
        };
    SEGMENT_JITTER_MS: i64 = Topic "segment.jitter.ms",
        "Maximum random reduction of segment.ms, so that partitions do not all start a new segment at \
         once." {
            default: Fallback::Text("0"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            synonyms: &["log.roll.jitter.ms", "log.roll.jitter.hours"],
            stored_data: "sealed segments stay. The active one is sealed when it has reached its new age.",
        };
    SEGMENT_MS: i64 = Topic "segment.ms",
        "The age at which a segment is sealed even if it is small." {
            default: Fallback::Text("604800000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["log.roll.ms", "log.roll.hours"],
            stored_data: "sealed segments stay. The active one is sealed when it has reached its new age.",
        };
    UNCLEAN_LEADER_ELECTION_ENABLE: bool = Topic "unclean.leader.election.enable",
        "Whether a partition continues without an operator when no replica with all acknowledged \
         records is alive. It continues with the best log among the live replicas that answer in \
         time, and with the newer records in the bucket." {
            default: Fallback::Text("false"),
            stored_data: "if it is now enabled, partitions without a leader are recovered immediately, and \
                 lose the records that only dead brokers have.",
        };
    LINK_NAME: Option<String> = Topic "link.name",
        "The link that writes to the topic; while it is set, producers are rejected. Only \
         `strandline link` can set it. It is empty for a topic that was linked in the past." {
            stored_data: UNCHANGED,
        };
    DELETION_PROTECTION: bool = Topic "deletion.protection",
        "Whether the brokers refuse to delete the topic or its records, to shorten its retention, to \
         turn on compaction or unclean elections, to stop its uploads, and to delete its schemas \
         permanently. The topic keeps the retention that it has then, \
         whatever the defaults become. Only setting it to `false` lifts the protection." {
            default: Fallback::Text("false"),
            stored_data: UNCHANGED,
        };
    TIER_LOCAL_COPY: bool = Topic "tier.local.copy",
        "Whether all replicas of a tiered topic also keep its whole history on their local disks. \
         When it is turned on, data that is only in the bucket is downloaded, newest first, \
         and the download resumes after a restart. local.retention.* has no effect until it is \
         turned off again." {
            default: Fallback::Text("false"),
            stored_data: "with `true`, uploaded records are downloaded to the local disks of all replicas. \
                 With `false`, their local copies are deleted according to local.retention.*. The \
                 bucket keeps all records in both cases.",
        };
    TOPIC_TIER_SEAL_MAX_AGE: i64 = Topic "tier.seal.max.age",
        "The age at which a segment of a tiered topic is sealed for upload, regardless of \
         segment.ms. It limits how far the bucket lags behind." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
            synonyms: &["tier.seal.max.age"],
            stored_data: "sealed segments stay. The active one is sealed when it has reached its new age.",
        };
    REPLICATION_PATH: String = Topic "replication.path",
        "How records reach followers in other zones (`broker.rack`). With `store` they go through \
         the bucket of replication.store.url, which avoids the price of traffic between zones. \
         Producers then wait some hundred milliseconds, and acks=1 acts as acks=all." {
            default: Fallback::Text("direct"),
            validator: REPLICATION_PATHS,
            synonyms: &["default.replication.path"],
            stored_data: UNCHANGED,
        };
    PACKING_ENABLE: bool = Topic "packing.enable",
        "Whether leaders compress the batches that producers have not compressed, for disks, \
         replication and the bucket. Consumers get the original batches, and \
         retention.bytes counts the stored ones. The topics of tenants also need \
         tenant.packing.enable." {
            default: Fallback::Text("true"),
            synonyms: &["default.packing.enable"],
            stored_data: UNCHANGED,
        };
    SCHEMA_VALIDATION: String = Topic "schema.validation",
        "How the broker checks the values of produced records against the schema registry. With `id`, \
         a value must have the id of a version of its subject. With `full`, it must also decode with \
         that schema. `strict` also checks the `format` of a JSON Schema. Null values pass." {
            default: Fallback::Text("none"),
            validator: Validator::OneOf(&["none", "id", "full", "strict"]),
            stored_data: NOT_CHECKED,
        };
    SCHEMA_KEY_VALIDATION: String = Topic "schema.key.validation",
        "As schema.validation, for keys." {
            default: Fallback::Text("none"),
            validator: Validator::OneOf(&["none", "id", "full", "strict"]),
            stored_data: NOT_CHECKED,
        };
    CONFLUENT_KEY_SCHEMA_VALIDATION: bool = Topic "confluent.key.schema.validation",
        "Confluent's name for schema.key.validation=id. The stricter of the two applies." {
            default: Fallback::Text("false"),
            stored_data: NOT_CHECKED,
        };
    CONFLUENT_KEY_SUBJECT_NAME_STRATEGY: String = Topic "confluent.key.subject.name.strategy",
        "How validation finds the subject of a key: TopicNameStrategy, RecordNameStrategy or \
         TopicRecordNameStrategy, with or without Confluent's package name." {
            default: Fallback::Text("io.confluent.kafka.serializers.subject.TopicNameStrategy"),
            validator: NAME_STRATEGY,
            stored_data: NOT_CHECKED,
        };
    CONFLUENT_VALUE_SCHEMA_VALIDATION: bool = Topic "confluent.value.schema.validation",
        "Confluent's name for schema.validation=id. The stricter of the two applies." {
            default: Fallback::Text("false"),
            stored_data: NOT_CHECKED,
        };
    CONFLUENT_VALUE_SUBJECT_NAME_STRATEGY: String = Topic "confluent.value.subject.name.strategy",
        "How validation finds the subject of a value: TopicNameStrategy, RecordNameStrategy or \
         TopicRecordNameStrategy, with or without Confluent's package name." {
            default: Fallback::Text("io.confluent.kafka.serializers.subject.TopicNameStrategy"),
            validator: NAME_STRATEGY,
            stored_data: NOT_CHECKED,
        };
    CONFLUENT_SCHEMA_CONTEXT: String = Topic "confluent.schema.validation.context.name",
        "The context of the schema registry that has the topic's subjects." {
            default: Fallback::Text("default"),
            validator: Validator::NonEmpty,
            stored_data: NOT_CHECKED,
        };
    TABLE_MODE: String = Topic "table.mode",
        "Whether the topic is also written to an Iceberg table. With `raw`, keys and values are bytes. \
         With `schema`, the columns come from the schema whose id each value has. With `latest`, \
         values have no id and are decoded with the latest schema of table.subject." {
            default: Fallback::Text("none"),
            validator: Validator::OneOf(&["none", "raw", "schema", "latest"]),
            stored_data: "a new table gets all records that the topic still has. With `none`, the table \
                 stays readable until `strandline table drop`.",
        };
    TABLE_NAME: Option<String> = Topic "table.name",
        "The name of the table. If not set: the topic's name in lower case, with _ for dots and hyphens." {
            validator: table_config::TABLE_NAME,
            stored_data: "the table is renamed.",
        };
    TABLE_COMMIT_INTERVAL: Duration = Topic "table.commit.interval",
        "How often new records are committed to the table." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(1_000, 3_600_000),
            stored_data: UNCHANGED,
        };
    TABLE_PARTITION_BY: String = Topic "table.partition.by",
        "How the table is partitioned. `timestamp`, `partition`, `offset` and `key` are those of the \
         record; a column of the value with such a name is `value.NAME`." {
            default: Fallback::Text("day(timestamp)"),
            validator: table_config::PARTITION_BY,
            stored_data: "existing files keep their partitioning.",
        };
    TABLE_UPSERT: bool = Topic "table.upsert",
        "Whether the table of a compacted topic has only the latest row of each key. A tombstone \
         deletes the row." {
            default: Fallback::Text("false"),
            stored_data: "an existing table is blocked until it is dropped, or the change is undone.",
        };
    TABLE_UPSERT_SCOPE: Option<String> = Topic "table.upsert.scope",
        "Where a key identifies a row. With `partition`, its bytes do within one partition, as in \
         compaction. With `topic`, it does across partitions, and by its value if table.key.decode \
         is set. If not set: as `partition`, but the table is blocked when a key could get a second \
         row, as when partitions are added." {
            validator: Validator::OneOf(&["partition", "topic"]),
            stored_data: "an existing table is blocked until it is dropped, or the change is undone.",
        };
    TABLE_UPSERT_DELETES: bool = Topic "table.upsert.deletes",
        "Whether an upsert table marks replaced rows in position delete files, instead of rewriting \
         their files at once. Its readers must support Iceberg's delete files." {
            default: Fallback::Text("false"),
            stored_data: "when it is turned off, the delete files are merged into the data files.",
        };
    TABLE_UPSERT_IGNORED_FIELDS: Vec<String> = Topic "table.upsert.ignored.fields",
        "Fields of decoded keys that do not identify a row, such as one that a new schema has added. \
         Keys that differ only in these share a row. `kafka_type` is the name of the key's type." {
            default: Fallback::Text(""),
            stored_data: "if the table has applied keys with a value in such a field, it is blocked \
                 until it is dropped, or the change is undone.",
        };
    TABLE_UPSERT_RENAMED_FIELDS: Vec<String> = Topic "table.upsert.renamed.fields",
        "Fields of decoded keys that were renamed without an alias, each with all its names." {
            default: Fallback::Text(""),
            validator: table_config::RENAMED_FIELDS,
            stored_data: "if the table has applied them as separate fields, it is blocked until it is \
                 dropped, or the change is undone.",
        };
    TABLE_UPSERT_MIXED_KEYS: bool = Topic "table.upsert.mixed.keys",
        "Whether decoded keys with different types or fields get separate rows. If not, they block \
         the table, because they may be meant to replace each other." {
            default: Fallback::Text("false"),
            stored_data: "turning it off blocks a table that has such keys.",
        };
    TABLE_UPSERT_ORDER: Option<String> = Topic "table.upsert.order",
        "What orders the change events of a key across partitions: their position in the database's \
         log, or the database's time. If not set, the table is blocked when the two disagree, as \
         they can after a failover." {
            validator: Validator::OneOf(&["position", "time"]),
            stored_data: "once it has decided between two events, a change blocks the table until \
                 it is dropped, or the change is undone.",
        };
    TABLE_UPSERT_REBUILD: Option<String> = Topic "table.upsert.rebuild",
        "With `exact`, an upsert table is not built again by a drop, a clone or a restore if that may \
         change its rows, because the topic lacks records that they depend on, and compaction \
         waits for the table. `retained` lets a drop or a clone leave out the rows of records that \
         retention or DeleteRecords has deleted, and `lossy` accepts any change. If not set, it is \
         `exact` with table.upsert.scope=topic, and otherwise `retained`." {
            validator: Validator::OneOf(&["exact", "retained", "lossy"]),
            stored_data: "no row changes, unless `lossy` lets a blocked rebuild continue.",
        };
    TABLE_ENVELOPE: String = Topic "table.envelope",
        "With `debezium`, the table mirrors the database table whose change events the topic has. \
         That implies table.upsert, table.upsert.scope=topic, table.upsert.deletes and \
         table.key.decode." {
            default: Fallback::Text("none"),
            validator: Validator::OneOf(&["none", "debezium"]),
            stored_data: "an existing table is blocked until it is dropped, or the change is undone.",
        };
    TABLE_TIME_TYPE: Option<String> = Topic "table.time.type",
        "The type of columns for a time of day. Spark cannot read a table with a `time` column. If \
         not set: `string`, unless the table has such a column already." {
            validator: Validator::OneOf(&["string", "time"]),
            stored_data: NEW_ROWS_ONLY,
        };
    TABLE_KEY_DECODE: bool = Topic "table.key.decode",
        "Whether keys have a schema id, and are decoded into the column kafka_decoded_key." {
            default: Fallback::Text("false"),
            stored_data: NEW_ROWS_ONLY,
        };
    TABLE_SUBJECT: Option<String> = Topic "table.subject",
        "The subject for table.mode=latest. If not set: TOPIC-value." {
            validator: Validator::NonEmpty,
            stored_data: NEW_ROWS_ONLY,
        };
    TABLE_MESSAGE: Option<String> = Topic "table.message",
        "The Protobuf message for table.mode=latest. If not set: the first one of the schema." {
            validator: Validator::NonEmpty,
            stored_data: NEW_ROWS_ONLY,
        };
    TABLE_RETENTION_MS: i64 = Topic "table.retention.ms",
        "The age at which rows are deleted from the table, by the timestamps of their records. -1 \
         keeps them forever, whatever retention.ms is." {
            default: Fallback::Text("-1"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(-1),
            stored_data: "older rows are deleted from the table.",
        };
    TABLE_SNAPSHOT_RETENTION_MS: Duration = Topic "table.snapshot.retention.ms",
        "How long a snapshot of the table stays readable after the next one, for running queries and \
         time travel. At most 500 snapshots are kept." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1_000),
            stored_data: "older snapshots expire, and the files that only they need are deleted.",
        };
}
