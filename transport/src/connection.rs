//! The connections of one lane.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

use aws_lc_rs::hmac;
use parking_lot::Mutex;
use quinn::{TransportConfig, VarInt};
use quinn_proto::HashedConnectionIdGenerator;
use rustls::pki_types::CertificateDer;
use strandline_protocol::Uuid;
use strandline_supervisor::Backoff;
use strandline_supervisor::spawn_owned;
use tokio::runtime::Handle;
use tokio::sync::broadcast;
use tokio::time::Instant;

use crate::addresses::{Addresses, connect_by_name};
use crate::certificates::{Certificates, Loaded, Name, cluster_name};
use crate::error::LinkError;
use crate::frame::{self, Receiver, Sender, Stream};
use crate::handshake::{self, Identity};
use crate::link::{Incoming, Lane, LaneStatistics, NodeId, Peer};
use crate::services::{Service, Services};
use crate::socket;
use crate::threads::LaneRuntime;

/// Time for a handshake and the first frames.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a connection from a socket of its own is tried alone. A firewall that allows only the
/// listening ports drops its packets.
const OWN_SOCKET_HEAD_START: Duration = Duration::from_millis(150);

/// Pauses after failed connections.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(2);

/// A connection without an answer for this long is dead. A pooled dead connection would look like a
/// dead node.
const CONTROL_IDLE: Duration = Duration::from_secs(2);
const BULK_IDLE: Duration = Duration::from_secs(10);

/// An endpoint also closes when its process exits. It has failed only if the process still runs
/// this long afterwards.
const EXIT_GRACE: Duration = Duration::from_secs(1);

/// Streams that one peer may have open.
const STREAMS_MAX: u32 = 1_024;

const MIB: u32 = 1 << 20;

/// A receiver of the bulk lane acknowledges after this many packets, or this delay. After losses, a
/// congestion window has only a few dozen packets, and must not wait for the delay.
const PACKETS_PER_ACK: u32 = 10;
const ACK_DELAY_MAX: Duration = Duration::from_millis(2);

/// Larger datagrams stall: ten of them exceed what one UDP send with segmentation can carry.
const DATAGRAM_BYTES_MAX: u16 = 6_500;

/// State that both lanes share.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) certificates: Certificates,
    pub(crate) identity: Identity,
    pub(crate) services: Services,
    pub(crate) addresses: Addresses,
    /// Processes that have connected to this one, on either lane.
    pub(crate) connected: broadcast::Sender<Peer>,
}

/// The socket of a lane and its connections.
#[derive(Clone)]
pub(crate) struct Endpoint {
    shared: Arc<Shared>,
    lane: Lane,
    endpoint: quinn::Endpoint,
    /// At least one. The listening socket is on the first.
    threads: Arc<[Handle]>,
    /// The sockets of the connections after the first, by their numbers. Each is another UDP flow, so
    /// they use more queues of the network card and more threads.
    own_sockets: Arc<Mutex<HashMap<u8, quinn::Endpoint>>>,
    outgoing: Connections,
    traffic: Arc<Traffic>,
    is_closed: Arc<AtomicBool>,
}

/// The connections of a lane to other nodes. A connection to a process that has exited appears open
/// for seconds while requests hang, so it is closed as soon as the exit is known.
#[derive(Debug, Clone, Default)]
pub(crate) struct Connections(Arc<Mutex<HashMap<NodeId, ByNumber>>>);

/// The connections to one node.
type ByNumber = HashMap<u8, Arc<Outgoing>>;

impl Connections {
    fn to(&self, node: NodeId, number: u8) -> Arc<Outgoing> {
        Arc::clone(self.0.lock().entry(node).or_default().entry(number).or_default())
    }

    fn all_to(&self, node: NodeId) -> Vec<Arc<Outgoing>> {
        self.0.lock().get(&node).into_iter().flat_map(HashMap::values).cloned().collect()
    }

    /// Closes the connections to a process that has exited.
    pub(crate) fn close(&self, node: NodeId) {
        for outgoing in self.all_to(node) {
            let open = outgoing.state.lock().open.take();
            if let Some((connection, _)) = open {
                connection.close(VarInt::from_u32(0), b"the process has ended");
            }
        }
    }

