//! Accepts connections within limits.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use socket2::{Domain, Protocol, Socket, Type};
use strandline_metrics::{MetricsSource, Sample};
use strandline_protocol::panics;
use strandline_resources::{Descriptors, LogRateLimit, yield_now};
use strandline_security::{Principal, Proxies, REVOKED, ServerTls};
use strandline_settings::broker_settings::{
    MAX_CONNECTIONS, MAX_CONNECTIONS_PER_IP, MAX_CONNECTIONS_PER_IP_OVERRIDES,
    SOCKET_LISTEN_BACKLOG_SIZE, SOCKET_RECEIVE_BUFFER_BYTES, SOCKET_SEND_BUFFER_BYTES,
    connection_override,
};
use strandline_settings::{ListenerAddress, Settings};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::connection::{CloseReason, Connection};
use super::handshake::{accept, certificates};
use super::unauthenticated::{UnauthenticatedConnection, UnauthenticatedConnections};
use crate::api::{Broker, Listener, RequestContext};

/// The process may have no file descriptor left.
const DESCRIPTOR_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Unsent bytes that the kernel buffers for a connection. By default it takes up to 4 MiB of a peer that
/// reads nothing, which no budget counts.
#[cfg(target_os = "linux")]
const UNSENT_BYTES: u32 = 256 << 10;

const WARNINGS_PER_SECOND: u64 = 5;

/// Connections that may wait to be accepted, unless it is set: with Kafka's 50 a thousand clients that come at once wait
/// for seconds. The kernel may allow fewer.
const LISTEN_BACKLOG: i32 = 4_096;

/// Refused connections that are kept open for a while, so that their clients do not come back at once.
const DELAYED_MAX: usize = 1_000;

/// Connections of load balancers whose PROXY header has not arrived yet.
const AWAITING_HEADER_MAX: usize = 1_000;

/// Counts open connections, in total and by address.
#[derive(Debug, Default)]
pub(super) struct Connections {
    open: AtomicUsize,
    delayed: AtomicUsize,
    awaiting_header: AtomicUsize,
    next_id: AtomicU64,
    by_address: Mutex<HashMap<IpAddr, usize>>,
    unauthenticated: Arc<UnauthenticatedConnections>,
    log_rate_limit: LogRateLimit<WARNINGS_PER_SECOND>,
}

