//! Slow durable writes: a library that brokers preload, compiled when the benchmark runs.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::command::Cmd;
use tempfile::TempDir;

const SOURCE: &str = include_str!("slow_disk.c");

/// The compiled library.
#[derive(Debug)]
pub(crate) struct SlowDisk {
    library: PathBuf,
    dir: TempDir,
}

impl SlowDisk {
    /// What is added to the time that the machine's own disk takes.
    pub(crate) const DELAY: Duration = Duration::from_millis(1);

    /// Compiles the library in a temporary folder of `dir`.
    pub(crate) fn build(dir: &Path) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix("disk-").tempdir_in(std::path::absolute(dir)?)?;
        let (source, library) = (dir.path().join("slow_disk.c"), dir.path().join("slow_disk.so"));
        std::fs::write(&source, SOURCE)?;
        Cmd::new("cc")
            .args(["-std=c23", "-Wall", "-Werror", "-O2", "-shared", "-fPIC"])
            .arg(format!("-DDELAY_NANOSECONDS={}", Self::DELAY.as_nanos()))
            .arg(source)
            .args(["-ldl", "-o"])
            .arg(&library)
            .output()
            .context("compile the library that delays writes")?;
        Ok(Self { library, dir })
    }

    /// Delays the durable writes of the process that `command` starts.
    pub(crate) fn apply(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library);
    }

    /// The median milliseconds of a small durable write, measured in a process with the library.
    pub(crate) fn measure_write(&self) -> Result<f64> {
        let probe = Cmd::new(std::env::current_exe()?).arg("durable-write").arg(self.dir.path());
        let millis: f64 = probe.env("LD_PRELOAD", &self.library).output()?.trim().parse()?;
        let is_delayed = millis >= Self::DELAY.as_secs_f64() * 1e3;
        ensure!(is_delayed, "the preloaded library has no effect: a write took {millis} ms");
        Ok(millis)
    }
}