    /// Closes the connections to a former process of a node that has just connected.
    fn close_former(&self, peer: Peer) {
        for outgoing in self.all_to(peer.node) {
            let mut state = outgoing.state.lock();
            state.failed = None;
            let is_former = |(_, known): &(_, Peer)| known.incarnation != peer.incarnation;
            if let Some((connection, _)) = state.open.take_if(|open| is_former(open)) {
                connection.close(VarInt::from_u32(0), b"the node was restarted");
            }
        }
    }

    /// Calls [`Self::close_former`] for every node that connects, on either lane.
    async fn close_all_former(self, mut connected: broadcast::Receiver<Peer>) {
        loop {
            match connected.recv().await {
                Ok(peer) => self.close_former(peer),
                Err(broadcast::error::RecvError::Lagged(_)) => {}
                Err(broadcast::error::RecvError::Closed) => return,
            }
        }
    }
}

/// One connection to a node, or why there is none.
#[derive(Debug, Default)]
struct Outgoing {
    /// Allows one attempt at a time. An attempt at a former address takes seconds to fail, so it
    /// must not hold `state`, which the node's own connections to this one need.
    connecting: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

impl Outgoing {
    /// The open connection, or the last error during the pause after it.
    fn current(&self) -> Option<Result<quinn::Connection, LinkError>> {
        let mut state = self.state.lock();
        state.open.take_if(|(connection, _)| connection.close_reason().is_some());
        let open = state.open.as_ref().map(|(connection, _)| Ok(connection.clone()));
        let failed = state.failed.as_ref().filter(|failed| Instant::now() < failed.until);
        open.or_else(|| failed.map(|failed| Err(failed.error.clone())))
    }
}

#[derive(Debug, Default)]
struct State {
    open: Option<(quinn::Connection, Peer)>,
    failed: Option<Failed>,
}

#[derive(Debug)]
struct Failed {
    error: LinkError,
    until: Instant,
    backoff: Backoff,
}

impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint").field("lane", &self.lane).finish_non_exhaustive()
    }
}

impl Endpoint {
    /// Listens on `address`, and spreads the connections over `threads`.
    pub(crate) fn open(
        shared: Arc<Shared>,
        lane: Lane,
        address: SocketAddr,
        threads: Arc<[Handle]>,
    ) -> io::Result<Self> {
        let (loaded, runtime) = (shared.certificates.current(), threads[0].clone());
        let endpoint =
            bind(&loaded, lane, address, Some(server_config(lane, &loaded)), runtime.clone())?;

        let (own_sockets, outgoing, traffic, is_closed) = Default::default();
        let this =
            Self { shared, lane, endpoint, threads, own_sockets, outgoing, traffic, is_closed };
        runtime.spawn(this.clone().accept());
        let connected = this.shared.connected.subscribe();
        runtime.spawn(this.outgoing.clone().close_all_former(connected));
        Ok(this)
    }

    /// The thread of the connections with this number.
    pub(crate) fn thread(&self, number: usize) -> &Handle {
        &self.threads[number % self.threads.len()]
    }

    /// Begins a stream on the connection with this number to `node`.
    pub(crate) async fn open_stream(
        &self,
        node: NodeId,
        number: u8,
        service: Service,
    ) -> Result<Stream, LinkError> {
        frame::begin(&self.connection(node, number).await?, service).await
    }

    /// The connection with this number to `node`, which is made if necessary.
    pub(crate) async fn connection(
        &self,
        node: NodeId,
        number: u8,
    ) -> Result<quinn::Connection, LinkError> {
        let outgoing = self.outgoing.to(node, number);
        if let Some(current) = outgoing.current() {
            return current;
        }
        let _one = outgoing.connecting.lock().await;
        if let Some(current) = outgoing.current() {
            return current;
        }
        let connect = |address| self.connect_numbered(address, node, number);
        let connected = Box::pin(self.shared.addresses.connect(node, self.lane, connect)).await;
        let mut state = outgoing.state.lock();
        match connected {
            Ok((connection, peer)) => {
                state.failed = None;
                state.open = Some((connection.clone(), peer));
                Ok(connection)
            }
            Err(error) => {
                if matches!(error, LinkError::Refused(_)) {
                    self.shared.addresses.forget_found(node);
                }
                let former = state.failed.take();
                if let LinkError::Refused(reason) = &error
                    && former.as_ref().is_none_or(|f| f.error.to_string() != *reason)
                {
                    tracing::warn!(node, %error, "cannot connect to another node");
                }
                let first = Backoff::new(PAUSE_MIN, PAUSE_MAX);
                let mut backoff = former.map_or(first, |former| former.backoff);
                let until = Instant::now() + backoff.next_pause();
                state.failed = Some(Failed { error: error.clone(), until, backoff });
                Err(error)
            }
        }
    }