impl Connections {
    pub(super) fn next_id(&self) -> u64 {
        self.next_id.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn open(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }
}

impl MetricsSource for Connections {
    fn read(&self, samples: &mut Vec<Sample>) {
        samples.push(Sample::plain("connections", self.open() as f64));
    }
}

/// An open connection, counted until dropped.
#[derive(Debug)]
struct ConnectionGuard {
    connections: Arc<Connections>,
    address: IpAddr,
}

impl Connections {
    fn admit(
        self: &Arc<Self>,
        address: IpAddr,
        limits: Limits,
    ) -> Result<ConnectionGuard, &'static str> {
        if self.open.fetch_add(1, Ordering::Relaxed) >= limits.all {
            self.open.fetch_sub(1, Ordering::Relaxed);
            return Err("max_connections");
        }
        let mut by_address = self.by_address.lock();
        let count = by_address.entry(address).or_default();
        *count += 1;
        let admitted = ConnectionGuard { connections: Arc::clone(self), address };
        let refused = *count > limits.per_address;
        drop(by_address);
        if refused {
            return Err("max_connections_per_ip");
        }
        Ok(admitted)
    }
}

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        self.connections.open.fetch_sub(1, Ordering::Relaxed);
        let mut by_address = self.connections.by_address.lock();
        if let Some(count) = by_address.get_mut(&self.address) {
            *count -= 1;
            if *count == 0 {
                by_address.remove(&self.address);
            }
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Limits {
    all: usize,
    per_address: usize,
}

impl Limits {
    /// The current limits for a connection from `address`.
    fn of(settings: &Settings, address: IpAddr, descriptors: usize) -> Self {
        let overrides = settings.get(&MAX_CONNECTIONS_PER_IP_OVERRIDES);
        let mut overrides = overrides.iter().filter_map(|item| connection_override(item));
        let own = overrides.find(|(other, _)| *other == address).map(|(_, limit)| limit);
        Self {
            all: limit(settings.get(&MAX_CONNECTIONS)).min(descriptors),
            per_address: own.unwrap_or_else(|| limit(settings.get(&MAX_CONNECTIONS_PER_IP))),
        }
    }
}

/// Closes a connection after a delay. If there are too many such ones, it is closed at once.
async fn close_later(connections: Arc<Connections>, stream: TcpStream, delay: Duration) {
    if connections.delayed.fetch_add(1, Ordering::Relaxed) < DELAYED_MAX {
        tokio::time::sleep(delay).await;
    }
    connections.delayed.fetch_sub(1, Ordering::Relaxed);
    drop(stream);
}

/// Does not accept clients yet.
#[derive(Debug)]
pub struct BoundListener {
    /// With its backlog.
    socket: Option<(Socket, i32)>,
    listener: Arc<Listener>,
}

/// A listener that accepts clients.
#[derive(Debug)]
pub struct Acceptor {
    socket: Option<TcpListener>,
    listener: Arc<Listener>,
}

impl BoundListener {
    /// Binds `address`.
    ///
    /// # Errors
    /// One line with address and reason.
    pub async fn bind(settings: &Settings, address: &ListenerAddress) -> Result<Self, String> {
        let failed =
            |e: io::Error| format!("cannot listen on {address}: {}", bind_error_reason(&e));
        let is_dual_stack = is_dual_stack(settings, address);
        let host = if is_dual_stack { "::" } else { &address.host };
        let targets = tokio::net::lookup_host((host, address.port)).await;
        let mut targets: Vec<SocketAddr> = targets.map_err(failed)?.collect();
        if is_dual_stack {
            // For hosts without IPv6.
            targets.push(SocketAddr::from(([0, 0, 0, 0], address.port)));
        }
        let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
        for target in targets {
            result = bind_socket(settings, target);
            match &result {
                Err(e) if e.kind() == io::ErrorKind::AddrInUse => break,
                Err(_) => {}
                Ok(_) => break,
            }
        }
        let socket = result.map_err(failed)?;
        let bound = socket.local_addr().map_err(failed)?.as_socket();
        let bound = bound.ok_or_else(|| failed(io::ErrorKind::AddrNotAvailable.into()))?;
        let listener = Arc::new(Listener::new(settings, address, bound)?);
        let backlog = match settings.place(&SOCKET_LISTEN_BACKLOG_SIZE) {
            Some(_) => settings.get(&SOCKET_LISTEN_BACKLOG_SIZE),
            None => LISTEN_BACKLOG,
        };
        Ok(Self { socket: Some((socket, backlog)), listener })
    }

    /// A listener whose clients all come through [`Server::serve`](super::Server::serve).
    pub fn without_socket(listener: Listener) -> Self {
        Self { socket: None, listener: Arc::new(listener) }
    }

    pub fn listener(&self) -> &Arc<Listener> {
        &self.listener
    }

    /// Renews the address for clients, once the broker knows its id and before anything shares it.
    pub fn advertise(&mut self, settings: &Settings) {
        Arc::get_mut(&mut self.listener)
            .expect("only the start of a node has it")
            .advertise(settings);
    }

    /// Accepts clients from now on. Before that they are refused, and try another broker.
    ///
    /// # Errors
    /// One line with address and reason.
    pub fn listen(self) -> Result<Acceptor, String> {
        let Self { socket, listener } = self;
        let Some((socket, backlog)) = socket else {
            return Ok(Acceptor { socket: None, listener });
        };
        let failed = |e: io::Error| {
            format!("cannot listen on {}: {}", listener.bound, bind_error_reason(&e))
        };
        socket.listen(backlog).map_err(failed)?;
        let socket = TcpListener::from_std(socket.into()).map_err(failed)?;
        Ok(Acceptor { socket: Some(socket), listener })
    }
}

impl Acceptor {
    /// What its connections are told and allowed.
    #[must_use]
    pub fn listener(&self) -> &Arc<Listener> {
        &self.listener
    }

    /// Serves every connection in a task of its own until `shutdown`.
    pub(super) async fn serve(
        self,
        broker: Arc<Broker>,
        connections: Arc<Connections>,
        tasks: TaskTracker,
        shutdown: CancellationToken,
    ) {
        let Some(socket) = self.socket else { return };
        let listener = self.listener;
        let descriptors = Descriptors::of(&broker.settings).kafka_connections;
        let admission =
            Arc::new(Admission { broker, listener, connections, tasks, shutdown, descriptors });
        let Admission { broker, listener, tasks, shutdown, .. } = &*admission;
        loop {
            let accepted = tokio::select! {
                accepted = socket.accept() => accepted,
                () = shutdown.cancelled() => return,
            };
            let (stream, peer) = match accepted {
                Ok(accepted) => accepted,
                Err(error) => {
                    if is_about_descriptors(&error) {
                        tracing::warn!(%error, "cannot accept a connection");
                        tokio::time::sleep(DESCRIPTOR_RETRY_DELAY).await;
                    }
                    continue;
                }
            };
            panics::point("acceptor");
            if broker.gate.is_closed() {
                // Its client tries another broker.
                broker.metrics.connection_refused("disk_hangs");
                yield_now().await;
                continue;
            }
            if listener.proxies.contains(peer.ip()) {
                tasks.spawn(Arc::clone(&admission).admit_proxied(stream, peer));
            } else {
                admission.admit(stream, peer);
            }
            // Yield so that new connections cannot starve existing ones.
            yield_now().await;
        }
    }
}

/// What an accepted connection passes through before it is served.
struct Admission {
    broker: Arc<Broker>,
    listener: Arc<Listener>,
    connections: Arc<Connections>,
    tasks: TaskTracker,
    shutdown: CancellationToken,
    descriptors: usize,
}

impl Admission {
    async fn admit_proxied(self: Arc<Self>, mut stream: TcpStream, proxy: SocketAddr) {
        let Ok(local) = stream.local_addr() else { return };
        let client = match self.connections.awaiting_header.fetch_add(1, Ordering::Relaxed) {
            ..AWAITING_HEADER_MAX => Proxies::client(&mut stream, local.ip()).await,
            _ => Err(io::Error::new(io::ErrorKind::InvalidData, "too many PROXY headers are late")),
        };
        self.connections.awaiting_header.fetch_sub(1, Ordering::Relaxed);
        match client {
            Ok(client) => self.admit(stream, client),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                self.refuse(proxy, "proxy_header", &error.to_string())
            }
            // Load balancers check whether the port is open.
            Err(_) => {}
        }
    }

    fn admit(&self, stream: TcpStream, peer: SocketAddr) {
        let (Self { broker, listener, connections, tasks, shutdown, .. }, address) =
            (self, peer.ip().to_canonical());
        if let Err(delay) = broker.quotas.connect(address) {
            tasks.spawn(close_later(Arc::clone(connections), stream, delay));
            return broker.metrics.connection_refused("connection_creation_rate");
        }
        match connections.admit(address, Limits::of(&broker.settings, address, self.descriptors)) {
            Ok(admitted) => {
                broker.metrics.connections_accepted.inc();
                tasks.spawn(run(
                    Arc::clone(broker),
                    Arc::clone(listener),
                    stream,
                    peer,
                    admitted,
                    shutdown.clone(),
                ));
            }
            Err(reason) => self.refuse(peer, reason, reason),
        }
    }

    fn refuse(&self, peer: SocketAddr, label: &'static str, reason: &str) {
        self.broker.metrics.connection_refused(label);
        if let Some(more) = self.connections.log_rate_limit.admit(self.broker.clock.monotonic()) {
            tracing::warn!(%peer, reason, more, "refused a connection");
        }
    }
}

