//! `local`: `strandline dev` as people use it to test their applications.

mod lifecycle;
mod manual;
mod offload;
mod second_day;
mod zones;

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use strandline_harness::broker::Broker;
use strandline_harness::command::Cmd;
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::{tools, workspace};

use crate::suite::{Class, Need, Run, Suite, When};

pub(crate) const SUITE: Suite = Suite {
    name: "local",
    about: "dev with MinIO, its cleanup, offloads and faults; the fixtures of docs/testing.md",
    when: When::Always,
    class: Class::Waiting,
    budget_seconds: 240,
    needs: &[Need::Minio, Need::Python, Need::Java, Need::Go, Need::Node],
    inputs: &[manual::PAGE, "packaging/archive"],
    run,
};

const TIMEOUT: Duration = Duration::from_secs(90);

type Check = fn(&Laptop) -> Result<()>;

const CHECKS: [(&str, Check); 19] = [
    ("the command with MinIO, in a row and in parallel", manual::with_minio),
    ("the fixtures", manual::fixtures),
    ("the program of an archive", manual::archive),
    ("a running S3 server keeps the objects of others", lifecycle::shared_bucket),
    ("MinIO keeps its objects until a reset", lifecycle::minio_restarts),
    ("a signal fails the command, and ends its children", lifecycle::signals),
    ("options of a cluster take effect or are refused", lifecycle::cluster_options),
    ("a store in a directory is found again, and reset", lifecycle::named_directory),
    ("an offload leaves nothing on three disks", offload::cluster),
    ("a reboot does not hold up a store in the data directory", second_day::reboot),
    ("the store is found again, also in a renamed folder", second_day::store),
    ("a store that never worked is not remembered", second_day::failed_store),
    ("a production file is adapted to one broker", second_day::production_file),
    ("Ctrl-C leaves the brokers to the command's clean-up", second_day::interrupt),
    (
        "a file is applied before the ready line, and a reset leaves nothing",
        second_day::apply_and_reset,
    ),
    ("three zones, on a directory and on MinIO", zones::run),
    ("faults of the store", offload::faults),
    ("the demo", offload::demo),
    ("internal topics and units", offload::kafka_clients),
];

fn run(run: &mut Run) -> Result<()> {
    for (number, (name, check)) in CHECKS.into_iter().enumerate() {
        let laptop = Laptop::new(run.dir().join(number.to_string()))?;
        run.check(name, check(&laptop).and_then(|()| laptop.check_clean()));
    }
    Ok(())
}

/// A working directory, a temporary one, and `strandline` and `minio` on the PATH.
struct Laptop {
    dir: PathBuf,
}

/// A running `dev`.
struct Dev {
    process: Process,
    ready: String,
}

impl Laptop {
    fn new(dir: PathBuf) -> Result<Self> {
        ["bin", "tmp"].iter().try_for_each(|name| fs::create_dir_all(dir.join(name)))?;
        std::os::unix::fs::symlink(workspace::broker_program()?, dir.join("bin/strandline"))?;
        std::os::unix::fs::symlink(tools::minio()?, dir.join("bin/minio"))?;
        Ok(Self { dir })
    }

    fn prepare(&self, command: Cmd) -> Cmd {
        let path =
            format!("{}/bin:{}", self.dir.display(), std::env::var("PATH").unwrap_or_default());
        let command = command.env("PATH", path).env("TMPDIR", self.dir.join("tmp"));
        command.env("XDG_CONFIG_HOME", &self.dir).dir(&self.dir).timeout(TIMEOUT)
    }

    fn strandline(&self, words: &str) -> Cmd {
        self.prepare(Broker::command_of(&self.dir.join("bin/strandline")).args(words.split(' ')))
    }

    /// `dev` with these options, which runs a shell script.
    fn exec(&self, options: &str, script: &str) -> Cmd {
        self.strandline(&format!("dev --free-ports {options} --exec sh -ec")).arg(script)
    }

    fn start(command: Cmd) -> Result<Dev> {
        let process = Process::start("dev", command)?;
        let is_ready = |line: &str| line.starts_with("ready ").then(|| line.to_owned());
        let ready = process.wait_for("it was ready", TIMEOUT, is_ready)?;
        Ok(Dev { process, ready })
    }

    /// Runs a command against a running `dev`.
    fn client(&self, dev: &Dev, words: &str) -> Cmd {
        let command = self.strandline(words).env("BOOTSTRAP_SERVERS", dev.all("bootstrap"));
        command.env("STRANDLINE_ADMIN", dev.first("admin"))
    }

    /// No process is left that has inherited our temporary directory, and no file of `dev` in it.
    fn check_clean(&self) -> Result<()> {
        let (temporary, own) =
            (self.dir.join("tmp"), format!("TMPDIR={}/tmp\0", self.dir.display()));
        wait_until("all processes have ended", Duration::from_secs(20), || {
            let environment = |entry: fs::DirEntry| fs::read(entry.path().join("environ")).ok();
            let mut all = fs::read_dir("/proc")?.flatten().filter_map(environment);
            Ok(!all.any(|bytes| String::from_utf8_lossy(&bytes).contains(&own)))
        })?;
        let left = names(&temporary)?;
        ensure!(!left.iter().any(|name| name.starts_with("strandline")), "{left:?} is left");
        Ok(())
    }
}

impl Dev {
    fn all(&self, name: &str) -> &str {
        let mut words = self.ready.split(' ');
        words.find_map(|word| word.strip_prefix(name)?.strip_prefix('=')).unwrap_or_default()
    }

    fn first(&self, name: &str) -> &str {
        self.all(name).split(',').next().unwrap_or_default()
    }

    fn stop(mut self) -> Result<()> {
        let status = self.process.stop(TIMEOUT)?;
        ensure!(status.success(), "it ended with {status}: {:?}", self.process.lines());
        Ok(())
    }
}

fn names(dir: &Path) -> Result<Vec<String>> {
    let entries = fs::read_dir(dir).with_context(|| dir.display().to_string())?;
    Ok(entries.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect())
}