    /// Connects to an address and keeps its node's address.
    pub(crate) async fn find(&self, address: &str) -> Result<NodeId, LinkError> {
        let connect = |resolved| self.connect(&self.endpoint, resolved, None);
        let (resolved, (connection, peer)) = connect_by_name(address, self.lane, &connect).await?;
        self.shared.addresses.found(peer.node, address);
        self.shared.addresses.confirm(peer.node, resolved);
        let outgoing = self.outgoing.to(peer.node, 0);
        *outgoing.state.lock() = State { open: Some((connection, peer)), failed: None };
        Ok(peer.node)
    }

    /// Connects from the socket of this number, or from the listening one if that gets no response.
    async fn connect_numbered(
        &self,
        address: SocketAddr,
        node: NodeId,
        number: u8,
    ) -> Result<(quinn::Connection, Peer), LinkError> {
        let from_listener = self.connect(&self.endpoint, address, Some(node));
        let Some(own) = self.own_socket(number) else { return from_listener.await };
        let fallback = async {
            tokio::time::sleep(OWN_SOCKET_HEAD_START).await;
            from_listener.await
        };
        tokio::select! {
            Ok(connected) = self.connect(&own, address, Some(node)) => Ok(connected),
            connected = fallback => connected,
        }
    }

    fn own_socket(&self, number: u8) -> Option<quinn::Endpoint> {
        let mut sockets = self.own_sockets.lock();
        if number > 0 && !sockets.contains_key(&number) && !self.is_closed.load(Ordering::Relaxed) {
            let address = SocketAddr::new(self.endpoint.local_addr().ok()?.ip(), 0);
            let (loaded, thread) = (self.shared.certificates.current(), self.thread(number.into()));
            sockets.insert(number, bind(&loaded, self.lane, address, None, thread.clone()).ok()?);
        }
        sockets.get(&number).cloned()
    }

