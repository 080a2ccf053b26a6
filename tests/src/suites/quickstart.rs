//! `quickstart`: README.md's first command, the suggestions that it prints, and then the tutorial's
//! commands on the same broker.
//!
//! In full it runs as it stands in a clone of HEAD, in a target directory of its own, as for a newcomer; its minutes and
//! the size of the program are printed. In CI the program that the other suites test is started the same way.

use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use strandline_harness::command::Cmd;
use strandline_harness::http::{get_ok, metric_sum};
use strandline_harness::process::Process;
use strandline_harness::workspace;

use super::tutorial;
use crate::suite::{Class, Run, Suite, When};
use crate::tidy::fenced_lines;

pub(crate) const SUITE: Suite = Suite {
    name: "quickstart",
    about: "README.md's first command, its suggestions, and the tutorial's commands",
    when: When::Always,
    class: Class::Exclusive,
    budget_seconds: 20,
    needs: &[],
    inputs: &["README.md", tutorial::PAGE],
    run,
};

/// Where the first command puts the program.
const PROGRAM: &str = "target/debug/strandline";

/// The default address of the admin port.
const ADMIN: &str = "127.0.0.1:9644";

fn run(run: &mut Run) -> Result<()> {
    let readme = std::fs::read_to_string(workspace::root().join("README.md"))?;
    let commands = fenced_lines(&readme);
    let first = commands.iter().find(|line| line.starts_with("cargo run"));
    let first = first.context("README.md has no `cargo run`")?;
    let dir = run.dir().join("clone");
    let command = if run.is_full() {
        let clone = Cmd::new("git").args(["clone", "--quiet"]);
        clone.arg(workspace::root()).arg(&dir).output()?;
        let mut words = first.split_whitespace();
        Cmd::new(words.next().context("an empty command")?)
            .args(words)
            .env_remove("CARGO_TARGET_DIR")
    } else {
        std::fs::create_dir_all(dir.join("target/debug"))?;
        std::os::unix::fs::symlink(workspace::broker_program()?, dir.join(PROGRAM))?;
        let (_, arguments) = first.split_once(" -- ").context("no arguments")?;
        Cmd::new(workspace::broker_program()?).args(arguments.split_whitespace())
    };
    let started = Instant::now();
    let suggestions = run.attempt(format!("`{first}`"), dev(&dir, command.dir(&dir), &commands));
    let minutes = started.elapsed().as_secs_f64() / 60.0;
    run.note(format_args!("`{first}` and its suggestions: {minutes:.1} min"));
    if let Ok(program) = std::fs::metadata(dir.join(PROGRAM)) {
        run.note(format_args!("the program has {} MiB", program.len() >> 20));
    }
    run.check("three suggestions", check_suggestions(suggestions.unwrap_or_default()));
    run.check("a reset deletes our files", check_reset(&dir.join("strandline-data")));
    Ok(())
}

/// Runs the first command until it is ready, then the README's examples, its own suggestions and
/// the tutorial. Returns the number of suggestions.
fn dev(dir: &Path, command: Cmd, readme: &[String]) -> Result<usize> {
    let mut process = Process::start("the first command", command)?;
    let built = Duration::from_secs(30 * 60);
    process.wait_for("ready", built, |line| line.starts_with("ready bootstrap=").then_some(()))?;
    process.wait_for("its suggestions", Duration::from_secs(10), |line| {
        line.contains("Ctrl-C").then_some(())
    })?;
    let suggestions = suggestions_of(&process.lines());
    for suggestion in readme.iter().filter(|line| line.contains(PROGRAM)).chain(&suggestions) {
        try_out(dir, suggestion).with_context(|| format!("suggestion `{suggestion}`"))?;
    }
    // The README's commands read from the object store too.
    let before = read_from_store()?;
    tutorial::follow_commands(dir.join("tutorial")).context(tutorial::PAGE)?;
    ensure!(read_from_store()? > before, "the tutorial's file was not read from the object store");
    process.signal(rustix::process::Signal::INT)?;
    process.wait_end(Duration::from_secs(30))?;
    Ok(suggestions.len())
}

fn read_from_store() -> Result<f64> {
    Ok(metric_sum(&get_ok(ADMIN, "/metrics")?, "strandline_tier_read_bytes_total", &[]))
}

/// Runs a suggestion: one that reads goes on for ever and must show the record of the one before it.
fn try_out(dir: &Path, suggestion: &str) -> Result<()> {
    let shell = Cmd::new("bash").args(["-c", suggestion]).dir(dir);
    if !suggestion.contains(" consume") {
        return shell.timeout(Duration::from_secs(60)).output().map(drop);
    }
    let mut process = Process::start("the suggestion", shell)?;
    process.wait_for("the record", Duration::from_secs(60), |line| {
        line.contains("hello").then_some(())
    })?;
    process.kill()
}

/// The command lines that it printed: the indented lines behind the one that announces them. Cargo's
/// own lines are indented, too.
fn suggestions_of(lines: &[String]) -> Vec<String> {
    let announced = lines.iter().skip_while(|line| !line.starts_with("Try,"));
    let commands = announced.filter(|line| line.starts_with("  "));
    commands.map(|line| line.trim().to_owned()).collect()
}

fn check_suggestions(count: usize) -> Result<()> {
    ensure!(count == 3, "{count} suggestions worked");
    Ok(())
}

/// Everything that the cluster has written goes, and a file of somebody else stays.
fn check_reset(data: &Path) -> Result<()> {
    std::fs::write(data.join("notes"), "")?;
    // The port is taken, so that no broker writes anything new.
    let taken = TcpListener::bind("127.0.0.1:0")?;
    let listen = taken.local_addr()?.to_string();
    let reset = Cmd::new(workspace::broker_program()?).args(["dev", "--reset", "--yes", "--data"]);
    let reset = reset.arg(data).args(["--listen", &listen]).finish()?;
    ensure!(!reset.is_success(), "it listens on a port that is taken");
    let left = std::fs::read_dir(data)?.map(|entry| Ok(entry?.file_name()));
    let mut left = left.collect::<Result<Vec<_>>>()?;
    // The start after the reset writes this before it listens.
    left.retain(|name| name != "founded-by-dev");
    ensure!(left == ["notes"], "left: {left:?}");
    Ok(())
}
