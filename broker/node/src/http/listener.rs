//! Accepts connections of the admin port, with or without TLS.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::connect_info::Connected;
use axum::serve::{IncomingStream, Listener};
use parking_lot::Mutex;
use strandline_security::{Principal, ServerTls, Tenant, tls_refusal};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::either::Either;

use super::guard::Guard;

/// Open connections; further clients wait. Silent ones must not use up the files of the broker.
const CONNECTIONS_MAX: usize = 256;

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
    /// Free again when the connection ends.
    place: Option<Arc<OwnedSemaphorePermit>>,
}

impl Peer {
    fn new(address: SocketAddr, place: Option<OwnedSemaphorePermit>) -> Self {
        let (principal, user) = (Principal::anonymous(), Arc::default());
        Self { address, principal, user, place: place.map(Arc::new) }
    }

    /// Whether more than half of the port's connections are in use.
    pub(super) fn is_port_crowded(&self) -> bool {
        let free = self.place.as_ref().map(|place| place.semaphore().available_permits());
        free.is_some_and(|free| free < CONNECTIONS_MAX / 2)
    }

    /// Whether the last request of the connection was not from this user.
    pub(super) fn is_new(&self, user: &(Tenant, Principal)) -> bool {
        self.user.lock().replace(user.clone()).as_ref() != Some(user)
    }
}

type Stream = Either<TcpStream, TlsStream<TcpStream>>;

/// The socket of the admin port.
#[derive(Debug)]
pub(super) struct AdminListener {
    socket: TcpListener,
    guard: Guard,
    places: Arc<Semaphore>,
    handshakes: JoinSet<Option<(Stream, Peer)>>,
}

impl AdminListener {
    pub(super) fn new(socket: TcpListener, guard: Guard) -> Self {
        let places = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        Self { socket, guard, places, handshakes: JoinSet::new() }
    }
}

impl Listener for AdminListener {
    type Io = Stream;
    type Addr = Peer;

    async fn accept(&mut self) -> (Stream, Peer) {
        loop {
            let accepting = async {
                let place = Arc::clone(&self.places).acquire_owned().await.ok();
                self.socket.accept().await.map(|(stream, peer)| (stream, Peer::new(peer, place)))
            };
            let accepted = tokio::select! {
                Some(done) = self.handshakes.join_next() => match done {
                    Ok(Some(ready)) => return ready,
                    _ => continue,
                },
                accepted = accepting => accepted,
            };
            match (accepted, &self.guard.tls) {
                (Ok((stream, peer)), None) => return (Either::Left(stream), peer),
                (Ok((stream, peer)), Some(tls)) => {
                    let (guard, tls) = (self.guard.clone(), Arc::clone(tls));
                    self.handshakes.spawn(encrypted(guard, tls, stream, peer));
                }
                (Err(_), _) => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    fn local_addr(&self) -> io::Result<Peer> {
        self.socket.local_addr().map(|address| Peer::new(address, None))
    }
}

/// `None` if the client cannot be accepted.
async fn encrypted(
    guard: Guard,
    tls: Arc<ServerTls>,
    stream: TcpStream,
    mut peer: Peer,
) -> Option<(Stream, Peer)> {
    let accepting = TlsAcceptor::from(tls.current()).accept(stream);
    let accepted = tokio::time::timeout(HANDSHAKE_TIMEOUT, accepting).await.ok()?;
    let accepted = accepted.map_err(|error| tls_refusal(&error)).and_then(|stream| {
        let principal = tls.principal(stream.get_ref().1.peer_certificates()).map_err(Some)?;
        Ok((stream, principal))
    });
    match accepted {
        Ok((stream, principal)) => {
            peer.principal = principal;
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
