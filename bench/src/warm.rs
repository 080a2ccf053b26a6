//! Measures systems that keep running, and Kafka only when its JVM has compiled the workload.
//!
//! Kafka's CPU time per byte falls fivefold over several minutes, in noisy steps. So two similar
//! passes prove nothing, and neither does a fixed time.

use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use strandline_harness::wire::Wire;
use tempfile::TempDir;

use crate::compare::Run;
use crate::load::create_topic;
use crate::machine::prefault_free;
use crate::pause;
use crate::process::{cpu_time, thread_cpu_time};
use crate::rounds::order;
use crate::row::{Row, Target};
use crate::system::{Broker, System};
use crate::workloads::TOPIC;
use crate::workloads::produce::PARTITIONS;

/// The kernel keeps 15 characters of a thread's name.
const COMPILER_THREADS: [&str; 2] = ["C1 CompilerThre", "C2 CompilerThre"];

/// The last passes, which are compared with as many before them.
pub(crate) const FLAT_PASSES: usize = 3;

/// They must take at least this share of the CPU time of those.
const FLAT_SHARE: f64 = 0.93;

/// The share of a warm JVM's CPU time that its compilers may take.
const COMPILER_SHARE_MAX: f64 = 0.05;

/// A Kafka that is not warm by then has no figure.
const WARM_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// The brokers of one system.
pub(crate) struct Running {
    pub(crate) name: &'static str,
    pub(crate) is_kafka: bool,
    pub(crate) brokers: Vec<Broker>,
    pub(crate) is_paused: AtomicBool,
    // After the brokers, which are to end first.
    pub(crate) dir: TempDir,
}

impl Running {
    pub(crate) fn new(system: &dyn System, brokers: Vec<Broker>, dir: TempDir) -> Self {
        let (name, is_kafka) = (system.name(), system.is_kafka());
        Self { name, is_kafka, brokers, is_paused: AtomicBool::new(false), dir }
    }

    /// One broker with the usual topic.
    pub(crate) fn single(run: &Run, system: &dyn System) -> Result<Self> {
        let dir = run.empty_directory()?;
        system.prepare(dir.path())?;
        let mut broker = system.pausable().spawn(dir.path(), None)?;
        broker.wait_until_listening()?;
        create_topic(&broker.bootstrap, TOPIC, PARTITIONS)?;
        Ok(Self::new(system, vec![broker], dir))
    }

    /// The same for each system of the run.
    pub(crate) fn singles(run: &Run) -> Result<Vec<Self>> {
        run.systems().into_iter().map(|system| Self::single(run, system)).collect()
    }

    pub(crate) fn bootstrap(&self) -> &str {
        &self.brokers[0].bootstrap
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.brokers.iter().map(Broker::pid).collect()
    }

    /// The address of the leader of each partition.
    pub(crate) fn leaders(&self, topic: &str) -> Result<Vec<String>> {
        let mut wire = Wire::connect(self.bootstrap())?;
        let (placements, brokers) = (wire.placements(topic)?, wire.brokers()?);
        let address = |leader| brokers.get(&leader).cloned().context("a partition has no leader");
        placements.iter().map(|placement| address(placement.leader)).collect()
    }

    /// The CPU seconds of all brokers, and those of their compilers.
    pub(crate) fn cpu_seconds(&self) -> Result<(f64, f64)> {
        let mut seconds = (0.0, 0.0);
        for broker in &self.brokers {
            seconds.0 += cpu_time(broker.pid())?.as_secs_f64();
            for name in COMPILER_THREADS {
                seconds.1 += thread_cpu_time(broker.pid(), name)?.as_secs_f64();
            }
        }
        Ok(seconds)
    }
}

/// How much a workload writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Writes {
    Few,
    /// So much that Kafka needs new pages for its page cache all the time.
    Many,
}

/// What one pass of a workload has done. It should take some seconds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pass {
    /// In the unit that CPU time is divided by, such as gigabytes.
    pub(crate) work: f64,
    pub(crate) figure: f64,
}

/// The passes of one system.
#[derive(Debug, Default)]
pub(crate) struct Series {
    pub(crate) figures: Vec<f64>,
    /// CPU seconds per unit of work.
    pub(crate) cpu: Vec<f64>,
    compiler_shares: Vec<f64>,
    is_cold: bool,
}

impl Series {
    /// Adds the CPU time of a pass, from what [`Running::cpu_seconds`] gave before and after it.
    pub(crate) fn add_cpu(&mut self, work: f64, before: (f64, f64), after: (f64, f64)) {
        self.cpu.push((after.0 - before.0) / work);
        self.compiler_shares.push((after.1 - before.1).max(0.0) / (after.0 - before.0));
    }

