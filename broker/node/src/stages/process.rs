//! The first stage: what a node has before it has read any of its data.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use strandline_backup::{CopyGuard, UNFINISHED, check_directory, check_restored_retention};
use strandline_metrics::Metrics;
use strandline_protocol::clock::{Clock, Stopwatch};
use strandline_resources::{MemoryBudget, PoolName};
use strandline_security::Authenticator;
use strandline_settings::Settings;
use strandline_settings::broker_settings::{BROKER_SESSION_TIMEOUT_MS, NODE_ID};
use strandline_settings::own_settings::{METRICS_SERIES_MAX, TIER_READ_ONLY};
use strandline_supervisor::Supervisor;

use super::Stages;
use crate::diagnostics::Warnings;
use crate::listener_tls::TlsListeners;
use crate::metrics::{MetadataMetrics, ProcessMetrics};
use crate::{DataDirectory, Environment, StartError};

#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) node_id: i32,
    pub(crate) settings: Arc<Settings>,
    /// `tier.read.only`. Such a replica changes no logs and objects: it follows a cluster that does.
    pub(crate) is_read_only: bool,
    pub(crate) environment: Arc<dyn Environment>,
    pub(crate) clock: Arc<dyn Clock>,
    /// As it was before this process wrote to it.
    pub(crate) directory: DataDirectory,
    /// On the monotonic clock.
    pub(crate) started: Duration,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) memory: MemoryBudget,
    pub(crate) warnings: Warnings,
    pub(crate) supervisor: Supervisor,
    pub(crate) tls: TlsListeners,
    /// Those of all listeners and HTTP ports.
    pub(crate) authenticators: Mutex<Vec<Arc<Authenticator>>>,
    /// Whether the broker serves clients.
    pub(crate) readiness: Readiness,
    /// Whether it has caught up since its start.
    pub(crate) has_synced: AtomicBool,
    /// Runs while the journal writes.
    pub(crate) writing: Arc<Stopwatch>,
    pub(crate) stages: Arc<Stages>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Readiness(Arc<AtomicBool>);

impl Readiness {
    pub(crate) fn set(&self, ready: bool) {
        self.0.store(ready, Ordering::Release);
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
}

impl Process {
    pub(crate) fn new(
        settings: Settings,
        environment: Arc<dyn Environment>,
        warnings: Warnings,
    ) -> Arc<Self> {
        let clock = environment.clock();
        let metrics = Metrics::new(usize::try_from(settings.get(&METRICS_SERIES_MAX)).unwrap_or(0));
        let stages = Arc::<Stages>::default();
        metrics.add_source(Box::new(MetadataMetrics(Arc::clone(&stages))));
        metrics.add_source(Box::new(ProcessMetrics::new(&*clock)));
        Arc::new(Self {
            node_id: settings.get(&NODE_ID),
            is_read_only: settings.get(&TIER_READ_ONLY),
            memory: MemoryBudget::new(settings.memory()),
            directory: environment.data_directory(&settings.data_dir()),
            environment,
            settings: Arc::new(settings),
            started: clock.monotonic(),
            clock,
            metrics: Arc::new(metrics),
            warnings,
            supervisor: Supervisor::default(),
            tls: TlsListeners::default(),
            authenticators: Mutex::default(),
            readiness: Readiness::default(),
            has_synced: AtomicBool::default(),
            writing: Arc::default(),
            stages,
        })
    }

    /// Notices a disk that hangs. A write that outlasts a session counts as one that never ends.
    pub(crate) fn disk_problem(&self) -> Option<String> {
        let age = self.writing.elapsed(self.clock.monotonic());
        (age >= self.settings.get(&BROKER_SESSION_TIMEOUT_MS))
            .then(|| format!("the disk has not finished a write for {} s", age.as_secs()))
    }

    pub(super) fn pool_bytes(&self, pool: PoolName) -> usize {
        usize::try_from(self.memory.pool(pool).limit()).unwrap_or(usize::MAX)
    }
}

/// Replaces `0.0.0.0` and `::`, which clients cannot connect to.
pub(crate) fn reachable(mut address: SocketAddr) -> SocketAddr {
    if address.ip().is_unspecified() {
        address.set_ip([127, 0, 0, 1].into());
    }
    address
}

/// Creates the data directory, and checks that this broker may use it.
pub(crate) fn prepare_directory(settings: &Settings) -> Result<(), StartError> {
    let dir = &settings.data_dir();
    let failed = |source| StartError::Directory { dir: dir.to_owned(), source };
    if dir.join(UNFINISHED).exists() {
        return Err(StartError::UnfinishedRestore { dir: dir.to_owned() });
    }
    std::fs::create_dir_all(dir).map_err(failed)?;
    let probe = dir.join(".writable");
    std::fs::write(&probe, b"").map_err(failed)?;
    std::fs::remove_file(&probe).map_err(failed)?;
    check_directory(dir, settings.get(&TIER_READ_ONLY)).map_err(StartError::Role)?;
    check_restored_retention(settings).map_err(StartError::Retention)?;
    CopyGuard::new(settings).check_first_start(dir).map_err(StartError::Security)
}
