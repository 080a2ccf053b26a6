//! Runs the writer while this broker has tables to write, and starts it again when it fails.

use std::collections::HashSet;
use std::io;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use strandline_settings::ControlGroup;
use strandline_supervisor::Backoff;
use strandline_table_protocol::{Assignment, Problem, Report};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, Interval, MissedTickBehavior};

use crate::Tables;

/// It is beside the broker's own program.
const PROGRAM: &str = "strandline-table-writer";

/// The pause before a restart doubles with every failure in a row.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(30);

/// A failure after this time is not one in a row.
const STABLE_AFTER: Duration = Duration::from_secs(60);

/// Failures in a row after which the tables show a problem.
const FAILURES_SHOWN: u32 = 5;

const MEMORY_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Dropping it kills the process.
struct Writer {
    child: Child,
    _serving: JoinSet<io::Result<()>>,
    started: Instant,
    /// The ids of all topics that it was ever given.
    topics: HashSet<String>,
}

impl Tables {
    pub(crate) async fn supervise(&self) {
        let (mut changes, assigned) = (self.parts.metadata.watch(), watch::Sender::new(Vec::new()));
        let (mut writer, mut failures, mut not_before) = (None::<Writer>, 0, Instant::now());
        let (mut reports, mut backoff) = (JoinSet::new(), Backoff::new(PAUSE_MIN, PAUSE_MAX));
        let groups = ControlGroup::of_this_process();
        let mut polls = tokio::time::interval(MEMORY_POLL_INTERVAL);
        polls.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            changes.mark_unchanged();
            let topology = self.parts.metadata.topology();
            let assignments = self.assignments(&topology);
            let is_erased = |id: &String| id.parse().is_ok_and(|id| topology.is_erased(&id));
            // Only the end of the process shows that no upload is left, and clears its memory.
            let must_end =
                |of: &mut Writer| assignments.is_empty() || of.topics.iter().any(is_erased);
            if let Some(mut ended) = writer.take_if(must_end) {
                let _ = ended.child.kill().await;
            }
            self.erased_until.send_replace(topology.index);
            if *assigned.borrow() != assignments {
                assigned.send_replace(assignments.clone());
            }
            let mut failure = None;
            if writer.is_none() && !assignments.is_empty() && Instant::now() >= not_before {
                match self.start_writer(assigned.subscribe()) {
                    Ok(started) => writer = Some(started),
                    Err(error) => failure = Some(cannot_start(&error)),
                }
            }
            if let Some(writer) = &mut writer {
                writer.topics.extend(assignments.iter().map(|of| of.topic_id.clone()));
            }
            let is_waiting = writer.is_none() && !assignments.is_empty();
            if failure.is_none() {
                tokio::select! {
                    changed = changes.changed() => if changed.is_err() { return },
                    () = tokio::time::sleep_until(not_before), if is_waiting => {}
                    Some(problem) = exited(&mut writer, memory_shortage(&groups, &mut polls)) => failure = Some(problem),
                }
            }
            if let Some(problem) = failure {
                let was_stable =
                    writer.take().is_some_and(|of| of.started.elapsed() > STABLE_AFTER);
                if was_stable {
                    failures = 0;
                    backoff.reset();
                }
                failures += 1;
                not_before = Instant::now() + backoff.next_pause();
                if !problem.is_blocked {
                    tracing::warn!("{}; it is started again", problem.text);
                }
                while reports.try_join_next().is_some() {}
                if reports.is_empty() && (problem.is_blocked || failures >= FAILURES_SHOWN) {
                    reports.spawn(self.clone().report_all(assignments, problem));
                }
            }
        }
    }

    fn start_writer(&self, assignments: watch::Receiver<Vec<Assignment>>) -> io::Result<Writer> {
        let (ours, theirs) = std::os::unix::net::UnixStream::pair()?;
        ours.set_nonblocking(true)?;
        let ours = UnixStream::from_std(ours)?;
        // In a group of its own, Ctrl-C reaches only the broker. The writer exits when its socket closes.
        let child = Command::new(program()?)
            .stdin(OwnedFd::from(theirs))
            .stdout(Stdio::null())
            .process_group(0)
            .kill_on_drop(true)
            .spawn()?;
        tracing::info!(pid = child.id(), "started the table writer");
        let mut serving = JoinSet::new();
        serving.spawn(self.clone().serve(ours, assignments));
        Ok(Writer { child, _serving: serving, started: Instant::now(), topics: HashSet::new() })
    }

    async fn report_all(self, assignments: Vec<Assignment>, problem: Problem) {
        let report = Report { problem: Some(problem), ..Report::default() };
        for assignment in &assignments {
            // The next failure reports it again.
            let _ = self.report(assignment, &report).await;
        }
    }
}

fn program() -> io::Result<PathBuf> {
    Ok(std::env::current_exe()?.with_file_name(PROGRAM))
}

fn cannot_start(error: &io::Error) -> Problem {
    let text = format!(
        "cannot start {PROGRAM}: {error}. Install it beside the program strandline; in a checkout, run \
         `cargo build -p {PROGRAM}`, with --release if the broker was built that way"
    );
    Problem { text, is_blocked: true, is_tenants: false }
}

/// Waits until the writer exits or has to; `None` at once without one.
async fn exited(
    writer: &mut Option<Writer>,
    shortage: impl Future<Output = u64>,
) -> Option<Problem> {
    let child = &mut writer.as_mut()?.child;
    let text = tokio::select! {
        status = child.wait() => {
            let status = status.map_or_else(|error| error.to_string(), |status| status.to_string());
            format!("the table writer has ended ({status})")
        }
        limit = shortage => format!(
            "the table writer was stopped close to the memory limit of {} MiB: raise that limit, or \
             lower table.writer.threads or memory",
            limit >> 20
        ),
    };
    Some(Problem { text, is_blocked: false, is_tenants: false })
}

/// Waits until a memory limit is almost reached, and returns it. At the limit itself, Kubernetes has
/// the kernel kill all processes of the container, and not only the writer.
async fn memory_shortage(groups: &[ControlGroup], polls: &mut Interval) -> u64 {
    while !groups.is_empty() {
        polls.tick().await;
        if let Some(group) = groups.iter().find(|group| group.is_almost_full()) {
            return group.limit_bytes;
        }
    }
    std::future::pending().await
}
