//! Three brokers, each in its own zone and on a small disk, their network and their object store.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use strandline_harness::batch::batch;
use strandline_harness::carriers::{self, Route};
use strandline_harness::cluster::{Cluster, NODES};
use strandline_harness::minio::Minio;
use strandline_harness::network::Network;
use strandline_harness::tools;
use strandline_harness::wire::Wire;

use crate::suites::crash::image::Image;
use crate::suites::tenants::eventually;
use crate::suites::zones::set_path;

/// Bytes of each disk.
const DISK_BYTES: u64 = 512 << 20;

/// KAFKA_STORAGE_ERROR: the answer of a full disk.
const STORAGE_ERROR: i16 = 56;

/// Longest wait for something that takes moments.
const TIMEOUT: Duration = Duration::from_secs(180);

/// Where everything happens.
pub(in crate::suites) struct Stage {
    pub(in crate::suites) cluster: Cluster,
    pub(in crate::suites) network: Network,
    pub(in crate::suites) store: Minio,
    // After the cluster, which is to end first.
    disks: BTreeMap<i32, Image>,
    power_cuts: usize,
    has_carriers: bool,
}

/// The topic that fills the disk of a broker.
fn ballast(broker: i32) -> String {
    format!("ballast-{broker}")
}

impl Stage {
    pub(in crate::suites) fn start(dir: &Path) -> Result<Self> {
        let store = Minio::start(&dir.join("store"))?;
        let data = dir.join("cluster");
        std::fs::create_dir_all(&data)?;
        let mut disks = BTreeMap::new();
        for broker in NODES {
            let disk = Image::create(dir, &format!("disk-{broker}"), DISK_BYTES)?;
            let directory = disk.path().join("data");
            std::fs::create_dir(&directory)?;
            std::os::unix::fs::symlink(directory, data.join(format!("node-{broker}")))?;
            disks.insert(broker, disk);
        }
        let tier = store.tier("chaos", "cluster");
        let bucket = store.tier("carriers", "cluster");
        let mut settings = vec![
            ("tier.url", &*tier),
            ("tier.seal.max.age", "2s"),
            ("metadata.reserve", "32MiB"),
            ("journal.prealloc", "64MiB"),
            ("cluster.replication.connections", "3"),
        ];
        // The former release lacks the settings.
        let has_carriers = tools::mixed_program()?.is_none();
        if has_carriers {
            eventually(|| store.request("PUT", "carriers", &[], ""))?;
            settings.push((carriers::URL, &bucket));
            settings.extend(carriers::SETTINGS);
        }
        let mut cluster = Cluster::start(&data, &settings)?;
        let network = Network::of(&cluster)?;
        // Between zones, even small amounts of records are compressed.
        cluster.spread_over_zones()?;
        // Brokers need not agree: this one uses a single connection once it is restarted.
        cluster.set(NODES[2], "cluster.replication.connections", "1")?;
        let mut wire = Wire::connect(cluster.bootstrap())?;
        let configs = [
            ("retention.ms", "-1"),
            ("remote.storage.enable", "false"),
            // Its only replica leads again after the loss of its journal.
            ("unclean.leader.election.enable", "true"),
        ];
        for broker in NODES {
            wire.create_topic_on(&ballast(broker), &[broker], &configs)?;
        }
        Ok(Self { cluster, network, store, disks, power_cuts: 0, has_carriers })
    }

    /// Sets the path of a topic that is being written. Records take the bucket when this returns, if they should.
    pub(in crate::suites) fn replicate(&self, topic: &str, path: &str) -> Result<()> {
        if !self.has_carriers {
            return Ok(());
        }
        set_path(&self.cluster, topic, path)?;
        if path == "store" { Route::Store.wait_for_more(&self.cluster) } else { Ok(()) }
    }

    fn wire(&self, broker: i32) -> Result<Wire> {
        let at = NODES.iter().position(|node| *node == broker).context("a broker")?;
        let address = self.cluster.bootstrap().split(',').nth(at).context("an address")?;
        Wire::connect(address)
    }

    /// Ends brokers at the same moment, together with everything that is not on their disks.
    pub(in crate::suites) fn cut_power(&mut self, brokers: &[i32]) -> Result<()> {
        brokers.iter().try_for_each(|broker| self.cluster.freeze(*broker, true))?;
        for broker in brokers {
            self.power_cuts += 1;
            let disk = self.disks.get(broker).context("a disk")?;
            let left = disk.cut(&format!("disk-{broker}-{}", self.power_cuts))?;
            self.cluster.kill(*broker)?;
            let directory = self.cluster.directory(*broker);
            std::fs::remove_file(&directory)?;
            std::os::unix::fs::symlink(left.path().join("data"), directory)?;
            self.disks.insert(*broker, left);
        }
        Ok(())
    }

    /// Writes until the disk of a broker takes no more records.
    pub(in crate::suites) fn fill(&self, broker: i32) -> Result<()> {
        let (batch, deadline) = (batch(16, 60_000, 5), Instant::now() + TIMEOUT);
        loop {
            // A broker that was cut off closes its connections until it has registered again.
            let written =
                self.wire(broker).and_then(|mut wire| wire.produce(&ballast(broker), 0, &batch));
            match written {
                Ok((STORAGE_ERROR, _)) => return Ok(()),
                Ok(_) => {}
                Err(_) => std::thread::sleep(Duration::from_millis(50)),
            }
            ensure!(Instant::now() < deadline, "the disk does not get full: {written:?}");
        }
    }

    /// Deletes what [`fill`](Self::fill) has written.
    pub(in crate::suites) fn empty(&self, broker: i32) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            // The cluster may just be recovering from another fault.
            let deleted = self.wire(broker).and_then(|mut wire| {
                let end = wire.list_offset(&ballast(broker), 0, -1)?;
                wire.delete_records(&ballast(broker), 0, end)
            });
            match deleted {
                Ok(_) => return Ok(()),
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => std::thread::sleep(Duration::from_millis(50)),
            }
        }
    }

    /// A broker comes back without its records: it copies them from the others and from the store.
    pub(in crate::suites) fn replace_journal(&mut self) -> Result<()> {
        let broker = NODES[NODES.len() - 1];
        // Its log must not begin at 0 again.
        self.fill(broker)?;
        self.empty(broker)?;
        // With one copy less, nothing else may be missing.
        self.cluster.wait_for_sync()?;
        self.cluster.kill(broker)?;
        let journal = self.cluster.data().join(format!("node-{broker}")).join("journal");
        std::fs::remove_dir_all(&journal)
            .with_context(|| format!("cannot delete {}", journal.display()))?;
        self.cluster.start_again(broker)?;
        self.cluster.wait_for_sync()?;
        self.fill(broker)?;
        self.empty(broker)
    }
}
