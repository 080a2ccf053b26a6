//! What a connection produces, and whether it can keep its rate while each request waits (ADR 0047).
//!
//! A producer has few requests in flight, each with one batch per partition. Its batches grow while it
//! waits, but only up to its `batch.size`, which a broker cannot see. The largest batch so far stands
//! for that size, so a producer that could send larger ones may be named although it would keep up.

use std::collections::BTreeSet;
use std::time::Duration;

use strandline_admin_api::types::{ConnectedClient, LimitedProducer};
use strandline_protocol::TopicPartition;

/// Produce requests of one connection that wait for durability. With `replication.path=store` each
/// waits for about a third of a second, so this also limits their rate.
pub const IN_FLIGHT_MAX: usize = 256;

/// The limit of idempotent producers, and the default of most others.
const USUAL_IN_FLIGHT: f64 = 5.0;

/// A producer counts as limited from this share of its requests in flight on.
const LIMITED_SHARE: f64 = 0.8;

/// Half of Java's default `batch.size`. A smaller batch was certainly not full.
const FULL_BATCH_BYTES_MIN: usize = 8 << 10;

/// Java's default `max.request.size`, and the number of its default batches that fit into that.
const FULL_REQUEST_BYTES_MIN: usize = 1 << 20;
const BATCHES_PER_REQUEST_MAX: usize = 64;

/// Bounds the memory of a connection.
const PARTITIONS_MAX: usize = 128;

/// The produce requests of a connection in some time, without those with `acks=0`.
#[derive(Debug, Clone, Default)]
pub(crate) struct Writes {
    requests: u32,
    /// The sum over all requests.
    waited: Duration,
    request_bytes_max: usize,
    batches: usize,
    bytes: usize,
    batch_bytes_max: usize,
    is_idempotent: bool,
    partitions: BTreeSet<TopicPartition>,
}

impl Writes {
    pub(crate) fn add_batch(&mut self, tp: TopicPartition, bytes: usize, is_idempotent: bool) {
        self.batches += 1;
        self.bytes += bytes;
        self.batch_bytes_max = self.batch_bytes_max.max(bytes);
        self.is_idempotent |= is_idempotent;
        if self.partitions.len() < PARTITIONS_MAX {
            self.partitions.insert(tp);
        }
    }

    pub(crate) fn add_request(&mut self, bytes: usize, waited: Duration) {
        self.requests += 1;
        self.waited += waited;
        self.request_bytes_max = self.request_bytes_max.max(bytes);
    }

    /// Both together; `None` unless they have a batch and an answered request.
    pub(crate) fn joined(&self, other: &Self) -> Option<Self> {
        let both = Self {
            requests: self.requests + other.requests,
            waited: self.waited + other.waited,
            request_bytes_max: self.request_bytes_max.max(other.request_bytes_max),
            batches: self.batches + other.batches,
            bytes: self.bytes + other.bytes,
            batch_bytes_max: self.batch_bytes_max.max(other.batch_bytes_max),
            is_idempotent: self.is_idempotent || other.is_idempotent,
            partitions: &self.partitions | &other.partitions,
        };
        (both.requests > 0 && both.batches > 0).then_some(both)
    }
}

/// A connection that has recently produced.
#[derive(Debug)]
pub struct Writer {
    pub(crate) client: ConnectedClient,
    pub(crate) writes: Writes,
    pub(crate) time: Duration,
}

impl Writer {
    /// Where it has written, in order.
    pub fn partitions(&self) -> impl Iterator<Item = &TopicPartition> {
        self.writes.partitions.iter()
    }

    /// Whether its requests in flight limit it now, or would if each took the `expected` time.
    pub fn is_limited(&self, expected: Option<Duration>) -> bool {
        let writes = &self.writes;
        let seconds = self.time.as_secs_f64();
        let wait = (writes.waited / writes.requests).max(expected.unwrap_or_default());
        let in_flight = f64::from(writes.requests) * wait.as_secs_f64() / seconds;
        let has_shown_more = writes.waited.as_secs_f64() / seconds > USUAL_IN_FLIGHT + 1.0;
        if has_shown_more || (self.is_librdkafka() && !writes.is_idempotent) {
            // Its batches do not grow, because only the broker limits its requests.
            return in_flight >= LIMITED_SHARE * IN_FLIGHT_MAX as f64;
        }
        let batches = writes.partitions.len().min(BATCHES_PER_REQUEST_MAX);
        let mut full_request = batches * writes.batch_bytes_max.max(FULL_BATCH_BYTES_MIN);
        if expected.is_none() {
            // Only a producer that has waited shows how large its requests can be.
            full_request = full_request.min(writes.request_bytes_max.max(FULL_REQUEST_BYTES_MIN));
        }
        let bytes_in_flight = writes.bytes as f64 * wait.as_secs_f64() / seconds;
        bytes_in_flight >= LIMITED_SHARE * USUAL_IN_FLIGHT * full_request as f64
    }

