//! The progress and the result of a run, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use anyhow::{Error, Result, ensure};
use serde::Serialize;

use crate::histogram::Histogram;
use crate::load::Load;

/// A run that stays below this share of its fixed rate says so.
const RATE_REACHED: f64 = 0.95;

/// Something to tell the user while a run is under way.
#[derive(Debug, Clone, Copy)]
pub enum Event<'a> {
    /// The temporary topic with this name was created.
    Created(&'a str),
    /// Another second has passed.
    Progress(&'a Progress),
    /// The temporary topic with this name was deleted.
    Deleted(&'a str),
}

/// Percentiles over records, in milliseconds.
#[derive(Debug, Clone, Copy, Serialize)]
#[expect(missing_docs, reason = "the names say it")]
pub struct Latency {
    pub p50: f64,
    pub p95: f64,
    pub p99: f64,
    pub p99_9: f64,
    pub max: f64,
}

/// What was acknowledged, or read, in some time.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Throughput {
    /// Number of records.
    pub records: u64,
    /// The time that they took.
    pub seconds: f64,
    /// Records per second.
    pub records_per_second: f64,
    /// 10^6 bytes of record values per second.
    pub mb_per_second: f64,
    /// From the planned time of sending; `None` without records.
    pub latency_ms: Option<Latency>,
}

/// What the consumers have read.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct ReadBack {
    /// Its latency is the end-to-end latency.
    #[serde(flatten)]
    pub throughput: Throughput,
    /// Acknowledged records that were not read.
    pub missing: u64,
    /// Records that a retry has written again.
    pub duplicates: u64,
}

/// Throughput since the last progress line, and errors since the start.
#[derive(Debug)]
pub struct Progress {
    elapsed: Duration,
    produce: Throughput,
    consume: Option<Throughput>,
    errors: u64,
    throttled_responses: u64,
}

/// The result of a run.
#[derive(Debug, Serialize)]
pub struct Report {
    /// Name of the topic.
    pub topic: String,
    /// Its number of partitions.
    pub partitions: usize,
    /// Size of a record's value.
    pub record_bytes: usize,
    /// Records of a full batch.
    pub batch_records: usize,
    /// Number of producers.
    pub connections: usize,
    /// Requests in flight per producer.
    pub in_flight: usize,
    /// Kafka's `acks`.
    pub acks: i16,
    /// The fixed rate in records per second.
    pub rate: Option<u64>,
    /// Records of a fixed rate that were never acknowledged, and so are in no percentile.
    pub unsent: u64,
    /// What was acknowledged.
    pub produce: Throughput,
    /// `None` if the run only produced.
    pub consume: Option<ReadBack>,
    /// Failed attempts that were retried, by Kafka's name of the error.
    pub retried_errors: BTreeMap<&'static str, u64>,
    /// Responses that had a throttle time.
    pub throttled_responses: u64,
    /// The longest throttle time.
    pub throttle_ms_max: u64,
    /// Whether the run was ended early.
    pub interrupted: bool,
    /// Why the run has failed.
    pub error: Option<String>,
}

impl Throughput {
    fn of(latencies: &Histogram, time: Duration, load: &Load) -> Self {
        let (records, seconds) = (latencies.total(), time.as_secs_f64());
        let records_per_second = records as f64 / seconds;
        let mb_per_second = records_per_second * load.plan.record_bytes as f64 / 1e6;
        let latency_ms = latencies.latency();
        Self { records, seconds, records_per_second, mb_per_second, latency_ms }
    }
}

impl Progress {
    /// Takes what was counted in the last `interval`.
    pub(crate) fn take(load: &Load, elapsed: Duration, interval: Duration) -> Self {
        let mut tally = load.tally.lock();
        let (acknowledged, read) = (tally.acknowledged.turn(), tally.read.turn());
        Self {
            elapsed,
            produce: Throughput::of(&acknowledged, interval, load),
            consume: load.plan.consume.then(|| Throughput::of(&read, interval, load)),
            errors: tally.errors.values().sum(),
            throttled_responses: tally.throttled_responses,
        }
    }
}

impl Report {
    pub(crate) fn of(
        load: &Load,
        sent_for: Duration,
        read_for: Duration,
        interrupted: bool,
    ) -> Self {
        let (plan, mut tally) = (&load.plan, load.tally.lock());
        tally.acknowledged.turn();
        tally.read.turn();
        Self {
            topic: load.leaders.topic.clone(),
            partitions: load.partitions,
            record_bytes: plan.record_bytes,
            batch_records: plan.batch_records(),
            connections: plan.connections,
            in_flight: plan.in_flight,
            acks: plan.acks,
            rate: plan.rate,
            unsent: load
                .schedule
                .planned
                .unwrap_or(0)
                .saturating_sub(tally.acknowledged.earlier.total()),
            produce: Throughput::of(&tally.acknowledged.earlier, sent_for, load),
            consume: plan.consume.then(|| ReadBack {
                throughput: Throughput::of(&tally.read.earlier, read_for, load),
                missing: tally.ledger.missing(),
                duplicates: tally.ledger.duplicates(),
            }),
            retried_errors: tally.errors.clone(),
            throttled_responses: tally.throttled_responses,
            throttle_ms_max: tally.throttle_ms_max,
            interrupted,
            error: None,
        }
    }

