//! Broker settings that Kafka has too, under Kafka's names.

use std::net::IpAddr;
use std::time::Duration;

use super::listeners::LISTENERS as LISTENERS_RULE;
use super::setting::{Acting, Fallback, Unit, settings};
use super::topic_settings::{
    CLEANUP_POLICIES, COMPRESSION_TYPES, DECOMPRESSED_MESSAGE_BYTES_MAX, TIMESTAMP_TYPES,
};
use super::validator::Validator;
use super::value::Value;

const REPLICA_SELECTORS: &[&str] = &["org.apache.kafka.common.replica.RackAwareReplicaSelector"];

const PROTOCOL_MAP: Validator = Validator::Rule("NAME:PROTOCOL,...", |value| match value {
    Value::List(items) => match items.iter().find(|item| !names_protocol(item)) {
        Some(item) => Err(format!(
            "`{item}` is not NAME:PROTOCOL with PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"
        )),
        None => Ok(()),
    },
    _ => Ok(()),
});

fn names_protocol(item: &str) -> bool {
    item.split_once(':').is_some_and(|(name, protocol)| {
        let protocol = protocol.to_ascii_uppercase();
        !name.is_empty()
            && matches!(&*protocol, "PLAINTEXT" | "SSL" | "SASL_PLAINTEXT" | "SASL_SSL")
    })
}

