//! Runs the systems in alternating order, only one at a time, and collects the results.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;

use crate::apache_kafka::ApacheKafka;
use crate::machine::KernelSetting;
use crate::rounds::Rounds;
use crate::row::Row;
use crate::system::{Strandline, System};
use crate::workloads::{
    backlog, cloud, cluster, connections, consume, counts, crowd, failover, files, frozen, growth,
    headline, history, idle, key_order, latency, link, many_partitions, neighbour, packet_loss,
    partitions, perf_test, produce, production, rebalance, recovery, recovery_point, replay,
    replicated, replication, schemas, small, soak, start, tables, tails, tenants, tls,
    transactions, upsert, zones,
};
use crate::{interrupt, report};

/// What to compare and how long.
#[derive(Debug)]
pub(crate) struct Options {
    /// Only these groups of metrics; the default ones if there are none.
    pub(crate) only: Vec<String>,
    /// Every group.
    pub(crate) all: bool,
    /// Less data and fewer rounds: for a quick check, not for published results.
    pub(crate) quick: bool,
    /// Another build of Strandline in the place of Apache Kafka.
    pub(crate) against: Option<PathBuf>,
    /// Rows as JSON.
    pub(crate) json: Option<PathBuf>,
    /// A folder for charts.
    pub(crate) charts: Option<PathBuf>,
    /// Where brokers keep their data; wants 40 GB.
    pub(crate) dir: PathBuf,
    pub(crate) production: production::Options,
}

impl Options {
    fn selects(&self, group: &str) -> bool {
        if !self.only.is_empty() {
            return self.only.iter().any(|only| only == group);
        }
        self.all
            || ["production", "headline"].contains(&group)
            || (group == "cloud" && self.against.is_none())
    }
}

/// The run: the systems, the place for data, and the amounts.
pub(crate) struct Run {
    pub(crate) strandline: Strandline,
    /// Apache Kafka, or another build.
    pub(crate) other: Box<dyn System>,
    /// Apache Kafka with `flush.messages=1`, unless `other` is another build or the run is quick.
    flushed: Option<ApacheKafka>,
    pub(crate) dir: PathBuf,
    /// For the files with which free memory is filled.
    pub(crate) memory: TempDir,
    pub(crate) quick: bool,
    pub(crate) production: production::Options,
    /// What could not be measured. A run takes an hour, so it continues with the rest.
    pub(crate) failed: RefCell<Vec<String>>,
}

impl Run {
    /// Rounds of one metric. With a single one, the same system would always be first.
    pub(crate) fn rounds(&self) -> usize {
        if self.quick { 2 } else { 3 }
    }

    /// The same for systems that keep running, whose rounds cost little.
    pub(crate) fn warm_rounds(&self) -> usize {
        if self.quick { 3 } else { 5 }
    }

    pub(crate) fn empty_directory(&self) -> Result<TempDir> {
        Ok(tempfile::Builder::new().prefix("bench-").tempdir_in(&self.dir)?)
    }

    /// All systems, in the order that [`Rounds`] expects.
    pub(crate) fn systems(&self) -> Vec<&dyn System> {
        let mut systems: Vec<&dyn System> = vec![&self.strandline, &*self.other];
        systems.extend(self.flushed.iter().map(|kafka| kafka as &dyn System));
        systems
    }

    /// Measures Strandline and `other` in the order A B, B A, A B, each on an empty directory.
    pub(crate) fn alternate<T>(
        &self,
        mut measure: impl FnMut(&dyn System, &Path) -> Result<T>,
    ) -> Result<(Vec<T>, Vec<T>)> {
        self.alternate_turns(|system| self.on_empty_directory(system, &mut measure))
    }

    /// The same with clusters of three brokers.
    pub(crate) fn alternate_clusters<T>(
        &self,
        mut measure: impl FnMut(&dyn System, &Path) -> Result<T>,
    ) -> Result<(Vec<T>, Vec<T>)> {
        self.alternate_turns(|system| self.on_empty_cluster(system, &mut measure))
    }

    fn alternate_turns<T>(
        &self,
        turn_of: impl FnMut(&dyn System) -> Result<T>,
    ) -> Result<(Vec<T>, Vec<T>)> {
        let systems: [&dyn System; 2] = [&self.strandline, &*self.other];
        let Rounds { ours, theirs, .. } = Rounds::measure(&systems, self.rounds(), turn_of)?;
        Ok((ours, theirs))
    }

    /// Measures one system on an empty directory, which is removed afterwards.
    pub(crate) fn on_empty_directory<T>(
        &self,
        system: &dyn System,
        measure: &mut impl FnMut(&dyn System, &Path) -> Result<T>,
    ) -> Result<T> {
        self.on_directory(system, |dir| system.prepare(dir), measure)
    }

    /// The same with a cluster of three brokers.
    pub(crate) fn on_empty_cluster<T>(
        &self,
        system: &dyn System,
        measure: &mut impl FnMut(&dyn System, &Path) -> Result<T>,
    ) -> Result<T> {
        self.on_directory(system, |dir| system.prepare_cluster(dir), measure)
    }

