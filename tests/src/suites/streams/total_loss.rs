//! The application of `Counts.java` has exact counts after a restore, although it has purged its
//! repartition topic since the restore point.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;

use anyhow::{Result, ensure};
use strandline_client::{EARLIEST, LATEST};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::http::metric_sum;
use strandline_harness::lines::{self, Line};
use strandline_harness::process::Process;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::TIMEOUT;

const REPARTITION: &str = "counter-words-repartition";

/// Words in each part of the input, without its last one.
const WORDS: usize = 200;

/// A broker, and a directory for it and its clients.
struct Site {
    dir: PathBuf,
    broker: Broker,
}

pub(super) fn check(dir: &Path) -> Result<()> {
    let store = dir.join("store");
    let parts = count_and_lose(dir.join("original"), &store)?;
    let restore =
        Broker::command_line()?.args(["cluster", "restore", "--yes", "--from"]).arg(&store);
    restore
        .arg("--set")
        .arg(format!("data.dir={}", dir.join("restored/data").display()))
        .output()?;

    let site = Site::start(dir.join("restored"), &store)?;
    let _application = site.application("state")?;
    site.count("restored")?;
    let mut expected = BTreeMap::<String, usize>::new();
    let mut counted = BTreeMap::new();
    for Line { topic, key, value } in lines::read(site.broker.bootstrap(), &["words", "counts"])? {
        match topic.as_str() {
            "words" => *expected.entry(value).or_default() += 1,
            _ => drop(counted.insert(key, value.parse()?)),
        }
    }
    let words: usize = expected.values().sum();
    ensure!(words == (parts + 1) * (WORDS + 1), "the input has only {words} words");
    ensure!(counted == expected, "the counts are {counted:?} instead of {expected:?}");
    Ok(())
}

/// Returns the number of parts that the input has.
fn count_and_lose(dir: PathBuf, store: &Path) -> Result<usize> {
    let mut site = Site::start(dir, store)?;
    let mut wire = Wire::connect(site.broker.bootstrap())?;
    for topic in ["words", "counts"] {
        wire.create_topic(topic, 1, &[("remote.storage.enable", "true")])?;
    }
    let mut application = site.application("first")?;
    site.count("counted")?;
    // The point has words that are committed to the repartition topic, and are not counted yet.
    std::fs::write(site.dir.join("first/crash"), "")?;
    site.write("repartitioned")?;
    application.wait_end(TIMEOUT)?;
    Broker::command_line()?.args(["tier", "snapshot", "--admin", site.broker.admin()]).output()?;
    let end_at_point = wire.list_offset(REPARTITION, 0, LATEST)?;

    let mut application = site.application("second")?;
    let mut parts = 2;
    // Kafka Streams purges only when it commits something.
    wait_until("the repartition topic is purged", 3 * TIMEOUT, || {
        parts += 1;
        site.count(&format!("part-{parts}"))?;
        Ok(wire.list_offset(REPARTITION, 0, EARLIEST)? > end_at_point)
    })?;
    // These words are not purged, so their tail records the new log start.
    std::fs::write(site.dir.join("second/crash"), "")?;
    site.write("last")?;
    application.wait_end(TIMEOUT)?;
    wait_until("the store has all records", TIMEOUT, || {
        Ok(metric_sum(&site.broker.metrics()?, "strandline_tier_recovery_point_seconds", &[])
            == 0.0)
    })?;
    site.broker.kill()?;
    Ok(parts + 1)
}

impl Site {
    fn start(dir: PathBuf, store: &Path) -> Result<Self> {
        let broker = BrokerOptions::new(dir.join("data"))
            .tier(store.display().to_string())
            .set("tier.tail.interval", "2s")
            .set("tier.restore.interval", "1h")
            .start()?;
        Ok(Self { dir, broker })
    }

    fn application(&self, state: &str) -> Result<Process> {
        let command = lines::java("Counts")?.arg(self.broker.bootstrap()).arg(self.dir.join(state));
        Process::start("the application", command)
    }

    /// Writes a part of the input that ends with the word `last`.
    fn write(&self, last: &str) -> Result<()> {
        let now = UNIX_EPOCH.elapsed()?.as_millis();
        let words = (0..WORDS).map(|number| format!("w{}", number % 7)).chain([last.to_owned()]);
        let text: Vec<_> = words.map(|word| format!("words\tkey\t{word}\t{now}")).collect();
        let file = self.dir.join("input.tsv");
        std::fs::write(&file, text.join("\n"))?;
        lines::write(self.broker.bootstrap(), &file)
    }

    /// The same, and waits until it is counted.
    fn count(&self, last: &str) -> Result<()> {
        self.write(last)?;
        let reader = lines::follow(self.broker.bootstrap(), &["counts"])?;
        let is_last = |text: &str| (Line::parse(text)?.key == last).then_some(());
        reader.wait_for("the last word was counted", 2 * TIMEOUT, is_last)
    }
}
