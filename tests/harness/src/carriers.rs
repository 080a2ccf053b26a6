//! Replication through a bucket: its settings for tests, and the counters that show that it happened.

use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::cluster::Cluster;
use crate::http::metric_sum;
use crate::wait::wait_until;

/// The topic config, which is `direct` or `store`.
pub const PATH: &str = "replication.path";

/// The broker setting that names the bucket.
pub const URL: &str = "replication.store.url";

/// Even a single record goes through the bucket, and soon.
pub const SETTINGS: [(&str, &str); 2] =
    [("replication.store.min.bytes", "0"), ("replication.store.linger.ms", "50")];

const COUNTER: &str = "strandline_replication_store_bytes_total";

const TIMEOUT: Duration = Duration::from_secs(120);

/// A way in which leaders send the records of topics with `replication.path=store`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Route {
    /// The follower has confirmed that it read them from the bucket.
    Store,
    /// Directly, because the bucket has failed.
    Fallback,
    /// These and all others.
    Any,
}

impl Route {
    /// Its bytes in the text of `/metrics`.
    #[must_use]
    pub fn bytes(self, metrics: &str) -> f64 {
        let labels: &[&str] = match self {
            Self::Store => &["route=\"store\""],
            Self::Fallback => &["route=\"fallback\""],
            Self::Any => &[],
        };
        metric_sum(metrics, COUNTER, labels)
    }

    /// Waits until some broker has sent more bytes this way.
    ///
    /// # Errors
    /// When none does in time.
    pub fn wait_for_more(self, cluster: &Cluster) -> Result<()> {
        let before = self.bytes(&cluster.metrics()?);
        wait_until("more bytes are sent", TIMEOUT, || Ok(self.bytes(&cluster.metrics()?) > before))
            .with_context(|| format!("route {self:?}"))
    }
}