/// Kafka's name for authorization by rules, and a shorter one.
const AUTHORIZERS: &[&str] =
    &["", "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "acl"];

const PRINCIPALS: Validator = Validator::Rule("TYPE:NAME;...", |value| match value {
    Value::Text(text) => match text.split(';').find(|item| !names_principal(item.trim())) {
        Some(item) => Err(format!("`{item}` is not TYPE:NAME, such as User:admin")),
        None => Ok(()),
    },
    _ => Ok(()),
});

fn names_principal(item: &str) -> bool {
    item.is_empty() || item.split_once(':').is_some_and(|(kind, _)| !kind.is_empty())
}

const CONNECTION_OVERRIDES: Validator =
    Validator::Rule("ADDRESS:NUMBER,...", |value| match value {
        Value::List(items) => match items.iter().find(|item| connection_override(item).is_none()) {
            Some(item) => Err(format!("`{item}` is not ADDRESS:NUMBER, such as 10.0.0.1:500")),
            None => Ok(()),
        },
        _ => Ok(()),
    });

/// Address and limit of an item of `max.connections.per.ip.overrides`.
pub fn connection_override(item: &str) -> Option<(IpAddr, usize)> {
    let (address, limit) = item.rsplit_once(':')?;
    let address = address.trim_start_matches('[').trim_end_matches(']');
    Some((address.parse::<IpAddr>().ok()?.to_canonical(), limit.trim().parse().ok()?))
}

settings! {
    /// Every broker setting of Kafka.
    BROKER;
    ADVERTISED_LISTENERS: Option<Vec<String>> = BrokerStatic(Own) "advertised.listeners",
        "The addresses advertised to clients, by listener name. Port 0 stands for the listener's \
         port, and an empty host for the name of this machine. If not set, a client is given the address that it connected to." {
            validator: LISTENERS_RULE,
        };
    ALLOW_EVERYONE_IF_NO_ACL_FOUND: bool = BrokerStatic(Same) "allow.everyone.if.no.acl.found",
        "When authorization is enabled, whether all users may access a resource that has no ACLs." {
            default: Fallback::Text("false"),
        };
    AUTHORIZER_CLASS_NAME: String = BrokerStatic(Same) "authorizer.class.name",
        "Set to `acl`, or to the class name of Kafka's StandardAuthorizer, to allow clients only \
         what ACLs permit. Users in super.users can create ACLs with kafka-acls.sh. If empty, all \
         users may do everything. Set it on all brokers." {
            default: Fallback::Text(""),
            validator: Validator::OneOf(AUTHORIZERS),
        };
    AUTO_CREATE_TOPICS_ENABLE: bool = BrokerStatic(Same) "auto.create.topics.enable",
        "Whether a missing topic is created when a client asks for it and allows the creation." {
            default: Fallback::Text("true"),
        };
    AUTO_LEADER_REBALANCE_ENABLE: bool = BrokerStatic(Same) "auto.leader.rebalance.enable",
        "Whether leadership returns to the preferred replica once it is in sync again. Clients \
         see no errors." {
            default: Fallback::Text("true"),
        };
    BROKER_HEARTBEAT_INTERVAL_MS: Duration = BrokerStatic(Same) "broker.heartbeat.interval.ms",
        "Time between two heartbeats of a broker to the metadata leader." {
            default: Fallback::Text("200"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(10, 60_000),
        };
    BROKER_SESSION_TIMEOUT_MS: Duration = BrokerStatic(Same) "broker.session.timeout.ms",
        "Other brokers take over from a broker that has not sent a heartbeat, or whose disk has \
         not completed a write, for this long. They detect a crashed process sooner." {
            default: Fallback::Text("3000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(100, 600_000),
        };
    BROKER_RACK: Option<String> = BrokerStatic(Own) "broker.rack",
        "The rack or zone of this broker." {
            aliases: &["rack"],
        };
    COMPRESSION_TYPE: String = BrokerDynamic(Same) "compression.type",
        "The default of the topic setting of that name." {
            default: Fallback::Text("producer"),
            validator: Validator::OneOf(COMPRESSION_TYPES),
        };
    CONNECTIONS_MAX_IDLE_MS: i64 = BrokerStatic(Own) "connections.max.idle.ms",
        "A connection that was idle for this long is closed." {
            default: Fallback::Text("600000"),
            unit: Unit::Milliseconds,
        };
    CONTROLLER_LISTENER_NAMES: Option<Vec<String>> = BrokerStatic(Own) "controller.listener.names",
        "The names in `listeners` that are meant for KRaft controllers. They are not opened, because \
         brokers use cluster.listener instead." {};
    CONTROLLER_QUOTA_WINDOW_NUM: i32 = BrokerStatic(Same) "controller.quota.window.num",
        "Number of windows whose controller_mutation_rate quota a client may use in one burst." {
            default: Fallback::Text("11"),
            validator: Validator::AtLeast(1),
        };
    CONTROLLER_QUOTA_WINDOW_SIZE_SECONDS: i32 = BrokerStatic(Same) "controller.quota.window.size.seconds",
        "The length of each window of controller.quota.window.num." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(1),
        };
    DATA_DIR: String = BrokerStatic(Own) "data.dir",
        "The directory for journal, metadata log and caches. To use several devices, combine them below \
         the file system, or run several brokers." {
            default: Fallback::Text("./strandline-data"),
            validator: Validator::NonEmpty,
            aliases: &["log.dirs", "log.dir"],
        };
    DEFAULT_REPLICATION_FACTOR: i32 = BrokerStatic(Same) "default.replication.factor",
        "The replication factor of a topic whose creation request does not specify one. If this \
         is not set, such a topic gets a replica on each broker up to three, and gains the missing \
         ones when brokers join. Below level 10, it gets one." {
            default: Fallback::Text("1"),
            validator: Validator::Between(1, 32_767),
        };
    DELETE_TOPIC_ENABLE: bool = BrokerStatic(Same) "delete.topic.enable",
        "Whether topics can be deleted." {
            default: Fallback::Text("true"),
        };
    ERRORS_DEADLETTERQUEUE_AUTO_CREATE_TOPICS_ENABLE: bool = BrokerDynamic(Same) "errors.deadletterqueue.auto.create.topics.enable",
        "Whether the dead-letter queue of a share group is created when it is first needed." {
            default: Fallback::Text("false"),
        };
    ERRORS_DEADLETTERQUEUE_TOPIC_NAME_PREFIX: String = BrokerDynamic(Same) "errors.deadletterqueue.topic.name.prefix",
        "The required prefix of the names of dead-letter queue topics." {
            default: Fallback::Text("dlq."),
        };
    FETCH_MAX_BYTES: i32 = BrokerStatic(Own) "fetch.max.bytes",
        "Maximum size of a fetch response, even if the client allows more. The first batch is returned \
         whole in any case." {
            default: Fallback::Text("57671680"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1024),
        };
    FOLLOWER_REPLICATION_THROTTLED_RATE: u64 = BrokerDynamic(Own) "follower.replication.throttled.rate",
        "Maximum bytes per second that this broker receives for the replicas in \
         follower.replication.throttled.replicas while they catch up." {
            default: Fallback::Text("9223372036854775807"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
        };
    GROUP_INITIAL_REBALANCE_DELAY_MS: i32 = BrokerStatic(Same) "group.initial.rebalance.delay.ms",
        "How long an empty classic group waits for more members before its first rebalance." {
            default: Fallback::Text("3000"),
            dev: Some("0"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_MAX_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.max.session.timeout.ms",
        "Maximum session timeout of a member of a classic group." {
            default: Fallback::Text("1800000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.consumer.heartbeat.interval.ms",
        "How often a member of a consumer group with the new protocol (KIP-848) sends a heartbeat, unless the \
         group has its own interval." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_CONSUMER_MAX_SIZE: i32 = BrokerStatic(Same) "group.consumer.max.size",
        "Maximum number of members of a consumer group with the new protocol." {
            default: Fallback::Text("2147483647"),
            validator: Validator::AtLeast(1),
        };
    GROUP_CONSUMER_MIGRATION_POLICY: String = BrokerStatic(Same) "group.consumer.migration.policy",
        "Whether a running group may switch protocols: to the new protocol when a member that \
         uses it joins (upgrade), back to the classic one when the last such member leaves \
         (downgrade), in both directions, or not at all." {
            default: Fallback::Text("bidirectional"),
            validator: Validator::OneOf(&["bidirectional", "upgrade", "downgrade", "disabled"]),
        };
    GROUP_CONSUMER_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.consumer.session.timeout.ms",
        "How long a member of a consumer group with the new protocol may go without a heartbeat \
         before it is removed, unless the group has its own timeout." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_MAX_SIZE: i32 = BrokerStatic(Same) "group.max.size",
        "Maximum number of members of a classic group." {
            default: Fallback::Text("2147483647"),
            validator: Validator::AtLeast(1),
        };
    GROUP_MIN_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.min.session.timeout.ms",
        "Minimum session timeout of a member of a classic group." {
            default: Fallback::Text("6000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_SHARE_DELIVERY_COUNT_LIMIT: i32 = BrokerStatic(Same) "group.share.delivery.count.limit",
        "Maximum number of delivery attempts for a record in a share group." {
            default: Fallback::Text("5"),
            validator: Validator::Between(2, 10),
        };
    GROUP_SHARE_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.share.heartbeat.interval.ms",
        "How often a member of a share group sends a heartbeat, unless the group has its own interval." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_SHARE_MAX_SHARE_SESSIONS: i32 = BrokerStatic(Own) "group.share.max.share.sessions",
        "Maximum number of consumers of share groups that read from a broker." {
            default: Fallback::Text("2000"),
            validator: Validator::AtLeast(1),
        };
    GROUP_SHARE_MAX_SIZE: i32 = BrokerStatic(Same) "group.share.max.size",
        "Maximum number of members of a share group." {
            default: Fallback::Text("200"),
            validator: Validator::Between(1, 1000),
        };
    GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS: i32 = BrokerStatic(Same) "group.share.partition.max.record.locks",
        "Maximum number of in-flight records per partition in a share group, counted from the \
         first unfinished record to the last delivered one." {
            default: Fallback::Text("2000"),
            validator: Validator::Between(100, 10_000),
        };
    GROUP_SHARE_RECORD_LOCK_DURATION_MS: i32 = BrokerStatic(Same) "group.share.record.lock.duration.ms",
        "How long a share consumer holds a record before it is delivered to another consumer, \
         unless the group has its own duration." {
            default: Fallback::Text("30000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(1_000, 3_600_000),
        };
    GROUP_SHARE_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.share.session.timeout.ms",
        "How long a member of a share group may go without a heartbeat before it is removed, \
         unless the group has its own timeout." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG: i64 = BrokerStatic(Same) "group.streams.acceptable.recovery.lag",
        "Maximum lag, in records, at which a copy of a task's state is recent enough for the task \
         to move to it." {
            default: Fallback::Text("10000"),
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_HEARTBEAT_INTERVAL_MS: i32 = BrokerStatic(Same) "group.streams.heartbeat.interval.ms",
        "How often a member of a streams group sends a heartbeat." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS: i32 = BrokerStatic(Same) "group.streams.initial.rebalance.delay.ms",
        "How long an empty streams group waits for more members before it assigns tasks." {
            default: Fallback::Text("3000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_NUM_STANDBY_REPLICAS: i32 = BrokerStatic(Same) "group.streams.num.standby.replicas",
        "Number of standby tasks for each stateful task of a streams group." {
            default: Fallback::Text("0"),
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_NUM_WARMUP_REPLICAS: i32 = BrokerStatic(Same) "group.streams.num.warmup.replicas",
        "Maximum number of concurrent warm-up tasks in a streams group. With 0, tasks move before \
         their state is copied." {
            default: Fallback::Text("2"),
            validator: Validator::AtLeast(0),
        };
    GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS: Vec<String> = BrokerStatic(Same) "group.streams.rack.aware.assignment.tags",
        "Client tags, such as a zone, in which a task and its standby tasks should differ." {
            default: Fallback::Text(""),
        };
    GROUP_STREAMS_SESSION_TIMEOUT_MS: i32 = BrokerStatic(Same) "group.streams.session.timeout.ms",
        "How long a member of a streams group may go without a heartbeat before it is removed." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS: i32 = BrokerStatic(Same) "group.streams.task.offset.interval.ms",
        "How often a member of a streams group reports the offsets of its state stores." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    GROUP_STREAMS_MAX_SIZE: i32 = BrokerStatic(Same) "group.streams.max.size",
        "Maximum number of members of a streams group." {
            default: Fallback::Text("2147483647"),
            validator: Validator::AtLeast(1),
        };
    LEADER_IMBALANCE_CHECK_INTERVAL_SECONDS: u64 = BrokerStatic(Own) "leader.imbalance.check.interval.seconds",
        "How often a broker checks for partitions that it leads although another broker is the \
         preferred leader. That broker takes over if it stays in sync for a fifth of this time." {
            default: Fallback::Text("300"),
            unit: Unit::Seconds,
            validator: Validator::AtLeast(1),
        };
    LEADER_REPLICATION_THROTTLED_RATE: u64 = BrokerDynamic(Own) "leader.replication.throttled.rate",
        "Maximum bytes per second that this broker sends to replicas that are catching up, for \
         the partitions in leader.replication.throttled.replicas." {
            default: Fallback::Text("9223372036854775807"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
        };
    LISTENER_SECURITY_PROTOCOL_MAP: Vec<String> = BrokerStatic(Same) "listener.security.protocol.map",
        "The security protocol of each listener name, as NAME:PROTOCOL." {
            default: Fallback::Text("PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL"),
            validator: PROTOCOL_MAP,
        };
    LISTENERS: Vec<String> = BrokerStatic(Own) "listeners",
        "The addresses for clients, as NAME://HOST:PORT. An empty host or 0.0.0.0 stands for all \
         interfaces, with IPv4 and IPv6; port 0 \
         picks a free port." {
            default: Fallback::Text("PLAINTEXT://:9092"),
            dev: Some("PLAINTEXT://127.0.0.1:9092"),
            validator: LISTENERS_RULE,
        };
    LOG_CLEANER_BACKOFF_MS: i64 = BrokerDynamic(Own) "log.cleaner.backoff.ms",
        "How long compaction waits when there is nothing to compact." {
            default: Fallback::Text("15000"),
            dev: Some("1000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    LOG_CLEANER_DEDUPE_BUFFER_SIZE: i64 = BrokerDynamic(Own) "log.cleaner.dedupe.buffer.size",
        "Maximum memory that compaction uses for keys, across all threads, at 30 bytes per key. \
         Only as much as the records to compact need is allocated. A partition with more keys is \
         compacted in several passes. With a bucket, half of this memory is for compacting \
         tiered data, which keeps further keys in a temporary file." {
            default: Fallback::Text("134217728"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1_048_576),
        };
    LOG_CLEANER_DELETE_RETENTION_MS: i64 = BrokerDynamic(Same) "log.cleaner.delete.retention.ms",
        "The default of the topic setting delete.retention.ms." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    LOG_CLEANER_IO_MAX_BYTES_PER_SECOND: f64 = BrokerDynamic(Own) "log.cleaner.io.max.bytes.per.second",
        "Maximum bytes per second that compaction reads and writes, across all threads." {
            default: Fallback::Text("1.7976931348623157E308"),
        };
    LOG_CLEANER_MAX_COMPACTION_LAG_MS: i64 = BrokerDynamic(Same) "log.cleaner.max.compaction.lag.ms",
        "The default of the topic setting max.compaction.lag.ms." {
            default: Fallback::Text("9223372036854775807"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    LOG_CLEANER_MIN_CLEANABLE_RATIO: f64 = BrokerDynamic(Same) "log.cleaner.min.cleanable.ratio",
        "The default of the topic setting min.cleanable.dirty.ratio." {
            default: Fallback::Text("0.5"),
            validator: Validator::BetweenDouble(0.0, 1.0),
        };
    LOG_CLEANER_MIN_COMPACTION_LAG_MS: i64 = BrokerDynamic(Same) "log.cleaner.min.compaction.lag.ms",
        "The default of the topic setting min.compaction.lag.ms." {
            default: Fallback::Text("0"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    LOG_CLEANER_THREADS: i32 = BrokerDynamic(Own) "log.cleaner.threads",
        "Number of partitions compacted concurrently in the journal; the same number is compacted \
         in the bucket. 0 disables compaction." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(0),
        };
    LOG_CLEANUP_POLICY: Vec<String> = BrokerDynamic(Same) "log.cleanup.policy",
        "The default of the topic setting cleanup.policy." {
            default: Fallback::Text("delete"),
            validator: Validator::ListOf(CLEANUP_POLICIES, true),
        };
    LOG_LOCAL_RETENTION_BYTES: i64 = BrokerDynamic(Own) "log.local.retention.bytes",
        "The default of the topic setting local.retention.bytes." {
            default: Fallback::Text("-2"),
            dev: Some("268435456"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(-2),
        };
    LOG_LOCAL_RETENTION_MS: i64 = BrokerDynamic(Own) "log.local.retention.ms",
        "The default of the topic setting local.retention.ms." {
            default: Fallback::Text("-2"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(-2),
        };
    LOG_MESSAGE_TIMESTAMP_AFTER_MAX_MS: i64 = BrokerDynamic(Same) "log.message.timestamp.after.max.ms",
        "The default of the topic setting message.timestamp.after.max.ms." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    LOG_MESSAGE_TIMESTAMP_BEFORE_MAX_MS: i64 = BrokerDynamic(Same) "log.message.timestamp.before.max.ms",
        "The default of the topic setting message.timestamp.before.max.ms." {
            default: Fallback::Text("9223372036854775807"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    LOG_MESSAGE_TIMESTAMP_TYPE: String = BrokerDynamic(Same) "log.message.timestamp.type",
        "The default of the topic setting message.timestamp.type." {
            default: Fallback::Text("CreateTime"),
            validator: Validator::OneOf(TIMESTAMP_TYPES),
        };
    LOG_RETENTION_BYTES: i64 = BrokerDynamic(Same) "log.retention.bytes",
        "The default of the topic setting retention.bytes." {
            default: Fallback::Text("-1"),
            unit: Unit::Bytes,
        };
    LOG_RETENTION_CHECK_INTERVAL_MS: i64 = BrokerStatic(Own) "log.retention.check.interval.ms",
        "How often partitions are checked for segments to delete." {
            default: Fallback::Text("300000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    LOG_RETENTION_HOURS: i32 = BrokerStatic(Same) "log.retention.hours",
        "The default of the topic setting retention.ms, in hours, if neither log.retention.ms \
         nor log.retention.minutes is set." {
            default: Fallback::Text("168"),
            unit: Unit::Hours,
        };
    LOG_RETENTION_MINUTES: Option<i32> = BrokerStatic(Same) "log.retention.minutes",
        "The default of the topic setting retention.ms, in minutes, if log.retention.ms is \
         not set." {
            unit: Unit::Minutes,
        };
    LOG_RETENTION_MS: Option<i64> = BrokerDynamic(Same) "log.retention.ms",
        "The default of the topic setting retention.ms." {
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(-1),
        };
    LOG_ROLL_HOURS: i32 = BrokerStatic(Same) "log.roll.hours",
        "The default of the topic setting segment.ms, in hours, if log.roll.ms is not set." {
            default: Fallback::Text("168"),
            unit: Unit::Hours,
            validator: Validator::AtLeast(1),
        };
    LOG_ROLL_JITTER_HOURS: i32 = BrokerStatic(Same) "log.roll.jitter.hours",
        "The default of the topic setting segment.jitter.ms, in hours, if log.roll.jitter.ms \
         is not set." {
            default: Fallback::Text("0"),
            unit: Unit::Hours,
            validator: Validator::AtLeast(0),
        };
    LOG_ROLL_JITTER_MS: Option<i64> = BrokerDynamic(Same) "log.roll.jitter.ms",
        "The default of the topic setting segment.jitter.ms." {
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
        };
    LOG_ROLL_MS: Option<i64> = BrokerDynamic(Same) "log.roll.ms",
        "The default of the topic setting segment.ms." {
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    LOG_SEGMENT_BYTES: i32 = BrokerDynamic(Same) "log.segment.bytes",
        "The default of the topic setting segment.bytes." {
            default: Fallback::Text("1073741824"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1 << 20),
        };
    MAX_CONNECTIONS: i32 = BrokerDynamic(Own) "max.connections",
        "Maximum number of connections; further ones are closed at once." {
            default: Fallback::Text("2147483647"),
            validator: Validator::AtLeast(0),
        };
    MAX_CONNECTIONS_PER_IP: i32 = BrokerDynamic(Own) "max.connections.per.ip",
        "Maximum number of connections from one address." {
            default: Fallback::Text("2147483647"),
            validator: Validator::AtLeast(0),
        };
    MAX_CONNECTIONS_PER_IP_OVERRIDES: Vec<String> = BrokerDynamic(Own) "max.connections.per.ip.overrides",
        "Connection limits for individual addresses, as ADDRESS:NUMBER. They override \
         max.connections.per.ip." {
            default: Fallback::Text(""),
            validator: CONNECTION_OVERRIDES,
        };
    MAX_DECOMPRESSED_MESSAGE_BYTES: i32 = BrokerDynamic(Same) "max.decompressed.message.bytes",
        "The default of the topic setting of that name." {
            default: Fallback::Text("2147483639"),
            unit: Unit::Bytes,
            validator: Validator::Between(1, DECOMPRESSED_MESSAGE_BYTES_MAX),
        };
    MAX_INCREMENTAL_FETCH_SESSION_CACHE_SLOTS: i32 = BrokerStatic(Own) "max.incremental.fetch.session.cache.slots",
        "Maximum number of incremental fetch sessions (KIP-227)." {
            default: Fallback::Text("1000"),
            validator: Validator::AtLeast(0),
        };
    MAX_REQUEST_PARTITION_SIZE_LIMIT: i32 = BrokerStatic(Own) "max.request.partition.size.limit",
        "Maximum number of partitions in a DescribeTopicPartitions response." {
            default: Fallback::Text("2000"),
            validator: Validator::AtLeast(1),
        };
    MESSAGE_MAX_BYTES: i32 = BrokerDynamic(Same) "message.max.bytes",
        "The default of the topic setting max.message.bytes." {
            default: Fallback::Text("1048588"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
        };
    MIN_INSYNC_REPLICAS: i32 = BrokerDynamic(Same) "min.insync.replicas",
        "The default of the topic setting of that name. If this is not set, a topic whose \
         replication factor nobody has chosen gets min.insync.replicas=2 once it has three \
         replicas." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(1),
        };
    NODE_ID: i32 = BrokerStatic(Own) "node.id",
        "The id of this broker, unique in its cluster and never reused. If cluster.join is a \
         bucket and this is not set, the cluster assigns the next free id." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(0),
            aliases: &["broker.id"],
        };
    NUM_PARTITIONS: i32 = BrokerStatic(Same) "num.partitions",
        "The number of partitions of a topic whose creation request does not specify one." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(1),
        };
    OFFSET_METADATA_MAX_BYTES: i32 = BrokerStatic(Same) "offset.metadata.max.bytes",
        "Maximum size of the metadata that a client attaches to a committed offset." {
            default: Fallback::Text("4096"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(0),
            aliases: &["offset.metadata.max.size"],
        };
    OFFSETS_RETENTION_CHECK_INTERVAL_MS: i64 = BrokerStatic(Own) "offsets.retention.check.interval.ms",
        "How often expired committed offsets are deleted." {
            default: Fallback::Text("600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    OFFSETS_RETENTION_MINUTES: i32 = BrokerStatic(Same) "offsets.retention.minutes",
        "How long committed offsets are kept after their group became empty, or after the commit if the \
         group never had members." {
            default: Fallback::Text("10080"),
            unit: Unit::Minutes,
            validator: Validator::AtLeast(1),
        };
    PRODUCER_ID_EXPIRATION_MS: i32 = BrokerStatic(Same) "producer.id.expiration.ms",
        "How long the state of an idempotent producer is kept after its last write to a \
         partition." {
            default: Fallback::Text("86400000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    QUOTA_WINDOW_NUM: i32 = BrokerStatic(Same) "quota.window.num",
        "Number of windows over which quota usage is averaged, including the current one." {
            default: Fallback::Text("11"),
            validator: Validator::AtLeast(1),
        };
    QUOTA_WINDOW_SIZE_SECONDS: i32 = BrokerStatic(Same) "quota.window.size.seconds",
        "The length of each window of quota.window.num." {
            default: Fallback::Text("1"),
            validator: Validator::AtLeast(1),
        };
    REMOTE_LOG_STORAGE_SYSTEM_ENABLE: bool = BrokerStatic(Own) "remote.log.storage.system.enable",
        "Kafka's switch for tiering. Here tier.url enables it; this setting has no effect. Kafka's tools \
         read it." {
            default: Fallback::Text("false"),
            acting: Acting::Stored,
        };
    REPLICA_LAG_TIME_MAX_MS: Duration = BrokerStatic(Same) "replica.lag.time.max.ms",
        "A replica that lags behind its leader for this long is removed from the in-sync \
         replicas. A replica whose broker has failed is removed sooner." {
            default: Fallback::Text("30000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(100, 3_600_000),
        };
    REPLICA_SELECTOR_CLASS: Option<String> = BrokerStatic(Same) "replica.selector.class",
        "With RackAwareReplicaSelector, consumers that set client.rack read from an in-sync replica in their rack, if \
         there is one (KIP-392). Without it they read from leaders." {
            validator: Validator::OneOf(REPLICA_SELECTORS),
        };
    REQUEST_TIMEOUT_MS: i32 = BrokerStatic(Own) "request.timeout.ms",
        "Timeout of a ListOffsets request that searches by timestamp, if the client does not specify one." {
            default: Fallback::Text("30000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    SOCKET_LISTEN_BACKLOG_SIZE: i32 = BrokerStatic(Own) "socket.listen.backlog.size",
        "Maximum number of connections that wait in the kernel to be accepted." {
            default: Fallback::Text("50"),
            validator: Validator::AtLeast(1),
        };
    SOCKET_RECEIVE_BUFFER_BYTES: i32 = BrokerStatic(Own) "socket.receive.buffer.bytes",
        "The receive buffer of a client's socket; -1 leaves it to the kernel." {
            default: Fallback::Text("-1"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(-1),
        };
    SOCKET_REQUEST_MAX_BYTES: i32 = BrokerStatic(Same) "socket.request.max.bytes",
        "Maximum size of a request; a client that sends a larger one is disconnected." {
            default: Fallback::Text("104857600"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1),
        };
    SOCKET_SEND_BUFFER_BYTES: i32 = BrokerStatic(Own) "socket.send.buffer.bytes",
        "The send buffer of a client's socket; -1 leaves it to the kernel. At most 256 KiB of it hold data \
         that is not sent yet." {
            default: Fallback::Text("-1"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(-1),
        };
    SUPER_USERS: String = BrokerStatic(Same) "super.users",
        "Principals that may do everything, regardless of ACLs: TYPE:NAME, separated by \
         semicolons." {
            default: Fallback::Text(""),
            validator: PRINCIPALS,
        };
    TRANSACTION_ABORT_INTERVAL_MS: i32 = BrokerStatic(Own) "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "How often the broker checks for transactions that have exceeded their producer's \
         timeout, and aborts them." {
            default: Fallback::Text("10000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    TELEMETRY_MAX_BYTES: i32 = BrokerStatic(Own) "telemetry.max.bytes",
        "Maximum size of the metrics that a client may push in one request, before and after \
         decompression." {
            default: Fallback::Text("1048576"),
            unit: Unit::Bytes,
            validator: Validator::AtLeast(1),
        };
    TRANSACTION_MAX_TIMEOUT_MS: i32 = BrokerStatic(Same) "transaction.max.timeout.ms",
        "Maximum timeout of a transaction; a producer that asks for more is refused." {
            default: Fallback::Text("900000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    TRANSACTION_REMOVE_INTERVAL_MS: i32 = BrokerStatic(Own) "transaction.remove.expired.transaction.cleanup.interval.ms",
        "How often the broker checks for transactional ids that were not used for \
         transactional.id.expiration.ms." {
            default: Fallback::Text("3600000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
    TRANSACTIONAL_ID_EXPIRATION_MS: i32 = BrokerStatic(Same) "transactional.id.expiration.ms",
        "How long a transactional id is remembered after its last transaction." {
            default: Fallback::Text("604800000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
        };
}
