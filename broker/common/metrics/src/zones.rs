//! Counts the records that cross between zones, or may. A zone is a value of `broker.rack`.

use prometheus_client::metrics::counter::Counter;

use crate::samples::{MetricsSource, Sample};

/// Bytes of records since the start. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct ZoneTraffic {
    /// From leaders in other zones.
    pub replication: Counter,
    /// To consumers whose `client.rack` is another zone.
    pub consumers: Counter,
    /// To consumers without `client.rack`.
    pub unknown_consumers: Counter,
    /// From producers, which never name their zone.
    pub producers: Counter,
}

impl ZoneTraffic {
    /// The label and the bytes of each kind, and whether all of them are known to cross zones.
    pub fn kinds(&self) -> [(&'static str, u64, bool); 4] {
        [
            ("replication", self.replication.get(), true),
            ("consumers", self.consumers.get(), true),
            ("consumers_without_rack", self.unknown_consumers.get(), false),
            ("producers", self.producers.get(), false),
        ]
    }
}

impl MetricsSource for ZoneTraffic {
    fn read(&self, samples: &mut Vec<Sample>) {
        for (kind, bytes, _) in self.kinds() {
            samples.push(Sample::labelled("zone_traffic_bytes", kind, bytes as f64));
        }
    }
}
