//! The read cache on a disk that fills up or fails. Commits continue, and every record is served.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use strandline_harness::batch::{batch, content_hash};
use strandline_harness::broker::{Broker, BrokerOptions};
use strandline_harness::bulk::commit_all;
use strandline_harness::http::metric_sum;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::Wire;

use super::Disk;
use super::machine::trace;
use crate::shared::common::files;
use crate::suites::admin::Api;
use crate::suites::healing::Check;
use crate::suites::healing::site::{FOREVER, TIMEOUT, TOPIC, wait_for_health};

pub(super) const CHECKS: &[(&str, Check)] = &[
    ("read cache before a full disk", |dir| on_a_full_disk(dir, true)),
    ("read cache after a full disk", |dir| on_a_full_disk(dir, false)),
    ("read cache with failing writes", |dir| {
        with_fault(dir, "pwrite64", "error=EIO", "os error 5")
    }),
    ("read cache with failing reads", |dir| with_fault(dir, "pread64", "error=EIO", "os error 5")),
    ("read cache with hanging reads", |dir| with_fault(dir, "pread64", "delay_exit=20s", "taken")),
];

const VALUE_BYTES: usize = 1_000_000;

/// Larger than the cache's memory and the metadata's reserve, and smaller than its files.
const BATCHES: u64 = 48;

/// A broker with a disk of its own, and a topic that is only in the store.
struct History {
    broker: Broker,
    hashes: Vec<u64>,
    commits: i64,
    /// Is unmounted after the broker has exited.
    _disk: Disk,
}

impl History {
    fn start(dir: &Path) -> Result<Self> {
        let disk = Disk::mount(dir.join("disk"), 300 << 20)?;
        let broker = BrokerOptions::new(disk.0.join("data"))
            .tier(format!("file://{}", dir.join("tier").display()))
            .set("memory", "128MiB")
            .set("metadata.reserve", "16MiB")
            .set("tier.cache.size", "64MiB")
            // The journal's empty files take the whole disk, so the cache needs some of them.
            .set("journal.prealloc", "1GiB")
            .allow_warnings()
            .start()?;
        let mut wire = Wire::connect(broker.bootstrap())?;
        wire.create_topic(TOPIC, 1, &[FOREVER])?;
        let mut hashes = Vec::new();
        for batch in (0..BATCHES).map(|seed| batch(1, VALUE_BYTES, seed)) {
            wire.produce_anywhere(TOPIC, 0, &batch)?;
            hashes.push(content_hash(&batch));
        }
        Api::new(broker.admin()).command(&format!("tier offload {TOPIC}"))?.output()?;
        Ok(Self { broker, hashes, commits: 0, _disk: disk })
    }

    /// Reads every record, and commits an offset after each.
    fn replay(&mut self) -> Result<()> {
        let mut wire = Wire::connect(self.broker.bootstrap())?;
        for (offset, hash) in (0..).zip(&self.hashes) {
            wait_until(&format!("offset {offset} is read"), TIMEOUT, || {
                let records = wire.fetch(TOPIC, 0, offset, 1)?.records;
                ensure!(records.is_empty() || content_hash(&records) == *hash, "{offset} differs");
                Ok(!records.is_empty())
            })?;
            self.commits += 1;
            let is_accepted = commit_all(&mut wire, "replay", (TOPIC, 1), self.commits)?;
            ensure!(is_accepted, "the commit after offset {offset} has failed");
        }
        Ok(())
    }

    fn cache_files(&self) -> Result<Vec<PathBuf>> {
        files(&self.broker.data().join("chunk-cache"))
    }

    fn wait_for_notice(&self, cause: &str) -> Result<()> {
        let is_reported = |health: &serde_json::Value| {
            let notices = health["notices"].to_string();
            notices.contains("read cache") && notices.contains(cause)
        };
        wait_for_health(&Api::new(self.broker.admin()), is_reported).map(drop)
    }
}

fn on_a_full_disk(dir: &Path, is_cache_first: bool) -> Result<()> {
    let mut history = History::start(dir)?;
    // The first replay creates the files, but does not write to them.
    if is_cache_first {
        history.replay()?;
    }
    let mut wire = Wire::connect(history.broker.bootstrap())?;
    wire.create_topic("local", 1, &[FOREVER, ("remote.storage.enable", "false")])?;
    wait_until("the disk is full", TIMEOUT, || {
        wire.produce("local", 0, &batch(1, VALUE_BYTES, 0))?;
        Ok(metric_sum(&history.broker.metrics()?, "strandline_journal_space_level", &[]) >= 1.0)
    })?;
    (0..3).try_for_each(|_| history.replay())?;
    wire.create_topic("afterwards", 1, &[])?;
    if is_cache_first {
        ensure!(history.cache_files()?.len() == 4, "the cache has lost its files");
    } else {
        history.wait_for_notice("too little free space")?;
    }
    history.broker.stop()
}

/// Injects a fault into this system call for the files of the cache. The notice has to name `cause`.
fn with_fault(dir: &Path, call: &str, fault: &str, cause: &str) -> Result<()> {
    let mut history = History::start(dir)?;
    history.replay()?;
    let mut arguments = vec![format!("--trace={call}"), format!("--inject={call}:{fault}")];
    let paths = history.cache_files()?;
    ensure!(!paths.is_empty(), "the cache has no files");
    arguments.extend(paths.iter().map(|path| format!("--trace-path={}", path.display())));
    let mut tracer = trace(&mut history.broker, &arguments)?;
    (0..3).try_for_each(|_| history.replay())?;
    history.wait_for_notice(cause)?;
    tracer.stop(TIMEOUT)?;
    wait_until("the cache has freed its space", TIMEOUT, || Ok(history.cache_files()?.is_empty()))?;
    history.broker.stop()
}
