//! Counts how often replication visits a partition. The counts must follow the number of
//! partitions that change, not the number that exist.

use std::sync::atomic::{AtomicU64, Ordering};

use strandline_metrics::Sample;

/// Why a partition is visited.
#[derive(Debug, Clone, Copy)]
pub(super) enum Visit {
    /// Its high watermark may have to be sent to a follower.
    HighWatermark,
    /// Its followers are checked for lag.
    LagCheck,
    /// Its registration is applied.
    Metadata,
}

/// The label of each [`Visit`], in the order of the variants.
const LABELS: [&str; 3] = ["high_watermark", "lag_check", "metadata"];

#[derive(Debug, Default)]
pub(super) struct Visits([AtomicU64; LABELS.len()]);

impl Visits {
    pub(super) fn add(&self, cause: Visit, partitions: usize) {
        self.0[cause as usize].fetch_add(partitions as u64, Ordering::Relaxed);
    }

    pub(super) fn read(&self, samples: &mut Vec<Sample>) {
        for (label, count) in LABELS.into_iter().zip(&self.0) {
            let count = count.load(Ordering::Relaxed);
            samples.push(Sample::labelled("partition_visits", label, count as f64));
        }
    }
}
