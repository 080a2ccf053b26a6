//! A suite: a name, what it shows, and the checks it makes while it runs.

use std::fmt::{self, Display};
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Result;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};
pub use strandline_harness::needs::Need;
use strandline_harness::needs::Unavailable;
use strandline_harness::say;
use tempfile::TempDir;

/// One named suite.
#[derive(Debug, Clone, Copy)]
pub struct Suite {
    /// The word on the command line.
    pub name: &'static str,
    /// What it shows, in one line.
    pub about: &'static str,
    /// When plain `tests/run` runs it. Every suite runs by name and in `full`.
    pub when: When,
    /// What may run beside it.
    pub class: Class,
    /// How long its short form may take on two cores, beside other suites.
    pub budget_seconds: u64,
    /// It is skipped where one of these is unavailable. What only some of its checks need is not
    /// listed: those are skipped by themselves.
    pub needs: &'static [Need],
    /// Tracked files and folders besides the [code](strandline_harness::workspace::code) that its result depends on.
    pub inputs: &'static [&'static str],
    /// Runs it.
    pub run: fn(&mut Run) -> Result<()>,
}

/// When plain `tests/run` runs a suite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// Every time. All suites that guard against lost data do.
    Always,
    /// Unless it has passed on this machine with the same code, pinned tools and [`Suite::inputs`].
    Changed,
    /// Never.
    Full,
}

/// How a suite uses the machine. Suites start in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Class {
    /// It keeps cores busy.
    Cpu,
    /// It mostly waits for timers and other processes.
    Waiting,
    /// It runs alone, because it uses the default ports or all of the machine.
    Exclusive,
    /// It runs alone and never in the gate, because its checks depend on the machine's speed.
    Timed,
}

/// What a suite has found.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    pub(crate) passed: u64,
    pub(crate) failures: Vec<String>,
    /// What did not run, and why.
    pub(crate) skipped: Vec<String>,
    pub(crate) elapsed: Duration,
    /// Processor time, with that of the processes that the suite has waited for.
    pub(crate) cpu: Duration,
}

/// How much work a suite does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Amount {
    /// Reduced, for every change.
    Ci,
    /// The long form, for `tests/run full`.
    Full,
}

/// One run of one suite: counts checks, holds its directory and its seed.
#[derive(Debug)]
pub struct Run {
    suite: &'static str,
    amount: Amount,
    seed: u64,
    started: Instant,
    dir: TempDir,
    outcome: Outcome,
}

impl Class {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Waiting => "waiting",
            Self::Exclusive => "exclusive",
            Self::Timed => "timed",
        }
    }
}

impl Display for Outcome {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (passed, failed, skipped) = (self.passed, self.failures.len(), self.skipped.len());
        let seconds = self.elapsed.as_secs();
        write!(formatter, "{passed} passed, {failed} failed, {skipped} skipped in {seconds} s")
    }
}

impl Run {
    /// A run with an own temporary directory.
    ///
    /// # Errors
    /// When no directory can be made.
    pub fn new(suite: &'static str, amount: Amount, seed: u64) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix(&format!("strandline-{suite}-")).tempdir()?;
        let started = Instant::now();
        Ok(Self { suite, amount, seed, started, dir, outcome: Outcome::default() })
    }

    /// The suite's directory; gone after the run, unless something failed.
    #[must_use]
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Whether the long form is to run.
    #[must_use]
    pub fn is_full(&self) -> bool {
        self.amount == Amount::Full
    }

    /// `full` in a full run, else `ci`.
    #[must_use]
    pub fn amount<T>(&self, ci: T, full: T) -> T {
        if self.is_full() { full } else { ci }
    }

    /// The seed; printed with the result.
    #[must_use]
    pub const fn seed(&self) -> u64 {
        self.seed
    }

    /// A generator that depends on the seed and `stream` only.
    #[must_use]
    pub fn rng(&self, stream: u64) -> SmallRng {
        SmallRng::seed_from_u64(self.seed ^ stream.wrapping_mul(0x9e37_79b9_7f4a_7c15))
    }

    /// Time since the suite began.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Records one check and returns whether it passed. See [`attempt`](Self::attempt).
    pub fn check(&mut self, name: impl Display, outcome: Result<()>) -> bool {
        self.attempt(name, outcome).is_some()
    }

    /// Records one check that yields a value. It is skipped if its error is [`Unavailable`].
    pub fn attempt<T>(&mut self, name: impl Display, outcome: Result<T>) -> Option<T> {
        match &outcome {
            Ok(_) => self.outcome.passed += 1,
            Err(error) => match Unavailable::reason(error) {
                Some(reason) => self.outcome.skipped.push(format!("{name}: {reason}")),
                None => self.fail(format!("{name}: {error:#}")),
            },
        }
        outcome.ok()
    }

    /// Records one failed check.
    pub fn fail(&mut self, what: impl Display) {
        let what = what.to_string();
        say(format_args!("  FAILED {}: {what}", self.suite));
        self.outcome.failures.push(what);
    }

    /// Adds checks that another program counted.
    pub fn add_passed(&mut self, count: u64) {
        self.outcome.passed += count;
    }

    /// Prints a line of the suite's report.
    pub fn note(&self, text: impl Display) {
        say(format_args!("  {text}"));
    }

    /// Checks made so far.
    #[must_use]
    pub fn checks(&self) -> u64 {
        self.outcome.passed + self.outcome.failures.len() as u64
    }

    /// Frees the disk of all that the checks so far have written, unless one has failed.
    ///
    /// # Errors
    /// If the directory cannot be emptied.
    pub fn clear_dir(&self) -> Result<()> {
        if self.outcome.failures.is_empty() {
            std::fs::remove_dir_all(self.dir())?;
            std::fs::create_dir(self.dir())?;
        }
        Ok(())
    }

    /// Whether nothing was checked or skipped.
    pub(crate) fn is_empty(&self) -> bool {
        self.checks() == 0 && self.outcome.skipped.is_empty()
    }

    /// Keeps the directory of a failed run and says where it is.
    pub(crate) fn finish(mut self) -> Outcome {
        if !self.outcome.failures.is_empty() {
            self.dir.disable_cleanup(true);
            say(format_args!("  kept {}", self.dir.path().display()));
        }
        let cpu = cpu_time(std::process::id()).unwrap_or_default();
        Outcome { elapsed: self.elapsed(), cpu, ..self.outcome }
    }
}

/// User and system time of a process and its finished children: fields 14 to 17 of proc(5).
pub(crate) fn cpu_time(pid: u32) -> Option<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(11).take(4);
    let ticks: u64 = fields.filter_map(|field| field.parse::<u64>().ok()).sum();
    Some(Duration::from_millis(ticks * 1_000 / rustix::param::clock_ticks_per_second()))
}
