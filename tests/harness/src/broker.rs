//! The broker under test: the built program, started, killed, started again on the same port.
//!
//! A broker is ready when it has printed `ready bootstrap=HOST:PORT admin=HOST:PORT`. Any line of
//! level WARN or ERROR that the test did not allow is reported by [`Broker::unexpected`].

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::Signal;

use crate::command::Cmd;
use crate::http;
use crate::minio::Minio;
use crate::ports::free_port;
use crate::process::Process;
use crate::workspace;

/// Variables of the tests besides [`test_variables`]. A broker would read them all as settings.
const OWN_VARIABLES: [&str; 6] = [
    "STRANDLINE_ADMIN",
    "STRANDLINE_BROKER",
    "STRANDLINE_SEED",
    "STRANDLINE_SEEDS",
    "STRANDLINE_TOOLS",
    "STRANDLINE_WRITE_FIXTURE",
];

/// How long a start may take before a test gives up. What a start should take is measured elsewhere.
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// The names of the `STRANDLINE_TEST_` variables that are set. They select other checks or programs.
pub fn test_variables() -> impl Iterator<Item = String> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    names.filter(|name| name.starts_with("STRANDLINE_TEST_"))
}

/// How a broker is started.
#[derive(Debug, Clone)]
pub struct BrokerOptions {
    data: PathBuf,
    tier: Option<String>,
    is_read_only: bool,
    listeners: Option<String>,
    settings: Vec<(String, String)>,
    variables: Vec<(String, String)>,
    allowed: Vec<String>,
    warnings_allowed: bool,
}

/// A broker process.
#[derive(Debug)]
pub struct Broker {
    options: BrokerOptions,
    process: Process,
    bootstrap: String,
    admin: String,
    started_in: Duration,
    /// Lines of earlier lives of this broker.
    earlier: Vec<String>,
}

impl BrokerOptions {
    /// `strandline dev` with its data under `data`.
    pub fn new(data: impl Into<PathBuf>) -> Self {
        let data = data.into();
        Self {
            data,
            tier: None,
            is_read_only: false,
            listeners: None,
            settings: Vec::new(),
            variables: Vec::new(),
            allowed: Vec::new(),
            warnings_allowed: false,
        }
    }

    /// Where sealed segments go: a directory or `s3://...`.
    #[must_use]
    pub fn tier(mut self, location: impl Into<String>) -> Self {
        self.tier = Some(location.into());
        self
    }

    /// `strandline server --read-only` instead, which follows the cluster that writes to `location`. It takes no more of the disk
    /// than `dev`.
    #[must_use]
    pub fn read_only(self, location: impl Into<String>) -> Self {
        let options = Self { is_read_only: true, ..self.tier(location) };
        options.set("journal.prealloc", 256 << 20).set("tier.cache.size", 256 << 20)
    }

    /// Listeners as in the setting of that name, instead of one without TLS on a free port. Their ports must be fixed.
    #[must_use]
    pub fn listeners(mut self, listeners: impl Into<String>) -> Self {
        self.listeners = Some(listeners.into());
        self
    }

    /// A setting by its name.
    #[must_use]
    pub fn set(mut self, name: &str, value: impl ToString) -> Self {
        self.settings.push((name.to_owned(), value.to_string()));
        self
    }

    /// An environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: &str) -> Self {
        self.variables.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Gives the broker access to a [`Minio`].
    #[must_use]
    pub fn with_minio(self) -> Self {
        Minio::credentials().into_iter().fold(self, |it, (name, value)| it.env(name, value))
    }

    /// Expects warnings and errors that contain `part`.
    #[must_use]
    pub fn allow(mut self, part: &str) -> Self {
        self.allowed.push(part.to_owned());
        self
    }

    /// Expects any warning; errors and panics still count.
    #[must_use]
    pub fn allow_warnings(mut self) -> Self {
        self.warnings_allowed = true;
        self
    }

    /// Starts a broker on a free port.
    ///
    /// # Errors
    /// When it does not become ready.
    pub fn start(self) -> Result<Broker> {
        Broker::start(self, &format!("127.0.0.1:{}", free_port()?))
    }

