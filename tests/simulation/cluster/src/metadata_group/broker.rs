//! What a process runs: the product's [`Metadata`], started and stopped as a broker does it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use strandline_metadata::{
    AvailableSpace, ClusterOptions, Metadata, MetadataError, MetadataOptions, RaftTimers,
    Registration,
};
use strandline_protocol::clock::{Clock, Stopwatch};
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::spawn_owned;
use strandline_transport::NodeId;
use tokio::sync::{Notify, watch};

use super::disk::Disk;
use super::load::Load;
use crate::simulator::faults::Fault;
use crate::simulator::network::Network;
use crate::simulator::process::Process;
use crate::simulator::random::{self, one_in, pick};
use crate::simulator::trace;

/// The settings that all brokers of a history share.
#[derive(Debug, Clone, Copy)]
pub(super) struct Settings {
    pub(super) nodes: u64,
    pub(super) voters: usize,
    pub(super) snapshot_log_bytes: u64,
    pub(super) heartbeat_interval: Duration,
    pub(super) session_timeout: Duration,
}

impl Settings {
    /// The product's defaults.
    pub(super) fn new(nodes: u64, voters: usize) -> Self {
        Self {
            nodes,
            voters,
            snapshot_log_bytes: 64 << 20,
            heartbeat_interval: Duration::from_millis(200),
            session_timeout: Duration::from_secs(3),
        }
    }

    pub(super) fn draw() -> Self {
        let (nodes, voters) = pick(&[(3, 3), (3, 3), (3, 3), (4, 3), (5, 3), (5, 5), (5, 5)]);
        let defaults = Self::new(nodes, voters);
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

/// How the checks and the faults reach one process.
#[derive(Default)]
pub(super) struct Handle {
    /// Set when its start has returned.
    pub(super) metadata: OnceLock<Metadata>,
    pub(super) stop: Notify,
}

pub(super) struct Broker {
    pub(super) settings: Settings,
    pub(super) slot: String,
    pub(super) disk: Disk,
    pub(super) has_lost_disk: bool,
    pub(super) network: Network,
    pub(super) join: watch::Receiver<Vec<String>>,
    pub(super) load: Load,
    pub(super) handle: Arc<Handle>,
}

fn options(node: NodeId, disk: &Disk) -> MetadataOptions {
    MetadataOptions {
        simulated_log: Some(disk.log.clone()),
        available: AvailableSpace::new(|_| Ok(1 << 40)),
        ..MetadataOptions::new(&disk.dir, i32::try_from(node).unwrap(), random::uuid())
    }
}

/// `strandline cluster init`.
pub(super) async fn found(process: Arc<Process>, disk: Disk) -> Result<(), String> {
    let started = Metadata::start(options(process.node, &disk), process).await;
    started.map_err(|error| error.to_string())?.shutdown().await;
    Ok(())
}

impl Broker {
    fn options(&self, node: NodeId) -> MetadataOptions {
        let (options, faults) = (options(node, &self.disk), self.load.faults.clone());
        let space = move |_: &_| Ok(if faults.has(Fault::FullDisk(node)) { 0 } else { 1 << 40 });
        let cluster = ClusterOptions {
            link: self.network.link(options.incarnation),
            address: node.to_string(),
            join: self.join.clone(),
            voters: self.settings.voters,
            heartbeat_interval: self.settings.heartbeat_interval,
            session_timeout: self.settings.session_timeout,
            timers: RaftTimers::default(),
        };
        MetadataOptions {
            cluster: Some(cluster),
            snapshot_log_bytes: self.settings.snapshot_log_bytes,
            available: AvailableSpace::new(space),
            ..options
        }
    }

    /// Returns without an error when it was asked to stop, or was refused with a lost disk.
    pub(super) async fn run(self, process: Arc<Process>) -> Result<(), String> {
        let options = self.options(process.node);
        spawn_owned(write_journal(Arc::clone(&process), Arc::clone(&options.journal_writing)));
        let expected = self.load.reference.lock().expected();
        let metadata = match (Metadata::start(options, process).await, self.has_lost_disk) {
            (Ok(metadata), false) => metadata,
            (Ok(_), true) => return Err("it was admitted with an empty disk".to_owned()),
            (Err(MetadataError::Refused(_)), true) => {
                trace::count("empty disks refused", 1);
                return Ok(());
            }
            (Err(error), _) => return Err(format!("it cannot start: {error}")),
        };
        self.load.reference.lock().check_read(&metadata, &expected, "its start");
        self.handle.metadata.get_or_init(|| metadata.clone());
        let registration = Registration { slot: self.slot.as_str().into(), ..Default::default() };
        let registered = metadata.register(registration).await;
        registered.map_err(|error| format!("it cannot register: {error}"))?;
        self.load.start(&metadata);
        self.handle.stop.notified().await;
        metadata.controlled_shutdown().await;
        metadata.shutdown().await;
        Ok(())
    }
}

/// Stands in for the journal, by whose writes the metadata notices a hung disk.
async fn write_journal(clock: Arc<Process>, writing: Arc<Stopwatch>) {
    loop {
        writing.start(clock.monotonic());
        drop(spawn_blocking(|| ()).await);
        writing.stop();
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
