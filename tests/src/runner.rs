//! The command line of `tests/run`, and the steps of a run.

use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, ensure};
use clap::Parser;
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_harness::{say, workspace};

use crate::execute::Executor;
use crate::gate::{self, Rounds};
use crate::plan::Plan;
use crate::report::Report;
use crate::results::Results;
use crate::schedule::Schedule;
use crate::shared::server::is_against_kafka;
use crate::suite::{Amount, Outcome, Suite, When};
use crate::suites::{SUITES, find};

/// Runs the tests of Strandline. CONTRIBUTING.md explains them.
#[derive(Debug, Parser)]
#[command(name = "tests/run", bin_name = "tests/run")]
struct Options {
    /// Suites to run; by default the short forms of nearly all. The word `full` selects their long
    /// forms, and by itself all suites. The word `gate` selects the suites and seeds of CI.
    suites: Vec<String>,
    /// Leave out this suite; may be repeated.
    #[arg(long, value_name = "SUITE", value_parser = find)]
    without: Vec<&'static Suite>,
    /// List the suites and exit.
    #[arg(long)]
    list: bool,
    /// Seed of everything random; by default a new one, which is printed.
    #[arg(long)]
    seed: Option<u64>,
    /// Also run suites that would be left out because they have passed on the same files.
    #[arg(long)]
    again: bool,
    /// Number of cores to fill with suites; by default all.
    #[arg(long)]
    cores: Option<NonZero<usize>>,
    /// Seconds that the script took to build this runner.
    #[arg(long, hide = true, default_value_t = 0)]
    built_in: u64,
    /// Be the process of one suite: see `execute`.
    #[arg(long, hide = true)]
    child: Option<PathBuf>,
}

/// The runner's whole program.
pub fn main() -> ExitCode {
    let options = Options::parse();
    if options.list {
        for suite in SUITES {
            let mark = match suite.when {
                When::Always => "always",
                When::Changed => "changed",
                When::Full => "full",
            };
            say(format_args!(
                "{:<24}{mark:<9}{:<11}{}",
                suite.name,
                suite.class.name(),
                suite.about
            ));
        }
        return ExitCode::SUCCESS;
    }
    match run(&options) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            say(format_args!("tests/run: {error:#}\n0 passed, 1 failed"));
            ExitCode::FAILURE
        }
    }
}

/// Runs the chosen suites and returns whether all passed.
fn run(options: &Options) -> Result<bool> {
    let started = Instant::now();
    let elapsed = || Duration::from_secs(options.built_in) + started.elapsed();
    let (mut rounds, amount) = if options.suites == ["gate"] {
        ensure!(options.seed.is_none(), "the seeds of the gate are in tests/gate");
        (gate::rounds()?, Amount::Ci)
    } else {
        let (suites, amount) = chosen(&options.suites)?;
        let seed = options.seed.unwrap_or_else(|| rand::make_rng::<SmallRng>().random());
        if let Some(dir) = &options.child {
            return Executor { dir, amount, seed }.run_here(suites[0]).map(|()| true);
        }
        (Rounds::from([(seed, suites)]), amount)
    };
    let is_clone = announce(&rounds);
    let mut suites: Vec<&'static Suite> = SUITES.iter().collect();
    suites.retain(|suite| is_among(suite, rounds.values().flatten()));
    suites.retain(|suite| !is_among(suite, &options.without));
    // What Apache Kafka or another build passes says nothing about these files.
    let is_foreign = is_against_kafka() || std::env::var_os("STRANDLINE_BROKER").is_some();
    let results = (is_clone && !is_foreign).then(|| Results::open(&suites, amount)).transpose()?;
    let mut report = Report::new(std::env::var_os("CI").is_some_and(|value| value == "true"));
    let is_named = amount == Amount::Ci && !options.suites.is_empty();
    if let Some(results) = results.as_ref().filter(|_| !options.again && !is_named) {
        suites.retain(|suite| {
            let passed = results.passed_with(suite, options.seed);
            if let Some(seed) = passed {
                report.add_reused(suite, seed);
            }
            passed.is_none()
        });
    }
    let cores = options.cores.or_else(|| std::thread::available_parallelism().ok());
    let cores = cores.map_or(1, NonZero::get);
    let plan = Plan::new(suites);
    rounds.values_mut().for_each(|suites| suites.retain(|suite| is_among(suite, &plan.suites)));
    let schedules = rounds.values().map(|suites| Schedule::new(suites.clone(), cores));
    plan.announce(schedules.map(Schedule::estimate_seconds).sum());
    let dir = tempfile::Builder::new().prefix("strandline-tests-").tempdir()?;
    prepare(&plan, dir.path())?;
    let build = elapsed();
    let first_seed = rounds.keys().next().copied().unwrap_or_default();
    for (suite, reason) in plan.skipped {
        report.add(suite, first_seed, Outcome { skipped: vec![reason], ..Outcome::default() });
    }
    for (seed, suites) in rounds {
        Executor { dir: dir.path(), amount, seed }.run_all(&suites, cores, |suite, mut outcome| {
            if let Some(Err(error)) = results.as_ref().map(|kept| kept.keep(suite, seed, &outcome))
            {
                outcome.failures.push(format!("{error:#}"));
            }
            report.add(suite, seed, outcome);
        });
    }
    report.print(amount, build, elapsed());
    Ok(report.is_success())
}

/// Prints the commit and the seeds, and returns whether the checkout has a commit.
fn announce(rounds: &Rounds) -> bool {
    let seeds: Vec<String> = rounds.keys().map(u64::to_string).collect();
    let (commit, seeds) = (workspace::commit().ok(), seeds.join(", "));
    match &commit {
        Some((commit, true)) => say(format_args!("commit {commit} with changes, seed {seeds}")),
        Some((commit, false)) => say(format_args!("commit {commit}, seed {seeds}")),
        None => say(format_args!("seed {seeds}")),
    }
    commit.is_some()
}

fn is_among<'a>(suite: &Suite, others: impl IntoIterator<Item = &'a &'static Suite>) -> bool {
    others.into_iter().any(|other| other.name == suite.name)
}

/// Builds the programs into `dir`, and installs the tools meanwhile.
fn prepare(plan: &Plan, dir: &Path) -> Result<()> {
    std::thread::scope(|scope| {
        let installing = scope.spawn(|| plan.install());
        workspace::build(dir)?;
        installing.join().map_err(|_| anyhow!("the installation panicked"))?
    })
}

/// The suites the command line names.
fn chosen(names: &[String]) -> Result<(Vec<&'static Suite>, Amount)> {
    if names.is_empty() {
        return Ok((SUITES.iter().filter(|suite| suite.when != When::Full).collect(), Amount::Ci));
    }
    let full = names.iter().any(|name| name == "full");
    let amount = if full { Amount::Full } else { Amount::Ci };
    let named: BTreeSet<&String> = names.iter().filter(|name| *name != "full").collect();
    if named.is_empty() {
        return Ok((SUITES.iter().collect(), amount));
    }
    Ok((named.iter().map(|name| find(name)).collect::<Result<_>>()?, amount))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chosen_with_an_unknown_name_lists_the_known_ones() {
        let error = chosen(&["nosuch".to_owned()]).unwrap_err().to_string();
        assert!(error.contains("tidy"), "{error}");
    }

    #[test]
    fn chosen_full_with_a_name_runs_that_suite_in_full() {
        let (suites, amount) = chosen(&["full".to_owned(), "tidy".to_owned()]).unwrap();
        assert_eq!((suites.len(), amount), (1, Amount::Full));
    }
}
