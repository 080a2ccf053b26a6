//! Settings of groups and of client-metrics subscriptions.

use regex::{Regex, RegexBuilder};

use super::java_regex::{whole_match_regex, with_ascii_classes};
use super::setting::{Acting, Fallback, Unit, settings};
use super::validator::Validator;
use super::value::Value;

const OFFSET_RESET: Validator =
    Validator::Rule("latest, earliest, or by_duration:PERIOD", |value| match value {
        Value::Text(text) if matches!(&**text, "latest" | "earliest") => Ok(()),
        Value::Text(text) if text.strip_prefix("by_duration:").is_some_and(is_period) => Ok(()),
        _ => {
            Err("it must be latest, earliest, or by_duration: and a period such as PT1H".to_owned())
        }
    });

const DEAD_LETTER_TOPIC: Validator = Validator::Rule("a topic", |value| match value {
    Value::Text(text) if text.starts_with("__") => {
        Err("DLQ topic name must not start with '__'".to_owned())
    }
    _ => Ok(()),
});

/// What the patterns of a client-metrics subscription can match.
pub const CLIENT_SELECTORS: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Maximum size of a compiled pattern.
const PATTERN_BYTES_MAX: usize = 1 << 20;

const CLIENT_PATTERNS: Validator = Validator::Rule("SELECTOR=PATTERN,...", |value| match value {
    Value::List(items) => match items.iter().find(|item| client_pattern(item).is_none()) {
        Some(item) => Err(format!(
            "Illegal client matching pattern: {item}. It must be a regular expression for one of {}",
            CLIENT_SELECTORS.join(", ")
        )),
        None => Ok(()),
    },
    _ => Ok(()),
});

/// Of `SELECTOR=PATTERN`: the index in [`CLIENT_SELECTORS`], and what the whole value has to match.
pub fn client_pattern(text: &str) -> Option<(usize, Regex)> {
    let (selector, pattern) = text.split_once('=')?;
    let selector = CLIENT_SELECTORS.iter().position(|known| *known == selector.trim())?;
    let pattern = pattern.trim();
    // Compile the pattern without anchors first: `a)(b` is valid only inside the anchoring group.
    RegexBuilder::new(&with_ascii_classes(pattern)).size_limit(PATTERN_BYTES_MAX).build().ok()?;
    Some((selector, whole_match_regex(pattern, PATTERN_BYTES_MAX).ok()?))
}

fn is_period(text: &str) -> bool {
    iso_duration_ms(text).is_some()
}

