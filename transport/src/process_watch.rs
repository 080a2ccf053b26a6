//! Detects immediately when the process of another node exits.
//!
//! Every node keeps an idle TCP connection to each other node, on the port number of the control
//! lane. When a process exits, its kernel closes the connection within milliseconds, and from then
//! on reports the UDP port as unreachable. The two signals together are conclusive: a firewall that
//! rejects packets does not close connections, and a proxy that closes one does not own the UDP
//! port. If a firewall blocks the TCP connection, the exit is detected later, from the silence of
//! the node.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::MaybeUninit;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use socket2::{SockRef, Socket, TcpKeepalive};
use strandline_supervisor::Backoff;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, broadcast, watch};
use tokio::time::{sleep, timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::certificates::{Name, cluster_name};
use crate::connection::Shared;
use crate::error::LinkError;
use crate::link::{Lane, NodeId, ProcessEvent};

/// Time for a handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Pauses before a connection is tried again.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(5);

/// Idle time before a keepalive probe. A failed probe alone never counts as an exit.
const KEEPALIVE: Duration = Duration::from_secs(30);

/// How long the kernel may take to close all sockets of a process, and the pause between two
/// probes.
const PROBE_TIMEOUT: Duration = Duration::from_millis(150);
const PROBE_PAUSE: Duration = Duration::from_millis(5);

/// Connections that others may have open here, with those that are not authenticated yet.
const CONNECTIONS_MAX: usize = 1_024;

/// Events that a slow reader may leave waiting.
const EVENTS_MAX: usize = 256;

const LISTEN_BACKLOG: i32 = 1024;

/// Watches over the processes of the other nodes.
#[derive(Debug)]
pub(crate) struct ProcessWatch {
    shared: Arc<Shared>,
    runtime: Handle,
    watched: Mutex<BTreeSet<NodeId>>,
    /// Second handles of the open connections, for other threads.
    sockets: Mutex<BTreeMap<NodeId, Socket>>,
    /// Nodes whose UDP port was found closed, and that have not connected since.
    exited: Mutex<BTreeSet<NodeId>>,
    events: broadcast::Sender<ProcessEvent>,
    is_closed: watch::Sender<bool>,
}

impl ProcessWatch {
    /// Lets other nodes watch this process on the TCP port of `listen`. If the port is in use, this
    /// only logs a warning.
    pub(crate) fn start(shared: Arc<Shared>, listen: SocketAddr, runtime: Handle) -> Arc<Self> {
        let this = Arc::new(Self {
            shared,
            runtime,
            watched: Mutex::default(),
            sockets: Mutex::default(),
            exited: Mutex::default(),
            events: broadcast::channel(EVENTS_MAX).0,
            is_closed: watch::Sender::new(false),
        });
        let (forgetting, mut connected) = (Arc::clone(&this), this.shared.connected.subscribe());
        this.spawn(async move {
            loop {
                match connected.recv().await {
                    Ok(peer) => drop(forgetting.exited.lock().remove(&peer.node)),
                    Err(_) => forgetting.exited.lock().clear(),
                }
            }
        });
        let accepting = Arc::clone(&this);
        this.spawn(async move {
            match crate::listen(listen, LISTEN_BACKLOG) {
                Ok(listener) => accepting.accept(listener).await,
                Err(error) => tracing::warn!(
                    %listen,
                    %error,
                    "cannot listen on TCP for other brokers: they will take longer to detect that \
                     this process has exited"
                ),
            }
        });
        this
    }

    pub(crate) fn events(&self) -> broadcast::Receiver<ProcessEvent> {
        self.events.subscribe()
    }

    /// Asks the kernel which connections are closed. A client that noticed the same exit may arrive
    /// before the event does.
    pub(crate) fn suspected(&self) -> Vec<NodeId> {
        let is_closed =
            |socket: &Socket| matches!(socket.peek(&mut [MaybeUninit::uninit()]), Ok(0));
        let sockets = self.sockets.lock();
        sockets.iter().filter(|(_, socket)| is_closed(socket)).map(|(node, _)| *node).collect()
    }

    /// Watches over a node from now on.
    pub(crate) fn watch(self: &Arc<Self>, node: NodeId) {
        if node != self.shared.certificates.node() && self.watched.lock().insert(node) {
            let this = Arc::clone(self);
            self.spawn(async move { this.follow(node).await });
        }
    }

    /// Whether the node's kernel reports within this time that nothing listens at `address`.
    ///
    /// Outside loopback, Linux sends a host only one ICMP error a second. Once the UDP port was found
    /// closed, a refused TCP connection therefore shows that it still is. Alone, that would prove
    /// nothing, because the TCP port is optional.
    pub(crate) async fn is_gone(
        &self,
        node: NodeId,
        address: SocketAddr,
        within: Duration,
    ) -> bool {
        let has_exited = self.exited.lock().contains(&node);
        let is_refused = |error: &io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
        let probed = async {
            tokio::select! {
                refused = wait_until_refused(address) => refused.is_ok(),
                true = async { TcpStream::connect(address).await.is_err_and(|it| is_refused(&it)) },
                    if has_exited => true,
            }
        };
        let is_gone = timeout(within, probed).await == Ok(true);
        if is_gone {
            self.exited.lock().insert(node);
        }
        is_gone
    }

    /// Closes all connections.
    pub(crate) fn close(&self) {
        self.is_closed.send_replace(true);
        self.sockets.lock().clear();
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut closed = self.is_closed.subscribe();
        self.runtime.spawn(async move {
            tokio::select! {
                () = task => {}
                _ = closed.wait_for(|is_closed| *is_closed) => {}
            }
        });
    }

    async fn accept(&self, listener: TcpListener) {
        let permits = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        loop {
            let accepted = listener.accept().await;
            let (Ok((socket, _)), Ok(permit)) =
                (accepted, Arc::clone(&permits).try_acquire_owned())
            else {
                sleep(PAUSE_MIN).await;
                continue;
            };
            let acceptor =
                TlsAcceptor::from(Arc::clone(&self.shared.certificates.current().tls_server));
            self.spawn(async move {
                keep_alive(&socket);
                if let Ok(Ok(mut stream)) =
                    timeout(CONNECT_TIMEOUT, welcome(&acceptor, socket)).await
                {
                    wait_for_end(&mut stream).await;
                }
                drop(permit);
            });
        }
    }

    async fn follow(&self, node: NodeId) {
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        loop {
            let connect = |address| async move {
                let connected = timeout(CONNECT_TIMEOUT, self.connect(node, address)).await;
                Ok((address, connected.map_err(LinkError::lost)?.map_err(LinkError::lost)?))
            };
            let connected = self.shared.addresses.connect(node, Lane::Control, connect);
            if let Ok((address, mut stream)) = connected.await {
                backoff.reset();
                self.exited.lock().remove(&node);
                // There may be no receiver.
                let _ = self.events.send(ProcessEvent::Alive(node));
                if let Ok(socket) = SockRef::from(stream.get_ref().0).try_clone() {
                    self.sockets.lock().insert(node, socket);
                }
                if wait_for_end(&mut stream).await {
                    self.decide(node, address).await;
                }
                self.sockets.lock().remove(&node);
            }
            backoff.wait().await;
        }
    }

    async fn connect(
        &self,
        node: NodeId,
        address: SocketAddr,
    ) -> io::Result<tokio_rustls::client::TlsStream<TcpStream>> {
        let socket = TcpStream::connect(address).await?;
        keep_alive(&socket);
        let certificates = self.shared.certificates.current();
        let name = ServerName::try_from(cluster_name(certificates.name.cluster_id));
        let connector = TlsConnector::from(Arc::clone(&certificates.tls_client));
        let mut stream = connector.connect(name.map_err(io::Error::other)?, socket).await?;
        stream.read_u8().await?;
        let peer =
            stream.get_ref().1.peer_certificates().and_then(|chain| Name::of(chain.first()?));
        match peer.is_some_and(|peer| peer.node == node) {
            true => Ok(stream),
            false => Err(io::Error::other(format!("node {node} does not answer at {address}"))),
        }
    }

    /// Determines whether a process that closed its connection has exited.
    async fn decide(&self, node: NodeId, address: SocketAddr) {
        let _ = self.events.send(ProcessEvent::Suspected(node));
        let has_ended = self.is_gone(node, address, PROBE_TIMEOUT).await;
        let event = if has_ended { ProcessEvent::Ended(node) } else { ProcessEvent::Alive(node) };
        let _ = self.events.send(event);
    }
}

/// Authenticates another node and confirms that with one byte. The peer sends the last message of
/// the handshake, and a process that exits before reading that message resets the connection, which
/// looks like a firewall.
async fn welcome(
    acceptor: &TlsAcceptor,
    socket: TcpStream,
) -> io::Result<tokio_rustls::server::TlsStream<TcpStream>> {
    let mut stream = acceptor.accept(socket).await?;
    stream.write_all(&[0]).await?;
    stream.flush().await?;
    Ok(stream)
}

fn keep_alive(socket: &TcpStream) {
    // Best effort: without keepalive, a dead connection is noticed only after the node has been
    // silent for a long time.
    let _ = SockRef::from(socket).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE));
}

