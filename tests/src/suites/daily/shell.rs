//! A user's shell, with its own profiles.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::command::Cmd;

pub(super) struct Shell {
    dir: PathBuf,
}

/// A broker with its data in `dir`.
pub(super) fn broker(dir: &Path) -> BrokerOptions {
    BrokerOptions::new(dir.join("data")).set("journal.prealloc", "32MiB")
}

impl Shell {
    /// Its commands go to this cluster.
    pub(super) fn new(dir: &Path, bootstrap: &str, admin: &str) -> Result<Self> {
        std::fs::create_dir_all(dir)?;
        let shell = Self { dir: dir.to_owned() };
        shell.run(&format!("profile set main -b {bootstrap} --admin {admin}"))?;
        shell.run("profile use main")?;
        Ok(shell)
    }

    /// Starts a broker for its commands.
    pub(super) fn with_broker(dir: &Path) -> Result<(Self, Broker)> {
        let broker = broker(dir).start()?;
        Ok((Self::new(dir, broker.bootstrap(), broker.admin())?, broker))
    }

    /// `strandline WORDS`. Single quotes keep spaces in a word.
    pub(super) fn command(&self, words: &str) -> Result<Cmd> {
        let parts = words.split('\'').enumerate();
        let words = parts.flat_map(|(at, part)| match at % 2 {
            0 => part.split_whitespace().collect(),
            _ => vec![part],
        });
        let command = Broker::command_line()?.args(words).dir(&self.dir);
        let command = command.env("XDG_CONFIG_HOME", &self.dir).env_remove("BOOTSTRAP_SERVERS");
        Ok(command.with_minio())
    }

    pub(super) fn run(&self, words: &str) -> Result<String> {
        self.command(words)?.output()
    }

    pub(super) fn produce(&self, words: &str, input: &str) -> Result<()> {
        self.command(&format!("produce {words}"))?.input(input).output().map(drop)
    }

    pub(super) fn json(&self, words: &str) -> Result<Value> {
        let printed = self.run(&format!("{words} --output json"))?;
        serde_json::from_str(&printed).with_context(|| format!("`{words}` prints `{printed}`"))
    }

    pub(super) fn expect(&self, words: &str, expected: &str) -> Result<()> {
        let printed = self.run(words)?;
        ensure!(printed == expected, "`{words}` prints `{printed}` instead of `{expected}`");
        Ok(())
    }

    /// The command must succeed. Returns whether its standard error has `text`.
    pub(super) fn says(&self, words: &str, text: &str) -> Result<bool> {
        Ok(self.command(words)?.finish()?.succeeded()?.stderr.contains(text))
    }

    /// The command must fail, and name `cause`.
    pub(super) fn refuses(&self, words: &str, cause: &str) -> Result<()> {
        let ended = self.command(words)?.finish()?;
        ensure!(!ended.is_success() && ended.stderr.contains(cause), "{ended:?}");
        Ok(())
    }
}
