//! The health report: one list of what is wrong in the cluster.
//!
//! ```text
//! any broker ──> controller ──> every live broker: its jobs, disk and sources
//!                           └─> the metadata: brokers, partitions and the sources' states
//! ```
//!
//! A capability adds a [`HealthSource`](strandline_admin_api::types::HealthSource) to the
//! [`HealthMonitor`]. A job of the supervisor that is in trouble, and a broker that does not answer,
//! are findings without one. A broker that cannot reach the controller makes the report itself.

mod agreement;
mod alerts;
mod backup_delay;
mod cluster;
mod jobs;
mod monitor;
mod partitions;
mod peers;
mod replicas;
mod replication_store;
mod report;
mod view;

pub use agreement::SharedSettings;
pub use alerts::AlertWatch;
pub use cluster::{clock_problems, unregistered};
pub use monitor::{Freshness, HealthMonitor, HealthOptions};
pub use partitions::about_partitions;
pub use peers::PeerHealth;
pub use replicas::ReplicaHealth;
pub use replication_store::ReplicationStoreHealth;
pub use report::Report;
pub use view::Viewer;
