//! Clusters whose consumers get their records from the bucket, or from followers.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::carriers::{self, Route};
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
    /// From leaders that have replicated them to other zones through a bucket.
    Zones,
}

impl Reads {
    /// Starts three brokers for this kind of read.
    ///
    /// # Errors
    /// When they do not become ready.
    pub fn start(self, data: &Path, settings: &[(&str, &str)]) -> Result<Cluster> {
        let bucket = data.with_extension("carriers");
        let url = format!("file://{}", bucket.display());
        let path = [(carriers::URL, &*url), ("default.replication.path", "store")];
        let zones = [path, carriers::SETTINGS].concat();
        let own: &[_] = match self {
            Self::Leaders => &[],
            Self::Bucket => &[("tier.seal.max.age", "1000"), ("log.local.retention.bytes", "0")],
            Self::Followers => &[("replica.selector.class", RACK_AWARE), ("broker.rack", "other")],
            Self::Zones => &zones,
        };
        let mut cluster = Cluster::start(data, &[settings, own].concat())?;
        if self == Self::Followers {
            cluster.stop_one(NEARBY)?;
            cluster.set(NEARBY, "broker.rack", CLIENT_RACK)?;
            cluster.start_again(NEARBY)?;
            cluster.wait_for_live(NODES.len())?;
        }
        if self == Self::Zones {
            cluster.spread_over_zones()?;
        }
        Ok(cluster)
    }

    /// The share of the consumers' bytes that came this way, by the counters of the live brokers.
    ///
    /// # Errors
    /// When a broker does not answer, or the share is below `least`.
    pub fn share(self, cluster: &Cluster, least: f64) -> Result<f64> {
        let metrics = cluster.metrics()?;
        let sum = |name| metric_sum(&metrics, name, &[]);
        let sent = sum("strandline_topic_out_bytes_total");
        let bytes = match self {
            Self::Leaders => sent - sum("strandline_follower_out_bytes_total"),
            Self::Bucket => sum("strandline_tier_read_bytes_total"),
            Self::Followers => sum("strandline_follower_out_bytes_total"),
            Self::Zones => sent * Route::Store.bytes(&metrics) / Route::Any.bytes(&metrics),
        };
        ensure!(bytes > 0.0 && bytes >= least * sent, "{self:?} supplied {bytes} of {sent} bytes");
        Ok(bytes / sent)
    }
}
