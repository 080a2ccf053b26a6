//! What brokers tell each other about tenants, as JSON. A request is a list of [`Question`]s, and
//! its response has a [`Report`] for each.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Question {
    pub(crate) tenant: String,
    /// Whether to measure its bytes, which takes time for each partition.
    pub(crate) with_bytes: bool,
    /// The tenant is short of local bytes: delete the local copies of what is uploaded.
    pub(crate) evict: bool,
}

/// What a tenant uses on one broker.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Report {
    /// Bytes in, bytes out and requests that the broker would like to allow per second.
    pub(crate) demands: [f64; 3],
    /// Connections, stored bytes and local bytes.
    pub(crate) amounts: [Amount; 3],
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Amount {
    pub(crate) used: u64,
    /// What the broker may add without asking again.
    pub(crate) promised: u64,
}
