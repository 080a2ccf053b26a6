//! Runs both systems in alternating pairs, only one at a time, and collects the results.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::apache_kafka::ApacheKafka;
use crate::machine::Prepared;
use crate::metrics::{
    backlog, cluster, connections, consume, failover, growth, history, idle, link, partitions,
    produce, rebalance, recovery, replication, start, tenants, tls, transactions,
};
use crate::report;
use crate::row::Row;
use crate::system::{Strandline, System};

/// What to compare and how long.
#[derive(Debug)]
pub(crate) struct Options {
    /// Only these groups of metrics; all if there are none.
    pub(crate) only: Vec<String>,
    /// Less data and fewer pairs: for a quick check, not for published results.
    pub(crate) quick: bool,
    /// Another build of Strandline in the place of Apache Kafka.
    pub(crate) against: Option<PathBuf>,
    /// Rows as JSON.
    pub(crate) json: Option<PathBuf>,
    /// A folder for charts.
    pub(crate) charts: Option<PathBuf>,
    /// Where brokers keep their data; wants 40 GB.
    pub(crate) dir: PathBuf,
}

/// The run: both systems, the place for data, and the amounts.
pub(crate) struct Run {
    pub(crate) strandline: Strandline,
    /// Apache Kafka, or another build.
    pub(crate) other: Box<dyn System>,
    pub(crate) dir: PathBuf,
    pub(crate) quick: bool,
}

impl Run {
    /// Pairs of one metric.
    pub(crate) fn pairs(&self) -> usize {
        if self.quick { 1 } else { 3 }
    }

    /// Measures both systems `pairs` times in the order A B, B A, A B, each on an empty directory.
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
        mut turn_of: impl FnMut(&dyn System) -> Result<T>,
    ) -> Result<(Vec<T>, Vec<T>)> {
        let (mut ours, mut theirs) = (Vec::new(), Vec::new());
        for pair in 0..self.pairs() {
            let strandline_first = pair % 2 == 0;
            for turn in 0..2 {
                if (turn == 0) == strandline_first {
                    ours.push(turn_of(&self.strandline)?);
                } else {
                    theirs.push(turn_of(&*self.other)?);
                }
            }
        }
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
        let dir = tempfile::Builder::new().prefix("bench-").tempdir_in(&self.dir)?;
        prepare(dir.path())?;
        eprintln!("  {} ...", system.name());
        measure(system, dir.path()).with_context(|| format!("measuring {}", system.name()))
    }
}

type Metric = fn(&Run) -> Result<Vec<Row>>;

/// Groups of metrics in the order of the table.
const METRICS: &[(&str, Metric)] = &[
    ("produce", produce::rows),
    ("consume", consume::rows),
    ("backlog", backlog::rows),
    ("history", history::rows),
    ("restore", history::restore_rows),
    ("tls", tls::rows),
    ("connections", connections::rows),
    ("start", start::rows),
    ("idle", idle::rows),
    ("recovery", recovery::rows),
    ("partitions", partitions::rows),
    ("growth", growth::rows),
    ("cluster", cluster::rows),
    ("replication", replication::rows),
    ("link", link::rows),
    ("failover", failover::rows),
    ("transactions", transactions::rows),
    ("rebalance", rebalance::rows),
    ("tenants", tenants::rows),
];

/// Names that `--only` takes.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    METRICS.iter().map(|(name, _)| *name)
}

/// Measures, prints the table to standard output and writes the JSON file.
pub(crate) fn run(options: &Options) -> Result<()> {
    std::fs::create_dir_all(&options.dir)?;
    let run = Run {
        strandline: Strandline::build()?,
        other: match &options.against {
            Some(binary) => Box::new(Strandline::build_of(binary.clone())),
            None => Box::new(ApacheKafka::assemble()?),
        },
        dir: options.dir.clone(),
        quick: options.quick,
    };
    let _prepared = Prepared::new()?;
    let (mut rows, mut failed) = (Vec::new(), Vec::new());
    for (name, metric) in METRICS {
        if !options.only.is_empty() && options.only.iter().all(|only| only != name) {
            continue;
        }
        eprintln!("{name}");
        match metric(&run) {
            Ok(measured) => rows.extend(measured),
            // A run takes an hour: what can be measured is.
            Err(error) => failed.push(format!("metric `{name}`: {error:#}")),
        }
        // After every metric, so that an interrupted run leaves what it measured.
        if let Some(path) = &options.json {
            report::save(path, &rows)?;
        }
    }
    report::print(&rows, run.other.name(), options.charts.as_deref())?;
    ensure!(failed.is_empty(), "{}", failed.join("\n"));
    Ok(())
}
