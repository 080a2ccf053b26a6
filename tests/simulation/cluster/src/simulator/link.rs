//! The [`Link`] of a simulated process, with the timeouts of `transport/src/connection.rs`. The
//! address of a node is [`address`].

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use parking_lot::Mutex;
use strandline_protocol::Uuid;
use strandline_supervisor::Backoff;
use strandline_transport::{
    Incoming, Lane, LaneStatistics, Link, LinkError, NodeId, Peer, ProcessEvent, Service, Stream,
};
use tokio::runtime::Handle;
use tokio::sync::{broadcast, mpsc};
use tokio::time::{sleep, timeout};

use super::faults::Fault;
use super::network::{Connection, Kind, Network};
use super::process::{self, Process, now};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);
const PROBE_TIMEOUT: Duration = Duration::from_millis(100);

/// Pause before the first packet of a handshake is repeated.
const HANDSHAKE_PAUSE: Duration = Duration::from_millis(300);

/// Streams and events that may wait for their reader.
const WAITING_MAX: usize = 256;

/// The service that stands for the listener for clients.
const CLIENTS: u16 = u16::MAX;

/// Where other brokers reach a node.
pub(crate) fn address(node: NodeId) -> String {
    format!("10.0.0.{node}:9093")
}

/// A node, and the number of a bulk connection or `None` for the control lane.
type Route = (NodeId, Option<u8>);

/// The sockets of a process.
pub(super) struct Endpoint {
    pub(super) peer: Peer,
    pub(super) process: Arc<Process>,
    runtime: Handle,
    services: Mutex<BTreeMap<u16, mpsc::Sender<Incoming>>>,
    events: broadcast::Sender<ProcessEvent>,
    outgoing: Mutex<BTreeMap<Route, Outgoing>>,
}

#[derive(Default)]
struct Outgoing {
    open: Option<Arc<Connection>>,
    /// Calls fail immediately until then.
    failed: Option<(Duration, Backoff)>,
    connecting: Arc<tokio::sync::Mutex<()>>,
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.peer.fmt(f)
    }
}

impl Endpoint {
    /// The stream is dropped, which its peer sees, if the service is not there or too busy.
    pub(super) fn accept(&self, service: u16, peer: Peer, stream: Stream) {
        if let Some(waiting) = self.services.lock().get(&service) {
            drop(waiting.try_send(Incoming { peer, stream, runtime: self.runtime.clone() }));
        }
    }

    fn serve(&self, service: u16) -> mpsc::Receiver<Incoming> {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let former = self.services.lock().insert(service, sender);
        assert!(former.is_none_or(|it| it.is_closed()), "service {service} is served twice");
        receiver
    }

    pub(super) fn tell(&self, event: ProcessEvent) {
        if let ProcessEvent::Ended(node) = event {
            self.close(|peer| peer.node == node);
        }
        // There may be no receiver.
        let _ = self.events.send(event);
    }

    fn close(&self, is_closed: impl Fn(Peer) -> bool) {
        let outgoing = self.outgoing.lock();
        let open = outgoing.values().filter_map(|outgoing| outgoing.open.as_ref());
        open.filter(|it| is_closed(it.server.peer)).for_each(|it| it.close());
    }

    /// A peer has connected, so it is worth trying again, and its former process is gone.
    fn greet(&self, peer: Peer) {
        self.close(|known| known.node == peer.node && known != peer);
        for (_, outgoing) in self.outgoing.lock().iter_mut().filter(|(to, _)| to.0 == peer.node) {
            outgoing.failed = None;
        }
    }

    fn with_route<T>(&self, route: Route, change: impl FnOnce(&mut Outgoing) -> T) -> T {
        change(self.outgoing.lock().entry(route).or_default())
    }
}

#[derive(Debug)]
struct SimulatedLink {
    network: Network,
    own: Arc<Endpoint>,
}

impl Network {
    /// Lets the current process listen.
    pub(crate) fn link(&self, incarnation: Uuid) -> Arc<dyn Link> {
        let process = process::current().expect("only a process has a link");
        let own = Arc::new(Endpoint {
            peer: Peer { node: process.node, incarnation, directory_id: Uuid::ZERO },
            process,
            runtime: Handle::current(),
            services: Mutex::default(),
            events: broadcast::channel(WAITING_MAX).0,
            outgoing: Mutex::default(),
        });
        self.add(Arc::clone(&own));
        Arc::new(SimulatedLink { network: self.clone(), own })
    }

    /// The connections of clients to the current process, which has a link.
    pub(crate) fn accept_clients(&self) -> mpsc::Receiver<Incoming> {
        self.own_endpoint().serve(CLIENTS)
    }