settings! {
    /// Every setting of a group.
    GROUP;

    GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS: i32 = Group "consumer.heartbeat.interval.ms",
        "How often a member of a KIP-848 consumer group sends a heartbeat." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.consumer.heartbeat.interval.ms"],
        };
    GROUP_CONSUMER_SESSION_TIMEOUT_MS: i32 = Group "consumer.session.timeout.ms",
        "How long a member of a KIP-848 consumer group may go without a heartbeat before it is \
         removed." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.consumer.session.timeout.ms"],
        };
    GROUP_SHARE_AUTO_OFFSET_RESET: String = Group "share.auto.offset.reset",
        "Where a share group starts: latest, earliest, or by_duration:PERIOD." {
            default: Fallback::Text("latest"),
            validator: OFFSET_RESET,
        };
    GROUP_SHARE_DELIVERY_COUNT_LIMIT: i32 = Group "share.delivery.count.limit",
        "Maximum number of delivery attempts for a record in a share group." {
            default: Fallback::Text("5"),
            validator: Validator::Between(2, 1_000),
            synonyms: &["group.share.delivery.count.limit"],
        };
    GROUP_SHARE_HEARTBEAT_INTERVAL_MS: i32 = Group "share.heartbeat.interval.ms",
        "How often a member of a share group sends a heartbeat." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.share.heartbeat.interval.ms"],
        };
    GROUP_SHARE_ISOLATION_LEVEL: String = Group "share.isolation.level",
        "Whether a share group gets only records of committed transactions, or also those of open \
         and aborted transactions." {
            default: Fallback::Text("read_uncommitted"),
            validator: Validator::OneOf(&["read_committed", "read_uncommitted"]),
        };
    GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS: i32 = Group "share.partition.max.record.locks",
        "Maximum number of in-flight records per partition in a share group, counted from the \
         first unfinished record to the last delivered one." {
            default: Fallback::Text("2000"),
            validator: Validator::Between(100, 4_000),
            synonyms: &["group.share.partition.max.record.locks"],
        };
    GROUP_SHARE_RECORD_LOCK_DURATION_MS: i32 = Group "share.record.lock.duration.ms",
        "How long a share consumer holds a record before it goes to another one." {
            default: Fallback::Text("30000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(1_000, 43_200_000),
            synonyms: &["group.share.record.lock.duration.ms"],
        };
    GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE: bool = Group "share.renew.acknowledge.enable",
        "Whether share consumers may extend the time for which they hold a record." {
            default: Fallback::Text("true"),
        };
    GROUP_SHARE_SESSION_TIMEOUT_MS: i32 = Group "share.session.timeout.ms",
        "How long a member of a share group may go without a heartbeat before it is removed." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.share.session.timeout.ms"],
        };
    GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG: i64 = Group "streams.acceptable.recovery.lag",
        "Maximum lag, in records, at which a copy of a task's state is recent enough for the task \
         to move to it." {
            default: Fallback::Text("10000"),
            validator: Validator::AtLeast(0),
            synonyms: &["group.streams.acceptable.recovery.lag"],
        };
    GROUP_STREAMS_HEARTBEAT_INTERVAL_MS: i32 = Group "streams.heartbeat.interval.ms",
        "How often a member of a streams group sends a heartbeat." {
            default: Fallback::Text("5000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.streams.heartbeat.interval.ms"],
        };
    GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS: i32 = Group "streams.initial.rebalance.delay.ms",
        "How long an empty streams group waits for more members before it assigns tasks." {
            default: Fallback::Text("3000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(0),
            synonyms: &["group.streams.initial.rebalance.delay.ms"],
        };
    GROUP_STREAMS_NUM_STANDBY_REPLICAS: i32 = Group "streams.num.standby.replicas",
        "Number of standby tasks for each stateful task of a streams group." {
            default: Fallback::Text("0"),
            validator: Validator::AtLeast(0),
            synonyms: &["group.streams.num.standby.replicas"],
        };
    GROUP_STREAMS_NUM_WARMUP_REPLICAS: i32 = Group "streams.num.warmup.replicas",
        "Maximum number of concurrent warm-up tasks in a streams group. With 0, tasks move before \
         their state is copied." {
            default: Fallback::Text("2"),
            validator: Validator::AtLeast(0),
            synonyms: &["group.streams.num.warmup.replicas"],
        };
    GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS: Vec<String> = Group "streams.rack.aware.assignment.tags",
        "Client tags, such as a zone, in which a task and its standby tasks should differ." {
            default: Fallback::Text(""),
            synonyms: &["group.streams.rack.aware.assignment.tags"],
        };
    GROUP_STREAMS_SESSION_TIMEOUT_MS: i32 = Group "streams.session.timeout.ms",
        "How long a member of a streams group may go without a heartbeat before it is removed." {
            default: Fallback::Text("45000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.streams.session.timeout.ms"],
        };
    GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS: i32 = Group "streams.task.offset.interval.ms",
        "How often a member of a streams group reports the offsets of its state stores." {
            default: Fallback::Text("60000"),
            unit: Unit::Milliseconds,
            validator: Validator::AtLeast(1),
            synonyms: &["group.streams.task.offset.interval.ms"],
        };
    GROUP_STREAMS_ASSIGNOR_NAME: Option<String> = Group "streams.assignor.name",
        "The assignor of a streams group. Only `sticky` is available." {
            validator: Validator::OneOf(&["sticky"]),
        };
    GROUP_SHARE_RELEASE_DELAY_MS: i32 = Group "share.release.delay.ms",
        "How long a record that a share consumer has released waits before it is delivered again." {
            default: Fallback::Text("0"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(0, 43_200_000),
        };
    GROUP_SHARE_RELEASE_DELAY_MAX_MS: i32 = Group "share.release.delay.max.ms",
        "If this is above `share.release.delay.ms`, that delay doubles with each delivery of a \
         record until it reaches this value. Otherwise, or if that delay is 0, it is fixed." {
            default: Fallback::Text("0"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(0, 43_200_000),
        };
    GROUP_SHARE_ORDERING: String = Group "share.ordering",
        "With `key`, a share consumer gets a record only when all earlier records of its key in \
         that partition are finished." {
            default: Fallback::Text("none"),
            validator: Validator::OneOf(&["none", "key"]),
        };
    GROUP_SHARE_PAUSED: bool = Group "share.paused",
        "Whether a share group delivers no records. `strandline queue pause` sets it." {
            default: Fallback::Text("false"),
        };
    GROUP_DEAD_LETTER_TOPIC: String = Group "errors.deadletterqueue.topic.name",
        "The dead-letter topic for records that a share group rejects or that reach the delivery \
         count limit. If not set, such records are counted and skipped." {
            default: Fallback::Text(""),
            validator: DEAD_LETTER_TOPIC,
        };
    GROUP_DEAD_LETTER_COPY: bool = Group "errors.deadletterqueue.copy.record.enable",
        "Whether a dead letter contains the key, value and headers of the original record, or \
         only its location." {
            default: Fallback::Text("false"),
        };
    GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS: i32 = Group "consumer.assignment.interval.ms",
        "Has no effect: a new assignment is computed at once." {
            default: Fallback::Text("1000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(0, 15_000),
            acting: Acting::Stored,
        };
    GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE: bool = Group "consumer.assignor.offload.enable",
        "Has no effect: a new assignment is computed at once." {
            default: Fallback::Text("true"),
            acting: Acting::Stored,
        };
    GROUP_SHARE_ASSIGNMENT_INTERVAL_MS: i32 = Group "share.assignment.interval.ms",
        "Has no effect: a new assignment is computed at once." {
            default: Fallback::Text("1000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(0, 15_000),
            acting: Acting::Stored,
        };
    GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE: bool = Group "share.assignor.offload.enable",
        "Has no effect: a new assignment is computed at once." {
            default: Fallback::Text("true"),
            acting: Acting::Stored,
        };
    GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS: i32 = Group "streams.assignment.interval.ms",
        "Has no effect: a new assignment is computed at once." {
            default: Fallback::Text("1000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(0, 15_000),
            acting: Acting::Stored,
        };
    GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE: bool = Group "streams.assignor.offload.enable",
        "Has no effect: a new assignment is computed at once." {
            default: Fallback::Text("true"),
            acting: Acting::Stored,
        };
}

settings! {
    /// Every setting of a client-metrics subscription.
    CLIENT_METRICS;

    CLIENT_METRICS_INTERVAL_MS: i32 = ClientMetrics "interval.ms",
        "How often a client pushes its metrics." {
            default: Fallback::Text("300000"),
            unit: Unit::Milliseconds,
            validator: Validator::Between(100, 3_600_000),
        };
    CLIENT_METRICS_MATCH: Vec<String> = ClientMetrics "match",
        "Which clients the subscription is for: key=pattern pairs." {
            default: Fallback::Text(""),
            validator: CLIENT_PATTERNS,
        };
    CLIENT_METRICS_METRICS: Vec<String> = ClientMetrics "metrics",
        "Prefixes of the requested metrics; `*` for all." {
            default: Fallback::Text(""),
        };
}

/// Milliseconds of an ISO 8601 period of days and less, such as `PT1H30M` or `P7D`.
pub fn iso_duration_ms(text: &str) -> Option<i64> {
    let text = text.strip_prefix('P').filter(|text| !text.is_empty())?;
    let (mut millis, mut number, mut in_time) = (0.0, String::new(), false);
    for c in text.chars() {
        let unit = match c {
            'T' if !in_time && number.is_empty() => {
                in_time = true;
                continue;
            }
            '0'..='9' | '.' => {
                number.push(c);
                continue;
            }
            'D' if !in_time => 86_400_000.0,
            'H' if in_time => 3_600_000.0,
            'M' if in_time => 60_000.0,
            'S' if in_time => 1_000.0,
            _ => return None,
        };
        millis += std::mem::take(&mut number).parse::<f64>().ok()? * unit;
    }
    #[expect(clippy::cast_possible_truncation, reason = "a float that is too large saturates")]
    number.is_empty().then_some(millis as i64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periods_are_those_of_iso_8601() {
        let cases = [
            ("PT1H", Some(3_600_000)),
            ("P1DT1M", Some(86_460_000)),
            ("PT0.5S", Some(500)),
            ("P1M", None),
            ("1H", None),
            ("P", None),
            ("PT5", None),
        ];
        for (text, millis) in cases {
            assert_eq!(iso_duration_ms(text), millis, "{text}");
        }
    }
}
