//! How fast another client is served beside an attack, against how fast alone.

use std::fmt;
use std::time::Duration;

use anyhow::{Context, Result, anyhow, ensure};
use strandline_harness::command::Cmd;

use super::bystander::{Bystander, Served};
use super::{Attack, Target};
use crate::suite::Run;

/// How often (CI, full) the other client is measured alone and beside each attack, by turns: the
/// medians are compared.
const PAIRS: [usize; 2] = [3, 5];

/// The longest that a single request may take beside an attack.
const LONGEST: Duration = Duration::from_millis(1_500);

/// Requests that it makes each time; an attack is repeated until they are made.
const REQUESTS: [usize; 2] = [200, 1_000];

/// How many times more it makes beside connections that stay: what waits or is evicted takes seconds.
const STAYING: usize = 3;

/// Latencies below these (CI, full) are the disk's and not compared.
const FLOORS: [Duration; 2] = [Duration::from_millis(10), Duration::from_millis(1)];

/// How often an attack is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Rounds {
    /// Only the longest request is checked.
    Once,
    /// Often enough to compare percentiles.
    Compared,
}

/// Latencies of the other client: medians of its 99th percentiles, and the longest request of all.
pub(super) struct Latencies {
    alone: Duration,
    beside: Duration,
    longest: Duration,
    /// What is below is not compared.
    floor: Duration,
}

impl Latencies {
    /// Whether no request took long and, if they are compared, they are at most doubled.
    pub(super) fn check(&self, rounds: Rounds) -> Result<()> {
        let most = (self.alone * 2).max(self.floor);
        ensure!(
            rounds == Rounds::Once || self.beside <= most,
            "p99 {:.2} ms, {:.2} at most",
            millis(self.beside),
            millis(most)
        );
        ensure!(self.longest <= LONGEST, "one request took {:.0} ms", millis(self.longest));
        Ok(())
    }

    /// Measures the other client alone, when `settle` has waited for the broker to be rid of attacks,
    /// and beside `attack`, by turns.
    pub(super) fn measure(
        run: &mut Run,
        name: &str,
        attack: Attack,
        target: &mut Target,
        settle: &mut impl FnMut() -> Result<()>,
    ) -> Result<Self> {
        let (mut alone, mut beside) = (Vec::new(), Vec::new());
        let mut longest = Duration::ZERO;
        let pairs = match target.rounds {
            Rounds::Once => 1,
            Rounds::Compared => run.amount(PAIRS[0], PAIRS[1]),
        };
        for _ in 0..pairs {
            // What an attack left behind is not to slow the client that is alone.
            settle()?;
            let requests = run.amount(REQUESTS[0], REQUESTS[1]);
            alone.push(Bystander::start(&target.bootstrap, requests)?.served()?.p99);
            if let Some(served) = measure_beside(run, name, attack, target, requests)? {
                beside.push(served.p99);
                longest = longest.max(served.longest);
            }
        }
        Ok(Self {
            alone: median(&mut alone),
            beside: median(&mut beside),
            longest,
            floor: run.amount(FLOORS[0], FLOORS[1]),
        })
    }
}

impl fmt::Display for Latencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (beside, alone) = (millis(self.beside), millis(self.alone));
        let longest = millis(self.longest);
        write!(f, "other client p99 {beside:>6.2} ms, alone {alone:.2}, longest {longest:.0}")
    }
}

/// Measures the other client beside `attack`; `None` if it was not served.
fn measure_beside(
    run: &mut Run,
    name: &str,
    attack: Attack,
    target: &mut Target,
    requests: usize,
) -> Result<Option<Served>> {
    let bystander = Bystander::start(&target.bootstrap, requests)?;
    run.check(name, repeat(attack, target, &bystander));
    let mut served = bystander.served();
    if !target.held.is_empty() {
        // Once more beside what stays: neither is to hide the other.
        let stays = Bystander::start(&target.bootstrap, requests * STAYING)?.served();
        served = served.and_then(|served| Ok(served.max(stays?)));
        target.held.clear();
    }
    Ok(run.attempt(format_args!("{name}: other client"), served))
}

/// Attacks until the other client has made its requests.
fn repeat(attack: Attack, target: &mut Target, bystander: &Bystander) -> Result<()> {
    from_elsewhere(|| {
        loop {
            attack(target)?;
            if bystander.is_done() {
                return Ok(());
            }
        }
    })
}

/// Runs an attack in threads that get what nobody else wants of the processors: attackers sit on
/// machines of their own, and what they compute must not count against the broker.
fn from_elsewhere(attack: impl FnOnce() -> Result<()> + Send) -> Result<()> {
    let attack = || {
        // A low priority is not enough: it still keeps a processor for a time slice.
        let thread = rustix::thread::gettid().to_string();
        let idle = Cmd::new("chrt").args(["--idle", "--pid", "0", &thread]);
        idle.output().context("the attack's scheduling")?;
        attack()
    };
    std::thread::scope(|scope| scope.spawn(attack).join())
        .map_err(|_| anyhow!("the attack panicked"))?
}

/// The one in the middle; zero if there is none.
fn median(latencies: &mut [Duration]) -> Duration {
    latencies.sort_unstable();
    latencies.get(latencies.len() / 2).copied().unwrap_or_default()
}

fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}