    fn command(&self, listen: &str) -> Result<Cmd> {
        let mut command = Broker::command_line()?
            .args(if self.is_read_only { &["server", "--read-only"][..] } else { &["dev"] })
            .arg("--data")
            .arg(&self.data)
            .args(["--set", "admin.listener=127.0.0.1:0"]);
        command = match &self.listeners {
            Some(listeners) => command.args(["--set", &format!("listeners={listeners}")]),
            None if self.is_read_only => {
                command.args(["--set", &format!("listeners=PLAINTEXT://{listen}")])
            }
            None => command.args(["--listen", listen]),
        };
        if let Some(tier) = &self.tier {
            command = command.args([if self.is_read_only { "--from" } else { "--tier" }, tier]);
        }
        for (name, value) in &self.settings {
            command = command.args(["--set".to_owned(), format!("{name}={value}")]);
        }
        for (name, value) in &self.variables {
            command = command.env(name, value);
        }
        Ok(command)
    }
}

impl Broker {
    fn start(options: BrokerOptions, listen: &str) -> Result<Self> {
        let started = Instant::now();
        let process = Process::start("the broker", options.command(listen)?)?;
        let (bootstrap, admin) = process.wait_for("it was ready", START_TIMEOUT, ready)?;
        let started_in = started.elapsed();
        Ok(Self { options, process, bootstrap, admin, started_in, earlier: Vec::new() })
    }

    /// `HOST:PORT` for clients.
    #[must_use]
    pub fn bootstrap(&self) -> &str {
        &self.bootstrap
    }

    /// `HOST:PORT` of the admin port.
    #[must_use]
    pub fn admin(&self) -> &str {
        &self.admin
    }

    /// `HOST:PORT` of the port for records over HTTP.
    ///
    /// # Errors
    /// When its `ready` line does not end with that.
    pub fn http(&self) -> Result<String> {
        let lines = self.process.lines();
        let line = lines.iter().find(|line| ready(line).is_some()).context("no ready line")?;
        let url = line.rsplit(' ').next().and_then(|word| word.strip_prefix("http="));
        let (_, address) = url
            .and_then(|url| url.split_once("://"))
            .with_context(|| format!("no URL in `{line}`"))?;
        Ok(address.to_owned())
    }

    /// Its data directory.
    #[must_use]
    pub fn data(&self) -> &Path {
        &self.options.data
    }

    /// Its process.
    pub fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// How long the last start took, until ready.
    #[must_use]
    pub const fn started_in(&self) -> Duration {
        self.started_in
    }

    /// Ends it with SIGKILL.
    ///
    /// # Errors
    /// When waiting for its end fails.
    pub fn kill(&mut self) -> Result<()> {
        self.process.kill()
    }

    /// Stops it in an orderly way, as Ctrl-C does.
    ///
    /// # Errors
    /// When it does not end within 30 seconds, or not with status 0.
    pub fn stop(&mut self) -> Result<()> {
        self.process.signal(Signal::INT)?;
        let status = self.process.wait_end(Duration::from_secs(30))?;
        if !status.success() {
            bail!("the broker stopped with {status}");
        }
        Ok(())
    }

    /// Starts it again on the same data and port, after [`Self::kill`] or [`Self::stop`].
    ///
    /// # Errors
    /// When it does not become ready.
    pub fn start_again(&mut self) -> Result<()> {
        let again = Self::start(self.options.clone(), &self.bootstrap)?;
        self.earlier.extend(self.process.lines());
        self.process = again.process;
        self.admin = again.admin;
        self.started_in = again.started_in;
        Ok(())
    }

    /// Starts it again with other options.
    ///
    /// # Errors
    /// When it does not become ready.
    pub fn start_again_with(
        &mut self,
        change: impl FnOnce(BrokerOptions) -> BrokerOptions,
    ) -> Result<()> {
        self.options = change(self.options.clone());
        self.start_again()
    }

    /// Runs a subcommand of the program that does not need the broker to run, or finds it by
    /// `--bootstrap`.
    ///
    /// # Errors
    /// When the program cannot be built.
    pub fn command_line() -> Result<Cmd> {
        Ok(Self::command_of(&workspace::broker_program()?))
    }

    /// The same for another build of the program.
    #[must_use]
    pub fn command_of(program: &Path) -> Cmd {
        let command = OWN_VARIABLES.into_iter().fold(Cmd::new(program), Cmd::env_remove);
        test_variables().fold(command, |command, name| command.env_remove(&name))
    }

    /// The text of `/metrics`.
    ///
    /// # Errors
    /// When the admin port does not answer.
    pub fn metrics(&self) -> Result<String> {
        http::get_ok(&self.admin, "/metrics")
    }