    fn on_directory<T>(
        &self,
        system: &dyn System,
        prepare: impl FnOnce(&Path) -> Result<()>,
        measure: &mut impl FnMut(&dyn System, &Path) -> Result<T>,
    ) -> Result<T> {
        let dir = self.empty_directory()?;
        prepare(dir.path())?;
        eprintln!("  {} ...", system.name());
        measure(system, dir.path()).with_context(|| format!("measuring {}", system.name()))
    }
}

type Metric = fn(&Run) -> Result<Vec<Row>>;

/// Groups of metrics in the order of the table.
const METRICS: &[(&str, Metric)] = &[
    ("production", production::rows),
    ("packet-loss", packet_loss::rows),
    ("headline", headline::rows),
    ("small", small::rows),
    ("crowd", crowd::rows),
    ("neighbour", neighbour::rows),
    ("ceilings", replicated::ceiling_rows),
    ("tails", tails::rows),
    ("recovery-point", recovery_point::rows),
    ("cloud", cloud::rows),
    ("counts", counts::rows),
    ("latency", latency::rows),
    ("perf-test", perf_test::rows),
    ("produce", produce::rows),
    ("consume", consume::rows),
    ("backlog", backlog::rows),
    ("history", history::rows),
    ("bulk-replay", replay::bulk_rows),
    ("replay", replay::rows),
    ("commands", replay::command_rows),
    ("files", files::rows),
    ("csv", files::csv_rows),
    ("restore", history::restore_rows),
    ("tls", tls::rows),
    ("key-order", key_order::rows),
    ("share", key_order::without_order),
    ("schemas", schemas::rows),
    ("tables", tables::rows),
    ("upsert", upsert::rows),
    ("connections", connections::rows),
    ("start", start::rows),
    ("idle", idle::rows),
    ("recovery", recovery::rows),
    ("partitions", partitions::rows),
    ("many-partitions", many_partitions::rows),
    ("growth", growth::rows),
    ("soak", soak::rows),
    ("cluster", cluster::rows),
    ("replication", replication::rows),
    ("zones", zones::rows),
    ("link", link::rows),
    ("failover", failover::rows),
    ("frozen", frozen::rows),
    ("transactions", transactions::rows),
    ("rebalance", rebalance::rows),
    ("tenants", tenants::rows),
    ("passwords", tenants::passwords::rows),
    ("http", tenants::http::rows),
];

/// Groups that measure a new process or its timeouts, and so need no warm Kafka.
const ABOUT_NEW_PROCESSES: [&str; 5] = ["start", "idle", "recovery", "failover", "frozen"];

/// Names that `--only` takes.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    METRICS.iter().map(|(name, _)| *name)
}

/// Measures, prints the table to standard output and writes the JSON file.
pub(crate) fn run(options: &Options) -> Result<()> {
    std::fs::create_dir_all(&options.dir)?;
    let dir = tempfile::Builder::new().prefix("run-").tempdir_in(options.dir.canonicalize()?)?;
    interrupt::clean_up_on_signal(dir.path().to_owned())?;
    let (other, flushed): (Box<dyn System>, _) = match &options.against {
        Some(binary) => (Box::new(Strandline::build_of(binary.clone())), None),
        None => {
            let kafka = ApacheKafka::assemble()?;
            (Box::new(kafka.clone()), (!options.quick).then(|| kafka.with_flush()))
        }
    };
    let run = Run {
        strandline: Strandline::build()?,
        other,
        flushed,
        dir: dir.path().to_owned(),
        memory: tempfile::Builder::new().prefix("memory-").tempdir_in(dir.path())?,
        quick: options.quick,
        production: options.production.clone(),
        failed: RefCell::default(),
    };
    // The default on some machines paces loopback.
    let cubic = || KernelSetting::set("net/ipv4/tcp_congestion_control", "cubic");
    // The recovery point does not depend on the speed of loopback, so the machine can stay as it is.
    let _prepared = (options.only != ["recovery-point"]).then(cubic).transpose()?;
    let mut rows = Vec::new();
    for (name, metric) in METRICS.iter().filter(|(name, _)| options.selects(name)) {
        eprintln!("{name}");
        let started = Instant::now();
        match metric(&run) {
            Ok(measured) if run.other.is_kafka() && !ABOUT_NEW_PROCESSES.contains(name) => {
                rows.extend(measured.into_iter().map(Row::without_cold_kafka));
            }
            Ok(measured) => rows.extend(measured),
            Err(error) => run.failed.borrow_mut().push(format!("metric `{name}`: {error:#}")),
        }
        eprintln!("  took {} s", started.elapsed().as_secs());
        // After every metric, so that an interrupted run leaves what it measured.
        if let Some(path) = &options.json {
            report::save(path, &rows)?;
        }
    }
    // The rows of `production` name the system that they compare with.
    let has_both = options.against.is_some() && options.selects("production");
    let other = if has_both { "other system" } else { run.other.name() };
    report::print(&rows, other, options.charts.as_deref())?;
    let failed = run.failed.take();
    ensure!(failed.is_empty(), "{}", failed.join("\n"));
    Ok(())
}