    /// Checks that the run did its work. An interrupted run had no time to.
    pub(crate) fn verify(&self) -> Result<()> {
        if self.interrupted {
            return Ok(());
        }
        let acknowledged = self.produce.records;
        ensure!(acknowledged > 0, "no record was acknowledged");
        let missing = self.consume.map_or(0, |read| read.missing);
        ensure!(
            missing == 0,
            "{missing} of {acknowledged} acknowledged records were not read back"
        );
        Ok(())
    }

    pub(crate) fn with_error(mut self, error: &Error) -> Self {
        let earlier = self.error.map(|earlier| earlier + "; ").unwrap_or_default();
        self.error = Some(format!("{earlier}{error:#}"));
        self
    }

    /// The sentences below the table.
    fn remarks(&self) -> Vec<String> {
        let acknowledged = self.produce.records;
        let mut remarks = vec![match self.consume {
            None => format!("{acknowledged} records were acknowledged; reading was turned off."),
            Some(ReadBack { missing: 0, .. }) => {
                format!("{acknowledged} records were acknowledged, and all were read back.")
            }
            Some(ReadBack { missing, .. }) => {
                format!("{acknowledged} records were acknowledged; {missing} were not read back.")
            }
        }];
        if let Some(ReadBack { duplicates: duplicates @ 1.., .. }) = self.consume {
            remarks.push(format!("Retries wrote {duplicates} records twice."));
        }
        let errors = self.retried_errors.iter().map(|(name, count)| format!("{count} {name}"));
        let errors = errors.reduce(|list, next| format!("{list}, {next}"));
        remarks.push(format!("Errors that were retried: {}.", errors.as_deref().unwrap_or("none")));
        if self.throttled_responses > 0 {
            let (count, longest) = (self.throttled_responses, self.throttle_ms_max);
            remarks.push(format!("A quota throttled {count} responses, by up to {longest} ms."));
        }
        let is_missed = |rate: &u64| self.produce.records_per_second < *rate as f64 * RATE_REACHED;
        if let Some(rate) = self.rate.filter(is_missed) {
            remarks.push(format!("The rate of {rate} records per second was not reached."));
        }
        if self.unsent > 0 && !self.interrupted {
            let unsent = self.unsent;
            remarks.push(format!(
                "{unsent} records were not sent in time; the percentiles leave them out."
            ));
        }
        if self.interrupted {
            remarks.push("The run was interrupted, so this result is partial.".to_owned());
        }
        remarks
    }
}

impl fmt::Display for Event<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Created(topic) => write!(f, "created temporary topic {topic}"),
            Self::Progress(progress) => progress.fmt(f),
            Self::Deleted(topic) => write!(f, "deleted temporary topic {topic}"),
        }
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let p99 = |of: &Throughput| {
            of.latency_ms.map_or_else(|| "-".to_owned(), |latency| format!("{:.2} ms", latency.p99))
        };
        let Throughput { mb_per_second, records_per_second, .. } = self.produce;
        write!(f, "{:>4} s  produce {mb_per_second:.1} MB/s, ", self.elapsed.as_secs())?;
        write!(f, "{records_per_second:.0} records/s, p99 {}", p99(&self.produce))?;
        if let Some(read) = &self.consume {
            write!(f, "; consume {:.1} MB/s, p99 {}", read.mb_per_second, p99(read))?;
        }
        if self.errors > 0 {
            write!(f, "; {} errors so far", self.errors)?;
        }
        if self.throttled_responses > 0 {
            write!(f, "; throttled {} times so far", self.throttled_responses)?;
        }
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { partitions, record_bytes, batch_records, connections, in_flight, .. } = self;
        let acks = if self.acks < 0 { "all".to_owned() } else { self.acks.to_string() };
        writeln!(
            f,
            "partitions {partitions}, record size {record_bytes}, records per batch up to \
             {batch_records}, connections {connections}, in flight {in_flight}, acks {acks}\n"
        )?;
        write!(f, "{:12}", "")?;
        for title in ["MB/s", "records/s", "p50 ms", "p95 ms", "p99 ms", "p99.9 ms", "max ms"] {
            write!(f, " {title:>9}")?;
        }
        row(f, "acknowledged", &self.produce)?;
        if let Some(read) = &self.consume {
            row(f, "end to end", &read.throughput)?;
        }
        write!(f, "\n\n{}", self.remarks().join("\n"))
    }
}

fn row(f: &mut fmt::Formatter<'_>, title: &str, of: &Throughput) -> fmt::Result {
    write!(f, "\n{title:12} {:9.2} {:9.0}", of.mb_per_second, of.records_per_second)?;
    let Some(Latency { p50, p95, p99, p99_9, max }) = of.latency_ms else { return Ok(()) };
    write!(f, " {p50:9.2} {p95:9.2} {p99:9.2} {p99_9:9.2} {max:9.2}")
}
