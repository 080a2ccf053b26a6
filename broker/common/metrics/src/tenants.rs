//! Use of the cluster by tenant.

use std::collections::HashMap;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;

use super::meter::{Measure, Meter};
use super::metrics::OTHERS;
use super::samples::{MetricsSource, Sample};

/// Counters of a tenant on this broker, since its start.
#[derive(Debug, Clone, Default)]
pub struct TenantMetrics {
    /// Bytes of record batches appended by producers.
    pub in_bytes: Counter,
    /// Bytes of record batches sent to consumers.
    pub out_bytes: Counter,
    /// Answered requests.
    pub requests: Counter,
    pub(super) meter: Option<Arc<dyn Meter>>,
}

impl TenantMetrics {
    /// Counts an answered request.
    pub fn answered(&self) {
        self.requests.inc();
        self.meter.iter().for_each(|meter| meter.add(Measure::Requests, 1));
    }

    /// Counts a new connection.
    pub fn connected(&self) {
        self.meter.iter().for_each(|meter| meter.add(Measure::Connections, 1));
    }
}

/// The counters of all tenants.
#[derive(Debug)]
pub(super) struct Tenants {
    by_name: Mutex<HashMap<String, TenantMetrics>>,
    /// Tenants with counters of their own. Further ones share some.
    max: usize,
}

impl Tenants {
    pub(super) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { by_name: Mutex::default(), max })
    }

    pub(super) fn get(&self, name: &str) -> TenantMetrics {
        let mut tenants = self.by_name.lock();
        if let Some(metrics) = tenants.get(name) {
            return metrics.clone();
        }
        let name = if tenants.len() < self.max { name } else { OTHERS };
        tenants.entry(name.to_owned()).or_default().clone()
    }
}

impl MetricsSource for Tenants {
    fn read(&self, samples: &mut Vec<Sample>) {
        for (name, tenant) in &*self.by_name.lock() {
            let mut push = |metric, counter: &Counter| {
                samples.push(Sample::labelled(metric, name.clone(), counter.get() as f64));
            };
            push("tenant_in_bytes", &tenant.in_bytes);
            push("tenant_out_bytes", &tenant.out_bytes);
            push("tenant_requests", &tenant.requests);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tenants_beyond_the_limit_share_counters() {
        let tenants = Tenants::new(2);
        for name in ["a", "b", "c", "d", "a"] {
            tenants.get(name).requests.inc();
        }
        let count = |name| tenants.get(name).requests.get();
        assert_eq!((count("a"), count("b"), count("c"), count("d")), (2, 1, 2, 2));
    }
}
