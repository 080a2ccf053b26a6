//! The loads of the group, the systems that can get them, and the flags that select both.

use anyhow::{Context as _, Result, anyhow};
use clap::{Args, ValueEnum};

use crate::workloads::replicated::{LARGE, LZ4, SMALL, Shape};

/// The flags of the group `production`.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "The group `production`")]
#[group(id = "steady")]
pub(crate) struct Options {
    /// The loads, separated by commas: json, lz4, paced, groups, small, single-records, random, zstd, unpacked,
    /// json-local, lz4-local, wide, backlog, latency and latency-one-replica. Each can have its own systems and
    /// seconds, as in `backlog:new+old:20`.
    #[arg(long, value_delimiter = ',', value_parser = Selection::parse)]
    #[arg(default_value = "json,lz4,paced,groups,single-records,latency,small")]
    pub(super) loads: Vec<Selection>,
    /// The systems for the other loads [default: new, kafka, old with `--against`, and kafka-flush for latencies].
    #[arg(long, value_delimiter = ',')]
    pub(super) systems: Vec<Side>,
    /// How long each round of a load is measured after its warm-up [default: 60, and 20 with `--quick`].
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub(super) seconds: Option<u64>,
    /// The longest warm-up of Kafka for one load.
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    pub(super) warm_up_max: u64,
    /// The rate of `paced` [default: a fifth of what this build has reached with `json` earlier in the run].
    #[arg(long, value_name = "MB/s", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) paced_rate: Option<u32>,
}

/// A system that is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Side {
    /// This build.
    New,
    /// This build, with 16 threads for requests and 16 for replication.
    NewLarge,
    /// The program that `--against` names.
    Old,
    /// Apache Kafka with its defaults.
    Kafka,
    /// The same brokers, and a topic with `flush.messages=1`.
    KafkaFlush,
    /// Apache Kafka with TLS between its brokers.
    KafkaTls,
    /// Both: Apache Kafka with the promises of Strandline, apart from the bucket.
    KafkaEqual,
}

impl Side {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::New => "Strandline",
            Self::NewLarge => "Strandline with 16 threads",
            Self::Old => "the other build",
            Self::Kafka => "Kafka",
            Self::KafkaFlush => "Kafka with flush.messages=1",
            Self::KafkaTls => "Kafka with TLS",
            Self::KafkaEqual => "Kafka with TLS and flush.messages=1",
        }
    }

    /// The side whose brokers it uses.
    pub(super) fn cluster(self) -> Self {
        match self {
            Self::KafkaFlush => Self::Kafka,
            Self::KafkaEqual => Self::KafkaTls,
            other => other,
        }
    }
}

/// One item of `--loads`.
#[derive(Debug, Clone)]
pub(super) struct Selection {
    pub(super) load: Load,
    pub(super) sides: Vec<Side>,
    pub(super) seconds: Option<u64>,
}

impl Selection {
    fn parse(text: &str) -> Result<Self> {
        let mut parts = text.split(':');
        let name = parts.next().unwrap_or_default();
        let load = LOADS.into_iter().find(|load| load.name == name).with_context(|| {
            format!("unknown load; the loads are {}", LOADS.map(|load| load.name).join(", "))
        })?;
        let mut selection = Self { load, sides: Vec::new(), seconds: None };
        for part in parts {
            if let Ok(seconds @ 1..=86_400) = part.parse::<u64>() {
                selection.seconds = Some(seconds);
                continue;
            }
            for name in part.split('+') {
                let unknown = |_| anyhow!("`{name}` is neither a system nor a number of seconds");
                selection.sides.push(Side::from_str(name, false).map_err(unknown)?);
            }
        }
        Ok(selection)
    }
}

/// What the clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Clients {
    /// Each broker has a producer of batches, which this many consumer groups follow.
    Streams { groups: usize },
    /// Each broker has a producer of evenly spaced batches, and a consumer that follows it.
    Paced,
    /// This many producers send single records, one at a time.
    Singles(usize),
    /// This many consumer groups read a backlog again and again.
    Backlog { groups: i64 },
}

/// One load, with its targets as ratios.
#[derive(Debug, Clone, Copy)]
pub(super) struct Load {
    pub(super) name: &'static str,
    pub(super) clients: Clients,
    pub(super) partitions: i32,
    pub(super) replicas: usize,
    /// JSON events, or else random records of 1 KiB.
    pub(super) shape: Option<Shape>,
    pub(super) has_uploads: bool,
    pub(super) config: Option<(&'static str, &'static str)>,
    pub(super) kafka_rate_min: f64,
    pub(super) kafka_cpu_max: f64,
    pub(super) old_rate_min: f64,
    /// Bytes that a replica writes to its disk per byte of records.
    pub(super) disk_max: Option<f64>,
}

impl Load {
    pub(super) fn is_latency(&self) -> bool {
        self.clients == Clients::Singles(1)
    }
}

/// Only this build knows it.
pub(super) const NO_PACKING: (&str, &str) = ("packing.enable", "false");

/// Consumers get other bytes than the producer has sent.
pub(super) const ZSTD: (&str, &str) = ("compression.type", "zstd");

const BASE: Load = Load {
    name: "",
    clients: Clients::Streams { groups: 1 },
    partitions: LARGE.partitions,
    replicas: 3,
    shape: Some(LARGE),
    has_uploads: true,
    config: None,
    kafka_rate_min: 1.0,
    kafka_cpu_max: 1.0,
    // Less than a tenth is a tie.
    old_rate_min: 0.9,
    disk_max: None,
};

const LATENCY: Load =
    Load { name: "latency", clients: Clients::Singles(1), partitions: 1, shape: None, ..BASE };

const LOADS: [Load; 15] = [
    Load { name: "json", kafka_rate_min: 1.7, kafka_cpu_max: 0.6, disk_max: Some(0.3), ..BASE },
    Load { name: "lz4", shape: Some(LZ4), kafka_rate_min: 1.7, kafka_cpu_max: 0.56, ..BASE },
    Load { name: "paced", clients: Clients::Paced, kafka_cpu_max: 0.65, ..BASE },
    Load { name: "wide", partitions: 96, shape: Some(LZ4), ..BASE },
    Load { name: "groups", clients: Clients::Streams { groups: 3 }, ..BASE },
    Load { name: "small", partitions: SMALL.partitions, shape: Some(SMALL), ..BASE },
    Load { name: "single-records", clients: Clients::Singles(64), shape: None, ..BASE },
    Load { name: "random", shape: None, ..BASE },
    Load { name: "zstd", config: Some(ZSTD), ..BASE },
    Load { name: "unpacked", config: Some(NO_PACKING), ..BASE },
    Load { name: "json-local", has_uploads: false, ..BASE },
    Load { name: "lz4-local", shape: Some(LZ4), has_uploads: false, ..BASE },
    Load { name: "backlog", clients: Clients::Backlog { groups: 3 }, old_rate_min: 0.7, ..BASE },
    LATENCY,
    Load { name: "latency-one-replica", replicas: 1, ..LATENCY },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn load_can_name_its_systems_and_seconds() {
        let selection = Selection::parse("backlog:new+kafka-flush:20").unwrap();
        assert_eq!(selection.load.name, "backlog");
        assert_eq!(selection.sides, [Side::New, Side::KafkaFlush]);
        assert_eq!(selection.seconds, Some(20));
        for wrong in ["xml", "json:0", "json:newer", "json:"] {
            assert!(Selection::parse(wrong).is_err(), "{wrong}");
        }
    }
}
