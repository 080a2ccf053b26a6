//! [`Link`] over QUIC.
//!
//! ```text
//!  open(node, lane, service) --> Endpoint of the lane --> connection to the node --> new stream
//!  serve(service) <-- Services <-- accepted connections of the lane <-- streams of peers
//! ```
//!
//! Each node uses the connections that it has opened itself for its own requests. The control lane
//! listens on the configured port, the bulk lane on the next one.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use strandline_protocol::Uuid;
use strandline_supervisor::spawn_owned;
use tokio::runtime::Handle;
use tokio::sync::{broadcast, mpsc};
use tokio::time::timeout;

use crate::addresses::Addresses;
use crate::certificates::Certificates;
use crate::connection::{Endpoint, Shared};
use crate::error::LinkError;
use crate::frame::Stream;
use crate::handshake::Identity;
use crate::link::{Incoming, Lane, LaneStatistics, Link, NodeId, ProcessEvent};
use crate::process_watch::ProcessWatch;
use crate::services::{Service, Services};
use crate::threads::LaneThread;

/// How long a stopping process waits until its peers have acknowledged the close.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(300);

/// How long to wait for a node's kernel to report that a port is closed.
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// Number of connection events that can queue up while one is handled.
const CONNECTED_MAX: usize = 256;

/// How a node listens for others.
#[derive(Debug)]
pub struct QuicOptions {
    /// Address of the control lane; the bulk lane has the next port.
    pub listen: SocketAddr,
    /// The certificates of this node.
    pub certificates: Certificates,
    /// The identity that it sends in the handshake.
    pub identity: Identity,
    /// The number of threads of the bulk lane.
    pub bulk_threads: usize,
}

/// The links of this node to the others of its cluster.
#[derive(Debug)]
pub struct QuicLink {
    shared: Arc<Shared>,
    control: Endpoint,
    bulk: Endpoint,
    processes: Arc<ProcessWatch>,
    /// Those of both lanes, until the link is closed.
    threads: Mutex<Vec<LaneThread>>,
    /// The runtime of the control lane.
    handle: Handle,
}

impl QuicLink {
    /// Listens on both ports, and starts the threads of the lanes.
    ///
    /// # Errors
    /// If a port is in use.
    pub fn start(options: QuicOptions) -> Result<Self, LinkError> {
        let QuicOptions { listen, certificates, identity, bulk_threads } = options;
        let failed = |address: SocketAddr, error: io::Error| LinkError::Listen {
            address: address.to_string(),
            reason: error.to_string(),
        };
        let mut next = listen;
        next.set_port(listen.port().wrapping_add(1));
        let lanes = [vec![Lane::Control], vec![Lane::Bulk; bulk_threads.max(1)]].concat();
        let threads = lanes.into_iter().map(LaneThread::start).collect::<io::Result<Vec<_>>>();
        let threads = threads.map_err(|error| failed(listen, error))?;
        let handle = threads[0].handle.clone();
        let shared = Arc::new(Shared {
            certificates,
            identity,
            services: Services::default(),
            addresses: Addresses::default(),
            connected: broadcast::channel(CONNECTED_MAX).0,
        });
        let open = |lane, address, threads: &[LaneThread]| {
            let handles = threads.iter().map(|thread| thread.handle.clone()).collect();
            let endpoint = Endpoint::open(Arc::clone(&shared), lane, address, handles);
            endpoint.map_err(|error| failed(address, error))
        };
        let control = open(Lane::Control, listen, &threads[..1])?;
        let bulk = open(Lane::Bulk, next, &threads[1..])?;
        let processes = ProcessWatch::start(Arc::clone(&shared), listen, handle.clone());
        handle.spawn(follow_processes(control.clone(), bulk.clone(), processes.events()));
        Ok(Self { shared, control, bulk, processes, threads: Mutex::new(threads), handle })
    }

    /// The cluster that this node's certificate is for.
    pub fn cluster_id(&self) -> Uuid {
        self.shared.certificates.cluster_id()
    }

    fn endpoint(&self, lane: Lane) -> &Endpoint {
        match lane {
            Lane::Control => &self.control,
            Lane::Bulk => &self.bulk,
        }
    }
}

async fn follow_processes(
    control: Endpoint,
    bulk: Endpoint,
    mut events: broadcast::Receiver<ProcessEvent>,
) {
    loop {
        match events.recv().await {
            Ok(ProcessEvent::Ended(node)) => {
                for lane in [&control, &bulk] {
                    lane.connections().close(node);
                }
            }
            Ok(ProcessEvent::Alive(node)) => {
                // Shows the node where this one is, even if there is nothing to request.
                let control = control.clone();
                spawn_owned(async move { control.connection(node, 0).await });
            }
            Ok(_) | Err(broadcast::error::RecvError::Lagged(_)) => {}
            Err(broadcast::error::RecvError::Closed) => return,
        }
    }
}

#[async_trait]
impl Link for QuicLink {
    async fn open(&self, node: NodeId, lane: Lane, service: Service) -> Result<Stream, LinkError> {
        self.endpoint(lane).open_stream(node, 0, service).await
    }

    async fn open_bulk(
        &self,
        node: NodeId,
        connection: u8,
        service: Service,
    ) -> Result<Stream, LinkError> {
        self.bulk.open_stream(node, connection, service).await
    }

    fn bulk_runtime(&self, connection: u8) -> Handle {
        self.bulk.thread(connection.into()).clone()
    }

    fn serve(&self, service: Service) -> mpsc::Receiver<Incoming> {
        self.shared.services.serve(service)
    }

    async fn find(&self, address: &str) -> Result<NodeId, LinkError> {
        self.control.find(address).await
    }

    fn set_address(&self, node: NodeId, address: &str) {
        self.shared.addresses.set(node, address);
        self.processes.watch(node);
    }

    fn learn_address(&self, node: NodeId, address: &str) {
        self.shared.addresses.found(node, address);
    }

    async fn is_gone(&self, node: NodeId) -> bool {
        let Some(address) = self.shared.addresses.certain(node) else {
            return false;
        };
        let processes = Arc::clone(&self.processes);
        let probed = async move { processes.is_gone(node, address, PROBE_TIMEOUT).await };
        self.handle.spawn(probed).await.unwrap_or(false)
    }

    fn process_events(&self) -> broadcast::Receiver<ProcessEvent> {
        self.processes.events()
    }

    fn suspected(&self) -> Vec<NodeId> {
        self.processes.suspected()
    }

    fn statistics(&self, lane: Lane) -> LaneStatistics {
        self.endpoint(lane).statistics()
    }

    fn close(&self) {
        self.shared.services.clear();
        self.processes.close();
        self.bulk.close();
        self.control.close();
        let (threads, control) = (std::mem::take(&mut *self.threads.lock()), self.control.clone());
        self.handle.spawn(async move {
            let _ = timeout(CLOSE_TIMEOUT, control.idle()).await;
            drop(threads);
        });
    }
}