    fn forget_last_pass(&mut self) {
        for column in [&mut self.figures, &mut self.cpu, &mut self.compiler_shares] {
            column.pop();
        }
    }

    pub(crate) fn is_warm(&self) -> bool {
        let Some(start) = self.cpu.len().checked_sub(2 * FLAT_PASSES) else { return false };
        let (before, last) = self.cpu[start..].split_at(FLAT_PASSES);
        mean(last) >= FLAT_SHARE * mean(before)
            && mean(&self.compiler_shares[start + FLAT_PASSES..]) <= COMPILER_SHARE_MAX
    }

    /// The row that compares one `column` with that of `other`, and of Kafka with fsync.
    pub(crate) fn row(
        &self,
        others: &[Self],
        metric: &str,
        unit: &'static str,
        column: fn(&Self) -> &[f64],
        target: Target<'_>,
    ) -> Row {
        let [theirs, flushed] = [0, 1].map(|at| others.get(at));
        let mut row = Row::new(metric, unit, column(self), theirs.map_or(&[], column), target);
        row.is_warm = theirs.is_some_and(|it| !it.is_cold);
        row.with_flushed(column(self), flushed.filter(|it| !it.is_cold).map_or(&[], column))
    }
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

/// Warms each of `systems` with `pass`, and then measures that in alternating rounds. `clean_up`
/// follows each pass, and is not measured. Both get the place of the system in the list. The other
/// systems are paused meanwhile.
pub(crate) fn measure(
    run: &Run,
    systems: &[&Running],
    writes: Writes,
    mut pass: impl FnMut(usize) -> Result<Pass>,
    clean_up: impl Fn(usize) -> Result<()>,
) -> Result<Vec<Series>> {
    let mut turn = |at: usize, series: &mut Series| {
        let Running { name, .. } = systems[at];
        let before = systems[at].cpu_seconds()?;
        let Pass { work, figure } = pass(at).with_context(|| format!("measuring {name}"))?;
        series.add_cpu(work, before, systems[at].cpu_seconds()?);
        let last = series.figures.len();
        let (cpu, compiler_share) = (series.cpu[last], series.compiler_shares[last]);
        eprintln!("    {name}: {figure:.2}, CPU {cpu:.2}, compilers {:.0} %", compiler_share * 1e2);
        series.figures.push(figure);
        clean_up(at)
    };
    let mut all = Vec::new();
    for (at, system) in systems.iter().enumerate() {
        pause::all_but(systems, at)?;
        let mut warm_up = Series::default();
        let started = Instant::now();
        turn(at, &mut warm_up)?;
        while system.is_kafka && !warm_up.is_warm() && started.elapsed() < WARM_UP_TIMEOUT {
            turn(at, &mut warm_up)?;
        }
        eprintln!("  {} warmed up for {} s", system.name, started.elapsed().as_secs());
        all.push(Series { is_cold: system.is_kafka && !warm_up.is_warm(), ..Series::default() });
    }
    for at in order(systems.len(), run.warm_rounds()) {
        pause::all_but(systems, at)?;
        // The turn before has left pages to write and blocks to free.
        rustix::fs::sync();
        // The host takes back the pages of deleted segments while another system has its turn.
        // Kafka writes to the page cache, so it would pay for getting them again.
        if writes == Writes::Many {
            prefault_free(run.memory.path())?;
        }
        let (series, started) = (&mut all[at], Instant::now());
        turn(at, series)?;
        // After a pause, a JVM compiles some of its code again.
        while !series.is_cold && series.compiler_shares.last() > Some(&COMPILER_SHARE_MAX) {
            series.is_cold = started.elapsed() >= WARM_UP_TIMEOUT;
            series.forget_last_pass();
            turn(at, series)?;
        }
    }
    systems.iter().try_for_each(|system| pause::resume(system))?;
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kafka_is_warm_only_with_flat_cpu_time_and_idle_compilers() {
        let cpu = [154.0, 82.0, 80.0, 48.0, 38.0, 34.0, 33.0, 29.0, 31.0, 30.0, 29.0, 31.0];
        let first_warm = |compiler_share| {
            (1..=cpu.len()).find(|passes| {
                let compiler_shares = vec![compiler_share; *passes];
                Series { cpu: cpu[..*passes].to_vec(), compiler_shares, ..Series::default() }
                    .is_warm()
            })
        };
        assert_eq!(first_warm(0.01), Some(11));
        assert_eq!(first_warm(0.2), None);
    }
}
