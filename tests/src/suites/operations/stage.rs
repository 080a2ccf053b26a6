//! Where everything happens: a cluster that begins with three brokers.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use strandline_harness::batch::batch;
use strandline_harness::cluster::Cluster;
use strandline_harness::http;
use strandline_harness::wire::{Placement, Wire};

/// Longest wait for something that takes moments.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Pause between two looks.
const PAUSE: Duration = Duration::from_millis(100);

/// Everything that the steps need.
pub(in crate::suites) struct Stage {
    pub(in crate::suites) cluster: Cluster,
    pub(in crate::suites) dir: PathBuf,
}

impl Stage {
    pub(in crate::suites) fn start(dir: &Path) -> Result<Self> {
        let cluster = Cluster::start(&dir.join("cluster"), &[("balancer.moves.max", "20")])?;
        Ok(Self { cluster, dir: dir.to_owned() })
    }

    pub(in crate::suites) fn bootstrap(&self) -> &str {
        self.cluster.bootstrap()
    }

    /// A connection to any broker.
    pub(in crate::suites) fn wire(&self) -> Result<Wire> {
        Wire::connect(self.bootstrap())
    }

    /// A connection to one broker only.
    pub(in crate::suites) fn wire_to(&self, broker: i32) -> Result<Wire> {
        Wire::connect(&self.cluster.address(broker)?)
    }

    /// Looks until something is so.
    pub(in crate::suites) fn wait_for(
        &self,
        what: &str,
        mut is_so: impl FnMut(&Self) -> Result<bool>,
    ) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match is_so(self) {
                Ok(true) => return Ok(()),
                Err(error) if Instant::now() > deadline => {
                    return Err(error.context(what.to_owned()));
                }
                Ok(false) if Instant::now() > deadline => bail!("not in time: {what}"),
                _ => std::thread::sleep(PAUSE),
            }
        }
    }

    pub(in crate::suites) fn placements(&self, topic: &str) -> Result<Vec<Placement>> {
        self.wire()?.placements(topic)
    }

    /// Partitions that another than the preferred replica leads.
    pub(in crate::suites) fn strays(&self, topic: &str) -> Result<usize> {
        let placements = self.placements(topic)?;
        Ok(placements.iter().filter(|now| now.leader != now.replicas[0]).count())
    }

    /// Bytes of a topic on the disk of a broker.
    pub(in crate::suites) fn local_bytes(&self, broker: i32, topic: &str) -> Result<u64> {
        let text = self.cluster.admin(broker, "/metrics")?;
        let label = format!("topic=\"{topic}\"");
        Ok(http::metric_sum(&text, "strandline_topic_local_bytes", &[&label]) as u64)
    }

    /// The brokers of the cluster are these, all of them up, and vote on the metadata.
    pub(in crate::suites) fn check_members(&self, brokers: &[i32]) -> Result<()> {
        self.wait_for("other brokers vote", |stage| {
            let status = stage.cluster.ask(brokers[0], "cluster status")?;
            let rows = status.lines().filter(|line| line.contains("127.0.0.1"));
            let mut members: Vec<i32> = Vec::new();
            for row in rows {
                let id = row.split_whitespace().next().unwrap_or_default().parse()?;
                let votes = row.contains(" votes ") || row.contains(" leads ");
                ensure!(votes && row.contains(" up "), "{status}");
                members.push(id);
            }
            ensure!(members == brokers, "{status}");
            Ok(true)
        })
    }

    /// Creates a topic with one replica on a broker, and writes so many megabytes.
    pub(in crate::suites) fn create_filled(
        &self,
        topic: &str,
        broker: i32,
        megabytes: u64,
        configs: &[(&str, &str)],
    ) -> Result<()> {
        let configs = [&[("retention.ms", "-1")][..], configs].concat();
        self.wire()?.create_topic_on(topic, &[broker], &configs)?;
        let mut wire = self.wire_to(broker)?;
        for seed in 0..megabytes {
            let (error, _) = wire.produce(topic, 0, &batch(16, 62_500, seed))?;
            ensure!(error == 0, "Produce {topic}: error {error}");
        }
        Ok(())
    }
}
