//! A compacted topic, and the map that it must be equal to.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use rand::RngExt;
use rand::rngs::SmallRng;
use strandline_harness::clients::{CODECS, Client, From, Reading, Topic};
use strandline_harness::command::Cmd;
use strandline_harness::tools;
use strandline_harness::wire::Wire;

use crate::shared::witnesses::pause;

/// Longest wait until a topic is compacted.
const PATIENCE: Duration = Duration::from_secs(60);

type Rows = BTreeMap<Vec<u8>, Vec<u8>>;

/// A topic that one producer writes to.
pub(super) struct Table {
    topic: Topic,
    rows: Rows,
    /// How keys begin, and how many there are.
    keys: (&'static str, usize),
    written: usize,
    random: SmallRng,
}

impl Table {
    pub(super) fn create(
        bootstrap: &str,
        name: &str,
        settings: &[(&str, &str)],
        (keys, random): (usize, SmallRng),
    ) -> Result<Self> {
        Wire::connect(bootstrap)?.create_topic(name, 2, settings)?;
        let topic = Topic { bootstrap: bootstrap.to_owned(), name: name.to_owned() };
        Ok(Self { topic, rows: Rows::new(), keys: ("key", keys), written: 0, random })
    }

    pub(super) fn topic(&self) -> &Topic {
        &self.topic
    }

    /// Records written so far.
    pub(super) fn written(&self) -> usize {
        self.written
    }

    /// What is written from now on has other keys.
    pub(super) fn change_keys(&mut self) {
        self.keys.0 = "other";
    }

    /// Writes updates and deletions of random keys.
    pub(super) fn write(&mut self, count: usize) -> Result<()> {
        let mut input = Vec::new();
        for _ in 0..count {
            let (prefix, keys) = self.keys;
            let key = format!("{prefix}-{}", self.random.random_range(0..keys)).into_bytes();
            input.extend_from_slice(&key);
            input.push(b'\t');
            // An empty value is a null for kcat, and deletes.
            if self.random.random_range(0..5) == 0 {
                self.rows.remove(&key);
            } else {
                let padding = "x".repeat(self.random.random_range(0..80));
                let value = format!("{:x}{padding}", self.random.random::<u64>()).into_bytes();
                input.extend_from_slice(&value);
                self.rows.insert(key, value);
            }
            input.push(b'\n');
        }
        self.written += count;
        let codec = CODECS[self.random.random_range(0..CODECS.len())];
        // `-E`: it goes on when the only broker is down.
        Cmd::new(tools::kcat()?)
            .args(["-P", "-E", "-b", &self.topic.bootstrap, "-t", &self.topic.name, "-z", codec])
            .args(["-K", "\t", "-Z", "-X", "enable.idempotence=true", "-X", "linger.ms=5"])
            // What waits for a broker fits `max.message.bytes`.
            .args(["-X", "batch.size=50000"])
            .input(input)
            .timeout(Duration::from_secs(300))
            .output()
            .map(drop)
    }

    /// Compares what a reader found, and returns the number of records.
    pub(super) fn compare(&self, readings: &[Reading]) -> Result<usize> {
        let (mut found, mut ends) = (Rows::new(), BTreeMap::new());
        for reading in readings {
            let last = ends.insert(reading.partition, reading.offset);
            ensure!(last.is_none_or(|last| last < reading.offset), "{reading:?} after {last:?}");
            let key = reading.key().unwrap_or_default().to_vec();
            match reading.value() {
                Some(value) => drop(found.insert(key, value.to_vec())),
                None => drop(found.remove(&key)),
            }
        }
        if found == self.rows {
            return Ok(readings.len());
        }
        let text = |row: Option<&Vec<u8>>| row.map(|row| String::from_utf8_lossy(row).into_owned());
        let keys = self.rows.keys().chain(found.keys());
        let other = keys.filter(|key| self.rows.get(*key) != found.get(*key));
        let examples = other.take(3).map(|key| {
            let (wanted, found) = (text(self.rows.get(key)), text(found.get(key)));
            format!("{}: {found:?} instead of {wanted:?}", String::from_utf8_lossy(key))
        });
        let (rows, examples) = (found.len(), examples.collect::<Vec<_>>().join("; "));
        bail!("{rows} rows instead of {}: {examples}", self.rows.len())
    }

    /// Reads while the topic is being compacted until at most `records` are left. Every reader finds the same table.
    pub(super) fn wait_until_compacted(&self, records: usize) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let left = self.compare(&Client::read_slowly(&self.topic)?)?;
            if left <= records {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "{left} records are left of {}", self.written);
            pause(100);
        }
    }

    /// Reads with one client.
    pub(super) fn read(&self, client: Client) -> Result<usize> {
        self.compare(&client.read(&self.topic, From::Earliest)?)
    }
}