    async fn connect(
        &self,
        from: &quinn::Endpoint,
        address: SocketAddr,
        expected: Option<NodeId>,
    ) -> Result<(quinn::Connection, Peer), LinkError> {
        let loaded = self.shared.certificates.current();
        let cluster_id = loaded.name.cluster_id;
        let handshake = async {
            let mut config = quinn::ClientConfig::new(Arc::clone(&loaded.client) as _);
            config.transport_config(Arc::new(transport(self.lane)));
            let name = cluster_name(cluster_id);
            let connecting = from.connect_with(config, address, &name);
            let connection = connecting.map_err(LinkError::lost)?.await;
            let connection = connection.map_err(|error| refused(address, error))?;
            let name = peer_name(&connection, cluster_id)?;
            if let Some(expected) = expected.filter(|expected| *expected != name.node) {
                let reason =
                    format!("node {} answers at {address}, not node {expected}", name.node);
                return Err(LinkError::Refused(reason));
            }
            let introduced = async {
                let stream = frame::begin(&connection, Service::Hello).await?;
                handshake::introduce(stream, cluster_id, &self.shared, name.node).await
            };
            match introduced.await {
                Ok(peer) => Ok((connection, peer)),
                // In TLS 1.3 a client hears after the handshake that its certificate was refused.
                Err(LinkError::Lost(_)) if let Some(reason) = connection.close_reason() => {
                    Err(refused(address, reason))
                }
                Err(error) => Err(error),
            }
        };
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, handshake).await;
        let lost = |_| LinkError::Lost(format!("{address} does not answer"));
        let (connection, peer) = connected.map_err(lost)??;
        self.traffic.add(&connection);
        Ok((connection, peer))
    }

    async fn accept(self) {
        let mut accepted = 0_usize;
        while let Some(incoming) = self.endpoint.accept().await {
            let this = self.clone();
            accepted = accepted.wrapping_add(1);
            self.thread(accepted).spawn(async move {
                let address = incoming.remote_address();
                if let Err(error) = this.serve(incoming).await {
                    match error {
                        LinkError::Refused(reason) => {
                            tracing::warn!(%address, reason, "refused the connection of a node");
                        }
                        error => {
                            tracing::debug!(%address, %error, "the connection of a node ended")
                        }
                    }
                }
            });
        }
        // The endpoint also closes when the process exits, which stops this task before the
        // assertion.
        tokio::time::sleep(EXIT_GRACE).await;
        let is_closed = self.is_closed.load(Ordering::Relaxed);
        assert!(is_closed, "the socket for other nodes has failed ({:?} lane)", self.lane);
    }

    /// Serves one connection of a peer until it ends.
    async fn serve(&self, incoming: quinn::Incoming) -> Result<(), LinkError> {
        let loaded = self.shared.certificates.current();
        let address = incoming.remote_address();
        let config = Arc::new(server_config(self.lane, &loaded));
        let greeting = async {
            let connecting = incoming.accept_with(config).map_err(LinkError::lost)?;
            let connection = connecting.await.map_err(|error| refused(address, error))?;
            let name = peer_name(&connection, loaded.name.cluster_id)?;
            let (sender, mut receiver) = connection.accept_bi().await.map_err(LinkError::lost)?;
            if frame::service(&mut receiver).await? != Service::Hello as u16 {
                return Err(LinkError::Frame("the first stream is not a handshake".to_owned()));
            }
            let stream =
                Stream { sender: Sender::quic(sender), receiver: Receiver::quic(receiver) };
            let cluster_id = loaded.name.cluster_id;
            let answered = handshake::answer(stream, cluster_id, &self.shared, name).await;
            if answered.is_err() {
                // The peer closes it when it has read the reason.
                connection.closed().await;
            }
            Ok((connection, answered?))
        };
        let greeted = tokio::time::timeout(CONNECT_TIMEOUT, greeting).await;
        let late = |_| LinkError::Lost("the handshake timed out".to_owned());
        let (connection, peer) = greeted.map_err(late)??;
        self.shared.addresses.connected_from(peer.node, address.ip());
        self.outgoing.close_former(peer);
        // Fails only if there is no receiver.
        let _ = self.shared.connected.send(peer);
        self.traffic.add(&connection);
        loop {
            let (sender, mut receiver) = connection.accept_bi().await.map_err(LinkError::lost)?;
            let shared = Arc::clone(&self.shared);
            // The first bytes of a stream may be delayed, which must not block other streams.
            spawn_owned(async move {
                let sender = Sender::quic(sender);
                let Ok(service) = frame::service(&mut receiver).await else {
                    return;
                };
                let stream = Stream { sender, receiver: Receiver::quic(receiver) };
                let runtime = Handle::current();
                shared.services.deliver(service, Incoming { peer, stream, runtime });
            });
        }
    }

    pub(crate) fn connections(&self) -> Connections {
        self.outgoing.clone()
    }

    pub(crate) fn statistics(&self) -> LaneStatistics {
        self.traffic.read()
    }

    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Relaxed);
        for endpoint in self.own_sockets.lock().values().chain([&self.endpoint]) {
            endpoint.close(VarInt::from_u32(0), b"the node stops");
        }
    }

    pub(crate) async fn idle(&self) {
        self.endpoint.wait_idle().await;
    }
}

fn bind(
    loaded: &Loaded,
    lane: Lane,
    address: SocketAddr,
    server: Option<quinn::ServerConfig>,
    home: Handle,
) -> io::Result<quinn::Endpoint> {
    let reset_key = hmac::Key::new(hmac::HMAC_SHA256, &loaded.reset_key);
    let mut config = quinn::EndpointConfig::new(Arc::new(reset_key));
    // With a random key, packets for a former process would be dropped instead of reset.
    let id_key =
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &loaded.reset_key), b"connection ids");
    let id_key = id_key.as_ref().iter().take(8).fold(0, |key, byte| key << 8 | u64::from(*byte));
    config.cid_generator(move || Box::new(HashedConnectionIdGenerator::from_key(id_key)));
    config.max_udp_payload_size(DATAGRAM_BYTES_MAX).map_err(io::Error::other)?;

    quinn::Endpoint::new(
        config,
        server,
        socket::bind(address, lane)?,
        Arc::new(LaneRuntime { lane, home }),
    )
}

