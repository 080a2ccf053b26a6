//! Whether one broker's tails keep up with its journal, with the store of the cloud profile.

use std::path::Path;
use std::time::Instant;

use anyhow::{Result, ensure};

use super::TOPIC;
use super::replicated::LARGE;
use crate::cloud::Store;
use crate::compare::Run;
use crate::load::{Events, Stream, create_topic};
use crate::machine::prefault_free;
use crate::row::{Row, Target};
use crate::system::single_settings;

const PARTITION_BYTES: usize = 96 << 20;

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let events = LARGE.events()?;
    let mut rows = Vec::new();
    for memory in ["1GiB", "4GiB"] {
        let round = |_| {
            run.on_empty_directory(&run.strandline, &mut |_, dir| {
                measure(run, dir, &events, memory)
            })
        };
        let rates = (0..run.rounds()).map(round).collect::<Result<Vec<_>>>()?;
        let (journal, tails): (Vec<_>, Vec<_>) = rates.into_iter().unzip();
        let metric = format!("tails of one broker with {memory} of memory, against its journal");
        rows.push(Row::new(metric, "MB/s", &tails, &[], Target::OfLimitAtLeast(1.0, &journal)));
    }
    Ok(rows)
}

/// Returns the MB/s at which the journal takes the records, and those at which the store then gets them.
fn measure(run: &Run, dir: &Path, events: &Events, memory: &str) -> Result<(f64, f64)> {
    prefault_free(dir)?;
    let store = Store::start()?;
    let (bootstrap, mut settings) = single_settings(dir, None)?;
    settings.extend([format!("tier.url={}", store.url()), format!("memory={memory}")]);
    // So that a backlog builds up. Only the first restore point uploads by itself.
    settings.extend(["tier.tail.interval=1h", "tier.restore.interval=1h"].map(String::from));
    let mut broker = run.strandline.spawn_with(dir, bootstrap, &settings)?;
    broker.wait_until_listening()?;
    create_topic(&broker.bootstrap, TOPIC, LARGE.partitions)?;
    let upload = || run.strandline.administer(dir, &["tier", "snapshot"]);
    upload()?;

    let partitions = (0..LARGE.partitions).collect();
    let mut stream =
        Stream { leader: (&broker.bootstrap).into(), topic: TOPIC, partitions, written: 0 };
    let started = Instant::now();
    let bytes = stream.run(events, events.batches_in(PARTITION_BYTES))?;
    let journal = bytes as f64 / 1e6 / started.elapsed().as_secs_f64();
    let (before, started) = (store.bytes(), Instant::now());
    upload()?;
    let (elapsed, stored) = (started.elapsed(), store.bytes());
    ensure!(stored as u64 >= bytes, "the store has {stored} of {bytes} bytes");
    ensure!(stored - before > stored / 4, "too little was left to upload");
    Ok((journal, (stored - before) as f64 / 1e6 / elapsed.as_secs_f64()))
}
