//! Runs the command of `--exec`, and ends it with all its children when `dev` is stopped.

use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, Result};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use tokio::process::Command;

use crate::stop::{Stop, interrupted};

/// How long a command may clean up after a signal. The brokers still serve it meanwhile.
const GRACE: Duration = Duration::from_secs(10);

/// Returns the status of the command, or that of the signal that has cut it short. A variable
/// without a value is removed from its environment.
///
/// # Errors
/// If it cannot be started.
pub async fn run_command(
    (program, arguments): (&String, &[String]),
    variables: &[(&str, Option<OsString>)],
    stop: &mut Stop,
) -> Result<ExitCode> {
    let mut command = Command::new(program);
    for (name, value) in variables {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    // Only the terminal's own process group may read from it, as a debugger does. Ctrl-C reaches
    // all of that group without us.
    let has_terminal = std::io::stdin().is_terminal();
    if !has_terminal {
        command.process_group(0);
    }
    let child = command.args(arguments).kill_on_drop(true).spawn();
    let mut child = child.with_context(|| format!("cannot run `{program}`"))?;
    let pid = child.id().and_then(|id| Pid::from_raw(id.cast_signed())).context("it has no id")?;
    let signal = tokio::select! {
        biased;
        signal = stop.requested() => signal,
        status = child.wait() => {
            let status = status?;
            let code = status.code().and_then(|code| u8::try_from(code).ok());
            return Ok(code.map_or_else(|| interrupted(status.signal().unwrap_or(0)), ExitCode::from));
        }
    };
    // These fail if the processes have ended already.
    if !has_terminal {
        let _ = kill_process_group(pid, signal);
    } else if signal != Signal::INT {
        let _ = kill_process(pid, signal);
    }
    tokio::select! {
        _ = tokio::time::timeout(GRACE, child.wait()) => {}
        _ = stop.requested() => {}
    }
    if !has_terminal {
        let _ = kill_process_group(pid, Signal::KILL);
    }
    let _ = child.kill().await;
    Ok(interrupted(signal.as_raw()))
}
