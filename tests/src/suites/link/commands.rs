//! The commands of `strandline link`, and those of the manual.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use strandline_harness::broker::Broker;
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::command::Cmd;
use strandline_harness::wait::wait_until;
use strandline_harness::{http, workspace};

use super::TIMEOUT;
use crate::tidy::fenced_lines;

/// The command of the manual that is the first with all of `words`. It has `source` for the other cluster.
pub(in crate::suites) fn from_manual(words: &[&str], source: &str) -> Result<Cmd> {
    let page = std::fs::read_to_string(workspace::root().join("docs/operations/migrate.md"))?;
    let lines = fenced_lines(&page);
    let mut commands = lines.iter().filter_map(|line| line.trim().strip_prefix("strandline "));
    let line = commands.find(|line| words.iter().all(|word| line.contains(word)));
    let line = line.with_context(|| format!("the manual has no {words:?}"))?;
    let line = line.replace("kafka-1:9092", source).replace("new-1:9092", source).replace('\'', "");
    Ok(Broker::command_line()?.args(line.split(' ')).timeout(TIMEOUT))
}

/// `strandline` with words that are separated by spaces, for the brokers at `bootstrap`.
pub(in crate::suites) fn ask(bootstrap: &str, words: &str) -> Result<String> {
    Broker::command_line()?.args(words.split(' ')).args(["--bootstrap", bootstrap]).output()
}

/// The admin port of a broker.
#[derive(Debug, Clone)]
pub(in crate::suites) struct Admin(pub(in crate::suites) String);

impl Admin {
    pub(in crate::suites) fn of(cluster: &Cluster) -> Result<Self> {
        Ok(Self(cluster.admin_address(NODES[0])?.to_owned()))
    }

    /// `strandline` with words that are separated by spaces.
    pub(in crate::suites) fn command(&self, words: &str) -> Result<Cmd> {
        Ok(Broker::command_line()?
            .args(words.split(' '))
            .args(["--admin", &self.0])
            .timeout(TIMEOUT))
    }

    pub(in crate::suites) fn run(&self, words: &str) -> Result<String> {
        self.command(words)?.output()
    }

    /// The command must exit with a failure, and say `part`.
    pub(in crate::suites) fn fails(&self, words: &str, part: &str) -> Result<()> {
        let finished = self.command(words)?.finish()?;
        let said = finished.all();
        ensure!(!finished.is_success() && said.contains(part), "`{words}` says: {said}");
        Ok(())
    }

    /// The kinds of the differences that a full verification of a topic finds.
    pub(in crate::suites) fn differences(&self, topic: &str) -> Result<Vec<String>> {
        let finished =
            self.command(&format!("link verify {topic} --full --output json"))?.finish()?;
        let report: Value = serde_json::from_str(&finished.stdout).context(finished.all())?;
        let found = report["differences"].as_array().context("no differences")?;
        ensure!(found.is_empty() == finished.is_success(), "the exit status contradicts {report}");
        Ok(found.iter().filter_map(|found| Some(found["kind"].as_str()?.to_owned())).collect())
    }

    /// The number of topics in a state.
    pub(in crate::suites) fn count(&self, state: &str) -> Result<usize> {
        let page: Value =
            serde_json::from_str(&http::get_ok(&self.0, "/v1/linked-topics?limit=10000")?)?;
        Ok(page["items"].as_array().into_iter().flatten().filter(|it| it["state"] == state).count())
    }

    /// See [`from_manual`].
    pub(in crate::suites) fn manual(&self, words: &[&str], source: &str) -> Result<Cmd> {
        Ok(from_manual(words, source)?.args(["--admin", &self.0]))
    }

    /// Waits until these topics are linked and lack nothing.
    pub(in crate::suites) fn wait_for_copies(&self, names: &[&str]) -> Result<()> {
        let mut links = Vec::new();
        let copied = wait_until("the copies lack nothing", TIMEOUT, || {
            links = http::list(&self.0, "/v1/links").unwrap_or_default();
            let topics = links.iter().filter_map(|link| link["topics"].as_array()).flatten();
            let complete: Vec<_> = topics.filter(|topic| topic["lag"] == 0).collect();
            Ok(names.iter().all(|name| complete.iter().any(|topic| topic["topic"] == *name)))
        });
        copied.context(Value::from(links))
    }
}

/// Waits until every broker reports a problem with `part` in it.
pub(in crate::suites) fn wait_for_problem(cluster: &Cluster, part: &str) -> Result<()> {
    let mut pages: Vec<String> = Vec::new();
    let reported = wait_until(&format!("a link says `{part}`"), TIMEOUT, || {
        pages = cluster
            .live()
            .map(|node| cluster.admin(node, "/v1/links").unwrap_or_default())
            .collect();
        Ok(pages.iter().all(|page| page.contains(part)))
    });
    reported.context(pages.concat())
}