    /// The lines of all its lives.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        self.earlier.iter().cloned().chain(self.process.lines()).collect()
    }

    /// Warnings and errors of all its lives that the test did not allow.
    #[must_use]
    pub fn unexpected(&self) -> Vec<String> {
        self.lines()
            .into_iter()
            .filter(|line| match level(line) {
                Some(Level::Error) => true,
                Some(Level::Warning) => !self.options.warnings_allowed,
                None => false,
            })
            .filter(|line| !self.options.allowed.iter().any(|part| line.contains(part.as_str())))
            .collect()
    }

    /// An error when there were unexpected warnings or errors.
    ///
    /// # Errors
    /// See [`Self::unexpected`].
    pub fn check_diagnostics(&self) -> Result<()> {
        let unexpected = self.unexpected();
        if unexpected.is_empty() {
            return Ok(());
        }
        let shown = unexpected.iter().take(10).cloned().collect::<Vec<_>>().join("\n    ");
        bail!("{} unexpected warnings or errors:\n    {shown}", unexpected.len())
    }
}

/// Both addresses of the line that says it serves.
fn ready(line: &str) -> Option<(String, String)> {
    let rest = line.trim().strip_prefix("ready ")?;
    let mut words = rest.split_whitespace();
    let bootstrap = words.next()?.strip_prefix("bootstrap=")?.to_owned();
    let admin = words.next()?.strip_prefix("admin=")?.to_owned();
    Some((bootstrap, admin))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Level {
    Warning,
    Error,
}

/// Whether a line of diagnostics tells of an error or a panic.
pub(crate) fn is_error(line: &str) -> bool {
    level(line) == Some(Level::Error)
}

/// The level of a line of diagnostics, JSON or for people, if it is one to look at. A panic is an
/// error.
fn level(line: &str) -> Option<Level> {
    if line.contains("panicked at") {
        return Some(Level::Error);
    }
    if let Ok(json) = serde_json::from_str::<serde_json::Value>(line) {
        return match json["level"].as_str() {
            Some("ERROR") => Some(Level::Error),
            Some("WARN") => Some(Level::Warning),
            _ => None,
        };
    }
    let plain = strip_colours(line);
    plain.split_whitespace().take(4).find_map(|word| match word {
        "ERROR" => Some(Level::Error),
        "WARN" => Some(Level::Warning),
        _ => None,
    })
}

fn strip_colours(line: &str) -> String {
    let mut plain = String::with_capacity(line.len());
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        if c == '\u{1b}' {
            chars.by_ref().find(char::is_ascii_alphabetic);
        } else {
            plain.push(c);
        }
    }
    plain
}

/// Checks that the program refuses to start: one clear line that contains `part`, and a status that
/// is not 0.
///
/// # Errors
/// When it starts, or ends in another way.
pub fn refuses(command: Cmd, part: &str) -> Result<()> {
    let finished = command.timeout(Duration::from_secs(20)).finish()?;
    let status = finished.status.context("it kept running")?;
    let all = finished.all();
    if status.success() || status.code().is_none() {
        bail!("it ended with {status}: {all}");
    }
    if !all.to_lowercase().contains(&part.to_lowercase()) {
        bail!("it did not say `{part}`: {all}");
    }
    if all.contains("panicked at") {
        bail!("it panicked: {all}");
    }
    if all.trim().lines().count() != 1 {
        bail!("it takes more than one line to say it: {all}");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_reads_both_addresses() {
        let line = "ready bootstrap=127.0.0.1:9 admin=127.0.0.1:8";
        assert_eq!(ready(line), Some(("127.0.0.1:9".to_owned(), "127.0.0.1:8".to_owned())));
        assert_eq!(ready("not ready"), None);
    }

    #[test]
    fn level_sees_through_colours_and_json() {
        let coloured = "2026-01-01T00:00:00Z \u{1b}[33m WARN\u{1b}[0m strandline: slow";
        assert_eq!(level(coloured), Some(Level::Warning));
        assert_eq!(level(r#"{"level":"ERROR","fields":{}}"#), Some(Level::Error));
        assert_eq!(level("2026-01-01T00:00:00Z  INFO strandline: after an ERROR"), None);
        assert_eq!(level("thread 'x' panicked at y.rs:1:1:"), Some(Level::Error));
    }
}
