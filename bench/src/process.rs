//! Resource usage of a running process, as reported by the kernel.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs;
use std::io::Read as _;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result};

/// Figures of one process at one moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Usage {
    /// How long the threads that live now have run, to the nanosecond: ticks are too coarse for an
    /// idle process.
    pub(crate) cpu: Duration,
    /// Resident memory in bytes.
    pub(crate) resident_bytes: u64,
    pub(crate) highest_resident_bytes: u64,
    /// Resident memory that no file backs, in bytes.
    pub(crate) anonymous_bytes: u64,
    /// Voluntary and involuntary context switches of the threads that live now.
    pub(crate) context_switches: u64,
}

/// Reads the figures of `pid`.
///
/// # Errors
/// If the process is gone.
pub(crate) fn usage(pid: u32) -> Result<Usage> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))
        .with_context(|| format!("process {pid} has exited"))?;
    let (mut context_switches, mut nanoseconds) = (0, 0);
    for thread in fs::read_dir(format!("/proc/{pid}/task"))? {
        // A thread may end between the listing and the read; its switches are then not counted.
        let thread = thread?.path();
        if let Ok(status) = fs::read_to_string(thread.join("status")) {
            context_switches += field(&status, "voluntary_ctxt_switches:")
                + field(&status, "nonvoluntary_ctxt_switches:");
        }
        if let Ok(times) = fs::read_to_string(thread.join("schedstat")) {
            nanoseconds += field(&times, "");
        }
    }
    Ok(Usage {
        cpu: Duration::from_nanos(nanoseconds),
        resident_bytes: field(&status, "VmRSS:") * 1024,
        highest_resident_bytes: field(&status, "VmHWM:") * 1024,
        anonymous_bytes: field(&status, "RssAnon:") * 1024,
        context_switches,
    })
}

/// CPU time of all threads of `pid` since it started.
///
/// # Errors
/// If the process is gone.
pub(crate) fn cpu_time(pid: u32) -> Result<Duration> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))
        .with_context(|| format!("process {pid} has exited"))?;
    // The command name may hold spaces; the fields after its closing parenthesis do not.
    let fields: Vec<&str> =
        stat.rsplit_once(')').context("unexpected /proc/PID/stat")?.1.split_whitespace().collect();
    let ticks: u64 = fields[11].parse::<u64>()? + fields[12].parse::<u64>()?;
    // USER_HZ is 100 on every Linux that Rust supports.
    Ok(Duration::from_millis(ticks * 10))
}

/// How long the living threads of `pid` with this name have run.
///
/// # Errors
/// If the process is gone.
pub(crate) fn thread_cpu_time(pid: u32, name: &str) -> Result<Duration> {
    let read = |thread: &fs::DirEntry, file| {
        fs::read_to_string(thread.path().join(file)).unwrap_or_default()
    };
    let named = fs::read_dir(format!("/proc/{pid}/task"))?
        .flatten()
        .filter(|thread| read(thread, "comm").trim() == name);
    Ok(Duration::from_nanos(named.map(|thread| field(&read(&thread, "schedstat"), "")).sum()))
}

/// What one thread has done since it started.
#[derive(Debug, Clone, Default)]
pub(crate) struct Thread {
    pub(crate) name: String,
    pub(crate) cpu: Duration,
    /// How often it has slept.
    pub(crate) wake_ups: u64,
}

/// The living threads of `pid`, by their id.
///
/// # Errors
/// If the process is gone.
pub(crate) fn threads(pid: u32) -> Result<BTreeMap<OsString, Thread>> {
    let describe = |entry: fs::DirEntry| {
        let read = |file| fs::read_to_string(entry.path().join(file)).unwrap_or_default();
        let thread = Thread {
            name: read("comm").trim().to_owned(),
            cpu: Duration::from_nanos(field(&read("schedstat"), "")),
            wake_ups: field(&read("status"), "voluntary_ctxt_switches:"),
        };
        (entry.file_name(), thread)
    };
    Ok(fs::read_dir(format!("/proc/{pid}/task"))?.flatten().map(describe).collect())
}

/// How often the living threads of these processes have slept.
///
/// # Errors
/// If a process is gone.
pub(crate) fn wake_ups(pids: &[u32]) -> Result<u64> {
    pids.iter().map(|pid| Ok(threads(*pid)?.values().map(|it| it.wake_ups).sum::<u64>())).sum()
}

/// The system calls that these processes make while `work` runs, counted by `perf`.
///
/// # Errors
/// If `perf` is missing or may not use tracepoints, or if `work` fails.
pub(crate) fn system_calls<T>(pids: &[u32], work: impl FnOnce() -> Result<T>) -> Result<(u64, T)> {
    let pids: Vec<_> = pids.iter().map(u32::to_string).collect();
    let mut perf = Command::new("perf")
        .args(["stat", "-x", ",", "-e", "raw_syscalls:sys_enter", "-p", &pids.join(",")])
        // `perf` counts from the start of this command until its input is closed.
        .args(["--", "sh", "-c", "echo; cat"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .context("cannot run `perf`")?;
    // If it has failed instead, its output below says why.
    let _ = perf.stdout.as_mut().context("no pipe")?.read(&mut [0]);
    let done = work();
    let output = String::from_utf8(perf.wait_with_output()?.stderr)?;
    let count = output.lines().find_map(|line| line.split(',').next()?.parse().ok());
    Ok((count.with_context(|| format!("`perf` has counted nothing: {output}"))?, done?))
}

fn field(status: &str, name: &str) -> u64 {
    status
        .lines()
        .find_map(|line| line.strip_prefix(name))
        .and_then(|rest| rest.split_whitespace().next())
        .and_then(|number| number.parse().ok())
        .unwrap_or(0)
}

/// Busy time of the whole machine, all processors added, interrupts included.
///
/// # Errors
/// If `/proc/stat` cannot be read.
pub(crate) fn machine_cpu_time() -> Result<Duration> {
    let stat = fs::read_to_string("/proc/stat")?;
    let numbers: Vec<u64> = stat
        .lines()
        .next()
        .context("empty /proc/stat")?
        .split_whitespace()
        .skip(1)
        .map(str::parse)
        .collect::<Result<_, _>>()?;
    let idle = numbers[3] + numbers[4];
    let all: u64 = numbers.iter().take(8).sum();
    Ok(Duration::from_millis((all - idle) * 10))
}

/// The id of the process that `pid` has started.
pub(crate) fn only_child(pid: u32) -> Result<u32> {
    children(pid)?.pop().context("the process has no child")
}

/// The ids of all processes that `pid` has started.
pub(crate) fn children(pid: u32) -> Result<Vec<u32>> {
    let tasks = fs::read_dir(format!("/proc/{pid}/task"))?.flatten();
    let lists = tasks.filter_map(|task| fs::read_to_string(task.path().join("children")).ok());
    let ids = lists.collect::<Vec<_>>().join(" ");
    Ok(ids.split_whitespace().map(str::parse).collect::<Result<_, _>>()?)
}