    /// With the settings that let it keep its rate if each request takes the `expected` time.
    pub fn describe(&self, expected: Duration) -> LimitedProducer {
        let ConnectedClient { client_id, user, host, software, .. } = self.client.clone();
        // This leaves two of five requests in flight for slower answers.
        let linger_ms = expected.as_millis() / 3;
        let mut settings = vec!["batch.size=1000000".to_owned(), format!("linger.ms={linger_ms}")];
        if self.is_librdkafka() {
            settings.push(format!("sticky.partitioning.linger.ms={linger_ms}"));
        } else if software == "apache-kafka-java" {
            settings.push("max.request.size=8000000".to_owned());
            settings.push("buffer.memory=128000000".to_owned());
        }
        let seconds = self.time.as_secs_f64();
        LimitedProducer {
            client_id,
            user,
            host,
            software,
            bytes_per_second: self.writes.bytes as f64 / seconds,
            requests_per_second: f64::from(self.writes.requests) / seconds,
            batch_bytes: self.writes.bytes / self.writes.batches,
            settings,
        }
    }

    fn is_librdkafka(&self) -> bool {
        let software = &self.client.software;
        software.contains("rdkafka") || software.starts_with("confluent-kafka")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPECTED: Duration = Duration::from_millis(300);
    const JAVA: &str = "apache-kafka-java";

    /// For ten seconds. Only Java is idempotent, and has a batch for each partition in a request.
    fn writer(software: &str, rate: i32, partitions: i32, bytes: usize, wait_ms: u64) -> Writer {
        let mut writes = Writes::default();
        let batches = if software == JAVA { partitions } else { 1 };
        for request in 0..10 * rate {
            for batch in 0..batches {
                let partition = (request + batch) % partitions;
                let tp = TopicPartition { partition, ..TopicPartition::default() };
                writes.add_batch(tp, bytes, software == JAVA);
            }
            writes.add_request(batches as usize * bytes, Duration::from_millis(wait_ms));
        }
        let client = ConnectedClient { software: software.to_owned(), ..Default::default() };
        Writer { client, writes, time: Duration::from_secs(10) }
    }

    #[test]
    fn small_batches_and_many_requests_are_named_before_they_wait() {
        for (software, rate, partitions, bytes, is_limited) in [
            (JAVA, 95, 1, 16_000, true),
            // Its batches can still grow.
            (JAVA, 200, 1, 200, false),
            (JAVA, 100, 20, 500, false),
            // The same load as the first, with the advised settings.
            (JAVA, 10, 1, 150_000, false),
            ("librdkafka", 200, 1, 25_000, false),
            ("confluent-kafka-python", 2_000, 16, 700, true),
        ] {
            let writer = writer(software, rate, partitions, bytes, 2);
            assert_eq!(writer.is_limited(Some(EXPECTED)), is_limited, "{software} {rate}");
            assert!(!writer.is_limited(None), "{software} {rate}");
        }
    }

    #[test]
    fn a_producer_that_waits_is_named_if_all_its_requests_are_in_flight_and_full() {
        for (software, rate, partitions, bytes, wait_ms, is_limited) in [
            (JAVA, 25, 3, 16_000, 200, true),
            (JAVA, 5, 3, 16_000, 1_000, true),
            (JAVA, 25, 3, 500, 200, false),
            (JAVA, 20, 1, 75_000, 160, false),
            ("librdkafka", 850, 16, 700, 300, true),
            ("unknown", 100, 1, 16_000, 300, false),
        ] {
            let writer = writer(software, rate, partitions, bytes, wait_ms);
            assert_eq!(writer.is_limited(None), is_limited, "{software} {rate} {bytes}");
        }
    }
}
