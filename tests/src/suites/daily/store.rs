//! Readers of records that are only in the object store, while that is unavailable. A broker then
//! responds with no records and no error, which must not pass for the end of the partition.

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use strandline_harness::clouds::Store as _;
use strandline_harness::http;
use strandline_harness::minio::Minio;
use strandline_harness::process::Process;

use super::shell::Shell;
use crate::suites::bucket::site::{Site, TIERED, create, wait_until_tiered};

const TIMEOUT: Duration = Duration::from_secs(50);

pub(super) fn run(dir: &Path) -> Result<()> {
    let mut minio = Minio::start(&dir.join("minio"))?;
    minio.create_bucket("history")?;
    let mut broker = Site::new(dir, &minio, "history").broker("data").allow_warnings().start()?;
    let lines: String = (0..100).map(|number| format!("record {number}\n")).collect();
    create(&broker, "old", &TIERED, &lines)?;
    wait_until_tiered(&broker, "old")?;
    // The restart empties the caches.
    broker.stop()?;
    minio.kill()?;
    broker.start_again()?;

    let shell = Shell::new(dir, broker.bootstrap(), broker.admin())?;
    let mut readers = Vec::new();
    for words in ["consume old", "consume old --group reader", "replay old --out replayed.jsonl"] {
        readers.push(Process::start(words, shell.command(words)?)?);
    }
    let (_, page) = http::get(broker.admin(), "/console/topic/records?topic=old&start=oldest")?;
    ensure!(page.contains("object store"), "the console does not name the store: {page}");
    for reader in &readers {
        reader.wait_for("it named the store", TIMEOUT, |line| {
            line.contains("object store").then_some(())
        })?;
    }
    minio.start_again()?;
    let mut printed = Vec::new();
    for reader in &mut readers {
        ensure!(reader.wait_end(TIMEOUT)?.success(), "{:?}", reader.lines());
        printed.push(reader.lines().iter().filter(|line| line.starts_with("record ")).count());
    }
    printed[2] = std::fs::read_to_string(dir.join("replayed.jsonl"))?.lines().count();
    ensure!(printed == [100; 3], "the readers have {printed:?} of 100 records");
    broker.kill()
}
