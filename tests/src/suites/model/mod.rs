//! `model`: seeded histories that mix all capabilities, checked against a small reference.
//!
//! Each history has three brokers and a store of its own. Its steps are [`operations`]: they act on
//! the real processes of a [`world`], and record in the [`reference`] what readers must see from
//! then on. Some of them are faults, and some read everything by one path and compare it.
//!
//! | variable | effect |
//! |---|---|
//! | `STRANDLINE_TEST_SEEDS=1-150` | plays these seeds, except those that have passed with the same programs |
//! | `STRANDLINE_TEST_HISTORY=FILE` | plays the `history.txt` of a failure, and shrinks it |
//! | `STRANDLINE_TEST_WITHOUT=NAME,NAME` | leaves out operations, to look past a known fault |

mod history;
mod ledger;
mod operations;
mod player;
mod shrink;
mod world;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use strandline_harness::needs::Unavailable;
use strandline_harness::{parallel, say};
use strandline_reference as reference;

use self::history::{History, ROUND, named};
use self::ledger::Ledger;
use self::operations::{OPERATIONS, Role};
use self::player::{Failure, Performed, Player};
pub(super) use self::world::{PASSWORD, Session, To, check, now, persist};
use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "model",
    about: "random histories of all capabilities and faults, read by every path",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 300,
    needs: &[Need::Kafka, Need::Faketime, Need::Minio, Need::Tables],
    inputs: &[],
    run,
};

const SEEDS: &str = "STRANDLINE_TEST_SEEDS";
const HISTORY: &str = "STRANDLINE_TEST_HISTORY";
const WITHOUT: &str = "STRANDLINE_TEST_WITHOUT";

/// The short form plays one fixed round, which has every operation. `full` searches new histories.
const SHORT_FIRST_SEED: u64 = ROUND;

/// Histories mostly wait.
const HISTORIES_PER_CORE: usize = 6;

const SHRINK_LIMIT: Duration = Duration::from_secs(600);

/// Pairs that have not met are listed if there are no more than this.
const PAIRS_LISTED_MAX: usize = 60;

/// Brokers move no replicas to a disk that is 90% full, and histories need some room themselves.
const DISK_PERCENT_MAX: u64 = 89;

fn run(run: &mut Run) -> Result<()> {
    let disk = rustix::fs::statvfs(run.dir())?;
    if (disk.f_blocks - disk.f_bavail) * 100 > disk.f_blocks * DISK_PERCENT_MAX {
        let reason = format!("the disk is over {DISK_PERCENT_MAX}% full: free it, or set TMPDIR");
        run.check("histories", Err(Unavailable(reason).into()));
        return Ok(());
    }
    world::issue_tokens(&run.dir().join("tokens"))?;
    let threads = HISTORIES_PER_CORE * std::thread::available_parallelism()?.get();
    let Ok(path) = std::env::var(HISTORY) else {
        return play_seeds(run, threads);
    };
    let history: History = std::fs::read_to_string(&path).with_context(|| path.clone())?.parse()?;
    let player = Player::new(run.dir(), std::slice::from_ref(&history))?;
    match player.play("replay", &history) {
        Ok(_) => run.add_passed(1),
        Err(failure) => {
            run.fail(&failure);
            let shortest = shrink::shrink(&player, failure, threads, SHRINK_LIMIT);
            run.note(format_args!("shrunk to {shortest}\n{}", shortest.history));
        }
    }
    Ok(())
}

fn play_seeds(run: &mut Run, threads: usize) -> Result<()> {
    let without = std::env::var(WITHOUT).unwrap_or_default();
    let left_out = without.split_terminator(',').map(|name| Ok(named(name)?.name));
    let left_out: Vec<&str> = left_out.collect::<Result<_>>()?;
    let (mut seeds, ledger): (Vec<u64>, _) = match std::env::var(SEEDS) {
        Ok(ranges) => (parse_seeds(&ranges)?, Some(Ledger::open(&without)?)),
        Err(_) => {
            let first = if run.is_full() { run.seed() / ROUND * ROUND } else { SHORT_FIRST_SEED };
            ((0..run.amount(ROUND, 30)).map(|at| first.wrapping_add(at)).collect(), None)
        }
    };
    let earlier = |seed: &u64| ledger.as_ref().and_then(|ledger| ledger.passed.get(seed)).cloned();
    let mut passed: Vec<Performed> = seeds.iter().filter_map(earlier).collect();
    seeds.retain(|seed| earlier(seed).is_none());
    if !passed.is_empty() {
        run.note(format_args!("{} seeds have passed before", passed.len()));
    }
    let mut histories =
        seeds.iter().map(|seed| History::draw(*seed)).collect::<Result<Vec<_>>>()?;
    for history in &mut histories {
        history.steps.retain(|step| !left_out.contains(&step.operation.name));
    }
    let player = Player::new(run.dir(), &histories)?;
    let work: Vec<_> = seeds.iter().zip(&histories).collect();
    let results = parallel::map(&work, threads, |&(seed, history)| {
        let started = Instant::now();
        let result = player.play(&format!("seed-{seed}"), history);
        if let Some(ledger) = &ledger {
            let outcome = result.as_ref().map_or_else(Failure::to_string, |_| "passed".to_owned());
            say(format_args!("  seed {seed} after {} s: {outcome}", started.elapsed().as_secs()));
            result.iter().try_for_each(|performed| ledger.add(*seed, performed))?;
        }
        anyhow::Ok(result)
    });
    for (seed, result) in seeds.iter().zip(results) {
        match result? {
            Ok(performed) => passed.push(performed),
            Err(failure) => run.fail(format_args!(
                "seed {seed}: {failure}\n    to replay and shrink it: {HISTORY}={} tests/run model",
                failure.dir.join("history.txt").display()
            )),
        }
    }
    run.add_passed(passed.len() as u64);
    report_pairs(run, &passed);
    Ok(())
}

/// Reads a list such as `3,10-20`.
fn parse_seeds(ranges: &str) -> Result<Vec<u64>> {
    let mut seeds = Vec::new();
    for range in ranges.split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let number = |text: &str| text.parse::<u64>().with_context(|| format!("{SEEDS}={ranges}"));
        seeds.extend(number(first)?..=number(last)?);
    }
    Ok(seeds)
}

/// Prints which optional operations have taken place in the same history.
fn report_pairs(run: &Run, passed: &[Performed]) {
    let optional = OPERATIONS.iter().filter(|operation| operation.role == Role::Optional);
    let names: Vec<&str> = optional.map(|operation| operation.name).collect();
    let (mut covered, mut missing) = (Vec::new(), Vec::new());
    for (at, first) in names.iter().enumerate() {
        for second in &names[at + 1..] {
            let have_met = passed.iter().any(|it| it.contains(*first) && it.contains(*second));
            if have_met { &mut covered } else { &mut missing }.push(format!("{first}+{second}"));
        }
    }
    let all = covered.len() + missing.len();
    run.note(format_args!("{} of {all} pairs of operations have met", covered.len()));
    if missing.len() > PAIRS_LISTED_MAX {
        run.note(format_args!("met: {}", covered.join(" ")));
    } else if !missing.is_empty() {
        run.note(format_args!("not met: {}", missing.join(" ")));
    }
}
