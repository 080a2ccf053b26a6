//! What the threads of the brokers have done in the measured time.

use std::collections::BTreeMap;
use std::ffi::OsString;

use anyhow::Result;

use crate::process::{Thread, threads};
use crate::warm::Running;

/// Threads that share their work with as many others as a machine needs.
const POOLS: [&str; 2] = ["broker", "compress"];

/// The threads of each broker at one moment.
pub(super) struct Snapshot(Vec<BTreeMap<OsString, Thread>>);

/// What has happened between two snapshots.
#[derive(Debug, Default)]
pub(super) struct Stages {
    /// Of all brokers. Threads that have ended are missing.
    pub(super) wake_ups: u64,
    /// The CPU seconds of the busiest thread outside the pools, as a mean over the brokers.
    pub(super) serial_seconds: f64,
    /// The names of those threads.
    pub(super) busiest: Vec<String>,
}

impl Snapshot {
    pub(super) fn take(running: &Running) -> Result<Self> {
        running.brokers.iter().map(|broker| threads(broker.pid())).collect::<Result<_>>().map(Self)
    }

    pub(super) fn since(&self, earlier: &Self) -> Stages {
        let mut stages = Stages::default();
        for (now, before) in self.0.iter().zip(&earlier.0) {
            let mut busiest = Thread::default();
            for (id, thread) in now {
                let before = before.get(id).cloned().unwrap_or_default();
                let cpu = thread.cpu.saturating_sub(before.cpu);
                stages.wake_ups += thread.wake_ups.saturating_sub(before.wake_ups);
                if cpu > busiest.cpu && !POOLS.contains(&&*thread.name) {
                    busiest = Thread { cpu, ..thread.clone() };
                }
            }
            stages.serial_seconds += busiest.cpu.as_secs_f64() / self.0.len() as f64;
            stages.busiest.push(busiest.name);
        }
        stages
    }
}
