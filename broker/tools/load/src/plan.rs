//! What to measure, and the limits of each choice.

use std::ops::RangeInclusive;
use std::time::Duration;

use anyhow::{Result, ensure};

const DURATIONS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_secs(86_400);
const BYTES_MAX: usize = 16 << 20;
const CONNECTIONS_MAX: usize = 1000;
const RATE_MAX: u64 = 100_000_000;
const REPLICATION_FACTOR_MAX: i16 = 100;
pub(crate) const PARTITIONS_MAX: i32 = 10_000;

/// The most that a connection of `strandline-client` carries at a time.
const IN_FLIGHT_MAX: usize = 64;

/// Every request in flight holds its batch in memory.
const IN_FLIGHT_BYTES_MAX: usize = 1 << 30;

/// The most that a record takes in a batch beyond its value.
const RECORD_OVERHEAD_BYTES: usize = 12;

/// The topic that a run writes to.
#[derive(Debug, Clone)]
pub enum Topic {
    /// The run creates a topic with a unique name, and deletes it.
    Temporary(NewTopic),
    /// The topic must exist, and keeps the records.
    Existing(String),
}

/// The properties of a temporary topic.
#[derive(Debug, Clone)]
pub struct NewTopic {
    /// Number of partitions.
    pub partitions: i32,
    /// Replicas of each partition; `None` is the broker's default.
    pub replication_factor: Option<i16>,
    /// Topic configs as names and values.
    pub configs: Vec<(String, String)>,
}

/// The options of a run.
#[derive(Debug, Clone)]
pub struct Plan {
    /// Where to write.
    pub topic: Topic,
    /// How long to send records.
    pub duration: Duration,
    /// Size of a record's value.
    pub record_bytes: usize,
    /// Size of a batch, which has at least one record. A request carries one batch.
    pub batch_bytes: usize,
    /// Number of producers, each with one connection to every leader.
    pub connections: usize,
    /// Requests in flight per producer.
    pub in_flight: usize,
    /// Kafka's `acks`: -1 or 1.
    pub acks: i16,
    /// Records per second of all producers together; `None` is as fast as possible.
    pub rate: Option<u64>,
    /// Whether the records are read back.
    pub consume: bool,
}

impl Plan {
    /// Checks every limit. Errors name the options of the command.
    pub(crate) fn check(&self) -> Result<()> {
        ensure!(DURATIONS.contains(&self.duration), "--duration must be between 1s and 24h");
        within("--record-size", self.record_bytes, 1..=BYTES_MAX)?;
        within("--batch-size", self.batch_bytes, 1..=BYTES_MAX)?;
        within("--connections", self.connections, 1..=CONNECTIONS_MAX)?;
        within("--in-flight", self.in_flight, 1..=IN_FLIGHT_MAX)?;
        if let Some(rate) = self.rate {
            within("--rate", rate, 1..=RATE_MAX)?;
        }
        if let Topic::Temporary(topic) = &self.topic {
            within("--partitions", topic.partitions, 1..=PARTITIONS_MAX)?;
            if let Some(factor) = topic.replication_factor {
                within("--replication-factor", factor, 1..=REPLICATION_FACTOR_MAX)?;
            }
        }
        let bytes = self.lanes() * self.batch_bytes.max(self.record_bytes);
        ensure!(
            bytes <= IN_FLIGHT_BYTES_MAX,
            "{} MiB would be in flight, but the limit is 1 GiB; lower --connections, --in-flight \
             or the size of batches",
            bytes.div_ceil(1 << 20)
        );
        Ok(())
    }

    /// Requests in flight of all producers together.
    pub(crate) fn lanes(&self) -> usize {
        self.connections * self.in_flight
    }

    /// Records of a full batch.
    pub(crate) fn batch_records(&self) -> usize {
        (self.batch_bytes / (self.record_bytes + RECORD_OVERHEAD_BYTES)).max(1)
    }
}

fn within<T: PartialOrd + std::fmt::Display>(
    option: &str,
    value: T,
    range: RangeInclusive<T>,
) -> Result<()> {
    let (least, most) = (range.start(), range.end());
    ensure!(range.contains(&value), "{option} must be between {least} and {most}, not {value}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(change: impl FnOnce(&mut Plan)) -> Result<(), String> {
        let mut plan = Plan {
            topic: Topic::Existing("t".to_owned()),
            duration: Duration::from_secs(10),
            record_bytes: 1024,
            batch_bytes: 1 << 20,
            connections: 16,
            in_flight: 64,
            acks: -1,
            rate: None,
            consume: true,
        };
        change(&mut plan);
        plan.check().map_err(|error| error.to_string())
    }

    #[test]
    fn an_option_beyond_its_limit_is_named() {
        assert_eq!(checked(|_| {}), Ok(()));
        let refusal = |change: fn(&mut Plan)| checked(change).unwrap_err();
        assert!(refusal(|plan| plan.connections = 17).contains("1088 MiB would be in flight"));
        assert!(refusal(|plan| plan.record_bytes = 2 << 20).contains("2048 MiB"));
        assert!(refusal(|plan| plan.connections = usize::MAX).starts_with("--connections"));
        assert!(refusal(|plan| plan.duration = Duration::ZERO).starts_with("--duration"));
        assert!(refusal(|plan| plan.rate = Some(0)).starts_with("--rate"));
    }
}
