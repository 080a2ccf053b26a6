//! The ports of a cluster with tables, and what the checks do with them.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::command::Cmd;
use strandline_harness::tools::table_program;
use strandline_harness::wait::wait_until;

use super::Setting;
use crate::shared::common;
use crate::suites::admin::Api;
use crate::suites::registry::Registry;

pub(super) const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Clone)]
pub(super) struct Site {
    pub(super) bootstrap: String,
    pub(super) admin: String,
}

/// A broker with its store in `dir/store`, whose retention and uploads are quick.
pub(super) fn options(dir: &Path) -> BrokerOptions {
    BrokerOptions::new(dir.join("data"))
        .tier(dir.join("store").display().to_string())
        .set("log.retention.check.interval.ms", 300)
        .set("tier.tail.interval", 300)
        .set("journal.prealloc", "16MiB")
}

/// The files below `dir` whose paths contain `part`.
pub(crate) fn files(dir: &Path, part: &str) -> Vec<PathBuf> {
    let found = common::files(dir).into_iter().flatten();
    found.filter(|path| path.to_string_lossy().contains(part)).collect()
}

/// The rows of tables, read by PyIceberg with the `lines` of `strandline table connect`.
pub(crate) fn rows_of(lines: &str, tables: &[String]) -> Result<Vec<Vec<Value>>> {
    let dump = table_program("check", "pyiceberg")?.args(["-", "pyiceberg"]).args(tables);
    Ok(serde_json::from_str(&dump.input(lines).output()?)?)
}

impl Site {
    pub(super) fn of(broker: &Broker) -> Self {
        Self { bootstrap: broker.bootstrap().to_owned(), admin: broker.admin().to_owned() }
    }

    pub(super) fn command(&self, words: &str) -> Result<Cmd> {
        Ok(common::for_broker(words, &self.bootstrap, &self.admin)?.timeout(TIMEOUT))
    }

    pub(super) fn run(&self, words: &str) -> Result<String> {
        self.command(words)?.output()
    }

    /// Creates a topic with the configs `NAME=VALUE ...` and a short commit interval.
    pub(super) fn create(&self, topic: &str, partitions: usize, configs: &str) -> Result<()> {
        let configs: String =
            configs.split_whitespace().map(|of| format!(" --config {of}")).collect();
        self.run(&format!("topic create {topic} --partitions {partitions} --config table.commit.interval=1000{configs}")).map(drop)
    }

    /// Sets the configs `NAME=VALUE ...`.
    pub(super) fn set(&self, topic: &str, configs: &str) -> Result<()> {
        let configs: serde_json::Map<_, _> = configs
            .split(' ')
            .filter_map(|of| of.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.into()))
            .collect();
        let line = format!("PATCH /v1/topics/{topic}/configs");
        Api::new(&self.admin).expect(204, &line, &json!({ "configs": configs })).map(drop)
    }

    /// Writes lines of the form `KEY:VALUE`.
    pub(super) fn produce(&self, topic: &str, lines: &str) -> Result<()> {
        self.command(&format!("produce {topic} --key-separator :"))?.input(lines).output().map(drop)
    }

    /// Returns the id. Any change is allowed.
    pub(super) fn register(&self, subject: &str, format: &str, text: &str) -> Result<i64> {
        let registry = Registry(Api::new(&self.admin));
        registry.call(&format!("PUT /config/{subject}"), &json!({ "compatibility": "NONE" }))?;
        registry.register_document(subject, &json!({ "schemaType": format, "schema": text }))
    }

    /// Writes lines of JSON with the latest schema of the topic's values. `options` begin with a space.
    pub(super) fn produce_json(&self, topic: &str, options: &str, lines: &str) -> Result<()> {
        let words = format!("produce {topic} --schema {topic}-value{options}");
        self.command(&words)?.input(lines).output().map(drop)
    }

    /// The rows of a decoded table by their offsets, after it has caught up with its topic.
    pub(super) fn rows(&self, engine: &str, topic: &str) -> Result<Vec<Value>> {
        let table = self.caught_up(topic)?;
        let name = format!("topics.{}", table["name"].as_str().context("no name")?);
        let dump = table_program("check", engine)?.args(["-", engine, &name]);
        let printed = dump.input(self.run(&format!("table connect --for {engine}"))?).output()?;
        let mut rows = serde_json::from_str::<Vec<Vec<Value>>>(&printed)?.concat();
        ensure!(table["rows"] == rows.len(), "{engine} reads {} rows of {table}", rows.len());
        rows.sort_by_key(|row| row["kafka_offset"].as_i64());
        Ok(rows)
    }

    pub(super) fn workload(
        &self,
        setting: Setting<'_>,
        phase: u32,
        topics: &[&str],
    ) -> Result<Cmd> {
        let registry = format!("http://{}/registry", self.admin);
        let arguments =
            [self.bootstrap.clone(), registry, setting.seed.to_string(), phase.to_string()];
        Ok(table_program("workload", "pyiceberg")?.args(arguments).args(topics))
    }

    pub(super) fn table(&self, topic: &str) -> Result<Value> {
        Ok(Api::new(&self.admin).get(&format!("/v1/tables/{topic}"))?["table"].take())
    }

    /// Waits until the table has all records, and returns its state.
    pub(super) fn caught_up(&self, topic: &str) -> Result<Value> {
        let printed = self.run(&format!("table describe {topic} --wait --output json"))?;
        Ok(serde_json::from_str::<Value>(&printed)?["table"].take())
    }

    pub(super) fn wait_for(&self, topic: &str, is_wanted: impl Fn(&Value) -> bool) -> Result<()> {
        let waited = wait_until(topic, TIMEOUT, || Ok(is_wanted(&self.table(topic)?)));
        waited.with_context(|| format!("the table is {}", self.table(topic).unwrap_or_default()))
    }

    pub(super) fn wait_until_blocked(&self, topic: &str, remedy: &str) -> Result<()> {
        self.wait_for(topic, |of| {
            of["state"] == "blocked"
                && of["problem"].as_str().is_some_and(|text| text.contains(remedy))
        })
    }

    /// Compares tables with the records that `workload.py` has written to their topics.
    pub(super) fn compare(&self, engines: &[&str], topics: &[&str]) -> Result<()> {
        topics.iter().try_for_each(|topic| self.caught_up(topic).map(drop))?;
        for engine in engines {
            let lines = self.run(&format!("table connect --for {engine}"))?;
            let check =
                table_program("check", engine)?.args([&self.bootstrap, *engine]).args(topics);
            check.input(lines).output().with_context(|| engine.to_string())?;
        }
        Ok(())
    }

    /// Checks the values of a raw table, in any order, after it has caught up with its topic.
    pub(super) fn has_values(&self, topic: &str, expected: &[&str]) -> Result<()> {
        self.table_has_values(&self.caught_up(topic)?, expected)
    }

    /// The same for a table as it is now.
    pub(super) fn table_has_values(&self, table: &Value, expected: &[&str]) -> Result<()> {
        let name = format!("topics.{}", table["name"].as_str().context("no name")?);
        let rows = rows_of(&self.run("table connect --for pyiceberg")?, &[name])?.concat();
        let mut found: Vec<_> =
            rows.iter().map(|row| row["value"].as_str().unwrap_or_default()).collect();
        let mut wanted: Vec<String> = expected
            .iter()
            .map(|of| of.bytes().map(|byte| format!("{byte:02x}")).collect())
            .collect();
        found.sort_unstable();
        wanted.sort_unstable();
        ensure!(
            found == wanted && table["rows"] == found.len(),
            "{table} has {found:?} instead of {expected:?}"
        );
        Ok(())
    }
}
