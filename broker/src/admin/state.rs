//! The parts of a broker that the admin port works with. The port is open before most of them exist.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strandline_admin_api::{Code, Result};
use strandline_backup::{BucketWatch, Drills, LineageCheck, RestorePoints, StoredTopics, TierMove};
use strandline_console::Console;
use strandline_link::Links;
use strandline_metadata::Metadata;
use strandline_metering::{Counters, History};
use strandline_metrics::Metrics;
use strandline_protocol::clock::{Clock, Stopwatch};
use strandline_replica::BrokerLoads;
use strandline_replica::tier::TierInventory;
use strandline_security::TenantTurns;
use strandline_settings::Settings;
use strandline_tables::Tables;

use super::guard::Access;
use super::operations::Operations;
use crate::api::Forwarding;
use crate::diagnostics::Warnings;

pub(super) const STARTING: &str = "starting";

/// Whether the broker serves clients; shared between the node and the admin port.
#[derive(Debug, Clone, Default)]
pub struct Readiness(Arc<AtomicBool>);

impl Readiness {
    pub fn set(&self, ready: bool) {
        self.0.store(ready, Ordering::Release);
    }

    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

/// Notices a disk that hangs.
#[derive(Debug, Clone)]
pub struct DiskWatch {
    /// Runs while the journal writes.
    pub writing: Arc<Stopwatch>,
    /// A write that takes longer counts as one that never ends.
    pub write_timeout: Duration,
}

impl DiskWatch {
    pub(super) fn problem(&self, clock: &dyn Clock) -> Option<String> {
        let age = self.writing.elapsed(clock.monotonic());
        let seconds = age.as_secs();
        (age >= self.write_timeout)
            .then(|| format!("the disk has not finished a write for {seconds} s\n"))
    }
}

#[derive(Debug)]
pub struct AdminState {
    pub node_id: i32,
    pub settings: Arc<Settings>,
    pub metrics: Arc<Metrics>,
    pub readiness: Readiness,
    /// Whether the broker has caught up since its start.
    pub has_synced: AtomicBool,
    pub disk: DiskWatch,
    /// The latest warnings.
    pub warnings: Warnings,
    pub clock: Arc<dyn Clock>,
    /// On the monotonic clock.
    pub started: Duration,
    pub operations: Operations,
    /// The clones and undeletes of tenants.
    pub stored_topic_turns: TenantTurns,
    /// These are empty until the broker has joined its cluster.
    pub metadata: Arc<OnceLock<Metadata>>,
    pub loads: Arc<OnceLock<BrokerLoads>>,
    pub access: Arc<OnceLock<Access>>,
    /// These are empty without a tier, and until it is open.
    pub inventory: Arc<OnceLock<TierInventory>>,
    pub restore_points: Arc<OnceLock<Arc<RestorePoints>>>,
    pub tier_move: Arc<OnceLock<Arc<TierMove>>>,
    pub stored_topics: Arc<OnceLock<StoredTopics>>,
    pub drills: Arc<OnceLock<Arc<Drills>>>,
    pub bucket: Arc<OnceLock<Arc<BucketWatch>>>,
    pub lineage: Arc<OnceLock<Arc<LineageCheck>>>,
    /// These are empty until the broker serves clients.
    pub forwarding: OnceLock<Forwarding>,
    pub links: Arc<OnceLock<Links>>,
    /// Stays empty without a tier, and on a read-only replica.
    pub tables: Arc<OnceLock<Tables>>,
    pub usage_history: Arc<OnceLock<History>>,
    /// Stays empty on a read-only replica.
    pub usage_counters: Arc<OnceLock<Arc<Counters>>>,
    /// `None` without `console.enable`.
    pub console: Option<Arc<OnceLock<Console>>>,
}

/// A part that a broker has once it has joined its cluster.
pub(super) fn joined<T>(part: &OnceLock<T>) -> Result<&T> {
    let text =
        "this broker has not joined its cluster yet: it is waiting for a majority of the voters";
    part.get().ok_or_else(|| Code::Unavailable.because(text))
}

/// A part that a broker has once it serves clients.
pub(super) fn serving<T>(part: &OnceLock<T>) -> Result<&T> {
    part.get().ok_or_else(|| Code::Unavailable.because(STARTING))
}

/// A part that only a broker with an object store has.
pub(super) fn stored<T>(part: &OnceLock<T>) -> Result<&T> {
    part.get().ok_or_else(|| Code::NoStore.because("this broker has no object store"))
}