async fn run(
    broker: Arc<Broker>,
    listener: Arc<Listener>,
    stream: TcpStream,
    peer: SocketAddr,
    admitted: ConnectionGuard,
    shutdown: CancellationToken,
) {
    let Ok(local) = stream.local_addr() else {
        return;
    };
    let _ = stream.set_nodelay(true);
    let connection_id = admitted.connections.next_id();
    let context = RequestContext::new(connection_id, Arc::clone(&listener), peer, local);
    let shared = Arc::clone(&broker);
    let Broker { metrics, clock, audit, .. } = &*shared;
    let is_open = listener.tls.is_none() && listener.authenticator.is_none();
    let unauthenticated_connections = &admitted.connections.unauthenticated;
    let unauthenticated =
        (!is_open).then(|| unauthenticated_connections.admit(connection_id, &broker.settings));
    let (ended, context) = match &listener.tls {
        None => authenticate_and_serve(broker, stream, context, unauthenticated, &shutdown).await,
        // Boxed: plain connections do not need the room for it.
        Some(tls) => {
            Box::pin(serve_tls(broker, tls, stream, context, unauthenticated, &shutdown)).await
        }
    };
    // Clients log in again on open connections, too.
    let refused = context.sasl.as_ref().and_then(|sasl| sasl.outcome()?.err());
    let refused = match &ended {
        CloseReason::Handshake(reason) | CloseReason::Authentication(reason) => {
            Some(reason.clone())
        }
        _ => refused,
    };
    if let Some(reason) = refused {
        let claimed = context.sasl.as_ref().and_then(|sasl| sasl.claimed());
        audit.login_refused(claimed.as_ref(), peer.ip(), &listener.name, &reason);
    }
    shared.disconnected(connection_id);
    if let Some(reason) = ended.metric_label() {
        metrics.connection_refused(reason);
        if matches!(ended, CloseReason::Request(_) | CloseReason::Refused(_)) {
            metrics.api(context.api_key.code(), context.api_key.name()).error();
        }
        if let Some(more) = admitted.connections.log_rate_limit.admit(clock.monotonic()) {
            let client_id = context.client_id_str();
            tracing::warn!(%peer, client_id, more, "closed a connection: {ended}");
        }
    } else {
        tracing::debug!(%peer, "connection ended: {ended}");
    }
}

