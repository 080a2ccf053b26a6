//! Accepts connections of an HTTP port, with or without TLS.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use parking_lot::Mutex;
use socket2::SockRef;
use strandline_resources::Descriptors;
use strandline_security::{Principal, Proxies, Tenant, tls_refusal};
use strandline_settings::Settings;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::Interval;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

use super::closable::Closable;
use super::connections::{Connection, Connections, IDLE_TIMEOUT};
use super::guard::Guard;

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// After an error of the socket, such as too many open files.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The other end of a connection.
#[derive(Debug, Clone)]
pub(super) struct Peer {
    pub(super) address: SocketAddr,
    /// From its certificate.
    pub(super) principal: Principal,
    /// The user of the most recent request.
    user: Arc<Mutex<Option<(Tenant, Principal)>>>,
    /// `None` for the port itself.
    pub(super) connection: Option<Arc<Connection>>,
}

impl Peer {
    fn new(address: SocketAddr, connection: Option<Arc<Connection>>) -> Self {
        Self { address, principal: Principal::anonymous(), user: Arc::default(), connection }
    }

    /// Whether the last request of the connection was from this user.
    pub(super) fn has_logged_in(&self, user: &(Tenant, Principal)) -> bool {
        self.user.lock().as_ref() == Some(user)
    }

    /// Whether the last request of the connection was not from this user.
    pub(super) fn is_new(&self, user: &(Tenant, Principal)) -> bool {
        self.user.lock().replace(user.clone()).as_ref() != Some(user)
    }
}

type Stream = Either<Closable, TlsStream<Closable>>;

/// The socket of the admin port.
#[derive(Debug)]
pub(super) struct AdminListener {
    socket: TcpListener,
    guard: Guard,
    connections: Arc<Connections>,
    idle_checks: Interval,
    handshakes: JoinSet<Option<(Stream, Peer)>>,
}

impl AdminListener {
    pub(super) fn new(socket: TcpListener, guard: Guard, settings: &Settings) -> Self {
        let connections = Connections::new(Descriptors::of(settings).http_connections);
        let idle_checks = tokio::time::interval(IDLE_TIMEOUT / 4);
        Self { socket, guard, connections, idle_checks, handshakes: JoinSet::new() }
    }
}

impl Listener for AdminListener {
    type Io = Stream;
    type Addr = Peer;

    async fn accept(&mut self) -> (Stream, Peer) {
        loop {
            let accepted = tokio::select! {
                Some(done) = self.handshakes.join_next() => match done {
                    Ok(Some(ready)) => return ready,
                    _ => continue,
                },
                _ = self.idle_checks.tick() => {
                    self.connections.close_idle();
                    continue;
                }
                accepted = self.socket.accept() => accepted,
            };
            let Ok((socket, address)) = accepted else {
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            };
            let Some(connection) = self.connections.open() else { continue };
            // A client that has vanished would otherwise keep a request, or a balancer's slot.
            let _ = SockRef::from(&socket).set_keepalive(true);
            // The chunks of a stream must not wait for the acknowledgement of earlier ones.
            let _ = socket.set_nodelay(true);
            let (local, closed) = (socket.local_addr(), connection.closed.clone());
            let stream = Closable::new(socket, closed);
            // ACLs name IPv4 addresses as such, not as a socket for both families does.
            let address = (address.ip().to_canonical(), address.port()).into();
            let peer = Peer::new(address, Some(connection));
            if self.guard.tls.is_none() && !self.guard.proxies.contains(address.ip()) {
                return (Either::Left(stream), peer);
            }
            if let Ok(local) = local {
                self.handshakes.spawn(introduced(self.guard.clone(), stream, peer, local.ip()));
            }
        }
    }

    fn local_addr(&self) -> io::Result<Peer> {
        self.socket.local_addr().map(|address| Peer::new(address, None))
    }
}

/// Reads the PROXY header and makes the TLS handshake. `None` if the client cannot be accepted.
async fn introduced(
    guard: Guard,
    mut stream: Closable,
    mut peer: Peer,
    local: IpAddr,
) -> Option<(Stream, Peer)> {
    if guard.proxies.contains(peer.address.ip()) {
        let client = Proxies::client(&mut stream, local).await;
        if let Some(error) =
            client.as_ref().err().filter(|it| it.kind() == io::ErrorKind::InvalidData)
        {
            guard.login_refused(peer.address.ip(), &error.to_string());
        }
        peer.address = client.ok()?;
    }
    let Some(tls) = &guard.tls else { return Some((Either::Left(stream), peer)) };
    let accepting = TlsAcceptor::from(tls.current()).accept(stream);
    let accepted = tokio::time::timeout(HANDSHAKE_TIMEOUT, accepting).await.ok()?;
    let accepted = accepted.map_err(|error| tls_refusal(&error)).and_then(|stream| {
        let principal = tls.principal(stream.get_ref().1.peer_certificates()).map_err(Some)?;
        Ok((stream, principal))
    });
    match accepted {
        Ok((mut stream, principal)) => {
            peer.principal = principal;
            let (socket, session) = stream.get_mut();
            socket.close_after(tls.revoked(session.peer_certificates(), peer.principal.clone()));
            Some((Either::Right(stream), peer))
        }
        Err(reason) => {
            guard.login_refused(peer.address.ip(), &reason?);
            None
        }
    }
}

impl Connected<IncomingStream<'_, AdminListener>> for Peer {
    fn connect_info(stream: IncomingStream<'_, AdminListener>) -> Self {
        stream.remote_addr().clone()
    }
}
