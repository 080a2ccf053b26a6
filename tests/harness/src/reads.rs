//! Clusters whose consumers get their records from the bucket, or from followers.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::cluster::{Cluster, NODES};
use crate::http::metric_sum;

/// The `client.rack` of the programs in `tests/clients` that have this setting.
pub const CLIENT_RACK: &str = "clients";

/// The broker in [`CLIENT_RACK`].
pub const NEARBY: i32 = NODES[1];

const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

/// Where consumers get their records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reads {
    /// From the leaders' disks, as by default.
    Leaders,
    /// Records leave all disks about a second after they are written.
    Bucket,
    /// From [`NEARBY`], which follows most partitions.
    Followers,
}

impl Reads {
    /// Starts three brokers for this kind of read.
    ///
    /// # Errors
    /// When they do not become ready.
    pub fn start(self, data: &Path, settings: &[(&str, &str)]) -> Result<Cluster> {
        let own: &[_] = match self {
            Self::Leaders => &[],
            Self::Bucket => &[("tier.seal.max.age", "1000"), ("log.local.retention.bytes", "0")],
            Self::Followers => &[("replica.selector.class", RACK_AWARE), ("broker.rack", "other")],
        };
        let mut cluster = Cluster::start(data, &[settings, own].concat())?;
        if self == Self::Followers {
            cluster.stop_one(NEARBY)?;
            cluster.set(NEARBY, "broker.rack", CLIENT_RACK)?;
            cluster.start_again(NEARBY)?;
            cluster.wait_for_live(NODES.len())?;
        }
        Ok(cluster)
    }

    /// The share of the consumers' bytes that came this way, by the counters of the live brokers.
    ///
    /// # Errors
    /// When a broker does not answer, or the share is below `least`.
    pub fn share(self, cluster: &Cluster, least: f64) -> Result<f64> {
        let all = cluster.live().map(|node| cluster.admin(node, "/metrics"));
        let metrics = all.collect::<Result<String>>()?;
        let sum = |name| metric_sum(&metrics, name, &[]);
        let sent = sum("strandline_topic_out_bytes_total");
        let bytes = match self {
            Self::Leaders => sent - sum("strandline_follower_out_bytes_total"),
            Self::Bucket => sum("strandline_tier_read_bytes_total"),
            Self::Followers => sum("strandline_follower_out_bytes_total"),
        };
        ensure!(bytes > 0.0 && bytes >= least * sent, "{self:?} supplied {bytes} of {sent} bytes");
        Ok(bytes / sent)
    }
}