/// Waits until the connection ends. Returns true if the peer closed it, and false if the network
/// broke it.
async fn wait_for_end(stream: &mut (impl AsyncRead + Unpin)) -> bool {
    let mut byte = [0; 1];
    loop {
        match stream.read(&mut byte).await {
            Ok(0) => return true,
            Ok(_) => {}
            // When a process exits, its kernel closes the connection without a TLS `close_notify`.
            Err(error) => return error.kind() == io::ErrorKind::UnexpectedEof,
        }
    }
}

/// Probes the port. Only a connected UDP socket receives the ICMP error.
async fn wait_until_refused(address: SocketAddr) -> io::Result<()> {
    let any: SocketAddr = match address {
        SocketAddr::V4(_) => ([0, 0, 0, 0], 0).into(),
        SocketAddr::V6(_) => ([0_u16; 8], 0).into(),
    };
    let socket = UdpSocket::bind(any).await?;
    socket.connect(address).await?;
    let mut answer = [0; 1];
    loop {
        let sent = socket.send(&[0]).await;
        let heard = match sent {
            Ok(_) => timeout(PROBE_PAUSE, socket.recv(&mut answer)).await,
            Err(error) => Ok(Err(error)),
        };
        match heard {
            Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => return Ok(()),
            Ok(Err(error)) => return Err(error),
            Ok(Ok(_)) | Err(_) => {}
        }
    }
}
