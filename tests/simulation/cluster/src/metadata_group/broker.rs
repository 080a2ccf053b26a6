//! What a process runs: the product's [`Metadata`], started and stopped as a broker does it.

use std::sync::Arc;
use std::time::Duration;

use strandline_metadata::{
    ClusterOptions, Metadata, MetadataError, MetadataOptions, RaftTimers, Registration, level,
};
use strandline_protocol::clock::{Clock, Stopwatch};
use strandline_supervisor::host::spawn_blocking;
use strandline_supervisor::spawn_owned;
use strandline_transport::NodeId;
use tokio::sync::watch;

use super::load::Load;
use crate::cluster::disk::Disk;
use crate::cluster::{Cluster, Handle, Loss, Product, Settings, on_disk};
use crate::simulator::faults::{Fault, Faults};
use crate::simulator::link::address;
use crate::simulator::network::Network;
use crate::simulator::process::Process;
use crate::simulator::{random, trace};

impl Product for Load {
    fn start(cluster: &mut Cluster<Self>, node: NodeId) {
        let machine = &cluster.machines[&node];
        let broker = Broker {
            settings: cluster.settings,
            slot: machine.slot.clone(),
            disk: machine.disk.clone(),
            has_lost_disk: machine.loss == Some(Loss::Empty),
            network: cluster.simulator.network.clone(),
            members: cluster.nodes(),
            load: cluster.product.clone(),
            handle: Arc::clone(&machine.handle),
        };
        cluster.simulator.start(node, |process| broker.run(process));
    }

    fn check(cluster: &mut Cluster<Self>) {
        for (_, metadata) in cluster.running() {
            cluster.product.reference.lock().check_image(metadata);
        }
    }

    fn last_write(cluster: &Cluster<Self>) -> Option<Duration> {
        let has_load = !cluster.faults().has(Fault::Idle);
        has_load.then(|| cluster.product.reference.lock().last_write(None))
    }

    fn survives_loss(cluster: &Cluster<Self>, node: NodeId, loss: Loss) -> bool {
        loss == Loss::Older || i32::try_from(node) != Ok(cluster.product.replica)
    }
}

struct Broker {
    settings: Settings,
    slot: String,
    disk: Disk,
    has_lost_disk: bool,
    network: Network,
    members: Vec<NodeId>,
    load: Load,
    handle: Arc<Handle>,
}

/// The options of a new process of `node`, which joins the `members`.
pub(super) fn options(
    node: NodeId,
    members: &[NodeId],
    settings: Settings,
    disk: &Disk,
    network: &Network,
    faults: &Faults,
) -> MetadataOptions {
    let (dir, id) = (disk.dir.join("metadata"), i32::try_from(node).unwrap());
    let options = MetadataOptions::new(dir, id, random::uuid());
    let cluster = ClusterOptions {
        link: network.link(options.incarnation),
        address: address(node),
        join: watch::channel(members.iter().copied().map(address).collect()).1,
        voters: settings.voters,
        heartbeat_interval: settings.heartbeat_interval,
        session_timeout: settings.session_timeout,
        timers: RaftTimers::default(),
    };
    MetadataOptions {
        cluster: Some(cluster),
        snapshot_log_bytes: settings.snapshot_log_bytes,
        // The others begin with empty disks, and must not need the permission.
        migrates: node == 1 && settings.level < level::RUNNABLE_MIN,
        ..on_disk(options, disk, faults)
    }
}

impl Broker {
    async fn run(self, process: Arc<Process>) -> Result<(), String> {
        let Self { members, settings, disk, network, load, .. } = &self;
        let options = options(process.node, members, *settings, disk, network, &load.faults);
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
