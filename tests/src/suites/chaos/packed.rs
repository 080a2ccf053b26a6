//! A producer of batches that leaders pack. Those of the real clients are mostly too small for that.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use strandline_harness::batch::{content_hash, json_batch};
use strandline_harness::cluster::Cluster;
use strandline_harness::http::metric_sum;
use strandline_harness::wait::wait_until;
use strandline_harness::wire::{Wire, batches};

const TOPIC: &str = "packed";
const INTERVAL: Duration = Duration::from_millis(100);
const TIMEOUT: Duration = Duration::from_secs(120);

/// The offset and the hash of each acknowledged batch.
type Acknowledged = Vec<(i64, u64)>;

pub(super) struct PackedWitness {
    /// The producer ends when this is dropped.
    running: mpsc::Sender<()>,
    producer: JoinHandle<Acknowledged>,
}

impl PackedWitness {
    /// Returns when the counters show that its batches are packed.
    pub(super) fn start(cluster: &Cluster, configs: &[(&str, &str)]) -> Result<Self> {
        let bootstrap = cluster.bootstrap().to_owned();
        Wire::connect(&bootstrap)?.create_topic(TOPIC, 1, configs)?;
        let (running, stopped) = mpsc::channel();
        let producer = std::thread::spawn(move || {
            let seeds = (0..)
                .take_while(|_| stopped.recv_timeout(INTERVAL) == Err(RecvTimeoutError::Timeout));
            // A batch that fails during a fault may be in the log or not.
            let write = |seed| {
                let batch = json_batch(100, seed);
                let offset = Wire::connect(&bootstrap).ok()?.produce_anywhere(TOPIC, 0, &batch);
                Some((offset.ok()?, content_hash(&batch)))
            };
            seeds.filter_map(write).collect()
        });
        wait_until("batches are packed", TIMEOUT, || {
            Ok(metric_sum(&cluster.metrics()?, "strandline_packed_batches_total", &[]) > 0.0)
        })?;
        Ok(Self { running, producer })
    }

    /// Checks that every acknowledged batch is at its offset as it was sent, and returns their number.
    pub(super) fn judge(self, cluster: &Cluster) -> Result<usize> {
        drop(self.running);
        let acknowledged = self.producer.join().map_err(|_| anyhow!("the producer panicked"))?;
        let mut wire = Wire::connect(cluster.bootstrap())?;
        for (offset, hash) in &acknowledged {
            wait_until(&format!("offset {offset} is read"), TIMEOUT, || {
                let records = wire.fetch(TOPIC, 0, *offset, 1)?.records;
                let found = batches(&records).first().map(|it| content_hash(it.bytes));
                ensure!(found.is_none_or(|it| it == *hash), "another batch is at offset {offset}");
                Ok(found.is_some())
            })?;
        }
        Ok(acknowledged.len())
    }
}
