//! The size of a cluster, and the settings of its metadata group.

use std::time::Duration;

use strandline_metadata::level;

use crate::simulator::random::{one_in, pick};

/// The settings that all brokers of a history share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Settings {
    pub(crate) nodes: u64,
    pub(crate) voters: usize,
    pub(crate) level: i32,
    pub(crate) snapshot_log_bytes: u64,
    pub(crate) heartbeat_interval: Duration,
    pub(crate) session_timeout: Duration,
}

impl Settings {
    /// The product's defaults.
    pub(crate) fn new(nodes: u64, voters: usize) -> Self {
        Self {
            nodes,
            voters,
            level: level::MAX,
            snapshot_log_bytes: 64 << 20,
            heartbeat_interval: Duration::from_millis(200),
            session_timeout: Duration::from_secs(3),
        }
    }

    pub(crate) fn draw() -> Self {
        let (nodes, voters) = pick(&[(3, 3), (3, 3), (3, 3), (4, 3), (5, 3), (5, 5), (5, 5)]);
        // An upgraded cluster stays at the former level until it is finalized.
        let level = if one_in(3) { level::RUNNABLE_MIN } else { level::MAX };
        let defaults = Self { level, ..Self::new(nodes, voters) };
        if one_in(4) {
            return defaults;
        }
        Self {
            snapshot_log_bytes: pick(&[8 << 10, 32 << 10, 128 << 10]),
            heartbeat_interval: Duration::from_millis(pick(&[200, 200, 500])),
            session_timeout: Duration::from_millis(pick(&[2_000, 3_000, 3_000])),
            ..defaults
        }
    }
}
