//! Leaves the machine as it was when SIGINT or SIGTERM ends a run, in which case no destructor runs.

use std::path::PathBuf;

use anyhow::Result;
use rustix::process::{Pid, Signal, kill_process};
use tokio::signal::unix::{SignalKind, signal};

use crate::machine::KernelSetting;
use crate::process::children;

/// From now on, either signal restores the kernel's settings, kills the brokers, removes `dir` and exits.
pub(crate) fn clean_up_on_signal(dir: PathBuf) -> Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let (mut interrupt, mut terminate) = {
        let _entered = runtime.enter();
        (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?)
    };
    std::thread::spawn(move || {
        let received = runtime.block_on(async {
            tokio::select! {
                _ = interrupt.recv() => Signal::INT,
                _ = terminate.recv() => Signal::TERM,
            }
        });
        let _restored = KernelSetting::restore_all();
        kill_children();
        if let Err(error) = std::fs::remove_dir_all(&dir) {
            eprintln!("cannot remove {}: {error}", dir.display());
        }
        // The main thread may have started the next brokers in the meantime.
        kill_children();
        std::process::exit(128 + received.as_raw());
    });
    Ok(())
}

fn kill_children() {
    let ids = children(std::process::id()).unwrap_or_default();
    for pid in ids.into_iter().filter_map(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
        // One that has already exited needs nothing.
        let _ = kill_process(pid, Signal::KILL);
    }
}