/// Classifies a failed handshake: mismatched certificates are a refusal, anything else a broken
/// connection.
fn refused(address: SocketAddr, error: quinn::ConnectionError) -> LinkError {
    let text = error.to_string();
    let is_tls = match &error {
        quinn::ConnectionError::TransportError(error) => u64::from(error.code) >= 0x100,
        quinn::ConnectionError::ConnectionClosed(close) => u64::from(close.error_code) >= 0x100,
        _ => false,
    };
    if is_tls {
        return LinkError::Refused(format!(
            "no common certificate authority with {address}: {text}"
        ));
    }
    LinkError::Lost(format!("{address}: {text}"))
}

/// The name in the certificate of the peer, which the handshake has verified.
fn peer_name(connection: &quinn::Connection, cluster_id: Uuid) -> Result<Name, LinkError> {
    let identity = connection.peer_identity();
    let chain = identity.and_then(|identity| identity.downcast::<Vec<CertificateDer<'_>>>().ok());
    let name = chain.and_then(|chain| Name::of(chain.first()?));
    let address = connection.remote_address();
    let name = name.ok_or_else(|| {
        LinkError::Refused(format!("the certificate of {address} does not contain a node id"))
    })?;
    if name.cluster_id != cluster_id {
        let reason =
            format!("{address} belongs to cluster {}, not to {cluster_id}", name.cluster_id);
        return Err(LinkError::Refused(reason));
    }
    Ok(name)
}

fn server_config(lane: Lane, loaded: &Loaded) -> quinn::ServerConfig {
    let mut config = quinn::ServerConfig::with_crypto(Arc::clone(&loaded.server) as _);
    config.transport_config(Arc::new(transport(lane)));
    config
}

/// The windows of all streams together stay below that of the connection, so that an unread stream
/// does not block others.
fn transport(lane: Lane) -> TransportConfig {
    let mut config = TransportConfig::default();
    let (stream_window, window, idle) = match lane {
        Lane::Control => (4 * MIB, 64 * MIB, CONTROL_IDLE),
        Lane::Bulk => (16 * MIB, 64 * MIB, BULK_IDLE),
    };
    let idle = idle.try_into().expect("seconds fit");
    config
        .max_concurrent_bidi_streams(VarInt::from_u32(STREAMS_MAX))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .stream_receive_window(VarInt::from_u32(stream_window))
        .receive_window(VarInt::from_u32(window))
        .send_window(window.into())
        .initial_rtt(Duration::from_millis(5))
        .max_idle_timeout(Some(idle));
    if lane == Lane::Bulk {
        // Followers of idle partitions keep their streams.
        config.keep_alive_interval(Some(BULK_IDLE / 3));
        let mut discovery = quinn::MtuDiscoveryConfig::default();
        discovery.upper_bound(DATAGRAM_BYTES_MAX);
        config.mtu_discovery_config(Some(discovery));
        let mut acknowledgements = quinn::AckFrequencyConfig::default();
        acknowledgements
            .ack_eliciting_threshold(VarInt::from_u32(PACKETS_PER_ACK))
            .max_ack_delay(Some(ACK_DELAY_MAX));
        config.ack_frequency_config(Some(acknowledgements));
    }
    config
}

/// Counts what all connections carry.
#[derive(Debug, Default)]
struct Traffic(Mutex<(Vec<quinn::Connection>, LaneStatistics)>);

impl Traffic {
    fn add(&self, connection: &quinn::Connection) {
        self.read();
        self.0.lock().0.push(connection.clone());
    }

    fn read(&self) -> LaneStatistics {
        let mut traffic = self.0.lock();
        let (open, closed) = &mut *traffic;
        open.retain(|connection| {
            let ended = connection.close_reason().is_some();
            if ended {
                count(closed, connection);
            }
            !ended
        });
        let mut sum = *closed;
        for connection in open.iter() {
            count(&mut sum, connection);
            sum.connections += 1;
            sum.round_trip = sum.round_trip.max(connection.rtt());
        }
        sum
    }
}

fn count(sum: &mut LaneStatistics, connection: &quinn::Connection) {
    let stats = connection.stats();
    sum.sent_bytes += stats.udp_tx.bytes;
    sum.received_bytes += stats.udp_rx.bytes;
    sum.lost_packets += stats.path.lost_packets;
}