    /// Connects the current process, which has a link, to the listener of `node`.
    pub(crate) async fn dial(&self, node: NodeId) -> Option<Stream> {
        let own = self.own_endpoint();
        let client = own.peer.node;
        sleep(2 * self.faults.packet_time(client, node)).await;
        if self.is_refused(client, node) {
            return None;
        }
        let Some(server) = self.endpoint(node) else {
            sleep(CONNECT_TIMEOUT).await;
            return None;
        };
        Some(self.open(&self.connect(own, server, Kind::Socket), CLIENTS))
    }

    fn own_endpoint(&self) -> Arc<Endpoint> {
        self.endpoint(process::current().unwrap().node).unwrap()
    }
}

fn no_answer(node: NodeId) -> LinkError {
    LinkError::Lost(format!("node {node} does not answer"))
}

impl SimulatedLink {
    async fn connection(&self, route: Route) -> Result<Arc<Connection>, LinkError> {
        let known = |outgoing: &mut Outgoing| match (&outgoing.open, &outgoing.failed) {
            (Some(open), _) if !open.is_broken() => Some(Ok(Arc::clone(open))),
            (_, Some((until, _))) if now() < *until => Some(Err(no_answer(route.0))),
            _ => None,
        };
        if let Some(known) = self.own.with_route(route, known) {
            return known;
        }
        let connecting = self.own.with_route(route, |outgoing| Arc::clone(&outgoing.connecting));
        let _alone = connecting.lock().await;
        match self.own.with_route(route, known) {
            Some(known) => known,
            None => self.connect(route).await.inspect_err(|_| self.back_off(route)),
        }
    }

    fn back_off(&self, route: Route) {
        self.own.with_route(route, |outgoing| {
            let first = (Duration::ZERO, Backoff::new(PAUSE_MIN, PAUSE_MAX));
            let (until, backoff) = outgoing.failed.get_or_insert(first);
            *until = now() + backoff.next_pause();
        });
    }

    async fn connect(&self, route: Route) -> Result<Arc<Connection>, LinkError> {
        let (own, node, faults) = (self.own.peer.node, route.0, &self.network.faults);
        let kind = if route.1.is_some() { Kind::Bulk } else { Kind::Control };
        let handshake = async {
            loop {
                sleep(faults.packet_time(own, node) + faults.packet_time(node, own)).await;
                let is_blocked = kind == Kind::Bulk && faults.blocks_bulk(own, node);
                let answers =
                    faults.can_connect(own, node) && !is_blocked && !faults.has(Fault::Pause(node));
                match self.network.endpoint(node).filter(|_| answers) {
                    Some(server) => return server,
                    None => sleep(HANDSHAKE_PAUSE).await,
                }
            }
        };
        let server = timeout(CONNECT_TIMEOUT, handshake).await.map_err(|_| no_answer(node))?;
        server.greet(self.own.peer);
        let connection = self.network.connect(Arc::clone(&self.own), server, kind);
        self.own.with_route(route, |outgoing| {
            (outgoing.open, outgoing.failed) = (Some(Arc::clone(&connection)), None);
        });
        Ok(connection)
    }
}

#[async_trait]
impl Link for SimulatedLink {
    async fn open(&self, node: NodeId, lane: Lane, service: Service) -> Result<Stream, LinkError> {
        let connection = self.connection((node, (lane == Lane::Bulk).then_some(0))).await?;
        Ok(self.network.open(&connection, service as u16))
    }

    async fn open_bulk(
        &self,
        node: NodeId,
        connection: u8,
        service: Service,
    ) -> Result<Stream, LinkError> {
        Ok(self.network.open(&self.connection((node, Some(connection))).await?, service as u16))
    }

    fn serve(&self, service: Service) -> mpsc::Receiver<Incoming> {
        self.own.serve(service as u16)
    }

    async fn find(&self, address: &str) -> Result<NodeId, LinkError> {
        let node = (1..=255).find(|node| self::address(*node) == address).unwrap();
        self.connect((node, None)).await.map(|_| node)
    }

    fn set_address(&self, _node: NodeId, _address: &str) {}

    fn learn_address(&self, _node: NodeId, _address: &str) {}

    async fn is_gone(&self, node: NodeId) -> bool {
        let own = self.own.peer.node;
        let round_trip = 2 * self.network.faults.packet_time(own, node);
        let is_gone = round_trip < PROBE_TIMEOUT && self.network.is_refused(own, node);
        sleep(if is_gone { round_trip } else { PROBE_TIMEOUT }).await;
        is_gone
    }

    fn process_events(&self) -> broadcast::Receiver<ProcessEvent> {
        self.own.events.subscribe()
    }

    fn statistics(&self, _lane: Lane) -> LaneStatistics {
        LaneStatistics::default()
    }

    fn close(&self) {
        self.own.services.lock().clear();
        self.own.close(|_| true);
    }
}
