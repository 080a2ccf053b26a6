//! `strandline bench`.

use std::time::Duration;

use clap::Args;
use strandline_settings::{parse_bytes, parse_milliseconds};

use super::{Acks, Bootstrap, Output};

#[derive(Debug, Args)]
pub(crate) struct Bench {
    #[command(flatten)]
    pub(crate) bootstrap: Bootstrap,
    #[command(flatten)]
    pub(crate) output: Output,
    /// How long to send records, from 1s to 24h
    #[arg(long, short, value_name = "TIME", default_value = "10s", value_parser = duration)]
    pub(crate) duration: Duration,
    /// Size of a record's value, up to 16MiB
    #[arg(long, value_name = "SIZE", default_value = "1KiB", value_parser = size)]
    pub(crate) record_size: usize,
    /// Size of a batch, up to 16MiB. A request carries one batch, and a batch at least one record
    #[arg(long, value_name = "SIZE", default_value = "64KiB", value_parser = size)]
    pub(crate) batch_size: usize,
    /// Producers, each with one connection to every leader; up to 1000
    #[arg(long, value_name = "N", default_value_t = 4)]
    pub(crate) connections: usize,
    /// Requests in flight per producer, up to 64. All batches in flight may take up to 1GiB
    #[arg(long, value_name = "N", default_value_t = 5)]
    pub(crate) in_flight: usize,
    /// Required acknowledgements: from all in-sync replicas, or from the leader only
    #[arg(long, value_enum, default_value_t = Acks::All, allow_negative_numbers = true)]
    pub(crate) acks: Acks,
    /// Send this many records per second in total, up to 100000000. Latency then counts from the
    /// time at which a record was due [default: as fast as possible]
    #[arg(long, value_name = "RECORDS")]
    pub(crate) rate: Option<u64>,
    /// Do not read the records back
    #[arg(long)]
    pub(crate) produce_only: bool,
    /// Partitions of the temporary topic, up to 10000
    #[arg(long, short, value_name = "N", default_value_t = 6)]
    pub(crate) partitions: i32,
    /// Replicas of each partition of the temporary topic, up to 100 [default:
    /// default.replication.factor of the broker]
    #[arg(long, value_name = "N")]
    pub(crate) replication_factor: Option<i16>,
    /// A config of the temporary topic, e.g. min.insync.replicas=2
    #[arg(long = "set", visible_alias = "config", value_name = "NAME=VALUE")]
    pub(crate) set: Vec<String>,
    /// Write to this existing topic instead of a temporary one. The records stay in it, and its
    /// consumers receive them
    #[arg(long, value_name = "NAME", conflicts_with_all = ["partitions", "replication_factor", "set"])]
    pub(crate) topic: Option<String>,
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    let milliseconds = parse_milliseconds(text).ok().and_then(|time| u64::try_from(time).ok());
    milliseconds.map(Duration::from_millis).ok_or("expected a time with a unit, such as 30s or 5m")
}

fn size(text: &str) -> Result<usize, &'static str> {
    let with_unit = || usize::try_from(parse_bytes(text).ok()?).ok();
    text.parse().ok().or_else(with_unit).ok_or("expected a size, such as 100, 64KiB or 1MB")
}
