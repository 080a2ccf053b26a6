//! The interface to the durable counters by which tenants are billed. Unlike metrics, they are not
//! limited by `metrics.series.max` and do not restart with the process.

use std::fmt::Debug;
use std::sync::Arc;

/// What is metered. The numbers are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Measure {
    InBytes = 0,
    OutBytes = 1,
    Requests = 2,
    Connections = 3,
    StoreRequests = 4,
    LocalByteSeconds = 5,
    TieredByteSeconds = 6,
    PartitionMillis = 7,
    ConnectionMillis = 8,
}

/// The counters of a tenant or of one of its topics.
pub trait Meter: Debug + Send + Sync {
    fn add(&self, measure: Measure, amount: u64);
}

/// The meters of a broker.
pub trait Meters: Debug + Send + Sync {
    /// The meter of a topic, or with an empty `topic` that of the tenant itself. `None` if the
    /// broker has no room for it.
    fn meter(&self, tenant: &str, topic: &str) -> Option<Arc<dyn Meter>>;
}