async fn serve_tls(
    broker: Arc<Broker>,
    tls: &Arc<ServerTls>,
    stream: TcpStream,
    mut context: RequestContext,
    unauthenticated: Option<UnauthenticatedConnection>,
    shutdown: &CancellationToken,
) -> (CloseReason, RequestContext) {
    let accepting = async {
        let stream = accept(tls, stream).await?;
        // With SASL a certificate is only a condition.
        let principal = match context.sasl {
            Some(_) => Ok(Principal::anonymous()),
            None => tls.principal(certificates(&stream)).map_err(CloseReason::Authentication),
        };
        principal.map(|principal| (stream, principal))
    };
    let accepted = match &unauthenticated {
        Some(unauthenticated) => unauthenticated.within(accepting, shutdown).await,
        None => accepting.await,
    };
    match accepted {
        Ok((stream, principal)) => {
            let revoked = tls.revoked(certificates(&stream), principal.clone());
            if let Err(error) = context.identify(&broker.settings, principal) {
                return (CloseReason::Authentication(error.to_string()), context);
            }
            let closing = shutdown.child_token();
            let mut serving =
                pin!(authenticate_and_serve(broker, stream, context, unauthenticated, &closing));
            tokio::select! {
                ended = &mut serving => ended,
                () = revoked => {
                    closing.cancel();
                    (CloseReason::Authentication(REVOKED.to_owned()), serving.await.1)
                }
            }
        }
        Err(ended) => (ended, context),
    }
}

/// Returns the context of the last request.
async fn authenticate_and_serve<S: AsyncRead + AsyncWrite + Unpin + Send>(
    broker: Arc<Broker>,
    stream: S,
    context: RequestContext,
    unauthenticated: Option<UnauthenticatedConnection>,
    shutdown: &CancellationToken,
) -> (CloseReason, RequestContext) {
    let mut connection = Box::new(Connection::new(broker, stream, context));
    if let Some(unauthenticated) = unauthenticated
        && let Err(ended) = unauthenticated.within(connection.authenticate(), shutdown).await
    {
        return (ended, connection.context().clone());
    }
    let ended = connection.run(shutdown).await;
    (ended, connection.context().clone())
}

/// As in Java, 0.0.0.0 includes IPv6, unless another listener has the same port there.
fn is_dual_stack(settings: &Settings, address: &ListenerAddress) -> bool {
    let has_its_port = |other: &ListenerAddress| {
        other.name != address.name && other.port == address.port && other.port != 0
    };
    address.host.is_empty()
        || (address.host == "0.0.0.0" && !settings.listeners().iter().any(has_its_port))
}

