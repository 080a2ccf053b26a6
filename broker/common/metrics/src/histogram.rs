//! A histogram whose values can be read. The one in `prometheus_client` can only be encoded.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::{MetricType, TypedMetric};

/// The observations of a histogram since the broker started.
#[derive(Debug, Clone, PartialEq)]
pub struct Distribution {
    pub sum: f64,
    pub count: u64,
    /// The inclusive upper bound and the number of observations of each bucket. The numbers are not
    /// cumulative, and the last bound is infinite.
    pub buckets: Vec<(f64, u64)>,
}

/// Clones share their observations.
#[derive(Debug, Clone)]
pub(super) struct Histogram(Arc<Mutex<Distribution>>);

impl Histogram {
    /// `bounds` are finite and ascending.
    pub(super) fn new(bounds: impl IntoIterator<Item = f64>) -> Self {
        let buckets = bounds.into_iter().chain([f64::INFINITY]).map(|bound| (bound, 0)).collect();
        Self(Arc::new(Mutex::new(Distribution { sum: 0.0, count: 0, buckets })))
    }

    pub(super) fn observe(&self, value: f64) {
        let mut distribution = self.0.lock();
        distribution.sum += value;
        distribution.count += 1;
        if let Some((_, count)) = distribution.buckets.iter_mut().find(|(bound, _)| value <= *bound)
        {
            *count += 1;
        }
    }

    pub(super) fn read(&self) -> Distribution {
        self.0.lock().clone()
    }
}

impl TypedMetric for Histogram {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for Histogram {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        let Distribution { sum, count, buckets } = self.read();
        encoder.encode_histogram::<NoLabelSet>(sum, count, &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}
