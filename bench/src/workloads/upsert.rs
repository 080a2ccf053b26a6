//! The bytes that an upsert table with delete files writes and reads when keys change all over it.

use std::ops::Range;
use std::path::Path;

use anyhow::{Result, ensure};
use rand::rngs::SmallRng;
use rand::{Rng as _, RngExt as _, SeedableRng as _};
use serde_json::Value;
use strandline_harness::wire::Wire;
use strandline_protocol::clock::{Clock as _, SystemClock};
use strandline_protocol::compression::Codec;
use strandline_protocol::record_batch::RecordBatchBuilder;

use super::history::Tiered;
use super::{TOPIC, grouped};
use crate::cloud::{Store, Traffic};
use crate::compare::Run;
use crate::connection::Connection;
use crate::load::{check, frame, wait_until_served};
use crate::process::{only_child, usage};
use crate::row::{Row, Target};

const CONFIGS: [(&str, &str); 6] = [
    ("cleanup.policy", "compact"),
    ("table.mode", "raw"),
    ("table.upsert", "true"),
    ("table.upsert.scope", "topic"),
    ("table.upsert.deletes", "true"),
    ("table.commit.interval", "1s"),
];

/// A key and an incompressible value.
const RECORD_BYTES: usize = 1_000;
const BATCH_RECORDS: usize = 500;

/// The commits of each phase. That is enough for every kind of file to be merged several times.
const COMMITS: usize = 32;
const SMALL_COMMIT_RECORDS: usize = 20;

struct Table<'a> {
    run: &'a Run,
    tiered: Tiered,
    store: Store,
    keys: Range<usize>,
    random: SmallRng,
}

pub(crate) fn rows(run: &Run) -> Result<Vec<Row>> {
    let sizes = if run.quick { &[100][..] } else { &[100, 1_000] };
    let of_size = |megabytes: &usize| {
        run.on_empty_directory(&run.strandline, &mut |_, dir| measure(run, dir, *megabytes))
    };
    Ok(sizes.iter().map(of_size).collect::<Result<Vec<_>>>()?.into_iter().flatten().collect())
}

fn measure(run: &Run, dir: &Path, megabytes: usize) -> Result<Vec<Row>> {
    let (store, keys) = (Store::start()?, 0..megabytes * 1_000_000 / RECORD_BYTES);
    store.set_latency(false);
    let tiered = Tiered::start(run, &dir.join("data"), &store.url(), &[])?;
    Wire::connect(&tiered.broker.bootstrap)?.create_topic(TOPIC, 1, &CONFIGS)?;
    wait_until_served(&tiered.broker.bootstrap, TOPIC, vec![0])?;
    let mut table = Table { run, tiered, store, keys, random: SmallRng::seed_from_u64(0) };
    table.commit(&table.keys.clone().collect::<Vec<_>>())?;
    // As many changes as there are keys. The small commits then meet a table in its usual state.
    let large = table.change(table.keys.len() / COMMITS)?;
    let small = table.change(SMALL_COMMIT_RECORDS)?;
    let writer = usage(only_child(table.tiered.broker.pid())?)?;
    let row = |what, unit, value, most| {
        let metric = format!("upsert table of {} MB, {what}", grouped(megabytes));
        Row::new(&metric, unit, &[value], &[], Target::AtMost(most))
    };
    let (changed, commits) = (megabytes as f64 * 1e6, COMMITS as f64);
    Ok(vec![
        row("written per changed byte", "bytes", large.written as f64 / changed, 10.0),
        row("read per changed byte", "bytes", large.read as f64 / changed, 10.0),
        row("written for a commit of 20 kB", "kB", small.written as f64 / commits / 1e3, 500.0),
        row("the writer's highest memory", "MB", writer.highest_resident_bytes as f64 / 1e6, 420.0),
    ])
}

impl Table<'_> {
    /// Makes the commits of one phase, each for `records` random keys.
    fn change(&mut self, records: usize) -> Result<Traffic> {
        self.store.take_table_traffic();
        for _ in 0..COMMITS {
            let keys = std::iter::repeat_with(|| self.random.random_range(self.keys.clone()));
            let keys: Vec<_> = keys.take(records).collect();
            self.commit(&keys)?;
        }
        Ok(self.store.take_table_traffic())
    }

    /// Writes new values, and waits until the table has them.
    fn commit(&mut self, keys: &[usize]) -> Result<()> {
        let mut connection = Connection::open(&self.tiered.broker.bootstrap)?;
        let (now, mut value) = (SystemClock::default().unix_millis(), [0; RECORD_BYTES - 8]);
        for keys in keys.chunks(BATCH_RECORDS) {
            let mut batch = RecordBatchBuilder::new(Codec::None);
            for key in keys {
                self.random.fill_bytes(&mut value);
                batch.append(now, Some(&key.to_be_bytes()), Some(&value), &[])?;
            }
            let mut request = frame(TOPIC, 0, &batch.build()?)?;
            let id = connection.send(&mut request)?;
            check(&mut connection, id, &request)?;
        }
        let command = self.run.strandline.command().args(["table", "describe", TOPIC, "--wait"]);
        let printed = command.args(["--output", "json", "--admin", &self.tiered.admin]).output()?;
        let rows = serde_json::from_str::<Value>(&printed)?["table"]["rows"].take();
        ensure!(rows == self.keys.len(), "{rows} rows for {} keys", self.keys.len());
        Ok(())
    }
}
