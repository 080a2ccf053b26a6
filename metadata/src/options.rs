//! Options for opening the metadata.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::time::Duration;

use strandline_protocol::clock::Stopwatch;
use strandline_protocol::codec::Uuid;
use strandline_transport::Link;
use tokio::sync::watch;

use crate::quorum::Timeouts;
use crate::raft::SimulatedLog;
use crate::snapshot::reserve::AvailableSpace;

/// Typed options of [`Metadata::start`](crate::Metadata::start).
#[derive(Debug, Clone)]
pub struct MetadataOptions {
    /// Directory of the log and the snapshots. Created when missing; one process at a time.
    pub dir: PathBuf,
    /// Raft's id of this node. Never used again by another node or for another disk.
    pub node_id: u64,
    /// Kafka's id of this broker.
    pub broker_id: i32,
    /// This process start: a random id, never used before.
    pub incarnation: Uuid,
    /// Cluster that the directory has to belong to. `None` takes any, and makes a new cluster,
    /// named after the first incarnation, in an empty directory.
    pub cluster_id: Option<Uuid>,
    /// The level of a new cluster.
    pub initial_level: i32,
    /// Whether a level at which this build cannot run is raised. The link must then refuse every
    /// node of an older version.
    pub migrates: bool,
    /// A snapshot is taken when the log is longer than this and than twice the last snapshot.
    pub snapshot_log_bytes: u64,
    /// Bytes of commands that may wait for an entry.
    pub queue_bytes: usize,
    /// What the disk has left.
    pub available: AvailableSpace,
    /// Sets cluster time to this machine's clock, though the log has later timestamps.
    pub reset_time: bool,
    /// When this broker wrote something last, in milliseconds since 1970; `None` for a new one.
    pub written_ms: Option<i64>,
    /// How long a proposal may take.
    pub propose_timeout: Duration,
    /// The last durable group of this broker's journal, which writes it here; -1 before it has one.
    pub journal_sequence: Arc<AtomicI64>,
    /// Runs while this broker's journal writes: if it does so for the session timeout, others take over.
    pub journal_writing: Arc<Stopwatch>,
    /// The other nodes; `None` for a node that stays alone.
    pub cluster: Option<ClusterOptions>,
    /// Takes the place of the log's files in a simulation.
    #[doc(hidden)]
    pub simulated_log: Option<SimulatedLog>,
}

/// How a node takes part in a group of several.
#[derive(Debug, Clone)]
pub struct ClusterOptions {
    /// Connects to the other nodes.
    pub link: Arc<dyn Link>,
    /// Where the others reach this node.
    pub address: String,
    /// Where other members may be: an empty directory joins them, and never founds a second cluster; a member that
    /// comes back finds them there if their addresses have changed.
    pub join: watch::Receiver<Vec<String>>,
    /// Voters that the group is to have: 1, 3 or 5. Further nodes only learn.
    pub voters: usize,
    /// Time between two heartbeats of a broker.
    pub heartbeat_interval: Duration,
    /// A broker without a heartbeat for this long is fenced, and one whose disk does not finish a write.
    pub session_timeout: Duration,
    /// Timeouts of Raft.
    pub timers: RaftTimers,
}

impl ClusterOptions {
    pub(crate) fn timeouts(&self) -> Timeouts {
        let (interval, session) = (self.heartbeat_interval, self.session_timeout);
        Timeouts { interval, session, raft: self.timers }
    }
}

/// Timeouts of Raft.
#[derive(Debug, Clone, Copy)]
pub struct RaftTimers {
    /// The longest wait for an answer. Heartbeats go out every one and a half of it.
    pub heartbeat: Duration,
    /// The shortest election timeout of all nodes.
    pub election: Duration,
    /// By how much the timeouts of the nodes differ, so that they do not campaign at the same moment.
    pub spread: Duration,
}

impl Default for RaftTimers {
    fn default() -> Self {
        Self {
            heartbeat: Duration::from_millis(100),
            election: Duration::from_millis(600),
            spread: Duration::from_millis(150),
        }
    }
}

impl RaftTimers {
    /// The election timeout of a node, from and to. It is also how long the node refuses votes after it has heard the
    /// leader.
    pub(crate) fn election(&self, node_id: u64) -> (Duration, Duration) {
        let from = self.election + self.spread * u32::try_from(node_id % 3).unwrap_or(0);
        (from, from + self.spread * 2 / 3)
    }

    /// No node grants its vote within this time after it has heard the leader.
    pub(crate) fn lease_min(&self) -> Duration {
        self.election(0).1
    }

    /// After this silence of the leader every node grants its vote.
    pub(crate) fn lease_max(&self) -> Duration {
        self.election(2).1
    }
}

impl MetadataOptions {
    /// Options with default sizes: snapshots from 64 MiB of log, 16 MiB of waiting commands.
    pub fn new(dir: impl Into<PathBuf>, broker_id: i32, incarnation: Uuid) -> Self {
        Self {
            dir: dir.into(),
            node_id: u64::from(broker_id.unsigned_abs()),
            broker_id,
            incarnation,
            cluster_id: None,
            initial_level: crate::level::MAX,
            migrates: false,
            snapshot_log_bytes: 64 << 20,
            queue_bytes: 16 << 20,
            available: AvailableSpace::default(),
            reset_time: false,
            written_ms: None,
            propose_timeout: Duration::from_secs(10),
            journal_sequence: Arc::new(AtomicI64::new(-1)),
            journal_writing: Arc::default(),
            cluster: None,
            simulated_log: None,
        }
    }
}