fn bind_socket(settings: &Settings, target: SocketAddr) -> io::Result<Socket> {
    let socket = Socket::new(Domain::for_address(target), Type::STREAM, Some(Protocol::TCP))?;
    if target.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    // Accepted sockets inherit these.
    socket.set_keepalive(true)?;
    if let Ok(bytes) = usize::try_from(settings.get(&SOCKET_RECEIVE_BUFFER_BYTES)) {
        socket.set_recv_buffer_size(bytes)?;
    }
    if let Ok(bytes) = usize::try_from(settings.get(&SOCKET_SEND_BUFFER_BYTES)) {
        socket.set_send_buffer_size(bytes)?;
    }
    #[cfg(target_os = "linux")]
    socket.set_tcp_notsent_lowat(UNSENT_BYTES)?;
    socket.bind(&target.into())?;
    Ok(socket)
}

pub fn bind_error_reason(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::AddrInUse => "the port is in use by another process".to_owned(),
        io::ErrorKind::PermissionDenied => "no permission for this port".to_owned(),
        _ => error.to_string(),
    }
}

fn limit(setting: i32) -> usize {
    usize::try_from(setting).unwrap_or(0)
}

fn is_about_descriptors(error: &io::Error) -> bool {
    use rustix::io::Errno;
    let code = error.raw_os_error().map(Errno::from_raw_os_error);
    matches!(code, Some(Errno::MFILE | Errno::NFILE | Errno::NOBUFS | Errno::NOMEM))
}

#[cfg(test)]
mod tests {
    use strandline_settings::{Loader, Machine, Profile};

    use super::*;

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn the_kernel_buffers_little_for_a_peer_that_does_not_read() {
        let settings = Settings::defaults(Profile::Server);
        let listener = bind_socket(&settings, SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        listener.listen(1).unwrap();
        let listener = TcpListener::from_std(listener.into()).unwrap();
        let peer = TcpStream::connect(listener.local_addr().unwrap());
        let peer = peer.await.unwrap();
        let (stream, _) = listener.accept().await.unwrap();
        let mut taken = 0;
        // Until the socket has not been writable for a while.
        while let Ok(writable) =
            tokio::time::timeout(Duration::from_millis(300), stream.writable()).await
        {
            writable.unwrap();
            taken += stream.try_write(&[0; 64 << 10]).unwrap_or(0);
        }
        peer.readable().await.unwrap();
        let received = peer.try_read(&mut vec![0; taken]).unwrap();
        let held = taken - received;
        assert!(held <= 2 * UNSENT_BYTES as usize, "{held}");
    }

    #[test]
    fn any_address_includes_ipv6_unless_another_listener_has_the_port() {
        let of = |listeners: &str| {
            let mut loader = Loader::new(Profile::Server, Machine::default());
            loader.set(&format!("listeners={listeners}")).unwrap();
            let settings = loader.finish().unwrap();
            is_dual_stack(&settings, &settings.listeners()[0])
        };
        assert!(of("PLAINTEXT://0.0.0.0:1,SSL://[::1]:2"));
        assert!(!of("PLAINTEXT://0.0.0.0:1,SSL://[::1]:1"));
        assert!(!of("PLAINTEXT://127.0.0.1:1"));
    }

    #[test]
    fn one_address_can_have_its_own_limit() {
        let mut loader = Loader::new(Profile::Server, Machine::default());
        loader.set("max.connections.per.ip=5").unwrap();
        loader.set("max.connections.per.ip.overrides=10.0.0.1:7,[::1]:8").unwrap();
        assert!(loader.set("max.connections.per.ip.overrides=10.0.0.1").is_err());
        let settings = loader.finish().unwrap();
        let of = |address: &str| Limits::of(&settings, address.parse().unwrap(), 100).per_address;
        assert_eq!((of("10.0.0.1"), of("::1"), of("10.0.0.2")), (7, 8, 5));
    }

    #[test]
    fn limits_count_open_connections() {
        let connections = Arc::new(Connections::default());
        let limits = Limits { all: 3, per_address: 2 };
        let [near, far] = [[127, 0, 0, 1], [10, 0, 0, 1]].map(IpAddr::from);
        let first = connections.admit(near, limits).unwrap();
        let _second = connections.admit(near, limits).unwrap();
        let refused = connections.admit(near, limits);
        assert_eq!(refused.unwrap_err(), "max_connections_per_ip");
        let _third = connections.admit(far, limits).unwrap();
        assert_eq!(connections.admit(far, limits).unwrap_err(), "max_connections");
        drop(first);
        assert_eq!(connections.open(), 2);
        connections.admit(near, limits).unwrap();
    }
}
