//! Pages that the command line prints. Each is made of requests to `/v1`, and is text through
//! `Display` and JSON through `Serialize`.

mod cluster;
mod health;
mod restore_points;
mod status;
mod traffic;

pub use cluster::{ClusterStatus, Moves};
pub use health::HealthPage;
pub use restore_points::RestorePoints;
pub use status::{StatusPage, humane};
pub use traffic::skews;
